//! The data sources outside the database whose results are added to each snapshot.

use super::changes::DeployChangeFeed;
use super::open_violations::ViolationMemory;
use super::responses::HttpResponseCountFeed;
use crate::live::ReconciliationFeed;
use monitor::checking::FirstRead;
use monitor::snapshot::Snapshot;
use reconcile::PartialReconciliationPolicy;

/// The data sources outside the database. Each is read in the background, so a slow source never
/// delays a poll.
#[derive(Default)]
pub struct ExternalDataSources {
    /// The results of live reconciliation with each provider.
    pub live: ReconciliationFeed,
    /// Deploys and other changes, from the command in `[changes]`.
    pub changes: Option<DeployChangeFeed>,
    /// The counts of HTTP 409 and 422 responses, from the access log or Prometheus server
    /// configured in `[responses]`.
    pub responses: Option<HttpResponseCountFeed>,
    /// The violations of rules that `check` and consoles have found.
    pub violations: Option<ViolationMemory>,
}

impl ExternalDataSources {
    /// Waits until the recent changes and the HTTP response counts have each been read once.
    pub(crate) async fn wait_for_first_log_reads(&self) {
        let changes = async {
            if let Some(feed) = &self.changes {
                feed.wait_for_first_command_run().await;
            }
        };
        let responses = async {
            if let Some(feed) = &self.responses {
                feed.wait_for_first_counts().await;
            }
        };
        tokio::join!(changes, responses);
    }

    /// Adds the latest deploys and other changes, HTTP response counts and live reconciliation results to a snapshot.
    pub(crate) fn add_to_snapshot(
        &self,
        snapshot: &mut Snapshot,
        unfinished: PartialReconciliationPolicy,
    ) {
        if let Some(feed) = &self.changes {
            feed.add_changes_to_snapshot(snapshot);
        }
        if let Some(feed) = &self.responses {
            let is_starting = feed.is_starting();
            feed.latest_counts().add_counts_to_snapshot(snapshot);
            snapshot.checking.remove(&FirstRead::Responses);
            if is_starting {
                snapshot.checking.insert(FirstRead::Responses);
            }
        }
        self.live.add_results_to_snapshot(snapshot, unfinished);
        crate::watch::acknowledged_violations::remove_acknowledged_orphans(snapshot);
    }
}
