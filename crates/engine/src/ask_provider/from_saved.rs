//! Answers for a large group of payments from the saved evidence, where it shows one paid charge for
//! a payment and nothing else of its order. A run reads that charge again before it changes anything.

use std::collections::BTreeSet;

use payments::calibration::Calibration;
use payments::evidence::{Absence, Class, Evidence, LookupOutcome};
use payments::ids::ProviderRef;
use payments::live::{Candidate, Claim, ListItems, Origin, union};
use payments::query::Window;
use payments::time::{Instant, Seconds, age};

use super::{Basis, LookUp, Subject};

/// Up to this many payments are always looked up at the provider.
const SMALL_GROUP: usize = 10;

/// If more time than this is missing from the evidence, asking about each payment is faster.
const LONGEST_GAP: Seconds = Seconds(1_800);

/// The age up to which a charge is used where refunds and disputes cannot be listed.
const RECENT: Seconds = Seconds(300);

impl LookUp<'_> {
    /// Returns a result for each payment that needs no request of its own.
    pub(super) async fn answer_from_saved(
        &mut self,
        subjects: &[Subject<'_>],
    ) -> Vec<Option<Evidence>> {
        let none = vec![None; subjects.len()];
        let list = self.account.scope.capabilities.list;
        let is_possible = self.basis == Basis::Saved
            && subjects.len() > SMALL_GROUP
            && self.calibration == Calibration::Confirmed
            && list.is_some_and(|list| list.items == ListItems::Whole);
        if !is_possible {
            return none;
        }
        let saved: Vec<(&Subject<'_>, Candidate)> = subjects
            .iter()
            .filter_map(|subject| Some((subject, self.only_paid_charge(subject)?)))
            .collect();
        let Some(oldest) = saved.iter().map(|(_, one)| one.read_at).min() else {
            return none;
        };
        let gaps = union(saved.iter().flat_map(|(subject, _)| {
            let request = self.proof_request(subject, None, Origin::Saved);
            self.known.unlisted(request.whole_life(), &request)
        }));
        let missing: u64 = gaps.iter().map(|gap| age(gap.from, gap.to).0).sum();
        if Seconds(missing) > LONGEST_GAP {
            return none;
        }
        self.list(None, gaps, &[]).await;
        let changed = self.changed_since(oldest).await;
        let answer = |subject: &Subject<'_>| {
            let Candidate {
                charge, read_at, ..
            } = self.only_paid_charge(subject)?;
            let is_current = match &changed {
                Some(changed) => !changed.iter().any(|id| charge.is(id)),
                None => RECENT.after(read_at) >= self.asked_at,
            };
            let request = self.proof_request(subject, None, Origin::Saved);
            self.known.prove(&request).ok().filter(|_| is_current)?;
            let mut evidence = Evidence {
                id: None,
                operator: subject.own.operator.clone(),
                provider: self.account.name().clone(),
                started_at: self.asked_at,
                outcome: LookupOutcome::Found {
                    observed: vec![charge],
                    unanswered: None,
                    others: Absence::MayHaveMissed,
                },
                steps: Vec::new(),
                disputed: None,
            };
            evidence.mark_as_saved();
            Some(evidence)
        };
        subjects.iter().map(answer).collect()
    }

    fn only_paid_charge(&self, subject: &Subject<'_>) -> Option<Candidate> {
        let mut candidates = self.known.candidates(&self.inquiry(subject));
        let only = candidates.pop().filter(|_| candidates.is_empty())?;
        let stored = subject.sent.provider_ref.as_ref();
        let is_paid = subject.sent.account.is_none()
            && only.claim == Claim::Named
            && only.charge.class == Class::Succeeded
            && only.charge.money.refunded.unwrap_or_default() == 0
            && only.charge.has_own_id_of(&subject.sent)
            && stored.is_none_or(|id| only.charge.is(id));
        is_paid.then_some(only)
    }

    /// Returns the charges that got a refund or a dispute, or `None` if those cannot be listed.
    async fn changed_since(&self, from: Instant) -> Option<BTreeSet<ProviderRef>> {
        if !self.account.scope.capabilities.lists_changes {
            return None;
        }
        let window = Window {
            from: RECENT.before(from),
            to: self.asked_at,
        };
        let changes = self
            .account
            .provider()
            .changed_in(window, None)
            .await
            .ok()?;
        changes.refused.is_empty().then_some(changes.charges)
    }
}
