//! One round of the comparison, from top to bottom. [`ReconciliationRound`] says what is due and records each result.
//!
//! The newest charges come first, so a round that runs out of time has compared what matters most. The next one goes on
//! from the saved progress.

mod by_rows;
mod quiet_accounts;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, OptionFuture, join};

use super::Reconciler;
use super::comparer::Comparer;
use crate::account::databases::match_charges_and_check_clock;
use crate::clock;
use crate::stretches::{Pace, Stretches};
use provider::HttpProvider;
use reconcile::{
    BookedRefundSelection, ChargePeriodToList, ListedPeriod, ReconciliationFailure,
    ReconciliationRound, RemainingReconciliationWork,
};

/// The number of charges that are read by id before they are judged. This limits the memory.
const MAX_UNJUDGED_READS: usize = 600;

/// Why a round has ended early.
#[derive(Debug)]
pub(super) enum Stop {
    OutOfTime(RemainingReconciliationWork),
    Failed(ReconciliationFailure),
}

impl From<ReconciliationFailure> for Stop {
    fn from(failure: ReconciliationFailure) -> Self {
        Self::Failed(failure)
    }
}

struct Round<'a, 'r> {
    reconciler: &'a mut Reconciler,
    books: &'a mut ReconciliationRound<'r>,
    stretches: Stretches,
    elapsed: &'a (dyn Fn() -> Duration + Sync),
    backlog: Option<RemainingReconciliationWork>,
    has_listed: bool,
}

/// With a `backlog`, the round goes on past its time limit until less work than that remains. A series of rounds then ends
/// even if new charges arrive faster than they can be listed.
pub(super) async fn compare(
    reconciler: &mut Reconciler,
    books: &mut ReconciliationRound<'_>,
    backlog: Option<RemainingReconciliationWork>,
) -> Result<(), Stop> {
    let mut round = Round {
        stretches: Stretches::new(&reconciler.account.provider, Pace::Comparison),
        reconciler,
        books,
        elapsed: &clock::stopwatch(),
        backlog,
        has_listed: false,
    };
    Box::pin(round.comparer().calibrate()).await?;
    Box::pin(round.choose_accounts()).await?;
    for run in round.books.due_verifications() {
        let checksums = round.comparer().read_checksums(&run).await;
        round.books.verify_paid_rows(&run, &checksums);
    }
    round.checkpoint()?;
    if round.provider().can_list_charges_by_time() {
        Box::pin(round.compare_by_lists()).await
    } else {
        Box::pin(round.compare_by_rows()).await
    }
}

