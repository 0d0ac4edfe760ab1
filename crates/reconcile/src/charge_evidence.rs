//! What is known about the charges at one provider: the open charges, and the periods that were
//! listed completely.
//!
//! Within those periods, a charge that can matter is either recorded by a paid row or among the open
//! charges. Whatever forgets an open charge therefore forgets its period too.

mod candidates;
mod proving;

use std::collections::BTreeMap;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

use crate::accounts::account_name;
use crate::capabilities::ChargeListProperties;
use crate::coverage::merge_touching_windows;
use crate::failed_calls::ShownAttempts;
use crate::list_check::charge_id_and_aliases;
use crate::listed_periods::{ChargeListingOrigin, ListedChargePeriod, ListedChargePeriods};
use crate::purchases::{ChargeAttribution, MatchedPurchase};
use crate::rows::RowMatchStrength;
use crate::shared::Shared;
use crate::tracked::{ChargeFetchMethod, Custody, TrackedCharge};
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::{DEFAULT_CHARGE_REQUEST_WINDOW, TimeWindow};
use payments::record::PaymentRowState;
use payments::time::{Instant, Seconds};

pub use candidates::{CandidateCharge, CandidateMatchStrength, LookedUpPayment};
pub use proving::{
    AbsenceProofRequest, AbsenceUnprovenReason, ChargeQueryMethod, OrderSearchResult,
    SEARCH_INDEX_BACKLOG,
};

/// The maximum number of charges without a paid payment row that are remembered. Beyond it, the oldest are forgotten.
const MAX_UNRECORDED_CHARGES: usize = 10_000;

/// The maximum number of declines that are remembered. They save a lookup some requests, and show that a call did not fail.
const MAX_DECLINES: usize = 2_000;

/// An attempt that has taken no money is forgotten after this time. The slowest methods, such as
/// bank transfers, expire after about two weeks.
const UNPAID_ATTEMPT_RETENTION: Seconds = Seconds(30 * 86_400);

/// The assumed difference between the provider's clock and ours. This much of the end of each listed period is read
/// again.
const ASSUMED_CLOCK_SKEW: Seconds = Seconds(60);

/// The last time at which a provider query was shown to work, because it found a payment that is known to be paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct LastSuccessfulCalibration {
    at: Instant,
    #[serde(skip)]
    origin: ChargeListingOrigin,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProviderChargeCache {
    /// The provider's charges that are not recorded in any paid payment row, by their primary provider id.
    open: BTreeMap<ProviderRef, Shared<TrackedCharge>>,
    /// The periods whose charges were listed completely, by provider account. The account that owns the API key has the
    /// empty name.
    listed: BTreeMap<String, ListedChargePeriods>,
    calibrated: BTreeMap<ChargeQueryMethod, LastSuccessfulCalibration>,
    /// The time up to which cached charges that no paid row records were evicted, because there were too many.
    forgotten_until: Option<Instant>,
    /// The same for charges that hold money and name no row, any of which may have paid an open payment.
    unattributed_forgotten_until: Option<Instant>,
    /// The same for declines.
    #[serde(skip_serializing_if = "Option::is_none")]
    declines_forgotten_until: Option<Instant>,
}

impl ProviderChargeCache {
    /// Updates the cache with a charge that was just read from the provider. The charge is kept among those that no
    /// paid row records, unless a provider lookup would find it through its payment row.
    pub(super) fn keep_or_remove_charge(
        &mut self,
        charge: &TrackedCharge,
        owner: &ChargeAttribution<'_>,
    ) {
        let (is_open, purchase) = match owner {
            ChargeAttribution::NotKnown => return,
            ChargeAttribution::SomePaidRow => (false, None),
            ChargeAttribution::Nobody | ChargeAttribution::Unreadable(_) => (
                !charge.is_filtered && charge.charge.class != ChargeStatusClass::Failed,
                None,
            ),
            ChargeAttribution::Purchase(owned) => (
                must_cache_charge_for_look_ups(charge, owned),
                Some(owned.purchase.clone()),
            ),
        };
        if is_open {
            let mut may_pay = Vec::new();
            if let ChargeAttribution::Purchase(owned) = owner
                && charge.is_unpaid()
                && owned.best.tie >= RowMatchStrength::Payment
            {
                may_pay.push(owned.best.row.payment.clone());
            }
            self.upsert_charge_without_paid_row(TrackedCharge {
                purchase,
                finding: None,
                may_pay,
                custody: Custody::Progress,
                ..charge.clone()
            });
        } else {
            for id in charge_id_and_aliases(&charge.charge) {
                self.open.remove(id);
            }
        }
    }

