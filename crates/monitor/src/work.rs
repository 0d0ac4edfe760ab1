//! What operators have done in the last day, summed up from the audit log for the Overview.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::document::LoggedDocument;
use crate::report::is_resume_attempt;
use crate::snapshot::Snapshot;
use guard::action::LoggedAction;
use guard::approval::ResumeRequestState;
use guard::log::LogEntry;
use guard::saved_plan::PlanId;
use payments::ids::LogId;
use payments::time::{Instant, Seconds, format_hh_mm_dated_unless_today};

/// How long the Overview says what was done.
pub const WORK_REMEMBERED_FOR: Seconds = Seconds(86_400);

/// The actions of one kind that one operator has completed under one ticket and plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    pub operator: String,
    pub action: String,
    pub ticket: Option<String>,
    pub plan: Option<String>,
    pub count: usize,
    pub last_at: Instant,
}

impl Work {
    /// Says what was done, as in `362 marked as paid`.
    pub fn describe(&self) -> Option<String> {
        describe(&self.action, self.count)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentWork {
    done: Vec<Work>,
    documents: Vec<LoggedDocument>,
    /// The id and time of the newest entry that was counted.
    counted: Option<(LogId, Instant)>,
}

impl RecentWork {
    /// Returns the time from which the audit log has entries that are not counted yet.
    pub fn uncounted_since(&self, now: Instant) -> Instant {
        // An entry has the time of its transaction, which may have begun before that of an earlier entry.
        const OVERLAP: Seconds = Seconds(10);
        let oldest = WORK_REMEMBERED_FOR.before(now);
        (self.counted).map_or(oldest, |(_, at)| OVERLAP.before(at).max(oldest))
    }

    /// Counts the outcomes, oldest first, that were not counted before, and forgets what is over a day old.
    pub fn add(&mut self, outcomes: &[LogEntry], now: Instant) {
        for entry in outcomes {
            if self.counted.is_some_and(|(id, _)| entry.id <= id) {
                continue;
            }
            self.counted = Some((entry.id, entry.at));
            if entry.result.as_deref() == Some("done")
                && describe(entry.action.as_str(), 0).is_some()
            {
                self.count(entry);
            }
        }
        (self.done).retain(|work| WORK_REMEMBERED_FOR.after(work.last_at) > now);
    }

    /// Adds the sheets and reports that are new, and forgets those that are over a day old.
    pub fn add_documents(&mut self, logged: Vec<LoggedDocument>, now: Instant) {
        self.documents.extend(logged);
        self.documents.sort_by_key(|logged| logged.id);
        self.documents.dedup_by_key(|logged| logged.id);
        self.documents
            .retain(|logged| WORK_REMEMBERED_FOR.after(logged.at) > now);
    }

    /// Returns the sheets and reports of the day before `now`, oldest first.
    pub fn documents(&self, now: Instant) -> impl Iterator<Item = &LoggedDocument> {
        self.documents
            .iter()
            .filter(move |logged| WORK_REMEMBERED_FOR.after(logged.at) > now)
    }

    fn count(&mut self, entry: &LogEntry) {
        let plan = entry.reason.as_deref().and_then(PlanId::parse_from_reason);
        let new = Work {
            operator: (entry.operator.as_ref())
                .map_or_else(|| entry.session_user.clone(), ToString::to_string),
            action: entry.action.clone(),
            ticket: entry.ticket.clone().filter(|ticket| !ticket.is_empty()),
            plan: plan
                .filter(|_| is_resume_attempt(entry))
                .map(|id| id.to_string()),
            count: 1,
            last_at: entry.at,
        };
        let is_same = |work: &&mut Work| {
            (&work.operator, &work.action, &work.ticket, &work.plan)
                == (&new.operator, &new.action, &new.ticket, &new.plan)
        };
        match self.done.iter_mut().find(is_same) {
            Some(work) => (work.count, work.last_at) = (work.count + 1, new.last_at),
            None => self.done.push(new),
        }
    }

    /// Returns the work of the day before `now`.
    pub fn of_last_day(&self, now: Instant) -> impl Iterator<Item = &Work> {
        (self.done.iter()).filter(move |work| WORK_REMEMBERED_FOR.after(work.last_at) > now)
    }
}

impl Snapshot {
    /// Returns the work of the last day that has had its effect. The log counts a decision as done when it is stored,
    /// so those that the service has not carried out are taken off.
    pub fn work_done(&self) -> Vec<Work> {
        let mut done: Vec<Work> = self
            .details
            .work
            .of_last_day(self.db_now)
            .cloned()
            .collect();
        for decision in self.resumes.value().into_iter().flatten() {
            if decision.is_retry() || decision.state == ResumeRequestState::Finished {
                continue;
            }
            let plan = PlanId::parse_from_reason(&decision.reason).map(|id| id.to_string());
            let is_its = |work: &&mut Work| {
                work.count > 0
                    && LoggedAction::parse(&work.action) == LoggedAction::Resume(decision.action)
                    && work.operator == decision.operator.as_str()
                    && (&work.plan, &work.ticket) == (&plan, &decision.ticket)
            };
            if let Some(work) = done.iter_mut().find(is_its) {
                work.count -= 1;
            }
        }
        done.retain(|work| work.count > 0);
        done
    }
}

/// Says who did what under which tickets, or returns `None` if nothing was done.
pub fn sum_up(all: &[Work], now: Instant) -> Option<String> {
    let last = all.iter().map(|work| work.last_at).max()?;
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for work in all {
        *counts.entry(&work.action).or_default() += work.count;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let what: Vec<String> = (counts.into_iter())
        .filter_map(|(action, count)| describe(action, count))
        .collect();
    let tickets = match list_names(all.iter().filter_map(|work| work.ticket.as_deref())) {
        tickets if tickets.is_empty() => tickets,
        tickets => format!(" under {tickets}"),
    };
    Some(format!(
        "{}, by {}{tickets}, until {}",
        what.join(", "),
        list_names(all.iter().map(|work| work.operator.as_str())),
        format_hh_mm_dated_unless_today(last, now)
    ))
}

/// Words the actions that end something. Notes, holds and approvals do not.
fn describe(action: &str, count: usize) -> Option<String> {
    let what = match LoggedAction::parse(action) {
        LoggedAction::Resume(kind) => kind.result(),
        LoggedAction::Escalate => "escalated",
        LoggedAction::Acknowledge => "acknowledged",
        LoggedAction::LookUp | LoggedAction::Other => return None,
    };
    Some(format!("{count} {what}"))
}

fn list_names<'a>(names: impl Iterator<Item = &'a str>) -> String {
    const MAX_LISTED: usize = 3;
    let names: BTreeSet<&str> = names.collect();
    let listed = names
        .iter()
        .copied()
        .take(MAX_LISTED)
        .collect::<Vec<_>>()
        .join(", ");
    match names.len().saturating_sub(MAX_LISTED) {
        0 => listed,
        more => format!("{listed} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use payments::ids::Operator;

    use super::*;

    fn outcome(id: i64, action: &str, result: &str) -> LogEntry {
        LogEntry {
            id: LogId(id),
            at: Seconds(3_600 + id.unsigned_abs()).after(Instant::UNIX_EPOCH),
            entry: "outcome".to_owned(),
            action: action.to_owned(),
            target: None,
            operator: Some(Operator::new("kim")),
            session_user: "kim_login".to_owned(),
            environment: "production".to_owned(),
            plan_hash: None,
            reason: Some("the webhook was down [plan 0123456789abcdef]".to_owned()),
            ticket: Some("INC-7".to_owned()),
            result: Some(result.to_owned()),
            detail: None,
            intent: None,
        }
    }

    #[test]
    fn each_completed_action_is_counted_once_and_told_for_a_day() {
        let log = [
            outcome(1, "adopt", "done"),
            outcome(2, "adopt", "refused"),
            outcome(3, "note", "done"),
            outcome(4, "adopt", "done"),
            outcome(5, "reverse", "done"),
        ];
        let now = Seconds(60).after(log[4].at);
        let mut work = RecentWork::default();
        work.add(&log[..4], now);
        work.add(&log[2..], now);
        let sentence = |now| sum_up(&work.of_last_day(now).cloned().collect::<Vec<_>>(), now);
        assert_eq!(
            sentence(now).unwrap(),
            "2 marked as paid, 1 marked as reversed, by kim under INC-7, until 01:00Z"
        );
        assert_eq!(sentence(WORK_REMEMBERED_FOR.after(now)), None);
    }
}
