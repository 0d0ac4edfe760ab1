//! Takes the violations that a person has acknowledged out of a snapshot.
//!
//! Many rules describe what has happened, such as a skipped state, and no repair ends their violations. The audit log
//! is asked only about a new violation, or after it has grown, so a healthy database costs nothing.

use std::collections::BTreeSet;

use tokio::sync::Mutex;

use guard::acknowledgement::{FindingToAcknowledge, acknowledged_by, is_acknowledged_in_query};
use monitor::snapshot::Snapshot;
use payments::ids::LogId;
use payments::live::FindingAcknowledgementKey;
use store::postgres::PgStore;

#[derive(Debug, Default)]
pub(crate) struct AcknowledgedViolations(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    acknowledged: BTreeSet<FindingAcknowledgementKey>,
    asked: BTreeSet<FindingAcknowledgementKey>,
    newest_entry: Option<LogId>,
}

impl AcknowledgedViolations {
    pub async fn remove_from(&self, snapshot: &mut Snapshot, store: &PgStore) {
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
