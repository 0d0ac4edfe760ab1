//! Collects what a lookup learns from lists: the charges that no paid row records, and the periods that are complete.

use std::collections::BTreeSet;

use crate::charge_evidence::{ChargeQueryMethod, ProviderChargeCache};
use crate::coverage::CoveredTimeIntervals;
use crate::list_check::{ListCompletenessCheck, ListedChargeIds, charge_id_and_aliases};
use crate::listed::ListedCharge;
use crate::purchases::{ChargeAttribution, match_to_purchases};
use crate::rows::{DatabaseRowMatches, PaymentRow, RowMatchStrength};
use crate::state::{LiveReconciliationSettings, ReconciliationFailure, ReconciliationState};
use crate::tracked::TrackedCharge;
use payments::evidence::ObservedCharge;
use payments::ids::{PaymentId, ProviderAccount, ProviderRef};
use payments::query::TimeWindow;
use payments::time::Instant;

/// The number of paid rows without a listed charge whose ids are read, to test the list.
const MAX_UNLISTED_IDS: usize = 3;

pub struct ChargeCollector<'s> {
    state: &'s ReconciliationState,
    scope: &'s LiveReconciliationSettings,
    /// The account that the payments' rows name.
    account: Option<ProviderAccount>,
    now: Instant,
    collected: ProviderChargeCache,
    /// The collected charges with their payers, which the cache leaves out, and the charges with one of `wanted`.
    whole: Vec<ObservedCharge>,
    wanted: BTreeSet<ProviderRef>,
    ids: ListedChargeIds,
    /// The periods that were listed on `account`.
    own_times: CoveredTimeIntervals,
    /// The rows that store a listed charge, each with its database.
    matched: BTreeSet<(usize, PaymentId)>,
    unlisted_ids: Vec<ProviderRef>,
    check: ListCompletenessCheck,
}

impl<'s> ChargeCollector<'s> {
    pub fn new(
        state: &'s ReconciliationState,
        scope: &'s LiveReconciliationSettings,
        account: Option<ProviderAccount>,
        now: Instant,
    ) -> Self {
        Self {
            state,
            scope,
            account,
            now,
            collected: ProviderChargeCache::default(),
            whole: Vec::new(),
            wanted: BTreeSet::new(),
            ids: ListedChargeIds::default(),
            own_times: CoveredTimeIntervals::default(),
            matched: BTreeSet::new(),
            unlisted_ids: Vec::new(),
            check: ListCompletenessCheck::default(),
        }
    }

    /// Has these charges returned too, although paid rows may record them.
    pub fn keep_whole(&mut self, ids: BTreeSet<ProviderRef>) {
        self.wanted = ids;
    }

    pub fn account(&self) -> Option<&ProviderAccount> {
        self.account.as_ref()
    }

    pub fn is_platform_sale(&self, listed: &ListedCharge) -> bool {
        listed.is_platform_sale(|| listed.account == self.account)
    }

    pub fn add_charges(&mut self, charges: Vec<ListedCharge>, rows: &[Option<DatabaseRowMatches>]) {
        let owners = match_to_purchases(charges.len(), rows);
        for (listed, owner) in charges.into_iter().zip(owners) {
            self.ids.add_charge_ids(&listed.charge);
            if owner.is_ours() {
                self.note_that_list_works();
            }
            if let ChargeAttribution::Purchase(owned) = &owner
                && owned.best.tie == RowMatchStrength::Stored
            {
                let payment = owned.best.row.payment.clone();
                (self.matched).insert((owned.purchase.database_index(), payment));
            }
            let is_wanted = listed.charge.passes(&self.scope.filter, &listed.fields)
                && self.is_platform_sale(&listed);
            let mut charge = TrackedCharge::new(listed.charge.clone(), listed.account, self.now);
            charge.is_filtered = !is_wanted;
            self.collected.keep_or_remove_charge(&charge, &owner);
            if self.collected.has_charge(charge.id())
                || charge_id_and_aliases(&listed.charge).any(|id| self.wanted.contains(id))
            {
                self.whole.push(listed.charge);
            }
        }
    }

    /// Records that all charges of a period on one account have been added.
    pub fn add_period(&mut self, account: Option<&ProviderAccount>, window: TimeWindow) {
        (self.collected).record_listed_period(account, window, self.now);
    }

    /// Records the same for the rows' own account. `paid` has each database's paid rows of that period.
    pub fn add_own_period(&mut self, window: TimeWindow, paid: &[Option<Vec<PaymentRow>>]) {
        self.add_period(self.account.clone().as_ref(), window);
        self.own_times.add(window);
        for (database, rows) in paid.iter().enumerate() {
            for row in rows.iter().flatten() {
                if self.unlisted_ids.len() < MAX_UNLISTED_IDS
                    && row.account == self.account
                    && (self.state).is_payment_method_of_provider(self.scope, &row.method)
                    && !self.matched.contains(&(database, row.payment.clone()))
                {
                    let id = self.state.id_to_confirm(row, self.now);
                    self.unlisted_ids.extend(id.cloned());
                }
            }
        }
    }

    /// Returns a few ids that paid rows of the listed periods store, and that no list has shown.
    pub fn unlisted_ids(&self) -> &[ProviderRef] {
        &self.unlisted_ids
    }

    /// Requires the lists to show a charge that was found in another way, if it was made in their periods.
    pub fn expect(&mut self, charge: &ObservedCharge) {
        if self.ids.contains_charge(charge) {
            self.note_that_list_works();
        }
        self.check.add_expected_charge(charge, &self.ids);
    }

    fn note_that_list_works(&mut self) {
        (self.collected).record_passed_query_test(ChargeQueryMethod::List, self.now);
    }

    /// Fails if the lists lack a charge that is known to exist.
    pub fn finish(
        mut self,
    ) -> Result<(ProviderChargeCache, Vec<ObservedCharge>), ReconciliationFailure> {
        let capabilities = self.scope.capabilities;
        (self.check).check(capabilities, Instant::MIN_UTC, &self.own_times, &self.ids);
        (self.check.failure(&self.scope.provider)).map_or(Ok((self.collected, self.whole)), Err)
    }
}
