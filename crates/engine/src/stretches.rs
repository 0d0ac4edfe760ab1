//! Reads a long period in stretches, newest first. The shop's paid rows say how many charges to expect, so they limit the
//! memory of a stretch and divide it into slices.
//!
//! The next stretch begins while the last pages of this one are compared, so the provider's rate limit is used without a pause.

use std::sync::Arc;

use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::Instant;
use provider::HttpProvider;
use reconcile::{ListPositions, ListedCharge, PaymentRow};

use crate::account::databases::SharedDatabases;
use crate::charges::{Coverage, MAX_CONCURRENT_SLICES, Reading, Slice, read_charges};

/// The maximum number of paid rows of a stretch. This limits memory use, and the work that an interruption loses.
const MAX_ROWS_PER_STRETCH: usize = 10_000;

/// The number of paid rows whose charges fill one page, with some room for others.
const PAID_ROWS_PER_PAGE: usize = 95;

/// The pages of one slice. The last one may be half empty, so shorter slices cost more requests.
const PAGES_PER_SLICE: usize = 6;

/// A lookup's slice leaves this much of its last page for declines and for the charges of stuck payments.
const ROOM_PER_SLICE: usize = 10;

/// Each database's paid rows, or `None` for one that has not responded.
type PaidRows = Vec<Option<Vec<PaymentRow>>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    /// Begins small, so that a first result arrives soon, and then spares requests.
    Comparison,
    /// Spends a few more requests to be done sooner.
    Lookup,
}

pub struct Stretches {
    provider: Arc<HttpProvider>,
    pace: Pace,
    /// The number of paid rows of the next stretch.
    rows: usize,
    ahead: Option<Ahead>,
}

/// The stretch that is expected to be wanted next.
struct Ahead {
    account: Option<ProviderAccount>,
    window: TimeWindow,
    reading: Reading,
}

/// The newest part of a period, while its charges arrive.
pub struct Stretch<'s> {
    pub window: TimeWindow,
    pub paid: PaidRows,
    reading: Reading,
    ahead: Option<&'s mut Reading>,
}

impl Stretch<'_> {
    pub async fn next_charges(&mut self, least: usize) -> Option<Vec<ListedCharge>> {
        if let Some(ahead) = &mut self.ahead {
            ahead.send_beside(&self.reading);
        }
        self.reading.next_charges(least).await
    }

    pub fn finish(self) -> (PaidRows, Coverage) {
        (self.paid, self.reading.into_coverage())
    }
}

impl Stretches {
    pub fn new(provider: &Arc<HttpProvider>, pace: Pace) -> Self {
        Self {
            provider: Arc::clone(provider),
            pace,
            rows: match pace {
                Pace::Comparison => 500,
                Pace::Lookup => 2_000,
            },
            ahead: None,
        }
    }

    /// Begins to list the newest stretch of `wanted` on all these accounts.
    pub async fn begin_newest(
        &mut self,
        databases: &mut SharedDatabases,
        wanted: TimeWindow,
        accounts: &[Option<ProviderAccount>],
        positions: &ListPositions,
    ) -> Stretch<'_> {
        let ahead = self.ahead.take().filter(|ahead| {
            accounts == std::slice::from_ref(&ahead.account)
                && ahead.window.to == wanted.to
                && ahead.window.from >= wanted.from
        });
        let (window, paid, reading) = if let Some(ahead) = ahead {
            let paid = read_paid_rows(databases, ahead.window).await;
            (ahead.window, paid, ahead.reading)
        } else {
            let (window, paid) = narrow(databases, wanted, self.rows).await;
            let slices = self.slices(window, &paid, accounts, positions);
            (window, paid, read_charges(&self.provider, slices))
        };
        if wanted.from < window.from {
            let rest = TimeWindow {
                to: window.from,
                ..wanted
            };
            self.prepare_next(databases, rest, accounts).await;
        }
        Stretch {
            window,
            paid,
            reading,
            ahead: self.ahead.as_mut().map(|ahead| &mut ahead.reading),
        }
    }

    async fn prepare_next(
        &mut self,
        databases: &mut SharedDatabases,
        rest: TimeWindow,
        accounts: &[Option<ProviderAccount>],
    ) {
        let growth = match self.pace {
            Pace::Comparison => 5,
            Pace::Lookup => 2,
        };
        self.rows = (self.rows * growth).min(MAX_ROWS_PER_STRETCH);
        if let [account] = accounts
            && self.provider.can_filter_charge_list_by_time()
        {
            let (window, paid) = narrow(databases, rest, self.rows).await;
            let slices = self.slices(window, &paid, accounts, &ListPositions::new());
            self.ahead = Some(Ahead {
                account: account.clone(),
                window,
                reading: Reading::new(&self.provider, slices),
            });
        }
    }

    fn slices(
        &self,
        window: TimeWindow,
        paid: &PaidRows,
        accounts: &[Option<ProviderAccount>],
        positions: &ListPositions,
    ) -> Vec<Slice> {
        let windows = if self.provider.can_filter_charge_list_by_time() {
            split(window, paid, self.pace)
        } else {
            vec![window]
        };
        let mut slices = Vec::new();
        for account in accounts {
            for window in &windows {
                slices.push(Slice::new(account.clone(), *window).after(positions));
            }
        }
        slices
    }
}

/// Splits a window into parts with about the same number of paid rows, newest first.
fn split(window: TimeWindow, paid: &PaidRows, pace: Pace) -> Vec<TimeWindow> {
    let rows = paid.iter().flatten().flatten();
    let mut times: Vec<Instant> = rows.map(|row| row.created_at).collect();
    times.sort_unstable_by(|time, other| other.cmp(time));
    let rows_per_slice = match pace {
        Pace::Comparison => PAGES_PER_SLICE * PAID_ROWS_PER_PAGE,
        Pace::Lookup => rows_for_fewest_waves(times.len()),
    };
    let (mut parts, mut rest) = (Vec::new(), window);
    let cuts = times.into_iter().step_by(rows_per_slice);
    for from in cuts.skip(1) {
        if rest.from < from && from < rest.to {
            parts.push(TimeWindow { from, ..rest });
            rest.to = from;
        }
    }
    parts.push(rest);
    parts
}

/// Returns the size of equal slices that can all be listed side by side, with as few pages each as that allows.
fn rows_for_fewest_waves(rows: usize) -> usize {
    let pages = rows.div_ceil(PAID_ROWS_PER_PAGE * MAX_CONCURRENT_SLICES);
    let most = pages.clamp(1, PAGES_PER_SLICE) * PAID_ROWS_PER_PAGE - ROOM_PER_SLICE;
    rows.div_ceil(rows.div_ceil(most).max(1)).max(1)
}

/// Returns the newest part of a window that has about `most` paid rows in each database, and those rows.
async fn narrow(
    databases: &mut SharedDatabases,
    mut window: TimeWindow,
    most: usize,
) -> (TimeWindow, PaidRows) {
    let newest = databases
        .run_query_on_each(|store| async move { store.newest_paid_payments(window, most).await });
    let mut newest = newest.await;
    let cut_at = |rows: &Vec<PaymentRow>| Some(rows.get(most - 1)?.created_at);
    let Some(from) = newest.iter().flatten().filter_map(cut_at).max() else {
        return (window, newest);
    };
    // The rows after that time are all at hand, so the stretch can begin with the oldest of them.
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
    (window, read_paid_rows(databases, window).await)
}

async fn read_paid_rows(databases: &mut SharedDatabases, window: TimeWindow) -> PaidRows {
    databases
        .run_query_on_each(|store| async move { store.paid_payments_in_window(window).await })
        .await
}
