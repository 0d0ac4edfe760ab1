//! Proposes what recovery needs to know about a record: its recovery points, and when its outcome is unknown.

use std::collections::BTreeMap;

use crate::infer::basis::Basis::{Guess, Proven};
use crate::infer::names::split_name_into_words;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, StoredResponsePresence, Table};
use mapping::ColumnRoleSource;

/// The progress of the charge that a value of the recovery point column stands for, from not sent to finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RecoveryPointStage {
    NotSent,
    MaybeSent,
    Charged,
    Finished,
}

/// The recovery point names that mean, as a whole name, that a request has only just begun.
const INITIAL_RECOVERY_POINT_NAMES: &str =
    "created started start new init initial initiated received begun accepted";
const FINAL_RECOVERY_POINT_NAMES: &str =
    "done finished completed complete resolved responded end ended";

/// The words which show that the service sets a recovery point around its call to the provider, so that the charge may
/// have been sent.
const PROVIDER_CALL_RECOVERY_POINT_WORDS: &str =
    "call calling called sending sent submitted submitting requested charging capturing paying";

const CHARGED_RECOVERY_POINT_WORDS: &str = "charged captured paid";

/// Maps each value of the recovery point column to how far the request has come, such as not sent or maybe sent.
pub(crate) fn map_recovery_points(records: &mut ProposedTableMapping, table: &Table) {
    let Some(column) = records
        .column("recovery_point")
        .and_then(|name| table.column(name))
    else {
        return;
    };
    let named: Vec<(String, Option<RecoveryPointStage>)> = column
        .known_values_with_default()
        .into_iter()
        .map(|point| {
            let stage = classify_recovery_point_name(&point);
            (point, stage)
        })
        .collect();
    // The first point proves that nothing was sent only if the service stores another one before it calls.
    let marks_the_call = named
        .iter()
        .any(|(_, stage)| *stage == Some(RecoveryPointStage::MaybeSent));
    let mut basis = Proven;
    let mut points: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (point, stage) in named {
        let name = match stage {
            Some(RecoveryPointStage::Finished) => continue,
            Some(RecoveryPointStage::NotSent) if marks_the_call => "not_sent",
            Some(RecoveryPointStage::Charged) => "charged",
            Some(RecoveryPointStage::MaybeSent) => "maybe_sent",
            Some(RecoveryPointStage::NotSent) | None => {
                basis = Guess;
                "maybe_sent"
            }
        };
        points.entry(name.to_owned()).or_default().push(point);
    }
    if !points.is_empty() {
        records.set_field_mapping("points", ColumnRoleSource::Parts(points), basis);
    }
}

fn classify_recovery_point_name(point: &str) -> Option<RecoveryPointStage> {
    let words = split_name_into_words(point);
    let has = |list: &str| {
        list.split(' ')
            .any(|known| words.iter().any(|word| word == known))
    };
    if has("not no un before pre") {
        None
    } else if words.len() == 1 && has(INITIAL_RECOVERY_POINT_NAMES) {
        Some(RecoveryPointStage::NotSent)
    } else if words.len() == 1 && has(FINAL_RECOVERY_POINT_NAMES) {
        Some(RecoveryPointStage::Finished)
    } else if has(PROVIDER_CALL_RECOVERY_POINT_WORDS) && has("provider gateway psp charge payment")
        || words.len() == 1 && has(PROVIDER_CALL_RECOVERY_POINT_WORDS)
    {
        Some(RecoveryPointStage::MaybeSent)
    } else if has(CHARGED_RECOVERY_POINT_WORDS) || has("charge") && has("succeeded confirmed") {
        Some(RecoveryPointStage::Charged)
    } else {
        None
    }
}

/// Maps the `unknown` state of the idempotency records, for services in which no payment row can say that a provider
/// call timed out.
pub(crate) fn map_unknown_outcome_state(records: &mut ProposedTableMapping, table: &Table) {
    let status = records.column("status").and_then(|name| table.column(name));
    let (unanswered, answered): (Vec<String>, Vec<String>) = records
        .mapped_values("failed")
        .iter()
        .cloned()
        .partition(|word| status.is_some_and(|status| status_never_stores_response(status, word)));
    if !unanswered.is_empty() {
        // A decline leaves a response to replay. A failure without one may be a timeout, after which money may have moved.
        records.set_status_values("failed", answered, Proven);
        records.set_field_mapping("unknown", ColumnRoleSource::Many(unanswered), Guess);
    } else if let Some(condition) = provider_call_maybe_sent_sql(records, table) {
        let basis = records
            .field_mapping_for_role("points")
            .map_or(Guess, |entry| entry.basis);
        records.set_field_mapping("unknown", ColumnRoleSource::Where(condition), basis);
    }
}

fn status_never_stores_response(status: &CatalogueColumn, word: &str) -> bool {
    status.stored_response_presence_for_status(word) == StoredResponsePresence::Never
}

/// Returns the SQL condition for an in-progress idempotency record whose recovery point says that the provider call may
/// have been sent.
fn provider_call_maybe_sent_sql(records: &ProposedTableMapping, table: &Table) -> Option<String> {
    let ColumnRoleSource::Parts(points) = &records.field_mapping_for_role("points")?.source else {
        return None;
    };
    let column = table.column(records.column("recovery_point")?)?;
    let at_point = column.in_list_sql(points.get("maybe_sent")?);
    let in_progress = records.sql_condition_for_states(table, &["in_progress"])?;
    Some(format!("{in_progress} AND {at_point}"))
}
