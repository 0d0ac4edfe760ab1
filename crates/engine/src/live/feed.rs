//! Delivers the results of live reconciliation to each database's snapshots.

use std::collections::HashSet;
use std::future::pending;

use futures_util::future::select_all;
use tokio::sync::watch;

use monitor::remark::Remark;
use monitor::snapshot::{Snapshot, StorageFaults};
use payments::ids::{ProviderName, RecordId};
use reconcile::{
    CandidateProgress, LiveReconciliationStatus, LiveReconciliationSummary,
    PartialReconciliationPolicy, RuleCandidate, reconciliation_rule_reports,
    report_decided_by_balance,
};

/// The latest reconciliation results for all databases. They are replaced together, so that a
/// mismatch never appears under two databases at once.
#[derive(Debug, Clone, Default)]
pub(super) struct PublishedSummaries {
    /// One summary per database, in order. The list is empty until the first results are published.
    pub summaries: Vec<LiveReconciliationSummary>,
    /// The indexes of the databases that are still being reconciled.
    pub waiting: Vec<usize>,
    pub warning: Option<String>,
    pub storage: StorageFaults,
    /// For each database, how far its candidates have been judged. A candidate is a violation of rule I1 (an order has
    /// several paid rows) or I17 (a paid row's order is not paid), which only its charge can decide.
    pub progress: Vec<CandidateProgress>,
    /// The candidates that had been offered when these results were made.
    pub answered: Vec<Vec<RuleCandidate>>,
}

/// Receives one provider's reconciliation results for one database.
#[derive(Debug, Clone)]
pub struct ReconciliationSubscription {
    pub(super) provider: ProviderName,
    pub(super) published: watch::Receiver<PublishedSummaries>,
    pub(super) database: usize,
    /// The candidates whose charges the provider should be asked for, by database.
    pub(super) candidates: watch::Sender<Vec<Vec<RuleCandidate>>>,
}

impl ReconciliationSubscription {
    /// Offers the violations that have not been asked about yet, and returns them if they are new.
    fn offer_candidates(&self, snapshot: &Snapshot) -> Option<Vec<RuleCandidate>> {
        let unasked = (self.published.borrow().progress.get(self.database))?
            .unasked_candidates(&snapshot.rules);
        let is_new = !unasked.is_empty()
            && self.candidates.send_if_modified(|all| {
                let own = all.get_mut(self.database);
                own.is_some_and(|own| std::mem::replace(own, unasked.clone()) != unasked)
            });
        is_new.then_some(unasked)
    }
}

/// The reconciliation results of all providers for one database.
#[derive(Debug, Clone, Default)]
pub struct ReconciliationFeed {
    pub subscriptions: Vec<ReconciliationSubscription>,
    /// The providers that are not reconciled, each with the reason.
    pub left_out: Vec<LiveReconciliationSummary>,
}

/// Watches the results of live reconciliation, and signals when they have changed enough to take a new snapshot.
#[derive(Debug)]
pub struct ReconciliationFeedWatcher {
    subscriptions: Vec<ReconciliationSubscription>,
    seen: Vec<Option<(LiveReconciliationStatus, usize)>>,
}

impl ReconciliationFeedWatcher {
    /// Waits until a provider's status or its number of findings has changed.
    pub(crate) async fn wait_for_change(&mut self) {
        loop {
            let outline = |one: &mut ReconciliationSubscription| {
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
            // Without a provider, or once a provider's task has ended, this never signals a change.
            if changes.is_empty() || select_all(changes).await.0.is_err() {
                pending::<()>().await;
            }
        }
    }
}

impl ReconciliationFeed {
    pub(crate) fn watch_for_updates(&self) -> ReconciliationFeedWatcher {
        ReconciliationFeedWatcher {
            subscriptions: self.subscriptions.clone(),
            seen: vec![None; self.subscriptions.len()],
        }
    }

    /// Waits until each provider has reported a first result or a failure for this database.
    pub(crate) async fn wait_for_first_results(&self) {
        for mut one in self.subscriptions.iter().cloned() {
            let is_ready = |seen: &PublishedSummaries| {
                !seen.summaries.is_empty() && !seen.waiting.contains(&one.database)
            };
            // If the task has panicked, its provider is reported as not started.
            let _ = one.published.wait_for(is_ready).await;
        }
    }

