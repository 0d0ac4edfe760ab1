//! `unstuck check`: prints one status line for monitoring, with a matching exit code.

use std::collections::BTreeMap;
use std::fs::Permissions;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pgconnect::EnvVarReader;
use serde_json::{Value, json};

use super::args::{CheckArgs, CheckFormat};
use super::out::StdoutState;
use super::out::{ExitCode, Out, escape_invisible_in_json};
use crate::cli::connect;
use crate::shell::open::ConsoleSetupAndConnections;
use crate::shell::poll;
use config::settings::Settings;
use console::ConsoleSettings;
use engine::account::ReconciliationPersistence;
use engine::clock;
use engine::live::ReconciliationRunMode;
use engine::watch::observer::SnapshotDetailLevel;
use monitor::alarm::{self, AlarmAssessment, Level};
use monitor::approvals::{
    pending_approvals_sentence, pending_resume_decisions, requests_awaiting_approval,
};
use monitor::cause::RecordsWithSameCause;
use monitor::combined::{self, DatabaseStatus};
use monitor::outcomes::RecentOutcomes;
use monitor::remark::Remark;
use monitor::situation::SnapshotWithAlarms;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::finding::FindingKind;
use payments::money::{MoneyAtRisk, Totals};
use payments::time::{self};
use reconcile::is_live_reconciliation_rule;
use reconcile::rule::{RuleReport, RuleState};
use safetext::safe_text;

mod asking;
mod live;
mod metrics;
mod responses;

pub(super) use asking::add_readiness;
pub use live::MAX_FINDINGS_IN_JSON;
pub(super) use live::summary_json;
pub use metrics::declared_metrics;

