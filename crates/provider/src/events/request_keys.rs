//! Reads the `Idempotency-Key` of the request that made a payment intent or a plain charge. Stripe shows it only in its events.
//!
//! A key that cannot be read is left out without an error, because a missing key proves nothing.

use std::collections::{BTreeMap, BTreeSet};

use payments::evidence::STRIPE_KEEPS_EVENTS_FOR;
use payments::ids::{ProviderAccount, ProviderKey, ProviderRef};
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age};
use reconcile::AccountCharge;

use super::{EventListSettings, ListNotRead, creation_time, text_at, with_parameter};
use crate::clock;
use crate::http::HttpProvider;
use crate::json::{Json, JsonPointer};
use crate::request_key_cache::{CreatingRequest, Reading};

/// The events of the request that makes an object, by the prefix of its id. Later events have the keys of other
/// requests, such as a confirmation or a capture. A charge is known by its own id only if it has no intent.
const CREATION_EVENTS: [(&str, EventTypes); 3] = [
    ("pi_", &["payment_intent.created"]),
    ("ch_", CHARGE_EVENTS),
    ("py_", CHARGE_EVENTS),
];
const CHARGE_EVENTS: EventTypes = &["charge.succeeded", "charge.failed", "charge.pending"];

type EventTypes = &'static [&'static str];

/// An account, and the events to read in it.
type EventList<'a> = (Option<&'a ProviderAccount>, EventTypes);

/// The longest time from the creation of an intent to its event.
const EVENT_DELAY: Seconds = Seconds(10);

/// A listed charge has the time of its payment, and its intent may be this much older.
const LONGEST_CHECKOUT: Seconds = Seconds(86_400);

const MAX_PAGES_PER_INTENT: usize = 3;
const MAX_REQUESTS_PER_SEARCH: usize = 200;

/// The pause after a refusal, and the longest one before a missing event is searched for again.
const LONGEST_PAUSE: Seconds = Seconds(600);

const MAX_REMEMBERED_INTENTS: usize = 100_000;

/// The search in the events of one account.
struct Search<'a> {
    provider: &'a HttpProvider,
    settings: &'a EventListSettings,
    account: Option<&'a ProviderAccount>,
    types: EventTypes,
    /// The intents or charges whose event has not been seen, each with a time at which it existed.
    sought: BTreeMap<ProviderRef, Instant>,
    requests: usize,
}

impl HttpProvider {
    pub fn shows_request_keys(&self) -> bool {
        self.is_stripe() && self.declared.events.is_some()
    }

    /// Returns the requests that made these charges, by their main ids, as far as events show one with a key.
    pub async fn find_creating_requests(
        &self,
        charges: &[AccountCharge],
    ) -> BTreeMap<ProviderRef, CreatingRequest> {
        let (true, Some(settings)) = (self.is_stripe(), &self.declared.events) else {
            return BTreeMap::new();
        };
        let mut requests = 0;
        for ((account, types), sought) in self.unread_intents(charges) {
            let mut search = Search {
                provider: self,
                settings,
                account,
                types,
                sought,
                requests,
            };
            if search.run().await == Err(ListNotRead::Forbidden) {
                let until = LONGEST_PAUSE.after(clock::now());
                let mut remembered = self.request_keys.lock();
                remembered.forbidden_until.insert(account.cloned(), until);
            }
            requests = search.requests;
        }
        let remembered = self.request_keys.lock();
        let mut found = BTreeMap::new();
        for id in charges.iter().map(|asked| &asked.charge.provider_ref) {
            if let Some(Reading::WithKey(request)) = remembered.intents.get(id) {
                found.insert(id.clone(), request.clone());
            }
        }
        found
    }

    fn unread_intents<'c>(
        &self,
        charges: &'c [AccountCharge],
    ) -> BTreeMap<EventList<'c>, BTreeMap<ProviderRef, Instant>> {
        let now = clock::now();
        let mut remembered = self.request_keys.lock();
        if remembered.intents.len() > MAX_REMEMBERED_INTENTS {
            remembered.intents.clear();
        }
        let mut by_account: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        for asked in charges {
            let id = &asked.charge.provider_ref;
            let mut kinds = CREATION_EVENTS.iter();
            if let Some(at) = asked.charge.created_at
                && let Some((_, types)) = kinds.find(|(prefix, _)| id.as_str().starts_with(prefix))
                && age(at, now) <= STRIPE_KEEPS_EVENTS_FOR
                && remembered.is_due(asked, now)
            {
                let of_account = by_account
                    .entry((asked.account.as_ref(), *types))
                    .or_default();
                of_account.insert(id.clone(), at);
            }
        }
        by_account
    }
}

