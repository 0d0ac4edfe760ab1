//! Queries all databases in parallel, and decides how long to wait for a slow one.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::Verdict;
use crate::cli::args::CheckArgs;
use crate::cli::out::Out;
use crate::cli::several;
use crate::shell::open::Console;
use config::settings::{Settings, SettingsError};
use engine::clock;
use engine::observer::{Depth, Stage};
use monitor::alarm::Level;
use payments::text::safe_text;

/// The time that a slow database gets while the exit code depends on it. Monitoring gives up after 10 s.
const DECISIVE_TIMEOUT: Duration = Duration::from_secs(8);

/// While a database is slow, the results of the others are assessed this often.
const ASSESS_EVERY: Duration = Duration::from_millis(500);

const TOO_SLOW: &str = "the database did not respond in time. Allow more time with --wait SECONDS";

struct Database<'s> {
    settings: &'s Settings,
    console: Result<Console, SettingsError>,
}

/// Returns a verdict for each database. Without `--wait`, no database times out before another has finished.
pub async fn verdicts(
    all: &[Settings],
    consoles: Vec<Result<Console, SettingsError>>,
    args: &CheckArgs,
    out: &mut Out<'_>,
) -> Vec<Verdict> {
    let database = |(settings, console)| Database { settings, console };
    let all: Vec<Database<'_>> = all.iter().zip(consoles).map(database).collect();
    let depth = if args.audit {
        Depth::Audited
    } else {
        Depth::Complete
    };
    let mut running: FuturesUnordered<_> = all.iter().map(|one| one.try_observe(depth)).collect();
    let waited = clock::stopwatch();
    let mut fastest = None;
    let mut printed = BTreeSet::new();
    while !running.is_empty() {
        if let Some(ended) = clock::within(ASSESS_EVERY, running.next()).await {
            fastest = fastest.or(ended.flatten().map(|()| waited()));
            continue;
        }
        // Until live reconciliation has ended, a database's alarm may be about abandoned payments.
        let reconciled = all.iter().filter(|one| one.is_reconciled());
        let so_far: Vec<Verdict> = reconciled.filter_map(Database::verdict).collect();
        // CRITICAL is the worst level, so the slow database cannot change the exit code any more.
        let is_decided = so_far
            .iter()
            .any(|one| one.status().level() == Level::Critical);
        let usual_timeout = |fastest| match (is_decided, args.audit) {
            (_, true) => None,
            (true, _) => Some(several::patience(fastest)),
            (false, _) => Some(several::patience(fastest).max(DECISIVE_TIMEOUT)),
        };
        let timeout = args
            .wait
            .map(Duration::from_secs)
            .or(fastest.and_then(usual_timeout));
        if timeout.is_some_and(|timeout| waited() >= timeout) {
            break;
        }
        // Monitoring reads only the first line, so early results go to a terminal only.
        if all.len() > 1 && io::stderr().is_terminal() {
            print_new_alarms(&so_far, &mut printed, out);
        }
    }
    all.iter()
        .map(|one| {
            one.verdict()
                .unwrap_or_else(|| Verdict::not_known(one.name(), TOO_SLOW))
        })
        .collect()
}

fn print_new_alarms(
    so_far: &[Verdict],
    printed: &mut BTreeSet<(String, Level)>,
    out: &mut Out<'_>,
) {
    for one in so_far {
        let name = one.status().name;
        let level = one.status().level();
        if matches!(level, Level::Caution | Level::Critical)
            && printed.insert((name.to_owned(), level))
        {
            out.error(&safe_text(&format!("So far: {name} {}", one.line)));
        }
    }
}

impl Database<'_> {
    /// Returns `None` if no snapshot could be taken. `verdict` then reports the reason.
    async fn try_observe(&self, depth: Depth) -> Option<()> {
        let console = self.console.as_ref().ok()?;
        console.observer.observe(depth).await.ok().map(drop)
    }

    fn is_reconciled(&self) -> bool {
        let console = self.console.as_ref();
        console.is_ok_and(|console| console.observer.stage() == Some(Stage::Reconciled))
    }

    /// Assesses the newest data, since live reconciliation may have continued for a slower database.
    fn verdict(&self) -> Option<Verdict> {
        match &self.console {
            Ok(console) => {
                let snapshot = console.observer.snapshot_so_far()?.map(Arc::new);
                Some(Verdict::new(self.name(), snapshot, &console.setup))
            }
            Err(error) => Some(Verdict::not_known(self.name(), &error.to_string())),
        }
    }

    fn name(&self) -> Option<String> {
        let environment = self.settings.environment.as_ref();
        environment.map(|environment| environment.name.clone())
    }
}
