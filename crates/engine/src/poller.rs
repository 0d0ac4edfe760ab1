//! The poller: polls, waits, for ever. Polls never overlap; a lost database is tried again with
//! back-off and jitter and comes back by itself; the newest result replaces the one before it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, mpsc, watch};

use super::clock;
use super::sources::Outside;
use guard::server::ServerFacts;
use monitor::snapshot::{Polled, Snapshot};
use monitor::store_error::StoreError;
use payments::time::Seconds;
use store::background::Background;
use store::postgres::PgStore;

/// The pause after the first, second, … failure in a row, in seconds; the last one is kept for ever.
const BACK_OFF: [u64; 5] = [1, 2, 4, 8, 15];

/// The store, as soon as its database answered.
pub type StoreSlot = watch::Receiver<Option<Arc<PgStore>>>;

/// Something that the poller reports besides its polls.
#[derive(Debug)]
pub enum PollerEvent {
    /// The facts about the server were read for the first time, or have changed.
    Connected(Box<ServerFacts>),
    /// The polling task panicked and was started again.
    Restarted,
}

/// The two ends of a running poller.
pub struct Polling {
    pub latest: watch::Receiver<Option<Polled>>,
    /// The store, as soon as its database answered.
    pub store: StoreSlot,
    pub nudge: Arc<Notify>,
}

/// Starts the poller. If its task dies it says so and is started again. What is read outside comes with each poll.
pub fn start(
    store: Arc<PgStore>,
    every: Seconds,
    outside: Outside,
    said: mpsc::Sender<PollerEvent>,
) -> Polling {
    let (publish, latest) = watch::channel(None);
    let (keep, answers) = watch::channel(None);
    let nudge = Arc::new(Notify::new());
    let polled = Arc::new(Notify::new());
    let poller = Poller {
        store,
        every: every.max(Seconds(1)),
        publish: Arc::new(publish),
        keep: Arc::new(keep),
        nudge: Arc::clone(&nudge),
        polled: Arc::clone(&polled),
        add_outside: Arc::new(outside.start()),
        said: said.clone(),
    };
    tokio::spawn(async move {
        let mut generation = 0;
        loop {
            let lived = tokio::spawn(poller.clone().run(generation)).await;
            match lived {
                Ok(()) => return,
                Err(died) if died.is_cancelled() => return,
                Err(_) => {
                    generation = poller
                        .publish
                        .borrow()
                        .as_ref()
                        .map_or(0, |polled| polled.generation);
                    if poller.said.send(PollerEvent::Restarted).await.is_err() {
                        return;
                    }
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
            }
        }
    });
    tokio::spawn(beside(answers.clone(), polled, said));
    Polling {
        latest,
        store: answers,
        nudge,
    }
}

/// Does the work beside the polls for as long as there is a console, one piece after another. What it finds
/// comes with the next poll; what it cannot finish is NOT KNOWN there. What it learns about the server is told.
async fn beside(mut store: StoreSlot, polled: Arc<Notify>, said: mpsc::Sender<PollerEvent>) {
    let mut told = None;
    loop {
        let Ok(known) = store
            .wait_for(Option::is_some)
            .await
            .map(|known| known.clone())
        else {
            return;
        };
        let Some(known) = known else { continue };
        let working = Arc::clone(&known);
        // A task of its own, so that a panic costs one piece and not the rest.
        let piece = tokio::spawn(async move { working.run_background().await }).await;
        if let Some(facts) = known.facts().filter(|facts| told.as_ref() != Some(facts)) {
            told = Some(facts.clone());
            // Nobody listens any more when the console ends.
            let _ = said.send(PollerEvent::Connected(Box::new(facts))).await;
        }
        match piece {
            Ok(Ok(Background::Worked { rest })) => tokio::time::sleep(rest).await,
            Ok(Ok(Background::Idle) | Err(_)) | Err(_) => polled.notified().await,
        }
    }
}

#[derive(Clone)]
struct Poller {
    store: Arc<PgStore>,
    every: Seconds,
    publish: Arc<watch::Sender<Option<Polled>>>,
    keep: Arc<watch::Sender<Option<Arc<PgStore>>>>,
    nudge: Arc<Notify>,
    /// Tells the work beside the polls to look whether something is due.
    polled: Arc<Notify>,
    add_outside: Arc<dyn Fn(&mut Snapshot) + Send + Sync>,
    said: mpsc::Sender<PollerEvent>,
}

impl Poller {
    async fn run(self, mut generation: u64) {
        let mut failures: usize = 0;
        while !self.publish.is_closed() {
            generation = generation.saturating_add(1);
            let result = self.once().await;
            let (pause, next_try) = if result.is_ok() {
                failures = 0;
                (
                    Duration::from_secs(self.store.attention().poll_every(self.every).0),
                    None,
                )
            } else {
                let pause = back_off(failures);
                failures = failures.saturating_add(1);
                let next = chrono::TimeDelta::from_std(pause)
                    .ok()
                    .and_then(|pause| clock::now().0.checked_add_signed(pause));
                (pause, next)
            };
            self.publish.send_replace(Some(Polled {
                generation,
                result,
                next_try,
            }));
            self.polled.notify_one();
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = self.nudge.notified() => {}
            }
        }
    }

    /// The store has a time limit for each part: the password command, every server, the poll.
    async fn once(&self) -> Result<Arc<Snapshot>, StoreError> {
        let mut snapshot = self.store.poll().await?;
        self.keep
            .send_if_modified(|known| known.replace(Arc::clone(&self.store)).is_none());
        (self.add_outside)(&mut snapshot);
        Ok(Arc::new(snapshot))
    }
}

/// The pause after that many failures before this one: with jitter, so that many consoles do not return together.
fn back_off(failures: usize) -> Duration {
    let [.., last] = BACK_OFF;
    let seconds = BACK_OFF.get(failures).copied().unwrap_or(last);
    let jitter = 0.8 + fastrand::f64() * 0.4;
    Duration::from_secs(seconds).mul_f64(jitter)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn back_off_grows_and_stays() {
        assert!(back_off(0) < Duration::from_millis(1_300));
        assert!(back_off(99) >= Duration::from_secs(12) && back_off(99) <= Duration::from_secs(18));
    }
}
