//! Searches the incident's period for payments that raise no alarm.

use std::collections::BTreeSet;

use monitor::incident::Risk;
use monitor::report::{IncidentReport, RefundedCharge, widen_period_by_margin};
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::record::Record;

use super::affected::{Admission, Reason};
use super::{refunded_doubles, undelivered};
use crate::act::session::OperatorSession;

/// Adds the unpaid checkouts of the incident, and the purchases that have been refunded or acknowledged.
pub(super) async fn add(
    session: &OperatorSession,
    snapshot: &Snapshot,
    admission: &mut Admission<'_>,
    report: &mut IncidentReport,
) -> Result<(), StoreError> {
    let refunded = Box::pin(undelivered::add_events(session, snapshot, report)).await;
    let mut wanted = Vec::new();
    if report.ticket.is_none() {
        wanted.extend(refunded.into_iter().map(|id| (id, Reason::Ended)));
        let acknowledged = snapshot
            .live
            .iter()
            .flat_map(|summary| &summary.acknowledged_findings);
        let own = acknowledged.filter(|finding| report.range.includes(finding.at));
        wanted.extend(own.map(|finding| (finding.operation(), Reason::Acknowledged)));
    }
    let doubles = Box::pin(find_refunded_doubles(session, snapshot, report)).await;
    wanted.extend(doubles.into_iter().map(|id| (id, Reason::RefundedDouble)));

    let mut usual: Vec<Record> = Vec::new();
    if let Some(incident) = report.incident_period().map(widen_period_by_margin) {
        usual = session.store.unfinished_payments().await?;
        usual.retain(|record| {
            admission.risk_of(record) == Risk::SetAside && !session.is_offline_payment(record)
        });
        let unpaid = usual.extract_if(.., |record| incident.includes(record.created_at));
        wanted.extend(unpaid.map(|record| (record.id, Reason::Affected)));
    }
    admission.add(wanted, report).await?;
    report.leave_idle_checkouts(usual.iter().min_by_key(|record| record.created_at));
    if let count @ 1.. = admission.not_final.len() {
        report.limits.push(format!(
            "Payments that live reconciliation found not at risk, and that have no final result at the provider yet, are not included ({count})."
        ));
    }
    Ok(())
}

/// Returns a payment for each double charge of the report's period that may have been refunded.
async fn find_refunded_doubles(
    session: &OperatorSession,
    snapshot: &Snapshot,
    report: &mut IncidentReport,
) -> BTreeSet<RecordId> {
    if session.providers.is_empty() {
        return BTreeSet::new();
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
            let is_same_order = finding.order.is_some() && payment.record.order == finding.order;
            (is_same_order || payment.record.id == id) && report.has_refunded_double(payment)
        });
        if period.includes(finding.at) && !is_listed {
            ids.insert(id.clone());
            report.refunded.push(RefundedCharge {
                id: id.clone(),
                charge: finding.charge.clone(),
                money: finding.money.clone(),
            });
        }
    }
    ids
}
