//! `unstuck check`: prints one status line for monitoring, with a matching exit code.

use std::collections::BTreeMap;
use std::fs::Permissions;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pgconnect::Variable;
use serde_json::{Value, json};

use super::args::{CheckArgs, CheckFormat};
use super::out::Hearing;
use super::out::{ExitCode, Out, safe_json};
use crate::cli::connect;
use crate::shell::open::Console;
use crate::shell::poll;
use config::settings::Settings;
use console::Setup;
use engine::clock;
use engine::live::Cadence;
use monitor::alarm::{self, Assessment, Level};
use monitor::approvals::{waiting, waiting_for_service, waiting_sentence};
use monitor::cause::Group;
use monitor::combined::{self, DatabaseStatus};
use monitor::situation::Situation;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::money::{AtRisk, Totals};
use payments::text::safe_text;
use payments::time::{self};

mod asking;
mod live;
mod metrics;
mod responses;

pub use live::MOST_FINDINGS;
pub(super) use live::summary_json;
pub use metrics::declared_metrics;

/// Queries every database once, in parallel, and prints the result.
pub async fn run(
    args: &CheckArgs,
    all: &[Settings],
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> ExitCode {
    let cadence = if args.audit {
        Cadence::UntilComplete
    } else {
        Cadence::Once
    };
    let (consoles, _) = connect::consoles(all, connect::patient_store, cadence, variable);
    let verdicts = asking::verdicts(all, consoles, args, out).await;
    print(&verdicts, args, out)
}

/// Prints the status line for a configuration that cannot be used. The caller prints the errors.
pub fn unusable(args: &CheckArgs, out: &mut Out<'_>) -> ExitCode {
    let why = "the configuration or the command line has errors, so nothing was checked. Run: unstuck \
     doctor";
    print(&[Verdict::not_known(None, why)], args, out)
}

/// Replaces the console on a dumb terminal. It prints a line whenever the level changes, and once a
/// minute.
pub async fn watch(consoles: Vec<Console>, out: &mut Out<'_>) -> ExitCode {
    out.line(
        "TERM is dumb, so status lines are printed instead of screens. Press Ctrl-c to quit. For \
     details, use unstuck show or unstuck triage.",
    );
    let nobody = || tokio::sync::mpsc::channel(1).0;
    let start = |one: Console| {
        (
            poll::start(one.observer, one.setup.poll_every, nobody()),
            one.setup,
            None,
        )
    };
    let mut all: Vec<_> = consoles.into_iter().map(start).collect();
    while out.hearing() == Hearing::Listens {
        for (polling, setup, message) in &mut all {
            let Some(polled) = polling.latest.borrow().clone() else {
                continue;
            };
            let (verdict, now) = (Verdict::new(None, polled.result, setup), clock::now().0);
            if message.replace((verdict.status().level(), now.timestamp() / 60)) != *message {
                out.line(&format!(
                    "{} {} {}",
                    time::clock(now),
                    setup.context.environment.name,
                    verdict.line
                ));
            }
        }
        clock::pause(Duration::from_secs(1)).await;
    }
    ExitCode::Ok
}

/// The result of `check` for one database.
struct Verdict {
    environment: Option<String>,
    line: String,
    assessed: Option<(Assessment, Arc<Snapshot>)>,
    causes: Vec<Group>,
    runbooks: BTreeMap<String, String>,
}

impl Verdict {
    fn new(
        environment: Option<String>,
        polled: Result<Arc<Snapshot>, StoreError>,
        setup: &Setup,
    ) -> Self {
        let snapshot = match polled {
            Ok(snapshot) => snapshot,
            // This error already says what to do.
            Err(error @ StoreError::CannotAnswer { .. }) => {
                return Self::not_known(environment, &error.to_string());
            }
            Err(error) => {
                return Self::not_known(
                    environment,
                    &format!(
                        "{}. Run: unstuck doctor",
                        error.to_string().trim_end_matches('.')
                    ),
                );
            }
        };
        let situation = Situation::new(Arc::clone(&snapshot));
        let assessment = situation.assessment(&setup.normals).clone();
        let causes = match assessment.waiting {
            Some(_) => situation.causes(setup.context.policy.stuck_after).to_vec(),
            None => Vec::new(),
        };
        let why = causes
            .first()
            .map(|first| format!("{} of them: {}", first.count(), first.why));
        let more = why
            .into_iter()
            .chain(waiting_sentence(&snapshot, snapshot.db_now));
        let more = more.chain(alarm::decided::remark(&snapshot, &assessment));
        let is_unasked = assessment.alarms.is_empty() && snapshot.live.is_empty();
        let worst = alarm::check_line(&assessment, snapshot.db_now);
        let more = more.chain(responses::sentence(&snapshot, &worst));
        let more = more.chain(live::sentences(&snapshot));
        let more = more.chain(live::unfinished(&snapshot, &worst));
        let more = more.chain(is_unasked.then(|| live::NO_PROVIDER.to_owned()));
        let more = more.chain(snapshot.remarks.clone());
        let line = more.fold(worst, |line, more| format!("{line} {more}."));
        Self {
            environment,
            line,
            assessed: Some((assessment, snapshot)),
            causes,
            runbooks: setup.team.runbooks.clone(),
        }
    }

    fn not_known(environment: Option<String>, why: &str) -> Self {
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

    /// The number of plans that wait for approval, or `None` if that is not known. It does not
    /// affect the level.
    fn waiting(&self) -> Option<usize> {
        Some(waiting(self.snapshot()?)?.len())
    }

    /// The number of decisions that the team's service has yet to carry out; `None` when that is not known.
    fn waiting_for_service(&self) -> Option<usize> {
        Some(waiting_for_service(self.snapshot()?)?.len())
    }

    /// Returns the result as JSON. A value that is not known is null, never zero or an empty list.
    fn as_json(&self) -> Value {
        let part = self.status();
        let alarm = |alarm: &alarm::Alarm| {
            json!({
                "key": format!("{}/{}", part.name, alarm.key),
                "level": alarm.level,
                "what": alarm.sentence(),
                "signal": alarm.signal,
                "money": sums(&alarm.money),
                "since": alarm.since,
                "age_s": alarm.since.zip(self.snapshot()).map(|(since, snapshot)| time::age(since, snapshot.db_now)),
                "next": alarm.next,
                "runbook": self.runbooks.get(&alarm.key),
            })
        };
        let cause = |group: &Group| json!({ "why": group.why, "listed": group.records.len(), "since": group.since });
        json!({
            "level": part.level(),
            "exit_code": code_of(part.level()).number(),
            "line": self.line,
            "environment": self.environment,
            "as_of": self.snapshot().map(|snapshot| snapshot.db_now),
            "waiting_for_approval": self.waiting(),
            "waiting_for_service": self.waiting_for_service(),
            "responses": self.snapshot().map(responses::as_json),
            "live_reconciliation": self.snapshot().map(live::as_json),
            "not_at_risk": self.snapshot().and_then(|snapshot| snapshot.set_aside.as_ref()).map(live::set_aside_json),
            "at_risk": part.assessment.map(|all| risk(&all.at_risk)),
            "alarms": part.assessment.map(|all| all.alarms.iter().map(alarm).collect::<Value>()),
            "causes": part.assessment.map(|_| self.causes.iter().map(cause).collect::<Value>()),
        })
    }
}

fn print(all: &[Verdict], args: &CheckArgs, out: &mut Out<'_>) -> ExitCode {
    let parts: Vec<DatabaseStatus<'_>> = all.iter().map(Verdict::status).collect();
    let (level, sentence) = combined::sentence(&parts);
    let (code, causes) = (code_of(level), combined::causes(&parts));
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
        (CheckFormat::Prometheus, _) => metrics::prometheus(all),
        (CheckFormat::Json, [one]) => safe_json(&one.as_json().to_string()),
        (CheckFormat::Json, _) => {
            let each: Value = all.iter().map(Verdict::as_json).collect();
            let whole = json!({ "level": level, "exit_code": code.number(), "line": line, "databases": each });
            safe_json(&whole.to_string())
        }
        (CheckFormat::Text, [one]) => plain(&one.line) + &metrics::performance(all),
        (CheckFormat::Text, _) => all
            .iter()
            .fold(plain(&line) + &metrics::performance(all), |text, one| {
                format!("{text}\n{} {}", one.status().name, plain(&one.line))
            }),
    };
    match &args.output {
        None => out.block(&text),
        Some(file) if let Err(why) = replace(file, &text) => {
            out.error(&format!(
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
fn replace(file: &Path, text: &str) -> io::Result<()> {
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
fn risk(at_risk: &AtRisk) -> Value {
    json!({ "money": sums(&at_risk.money), "unknown_amounts": at_risk.unpriced, "sum": at_risk.money.over() })
}

fn sums(money: &Totals) -> Value {
    money
        .iter()
        .map(|sum| json!({ "currency": sum.currency, "minor": sum.minor }))
        .collect()
}

/// Returns the Nagios exit code of a level.
fn code_of(level: Level) -> ExitCode {
    match level {
        Level::Ok => ExitCode::Ok,
        Level::Caution => ExitCode::Finding,
        Level::Critical => ExitCode::Critical,
        Level::NotKnown => ExitCode::NotKnown,
    }
}
