//! Finds the event that announced a charge, so that a person can send it to the application again.

use payments::application::{ResendableWebhookEvent, WebhookEventIdSearchResult};
use payments::evidence::ObservedCharge;
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::TimeWindow;
use payments::time::Seconds;

use super::answer::classify_response;
use super::clock;
use super::get_only::{LookUpRequestKind, OnRateLimit, PacedRequest};
use super::http::HttpProvider;
use super::json::{Json, JsonPointer};
use super::template::{RequestPathTemplate, percent_encoded};

/// The provider normally creates a charge's event within this time of the charge.
const TYPICAL_EVENT_DELAY: Seconds = Seconds(60);

/// The maximum number of pages of the provider's event list that are read for each searched period.
const MAX_PAGES_PER_PERIOD: usize = 3;

/// The `[events]` section of an adapter, which says how to list and read the provider's events.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventListSettings {
    /// The path of the request that lists the provider's events of a period.
    pub path: RequestPathTemplate,
    /// The name of the query parameter that filters the event list by type. It is repeated for each wanted event type.
    pub type_parameter: String,
    /// The query parameter that takes the id of a page's last event.
    pub page_parameter: String,
    pub items: JsonPointer,
    pub more: JsonPointer,
    pub id: JsonPointer,
    pub kind: JsonPointer,
    /// The fields of a provider event that identify its charge. They may hold any of the charge's ids.
    pub charge: Vec<JsonPointer>,
    /// The field with the number of an event's deliveries that have not succeeded.
    pub undelivered: Option<JsonPointer>,
    /// The event types that announce a paid charge, the most specific first.
    pub paid: Vec<PaidEventType>,
    /// A sentence that explains how to have the provider send an event again.
    pub resend: Option<String>,
}

/// An event type that announces a paid charge. It applies to charges that have an id with the given prefix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaidEventType {
    pub kind: String,
    pub id_prefix: String,
}

/// An event that the provider lists for a charge.
struct ListedEvent {
    id: String,
    kind: String,
    is_undelivered: bool,
}

impl EventListSettings {
    /// Returns the types of provider event that may announce this charge, the likeliest first.
    fn event_types_for_charge(&self, charge: &ObservedCharge) -> Vec<&str> {
        let has_id = |paid: &&PaidEventType| {
            let mut ids = std::iter::once(&charge.provider_ref).chain(&charge.aliases);
            ids.any(|id| id.as_str().starts_with(&paid.id_prefix))
        };
        let (fitting, others): (Vec<_>, Vec<_>) = self.paid.iter().partition(has_id);
        let all = fitting.into_iter().chain(others);
        all.map(|paid| paid.kind.as_str()).collect()
    }

    fn parse_event_of_charge(&self, event: &Json, charge: &ObservedCharge) -> Option<ListedEvent> {
        let mut names = self
            .charge
            .iter()
            .filter_map(|at| json_string_at(event, at));
        names.find(|name| charge.is_known_by_id(&ProviderRef::new(*name)))?;
        let undelivered = self.undelivered.as_ref().and_then(|at| event.value_at(at));
        Some(ListedEvent {
            id: json_string_at(event, &self.id)?.to_owned(),
            kind: json_string_at(event, &self.kind)?.to_owned(),
            is_undelivered: matches!(undelivered, Some(Json::Number(count)) if count != "0"),
        })
    }
}

impl HttpProvider {
    /// Returns the webhook event to send again for a paid charge, which is one of type `wanted` or else of the
    /// likeliest type. If no such event is found, only its type is returned, and if the adapter declares no events, the
    /// result is `None`.
    pub async fn find_event_to_resend(
        &self,
        charge: &ObservedCharge,
        wanted: Option<&str>,
        account: Option<&ProviderAccount>,
    ) -> Option<ResendableWebhookEvent> {
        let events = self.declared.events.as_ref()?;
        let types = wanted.map_or_else(|| events.event_types_for_charge(charge), |kind| vec![kind]);
        let likeliest = (*types.first()?).to_owned();
        let search = EventSearch {
            provider: self,
            events,
            charge,
            types,
            account,
        };
        let (kind, id) = match search.find_best_charge_event().await {
            Ok(found) => (found.kind, WebhookEventIdSearchResult::Found(found.id)),
            Err(missing) => (likeliest, missing),
        };
        Some(ResendableWebhookEvent {
            kind,
            id,
            how: events.resend.clone(),
        })
    }
}

