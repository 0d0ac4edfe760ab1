//! Applies the pages of a list of charges, and the end of a listing, to the state.

mod without_id;

use super::{
    CHARGE_LISTING_OVERLAP, ChargeListingPurpose, ChargePeriodToList, ListingReach,
    ReconciliationRound,
};
use crate::accounts::{ListPositions, named_account};
use crate::charge_evidence::{ChargeQueryMethod, listing_is_final_until};
use crate::comparison::Renewals;
use crate::coverage::CoveredTimeIntervals;
use crate::list_check::charge_id_and_aliases;
use crate::periods::{LateCharge, PaidRowChecksum, Period, Standing};
use crate::purchases::{ChargeAttribution, MatchedPurchase, match_to_purchases};
use crate::rows::{DatabaseRowMatches, PaymentRow, RowMatchStrength};
use crate::state::{ChargeFilterValidity, ReconciliationFailure};
use crate::tracked::{ChargeId, TrackedCharge};
use crate::{ListFailure, ListedCharge};
use payments::balance::is_offline_payment_method;
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::record::{PaymentRowState, UncapturedOrderState};
use payments::time::Instant;

/// What each database has said about a period whose charges were listed. `None` stands for one that has not responded.
#[derive(Debug, Default)]
pub struct ListedPeriod {
    pub paid: Vec<Option<Vec<PaymentRow>>>,
    /// The parts from [`ReconciliationRound::parts_to_remember`], and their checksums from before the listing.
    pub parts: Vec<TimeWindow>,
    pub checksums: Vec<Option<Vec<PaidRowChecksum>>>,
}

