//! The sweeper: lists each provider's newest charges again and again, and compares them with our books.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::Mutex;
use tokio::time::{Instant as Moment, timeout};

use super::clock;
use guard::store_error::StoreError;
use payments::evidence::Observed;
use payments::query::Window;
use payments::rule::RuleReport;
use payments::rule::RuleState;
use payments::sweep::{self, Books, Listed, Sweep};
use payments::time::{Instant, Seconds, age, words};
use provider::{ChargeList, HttpProvider, Pages};
use store::postgres::PgStore;
use store::silence::Silence;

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

/// While a database is silent, the others look this often whether it has made a sweep.
const SOON: Duration = Duration::from_secs(5);

/// The time for a thousand charges, whatever the address of a database allows.
const PATIENCE: Duration = Duration::from_secs(30);

/// Lists go by our clock, and ages by the database's. Further apart than this, they are not of the same charges.
const APART: Seconds = Seconds(60);

/// One provider's charges for all databases that share it. Whichever of their consoles finds a sweep due makes it.
pub type Shared = Arc<Mutex<Charges>>;

/// What one database's console sees of the sweeps.
#[derive(Default)]
pub struct Sweeper {
    /// Each with the place of this database among its books.
    providers: Vec<(Shared, usize)>,
    /// Why a provider is not swept.
    pub off: Option<String>,
}

impl Sweeper {
    pub fn add(&mut self, charges: Shared, place: usize) {
        self.providers.push((charges, place));
    }

    /// Returns the rules for this database, and when the next sweep is due.
    pub async fn sweep(&self) -> (Vec<RuleReport>, Moment) {
        let (mut sweeps, mut off, mut next) = (Vec::new(), self.off.clone(), Moment::now() + QUIET);
        let each = self.providers.iter().map(async |(charges, place)| charges.lock().await.seen_from(*place).await);
        for (sweep, elsewhere, due) in join_all(each).await {
            sweeps.push(sweep);
            (off, next) = (off.or(elsewhere), next.min(due));
        }
        let state = |state| match (state, &off) {
            // What holds for some charges says nothing about those that were left out.
            (RuleState::Holds { .. } | RuleState::Off { .. }, Some(why)) => Some(RuleState::Off { why: why.clone() }),
            (RuleState::Off { .. }, None) => None,
            (state, _) => Some(state),
        };
        let reports = sweep::reports(&sweeps).into_iter();
        (reports.filter_map(|one| Some(RuleReport { state: state(one.state)?, ..one })).collect(), next)
    }
}

/// The charges of one provider that are young enough to look at.
pub struct Charges {
    provider: Arc<HttpProvider>,
    /// All databases that they may be booked in, by name.
    books: Vec<(String, Arc<PgStore>)>,
    /// Those that failed in this sweep, and why: they are not asked twice.
    silent: BTreeMap<usize, Silence>,
    /// Those without whose rows charges were listed: when one is back, the hour is listed again.
    missed: BTreeSet<usize>,
    /// The last sweep, and when the next is due.
    last: Option<(Sweep, Moment)>,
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
    pub fn new(provider: Arc<HttpProvider>, books: Vec<(String, Arc<PgStore>)>) -> Self {
        Self {
            provider,
            books,
            silent: BTreeMap::new(),
            missed: BTreeSet::new(),
            last: None,
            listed: Listed::default(),
            compared_at: None,
            newest: None,
            listed_to: None,
            older: None,
            older_due: None,
            requests: 0,
        }
    }

    pub fn shared(self) -> Shared {
        Arc::new(Mutex::new(self))
    }

