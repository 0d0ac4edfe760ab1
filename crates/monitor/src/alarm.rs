//! How bad it is, in words: the sentence of the Overview and the line of `check` come from here,
//! so that the same fact has the same words everywhere.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::snapshot::{Pulse, Signal, Snapshot};
use guard::approval::{ResumeRequest, ResumeState};
use payments::money::{AtRisk, Totals};
use payments::rule::{RuleReport, RuleState};
use payments::time::{self, Instant};

pub mod decided;
mod incomplete;
mod rates;
mod settlement;
mod unresolved;
mod violations;

pub use violations::told;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Level {
    Ok,
    /// Soon; you have time.
    Caution,
    /// Not known. Worse than caution.
    NotKnown,
    Critical,
}

impl Level {
    /// The sign in front of a line.
    pub fn sign(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Caution => " !",
            Self::NotKnown => " ?",
            Self::Critical => "!!",
        }
    }

    pub fn word(self) -> &'static str {
        match self {
            Self::Ok => "OK",
            Self::Caution => "CAUTION",
            Self::NotKnown => "NOT KNOWN",
            Self::Critical => "CRITICAL",
        }
    }
}

/// What is normal for a signal, from `[normal]`; a signal without one has none, it is never invented.
pub type Normals = BTreeMap<String, u64>;

/// One alarm: one thing a person should do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    /// The same for as long as the same thing is wrong: a signal's word, a rule's id, `409`, `422`.
    pub key: String,
    pub level: Level,
    /// How many of what are how: `6 payments stuck`. No sentence: it also stands in a badge.
    pub what: String,
    /// The consequence, in a sentence or two; may be empty.
    pub means: String,
    /// The money it is about, by currency.
    pub money: Totals,
    pub since: Option<Instant>,
    /// The signal, when it has a history.
    pub signal: Option<Signal>,
    /// The rule, when it is about one.
    pub rule: Option<String>,
    pub next: String,
}

impl Alarm {
    fn new(key: &str, level: Level, what: String, next: impl Into<String>) -> Self {
        let (means, money) = (String::new(), Totals::default());
        Self {
            key: key.to_owned(),
            level,
            what,
            means,
            money,
            since: None,
            signal: None,
            rule: None,
            next: next.into(),
        }
    }

    /// Whether it comes from rates, which are counted by the minute.
    pub fn is_wave(&self) -> bool {
        ["409", "422"].contains(&self.key.as_str())
    }

    /// Whether it says that the picture is old or not whole.
    pub fn is_doubt(&self) -> bool {
        ["data_in_doubt", "not_answered"].contains(&self.key.as_str())
    }

    /// The same words for everywhere that has no badge.
    pub fn sentence(&self) -> String {
        let mut said = self.what.clone();
        if !said.ends_with('.') {
            said.push('.');
        }
        if !self.means.is_empty() {
            said.push(' ');
            said.push_str(&self.means);
        }
        said
    }
}

/// Everything there is to say, worst first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assessment {
    /// The worst level: critical over not known over caution over ok.
    pub level: Level,
    /// The alarms, worst first.
    pub alarms: Vec<Alarm>,
    /// Everything that is stuck or has no answer, told once.
    pub waiting: Option<Alarm>,
    /// The money of everything stuck and unknown, whatever the first alarm is about.
    pub at_risk: AtRisk,
    /// What is good when there is no alarm: one sentence, that claims no more than was checked.
    pub calm: String,
}

impl Assessment {
    /// The alarms as a person is told them, worst first: what waits is one of them, whatever signals show it.
    pub fn told(&self) -> Vec<&Alarm> {
        let told_in_one = |alarm: &&Alarm| {
            matches!(
                alarm.signal,
                Some(Signal::Stuck | Signal::Unknown | Signal::Pending)
            )
        };
        self.waiting
            .iter()
            .chain(
                self.alarms
                    .iter()
                    .filter(|alarm| self.waiting.is_none() || !told_in_one(alarm)),
            )
            .collect()
    }
}

/// The level of one signal at this count. More than normal is a caution; what may have moved money is critical.
pub fn level_of(pulse: &Pulse, normals: &Normals) -> Level {
    let normal = normals.get(pulse.signal.word()).copied().unwrap_or(0);
    if pulse.count.least() <= normal {
        return Level::Ok;
    }
    match pulse.signal {
        Signal::Unknown | Signal::Stuck => Level::Critical,
        Signal::Pending | Signal::Outbox | Signal::Webhooks | Signal::HandedOver => Level::Caution,
        // An open transaction is normal; it is shown as a cause, not raised as an alarm.
        Signal::Xmin => Level::Ok,
    }
}

/// Judges a snapshot. It is good only when every question that the schema can answer was answered.
pub fn assess(snapshot: &Snapshot, normals: &Normals) -> Assessment {
    let mut alarms: Vec<Alarm> = Signal::ALL
        .into_iter()
        .filter_map(|signal| match snapshot.pulse_of(signal) {
            Some(pulse) => signal_alarm(pulse, &pulse.count.to_string(), normals),
            // Nobody counted, but a list shows some: there are at least these.
            None => incomplete::listed(snapshot, signal)
                .and_then(|pulse| signal_alarm(&pulse, &format!("{}+", pulse.count), normals)),
        })
        .collect();
    let stuck = alarms
        .iter()
        .any(|alarm| alarm.signal == Some(Signal::Stuck));
    decided::replace_alarms(snapshot, &mut alarms);
    alarms.extend(unanswered(snapshot));
    alarms.extend(rates::mismatches(snapshot, normals));
    // Whoever retries a stuck record gets 409: its own alarm says so, and once is enough.
    alarms.extend(rates::conflicts(snapshot, normals).filter(|_| !stuck));
    alarms.extend(incomplete::alarms(snapshot));
    alarms.extend(violations::alarms(snapshot));
    alarms.extend(settlement::alarm(snapshot));
    alarms.sort_by_key(|alarm| std::cmp::Reverse(alarm.level));
    let level = alarms
        .iter()
        .map(|alarm| alarm.level)
        .max()
        .unwrap_or(Level::Ok);
    let at_risk = incomplete::at_risk(snapshot);
    let waiting = unresolved::alarm(snapshot, &alarms, &at_risk);
    Assessment {
        level,
        alarms,
        waiting,
        at_risk,
        calm: calm(snapshot),
    }
}

