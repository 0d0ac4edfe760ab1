//! The lines of a plan that say how an operation ends: what the installed function writes, or that a decision is stored.

use crate::plan_line::PlanLine;
use payments::ids::{ProviderRef, ResumeId, Version};
use payments::payment::PaymentStatus;
use payments::record::{Record, ResumeEffectOnOrder, RowFacts};
use payments::terms::{
    IdempotencyRecordWriteOnResume, MappingTerms, PaymentRowWriteOnResume, RowWritesOnResume,
};

/// An operation that a plan ends.
pub(crate) struct Finishing<'a> {
    pub record: &'a Record,
    pub mapping: &'a MappingTerms,
    pub rows: &'a RowFacts,
    /// The operation's latest decision or retry request so far. A new decision is recognised by its higher number.
    pub newest_request: Option<ResumeId>,
}

impl Finishing<'_> {
    /// Returns the lines that mark the payment as paid or failed. `report` says what the provider showed of the charge.
    pub fn lines_with_charge(
        &self,
        report: PlanLine,
        status: PaymentStatus,
        charge: &ProviderRef,
    ) -> Vec<PlanLine> {
        let marks_paid = status == PaymentStatus::Succeeded;
        let Some(writes) = self.mapping.executor(&status).row_writes() else {
            let mut lines = vec![report, self.decision(status)];
            if marks_paid && self.mapping.application.is_some() {
                lines.push(PlanLine::ApplicationMayRefund);
            }
            return lines;
        };
        let effect = if marks_paid {
            ResumeEffectOnOrder::for_marking_paid(self.mapping, self.rows, writes)
        } else {
            ResumeEffectOnOrder::for_marking_failed(self.rows, writes)
        };
        let mut lines = Vec::from_iter(self.lease_line(writes));
        lines.push(report);
        lines.extend(self.payment_line(writes, status, charge.clone()));
        lines.extend(self.order_line(effect));
        lines.extend(record_line(writes));
        lines
    }

    /// Returns the lines that end an operation that was never charged. No payment row is inserted for it.
    pub fn lines_without_charge(&self) -> Vec<PlanLine> {
        let Some(writes) = self.mapping.fail.row_writes() else {
            return vec![self.decision(PaymentStatus::Failed)];
        };
        let mut lines = Vec::from_iter(self.lease_line(writes));
        if writes.payment == PaymentRowWriteOnResume::Update {
            // A stated `none` leaves the row the id of its unpaid checkout.
            lines.push(match self.record.provider_ref.clone() {
                Some(provider_ref) => PlanLine::PaymentEnds {
                    status: PaymentStatus::Failed,
                    provider_ref,
                },
                None => PlanLine::EndsUncharged,
            });
        }
        lines.extend(self.order_line(ResumeEffectOnOrder::for_marking_failed(self.rows, writes)));
        lines.extend(record_line(writes));
        lines
    }

    fn decision(&self, status: PaymentStatus) -> PlanLine {
        let newest = self.newest_request;
        PlanLine::Decided { status, newest }
    }

    fn lease_line(&self, writes: RowWritesOnResume) -> Option<PlanLine> {
        let from = self.record.attempt?;
        writes
            .raises_attempt
            .then_some(PlanLine::LeaseTaken { from })
    }

    fn payment_line(
        &self,
        writes: RowWritesOnResume,
        status: PaymentStatus,
        provider_ref: ProviderRef,
    ) -> Option<PlanLine> {
        match writes.payment {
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
                    order: self.record.order.clone(),
                })
            }
        }
    }

    fn order_line(&self, effect: Option<ResumeEffectOnOrder>) -> Option<PlanLine> {
        Some(PlanLine::Order {
            order: self.record.order.clone()?,
            effect: effect?,
        })
    }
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

fn record_line(writes: RowWritesOnResume) -> Option<PlanLine> {
    match writes.record {
        IdempotencyRecordWriteOnResume::None => None,
        IdempotencyRecordWriteOnResume::Done { code } => Some(PlanLine::RecordDone { code }),
    }
}
