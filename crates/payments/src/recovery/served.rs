//! Refuses a step that the provider's evidence allows, but that would not serve the customer.
//!
//! The installed function makes the same checks under its locks, and undoes a change that fails
//! them. They are made here too, so that no plan promises such a change.
//!
//! Two refusals guard against rows that are only half written. A payment without an order is not marked as paid if four
//! in five of the recent paid payments have one. Nor is a payment without a record, if an open
//! record without a payment began in the minute before it, because that record may be its own and has to end with it.

use super::facts::Facts;
use super::{RecoveryStep, compare_by_hand, escalate};
use crate::evidence::{ChargeMatchBasis, Evidence, ObservedCharge};
use crate::payment::PaymentStatus;
use crate::record::{OrderStatusCategory, RecordDetail};
use crate::refusal::StepRefusal;
use crate::terms::{
    ColumnWriteOnResume, IdempotencyRecordWriteOnResume, OrderPaymentModel,
    PaymentRowWriteOnResume, ResumeExecutor, SecondDelivery,
};

impl Facts<'_> {
    pub(super) fn conflict_with_rows(&self, step: &RecoveryStep) -> Option<StepRefusal> {
        let mapping = &self.detail.mapping;
        if !step.ends_payment() && *step != RecoveryStep::LetRetry {
            return None;
        }
        if !mapping.paid_state.is_known() {
            return Some(StepRefusal::new(
                "The mapping does not say which payments are paid, so this one may be paid already.",
                "Set `succeeded` on the payments, or run unstuck init.",
            ));
        }
        if *step == RecoveryStep::LetRetry {
            return self.other_final_status(&PaymentStatus::Pending);
        }
        let is_correction = matches!(step, RecoveryStep::Correct { .. });
        if step.marks_paid() {
            // Changing a final status is what a correction is for.
            if !is_correction
                && let Some(refusal) = self.other_final_status(&PaymentStatus::Succeeded)
            {
                return Some(refusal);
            }
            if let Some(refusal) = self.untied_charge(step.charge()?) {
                return Some(refusal);
            }
            if let Some(refusal) = self.unpayable_order(step.charge()?) {
                return Some(refusal);
            }
            // A service that finishes the payment itself also finds its own record.
            if !is_correction
                && mapping.adopt.row_writes().is_some()
                && let Some(refusal) = self.record_left_open()
            {
                return Some(refusal);
            }
            return self.incomplete_writes(&PaymentStatus::Succeeded, "adopt");
        }
        if let Some(refusal) = self.other_final_status(&PaymentStatus::Failed) {
            return Some(refusal);
        }
        if *step == RecoveryStep::FinishAsNotCharged
            && let Some(refusal) = self.payment_that_may_be_charged()
        {
            return Some(refusal);
        }
        self.incomplete_writes(&PaymentStatus::Failed, "fail")
    }

    /// A final payment is never changed, and its record can be finished only with the same result.
    fn other_final_status(&self, wanted: &PaymentStatus) -> Option<StepRefusal> {
        let record = &self.detail.record;
        let (payment, status) = (record.payment.as_ref()?, record.payment_status.as_ref()?);
        if !status.is_final() || status == wanted {
            return None;
        }
        Some(compare_by_hand(format!(
            "Payment {payment} is already {status}, and the provider does not confirm that."
        )))
    }

    fn record_left_open(&self) -> Option<StepRefusal> {
        let key = self.detail.rows.possible_record.as_ref()?;
        Some(StepRefusal::new(
            format!(
                "The open record {key} began with this payment and may be its own. A resume would leave it open, so the \
                 client's retry could charge again."
            ),
            "Resume that record, which finishes both. If its charge is not found, state it for the record.",
        ))
    }

    /// A charge that only names the payment does not show that the record is that payment's.
    fn untied_charge(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let is_tied = charge.details.found_by == ChargeMatchBasis::Statement
            || (charge.provider_key.is_some() && charge.provider_key == self.detail.provider_key);
        (self.detail.rows.is_payment_only_tied && !is_tied).then(|| {
            StepRefusal::new(
                format!(
                    "Nothing shows that {} was made with this record's key.",
                    charge.provider_ref
                ),
                "Look it up again, or state that charge for the record.",
            )
        })
    }

    /// A record that fails lets its client pay again. Where only a person says that it has no charge, none of the payments that may be its own may hold money.
    fn payment_that_may_be_charged(&self) -> Option<StepRefusal> {
        Evidence::newest(self.lookups.iter())?.statement()?;
        let payment = self.detail.rows.possible_payment.as_ref()?;
        Some(StepRefusal::new(
            format!(
                "Payment {payment} has no record and has not failed, so it may be this record's, with a charge."
            ),
            "If it is open, finish it first. If it is this record's and was charged, state that charge for the record.",
        ))
    }

    fn unpayable_order(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let RecordDetail {
            record,
            mapping,
            rows,
            ..
        } = self.detail;
        if rows.lacks_order && mapping.adopt.row_writes().is_some() {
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
        let (id, order) = (record.order.as_ref()?, rows.order.as_ref()?);
        let (status, standing) = (order.status_label(), order.standing);
        let charged = format!("{} charged {}", charge.provider_ref, charge.money());
        // It is `None` if the service finishes the payment, or if the order's status does not follow its payment.
        let follows_payment = order.must_be_paid || order.version.is_some();
        let write =
            (mapping.adopt.row_writes().filter(|_| follows_payment)).map(|writes| writes.order);
        let is_given_up = if write.is_some() {
            matches!(
                standing,
                OrderStatusCategory::Cancelled | OrderStatusCategory::Expired
            )
        } else {
            standing == OrderStatusCategory::Cancelled
                && mapping.orders == OrderPaymentModel::PaidOnce
        };
        if is_given_up {
            return Some(StepRefusal::new(
                format!("{charged}, but order {id} is {status}."),
                "Escalate the record: someone has to restore the order or refund the charge.",
            ));
        }
        let write = write?;
        if standing == OrderStatusCategory::Missing {
            return Some(escalate(format!(
                "{charged}, but order {id} has no row, or the mapping's `only` leaves it out."
            )));
        }
        if standing == OrderStatusCategory::Unclear {
            return Some(StepRefusal::new(
                format!(
                    "{charged}, but order {id} is {status}, which both paid and unpaid orders are."
                ),
                "If that status means paid or cancelled, list it under `paid` or `cancelled` in the \
                 mapping of the orders. Otherwise escalate the record.",
            ));
        }
        if order.must_be_paid && !standing.is_paid() && write == ColumnWriteOnResume::None {
            return Some(StepRefusal::new(
                format!("{charged}, but [finish.adopt] would leave order {id} unpaid."),
                "Add orders = { … } with the paid status to it, and run unstuck install --apply.",
            ));
        }
        None
    }

    /// `section` names the part of `[finish]` for this outcome.
    fn incomplete_writes(&self, outcome: &PaymentStatus, section: &str) -> Option<StepRefusal> {
        let (record, mapping) = (&self.detail.record, &self.detail.mapping);
        let executor = mapping.executor(outcome);
        if record.payment_status.as_ref() == Some(outcome)
            && let Some(refusal) = self.second_booking(executor, section)
        {
            return Some(refusal);
        }
        let writes = executor.row_writes()?;
        if let Some(id) = &record.payment
            && writes.payment == PaymentRowWriteOnResume::Never
        {
            return Some(StepRefusal::new(
                format!("[finish.{section}] would leave payment {id} unfinished."),
                "Add payments = { … } with its new status, and run unstuck install --apply.",
            ));
        }
        let expires_at = self.detail.rows.expires_at?;
        // A column that is also the lease ends with an operator's hold.
        let is_expiring = expires_at <= self.now || Some(expires_at) == record.lease.until;
        let is_finished = writes.record != IdempotencyRecordWriteOnResume::None;
        if is_expiring && is_finished && writes.expiry == ColumnWriteOnResume::None {
            return Some(StepRefusal::new(
                format!(
                    "[finish.{section}] would leave the record expired, so the client's retry would run \
                     again and could charge twice."
                ),
                "Renew the column of expires_at there, as in { sql = \"{now} + interval '24 hours'\" }, \
                 and run unstuck install --apply.",
            ));
        }
        None
    }

    /// SQL or a command would book a payment again that has its outcome already, so only rows can finish the rest.
    fn second_booking(&self, executor: &ResumeExecutor, section: &str) -> Option<StepRefusal> {
        let RecordDetail {
            record,
            mapping,
            rows,
            ..
        } = self.detail;
        let is_left_open = match executor {
            ResumeExecutor::Service => false,
            ResumeExecutor::Command(_) => mapping
                .application
                .as_ref()
                .is_none_or(|own| own.second_delivery == SecondDelivery::MayRepeatWork),
            ResumeExecutor::Function(writes) => {
                rows.is_record_open && writes.record == IdempotencyRecordWriteOnResume::None
            }
        };
        if !is_left_open {
            return None;
        }
        let (what, line) = if rows.is_record_open {
            (
                "record",
                "idempotency_keys = { … } with the finished status and response",
            )
        } else {
            ("order", "orders = { … } with the paid status")
        };
        Some(StepRefusal::new(
            format!(
                "Payment {} is already {}, and only its {what} is open. Your own SQL or command would book it a second time.",
                record.payment.as_ref()?,
                record.payment_status.as_ref()?
            ),
            format!("Add {line} to [finish.{section}], and run unstuck install --apply."),
        ))
    }
}
