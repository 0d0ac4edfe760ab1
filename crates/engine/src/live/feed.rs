//! Delivers the results of live reconciliation to each database's snapshots.

use tokio::sync::watch;

use monitor::snapshot::Snapshot;
use payments::ids::ProviderName;
use payments::live::{Status, Summary, UnfinishedWindow, rule_reports};

/// The latest reconciliation results for all databases. They are replaced together, so that a
/// mismatch never appears under two databases at once.
#[derive(Debug, Clone, Default)]
pub(super) struct Published {
    /// One summary per database, in order. The list is empty until the first results are published.
    pub summaries: Vec<Summary>,
    /// The indexes of the slow databases that are still being reconciled.
    pub waiting: Vec<usize>,
    pub warning: Option<String>,
}

/// Receives one provider's reconciliation results for one database.
#[derive(Debug, Clone)]
pub struct Subscription {
    pub(super) provider: ProviderName,
    pub(super) published: watch::Receiver<Published>,
    pub(super) database: usize,
}

/// The reconciliation results of all providers for one database.
#[derive(Debug, Clone, Default)]
pub struct Feed {
    pub subscriptions: Vec<Subscription>,
    /// The providers that are not reconciled, each with the reason.
    pub left_out: Vec<Summary>,
}

impl Feed {
    /// Waits until each provider has reported a first result or a failure for this database.
    pub async fn wait_for_first(&self) {
        for mut one in self.subscriptions.iter().cloned() {
            let is_ready = |seen: &Published| {
                !seen.summaries.is_empty() && !seen.waiting.contains(&one.database)
            };
            // If the task has panicked, its provider is reported as not started.
            let _ = one.published.wait_for(is_ready).await;
        }
    }

    pub fn summaries(&self) -> Vec<Summary> {
        let summary = |one: &Subscription| {
            let published = one.published.borrow().summaries.get(one.database).cloned();
            published.unwrap_or_else(|| {
                Summary::without_comparison(one.provider.clone(), Status::NotStarted)
            })
        };
        let compared = self.subscriptions.iter().map(summary);
        compared.chain(self.left_out.iter().cloned()).collect()
    }

    /// Adds each provider's reconciliation summary to a snapshot, and reports the mismatches as
    /// violations of the built-in rules P1 to P5.
    pub fn add_to(&self, snapshot: &mut Snapshot, unfinished: UnfinishedWindow) {
        snapshot.live = self.summaries();
        let rules = rule_reports(&snapshot.live, unfinished, snapshot.db_now);
        snapshot.rules.extend(rules);
        let warning = |one: &Subscription| one.published.borrow().warning.clone();
        snapshot
            .remarks
            .extend(self.subscriptions.iter().find_map(warning));
    }
}
