//! Answers for a large group of payments from lists of charges, where they show one paid charge for a
//! payment and nothing else of its order. The other payments are looked up one by one.

use std::time::Duration;

use futures_util::future::join;

use payments::evidence::{AbsenceCertainty, LookupOutcome, ObservedCharge};
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age, format_timestamp};
use reconcile::{
    CandidateMatchStrength, ChargeListDetailLevel, ChargeListingOrigin, ProviderChargeCache,
    merge_touching_windows,
};

use super::changes::{Changes, MAX_READING_AGE};
use super::fresh_list::{ChargeReading, ChargeReadings, read_from_list};
use super::{BatchLookup, MIN_PAYMENTS_TO_SHARE, OwnCharges, Settled, Subject, holds_price};
use crate::account::ProviderAccountContext;
use crate::clock;

/// The longest period of unlisted charges that a bulk lookup will list. For a longer period, asking the provider about
/// each payment is faster.
const MAX_UNLISTED_DURATION: Seconds = Seconds(3 * 3_600);

/// How many of the shop's paid payments a list may have to page through for each payment of the plan. This is a page
/// and a half. Without the list, a payment costs half a request to a whole one in the plan, and most of another in the run.
const MAX_LISTED_CHARGES_PER_PAYMENT: u64 = 150;

/// The same where searches can find the charges. They cost a tenth of a request for each payment, in the plan and again
/// in the run, and a provider allows about half as many of them as of pages.
const MAX_LISTED_CHARGES_BESIDE_SEARCHES: u64 = 40;

/// How often lookups one by one list the time of the attempts, at the least: as intents and as charges, in the plan and
/// again in the run. A shared list is read once, and kept.
const READINGS_OF_ATTEMPTS: u64 = 4;

/// The time limit of a plan's listing. It is long, because the listing is known to be cheaper than what it replaces.
const PLAN_LISTING_TIME_LIMIT: Duration = Duration::from_mins(15);

const LONG_LISTING: Seconds = Seconds(60);

/// The periods that a batch has to list before the lists can answer for it.
pub(super) struct Listing {
    gaps: Vec<TimeWindow>,
    /// The shop's paid payments in those periods.
    sales: u64,
    /// The payments that will share the list.
    payments: u64,
}

impl Listing {
    /// Whether listing costs little more than searching would.
    pub fn is_short(&self) -> bool {
        self.sales < self.payments * MAX_LISTED_CHARGES_BESIDE_SEARCHES
    }

    /// Whether listing costs less than looking the payments up one by one, which would list `attempt_sales` too.
    pub fn is_cheaper_than_each(&self, attempt_sales: u64) -> bool {
        self.sales
            < self.payments * MAX_LISTED_CHARGES_PER_PAYMENT + attempt_sales * READINGS_OF_ATTEMPTS
    }
}

