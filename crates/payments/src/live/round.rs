//! One round of live reconciliation. It chooses each step and applies the step's results to the
//! state.

mod by_row;
mod for_look_up;

use std::collections::{BTreeMap, BTreeSet};

use super::asked_rows::{PaymentRowSelection, PaymentRowToLookUp};
use super::charge_evidence::{ChargeQueryMethod, listing_is_final_until};
use super::coverage::{self, CoveredTimeIntervals};
use super::list_check::{ListCompletenessCheck, ListedChargeIds, charge_id_and_aliases};
use super::purchases::{ChargeAttribution, MatchedPurchase, match_charges_to_orders_or_payments};
use super::rows::{
    BookedRefund, DatabaseRowMatches, PaymentMethodGroup, PaymentRow, RowMatchStrength,
};
use super::rule_candidates::MoneyRule;
use super::state::{
    BUSY_SHOP_REQUEST_THRESHOLD, CachedChargeIdLookup, ChargeFilterValidity,
    FullReconciliationScan, LiveReconciliationPhase, LiveReconciliationSettings,
    MAX_TRACKED_CHARGES, ReconciliationFailure, ReconciliationState, RemainingReconciliationWork,
};
use super::tracked::{
    ChargeFetchMethod, ChargeId, ChargePresenceAtProvider, ChargeableOrderOrPayment, TrackedCharge,
};
use crate::balance::{PaymentRowState, UncapturedOrderState};
use crate::calibration::{LookUpCalibrationResult, ProviderCalibrationReport};
use crate::evidence::{ChargeStatusClass, ObservedCharge};
use crate::ids::{PaymentId, ProviderAccount, ProviderRef};
use crate::links::ChargeMetadataFields;
use crate::query::TimeWindow;
use crate::time::{Instant, Seconds};

/// The length of the newest period whose charges are listed again, because a charge can appear in the provider's list
/// late and clocks differ.
pub(super) const CHARGE_LISTING_OVERLAP: Seconds = Seconds(600);

/// The shorter period whose charges are listed again for a busy shop, because ten minutes of its charges would be
/// hundreds of pages in every reconciliation round.
const HIGH_VOLUME_LISTING_OVERLAP: Seconds = Seconds(120);

/// How often all charges of the reconciliation window are listed again. If that takes no more requests per account than
/// listing only the newest minutes would, it is done in every reconciliation round.
const FULL_CHARGE_LISTING_INTERVAL: Seconds = Seconds(3_600);
const MAX_REQUESTS_TO_ALWAYS_LIST_ALL: usize = 2;

/// Limits how often all charges of the reconciliation window are listed again. Two such listings start at least this
/// many seconds apart for each provider request that the first one needed.
const MIN_SECONDS_PER_REQUEST: u64 = 2;

/// The interval between two listings of refunds and disputes. It applies only if the charge list that each
/// reconciliation round reads already shows the refunds and disputes of the reconciliation window.
const REFUND_DISPUTE_LIST_INTERVAL: Seconds = Seconds(3_600);

/// The time for which the provider's response to a look-up by stored charge id is cached. `MAX_FETCHED_ID_CACHE_SIZE`
/// limits the number of cached responses.
const CHARGE_ID_LOOKUP_CACHE_TTL: Seconds = Seconds(86_400);
const MAX_FETCHED_ID_CACHE_SIZE: usize = 10_000;

/// The maximum number of tracked charges that are fetched again in one reconciliation round.
/// `MAX_OPEN_PAYMENT_FETCHES_PER_ROUND` is the limit for fetching the provider ids that open payments store.
const MAX_CHARGE_REFETCHES_PER_ROUND: usize = 10;
const MAX_OPEN_PAYMENT_FETCHES_PER_ROUND: usize = 8;

/// How often a payment attempt from before the reconciliation window is fetched again while the customer can still pay
/// it.
const PAYABLE_ATTEMPT_REFETCH_INTERVAL: Seconds = Seconds(86_400);

