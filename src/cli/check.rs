//! `unstuck check`: one line for monitoring, and an exit code that says the same.

use std::collections::BTreeMap;
use std::fs::Permissions;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use store::address::Variable;

use super::args::{CheckArgs, CheckFormat};
use super::out::Hearing;
use super::out::{ExitCode, Out, safe_json};
use super::settings::{Settings, connect};
use crate::shell::open::Console;
use crate::shell::poll;
use console::Setup;
use engine::clock;
use engine::live::Cadence;
use monitor::alarm::{self, Assessment, Level};
use monitor::approvals::{waiting, waiting_for_service, waiting_sentence};
use monitor::cause::{self, Group};
use monitor::combined::{self, Part};
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::money::{AtRisk, Totals};
use payments::text::safe_text;
use payments::time::{self};

mod asking;
mod live;
mod metrics;
mod responses;

pub(super) use live::summary_json;

/// Asks every database once, side by side, and says how bad it is.
pub async fn run(
    args: &CheckArgs,
    all: &[Settings],
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> ExitCode {
    let (consoles, _) = connect::consoles(all, connect::patient_store, Cadence::Once, variable);
    let verdicts = asking::verdicts(all, consoles, args, out).await;
    print(&verdicts, args, out)
}

/// The one line when nothing could even be started; what is wrong is told beside it.
pub fn unusable(args: &CheckArgs, out: &mut Out<'_>) -> ExitCode {
    let why = "the configuration or the command line has mistakes, nothing was asked. Run: unstuck doctor";
    print(&[Verdict::not_known(None, why)], args, out)
}

/// The console of a terminal that only shows lines: a line whenever the level changes, and once a minute.
pub async fn watch(consoles: Vec<Console>, out: &mut Out<'_>) -> ExitCode {
    out.line("TERM is dumb: lines instead of screens. Ctrl-c ends it; unstuck show and unstuck triage tell more.");
    let nobody = || tokio::sync::mpsc::channel(1).0;
    let start = |one: Console| {
        (
            poll::start(one.store, one.setup.poll_every, one.outside, nobody()),
            one.setup,
            None,
        )
    };
    let mut all: Vec<_> = consoles.into_iter().map(start).collect();
    while out.hearing() == Hearing::Listens {
        for (polling, setup, said) in &mut all {
            let Some(polled) = polling.latest.borrow().clone() else {
                continue;
            };
            let (verdict, now) = (
                Verdict::new(
                    None,
                    polled.result.map(std::sync::Arc::unwrap_or_clone),
                    setup,
                ),
                clock::now().0,
            );
            if said.replace((verdict.part().level(), now.timestamp() / 60)) != *said {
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

/// What `check` says of one database.
struct Verdict {
    environment: Option<String>,
    line: String,
    assessed: Option<(Assessment, Snapshot)>,
    causes: Vec<Group>,
    runbooks: BTreeMap<String, String>,
}

impl Verdict {
    fn new(
        environment: Option<String>,
        polled: Result<Snapshot, StoreError>,
        setup: &Setup,
    ) -> Self {
        let snapshot = match polled {
            Ok(snapshot) => snapshot,
            // Its text says what to do.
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
        let waiting = cause::waiting_places(&snapshot, setup.context.policy.stuck_after);
        let assessment = alarm::assess(&snapshot, &setup.normals);
        let causes: Vec<Group> = assessment
            .waiting
            .iter()
            .flat_map(|_| cause::groups(&snapshot, &cause::records_at(&snapshot, &waiting)))
            .collect();
        let why = causes
            .first()
            .map(|first| format!("{} of them: {}", first.count(), first.why));
        let more = why
            .into_iter()
            .chain(waiting_sentence(&snapshot, snapshot.db_now));
        let more = more.chain(alarm::decided::remark(&snapshot, &assessment));
        let worst = alarm::check_line(&assessment, snapshot.db_now);
        let more = more.chain(responses::sentence(&snapshot, &worst));
        let more = more.chain(live::sentences(&snapshot));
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

    fn part(&self) -> Part<'_> {
        let assessment = self.assessed.as_ref().map(|(assessment, _)| assessment);
        Part {
            name: self.environment.as_deref().unwrap_or("unnamed"),
            assessment,
            causes: &self.causes,
        }
    }

    fn snapshot(&self) -> Option<&Snapshot> {
        self.assessed.as_ref().map(|(_, snapshot)| snapshot)
    }

    /// Plans that wait for a second person; `None`: not known. They do not change the level: nothing is wrong.
    fn waiting(&self) -> Option<usize> {
        Some(waiting(self.snapshot()?)?.len())
    }

    /// The number of decisions that the team's service has yet to carry out; `None` when that is not known.
    fn waiting_for_service(&self) -> Option<usize> {
        Some(waiting_for_service(self.snapshot()?)?.len())
    }

    /// The same as an object. What is not known is null, never zero and never an empty list.
    fn as_json(&self) -> Value {
        let part = self.part();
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
    let parts: Vec<Part<'_>> = all.iter().map(Verdict::part).collect();
    let (level, sentence) = combined::sentence(&parts);
    let (code, causes) = (code_of(level), combined::causes(&parts));
    let line = causes
        .iter()
        .take(1)
        .fold(format!("{}: {sentence}", level.word()), |line, why| {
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
                format!("{text}\n{} {}", one.part().name, plain(&one.line))
            }),
    };
    match &args.output {
        None => out.block(&text),
        Some(file) if let Err(why) = replace(file, &text) => {
            out.error(&format!(
                "{}: {why}. Name a file in a folder that may be written to.",
                file.display()
            ));
            return ExitCode::NotKnown;
        }
        Some(_) => {}
    }
    code
}

/// Puts a text in the place of a file at once: whoever reads it meanwhile sees the old one or the new one, whole.
fn replace(file: &Path, text: &str) -> io::Result<()> {
    let folder = file
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or_else(|| Path::new("."));
    // Monitoring reads it under another name than ours.
    let mut new = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o644))
        .tempfile_in(folder)?;
    new.write_all(text.trim_end().as_bytes())?;
    new.write_all(b"\n")?;
    new.persist(file)?;
    Ok(())
}

/// The money of everything stuck and unknown. `unknown_amounts`: how many have no known one.
fn risk(at_risk: &AtRisk) -> Value {
    json!({ "money": sums(&at_risk.money), "unknown_amounts": at_risk.unpriced, "sum": at_risk.money.over() })
}

fn sums(money: &Totals) -> Value {
    money
        .iter()
        .map(|sum| json!({ "currency": sum.currency, "minor": sum.minor }))
        .collect()
}

/// critical over not known over warning over ok, in the numbers monitoring reads.
fn code_of(level: Level) -> ExitCode {
    match level {
        Level::Ok => ExitCode::Ok,
        Level::Caution => ExitCode::Finding,
        Level::Critical => ExitCode::Critical,
        Level::NotKnown => ExitCode::NotKnown,
    }
}
