//! Decides whether an attempt that took no money is over, or can still be paid.
//!
//! The recovery table answers another question: whether a row may be changed. That takes more proof than telling a
//! customer that a checkout of last week took nothing.

use super::{IdempotencyKeyEvidence, latest_lookup_with_response};
use crate::case::{RecommendedRecoveryStep, SupportCase};
use payments::balance::{CHECKOUT_ABANDONED_AFTER, ChargeOwner, UnpaidAttemptState};
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookUpCalibrationResult, LookupOutcome,
    ObservedCharge,
};
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;
use payments::policy::{Policy, ProviderGuarantees};
use payments::record::{RecordDetail, RecordStatus};
use payments::recovery::{RecoveryStep, is_dead_beside_paid_order};
use payments::time::{Instant, age};

/// A payment attempt for which a fresh provider lookup, tested against known payments, shows that no money was taken.
pub(super) struct UnpaidAttempt<'a> {
    detail: &'a RecordDetail,
    latest: &'a Evidence,
    policy: &'a Policy,
    terms: ProviderGuarantees,
    /// The charges of this payment attempt, and those charges of its order that no other payment row stores.
    charges: Vec<&'a ObservedCharge>,
    /// Whether the service may still retry this payment attempt. If so, only the recovery decision table can declare
    /// the attempt over.
    may_be_retried: bool,
}

impl<'a> UnpaidAttempt<'a> {
    /// Returns the unpaid payment attempt of an idempotency key. Returns `None` if money moved or still may, or if the
    /// provider lookups are not enough to tell.
    pub(super) fn from_latest_provider_lookup(
        case: &SupportCase,
        key: &IdempotencyKeyEvidence<'a>,
        policy: &'a Policy,
        terms: ProviderGuarantees,
        now: Instant,
    ) -> Option<Self> {
        let detail = key.detail?;
        let record = &detail.record;
        let latest = latest_lookup_with_response(key)?;
        let is_calibrated = matches!(
            latest.provider_calibration_result(),
            Some(LookUpCalibrationResult::Confirmed | LookUpCalibrationResult::NoPaidRows)
        );
        let is_fresh = age(latest.started_at, now) <= policy.evidence_freshness
            && detail
                .last_attempt_at
                .is_none_or(|at| at <= latest.started_at);
        let is_processing = record.status == RecordStatus::Processing;
        let is_unpaid = match &record.payment_status {
            Some(PaymentStatus::Succeeded | PaymentStatus::Unrecognised(_)) => false,
            Some(_) => true,
            None => is_processing,
        };
        let is_disputed = key.evidence.iter().any(|one| one.disputed.is_some());
        if !(is_calibrated && is_fresh && is_unpaid) || is_disputed || record.lease.is_live(now) {
            return None;
        }
        let charges: Vec<&ObservedCharge> = latest
            .charges()
            .iter()
            .filter(|hit| may_belong_to_attempt(hit, detail))
            .collect();
        let stored = record.provider_ref.as_ref();
        let knows_stored_id =
            stored.is_none_or(|id| charges.iter().any(|hit| hit.is_known_by_id(id)));
        if !charges.iter().all(|hit| hit.is_unpaid()) || !knows_stored_id {
            return None;
        }
        let has_record = case
            .records
            .iter()
            .flatten()
            .any(|row| row.belongs_to_record(key.id));
        Some(Self {
            detail,
            latest,
            policy,
            terms,
            charges,
            may_be_retried: is_processing && (has_record || record.lease.until.is_some()),
        })
    }

    /// Records in `step` whether the payment attempt is over or can still be paid, and replaces the recommended action
    /// if following it would not resolve the attempt.
    pub(super) fn update_recommended_action(
        &self,
        decided: &RecoveryStep,
        step: &mut RecommendedRecoveryStep,
    ) {
        let open = self
            .charges
            .iter()
            .find(|hit| hit.class == ChargeStatusClass::Open);
        if matches!(
            decided,
            RecoveryStep::FinishAsFailed { .. } | RecoveryStep::FinishAsNotCharged
        ) {
            step.attempt = Some(UnpaidAttemptState::Over);
        } else if self.may_be_retried
            && is_dead_beside_paid_order(self.detail, self.latest, self.policy, &self.terms)
        {
            mark_attempt_not_charged(step);
        } else if self.may_be_retried {
            step.attempt = open.map(|_| UnpaidAttemptState::Payable);
            let is_abandoned =
                |open: &&ObservedCharge| self.latest.started_at > self.checkout_abandoned_at(open);
            if step.next == Some(NextStep::Wait) && open.is_some_and(is_abandoned) {
                set_recommended_action(step, Some(NextStep::Escalate), None, None);
            }
        } else if let Some(open) = open {
            self.recommend_step_for_unfinished_checkout(open, step);
        } else if self.is_lookup_complete() {
            self.set_advice_for_ended_checkout(step);
        }
    }

