//! Says which records are done, how far the others have come, and when their outcome is unknown.

use std::collections::BTreeMap;

use mapping::ColumnRoleSource;
use vocabulary::MappedPaymentState::{Created, Failed, Open, Refunded, Succeeded, Unknown};
use vocabulary::{self as names, conventional_state};

use crate::infer::basis::Basis::{Guess, Proven};
use crate::infer::payments::Payments;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::StoredResponsePresence::{Always, Never};
use crate::sample::catalogue::{CatalogueColumn, Table};
use crate::sample::{Sample, Sampled};

/// Returns the table with the values of the status and the recovery point.
pub(super) fn count_values(
    sample: &Sample,
    table: &Table,
    records: &ProposedTableMapping,
) -> Sampled<Table> {
    let columns = ["status", "recovery_point"]
        .into_iter()
        .filter_map(|role| records.column(role));
    let columns: Vec<String> = columns.map(str::to_owned).collect();
    let response = responses(records, table).find(|column| !column.required);
    sample.count_values(table, &columns, response)
}

fn responses<'t>(
    records: &ProposedTableMapping,
    table: &'t Table,
) -> impl Iterator<Item = &'t CatalogueColumn> {
    let roles = ["response_code", "response_body"].into_iter();
    roles.filter_map(|role| table.column(records.column(role)?))
}

pub(super) fn map(records: &mut ProposedTableMapping, table: &Table, payments: Option<&Payments>) {
    let status = records.column("status").and_then(|name| table.column(name));
    match status {
        Some(status) => map_statuses(records, status),
        None => map_by_response(records, table),
    }
    map_points(records, table);
    // Where a payment's row exists before the call, it says itself that the outcome is unknown.
    if !payments.is_some_and(|payments| payments.mapping.has_unfinished_states()) {
        map_unknown(records, table, status);
    }
}

/// Whatever it is called, a status means done if all its rows have a response to replay.
fn map_statuses(records: &mut ProposedTableMapping, status: &CatalogueColumn) {
    let mut lists: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    let mut basis = Guess;
    for word in status.known_values_with_default() {
        let responses = status.stored_response_presence_for_status(&word);
        let is_first = status.default_value().as_ref() == Some(&word);
        let role = match conventional_state(&word) {
            Some(Succeeded) | None if responses == Always => {
                basis = Proven;
                "done"
            }
            Some(Succeeded) => "done",
            Some(Failed | Refunded) => "failed",
            Some(Created | Open | Unknown) if responses != Always => "in_progress",
            None if is_first && responses == Never => "in_progress",
            Some(Created | Open | Unknown) | None => {
                records.unnamed.push(word);
                continue;
            }
        };
        lists.entry(role).or_default().push(word);
    }
    for (role, words) in lists {
        records.set_status_values(role, words, basis);
    }
}

/// Some services write the row and its response at once, so that nothing is ever in progress.
fn map_by_response(records: &mut ProposedTableMapping, table: &Table) {
    let all: Vec<&CatalogueColumn> = responses(records, table).collect();
    let optional = all.iter().find(|column| !column.required);
    let code = records
        .column("response_code")
        .and_then(|name| table.column(name));
    let mut set = |role, condition| {
        records.set_field_mapping(role, ColumnRoleSource::Where(condition), Guess);
    };
    if let Some(CatalogueColumn { written, .. }) = optional {
        set("in_progress", format!("{written} IS NULL"));
        set("done", format!("{written} IS NOT NULL"));
    } else if let Some(code) = code
        && code.is_number()
    {
        // A required code holds a placeholder, such as 0 or 102, until there is a response.
        set("in_progress", format!("{} < 200", code.written));
        set("done", format!("{} >= 200", code.written));
    } else if !all.is_empty() {
        set("done", "true".to_owned());
    }
}

fn map_points(records: &mut ProposedTableMapping, table: &Table) {
    let Some(column) = records
        .column("recovery_point")
        .and_then(|name| table.column(name))
    else {
        return;
    };
    let mut words = column.known_values_with_default();
    words.retain(|word| !names::POINTS_FINISHED.has(word));
    // The first point shows that nothing was sent only if the service stores another one before it calls.
    let marks_the_call = words.iter().any(|word| names::POINTS_MAYBE_SENT.has(word));
    let mut points: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for word in words {
        let stage = if marks_the_call && names::POINTS_NOT_SENT.has(&word) {
            "not_sent"
        } else if names::POINTS_CHARGED.has(&word) {
            "charged"
        } else {
            "maybe_sent"
        };
        points.entry(stage.to_owned()).or_default().push(word);
    }
    if !points.is_empty() {
        records.set_field_mapping("points", ColumnRoleSource::Parts(points), Guess);
    }
}

/// A decline leaves a response to replay. A failure without one may be a timeout, after which money may have moved.
fn map_unknown(
    records: &mut ProposedTableMapping,
    table: &Table,
    status: Option<&CatalogueColumn>,
) {
    let failed = records.mapped_values("failed").iter().cloned();
    let (unanswered, answered): (Vec<String>, Vec<String>) = failed.partition(|word| {
        status.is_some_and(|status| status.stored_response_presence_for_status(word) == Never)
    });
    if !unanswered.is_empty() {
        records.set_status_values("failed", answered, Proven);
        records.set_status_values("unknown", unanswered, Guess);
    } else if let Some(condition) = may_be_sent_sql(records, table) {
        records.set_field_mapping("unknown", ColumnRoleSource::Where(condition), Guess);
    }
}

fn may_be_sent_sql(records: &ProposedTableMapping, table: &Table) -> Option<String> {
    let points = records
        .field_mapping_for_role("points")?
        .composite_field_part("maybe_sent")?;
    let at_point = table
        .column(records.column("recovery_point")?)?
        .in_list_sql(points);
    let in_progress = records.sql_condition_for_states(table, &["in_progress"])?;
    Some(format!("{in_progress} AND {at_point}"))
}
