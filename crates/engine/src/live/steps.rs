//! Performs the IO of each step of a reconciliation round, and passes the result back to the round.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _};
use tokio::sync::mpsc;

use super::databases::{Databases, matches_with_clock_check};
use crate::calibration::calibrate;
use payments::calibration::Calibration;
use payments::evidence::Observed;
use payments::ids::ProviderAccount;
use payments::live::{
    ChargeId, ListedCharge, PaymentRow, Problem, Purpose, Round, Scope, Step, Stretch,
};
use payments::query::Window;
use payments::time::Instant;
use provider::{ChargeList, HttpProvider, Pages};
use store::postgres::PgStore;

/// The number of paid rows in the first step of a round, which is small so that its result comes soon.
pub const FIRST_STRETCH: usize = 500;

/// The maximum number of paid rows that are compared in one step. This limits memory use, and how
/// much work is lost if the program is interrupted.
pub const LONGEST_STRETCH: usize = 10_000;

/// A step is listed in time slices of about this many paid rows, which is six pages.
const ROWS_PER_SLICE: usize = 570;

/// The number of slices that are listed at the same time.
const SLICES_AT_ONCE: usize = 9;

/// The maximum number of pages of charges that are fetched for one time window. A longer list
/// counts as a failure.
pub const MOST_PAGES: usize = 300;

/// Sends the provider requests and database queries of one reconciliation round.
pub struct Worker<'w> {
    pub provider: &'w HttpProvider,
    pub databases: &'w mut Databases,
    pub scope: &'w Scope,
    pub now: Instant,
    /// The number of paid rows that a listing step covers.
    pub stretch: usize,
}

impl Worker<'_> {
    pub async fn run(&mut self, step: Step, round: &mut Round<'_>) -> Result<(), Problem> {
        match step {
            Step::Calibrate => Box::pin(self.calibrate(round)).await?,
            Step::ReadGroups => self.read_groups(round).await,
            Step::List(stretch) => {
                Box::pin(self.list(stretch, round)).await?;
            }
            Step::ListChanges(window) => self.list_changes(window, round).await?,
            Step::ReadOpenRows(Window { from, .. }) => {
                let open = |store: Arc<_>| async move { PgStore::open_rows(&store, from).await };
                let rows = self.databases.ask(open).await;
                round.take_open_rows(rows.into_iter().flatten().flatten().collect());
            }
            Step::ReadUnpaidRows(selections) => self.read_unpaid_rows(selections, round).await,
            Step::AskRows(rows) => Box::pin(self.ask_rows(rows, round)).await?,
            Step::AskPaidRows(band, selection) => {
                Box::pin(self.ask_paid_rows(band, selection, round)).await?;
            }
            Step::Read(asked) if !self.provider.lists_by_time() && !self.provider.reads_by_id() => {
                Box::pin(self.read_through_rows(asked, round)).await?;
            }
            Step::Read(asked) => self.read(asked, round).await?,
            Step::Judge => self.judge(round).await,
        }
        match self.databases.problem() {
            Some(problem) if !self.databases.any_responding() => Err(problem),
            Some(_) | None => Ok(()),
        }
    }

    /// Tests that the provider's API key finds known paid payments, using the first database that
    /// has any. The test is skipped while a stored success is still valid.
    async fn calibrate(&mut self, round: &mut Round<'_>) -> Result<(), Problem> {
        let stored = round.state().calibration().cloned();
        let mut report = stored
            .filter(|one| one.calibration == Calibration::Confirmed && one.is_current(self.now));
        for store in self.databases.responding() {
            if report
                .as_ref()
                .is_none_or(|one| one.calibration == Calibration::NoPaidRows)
            {
                report = Some(calibrate(store, self.provider).await);
            }
        }
        report.map_or(Ok(()), |report| round.calibrated(report))
    }

    async fn read_groups(&mut self, round: &mut Round<'_>) {
        let since = self.scope.window(self.now).from;
        let groups = self.databases.ask(|store| async move {
            // Check the clocks first, because a wrong clock would only show as an empty list.
            matches_with_clock_check(&store, &[]).await?;
            store.row_groups(since).await
        });
        round.take_groups(groups.await.into_iter().flatten().flatten().collect());
    }

    /// Lists the newest part of a period, and returns that part.
    pub async fn list(
        &mut self,
        wanted: Stretch,
        round: &mut Round<'_>,
    ) -> Result<Window, Problem> {
        let (window, mut paid) = self.newest_part(wanted.window).await;
        let slices = if self.provider.filters_by_time() {
            slices(window, &paid)
        } else {
            vec![window]
        };
        for account in round.state().accounts(self.scope) {
            let (pages, mut listed) = mpsc::channel(2);
            let listing = list_slices(self.provider, &slices, account.as_ref(), pages);
            let comparing = async {
                while self.databases.any_responding()
                    && let Some(pages) = listed.recv().await
                {
                    self.compare(
                        pages.map_err(failed)?,
                        account.as_ref(),
                        wanted.purpose,
                        round,
                    )
                    .await?;
                }
                Ok::<(), Problem>(())
            };
            // The provider is asked for more pages while the database answers about the last ones.
            let mut comparing = pin!(comparing);
            tokio::select! {
            compared = &mut comparing => compared?,
            () = listing => comparing.await?,
            }
        }
        self.databases.check_visibility().await;
        for (index, rows) in paid.iter_mut().enumerate() {
            rows.take_if(|_| self.databases.problem_of(index).is_some());
        }
        round.listed(Stretch { window, ..wanted }, paid);
        Ok(window)
    }

    async fn compare(
        &mut self,
        pages: Pages,
        account: Option<&ProviderAccount>,
        purpose: Purpose,
        round: &mut Round<'_>,
    ) -> Result<(), Problem> {
        round.count_list_requests(pages.requests, purpose);
        let listed = pages.charges.into_iter().zip(pages.fields);
        let mut page: Vec<ListedCharge> = listed
            .map(|(charge, fields)| ListedCharge { charge, fields })
            .collect();
        round.add_aliases(&mut page);
        let charges: Vec<Observed> = page.iter().map(|one| one.charge.clone()).collect();
        let rows = self.databases.matches(self.provider, &charges).await;
        round.take_page(page, account, purpose, &rows)
    }

    /// Shortens a time window to its newest part that is small enough for one step. Returns the
    /// shortened window, and each database's paid rows within it.
    async fn newest_part(&mut self, mut window: Window) -> (Window, Vec<Option<Vec<PaymentRow>>>) {
        let most = self.stretch;
        let newest = self
            .databases
            .ask(|store| async move { store.newest_paid_rows(window, most).await });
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
        let all = |store: Arc<_>| async move { PgStore::paid_rows(&store, window).await };
        (window, self.databases.ask(all).await)
    }

    async fn list_changes(&mut self, window: Window, round: &mut Round<'_>) -> Result<(), Problem> {
        let mut changed = BTreeSet::new();
        let mut refused = BTreeSet::new();
        for account in round.state().accounts(self.scope) {
            let changes = self.provider.changed_in(window, account.as_ref()).await;
            let changes = changes.map_err(failed)?;
            round.count_requests(changes.requests);
            refused.extend(changes.refused);
            changed.extend(changes.charges.into_iter().map(|id| ChargeId {
                id,
                account: account.clone(),
            }));
        }
        round.take_changes(window, changed.into_iter().collect(), refused);
        Ok(())
    }

    async fn read(&mut self, asked: ChargeId, round: &mut Round<'_>) -> Result<(), Problem> {
        let found = self.provider.inspect(&asked.id, asked.account.as_ref());
        let found = found.await.map_err(failed)?.map(|found| ListedCharge {
            charge: found.charge,
            fields: found.fields,
        });
        round.count_requests(1);
        if let Some(ListedCharge { charge, .. }) = &found
            && self.provider.lists_kind_of(&charge.provider_ref)
        {
            round.expect_in_list(&asked.id, charge);
        }
        if found.is_none() && self.provider.hides_unpaid(&asked.id) {
            round.take_hidden(asked);
        } else {
            round.take_charge(asked, found);
        }
        Ok(())
    }

    pub async fn judge(&mut self, round: &mut Round<'_>) {
        let charges = round.state().charges();
        let rows = self.databases.matches(self.provider, &charges).await;
        round.judge(&rows, self.now);
    }
}

