//! The books of one round of live reconciliation. They say what is due and record each result, while the engine does the
//! reading. [`ReconciliationRound::finish`] closes them.
//!
//! The *window* is the recent time that every round has to cover. The *wanted period* is the window, extended back to
//! where the last complete round ended, so that a pause leaves no gap. A round is complete once every account has been
//! listed for the wanted period and every charge is judged.

mod by_row;
mod changes;
mod listing;
mod planning;
mod quiet;
mod reading;

use std::collections::{BTreeMap, BTreeSet};

use crate::asked_rows::PaymentRowToLookUp;
use crate::coverage;
use crate::coverage::CoveredTimeIntervals;
use crate::list_check::ListedChargeIds;
use crate::list_failure::ListFailure;
use crate::periods::{PaidRowChecksum, Standing};
use crate::rows::{DatabaseRowMatches, PaymentMethodGroup, PaymentRow};
use crate::state::{
    ChargeFilterValidity, LiveReconciliationPhase, LiveReconciliationSettings,
    RECONCILIATION_START_TOLERANCE, ReconciliationFailure, ReconciliationState,
};
use crate::tracked::{ChargeId, PurchaseKey, TrackedCharge};
use payments::calibration::ProviderCalibrationReport;
use payments::ids::{PaymentId, ProviderAccount, ProviderRef};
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

#[derive(Debug)]
pub struct ReconciliationRound<'r> {
    state: &'r mut ReconciliationState,
    scope: &'r LiveReconciliationSettings,
    now: Instant,
    /// The start of the oldest period that this round compares.
    since: Instant,
    overlap: Seconds,
    /// Whether the window has so few charges that all of it is listed.
    lists_whole_window: bool,
    needs_judging: bool,
    /// Whether a database has failed to respond. Listing more charges would then not extend the compared period.
    is_stalled: bool,
    /// The first failure that did not end the round.
    failure: Option<ReconciliationFailure>,
    accounts: Accounts,
    queues: Queues,
    shown: Shown,
    /// The charges that are assumed to pay a payment row that stores no provider id, by purchase. A second such charge
    /// for the same purchase turns both into a reconciliation finding.
    assumed: BTreeMap<PurchaseKey, TrackedCharge>,
    /// The purchases of the tracked charges.
    watched: BTreeSet<PurchaseKey>,
}

/// The part that each account takes in a round.
#[derive(Debug, Default)]
struct Accounts {
    /// One that fails leaves these.
    listed: BTreeSet<Option<ProviderAccount>>,
    /// They are in use, but have no new payment.
    resting: BTreeSet<Option<ProviderAccount>>,
    failed: BTreeSet<Option<ProviderAccount>>,
    turns: quiet::Turns,
}

/// What a round still has to read, beside the queues that outlast it in the state.
#[derive(Debug, Default)]
struct Queues {
    /// The lists of refunds or disputes, each with its account.
    change_lists: Vec<(Option<ProviderAccount>, String)>,
    /// The databases whose booked refunds are unread.
    refund_databases: BTreeSet<usize>,
    /// The rows that are looked up one by one, at a provider without a list.
    rows: Vec<PaymentRowToLookUp>,
    /// Whether the open rows have been read. They follow the lists of changes.
    has_open_rows: bool,
    /// The charges that are read if time allows. The round is complete without them.
    optional: Vec<ChargeId>,
    /// The charges that could not be read, and wait for the next round.
    unreadable: BTreeSet<ChargeId>,
}

