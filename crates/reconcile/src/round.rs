//! One round of live reconciliation. The caller asks for a [`ReconciliationStep`], carries it out and hands the result
//! back, until no step is left or its time is up. Then it calls [`ReconciliationRound::finish`].
//!
//! The *window* is the recent time that every round has to cover. The *wanted period* is the window, extended back to
//! where the last complete round ended, so that a pause leaves no gap. A round passes through the values of `Stage` in
//! their order, and is complete once every account has been listed for the wanted period and every charge is judged.

mod by_row;
mod changes;
mod for_look_up;
mod listing;
mod planning;
mod quiet;
mod reading;

use std::collections::{BTreeMap, BTreeSet};

use crate::asked_rows::{PaymentRowSelection, PaymentRowToLookUp};
use crate::coverage;
use crate::coverage::CoveredTimeIntervals;
use crate::list_check::ListedChargeIds;
use crate::list_failure::ListFailure;
use crate::periods::{PaidRowChecksum, Standing};
use crate::rows::{BookedRefundSelection, DatabaseRowMatches, PaymentMethodGroup, PaymentRow};
use crate::state::{
    ChargeFilterValidity, LiveReconciliationPhase, LiveReconciliationSettings,
    RECONCILIATION_START_TOLERANCE, ReconciliationFailure, ReconciliationState,
};
use crate::tracked::{ChargeId, PurchaseKey, TrackedCharge};
use payments::calibration::ProviderCalibrationReport;
use payments::evidence::ObservedCharge;
use payments::ids::{PaymentId, ProviderAccount, ProviderRef};
use payments::links::ChargeMetadataFields;
use payments::query::TimeWindow;
use payments::record::Choice;
use payments::time::{Instant, Seconds};

pub use changes::{ChangeListPage, ChangeListRequest};
pub use listing::ListedPeriod;
pub use quiet::{AccountTurn, TURNS_PER_STEP, TurnOutcome};

/// The length of the newest period whose charges are listed again, because a charge can appear in the provider's list
/// late and clocks differ.
pub(super) const CHARGE_LISTING_OVERLAP: Seconds = Seconds(600);

/// The shorter period whose charges are listed again for a busy shop, because ten minutes of its charges would be
/// hundreds of pages in every reconciliation round.
const HIGH_VOLUME_LISTING_OVERLAP: Seconds = Seconds(120);

/// The maximum number of responses to a lookup by id that are remembered.
const MAX_FETCHED_ID_CACHE_SIZE: usize = 10_000;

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

/// Says for whom a period is listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListingReach {
    /// The listing advances the comparison as a whole.
    AllAccounts,
    /// One account catches up with the others.
    OneAccount,
}

