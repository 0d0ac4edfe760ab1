//! The idempotency records: their table, their states, and their link to the payments.

mod documents;
mod key_link;
pub(crate) mod link;
pub(crate) mod named;
mod provider_key;
mod recovery;
mod request_link;
mod unrelated;
pub(crate) mod values;

use mapping::Relation;

use super::basis::Basis;
use super::payments::{Payments, counted_by, named_columns};
use super::proposal::{IDEMPOTENCY_KEY_SQL_FIELD, ProposedTableMapping};
use super::zone;
use crate::ask::Answers;
use crate::sample::catalogue::{ColumnTypeKind, Table};
use crate::sample::row::{self, Row};
use crate::sample::{Sample, Sampled};
use link::LinkedTableMapping;

pub(crate) struct Records {
    pub table: Table,
    pub mapping: ProposedTableMapping,
}

#[derive(Default)]
pub(crate) struct Search {
    pub records: Option<Records>,
    /// The payments' mapping, with its link to the records and the id by which others name a payment.
    pub payments: Option<ProposedTableMapping>,
    /// The tables that are named like records, but whose rows are about something else.
    pub ruled_out: Vec<String>,
    pub evidence: Option<String>,
}

pub(crate) fn find(
    sample: &Sample,
    payments: Option<&Payments>,
    outbox: Option<&ProposedTableMapping>,
    answers: &Answers,
) -> Sampled<Search> {
    let mut search = Search::default();
    let mut own = payments.map(|payments| payments.mapping.clone());
    if !answers.declines("idempotency_keys.from") {
        search.records = find_table(sample, payments, answers, &mut search.ruled_out)?;
    }
    let Some((payments, own)) = payments.zip(own.as_mut()) else {
        if let Some(records) = &mut search.records {
            complete(sample, records, None, answers)?;
        }
        return Ok(search);
    };

    let separate = search
        .records
        .as_mut()
        .filter(|records| records.mapping.from != own.from);
    let referring = separate
        .iter()
        .map(|records| &records.mapping)
        .chain(outbox);
    if own.basis_of("id") != Some(Basis::Answered)
        && !referring
            .clone()
            .any(|mapping| names_payments_by_number(sample, mapping))
    {
        named_columns::map_public_payment_id(own, &payments.table);
    }
    remove_if_never_set(own, "provider_key", &payments.rows);
    if let Some(records) = separate {
        let mut linked = LinkedTableMapping {
            table: &payments.table,
            relation: own,
        };
        find_link(sample, records, &mut linked, &payments.rows)?;
        complete(sample, records, Some((payments, own)), answers)?;
        if !own.has("record") && unrelated::is_about_something_else(sample, records, payments)? {
            let name = &records.mapping.from;
            search.evidence = Some(format!(
                "{name} is left out, because its rows say nothing about these payments."
            ));
            search.records = None;
        } else if !records.mapping.has("created_at") {
            let name = &records.mapping.from;
            search.evidence = Some(format!(
                "{name} is left out, because nothing shows when its rows were made."
            ));
            own.remove_field_mapping(IDEMPOTENCY_KEY_SQL_FIELD);
            own.remove_field_mapping("record");
            search.records = None;
        }
    } else if let Some(records) = &mut search.records {
        answers.apply(Relation::IdempotencyKeys, &mut records.mapping);
        records
            .mapping
            .entries
            .extend(own.field_mapping_for_role("time_zone").cloned());
    }
    search.payments = Some(own.clone());
    Ok(search)
}

/// Goes by names first, then by documents under a key, and then by stored responses.
fn find_table(
    sample: &Sample,
    payments: Option<&Payments>,
    answers: &Answers,
    ruled_out: &mut Vec<String>,
) -> Sampled<Option<Records>> {
    let mut records = find_by_names(sample, payments, answers, ruled_out)?;
    let is_separate = |records: &&Records| {
        payments.is_none_or(|payments| payments.table.written != records.table.written)
    };
    let separate = records
        .as_ref()
        .filter(is_separate)
        .map(|records| &records.mapping);
    // A document that is there from the first write says nothing by its presence. Beside a lock, it is the reply.
    if !separate.is_some_and(|known| {
        let signs = ["status", "response_code", "locked_at", "lease_until"];
        known.has("done") && signs.iter().any(|role| known.has(role))
    }) && let Some(store) = documents::find_store(sample, payments)?
    {
        return Ok(Some(store));
    }
    if !separate
        .is_some_and(|known| known.basis != Basis::Guess && known.column("response_code").is_some())
    {
        let sure = separate.filter(|known| known.basis != Basis::Guess);
        let is_candidate = |table: &Table| {
            payments.is_none_or(|payments| payments.table.written != table.written)
                && sure.is_none_or(|sure| sure.from == table.written)
                && !ruled_out.contains(&table.written)
        };
        if let Some(mapping) = values::find_stored_responses(sample, is_candidate)? {
            records = with_states(sample, mapping, answers)?;
        }
    }
    Ok(records)
}

