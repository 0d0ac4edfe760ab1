//! Searches the provider's events for those of many charges at once.
//!
//! The undelivered events are listed first, because that list is short and has what the application has missed. Only
//! the charges that may need more are searched for among all events.

use std::collections::{BTreeMap, BTreeSet};

use payments::evidence::{
    ChargeEvents, Delivery, EndpointState, EventSearch, ObservedCharge, ResendRoute, WebhookEvent,
};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};
use reconcile::AccountCharge;

use super::stage::Stage;
use super::{EventListSettings, ListNotRead, creation_time, text_at, with_parameter};
use crate::clock;
use crate::http::HttpProvider;
use crate::json::Json;

/// The events of one success are created within this time of each other, and normally of the charge.
const EVENT_DELAY: Seconds = Seconds(60);

/// Charges that are less than this apart share one list of all events.
const SHARED_LIST_GAP: Seconds = Seconds(900);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventsWanted {
    Undelivered,
    /// The undelivered events of a charge, or else its delivered ones.
    Any,
    /// The delivered ones as well, because the endpoint that has failed may be another.
    All,
}

#[derive(Debug, Clone, Copy)]
pub struct EventQuery<'a> {
    pub wanted: EventsWanted,
    /// Replaces the adapter's types of success events.
    pub only_type: Option<&'a str>,
    /// Narrows the types to those that this endpoint takes.
    pub endpoint: Option<&'a str>,
}

/// One charge, and what has been found for it so far.
struct Sought<'a> {
    charge: &'a ObservedCharge,
    account: Option<&'a ProviderAccount>,
    /// The events in the order of the lists, which begin with the newest.
    events: Vec<StagedEvent>,
    failure: Option<ListNotRead>,
}

#[derive(Clone)]
struct StagedEvent {
    event: WebhookEvent,
    stage: Stage,
}

struct Search<'a> {
    provider: &'a HttpProvider,
    settings: &'a EventListSettings,
    types: &'a [String],
    earlier_types: &'a [String],
    query: EventQuery<'a>,
    account: Option<&'a ProviderAccount>,
}

impl EventListSettings {
    pub(super) fn success_types(&self, only_type: Option<&str>) -> Vec<String> {
        match only_type {
            Some(kind) => vec![kind.to_owned()],
            None => self.paid.iter().map(|paid| paid.kind.clone()).collect(),
        }
    }

    /// Ranks a type of event for a charge. The types that fit one of its ids come first, the most specific at their head.
    fn rank(&self, kind: &str, charge: &ObservedCharge) -> usize {
        let Some((place, paid)) = self
            .paid
            .iter()
            .enumerate()
            .find(|(_, paid)| paid.kind == kind)
        else {
            return 0;
        };
        if ids_of(charge).any(|id| id.starts_with(&paid.id_prefix)) {
            place
        } else {
            self.paid.len() + place
        }
    }
}

fn ids_of(charge: &ObservedCharge) -> impl Iterator<Item = &str> {
    std::iter::once(&charge.provider_ref)
        .chain(&charge.aliases)
        .map(ProviderRef::as_str)
}

impl HttpProvider {
    /// Returns the events of these charges in the same order, or an empty list if the provider cannot show them.
    pub async fn find_events(
        &self,
        charges: &[AccountCharge],
        query: EventQuery<'_>,
    ) -> Vec<ChargeEvents> {
        let Some(settings) = &self.declared.events else {
            return Vec::new();
        };
        let needs_stripe = query.wanted == EventsWanted::Undelivered || query.endpoint.is_some();
        if charges.is_empty() || (needs_stripe && !self.is_stripe()) {
            return Vec::new();
        }
        let mut types = settings.success_types(query.only_type);
        let mut earlier_types = Vec::new();
        let mut endpoint = None;
        if let Some(id) = query.endpoint {
            endpoint = Some(match self.ready_endpoint(id, query.only_type).await {
                Ok(ready) => {
                    types = ready.success_types;
                    if query.only_type.is_none() {
                        earlier_types = ready.earlier_types;
                    }
                    EndpointState::Ready
                }
                Err(state) => state,
            });
        }
        let mut all: Vec<Sought<'_>> = charges.iter().map(Sought::new).collect();
        let accounts: BTreeSet<_> = all.iter().map(|sought| sought.account).collect();
        for account in accounts {
            let search = Search {
                provider: self,
                settings,
                types: &types,
                earlier_types: &earlier_types,
                query,
                account,
            };
            let own = all
                .iter_mut()
                .filter(|sought| sought.account == account)
                .collect();
            search.run(own).await;
        }
        let mut results = Vec::new();
        for sought in all {
            let route = endpoint.map(|endpoint| ResendRoute {
                endpoint,
                account: sought.account.cloned(),
                api_base: self.loopback_address(),
            });
            results.push(ChargeEvents {
                route,
                ..sought.into_result(settings, &types, query.wanted)
            });
        }
        results
    }
}

