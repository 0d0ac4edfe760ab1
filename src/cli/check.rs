//! `unstuck check`: one line for monitoring, and an exit code that says the same.

use std::fs::Permissions;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::{Value, json};

use super::args::{CheckArgs, CheckFormat};
use super::out::{ExitCode, Out, safe_json};
use super::settings::{Settings, connect};
use console::signals::alarm::{self, Assessment, Level, Normals};
use guard::approval::{waiting, waiting_sentence};
use guard::snapshot::Snapshot;
use guard::store_error::StoreError;
use payments::money::{AtRisk, Totals};
use payments::text::safe_text;
use payments::time::{self, Instant};
use store::background::Background;
use store::postgres::PgStore;

mod metrics;

/// The most pieces of work one full check does: every rule, and the hour of requests in slices.
const PIECES: usize = 400;

/// Asks once and says how bad it is.
pub async fn run(args: &CheckArgs, settings: &Settings, out: &mut Out<'_>) -> ExitCode {
    let verdict = match connect::patient_store(settings) {
        Ok(store) => match look(&store, args).await {
            Ok(snapshot) => Verdict::assess(snapshot, &settings.normals),
            // Its text says what to do.
            Err(error @ StoreError::CannotAnswer { .. }) => Verdict::not_known(&error.to_string()),
            Err(error) => Verdict::not_known(&doctor_knows(&error.to_string())),
        },
        Err(error) => Verdict::not_known(&error.to_string()),
    };
    let environment = settings.environment.as_ref().map(|place| place.name.as_str());
    verdict.print(args, environment, out)
}

/// The one line when nothing could even be started; what is wrong is told beside it.
pub fn unusable(args: &CheckArgs, out: &mut Out<'_>) -> ExitCode {
    let why = doctor_knows("the configuration or the command line has mistakes, nothing was asked");
    Verdict::not_known(&why).print(args, None, out)
}

fn doctor_knows(why: &str) -> String {
    format!("{}. Run: unstuck doctor", why.trim_end_matches('.'))
}

async fn look(store: &PgStore, args: &CheckArgs) -> Result<Snapshot, StoreError> {
    let first = store.poll().await?;
    if !args.audit {
        return Ok(first);
    }
    for _ in 0..PIECES {
        // A piece that failed is NOT KNOWN in the next picture; the others are still worth reading.
        if matches!(store.run_background().await, Ok(Background::Idle)) {
            break;
        }
    }
    store.poll().await
}

/// What `check` says.
struct Verdict {
    line: String,
    code: ExitCode,
    /// Plans that wait for a second person; `None`: not known. They do not change the level: nothing is wrong.
    waiting: Option<usize>,
    assessed: Option<(Assessment, Snapshot)>,
}

impl Verdict {
    fn assess(snapshot: Snapshot, normals: &Normals) -> Self {
        let assessment = alarm::assess(&snapshot, normals);
        Self {
            line: with_waiting(alarm::check_line(&assessment, snapshot.db_now), &snapshot),
            waiting: waiting(&snapshot).map(|waiting| waiting.len()),
            code: code_of(assessment.level),
            assessed: Some((assessment, snapshot)),
        }
    }

    fn not_known(why: &str) -> Self {
        Self {
            line: format!("{}: {why}", Level::NotKnown.word()),
            code: ExitCode::NotKnown,
            waiting: None,
            assessed: None,
        }
    }

    fn print(&self, args: &CheckArgs, environment: Option<&str>, out: &mut Out<'_>) -> ExitCode {
        let snapshot = self.assessed.as_ref().map(|(_, snapshot)| snapshot);
        let text = match (args.json, args.format) {
            (true, _) | (_, CheckFormat::Json) => safe_json(&self.as_json(environment).to_string()),
            (false, CheckFormat::Prometheus) => metrics::prometheus(self.code, self.waiting, snapshot),
            (false, CheckFormat::Text) => match snapshot.map(metrics::performance) {
                Some(values) => safe_text(&format!("{} | {values}", self.line.replace('|', "/"))).into_owned(),
                None => safe_text(&self.line).into_owned(),
            },
        };
        let Some(file) = &args.output else {
            out.block(&text);
            return self.code;
        };
        match replace(file, &text) {
            Ok(()) => self.code,
            Err(why) => {
                out.error(&format!("{}: {why}. Name a file in a folder that may be written to.", file.display()));
                ExitCode::NotKnown
            }
        }
    }

    /// The same as an object. What is not known is null, never zero and never an empty list.
    fn as_json(&self, environment: Option<&str>) -> Value {
        let (level, as_of, at_risk, alarms) = match &self.assessed {
            Some((assessment, snapshot)) => {
                let at = snapshot.db_now;
                let alarms = assessment.alarms.iter().map(|alarm| one(alarm, at)).collect();
                (assessment.level, json!(at), risk(&assessment.at_risk), alarms)
            }
            None => (Level::NotKnown, Value::Null, Value::Null, Value::Null),
        };
        json!({
            "level": level,
            "exit_code": self.code.number(),
            "line": self.line,
            "environment": environment,
            "as_of": as_of,
            "waiting_for_approval": self.waiting,
            "at_risk": at_risk,
            "alarms": alarms,
        })
    }
}

/// Puts a text in the place of a file at once: whoever reads it meanwhile sees the old one or the new one, whole.
fn replace(file: &Path, text: &str) -> io::Result<()> {
    let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or_else(|| Path::new("."));
    // Monitoring reads it under another name than ours.
    let mut new = tempfile::Builder::new().permissions(Permissions::from_mode(0o644)).tempfile_in(folder)?;
    new.write_all(text.trim_end().as_bytes())?;
    new.write_all(b"\n")?;
    new.persist(file)?;
    Ok(())
}

/// The line, with what waits for a second person and what nobody confirmed behind it.
fn with_waiting(line: String, snapshot: &Snapshot) -> String {
    let notes = [waiting_sentence(snapshot, snapshot.db_now), snapshot.not_confirmed.clone()];
    notes.iter().flatten().fold(line, |line, note| format!("{line} {note}."))
}

/// The money of everything stuck and unknown. `unknown_amounts`: how many have no known one.
fn risk(at_risk: &AtRisk) -> Value {
    json!({ "money": sums(&at_risk.money), "unknown_amounts": at_risk.unpriced, "sum": at_risk.money.over() })
}

fn sums(money: &Totals) -> Value {
    money.iter().map(|sum| json!({ "currency": sum.currency, "minor": sum.minor })).collect()
}

/// One alarm: amounts in minor units by currency, ages in seconds.
fn one(alarm: &alarm::Alarm, now: Instant) -> Value {
    json!({
        "level": alarm.level,
        "what": alarm.sentence(),
        "signal": alarm.signal,
        "money": sums(&alarm.money),
        "since": alarm.since,
        "age_s": alarm.since.map(|since| time::age(since, now)),
        "next": alarm.next,
    })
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
