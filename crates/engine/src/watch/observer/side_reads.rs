//! What a console reads and stores beside its polls: the newest payments, and the remembered violations of rules.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::Observer;
use super::recent_payments::RecentPayments;
use crate::clock;
use crate::watch::open_violations::{ViolationMemory, set_not_known};
use monitor::checking::{CHECKING_STORED_VIOLATIONS, FirstRead};
use monitor::snapshot::{OperatorAttentionLevel, Snapshot};
use monitor::store_error::StoreError;

const PAUSE: Duration = Duration::from_secs(10);
const IDLE_PAUSE: Duration = Duration::from_secs(30);
/// A slow read is followed by a pause of this many times its duration.
const PAUSE_TO_READ_RATIO: u32 = 50;

#[derive(Debug, Clone, Default)]
enum Recall {
    #[default]
    Loading,
    Failed(StoreError),
    /// The store has the periods of the remembered violations, and reports on them itself.
    Loaded,
}

#[derive(Debug, Clone, Default)]
pub(super) struct SideReads {
    payments: Option<Arc<RecentPayments>>,
    recall: Recall,
}

impl SideReads {
    pub fn add_to_snapshot(&self, snapshot: &mut Snapshot, memory: Option<&ViolationMemory>) {
        if let Some(payments) = &self.payments {
            payments.add_to_snapshot(snapshot);
        } else {
            snapshot.checking.insert(FirstRead::Outcomes);
        }
        let Some(memory) = memory else { return };
        snapshot.storage.unreadable.extend(memory.unreadable());
        let why = match &self.recall {
            Recall::Loaded => return,
            Recall::Failed(error) => format!("earlier violations could not be read: {error}"),
            Recall::Loading => {
                snapshot.checking.insert(FirstRead::StoredViolations);
                CHECKING_STORED_VIOLATIONS.to_owned()
            }
        };
        for report in &mut snapshot.rules {
            if report.checked_back_to().is_some() {
                set_not_known(report, why.clone());
            }
        }
    }
}

/// The console's newest snapshot. It is marked as changed by each successful poll.
type Snapshots = watch::Receiver<Arc<Snapshot>>;

impl Observer {
    /// Runs until the sender of the snapshots is dropped.
    pub(crate) async fn read_beside_polls(&self, snapshots: Snapshots) {
        self.store.wait_for_successful_poll().await;
        tokio::join!(
            Box::pin(self.follow_payments(snapshots.clone())),
            Box::pin(self.share_violations(snapshots))
        );
    }

    async fn follow_payments(&self, mut snapshots: Snapshots) {
        while snapshots.changed().await.is_ok() {
            // The inspection is no part of the read's cost.
            drop(self.store.get_or_load_server_info().await);
            let snapshot = Arc::clone(&snapshots.borrow_and_update());
            let took = clock::stopwatch();
            let payments = Arc::new(RecentPayments::read(&self.store, &snapshot).await);
            let scanned_at = snapshot.scanned_at;
            drop(snapshot);
            // Only the first result is worth a poll of its own.
            self.side_reads
                .send_if_modified(|reads| reads.payments.replace(payments).is_none());
            if scanned_at.is_some() {
                // Only the next scan brings new payments. If the polls end meanwhile, so does the loop.
                drop(
                    snapshots
                        .wait_for(|next| next.scanned_at != scanned_at)
                        .await,
                );
                continue;
            }
            let least = match self.store.current_operator_attention() {
                OperatorAttentionLevel::Close => PAUSE,
                OperatorAttentionLevel::Unattended | OperatorAttentionLevel::Distant => IDLE_PAUSE,
            };
            clock::sleep_for(least.max(took() * PAUSE_TO_READ_RATIO)).await;
        }
    }

    async fn share_violations(&self, mut snapshots: Snapshots) {
        let Some(memory) = &self.sources.violations else {
            return;
        };
        let mut items = loop {
            if snapshots.changed().await.is_err() {
                return;
            }
            match memory.queue_remembered_periods().await {
                Ok(items) => break items,
                Err(error) => self
                    .side_reads
                    .send_modify(|reads| reads.recall = Recall::Failed(error)),
            }
            clock::sleep_for(PAUSE).await;
        };
        self.side_reads
            .send_modify(|reads| reads.recall = Recall::Loaded);
        while snapshots.changed().await.is_ok() {
            let snapshot = Arc::clone(&snapshots.borrow_and_update());
            if snapshot.checking.contains(&FirstRead::StoredViolations) {
                continue;
            }
            memory.remember_polled(&mut items, &snapshot).await;
            if items.open().next().is_some() {
                clock::sleep_for(PAUSE).await;
            }
        }
    }
}