/// What the lists of a round have shown.
#[derive(Debug, Default)]
struct Shown {
    /// The times that were listed for all accounts, so that none is listed twice.
    times: CoveredTimeIntervals,
    /// The periods that were listed for an account, and are not yet in the shared cache of charges.
    periods: Vec<(Option<ProviderAccount>, TimeWindow)>,
    ids: ListedChargeIds,
    /// The charges that were shown with their refunds and disputes.
    whole_ids: ListedChargeIds,
    /// The times of the charges of the current listing.
    charge_times: Vec<Instant>,
    /// Whether a charge has matched one of our rows, which shows that the list works.
    has_our_charge: bool,
    /// The ids on paid rows that matched no listed charge.
    unmatched: BTreeSet<ProviderRef>,
    /// The paid rows that matched a charge, each with its time. A row is removed once its period is compared.
    matched: BTreeMap<(usize, PaymentId), Instant>,
    /// Paid or authorised rows that store the id of a declined attempt. A later attempt with the same id may have succeeded.
    paid_with_declined_id: Vec<(usize, PaymentRow)>,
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
        state.connected.fee_failure = None;
        if state.phase == LiveReconciliationPhase::NotStarted {
            state.phase = LiveReconciliationPhase::CatchingUp;
        }
        let purchases = state.tracked.values();
        let watched = purchases.filter_map(|one| one.purchase.clone()).collect();
        Self {
            accounts: Accounts {
                listed: state.accounts_to_list(scope),
                ..Accounts::default()
            },
            overlap: state.listing_overlap(),
            state,
            scope,
            now,
            since: window.from,
            lists_whole_window: false,
            needs_judging: false,
            is_stalled: false,
            failure: None,
            queues: Queues::default(),
            shown: Shown::default(),
            assumed: BTreeMap::new(),
            watched,
        }
    }

    pub fn now(&self) -> Instant {
        self.now
    }

    pub fn needs_judging(&self) -> bool {
        self.needs_judging
    }

    pub fn is_stalled(&self) -> bool {
        self.is_stalled
    }

    /// Whether the rows of a payment method belong to this round's provider.
    pub fn is_own_method(&self, method: &str) -> bool {
        self.state.is_payment_method_of_provider(self.scope, method)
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
        Ok(())
    }

    /// An account is in use if a row has named it since this time.
    pub fn start_of_accounts_in_use(&self) -> Instant {
        let from = self.comparison_window().from;
        (self.state.compared_to).map_or(from, |stopped| stopped.min(from))
    }

    /// Takes the groups of each database, or `None` for one that has not responded.
    pub fn apply_method_groups(&mut self, databases: Vec<Option<Vec<PaymentMethodGroup>>>) {
        self.queues.refund_databases = (0..databases.len()).collect();
        self.store_groups(databases);
        let from = self.state.wanted_period(self.scope, self.now).from;
        self.state.connected.expire_sales(from, self.now);
        self.choose_accounts();
        self.hand_over_positions();
        self.since = self.state.wanted_period(self.scope, self.now).from;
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
        (self.accounts.resting, self.accounts.listed) = (state.accounts_to_list(scope).into_iter())
            .partition(|account| state.is_resting(account.as_ref(), scope, now));
    }

    /// Returns the runs of earlier periods whose checksums are due, newest first. They are read once in each interval,
    /// however many rounds it takes to catch up.
    pub fn due_verifications(&mut self) -> Vec<Vec<TimeWindow>> {
        let earliest = RECONCILIATION_START_TOLERANCE.after(self.scope.every.before(self.now));
        if (self.state.rows_verified_at).is_some_and(|at| earliest < at && at <= self.now) {
            return Vec::new();
        }
        self.state.rows_verified_at = Some(self.now);
        let runs = self.state.periods.next_verifications();
        runs.into_iter().rev().collect()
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
        self.failure.get_or_insert(failure.on(account).into());
    }

    /// Compares the charges that live reconciliation is tracking with their payment rows. `databases` has the same form
    /// as for [`ReconciliationState::compare_tracked_charges`].
    pub fn compare_tracked_charges(
        &mut self,
        databases: &[Option<DatabaseRowMatches>],
    ) -> BTreeMap<usize, Vec<Choice>> {
        let listed = self
            .shown
            .times
            .newest_interval()
            .filter(|listed| listed.to == self.comparison_window().to);
        let listed_since = match self.scope.capabilities.list {
            Some(_) => listed.map(|listed| listed.from),
            // The lookup of a row returns its charges of any time.
            None => Some(Instant::MIN_UTC),
        };
        self.needs_judging = false;
        self.state.compare_charges_after_listing(
            self.scope,
            databases,
            self.now,
            self.since,
            listed_since,
        )
    }

    fn is_complete(&self) -> bool {
        let state = &self.state;
        if self.scope.capabilities.list.is_none() {
            return state.covered.newest_gap(self.comparison_window()).is_none()
                && state.unread.is_empty();
        }
        self.queues.has_open_rows
            && self.next_required_listing().is_none()
            && state
                .periods
                .with_standing(Standing::Stale)
                .next()
                .is_none()
            && self.queues.refund_databases.is_empty()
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
        if !self.queues.has_open_rows || self.needs_judging {
            return;
        }
        for account in self.accounts.listed.clone() {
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
            .or_else(|| self.state.list_check.failure(&self.scope.provider));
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
