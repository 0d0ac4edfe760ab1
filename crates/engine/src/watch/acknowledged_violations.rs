//! Takes the violations that a person has acknowledged out of a snapshot.
//!
//! Many rules describe what has happened, such as a skipped state, and no repair ends their violations. The audit log
//! is asked only about a new violation, or after it has grown, so a healthy database costs nothing.

use std::collections::BTreeSet;

use payments::finding::{FindingAcknowledgementKey, FindingKind};
use tokio::sync::Mutex;

use crate::service_store::ServiceStore;
use guard::acknowledgement::{FindingToAcknowledge, acknowledged_by, is_acknowledged_in_query};
use monitor::snapshot::Snapshot;
use payments::ids::LogId;

/// The rule that compares the imported settlement reports with the payments.
const SETTLEMENT_RULE_ID: &str = "I12";

#[derive(Debug, Default)]
pub(crate) struct AcknowledgedViolations(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    acknowledged: BTreeSet<FindingAcknowledgementKey>,
    asked: BTreeSet<FindingAcknowledgementKey>,
    newest_entry: Option<LogId>,
}

impl AcknowledgedViolations {
    pub async fn remove_from(&self, snapshot: &mut Snapshot, store: &ServiceStore) {
        let Some(log) = snapshot.log.value().filter(|log| !log.is_empty()) else {
            return;
        };
        let mut known = self.0.lock().await;
        known
            .acknowledged
            .extend(log.iter().filter_map(acknowledged_by));
        // The snapshot has only the newest entries, so some may have passed unseen.
        if log.last().map(|entry| entry.id) > known.newest_entry {
            known.asked.clear();
        }
        known.newest_entry = log.first().map(|entry| entry.id);
        let mut unasked = keys_to_ask_about(snapshot);
        unasked.retain(|key| !known.asked.contains(key) && !known.acknowledged.contains(key));
        // If the log cannot be read, the violations stay.
        if !unasked.is_empty()
            && let Ok(found) = store.acknowledged_findings(&unasked).await
        {
            known.acknowledged.extend(found);
            known.asked.extend(unasked);
        }
        if known.acknowledged.is_empty() {
            return;
        }
        for report in &mut snapshot.rules {
            let rule = report.rule.id.clone();
            report.retain_violations(|violation| {
                FindingToAcknowledge::for_violation(&rule, violation)
                    .is_none_or(|subject| !known.acknowledged.contains(&subject.key))
            });
        }
    }
}

/// A charge without a row shows in the settlement report too. One acknowledgement covers both, if the amount is the same.
pub(crate) fn remove_acknowledged_orphans(snapshot: &mut Snapshot) {
    let Some(report) = snapshot
        .rules
        .iter_mut()
        .find(|report| report.rule.id == SETTLEMENT_RULE_ID)
    else {
        return;
    };
    let acknowledged = snapshot
        .live
        .iter()
        .flat_map(|summary| &summary.acknowledged_findings);
    for finding in acknowledged.filter(|finding| finding.kind == FindingKind::NotRecorded) {
        report.retain_violations(|violation| {
            violation.reference.as_deref() != Some(finding.charge.as_str())
                || violation.money != finding.money
        });
    }
}

fn keys_to_ask_about(snapshot: &Snapshot) -> Vec<FindingAcknowledgementKey> {
    let mut keys = Vec::new();
    for report in snapshot
        .rules
        .iter()
        .filter(|report| !is_acknowledged_in_query(&report.rule.id))
    {
        let subjects = report.violations().iter().filter_map(|violation| {
            FindingToAcknowledge::for_violation(&report.rule.id, violation)
        });
        keys.extend(subjects.map(|subject| subject.key));
    }
    keys
}
