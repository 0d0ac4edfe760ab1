//! Refuses a step that the provider's evidence allows, but that would not serve the customer.
//!
//! The installed function makes the same checks under its locks, and undoes a change that fails
//! them. They are made here too, so that no plan promises such a change.

use super::{
    Decision, ESCALATION_ADVICE, MANUAL_RECONCILIATION_ADVICE, RecoveryInputs, RecoveryStep,
};
use crate::evidence::ObservedCharge;
use crate::payment::PaymentStatus;
use crate::record::OrderStatusCategory;
use crate::refusal::StepRefusal;
use crate::terms::{
    ColumnWriteOnResume, IdempotencyRecordWriteOnResume, OrderPaymentModel,
    PaymentRowWriteOnResume, ResumeExecutor, RowWritesOnResume,
};

impl RecoveryInputs<'_> {
    /// Replaces the decided recovery step with a refusal if the state of our own database rows rules the step out. The
    /// result still cites the same row of the recovery decision table.
    pub(super) fn refuse_if_database_rows_conflict(&self, decision: Decision) -> Decision {
        let terms = &self.detail.terms;
        let refusal = match &decision.step {
            RecoveryStep::Refuse(_)
            | RecoveryStep::NothingToDo
            | RecoveryStep::LookUpFirst { .. }
            | RecoveryStep::Wait { .. } => None,
            _ if !terms.paid_state.is_known() => Some(StepRefusal::new(
                "The mapping does not say which payments are paid, so this one may be paid already.",
                "Set `succeeded` on the payments, or run unstuck init.",
            )),
            RecoveryStep::Adopt { charge } => self
                .refuse_if_final_status_differs(&PaymentStatus::Succeeded)
                .or_else(|| self.refuse_if_order_cannot_be_paid(charge))
                .or_else(|| {
                    self.refuse_if_record_may_stay_open()
                        .filter(|_| terms.adopt != ResumeExecutor::Service)
                })
                .or_else(|| self.refuse_if_resume_writes_incomplete(terms.adopt, "adopt")),
            RecoveryStep::FinishAsFailed { .. }
            | RecoveryStep::FinishAsReversed { .. }
            | RecoveryStep::FinishAsNotCharged => self
                .refuse_if_final_status_differs(&PaymentStatus::Failed)
                .or_else(|| self.refuse_if_record_may_stay_open())
                .or_else(|| self.refuse_if_resume_writes_incomplete(terms.fail, "fail")),
            RecoveryStep::LetRetry => self.refuse_if_final_status_differs(&PaymentStatus::Pending),
            RecoveryStep::Correct { correction, charge } if correction.marks_paid() => self
                .refuse_if_order_cannot_be_paid(charge)
                .or_else(|| self.refuse_if_resume_writes_incomplete(terms.adopt, "adopt")),
            RecoveryStep::Correct { .. } => self
                .refuse_if_final_status_differs(&PaymentStatus::Failed)
                .or_else(|| self.refuse_if_resume_writes_incomplete(terms.fail, "fail")),
        };
        let row = decision.row;
        refusal.map_or(decision, |refusal| {
            Decision::new(row, RecoveryStep::Refuse(refusal))
        })
    }

    /// Refuses the recovery step if the payment already has a final status other than `wanted`. A final payment is
    /// never changed, and its idempotency record can be finished only with the same result.
    fn refuse_if_final_status_differs(&self, wanted: &PaymentStatus) -> Option<StepRefusal> {
        let record = &self.detail.record;
        let (payment, status) = record
            .payment
            .as_ref()
            .zip(record.payment_status.as_ref())?;
        (status.is_final() && status != wanted).then(|| {
            let why = format!(
                "Payment {payment} is already {status}, and the provider does not confirm that."
            );
            StepRefusal::new(why, MANUAL_RECONCILIATION_ADVICE)
        })
    }

    fn refuse_if_record_may_stay_open(&self) -> Option<StepRefusal> {
        let key = self.detail.terms.rows.possible_record.as_ref()?;
        Some(StepRefusal::new(
            format!(
                "The open record {key} began with this payment and may be its own. A resume would leave it open, so the \
                 client's retry could charge again."
            ),
            "Map `record` by a value that exists before the charge, or let your application finish the payment.",
        ))
    }

    fn refuse_if_order_cannot_be_paid(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let terms = &self.detail.terms;
        if terms.rows.lacks_order && terms.adopt != ResumeExecutor::Service {
            return Some(StepRefusal::new(
                format!(
                    "{} charged {}, but the payment has no order, and paid payments have one. Once it is marked as paid, your \
                     application may no longer make the order.",
                    charge.provider_ref,
                    charge.money()
                ),
                "Let your application finish it: replace [finish.adopt] with `step` or `command`, and run unstuck install --apply.",
            ));
        }
        let (id, order) = self
            .detail
            .record
            .order
            .as_ref()
            .zip(terms.rows.order.as_ref())?;
        let write = match terms.adopt {
            ResumeExecutor::Function(writes) if order.must_be_paid || order.version.is_some() => {
                Some(writes.order)
            }
            ResumeExecutor::Function(_) | ResumeExecutor::Service => None,
        };
        let charged = format!("{} charged {}", charge.provider_ref, charge.money());
        let status = order.status_label();
        match (order.standing, write) {
            (OrderStatusCategory::Cancelled, None)
                if terms.orders != OrderPaymentModel::PaidOnce =>
            {
                None
            }
            (OrderStatusCategory::Cancelled, _) | (OrderStatusCategory::Expired, Some(_)) => {
                Some(StepRefusal::new(
                    format!("{charged}, but order {id} is {status}."),
                    "Escalate the record: someone has to restore the order or refund the charge.",
                ))
            }
            (OrderStatusCategory::Missing, Some(_)) => Some(StepRefusal::new(
                format!(
                    "{charged}, but order {id} has no row, or the mapping's `only` leaves it out."
                ),
                ESCALATION_ADVICE,
            )),
            (OrderStatusCategory::Unclear, Some(_)) => Some(StepRefusal::new(
                format!(
                    "{charged}, but order {id} is {status}, which both paid and unpaid orders are."
                ),
                "If that status means paid or cancelled, list it under `paid` or `cancelled` in the \
                 mapping of the orders. Otherwise escalate the record.",
            )),
            (
                OrderStatusCategory::Unpaid | OrderStatusCategory::Advanced,
                Some(ColumnWriteOnResume::None),
            ) if order.must_be_paid => Some(StepRefusal::new(
                format!("{charged}, but [finish.adopt] would leave order {id} unpaid."),
                "Add orders = { … } with the paid status to it, and run unstuck install --apply.",
            )),
            _ => None,
        }
    }

    fn refuse_if_resume_writes_incomplete(
        &self,
        finisher: ResumeExecutor,
        step: &str,
    ) -> Option<StepRefusal> {
        let ResumeExecutor::Function(RowWritesOnResume {
            payment,
            record,
            expiry,
            ..
        }) = finisher
        else {
            return None;
        };
        let own = &self.detail.record;
        if let Some(id) = own
            .payment
            .as_ref()
            .filter(|_| payment == PaymentRowWriteOnResume::Never)
        {
            return Some(StepRefusal::new(
                format!("[finish.{step}] would leave payment {id} unfinished."),
                "Add payments = { … } with its new status, and run unstuck install --apply.",
            ));
        }
        // A column that is also the lease ends with an operator's hold.
        let ends = self.detail.terms.rows.expires_at?;
        let expires = ends <= self.now || Some(ends) == own.lease.until;
        (expires && record != IdempotencyRecordWriteOnResume::None && expiry == ColumnWriteOnResume::None).then(|| {
            StepRefusal::new(
                format!(
                    "[finish.{step}] would leave the record expired, so the client's retry would run \
                     again and could charge twice."
                ),
                "Renew the column of expires_at there, as in { sql = \"{now} + interval '24 hours'\" }, \
                 and run unstuck install --apply.",
            )
        })
    }
}
