//! Reads Stripe's events without asking about any charge: all that are undelivered, or just the newest.

use payments::application::{Redelivery, ResendCommand, is_stripe_id};
use payments::environment::LiveOrTestMode;
use payments::evidence::STRIPE_KEEPS_EVENTS_FOR;
use payments::ids::ProviderRef;
use payments::query::TimeWindow;
use reconcile::UndeliveredEvent;

use super::stage::Stage;
use super::{EventListSettings, ListNotRead, creation_time, text_at, with_parameter};
use crate::clock;
use crate::http::HttpProvider;
use crate::json::{Json, JsonPointer};

impl HttpProvider {
    /// Adds to `events` the undelivered success events of the types that an endpoint takes. After an error, it has the
    /// newest of them.
    pub async fn list_undelivered_events(
        &self,
        endpoint: &str,
        only_type: Option<&str>,
        events: &mut Vec<UndeliveredEvent>,
    ) -> Result<(), ListNotRead> {
        let settings = self
            .declared
            .events
            .as_ref()
            .ok_or(ListNotRead::Forbidden)?;
        let mut endpoints = self.webhook_endpoints(only_type).await?.into_iter();
        let types =
            match endpoints.find(|known| known.id == endpoint && !known.success_types.is_empty()) {
                Some(known) => known.success_types,
                None => settings.success_types(only_type),
            };
        let mut target =
            with_parameter(&path_of_all_events(settings)?, "delivery_success", "false");
        for kind in &types {
            target = with_parameter(&target, &settings.type_parameter, kind);
        }
        self.read_whole_list(settings, &target, None, |item| {
            events.extend(parse_success(item, settings, &types));
        })
        .await
    }

    /// Returns the command for the account's newest event, with which the login of Stripe's CLI can be tried.
    pub async fn command_for_newest_event(&self, endpoint: &str) -> Option<ResendCommand> {
        let settings = self.declared.events.as_ref()?;
        let page = self
            .read_list_page(&path_of_all_events(settings).ok()?, None)
            .await
            .ok()?;
        let Json::List(items) = page.value_at(&settings.items)? else {
            return None;
        };
        let newest = items.first()?;
        let id = text_at(newest, &settings.id).filter(|id| is_stripe_id(id, "evt_"))?;
        let is_live =
            newest.value_at(&JsonPointer::from_dotted("livemode")) == Some(&Json::Truth(true));
        Some(ResendCommand {
            events: vec![id.to_owned()],
            endpoint: endpoint.to_owned(),
            mode: is_live.then_some(LiveOrTestMode::Live),
            account: None,
            api_base: self.loopback_address(),
            redelivery: Redelivery::Refused,
        })
    }
}

fn path_of_all_events(settings: &EventListSettings) -> Result<String, ListNotRead> {
    let to = clock::now();
    let period = TimeWindow {
        from: STRIPE_KEEPS_EVENTS_FOR.before(to),
        to,
    };
    settings
        .path
        .fill_for_period(period)
        .map_err(|_| ListNotRead::Failed)
}

fn parse_success(
    item: &Json,
    settings: &EventListSettings,
    types: &[String],
) -> Option<UndeliveredEvent> {
    if Stage::of(item, text_at(item, &settings.kind)?, types) != Stage::Success {
        return None;
    }
    let latest_charge = JsonPointer::from_dotted("data.object.latest_charge");
    let mut ids = settings
        .charge
        .iter()
        .chain([&latest_charge])
        .filter_map(|at| text_at(item, at))
        .map(ProviderRef::new);
    Some(UndeliveredEvent {
        id: text_at(item, &settings.id)?.to_owned(),
        created_at: creation_time(item)?,
        object: ids.next()?,
        aliases: ids.collect(),
    })
}