impl BatchLookup<'_> {
    async fn can_use_lists(&self) -> bool {
        let list = self.account.scope.capabilities.list;
        (!self.mode.is_fresh() || self.mode.is_for_large_plan())
            && list.is_some_and(|list| list.items == ChargeListDetailLevel::Whole)
            && !self.account.provider().look_ups_warn_about_paid_charges()
            && !self.store.finish_needs_whole_charge().await
    }

    /// Returns those periods of the orders' lifetimes that have not been listed yet. Returns `None` if lists cannot
    /// answer, or if those periods are too long.
    pub(super) async fn weigh_listing(&self, subjects: &[Subject<'_>]) -> Option<Listing> {
        if !self.can_use_lists().await {
            return None;
        }
        let gaps_of = |subject: &Subject<'_>| {
            let request = self.proof_request(subject, None, ChargeListingOrigin::Saved);
            self.known
                .periods_still_to_list(request.period_to_list_for_order(), &request)
        };
        // A few old payments must not keep the others from sharing a list.
        let each = subjects.iter().map(gaps_of);
        let short: Vec<Vec<TimeWindow>> = each
            .filter(|gaps| total_duration(gaps) <= MAX_UNLISTED_DURATION)
            .collect();
        if short.len() < MIN_PAYMENTS_TO_SHARE {
            return None;
        }
        // A plan begins with its oldest payments, and their periods reach until now. So they cover the later batches too.
        let payments = short.len().saturating_mul(1 + self.mode.later_batches);
        let gaps = merge_touching_windows(short.into_iter().flatten());
        if total_duration(&gaps) > MAX_UNLISTED_DURATION {
            return None;
        }
        let oldest_first: Vec<TimeWindow> = gaps.iter().rev().copied().collect();
        let counts = self.store.count_paid_payments(&oldest_first).await.ok()?;
        Some(Listing {
            gaps,
            sales: counts.into_iter().sum(),
            payments: u64::try_from(payments).ok()?,
        })
    }

    pub(super) async fn settle_by_lists<'q>(
        &mut self,
        subjects: &[Subject<'q>],
        listing: Listing,
    ) -> Settled<'q> {
        if self.mode.is_fresh() {
            let ahead = self.read_ahead().map(|ahead| ahead.listed.clone());
            let ahead = keep_current(self.account, ahead.unwrap_or_default(), self.asked_at);
            let listing =
                self.list_charges_within(self.listing_time_limit(), None, listing.gaps, &[]);
            let ((), readings) = join(listing, ahead).await;
            return self.settle_by_fresh_lists(subjects, readings).await;
        }
        self.list_charges_within(PLAN_LISTING_TIME_LIMIT, None, listing.gaps, &[])
            .await;
        let now = clock::now().0;
        if age(self.asked_at, now) > LONG_LISTING {
            // The answers would be old on arrival. Only the charges of the meantime are missing for new ones.
            self.asked_at = now;
            if let Some(listing) = self.weigh_listing(subjects).await {
                self.list_charges_within(PLAN_LISTING_TIME_LIMIT, None, listing.gaps, &[])
                    .await;
            }
        }
        self.settle_by_saved_charges(subjects).await
    }

    async fn settle_by_saved_charges<'q>(&self, subjects: &[Subject<'q>]) -> Settled<'q> {
        let saved = self.only_charges_of_orders(subjects);
        let oldest = saved.iter().flatten().map(|saved| saved.read_at).min();
        let changes = Changes::since(self.account, oldest, self.asked_at).await;
        let settle = |(subject, saved): (&Subject<'q>, Option<ChargeReading>)| {
            let ChargeReading { charge, read_at } = saved?;
            let is_current = match changes {
                Changes::Listed(_) => !changes.may_include(&charge),
                Changes::NotKnown => MAX_READING_AGE.after(read_at) >= self.asked_at,
            };
            let mut found = self.with_listed_charge(subject, charge);
            found.evidence.mark_as_from_saved_evidence();
            is_current.then_some(found)
        };
        subjects.iter().zip(saved).map(settle).collect()
    }

    /// Uses only lists that this process has fetched. A saved charge just tells which period to list.
    async fn settle_by_fresh_lists<'q>(
        &self,
        subjects: &[Subject<'q>],
        mut readings: ChargeReadings,
    ) -> Settled<'q> {
        let saved = self.only_charges_of_orders(subjects);
        let mut unread = Vec::new();
        for (subject, saved) in subjects.iter().zip(&saved) {
            if let Some(ChargeReading { charge, .. }) = saved
                && !readings.contains_key(&charge.provider_ref)
            {
                match self.sole_paid_charge(&self.learned, subject) {
                    Some(listed) => readings.extend([(charge.provider_ref.clone(), listed)]),
                    None => unread.push(charge.clone()),
                }
            }
        }
        readings.extend(Box::pin(read_from_list(self.account.provider(), unread)).await);
        let settle = |(subject, saved): (&Subject<'q>, Option<ChargeReading>)| {
            let ChargeReading { charge, read_at } = readings.get(&saved?.charge.provider_ref)?;
            let mut found = self.with_listed_charge(subject, charge.clone());
            found.evidence.note_step(
                "the list of charges around the time of this one",
                format!("200, read at {}", format_timestamp(*read_at)),
            );
            is_own_paid_charge(charge, subject).then_some(found)
        };
        subjects.iter().zip(saved).map(settle).collect()
    }

    fn with_listed_charge<'q>(
        &self,
        subject: &Subject<'q>,
        charge: ObservedCharge,
    ) -> OwnCharges<'q> {
        let outcome = LookupOutcome::Found {
            observed: vec![charge],
            unanswered: None,
            others: AbsenceCertainty::MayHaveMissed,
        };
        let evidence = self.evidence_without_request(subject.own, outcome);
        OwnCharges::new(subject.clone(), evidence.into())
    }

    /// Returns each payment's paid charge, if the listed charges prove that its order has no other.
    fn only_charges_of_orders(&self, subjects: &[Subject<'_>]) -> Vec<Option<ChargeReading>> {
        let only_charge = |subject| {
            let request = self.proof_request(subject, None, ChargeListingOrigin::Saved);
            self.known.prove_all_charges_seen(&request).ok()?;
            self.sole_paid_charge(&self.known, subject)
        };
        subjects.iter().map(only_charge).collect()
    }

    fn sole_paid_charge(
        &self,
        among: &ProviderChargeCache,
        subject: &Subject<'_>,
    ) -> Option<ChargeReading> {
        let candidates = among.candidate_charges(&self.candidate_query(subject));
        let [only] = <[_; 1]>::try_from(candidates).ok()?;
        let is_paid = only.claim == CandidateMatchStrength::Named
            && is_own_paid_charge(&only.charge, subject);
        is_paid.then_some(ChargeReading {
            charge: only.charge,
            read_at: only.read_at,
        })
    }
}

/// Keeps those of the charges that were read ahead which are recent, and have had no refund or dispute since.
async fn keep_current(
    account: &ProviderAccountContext,
    mut readings: ChargeReadings,
    now: Instant,
) -> ChargeReadings {
    readings.retain(|_, reading| MAX_READING_AGE.after(reading.read_at) >= now);
    let oldest = readings.values().map(|reading| reading.read_at).min();
    let changes = Changes::since(account, oldest, now).await;
    readings.retain(|_, reading| !changes.may_include(&reading.charge));
    readings
}

fn is_own_paid_charge(charge: &ObservedCharge, subject: &Subject<'_>) -> bool {
    let stored = subject.sent.provider_ref.as_ref();
    subject.sent.account.is_none()
        && !subject.own.has_paid_sibling
        && holds_price(charge, subject.own)
        && charge.has_any_id_from_query(&subject.sent)
        && stored.is_none_or(|id| charge.is_known_by_id(id))
}

fn total_duration(periods: &[TimeWindow]) -> Seconds {
    Seconds(
        periods
            .iter()
            .map(|period| age(period.from, period.to).0)
            .sum(),
    )
}
