//! Decides when a step is a correction, and what rules one out.

use super::found::LookupWithCharges;
use super::hits::Hit;
use super::{Decision, ESCALATION_ADVICE, RecoveryInputs, RecoveryStep, TableRow};
use crate::balance::DoubtKind;
use crate::evidence::{ChargeStatusClass, ObservedCharge};
use crate::payment::PaymentStatus;
use crate::record::{OrderStatusCategory, RecordDetail, RecordStatus};
use crate::refusal::{ChargeMismatch, StepRefusal};
use crate::resume::Correction;
use crate::terms::{OrderPaymentModel, ResumeExecutor};

const RECOVERER_ADVICE: &str =
    "Escalate the record: a correction needs [finish], and is never given to a recoverer.";
const WITHHELD_ADVICE: &str = "To allow that, set corrections = true in [finish] and run unstuck install --apply. \
                               Otherwise escalate the record.";

impl<'a> LookupWithCharges<'a> {
    /// Returns the charge to name in a reversal, if every charge of this payment was refunded in full or declined.
    pub(super) fn only_refunded_charges(&self) -> Option<&'a Hit<'a>> {
        let stored = self.case.detail.record.provider_ref.as_ref();
        let mut own = self.hits.iter().filter(|hit| hit.is_own());
        let refunded = own.clone().filter(|hit| hit.is_refunded());
        let named =
            refunded.min_by_key(|hit| !stored.is_some_and(|id| hit.charge.is_known_by_id(id)))?;
        own.all(|hit| hit.is_refunded() || hit.is(ChargeStatusClass::Failed))
            .then_some(named)
    }

    pub(super) fn correct_refunded_row(&self, refunded: &Hit<'_>) -> Decision {
        let charge = refunded.charge;
        if self
            .hits
            .iter()
            .any(|hit| hit.is_own() && hit.has_pending_refund())
        {
            let why = format!("The refund of {} is still pending.", charge.provider_ref);
            return Decision::wait(TableRow::ChargeDiffers, why, self.next_refund_lookup_time());
        }
        let ours = self.case.detail.record.money.as_ref();
        if let Some(ours) = ours.filter(|ours| ours.currency != charge.money().currency) {
            let why = format!(
                "{} is for {}, but our payment is for {ours}.",
                charge.provider_ref,
                charge.money()
            );
            let refusal =
                StepRefusal::new(why, ESCALATION_ADVICE).with_mismatch(ChargeMismatch::Amount);
            return Decision::new(TableRow::ChargeDiffers, RecoveryStep::Refuse(refusal));
        }
        self.wait_or_refuse_if_inconclusive(charge)
            .or_else(|| self.refuse_if_no_payment_row(charge, false))
            .unwrap_or_else(|| {
                self.correct(TableRow::ChargeDiffers, Correction::RefundedRow, charge)
            })
    }

    /// Returns the correction that marking the payment as paid would be, or `None` if it is an ordinary step.
    pub(super) fn correction_to_mark_paid(&self) -> Option<Correction> {
        let record = &self.case.detail.record;
        let is_ours = |hit: &&Hit<'_>| hit.is_own() || hit.is_of_order();
        let mut ours = self.hits.iter().filter(is_ours);
        match record.payment_status {
            Some(PaymentStatus::Failed) => Some(Correction::FailedRow),
            _ if record.status == RecordStatus::Done => Some(Correction::WaitingOrder),
            _ => ours
                .any(|hit| hit.is_refunded() && !self.pays_another_purchase(hit))
                .then_some(Correction::RefundedDouble),
        }
    }

    /// Returns the decision to make a correction with a charge that has passed the checks of the ordinary step, unless
    /// something shows that the old state is meant.
    pub(super) fn correct(
        &self,
        row: TableRow,
        correction: Correction,
        charge: &ObservedCharge,
    ) -> Decision {
        let detail = self.case.detail;
        let obstacle = (self.doubt())
            .or_else(|| other_stored_charge(detail, charge))
            .or_else(|| acknowledgement(detail, charge).filter(|_| correction.marks_paid()))
            .or_else(|| match correction {
                Correction::FailedRow => order_obstacle(detail)
                    .or_else(|| row_obstacle(detail))
                    .or_else(|| open_sibling(detail)),
                Correction::WaitingOrder => order_obstacle(detail).or_else(|| row_obstacle(detail)),
                Correction::RefundedRow | Correction::RefundedDouble => None,
            })
            .or_else(|| held_order(detail, correction));
        if let Some(obstacle) = obstacle {
            let why = format!("{} {obstacle}", situation(correction, charge));
            return Decision::refuse(row, why, ESCALATION_ADVICE);
        }
        let charge = charge.clone();
        Decision::new(row, RecoveryStep::Correct { correction, charge })
    }

