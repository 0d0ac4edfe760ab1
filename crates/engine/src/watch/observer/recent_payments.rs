//! Adds to a snapshot what the newest payments show: that all of them fail, or that their keys are being deleted.

use crate::service_store::ServiceStore;
use monitor::outcomes::RecentOutcomes;
use monitor::remark::Remark;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::record::Record;
use payments::time::Instant;
use reconcile::rule::{LOST_RECORD_RULE_ID, RuleState, RuleViolation};

#[derive(Debug, Default)]
pub(super) struct RecentPayments {
    read_at: Instant,
    outcomes: Option<RecentOutcomes>,
    deleted_records: Vec<RuleViolation>,
    failures: Vec<Remark>,
}

impl RecentPayments {
    pub async fn read(store: &ServiceStore, snapshot: &Snapshot) -> Self {
        let mut recent = Self::read_deleted_records(store, snapshot).await;
        match store.recent_outcomes().await {
            Ok(outcomes) => recent.outcomes = Some(outcomes),
            Err(error) => recent.note_failure("Whether payments succeed", &error),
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
            Err(error) => recent.note_failure("Whether open payments have their records", &error),
        }
        recent
    }

    fn note_failure(&mut self, question: &str, error: &StoreError) {
        if !matches!(error, StoreError::CannotAnswer { .. }) {
            self.failures.push(Remark::Unjudged(format!(
                "{question} is NOT KNOWN: {error}"
            )));
        }
    }

    pub fn add_to_snapshot(&self, snapshot: &mut Snapshot) {
        snapshot.outcomes = self.outcomes;
        // A database that cannot even be counted has an alarm with the same reason.
        if snapshot.signals.value().is_some() {
            snapshot.remarks.extend_from_slice(&self.failures);
        }
        let Some(since) = self
            .deleted_records
            .iter()
            .filter_map(|violation| violation.at)
            .min()
        else {
            return;
        };
        for report in &mut snapshot.rules {
            if report.rule.id == LOST_RECORD_RULE_ID
                && matches!(report.state, RuleState::Off { .. })
            {
                report.state = RuleState::Violated {
                    checked_at: self.read_at,
                    breaches: self.deleted_records.clone(),
                    since,
                };
            }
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
