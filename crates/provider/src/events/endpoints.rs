//! Reads Stripe's webhook endpoints.

use payments::evidence::{EndpointState, WebhookEndpoint};
use reqwest::Url;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

use super::ListNotRead;
use crate::http::HttpProvider;
use crate::json::{Json, JsonPointer};
use crate::response::page::json_list_at;
use crate::transport::get_only::PacedRequest;
use crate::transport::reply::parse_json_body;

pub const STRIPE_ENDPOINTS_PATH: &str = "/v1/webhook_endpoints?limit=100";

pub const STRIPE_DESTINATIONS_PATH: &str = "/v2/core/event_destinations?limit=100";

/// The adapter's own version of the API is older than that list.
const VERSION_WITH_DESTINATIONS: HeaderValue = HeaderValue::from_static("2024-12-18.acacia");

impl HttpProvider {
    /// Lists the account's endpoints. `only_type` replaces the adapter's types of success events.
    pub async fn webhook_endpoints(
        &self,
        only_type: Option<&str>,
    ) -> Result<Vec<WebhookEndpoint>, ListNotRead> {
        let (Some(settings), true) = (&self.declared.events, self.is_stripe()) else {
            return Ok(Vec::new());
        };
        let types = settings.success_types(only_type);
        let mut endpoints = Vec::new();
        self.read_whole_list(settings, STRIPE_ENDPOINTS_PATH, None, |item| {
            endpoints.extend(parse_endpoint(item, &types));
        })
        .await?;
        Ok(endpoints)
    }

    /// Whether an enabled destination is known to take a success as a thin event. Stripe is asked once.
    pub async fn sends_thin_events(&self) -> bool {
        let (Some(settings), true) = (&self.declared.events, self.is_stripe()) else {
            return false;
        };
        let ask = async || {
            let name = HeaderName::from_static("stripe-version");
            let version = HeaderMap::from_iter([(name, VERSION_WITH_DESTINATIONS)]);
            let request = PacedRequest {
                headers: Some(&version),
                ..PacedRequest::for_list(STRIPE_DESTINATIONS_PATH)
            };
            let page = parse_json_body(&self.client.send(request).await.ok()?).ok()?;
            let mut types = settings.success_types(None);
            for kind in &mut types {
                kind.insert_str(0, "v1.");
            }
            let all = json_list_at(&page, &settings.items).ok()?.iter();
            let mut thin = all
                .filter(|item| item.member_text("event_payload") == Some("thin"))
                .filter_map(|item| parse_endpoint(item, &types));
            Some(thin.any(|one| one.is_enabled && !one.success_types.is_empty()))
        };
        *self.thin_events.get_or_init(ask).await == Some(true)
    }

    /// Returns the endpoint with this id if it can be sent a success event, and otherwise the state that prevents it.
    pub async fn ready_endpoint(
        &self,
        id: &str,
        only_type: Option<&str>,
    ) -> Result<WebhookEndpoint, EndpointState> {
        let endpoints = self
            .webhook_endpoints(only_type)
            .await
            .map_err(|error| match error {
                ListNotRead::Forbidden => EndpointState::Forbidden,
                ListNotRead::Failed => EndpointState::NotKnown,
            })?;
        match endpoints.into_iter().find(|endpoint| endpoint.id == id) {
            None => Err(EndpointState::Missing),
            Some(endpoint) if !endpoint.is_enabled => Err(EndpointState::Disabled),
            Some(endpoint) if endpoint.success_types.is_empty() => {
                Err(EndpointState::NotSubscribed)
            }
            Some(endpoint) => Ok(endpoint),
        }
    }

    /// Returns the provider's address if it is on this machine. Stripe's CLI must then not reach the real Stripe.
    pub(super) fn loopback_address(&self) -> Option<String> {
        let address = self.declared.address.as_deref()?;
        let url = Url::parse(address).ok()?;
        let host = url.host_str()?.trim_matches(['[', ']']);
        let is_local = host == "localhost"
            || host
                .parse::<std::net::IpAddr>()
                .is_ok_and(|ip| ip.is_loopback());
        is_local.then(|| address.trim_end_matches('/').to_owned())
    }
}

fn parse_endpoint(item: &Json, success_types: &[String]) -> Option<WebhookEndpoint> {
    let Json::List(subscribed) = item.value_at(&JsonPointer::from_dotted("enabled_events"))? else {
        return None;
    };
    let subscribed: Vec<&str> = subscribed.iter().filter_map(Json::scalar_text).collect();
    let mut success_types = success_types.to_vec();
    success_types.retain(|kind| subscribed.contains(&"*") || subscribed.contains(&kind.as_str()));
    let url = item
        .member_text("url")
        .and_then(|text| Url::parse(text).ok());
    Some(WebhookEndpoint {
        id: item.member_text("id")?.to_owned(),
        url: url.map_or_else(String::new, |url| {
            format!("{}{}", url.origin().ascii_serialization(), url.path())
        }),
        is_enabled: item.member_text("status") == Some("enabled"),
        earlier_types: super::stage::earlier_types(&subscribed, &success_types),
        success_types,
    })
}
