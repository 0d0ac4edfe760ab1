//! Decides when a step is a correction, and what rules one out.

use super::facts::Facts;
use super::found::{Found, FoundCharge};
use super::{Decision, RecoveryStep, Wait, escalate};
use crate::balance::DoubtKind;
use crate::evidence::{ChargeStatusClass, ObservedCharge, RepeatedPurchase};
use crate::finding::FindingKind;
use crate::payment::PaymentStatus;
use crate::record::{OrderStatusCategory, RecordDetail, RecordStatus};
use crate::refusal::StepRefusal;
use crate::resume::Correction;
use crate::terms::ResumeExecutor;

const RECOVERER_ADVICE: &str =
    "Escalate the record: a correction needs [finish], and is never given to a recoverer.";
const WITHHELD_ADVICE: &str = "To allow corrections, set corrections = true in [finish] and run unstuck install --apply. \
                               Otherwise escalate the record.";

impl<'a> Found<'a> {
    /// Returns the charge to name in a reversal, if every charge of this open payment was refunded in full or declined.
    pub(super) fn refunded_open_payment(&self) -> Option<&'a ObservedCharge> {
        let has_all_ended = self
            .own()
            .all(|own| own.is_refunded() || own.is(ChargeStatusClass::Failed));
        if !self.has_most_urgent(FindingKind::RefundedStillOpen) || !has_all_ended {
            return None;
        }
        let refunded: Vec<&ObservedCharge> = self
            .own()
            .filter(|own| own.is_refunded())
            .map(|own| own.charge)
            .collect();
        let id = self.facts.detail.record.provider_ref.as_ref();
        let stored = refunded
            .iter()
            .find(|charge| id.is_some_and(|id| charge.is_known_by_id(id)));
        stored.or(refunded.first()).copied()
    }

    pub(super) fn pending_refund(&self, refunded: &ObservedCharge) -> Option<Wait> {
        if !self.own().any(FoundCharge::has_pending_refund) {
            return None;
        }
        Some(self.wait_for_refund(format!(
            "The refund of {} is still pending.",
            refunded.provider_ref
        )))
    }

    /// Returns the correction that marking the payment as paid would be, or `None` if it is an ordinary step.
    pub(super) fn correction_to_mark_paid(&self) -> Option<Correction> {
        let record = &self.facts.detail.record;
        if record.payment_status == Some(PaymentStatus::Failed) {
            return Some(Correction::FailedRow);
        }
        if record.status == RecordStatus::Done {
            return Some(Correction::WaitingOrder);
        }
        let has_refunded_double = self.charges.iter().any(|found| {
            (found.is_own() || found.is_of_order())
                && found.is_refunded()
                && !self.pays_another_purchase(found)
        });
        has_refunded_double.then_some(Correction::RefundedDouble)
    }

    pub(super) fn obstacle_to_correction(
        &self,
        correction: Correction,
        charge: &ObservedCharge,
    ) -> Option<StepRefusal> {
        let obstacle = self.describe_obstacle(correction, charge)?;
        Some(escalate(format!(
            "{} {obstacle}",
            situation(correction, charge)
        )))
    }

    fn describe_obstacle(&self, correction: Correction, charge: &ObservedCharge) -> Option<String> {
        let detail = self.facts.detail;
        // A doubt about refunding does not matter here, because a correction refunds nothing.
        let mut doubts = self.purchase.balance.doubts.iter();
        if let Some(doubt) = doubts.find(|doubt| doubt.kind != DoubtKind::UnsafeToRefund) {
            return Some(format!(
                "The order may have other charges: {}.",
                doubt.why.trim_end_matches('.')
            ));
        }
        if let Some(stored) = &detail.record.provider_ref
            && !charge.is_known_by_id(stored)
        {
            return Some(format!("Our database stores {stored} for it."));
        }
        // The remaining obstacles are reasons not to serve the order, which a reversal does not do.
        if !correction.marks_paid() {
            return None;
        }
        if !detail
            .rows
            .purchases
            .decisions
            .acknowledged_kinds(charge)
            .is_empty()
        {
            return Some(
                "That was acknowledged, so somebody has dealt with it in another way.".to_owned(),
            );
        }
        if correction != Correction::RefundedDouble
            && let Some(why) = reason_for_final_state(detail)
        {
            return Some(why);
        }
        if correction != Correction::RefundedDouble
            && let Some(RepeatedPurchase::With(again)) = &charge.details.repeated
        {
            return Some(format!(
                "Its customer paid the same amount afterwards with {again}, and may have bought the same thing again."
            ));
        }
        if correction == Correction::FailedRow
            && let Some(why) = later_payment(detail)
        {
            return Some(why);
        }
        let held = detail
            .rows
            .order
            .as_ref()
            .filter(|order| order.may_be_held)?;
        Some(format!(
            "The order is {}, so somebody may be holding it. If that status only waits for the payment, \
             list it under `waiting` in the mapping of the orders.",
            held.status_label()
        ))
    }
}

