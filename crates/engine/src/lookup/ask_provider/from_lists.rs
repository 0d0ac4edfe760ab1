//! Answers for a large group of payments from lists of charges, where they show one paid charge for a
//! payment and nothing else of its order. The other payments are looked up one by one.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join;

use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookUpCalibrationResult, LookupOutcome,
    LookupSubject, LookupTraceEntry, ObservedCharge,
};
use payments::ids::ProviderRef;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::{Instant, Seconds, age, format_timestamp};
use reconcile::{
    CandidateCharge, CandidateMatchStrength, ChargeListDetailLevel, ChargeListingOrigin,
    ProviderChargeCache, merge_touching_windows,
};

use super::fresh_list::{ChargeReading, ChargeReadings, read_from_list};
use super::{BatchLookup, EvidenceFreshness, PaymentBeingLookedUp};
use crate::clock;
use crate::lookup::account::ProviderAccountContext;

/// Fewer payments than this are always looked up one by one.
pub(crate) const MIN_PAYMENTS_TO_USE_CHARGE_LISTS: usize = 10;

/// The longest period of unlisted charges that a bulk lookup will list. For a longer period, asking the provider about
/// each payment is faster.
const MAX_UNLISTED_DURATION: Seconds = Seconds(3 * 3_600);

/// How many of the shop's paid payments a list may have to page through for each payment of the plan. This is a page
/// and a half. Without the list, a payment costs half a request to a whole one in the plan, and most of another in the run.
const MAX_LISTED_CHARGES_PER_PAYMENT: usize = 150;

/// The same where searches can find the charges. They cost a tenth of a request for each payment, in the plan and again
/// in the run, and a provider allows about half as many of them as of pages.
const MAX_LISTED_CHARGES_BESIDE_SEARCHES: usize = 40;

/// The time limit of a plan's listing. It is long, because the listing is known to be cheaper than what it replaces.
const PLAN_LISTING_TIME_LIMIT: Duration = Duration::from_mins(15);

const LONG_LISTING: Seconds = Seconds(60);

/// The age up to which a saved charge is used without reading it again, at a provider that cannot list refunds and
/// disputes.
pub(super) const MAX_SAVED_CHARGE_AGE: Seconds = Seconds(300);

/// The periods that a batch has to list before the lists can answer for it.
pub(super) struct Listing {
    gaps: Vec<TimeWindow>,
    /// The shop's paid payments in those periods, for each payment that will share the list.
    paid_per_payment: usize,
}

impl Listing {
    /// Whether listing costs little more than searching would.
    pub fn is_short(&self) -> bool {
        self.paid_per_payment < MAX_LISTED_CHARGES_BESIDE_SEARCHES
    }
}

