//! Lists a provider's charges, and says what it has covered.
//!
//! The comparison of `check` and the lookups of tickets, plans, approvers and runs all call `read_charges`. Nothing here
//! judges a charge. `stretches` divides a long period by the shop's paid rows.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use tokio::task::JoinSet;

use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use provider::{ChargeListCursor, ChargePageBatch, HttpProvider};
use reconcile::{ListFailure, ListFailureKind, ListPosition, ListPositions, ListedCharge};

/// The number of slices that are listed at the same time. Each holds a few pages until they are taken.
pub(crate) const MAX_CONCURRENT_SLICES: usize = 9;

/// The maximum number of pages of one slice. A longer list counts as a failure.
pub const MAX_PAGES_PER_WINDOW: usize = 300;

/// The charges of one account in one period, or those of them that are still unread.
pub(crate) struct Slice {
    account: Option<ProviderAccount>,
    window: TimeWindow,
    cursor: ChargeListCursor,
    requests: usize,
    max_requests: usize,
}

impl Slice {
    pub fn new(account: Option<ProviderAccount>, window: TimeWindow) -> Self {
        Self {
            cursor: ChargeListCursor::from(window).in_account(account.clone()),
            account,
            window,
            requests: 0,
            max_requests: MAX_PAGES_PER_WINDOW,
        }
    }

    /// Gives the slice up as too long unless its first few pages reach its end.
    pub fn only_if_short(self) -> Self {
        self.with_at_most(1)
    }

    pub fn with_at_most(self, requests: usize) -> Self {
        Self {
            max_requests: requests,
            ..self
        }
    }

    /// Hands each page over by itself, for a reader that may stop early.
    pub fn page_by_page(self) -> Self {
        Self {
            cursor: self.cursor.page_by_page(),
            ..self
        }
    }

    /// Skips the pages that an earlier reading has passed, in a list without a filter by time.
    pub fn after(mut self, positions: &ListPositions) -> Self {
        if let Some(position) = positions.get(&self.account)
            && self.window.to <= position.before
        {
            self.cursor = self.cursor.starting_at(Some(position.cursor.clone()));
        }
        self
    }
}

/// The answer to one batch of requests for a slice.
struct Batch {
    account: Option<ProviderAccount>,
    window: TimeWindow,
    earlier_requests: usize,
    max_requests: usize,
    pages: Result<ChargePageBatch, ListFailure>,
}

/// What a reading has covered.
#[derive(Debug, Default)]
pub(crate) struct Coverage {
    /// The number of each account's slices that have not been read to their end.
    unfinished: BTreeMap<Option<ProviderAccount>, usize>,
    failures: BTreeMap<Option<ProviderAccount>, ListFailure>,
    pub positions: ListPositions,
    pub requests: usize,
}

impl Coverage {
    /// Succeeds only if every charge that was asked for on this account has been handed over.
    pub fn of(&self, account: Option<&ProviderAccount>) -> Result<(), ListFailure> {
        let account = account.cloned();
        match (self.failures.get(&account), self.unfinished.get(&account)) {
            (None, Some(0)) => Ok(()),
            (Some(failure), _) => Err(failure.clone()),
            (None, _) => Err(ListFailure::unavailable("the listing was stopped")),
        }
    }

    fn waits_for_pages(&self) -> bool {
        (self.unfinished.iter())
            .any(|(account, slices)| *slices > 0 && !self.failures.contains_key(account))
    }
}

/// Slices that are being listed side by side. Dropping it cancels their requests.
pub(crate) struct Reading {
    provider: Arc<HttpProvider>,
    waiting: VecDeque<Slice>,
    running: JoinSet<Batch>,
    coverage: Coverage,
}

/// Begins to list these slices, the first ones first.
pub(crate) fn read_charges(provider: &Arc<HttpProvider>, slices: Vec<Slice>) -> Reading {
    let mut reading = Reading::new(provider, slices);
    reading.send_up_to(MAX_CONCURRENT_SLICES);
    reading
}

impl Reading {
    /// Sends nothing yet.
    pub fn new(provider: &Arc<HttpProvider>, slices: Vec<Slice>) -> Self {
        let mut coverage = Coverage::default();
        for slice in &slices {
            *(coverage.unfinished.entry(slice.account.clone())).or_default() += 1;
        }
        Self {
            provider: Arc::clone(provider),
            waiting: slices.into(),
            running: JoinSet::new(),
            coverage,
        }
    }

    /// Returns the charges that have arrived, once there are more than `least` or no more will come.
    pub async fn next_charges(&mut self, least: usize) -> Option<Vec<ListedCharge>> {
        let mut charges = Vec::new();
        while charges.len() <= least && self.coverage.waits_for_pages() {
            self.send_up_to(MAX_CONCURRENT_SLICES);
            // A task that has died leaves its slice unfinished.
            let Some(Ok(batch)) = self.running.join_next().await else {
                break;
            };
            charges.extend(self.take(batch));
        }
        self.send_up_to(MAX_CONCURRENT_SLICES);
        (!charges.is_empty()).then_some(charges)
    }

    pub fn into_coverage(self) -> Coverage {
        self.coverage
    }

    /// Uses the room that the reading of a newer period leaves.
    pub fn send_beside(&mut self, newer: &Self) {
        self.send_up_to(MAX_CONCURRENT_SLICES.saturating_sub(newer.running.len()));
    }

    fn send_up_to(&mut self, most: usize) {
        while self.running.len() < most
            && let Some(slice) = self.waiting.pop_front()
        {
            let provider = Arc::clone(&self.provider);
            self.running.spawn(async move {
                Batch {
                    pages: Box::pin(provider.list_next_charge_pages(slice.cursor)).await,
                    account: slice.account,
                    window: slice.window,
                    earlier_requests: slice.requests,
                    max_requests: slice.max_requests,
                }
            });
        }
    }

    /// Returns the charges of a batch, and queues the rest of its slice.
    fn take(&mut self, batch: Batch) -> Vec<ListedCharge> {
        let account = batch.account;
        let pages = match batch.pages {
            Ok(pages) => pages,
            Err(failure) => {
                self.give_up(account, failure);
                return Vec::new();
            }
        };
        self.coverage.requests += pages.requests;
        let requests = batch.earlier_requests + pages.requests.max(1);
        if let Some(cursor) = pages.restart {
            let before = batch.window.from;
            (self.coverage.positions).insert(account.clone(), ListPosition { before, cursor });
        }
        match pages.rest {
            None => *self.coverage.unfinished.entry(account.clone()).or_insert(1) -= 1,
            Some(cursor) if requests < batch.max_requests => self.waiting.push_front(Slice {
                account: account.clone(),
                window: batch.window,
                cursor,
                requests,
                max_requests: batch.max_requests,
            }),
            Some(_) => {
                let why = format!("the provider's list of charges has more than {requests} pages");
                let kind = ListFailureKind::TooLong;
                self.give_up(account, ListFailure { kind, why });
                return Vec::new();
            }
        }
        let charges = pages.charges.into_iter().zip(pages.fields);
        let listed = charges.map(|(charge, fields)| ListedCharge {
            charge,
            fields,
            account: account.clone(),
        });
        listed.collect()
    }

    fn give_up(&mut self, account: Option<ProviderAccount>, failure: ListFailure) {
        self.waiting.retain(|slice| slice.account != account);
        self.coverage.failures.entry(account).or_insert(failure);
    }
}