/// A charge as the provider returned it.
#[derive(Debug, Clone)]
pub struct ListedCharge {
    pub charge: ObservedCharge,
    pub fields: ChargeMetadataFields,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChargeListingPurpose {
    /// The charges are listed to check that each has a paid row, and that each paid row has a charge.
    Compare,
    /// The provider's charges are listed to find the charges of open payments that are older than the reconciliation
    /// window.
    History,
}

/// A time range whose charges are to be listed. The caller may list only its newest part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChargePeriodToList {
    pub window: TimeWindow,
    pub purpose: ChargeListingPurpose,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReconciliationStep {
    /// The caller calibrates the provider, and passes the result to [`ReconciliationRound::apply_calibration`].
    Calibrate,
    /// The caller reads the payment rows grouped by payment method and provider account, and passes the groups to
    /// [`ReconciliationRound::apply_payment_method_groups`].
    ReadGroups,
    /// The caller lists the charges of a period, passes each page to [`ReconciliationRound::process_charge_page`], and then calls
    /// [`ReconciliationRound::process_fully_listed_period`].
    List(ChargePeriodToList),
    /// The caller lists the refunds and disputes of a period, and passes the result to [`ReconciliationRound::queue_changed_charges`].
    ListChanges(TimeWindow),
    /// The caller reads the unfinished payment rows of a period, and passes them to [`ReconciliationRound::queue_open_payment_fetches`].
    /// It passes the refunds that were booked in that period to [`ReconciliationRound::queue_booked_refunds`].
    ReadOpenRows(TimeWindow),
    /// The caller fetches one charge by its id, and passes the result to [`ReconciliationRound::process_fetched_charge`].
    Read(ChargeId),
    /// The caller has to read the unpaid payment rows that match each of the two selections, and pass them to
    /// [`ReconciliationRound::queue_lookups_for_unpaid_payments`].
    ReadUnpaidRows([PaymentRowSelection; 2]),
    /// The caller looks up the given payment rows at the provider, and passes the responses to
    /// [`ReconciliationRound::process_row_lookup_responses`].
    AskRows(Vec<PaymentRowToLookUp>),
    /// The caller looks up the selected paid rows at the provider, and then calls
    /// [`ReconciliationRound::advance_paid_row_scan`]. The number identifies the age band that the rows belong to.
    AskPaidRows(usize, PaymentRowSelection),
    /// The caller reads the payment rows of the tracked charges, and passes them to [`ReconciliationRound::compare_tracked_charges`].
    Judge,
}

/// The stage that a round of live reconciliation will run next. Between stages, the round fetches single charges
/// (`Read`) and compares charges with rows (`Judge`) whenever that is needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReconciliationStage {
    Calibration,
    Groups,
    Newest,
    Changes,
    OpenRows,
    /// Paid payment rows are looked up one by one, because the provider has no list of charges. The rows are grouped by
    /// age, and the value is the index of the next age group.
    Paid(usize),
    Older,
}

#[derive(Debug)]
pub struct ReconciliationRound<'r> {
    state: &'r mut ReconciliationState,
    scope: &'r LiveReconciliationSettings,
    now: Instant,
    stage: ReconciliationStage,
    needs_judging: bool,
    /// Whether a database has failed to respond in this reconciliation round. If so, listing more charges would not
    /// extend the reconciled period.
    is_stalled: bool,
    /// Whether an earlier reconciliation round completed the full listing of charges for the time window, and this
    /// round does not repeat it.
    is_pass_over: bool,
    listed: CoveredTimeIntervals,
    /// The periods whose charges have been listed, but that are not yet recorded in the shared cache of provider
    /// charges.
    periods: Vec<TimeWindow>,
    listed_ids: ListedChargeIds,
    /// The number of charges in the provider's list that match rows of our database. A single match is enough to show
    /// that the list works.
    listed_ours: usize,
    /// The ids on paid rows that matched no listed charge.
    unmatched: BTreeSet<ProviderRef>,
    /// The paid payment rows that were matched to a charge in this reconciliation round, each with its time. A row is
    /// removed once the period that contains its time has been reconciled.
    matched: BTreeMap<(usize, PaymentId), Instant>,
    /// Paid or authorised rows that store the id of a declined attempt. A later attempt with the same id may have succeeded.
    paid_with_declined_id: Vec<(usize, PaymentRow)>,
    /// The charges that are assumed to pay a payment row that stores no provider id, by purchase. A second such charge
    /// for the same purchase turns both into a reconciliation finding.
    assumed: BTreeMap<ChargeableOrderOrPayment, TrackedCharge>,
    /// The purchases (orders or payments) of the charges that reconciliation tracks.
    watched: BTreeSet<ChargeableOrderOrPayment>,
    /// Charge ids that are fetched if time allows. The reconciliation is complete without them.
    optional: Vec<ChargeId>,
    /// The payment rows that are still to be looked up one by one, at a provider that has no list of charges.
    due_rows: Vec<PaymentRowToLookUp>,
    row_failure: Option<ReconciliationFailure>,
}

