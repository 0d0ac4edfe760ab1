//! The lines of a plan that say how an operation ends: what the installed function writes, or that a decision is stored.

use crate::plan_line::PlanLine;
use payments::ids::{ProviderRef, ResumeId, Version};
use payments::payment::PaymentStatus;
use payments::record::{Record, ResumeEffectOnOrder};
use payments::terms::{
    IdempotencyRecordWriteOnResume, PaymentMappingDetails, PaymentRowWriteOnResume, ResumeExecutor,
    RowWritesOnResume,
};

/// Returns the plan lines for marking a payment as paid or failed with an existing charge. `charge` is the line with
/// the provider's report of that charge, and `newest` is the id of the payment's latest resume request so far.
pub(crate) fn plan_lines_to_record_charge(
    record: &Record,
    terms: &PaymentMappingDetails,
    charge: PlanLine,
    status: PaymentStatus,
    provider_ref: &ProviderRef,
    newest: Option<ResumeId>,
) -> Vec<PlanLine> {
    let finisher = if status == PaymentStatus::Succeeded {
        terms.adopt
    } else {
        terms.fail
    };
    let ResumeExecutor::Function(writes) = finisher else {
        let may_refund = terms.application.is_some() && status == PaymentStatus::Succeeded;
        let mut lines = vec![charge, PlanLine::Decided { status, newest }];
        lines.extend(may_refund.then_some(PlanLine::ApplicationMayRefund));
        return lines;
    };
    let effect = if status == PaymentStatus::Succeeded {
        ResumeEffectOnOrder::for_marking_paid(terms, writes)
    } else {
        ResumeEffectOnOrder::when_payment_is_marked_failed(terms, writes)
    };
    let provider_ref = provider_ref.clone();
    let payment = match writes.payment {
        PaymentRowWriteOnResume::None | PaymentRowWriteOnResume::Never => None,
        PaymentRowWriteOnResume::Kept => Some(PlanLine::PaymentStays { status }),
        PaymentRowWriteOnResume::Update => Some(PlanLine::PaymentEnds {
            status,
            provider_ref,
        }),
        PaymentRowWriteOnResume::Insert | PaymentRowWriteOnResume::InsertWithOrder => {
            Some(PlanLine::PaymentInserted {
                status,
                provider_ref,
                order: record.order.clone(),
            })
        }
    };
    [
        lease_taken_plan_line(record, writes),
        Some(charge),
        payment,
        plan_line_for_effect_on_order(record, effect),
        plan_line_for_completing_record(writes),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Returns the plan lines that end a payment operation that was never charged. No payment row is inserted for it.
pub(crate) fn plan_lines_for_uncharged_payment(
    record: &Record,
    terms: &PaymentMappingDetails,
    newest: Option<ResumeId>,
) -> Vec<PlanLine> {
    let ResumeExecutor::Function(writes) = terms.fail else {
        return vec![PlanLine::Decided {
            status: PaymentStatus::Failed,
            newest,
        }];
    };
    let payment =
        (writes.payment == PaymentRowWriteOnResume::Update).then_some(PlanLine::EndsUncharged);
    let order = plan_line_for_effect_on_order(
        record,
        ResumeEffectOnOrder::when_payment_is_marked_failed(terms, writes),
    );
    [
        lease_taken_plan_line(record, writes),
        payment,
        order,
        plan_line_for_completing_record(writes),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Returns the row version that the order must have for these plan lines to write it, or to charge for it.
pub(crate) fn expected_order_version(lines: &[PlanLine]) -> Option<&Version> {
    if let [PlanLine::RetryByCommand { purchase, .. }, ..] = lines {
        return purchase.as_ref();
    }
    lines.iter().find_map(|line| {
        let PlanLine::Order { effect, .. } = line else {
            return None;
        };
        effect.order_version_to_write()
    })
}

fn plan_line_for_effect_on_order(
    record: &Record,
    effect: Option<ResumeEffectOnOrder>,
) -> Option<PlanLine> {
    let (order, effect) = record.order.clone().zip(effect)?;
    Some(PlanLine::Order { order, effect })
}

fn lease_taken_plan_line(record: &Record, writes: RowWritesOnResume) -> Option<PlanLine> {
    record
        .attempt
        .filter(|_| writes.raises_attempt)
        .map(|from| PlanLine::LeaseTaken { from })
}

fn plan_line_for_completing_record(writes: RowWritesOnResume) -> Option<PlanLine> {
    match writes.record {
        IdempotencyRecordWriteOnResume::None => None,
        IdempotencyRecordWriteOnResume::Done { code } => Some(PlanLine::RecordDone { code }),
    }
}
