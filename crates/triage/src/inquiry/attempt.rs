//! Decides whether an attempt that took no money is over, or can still be paid.
//!
//! The recovery table answers another question: whether a row may be changed. That takes more proof than telling a
//! customer that a checkout of last week took nothing.

use super::{KeyFile, latest_answer};
use crate::case::{AttemptState, Case, RecordStep};
use crate::verdict::Next;
use payments::calibration::Calibration;
use payments::evidence::{Absence, ChargeOwner, Class, Evidence, LookupOutcome, Observed};
use payments::payment::PaymentStatus;
use payments::policy::{Policy, ProviderTerms};
use payments::record::{RecordDetail, RecordStatus};
use payments::recovery::Step;
use payments::time::{Instant, Seconds, age};

/// A customer who has done nothing for this long has left the checkout.
const ABANDONED_AFTER: Seconds = Seconds(3_600);

/// One operation with a fresh, calibrated look-up that shows no money for it.
pub(super) struct Unpaid<'a> {
    detail: &'a RecordDetail,
    latest: &'a Evidence,
    policy: &'a Policy,
    terms: ProviderTerms,
    /// Its own charges, and those of its order that no other payment stores.
    charges: Vec<&'a Observed>,
    /// Whether a service may send it again. Only the recovery table ends such an operation.
    may_be_retried: bool,
}

impl<'a> Unpaid<'a> {
    /// Returns `None` when money moved or still may, or when the evidence is too weak to say.
    pub(super) fn find(
        case: &Case,
        key: &KeyFile<'a>,
        policy: &'a Policy,
        terms: ProviderTerms,
        now: Instant,
    ) -> Option<Self> {
        let detail = key.detail?;
        let record = &detail.record;
        let latest = latest_answer(key)?;
        let is_calibrated = matches!(
            latest.calibration(),
            Some(Calibration::Confirmed | Calibration::NoPaidRows)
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
        let charges: Vec<&Observed> = latest
            .charges()
            .iter()
            .filter(|hit| concerns(hit, detail))
            .collect();
        let took_nothing = |hit: &&Observed| matches!(hit.class, Class::Failed | Class::Open);
        let stored = record.provider_ref.as_ref();
        let knows_stored_id = stored.is_none_or(|id| charges.iter().any(|hit| hit.is(id)));
        if !charges.iter().all(took_nothing) || !knows_stored_id {
            return None;
        }
        let has_record = case.records.iter().flatten().any(|row| row.is_of(key.id));
        Some(Self {
            detail,
            latest,
            policy,
            terms,
            charges,
            may_be_retried: is_processing && (has_record || record.lease.until.is_some()),
        })
    }

    /// Notes the state of the attempt in `step`, and replaces a next step that would lead nowhere.
    pub(super) fn apply(&self, decided: &Step, step: &mut RecordStep) {
        let open = self.charges.iter().find(|hit| hit.class == Class::Open);
        if matches!(
            decided,
            Step::FinishAsFailed { .. } | Step::FinishAsNotCharged
        ) {
            step.attempt = Some(AttemptState::Over);
        } else if self.may_be_retried {
            step.attempt = open.map(|_| AttemptState::Payable);
            let is_abandoned = |open: &&Observed| self.latest.started_at > self.abandoned_at(open);
            if step.next == Some(Next::Wait) && open.is_some_and(is_abandoned) {
                replace(step, Some(Next::Escalate), None, None);
            }
        } else if let Some(open) = open {
            self.apply_to_open(open, step);
        } else if self.is_complete() {
            self.apply_to_ended(step);
        }
    }

    fn apply_to_open(&self, open: &Observed, step: &mut RecordStep) {
        let was_declined =
            |hit: &&Observed| hit.class == Class::Failed || hit.details.declined_because.is_some();
        if self.is_failed() && self.is_complete() && self.charges.iter().all(was_declined) {
            return end(step);
        }
        let abandoned_at = self.abandoned_at(open);
        step.attempt = Some(AttemptState::Payable);
        if self.latest.started_at > abandoned_at || self.is_failed() {
            replace(step, Some(Next::Escalate), None, None);
        } else {
            let why = "The customer may still be in the checkout.";
            replace(step, Some(Next::Wait), Some(why), Some(abandoned_at));
        }
    }

    fn abandoned_at(&self, open: &Observed) -> Instant {
        let changed_at = self.detail.record.changed_at;
        ABANDONED_AFTER.after(open.created_at.map_or(changed_at, |at| at.max(changed_at)))
    }

    fn apply_to_ended(&self, step: &mut RecordStep) {
        let settles_at = self.settles_at();
        let knows_the_account = self.latest.calibration() == Some(Calibration::Confirmed)
            || self
                .latest
                .charges()
                .iter()
                .any(|hit| is_tied(hit, self.detail));
        if self.latest.started_at <= settles_at {
            if !self.is_failed() {
                let why = "The provider shows no payment so far, but the checkout is recent.";
                replace(step, Some(Next::Wait), Some(why), Some(settles_at));
            }
        } else if knows_the_account {
            end(step);
        } else if step.not_charged != Some(true) {
            let why = "The provider found no charge, but there is no paid payment with which to test \
             the API key and account. Look for the charge in the provider's dashboard.";
            replace(step, Some(Next::Escalate), Some(why), None);
        }
    }

    /// The time after which a look-up shows every charge that the attempt can have made.
    fn settles_at(&self) -> Instant {
        let record = &self.detail.record;
        let has_final_no = self
            .charges
            .iter()
            .any(|hit| hit.owner(self.detail) == ChargeOwner::ThisPayment);
        let last_sign = if has_final_no {
            record.changed_at
        } else {
            ABANDONED_AFTER.after(record.changed_at)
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

    fn is_failed(&self) -> bool {
        self.detail.record.payment_status == Some(PaymentStatus::Failed)
    }

    /// Whether the look-up could not have missed a charge.
    fn is_complete(&self) -> bool {
        matches!(
            self.latest.outcome,
            LookupOutcome::NotFound {
                absence: Absence::Consistent,
                ..
            } | LookupOutcome::Found {
                unanswered: None,
                others: Absence::Consistent,
                ..
            }
        )
    }
}

fn is_tied(hit: &Observed, detail: &RecordDetail) -> bool {
    matches!(
        hit.owner(detail),
        ChargeOwner::ThisPayment | ChargeOwner::ThisOrder
    )
}

/// Whether the charge may be the outcome of this attempt. The verdict handles unattributed charges
/// separately.
fn concerns(hit: &Observed, detail: &RecordDetail) -> bool {
    match hit.owner(detail) {
        ChargeOwner::ThisPayment | ChargeOwner::Contested { .. } => true,
        ChargeOwner::ThisOrder => !detail.siblings.iter().any(|sibling| {
            sibling
                .provider_ref
                .as_ref()
                .is_some_and(|stored| hit.is(stored))
                || hit.reference.as_ref() == Some(&sibling.payment)
        }),
        ChargeOwner::Another { .. } | ChargeOwner::Unnamed => false,
    }
}

fn end(step: &mut RecordStep) {
    step.attempt = Some(AttemptState::Over);
    step.not_charged = Some(true);
    replace(step, None, None, None);
}

fn replace(step: &mut RecordStep, next: Option<Next>, why: Option<&str>, at: Option<Instant>) {
    step.next = next;
    step.why = why.map(str::to_owned);
    step.look_again = at;
}
