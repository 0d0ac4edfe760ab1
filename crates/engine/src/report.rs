//! Gathers an incident report. Nothing is changed or stored.
//!
//! The payments are looked up in two waves. The first has those that are known to be affected. Their times give the
//! incident's period, in which the second wave searches for payments that raise no alarm.

mod actions;
mod affected;
mod changes;
mod first_wave;
mod refunded_doubles;
mod second_wave;
mod undelivered;

use std::collections::BTreeSet;

use guard::log::LogEntry;
use monitor::alarm::AlarmThresholds;
use monitor::backlog::UnresolvedPaymentBacklog;
use monitor::report::{GivenPeriod, IncidentReport, SeenCauses, group_operator_actions};
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};
use reconcile::EndedFinding;

use crate::act::session::OperatorSession;
use first_wave::FirstWave;

/// How far back a report looks for finished work, unless a start is given. What is open has no such limit.
const DEFAULT_REPORT_PERIOD: Seconds = Seconds(86_400);

/// The incident to report on.
#[derive(Debug, Clone)]
pub enum IncidentReportScope {
    /// The report covers what is open, and what was resumed, within the user's limits.
    Period(GivenPeriod),
    /// The report covers the payments that operators acted on under this ticket, and all that is open.
    Ticket(String),
}

#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    #[error(
        "the audit log has no action with ticket {0}. Check the ticket, or give a time range with --since"
    )]
    NoSuchTicket(String),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Gathers the incident report. The alarms that `snapshot` raises under `thresholds` decide whether it is closed.
pub async fn gather_incident_report(
    session: &OperatorSession,
    subject: IncidentReportScope,
    snapshot: &Snapshot,
    thresholds: &AlarmThresholds,
    seen: &SeenCauses,
) -> Result<IncidentReport, ReportError> {
    let mut report = empty_report(session, subject, snapshot);
    let actions = actions::read(session, &mut report).await?;
    let backlog = session.store.read_backlog().await?;
    note_unread_lists(&backlog, &mut report);
    let mut stuck = snapshot.stuck_payments_in(&backlog);
    stuck.retain(|record| !session.is_offline_payment(record));

    let mut ended = Vec::new();
    if report.ticket.is_none() {
        ended.extend(
            ended_findings(session, report.range)
                .into_iter()
                .map(|finding| finding.operation),
        );
        ended.extend(seen.records().cloned());
    }
    let first = FirstWave {
        snapshot,
        stuck: &stuck,
        actions: &actions,
        ended,
    };
    let mut admission = Box::pin(first.add(session, &mut report)).await?;
    if let Some(start) = start_of_ticket(&actions, &report) {
        report.range.from = start;
    }
    Box::pin(second_wave::add(
        session,
        snapshot,
        &mut admission,
        &mut report,
    ))
    .await?;

    report.work = group_operator_actions(actions);
    report.add_open_items(snapshot, thresholds, &stuck);
    report
        .payments
        .sort_by_key(|payment| payment.record.created_at);
    add_causes(session, snapshot, seen, &mut report);
    changes::add(session, snapshot, &mut report).await;
    add_statements(session, snapshot, &mut report).await?;
    if let Err(warning) = session.store.ensure_all_rows_visible().await {
        report.problems.push(warning.to_string());
    }
    // Up to here, the range was the period that is searched. Readers are told when the first payment began.
    if let (None, Some(first)) = (report.given.since, report.payments.first()) {
        report.range.from = first.record.created_at;
    }
    Ok(report)
}

fn empty_report(
    session: &OperatorSession,
    subject: IncidentReportScope,
    snapshot: &Snapshot,
) -> IncidentReport {
    let (given, ticket) = match subject {
        IncidentReportScope::Period(given) => (given, None),
        IncidentReportScope::Ticket(ticket) => (GivenPeriod::default(), Some(ticket)),
    };
    let to = given.until.unwrap_or(snapshot.db_now);
    let range = TimeWindow {
        from: given.since.unwrap_or(DEFAULT_REPORT_PERIOD.before(to)),
        to,
    };
    let environment = session.context.environment.name.clone();
    IncidentReport {
        given,
        ticket,
        are_changes_known: snapshot.changes.value().is_some(),
        order_model: snapshot.order_model,
        ..IncidentReport::new(environment, range, snapshot.db_now)
    }
}

/// A ticket's period begins with the oldest payment that was worked on under it.
fn start_of_ticket(actions: &[LogEntry], report: &IncidentReport) -> Option<Instant> {
    report.ticket.as_ref()?;
    let targets = actions::targets(actions, report);
    let own = report
        .payments
        .iter()
        .filter(|one| targets.contains(&one.record.id));
    let created = own.map(|one| one.record.created_at).min();
    created.or(actions.first().map(|entry| entry.at))
}

fn add_causes(
    session: &OperatorSession,
    snapshot: &Snapshot,
    seen: &SeenCauses,
    report: &mut IncidentReport,
) {
    report.find_causes(snapshot);
    let ended = ended_findings(session, report.range);
    let missed = ended.iter().filter(|finding| finding.missed_webhook);
    report.add_missed_webhooks(&missed.map(|finding| &finding.operation).collect());
    report.add_seen_causes(seen);
}

fn note_unread_lists(backlog: &UnresolvedPaymentBacklog, report: &mut IncidentReport) {
    for list in [&backlog.stuck, &backlog.unknown] {
        if let Some(why) = list.not_known_reason() {
            report
                .problems
                .push(format!("The open payments are NOT KNOWN: {why}"));
        }
        if list.value().is_some_and(|list| list.is_cut_off) {
            report
                .problems
                .push("There are too many open payments to read them all.".to_owned());
        }
    }
}

fn ended_findings(session: &OperatorSession, range: TimeWindow) -> Vec<EndedFinding> {
    let accounts = session.providers.iter();
    let ended = accounts.flat_map(|account| account.ended_findings(&session.store));
    ended
        .filter(|finding| finding.ended_at >= range.from && finding.began_at <= range.to)
        .collect()
}

/// Lists the statements on which payments of the report were finished, oldest first.
async fn add_statements(
    session: &OperatorSession,
    snapshot: &Snapshot,
    report: &mut IncidentReport,
) -> Result<(), StoreError> {
    let statements = session.store.applied_statements().await?;
    let affected: BTreeSet<&RecordId> = report.payments.iter().map(|one| &one.record.id).collect();
    let own = statements.iter().filter(|one| affected.contains(&one.id));
    report.statements = own
        .rev()
        .map(|stated| snapshot.describe_statement(stated))
        .collect();
    Ok(())
}