/// The sentence of a good day, with what it rests on.
fn calm(snapshot: &Snapshot) -> String {
    let holds = |report: &&RuleReport| matches!(report.state, RuleState::Holds { .. });
    let youngest = snapshot.rules.iter().filter_map(RuleReport::since).max();
    let rules = match snapshot.rules.iter().filter(holds).count() {
        0 => "no rule can be checked".to_owned(),
        1 => "1 rule was checked and holds".to_owned(),
        all => format!("{all} rules were checked and hold"),
    };
    let window = youngest
        .map(|at| format!(" for rows since {}", time::since(at, snapshot.db_now)))
        .unwrap_or_default();
    let some = |signal| {
        snapshot
            .pulse_of(signal)
            .is_some_and(|pulse| pulse.count.least() > 0)
    };
    let open = if some(Signal::Stuck) || some(Signal::Unknown) {
        "No more stuck or unknown than is normal here"
    } else {
        "Nothing stuck, nothing unknown"
    };
    let live = snapshot
        .rules
        .iter()
        .find(|report| report.rule.id == "P1")
        .map(|report| &report.state);
    let but = if let Some(RuleState::Off { why }) = live {
        format!(" Not compared: {why}")
    } else {
        String::new()
    };
    format!("{open}; {rules}{window}.{but}")
}

fn signal_alarm(pulse: &Pulse, n: &str, normals: &Normals) -> Option<Alarm> {
    let level = level_of(pulse, normals);
    if level == Level::Ok {
        return None;
    }
    let s = if n == "1" { "" } else { "s" };
    let (what, means, next) = match pulse.signal {
        Signal::Unknown => (
            format!("{n} payment{s} without an answer"),
            "Customers may have been charged.",
            "3 then Enter on the oldest, then l asks the provider (no charge).",
        ),
        Signal::Stuck => (
            format!("{n} record{s} stuck"),
            "Customers may have been charged.",
            "2 then Enter on the oldest, then l asks the provider (no charge).",
        ),
        Signal::Pending => (
            format!("{n} payment{s} pending for long"),
            "No final answer yet.",
            "3 then Enter on the oldest.",
        ),
        Signal::Outbox => (
            format!("{n} event{s} not published"),
            "Other systems do not know of the payment yet.",
            "Check the outbox relay.",
        ),
        Signal::Webhooks => (
            format!("{n} provider event{s} received and not applied"),
            "",
            "Check the webhook worker.",
        ),
        Signal::HandedOver => (
            format!("{n} record{s} escalated and not taken up"),
            "",
            "8 shows who escalated what.",
        ),
        Signal::Xmin => return None,
    };
    Some(Alarm {
        means: means.to_owned(),
        money: pulse.money.clone(),
        since: pulse.oldest,
        signal: Some(pulse.signal),
        ..Alarm::new(pulse.signal.word(), level, what, next)
    })
}

/// Records that everybody believes to be in the recoverer's hands, and nobody took. A list that is not known is no
/// alarm: many databases have none.
fn unanswered(snapshot: &Snapshot) -> Option<Alarm> {
    let open = snapshot
        .resumes
        .value()?
        .iter()
        .filter(|one| one.state == ResumeState::Unanswered);
    let open: Vec<&ResumeRequest> = open.collect();
    let since = open.iter().map(|one| one.at).min()?;
    let n = open.len();
    let s = if n == 1 { "" } else { "s" };
    let next = "8 lists them. Call whoever runs the recoverer, or withdraw (a w).";
    Some(Alarm {
        means: "No recoverer took it up.".to_owned(),
        money: open.iter().filter_map(|one| one.money.clone()).collect(),
        since: Some(since),
        ..Alarm::new(
            "recoverer",
            Level::Caution,
            format!("{n} record{s} left to the service, and nobody answers"),
            next,
        )
    })
}

/// The line of `check`: sign-free, one line, the worst alarm first and how many more there are.
pub fn check_line(assessment: &Assessment, now: Instant) -> String {
    let told = assessment.told();
    let Some(worst) = told.first() else {
        return format!("{}: {}", Level::Ok.word(), assessment.calm);
    };
    let mut line = format!("{}: {}", assessment.level.word(), worst.sentence());
    // Every payment once, and those whose amount nobody knows.
    let money = if assessment.waiting.is_some() {
        assessment.at_risk.to_string()
    } else {
        worst.money.to_string()
    };
    if !money.is_empty() {
        line = format!("{line} At risk {money}.");
    }
    if let Some(since) = worst.since {
        line = format!(
            "{line} Since {} ({}).",
            time::since(since, now),
            time::spoken(time::age(since, now))
        );
    }
    match told.len().saturating_sub(1) {
        0 => line,
        1 => format!("{line} And 1 more alarm."),
        more => format!("{line} And {more} more alarms."),
    }
}
