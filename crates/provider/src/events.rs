//! Finds the event that announced a charge, so that a person can send it to the application again.

use payments::application::{ChargeEvent, EventId};
use payments::evidence::Observed;
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::Window;
use payments::time::Seconds;

use super::answer::understand;
use super::clock;
use super::http::HttpProvider;
use super::json::{Json, Pointer};
use super::template::{Template, encoded};

/// An event is normally created within this time of its charge.
const NEAR: Seconds = Seconds(60);

/// The most pages that are read of each period.
const PAGES: usize = 3;

/// `[events]` of an adapter.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Events {
    /// Lists the events of a period.
    pub path: Template,
    /// The query parameter that is repeated for each wanted type.
    pub type_parameter: String,
    /// The query parameter that takes the id of a page's last event.
    pub page_parameter: String,
    pub items: Pointer,
    pub more: Pointer,
    pub id: Pointer,
    pub kind: Pointer,
    /// The fields in which an event names its charge, by any of the charge's ids.
    pub charge: Vec<Pointer>,
    /// The number of deliveries that have not succeeded.
    pub undelivered: Option<Pointer>,
    /// The types that announce a paid charge, the most specific first.
    pub paid: Vec<PaidType>,
    /// A sentence on how an event is sent again.
    pub resend: Option<String>,
}

/// A type of event, which exists for the charges that have an id with this prefix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaidType {
    pub kind: String,
    pub id_prefix: String,
}

/// One event of the charge.
struct Listed {
    id: String,
    kind: String,
    is_undelivered: bool,
}

impl Events {
    /// The types that may announce this charge, the likeliest first.
    fn types_for(&self, charge: &Observed) -> Vec<&str> {
        let has_id = |paid: &&PaidType| {
            let mut ids = std::iter::once(&charge.provider_ref).chain(&charge.aliases);
            ids.any(|id| id.as_str().starts_with(&paid.id_prefix))
        };
        let (fitting, others): (Vec<_>, Vec<_>) = self.paid.iter().partition(has_id);
        let all = fitting.into_iter().chain(others);
        all.map(|paid| paid.kind.as_str()).collect()
    }

    fn read(&self, event: &Json, charge: &Observed) -> Option<Listed> {
        let mut names = self.charge.iter().filter_map(|at| text(event, at));
        names.find(|name| charge.is(&ProviderRef::new(*name)))?;
        let undelivered = self.undelivered.as_ref().and_then(|at| event.at(at));
        Some(Listed {
            id: text(event, &self.id)?.to_owned(),
            kind: text(event, &self.kind)?.to_owned(),
            is_undelivered: matches!(undelivered, Some(Json::Number(count)) if count != "0"),
        })
    }
}

impl HttpProvider {
    /// Returns the event to send again for a paid charge: one of type `wanted`, or else the likeliest. An event that could not
    /// be found is named by its type. `None`: the adapter declares no events.
    pub async fn event_of(
        &self,
        charge: &Observed,
        wanted: Option<&str>,
        account: Option<&ProviderAccount>,
    ) -> Option<ChargeEvent> {
        let events = self.declared.events.as_ref()?;
        let types = wanted.map_or_else(|| events.types_for(charge), |kind| vec![kind]);
        let likeliest = (*types.first()?).to_owned();
        let search = Search {
            provider: self,
            events,
            charge,
            types,
            account,
        };
        let (kind, id) = match search.run().await {
            Ok(found) => (found.kind, EventId::Found(found.id)),
            Err(missing) => (likeliest, missing),
        };
        Some(ChargeEvent {
            kind,
            id,
            how: events.resend.clone(),
        })
    }
}

struct Search<'a> {
    provider: &'a HttpProvider,
    events: &'a Events,
    charge: &'a Observed,
    types: Vec<&'a str>,
    account: Option<&'a ProviderAccount>,
}

impl Search<'_> {
    /// Reads the minutes around the charge, and then the time since, because a bank debit succeeds days later.
    async fn run(&self) -> Result<Listed, EventId> {
        let at = self.charge.details.paid_at.or(self.charge.created_at);
        let at = at.ok_or(EventId::NotKnown)?;
        let periods = [
            (NEAR.before(at), NEAR.after(at)),
            (NEAR.after(at), NEAR.after(clock::now())),
        ];
        for (from, to) in periods.into_iter().filter(|(from, to)| from < to) {
            let listed = self.list(Window { from, to }).await?;
            // The event whose delivery failed is the one that the application listens to.
            let ranked = listed.into_iter().filter_map(|event| {
                let place = self.types.iter().position(|kind| *kind == event.kind)?;
                Some(((!event.is_undelivered, place), event))
            });
            if let Some((_, best)) = ranked.min_by_key(|(rank, _)| *rank) {
                return Ok(best);
            }
        }
        Err(EventId::NotListed)
    }

    async fn list(&self, period: Window) -> Result<Vec<Listed>, EventId> {
        let events = self.events;
        let mut target = events.path.at(period).map_err(|_| EventId::NotKnown)?;
        for kind in &self.types {
            target = with_parameter(&target, &events.type_parameter, kind);
        }
        let mut listed = Vec::new();
        let mut page = self.page(&target).await?;
        for pages_read in 1.. {
            let Some(Json::List(items)) = page.at(&events.items) else {
                return Err(EventId::NotKnown);
            };
            listed.extend(
                items
                    .iter()
                    .filter_map(|item| events.read(item, self.charge)),
            );
            let has_more = page.at(&events.more) == Some(&Json::Truth(true));
            let last = items.last().and_then(|item| text(item, &events.id));
            let Some(last) = last.filter(|_| has_more && pages_read < PAGES) else {
                break;
            };
            let next = with_parameter(&target, &events.page_parameter, last);
            page = self.page(&next).await?;
        }
        Ok(listed)
    }

    async fn page(&self, target: &str) -> Result<Json, EventId> {
        let client = &self.provider.client;
        let header = self.provider.declared.account_header.as_ref();
        let account = header.zip(self.account.map(ProviderAccount::as_str));
        let reply = client.get(target, account, None).await;
        let reply = reply.map_err(|_| EventId::NotKnown)?;
        if reply.status == 403 {
            return Err(EventId::Forbidden);
        }
        let body = understand(&reply, &[], &self.provider.declared, client);
        body.ok().flatten().ok_or(EventId::NotKnown)
    }
}

fn with_parameter(target: &str, name: &str, value: &str) -> String {
    let separator = if target.contains('?') { '&' } else { '?' };
    format!("{target}{separator}{name}={}", encoded(value))
}

fn text<'j>(json: &'j Json, at: &Pointer) -> Option<&'j str> {
    if let Json::Text(text) = json.at(at)? {
        Some(text)
    } else {
        None
    }
}
