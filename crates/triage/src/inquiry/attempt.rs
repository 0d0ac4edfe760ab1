//! Decides whether an attempt that took no money is over, or can still be paid.
//!
//! The recovery table answers another question: whether a row may be changed. That takes more proof than telling a
//! customer that a checkout of last week took nothing.

use super::IdempotencyKeyEvidence;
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
    /// Whether the row is open because the service's call failed. No customer has left, so time alone does not end it.
    is_failed_call: bool,
}

impl<'a> UnpaidAttempt<'a> {
    /// Returns the unpaid payment attempt of an idempotency key. Returns `None` if money moved or still may, or if the
    /// provider lookups are not enough to tell.
    pub(super) fn of(
        case: &SupportCase,
        key: &IdempotencyKeyEvidence<'a>,
        policy: &'a Policy,
        terms: ProviderGuarantees,
        now: Instant,
    ) -> Option<Self> {
        let detail = key.detail?;
        let record = &detail.record;
        let latest = key.latest_response()?;
        // A wrong key or account gives an empty response too.
        if let LookUpCalibrationResult::Failed { .. } = latest.provider_calibration_result()? {
            return None;
        }
        // A charge may have been made since the lookup.
        if age(latest.started_at, now) > policy.evidence_freshness
            || detail
                .last_attempt_at
                .is_some_and(|at| at > latest.started_at)
        {
            return None;
        }
        // Whoever holds the lease may be calling the provider at this moment.
        if record.lease.is_live(now) {
            return None;
        }
        let is_processing = record.status == RecordStatus::Processing;
        let may_be_paid = match &record.payment_status {
            Some(PaymentStatus::Succeeded | PaymentStatus::Unrecognised(_)) => true,
            Some(_) => false,
            None => !is_processing,
        };
        if may_be_paid || key.evidence.iter().any(|lookup| lookup.disputed.is_some()) {
            return None;
        }
        let mut charges = Vec::from_iter(latest.charges());
        charges.retain(|charge| may_belong_to_attempt(charge, detail));
        if !charges.iter().all(|charge| charge.is_unpaid()) {
            return None;
        }
        // A stored id that the lookup does not show may name a charge in another account or mode.
        if let Some(id) = &record.provider_ref
            && !charges.iter().any(|charge| charge.is_known_by_id(id))
        {
            return None;
        }
        let mut records = case.records.iter().flatten();
        let has_record = records.any(|row| row.belongs_to_record(key.id));
        Some(Self {
            detail,
            latest,
            policy,
            terms,
            is_failed_call: charges.is_empty() && is_failed_call(case, detail),
            charges,
            may_be_retried: is_processing && (has_record || record.lease.until.is_some()),
        })
    }

    /// Records in `step` whether the payment attempt is over or can still be paid, and replaces the recommended action
    /// if following it would not resolve the attempt.
    pub(super) fn revise(&self, decided: &RecoveryStep, step: &mut RecommendedRecoveryStep) {
        // The recovery table has accepted the stricter proof, so its step stands.
        if let RecoveryStep::FinishAsFailed { .. } | RecoveryStep::FinishAsNotCharged = decided {
            step.attempt = Some(UnpaidAttemptState::Over);
            return;
        }
        let mut charges = self.charges.iter().copied();
        let open = charges.find(|charge| charge.class == ChargeStatusClass::Open);
        if self.may_be_retried {
            self.revise_retriable(open, step);
        } else if let Some(open) = open {
            self.revise_open_checkout(open, step);
        } else if self.is_failed_call && step.not_charged != Some(true) {
            // Without a proof, the step of the recovery table stands.
        } else if self.is_lookup_complete() {
            self.revise_ended_checkout(step);
        }
    }

    fn revise_retriable(&self, open: Option<&ObservedCharge>, step: &mut RecommendedRecoveryStep) {
        if is_dead_beside_paid_order(self.detail, self.latest, self.policy, &self.terms) {
            return mark_not_charged(step);
        }
        let Some(open) = open else { return };
        step.attempt = Some(UnpaidAttemptState::Payable);
        // Waiting does not end a checkout that the customer has left.
        if step.next == Some(NextStep::Wait) && self.latest.started_at > self.abandoned_at(open) {
            escalate(step, None);
        }
    }

    fn revise_open_checkout(&self, open: &ObservedCharge, step: &mut RecommendedRecoveryStep) {
        // Our database and the provider agree that the attempt has failed.
        let is_declined = self.charges.iter().all(|charge| charge.is_declined());
        if is_declined && self.is_payment_failed() && self.is_lookup_complete() {
            return mark_not_charged(step);
        }
        step.attempt = Some(UnpaidAttemptState::Payable);
        // The provider would still accept a payment that nobody expects, so a person has to cancel the checkout.
        let abandoned_at = self.abandoned_at(open);
        if self.latest.started_at > abandoned_at || self.is_payment_failed() {
            return escalate(step, None);
        }
        let why = "The customer may still be in the checkout.";
        wait(step, why, abandoned_at);
    }

