//! The lines of a plan that say how an operation ends: what the installed function writes, or that a decision is stored.

use crate::plan_line::PlanLine;
use payments::ids::{ProviderRef, ResumeId};
use payments::payment::PaymentStatus;
use payments::record::Record;
use payments::terms::{Finisher, OperationTerms, PaymentWrite, RecordWrite, Writes};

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
        return vec![charge, PlanLine::Decided { status, newest }];
    };
    let provider_ref = provider_ref.clone();
    let payment = match writes.payment {
        PaymentWrite::None => None,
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
    [lease_taken(record, writes), payment, record_done(writes)]
        .into_iter()
        .flatten()
        .collect()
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