/// A time range whose charges are to be listed. The caller may list only its newest part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChargePeriodToList {
    pub window: TimeWindow,
    pub purpose: ChargeListingPurpose,
    pub reach: ListingReach,
    /// The accounts to list. `None` is the API key's own.
    pub accounts: Vec<Option<ProviderAccount>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReconciliationStep {
    /// The caller calibrates the provider, and passes the result to [`ReconciliationRound::apply_calibration`].
    Calibrate,
    /// The caller reads the newest application fees, and passes them to [`ReconciliationRound::add_sellers`].
    ListSellers,
    /// The caller reads the payment rows grouped by payment method and provider account, and passes the groups to
    /// [`ReconciliationRound::apply_method_groups`]. An account is in use if it has a payment since this time.
    ReadGroups(Instant),
    /// The caller reads the page of connected accounts at this cursor, and passes it to
    /// [`ReconciliationRound::add_account_page`].
    ListAccounts(Option<String>),
    /// The caller lists these quiet accounts, passes their charges to [`ReconciliationRound::process_charge_page`], and then
    /// calls [`ReconciliationRound::end_turns`].
    TakeTurns(Vec<AccountTurn>),
    /// The caller reads the checksums of these periods, and passes them to [`ReconciliationRound::verify_paid_rows`].
    VerifyRows(Vec<TimeWindow>),
    /// The caller lists the charges of a period, passes each page to [`ReconciliationRound::process_charge_page`], and then calls
    /// [`ReconciliationRound::process_listed_period`].
    List(ChargePeriodToList),
    /// The caller lists refunds or disputes, and passes the result to [`ReconciliationRound::queue_changed_charges`].
    ListChanges(ChangeListRequest),
    /// The caller reads the unfinished payment rows since this time, and passes them to
    /// [`ReconciliationRound::queue_open_payment_fetches`].
    ReadOpenRows(Instant),
    /// The caller reads booked refunds, and passes them to [`ReconciliationRound::queue_booked_refunds`].
    ReadBookedRefunds(BookedRefundSelection),
    /// The caller fetches these charges by their ids, and passes each result to [`ReconciliationRound::process_fetched_charge`].
    Read(Vec<ChargeId>),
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
enum Stage {
    Calibration,
    /// Reads which connected accounts have just sold.
    Sellers,
    /// Reads which payment methods and accounts are in use.
    Groups,
    /// Reads the first page of the connected accounts.
    Accounts,
    /// Checks whether the paid rows of periods that were compared earlier have changed since.
    Checksums,
    /// Lists the newest charges.
    Newest,
    /// Lists new refunds and disputes.
    Changes,
    /// Fetches the charges of unfinished rows.
    OpenRows,
    /// Paid payment rows are looked up one by one, because the provider has no list of charges. The rows are grouped by
    /// age, and the value is the index of the next age group.
    Paid(usize),
    /// Lists what the wanted period still lacks.
    Older,
}

#[derive(Debug)]
pub struct ReconciliationRound<'r> {
    state: &'r mut ReconciliationState,
    scope: &'r LiveReconciliationSettings,
    now: Instant,
    stage: Stage,
    needs_judging: bool,
    /// The number of charges that were read by id since the last judgement.
    unjudged_reads: usize,
    /// Whether a database has failed to respond in this reconciliation round. If so, listing more charges would not
    /// extend the reconciled period.
    is_stalled: bool,
    /// The accounts that are listed in this round. One that fails leaves them.
    accounts: BTreeSet<Option<ProviderAccount>>,
    /// The accounts that are in use, but left out of this round because they have no new payment.
    resting: BTreeSet<Option<ProviderAccount>>,
    failed_accounts: BTreeSet<Option<ProviderAccount>>,
    turns: quiet::Turns,
    /// The first failure that did not end the round.
    failure: Option<ReconciliationFailure>,
    /// The start of the oldest period that this round compares.
    since: Instant,
    overlap: Seconds,
    /// Whether the window has so few charges that all of it is listed.
    lists_whole_window: bool,
    /// The runs of earlier periods whose checksums are still to be read.
    verifications: Vec<Vec<TimeWindow>>,
    /// The lists of refunds or disputes that are still to be read, each with its account.
    change_lists: Vec<(Option<ProviderAccount>, String)>,
    /// The databases whose booked refunds are still to be read.
    refund_databases: BTreeSet<usize>,
    /// The times that this round has listed for all accounts, so that it lists none twice.
    listed: CoveredTimeIntervals,
    /// The periods that have been listed for an account, but are not yet recorded in the shared cache of charges.
    periods: Vec<(Option<ProviderAccount>, TimeWindow)>,
    /// The ids that this round's lists have shown. A charge that exists and is not among them shows a faulty list.
    listed_ids: ListedChargeIds,
    /// The charges that a list of this round has shown with their refunds and disputes.
    compared_ids: ListedChargeIds,
    /// The times of the charges that the current listing has shown.
    listed_times: Vec<Instant>,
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
    assumed: BTreeMap<PurchaseKey, TrackedCharge>,
    /// The purchases (orders or payments) of the charges that reconciliation tracks.
    watched: BTreeSet<PurchaseKey>,
    /// Charge ids that are fetched if time allows. The reconciliation is complete without them.
    optional: Vec<ChargeId>,
    /// The payment rows that are still to be looked up one by one, at a provider that has no list of charges.
    due_rows: Vec<PaymentRowToLookUp>,
    /// The charges that could not be read in this round.
    unreadable: BTreeSet<ChargeId>,
}

impl ReconciliationState {
    pub(super) fn listing_overlap(&self) -> Seconds {
        if self.is_high_volume_shop() {
            HIGH_VOLUME_LISTING_OVERLAP
        } else {
            CHARGE_LISTING_OVERLAP
        }
    }

    /// Discards the coverage that extends into the future, as it does after the clock was set back.
    fn forget_coverage_after(&mut self, end: Instant) {
        let past = coverage::window_ending_at(end);
        self.covered.clip_to_window(past);
        self.periods.forget_after(end);
        for account in self.accounts.values_mut() {
            account.covered.clip_to_window(past);
        }
        for account in self.connected.accounts.values_mut() {
            account.compared.from = account.compared.from.min(end);
            account.compared.to = account.compared.to.min(end);
        }
    }
}