impl<'r> ReconciliationRound<'r> {
    pub fn begin(
        state: &'r mut ReconciliationState,
        scope: &'r LiveReconciliationSettings,
        now: Instant,
    ) -> Self {
        // If the clock was set back, coverage can extend into the future. Discard that part.
        let end = scope.comparison_window(now).to;
        state
            .covered
            .clip_to_window(coverage::window_ending_at(end));
        let last = state
            .covered
            .newest_interval()
            .map_or(end, |newest| newest.to);
        let cheap =
            MAX_REQUESTS_TO_ALWAYS_LIST_ALL.saturating_mul(state.accounts_to_list(scope).len());
        let pass = &mut state.pass;
        let window = TimeWindow {
            from: scope.back.before(last),
            to: last,
        };
        let is_over = pass.covered.newest_gap(window).is_none();
        let requests = u64::try_from(pass.requests).unwrap_or(u64::MAX);
        let every = FULL_CHARGE_LISTING_INTERVAL
            .max(Seconds(requests.saturating_mul(MIN_SECONDS_PER_REQUEST)));
        let is_due = pass.requests <= cheap || every.after(pass.started_at) <= now;
        let overlap = if pass.requests > BUSY_SHOP_REQUEST_THRESHOLD {
            HIGH_VOLUME_LISTING_OVERLAP
        } else {
            CHARGE_LISTING_OVERLAP
        };
        let is_pass_over = is_over && !is_due;
        if (is_over && is_due) || state.covered.newest_interval().is_none() {
            *pass = FullReconciliationScan {
                started_at: now,
                ..FullReconciliationScan::default()
            };
        }
        pass.covered
            .clip_to_window(coverage::window_ending_at(overlap.before(last)));
        state.round_at = Some(now);
        state.requests = 0;
        if state.phase == LiveReconciliationPhase::NotStarted {
            state.phase = LiveReconciliationPhase::CatchingUp;
        }
        let purchases = state.tracked.values();
        let watched = purchases.filter_map(|one| one.purchase.clone()).collect();
        Self {
            state,
            scope,
            now,
            stage: ReconciliationStage::Calibration,
            needs_judging: false,
            is_stalled: false,
            is_pass_over,
            listed: CoveredTimeIntervals::default(),
            periods: Vec::new(),
            listed_ids: ListedChargeIds::default(),
            listed_ours: 0,
            unmatched: BTreeSet::new(),
            matched: BTreeMap::new(),
            paid_with_declined_id: Vec::new(),
            assumed: BTreeMap::new(),
            watched,
            optional: Vec::new(),
            due_rows: Vec::new(),
            row_failure: None,
        }
    }

    pub fn state(&self) -> &ReconciliationState {
        self.state
    }

    pub fn remaining_work(&self) -> RemainingReconciliationWork {
        self.state
            .remaining_work(self.scope, self.now, self.due_rows.len())
    }

    pub fn add_to_request_count(&mut self, requests: usize) {
        self.state.requests = self.state.requests.saturating_add(requests);
    }

    /// Adds the requests that listing charges took to the counts of provider requests.
    pub fn count_list_requests(&mut self, requests: usize, purpose: ChargeListingPurpose) {
        self.add_to_request_count(requests);
        // The requests for new charges would make the pass seem longer with every round.
        if purpose == ChargeListingPurpose::Compare && !self.is_pass_over {
            self.state.pass.requests = self.state.pass.requests.saturating_add(requests);
        }
    }

    fn comparison_window(&self) -> TimeWindow {
        self.scope.comparison_window(self.now)
    }

    /// Returns the next step of this reconciliation run, or `None` when the run is complete. The newest charges are
    /// handled first.
    pub fn next_step(&mut self) -> Option<ReconciliationStep> {
        if self.stage == ReconciliationStage::Calibration {
            return Some(ReconciliationStep::Calibrate);
        }
        if self.stage == ReconciliationStage::Groups {
            return Some(ReconciliationStep::ReadGroups);
        }
        if self.scope.capabilities.list.is_none() {
            return self.next_step_without_charge_list();
        }
        let gap = self.state.pass.covered.newest_gap(self.comparison_window());
        let compare = gap.map(|window| ChargePeriodToList {
            window,
            purpose: ChargeListingPurpose::Compare,
        });
        if self.stage == ReconciliationStage::Newest {
            self.stage = ReconciliationStage::Changes;
            return compare
                .map(ReconciliationStep::List)
                .or(Some(ReconciliationStep::Judge));
        }
        if let Some(id) = self.state.unread.first() {
            return Some(ReconciliationStep::Read(id.clone()));
        }
        if self.needs_judging && self.optional.is_empty() {
            return Some(ReconciliationStep::Judge);
        }
        if self.stage == ReconciliationStage::Changes {
            self.stage = ReconciliationStage::OpenRows;
            if let Some(window) = self.next_refund_and_dispute_list_period() {
                return Some(ReconciliationStep::ListChanges(window));
            }
        }
        if self.stage == ReconciliationStage::OpenRows {
            self.stage = ReconciliationStage::Older;
            return Some(ReconciliationStep::ReadOpenRows(self.comparison_window()));
        }
        if let Some(id) = self.optional.last() {
            return Some(ReconciliationStep::Read(id.clone()));
        }
        let history = || {
            let window = self
                .state
                .newest_unlisted_period_before_window(self.scope, self.now)?;
            let purpose = ChargeListingPurpose::History;
            Some(ChargePeriodToList { window, purpose })
        };
        let stretch = compare.or_else(history);
        stretch
            .filter(|_| !self.is_stalled)
            .map(ReconciliationStep::List)
    }