    /// Has each provider read the charges of the snapshot's rule violations, in the background.
    pub(crate) fn offer_rule_candidates(&self, snapshot: &Snapshot) {
        for one in &self.subscriptions {
            one.offer_candidates(snapshot);
        }
    }

    /// Waits until each provider has been asked for the charges of the snapshot's rule violations. An offer goes out
    /// through `candidates`, and is done when it comes back in `answered`. This repeats until there is no new offer.
    pub(crate) async fn wait_for_rule_candidates(&self, snapshot: &Snapshot) {
        for mut one in self.subscriptions.iter().cloned() {
            while let Some(offered) = one.offer_candidates(snapshot)
                && !one.candidates.is_closed()
            {
                let is_answered = |seen: &PublishedSummaries| {
                    seen.answered.get(one.database) == Some(&offered)
                        && !seen.waiting.contains(&one.database)
                };
                // If the task has ended, the violations stay as they are.
                let _ = one.published.wait_for(is_answered).await;
            }
        }
    }

    /// Waits until no finding of this database concerns one of these payments.
    pub(crate) async fn wait_until_no_finding_for(&self, records: &HashSet<RecordId>) {
        for mut one in self.subscriptions.iter().cloned() {
            let has_none = |seen: &PublishedSummaries| {
                let summary = seen.summaries.get(one.database).into_iter();
                let findings = summary.flat_map(|summary| &summary.findings);
                findings
                    .filter_map(|finding| finding.record.as_ref())
                    .all(|record| !records.contains(record))
            };
            // If the task has ended, its findings stay as they are.
            let _ = one.published.wait_for(has_none).await;
        }
    }

    pub(crate) fn providers(&self) -> Vec<ProviderName> {
        let compared = self.subscriptions.iter().map(|feed| &feed.provider);
        let left_out = self.left_out.iter().map(|summary| &summary.provider);
        compared.chain(left_out).cloned().collect()
    }

    pub fn summaries(&self) -> Vec<LiveReconciliationSummary> {
        let summary = |one: &ReconciliationSubscription| {
            let published = one.published.borrow().summaries.get(one.database).cloned();
            published.unwrap_or_else(|| {
                LiveReconciliationSummary::without_reconciliation(
                    one.provider.clone(),
                    LiveReconciliationStatus::NotStarted,
                )
            })
        };
        let compared = self.subscriptions.iter().map(summary);
        compared.chain(self.left_out.iter().cloned()).collect()
    }

    /// Adds each provider's reconciliation summary to a snapshot, and reports the mismatches as violations of the
    /// built-in rules P1 to P8, which compare the provider's charges with our rows. The violations of I1 and I17 are
    /// replaced by what the balance makes of them.
    pub(crate) fn add_results_to_snapshot(
        &self,
        snapshot: &mut Snapshot,
        unfinished: PartialReconciliationPolicy,
    ) {
        snapshot.live = self.summaries();
        // A report may have been loaded under another name than that of its adapter.
        let live: HashSet<_> = (snapshot.live.iter())
            .flat_map(|summary| {
                summary
                    .open_findings()
                    .chain(&summary.acknowledged_findings)
            })
            .map(|finding| &finding.charge)
            .collect();
        (snapshot.exported).retain(|finding| !live.contains(&finding.charge));
        snapshot.count_purchases_at_risk();
        let published: Vec<_> = (self.subscriptions.iter())
            .map(|one| (one.database, one.published.borrow()))
            .collect();
        let progress: Vec<&CandidateProgress> = (published.iter())
            .filter_map(|(database, published)| published.progress.get(*database))
            .collect();
        let decide =
            |report| report_decided_by_balance(report, &progress, &snapshot.live, snapshot.db_now);
        snapshot.rules = snapshot.rules.drain(..).map(decide).collect();
        for (_, results) in published {
            snapshot
                .storage
                .unreadable
                .extend_from_slice(&results.storage.unreadable);
            snapshot.storage.is_unsaved |= results.storage.is_unsaved;
        }
        let rules = reconciliation_rule_reports(&snapshot.live, unfinished, snapshot.db_now);
        snapshot.rules.extend(rules);
        let warning = |one: &ReconciliationSubscription| one.published.borrow().warning.clone();
        snapshot.remarks.extend(
            self.subscriptions
                .iter()
                .find_map(warning)
                .map(Remark::Other),
        );
    }
}
