//! Performs the IO of each step of a reconciliation round, and passes the result back to the round.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _};
use tokio::sync::mpsc;

use super::databases::{DatabasesSharingProvider, match_charges_and_check_clock};
use crate::calibration::calibrate_provider;
use payments::balance::REFUND_SENDING_GRACE;
use payments::calibration::LookUpCalibrationResult;
use payments::evidence::ObservedCharge;
use payments::ids::ProviderAccount;
use payments::live::{
    ChargeId, ChargeListingPurpose, ChargePeriodToList, ListedCharge, LiveReconciliationSettings,
    PaymentRow, ReconciliationFailure, ReconciliationRound, ReconciliationStep,
};
use payments::query::TimeWindow;
use payments::time::Instant;
use provider::{ChargeListCursor, ChargePageBatch, HttpProvider};
use store::postgres::PgStore;

/// The number of paid payment rows that the first step of a reconciliation round compares with the provider. It is
/// small so that a first result arrives soon.
pub const INITIAL_ROWS_PER_COMPARISON: usize = 500;

/// The maximum number of paid rows that are compared in one reconciliation step. This limits memory use, and how much
/// work is lost if the program is interrupted.
pub const MAX_ROWS_PER_COMPARISON: usize = 10_000;

/// The provider's charges are listed in time slices of about this many paid rows, which is six pages.
const PAID_ROWS_PER_TIME_SLICE: usize = 570;

/// The number of time slices whose charges are listed at the same time.
const MAX_CONCURRENT_CHARGE_LISTINGS: usize = 9;

/// The maximum number of pages of charges that are fetched for one time window. A longer list
/// counts as a failure.
pub const MAX_PAGES_PER_WINDOW: usize = 300;