impl Search<'_> {
    /// Reads backwards from the newest intent, and jumps to the next one that no page has shown. Neighbours thus share
    /// their pages, and the events of a busy shop between them are never read.
    async fn run(&mut self) -> Result<(), ListNotRead> {
        let Some(oldest) = self.sought.values().min() else {
            return Ok(());
        };
        let from = LONGEST_CHECKOUT.before(*oldest);
        let mut newest_first: Vec<_> = self.sought.clone().into_iter().collect();
        newest_first.sort_by_key(|(_, at)| std::cmp::Reverse(*at));
        for (id, at) in newest_first {
            if self.requests >= MAX_REQUESTS_PER_SEARCH {
                break;
            }
            if self.sought.contains_key(&id) {
                let to = EVENT_DELAY.after(at);
                self.read_back_to(&id, TimeWindow { from, to }).await?;
            }
        }
        Ok(())
    }

    async fn read_back_to(
        &mut self,
        intent: &ProviderRef,
        period: TimeWindow,
    ) -> Result<(), ListNotRead> {
        let settings = self.settings;
        let path = settings.path.fill_for_period(period);
        let mut first_page = path.map_err(|_| ListNotRead::Failed)?;
        for kind in self.types {
            first_page = with_parameter(&first_page, &settings.type_parameter, kind);
        }
        let mut target = first_page.clone();
        for _ in 0..MAX_PAGES_PER_INTENT {
            self.requests += 1;
            let page = self.provider.read_list_page(&target, self.account).await?;
            let Some(Json::List(events)) = page.value_at(&settings.items) else {
                return Err(ListNotRead::Failed);
            };
            for event in events {
                self.note_event(event);
            }
            if page.value_at(&settings.more) != Some(&Json::Truth(true)) {
                let missing: BTreeSet<_> = self.sought.keys().cloned().collect();
                for id in &missing {
                    self.note_missing(id);
                }
            }
            if !self.sought.contains_key(intent) {
                return Ok(());
            }
            let last = events.last().and_then(|event| text_at(event, &settings.id));
            let last = last.ok_or(ListNotRead::Failed)?;
            target = with_parameter(&first_page, &settings.page_parameter, last);
        }
        self.note_missing(intent);
        Ok(())
    }

    fn note_event(&mut self, event: &Json) {
        let text = |path| text_at(event, &JsonPointer::from_dotted(path));
        let (Some(kind), Some(id), Some(at)) = (
            text_at(event, &self.settings.kind),
            text("data.object.id").map(ProviderRef::new),
            creation_time(event),
        ) else {
            return;
        };
        let key = text("request.idempotency_key");
        // A pending charge ends without a request. Its key is in the event before.
        let is_automatic = self.types == CHARGE_EVENTS && key.or(text("request.id")).is_none();
        if !self.types.contains(&kind) || is_automatic || self.sought.remove(&id).is_none() {
            return;
        }
        let reading = match key {
            None | Some("") => Reading::WithoutKey,
            Some(key) => Reading::WithKey(CreatingRequest {
                key: ProviderKey::new(key),
                at,
            }),
        };
        self.remember(id, reading);
    }

    /// The event of a young intent may still appear, so the pause grows with its age.
    fn note_missing(&mut self, intent: &ProviderRef) {
        let Some(at) = self.sought.remove(intent) else {
            return;
        };
        let now = clock::now();
        let again_at = age(at, now).min(LONGEST_PAUSE).after(now);
        self.remember(intent.clone(), Reading::NotListed { again_at });
    }

    fn remember(&self, intent: ProviderRef, reading: Reading) {
        let mut remembered = self.provider.request_keys.lock();
        remembered.intents.insert(intent, reading);
    }
}