impl<'a> Sought<'a> {
    fn new(asked: &'a AccountCharge) -> Self {
        let mut sought = Self {
            charge: &asked.charge,
            account: asked.account.as_ref(),
            events: Vec::new(),
            failure: None,
        };
        if sought.paid_at().is_none() {
            sought.failure = Some(ListNotRead::Failed);
        }
        sought
    }

    fn paid_at(&self) -> Option<Instant> {
        self.charge.details.paid_at.or(self.charge.created_at)
    }

    /// Whether the charge needs no list beyond `end`. An event just before that may have companions just after it.
    fn is_settled_by(&self, end: Instant) -> bool {
        let is_whole = self
            .successes()
            .all(|event| event.created_at <= Some(EVENT_DELAY.before(end)));
        self.failure.is_some() || (self.has_success() && is_whole)
    }

    fn successes(&self) -> impl Iterator<Item = &WebhookEvent> {
        let successes = self
            .events
            .iter()
            .filter(|found| found.stage == Stage::Success);
        successes.map(|found| &found.event)
    }

    fn has_success(&self) -> bool {
        self.successes().next().is_some()
    }

    fn has_undelivered_success(&self) -> bool {
        self.successes()
            .any(|event| event.delivery == Delivery::Undelivered)
    }

    /// Returns the events that the handler needs, oldest first and ending with the last success.
    fn events_to_send(&self, wanted: EventsWanted) -> Vec<WebhookEvent> {
        if self.failure.is_some() {
            return Vec::new();
        }
        let mut all = self.events.clone();
        if wanted != EventsWanted::All {
            let delivery = if self.has_undelivered_success() {
                Delivery::Undelivered
            } else {
                Delivery::Delivered
            };
            all.retain(|found| found.event.delivery == delivery);
        }
        // The order of the list also orders the events of one second.
        all.reverse();
        all.sort_by_key(|found| found.event.created_at);
        let last = all.iter().rposition(|found| found.stage == Stage::Success);
        all.truncate(last.map_or(0, |last| last + 1));
        all.into_iter().map(|found| found.event).collect()
    }

    fn into_result(
        self,
        settings: &EventListSettings,
        types: &[String],
        wanted: EventsWanted,
    ) -> ChargeEvents {
        let events = self.events_to_send(wanted);
        let likeliest = events
            .iter()
            .filter(|event| types.contains(&event.kind))
            .min_by_key(|event| settings.rank(&event.kind, self.charge));
        let likeliest_type = types
            .iter()
            .min_by_key(|kind| settings.rank(kind, self.charge));
        ChargeEvents {
            kind: likeliest
                .map(|event| &event.kind)
                .or(likeliest_type)
                .cloned()
                .unwrap_or_default(),
            id: match likeliest {
                Some(event) => EventSearch::Found(event.id.clone()),
                None => self
                    .failure
                    .map_or(EventSearch::NotListed, EventSearch::from),
            },
            how: settings.resend.clone(),
            events,
            route: None,
            doubt: None,
        }
    }
}

