//! The sweeper: lists each provider's newest charges again and again, and compares them with our books.
//!
//! Databases that share a provider share its sweep. It goes on without one that is slow, tells the others what it
//! found, and then asks that one about the charges that were put off.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use tokio::sync::watch;
use tokio::time::{Instant as Moment, sleep_until};

use super::clock;
use books::{Database, Need, SLACK, Silence, booked};
use payments::evidence::Observed;
use payments::query::Window;
use payments::sweep::{self, Books, Found, Listed, Sweep};
use payments::time::{Instant, Seconds};
use provider::{ChargeList, HttpProvider, Pages};
pub use seen::{Part, Sweeper};
use seen::{Seen, Stage};
use store::postgres::PgStore;

mod books;
mod seen;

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

/// The charges of one provider that are young enough to look at.
pub struct Charges {
    provider: Arc<HttpProvider>,
    /// All that they may be booked in, and what each is shown.
    databases: Vec<Database>,
    shown: watch::Sender<Vec<Seen>>,
    listed: Listed,
    /// Charges of this sweep that a slow database has not been asked about.
    put_off: Vec<Observed>,
    /// Since when this sweep goes on for the slow ones alone.
    overtime: Option<Moment>,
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
            shown: watch::Sender::default(),
            databases: books
                .into_iter()
                .map(|(name, store)| Database::new(name, store))
                .collect(),
            listed: Listed::default(),
            put_off: Vec::new(),
            overtime: None,
            compared_at: None,
            newest: None,
            listed_to: None,
            older: None,
            older_due: None,
            requests: 0,
        }
    }

    /// Returns each database's part.
    pub fn parts(&self) -> Vec<Part> {
        (0..self.databases.len())
            .map(|place| Part {
                all: self.shown.subscribe(),
                place,
            })
            .collect()
    }

    /// Sweeps from the first answered poll on, for as long as somebody holds a part.
    pub fn start(mut self) -> Vec<Part> {
        let (parts, shown) = (self.parts(), self.shown.clone());
        let again_and_again = async move {
            select_all(
                self.databases
                    .iter()
                    .map(|one| Box::pin(one.store.answered())),
            )
            .await;
            loop {
                self.sweep(clock::now().0).await;
                let is_busy =
                    self.listed_to.is_none() || self.newest > Some(ACTIVE.before(clock::now().0));
                let is_owed = self
                    .databases
                    .iter()
                    .any(|one| one.silence.is_some() || one.has_missed);
                let pause = if is_busy || is_owed { BUSY } else { QUIET };
                sleep_until(self.overtime.unwrap_or_else(Moment::now) + pause).await;
            }
        };
        tokio::spawn(async move {
            tokio::select! {
                () = shown.closed() => {}
                () = again_and_again => {}
            }
        });
        parts
    }

    /// Lists what is new, compares it with our books, and tells each database its part.
    pub async fn sweep(&mut self, at: Instant) -> Sweep {
        // After a long silence the newest come first again.
        if self.listed_to.take_if(|to| AGAIN.after(*to) < at).is_some() {
            (self.older, self.older_due) = (None, None);
        }
        (self.requests, self.overtime) = (0, None);
        let newest = Window {
            from: AGAIN.before(self.listed_to.unwrap_or(at)),
            to: at,
        };
        let failed = self.compare(newest).await.err();
        if !std::mem::take(&mut self.put_off).is_empty() {
            self.databases
                .iter_mut()
                .for_each(|one| one.has_missed |= one.silence.is_some());
        }
        let sweep = self.report(
            self.compared_at.unwrap_or(at),
            newest,
            self.listed.found(failed),
        );
        self.shown.send_replace(self.parts_of(&sweep).collect());
        sweep
    }

    fn report(&self, at: Instant, newest: Window, found: Found) -> Sweep {
        let since = self.older_due.is_none().then_some(newest.from);
        Sweep {
            provider: self.provider.name().clone(),
            at,
            since,
            requests: self.requests,
            found,
        }
    }

    fn parts_of(&self, sweep: &Sweep) -> impl Iterator<Item = Seen> {
        let silent = self
            .databases
            .iter()
            .find(|one| one.silence.is_some())
            .map(|one| {
                let are = if one.is_slow() {
                    "are slow"
                } else {
                    "cannot be read"
                };
                format!("charges that may be of {}, whose books {are}", one.name)
            });
        self.databases
            .iter()
            .enumerate()
            .map(move |(place, database)| {
                let mut sweep = sweep.clone();
                let others = sweep
                    .found
                    .keep(|home| home.is_none_or(|home| home == place));
                let others = (others > 0)
                    .then(|| "charges that do not fit the books of another database".to_owned());
                sweep.found.cut = sweep
                    .found
                    .cut
                    .or_else(|| database.silence.as_ref().map(ToString::to_string));
                Seen {
                    sweep,
                    left_out: silent.clone().or(others),
                    stage: Stage::Ended,
                }
            })
    }

    /// Tells only those for which there is news: a far region must not put every screen in doubt each minute.
    fn tell_meanwhile(&self, sweep: &Sweep) {
        let last = self.shown.borrow().clone();
        let parts = self.parts_of(sweep).zip(&self.databases).enumerate().map(
            |(place, (new, database))| {
                let is_in_order = sweep.found.cut.is_none() && !database.has_failed();
                let is_same = |last: &&Seen| {
                    is_in_order
                        && last.stage == Stage::Ended
                        && last.sweep.found.rows().eq(new.sweep.found.rows())
                };
                let stage = if database.is_slow() {
                    Stage::Behind
                } else {
                    Stage::Ahead
                };
                last.get(place)
                    .filter(is_same)
                    .cloned()
                    .unwrap_or(Seen { stage, ..new })
            },
        );
        self.shown.send_replace(parts.collect());
    }

    async fn compare(&mut self, newest: Window) -> Result<(), String> {
        let older = Window {
            from: BACK.before(newest.to),
            to: newest.from,
        };
        self.listed.forget_before(older.from);
        let answered: Vec<bool> = self
            .databases
            .iter_mut()
            .map(|one| one.silence.take().is_none())
            .collect();
        self.databases
            .iter_mut()
            .for_each(|one| (one.slack, one.until) = (SLACK, None));
        let mut cut = if self.read(newest.into(), NEWEST).await?.is_some() {
            Some(format!("its list goes on after {} pages", self.requests))
        } else {
            self.listed_to = Some(newest.to);
            // One that failed has to answer a whole sweep first, or each would list the hour for it in vain.
            for (one, answered) in self.databases.iter_mut().zip(answered) {
                if one.has_missed && answered && !one.has_failed() && self.older.is_none() {
                    (one.has_missed, self.older_due) = (false, None);
                }
            }
            self.read_older(older, newest.to).await.err()
        };
        let mut found = self.conclude(cut.clone()).await?;
        while self.databases.iter().any(Database::is_slow)
            && let until = *self.overtime.get_or_insert_with(Moment::now) + BUSY
            && Moment::now() < until
        {
            let meanwhile = self.listed.meanwhile(found);
            self.tell_meanwhile(&self.report(newest.to, newest, meanwhile));
            cut = cut.or(self.catch_up(older, newest.to, until).await.err());
            found = self.conclude(cut.clone()).await?;
        }
        self.listed.follow(found);
        self.compared_at = Some(newest.to);
        Ok(())
    }

    /// Asks the slow databases about what was put off. One that is slower still is put off again.
    async fn catch_up(&mut self, older: Window, now: Instant, until: Moment) -> Result<(), String> {
        for one in &mut self.databases {
            one.until = one
                .silence
                .take_if(|why| matches!(why, Silence::Slow))
                .map(|_| until);
            one.slack = SLACK;
        }
        let doubted = self.listed.doubted.len();
        let books = booked(&mut self.databases, &self.put_off, Need::SomeRows).await?;
        let put_off = std::mem::take(&mut self.put_off);
        self.add(put_off, &books)?;
        // Older charges wait while the newest are not all read.
        if self.listed.doubted.len() > doubted && self.listed_to == Some(now) {
            self.read_older(older, now).await
        } else {
            Ok(())
        }
    }

    /// Compares the charges that are open.
    async fn conclude(&mut self, cut: Option<String>) -> Result<Found, String> {
        let charges: Vec<Observed> = self.listed.open.values().cloned().collect();
        let books = booked(&mut self.databases, &charges, Need::AllRows).await;
        // Books that are behind answered the pages as if those rows were all. A lost connection spoils no page.
        self.databases
            .iter_mut()
            .for_each(|one| one.has_missed |= one.is_in_doubt());
        let back = self
            .databases
            .iter()
            .find(|one| one.has_missed && one.silence.is_none());
        let cut = cut.or(back.map(|one| {
            format!(
                "the books of {} are back, and the hour is listed again",
                one.name
            )
        }));
        Ok(Found {
            cut,
            ..sweep::compare(self.provider.name(), &charges, &books?)
        })
    }

    async fn read_older(&mut self, older: Window, now: Instant) -> Result<(), String> {
        let are_few =
            |listed: &Listed| listed.doubted.range(older.from..older.to).count() <= ONE_BY_ONE;
        let second = |made: Instant| {
            ChargeList::from(Window {
                from: made,
                to: Seconds(1).after(made),
            })
        };
        let oldest =
            fastrand::choose_multiple(self.listed.doubted.range(..older.from).copied(), ONE_BY_ONE);
        let is_due = self
            .older_due
            .is_none_or(|due| due <= now && self.newest >= Some(older.from));
        // What an error cuts short is due with the next sweep.
        let due = self.older_due.take();
        // A charge that is listed again may have taken the place of an earlier one, which is then in doubt too.
        let mut asked = BTreeSet::new();
        while are_few(&self.listed)
            && let Some(made) = self
                .listed
                .doubted
                .range(older.from..older.to)
                .copied()
                .find(|at| asked.insert(*at))
        {
            self.read(second(made), OLDER).await?;
        }
        for made in oldest {
            self.read(second(made), OLDER).await?;
        }
        let list = self
            .older
            .take()
            .or((is_due || !are_few(&self.listed)).then(|| older.into()));
        let is_begun = list.is_some();
        if let Some(list) = list {
            self.older = self.read(list, OLDER).await?;
        }
        self.older_due = if is_begun && self.older.is_none() {
            Some(AGAIN.after(now))
        } else {
            due
        };
        Ok(())
    }

    /// Reads a list up to a limit, and returns what is left of it. The time of slow books does not shorten it.
    async fn read(
        &mut self,
        list: ChargeList,
        (time, pages): (Seconds, usize),
    ) -> Result<Option<ChargeList>, String> {
        let (mut left, most, mut spent) = (Some(list), self.requests + pages, Duration::ZERO);
        while let Some(list) = left.take_if(|_| self.requests < most && spent.as_secs() < time.0) {
            let began = Moment::now();
            let Pages {
                charges,
                requests,
                rest,
            } = self.provider.charges_made(list).await?;
            (left, self.requests, spent) =
                (rest, self.requests + requests, spent + began.elapsed());
            self.newest = charges
                .iter()
                .map(|charge| charge.created_at)
                .fold(self.newest, Option::max);
            let books = booked(&mut self.databases, &charges, Need::SomeRows).await?;
            self.add(charges, &books)?;
        }
        Ok(left)
    }

    fn add(&mut self, charges: Vec<Observed>, books: &[Books]) -> Result<(), String> {
        let unsettled = self.listed.add(charges, books);
        if self.databases.iter().any(Database::is_slow) {
            self.put_off.extend(unsettled);
        }
        self.databases
            .iter_mut()
            .for_each(|one| one.has_missed |= one.has_failed());
        if self.listed.open.len() > MOST_KEPT {
            return Err(format!(
                "the ids of more than {MOST_KEPT} of them are on no paid payment"
            ));
        }
        Ok(())
    }
}