/// Cuts a window into slices with about the same number of paid rows, newest first.
fn slices(window: Window, paid: &[Option<Vec<PaymentRow>>]) -> Vec<Window> {
    let rows = paid.iter().flatten().flatten();
    let mut times: Vec<Instant> = rows.map(|row| row.created_at).collect();
    times.sort_unstable_by(|one, other| other.cmp(one));
    let mut slices = Vec::new();
    let mut to = window.to;
    for from in times.into_iter().step_by(ROWS_PER_SLICE).skip(1) {
        if window.from < from && from < to {
            slices.push(Window { from, to });
            to = from;
        }
    }
    slices.push(Window {
        from: window.from,
        to,
    });
    slices
}

/// Lists the slices, several at a time, and sends each group of pages or the reason why there is none.
async fn list_slices(
    provider: &HttpProvider,
    slices: &[Window],
    account: Option<&ProviderAccount>,
    pages: mpsc::Sender<Result<Pages, String>>,
) {
    let mut lists = Vec::new();
    for window in slices {
        lists.push(list_slice(
            provider,
            ChargeList::from(*window).in_account(account.cloned()),
            &pages,
        ));
    }
    stream::iter(lists)
        .buffer_unordered(SLICES_AT_ONCE)
        .collect::<()>()
        .await;
}

async fn list_slice(
    provider: &HttpProvider,
    list: ChargeList,
    sink: &mpsc::Sender<Result<Pages, String>>,
) {
    let mut rest = Some(list);
    let mut requests = 0;
    while let Some(list) = rest.take() {
        let mut pages = if requests < MOST_PAGES {
            provider.charges_made(list).await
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

fn failed(why: String) -> Problem {
    Problem::Provider { why }
}
