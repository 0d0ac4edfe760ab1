//! The databases that a provider's charges may be booked in, asked side by side.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::SetOnce;
use tokio::time::{Instant as Moment, sleep_until, timeout};

use crate::shell::clock;
use guard::store_error::StoreError;
use payments::evidence::Observed;
use payments::sweep::{Booked, Books};
use payments::time::{Seconds, age, words};
use store::postgres::PgStore;

/// A database may fall so far behind the fastest before the others go on without it.
pub const SLACK: Duration = Duration::from_secs(1);

/// A busy hour has thousands: in one statement they would cost megabytes, and its time limit.
const CHARGES_AT_ONCE: usize = 500;

/// The time for one question, whatever the address of a database allows.
const PATIENCE: Duration = Duration::from_secs(30);

/// Lists go by our clock, and ages by the database's. Further apart than this, they are not of the same charges.
const APART: Seconds = Seconds(60);

pub struct Database {
    pub name: String,
    pub store: Arc<PgStore>,
    /// Why it is not asked again in this sweep.
    pub silence: Option<Silence>,
    /// Whether charges were listed without its rows: when it is back, the hour is listed again.
    pub has_missed: bool,
    /// How far it may still fall behind. Each question adds twice the time of the fastest database, less its own.
    pub slack: Duration,
    /// While it catches up: until when it may. Only those that do can be the fastest then.
    pub until: Option<Moment>,
}

#[derive(Debug, thiserror::Error)]
pub enum Silence {
    #[error("its books answer more slowly than those of the other databases")]
    Slow,
    #[error(transparent)]
    Failed(#[from] StoreError),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// A payment that is there settles its charge, and one that is not proves nothing.
    SomeRows,
    /// A payment that is not there is a finding.
    AllRows,
}

/// Asks all that are not silent, and waits for none that is slow or whose polls fail. It fails when all have failed.
pub async fn booked(
    all: &mut [Database],
    charges: &[Observed],
    need: Need,
) -> Result<Vec<Books>, String> {
    let (began, fastest, are_several) = (Moment::now(), SetOnce::new(), all.len() > 1);
    let are_catching_up = all.iter().any(|one| one.until.is_some());
    let asked = all.iter_mut().map(async |one| {
        if one.silence.is_some() {
            return Books::default();
        }
        let behind = async { sleep_until(began + one.slack + *fastest.wait().await * 2).await };
        let answer = tokio::select! {
            biased;
            why = one.store.failure(), if are_several => Err(why.into()),
            books = ask(&one.store, charges, need) => books.map_err(Silence::from),
            () = behind => Err(Silence::Slow),
            () = sleep_until(one.until.unwrap_or(began)), if one.until.is_some() => Err(Silence::Slow),
        };
        let took = began.elapsed();
        if one.until.is_some() == are_catching_up {
            // It is refused when another was faster.
            let _ = fastest.set(took);
        }
        one.slack = (one.slack + *fastest.get().unwrap_or(&took) * 2).saturating_sub(took).min(SLACK);
        answer.map_err(|why| one.silence = Some(why)).unwrap_or_default()
    });
    let answers = join_all(asked).await;
    match all.iter().find_map(|one| one.silence.as_ref()) {
        Some(why) if all.iter().all(Database::has_failed) => Err(why.to_string()),
        _ => Ok(answers),
    }
}

impl Database {
    pub fn new(name: String, store: Arc<PgStore>) -> Self {
        Self {
            name,
            store,
            silence: None,
            has_missed: false,
            slack: SLACK,
            until: None,
        }
    }

    pub fn is_slow(&self) -> bool {
        matches!(self.silence, Some(Silence::Slow))
    }

    pub fn has_failed(&self) -> bool {
        matches!(self.silence, Some(Silence::Failed(_)))
    }

    /// Whether it said that its rows may not be all.
    pub fn is_in_doubt(&self) -> bool {
        matches!(
            self.silence,
            Some(Silence::Failed(StoreError::CannotAnswer { .. }))
        )
    }
}

async fn ask(store: &Arc<PgStore>, charges: &[Observed], need: Need) -> Result<Books, StoreError> {
    let mut pieces = charges.chunks(CHARGES_AT_ONCE);
    let mut books = ask_apart(store, pieces.next().unwrap_or_default(), need).await?;
    for (piece, first) in pieces.zip((CHARGES_AT_ONCE..).step_by(CHARGES_AT_ONCE)) {
        let rows = ask_apart(store, piece, Need::SomeRows).await?.rows;
        books.rows.extend(rows.into_iter().map(|row| Booked {
            charge: first + row.charge,
            ..row
        }));
    }
    Ok(books)
}

/// In a task of its own: a question that is dropped takes its connection along, and that may be the server's last.
async fn ask_apart(
    store: &Arc<PgStore>,
    charges: &[Observed],
    need: Need,
) -> Result<Books, StoreError> {
    let (store, charges) = (Arc::clone(store), charges.to_vec());
    let asked = tokio::spawn(timeout(PATIENCE, async move {
        ask_in_step(&store, &charges, need).await
    }));
    let answer = asked.await.map_err(|died| StoreError::CannotAnswer {
        why: died.to_string(),
    })?;
    answer.map_err(|_| StoreError::TimedOut {
        what: "the books".to_owned(),
    })?
}

/// Asks one database whose clock agrees with ours.
async fn ask_in_step(
    store: &PgStore,
    charges: &[Observed],
    need: Need,
) -> Result<Books, StoreError> {
    let before = clock::now().0;
    if need == Need::AllRows {
        store.sees_all_rows().await?;
    }
    let books = store.booked(charges).await?;
    match books
        .at
        .map(|at| age(at, before).max(age(clock::now().0, at)))
        .filter(|apart| *apart > APART)
    {
        Some(apart) => {
            let why = format!(
                "the clocks of this machine and the database are {} apart",
                words(apart)
            );
            Err(StoreError::CannotAnswer { why })
        }
        None => Ok(books),
    }
}
