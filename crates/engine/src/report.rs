//! Gathers an incident report: finds the affected payments, reads them again and looks them up.
//! Nothing is changed or stored.

mod refunded_doubles;
mod undelivered;

use std::collections::{BTreeMap, BTreeSet};

use guard::payment_state::PaymentState;
use guard::record_history::RecordWithHistory;
use monitor::alarm::AlarmThresholds;
use monitor::report::{
    AffectedPayment, AffectedPaymentOutcome, GivenPeriod, IncidentReport, ListedAs, PurchaseId,
    RefundOwed, RefundedCharge, SeenCauses, group_operator_actions, is_resume_attempt,
    widen_period_by_margin,
};
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::answer::DatabaseQueryOutcome;
use payments::balance::{Balance, OwedRefund, State};
use payments::ids::{PaymentId, RecordId, SharedPayment};
use payments::query::TimeWindow;
use payments::record::{Record, RecordStatus};
use payments::time::{Instant, Seconds};
use reconcile::rule::LOOK_ALIKE_RULE_ID;
use reconcile::{EndedFinding, ReconciliationFinding};

use crate::act::executor::LookupStorage;
use crate::act::session::{OperatorSession, RecordLookupResult, RecordProcessingError};
use crate::group::LookupJob;
use crate::lookup::LookupPurpose;
use crate::lookup::RecordWithLookup;
use guard::action::LoggedAction;
use monitor::remark::Remark;

/// A deploy or other change is listed in the report if it was made at most this long before the incident.
const CHANGE_LOOKBACK_PERIOD: Seconds = Seconds(3_600);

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
    let (given, ticket) = match subject {
        IncidentReportScope::Period(given) => (given, None),
        IncidentReportScope::Ticket(ticket) => (GivenPeriod::default(), Some(ticket)),
    };
    let to = given.until.unwrap_or(snapshot.db_now);
    let range = TimeWindow {
        from: given.since.unwrap_or(DEFAULT_REPORT_PERIOD.before(to)),
        to,
    };
    let mut report = IncidentReport {
        given,
        ticket,
        are_changes_known: snapshot.changes.value().is_some(),
        ..IncidentReport::new(
            session.context.environment.name.clone(),
            range,
            snapshot.db_now,
        )
    };
    Box::pin(add_work_of_operators(session, &mut report)).await?;
    let unresolved = read_unresolved_payments(session, snapshot, &mut report).await?;
    let listed = unresolved
        .iter()
        .map(|record| (record.id.clone(), record.created_at));
    let found = snapshot
        .open_findings()
        .map(|finding| (finding.operation(), finding.at));
    let alarming: Vec<(RecordId, Instant)> = listed.chain(found).collect();
    let wanted = alarming.iter().filter(|(_, at)| given.contains(*at));
    let wanted = wanted.map(|(id, _)| id.clone()).collect();
    Box::pin(add_looked_up_payments(session, wanted, &mut report)).await?;
    let mut ended: Vec<EndedFinding> = session
        .providers
        .iter()
        .flat_map(|account| account.ended_findings(&session.store))
        .collect();
    ended.retain(|finding| finding.ended_at >= report.range.from && finding.began_at <= to);
    let mut over = Box::pin(undelivered::add_events(session, snapshot, &mut report)).await;
    if report.ticket.is_none() {
        over.extend(ended.iter().map(|finding| finding.operation.clone()));
        over.extend(seen.records().cloned());
        Box::pin(add_finished_payments(session, over, &mut report)).await?;
    }
    Box::pin(add_look_alikes(session, snapshot, &mut report)).await?;
    Box::pin(add_refunded_doubles(session, snapshot, &mut report)).await?;
    let alarming = alarming.iter().map(|(id, _)| id).collect();
    Box::pin(add_declined_and_abandoned_payments(
        session,
        &alarming,
        &mut report,
    ))
    .await?;
    report.add_open_items(snapshot, thresholds, &unresolved);
    if report.ticket.is_none() {
        Box::pin(add_acknowledged_purchases(session, &mut report)).await?;
    }
    report
        .payments
        .sort_by_key(|payment| payment.record.created_at);
    if let (None, Some(first)) = (given.since, report.payments.first()) {
        report.range.from = first.record.created_at;
    }
    report.find_causes(snapshot);
    let missed = ended.iter().filter(|finding| finding.missed_webhook);
    report.add_missed_webhooks(&missed.map(|finding| &finding.operation).collect());
    report.add_seen_causes(seen);
    add_deploys_and_changes(session, snapshot, &mut report).await;
    add_statements(session, snapshot, &mut report).await?;
    if let Err(warning) = session.store.ensure_all_rows_visible().await {
        report.problems.push(warning.to_string());
    }
    Ok(report)
}

