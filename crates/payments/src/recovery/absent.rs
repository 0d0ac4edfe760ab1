//! Rows 14 to 18: the provider says there is no charge.

use super::super::evidence::{Evidence, UnknownIdReason};
use super::super::payment::PaymentStatus;
use super::super::record::{MAX_SIBLING_PAYMENTS, RecoveryPoint};
use super::super::terms::OrderPaymentModel;
use super::super::time;
use super::not_found::{NoChargeVerdict, evaluate_no_charge_proof};
use super::{
    Decision, ESCALATION_ADVICE, MANUAL_RECONCILIATION_ADVICE, RecoveryInputs, RecoveryStep,
    refuse_if_calibration_failed,
};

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
            return Decision::refuse(14, why, ESCALATION_ADVICE);
        }
        if self.detail.record.recovery_point == Some(RecoveryPoint::Charged) {
            return Decision::refuse(
                14,
                "The record says that the payment was charged, but the provider shows no \
                 charge.",
                ESCALATION_ADVICE,
            );
        }
        if let Some(gone) = self.describe_charge_no_longer_found(&[], false) {
            return Decision::refuse(14, gone, MANUAL_RECONCILIATION_ADVICE);
        }
        if let Some(why) = self
            .evidence
            .iter()
            .find_map(Evidence::describe_operator_objection)
        {
            return Decision::refuse(
                14,
                format!("{why} The lookups no longer prove that there is no charge."),
                ESCALATION_ADVICE,
            );
        }
        if let Some(refusal) =
            refuse_if_calibration_failed(15, latest, "The provider shows no charge")
        {
            return refusal;
        }
        let Some(last_attempt) = self.detail.latest_possible_charge_request_time(self.policy)
        else {
            return Decision::refuse(
                16,
                "NOT FOUND, but our database does not show the latest time at which the \
                 payment may have been sent.",
                "Escalate the record, or set last_send_after in [policy] and look up again.",
            );
        };
        if let NoChargeVerdict::NotYet { why, look_again } = evaluate_no_charge_proof(
            self.evidence,
            last_attempt,
            self.policy,
            self.guarantees,
            self.now,
        ) {
            return Decision::wait(15, why, look_again);
        }
        let (Some(retention), Some(first_use)) = (
            self.guarantees.key_retention,
            self.detail.record.first_key_use,
        ) else {
            let why = "There is no charge, but it is not known how long the provider remembers the \
             idempotency key.";
            return Decision::refuse(17, why, ESCALATION_ADVICE);
        };
        let window_end = retention.after(first_use);
        let in_the_way = match self.describe_competing_payment() {
            None if self.policy.key_margin.after(self.now) < window_end => {
                return Decision::new(16, RecoveryStep::LetRetry);
            }
            None => "the provider may forget the key at any moment".to_owned(),
            Some(why) => why,
        };
        let over = self
            .policy
            .skew
            .after(self.guarantees.settle.after(window_end));
        if self.now > over {
            return Decision::new(18, RecoveryStep::FinishAsNotCharged);
        }
        let why = format!(
            "There is no charge, but a retry is not safe: {in_the_way}. After {} the payment \
             can be marked as not charged.",
            time::format_hh_mm_dated_unless_today(over, self.now)
        );
        Decision::wait(18, why, over)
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