impl BatchLookup<'_> {
    /// Returns a lookup result for each payment that the provider's charge lists cover, so that it needs no request of
    /// its own.
    pub(super) async fn look_up_in_charge_lists(
        &mut self,
        subjects: &[PaymentBeingLookedUp<'_>],
        listing: Listing,
    ) -> Vec<Option<Evidence>> {
        let read_ahead = std::mem::take(&mut self.ahead.listed);
        let read_ahead = current_readings(self.account, read_ahead, self.asked_at);
        let ((), readings) = join(self.list_gaps(listing), read_ahead).await;
        if !self.freshness.accepts_saved() {
            return self.look_up_in_fresh_charge_list(subjects, readings).await;
        }
        let now = clock::now().0;
        if age(self.asked_at, now) > LONG_LISTING {
            // The answers would be old on arrival. Only the charges of the meantime are missing for new ones.
            self.asked_at = now;
            if let Some(listing) = self.weigh_listing(subjects).await {
                self.list_gaps(listing).await;
            }
        }
        self.look_up_in_saved_charges(subjects).await
    }

    async fn can_use_lists(&self) -> bool {
        let list = self.account.scope.capabilities.list;
        (self.freshness.accepts_saved() || self.freshness == EvidenceFreshness::FreshInBulk)
            && self.calibration == LookUpCalibrationResult::Confirmed
            && list.is_some_and(|list| list.items == ChargeListDetailLevel::Whole)
            && !self.account.provider().look_ups_warn_about_paid_charges()
            && !self.store.finish_needs_whole_charge().await
    }

    /// Returns those periods of the orders' lifetimes that have not been listed yet. Returns `None` if lists cannot
    /// answer, or if looking the payments up one by one is faster.
    pub(super) async fn weigh_listing(
        &self,
        subjects: &[PaymentBeingLookedUp<'_>],
    ) -> Option<Listing> {
        if subjects.len() < MIN_PAYMENTS_TO_USE_CHARGE_LISTS || !self.can_use_lists().await {
            return None;
        }
        let gaps_of = |subject: &PaymentBeingLookedUp<'_>| {
            let request =
                self.inputs_for_no_charge_proof(subject, None, ChargeListingOrigin::Saved);
            self.known
                .periods_still_to_list(request.period_to_list_for_order(), &request)
        };
        // A few old payments must not keep the others from sharing a list.
        let each = subjects.iter().map(gaps_of);
        let short: Vec<Vec<TimeWindow>> = each
            .filter(|gaps| total_duration(gaps) <= MAX_UNLISTED_DURATION)
            .collect();
        if short.len() < MIN_PAYMENTS_TO_USE_CHARGE_LISTS {
            return None;
        }
        // A plan begins with its oldest payments, and their periods reach until now. So they cover the later batches too.
        let payments = short.len().saturating_mul(1 + self.later_batches);
        let gaps = merge_touching_windows(short.into_iter().flatten());
        if total_duration(&gaps) > MAX_UNLISTED_DURATION {
            return None;
        }
        let paid_per_payment = self.count_paid(&gaps).await? / payments;
        (paid_per_payment < MAX_LISTED_CHARGES_PER_PAYMENT).then_some(Listing {
            gaps,
            paid_per_payment,
        })
    }

    async fn list_gaps(&mut self, listing: Listing) {
        let time_limit = if self.freshness.accepts_saved() {
            PLAN_LISTING_TIME_LIMIT
        } else {
            self.listing_time_limit()
        };
        self.list_charges_within(time_limit, None, listing.gaps, &[])
            .await;
    }

    /// Counts the paid payments of these periods, which are given newest first.
    async fn count_paid(&self, periods: &[TimeWindow]) -> Option<usize> {
        let oldest_first: Vec<TimeWindow> = periods.iter().rev().copied().collect();
        let counts = self.store.count_paid_payments(&oldest_first).await.ok()?;
        usize::try_from(counts.into_iter().sum::<u64>()).ok()
    }

    async fn look_up_in_saved_charges(
        &self,
        subjects: &[PaymentBeingLookedUp<'_>],
    ) -> Vec<Option<Evidence>> {
        let saved: Vec<Option<CandidateCharge>> = subjects
            .iter()
            .map(|subject| self.paid_charge_if_order_has_no_other(subject))
            .collect();
        let oldest = saved.iter().flatten().map(|saved| saved.read_at).min();
        let changed = match oldest {
            Some(oldest) if oldest < self.asked_at => {
                refunded_or_disputed(self.account, oldest, self.asked_at).await
            }
            Some(_) | None => None,
        };
        let answer = |(subject, saved): (&PaymentBeingLookedUp<'_>, Option<CandidateCharge>)| {
            let CandidateCharge {
                charge, read_at, ..
            } = saved?;
            let is_current = match &changed {
                Some(changed) => !changed.iter().any(|id| charge.is_known_by_id(id)),
                None => MAX_SAVED_CHARGE_AGE.after(read_at) >= self.asked_at,
            };
            let mut evidence = self.evidence_of_charge(subject, charge);
            evidence.mark_as_from_saved_evidence();
            is_current.then_some(evidence)
        };
        subjects.iter().zip(saved).map(answer).collect()
    }

    /// Looks payments up in charge lists that this process has fetched. Saved charges serve only to tell when each
    /// charge was made, and so which periods to list.
    async fn look_up_in_fresh_charge_list(
        &self,
        subjects: &[PaymentBeingLookedUp<'_>],
        mut readings: ChargeReadings,
    ) -> Vec<Option<Evidence>> {
        let saved: Vec<Option<ObservedCharge>> = subjects
            .iter()
            .map(|subject| Some(self.paid_charge_if_order_has_no_other(subject)?.charge))
            .collect();
        let mut unread = Vec::new();
        for (subject, charge) in subjects.iter().zip(&saved) {
            let Some(charge) = charge
                .as_ref()
                .filter(|charge| !readings.contains_key(&charge.provider_ref))
            else {
                continue;
            };
            match self.sole_paid_charge(&self.learned, subject) {
                Some(CandidateCharge {
                    charge: listed,
                    read_at,
                    ..
                }) => {
                    readings.insert(
                        charge.provider_ref.clone(),
                        ChargeReading {
                            charge: listed,
                            read_at,
                        },
                    );
                }
                None => unread.push(charge.clone()),
            }
        }
        readings.extend(Box::pin(read_from_list(self.account.provider(), unread)).await);
        let answer = |(subject, saved): (&PaymentBeingLookedUp<'_>, Option<ObservedCharge>)| {
            let reading = readings.get(&saved?.provider_ref);
            let ChargeReading { charge, read_at } =
                reading.filter(|reading| is_own_paid_charge(&reading.charge, subject))?;
            let mut evidence = self.evidence_of_charge(subject, charge.clone());
            evidence.steps.push(LookupTraceEntry {
                asked: LookupSubject::described("the list of charges around the time of this one"),
                answered: format!("200, read at {}", format_timestamp(*read_at)),
                ..LookupTraceEntry::default()
            });
            Some(evidence)
        };
        subjects.iter().zip(saved).map(answer).collect()
    }

    fn evidence_of_charge(
        &self,
        subject: &PaymentBeingLookedUp<'_>,
        charge: ObservedCharge,
    ) -> Evidence {
        Evidence {
            id: None,
            operator: subject.own.operator.clone(),
            provider: self.account.name().clone(),
            started_at: self.asked_at,
            outcome: LookupOutcome::Found {
                observed: vec![charge],
                unanswered: None,
                others: AbsenceCertainty::MayHaveMissed,
            },
            steps: Vec::new(),
            disputed: None,
        }
    }

    /// Returns a payment's paid charge, if the charges listed from the provider prove that the payment's order has no
    /// other charge.
    fn paid_charge_if_order_has_no_other(
        &self,
        subject: &PaymentBeingLookedUp<'_>,
    ) -> Option<CandidateCharge> {
        let request = self.inputs_for_no_charge_proof(subject, None, ChargeListingOrigin::Saved);
        self.known.prove_all_charges_seen(&request).ok()?;
        self.sole_paid_charge(&self.known, subject)
    }

    fn sole_paid_charge(
        &self,
        among: &ProviderChargeCache,
        subject: &PaymentBeingLookedUp<'_>,
    ) -> Option<CandidateCharge> {
        let candidates = among.candidate_charges(&self.candidate_charge_query(subject));
        let [only] = <[_; 1]>::try_from(candidates).ok()?;
        let is_paid = only.claim == CandidateMatchStrength::Named
            && is_own_paid_charge(&only.charge, subject);
        is_paid.then_some(only)
    }
}

/// Returns the charges that were read ahead for this batch of a plan, and have had no refund or dispute since.
async fn current_readings(
    account: &ProviderAccountContext,
    mut readings: ChargeReadings,
    now: Instant,
) -> ChargeReadings {
    readings.retain(|_, reading| MAX_SAVED_CHARGE_AGE.after(reading.read_at) >= now);
    let Some(oldest) = readings.values().map(|reading| reading.read_at).min() else {
        return readings;
    };
    match refunded_or_disputed(account, oldest, now).await {
        Some(changed) => {
            readings
                .retain(|_, reading| !changed.iter().any(|id| reading.charge.is_known_by_id(id)));
        }
        None => readings.clear(),
    }
    readings
}

/// Returns the charges that got a refund or a dispute since `from`, or `None` if those cannot be listed.
pub(super) async fn refunded_or_disputed(
    account: &ProviderAccountContext,
    from: Instant,
    now: Instant,
) -> Option<BTreeSet<ProviderRef>> {
    if !account.scope.capabilities.lists_changes {
        return None;
    }
    let window = TimeWindow {
        from: MAX_SAVED_CHARGE_AGE.before(from),
        // The provider's clock may be ahead of ours.
        to: MAX_SAVED_CHARGE_AGE.after(now),
    };
    let changes = account
        .provider()
        .list_refunded_or_disputed(window, None)
        .await
        .ok()?;
    changes.refused.is_empty().then_some(changes.charges)
}

fn is_own_paid_charge(charge: &ObservedCharge, subject: &PaymentBeingLookedUp<'_>) -> bool {
    let stored = subject.sent.provider_ref.as_ref();
    subject.sent.account.is_none()
        && !subject.own.has_paid_sibling
        && holds_price(charge, subject.own)
        && charge.has_any_id_from_query(&subject.sent)
        && stored.is_none_or(|id| charge.is_known_by_id(id))
}

/// Whether a charge has succeeded, is for the payment's price, and has no refund.
pub(super) fn holds_price(charge: &ObservedCharge, query: &ProviderLookUpQuery) -> bool {
    charge.class == ChargeStatusClass::Succeeded
        && charge.money.refunded.unwrap_or_default() == 0
        && (query.money.as_ref()).is_none_or(|price| charge.is_for_price(price))
}

fn total_duration(periods: &[TimeWindow]) -> Seconds {
    Seconds(
        periods
            .iter()
            .map(|period| age(period.from, period.to).0)
            .sum(),
    )
}
