//! Performs the IO of each step of a reconciliation round, and passes the result back to the round.

use std::sync::Arc;

use futures_util::future::join_all;

use super::judging;
use super::slices::{ListedPages, SliceQueue, split_into_slices};
use crate::account::ProviderAccountContext;
use crate::account::calibration::calibrate_provider;
use crate::account::databases::{SharedDatabases, match_charges_and_check_clock};
use crate::service_store::ServiceStore;
use payments::evidence::LookUpCalibrationResult;
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::Instant;
use provider::{ChargeListCursor, HttpProvider};
use reconcile::{
    ChargeId, ChargeListingPurpose, ChargePeriodToList, ListFailure, ListedCharge, ListedPeriod,
    PaidRowChecksum, PaymentRow, ReconciliationFailure, ReconciliationRound, ReconciliationStep,
};

/// The maximum number of paid rows that are compared in one reconciliation step. This limits memory use, and how much
/// work is lost if the program is interrupted.
const MAX_ROWS_PER_COMPARISON: usize = 10_000;

/// The number of paid rows whose period one step lists. It grows from step to step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stretch {
    rows: usize,
    growth: usize,
}

impl Stretch {
    /// A round begins small, so that a first result arrives soon.
    pub const FIRST_OF_ROUND: Self = Self {
        rows: 500,
        growth: 5,
    };
    pub const FIRST_OF_LOOKUP: Self = Self {
        rows: 2_000,
        growth: 2,
    };

    #[must_use]
    pub fn next(self) -> Self {
        let rows = (self.rows * self.growth).min(MAX_ROWS_PER_COMPARISON);
        Self { rows, ..self }
    }
}

/// Says for whom charges are listed. A lookup keeps no checksums.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListingUser {
    Reconciliation,
    Lookup,
}

/// Sends the provider requests and database queries of one reconciliation round.
pub struct ReconciliationWorker<'w> {
    pub account: &'w ProviderAccountContext,
    pub provider: &'w HttpProvider,
    pub databases: &'w mut SharedDatabases,
    pub now: Instant,
    pub slices: &'w mut SliceQueue,
    pub stretch: Stretch,
    pub user: ListingUser,
}