struct EventSearch<'a> {
    provider: &'a HttpProvider,
    events: &'a EventListSettings,
    charge: &'a ObservedCharge,
    types: Vec<&'a str>,
    account: Option<&'a ProviderAccount>,
}

impl EventSearch<'_> {
    /// Searches the provider's events in the minutes around the charge, and then in the time since, because a bank
    /// debit succeeds days later.
    async fn find_best_charge_event(&self) -> Result<ListedEvent, WebhookEventIdSearchResult> {
        let at = self.charge.details.paid_at.or(self.charge.created_at);
        let at = at.ok_or(WebhookEventIdSearchResult::NotKnown)?;
        let periods = [
            (
                TYPICAL_EVENT_DELAY.before(at),
                TYPICAL_EVENT_DELAY.after(at),
            ),
            (
                TYPICAL_EVENT_DELAY.after(at),
                TYPICAL_EVENT_DELAY.after(clock::now()),
            ),
        ];
        for (from, to) in periods.into_iter().filter(|(from, to)| from < to) {
            let listed = self.list_charge_events(TimeWindow { from, to }).await?;
            // The event whose delivery failed is the one that the application listens to.
            let ranked = listed.into_iter().filter_map(|event| {
                let place = self.types.iter().position(|kind| *kind == event.kind)?;
                Some(((!event.is_undelivered, place), event))
            });
            if let Some((_, best)) = ranked.min_by_key(|(rank, _)| *rank) {
                return Ok(best);
            }
        }
        Err(WebhookEventIdSearchResult::NotListed)
    }

    async fn list_charge_events(
        &self,
        period: TimeWindow,
    ) -> Result<Vec<ListedEvent>, WebhookEventIdSearchResult> {
        let events = self.events;
        let mut target = events
            .path
            .fill_for_period(period)
            .map_err(|_| WebhookEventIdSearchResult::NotKnown)?;
        for kind in &self.types {
            target = append_query_parameter(&target, &events.type_parameter, kind);
        }
        let mut listed = Vec::new();
        let mut page = self.fetch_page_of_events(&target).await?;
        for pages_read in 1.. {
            let Some(Json::List(items)) = page.value_at(&events.items) else {
                return Err(WebhookEventIdSearchResult::NotKnown);
            };
            listed.extend(
                items
                    .iter()
                    .filter_map(|item| events.parse_event_of_charge(item, self.charge)),
            );
            let has_more = page.value_at(&events.more) == Some(&Json::Truth(true));
            let last = items
                .last()
                .and_then(|item| json_string_at(item, &events.id));
            let Some(last) = last.filter(|_| has_more && pages_read < MAX_PAGES_PER_PERIOD) else {
                break;
            };
            let next = append_query_parameter(&target, &events.page_parameter, last);
            page = self.fetch_page_of_events(&next).await?;
        }
        Ok(listed)
    }

    async fn fetch_page_of_events(&self, target: &str) -> Result<Json, WebhookEventIdSearchResult> {
        let client = &self.provider.client;
        let header = self.provider.declared.account_header.as_ref();
        let account = header.zip(self.account.map(ProviderAccount::as_str));
        let request = PacedRequest {
            call: LookUpRequestKind::Get,
            target,
            account,
            headers: None,
            consistency: None,
            on_rate_limit: OnRateLimit::Retry,
        };
        let reply = client.send(request).await;
        let reply = reply.map_err(|_| WebhookEventIdSearchResult::NotKnown)?;
        if reply.status == 403 {
            return Err(WebhookEventIdSearchResult::Forbidden);
        }
        let body = classify_response(&reply, &[], &self.provider.declared, client);
        body.ok()
            .flatten()
            .ok_or(WebhookEventIdSearchResult::NotKnown)
    }
}

fn append_query_parameter(target: &str, name: &str, value: &str) -> String {
    let separator = if target.contains('?') { '&' } else { '?' };
    format!("{target}{separator}{name}={}", percent_encoded(value))
}

fn json_string_at<'j>(json: &'j Json, at: &JsonPointer) -> Option<&'j str> {
    if let Json::Text(text) = json.value_at(at)? {
        Some(text)
    } else {
        None
    }
}
