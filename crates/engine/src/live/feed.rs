//! Delivers the results of live reconciliation to each database's snapshots.

use std::future::pending;

use futures_util::future::select_all;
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
    /// The indexes of the databases that are still being reconciled.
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

/// Notices changes of the results that are worth a new snapshot.
#[derive(Debug)]
pub struct FeedWatcher {
    subscriptions: Vec<Subscription>,
    seen: Vec<Option<(Status, usize)>>,
}

impl FeedWatcher {
    /// Waits until a provider's status or its number of findings has changed.
    pub async fn changed(&mut self) {
        loop {
            let outline = |one: &mut Subscription| {
                let published = one.published.borrow_and_update();
                let summary = published.summaries.get(one.database)?;
                Some((summary.status.clone(), summary.findings.len()))
            };
            let now: Vec<_> = self.subscriptions.iter_mut().map(outline).collect();
            if std::mem::replace(&mut self.seen, now) != self.seen {
                return;
            }
            let mut changes = Vec::new();
            for one in &mut self.subscriptions {
                changes.push(Box::pin(one.published.changed()));
            }
            if changes.is_empty() || select_all(changes).await.0.is_err() {
                pending::<()>().await;
            }
        }
    }
}

impl Feed {
    pub fn watcher(&self) -> FeedWatcher {
        FeedWatcher {
            subscriptions: self.subscriptions.clone(),
            seen: vec![None; self.subscriptions.len()],
        }
    }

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
    /// violations of the built-in rules P1 to P6.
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
