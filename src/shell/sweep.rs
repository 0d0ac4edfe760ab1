//! The sweeper: lists each provider's newest charges again and again, and compares them with our books.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};

use super::clock;
use payments::evidence::{Class, Observed};
use payments::ids::ProviderRef;
use payments::query::Window;
use payments::rule::RuleReport;
use payments::rule::RuleState;
use payments::sweep::{self, Books, Sweep};
use payments::time::{Instant, Seconds};
use provider::{ChargeList, HttpProvider, Pages};
use store::postgres::PgStore;

/// How far back charges are looked at.
const BACK: Seconds = Seconds(3_600);

/// A charge may change, or appear late. Every sweep lists it for this long, and older ones are listed this often.
const AGAIN: Seconds = Seconds(600);

/// About so many pages are read in one sweep: of the newest charges, and of older ones, which go on with the next.
const NEWEST_PAGES: usize = 300;
const OLDER_PAGES: usize = 50;

/// With more charges than this in memory, nothing is concluded.
const MOST_KEPT: usize = 50_000;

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
        let is_busy = |charges: &Charges| charges.listed_to.is_none() || charges.newest > Some(since);
        if self.providers.iter().any(is_busy) { BUSY } else { QUIET }
    }
}

/// The charges of one provider that are young enough to look at.
pub struct Charges {
    provider: Arc<HttpProvider>,
    books: Vec<Arc<PgStore>>,
    /// Those that took money and are not [`sweep::written_down`].
    kept: BTreeMap<ProviderRef, Observed>,
    newest: Option<Instant>,
    /// Up to when they were listed.
    listed_to: Option<Instant>,
    /// What is left of the older charges, and when they are listed again; `None` until they were read once.
    older: Option<ChargeList>,
    older_due: Option<Instant>,
    /// What this sweep has cost.
    requests: usize,
}

impl Charges {
    pub fn new(provider: Arc<HttpProvider>, books: Vec<Arc<PgStore>>) -> Self {
        let kept = BTreeMap::new();
        Self { provider, books, kept, newest: None, listed_to: None, older: None, older_due: None, requests: 0 }
    }

    /// Lists what is new, and compares it with our books.
    pub async fn sweep(&mut self) -> Sweep {
        let at = clock::now().0;
        // After a long silence the newest come first again.
        if self.listed_to.take_if(|to| AGAIN.after(*to) < at).is_some() {
            (self.older, self.older_due) = (None, None);
        }
        let newest = Window { from: AGAIN.before(self.listed_to.unwrap_or(at)), to: at };
        let found = self.compared(newest).await;
        let (since, requests) = (self.older_due.is_none().then_some(newest.from), std::mem::take(&mut self.requests));
        Sweep { provider: self.provider.name().clone(), at, since, requests, found }
    }

    async fn compared(&mut self, newest: Window) -> Result<sweep::Found, String> {
        let (now, older) = (newest.to, Window { from: BACK.before(newest.to), to: newest.from });
        self.kept.retain(|_, charge| charge.created_at >= Some(older.from));
        if self.read(newest.into(), NEWEST_PAGES).await?.is_some() {
            return Err(format!("its list goes on after {NEWEST_PAGES} pages"));
        }
        self.listed_to = Some(now);
        let is_due = self.older_due.is_none_or(|due| due <= now && self.newest >= Some(older.from));
        if let Some(list) = self.older.take().or(is_due.then(|| older.into())) {
            self.older = self.read(list, OLDER_PAGES).await?;
            self.older_due = self.older.is_none().then(|| AGAIN.after(now)).or(self.older_due);
        }
        let charges: Vec<Observed> = self.kept.values().cloned().collect();
        let found = sweep::compare(self.provider.name(), &charges, &self.booked(&charges).await?);
        // Somebody may be giving it back right now: what is on screen is listed with every sweep.
        if found.unbooked.iter().chain(&found.twice).any(|breach| breach.at <= Some(AGAIN.before(now))) {
            self.older_due = self.older_due.and(Some(now));
        }
        Ok(found)
    }

    /// Reads about so many pages of a list, and returns what is left of it.
    async fn read(&mut self, list: ChargeList, pages: usize) -> Result<Option<ChargeList>, String> {
        let (mut left, most) = (Some(list), self.requests + pages);
        while let Some(list) = left.take_if(|_| self.requests < most) {
            let Pages { charges, requests, rest } = self.provider.charges_made(list).await?;
            (left, self.requests) = (rest, self.requests + requests);
            let written_down = sweep::written_down(&charges, &self.booked(&charges).await?);
            for (place, charge) in charges.into_iter().enumerate() {
                self.newest = self.newest.max(charge.created_at);
                if charge.class == Class::Succeeded && !written_down.contains(&place) {
                    self.kept.insert(charge.provider_ref.clone(), charge);
                } else {
                    self.kept.remove(&charge.provider_ref);
                }
            }
            if self.kept.len() > MOST_KEPT {
                return Err(format!("the ids of more than {MOST_KEPT} of them are on no paid payment"));
            }
        }
        Ok(left)
    }

    async fn booked(&self, charges: &[Observed]) -> Result<Vec<Books>, String> {
        try_join_all(self.books.iter().map(|store| store.booked(charges))).await.map_err(|why| why.to_string())
    }
}