    fn has_listed_whole_window(&self) -> bool {
        self.listed.newest_gap(self.comparison_window()).is_none()
    }

    fn next_refund_and_dispute_list_period(&self) -> Option<TimeWindow> {
        let window = self.comparison_window();
        let Some(last) = self.state.changes_listed_to else {
            return Some(window);
        };
        let has_seen_changes =
            self.has_listed_whole_window() && !self.scope.capabilities.lists_partial_charge_data();
        let is_due = !has_seen_changes || REFUND_DISPUTE_LIST_INTERVAL.after(last) <= window.to;
        is_due.then(|| TimeWindow {
            from: CHARGE_LISTING_OVERLAP
                .before(last.min(window.to))
                .max(window.from),
            to: window.to,
        })
    }

    /// Applies the result of the calibration (a test search for known paid payments). A failed calibration returns an
    /// error and nothing is listed, because an empty list would look like agreement.
    pub fn apply_calibration(
        &mut self,
        report: ProviderCalibrationReport,
    ) -> Result<(), ReconciliationFailure> {
        if let LookUpCalibrationResult::Failed { why } = report.calibration {
            return Err(ReconciliationFailure::Calibration { why });
        }
        self.state.store_calibration_unless_failed(report);
        self.stage = ReconciliationStage::Groups;
        Ok(())
    }

    pub fn apply_payment_method_groups(&mut self, groups: Vec<PaymentMethodGroup>) {
        let before = self.state.accounts_to_list(self.scope);
        self.state.groups = groups;
        if !self.state.accounts_to_list(self.scope).is_subset(&before) {
            // The new account has not been listed at all.
            let window = self.comparison_window();
            self.state.covered.clip_to_window(window);
            self.state.pass.covered = CoveredTimeIntervals::default();
        }
        self.stage = ReconciliationStage::Newest;
    }

    /// Adds to each listed charge the other ids under which our payment rows are known to store it, so that those rows
    /// are found.
    pub fn add_known_charge_id_aliases(&self, page: &mut [ListedCharge]) {
        if self.scope.capabilities.lists_partial_charge_data() {
            for ListedCharge { charge, .. } in page.iter_mut() {
                let resolved = self.state.resolved.get(&charge.provider_ref);
                let main = resolved
                    .map(|one| &one.charge)
                    .filter(|id| !charge.is_known_by_id(id));
                charge.aliases.extend(main.cloned());
            }
        }
        for (stored, resolved) in &self.state.resolved {
            for ListedCharge { charge, .. } in page.iter_mut() {
                if charge.is_known_by_id(&resolved.charge) && !charge.is_known_by_id(stored) {
                    charge.aliases.push(stored.clone());
                }
            }
        }
    }