/// Says what shows that the state of a paid or failed payment is meant, or that its customer has moved on.
fn reason_for_final_state(detail: &RecordDetail) -> Option<String> {
    if let Some(order) = &detail.rows.order {
        let waits = match order.standing {
            OrderStatusCategory::Unpaid => true,
            OrderStatusCategory::Paid
            | OrderStatusCategory::Later
            | OrderStatusCategory::Advanced => detail.mapping.pays_order_several_times(),
            OrderStatusCategory::Cancelled
            | OrderStatusCategory::Expired
            | OrderStatusCategory::Missing
            | OrderStatusCategory::Unclear => false,
        };
        if !waits {
            let status = order.status_label();
            return Some(format!(
                "The order is {status}, so it does not simply wait for this payment."
            ));
        }
    }
    match &detail.rows.final_payment {
        Some(payment) => payment.obstacle.clone(),
        None => Some("What our database says about that state could not be read.".to_owned()),
    }
}

/// A customer who was told that the payment failed may have paid again.
fn later_payment(detail: &RecordDetail) -> Option<String> {
    if detail.mapping.pays_order_several_times() {
        return None;
    }
    let other = detail
        .siblings
        .iter()
        .find(|sibling| sibling.status != PaymentStatus::Failed)?;
    Some(format!(
        "The order has another payment, {}, which is {}.",
        other.payment, other.status
    ))
}

impl Facts<'_> {
    /// Refuses a correction if corrections are off, or if `[finish]` cannot carry it out.
    pub(super) fn unavailable_correction(&self, decision: &Decision) -> Option<Decision> {
        let RecoveryStep::Correct { correction, charge } = &decision.step else {
            return None;
        };
        let (mapping, situation) = (&self.detail.mapping, situation(*correction, charge));
        if self.detail.allows_corrections()
            && let Some(terms) = mapping.corrections.terms()
        {
            let gap = terms.gaps.get(correction)?;
            let refusal = StepRefusal::new(format!("{situation} {}", gap.why), &gap.way_out);
            return Some(decision.row.refuse(refusal));
        }
        let has_finish = mapping.application.is_some() || mapping.adopt != ResumeExecutor::Service;
        let refusal = StepRefusal::new(
            format!("{situation} A correction would {}.", correction.title()),
            if has_finish {
                WITHHELD_ADVICE
            } else {
                RECOVERER_ADVICE
            },
        );
        Some(Decision {
            withheld: Some(*correction),
            ..decision.row.refuse(refusal)
        })
    }
}

/// Describes what a correction would put right.
fn situation(correction: Correction, charge: &ObservedCharge) -> String {
    let (name, money) = (&charge.provider_ref, charge.money());
    match correction {
        Correction::FailedRow => {
            format!("Our database says FAILED, but the provider charged {money} ({name}).")
        }
        Correction::WaitingOrder => {
            format!("The payment is paid with {name} ({money}), but its order is not.")
        }
        Correction::RefundedRow => {
            format!("{name} ({money}) was refunded in full, but the payment is still open.")
        }
        Correction::RefundedDouble => {
            format!("{name} ({money}) is the only charge left, because the others were refunded.")
        }
    }
}