impl<'r> ReconciliationRound<'r> {
    pub fn begin(
        state: &'r mut ReconciliationState,
        scope: &'r LiveReconciliationSettings,
        now: Instant,
    ) -> Self {
        let window = scope.comparison_window(now);
        state.forget_coverage_after(window.to);
        // A round lists from one overlap before this position, so a first round begins at the start of the window.
        let start = CHARGE_LISTING_OVERLAP.after(window.from);
        state.compared_to = (state.compared_to.or(state.items.compared_to)).or(Some(start));
        state.round_at = Some(now);
        state.round_back = Some(scope.back);
        state.requests = 0;
        if state.phase == LiveReconciliationPhase::NotStarted {
            state.phase = LiveReconciliationPhase::CatchingUp;
        }
        let purchases = state.tracked.values();
        let watched = purchases.filter_map(|one| one.purchase.clone()).collect();
        Self {
            accounts: state.accounts_to_list(scope),
            overlap: state.listing_overlap(),
            state,
            scope,
            now,
            stage: Stage::Calibration,
            needs_judging: false,
            unjudged_reads: 0,
            is_stalled: false,
            resting: BTreeSet::new(),
            failed_accounts: BTreeSet::new(),
            turns: quiet::Turns::default(),
            failure: None,
            since: window.from,
            lists_whole_window: false,
            verifications: Vec::new(),
            change_lists: Vec::new(),
            refund_databases: BTreeSet::new(),
            listed: CoveredTimeIntervals::default(),
            periods: Vec::new(),
            listed_ids: ListedChargeIds::default(),
            compared_ids: ListedChargeIds::default(),
            listed_times: Vec::new(),
            listed_ours: 0,
            unmatched: BTreeSet::new(),
            matched: BTreeMap::new(),
            paid_with_declined_id: Vec::new(),
            assumed: BTreeMap::new(),
            watched,
            optional: Vec::new(),
            due_rows: Vec::new(),
            unreadable: BTreeSet::new(),
        }
    }

    pub fn state(&self) -> &ReconciliationState {
        self.state
    }

    pub fn state_mut(&mut self) -> &mut ReconciliationState {
        self.state
    }

    pub fn add_to_request_count(&mut self, requests: usize) {
        self.state.requests = self.state.requests.saturating_add(requests);
    }

    fn comparison_window(&self) -> TimeWindow {
        self.scope.comparison_window(self.now)
    }

    /// Applies the result of the calibration (a test search for known paid payments). A failed calibration returns an
    /// error and nothing is listed, because an empty list would look like agreement.
    pub fn apply_calibration(
        &mut self,
        report: ProviderCalibrationReport,
    ) -> Result<(), ReconciliationFailure> {
        if let Some(why) = report.obstacle_to_comparison() {
            return Err(ReconciliationFailure::Calibration {
                why: why.to_owned(),
            });
        }
        self.state.store_calibration_unless_failed(report);
        self.stage = Stage::Sellers;
        Ok(())
    }

    /// Takes the groups of each database, or `None` for one that has not responded.
    pub fn apply_method_groups(&mut self, databases: Vec<Option<Vec<PaymentMethodGroup>>>) {
        self.refund_databases = (0..databases.len()).collect();
        self.store_groups(databases);
        let from = self.state.wanted_period(self.scope, self.now).from;
        self.state.connected.expire_sales(from, self.now);
        self.choose_accounts();
        self.hand_over_positions();
        self.since = self.state.wanted_period(self.scope, self.now).from;
        self.stage = Stage::Accounts;
        self.plan_verifications();
        self.plan_listings();
        self.plan_change_lists();
    }

    fn store_groups(&mut self, databases: Vec<Option<Vec<PaymentMethodGroup>>>) {
        let is_complete = databases.iter().all(Option::is_some);
        let groups = databases.into_iter().flatten().flatten().collect();
        let mut earlier = std::mem::replace(&mut self.state.groups, groups);
        if is_complete {
            self.state.forget_reopened_days(self.scope, self.now);
            return;
        }
        // The accounts of a database that cannot be read keep their progress.
        earlier.retain(|old| {
            !(self.state.groups.iter())
                .any(|new| new.method == old.method && new.account == old.account)
        });
        self.state.groups.extend(earlier);
    }

    /// Forgets the connected accounts that are no longer in use, and lets those without a new payment rest in this round.
    fn choose_accounts(&mut self) {
        let in_use: BTreeSet<&str> = (self.state.groups.iter())
            .map(|group| crate::accounts::account_name(group.account.as_ref()))
            .collect();
        let connected = &self.state.connected.accounts;
        self.state.accounts.retain(|name, _| {
            name.is_empty()
                || in_use.contains(name.as_str())
                || connected
                    .get(name)
                    .is_some_and(|account| account.sold_at.is_some())
        });
        let (state, scope, now) = (&*self.state, self.scope, self.now);
        (self.resting, self.accounts) = (state.accounts_to_list(scope).into_iter())
            .partition(|account| state.is_resting(account.as_ref(), scope, now));
    }