    /// Stores a charge. If it is already stored, the more recently fetched version is kept, with the ids of both.
    pub(super) fn upsert_charge_without_paid_row(&mut self, mut charge: TrackedCharge) {
        let ids: Vec<ProviderRef> = charge_id_and_aliases(&charge.charge).cloned().collect();
        let mut entry = None;
        for id in &ids {
            let Some(stored) = self.open.remove(id) else {
                continue;
            };
            let mut earlier = entry.insert(stored).to_inner();
            if earlier.read_at > charge.read_at {
                std::mem::swap(&mut earlier, &mut charge);
            }
            let purchase = charge.purchase.take().or(earlier.purchase.take());
            if earlier.may_pay.is_empty() {
                earlier.may_pay = std::mem::take(&mut charge.may_pay);
            }
            charge.merge_earlier_fetch(earlier);
            (charge.purchase, charge.finding) = (purchase, None);
        }
        let mut entry = entry.unwrap_or_else(|| charge.clone().into());
        entry.set(charge);
        self.open.insert(entry.id().clone(), entry);
    }

    /// Updates the cached copy of a charge after it was fetched again by its id. This applies to charges that no paid
    /// payment row stores.
    pub fn update_refetched_charge(
        &mut self,
        charge: &ObservedCharge,
        account: Option<ProviderAccount>,
        now: Instant,
    ) {
        let mut read = TrackedCharge::new(charge.clone(), account, now);
        read.source = ChargeFetchMethod::Id;
        self.upsert_charge_without_paid_row(read);
    }

    /// Records that a period was listed completely, which means that all of its charges were passed to
    /// [`Self::keep_or_remove_charge`].
    pub(super) fn record_listed_period(
        &mut self,
        account: Option<&ProviderAccount>,
        window: TimeWindow,
        listed_at: Instant,
    ) {
        let periods = self.listed.entry(account_name(account).to_owned());
        periods.or_default().add(ListedChargePeriod {
            window,
            listed_at,
            origin: ChargeListingOrigin::ThisProcess,
        });
    }

    /// Adds all charges and listed periods from `more`, which a provider lookup has gathered. The result is meant for
    /// use by that same lookup.
    pub fn merge_all(&mut self, more: &Self) {
        self.merge_and_trim_periods(more, |period| period.window.to);
    }

    /// Adds the charges and listed periods that one provider lookup has gathered to this cache, for use by later
    /// lookups. The end of each listed period is left out, because charges may still appear in it.
    pub fn merge_except_newest_period_ends(
        &mut self,
        more: &Self,
        list: Option<ChargeListProperties>,
        now: Instant,
    ) {
        self.merge_and_trim_periods(more, |period| {
            listing_is_final_until(period.window, period.listed_at, list)
        });
        self.evict_old_charges(now);
    }

    fn merge_and_trim_periods(
        &mut self,
        more: &Self,
        end: impl Fn(&ListedChargePeriod) -> Instant,
    ) {
        for charge in more.open.values() {
            self.upsert_charge_without_paid_row(charge.to_inner());
        }
        for (account, periods) in &more.listed {
            let known = self.listed.entry(account.clone()).or_default();
            for period in periods.iter() {
                let mut period = *period;
                period.window.to = end(&period);
                known.add(period);
            }
        }
        self.calibrated.extend(&more.calibrated);
    }

    /// Returns true if the cache `more` adds enough new information to this one to justify saving the state again.
    pub fn is_update_worth_saving(&self, more: &Self) -> bool {
        const MIN_NEW_TIME_SPAN_TO_SAVE: Seconds = Seconds(900);
        let is_new = |(id, charge): (&ProviderRef, &Shared<TrackedCharge>)| {
            let known = self.open.get(id);
            known.is_none_or(|known| known.charge.class != charge.charge.class)
        };
        let adds_time = |(account, periods): (&String, &ListedChargePeriods)| {
            let known = self.listed.get(account).cloned().unwrap_or_default();
            (periods.iter())
                .flat_map(|period| known.uncovered_parts_of_window(period.window, |_| true))
                .any(|gap| MIN_NEW_TIME_SPAN_TO_SAVE.after(gap.from) < gap.to)
        };
        let is_due = |(question, new): (&ChargeQueryMethod, &LastSuccessfulCalibration)| {
            let known = self.calibrated.get(question);
            known.is_none_or(|known| MIN_NEW_TIME_SPAN_TO_SAVE.after(known.at) < new.at)
        };
        more.open.iter().any(is_new)
            || more.listed.iter().any(adds_time)
            || more.calibrated.iter().any(is_due)
    }

