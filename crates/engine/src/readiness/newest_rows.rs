//! Rehearses the writes of `[finish]` on the service's newest payments. No provider is asked.

use std::sync::Arc;

use crate::act::session::OperatorSession;
use crate::rehearse::Rehearsal;
use crate::service_store::ServiceStore;
use monitor::readiness::comparison::{Difference, DifferenceKind, Findings};
use monitor::store_error::StoreError;
use payments::policy::OperatorContext;
use rehearsal::history::{PaymentHistorySample, RehearsedRecoveryStep};
use rehearsal::look_up::RehearsedLookUpResult;
use rehearsal::report::RehearsalDifference;
use rehearsal::writes::RecoveryStepRehearsal;
use store::inspect::readiness::InstalledWrites;

/// The number of payments of each outcome that are compared. Older ones show the service as it was.
const NEWEST_PAYMENTS: usize = 10;

/// A column differs only if it does so for half of the payments, and for this many. Fewer may have been edited by hand.
const MIN_DIFFERING_PAYMENTS: usize = 3;

/// With fewer unfinished payments, the rehearsal does not see every change, so what it misses is doubtful, not refuted.
const MIN_UNFINISHED_PAYMENTS: usize = 2;

/// Returns where a resume would write other rows than the service does, or would be rejected by a constraint.
///
/// If some unfinished payments are old, a difference counts only if a second rehearsal without them confirms it. The
/// other differences are dropped, or moved to `doubtful` if fewer than [`MIN_UNFINISHED_PAYMENTS`] are recent.
pub(super) async fn compare(
    store: &Arc<ServiceStore>,
    context: &OperatorContext,
    writes: &InstalledWrites,
) -> Result<Findings, StoreError> {
    // Without lookups no crash is simulated, so the store stays usable.
    let session = OperatorSession::connect(Arc::clone(store), Vec::new(), context.clone()).await?;
    let mut rehearsal = Rehearsal::begin(&session).await?;
    keep_newest(&mut rehearsal.history);
    let operations = rehearsal.history.operations.iter();
    let stored_ids: Vec<_> = operations
        .map(|operation| operation.detail.record.provider_ref.clone())
        .collect();
    store
        .link_payments_by_charge_id(&mut rehearsal.history, &stored_ids)
        .await?;
    rehearsal.results =
        vec![
            RehearsedLookUpResult::look_up_failed("the provider was not asked".to_owned());
            stored_ids.len()
        ];
    let mut findings = find_differences(&mut rehearsal, &session, writes).await?;
    if !findings.differences.is_empty()
        && let Some(mut recent) = without_old_unfinished_rows(&rehearsal)
    {
        let confirmed = find_differences(&mut recent, &session, writes)
            .await?
            .differences;
        if recent.history.unfinished.len() < MIN_UNFINISHED_PAYMENTS {
            findings.doubtful = &findings.differences - &confirmed;
        }
        findings
            .differences
            .retain(|difference| confirmed.contains(difference));
    }
    let history = &rehearsal.history;
    for step in RehearsedRecoveryStep::ALL {
        let inputs = RecoveryStepRehearsal::new(history, step, &rehearsal.results)
            .resume_sql_function_inputs();
        for constraint in store.rejecting_constraints(writes, step, &inputs).await? {
            findings.differences.insert(Difference {
                step: step.as_str().to_owned(),
                table: constraint.table.clone(),
                kind: DifferenceKind::Constraint(constraint.name.clone()),
            });
        }
    }
    Ok(findings)
}

async fn find_differences(
    rehearsal: &mut Rehearsal,
    session: &OperatorSession,
    writes: &InstalledWrites,
) -> Result<Findings, StoreError> {
    Box::pin(rehearsal.find_footprint(session, |_, _| {})).await?;
    let report = Box::pin(rehearsal.build_report(session)).await?;
    Ok(Findings {
        differences: report
            .differences
            .iter()
            .filter_map(|found| {
                usual_difference(found, &report.left_out, &rehearsal.history, writes)
            })
            .collect(),
        not_compared: report.not_compared,
        ..Findings::default()
    })
}

/// Unfinished rows show what the checkout writes. Those from before a deploy would make whatever it has added to the
/// checkout look like a part of the finish. Returns `None` if none is that old.
///
/// A row is old if it precedes the first [`MIN_DIFFERING_PAYMENTS`] compared payments, which `keep_newest` has ordered
/// by outcome and then newest first.
fn without_old_unfinished_rows(rehearsal: &Rehearsal) -> Option<Rehearsal> {
    let newest = rehearsal
        .history
        .operations
        .iter()
        .take(MIN_DIFFERING_PAYMENTS);
    let since = newest
        .map(|operation| operation.detail.record.created_at)
        .min()?;
    if rehearsal
        .history
        .unfinished
        .iter()
        .all(|operation| operation.created_at >= since)
    {
        return None;
    }
    let mut recent = rehearsal.clone();
    recent
        .history
        .unfinished
        .retain(|operation| operation.created_at >= since);
    for table in recent.history.tables.values_mut() {
        table.unfinished.retain(|row| row.created_at >= since);
    }
    Some(recent)
}

fn keep_newest(history: &mut PaymentHistorySample) {
    let mut sampled = std::mem::take(&mut history.operations);
    sampled.sort_by_key(|operation| std::cmp::Reverse(operation.detail.record.created_at));
    for step in RehearsedRecoveryStep::ALL {
        let own = sampled
            .iter()
            .filter(|operation| operation.outcome == step.resulting_payment_outcome());
        history
            .operations
            .extend(own.take(NEWEST_PAYMENTS).cloned());
    }
}

fn usual_difference(
    found: &RehearsalDifference,
    left_out: &[String],
    history: &PaymentHistorySample,
    writes: &InstalledWrites,
) -> Option<Difference> {
    let step = found.step?;
    let compared = history
        .operations_with_outcome(step.resulting_payment_outcome())
        .count();
    // The rehearsal names the column `*` if it objects to a whole row or to the step's result.
    let kind = match found.column.as_deref()? {
        "*" if left_out.contains(&found.table) => DifferenceKind::Row,
        "*" => DifferenceKind::Outcome,
        _ if found.payments < MIN_DIFFERING_PAYMENTS.max(compared.div_ceil(2)) => return None,
        column if writes.is_left_to_triggers(&found.table, column) => return None,
        column => DifferenceKind::Column(column.to_owned()),
    };
    Some(Difference {
        step: step.as_str().to_owned(),
        table: found.table.clone(),
        kind,
    })
}
