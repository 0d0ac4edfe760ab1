//! Polls a database at regular intervals for the console.
//!
//! Polls never overlap, and each result replaces the previous one. After a failure the poller waits
//! longer each time, and it reconnects by itself.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, mpsc, watch};

use super::observer::{Observer, SnapshotDetailLevel};
use crate::clock;
use crate::service_store::ServiceStore;
use guard::server::DatabaseServerInfo;
use monitor::snapshot::{Snapshot, SnapshotPollResult};
use monitor::store_error::StoreError;
use payments::time::Seconds;
use store::watch::background::BackgroundWorkOutcome;

/// The seconds to wait after each consecutive failed poll. The last value applies to all later ones.
const BACK_OFF_SECONDS: [u64; 5] = [1, 2, 4, 8, 15];

/// A channel that holds `None` until the first successful poll, and the database handle afterwards.
pub type ConnectedStoreReceiver = watch::Receiver<Option<Arc<ServiceStore>>>;

/// An event, such as a new connection or a restart, that the database poller reports separately from its poll results.
#[derive(Debug)]
pub enum PollerEvent {
    /// The database server's details, such as the role and its privileges, were read for the first
    /// time or have changed.
    Connected(Box<DatabaseServerInfo>),
    /// The polling task panicked and was started again.
    Restarted,
}

/// The handle of a running poller. Polling stops when `latest` is dropped.
pub struct PollerHandle {
    pub latest: watch::Receiver<Option<SnapshotPollResult>>,
    pub store: ConnectedStoreReceiver,
    /// The signal that makes the poller start its next poll at once.
    pub nudge: Arc<Notify>,
    pub observer: Arc<Observer>,
}

/// Starts polling the database at the given interval, and starts checking the consistency rules in
/// the background.
pub fn start_polling(
    observer: Observer,
    every: Seconds,
    events: mpsc::Sender<PollerEvent>,
) -> PollerHandle {
    let (results, latest) = watch::channel(None);
    let (connected, store) = watch::channel(None);
    let nudge = Arc::new(Notify::new());
    let poll_ended = Arc::new(Notify::new());
    let observer = Arc::new(observer);
    let poller = Arc::new(DatabasePoller {
        observer: Arc::clone(&observer),
        every: every.max(Seconds(1)),
        results,
        connected,
        nudge: Arc::clone(&nudge),
        poll_ended: Arc::clone(&poll_ended),
    });
    tokio::spawn(supervise_poller(poller, events.clone()));
    tokio::spawn(run_background_work(store.clone(), poll_ended, events));
    PollerHandle {
        latest,
        store,
        nudge,
        observer,
    }
}

/// Runs the poller, and starts it again whenever it panics.
async fn supervise_poller(poller: Arc<DatabasePoller>, events: mpsc::Sender<PollerEvent>) {
    while let Err(error) = tokio::spawn(Arc::clone(&poller).run()).await {
        if error.is_cancelled() || events.send(PollerEvent::Restarted).await.is_err() {
            return;
        }
        clock::sleep_for(Duration::from_secs(1)).await;
    }
}

/// Runs slow database work, such as scanning the tables, one step at a time.
///
/// The results appear in the next snapshot, where work that cannot be finished is marked NOT KNOWN.
async fn run_background_work(
    mut slot: ConnectedStoreReceiver,
    poll_ended: Arc<Notify>,
    events: mpsc::Sender<PollerEvent>,
) {
    let mut reported = None;
    let elapsed = clock::stopwatch();
    let mut rest_until = Duration::ZERO;
    while let Some(store) = wait_for_database_connection(&mut slot).await {
        let rest = rest_until.saturating_sub(elapsed());
        if !rest.is_zero() && !store.has_urgent_background_task() {
            clock::with_timeout(rest, poll_ended.notified()).await;
            continue;
        }
        let working = Arc::clone(&store);
        // Each step has its own task, so that a panic loses only that step.
        let step = tokio::spawn(async move { working.run_next_background_task().await }).await;
        if let Some(server) = store
            .cached_server_info()
            .filter(|server| reported.as_ref() != Some(server))
        {
            reported = Some(server.clone());
            // This fails only when the console has ended.
            let _ = events.send(PollerEvent::Connected(Box::new(server))).await;
        }
        match step {
            Ok(Ok(BackgroundWorkOutcome::Worked { rest })) => {
                rest_until = rest_until.max(elapsed() + rest);
            }
            Ok(Ok(BackgroundWorkOutcome::Idle) | Err(_)) | Err(_) => poll_ended.notified().await,
        }
    }
}