    /// Forgets which periods were listed, because the provider's list turned out to leave out charges.
    pub(super) fn forget_listed_time_ranges(&mut self) {
        self.listed.clear();
        self.calibrated.remove(&ChargeQueryMethod::List);
    }

    /// Forgets expired unpaid attempts, and the oldest charges if too many are stored.
    pub(super) fn evict_old_charges(&mut self, now: Instant) {
        let expired = UNPAID_ATTEMPT_RETENTION.before(now);
        self.open
            .retain(|_, one| !one.is_unpaid() || one.made_at() > expired);
        let is_decline = |one: &TrackedCharge| one.charge.class == ChargeStatusClass::Failed;
        let declines = self.evict_oldest(MAX_DECLINES, is_decline);
        let newest = declines.iter().map(|decline| decline.made_at()).max();
        self.declines_forgotten_until = self.declines_forgotten_until.max(newest);
        let evicted = self.evict_oldest(MAX_UNRECORDED_CHARGES, |one| !is_decline(one));
        let end = |one: &Shared<TrackedCharge>| ASSUMED_CLOCK_SKEW.after(one.made_at());
        let Some(until) = evicted.iter().map(end).max() else {
            return;
        };
        let unattributed =
            (evicted.iter()).filter(|one| one.purchase.is_none() && !one.is_unpaid());
        self.unattributed_forgotten_until =
            (self.unattributed_forgotten_until).max(unattributed.map(end).max());
        for periods in self.listed.values_mut() {
            periods.forget_periods_up_to(until);
        }
        self.forgotten_until = self.forgotten_until.max(Some(until));
    }

    /// Removes and returns the oldest charges of a kind, so that at most `most` of them are left.
    fn evict_oldest(
        &mut self,
        most: usize,
        is_of_kind: impl Fn(&TrackedCharge) -> bool,
    ) -> Vec<Shared<TrackedCharge>> {
        let of_kind = self
            .charges_without_paid_row()
            .filter(|one| is_of_kind(one));
        let mut times: Vec<Instant> = of_kind.map(TrackedCharge::made_at).collect();
        times.sort_unstable();
        let newest = times.iter().rev().nth(most).copied();
        let evicted = (self.open).extract_if(.., |_, one| {
            is_of_kind(one) && Some(one.made_at()) <= newest
        });
        evicted.map(|(_, one)| one).collect()
    }

    /// Returns whose unpaid checkouts, declines and refunded charges the lists have shown.
    pub(super) fn unpaid_attempts(&self, database: usize, now: Instant) -> ShownAttempts {
        let mut shown = ShownAttempts::default();
        for cached in self.charges_without_paid_row() {
            let Some(purchase) = &cached.purchase else {
                continue;
            };
            if purchase.database_index() != database || cached.has_unrefunded_amount() {
                continue;
            }
            if cached.may_pay.is_empty() {
                shown.purchases.insert(purchase.id().to_owned());
            }
            shown.payments.extend(cached.may_pay.iter().cloned());
        }
        shown.forgotten_until = Some(UNPAID_ATTEMPT_RETENTION.before(now))
            .max(self.forgotten_until)
            .max(self.declines_forgotten_until);
        shown
    }

    pub(super) fn charges_evicted_until(&self) -> Option<Instant> {
        self.forgotten_until
    }

    pub(super) fn unattributed_charges_evicted_until(&self) -> Option<Instant> {
        self.unattributed_forgotten_until
    }

    /// Forgets that a period was listed, because the rows that recorded its charges have changed.
    pub fn forget_period(&mut self, window: TimeWindow) {
        for periods in self.listed.values_mut() {
            periods.remove(window);
        }
    }

    /// Forgets which periods of one account were listed.
    pub(super) fn forget_account(&mut self, account: Option<&ProviderAccount>) {
        self.listed.remove(account_name(account));
    }

    pub(super) fn has_charge(&self, id: &ProviderRef) -> bool {
        self.open.contains_key(id)
    }

