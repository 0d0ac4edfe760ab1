//! Reads what operators have done during an incident.

use std::collections::{BTreeMap, HashSet};

use guard::action::LoggedAction;
use guard::log::LogEntry;
use monitor::report::{IncidentReport, is_resume_attempt};
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::query::TimeWindow;
use payments::resume::ResumeKind;
use payments::time::Instant;

use super::{DEFAULT_REPORT_PERIOD, ReportError};
use crate::act::session::OperatorSession;

/// Returns the finished actions of the report's period or ticket.
pub(super) async fn read(
    session: &OperatorSession,
    report: &mut IncidentReport,
) -> Result<Vec<LogEntry>, ReportError> {
    let range = TimeWindow {
        from: if report.ticket.is_some() {
            Instant::UNIX_EPOCH
        } else {
            report.range.from
        },
        // A console's snapshot may be older than its last action.
        to: report
            .given
            .until
            .unwrap_or(DEFAULT_REPORT_PERIOD.after(report.made_at)),
    };
    let actions = match session
        .store
        .logged_actions_in_range(range, report.ticket.as_deref())
        .await
    {
        Err(StoreError::CannotAnswer { why }) if report.ticket.is_none() => {
            report
                .limits
                .push(format!("Operators' actions are not listed. {why}"));
            Vec::new()
        }
        actions => actions?,
    };
    if let Some(ticket) = &report.ticket
        && actions.is_empty()
    {
        return Err(ReportError::NoSuchTicket(ticket.clone()));
    }
    let (actions, open): (Vec<_>, Vec<_>) = actions
        .into_iter()
        .partition(|entry| entry.result.is_some());
    if let Some(first) = open.first() {
        report.problems.push(format!(
            "Actions that were started have no outcome in the audit log ({}, from entry {} on). Run unstuck audit read-back.",
            open.len(),
            first.id
        ));
    }
    Ok(actions)
}

/// Returns the payments that were resumed. Under a ticket, a note or an escalation counts too.
pub(super) fn targets(actions: &[LogEntry], report: &IncidentReport) -> HashSet<RecordId> {
    let concerned = actions.iter().filter(|entry| {
        is_resume_attempt(entry)
            || (report.ticket.is_some()
                && LoggedAction::parse(&entry.action) != LoggedAction::Acknowledge)
    });
    concerned.filter_map(|entry| entry.target.clone()).collect()
}

/// Returns the step with which each payment was last resumed.
pub(super) fn resumes(actions: &[LogEntry]) -> BTreeMap<RecordId, ResumeKind> {
    let done = actions
        .iter()
        .filter(|entry| entry.result.as_deref() == Some("done"));
    done.filter_map(|entry| Some((entry.target.clone()?, entry.action.parse().ok()?)))
        .collect()
}