impl Search<'_> {
    async fn run(&self, mut open: Vec<&mut Sought<'_>>) {
        open.retain(|sought| sought.failure.is_none());
        open.sort_by_key(|sought| sought.paid_at());
        if self.provider.is_stripe() {
            self.search_groups(vec![&mut open], EventsWanted::Undelivered)
                .await;
            open.retain(|sought| sought.failure.is_none() && self.needs_delivered_events(sought));
        }
        if self.query.wanted != EventsWanted::Undelivered {
            let groups = open
                .chunk_by_mut(|earlier, later| {
                    later.paid_at() <= earlier.paid_at().map(|at| SHARED_LIST_GAP.after(at))
                })
                .collect();
            self.search_groups(groups, EventsWanted::Any).await;
        }
    }

    fn needs_delivered_events(&self, sought: &Sought<'_>) -> bool {
        let has_each_type = self
            .types
            .iter()
            .all(|kind| sought.events.iter().any(|found| found.event.kind == *kind));
        !sought.has_success() || (self.query.wanted == EventsWanted::All && !has_each_type)
    }

    /// Lists the period of each group of charges. For those without a result it then lists all the time since, because
    /// a bank debit succeeds days later.
    async fn search_groups(&self, groups: Vec<&mut [&mut Sought<'_>]>, wanted: EventsWanted) {
        let mut late = Vec::new();
        let mut listed_to = None;
        for group in groups {
            let Some(period) = period_around(group) else {
                continue;
            };
            self.list(period, wanted, group).await;
            for sought in group {
                if !sought.is_settled_by(period.to) {
                    listed_to.get_or_insert(period.to);
                    late.push(&mut **sought);
                }
            }
        }
        let to = EVENT_DELAY.after(clock::now());
        if let Some(from) = listed_to
            && from < to
        {
            self.list(TimeWindow { from, to }, wanted, &mut late).await;
        }
    }

    async fn list(
        &self,
        period: TimeWindow,
        wanted: EventsWanted,
        charges: &mut [&mut Sought<'_>],
    ) {
        if let Err(failure) = self.try_list(period, wanted, charges).await {
            for sought in charges {
                // The list of all events may be too long, and the undelivered ones are still worth sending.
                if wanted == EventsWanted::Undelivered || !sought.has_undelivered_success() {
                    sought.failure = Some(failure);
                }
            }
        }
    }

    async fn try_list(
        &self,
        period: TimeWindow,
        wanted: EventsWanted,
        charges: &mut [&mut Sought<'_>],
    ) -> Result<(), ListNotRead> {
        let settings = self.settings;
        let mut target = settings
            .path
            .fill_for_period(period)
            .map_err(|_| ListNotRead::Failed)?;
        if wanted == EventsWanted::Undelivered {
            target = with_parameter(&target, "delivery_success", "false");
        }
        let earlier = if wanted == EventsWanted::Undelivered {
            self.earlier_types
        } else {
            &[]
        };
        for kind in self.types.iter().chain(earlier) {
            target = with_parameter(&target, &settings.type_parameter, kind);
        }
        // Two payments of one order have each other's charges in their lookups.
        let mut positions: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (position, sought) in charges.iter().enumerate() {
            for id in ids_of(sought.charge) {
                positions.entry(id).or_default().push(position);
            }
        }
        let take = |item: &Json| {
            let Some(found) = self.parse_event(item, wanted) else {
                return;
            };
            let names = settings.charge.iter().filter_map(|at| text_at(item, at));
            for position in names.filter_map(|name| positions.get(name)).flatten() {
                if let Some(sought) = charges.get_mut(*position)
                    && sought
                        .events
                        .iter()
                        .all(|known| known.event.id != found.event.id)
                {
                    sought.events.push(found.clone());
                }
            }
        };
        self.provider
            .read_whole_list(settings, &target, self.account, take)
            .await
    }

    fn parse_event(&self, item: &Json, listed_as: EventsWanted) -> Option<StagedEvent> {
        let settings = self.settings;
        let kind = text_at(item, &settings.kind)?.to_owned();
        let stage = match self.query.only_type {
            Some(_) => Stage::Success,
            None => Stage::of(item, &kind, self.types),
        };
        let is_wanted = match stage {
            Stage::Declined => false,
            Stage::Earlier => self.query.endpoint.is_some(),
            Stage::Success => true,
        };
        if !is_wanted || !(self.types.contains(&kind) || self.earlier_types.contains(&kind)) {
            return None;
        }
        let pending = settings
            .undelivered
            .as_ref()
            .and_then(|at| item.value_at(at));
        let is_undelivered = listed_as == EventsWanted::Undelivered
            || matches!(pending, Some(Json::Number(count)) if count != "0");
        let mut created_at = None;
        if self.provider.is_stripe() {
            created_at = Some(creation_time(item)?);
        }
        let event = WebhookEvent {
            id: text_at(item, &settings.id)?.to_owned(),
            kind,
            created_at,
            delivery: if is_undelivered {
                Delivery::Undelivered
            } else {
                Delivery::Delivered
            },
        };
        Some(StagedEvent { event, stage })
    }
}

fn period_around(oldest_first: &[&mut Sought<'_>]) -> Option<TimeWindow> {
    let last_event = EVENT_DELAY.after(oldest_first.last()?.paid_at()?);
    Some(TimeWindow {
        from: EVENT_DELAY.before(oldest_first.first()?.paid_at()?),
        to: EVENT_DELAY.after(last_event),
    })
}
