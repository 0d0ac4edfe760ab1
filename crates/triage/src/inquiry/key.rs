//! Says what the lookups and rows of one idempotency key show.

use crate::case::{Payment, SupportCase};
use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome, ObservedCharge};
use payments::ids::{ProviderRef, RecordId};
use payments::next_step::Underway;
use payments::policy::{OperatorContext, Policy, ProviderGuarantees};
use payments::record::{RecordDetail, RecordStatus};
use payments::time::{Instant, Seconds};

/// One idempotency key of a support case, with its idempotency record and its provider lookups.
#[derive(Debug, Clone, Copy)]
pub struct IdempotencyKeyEvidence<'a> {
    pub id: &'a RecordId,
    /// The idempotency record of the key, or `None` if it no longer exists.
    pub detail: Option<&'a RecordDetail>,
    /// The provider lookups for this idempotency key, in any order.
    pub evidence: &'a [Evidence],
    pub underway: Underway,
}

impl<'a> IdempotencyKeyEvidence<'a> {
    pub(super) fn charges(&self) -> impl Iterator<Item = &'a ObservedCharge> + use<'a> {
        self.evidence.iter().flat_map(Evidence::charges)
    }

    /// Returns the latest lookup that got a response.
    pub(super) fn latest_response(&self) -> Option<&'a Evidence> {
        self.evidence
            .iter()
            .filter(|lookup| !matches!(lookup.outcome, LookupOutcome::Unreachable { .. }))
            .max_by_key(|lookup| (lookup.started_at, lookup.id))
    }

    /// Returns why the latest lookup failed, wholly or in part.
    pub(super) fn latest_failure(&self) -> Option<String> {
        let lookups = self.evidence.iter();
        failure(lookups.max_by_key(|lookup| (lookup.started_at, lookup.id))?)
    }

    /// Whether a lookup has found no charge, and none has found one.
    pub(super) fn found_nothing(&self) -> bool {
        let mut outcomes = self.evidence.iter().map(|lookup| &lookup.outcome);
        outcomes
            .clone()
            .any(|outcome| matches!(outcome, LookupOutcome::NotFound { .. }))
            && !outcomes.any(|outcome| matches!(outcome, LookupOutcome::Found { .. }))
    }

    /// Returns the stored charge id, if the provider was asked for it and does not know it.
    pub(super) fn unknown_id(&self) -> Option<ProviderRef> {
        let record = &self.detail?.record;
        let stored = record.provider_ref.as_ref()?;
        let latest = self.latest_response()?;
        // Only a complete lookup after the record's last change is sure to have asked for the id.
        let was_asked = latest.started_at >= record.changed_at
            && !latest.is_from_settlement_or_webhooks()
            && failure(latest).is_none();
        let was_found = self.charges().any(|charge| charge.is_known_by_id(stored));
        (was_asked && !was_found).then(|| stored.clone())
    }

    /// Returns the guarantees of the record's provider, or else of the payment's.
    pub(super) fn guarantees(
        &self,
        case: &SupportCase,
        context: &OperatorContext,
    ) -> ProviderGuarantees {
        let mut payments = case.payments.iter().flatten();
        let payment = payments.find(|row| row.belongs_to_record(self.id));
        let providers = [
            self.detail
                .and_then(|detail| detail.record.provider.as_ref()),
            payment.and_then(|row| row.provider.as_ref()),
        ];
        let known = providers
            .into_iter()
            .find_map(|name| context.terms.get(name?));
        known.copied().unwrap_or_default()
    }

    /// Returns the latest time at which a charge request may have been sent, according to any source.
    pub(super) fn last_attempt(&self, case: &SupportCase, policy: &Policy) -> Option<Instant> {
        let payments = case.payments.iter().flatten();
        let payments = payments.filter(|row| row.belongs_to_record(self.id));
        let requests = case.requests.iter().flatten();
        let requests = requests.filter(|row| row.belongs_to_record(self.id));
        self.detail
            .and_then(|detail| detail.latest_possible_charge_request_time(policy))
            .max(payments.filter_map(Payment::created_at).max())
            .max(requests.filter_map(|row| row.at).max())
    }

    /// Whether the latest lookup found one charge but may have missed another.
    pub(super) fn may_have_missed_another(
        &self,
        case: &SupportCase,
        context: &OperatorContext,
    ) -> bool {
        let Some(latest) = self.latest_response() else {
            return false;
        };
        // A report or an event shows one charge of an unfinished payment, and says nothing about others.
        let status = self.detail.map(|detail| &detail.record.status);
        if latest.is_from_settlement_or_webhooks() && status == Some(&RecordStatus::Processing) {
            return true;
        }
        let LookupOutcome::Found { others, .. } = &latest.outcome else {
            return false;
        };
        if !matches!(others, AbsenceCertainty::MayHaveMissed) {
            return false;
        }
        // The provider's search index lags behind, so it shows a charge only after a while.
        let settle = self.guarantees(case, context).settle;
        let lag = Seconds(context.policy.skew.0.saturating_add(settle.0));
        let last_attempt = self.last_attempt(case, &context.policy);
        last_attempt.is_none_or(|last| latest.started_at <= lag.after(last))
    }
}

fn failure(lookup: &Evidence) -> Option<String> {
    match &lookup.outcome {
        LookupOutcome::Found { unanswered, .. } => unanswered.clone(),
        LookupOutcome::Unreachable { .. } if lookup.had_nothing_to_ask() => None,
        LookupOutcome::Unreachable { why, .. } => Some(why.clone()),
        LookupOutcome::NotFound { .. } => None,
    }
}
