//! The sweeper: lists each provider's newest charges again and again, and compares them with our books.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};

use super::clock;
use payments::evidence::Observed;
use payments::ids::ProviderRef;
use payments::query::Window;
use payments::rule::RuleReport;
use payments::rule::RuleState;
use payments::sweep::{self, Books, Sweep};
use payments::time::{Instant, Seconds};
use provider::HttpProvider;
use store::postgres::PgStore;

/// How far back charges are looked at.
const BACK: Seconds = Seconds(3_600);

/// What was listed before is listed again for this long: a charge may change, or appear late.
const AGAIN: Seconds = Seconds(600);

/// While charges are made the provider is asked every minute, else every five: lists cost requests.
const BUSY: Duration = Duration::from_mins(1);
const QUIET: Duration = Duration::from_mins(5);
const ACTIVE: Seconds = Seconds(900);

#[derive(Default)]
pub struct Sweeper {
    providers: Vec<Charges>,
    /// Why a provider is not swept.
    pub off: Option<String>,
}

impl Sweeper {
    /// Sweeps a provider that can list its charges. `books` are all databases that its charges may be booked in.
    pub fn add(&mut self, provider: &Arc<HttpProvider>, books: Vec<Arc<PgStore>>) {
        if provider.can_sweep() {
            self.providers.push(Charges::new(Arc::clone(provider), books));
        }
    }

    pub async fn sweep(&mut self) -> Vec<RuleReport> {
        let sweeps = join_all(self.providers.iter_mut().map(Charges::sweep)).await;
        let state = |state| match (state, &self.off) {
            // What holds for one provider says nothing about one that was left out.
            (RuleState::Holds { .. } | RuleState::Off { .. }, Some(why)) => Some(RuleState::Off { why: why.clone() }),
            (RuleState::Off { .. }, None) => None,
            (state, _) => Some(state),
        };
        sweep::reports(&sweeps)
            .into_iter()
            .filter_map(|one| Some(RuleReport { state: state(one.state)?, ..one }))
            .collect()
    }

    /// How long to wait for the next sweep.
    pub fn pause(&self) -> Duration {
        let since = ACTIVE.before(clock::now().0);
        let is_busy = |charges: &Charges| charges.listed_to.is_none() || charges.newest() > Some(since);
        if self.providers.iter().any(is_busy) { BUSY } else { QUIET }
    }
}

/// The charges of one provider that are young enough to look at.
pub struct Charges {
    provider: Arc<HttpProvider>,
    books: Vec<Arc<PgStore>>,
    by_ref: BTreeMap<ProviderRef, Observed>,
    /// Up to when they were listed.
    listed_to: Option<Instant>,
}

impl Charges {
    pub fn new(provider: Arc<HttpProvider>, books: Vec<Arc<PgStore>>) -> Self {
        Self { provider, books, by_ref: BTreeMap::new(), listed_to: None }
    }

    fn newest(&self) -> Option<Instant> {
        self.by_ref.values().filter_map(|charge| charge.created_at).max()
    }

    /// Lists what is new, and compares all of it with our books.
    pub async fn sweep(&mut self) -> Sweep {
        let now = clock::now().0;
        let found = self.compared(now).await;
        Sweep { provider: self.provider.name().clone(), at: now, found }
    }

    async fn compared(&mut self, now: Instant) -> Result<sweep::Found, String> {
        let oldest = BACK.before(now);
        let from = self.listed_to.map_or(oldest, |to| AGAIN.before(to).max(oldest));
        let listed = self.provider.charges_made(Window { from, to: now }).await?;
        self.listed_to = Some(now);
        self.by_ref.extend(listed.into_iter().map(|charge| (charge.provider_ref.clone(), charge)));
        self.by_ref.retain(|_, charge| charge.created_at.is_some_and(|made| made >= oldest));
        let charges: Vec<Observed> = self.by_ref.values().cloned().collect();
        let books =
            try_join_all(self.books.iter().map(|store| store.booked(&charges))).await.map_err(|why| why.to_string())?;
        let books: Vec<_> = books.into_iter().map(|(rows, paid_once, at)| Books { rows, paid_once, at }).collect();
        Ok(sweep::compare(self.provider.name(), &charges, &books))
    }
}
