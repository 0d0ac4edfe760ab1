//! Rows 14 to 18: the conditions for a payment of which the provider shows no charge.

use super::facts::{Facts, Proof};
use super::not_found::{NoChargeVerdict, is_strongly_consistent_not_found};
use super::other_attempts::OrderCover;
use super::{ESCALATION_ADVICE, Wait, compare_by_hand, escalate};
use crate::evidence::Evidence;
use crate::payment::PaymentStatus;
use crate::record::{MAX_SIBLING_PAYMENTS, OrderStatusCategory, RecoveryPoint};
use crate::refusal::StepRefusal;
use crate::resume::{NamedStep, UnchargedStep};
use crate::terms::{OrderPaymentModel, SendFence};
use crate::time::{self, Instant};

impl Facts<'_> {
    /// Names all that the proof lacks where no lease ends a payment's attempts.
    pub(super) fn last_attempt_not_known(&self, lookup: &Evidence) -> StepRefusal {
        let why = "NOT FOUND, but our database does not show the latest time at which the payment may have been sent.";
        if let Some(limit) = lookup.why_never_complete() {
            return self.ask_for_statement(format!(
                "NOT FOUND, but {} cannot prove that there is no charge, because {limit}.",
                lookup.provider
            ));
        }
        match (self.policy.last_send_after, &self.detail.provider_key) {
            (None, Some(_)) => StepRefusal::new(
                why,
                "Escalate the record, or set last_send_after in [policy] and look up again.",
            ),
            (None, None) => StepRefusal::new(
                why,
                "Set last_send_after in [policy], and map `provider_key`. If your service sends the provider no \
                 idempotency key, set only the former, and state that there is no charge.",
            ),
            (Some(_), _) => self.ask_for_statement(
                "NOT FOUND, but without `provider_key` in the mapping, nothing shows that a late request would be harmless.",
            ),
        }
    }

    pub(super) fn retention_not_known(&self) -> StepRefusal {
        self.ask_for_statement(
            "There is no charge, but it is not known how long the provider remembers the idempotency key.",
        )
    }

    /// Refuses if anything but the latest lookup suggests that there is a charge.
    pub(super) fn sign_of_a_charge(&self, latest: &Evidence) -> Option<StepRefusal> {
        let record = &self.detail.record;
        if let Some(stored) = &record.provider_ref {
            return Some(escalate(match latest.reason_stored_id_not_found() {
                Some(reason) => reason.into_explanation(),
                None => format!(
                    "Our database stores charge {stored}, but the provider does not know that id."
                ),
            }));
        }
        if record.recovery_point == Some(RecoveryPoint::Charged) {
            return Some(escalate(
                "The record says that the payment was charged, but the provider shows no charge.",
            ));
        }
        if let Some(why) = self
            .sightings()
            .find_map(|sighting| self.describe_vanished(&sighting, &[]))
        {
            return Some(compare_by_hand(why));
        }
        let objection = self
            .lookups
            .iter()
            .find_map(Evidence::describe_operator_objection)?;
        Some(escalate(format!(
            "{objection} The lookups no longer prove that there is no charge."
        )))
    }

    pub(super) fn missing_proof(&self, latest: &Evidence, last_attempt: Instant) -> Option<Wait> {
        let can_be_proven = is_strongly_consistent_not_found(latest)
            && self
                .lookups
                .iter()
                .all(|lookup| lookup.charges().is_empty());
        if self.proof == Proof::Assumed && can_be_proven {
            return None;
        }
        match self.no_charge_since(last_attempt) {
            NoChargeVerdict::Proven { .. } => None,
            NoChargeVerdict::NotYet { why, look_again } => Some(Wait { why, look_again }),
        }
    }

    fn is_asked_to_end(&self) -> bool {
        self.requested == Some(NamedStep::Uncharged(UnchargedStep::NotCharged))
    }

    pub(super) fn may_end_early(&self) -> bool {
        self.is_asked_to_end() && (self.cover == OrderCover::Full || self.possible_send().is_none())
    }

    /// Says why a request of this record may be on its way to the provider. Returns `None` if none can have been sent.
    fn possible_send(&self) -> Option<String> {
        let (record, rows) = (&self.detail.record, &self.detail.rows);
        // A record that was deleted and made again does not show what was sent before.
        let was_used_before = record
            .first_key_use
            .is_some_and(|first| self.policy.skew.after(first) < record.created_at);
        if record.recovery_point != Some(RecoveryPoint::Created)
            || record.payment_status == Some(PaymentStatus::Unknown)
            || !rows.key_payments.is_empty()
            || was_used_before
        {
            return Some("a call that timed out can still become one".to_owned());
        }
        match self.detail.mapping.uncharged.send {
            SendFence::OnGuessedPoints => Some(
                "fenced_send does not count while idempotency_keys.points is listed under not_confirmed".to_owned(),
            ),
            SendFence::Undeclared => Some(
                "[finish] lacks fenced_send = true, which declares that nothing is sent at this recovery point".to_owned(),
            ),
            SendFence::Declared => {
                let lookup = rows.plan_facts.as_ref()?.fence_disproved_by?;
                Some(format!(
                    "fenced_send does not hold, because {} found a charge of a record at this recovery point", lookup.in_words()
                ))
            }
        }
    }

    pub(super) fn key_forgotten_at(&self) -> Option<Instant> {
        Some(
            self.guarantees
                .key_retention?
                .after(self.detail.record.first_key_use?),
        )
    }

    /// Says why the payment is not retried, in words that follow "There is no charge, but".
    pub(super) fn obstacle_to_retry(&self, forgotten_at: Instant) -> Option<String> {
        // An operator who asks to end the record must not be offered a charge instead.
        if self.is_asked_to_end()
            && let Some(why) = self.possible_send()
        {
            return Some(why);
        }
        if let Some(why) = self.competing_payment() {
            return Some(format!("a retry is not safe: {why}"));
        }
        if self.policy.key_margin_at(&self.guarantees).after(self.now) >= forgotten_at {
            return Some(
                "a retry is not safe: the provider may forget the key at any moment".to_owned(),
            );
        }
        None
    }

    /// Describes another payment that has paid the order or still may. A retry could then be a double charge.
    fn competing_payment(&self) -> Option<String> {
        if self.detail.mapping.pays_order_several_times() {
            return None;
        }
        let siblings = &self.detail.siblings;
        if let Some(paid) = siblings
            .iter()
            .find(|sibling| sibling.status == PaymentStatus::Succeeded)
        {
            return Some(format!("payment {} already paid this order", paid.payment));
        }
        // An attempt with the same key cannot charge twice. Of the others there is no lookup here, so their rows decide.
        let mut others = siblings
            .iter()
            .filter(|sibling| !sibling.has_same_idempotency_key(&self.detail.record.id));
        if let Some(open) = others.clone().find(|other| !other.status.is_final()) {
            return Some(format!(
                "payment {} of this order is {} and may be charged",
                open.payment, open.status
            ));
        }
        // A payment that is marked failed without a declined charge may only have timed out.
        if let Some(failed) = others.find(|other| other.provider_ref.is_none()) {
            return Some(format!(
                "payment {} of this order was marked failed without a decline from the provider",
                failed.payment
            ));
        }
        if siblings.len() >= MAX_SIBLING_PAYMENTS {
            return Some(
                "this order has too many payments for unstuck to read them all".to_owned(),
            );
        }
        None
    }

    /// Refuses to run `retry_command`. Unlike a recoverer, that command makes no checks of ours before it charges.
    pub(super) fn unfit_retry_command(&self) -> Option<StepRefusal> {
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
        let is_paid_once = self.detail.mapping.orders == OrderPaymentModel::PaidOnce;
        if is_paid_once && self.detail.record.order.is_none() {
            return Some(StepRefusal::new(
                "The record names no order, so another payment of its order cannot be ruled out.",
                "Map order_id on the records, or plan this record alone with --order.",
            ));
        }
        let order = self.detail.rows.order.as_ref()?;
        let way_out = match order.standing {
            OrderStatusCategory::Cancelled
            | OrderStatusCategory::Expired
            | OrderStatusCategory::Missing => ESCALATION_ADVICE,
            // The status of such an order does not say whether this payment is still due.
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

    pub(super) fn wait_until_key_is_forgotten(
        &self,
        forgotten_at: Instant,
        obstacle: &str,
    ) -> Option<Wait> {
        let over_at = self.visible_at(forgotten_at);
        if self.now > over_at {
            return None;
        }
        let time = time::format_hh_mm_dated_unless_today(over_at, self.now);
        Some(Wait {
            why: format!(
                "There is no charge, but {obstacle}. After {time} the payment can be marked as not charged."
            ),
            look_again: over_at,
        })
    }
}
