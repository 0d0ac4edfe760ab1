//! What one database's console or `check` receives of the comparisons.

use tokio::sync::watch;

use monitor::snapshot::Snapshot;
use payments::ids::ProviderName;
use payments::live::{Status, Summary, UnfinishedWindow, rule_reports};

/// The result of one update. It is replaced whole, because a finding is shown under one database only.
#[derive(Debug, Clone, Default)]
pub(super) struct Published {
    /// By the index of the database. It is empty before the first update.
    pub summaries: Vec<Summary>,
    /// The slow databases for which the update still goes on.
    pub waiting: Vec<usize>,
    pub warning: Option<String>,
}

/// One database's view of one provider's comparison.
#[derive(Debug, Clone)]
pub struct Subscription {
    pub(super) provider: ProviderName,
    pub(super) published: watch::Receiver<Published>,
    pub(super) database: usize,
}

/// The comparisons of all providers of one database.
#[derive(Debug, Clone, Default)]
pub struct Feed {
    pub subscriptions: Vec<Subscription>,
    /// The providers that are not compared, each with the reason.
    pub left_out: Vec<Summary>,
}

impl Feed {
    /// Ends when each provider's charges have been compared with this database, or cannot be.
    pub async fn wait_for_first(&self) {
        for mut one in self.subscriptions.iter().cloned() {
            let is_ready = |seen: &Published| {
                !seen.summaries.is_empty() && !seen.waiting.contains(&one.database)
            };
            // A comparison whose task has died shows as one that never started.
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

    /// Adds the comparisons, and the rules that report their findings.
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