impl ReconciliationWorker<'_> {
    pub async fn run_step(
        &mut self,
        step: ReconciliationStep,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        match step {
            ReconciliationStep::Calibrate => {
                Box::pin(self.test_api_key_on_paid_payments(round)).await?;
            }
            ReconciliationStep::ListSellers => {
                round.add_sellers(Box::pin(self.provider.list_newest_sellers()).await);
            }
            ReconciliationStep::ReadGroups(since) => {
                self.read_payment_methods_and_accounts(since, round).await;
            }
            ReconciliationStep::ListAccounts(cursor) => {
                let page = Box::pin(self.provider.list_accounts(cursor.as_deref())).await;
                round.add_account_page(cursor.as_deref(), page);
            }
            ReconciliationStep::TakeTurns(turns) => {
                let outcomes = Box::pin(self.take_turns(turns, round)).await?;
                round.end_turns(outcomes);
            }
            ReconciliationStep::VerifyRows(run) => {
                let checksums = self.read_checksums(&run).await;
                round.verify_paid_rows(&run, &checksums);
            }
            ReconciliationStep::List(stretch) => {
                Box::pin(self.list_newest_charges(stretch, round)).await?;
            }
            ReconciliationStep::ListChanges(request) => {
                let page = Box::pin(self.provider.list_changes(&request)).await;
                round.queue_changed_charges(request, page);
            }
            ReconciliationStep::ReadOpenRows(since) => {
                let open = |store: Arc<ServiceStore>| async move {
                    store.open_payments_with_provider_id(since).await
                };
                let rows = self.databases.run_query_on_each(open).await;
                round.queue_open_payment_fetches(rows.into_iter().flatten().flatten().collect());
            }
            ReconciliationStep::ReadBookedRefunds(selection) => {
                let wanted = self.databases.stores().nth(selection.database).cloned();
                let booked = self.databases.run_query_on_each(|store| {
                    let is_wanted = wanted
                        .as_ref()
                        .is_some_and(|wanted| Arc::ptr_eq(wanted, &store));
                    let selection = selection.clone();
                    async move {
                        if is_wanted {
                            store.booked_refunds(&selection).await
                        } else {
                            Ok(Vec::new())
                        }
                    }
                });
                let booked = booked.await.into_iter().nth(selection.database).flatten();
                round.queue_booked_refunds(&selection, booked);
            }
            ReconciliationStep::ReadUnpaidRows(selections) => {
                self.read_unpaid_rows(selections, round).await;
            }
            ReconciliationStep::AskRows(rows) => {
                Box::pin(self.look_up_and_match_rows(rows, round)).await?;
            }
            ReconciliationStep::AskPaidRows(band, selection) => {
                Box::pin(self.look_up_paid_rows(band, selection, round)).await?;
            }
            ReconciliationStep::Read(asked)
                if !self.provider.can_list_charges_by_time()
                    && !self.provider.can_fetch_charge_by_id() =>
            {
                for one in asked {
                    Box::pin(self.read_charge_by_our_reference(one, round)).await?;
                }
            }
            ReconciliationStep::Read(asked) => {
                Box::pin(self.read_charges_by_id(asked, round)).await?;
            }
            ReconciliationStep::Judge => self.recheck_tracked_charges(round).await,
        }
        match self.databases.first_failure() {
            Some(problem) if !self.databases.any_responding() => Err(problem),
            Some(_) | None => Ok(()),
        }
    }

    /// Tests that the provider's API key finds known paid payments, which are taken from the first database that has
    /// any. The test is skipped while the stored result of an earlier successful test is still valid.
    async fn test_api_key_on_paid_payments(
        &mut self,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        let stored = round.state().last_successful_calibration().cloned();
        let mut report = stored.filter(|one| {
            (one.calibration == LookUpCalibrationResult::Confirmed || one.only_search_fails)
                && one.is_still_valid(self.now)
        });
        for store in self.databases.responding_stores() {
            if report
                .as_ref()
                .is_none_or(|one| one.calibration == LookUpCalibrationResult::NoPaidRows)
            {
                report = Some(calibrate_provider(store, self.provider).await);
            }
        }
        report.map_or(Ok(()), |report| round.apply_calibration(report))
    }

    async fn read_payment_methods_and_accounts(
        &mut self,
        since: Instant,
        round: &mut ReconciliationRound<'_>,
    ) {
        let groups = self.databases.run_query_on_each(|store| async move {
            // Check the clocks first, because a wrong clock would only show as an empty list.
            match_charges_and_check_clock(&store, &[]).await?;
            store.payment_methods_and_accounts(since).await
        });
        round.apply_method_groups(groups.await);
    }

    async fn read_checksums(
        &mut self,
        periods: &[TimeWindow],
    ) -> Vec<Option<Vec<PaidRowChecksum>>> {
        let checksums = self.databases.run_query_on_each(|store| {
            let periods = periods.to_vec();
            async move { store.paid_row_checksums(&periods).await }
        });
        checksums.await
    }

    /// Lists the provider's charges in the newest part of the wanted period, and compares them with our payment rows.
    /// Returns the part of the period that was listed.
    pub async fn list_newest_charges(
        &mut self,
        wanted: ChargePeriodToList,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<TimeWindow, ReconciliationFailure> {
        let (window, mut paid, mut begun) =
            if let Some((window, pages)) = self.slices.take_ahead(&wanted) {
                (window, self.read_paid_rows(window).await, Some(pages))
            } else {
                let (window, paid) = self.narrow_window(wanted.window, self.stretch).await;
                (window, paid, None)
            };
        let rest = TimeWindow {
            to: window.from,
            ..wanted.window
        };
        let listing = ChargePeriodToList { window, ..wanted };
        let parts = match self.user {
            ListingUser::Reconciliation => round.parts_to_remember(&listing, &paid),
            ListingUser::Lookup => Vec::new(),
        };
        let checksums = self.read_checksums(&parts).await;
        // All accounts are queued at once, so that their requests go out side by side.
        let mut queued = Vec::new();
        for account in &listing.accounts {
            queued.push(begun.take().unwrap_or_else(|| {
                self.slices
                    .list(self.slice_cursors(account.as_ref(), window, &paid, round))
            }));
        }
        for (account, pages) in listing.accounts.iter().zip(queued) {
            self.list_ahead(&listing, rest, round).await;
            match self
                .compare_pages(pages, account.as_ref(), &listing, round)
                .await
            {
                Err(ReconciliationFailure::Provider { why, kind }) => {
                    round.note_failed_account(account.as_ref(), ListFailure { kind, why })?;
                }
                listed => listed?,
            }
        }
        self.databases.check_all_rows_visible().await;
        for (index, rows) in paid.iter_mut().enumerate() {
            rows.take_if(|_| self.databases.failure_of(index).is_some());
        }
        round.process_listed_period(
            &listing,
            ListedPeriod {
                paid,
                parts,
                checksums,
            },
        );
        Ok(window)
    }

    fn slice_cursors(
        &self,
        account: Option<&ProviderAccount>,
        window: TimeWindow,
        paid: &[Option<Vec<PaymentRow>>],
        round: &ReconciliationRound<'_>,
    ) -> Vec<ChargeListCursor> {
        let slices = if self.provider.can_filter_charge_list_by_time() {
            split_into_slices(window, paid, self.user)
        } else {
            vec![window]
        };
        let cursor = |slice: TimeWindow| {
            let list = ChargeListCursor::from(slice).in_account(account.cloned());
            list.starting_at(round.list_cursor(account, slice))
        };
        slices.into_iter().map(cursor).collect()
    }

    /// Queues the newest part of what this step leaves to the next one. With several accounts, that part would hold up
    /// this step's other accounts.
    async fn list_ahead(
        &mut self,
        listing: &ChargePeriodToList,
        rest: TimeWindow,
        round: &mut ReconciliationRound<'_>,
    ) {
        if let [account] = listing.accounts.as_slice()
            && rest.from < rest.to
            && self.provider.can_filter_charge_list_by_time()
        {
            let (window, paid) = self.narrow_window(rest, self.stretch.next()).await;
            let slices = self.slice_cursors(account.as_ref(), window, &paid, round);
            let period = ChargePeriodToList {
                window,
                ..listing.clone()
            };
            self.slices.list_ahead(period, slices);
        }
    }

    async fn compare_pages(
        &mut self,
        mut listed: ListedPages,
        account: Option<&ProviderAccount>,
        listing: &ChargePeriodToList,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        let mut collected = Vec::new();
        let mut result = Ok(());
        while self.databases.any_responding()
            && let Some(pages) = listed.recv().await
        {
            let pages = match pages {
                Ok(pages) => pages,
                Err(failure) => {
                    result = Err(failure.into());
                    break;
                }
            };
            if let Some(cursor) = pages.restart {
                round.note_list_cursor(account, listing.window, cursor);
            }
            round.add_to_request_count(pages.requests);
            for (charge, fields) in pages.charges.into_iter().zip(pages.fields) {
                collected.push(ListedCharge { charge, fields });
            }
            if collected.len() >= self.databases.charges_to_collect() {
                self.compare_with_rows(
                    std::mem::take(&mut collected),
                    account,
                    listing.purpose,
                    round,
                )
                .await?;
            }
        }
        if !collected.is_empty() {
            self.compare_with_rows(collected, account, listing.purpose, round)
                .await?;
        }
        result
    }

    pub async fn compare_with_rows(
        &mut self,
        mut page: Vec<ListedCharge>,
        account: Option<&ProviderAccount>,
        purpose: ChargeListingPurpose,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        round.add_known_aliases(&mut page);
        let charges: Vec<_> = page.iter().map(|listed| listed.charge.clone()).collect();
        let rows = self
            .databases
            .rows_matching_charges(self.provider, &charges)
            .await;
        round.process_charge_page(page, account, purpose, &rows)
    }

    /// Shortens a time window to its newest part that is small enough for one reconciliation step. Returns the
    /// shortened window, and each database's paid rows within it.
    async fn narrow_window(
        &mut self,
        mut window: TimeWindow,
        stretch: Stretch,
    ) -> (TimeWindow, Vec<Option<Vec<PaymentRow>>>) {
        let most = stretch.rows;
        let newest = self.databases.run_query_on_each(|store| async move {
            store.newest_paid_payments(window, most).await
        });
        let mut newest = newest.await;
        let cut_at = |rows: &Vec<PaymentRow>| Some(rows.get(most - 1)?.created_at);
        let Some(from) = newest.iter().flatten().filter_map(cut_at).max() else {
            return (window, newest);
        };
        // The rows after that time are all at hand, so the step can begin with the oldest of them.
        let times = newest.iter().flatten().flatten().map(|row| row.created_at);
        if let Some(next) = times.filter(|at| *at > from).min() {
            window.from = window.from.max(next);
            for rows in newest.iter_mut().flatten() {
                rows.retain(|row| row.created_at >= next);
            }
            return (window, newest);
        }
        window.from = window.from.max(from);
        // Further rows can have the same time as the last one.
        (window, self.read_paid_rows(window).await)
    }

    async fn read_paid_rows(&mut self, window: TimeWindow) -> Vec<Option<Vec<PaymentRow>>> {
        let all =
            |store: Arc<ServiceStore>| async move { store.paid_payments_in_window(window).await };
        self.databases.run_query_on_each(all).await
    }

    async fn read_charges_by_id(
        &mut self,
        asked: Vec<ChargeId>,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        let mut readings = Vec::new();
        for one in &asked {
            readings.push(self.provider.inspect_charge(&one.id, one.account.as_ref()));
        }
        let readings = join_all(readings).await;
        round.add_to_request_count(asked.len());
        for (asked, reading) in asked.into_iter().zip(readings) {
            match reading {
                Ok(found) => {
                    let found = found.map(|found| ListedCharge {
                        charge: found.charge,
                        fields: found.fields,
                    });
                    self.pass_on_reading(asked, found, round);
                }
                Err(why) => round.note_failed_read(asked, &why)?,
            }
        }
        Ok(())
    }

    fn pass_on_reading(
        &self,
        asked: ChargeId,
        found: Option<ListedCharge>,
        round: &mut ReconciliationRound<'_>,
    ) {
        if let Some(ListedCharge { charge, .. }) = &found
            && self
                .provider
                .charge_list_includes_kind_of_id(&charge.provider_ref)
        {
            round.expect_paid_rows_charge_in_list(&asked.id, charge);
        }
        if found.is_none() && self.provider.hides_unattempted_payments(&asked.id) {
            round.note_empty_checkout(asked);
        } else {
            round.process_fetched_charge(asked, found);
        }
    }

    pub async fn recheck_tracked_charges(&mut self, round: &mut ReconciliationRound<'_>) {
        let rows = Box::pin(judging::read_purchases(
            self.account,
            self.databases,
            round.state_mut(),
            self.now,
        ))
        .await;
        let choices = round.compare_tracked_charges(&rows, self.now);
        judging::save_choices(self.databases, choices, self.now).await;
    }
}
