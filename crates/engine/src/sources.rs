//! The data sources outside the database whose results are added to each snapshot.

use super::changes::ChangeFeed;
use super::live::Feed;
use super::responses::ResponseFeed;
use monitor::snapshot::Snapshot;
use payments::live::UnfinishedWindow;

/// The data sources outside the database. Each is read in the background, so a slow source never
/// delays a poll.
#[derive(Default)]
pub struct Sources {
    /// The results of live reconciliation with each provider.
    pub live: Feed,
    /// Deploys and other changes, from the command in `[changes]`.
    pub changes: Option<ChangeFeed>,
    /// The counts of HTTP 409 and 422 responses, from the access log or Prometheus server
    /// configured in `[responses]`.
    pub responses: Option<ResponseFeed>,
}

impl Sources {
    /// Waits until the recent changes and the HTTP response counts have each been read once.
    pub(super) async fn wait_for_logs(&self) {
        let changes = async {
            if let Some(feed) = &self.changes {
                feed.wait_for_first().await;
            }
        };
        let responses = async {
            if let Some(feed) = &self.responses {
                feed.wait_for_first().await;
            }
        };
        tokio::join!(changes, responses);
    }

    /// Adds the newest result of every source to a snapshot.
    pub(super) fn add_to(&self, snapshot: &mut Snapshot, unfinished: UnfinishedWindow) {
        if let Some(feed) = &self.changes {
            feed.add_to(snapshot);
        }
        if let Some(feed) = &self.responses {
            feed.report().add_to(snapshot);
        }
        self.live.add_to(snapshot, unfinished);
    }
}