/// Queries every database once, in parallel, and prints the result.
pub async fn run(
    args: &CheckArgs,
    all: &[Settings],
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> ExitCode {
    let cadence = if args.audit {
        ReconciliationRunMode::UntilComplete
    } else {
        ReconciliationRunMode::Once
    };
    let (consoles, _) =
        connect::build_consoles(all, connect::build_store_for_command, cadence, variable);
    let verdicts = asking::check_all_databases(all, consoles, args, variable, out).await;
    print_check_results(&verdicts, args, out)
}

/// Runs a first `check` that saves nothing, so that a mapping which turns out wrong leaves no findings behind.
pub(crate) async fn preview(
    settings: &Settings,
    variable: EnvVarReader<'_>,
) -> DatabaseCheckResult {
    let (mut consoles, _) = connect::build_consoles_with(
        std::slice::from_ref(settings),
        connect::build_store_for_command,
        ReconciliationRunMode::Once,
        &|_| ReconciliationPersistence::Memory,
        variable,
    );
    let Some(Ok(console)) = consoles.pop() else {
        return DatabaseCheckResult::with_unknown_status(None, "the database has no address");
    };
    let snapshot = console
        .observer
        .take_snapshot(SnapshotDetailLevel::Complete);
    let snapshot = Box::pin(snapshot).await.map(|mut snapshot| {
        // The review marks each guess on its own line.
        (snapshot.remarks).retain(|remark| !matches!(remark, Remark::GuessedMapping(_)));
        Arc::new(snapshot)
    });
    DatabaseCheckResult::new(None, snapshot, &console.setup)
}

/// Prints the status line for a configuration that cannot be used. The caller prints the errors.
pub(crate) fn report_unusable_configuration(args: &CheckArgs, out: &mut Out<'_>) -> ExitCode {
    let why = "the configuration or the command line has errors, so nothing was checked. Run: unstuck \
     doctor";
    print_check_results(
        &[DatabaseCheckResult::with_unknown_status(None, why)],
        args,
        out,
    )
}

/// Replaces the console on a dumb terminal. It prints a status line whenever the alarm level changes, and once a
/// minute.
pub(crate) async fn print_status_continuously(
    consoles: Vec<ConsoleSetupAndConnections>,
    out: &mut Out<'_>,
) -> ExitCode {
    out.print_line(
        "TERM is dumb, so status lines are printed instead of screens. Press Ctrl-c to quit. For \
     details, use unstuck show or unstuck triage.",
    );
    let nobody = || tokio::sync::mpsc::channel(1).0;
    let start = |one: ConsoleSetupAndConnections| {
        (
            poll::start_polling(one.observer, one.setup.poll_every, nobody()),
            one.setup,
            None,
        )
    };
    let mut all: Vec<_> = consoles.into_iter().map(start).collect();
    while out.stdout_state() == StdoutState::Listens {
        for (polling, setup, message) in &mut all {
            let Some(polled) = polling.latest.borrow().clone() else {
                continue;
            };
            let (verdict, now) = (
                DatabaseCheckResult::new(None, polled.result, setup),
                clock::now().0,
            );
            if message.replace((verdict.status().level(), now.timestamp() / 60)) != *message {
                out.print_line(&format!(
                    "{} {} {}",
                    time::format_time_of_day(now),
                    setup.context.environment.name,
                    verdict.line
                ));
            }
        }
        clock::sleep_for(Duration::from_secs(1)).await;
    }
    ExitCode::Ok
}

/// The result of `check` for one database.
pub(crate) struct DatabaseCheckResult {
    environment: Option<String>,
    pub line: String,
    pub assessed: Option<(AlarmAssessment, Arc<Snapshot>)>,
    causes: Vec<RecordsWithSameCause>,
    runbooks: BTreeMap<String, String>,
}

impl DatabaseCheckResult {
    fn new(
        environment: Option<String>,
        polled: Result<Arc<Snapshot>, StoreError>,
        setup: &ConsoleSettings,
    ) -> Self {
        let snapshot = match polled {
            Ok(snapshot) => snapshot,
            // This error already says what to do.
            Err(error @ StoreError::CannotAnswer { .. }) => {
                return Self::with_unknown_status(environment, &error.to_string());
            }
            Err(error) => {
                return Self::with_unknown_status(
                    environment,
                    &format!(
                        "{}. Run: unstuck doctor",
                        error.to_string().trim_end_matches('.')
                    ),
                );
            }
        };
        let situation = SnapshotWithAlarms::new(Arc::clone(&snapshot));
        let assessment = situation.alarm_assessment(&setup.normals).clone();
        let causes = match assessment.waiting {
            Some(_) => situation
                .records_by_cause(setup.context.policy.stuck_after)
                .to_vec(),
            // A charge without a row is in no list, and may still have a cause.
            None => monitor::cause::group_records_by_cause(&snapshot, &[]),
        };
        let why = causes
            .first()
            .map(|first| format!("{} of them: {}", first.count_label(), first.description));
        let more = why
            .into_iter()
            .chain(
                snapshot
                    .outcomes
                    .and_then(RecentOutcomes::describe_failures),
            )
            .chain(pending_approvals_sentence(&snapshot, snapshot.db_now));
        let more = more.chain(alarm::decided::waiting_for_service_remark(
            &snapshot,
            &assessment,
        ));
        let is_unasked = assessment.alarms.is_empty() && snapshot.live.is_empty();
        let worst = alarm::check_command_status_line(&assessment, snapshot.db_now);
        let more = more.chain(responses::describe_http_response_counts(&snapshot, &worst));
        let more = more.chain(responses::describe_unjudged_rates(
            &snapshot,
            &setup.normals,
        ));
        let more = more.chain(live::reconciliation_sentences(&snapshot));
        let more = more.chain(live::describe_comparison_gaps(&snapshot));
        let more = more.chain(live::describe_unfinished_reconciliations(&snapshot, &worst));
        let more = more.chain(is_unasked.then(|| live::NO_PROVIDER_MESSAGE.to_owned()));
        let off = rules_off(&snapshot);
        let is_off_named = assessment.alarms.is_empty() && !off.is_empty();
        let more = more.chain(is_off_named.then(|| format!("Rules off: {}", off.join(", "))));
        let more = more.chain(snapshot.remarks.iter().map(ToString::to_string));
        let line = more.fold(worst, |line, more| format!("{line} {more}."));
        Self {
            environment,
            line,
            assessed: Some((assessment, snapshot)),
            causes,
            runbooks: setup.team.runbooks.clone(),
        }
    }

    fn with_unknown_status(environment: Option<String>, why: &str) -> Self {
        Self {
            environment,
            line: format!("NOT KNOWN: {why}"),
            assessed: None,
            causes: Vec::new(),
            runbooks: [].into(),
        }
    }

    fn status(&self) -> DatabaseStatus<'_> {
        let assessment = self.assessed.as_ref().map(|(assessment, _)| assessment);
        DatabaseStatus {
            name: self.environment.as_deref().unwrap_or("unnamed"),
            assessment,
            causes: &self.causes,
        }
    }

    fn snapshot(&self) -> Option<&Snapshot> {
        self.assessed.as_ref().map(|(_, snapshot)| &**snapshot)
    }

    /// The number of resume plans that wait for approval, or `None` if that is not known. It does not affect the alarm
    /// level.
    fn plans_awaiting_approval(&self) -> Option<usize> {
        Some(requests_awaiting_approval(self.snapshot()?)?.len())
    }

    /// The number of resume decisions that the payment service has yet to carry out, or `None` if that is not known.
    fn count_pending_resume_decisions(&self) -> Option<usize> {
        Some(pending_resume_decisions(self.snapshot()?)?.len())
    }

    /// Returns the result as JSON. A value that is not known is null, never zero or an empty list.
    fn as_json(&self) -> Value {
        let part = self.status();
        let alarm = |alarm: &alarm::Alarm| {
            json!({
                "key": format!("{}/{}", part.name, alarm.key),
                "level": alarm.level,
                "what": alarm.summary_and_consequence(),
                "signal": alarm.signal,
                "money": currency_totals_json(&alarm.money),
                "since": alarm.since,
                "age_s": alarm.since.zip(self.snapshot()).map(|(since, snapshot)| time::age(since, snapshot.db_now)),
                "next": alarm.next,
                "runbook": self.runbooks.get(&alarm.key),
            })
        };
        let cause = |group: &RecordsWithSameCause| json!({ "why": group.description, "listed": group.records.len(), "since": group.since });
        json!({
            "level": part.level(),
            "exit_code": exit_code_for_level(part.level()).number(),
            "line": self.line,
            "environment": self.environment,
            "as_of": self.snapshot().map(|snapshot| snapshot.db_now),
            "rules_off": self.snapshot().map(rules_off),
            "rules_as_of": self.snapshot().and_then(rules_checked_until),
            "waiting_for_approval": self.plans_awaiting_approval(),
            "waiting_for_service": self.count_pending_resume_decisions(),
            "responses": self.snapshot().map(responses::response_counts_json),
            "live_reconciliation": self.snapshot().map(live::live_reconciliation_json),
            "not_at_risk": self.snapshot().and_then(|snapshot| snapshot.set_aside.as_ref()).map(live::no_risk_payment_counts_json),
            "at_risk": part.assessment.map(|all| money_at_risk_json(&money_at_risk(all))),
            "alarms": part.assessment.map(|all| all.alarms.iter().map(alarm).collect::<Value>()),
            "causes": part.assessment.map(|_| self.causes.iter().map(cause).collect::<Value>()),
        })
    }
}