    /// Processes one page of the provider's charges together with their matching payment rows. A charge needs no
    /// further tracking if it agrees with the payment row that stores its id.
    pub fn process_charge_page(
        &mut self,
        page: Vec<ListedCharge>,
        account: Option<&ProviderAccount>,
        purpose: ChargeListingPurpose,
        databases: &[Option<DatabaseRowMatches>],
    ) -> Result<(), ReconciliationFailure> {
        self.needs_judging = true;
        let owners = match_charges_to_orders_or_payments(page.len(), databases);
        for (listed, owner) in page.into_iter().zip(owners) {
            self.listed_ids.add_charge_ids(&listed.charge);
            let mut charge = TrackedCharge::new(listed.charge, account.cloned(), self.now);
            let is_stored = matches!(&owner, ChargeAttribution::Purchase(owned) if owned.best.tie == RowMatchStrength::Stored);
            let is_accepted = self.scope.filter.accepts(&listed.fields);
            charge.is_filtered = !is_accepted;
            self.state.evidence.keep_or_remove_charge(&charge, &owner);
            self.listed_ours += usize::from(matches!(
                owner,
                ChargeAttribution::Purchase(_) | ChargeAttribution::SomePaidRow
            ));
            if is_stored && is_accepted {
                self.state.filter_check = ChargeFilterValidity::AcceptsSome;
            } else if is_stored && self.state.filter_check == ChargeFilterValidity::NoneSeen {
                self.state.filter_check = ChargeFilterValidity::RejectsAll(charge.id().clone());
            }
            if !is_stored && !is_accepted {
                self.state.tracked.remove(charge.id());
                continue;
            }
            self.state.newest_charge = self.state.newest_charge.max(charge.charge.created_at);
            if let ChargeAttribution::Purchase(owned) = &owner
                && owned.best.tie >= RowMatchStrength::Payment
                && (is_stored || owned.best.row.provider_ref.is_none())
                && !super::rows::is_offline_payment_method(&owned.best.row.method)
            {
                let method = owned.best.row.method.clone();
                self.state.learned_methods.insert(method);
            }
            match (purpose, owner) {
                (ChargeListingPurpose::History, owner) => {
                    self.track_old_charge_of_unfinished_payment(charge, &owner);
                }
                (ChargeListingPurpose::Compare, owner) if charge.is_unpaid() => {
                    self.process_unpaid_charge(&charge, &owner);
                }
                (ChargeListingPurpose::Compare, ChargeAttribution::Purchase(owned)) => {
                    self.process_matched_charge(charge, &owned);
                }
                (ChargeListingPurpose::Compare, ChargeAttribution::Nobody) => {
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
        if self.state.tracked.len() > MAX_TRACKED_CHARGES {
            return Err(ReconciliationFailure::TooManyCharges);
        }
        Ok(())
    }

    fn process_matched_charge(&mut self, charge: TrackedCharge, owned: &MatchedPurchase<'_>) {
        let best = owned.best;
        if best.tie == RowMatchStrength::Stored && best.row.was_paid() {
            let row = (owned.purchase.database_index(), best.row.payment.clone());
            self.matched.insert(row, best.row.created_at);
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
                || owned.best.placement == UncapturedOrderState::HoldRecorded)
        {
            let row = (owned.purchase.database_index(), owned.best.row.clone());
            self.paid_with_declined_id.push(row);
        }
    }

    /// Starts tracking a charge that is older than the period being reconciled, if it may belong to a payment that is
    /// still unfinished in our database.
    fn track_old_charge_of_unfinished_payment(
        &mut self,
        charge: TrackedCharge,
        owner: &ChargeAttribution<'_>,
    ) {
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

    fn has_only_partial_charge_data(&self, charge: &TrackedCharge) -> bool {
        self.scope.capabilities.lists_partial_charge_data()
            && charge.source == ChargeFetchMethod::List
            && charge.presence == ChargePresenceAtProvider::Found
    }

    fn track_charge(&mut self, mut charge: TrackedCharge) {
        if self.has_only_partial_charge_data(&charge) {
            // An abridged item never replaces the whole charge, which shows refunds and disputes.
            let mut kept =
                charge_id_and_aliases(&charge.charge).filter_map(|id| self.state.tracked.get(id));
            if let Some(kept) = kept.find(|kept| {
                kept.presence == ChargePresenceAtProvider::Found
                    && kept.source == ChargeFetchMethod::Id
            }) {
                if kept.charge.class.has_ever_moved_money()
                    != charge.charge.class.has_ever_moved_money()
                {
                    self.state.unread.insert(charge.id_with_account());
                }
                return;
            }
            let is_final = charge.charge.class == ChargeStatusClass::Reversed
                && self.cached_charge_state(charge.id()) == Some(ChargeStatusClass::Reversed);
            if !is_final {
                self.state.unread.insert(charge.id_with_account());
            }
        }
        let ids: Vec<ProviderRef> = charge.charge.aliases.clone();
        for id in ids.iter().chain([&charge.id().clone()]) {
            if let Some(earlier) = self.state.tracked.remove(id) {
                charge.merge_earlier_fetch(earlier);
            }
        }
        self.state.tracked.insert(charge.id().clone(), charge);
        self.needs_judging = true;
    }

    /// Completes the reconciliation of a time range whose charges were all listed. `paid` has each database's paid rows
    /// of that range, and the charges of rows that matched none are queued to be fetched by id; the range counts as
    /// reconciled only if every database responded.
    pub fn process_fully_listed_period(
        &mut self,
        stretch: ChargePeriodToList,
        paid: Vec<Option<Vec<PaymentRow>>>,
    ) {
        self.needs_judging = true;
        let is_complete = paid.iter().all(Option::is_some);
        let mut rows = std::mem::take(&mut self.paid_with_declined_id);
        if stretch.purpose == ChargeListingPurpose::Compare {
            for (database, of_database) in paid.into_iter().enumerate() {
                let ours = of_database.into_iter().flatten();
                let ours = ours.filter(|row| {
                    self.state
                        .is_payment_method_of_provider(self.scope, &row.method)
                });
                rows.extend(ours.map(|row| (database, row)));
            }
        }
        for (database, row) in rows {
            let is_free = row.money.as_ref().is_some_and(|money| money.minor == 0);
            let Some(id) = row.provider_ref.filter(|_| !is_free) else {
                continue;
            };
            let is_settled = |class: ChargeStatusClass| {
                class.has_ever_moved_money()
                    || (row.state == PaymentRowState::Refunded
                        && class == ChargeStatusClass::Failed)
            };
            if !self.matched.contains_key(&(database, row.payment))
                && !self.cached_charge_state(&id).is_some_and(is_settled)
                && !self.state.is_tracked(&id)
            {
                let account = row.account;
                self.unmatched.insert(id.clone());
                self.state.unread.insert(ChargeId { id, account });
            }
        }
        if !is_complete {
            self.is_stalled = true;
            return;
        }
        // The remaining ranges are older, and a row is created shortly before its charge.
        let compared = CHARGE_LISTING_OVERLAP.after(stretch.window.from);
        self.matched.retain(|_, created_at| *created_at < compared);
        self.listed.add(stretch.window);
        self.state.covered.add(stretch.window);
        self.state.pass.covered.add(stretch.window);
        self.periods.push(stretch.window);
    }

    /// Records in the shared charge cache which periods were listed completely, leaving out the latest part of each, in
    /// which charges may still appear. Nothing is recorded while the provider's list lacks a charge that was fetched by
    /// its id.
    pub fn cache_completely_listed_periods(&mut self) {
        self.check_list_completeness(self.comparison_window());
        let periods = std::mem::take(&mut self.periods);
        if self.state.list_check.first_missing_charge().is_some() {
            return self.state.evidence.forget_listed_time_ranges();
        }
        if self.listed_ours > 0 {
            self.state
                .evidence
                .record_passed_query_test(ChargeQueryMethod::List, self.now);
        }
        let list = self.scope.capabilities.list;
        for account in self.state.accounts_to_list(self.scope) {
            for window in &periods {
                let to = listing_is_final_until(*window, self.now, list);
                let settled = TimeWindow { to, ..*window };
                let evidence = &mut self.state.evidence;
                evidence.record_listed_period(account.as_ref(), settled, self.now);
            }
        }
        self.state.evidence.evict_old_charges(self.now);
    }

    /// Checks that the provider's charge lists in this reconciliation round include the charges that were fetched by
    /// id.
    fn check_list_completeness(&mut self, window: TimeWindow) {
        if self.scope.capabilities.lists_by_update_time() && !self.listed_ids.is_empty() {
            // An update moves a charge out of its period, so only an empty list is suspect.
            self.state.list_check = ListCompletenessCheck::default();
        }
        let check = &mut self.state.list_check;
        check.check_against_listed_charges(window, &self.listed, &self.listed_ids);
    }

    fn incomplete_charge_list_error(&self) -> Option<ReconciliationFailure> {
        self.state.list_check.first_missing_charge().map(|id| ReconciliationFailure::Calibration {
            why: format!(
                "the provider knows the charge {id} but does not list it, so the list may cover \
                 another location or account. Check `list_parameters` in [providers.{}]",
                self.scope.provider
            ),
        })
    }

    fn cached_charge_state(&self, id: &ProviderRef) -> Option<ChargeStatusClass> {
        let resolved = self.state.resolved.get(id)?;
        (CHARGE_ID_LOOKUP_CACHE_TTL.after(resolved.at) > self.now).then_some(resolved.class)
    }

    /// Queues the charges of payments from before the compared period whose refund the shop has booked. If that refund
    /// was never sent, no list of the provider's leads to them.
    pub fn queue_booked_refunds(&mut self, database: usize, refunds: Vec<BookedRefund>) {
        for BookedRefund { row, at } in refunds {
            let is_ours = self
                .state
                .is_payment_method_of_provider(self.scope, &row.method);
            let Some(id) = row
                .provider_ref
                .filter(|id| is_ours && !self.state.is_tracked(id))
            else {
                continue;
            };
            let is_refunded = self.cached_charge_state(&id) == Some(ChargeStatusClass::Reversed);
            let progress = self.state.candidates.entry(database).or_default();
            if !progress.was_asked_since(MoneyRule::RefundBooked, &row.payment, at) {
                progress.note_asked(MoneyRule::RefundBooked, row.payment, self.now.max(at));
                let account = row.account;
                self.state
                    .unread
                    .extend((!is_refunded).then_some(ChargeId { id, account }));
            }
        }
    }

    /// Queues the charges that were refunded or disputed in `window` to be fetched.
    pub fn queue_changed_charges(
        &mut self,
        window: TimeWindow,
        changed: Vec<ChargeId>,
        refused: BTreeSet<String>,
    ) {
        for one in changed {
            let kept = self.state.tracked.get(&one.id);
            if kept.is_none_or(|kept| {
                kept.read_at < self.now || self.has_only_partial_charge_data(kept)
            }) {
                self.state.unread.insert(one);
            }
        }
        // A list that has become readable is read for the whole window in the next round.
        let is_continuous = self.state.refused_lists.is_subset(&refused);
        self.state.changes_listed_to = is_continuous.then_some(window.to);
        self.state.refused_lists = refused;
    }

    /// Queues the charge ids of a few of the newest unfinished payment rows to be fetched, because a charge list cannot
    /// show that the provider does not know an id. It also queues the tracked charges that were fetched longest ago.
    pub fn queue_open_payment_fetches(&mut self, rows: Vec<PaymentRow>) {
        // Only its id can tell about a row that is newer than the end of a list that lags.
        let end = self.comparison_window().to;
        let unlisted = rows
            .iter()
            .filter(|row| end < row.created_at && row.created_at < self.now)
            .count();
        let open = rows
            .into_iter()
            .filter(|row| {
                self.state
                    .is_payment_method_of_provider(self.scope, &row.method)
            })
            .filter_map(|row| {
                let id = row.provider_ref?;
                let account = row.account;
                Some(ChargeId { id, account })
            })
            .filter(|one| {
                self.cached_charge_state(&one.id).is_none() && !self.state.is_tracked(&one.id)
            });
        let mut optional: Vec<ChargeId> = open
            .take(MAX_OPEN_PAYMENT_FETCHES_PER_ROUND.max(unlisted))
            .collect();
        let kept = self.state.tracked.values();
        let mut stale: Vec<&TrackedCharge> = kept
            .filter(|one| one.is_due_for_refetch(self.now))
            .collect();
        stale.sort_by_key(|one| one.read_at);
        optional.extend(
            stale
                .iter()
                .take(MAX_CHARGE_REFETCHES_PER_ROUND)
                .map(|one| one.id_with_account()),
        );
        // No pass lists an attempt from before the window again, and a bank transfer may still pay it.
        let is_due = |one: &&TrackedCharge| {
            one.charge.class == ChargeStatusClass::Open
                && one.made_at() < self.comparison_window().from
                && PAYABLE_ATTEMPT_REFETCH_INTERVAL.after(one.read_at) <= self.now
        };
        let payable = self
            .state
            .evidence
            .charges_without_paid_row()
            .filter(is_due);
        optional.extend(
            payable
                .take(MAX_CHARGE_REFETCHES_PER_ROUND)
                .map(TrackedCharge::id_with_account),
        );
        self.optional = optional;
    }

    /// Notes that a charge that was fetched by `id` must also appear in the provider's charge list, if a paid row
    /// stores that id.
    pub fn expect_paid_rows_charge_in_list(&mut self, id: &ProviderRef, charge: &ObservedCharge) {
        if self.unmatched.remove(id) {
            self.note_charge_that_list_must_show(charge);
        }
    }

    /// Handles a "not found" response from a provider that hides unpaid checkouts. For an open payment row, that
    /// response does not suggest a wrong provider account, so the provider's list of charges decides whether the
    /// payment was abandoned.
    pub fn handle_empty_checkout_response(&mut self, asked: ChargeId) {
        let kept = self.state.tracked.get(&asked.id);
        let is_expected = kept.is_some_and(|one| {
            one.presence == ChargePresenceAtProvider::Found || one.finding.is_some()
        });
        if is_expected || self.state.unread.contains(&asked) {
            return self.process_fetched_charge(asked, None);
        }
        self.optional.retain(|one| *one != asked);
        self.state.evidence.postpone_refetch(&asked.id, self.now);
        self.state.tracked.remove(&asked.id);
        let resolved = CachedChargeIdLookup {
            charge: asked.id.clone(),
            class: ChargeStatusClass::Unrecognised,
            at: self.now,
        };
        self.state.resolved.insert(asked.id, resolved);
    }

    /// Processes the provider's response to fetching one charge by its id. `found` is `None` if the provider does not
    /// know the id.
    pub fn process_fetched_charge(&mut self, asked: ChargeId, found: Option<ListedCharge>) {
        self.state.unread.remove(&asked);
        self.optional.retain(|one| *one != asked);
        let Some(mut listed) = found else {
            self.state.evidence.postpone_refetch(&asked.id, self.now);
            // A charge that the provider has shown does not end because its id cannot be read.
            if self.scope.capabilities.lists_partial_charge_data()
                && let Some(kept) = self.state.tracked.get_mut(&asked.id)
            {
                kept.read_at = self.now;
                return;
            }
            return self.track_charge(TrackedCharge::for_unknown_id(asked, self.now));
        };
        if !listed.charge.is_known_by_id(&asked.id) {
            listed.charge.aliases.push(asked.id.clone());
        }
        let resolved = CachedChargeIdLookup {
            charge: listed.charge.provider_ref.clone(),
            class: listed.charge.class,
            at: self.now,
        };
        if self.scope.capabilities.lists_partial_charge_data() {
            // The list and the row may each use another of the charge's ids.
            for id in charge_id_and_aliases(&listed.charge) {
                self.state.resolved.insert(id.clone(), resolved.clone());
            }
            self.state
                .unread
                .retain(|one| !listed.charge.is_known_by_id(&one.id));
        }
        self.state.resolved.insert(asked.id, resolved);
        self.add_known_charge_id_aliases(std::slice::from_mut(&mut listed));
        let mut charge = TrackedCharge::new(listed.charge, asked.account, self.now);
        charge.source = ChargeFetchMethod::Id;
        charge.is_filtered = !self.scope.filter.accepts(&listed.fields);
        self.track_charge(charge);
    }

    /// Compares the charges that live reconciliation is tracking with their payment rows. `databases` has the same form
    /// as for [`ReconciliationState::compare_tracked_charges`].
    pub fn compare_tracked_charges(
        &mut self,
        databases: &[Option<DatabaseRowMatches>],
        now: Instant,
    ) {
        let listed = self
            .listed
            .newest_interval()
            .filter(|listed| listed.to == self.comparison_window().to);
        let since = match self.scope.capabilities.list {
            Some(_) => listed.map(|listed| listed.from),
            // The look-up of a row returns its charges of any time.
            None => Some(Instant::MIN_UTC),
        };
        self.state
            .compare_charges_after_listing(self.scope, databases, now, since);
        self.needs_judging = false;
    }

    /// Ends the reconciliation round, whether all steps were done, the time ran out, or a step failed.
    pub fn finish(mut self, problem: Option<ReconciliationFailure>) {
        let window = self.comparison_window();
        self.cache_completely_listed_periods();
        let wrong_list = self.incomplete_charge_list_error();
        let state = self.state;
        let is_complete = state.covered.newest_gap(window).is_none()
            && state.unread.is_empty()
            && !matches!(
                self.stage,
                ReconciliationStage::Calibration | ReconciliationStage::Changes
            );
        let wrong_filter = match &state.filter_check {
            ChargeFilterValidity::RejectsAll(id) => Some(ReconciliationFailure::FilterHidesOurs {
                example: id.clone(),
            }),
            ChargeFilterValidity::NoneSeen | ChargeFilterValidity::AcceptsSome => None,
        };
        state.phase = match problem.or(self.row_failure).or(wrong_filter).or(wrong_list) {
            Some(problem) => LiveReconciliationPhase::Blocked(problem),
            None if is_complete => LiveReconciliationPhase::Current,
            None => LiveReconciliationPhase::CatchingUp,
        };
        let mut times: Vec<Instant> = state.resolved.values().map(|one| one.at).collect();
        times.sort_unstable();
        let too_many = times.iter().rev().nth(MAX_FETCHED_ID_CACHE_SIZE).copied();
        let oldest = too_many.map_or(window.from, |at| at.max(window.from));
        state.resolved.retain(|_, one| one.at >= oldest);
        for progress in state.candidates.values_mut() {
            progress.forget_old_rows(self.now);
        }
    }
}
