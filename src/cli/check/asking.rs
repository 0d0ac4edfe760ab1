//! Asks all databases side by side, and decides how long a slow one is waited for.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::Verdict;
use crate::cli::args::CheckArgs;
use crate::cli::out::Out;
use crate::cli::settings::{Settings, SettingsError, several};
use crate::shell::open::Console;
use engine::clock;
use monitor::alarm::Level;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::live::UnfinishedWindow;
use payments::text::safe_text;
use store::background::Background;
use store::postgres::PgStore;

/// The most pieces of work one full check does: every rule, and the hour of requests in slices.
const PIECES: usize = 400;

/// The time of a slow database while the exit code depends on it. Monitoring gives up after 10 s.
const PATIENCE: Duration = Duration::from_secs(8);

/// While one is slow, what the others have said is judged this often.
const MEANWHILE: Duration = Duration::from_millis(500);

/// One database, and what it has answered so far.
struct Asked<'s> {
    settings: &'s Settings,
    console: Result<Console, SettingsError>,
    polled: RefCell<Option<Result<Snapshot, StoreError>>>,
    is_compared: Cell<bool>,
}

/// Returns a verdict for each database. Without `--wait`, none is given up before another has answered in full.
pub async fn verdicts(
    all: &[Settings],
    consoles: Vec<Result<Console, SettingsError>>,
    args: &CheckArgs,
    out: &mut Out<'_>,
) -> Vec<Verdict> {
    let ask = |(settings, console)| Asked {
        settings,
        console,
        polled: RefCell::default(),
        is_compared: Cell::new(false),
    };
    let all: Vec<Asked<'_>> = all.iter().zip(consoles).map(ask).collect();
    let mut open: FuturesUnordered<_> = all.iter().map(|one| one.ask(args)).collect();
    let (waited, mut fastest, mut told) = (clock::stopwatch(), None, BTreeSet::new());
    while !open.is_empty() {
        if let Some(ended) = clock::within(MEANWHILE, open.next()).await {
            fastest = fastest.or(ended.flatten().map(|()| waited()));
            continue;
        }
        // Until its comparison has ended, a database's alarm may be about abandoned payments.
        let ready = all.iter().filter(|one| one.is_compared.get());
        let so_far: Vec<Verdict> = ready.filter_map(Asked::verdict).collect();
        // Critical is the worst code, whatever the slow one says.
        let is_decided = so_far
            .iter()
            .any(|one| one.part().level() == Level::Critical);
        let usual = |fastest| match (is_decided, args.audit) {
            (_, true) => None,
            (true, _) => Some(several::patience(fastest)),
            (false, _) => Some(several::patience(fastest).max(PATIENCE)),
        };
        if args
            .wait
            .map(Duration::from_secs)
            .or(fastest.and_then(usual))
            .is_some_and(|most| waited() >= most)
        {
            break;
        }
        // Monitoring takes the first line for the whole answer, so only a terminal is told anything before the end.
        if all.len() > 1 && io::stderr().is_terminal() {
            tell_new_alarms(&so_far, &mut told, out);
        }
    }
    let slow = "it has not answered yet, and is not waited for. Give it more time: --wait SECONDS";
    all.iter()
        .map(|one| {
            one.verdict()
                .unwrap_or_else(|| Verdict::not_known(one.name(), slow))
        })
        .collect()
}

fn tell_new_alarms(so_far: &[Verdict], told: &mut BTreeSet<(String, Level)>, out: &mut Out<'_>) {
    for one in so_far {
        let (name, level) = (one.part().name, one.part().level());
        if matches!(level, Level::Caution | Level::Critical)
            && told.insert((name.to_owned(), level))
        {
            out.error(&safe_text(&format!("So far: {name} {}", one.line)));
        }
    }
}

impl Asked<'_> {
    /// Returns something when the database has answered in full.
    async fn ask(&self, args: &CheckArgs) -> Option<()> {
        let Console { store, outside, .. } = self.console.as_ref().ok()?;
        let polled = look(store, args).await;
        self.polled.borrow_mut().insert(polled).as_ref().ok()?;
        let compared = async {
            outside.live.wait_for_first().await;
            // The comparison tells which open payments are abandoned, so they are counted again.
            if !outside.live.subscriptions.is_empty() {
                let polled = store.poll().await;
                *self.polled.borrow_mut() = Some(polled);
            }
            self.is_compared.set(true);
        };
        let counted = async {
            if let Some(feed) = &outside.responses {
                feed.wait_for_first().await;
            }
        };
        let (changes, (), ()) = tokio::join!(outside.changes(), compared, counted);
        changes.add_to(self.polled.borrow_mut().as_mut()?.as_mut().ok()?);
        Some(())
    }

    /// With the newest comparison: it may have gone on for a slow database after this one had its part.
    fn verdict(&self) -> Option<Verdict> {
        let Console { setup, outside, .. } = match &self.console {
            Ok(console) => console,
            Err(error) => return Some(Verdict::not_known(self.name(), &error.to_string())),
        };
        let mut polled = self.polled.borrow().clone()?;
        if let Ok(snapshot) = &mut polled {
            if let Some(feed) = &outside.responses {
                feed.report().add_to(snapshot);
            }
            outside.live.add_to(snapshot, UnfinishedWindow::IsNotKnown);
        }
        Some(Verdict::new(self.name(), polled, setup))
    }

    fn name(&self) -> Option<String> {
        self.settings
            .environment
            .as_ref()
            .map(|place| place.name.clone())
    }
}

async fn look(store: &PgStore, args: &CheckArgs) -> Result<Snapshot, StoreError> {
    let mut snapshot = store.poll().await?;
    if args.audit {
        for _ in 0..PIECES {
            // A piece that failed is NOT KNOWN in the next picture; the others are still worth reading.
            if matches!(store.run_background().await, Ok(Background::Idle)) {
                break;
            }
        }
        snapshot = store.poll().await?;
    }
    Ok(snapshot)
}
