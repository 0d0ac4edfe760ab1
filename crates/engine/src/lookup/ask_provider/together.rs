//! Finds the paid charges of a plan's payments with a few requests for all of them, whether they are one or 10,000.
//!
//! It lists the charges since their orders began, or has [`super::busy_shop`] search for them.
//! A payment whose paid charge is not found in that way is left to [`BatchLookup::ask_about_each`].

use std::collections::BTreeMap;

use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, LookUpCalibrationResult, LookupOutcome, ObservedCharge,
};
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::{Seconds, age};
use reconcile::{CandidateCharge, CandidateMatchStrength, ChargeListingOrigin};

use super::changes::Changes;
use super::periods::{WeighedPeriods, sales_for, time_of};
use super::{BatchLookup, OwnCharges, ProviderRole, Subject};
use crate::account::MIN_PAYMENTS_TO_SHARE;
use crate::clock;

/// The longest time that is listed for one order. A few old payments must not keep the others from sharing a list.
const MAX_UNLISTED_DURATION: Seconds = Seconds(3 * 3_600);

/// Only a list shows a second charge that carries none of our ids. So this many sales are listed even for one payment,
/// which takes about a second.
const SALES_ALWAYS_LISTED: u64 = 2_000;

/// The further sales that are listed for each payment, since asking about it would cost a request or two.
const SALES_PER_PAYMENT: u64 = 150;

/// The same where a search finds ten orders at a time. A provider allows about half as many searches as pages.
const SALES_PER_SEARCHED_PAYMENT: u64 = 40;

/// The age up to which a plan uses a saved charge if the refunds and disputes since cannot be listed.
const MAX_SAVED_CHARGE_AGE: Seconds = Seconds(300);

/// What has been found for some of the payments, by their positions.
pub(super) type Settled<'q> = BTreeMap<usize, OwnCharges<'q>>;

