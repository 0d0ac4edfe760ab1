//! Queries all databases in parallel, and decides how long to wait for a slow one.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::DatabaseCheckResult;
use crate::cli::args::CheckArgs;
use crate::cli::out::Out;
use crate::cli::{connect, several};
use crate::shell::open::ConsoleSetupAndConnections;
use config::settings::{Settings, SettingsError};
use engine::clock;
use engine::readiness::ReadinessCheck;
use engine::watch::observer::{SnapshotDetailLevel, SnapshotStage};
use monitor::alarm::Level;
use monitor::readiness::ReadinessProblem;
use monitor::readiness::comparison::Occasion;
use monitor::remark::Remark;
use monitor::snapshot::{DataWarning, Snapshot};
use payments::evidence::AppliedStatement;
use pgconnect::EnvVarReader;
use safetext::safe_text;

/// How long `unstuck check` waits for a slow database when the exit code depends on its result. Monitoring systems give
/// up after 10 s.
const SLOW_DATABASE_TIMEOUT: Duration = Duration::from_secs(8);

/// While a database is slow, the results of the others are assessed this often.
const REASSESSMENT_INTERVAL: Duration = Duration::from_millis(500);

const DATABASE_TIMEOUT_MESSAGE: &str =
    "the database did not respond in time. Allow more time with --wait SECONDS";

struct DatabaseToCheck<'s> {
    settings: &'s Settings,
    console: Result<ConsoleSetupAndConnections, SettingsError>,
    readiness: Option<ReadinessCheck>,
    statements: OnceLock<Vec<AppliedStatement>>,
}