/// Sends the provider requests and database queries of one reconciliation round.
pub struct ReconciliationWorker<'w> {
    pub provider: &'w HttpProvider,
    pub databases: &'w mut DatabasesSharingProvider,
    pub scope: &'w LiveReconciliationSettings,
    pub now: Instant,
    /// The number of paid payment rows to compare at a time. One listing of the provider's charges covers the period of
    /// these rows.
    pub stretch: usize,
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
            ReconciliationStep::ReadGroups => self.read_payment_methods_and_accounts(round).await,
            ReconciliationStep::List(stretch) => {
                Box::pin(self.list_newest_charges(stretch, round)).await?;
            }
            ReconciliationStep::ListChanges(window) => {
                self.list_refunds_and_disputes(window, round).await?;
            }
            ReconciliationStep::ReadOpenRows(window @ TimeWindow { from, .. }) => {
                let open = |store: Arc<_>| async move {
                    PgStore::open_payments_with_provider_id(&store, from).await
                };
                let rows = self.databases.run_query_on_each(open).await;
                round.queue_open_payment_fetches(rows.into_iter().flatten().flatten().collect());
                self.read_booked_refunds(window, round).await;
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
                Box::pin(self.read_charge_by_our_reference(asked, round)).await?;
            }
            ReconciliationStep::Read(asked) => self.read_charge_by_id(asked, round).await?,
            ReconciliationStep::Judge => self.recheck_tracked_charges(round).await,
        }
        match self.databases.first_database_failure() {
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
            one.calibration == LookUpCalibrationResult::Confirmed && one.is_still_valid(self.now)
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

    async fn read_payment_methods_and_accounts(&mut self, round: &mut ReconciliationRound<'_>) {
        let since = self.scope.comparison_window(self.now).from;
        let groups = self.databases.run_query_on_each(|store| async move {
            // Check the clocks first, because a wrong clock would only show as an empty list.
            match_charges_and_check_clock(&store, &[]).await?;
            store.payment_methods_and_accounts(since).await
        });
        round.apply_payment_method_groups(groups.await.into_iter().flatten().flatten().collect());
    }

    /// Lists the provider's charges in the newest part of the wanted period, and compares them with our payment rows.
    /// Returns the part of the period that was listed.
    pub async fn list_newest_charges(
        &mut self,
        wanted: ChargePeriodToList,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<TimeWindow, ReconciliationFailure> {
        let (window, mut paid) = self.narrow_window_to_row_limit(wanted.window).await;
        let slices = if self.provider.can_filter_charge_list_by_time() {
            split_window_into_slices(window, &paid)
        } else {
            vec![window]
        };
        for account in round.state().accounts_to_list(self.scope) {
            let (pages, mut listed) = mpsc::channel(2);
            let listing =
                list_charges_in_time_slices(self.provider, &slices, account.as_ref(), pages);
            let comparing = async {
                while self.databases.any_responding()
                    && let Some(pages) = listed.recv().await
                {
                    self.compare_listed_charges_with_rows(
                        pages.map_err(failure_from_provider_error)?,
                        account.as_ref(),
                        wanted.purpose,
                        round,
                    )
                    .await?;
                }
                Ok::<(), ReconciliationFailure>(())
            };
            // The provider is asked for more pages while the database answers about the last ones.
            let mut comparing = pin!(comparing);
            tokio::select! {
            compared = &mut comparing => compared?,
            () = listing => comparing.await?,
            }
        }
        self.databases.check_all_rows_visible().await;
        for (index, rows) in paid.iter_mut().enumerate() {
            rows.take_if(|_| self.databases.failure_of_database(index).is_some());
        }
        round.process_fully_listed_period(ChargePeriodToList { window, ..wanted }, paid);
        Ok(window)
    }

    async fn compare_listed_charges_with_rows(
        &mut self,
        pages: ChargePageBatch,
        account: Option<&ProviderAccount>,
        purpose: ChargeListingPurpose,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        round.count_list_requests(pages.requests, purpose);
        let listed = pages.charges.into_iter().zip(pages.fields);
        let mut page: Vec<ListedCharge> = listed
            .map(|(charge, fields)| ListedCharge { charge, fields })
            .collect();
        round.add_known_charge_id_aliases(&mut page);
        let charges: Vec<ObservedCharge> = page.iter().map(|one| one.charge.clone()).collect();
        let rows = self
            .databases
            .rows_matching_charges(self.provider, &charges)
            .await;
        round.process_charge_page(page, account, purpose, &rows)
    }

    /// Shortens a time window to its newest part that is small enough for one reconciliation step. Returns the
    /// shortened window, and each database's paid rows within it.
    async fn narrow_window_to_row_limit(
        &mut self,
        mut window: TimeWindow,
    ) -> (TimeWindow, Vec<Option<Vec<PaymentRow>>>) {
        let most = self.stretch;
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
        let all =
            |store: Arc<_>| async move { PgStore::paid_payments_in_window(&store, window).await };
        (window, self.databases.run_query_on_each(all).await)
    }

    async fn list_refunds_and_disputes(
        &mut self,
        window: TimeWindow,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        let mut changed = BTreeSet::new();
        let mut refused = BTreeSet::new();
        for account in round.state().accounts_to_list(self.scope) {
            let changes = self
                .provider
                .list_refunded_or_disputed(window, account.as_ref())
                .await;
            let changes = changes.map_err(failure_from_provider_error)?;
            round.add_to_request_count(changes.requests);
            refused.extend(changes.refused);
            changed.extend(changes.charges.into_iter().map(|id| ChargeId {
                id,
                account: account.clone(),
            }));
        }
        round.queue_changed_charges(window, changed.into_iter().collect(), refused);
        Ok(())
    }

    /// Reads the refunds of older payments that have had their time to reach the provider.
    async fn read_booked_refunds(
        &mut self,
        window: TimeWindow,
        round: &mut ReconciliationRound<'_>,
    ) {
        let due = TimeWindow {
            to: REFUND_SENDING_GRACE.before(self.now),
            ..window
        };
        let booked = |store: Arc<_>| async move {
            PgStore::refunds_booked_for_older_payments(&store, due).await
        };
        let all = self.databases.run_query_on_each(booked).await;
        for (database, refunds) in all.into_iter().enumerate() {
            round.queue_booked_refunds(database, refunds.unwrap_or_default());
        }
    }

    async fn read_charge_by_id(
        &mut self,
        asked: ChargeId,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        let found = self
            .provider
            .inspect_charge(&asked.id, asked.account.as_ref());
        let found = found
            .await
            .map_err(failure_from_provider_error)?
            .map(|found| ListedCharge {
                charge: found.charge,
                fields: found.fields,
            });
        round.add_to_request_count(1);
        if let Some(ListedCharge { charge, .. }) = &found
            && self
                .provider
                .charge_list_includes_kind_of_id(&charge.provider_ref)
        {
            round.expect_paid_rows_charge_in_list(&asked.id, charge);
        }
        if found.is_none() && self.provider.hides_unattempted_payments(&asked.id) {
            round.handle_empty_checkout_response(asked);
        } else {
            round.process_fetched_charge(asked, found);
        }
        Ok(())
    }

    pub async fn recheck_tracked_charges(&mut self, round: &mut ReconciliationRound<'_>) {
        let charges = round.state().tracked_charges();
        let rows = self
            .databases
            .rows_matching_charges(self.provider, &charges)
            .await;
        round.compare_tracked_charges(&rows, self.now);
    }
}

/// Splits a time window into shorter windows, newest first, that each contain about the same number of paid payment
/// rows.
fn split_window_into_slices(
    window: TimeWindow,
    paid: &[Option<Vec<PaymentRow>>],
) -> Vec<TimeWindow> {
    let rows = paid.iter().flatten().flatten();
    let mut times: Vec<Instant> = rows.map(|row| row.created_at).collect();
    times.sort_unstable_by(|one, other| other.cmp(one));
    let mut slices = Vec::new();
    let mut to = window.to;
    for from in times.into_iter().step_by(PAID_ROWS_PER_TIME_SLICE).skip(1) {
        if window.from < from && from < to {
            slices.push(TimeWindow { from, to });
            to = from;
        }
    }
    slices.push(TimeWindow {
        from: window.from,
        to,
    });
    slices
}

/// Lists the provider's charges in these time slices, several at a time, and sends each group of pages, or the error,
/// to the channel.
async fn list_charges_in_time_slices(
    provider: &HttpProvider,
    slices: &[TimeWindow],
    account: Option<&ProviderAccount>,
    pages: mpsc::Sender<Result<ChargePageBatch, String>>,
) {
    let mut lists = Vec::new();
    for window in slices {
        lists.push(list_charges_in_one_slice(
            provider,
            ChargeListCursor::from(*window).in_account(account.cloned()),
            &pages,
        ));
    }
    stream::iter(lists)
        .buffer_unordered(MAX_CONCURRENT_CHARGE_LISTINGS)
        .collect::<()>()
        .await;
}

async fn list_charges_in_one_slice(
    provider: &HttpProvider,
    list: ChargeListCursor,
    sink: &mpsc::Sender<Result<ChargePageBatch, String>>,
) {
    let mut rest = Some(list);
    let mut requests = 0;
    while let Some(list) = rest.take() {
        let mut pages = if requests < MAX_PAGES_PER_WINDOW {
            provider.list_next_charge_pages(list).await
        } else {
            Err(format!(
                "the provider's list of charges has more than {requests} pages"
            ))
        };
        if let Ok(pages) = &mut pages {
            rest = pages.rest.take();
            requests += pages.requests.max(1);
        }
        if sink.send(pages).await.is_err() {
            return;
        }
    }
}

fn failure_from_provider_error(why: String) -> ReconciliationFailure {
    ReconciliationFailure::Provider { why }
}