async fn wait_for_database_connection(
    slot: &mut ConnectedStoreReceiver,
) -> Option<Arc<ServiceStore>> {
    slot.wait_for(Option::is_some).await.ok()?.clone()
}

struct DatabasePoller {
    observer: Arc<Observer>,
    every: Seconds,
    results: watch::Sender<Option<SnapshotPollResult>>,
    connected: watch::Sender<Option<Arc<ServiceStore>>>,
    nudge: Arc<Notify>,
    /// Wakes the background task after each poll, so that it can check whether any work is due.
    poll_ended: Arc<Notify>,
}

impl DatabasePoller {
    async fn run(self: Arc<Self>) {
        let (polled, snapshots) = watch::channel(Arc::default());
        tokio::select! {
            () = Box::pin(self.run_poll_loop(polled)) => {}
            () = self.observer.read_beside_polls(snapshots) => {}
        }
    }

    async fn run_poll_loop(&self, polled: watch::Sender<Arc<Snapshot>>) {
        let mut generation = self
            .results
            .borrow()
            .as_ref()
            .map_or(0, |last| last.generation);
        let mut failures: usize = 0;
        let mut sources = self.observer.background_source_watcher();
        while !self.results.is_closed() {
            generation = generation.saturating_add(1);
            let result = self.poll_once().await;
            let (pause, next_try) = if let Ok(snapshot) = &result {
                polled.send_replace(Arc::clone(snapshot));
                failures = 0;
                let every = self
                    .observer
                    .store()
                    .current_operator_attention()
                    .poll_interval(self.every);
                (Duration::from_secs(every.0), None)
            } else {
                let pause = back_off_delay(failures);
                failures = failures.saturating_add(1);
                let next = chrono::TimeDelta::from_std(pause)
                    .ok()
                    .and_then(|pause| clock::now().0.checked_add_signed(pause));
                (pause, next)
            };
            self.results.send_replace(Some(SnapshotPollResult {
                generation,
                result,
                next_try,
            }));
            self.poll_ended.notify_one();
            let woken = async {
                tokio::select! {
                    () = self.nudge.notified() => {}
                    () = sources.wait_for_change(), if failures == 0 => {}
                }
            };
            clock::with_timeout(pause, woken).await;
        }
    }

    /// Polls the database once. No timeout is needed, because `ServiceStore` has its own timeouts for
    /// the password command, for connecting and for the poll.
    async fn poll_once(&self) -> Result<Arc<Snapshot>, StoreError> {
        let snapshot = self
            .observer
            .take_snapshot(SnapshotDetailLevel::Latest)
            .await?;
        let store = Arc::clone(self.observer.store());
        self.connected
            .send_if_modified(|slot| slot.replace(store).is_none());
        Ok(Arc::new(snapshot))
    }
}

/// Returns the pause after a failure. It varies randomly, so that consoles do not all reconnect at once.
fn back_off_delay(earlier_failures: usize) -> Duration {
    let [.., last] = BACK_OFF_SECONDS;
    let seconds = BACK_OFF_SECONDS
        .get(earlier_failures)
        .copied()
        .unwrap_or(last);
    let jitter = 0.8 + fastrand::f64() * 0.4;
    Duration::from_secs(seconds).mul_f64(jitter)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn poll_retry_delay_grows_up_to_a_limit() {
        assert!(back_off_delay(0) < Duration::from_millis(1_300));
        assert!(
            back_off_delay(99) >= Duration::from_secs(12)
                && back_off_delay(99) <= Duration::from_secs(18)
        );
    }
}