impl<'r> Round<'_, 'r> {
    async fn compare_by_lists(&mut self) -> Result<(), Stop> {
        match self.books.required_period() {
            Some(newest) => Box::pin(self.list(newest)).await?,
            None => self.comparer().judge().await,
        }
        Box::pin(self.read_queued_charges()).await?;
        while let Some(request) = self.books.next_change_list() {
            let page = Box::pin(self.provider().list_changes(&request)).await;
            self.books.queue_changed_charges(request, page);
            self.checkpoint()?;
        }
        self.read_open_rows().await;
        loop {
            Box::pin(self.read_queued_charges()).await?;
            if let Some(period) = self.books.required_period() {
                Box::pin(self.list(period)).await?;
            } else if let Some(selection) = self.books.next_booked_refunds() {
                self.read_booked_refunds(selection).await;
            } else if self.books.is_stalled() {
                return Ok(());
            } else if let Some(cursor) = self.books.state().next_account_cursor() {
                self.list_accounts(Some(&cursor)).await;
            } else if let Some(turns) = self.books.next_turns() {
                Box::pin(self.take_turns(turns)).await?;
            } else if let Some(period) = self.books.optional_period() {
                Box::pin(self.list(period)).await?;
            } else {
                return Ok(());
            }
        }
    }

    /// Finds out which accounts are in use: those with a new fee, and those that recent rows name.
    async fn choose_accounts(&mut self) -> Result<(), Stop> {
        if self.books.has_connected_accounts() {
            let fees = Box::pin(self.provider().list_newest_sellers()).await;
            self.books.add_sellers(fees);
        }
        let since = self.books.start_of_accounts_in_use();
        let databases = &mut self.reconciler.databases;
        let groups = databases.run_query_on_each(|store| async move {
            // Check the clocks first, because a wrong clock would only show as an empty list.
            match_charges_and_check_clock(&store, &[]).await?;
            store.payment_methods_and_accounts(since).await
        });
        self.books.apply_method_groups(groups.await);
        self.checkpoint()?;
        if self.books.is_account_list_due() {
            self.list_accounts(None).await;
        }
        Ok(())
    }

    async fn list_accounts(&mut self, cursor: Option<&str>) {
        let page = Box::pin(self.provider().list_accounts(cursor)).await;
        self.books.add_account_page(cursor, page);
    }

    /// Compares the newest stretch of a period.
    async fn list(&mut self, wanted: ChargePeriodToList) -> Result<(), Stop> {
        let saving = self.share_progress().await;
        let (listed, _) = join(self.compare_newest_stretch(wanted), saving).await;
        listed?;
        self.checkpoint()
    }

    async fn compare_newest_stretch(
        &mut self,
        wanted: ChargePeriodToList,
    ) -> Result<(), ReconciliationFailure> {
        let mut comparer = self.reconciler.comparer(self.books);
        let positions = comparer.books.list_positions();
        let beginning = (self.stretches).begin_newest(
            comparer.databases,
            wanted.window,
            &wanted.accounts,
            &positions,
        );
        let mut stretch = Box::pin(beginning).await;
        let window = stretch.window;
        let period = ChargePeriodToList { window, ..wanted };
        // A row that changes after its charge was compared has to change the checksum, so that is read first.
        let parts = comparer.books.parts_to_remember(&period, &stretch.paid);
        let checksums = comparer.read_checksums(&parts).await;
        let least = comparer.databases.charges_to_collect();
        while let Some(charges) = stretch.next_charges(least).await {
            Box::pin(comparer.compare(charges, period.purpose)).await?;
        }
        let (mut paid, coverage) = stretch.finish();
        let (books, databases) = (comparer.books, comparer.databases);
        books.add_to_request_count(coverage.requests);
        books.note_list_positions(&coverage.positions);
        for account in &period.accounts {
            if let Err(failure) = coverage.of(account.as_ref()) {
                books.note_failed_account(account.as_ref(), failure)?;
            }
        }
        databases.check_all_rows_visible().await;
        for (index, rows) in paid.iter_mut().enumerate() {
            rows.take_if(|_| databases.failure_of(index).is_some());
        }
        let found = ListedPeriod {
            paid,
            parts,
            checksums,
        };
        books.process_listed_period(&period, found);
        Ok(())
    }

    /// Reads the charges that no list has shown as they are now, and judges them. A judgement may ask for more.
    async fn read_queued_charges(&mut self) -> Result<(), Stop> {
        let mut unjudged = 0;
        loop {
            self.checkpoint()?;
            let ids = self.books.next_charges_to_read();
            if !ids.is_empty() && unjudged < MAX_UNJUDGED_READS {
                unjudged += ids.len();
                Box::pin(self.comparer().read(ids)).await?;
            } else if self.books.needs_judging() {
                unjudged = 0;
                self.comparer().judge().await;
            } else {
                return Ok(());
            }
        }
    }

    async fn read_open_rows(&mut self) {
        let since = self.books.start_of_open_rows();
        let rows = (self.reconciler.databases).run_query_on_each(|store| async move {
            store.open_payments_with_provider_id(since).await
        });
        let rows = rows.await.into_iter().flatten().flatten().collect();
        self.books.queue_open_payment_fetches(rows);
    }

    async fn read_booked_refunds(&mut self, selection: BookedRefundSelection) {
        let databases = &mut self.reconciler.databases;
        let wanted = databases.stores().nth(selection.database).cloned();
        let booked = databases.run_query_on_each(|store| {
            let is_wanted = (wanted.as_ref()).is_some_and(|wanted| Arc::ptr_eq(wanted, &store));
            let selection = selection.clone();
            async move {
                if !is_wanted {
                    return Ok(Vec::new());
                }
                store.booked_refunds(&selection).await
            }
        });
        let booked = booked.await.into_iter().nth(selection.database).flatten();
        self.books.queue_booked_refunds(&selection, booked);
    }

    /// Ends the round if no database responds, or if its time is up. Every round lists something, however slow that is.
    fn checkpoint(&self) -> Result<(), Stop> {
        self.reconciler.databases.ensure_any_responds()?;
        if !self.has_listed || (self.elapsed)() < self.reconciler.round_time {
            return Ok(());
        }
        let left = self.books.remaining_work();
        if self.backlog.is_some_and(|before| left >= before) {
            return Ok(());
        }
        Err(Stop::OutOfTime(left))
    }

    /// Publishes what the earlier listings have found. Returns the saving of that progress, which runs beside the next
    /// listing, because a monitoring system may kill a long run.
    async fn share_progress(&mut self) -> OptionFuture<BoxFuture<'static, ()>> {
        if !std::mem::replace(&mut self.has_listed, true) {
            return None.into();
        }
        self.books.cache_listed_periods();
        let state = self.books.state();
        if self.reconciler.databases.first_failure().is_some() {
            self.reconciler.publish_and_save_state(state).await;
            return None.into();
        }
        let account = Arc::clone(&self.reconciler.account);
        account.share_state(state);
        (self.reconciler)
            .publish_partial_results(state, self.books.now())
            .await;
        let saving: BoxFuture<'static, ()> =
            Box::pin(async move { account.save_state(&account.databases()).await });
        Some(saving).into()
    }

    fn provider(&self) -> &Arc<HttpProvider> {
        &self.reconciler.account.provider
    }

    fn comparer(&mut self) -> Comparer<'_, 'r> {
        self.reconciler.comparer(self.books)
    }
}