impl BatchLookup<'_> {
    pub(super) async fn find_own_charges<'q>(
        &mut self,
        subjects: Vec<Subject<'q>>,
    ) -> Vec<OwnCharges<'q>> {
        let mut found = Box::pin(self.read_together(&subjects)).await;
        let (positions, rest): (Vec<usize>, Vec<_>) = (subjects.into_iter().enumerate())
            .filter(|(position, _)| !found.contains_key(position))
            .unzip();
        found.extend(positions.into_iter().zip(self.ask_about_each(rest).await));
        found.into_values().collect()
    }

    async fn read_together<'q>(&mut self, subjects: &[Subject<'q>]) -> Settled<'q> {
        if !self.purpose.is_for_plan()
            || self.role == ProviderRole::Other
            || self.calibration != LookUpCalibrationResult::Confirmed
        {
            return Settled::new();
        }
        if let Some(busy) = self.recent_busy_times(subjects) {
            return Box::pin(self.search_busy_times(subjects, busy)).await;
        }
        let listing = Box::pin(self.weigh_orders(subjects)).await;
        let is_short = |listing: &WeighedPeriods| {
            listing.sales <= most_sales(subjects, SALES_PER_SEARCHED_PAYMENT)
        };
        if !listing.as_ref().is_some_and(is_short) && self.account.provider().can_share_searches() {
            let busy = self.count_busy_times(subjects).await;
            let searched = Box::pin(self.search_busy_times(subjects, busy)).await;
            if !searched.is_empty() {
                return searched;
            }
        }
        let Some(listing) = listing else {
            return Settled::new();
        };
        self.list_weighed(listing).await;
        if !self.purpose.is_fresh() {
            Box::pin(self.catch_up_after_long_listing(subjects)).await;
        }
        Box::pin(self.settle_by_lists(subjects)).await
    }

    /// A lookup is as old as its oldest request, so a long listing would leave the plan outdated. Its charges are then
    /// treated like saved ones, and the time since is listed too.
    async fn catch_up_after_long_listing(&mut self, subjects: &[Subject<'_>]) {
        let now = clock::now().0;
        if age(self.asked_at, now).0 <= self.store.policy().evidence_freshness.0 / 2 {
            return;
        }
        self.asked_at = now;
        self.listed.clear();
        if let Some(rest) = Box::pin(self.weigh_orders(subjects)).await {
            self.list_weighed(rest).await;
        }
    }

    /// Returns what has to be listed for these orders, unless that costs more than asking about each.
    async fn weigh_orders(&self, subjects: &[Subject<'_>]) -> Option<WeighedPeriods> {
        if !self.can_lists_show_whole_charges().await {
            return None;
        }
        let periods = |subject, accepts| self.periods_of_order(subject, accepts, subjects.len());
        let beside_saved = |subject| periods(subject, ChargeListingOrigin::Saved);
        if self.purpose.is_fresh() {
            // A change relies on saved lists for a second charge only where it would take long to repeat them.
            let afresh = subjects.iter().filter_map(|subject| {
                periods(subject, ChargeListingOrigin::ThisProcess).or_else(|| beside_saved(subject))
            });
            let most = most_sales(subjects, SALES_PER_SEARCHED_PAYMENT);
            let weighed = self.weigh(afresh.flatten().collect(), most).await;
            if weighed.is_some() {
                return weighed;
            }
        }
        let wanted = subjects.iter().filter_map(beside_saved).flatten().collect();
        self.weigh(wanted, most_sales(subjects, SALES_PER_PAYMENT))
            .await
    }

    /// Returns the unlisted parts of an order's life, and the time of its charge if that has to be read again.
    fn periods_of_order(
        &self,
        subject: &Subject<'_>,
        accepts: ChargeListingOrigin,
        payments: usize,
    ) -> Option<Vec<TimeWindow>> {
        let request = self.proof_request(subject, None, accepts);
        let life = request.period_to_list_for_order();
        let mut periods = self.known.periods_still_to_list(life, &request);
        let unlisted: u64 = periods.iter().map(|gap| age(gap.from, gap.to).0).sum();
        if unlisted > MAX_UNLISTED_DURATION.0 || !can_be_listed(&subject.sent) {
            return None;
        }
        let takes_saved = !self.purpose.is_fresh() && payments >= MIN_PAYMENTS_TO_SHARE;
        match self.candidates(subject).as_slice() {
            [only] if !takes_saved => periods.extend(time_of(&only.charge)),
            // The charge that a paid row stores is not saved.
            [] if subject.sent.provider_ref.is_some() => {
                periods.extend(subject.sent.window.map(|attempts| TimeWindow {
                    to: attempts.to.min(life.to),
                    ..attempts
                }));
            }
            _ => {}
        }
        Some(periods)
    }

    /// Two are enough to show that a list does not settle the payment.
    fn candidates(&self, subject: &Subject<'_>) -> Vec<CandidateCharge> {
        let all = self.known.candidate_charges(self.candidate_query(subject));
        all.take(2).collect()
    }

    /// Settles the payments whose orders have been listed whole, and have one paid charge and no other.
    async fn settle_by_lists<'q>(&self, subjects: &[Subject<'q>]) -> Settled<'q> {
        let (mut settled, mut saved) = (Settled::new(), Vec::new());
        for (position, subject) in subjects.iter().enumerate() {
            let request = self.proof_request(subject, None, ChargeListingOrigin::Saved);
            if self.known.prove_all_charges_seen(&request).is_err() {
                continue;
            }
            let mut candidates = self.candidates(subject);
            let id = match candidates.as_slice() {
                [] => subject.sent.provider_ref.as_ref(),
                [only] if only.claim == CandidateMatchStrength::Named => {
                    Some(&only.charge.provider_ref)
                }
                _ => continue,
            };
            match id.and_then(|id| self.listed.get(id)) {
                Some(charge) => {
                    let found = self.with_paid_charge(subject, charge).map(|mut found| {
                        found.evidence.note_step(LIST_OF_ORDER, "200".to_owned());
                        (position, found)
                    });
                    settled.extend(found);
                }
                None => saved.extend(candidates.pop().map(|only| (position, subject, only))),
            }
        }
        if self.purpose.is_fresh() {
            return settled;
        }
        let oldest = saved.iter().map(|(.., only)| only.read_at).min();
        let changes = Changes::since(self.account, oldest, self.asked_at).await;
        for (position, subject, only) in saved {
            let is_current = match changes {
                Changes::Listed(_) => !changes.may_include(&only.charge),
                Changes::NotKnown => MAX_SAVED_CHARGE_AGE.after(only.read_at) >= self.asked_at,
            };
            if is_current && let Some(mut found) = self.with_paid_charge(subject, &only.charge) {
                found.evidence.mark_as_from_saved_evidence();
                settled.insert(position, found);
            }
        }
        settled
    }

    /// Returns a lookup that has found this charge, if that is the payment's own and holds its money.
    fn with_paid_charge<'q>(
        &self,
        subject: &Subject<'q>,
        charge: &ObservedCharge,
    ) -> Option<OwnCharges<'q>> {
        let sent = &subject.sent;
        let is_own = charge.has_any_id_from_query(sent)
            && (sent.provider_ref.as_ref()).is_none_or(|id| charge.is_known_by_id(id));
        if !is_own || !can_be_listed(sent) || !holds_price(charge, subject.own) {
            return None;
        }
        let evidence = self.evidence_without_request(subject.own, found_only(charge));
        Some(OwnCharges::new(subject.clone(), evidence.into()))
    }
}

pub(super) const LIST_OF_ORDER: &str = "the list of the charges of that time";

pub(super) fn found_only(charge: &ObservedCharge) -> LookupOutcome {
    LookupOutcome::Found {
        observed: vec![charge.clone()],
        unanswered: None,
        others: AbsenceCertainty::MayHaveMissed,
    }
}

fn most_sales(subjects: &[Subject<'_>], per_payment: u64) -> u64 {
    SALES_ALWAYS_LISTED + sales_for(subjects.len(), per_payment)
}

/// A list of charges lacks the checkout that a sibling has left open, which stops a resume.
fn can_be_listed(sent: &ProviderLookUpQuery) -> bool {
    sent.account.is_none() && sent.siblings == 0
}

/// Whether a charge has succeeded, is for the payment's price, and has no refund.
pub(super) fn holds_price(charge: &ObservedCharge, query: &ProviderLookUpQuery) -> bool {
    charge.class == ChargeStatusClass::Succeeded
        && charge.money.refunded.unwrap_or_default() == 0
        && (query.money.as_ref()).is_none_or(|price| charge.is_for_price(price))
}
