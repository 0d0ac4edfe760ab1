//! Answers for a large group of payments from lists of charges, where they show one paid charge for a
//! payment and nothing else of its order. The other payments are looked up one by one.

use std::collections::BTreeSet;

use payments::calibration::Calibration;
use payments::evidence::{Absence, Class, Evidence, LookupOutcome, LookupStep, Observed};
use payments::ids::ProviderRef;
use payments::live::{Candidate, ChargeEvidence, Claim, ListItems, Origin, union};
use payments::query::Window;
use payments::time::{Instant, Seconds, age, stamp};

use super::{Basis, LookUp, Subject};

/// Fewer payments than this are always looked up one by one.
const SMALLEST_GROUP: usize = 10;

/// If more time than this is missing from the evidence, asking about each payment is faster.
const LONGEST_GAP: Seconds = Seconds(3 * 3_600);
const LONGEST_GAP_IF_BUSY: Seconds = Seconds(1_800);

/// The age up to which a charge is used where refunds and disputes cannot be listed.
const RECENT: Seconds = Seconds(300);

/// Charges that are at most twice this time apart are listed together.
const MARGIN: Seconds = Seconds(30);

/// A period with fewer of the group's charges is not listed, because reading them by id is faster.
const FEWEST_IN_PERIOD: usize = 3;

impl LookUp<'_> {
    /// Returns a result for each payment that needs no request of its own.
    pub(super) async fn answer_from_lists(
        &mut self,
        subjects: &[Subject<'_>],
    ) -> Vec<Option<Evidence>> {
        let list = self.account.scope.capabilities.list;
        let is_possible = self.basis != Basis::Fresh
            && subjects.len() >= SMALLEST_GROUP
            && self.calibration == Calibration::Confirmed
            && list.is_some_and(|list| list.items == ListItems::Whole)
            && !self.account.provider().has_caveats_on_paid_charges();
        if !is_possible || !self.list_missing_periods(subjects).await {
            return vec![None; subjects.len()];
        }
        if self.basis == Basis::Saved {
            self.answer_from_saved(subjects).await
        } else {
            self.answer_from_new_list(subjects).await
        }
    }

    /// Lists what the evidence lacks of the orders' lives. Returns false if that would take too long.
    async fn list_missing_periods(&mut self, subjects: &[Subject<'_>]) -> bool {
        let longest = if self.state.is_busy() {
            LONGEST_GAP_IF_BUSY
        } else {
            LONGEST_GAP
        };
        let gaps_of = |subject: &Subject<'_>| {
            let request = self.proof_request(subject, None, Origin::Saved);
            self.known.unlisted(request.whole_life(), &request)
        };
        // A few old payments must not keep the others from sharing a list.
        let each = subjects.iter().map(gaps_of);
        let short: Vec<Vec<Window>> = each.filter(|gaps| length(gaps) <= longest).collect();
        let is_worth_it = short.len() >= SMALLEST_GROUP;
        let gaps = union(short.into_iter().flatten());
        if !is_worth_it || length(&gaps) > longest {
            return false;
        }
        self.list(None, gaps, &[]).await;
        true
    }

    async fn answer_from_saved(&self, subjects: &[Subject<'_>]) -> Vec<Option<Evidence>> {
        let saved: Vec<Option<Candidate>> = subjects
            .iter()
            .map(|subject| self.only_proven_charge(subject))
            .collect();
        let oldest = saved.iter().flatten().map(|one| one.read_at).min();
        let changed = match oldest {
            Some(oldest) if oldest < self.asked_at => self.changed_since(oldest).await,
            Some(_) | None => None,
        };
        let answer = |(subject, saved): (&Subject<'_>, Option<Candidate>)| {
            let Candidate {
                charge, read_at, ..
            } = saved?;
            let is_current = match &changed {
                Some(changed) => !changed.iter().any(|id| charge.is(id)),
                None => RECENT.after(read_at) >= self.asked_at,
            };
            let mut evidence = self.evidence_of(subject, charge);
            evidence.mark_as_saved();
            is_current.then_some(evidence)
        };
        subjects.iter().zip(saved).map(answer).collect()
    }

    /// The saved evidence says only when each charge was made. The charge itself is taken from a list
    /// that this look-up has read.
    async fn answer_from_new_list(&mut self, subjects: &[Subject<'_>]) -> Vec<Option<Evidence>> {
        let unread = subjects
            .iter()
            .filter(|subject| self.only_paid_charge(&self.learned, subject).is_none());
        let times: Vec<Instant> = unread
            .filter_map(|subject| self.only_proven_charge(subject)?.charge.created_at)
            .collect();
        let mut periods = union(times.iter().map(|at| Window {
            from: MARGIN.before(*at),
            to: MARGIN.after(*at).min(self.asked_at),
        }));
        periods.retain(|Window { from, to }| {
            times.iter().filter(|at| (from..=to).contains(at)).count() >= FEWEST_IN_PERIOD
        });
        self.list(None, periods, &[]).await;
        let answer = |subject: &Subject<'_>| {
            self.only_proven_charge(subject)?;
            let Candidate {
                charge, read_at, ..
            } = self.only_paid_charge(&self.learned, subject)?;
            let mut evidence = self.evidence_of(subject, charge);
            evidence.steps.push(LookupStep {
                asked: "the list of charges around the time of this one".to_owned(),
                answered: format!("200, read at {}", stamp(read_at)),
                ..LookupStep::default()
            });
            Some(evidence)
        };
        subjects.iter().map(answer).collect()
    }

    fn evidence_of(&self, subject: &Subject<'_>, charge: Observed) -> Evidence {
        Evidence {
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
        }
    }

    /// Returns a payment's paid charge, if the evidence proves that its order has no other.
    fn only_proven_charge(&self, subject: &Subject<'_>) -> Option<Candidate> {
        let request = self.proof_request(subject, None, Origin::Saved);
        self.known.prove(&request).ok()?;
        self.only_paid_charge(&self.known, subject)
    }

    fn only_paid_charge(&self, among: &ChargeEvidence, subject: &Subject<'_>) -> Option<Candidate> {
        let mut candidates = among.candidates(&self.inquiry(subject));
        let only = candidates.pop().filter(|_| candidates.is_empty())?;
        let stored = subject.sent.provider_ref.as_ref();
        let is_paid = subject.sent.account.is_none()
            && !subject.own.has_paid_sibling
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

fn length(periods: &[Window]) -> Seconds {
    Seconds(periods.iter().map(|one| age(one.from, one.to).0).sum())
}
