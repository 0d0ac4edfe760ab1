//! Lets reads that begin at the same time share one round trip.
//!
//! The first of them to get the connection sends the statements of all, and leaves the others their results. If anything
//! fails, each of the others reads for itself, so a failure is reported by the read that has caused it.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::poll_immediate;
use monitor::store_error::StoreError;
use payments::time::Instant;
use tokio::sync::watch;

use super::prefetch::PrefetchedResult;
use super::{PrefetchRequests, ReadOnlyConnection, ReadTransactionState};
use crate::lock_ignoring_poison;
use crate::options::StoreOptions;

tokio::task_local! {
    static GATHERING: Arc<Gathering>;
}

#[derive(Default)]
struct Gathering {
    /// It has a receiver for each future that may still add a read.
    adding: watch::Sender<()>,
    waiting: Mutex<Vec<Arc<WaitingRead>>>,
}

struct WaitingRead {
    /// The address of the store's options, which tells databases apart.
    database: usize,
    time: Duration,
    ahead: PrefetchRequests,
    answer: Mutex<Option<Answer>>,
}

struct Answer {
    results: VecDeque<PrefetchedResult>,
    at: Instant,
}

/// One read among those that are sent together.
pub(crate) struct GatheredRead {
    gathering: Arc<Gathering>,
    own: Arc<WaitingRead>,
}

/// Runs several joined reads, and sends the first query of each in one message. Their later queries go alone.
///
/// A nested call adds its reads to the outer call's message, also from a spawned task. Await or spawn the returned future
/// at once, because that message is not sent before it has been polled.
pub fn in_one_message<F: Future>(reads: F) -> impl Future<Output = F::Output> {
    let gathering = GATHERING.try_get().unwrap_or_default();
    let adding = gathering.adding.subscribe();
    let mut reads = Box::pin(reads);
    async move {
        let first_poll = GATHERING.scope(gathering, poll_immediate(&mut reads)).await;
        drop(adding);
        match first_poll {
            Some(output) => output,
            None => reads.await,
        }
    }
}

impl GatheredRead {
    /// Waits until all reads have begun. Returns `None` for a read that goes alone.
    pub async fn wait_for_others(
        options: &StoreOptions,
        time: Duration,
        ahead: &PrefetchRequests,
    ) -> Option<Self> {
        let gathering = GATHERING.try_get().ok()?;
        if !ahead.is_whole_transaction() {
            return None;
        }
        let own = Arc::new(WaitingRead {
            database: std::ptr::from_ref(options).addr(),
            time,
            ahead: ahead.clone(),
            answer: Mutex::default(),
        });
        lock_ignoring_poison(&gathering.waiting).push(Arc::clone(&own));
        gathering.adding.closed().await;
        Some(Self { gathering, own })
    }

    fn take_others(&self) -> Vec<Arc<WaitingRead>> {
        let own = &self.own;
        let mut waiting = lock_ignoring_poison(&self.gathering.waiting);
        waiting.retain(|read| !Arc::ptr_eq(read, own));
        let is_alike = |read: &mut Arc<WaitingRead>| {
            read.database == own.database && read.ahead.reads_same_rows_by_key(&own.ahead)
        };
        waiting.extract_if(.., is_alike).collect()
    }
}

impl Drop for GatheredRead {
    fn drop(&mut self) {
        lock_ignoring_poison(&self.gathering.waiting).retain(|read| !Arc::ptr_eq(read, &self.own));
    }
}

impl ReadOnlyConnection {
    /// Does for a gathered read what [`Self::begin_with_deadline`] does for a single one.
    pub(crate) async fn begin_gathered(
        &mut self,
        options: &StoreOptions,
        what: &str,
        read: &GatheredRead,
    ) -> Result<(), StoreError> {
        let (mut time, mut ahead) = (read.own.time, read.own.ahead.clone());
        let answer = lock_ignoring_poison(&read.own.answer).take();
        if let Some(Answer { results, at }) = answer {
            self.reset_for(time, &ahead);
            (self.fetched, self.now) = (results, at);
            return Ok(());
        }
        let others = read.take_others();
        for other in &others {
            time = time.max(other.time);
            ahead.requests.extend_from_slice(&other.ahead.requests);
        }
        self.begin_with_deadline(options, time, what, &ahead)
            .await?;
        let has_all = self.transaction == ReadTransactionState::None
            && self.fetched.len() == ahead.requests.len()
            && self.fetched.iter().all(|result| result.rows.is_ok());
        if !has_all {
            return Ok(());
        }
        for other in others.iter().rev() {
            let first = self.fetched.len() - other.ahead.requests.len();
            *lock_ignoring_poison(&other.answer) = Some(Answer {
                results: self.fetched.split_off(first),
                at: self.now,
            });
        }
        Ok(())
    }
}