    fn abandoned_at(&self, open: &ObservedCharge) -> Instant {
        let changed_at = self.detail.record.changed_at;
        CHECKOUT_ABANDONED_AFTER.after(open.created_at.map_or(changed_at, |at| at.max(changed_at)))
    }

    fn revise_ended_checkout(&self, step: &mut RecommendedRecoveryStep) {
        // A charge may exist that the provider does not show yet.
        let visible_at = self.all_charges_visible_at();
        if self.latest.started_at <= visible_at {
            if !self.is_payment_failed() {
                let why = "The provider shows no payment so far, but the checkout is recent.";
                wait(step, why, visible_at);
            }
            return;
        }
        // A known paid payment, or any charge of this order, shows that the right account was asked.
        let calibration = self.latest.provider_calibration_result();
        let mut owners = self
            .latest
            .charges()
            .iter()
            .map(|charge| charge.determine_charge_owner(self.detail));
        if calibration == Some(LookUpCalibrationResult::Confirmed)
            || owners
                .any(|owner| matches!(owner, ChargeOwner::ThisPayment | ChargeOwner::ThisOrder))
        {
            return mark_not_charged(step);
        }
        if step.not_charged != Some(true) {
            let why = "The provider found no charge, but there is no paid payment with which to test \
             the API key and account. Look for the charge in the provider's dashboard.";
            escalate(step, Some(why));
        }
    }

    /// Returns the time after which a provider lookup shows every charge that this payment attempt can have made.
    fn all_charges_visible_at(&self) -> Instant {
        let record = &self.detail.record;
        let mut owners = self
            .charges
            .iter()
            .map(|charge| charge.determine_charge_owner(self.detail));
        let mut times = vec![self.detail.last_attempt_at, record.lease.until];
        let mut last_sign = record.changed_at;
        // Unless the provider has ended a charge of this payment, the customer or the service may have gone on trying.
        if !owners.any(|owner| owner == ChargeOwner::ThisPayment) {
            last_sign = CHECKOUT_ABANDONED_AFTER.after(record.changed_at);
            let limit = self.policy.last_send_after;
            times.push(limit.map(|limit| limit.after(record.created_at)));
        }
        let last_attempt = times.into_iter().flatten().fold(last_sign, Instant::max);
        let settled_at = self.terms.settle.after(last_attempt);
        self.policy.skew.after(settled_at)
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

/// Beside a paid payment, the question is whether there is a second charge, which the order's lookup answers.
fn is_failed_call(case: &SupportCase, detail: &RecordDetail) -> bool {
    let record = &detail.record;
    let mut siblings = detail.siblings.iter();
    if siblings.any(|sibling| sibling.status == PaymentStatus::Succeeded) {
        return false;
    }
    let payment = record.payment.as_ref();
    record.service_error.is_some() || payment.is_some_and(|id| case.failed_calls.contains(id))
}

/// Whether the charge may be the outcome of this payment attempt. The verdict separately handles charges that no id
/// links to a payment.
fn may_belong_to_attempt(charge: &ObservedCharge, detail: &RecordDetail) -> bool {
    match charge.determine_charge_owner(detail) {
        ChargeOwner::ThisPayment | ChargeOwner::Contested { .. } => true,
        ChargeOwner::ThisOrder => !detail.siblings.iter().any(|sibling| {
            let stored = sibling.provider_ref.as_ref();
            stored.is_some_and(|id| charge.is_known_by_id(id))
                || charge.reference.as_ref() == Some(&sibling.payment)
        }),
        ChargeOwner::Another { .. } | ChargeOwner::Unnamed => false,
    }
}

fn mark_not_charged(step: &mut RecommendedRecoveryStep) {
    step.attempt = Some(UnpaidAttemptState::Over);
    step.not_charged = Some(true);
    (step.next, step.why, step.look_again) = (None, None, None);
}

fn escalate(step: &mut RecommendedRecoveryStep, why: Option<&str>) {
    step.next = Some(NextStep::Escalate);
    step.why = why.map(str::to_owned);
    step.look_again = None;
}

fn wait(step: &mut RecommendedRecoveryStep, why: &str, until: Instant) {
    step.next = Some(NextStep::Wait);
    step.why = Some(why.to_owned());
    step.look_again = Some(until);
}