    fn recommend_step_for_unfinished_checkout(
        &self,
        open: &ObservedCharge,
        step: &mut RecommendedRecoveryStep,
    ) {
        if self.is_payment_failed()
            && self.is_lookup_complete()
            && self.charges.iter().all(|hit| hit.is_declined())
        {
            return mark_attempt_not_charged(step);
        }
        let abandoned_at = self.checkout_abandoned_at(open);
        step.attempt = Some(UnpaidAttemptState::Payable);
        if self.latest.started_at > abandoned_at || self.is_payment_failed() {
            set_recommended_action(step, Some(NextStep::Escalate), None, None);
        } else {
            let why = "The customer may still be in the checkout.";
            set_recommended_action(step, Some(NextStep::Wait), Some(why), Some(abandoned_at));
        }
    }

    fn checkout_abandoned_at(&self, open: &ObservedCharge) -> Instant {
        let changed_at = self.detail.record.changed_at;
        CHECKOUT_ABANDONED_AFTER.after(open.created_at.map_or(changed_at, |at| at.max(changed_at)))
    }

    fn set_advice_for_ended_checkout(&self, step: &mut RecommendedRecoveryStep) {
        let settles_at = self.all_charges_visible_at();
        let knows_the_account = self.latest.provider_calibration_result()
            == Some(LookUpCalibrationResult::Confirmed)
            || self
                .latest
                .charges()
                .iter()
                .any(|hit| belongs_to_payment_or_order(hit, self.detail));
        if self.latest.started_at <= settles_at {
            if !self.is_payment_failed() {
                let why = "The provider shows no payment so far, but the checkout is recent.";
                set_recommended_action(step, Some(NextStep::Wait), Some(why), Some(settles_at));
            }
        } else if knows_the_account {
            mark_attempt_not_charged(step);
        } else if step.not_charged != Some(true) {
            let why = "The provider found no charge, but there is no paid payment with which to test \
             the API key and account. Look for the charge in the provider's dashboard.";
            set_recommended_action(step, Some(NextStep::Escalate), Some(why), None);
        }
    }

    /// Returns the time after which a provider lookup shows every charge that this payment attempt can have made.
    fn all_charges_visible_at(&self) -> Instant {
        let record = &self.detail.record;
        let has_final_no = self
            .charges
            .iter()
            .any(|hit| hit.determine_charge_owner(self.detail) == ChargeOwner::ThisPayment);
        let last_sign = if has_final_no {
            record.changed_at
        } else {
            CHECKOUT_ABANDONED_AFTER.after(record.changed_at)
        };
        let by_policy = self
            .policy
            .last_send_after
            .filter(|_| !has_final_no)
            .map(|limit| limit.after(record.created_at));
        let last_attempt = [by_policy, self.detail.last_attempt_at, record.lease.until]
            .into_iter()
            .flatten()
            .fold(last_sign, Instant::max);
        self.policy
            .skew
            .after(self.terms.settle.after(last_attempt))
    }

    fn is_payment_failed(&self) -> bool {
        self.detail.record.payment_status == Some(PaymentStatus::Failed)
    }

    /// Whether the provider lookup could not have missed a charge.
    fn is_lookup_complete(&self) -> bool {
        matches!(
            self.latest.outcome,
            LookupOutcome::NotFound {
                absence: AbsenceCertainty::Consistent,
                ..
            } | LookupOutcome::Found {
                unanswered: None,
                others: AbsenceCertainty::Consistent,
                ..
            }
        )
    }
}

fn belongs_to_payment_or_order(hit: &ObservedCharge, detail: &RecordDetail) -> bool {
    matches!(
        hit.determine_charge_owner(detail),
        ChargeOwner::ThisPayment | ChargeOwner::ThisOrder
    )
}

/// Whether the charge may be the outcome of this payment attempt. The verdict separately handles charges that no id
/// links to a payment.
fn may_belong_to_attempt(hit: &ObservedCharge, detail: &RecordDetail) -> bool {
    match hit.determine_charge_owner(detail) {
        ChargeOwner::ThisPayment | ChargeOwner::Contested { .. } => true,
        ChargeOwner::ThisOrder => !detail.siblings.iter().any(|sibling| {
            sibling
                .provider_ref
                .as_ref()
                .is_some_and(|stored| hit.is_known_by_id(stored))
                || hit.reference.as_ref() == Some(&sibling.payment)
        }),
        ChargeOwner::Another { .. } | ChargeOwner::Unnamed => false,
    }
}

fn mark_attempt_not_charged(step: &mut RecommendedRecoveryStep) {
    step.attempt = Some(UnpaidAttemptState::Over);
    step.not_charged = Some(true);
    set_recommended_action(step, None, None, None);
}

fn set_recommended_action(
    step: &mut RecommendedRecoveryStep,
    next: Option<NextStep>,
    why: Option<&str>,
    at: Option<Instant>,
) {
    step.next = next;
    step.why = why.map(str::to_owned);
    step.look_again = at;
}