impl ReconciliationRound<'_> {
    /// Returns the parts of a listing whose paid rows are remembered by a checksum, oldest first. The newest minutes are
    /// not among them, because the next round lists them again.
    pub fn parts_to_remember(
        &self,
        listing: &ChargePeriodToList,
        paid: &[Option<Vec<PaymentRow>>],
    ) -> Vec<TimeWindow> {
        if listing.reach == ListingReach::OneAccount {
            return Vec::new();
        }
        let mut times: Vec<Instant> = paid
            .iter()
            .flatten()
            .flatten()
            .map(|row| row.created_at)
            .collect();
        times.sort_unstable();
        let settled = self.overlap.before(self.comparison_window().to);
        let again = [Standing::Due, Standing::Stale].into_iter();
        let last = again
            .flat_map(|one| self.state.periods.with_standing(one))
            .map(|one| one.to)
            .max();
        let to = listing.window.to.min(settled.max(last.unwrap_or(settled)));
        self.state.periods.divide(
            TimeWindow {
                to,
                ..listing.window
            },
            &times,
        )
    }

    pub fn list_positions(&self) -> ListPositions {
        let accounts = self.state.accounts.iter();
        let positions = accounts.filter_map(|(name, progress)| {
            Some((named_account(name), progress.list_position.clone()?))
        });
        positions.collect()
    }

    pub fn note_list_positions(&mut self, positions: &ListPositions) {
        for (account, position) in positions {
            self.state.progress_mut(account.as_ref()).list_position = Some(position.clone());
        }
    }

    /// Leaves an account whose list has failed out of the rest of this round. Fails if no account is left.
    pub fn note_failed_account(
        &mut self,
        account: Option<&ProviderAccount>,
        failure: ListFailure,
    ) -> Result<(), ReconciliationFailure> {
        self.state.progress_mut(account).list_position = None;
        self.accounts.listed.remove(&account.cloned());
        self.accounts.failed.insert(account.cloned());
        self.note_failure(account, failure);
        let is_outage = self.accounts.listed.is_empty()
            && self.accounts.resting.is_subset(&self.accounts.failed);
        self.failure
            .clone()
            .filter(|_| is_outage)
            .map_or(Ok(()), Err)
    }

    /// Processes one page of the provider's charges together with their matching payment rows. A charge needs no
    /// further tracking if it agrees with the payment row that stores its id.
    pub fn process_charge_page(
        &mut self,
        page: Vec<ListedCharge>,
        purpose: ChargeListingPurpose,
        databases: &[Option<DatabaseRowMatches>],
    ) -> Result<(), ReconciliationFailure> {
        self.needs_judging = true;
        self.note_charged_rows_without_id(&page, databases);
        let owners = match_to_purchases(page.len(), databases);
        for (listed, owner) in page.into_iter().zip(owners) {
            self.shown.ids.add_charge_ids(&listed.charge);
            let is_wanted = self.is_wanted(&listed);
            let is_accepted = listed.charge.passes(&self.scope.filter, &listed.fields);
            let mut charge = TrackedCharge::new(listed.charge, listed.account, self.now);
            if purpose == ChargeListingPurpose::Compare {
                self.note_compared(&charge, &owner);
            }
            let is_stored = matches!(&owner, ChargeAttribution::Purchase(owned) if owned.best.tie == RowMatchStrength::Stored);
            let has_paid_row = matches!(&owner, ChargeAttribution::SomePaidRow)
                || matches!(&owner, ChargeAttribution::Purchase(owned) if owned.best.row.was_paid());
            if has_paid_row && charge.charge.details.is_renewal {
                self.state.renewals = Renewals::Recorded;
            }
            charge.is_filtered = !is_wanted;
            self.state.evidence.keep_or_remove_charge(&charge, &owner);
            self.shown.has_our_charge |= owner.is_ours();
            if is_stored && is_accepted {
                self.state.filter_check = ChargeFilterValidity::AcceptsSome;
            } else if is_stored && self.state.filter_check == ChargeFilterValidity::NoneSeen {
                self.state.filter_check = ChargeFilterValidity::RejectsAll(charge.id().clone());
            }
            if !is_stored && !is_wanted {
                self.state.untrack(charge.id(), self.now);
                continue;
            }
            self.note_sale(&charge);
            self.state.newest_charge = self.state.newest_charge.max(charge.charge.created_at);
            if let ChargeAttribution::Purchase(owned) = &owner
                && owned.best.tie >= RowMatchStrength::Payment
                && (is_stored || owned.best.row.provider_ref.is_none())
                && !is_offline_payment_method(&owned.best.row.method)
            {
                let method = owned.best.row.method.clone();
                self.state.learned_methods.insert(method);
            }
            match (purpose, owner) {
                (ChargeListingPurpose::History, owner) => {
                    self.track_old_charge(charge, &owner);
                }
                (ChargeListingPurpose::Compare, owner) if charge.is_unpaid() => {
                    self.process_unpaid_charge(&charge, &owner);
                }
                (ChargeListingPurpose::Compare, ChargeAttribution::Purchase(owned)) => {
                    self.process_matched_charge(charge, &owned);
                }
                (
                    ChargeListingPurpose::Compare,
                    ChargeAttribution::Nobody | ChargeAttribution::Unreadable(_),
                ) => {
                    self.track_charge(charge);
                }
                (
                    ChargeListingPurpose::Compare,
                    ChargeAttribution::NotKnown | ChargeAttribution::SomePaidRow,
                ) => {
                    if self.state.tracked.contains_key(charge.id()) {
                        self.track_charge(charge);
                    }
                }
            }
        }
        self.state.ensure_room_for_charges()
    }

    /// Notes that a list has shown a charge as it is now, so that it need not be read by its id.
    fn note_compared(&mut self, charge: &TrackedCharge, owner: &ChargeAttribution<'_>) {
        self.shown.charge_times.push(charge.made_at());
        let is_judged = matches!(
            owner,
            ChargeAttribution::Purchase(_) | ChargeAttribution::Nobody
        );
        if is_judged && !charge.is_unpaid() && !self.scope.capabilities.lists_partial_charge_data()
        {
            self.shown.whole_ids.add_charge_ids(&charge.charge);
            for id in charge_id_and_aliases(&charge.charge) {
                let (id, account) = (id.clone(), charge.account.clone());
                self.state.changed.remove(&ChargeId { id, account });
            }
        }
    }

    fn process_matched_charge(&mut self, charge: TrackedCharge, owned: &MatchedPurchase<'_>) {
        let best = owned.best;
        if best.tie == RowMatchStrength::Stored && best.row.was_paid() {
            let row = (owned.purchase.database_index(), best.row.payment.clone());
            self.shown.matched.insert(row, best.row.created_at);
            if best.row.state == PaymentRowState::Paid {
                self.state.delays.note(charge.made_at(), best);
            }
            if charge.made_at() > self.overlap.after(best.row.created_at) {
                self.state.periods.note_late_charge(LateCharge {
                    made_at: charge.made_at(),
                    row_at: best.row.created_at,
                    id: charge.id_with_account(),
                });
            }
        } else if best.row.was_paid() && best.row.provider_ref.is_none() {
            self.state.assumed_at = self.state.assumed_at.max(Some(charge.made_at()));
        }
        let is_settled = owned.is_cleared_by(&charge, self.now)
            && !self.watched.contains(&owned.purchase)
            && !self.state.tracked.contains_key(charge.id());
        if is_settled && best.tie == RowMatchStrength::Stored {
            return;
        }
        let earlier = self.assumed.remove(&owned.purchase);
        let earlier = earlier.filter(|earlier| earlier.id() != charge.id());
        let is_assumable = best.row.provider_ref.is_none()
            && (best.row.method.is_empty()
                || self
                    .state
                    .is_payment_method_of_provider(self.scope, &best.row.method));
        if is_settled && is_assumable && earlier.is_none() {
            self.assumed.insert(owned.purchase.clone(), charge);
            return;
        }
        self.watched.insert(owned.purchase.clone());
        for one in earlier.into_iter().chain([charge]) {
            self.track_charge(one);
        }
    }

    /// Processes a charge that the provider's list shows as unpaid. A list can show a declined attempt under the same
    /// id as a later successful one, so the state is confirmed by fetching the charge by its id.
    fn process_unpaid_charge(&mut self, charge: &TrackedCharge, owner: &ChargeAttribution<'_>) {
        if let Some(kept) = self.state.tracked.get(charge.id()) {
            if kept.read_at < self.now && !kept.is_unpaid() {
                self.state.unread.insert(kept.id_with_account());
            }
        } else if let ChargeAttribution::Purchase(owned) = owner
            && owned.best.tie == RowMatchStrength::Stored
            && (owned.best.row.state == PaymentRowState::Paid
                || owned.best.stored.placement == UncapturedOrderState::HoldRecorded)
        {
            let row = (
                owned.purchase.database_index(),
                PaymentRow::clone(&owned.best.row),
            );
            self.shown.paid_with_declined_id.push(row);
        }
    }

    /// Starts tracking a charge that is older than the period being reconciled, if it may belong to a payment that is
    /// still unfinished in our database.
    fn track_old_charge(&mut self, charge: TrackedCharge, owner: &ChargeAttribution<'_>) {
        let ChargeAttribution::Purchase(owned) = owner else {
            return;
        };
        let is_recorded = owned.best.tie == RowMatchStrength::Stored && owned.best.row.was_paid();
        let mut states = owned.rows.iter().map(|hit| hit.row.state);
        if (charge.has_unrefunded_amount() || charge.may_still_take_money())
            && !is_recorded
            && states.any(|state| state == PaymentRowState::Unfinished)
        {
            self.track_charge(charge);
        }
    }

    /// Completes the comparison of a period whose charges were listed. The charges of paid rows that matched none are
    /// queued to be read by id. The period counts only if every database has responded.
    pub fn process_listed_period(&mut self, listing: &ChargePeriodToList, found: ListedPeriod) {
        self.needs_judging = true;
        let window = listing.window;
        let listed: Vec<_> = (listing.accounts.iter())
            .filter(|one| !self.accounts.failed.contains(*one))
            .collect();
        let periods = self.periods_of_listing(&found);
        if listing.purpose == ChargeListingPurpose::Compare {
            self.since = self.since.min(window.from);
        }
        let mut rows = std::mem::take(&mut self.shown.paid_with_declined_id);
        let is_left_out = |row: &PaymentRow| {
            let is_known = self.accounts.failed.contains(&row.account)
                || self.accounts.resting.contains(&row.account);
            !listed.contains(&&row.account)
                && (is_known || listing.reach == ListingReach::OneAccount)
        };
        for (database, paid) in found.paid.into_iter().enumerate() {
            let ours = paid.into_iter().flatten().filter(|row| {
                listing.purpose == ChargeListingPurpose::Compare
                    && !is_left_out(row)
                    && self
                        .state
                        .is_payment_method_of_provider(self.scope, &row.method)
            });
            rows.extend(ours.map(|row| (database, row)));
        }
        self.queue_unmatched_rows_without_id(&rows);
        self.queue_unmatched_rows(rows);
        let Some(periods) = periods else {
            self.is_stalled = true;
            return;
        };
        // The remaining ranges are older, and a row is created shortly before its charge.
        let compared = CHARGE_LISTING_OVERLAP.after(window.from);
        self.shown
            .matched
            .retain(|_, created_at| *created_at < compared);
        let stale: Vec<TimeWindow> = self.state.periods.with_standing(Standing::Stale).collect();
        for account in &self.accounts.failed {
            let covered = &mut self.state.progress_mut(account.as_ref()).covered;
            for changed in stale
                .iter()
                .filter(|one| one.from < window.to && window.from < one.to)
            {
                covered.remove(*changed);
            }
        }
        for account in listed {
            self.state
                .progress_mut(account.as_ref())
                .covered
                .add(window);
            self.shown.periods.push((account.clone(), window));
        }
        if listing.reach == ListingReach::AllAccounts {
            self.shown.times.add(window);
            self.state.covered.add(window);
            for period in periods {
                self.state.periods.add(period);
            }
            self.overlap = self.state.listing_overlap();
        }
    }

    /// Returns the periods to remember of a listing, or `None` if a database has not responded.
    fn periods_of_listing(&mut self, found: &ListedPeriod) -> Option<Vec<Period>> {
        let charges = std::mem::take(&mut self.shown.charge_times);
        let paid: Vec<&Vec<PaymentRow>> = found
            .paid
            .iter()
            .map(Option::as_ref)
            .collect::<Option<_>>()?;
        let mut periods = Vec::new();
        for (nth, part) in found.parts.iter().enumerate() {
            let is_inside = |at: &Instant| (part.from..part.to).contains(at);
            let checksum =
                |(rows, checksums): (&&Vec<PaymentRow>, &Option<Vec<PaidRowChecksum>>)| {
                    // A row that was paid after the rows were read has not been compared. The count then shows a change.
                    let count = rows.iter().filter(|row| is_inside(&row.created_at)).count();
                    Some(PaidRowChecksum {
                        count: u64::try_from(count).ok()?,
                        ..*checksums.as_ref()?.get(nth)?
                    })
                };
            let rows = paid
                .iter()
                .zip(&found.checksums)
                .map(checksum)
                .collect::<Option<_>>()?;
            let charges = charges.iter().filter(|at| is_inside(at)).count();
            periods.push(Period::new(*part, charges, rows, self.now));
        }
        Some(periods)
    }

    pub(super) fn queue_unmatched_rows(&mut self, rows: Vec<(usize, PaymentRow)>) {
        for (database, row) in rows {
            if let Some(id) = self.state.id_to_confirm(&row, self.now).cloned()
                && !self.shown.matched.contains_key(&(database, row.payment))
                && !self.state.is_tracked(&id)
            {
                let account = row.account;
                self.shown.unmatched.insert(id.clone());
                self.state.unread.insert(ChargeId { id, account });
            }
        }
    }

    /// Records in the shared charge cache which periods were listed completely, leaving out the latest part of each, in
    /// which charges may still appear. Nothing is recorded while the provider's list lacks a charge that was fetched by
    /// its id.
    pub fn cache_listed_periods(&mut self) {
        self.check_list_completeness();
        let periods = std::mem::take(&mut self.shown.periods);
        if self.state.list_check.first_missing_charge().is_some() {
            return self.state.evidence.forget_listed_time_ranges();
        }
        if self.shown.has_our_charge {
            self.state
                .evidence
                .record_passed_query_test(ChargeQueryMethod::List, self.now);
        }
        let list = self.scope.capabilities.list;
        for (account, window) in periods {
            let to = listing_is_final_until(window, self.now, list);
            let settled = TimeWindow { to, ..window };
            (self.state.evidence).record_listed_period(account.as_ref(), settled, self.now);
        }
        self.state.evidence.evict_old_charges(self.now);
    }

    /// Checks that the lists of this round include the charges that were read by id.
    fn check_list_completeness(&mut self) {
        // A charge may be missing only because its account was left out.
        let none = CoveredTimeIntervals::default();
        let has_all_accounts = self.accounts.resting.is_empty() && self.accounts.failed.is_empty();
        let times = if has_all_accounts {
            &self.shown.times
        } else {
            &none
        };
        let from = self.comparison_window().from;
        (self.state.list_check).check(self.scope.capabilities, from, times, &self.shown.ids);
    }
}
