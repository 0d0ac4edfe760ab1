//! Rows 14 to 18: the provider says there is no charge.

use super::not_found::{
    NoChargeVerdict, evaluate_no_charge_proof, is_strongly_consistent_not_found,
};
use super::{
    Decision, ESCALATION_ADVICE, MANUAL_RECONCILIATION_ADVICE, OrderCover, Proof, RecoveryInputs,
    RecoveryStep, TableRow, refuse_if_calibration_failed,
};
use crate::balance::{Balance, TotalFit};
use crate::evidence::{Evidence, UnknownIdReason};
use crate::payment::PaymentStatus;
use crate::record::{MAX_SIBLING_PAYMENTS, OrderStatusCategory, RecoveryPoint};
use crate::refusal::StepRefusal;
use crate::resume::UnchargedStep;
use crate::terms::{OrderPaymentModel, SendFence};
use crate::time;

impl RecoveryInputs<'_> {
    pub(super) fn decide_when_no_charge(&self, latest: &Evidence) -> Decision {
        if let Some(stored) = &self.detail.record.provider_ref {
            let unexplained = || {
                format!(
                    "Our database stores charge {stored}, but the provider does not know that id."
                )
            };
            let why = latest.reason_stored_id_not_found();
            let why = why.map_or_else(unexplained, UnknownIdReason::into_explanation);
            return Decision::refuse(TableRow::KnownChargeMissing, why, ESCALATION_ADVICE);
        }
        if self.detail.record.recovery_point == Some(RecoveryPoint::Charged) {
            return Decision::refuse(
                TableRow::KnownChargeMissing,
                "The record says that the payment was charged, but the provider shows no \
                 charge.",
                ESCALATION_ADVICE,
            );
        }
        if let Some(gone) = self.describe_charge_no_longer_found(&[], false) {
            return Decision::refuse(
                TableRow::KnownChargeMissing,
                gone,
                MANUAL_RECONCILIATION_ADVICE,
            );
        }
        if let Some(why) = self
            .evidence
            .iter()
            .find_map(Evidence::describe_operator_objection)
        {
            return Decision::refuse(
                TableRow::KnownChargeMissing,
                format!("{why} The lookups no longer prove that there is no charge."),
                ESCALATION_ADVICE,
            );
        }
        if let Some(refusal) = refuse_if_calibration_failed(
            TableRow::AbsenceUnproven,
            latest,
            "The provider shows no charge",
        ) {
            return refusal;
        }
        let Some(last_attempt) = self.detail.latest_possible_charge_request_time(self.policy)
        else {
            return Decision::refuse(
                TableRow::KeyRemembered,
                "NOT FOUND, but our database does not show the latest time at which the \
                 payment may have been sent.",
                "Escalate the record, or set last_send_after in [policy] and look up again.",
            );
        };
        let can_be_proven = is_strongly_consistent_not_found(latest)
            && self
                .evidence
                .iter()
                .all(|lookup| lookup.charges().is_empty());
        if self.proof == Proof::Assumed && can_be_proven {
            return self.decide_when_proven(latest);
        }
        if let NoChargeVerdict::NotYet { why, look_again } = evaluate_no_charge_proof(
            self.evidence,
            last_attempt,
            self.policy,
            self.guarantees,
            self.now,
        ) {
            return Decision::wait(TableRow::AbsenceUnproven, why, look_again);
        }
        self.decide_when_proven(latest)
    }

    /// Decides rows 16 to 18.
    fn decide_when_proven(&self, latest: &Evidence) -> Decision {
        let mut may_be_sent = None;
        if self.detail.terms.uncharged.requested == Some(UnchargedStep::NotCharged) {
            may_be_sent = self.describe_possible_send();
            if may_be_sent.is_none() || self.cover == OrderCover::Full {
                return Decision::new(TableRow::NotCharged, RecoveryStep::FinishAsNotCharged);
            }
        }
        let (Some(retention), Some(first_use)) = (
            self.guarantees.key_retention,
            self.detail.record.first_key_use,
        ) else {
            let why = "There is no charge, but it is not known how long the provider remembers the \
             idempotency key.";
            return Decision::refuse(TableRow::NoKeyGuarantee, why, ESCALATION_ADVICE);
        };
        let window_end = retention.after(first_use);
        let in_the_way = match (may_be_sent, self.describe_competing_payment()) {
            (Some(why), _) => why,
            (None, Some(why)) => format!("a retry is not safe: {why}"),
            (None, None) if self.policy.key_margin.after(self.now) < window_end => {
                let refusal = self
                    .refuse_retry_command()
                    .or_else(|| self.refuse_outdated_amount(latest));
                return Decision::new(
                    TableRow::KeyRemembered,
                    refusal.map_or(RecoveryStep::LetRetry, RecoveryStep::Refuse),
                );
            }
            (None, None) => {
                "a retry is not safe: the provider may forget the key at any moment".to_owned()
            }
        };
        let over = self
            .policy
            .skew
            .after(self.guarantees.settle.after(window_end));
        if self.now > over {
            return Decision::new(TableRow::NotCharged, RecoveryStep::FinishAsNotCharged);
        }
        let why = format!(
            "There is no charge, but {in_the_way}. After {} the payment \
             can be marked as not charged.",
            time::format_hh_mm_dated_unless_today(over, self.now)
        );
        Decision::wait(TableRow::NotCharged, why, over)
    }

    /// Says why a request of this record may be on its way to the provider. Returns `None` if none can have been sent.
    fn describe_possible_send(&self) -> Option<String> {
        let (record, terms) = (&self.detail.record, &self.detail.terms);
        // A record that was deleted and made again does not show what was sent before.
        let was_used_before = record
            .first_key_use
            .is_some_and(|first| self.policy.skew.after(first) < record.created_at);
        if record.recovery_point != Some(RecoveryPoint::Created)
            || record.payment_status == Some(PaymentStatus::Unknown)
            || !terms.rows.key_payments.is_empty()
            || was_used_before
        {
            return Some("a call that timed out can still become one".to_owned());
        }
        if terms.uncharged.send == SendFence::OnGuessedPoints {
            return Some("fenced_send does not count while idempotency_keys.points is listed under not_confirmed".to_owned());
        }
        if terms.uncharged.send == SendFence::Undeclared {
            return Some("[finish] lacks fenced_send = true, which declares that nothing is sent at this recovery point".to_owned());
        }
        let lookup = terms.plan_facts.as_ref()?.fence_disproved_by?;
        Some(format!(
            "fenced_send does not hold, because lookup {lookup} found a charge of a record at this recovery point"
        ))
    }

    /// The service retries with the amount that it stored, even if the order has been changed since.
    fn refuse_outdated_amount(&self, latest: &Evidence) -> Option<StepRefusal> {
        let balance = Balance::of_operation(self.detail, latest, self.now);
        let TotalFit::Differs { paid, total } = balance.fit_after_retry() else {
            return None;
        };
        Some(StepRefusal::new(
            format!("The order's total is {total}, but a retry would pay it with {paid}."),
            ESCALATION_ADVICE,
        ))
    }

    /// Refuses to run `retry_command`. Unlike a recoverer, that command makes no checks of ours before it charges.
    fn refuse_retry_command(&self) -> Option<StepRefusal> {
        if let Err(why) = self.detail.retry_command()? {
            return Some(StepRefusal::new(
                format!("retry_command in [finish] cannot be run: {why}."),
                "Correct the command, or escalate the record.",
            ));
        }
        if self.detail.provider_key.is_none() {
            return Some(StepRefusal::new(
                "The key that the service sends to the provider is not known, so a retry could charge twice.",
                "Map provider_key, and run unstuck install --apply.",
            ));
        }
        let is_paid_once = self.detail.terms.orders == OrderPaymentModel::PaidOnce;
        if is_paid_once && self.detail.record.order.is_none() {
            return Some(StepRefusal::new(
                "The record names no order, so another payment of its order cannot be ruled out.",
                "Map order_id on the records, or plan this record alone with --order.",
            ));
        }
        let order = self.detail.terms.rows.order.as_ref()?;
        let way_out = match order.standing {
            OrderStatusCategory::Cancelled
            | OrderStatusCategory::Expired
            | OrderStatusCategory::Missing => ESCALATION_ADVICE,
            _ if !is_paid_once => return None,
            OrderStatusCategory::Unpaid if !order.may_be_held || order.status.is_none() => {
                return None;
            }
            OrderStatusCategory::Paid | OrderStatusCategory::Later => ESCALATION_ADVICE,
            OrderStatusCategory::Unpaid
            | OrderStatusCategory::Advanced
            | OrderStatusCategory::Unclear => {
                "If that status only waits for the payment, list it under `waiting` in the mapping of the orders."
            }
        };
        let why = format!(
            "The order is {}, so its customer is not charged.",
            order.status_label()
        );
        Some(StepRefusal::new(why, way_out))
    }

    /// Describes another payment that has paid the order or still may. A retry could then be a
    /// double charge.
    fn describe_competing_payment(&self) -> Option<String> {
        if self.detail.terms.orders == OrderPaymentModel::PaidSeveralTimes {
            return None;
        }
        let siblings = &self.detail.siblings;
        if let Some(paid) = siblings
            .iter()
            .find(|sibling| sibling.status == PaymentStatus::Succeeded)
        {
            return Some(format!("payment {} already paid this order", paid.payment));
        }
        // The other payment's lookups are not available here, so any status that is not final
        // counts as open. The same key cannot charge twice.
        let open = siblings.iter().find(|sibling| {
            !sibling.status.is_final() && !sibling.has_same_idempotency_key(&self.detail.record.id)
        });
        if let Some(open) = open {
            return Some(format!(
                "payment {} of this order is {} and may be charged",
                open.payment, open.status
            ));
        }
        // A payment that is marked failed without a declined charge may only have timed out.
        let marked = siblings.iter().find(|sibling| {
            sibling.status == PaymentStatus::Failed
                && sibling.provider_ref.is_none()
                && !sibling.has_same_idempotency_key(&self.detail.record.id)
        });
        if let Some(marked) = marked {
            return Some(format!(
                "payment {} of this order was marked failed without a decline from the \
                 provider",
                marked.payment
            ));
        }
        (siblings.len() >= MAX_SIBLING_PAYMENTS)
            .then(|| "this order has too many payments for unstuck to read them all".to_owned())
    }
}