    /// Returns the refunded charges since `from` that no row stores or may belong to.
    pub(super) fn refunded_without_row(
        &self,
        from: Instant,
    ) -> impl Iterator<Item = &TrackedCharge> {
        self.charges_without_paid_row().filter(move |kept| {
            kept.purchase.is_none() && kept.made_at() >= from && kept.charge.is_fully_refunded()
        })
    }

    /// Returns the charges of a period that belong to a purchase, have no paid row, and were refunded.
    pub fn refunded_charges(&self, period: TimeWindow) -> Vec<ObservedCharge> {
        self.open
            .values()
            .filter(|kept| {
                kept.purchase.is_some() && (period.from..=period.to).contains(&kept.made_at())
            })
            .filter(|kept| {
                kept.charge.is_fully_refunded() || kept.charge.is_being_refunded_in_full()
            })
            .map(|kept| kept.charge.to_inner())
            .collect()
    }

    /// Returns the parts of these periods that have not been listed on the key's own account.
    pub fn unlisted_parts(&self, periods: &[TimeWindow]) -> Vec<TimeWindow> {
        let listed = self.listed.get(account_name(None));
        let listed = listed.cloned().unwrap_or_default();
        let periods = merge_touching_windows(periods.iter().copied()).into_iter();
        let gaps = periods.flat_map(|period| listed.uncovered_parts_of_window(period, |_| true));
        gaps.collect()
    }

    /// Returns the charges of these periods that no row stores, and that name none.
    pub fn charges_of_nobody(&self, periods: &[TimeWindow]) -> Vec<ObservedCharge> {
        let periods = merge_touching_windows(periods.iter().copied());
        self.charges_without_paid_row()
            .filter(|kept| kept.purchase.is_none() && !kept.is_filtered && !kept.is_unpaid())
            .filter(|kept| periods.iter().any(|period| period.includes(kept.made_at())))
            .map(|kept| kept.charge.to_inner())
            .collect()
    }

    pub(super) fn charges_without_paid_row(&self) -> impl Iterator<Item = &TrackedCharge> {
        self.open.values().map(Deref::deref)
    }

    /// The cache and the tracked charges are stored apart, so after loading them a charge is in memory twice.
    pub(super) fn share_charges_with(
        &mut self,
        tracked: &BTreeMap<ProviderRef, Shared<TrackedCharge>>,
    ) {
        for (id, kept) in &mut self.open {
            if let Some(other) = tracked.get(id)
                && !kept.charge.is_shared_with(&other.charge)
                && kept.charge == other.charge
            {
                kept.charge = other.charge.clone();
            }
        }
    }

    /// Records that a charge could not be fetched again, so that other charges are fetched before it is retried.
    pub(super) fn postpone_refetch(&mut self, id: &ProviderRef, now: Instant) {
        if let Some(kept) = self.open.get_mut(id).filter(|kept| kept.is_unpaid()) {
            kept.read_at = now;
        }
    }
}

/// Returns the time up to which the provider's list of `window`, fetched at `listed_at`, is final. Later charges may
/// still be missing from it, because of the provider's listing delay and clock skew.
pub(super) fn listing_is_final_until(
    window: TimeWindow,
    listed_at: Instant,
    list: Option<ChargeListProperties>,
) -> Instant {
    let delay = list.map_or(Seconds(0), ChargeListProperties::longest_listing_delay);
    window
        .to
        .min(ASSUMED_CLOCK_SKEW.before(delay.before(listed_at)))
}

/// Whether a charge that matches one of our orders or payments has to be remembered for later provider lookups.
fn must_cache_charge_for_look_ups(charge: &TrackedCharge, owned: &MatchedPurchase<'_>) -> bool {
    let row = &owned.best.row;
    if charge.charge.class == ChargeStatusClass::Failed {
        // A decline matters only until its payment is finished. If it names only the order, that may be any of its rows.
        if owned.best.tie >= RowMatchStrength::Payment {
            return row.state == PaymentRowState::Unfinished;
        }
        let mut rows = owned.rows.iter();
        return rows.any(|hit| hit.row.state == PaymentRowState::Unfinished);
    }
    // A lookup lists the time around a row, and so finds the charge of one that stores no id.
    let is_around_row = ASSUMED_CLOCK_SKEW.before(row.created_at) <= charge.made_at()
        && charge.made_at() <= DEFAULT_CHARGE_REQUEST_WINDOW.after(row.created_at);
    let is_found_through_row =
        owned.best.tie == RowMatchStrength::Stored || (row.provider_ref.is_none() && is_around_row);
    !(row.was_paid() && is_found_through_row)
}