/// Adds the actions of the report's period or ticket, and the payments that they concern.
async fn add_work_of_operators(
    session: &OperatorSession,
    report: &mut IncidentReport,
) -> Result<(), ReportError> {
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
    let concerned = actions.iter().filter(|entry| {
        is_resume_attempt(entry)
            || (report.ticket.is_some()
                && LoggedAction::parse(&entry.action) != LoggedAction::Acknowledge)
    });
    let ids = concerned.filter_map(|entry| entry.target.clone()).collect();
    Box::pin(add_looked_up_payments(session, ids, report)).await?;
    if let Some(ticket) = &report.ticket {
        let first = actions
            .first()
            .or(open.first())
            .ok_or_else(|| ReportError::NoSuchTicket(ticket.clone()))?;
        let created = report.payments.iter().map(|one| one.record.created_at);
        report.range.from = created.min().unwrap_or(first.at);
    }
    let resumes: BTreeMap<&RecordId, &String> = (actions.iter())
        .filter(|entry| is_resume_attempt(entry) && entry.result.as_deref() == Some("done"))
        .filter_map(|entry| Some((entry.target.as_ref()?, &entry.action)))
        .collect();
    for one in &mut report.payments {
        one.resumed_with = resumes
            .get(&one.record.id)
            .and_then(|action| action.parse().ok());
    }
    report.work = group_operator_actions(actions);
    Ok(())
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

fn time_window_contains(range: TimeWindow, at: Instant) -> bool {
    (range.from..=range.to).contains(&at)
}

/// Returns every payment that is stuck or has an unknown outcome. A snapshot lists only the oldest.
async fn read_unresolved_payments(
    session: &OperatorSession,
    snapshot: &Snapshot,
    report: &mut IncidentReport,
) -> Result<Vec<Record>, StoreError> {
    let backlog = session.store.read_backlog().await?;
    let mut records = BTreeMap::new();
    for answer in [backlog.stuck, backlog.unknown] {
        match answer {
            DatabaseQueryOutcome::Known { value: list, .. } => {
                if list.is_cut_off {
                    report
                        .problems
                        .push("There are too many open payments to read them all.".to_owned());
                }
                let open = list.records.into_iter();
                for record in open.filter(|record| !session.is_offline_payment(record)) {
                    records.insert(record.id.clone(), record);
                }
            }
            DatabaseQueryOutcome::NotKnown { why } => report
                .problems
                .push(format!("The open payments are NOT KNOWN: {why}")),
            DatabaseQueryOutcome::Off { .. } => {}
        }
    }
    for record in snapshot.records_counted_as_other_payments() {
        records.remove(&record.id);
    }
    let mut payments = BTreeSet::new();
    records.retain(|_, record| is_first_record(record, &mut payments));
    Ok(records.into_values().collect())
}

/// Adds those of these payments that are over. What is still open is left to the snapshot, which knows the given period.
async fn add_finished_payments(
    session: &OperatorSession,
    ids: BTreeSet<RecordId>,
    report: &mut IncidentReport,
) -> Result<(), StoreError> {
    let (payments, refunds) = (report.payments.len(), report.refunds.len());
    add_looked_up_payments(session, ids, report).await?;
    report.refunds.truncate(refunds);
    let mut added = report.payments.split_off(payments);
    added.retain(|payment| !payment.keeps_incident_open());
    report.payments.extend(added);
    Ok(())
}

/// Adds the purchases whose findings a person has acknowledged. They needed attention, and keep nothing open.
async fn add_acknowledged_purchases(
    session: &OperatorSession,
    report: &mut IncidentReport,
) -> Result<(), StoreError> {
    let findings = report.acknowledged.iter();
    let ids = findings.map(ReconciliationFinding::operation).collect();
    let (payments, refunds) = (report.payments.len(), report.refunds.len());
    add_looked_up_payments(session, ids, report).await?;
    report.refunds.truncate(refunds);
    for payment in report.payments.iter_mut().skip(payments) {
        payment.is_acknowledged = true;
        payment.is_set_aside = payment.record.status != RecordStatus::Done;
    }
    Ok(())
}

/// Adds the payments that repeat one of the same payer. Their rows and charges agree, so they have no finding.
async fn add_look_alikes(
    session: &OperatorSession,
    snapshot: &Snapshot,
    report: &mut IncidentReport,
) -> Result<(), StoreError> {
    let mut rules = snapshot.rules.iter();
    let Some(rule) = rules.find(|report| report.rule.id == LOOK_ALIKE_RULE_ID) else {
        return Ok(());
    };
    let mut ids = BTreeSet::new();
    for violation in rule.violations() {
        if let Some((scope, key)) = violation.scope.clone().zip(violation.key.clone())
            && violation.at.is_none_or(|at| report.given.contains(at))
        {
            ids.insert(RecordId { scope, key });
        }
    }
    add_looked_up_payments(session, ids.clone(), report).await?;
    for payment in &mut report.payments {
        if ids.contains(&payment.record.id) && !payment.keeps_incident_open() {
            payment.listed_as = ListedAs::LookAlike;
            payment.next = Some(rule.rule.next.clone());
        }
    }
    Ok(())
}

/// Adds one payment for each double charge of the report's period that has been refunded.
async fn add_refunded_doubles(
    session: &OperatorSession,
    snapshot: &Snapshot,
    report: &mut IncidentReport,
) -> Result<(), StoreError> {
    if session.providers.is_empty() {
        return Ok(());
    }
    let mut period = report.range;
    if let (None, Some(incident)) = (report.given.since, report.incident_period()) {
        period.from = period.from.min(widen_period_by_margin(incident).from);
    }
    let mut ids = refunded_doubles::candidates(session, period).await.unwrap_or_else(|error| {
        report.limits.push(format!("Double charges that were refunded before any check saw them may be missing: {error}"));
        BTreeSet::new()
    });
    for finding in snapshot
        .live
        .iter()
        .flat_map(|summary| &summary.refunded_doubles)
    {
        let id = finding.operation();
        let is_listed = report.payments.iter().any(|payment| {
            payment.record.order == finding.order && report.has_refunded_double(payment)
        });
        if time_window_contains(period, finding.at) && !is_listed {
            ids.insert(id.clone());
            report.refunded.push(RefundedCharge {
                id: id.clone(),
                charge: finding.charge.clone(),
                money: finding.money.clone(),
            });
        }
    }
    let (payments, refunds) = (report.payments.len(), report.refunds.len());
    add_looked_up_payments(session, ids, report).await?;
    // What else the candidates show is left to the snapshot, which knows the given period.
    report.refunds.truncate(refunds);
    let mut added = report.payments.split_off(payments);
    added.retain(|payment| report.has_refunded_double(payment));
    for payment in &mut added {
        payment.listed_as = ListedAs::RefundedDouble;
    }
    report.payments.extend(added);
    Ok(())
}

/// Adds the declined and abandoned payments of the incident's period to the report, because the lists of open payments
/// leave them out.
async fn add_declined_and_abandoned_payments(
    session: &OperatorSession,
    alarming: &BTreeSet<&RecordId>,
    report: &mut IncidentReport,
) -> Result<(), StoreError> {
    let Some(incident) = report.incident_period().map(widen_period_by_margin) else {
        return Ok(());
    };
    let late = session.context.policy.stuck_after.before(report.made_at);
    let is_affected = |record: &Record| {
        time_window_contains(incident, record.created_at)
            && record.created_at < late
            && !alarming.contains(&record.id)
            && !record.lease.is_live(report.made_at)
            && !session.is_offline_payment(record)
    };
    let unfinished = session.store.unfinished_payments().await?.into_iter();
    let ids: BTreeSet<RecordId> = unfinished
        .filter(is_affected)
        .map(|record| record.id)
        .collect();
    add_looked_up_payments(session, ids, report).await?;
    for payment in &mut report.payments {
        let record = &payment.record;
        payment.is_set_aside = record.status != RecordStatus::Done
            && !alarming.contains(&record.id)
            && record.created_at < late
            && !record.lease.is_live(report.made_at);
    }
    // A charge that is still processing, such as a bank debit or a hold on a placed order, is no part of the incident.
    let is_not_final = |one: &AffectedPayment| {
        one.outcome == AffectedPaymentOutcome::Open(PaymentState::NotKnown)
            || (one.outcome == AffectedPaymentOutcome::Open(PaymentState::Held)
                && one.state == State::NotFinal)
    };
    let count = report.payments.len();
    report
        .payments
        .retain(|one| !(one.is_set_aside && is_not_final(one)));
    let left_out = count - report.payments.len();
    if left_out > 0 {
        report.limits.push(format!(
            "Payments that live reconciliation found not at risk, and that have no final result at the provider yet, are not included ({left_out})."
        ));
    }
    Ok(())
}

/// Reads and looks up those of these payments that the report lacks, and adds them and their refunds.
async fn add_looked_up_payments(
    session: &OperatorSession,
    mut ids: BTreeSet<RecordId>,
    report: &mut IncidentReport,
) -> Result<(), StoreError> {
    for known in &report.payments {
        ids.remove(&known.record.id);
    }
    let mut names: BTreeMap<PaymentId, RecordId> = report
        .payments
        .iter()
        .filter_map(|known| Some((known.record.payment.clone()?, known.record.id.clone())))
        .collect();
    let known = report.payments.iter();
    let mut payments = known
        .filter_map(|known| known.record.shared_payment())
        .collect();
    let mut job = LookupJob::new(session, LookupStorage::Memory, LookupPurpose::Plan);
    job.follows_new_links = true;
    job.queue(Vec::from_iter(ids));
    while let Some(batch) = Box::pin(job.next_batch()).await {
        let mut current = Vec::new();
        for (id, looked_up) in batch {
            match looked_up {
                Ok((before, answer))
                    if is_new_payment(&before.detail.record, &mut names)
                        && is_first_record(&before.detail.record, &mut payments) =>
                {
                    current.push(with_only_this_lookup(before, answer));
                }
                Ok(_) => {}
                Err(why) => note_unreadable(&id, why, report)?,
            }
        }
        let records: Vec<&Record> = current
            .iter()
            .map(|history| &history.detail.record)
            .collect();
        let names = session.store.customer_details_of_records(&records).await?;
        for (history, names) in current.into_iter().zip(names) {
            let balance = history.balance();
            let next = history.next_step(&session.context, history.at);
            let purchase = PurchaseId::of(&history.detail);
            let mut record = history.detail.record;
            if let Some(balance) = &balance {
                if balance.is_refunded_charge_alone() {
                    record.status = RecordStatus::Done;
                }
                add_refunds_owed(&record.id, balance, report);
                add_refunds_made(&record.id, balance, report);
            }
            report.payments.push(AffectedPayment {
                outcome: AffectedPaymentOutcome::from_balance(&record, balance.as_ref()),
                state: (balance.as_ref()).map_or(State::NotKnown, |balance| balance.state),
                next: balance.as_ref().and_then(|balance| next.advice(balance)),
                record,
                purchase,
                names,
                resumed_with: None,
                kept: balance.map_or_default(|balance| balance.kept),
                is_set_aside: false,
                is_acknowledged: false,
                listed_as: ListedAs::Affected,
            });
        }
    }
    Ok(())
}

/// Without an answer the record has no evidence, so that an older lookup is not mistaken for a current one.
fn with_only_this_lookup(
    mut before: RecordWithHistory,
    answer: RecordLookupResult,
) -> RecordWithHistory {
    let Ok((record, lookup)) = answer else {
        before.evidence.clear();
        return before;
    };
    let evidence = Ok(lookup);
    RecordWithLookup { record, evidence }.into_record()
}

/// A record that cannot be read keeps the report open, and spoils no other payment.
fn note_unreadable(
    id: &RecordId,
    why: RecordProcessingError,
    report: &mut IncidentReport,
) -> Result<(), StoreError> {
    match why {
        RecordProcessingError::Store(error) if !error.may_concern_one_row() => return Err(error),
        RecordProcessingError::Store(_) | RecordProcessingError::KeyTooLong => {
            let problem = format!("{} is NOT KNOWN. {why}", id.abridged());
            if !report.problems.contains(&problem) {
                report.problems.push(problem);
            }
        }
        // A charge that cannot be read as an operation is listed by its finding.
        _ if id.as_charge().is_some() => {}
        RecordProcessingError::NoRecord(_)
        | RecordProcessingError::Refused(_)
        | RecordProcessingError::LookUp(_) => report.limits.push(format!(
            "Record {id} no longer exists, so it could not be read back."
        )),
    }
    Ok(())
}

fn is_first_record(record: &Record, payments: &mut BTreeSet<SharedPayment>) -> bool {
    let payment = record.shared_payment();
    payment.is_none_or(|payment| payments.insert(payment))
}

/// A charge stays the same purchase when its row arrives, although the row has another name.
fn is_new_payment(record: &Record, names: &mut BTreeMap<PaymentId, RecordId>) -> bool {
    let known = record
        .payment
        .clone()
        .and_then(|payment| names.insert(payment, record.id.clone()));
    known.is_none_or(|known| {
        known != record.id && known.as_charge().is_none() && record.id.as_charge().is_none()
    })
}

/// Adds the refunds that a payment's purchase owes, unless another of its payments has added them.
fn add_refunds_owed(id: &RecordId, balance: &Balance, report: &mut IncidentReport) {
    let Some(keep) = balance.charge_to_keep() else {
        return;
    };
    for OwedRefund { charge, money } in balance.refunds_owed() {
        let charge = charge.id_for_refund();
        if report.refunds.iter().all(|known| known.charge != *charge) {
            report.refunds.push(RefundOwed {
                id: id.clone(),
                charge: charge.clone(),
                money,
                why: format!("{} already pays the order", keep.charge.id_for_refund()),
            });
        }
    }
}

/// Adds the refunded double charges of a payment's purchase, unless another of its payments has added them.
fn add_refunds_made(id: &RecordId, balance: &Balance, report: &mut IncidentReport) {
    for charge in balance.refunded_charges() {
        if balance.was_double(charge)
            && !report
                .refunded
                .iter()
                .any(|known| charge.is_known_by_id(&known.charge))
        {
            report.refunded.push(RefundedCharge {
                id: id.clone(),
                charge: charge.id_for_refund().clone(),
                money: charge.captured(),
            });
        }
    }
}

/// Adds to the report the deploys and other service changes since an hour before the incident. They come from the
/// database and from the `[changes]` command.
async fn add_deploys_and_changes(
    session: &OperatorSession,
    snapshot: &Snapshot,
    report: &mut IncidentReport,
) {
    if let Some(why) = snapshot.changes.missing_value_reason() {
        report
            .limits
            .push(format!("Deploys and other changes are not listed: {why}"));
    }
    let failures = snapshot.remarks.iter();
    let failures = failures.filter(|remark| matches!(remark, Remark::ChangesCommandFailed(_)));
    report.limits.extend(failures.map(ToString::to_string));
    let Some(incident) = report.incident_period() else {
        return;
    };
    let period = TimeWindow {
        from: CHANGE_LOOKBACK_PERIOD.before(incident.from),
        to: report.range.to,
    };
    let mut changes = session
        .store
        .service_changes_since(period.from)
        .await
        .unwrap_or_default();
    for change in snapshot.changes.value().into_iter().flatten() {
        if !changes.contains(change) {
            changes.push(change.clone());
        }
    }
    changes.retain(|change| {
        time_window_contains(period, change.at) && !monitor::cause::is_routine_job_run(change)
    });
    changes.sort_by_key(|change| change.at);
    report.changes = changes;
}