/// Returns the check result of each database. Without `--wait`, no database times out before another has finished.
pub async fn check_all_databases(
    all: &[Settings],
    consoles: Vec<Result<ConsoleSetupAndConnections, SettingsError>>,
    args: &CheckArgs,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> Vec<DatabaseCheckResult> {
    let all: Vec<DatabaseToCheck<'_>> = all
        .iter()
        .zip(consoles)
        .map(|(settings, console)| DatabaseToCheck {
            settings,
            readiness: console.as_ref().ok().map(|console| {
                connect::readiness_check(settings, console.observer.store(), variable)
            }),
            console,
            statements: OnceLock::new(),
        })
        .collect();
    let depth = if args.audit {
        SnapshotDetailLevel::Audited
    } else {
        SnapshotDetailLevel::Complete
    };
    let mut running: FuturesUnordered<_> =
        all.iter().map(|one| one.try_take_snapshot(depth)).collect();
    let waited = clock::stopwatch();
    let mut fastest = None;
    let mut printed = BTreeSet::new();
    while !running.is_empty() {
        if let Some(ended) = clock::with_timeout(REASSESSMENT_INTERVAL, running.next()).await {
            fastest = fastest.or(ended.flatten().map(|()| waited()));
            continue;
        }
        let so_far = early_results(&all);
        // CRITICAL is the worst level, so the slow database cannot change the exit code any more.
        let is_decided = so_far
            .iter()
            .any(|one| one.status().level() == Level::Critical);
        let usual_timeout = |fastest| match (is_decided, args.audit) {
            (_, true) => None,
            (true, _) => Some(several::slow_database_timeout(fastest)),
            (false, _) => Some(several::slow_database_timeout(fastest).max(SLOW_DATABASE_TIMEOUT)),
        };
        let timeout = args
            .wait
            .map(Duration::from_secs)
            .or(fastest.and_then(usual_timeout));
        if timeout.is_some_and(|timeout| waited() >= timeout) {
            break;
        }
        // Monitoring reads only the first line, so early results go to a terminal only.
        if io::stderr().is_terminal() {
            print_new_alarms(&so_far, &mut printed, out);
        }
    }
    all.iter()
        .map(|one| {
            one.latest_check_result().unwrap_or_else(|| {
                DatabaseCheckResult::with_unknown_status(
                    one.environment_name(),
                    DATABASE_TIMEOUT_MESSAGE,
                )
            })
        })
        .collect()
}

/// Returns the results that may spare the wait for another database. Each is a copy of a whole snapshot.
fn early_results(all: &[DatabaseToCheck<'_>]) -> Vec<DatabaseCheckResult> {
    if all.len() == 1 {
        return Vec::new();
    }
    // Until live reconciliation has ended, a database's alarm may be about abandoned payments.
    all.iter()
        .filter(|database| database.has_finished_reconciliation())
        .filter_map(DatabaseToCheck::latest_check_result)
        .collect()
}

fn print_new_alarms(
    so_far: &[DatabaseCheckResult],
    printed: &mut BTreeSet<(String, Level)>,
    out: &mut Out<'_>,
) {
    for one in so_far {
        let name = one.status().name;
        let level = one.status().level();
        if matches!(level, Level::Caution | Level::Critical)
            && printed.insert((name.to_owned(), level))
        {
            out.print_error(&safe_text(&format!("So far: {name} {}", one.line)));
        }
    }
}

impl DatabaseToCheck<'_> {
    /// Tries to take a snapshot of the database, and returns `None` if that fails. The database's check result then
    /// reports the reason.
    async fn try_take_snapshot(&self, depth: SnapshotDetailLevel) -> Option<()> {
        let console = self.console.as_ref().ok()?;
        console.observer.take_snapshot(depth).await.ok()?;
        // They raise no alarm, so a failed read changes no exit code.
        if let Ok(statements) = console.observer.store().applied_statements().await {
            self.statements.get_or_init(|| statements);
        }
        let occasion = if depth == SnapshotDetailLevel::Audited {
            Occasion::Audit
        } else {
            Occasion::Check
        };
        self.readiness.as_ref()?.run(occasion).await;
        Some(())
    }

    fn with_readiness(&self, mut snapshot: Snapshot) -> Snapshot {
        if let Some(readiness) = &self.readiness {
            add_readiness(&mut snapshot, readiness);
        }
        snapshot
    }

    fn with_statements(&self, mut snapshot: Snapshot) -> Snapshot {
        let statements = self.statements.get();
        let remark = statements.and_then(|all| snapshot.remark_on_statements(all));
        snapshot.remarks.extend(remark);
        snapshot
    }

    fn has_finished_reconciliation(&self) -> bool {
        let console = self.console.as_ref();
        console.is_ok_and(|console| {
            console.observer.snapshot_stage() == Some(SnapshotStage::Reconciled)
        })
    }

    /// Returns the result of `unstuck check` for the database's newest data, because its live reconciliation may have
    /// progressed while the command waited for a slower database.
    fn latest_check_result(&self) -> Option<DatabaseCheckResult> {
        match &self.console {
            Ok(console) => {
                let snapshot = console
                    .observer
                    .partial_snapshot()?
                    .map(|snapshot| Arc::new(self.with_statements(self.with_readiness(snapshot))));
                Some(DatabaseCheckResult::new(
                    self.environment_name(),
                    snapshot,
                    &console.setup,
                ))
            }
            Err(error) => Some(DatabaseCheckResult::with_unknown_status(
                self.environment_name(),
                &error.to_string(),
            )),
        }
    }

    fn environment_name(&self) -> Option<String> {
        let environment = self.settings.environment.as_ref();
        environment.map(|environment| environment.name.clone())
    }
}

/// Adds what is known so far about whether a resume would work.
pub(in crate::cli) fn add_readiness(snapshot: &mut Snapshot, check: &ReadinessCheck) {
    match check.latest() {
        Some(Ok(mut readiness)) => {
            readiness.obstacles.extend(endpoint_problem(snapshot));
            snapshot
                .remarks
                .extend(readiness.remarks.iter().cloned().map(Remark::Other));
            snapshot.readiness = Some(readiness);
        }
        Some(Err(error)) => snapshot.warnings.push(DataWarning {
            what: format!("Whether a resume would work is NOT KNOWN: {error}"),
            next: "Run: unstuck doctor".to_owned(),
        }),
        None => {}
    }
}

/// Returns what keeps the endpoint of `[finish] resend` from being sent an event.
fn endpoint_problem(snapshot: &Snapshot) -> Option<ReadinessProblem> {
    let endpoint = snapshot
        .live
        .iter()
        .find_map(|summary| summary.webhooks.endpoint.as_ref())?;
    let obstacle = endpoint.state.obstacle(&endpoint.id)?;
    let (first, rest) = obstacle.way_out.trim_end_matches('.').split_at_checked(1)?;
    Some(ReadinessProblem {
        what: obstacle.why.trim_end_matches('.').to_owned(),
        fix: first.to_lowercase() + rest,
    })
}