    /// Returns why the purchase may have a charge that the lookup does not tie to it.
    fn doubt(&self) -> Option<String> {
        let mut doubts = self.purchase.balance.doubts.iter();
        let doubt = doubts.find(|doubt| doubt.kind != DoubtKind::UnsafeToRefund)?;
        let why = doubt.why.trim_end_matches('.');
        Some(format!("The order may have other charges: {why}."))
    }
}

fn other_stored_charge(detail: &RecordDetail, charge: &ObservedCharge) -> Option<String> {
    let stored = detail.record.provider_ref.as_ref()?;
    (!charge.is_known_by_id(stored)).then(|| format!("Our database stores {stored} for it."))
}

fn acknowledgement(detail: &RecordDetail, charge: &ObservedCharge) -> Option<String> {
    let kinds = detail
        .terms
        .rows
        .purchases
        .decisions
        .acknowledged_kinds(charge);
    (!kinds.is_empty())
        .then(|| "That was acknowledged, so somebody has dealt with it in another way.".to_owned())
}

fn order_obstacle(detail: &RecordDetail) -> Option<String> {
    let order = detail.terms.rows.order.as_ref()?;
    let waits = match order.standing {
        OrderStatusCategory::Unpaid => true,
        OrderStatusCategory::Paid | OrderStatusCategory::Later | OrderStatusCategory::Advanced => {
            detail.terms.orders == OrderPaymentModel::PaidSeveralTimes
        }
        OrderStatusCategory::Cancelled
        | OrderStatusCategory::Expired
        | OrderStatusCategory::Missing
        | OrderStatusCategory::Unclear => false,
    };
    let status = order.status_label();
    (!waits).then(|| format!("The order is {status}, so it does not simply wait for this payment."))
}

fn held_order(detail: &RecordDetail, correction: Correction) -> Option<String> {
    let order = detail.terms.rows.order.as_ref()?;
    if !order.may_be_held || !correction.marks_paid() {
        return None;
    }
    Some(format!(
        "The order is {}, so somebody may be holding it. If that status only waits for the payment, \
         list it under `waiting` in the mapping of the orders.",
        order.status_label()
    ))
}

fn row_obstacle(detail: &RecordDetail) -> Option<String> {
    let not_read = || Some("What our database says about that state could not be read.".to_owned());
    let final_payment = detail.terms.rows.final_payment.as_ref();
    final_payment.map_or_else(not_read, |final_payment| final_payment.obstacle.clone())
}

fn open_sibling(detail: &RecordDetail) -> Option<String> {
    let is_paid_once = detail.terms.orders != OrderPaymentModel::PaidSeveralTimes;
    let mut siblings = detail.siblings.iter();
    let other = siblings.find(|sibling| is_paid_once && sibling.status != PaymentStatus::Failed)?;
    Some(format!(
        "The order has another payment, {}, which is {}.",
        other.payment, other.status
    ))
}

impl RecoveryInputs<'_> {
    /// Replaces a correction with a refusal if corrections are off, or if `[finish]` cannot carry it out.
    pub(super) fn withhold_correction(&self, decision: Decision) -> Decision {
        let RecoveryStep::Correct { correction, charge } = &decision.step else {
            return decision;
        };
        let situation = situation(*correction, charge);
        let terms = &self.detail.terms;
        match terms.corrections.terms() {
            None => {
                let why = format!("{situation} A correction would {}.", correction.title());
                let has_finish =
                    terms.application.is_some() || terms.adopt != ResumeExecutor::Service;
                let way_out = if has_finish {
                    WITHHELD_ADVICE
                } else {
                    RECOVERER_ADVICE
                };
                Decision {
                    withheld: Some(*correction),
                    ..Decision::refuse(decision.row, why, way_out)
                }
            }
            Some(terms) if let Some(gap) = terms.gaps.get(correction) => Decision::refuse(
                decision.row,
                format!("{situation} {}", gap.why),
                &gap.way_out,
            ),
            Some(_) => decision,
        }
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
