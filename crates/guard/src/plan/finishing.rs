//! The lines of a plan that say how an operation ends: what the installed function writes, or that a decision is stored.

use crate::plan_line::PlanLine;
use payments::ids::{ProviderRef, ResumeId, Version};
use payments::payment::PaymentStatus;
use payments::record::Record;
use payments::terms::{Finisher, OperationTerms, OrderEffect, PaymentWrite, RecordWrite, Writes};

/// Returns the lines that finish an operation with a charge. `charge` is the line that says what
/// the provider reported, and `newest` is the operation's newest decision so far.
pub(crate) fn finished(
    record: &Record,
    terms: &OperationTerms,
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
    let Finisher::Function(writes) = finisher else {
        let may_refund = terms.application.is_some() && status == PaymentStatus::Succeeded;
        let mut lines = vec![charge, PlanLine::Decided { status, newest }];
        lines.extend(may_refund.then_some(PlanLine::ApplicationMayRefund));
        return lines;
    };
    let effect = if status == PaymentStatus::Succeeded {
        OrderEffect::of_paid(terms, writes)
    } else {
        OrderEffect::of_failed(terms, writes)
    };
    let provider_ref = provider_ref.clone();
    let payment = match writes.payment {
        PaymentWrite::None | PaymentWrite::Never => None,
        PaymentWrite::Kept => Some(PlanLine::PaymentStays { status }),
        PaymentWrite::Update => Some(PlanLine::PaymentEnds {
            status,
            provider_ref,
        }),
        PaymentWrite::Insert | PaymentWrite::InsertWithOrder => Some(PlanLine::PaymentInserted {
            status,
            provider_ref,
            order: record.order.clone(),
        }),
    };
    [
        lease_taken(record, writes),
        Some(charge),
        payment,
        order_line(record, effect),
        record_done(writes),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Returns the lines that finish an operation that was never charged. No payment row is inserted
/// for it.
pub(crate) fn finished_uncharged(
    record: &Record,
    terms: &OperationTerms,
    newest: Option<ResumeId>,
) -> Vec<PlanLine> {
    let Finisher::Function(writes) = terms.fail else {
        return vec![PlanLine::Decided {
            status: PaymentStatus::Failed,
            newest,
        }];
    };
    let payment = (writes.payment == PaymentWrite::Update).then_some(PlanLine::EndsUncharged);
    let order = order_line(record, OrderEffect::of_failed(terms, writes));
    [
        lease_taken(record, writes),
        payment,
        order,
        record_done(writes),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Returns the version at which these lines write the order.
pub(crate) fn written_order(lines: &[PlanLine]) -> Option<&Version> {
    lines.iter().find_map(|line| {
        let PlanLine::Order { effect, .. } = line else {
            return None;
        };
        effect.version()
    })
}

fn order_line(record: &Record, effect: Option<OrderEffect>) -> Option<PlanLine> {
    let (order, effect) = record.order.clone().zip(effect)?;
    Some(PlanLine::Order { order, effect })
}

fn lease_taken(record: &Record, writes: Writes) -> Option<PlanLine> {
    record
        .attempt
        .filter(|_| writes.raises_attempt)
        .map(|from| PlanLine::LeaseTaken { from })
}

fn record_done(writes: Writes) -> Option<PlanLine> {
    match writes.record {
        RecordWrite::None => None,
        RecordWrite::Done { code } => Some(PlanLine::RecordDone { code }),
    }
}