/// Where no row is open, the charges that no row records are what is at risk, as the status line says.
fn money_at_risk(assessment: &AlarmAssessment) -> MoneyAtRisk {
    let mut at_risk = assessment.at_risk.clone();
    let rule = FindingKind::NotRecorded.rule_id();
    let mut alarms = assessment.alarms.iter();
    if at_risk.is_empty()
        && let Some(alarm) = alarms.find(|alarm| alarm.rule.as_deref() == Some(rule))
    {
        at_risk.money.merge(&alarm.money);
    }
    at_risk
}

/// Returns the rules on the database's rows. The comparison with a provider reports on itself.
fn database_rules(snapshot: &Snapshot) -> impl Iterator<Item = &RuleReport> {
    let reports = snapshot.rules.iter();
    reports.filter(|report| !is_live_reconciliation_rule(&report.rule.id))
}

fn rules_off(snapshot: &Snapshot) -> Vec<&str> {
    database_rules(snapshot)
        .filter(|report| matches!(report.state, RuleState::Off { .. }))
        .map(|report| report.rule.id.as_str())
        .collect()
}

/// Returns the time up to which every rule has judged the rows, or `None` if one is NOT KNOWN.
fn rules_checked_until(snapshot: &Snapshot) -> Option<time::Instant> {
    let mut times = Vec::new();
    for report in database_rules(snapshot) {
        match report.state {
            RuleState::Holds { checked_at, .. } | RuleState::Violated { checked_at, .. } => {
                times.push(checked_at);
            }
            RuleState::NotKnown { .. } => return None,
            RuleState::Off { .. } => {}
        }
    }
    times.into_iter().min()
}

