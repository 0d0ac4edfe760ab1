//! Refuses a step that the provider's evidence allows, but that would not serve the customer.
//!
//! The installed function makes the same checks under its locks, and undoes a change that fails
//! them. They are made here too, so that no plan promises such a change.

use super::super::evidence::Observed;
use super::super::payment::PaymentStatus;
use super::super::terms::{
    ColumnWrite, Finisher, OrderStanding, Orders, PaymentWrite, RecordWrite, Writes,
};
use super::{Case, Decision, ESCALATE, Refused, Step, TRIAGE};

impl Case<'_> {
    /// Turns a step into a refusal if our own rows speak against it. The row of the table stays.
    pub(super) fn unless_unserved(&self, decision: Decision) -> Decision {
        let terms = &self.detail.terms;
        let refusal = match &decision.step {
            Step::Adopt { charge } => self
                .ended_otherwise(&PaymentStatus::Succeeded)
                .or_else(|| self.order_cannot_be_paid(charge))
                .or_else(|| self.incomplete_writes(terms.adopt, "adopt"))
                .or_else(|| self.useless_step(charge)),
            Step::FinishAsFailed { .. }
            | Step::FinishAsReversed { .. }
            | Step::FinishAsNotCharged => self
                .ended_otherwise(&PaymentStatus::Failed)
                .or_else(|| self.incomplete_writes(terms.fail, "fail")),
            Step::LetRetry => self.ended_otherwise(&PaymentStatus::Pending),
            Step::Refuse(_) | Step::NothingToDo | Step::LookUpFirst { .. } | Step::Wait { .. } => {
                None
            }
        };
        let row = decision.row;
        refusal.map_or(decision, |refusal| {
            Decision::new(row, Step::Refuse(refusal))
        })
    }

    /// A final payment is never changed. Its record can be finished only with the same result.
    fn ended_otherwise(&self, wanted: &PaymentStatus) -> Option<Refused> {
        let record = &self.detail.record;
        let (payment, status) = record
            .payment
            .as_ref()
            .zip(record.payment_status.as_ref())?;
        (status.is_final() && status != wanted).then(|| {
            let why = format!(
                "Payment {payment} is already {status}, and the provider does not confirm that."
            );
            Refused::new(why, TRIAGE)
        })
    }

    fn order_cannot_be_paid(&self, charge: &Observed) -> Option<Refused> {
        let terms = &self.detail.terms;
        let (id, order) = self
            .detail
            .record
            .order
            .as_ref()
            .zip(terms.rows.order.as_ref())?;
        let write = match terms.adopt {
            Finisher::Function(writes) if order.must_be_paid || order.version.is_some() => {
                Some(writes.order)
            }
            Finisher::Function(_) | Finisher::Service => None,
        };
        let charged = format!("{} charged {}", charge.provider_ref, charge.money());
        let status = order.label();
        match (order.standing, write) {
            (OrderStanding::Cancelled, None) if terms.orders != Orders::PaidOnce => None,
            (OrderStanding::Cancelled, _) | (OrderStanding::Expired, Some(_)) => {
                Some(Refused::new(
                    format!("{charged}, but order {id} is {status}."),
                    "Escalate the record: someone has to restore the order or refund the charge.",
                ))
            }
            (OrderStanding::Missing, Some(_)) => Some(Refused::new(
                format!(
                    "{charged}, but order {id} has no row, or the mapping's `only` leaves it out."
                ),
                ESCALATE,
            )),
            (OrderStanding::Unclear, Some(_)) => Some(Refused::new(
                format!(
                    "{charged}, but order {id} is {status}, which both paid and unpaid orders are."
                ),
                "If that status means paid or cancelled, list it under `paid` or `cancelled` in the \
                 mapping of the orders. Otherwise escalate the record.",
            )),
            (OrderStanding::Unpaid | OrderStanding::Advanced, Some(ColumnWrite::None))
                if order.must_be_paid =>
            {
                Some(Refused::new(
                    format!("{charged}, but [finish.adopt] would leave order {id} unpaid."),
                    "Add orders = { … } with the paid status to it, and run unstuck install --apply.",
                ))
            }
            _ => None,
        }
    }

    fn incomplete_writes(&self, finisher: Finisher, step: &str) -> Option<Refused> {
        let Finisher::Function(Writes {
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
            .filter(|_| payment == PaymentWrite::Never)
        {
            return Some(Refused::new(
                format!("[finish.{step}] would leave payment {id} unfinished."),
                "Add payments = { … } with its new status, and run unstuck install --apply.",
            ));
        }
        // A column that is also the lease ends with an operator's hold.
        let ends = self.detail.terms.rows.expires_at?;
        let expires = ends <= self.now || Some(ends) == own.lease.until;
        (expires && record != RecordWrite::None && expiry == ColumnWrite::None).then(|| {
            Refused::new(
                format!(
                    "[finish.{step}] would leave the record expired, so the client's retry would run \
                     again and could charge twice."
                ),
                "Renew the column of expires_at there, as in { sql = \"{now} + interval '24 hours'\" }, \
                 and run unstuck install --apply.",
            )
        })
    }

    /// Refuses an application's step that has already had no effect.
    fn useless_step(&self, charge: &Observed) -> Option<Refused> {
        let terms = &self.detail.terms;
        terms.application.as_ref()?;
        terms.rows.fruitless_decision.map(|decision| {
            Refused::new(
                format!(
                    "Decision {decision} gave your application its step for {}, and the payment is still \
                     not recorded. The step is not offered again, because an application that cannot \
                     complete an order may refund it.",
                    charge.provider_ref
                ),
                "Escalate the record, and find out from the application's log why the step had no effect.",
            )
        })
    }
}
