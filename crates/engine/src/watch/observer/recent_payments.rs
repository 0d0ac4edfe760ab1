//! Adds to a snapshot what the newest payments show: that all of them fail, or that their keys are being deleted.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use crate::clock;
use crate::service_store::ServiceStore;
use monitor::outcomes::RecentOutcomes;
use monitor::remark::Remark;
use monitor::snapshot::{OperatorAttentionLevel, Snapshot};
use monitor::store_error::StoreError;
use payments::record::Record;
use payments::time::Instant;
use reconcile::rule::{LOST_RECORD_RULE_ID, RuleState, RuleViolation};

const PAUSE: Duration = Duration::from_secs(10);
const IDLE_PAUSE: Duration = Duration::from_secs(30);
/// A slow read is followed by a pause of this many times its duration.
const PAUSE_TO_READ_RATIO: u32 = 50;

#[derive(Debug, Default)]
pub(super) struct RecentPayments {
    read_at: Instant,
    outcomes: Option<RecentOutcomes>,
    deleted_records: Vec<RuleViolation>,
    why_records_not_known: Option<String>,
    why_outcomes_not_known: Option<String>,
}

impl RecentPayments {
    /// Keeps `newest` current beside the polls of a console.
    pub async fn follow(
        store: &ServiceStore,
        mut snapshots: watch::Receiver<Arc<Snapshot>>,
        newest: &watch::Sender<Option<Arc<Self>>>,
    ) {
        while snapshots.changed().await.is_ok() {
            // The inspection is no part of the read's cost.
            drop(store.get_or_load_server_info().await);
            let snapshot = Arc::clone(&snapshots.borrow_and_update());
            let took = clock::stopwatch();
            let recent = Arc::new(Self::read(store, &snapshot).await);
            drop(snapshot);
            // Only the first result is worth a poll of its own.
            newest.send_if_modified(|newest| newest.replace(recent).is_none());
            let least = match store.current_operator_attention() {
                OperatorAttentionLevel::Close => PAUSE,
                OperatorAttentionLevel::Unattended | OperatorAttentionLevel::Distant => IDLE_PAUSE,
            };
            clock::sleep_for(least.max(took() * PAUSE_TO_READ_RATIO)).await;
        }
    }

    pub async fn read(store: &ServiceStore, snapshot: &Snapshot) -> Self {
        let mut recent = Self::read_deleted_records(store, snapshot).await;
        match store.recent_outcomes().await {
            Ok(outcomes) => recent.outcomes = Some(outcomes),
            Err(StoreError::CannotAnswer { .. }) => {}
            Err(error) => recent.why_outcomes_not_known = Some(error.to_string()),
        }
        recent
    }

    pub async fn read_deleted_records(store: &ServiceStore, snapshot: &Snapshot) -> Self {
        let mut recent = Self {
            read_at: snapshot.db_now,
            ..Self::default()
        };
        if !may_have_deleted_records(snapshot) {
            return recent;
        }
        match store.deleted_records().await {
            Ok(violations) => recent.deleted_records = violations,
            Err(StoreError::CannotAnswer { .. }) => {}
            Err(error) => recent.why_records_not_known = Some(error.to_string()),
        }
        recent
    }

    pub fn add_to_snapshot(&self, snapshot: &mut Snapshot) {
        snapshot.outcomes = self.outcomes;
        // A database that cannot even be counted has an alarm with the same reason.
        if let (Some(why), Some(_)) = (&self.why_outcomes_not_known, snapshot.signals.value()) {
            let remark = format!("Whether payments succeed is NOT KNOWN: {why}");
            snapshot.remarks.push(Remark::Unjudged(remark));
        }
        let mut reports = snapshot.rules.iter_mut();
        let Some(report) = reports.find(|report| report.rule.id == LOST_RECORD_RULE_ID) else {
            return;
        };
        if !matches!(report.state, RuleState::Off { .. }) {
            return;
        }
        let times = self.deleted_records.iter().filter_map(|lost| lost.at);
        if let Some(why) = &self.why_records_not_known {
            report.state = RuleState::NotKnown { why: why.clone() };
        } else if let Some(since) = times.min() {
            report.state = RuleState::Violated {
                checked_at: self.read_at,
                breaches: self.deleted_records.clone(),
                since,
            };
        }
    }
}

/// Whether a listed payment lacks its record, or some open payments are not listed. Hidden rows prove no deletion.
fn may_have_deleted_records(snapshot: &Snapshot) -> bool {
    /// The length of a poll's shortest page.
    const MAY_BE_CUT_OFF: usize = 50;
    let Some(listed) = snapshot.unknown.value() else {
        return false;
    };
    let has_unlisted = listed.len() >= MAY_BE_CUT_OFF
        || snapshot
            .set_aside
            .as_ref()
            .is_some_and(|open| open.abandoned > 0);
    snapshot.warnings.is_empty() && (has_unlisted || listed.iter().any(Record::is_lost))
}