    /// Has the checksums read once in each interval, however many rounds it takes to catch up.
    fn plan_verifications(&mut self) {
        let earliest = RECONCILIATION_START_TOLERANCE.after(self.scope.every.before(self.now));
        if (self.state.rows_verified_at).is_none_or(|at| at <= earliest || at > self.now) {
            self.verifications = self.state.periods.next_verifications();
            self.state.rows_verified_at = Some(self.now);
        }
    }

    /// Takes each database's checksums of a run of periods.
    pub fn verify_paid_rows(
        &mut self,
        run: &[TimeWindow],
        databases: &[Option<Vec<PaidRowChecksum>>],
    ) {
        for (database, found) in databases.iter().enumerate() {
            if let Some(found) = found {
                (self.state).verify_paid_rows(database, (run, found), self.scope, self.now);
            }
        }
    }

    /// Notes a failure that leaves the rest of the round possible. The result is NOT KNOWN nevertheless.
    fn note_failure(&mut self, account: Option<&ProviderAccount>, failure: ListFailure) {
        let failure = match account {
            // A rejection may be about the connected account's id, so it does not show that there is no list.
            Some(account) => {
                ListFailure::unavailable(format!("account {account}: {}", failure.why))
            }
            None => failure,
        };
        self.failure.get_or_insert(failure.into());
    }

    /// Compares the charges that live reconciliation is tracking with their payment rows. `databases` has the same form
    /// as for [`ReconciliationState::compare_tracked_charges`].
    pub fn compare_tracked_charges(
        &mut self,
        databases: &[Option<DatabaseRowMatches>],
        now: Instant,
    ) -> BTreeMap<usize, Vec<Choice>> {
        let listed = self
            .listed
            .newest_interval()
            .filter(|listed| listed.to == self.comparison_window().to);
        let listed_since = match self.scope.capabilities.list {
            Some(_) => listed.map(|listed| listed.from),
            // The lookup of a row returns its charges of any time.
            None => Some(Instant::MIN_UTC),
        };
        (self.needs_judging, self.unjudged_reads) = (false, 0);
        self.state.compare_charges_after_listing(
            self.scope,
            databases,
            now,
            self.since,
            listed_since,
        )
    }

    fn is_complete(&self) -> bool {
        let state = &self.state;
        if self.scope.capabilities.list.is_none() {
            return state.covered.newest_gap(self.comparison_window()).is_none()
                && state.unread.is_empty()
                && self.stage != Stage::Calibration;
        }
        self.stage == Stage::Older
            && self.next_required_listing().is_none()
            && state
                .periods
                .with_standing(Standing::Stale)
                .next()
                .is_none()
            && self.refund_databases.is_empty()
            && state.unread.is_empty()
            && state.changed.is_empty()
    }

    /// Moves the positions from which the next round continues. The state's own moves only after a complete round. The
    /// open items keep a copy, which outlasts a lost state. Each account has one too, so that an account that fails
    /// does not make the others start again.
    fn advance_positions(&mut self, is_complete: bool) {
        let to = self.comparison_window().to;
        if is_complete {
            self.state.compared_to = Some(to);
            self.state.items.compared_to = self.state.items.compared_to.max(Some(to));
        }
        if self.stage != Stage::Older || self.needs_judging {
            return;
        }
        for account in self.accounts.clone() {
            if (self
                .state
                .account_gaps(account.as_ref(), self.scope, self.now))
            .is_empty()
            {
                self.state.progress_mut(account.as_ref()).compared_to = Some(to);
            }
        }
    }

    /// Ends the reconciliation round, whether all steps were done, the time ran out, or a step failed.
    pub fn finish(mut self, problem: Option<ReconciliationFailure>) {
        let window = self.comparison_window();
        self.cache_listed_periods();
        let wrong_filter = match &self.state.filter_check {
            ChargeFilterValidity::RejectsAll(id) => Some(ReconciliationFailure::FilterHidesOurs {
                example: id.clone(),
            }),
            ChargeFilterValidity::NoneSeen | ChargeFilterValidity::AcceptsSome => None,
        };
        let problem = (problem.or(self.failure.clone()).or(wrong_filter))
            .or_else(|| self.incomplete_list_error());
        let is_complete = problem.is_none() && self.is_complete();
        self.advance_positions(is_complete);
        let state = self.state;
        state.phase = match problem {
            Some(problem) => LiveReconciliationPhase::Blocked(problem),
            None if is_complete => LiveReconciliationPhase::Current,
            None => LiveReconciliationPhase::CatchingUp,
        };
        let wanted = state.wanted_period(self.scope, self.now);
        state.periods.compact(wanted);
        state.items.forget_long_closed(self.now);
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
