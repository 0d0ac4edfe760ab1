//! The sweeper: lists each provider's newest charges again and again, and compares them with our books.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};

use super::clock;
use payments::evidence::Observed;
use payments::query::Window;
use payments::rule::RuleReport;
use payments::rule::RuleState;
use payments::sweep::{self, Books, Listed, Sweep};
use payments::time::{Instant, Seconds};
use provider::{ChargeList, HttpProvider, Pages};
use store::postgres::PgStore;

/// How far back charges are looked at.
const BACK: Seconds = Seconds(3_600);

/// A charge may change, or appear late. Every sweep lists it for this long, and older ones are listed this often.
const AGAIN: Seconds = Seconds(600);

/// A list is read for so long, or for so many pages: the newest charges, and older ones, which go on with the next sweep.
const NEWEST: (Seconds, usize) = (Seconds(60), 300);
const OLDER: (Seconds, usize) = (Seconds(20), 50);

/// So many older charges are listed again one by one. For more, all of the hour are; findings before it take turns.
const ONE_BY_ONE: usize = 10;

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
        let sweeps = join_all(self.providers.iter_mut().map(|charges| charges.sweep(clock::now().0))).await;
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
    listed: Listed,
    compared_at: Option<Instant>,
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
        Self {
            provider,
            books,
            listed: Listed::default(),
            compared_at: None,
            newest: None,
            listed_to: None,
            older: None,
            older_due: None,
            requests: 0,
        }
    }

    /// Lists what is new, and compares it with our books.
    pub async fn sweep(&mut self, at: Instant) -> Sweep {
        // After a long silence the newest come first again.
        if self.listed_to.take_if(|to| AGAIN.after(*to) < at).is_some() {
            (self.older, self.older_due) = (None, None);
        }
        let newest = Window { from: AGAIN.before(self.listed_to.unwrap_or(at)), to: at };
        let failed = self.compare(newest).await.err();
        let (at, found) = (self.compared_at.unwrap_or(at), self.listed.found(failed));
        let (since, requests) = (self.older_due.is_none().then_some(newest.from), std::mem::take(&mut self.requests));
        Sweep { provider: self.provider.name().clone(), at, since, requests, found }
    }

    async fn compare(&mut self, newest: Window) -> Result<(), String> {
        let older = Window { from: BACK.before(newest.to), to: newest.from };
        self.listed.forget_before(older.from);
        let cut = if self.read(newest.into(), NEWEST).await?.is_some() {
            Some(format!("its list goes on after {} pages", self.requests))
        } else {
            self.listed_to = Some(newest.to);
            self.read_older(older, newest.to).await.err()
        };
        let charges: Vec<Observed> = self.listed.open.values().cloned().collect();
        let found = sweep::compare(self.provider.name(), &charges, &self.booked(&charges).await?);
        self.listed.follow(sweep::Found { cut, ..found });
        self.compared_at = Some(newest.to);
        Ok(())
    }

    async fn read_older(&mut self, older: Window, now: Instant) -> Result<(), String> {
        let are_few = |listed: &Listed| listed.doubted.range(older.from..older.to).count() <= ONE_BY_ONE;
        let second = |made: Instant| ChargeList::from(Window { from: made, to: Seconds(1).after(made) });
        let oldest = fastrand::choose_multiple(self.listed.doubted.range(..older.from).copied(), ONE_BY_ONE);
        let is_due = self.older_due.is_none_or(|due| due <= now && self.newest >= Some(older.from));
        // What an error cuts short is due with the next sweep.
        let due = self.older_due.take();
        // A charge that is listed again may have taken the place of an earlier one, which is then in doubt too.
        let mut asked = BTreeSet::new();
        while are_few(&self.listed)
            && let Some(made) = self.listed.doubted.range(older.from..older.to).copied().find(|at| asked.insert(*at))
        {
            self.read(second(made), OLDER).await?;
        }
        for made in oldest {
            self.read(second(made), OLDER).await?;
        }
        let list = self.older.take().or((is_due || !are_few(&self.listed)).then(|| older.into()));
        let is_begun = list.is_some();
        if let Some(list) = list {
            self.older = self.read(list, OLDER).await?;
        }
        self.older_due = if is_begun && self.older.is_none() { Some(AGAIN.after(now)) } else { due };
        Ok(())
    }

    /// Reads a list up to a limit, and returns what is left of it.
    async fn read(&mut self, list: ChargeList, (time, pages): (Seconds, usize)) -> Result<Option<ChargeList>, String> {
        let (mut left, most, until) = (Some(list), self.requests + pages, time.after(clock::now().0));
        while let Some(list) = left.take_if(|_| self.requests < most && clock::now().0 < until) {
            let Pages { charges, requests, rest } = self.provider.charges_made(list).await?;
            (left, self.requests) = (rest, self.requests + requests);
            self.newest = charges.iter().map(|charge| charge.created_at).fold(self.newest, Option::max);
            let books = self.booked(&charges).await?;
            self.listed.add(charges, &books);
            if self.listed.open.len() > MOST_KEPT {
                return Err(format!("the ids of more than {MOST_KEPT} of them are on no paid payment"));
            }
        }
        Ok(left)
    }

    async fn booked(&self, charges: &[Observed]) -> Result<Vec<Books>, String> {
        try_join_all(self.books.iter().map(|store| store.booked(charges))).await.map_err(|why| why.to_string())
    }
}