/// Takes the best table by its names that the rows do not contradict. That may be the payments' own.
fn find_by_names(
    sample: &Sample,
    payments: Option<&Payments>,
    answers: &Answers,
    ruled_out: &mut Vec<String>,
) -> Sampled<Option<Records>> {
    loop {
        let tables = sample
            .tables
            .iter()
            .filter(|table| !ruled_out.contains(&table.written));
        let Some(mapping) = named::find_idempotency_records(tables, payments) else {
            return Ok(None);
        };
        let Some(payments) = payments else {
            return with_states(sample, mapping, answers);
        };
        if mapping.from == payments.mapping.from {
            let is_unused = is_never_set(mapping.column("key"), &payments.rows);
            return Ok((!is_unused).then(|| Records {
                table: payments.table.clone(),
                mapping,
            }));
        }
        if !unrelated::has_other_keys(sample, &mapping, payments)? {
            return with_states(sample, mapping, answers);
        }
        ruled_out.push(mapping.from);
    }
}

/// Counts the values of the status and the recovery point, which say what the states are.
fn with_states(
    sample: &Sample,
    mut mapping: ProposedTableMapping,
    answers: &Answers,
) -> Sampled<Option<Records>> {
    let Some(table) = sample.table(&mapping.from) else {
        return Ok(None);
    };
    answers.apply(Relation::IdempotencyKeys, &mut mapping);
    let columns = ["status", "recovery_point"]
        .into_iter()
        .filter_map(|role| mapping.column(role));
    let columns: Vec<String> = columns.map(str::to_owned).collect();
    let table = sample.count_values(table, &columns, &counted_by(table, &mapping))?;
    recovery::map_recovery_points(&mut mapping, &table);
    named::map_record_states(&mut mapping, &table);
    answers.apply(Relation::IdempotencyKeys, &mut mapping);
    Ok(Some(Records { table, mapping }))
}

/// Takes the link from the catalogue, and then checks or finds it in the rows.
fn find_link(
    sample: &Sample,
    records: &mut Records,
    payments: &mut LinkedTableMapping<'_>,
    rows: &[Row],
) -> Sampled<()> {
    let stored = sample.newest_rows(&records.table)?;
    let mut records = LinkedTableMapping {
        table: &records.table,
        relation: &mut records.mapping,
    };
    link::map_key_link_from_catalogue(&mut records, payments);
    let link = payments.relation.field_mapping_for_role("record");
    let key = link.and_then(|link| link.composite_field_part("key")?.first());
    if is_never_set(key.map(String::as_str), rows) {
        payments
            .relation
            .remove_field_mapping(IDEMPOTENCY_KEY_SQL_FIELD);
        payments.relation.remove_field_mapping("record");
    }
    let keys = match records.relation.mapped_field_sql(records.table, "key") {
        Some(sql) => sample.evaluate(records.table, stored, &sql)?,
        None => Vec::new(),
    };
    let keys = keys.into_iter().flatten().collect();
    key_link::find_key_column(records.relation, payments, rows, &keys);
    if key_link::verify(sample, payments, rows, &keys)? && link::is_settled(payments.relation) {
        return Ok(());
    }
    link::find_in_finished_rows(sample, &mut records, payments)
}

/// Adds what depends on the rows or on the payments: the times, their zone, and the state `unknown`.
fn complete(
    sample: &Sample,
    records: &mut Records,
    payments: Option<(&Payments, &ProposedTableMapping)>,
    answers: &Answers,
) -> Sampled<()> {
    let Records { table, mapping } = records;
    remove_if_never_set(mapping, "provider_key", sample.newest_rows(table)?);
    if !payments.is_some_and(|(_, own)| own.has_unfinished_states()) {
        recovery::map_unknown_outcome_state(mapping, table);
    }
    let zone = zone::claim(sample, table, mapping)?;
    for claim in zone
        .into_iter()
        .chain(values::time_claims(sample, table, mapping, payments)?)
    {
        mapping.accept(claim);
    }
    answers.apply(Relation::IdempotencyKeys, mapping);
    Ok(())
}

/// Whether records or outbox events refer to a payment by its row number, which then has to stay its id.
fn names_payments_by_number(sample: &Sample, mapping: &ProposedTableMapping) -> bool {
    let table = sample.table(&mapping.from);
    let column = table.and_then(|table| table.column(mapping.column("payment_id")?));
    column.is_some_and(|column| column.kind() == ColumnTypeKind::Whole)
}

/// A column that the service never fills holds no key, whatever its name says.
fn is_never_set(column: Option<&str>, rows: &[Row]) -> bool {
    column.is_some_and(|column| {
        !rows.is_empty() && row::texts(rows, column).all(|text| text.is_none())
    })
}

pub(crate) fn remove_if_never_set(mapping: &mut ProposedTableMapping, role: &str, rows: &[Row]) {
    if is_never_set(mapping.column(role), rows) && mapping.basis_of(role) != Some(Basis::Answered) {
        mapping.remove_field_mapping(role);
    }
}
