//! Chooses the periods that a round lists.
//!
//! Where the window takes more than two requests, a round lists only the newest minutes, with the new refunds and
//! disputes. Without a usable list of those, the window is listed again every hour, or less often in a large shop. At most
//! 1,000 periods before the window are watched. At Square and Razorpay, disputes are read once for every six pages of
//! charges.

use chrono::TimeDelta;

use super::{
    CHARGE_LISTING_OVERLAP, ChargeListingPurpose, ChargePeriodToList, ListingReach,
    ReconciliationRound,
};
use crate::coverage::merge_touching_windows;
use crate::periods::{CHARGES_PER_PAGE, Standing};
use crate::state::RemainingReconciliationWork;
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::Seconds;

/// A window with at most this many pages for each account is listed in every round.
const MAX_PAGES_TO_ALWAYS_LIST: usize = 2;

/// How often the whole window is listed where nothing else shows a change. In a large shop, each of its pages adds the
/// second value to the interval.
const WHOLE_WINDOW_INTERVAL: Seconds = Seconds(3_600);
const SECONDS_PER_PAGE: u64 = 2;

/// How often a period is listed again whose payable attempts were too many to remember.
const FORGOTTEN_ATTEMPTS_INTERVAL: Seconds = Seconds(86_400);

impl ReconciliationRound<'_> {
    /// Returns the newest period without which the comparison is incomplete, if listing it can help.
    pub fn required_period(&self) -> Option<ChargePeriodToList> {
        if self.is_stalled || self.scope.capabilities.list.is_none() {
            return None;
        }
        self.next_required_listing()
    }

    /// Returns a period that is listed if time allows.
    pub fn optional_period(&self) -> Option<ChargePeriodToList> {
        self.next_history_listing()
            .or_else(|| self.next_due_listing())
    }

    /// Decides which compared periods this round lists again.
    pub(super) fn plan_listings(&mut self) {
        let (window, now) = (self.comparison_window(), self.now);
        let (state, capabilities) = (&mut *self.state, self.scope.capabilities);
        let charges = state.periods.recent_charges(self.scope.back);
        self.lists_whole_window = charges
            <= MAX_PAGES_TO_ALWAYS_LIST * CHARGES_PER_PAGE * self.accounts.listed.len().max(1);
        state.periods.mark_later_listings_due(now);
        (state.periods).mark_due(|one| state.list_check.misses_charge_in(one.window));

        let shows_changes = (capabilities.lists_changes || capabilities.lists_by_update_time())
            && state
                .lists_not_offered()
                .iter()
                .all(|name| self.scope.failure_list.as_ref() == Some(name))
            && state.assumed_at.is_none_or(|at| at < window.from);
        let pages = u64::try_from(charges / CHARGES_PER_PAGE).unwrap_or(u64::MAX);
        let interval = WHOLE_WINDOW_INTERVAL.max(Seconds(pages.saturating_mul(SECONDS_PER_PAGE)));
        let oldest = state.periods.containing(window.from);
        if !shows_changes && oldest.is_some_and(|one| interval.after(one.listed_at) <= now) {
            let is_under_way = oldest.is_some_and(|one| one.standing == Standing::Due);
            state.periods.mark_due(|one| {
                one.window.to > window.from
                    && (!is_under_way || interval.after(one.listed_at) <= now)
            });
        }

        let forgotten = state.evidence.charges_evicted_until();
        state.periods.mark_due(|one| {
            Some(one.window.from) < forgotten
                && FORGOTTEN_ATTEMPTS_INTERVAL.after(one.listed_at) <= now
        });
    }

    /// Returns the parts of `windows` that this round has not listed, newest first.
    fn unlisted_parts(&self, windows: impl IntoIterator<Item = TimeWindow>) -> Vec<TimeWindow> {
        let merged = merge_touching_windows(windows).into_iter();
        merged
            .flat_map(|window| self.shown.times.gaps(window))
            .collect()
    }

    /// Returns the periods without which the comparison is incomplete, newest first.
    fn required_periods(&self) -> Vec<TimeWindow> {
        let wanted = self.state.wanted_period(self.scope, self.now);
        let (periods, overlap) = (&self.state.periods, self.overlap);
        // A charge follows its row, so the last charges of a stale period lie behind its end.
        let stale = periods
            .with_standing(Standing::Stale)
            .map(|stale| TimeWindow {
                to: overlap.after(stale.to).min(wanted.to),
                ..stale
            });
        let whole = self.lists_whole_window.then(|| self.comparison_window());
        self.unlisted_parts(
            periods
                .gaps(wanted, Standing::Due)
                .into_iter()
                .chain(stale)
                .chain(whole),
        )
    }

    fn for_all_accounts(&self, window: TimeWindow) -> ChargePeriodToList {
        let mut stale = self.state.periods.with_standing(Standing::Stale);
        let is_stale = stale.any(|one| one.from < window.to && window.from < one.to);
        let resting =
            (self.accounts.resting.difference(&self.accounts.failed)).filter(|_| is_stale);
        ChargePeriodToList {
            window,
            purpose: ChargeListingPurpose::Compare,
            reach: ListingReach::AllAccounts,
            accounts: self
                .accounts
                .listed
                .iter()
                .chain(resting)
                .cloned()
                .collect(),
        }
    }

    pub(super) fn next_required_listing(&self) -> Option<ChargePeriodToList> {
        if let Some(window) = self.required_periods().first() {
            return Some(self.for_all_accounts(*window));
        }
        self.accounts.listed.iter().find_map(|account| {
            let gap = *self
                .state
                .account_gaps(account.as_ref(), self.scope, self.now)
                .first()?;
            let window = TimeWindow {
                from: CHARGE_LISTING_OVERLAP
                    .before(gap.from)
                    .max(self.since.min(gap.from)),
                to: gap.to,
            };
            Some(for_one_account(
                account.clone(),
                window,
                ChargeListingPurpose::Compare,
            ))
        })
    }

    fn next_history_listing(&self) -> Option<ChargePeriodToList> {
        let mut gaps = self.state.history_gaps(self.scope, self.now).into_iter();
        let (account, window) =
            gaps.find(|(account, _)| !self.accounts.failed.contains(account))?;
        Some(for_one_account(
            account,
            window,
            ChargeListingPurpose::History,
        ))
    }

    fn next_due_listing(&self) -> Option<ChargePeriodToList> {
        let due = self.unlisted_parts(self.state.periods.with_standing(Standing::Due));
        Some(self.for_all_accounts(*due.first()?))
    }

    pub fn remaining_work(&self) -> RemainingReconciliationWork {
        let (state, scope, now) = (&*self.state, self.scope, self.now);
        let mut windows = Vec::new();
        if scope.capabilities.list.is_some() {
            windows.extend(self.required_periods());
            windows.extend(
                state
                    .history_gaps(scope, now)
                    .into_iter()
                    .map(|(_, gap)| gap),
            );
            let accounts = self.accounts.listed.iter();
            windows.extend(accounts.flat_map(|one| state.account_gaps(one.as_ref(), scope, now)));
        }
        RemainingReconciliationWork {
            unlisted: windows
                .iter()
                .map(|one| one.to - one.from)
                .sum::<TimeDelta>(),
            unread_ids: state.unread.len() + state.changed.len() + self.queues.rows.len(),
            overdue_accounts: self.due_accounts().len(),
        }
    }
}

fn for_one_account(
    account: Option<ProviderAccount>,
    window: TimeWindow,
    purpose: ChargeListingPurpose,
) -> ChargePeriodToList {
    ChargePeriodToList {
        window,
        purpose,
        reach: ListingReach::OneAccount,
        accounts: vec![account],
    }
}