fn print_check_results(
    all: &[DatabaseCheckResult],
    args: &CheckArgs,
    out: &mut Out<'_>,
) -> ExitCode {
    let parts: Vec<DatabaseStatus<'_>> = all.iter().map(DatabaseCheckResult::status).collect();
    let (level, sentence) = combined::summarise_databases(&parts);
    let (code, causes) = (
        exit_code_for_level(level),
        combined::summarise_causes_across_databases(&parts),
    );
    let line = causes
        .iter()
        .take(1)
        .fold(format!("{}: {sentence}", level.as_str()), |line, why| {
            format!("{line} {why}.")
        });
    let plain = |line: &str| safe_text(&line.replace('|', "/")).into_owned();
    let text = match (
        if args.json {
            CheckFormat::Json
        } else {
            args.format
        },
        all,
    ) {
        (CheckFormat::Prometheus, _) => metrics::format_prometheus_metrics(all),
        (CheckFormat::Json, [one]) => escape_invisible_in_json(&one.as_json().to_string()),
        (CheckFormat::Json, _) => {
            let each: Value = all.iter().map(DatabaseCheckResult::as_json).collect();
            let whole = json!({ "level": level, "exit_code": code.number(), "line": line, "databases": each });
            escape_invisible_in_json(&whole.to_string())
        }
        (CheckFormat::Text, [one]) => {
            plain(&one.line) + &metrics::format_nagios_performance_data(all)
        }
        (CheckFormat::Text, _) => all.iter().fold(
            plain(&line) + &metrics::format_nagios_performance_data(all),
            |text, one| format!("{text}\n{} {}", one.status().name, plain(&one.line)),
        ),
    };
    match &args.output {
        None => out.print_lines(&text),
        Some(file) if let Err(why) = replace_file_atomically(file, &text) => {
            out.print_error(&format!(
                "{}: {why}. Name a file in a directory that you can write to.",
                file.display()
            ));
            return ExitCode::NotKnown;
        }
        Some(_) => {}
    }
    code
}

/// Replaces a file atomically, so that a reader never sees half of it.
fn replace_file_atomically(file: &Path, text: &str) -> io::Result<()> {
    let folder = file
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or_else(|| Path::new("."));
    // The monitoring system reads the file as another user.
    let mut new = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o644))
        .tempfile_in(folder)?;
    new.write_all(text.trim_end().as_bytes())?;
    new.write_all(b"\n")?;
    new.persist(file)?;
    Ok(())
}

/// Returns the money of all stuck and unknown payments, and the number of those without a known
/// amount.
fn money_at_risk_json(at_risk: &MoneyAtRisk) -> Value {
    json!({ "money": currency_totals_json(&at_risk.money), "unknown_amounts": at_risk.unpriced, "sum": at_risk.money.sum_completeness() })
}

fn currency_totals_json(money: &Totals) -> Value {
    money
        .iter()
        .map(|sum| json!({ "currency": sum.currency, "minor": sum.minor }))
        .collect()
}

/// Returns the Nagios exit code for an alarm level.
fn exit_code_for_level(level: Level) -> ExitCode {
    match level {
        Level::Ok => ExitCode::Ok,
        Level::Caution => ExitCode::Finding,
        Level::Critical => ExitCode::Critical,
        Level::NotKnown => ExitCode::NotKnown,
    }
}
