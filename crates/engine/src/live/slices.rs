//! Lists the time slices of a period side by side.
//!
//! All slices of a round wait in one queue. Those of the next step therefore begin while the last pages of this step are
//! compared with the rows, and the provider's rate limit is used without a pause.

use std::convert::Infallible;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::sync::mpsc;

use super::steps::ListingUser;
use payments::query::TimeWindow;
use payments::time::Instant;
use provider::{ChargeListCursor, ChargePageBatch, HttpProvider};
use reconcile::{ChargePeriodToList, ListFailure, PaymentRow};

/// The number of paid rows whose charges fill one page, with some room for others.
const PAID_ROWS_PER_PAGE: usize = 95;

/// The pages of one slice. The last one may be half empty, so shorter slices cost more requests.
const PAGES_PER_SLICE: usize = 6;

/// While somebody waits for a lookup, a short period is cut into this many slices, of at least two pages each.
const SLICES_OF_SHORT_LOOKUP: usize = 5;

/// The number of time slices whose charges are listed at the same time. Each holds its pages until they are compared.
const MAX_CONCURRENT_SLICES: usize = 9;

/// The maximum number of pages of charges that are fetched for one time window. A longer list
/// counts as a failure.
pub const MAX_PAGES_PER_WINDOW: usize = 300;

/// The pages of some slices, in the order of their arrival. Dropping it cancels those slices.
pub type ListedPages = mpsc::Receiver<Result<ChargePageBatch, ListFailure>>;

type PageSink = mpsc::Sender<Result<ChargePageBatch, ListFailure>>;

pub struct SliceQueue {
    slices: mpsc::UnboundedSender<(ChargeListCursor, PageSink)>,
    /// The period that the next step is expected to list.
    ahead: Option<(ChargePeriodToList, ListedPages)>,
}

/// Sends the requests for a [`SliceQueue`].
pub struct SliceLister<'p> {
    provider: &'p HttpProvider,
    slices: mpsc::UnboundedReceiver<(ChargeListCursor, PageSink)>,
}

impl SliceQueue {
    pub fn new(provider: &HttpProvider) -> (Self, SliceLister<'_>) {
        let (sender, slices) = mpsc::unbounded_channel();
        let queue = Self {
            slices: sender,
            ahead: None,
        };
        (queue, SliceLister { provider, slices })
    }

    pub fn list(&self, slices: Vec<ChargeListCursor>) -> ListedPages {
        let (sink, pages) = mpsc::channel(2);
        for slice in slices {
            if self.slices.send((slice, sink.clone())).is_err() {
                // Pages that simply ended would look like a complete list.
                let _ = sink.try_send(Err(ListFailure::unavailable("the listing was stopped")));
            }
        }
        pages
    }

    pub fn list_ahead(&mut self, period: ChargePeriodToList, slices: Vec<ChargeListCursor>) {
        self.ahead = Some((period, self.list(slices)));
    }

    pub fn cancel_ahead(&mut self) {
        self.ahead = None;
    }

    /// Returns what is being listed ahead, if it is the newest part of the wanted period. Anything else is cancelled,
    /// because its pages would keep the wanted ones waiting.
    pub fn take_ahead(&mut self, wanted: &ChargePeriodToList) -> Option<(TimeWindow, ListedPages)> {
        let (period, pages) = self.ahead.take()?;
        let fits = period.accounts == wanted.accounts
            && period.window.to == wanted.window.to
            && period.window.from >= wanted.window.from;
        fits.then_some((period.window, pages))
    }
}

impl SliceLister<'_> {
    /// Lists the queued slices for as long as `work` runs.
    pub async fn run_during<T>(self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            biased;
            result = work => result,
            never = self.run() => match never {},
        }
    }

    async fn run(mut self) -> Infallible {
        let mut running = FuturesUnordered::new();
        loop {
            tokio::select! {
                Some((slice, sink)) = self.slices.recv(), if running.len() < MAX_CONCURRENT_SLICES => {
                    running.push(list_unless_cancelled(self.provider, slice, sink));
                }
                Some(()) = running.next() => {}
                else => std::future::pending::<()>().await,
            }
        }
    }
}

/// Splits a time window into shorter windows, newest first, that each contain about the same number of paid payment
/// rows.
pub fn split_into_slices(
    window: TimeWindow,
    paid: &[Option<Vec<PaymentRow>>],
    user: ListingUser,
) -> Vec<TimeWindow> {
    let rows = paid.iter().flatten().flatten();
    let mut times: Vec<Instant> = rows.map(|row| row.created_at).collect();
    times.sort_unstable_by(|one, other| other.cmp(one));
    let pages = match user {
        ListingUser::Reconciliation => PAGES_PER_SLICE,
        ListingUser::Lookup => {
            (times.len() / PAID_ROWS_PER_PAGE / SLICES_OF_SHORT_LOOKUP).clamp(2, PAGES_PER_SLICE)
        }
    };
    let mut slices = Vec::new();
    let mut to = window.to;
    for from in times
        .into_iter()
        .step_by(pages * PAID_ROWS_PER_PAGE)
        .skip(1)
    {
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

async fn list_unless_cancelled(provider: &HttpProvider, slice: ChargeListCursor, sink: PageSink) {
    tokio::select! {
        biased;
        () = sink.closed() => {}
        () = list_slice(provider, slice, &sink) => {}
    }
}

async fn list_slice(provider: &HttpProvider, slice: ChargeListCursor, sink: &PageSink) {
    let mut rest = Some(slice);
    let mut requests = 0;
    while let Some(list) = rest.take() {
        let mut pages = if requests < MAX_PAGES_PER_WINDOW {
            provider.list_next_charge_pages(list).await
        } else {
            Err(ListFailure::unavailable(format!(
                "the provider's list of charges has more than {requests} pages"
            )))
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
