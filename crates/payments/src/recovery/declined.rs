//! The conditions for a payment whose charges were all declined. It fails only if no later attempt can have succeeded.

use super::Wait;
use super::facts::{Facts, failed_calibration};
use super::found::Found;
use crate::evidence::{AbsenceCertainty, ChargeStatusClass, LookupOutcome, ObservedCharge};
use crate::refusal::StepRefusal;
use crate::terms::PaymentRowWriteOnResume;
use crate::time::Instant;

impl Found<'_> {
    /// Returns the time after which a lookup shows the result of the last possible attempt, if that is known.
    pub(super) fn last_attempt_visible_at(&self) -> Option<Instant> {
        let detail = self.facts.detail;
        let mut last_attempt = match detail.latest_request_after_decline(self.facts.policy) {
            Some(sent_at) => sent_at,
            None => self.last_request_for_failed_charge()?,
        };
        if detail.is_lease_held_by_operator() {
            // An operator sends no charges, and the previous lease had expired when the hold began.
            let worker_gone_at = detail.latest_time_worker_may_overwrite();
            last_attempt = last_attempt.min(worker_gone_at.unwrap_or(detail.record.changed_at));
        }
        Some(self.facts.visible_at(last_attempt))
    }

    /// Returns the end of `last_send_after` if the charge that the row stores has failed for good. A late call about
    /// that charge takes no money, so no provider key is needed to make it harmless.
    fn last_request_for_failed_charge(&self) -> Option<Instant> {
        let detail = self.facts.detail;
        let stored = detail.record.provider_ref.as_ref()?;
        let has_failed = self.charges.iter().any(|found| {
            found.is(ChargeStatusClass::Failed) && found.charge.is_known_by_id(stored)
        });
        if !has_failed {
            return None;
        }
        let sent_by = self
            .facts
            .detail
            .last_send_after(self.facts.policy)?
            .after(detail.record.created_at);
        Some(sent_by.max(detail.last_attempt_at.unwrap_or(sent_by)))
    }

    /// Whether the last possible attempt is known to be too recent for this lookup.
    pub(super) fn may_miss_last_attempt(&self) -> bool {
        let sent_at = self
            .facts
            .detail
            .latest_request_after_decline(self.facts.policy);
        sent_at.is_some() && Some(self.lookup.started_at) <= self.last_attempt_visible_at()
    }

    pub(super) fn wait_for_later_attempt(
        &self,
        declined: &ObservedCharge,
        visible_at: Instant,
    ) -> Wait {
        Wait {
            why: format!(
                "{} was declined. If a later attempt succeeded, the provider may not show that charge until {}.",
                declined.provider_ref,
                self.facts.format_time(visible_at)
            ),
            look_again: visible_at.max(self.next_lookup_time()),
        }
    }

    pub(super) fn uncalibrated_decline(&self, declined: &ObservedCharge) -> Option<StepRefusal> {
        failed_calibration(
            self.lookup,
            &format!("{} was declined", declined.provider_ref),
        )
    }

    pub(super) fn will_always_miss_another(
        &self,
        declined: &ObservedCharge,
    ) -> Option<StepRefusal> {
        let limit = self.lookup.why_never_complete()?;
        let why = format!(
            "{} was declined, but no lookup can rule out another charge, because {limit}.",
            declined.provider_ref
        );
        let way_out = "If the provider's portal shows that this payment took no money, state none with \
            unstuck resume --stated FILE. Otherwise escalate the record.";
        Some(StepRefusal::new(why, way_out).asking_for_statement())
    }

    pub(super) fn may_have_missed_another(&self, declined: &ObservedCharge) -> Option<Wait> {
        let LookupOutcome::Found {
            others: AbsenceCertainty::MayHaveMissed,
            ..
        } = self.lookup.outcome
        else {
            return None;
        };
        let name = &declined.provider_ref;
        Some(Wait {
            why: format!("{name} was declined, but this lookup may have missed another charge."),
            look_again: self
                .facts
                .policy
                .not_found_gap
                .after(self.lookup.started_at),
        })
    }
}

pub(super) fn last_attempt_not_known(declined: &ObservedCharge) -> StepRefusal {
    StepRefusal::new(
        format!(
            "{} was declined or has expired, but our database does not show the latest time at which the payment may \
             have been sent again.",
            declined.provider_ref
        ),
        "Escalate the record, or set last_send_after in [policy] and look up again. If the row does not store that \
         charge's id, map `provider_key` too.",
    )
}

impl Facts<'_> {
    pub(super) fn rows_missing_to_fail(&self, declined: &ObservedCharge) -> Option<StepRefusal> {
        let mapping = &self.detail.mapping;
        if mapping.fails_without_payment_row() {
            return None;
        }
        if let Some(refusal) = self.unlinked_payment_row(declined) {
            return Some(refusal);
        }
        if mapping.fail.row_writes()?.payment != PaymentRowWriteOnResume::InsertWithOrder {
            return None;
        }
        self.unknown_order(declined)
    }
}