    /// Returns what one database shows of the newest sweep, why that is not all, and when the next is due. A finding
    /// stands with its payment; one without may be anybody's, and stands in all.
    async fn seen_from(&mut self, place: usize) -> (Sweep, Option<String>, Moment) {
        let came_late = self.silent.get(&place) == Some(&Silence::NotYet);
        let last = self.last.clone().filter(|(_, due)| Moment::now() < *due && !came_late);
        let (mut sweep, due) = if let Some(last) = last {
            last
        } else {
            let sweep = self.sweep(clock::now().0).await;
            let is_busy = self.listed_to.is_none() || self.newest > Some(ACTIVE.before(clock::now().0));
            let pause = if is_busy || !self.silent.is_empty() || !self.missed.is_empty() { BUSY } else { QUIET };
            self.last.insert((sweep, Moment::now() + pause)).clone()
        };
        let others = sweep.found.keep(|home| home.is_none_or(|home| home == place));
        sweep.found.cut = sweep.found.cut.or_else(|| self.silent.get(&place).map(Silence::to_string));
        let elsewhere = match self.silent.keys().find_map(|nth| self.books.get(*nth)) {
            Some((name, _)) => Some(format!("charges that may be of {name}, whose books cannot be read")),
            None => (others > 0).then(|| "charges that do not fit the books of another database".to_owned()),
        };
        (sweep, elsewhere, if self.silent.is_empty() { due } else { due.min(Moment::now() + SOON) })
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
        let before = std::mem::take(&mut self.silent);
        let cut = if self.read(newest.into(), NEWEST).await?.is_some() {
            Some(format!("its list goes on after {} pages", self.requests))
        } else {
            self.listed_to = Some(newest.to);
            // One that failed has to answer a whole sweep first, or each would list the hour for it in vain.
            let is_back = |nth: &usize| {
                !self.silent.contains_key(nth) && before.get(nth).is_none_or(|why| *why == Silence::NotYet)
            };
            if self.older.is_none() && self.missed.extract_if(.., is_back).count() > 0 {
                self.older_due = None;
            }
            self.read_older(older, newest.to).await.err()
        };
        let charges: Vec<Observed> = self.listed.open.values().cloned().collect();
        let books = self.booked(&charges, Need::AllRows).await;
        // Books that are behind answered the pages as if those rows were all. A lost connection spoils no page.
        let are_behind = |why: &Silence| matches!(why, Silence::Failed(StoreError::CannotAnswer { .. }));
        self.missed.extend(self.silent.iter().filter(|(_, why)| are_behind(why)).map(|(nth, _)| nth));
        let books = books?;
        let owed = self.missed.first().filter(|_| self.silent.is_empty()).and_then(|nth| self.books.get(*nth));
        let cut = cut.or(owed.map(|(name, _)| format!("the books of {name} are back, and the hour is listed again")));
        let found = sweep::compare(self.provider.name(), &charges, &books);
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

    /// Reads a list up to a limit, and returns what is left of it. The time of slow books does not shorten it.
    async fn read(&mut self, list: ChargeList, (time, pages): (Seconds, usize)) -> Result<Option<ChargeList>, String> {
        let (mut left, most, mut spent) = (Some(list), self.requests + pages, Duration::ZERO);
        while let Some(list) = left.take_if(|_| self.requests < most && spent.as_secs() < time.0) {
            let began = Moment::now();
            let Pages { charges, requests, rest } = self.provider.charges_made(list).await?;
            (left, self.requests, spent) = (rest, self.requests + requests, spent + began.elapsed());
            self.newest = charges.iter().map(|charge| charge.created_at).fold(self.newest, Option::max);
            let books = self.booked(&charges, Need::SomeRows).await?;
            self.listed.add(charges, &books);
            self.missed.extend(self.silent.keys());
            if self.listed.open.len() > MOST_KEPT {
                return Err(format!("the ids of more than {MOST_KEPT} of them are on no paid payment"));
            }
        }
        Ok(left)
    }

    /// Asks all books, and waits for none whose polls get no answer. It fails when none answers.
    async fn booked(&mut self, charges: &[Observed], need: Need) -> Result<Vec<Books>, String> {
        let asked = self.books.iter().enumerate().map(async |(nth, (_, store))| {
            if let Some(why) = self.silent.get(&nth) {
                return Err(why.clone());
            }
            tokio::select! {
                biased;
                why = store.silence(), if self.books.len() > 1 => Err(why),
                books = ask(store, charges, need) => Ok(books?),
            }
        });
        let answers = join_all(asked).await;
        self.silent =
            answers.iter().enumerate().filter_map(|(nth, one)| Some((nth, one.as_ref().err()?.clone()))).collect();
        match self.silent.values().next().filter(|_| self.silent.len() == answers.len()) {
            Some(why) => Err(why.to_string()),
            None => Ok(answers.into_iter().map(Result::unwrap_or_default).collect()),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    /// A payment that is there settles its charge, and one that is not proves nothing.
    SomeRows,
    /// A payment that is not there is a finding.
    AllRows,
}

/// Asks one database whose clock agrees with ours.
async fn ask(store: &PgStore, charges: &[Observed], need: Need) -> Result<Books, StoreError> {
    let asked = async {
        if need == Need::AllRows {
            store.sees_all_rows().await?;
        }
        store.booked(charges).await
    };
    let (before, thousands) = (clock::now().0, u32::try_from(charges.len() / 1_000 + 1).unwrap_or(u32::MAX));
    let too_late = |_| StoreError::TimedOut { what: "the books".to_owned() };
    let books = timeout(PATIENCE.saturating_mul(thousands), asked).await.map_err(too_late)??;
    match books.at.map(|at| age(at, before).max(age(clock::now().0, at))).filter(|apart| *apart > APART) {
        Some(apart) => {
            let why = format!("the clocks of this machine and the database are {} apart", words(apart));
            Err(StoreError::CannotAnswer { why })
        }
        None => Ok(books),
    }
}
