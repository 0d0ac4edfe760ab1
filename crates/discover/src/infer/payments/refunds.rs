//! Finds a plain table of refunds: one row for each refund, which refers to its payment.

use crate::infer::basis::Basis::{Guess, Proven};
use crate::infer::field;
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::roles;
use crate::infer::names::scoring::best_scoring_column;
use crate::infer::names::{name_meanings, split_name_into_words};
use crate::infer::payments::named_columns;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::Table;
use mapping::ColumnRoleSource;

pub(crate) fn find_refunds(
    tables: &[Table],
    (payment_table, payments): (&Table, &ProposedTableMapping),
) -> Option<ProposedTableMapping> {
    // The lexicon's sense also covers disputes and credits, which give no money back.
    let is_called_so = |table: &&Table| {
        let last = split_name_into_words(&table.name).pop().unwrap_or_default();
        let is_other = ["dispute", "chargeback", "credit", "adjustment"]
            .iter()
            .any(|word| last.starts_with(word));
        name_meanings(&last).last() == Some(&Some(S::Refund)) && !is_other
    };
    let mut mapped = tables.iter().filter(is_called_so).filter_map(|table| {
        let payment = payment_reference(table, tables, payment_table, payments)?;
        map_refunds(table, payment, payment_table, payments)
    });
    // With two such tables either would be incomplete.
    mapped.next().filter(|_| mapped.next().is_none())
}

/// Returns what gives a refund's payment the id that the mapping has for it.
fn payment_reference(
    table: &Table,
    tables: &[Table],
    payment_table: &Table,
    payments: &ProposedTableMapping,
) -> Option<ColumnRoleSource> {
    let id = payment_table.column(payments.column("id")?)?;
    let parents = field::parent_tables(table, tables);
    if let Some(parent) = parents
        .iter()
        .find(|one| one.table.written == payment_table.written)
    {
        return Some(if parent.target == id {
            ColumnRoleSource::One(parent.column.name.clone())
        } else {
            parent.joined_column(id).to_mapped_source()
        });
    }
    let (column, _) = best_scoring_column(&roles::PAYMENT_ID_COLUMN_RULES, table, &[])?;
    let is_plain = column.kind() == id.kind()
        && !table.is_foreign_key_column(column)
        && payment_table.primary_key_column() == Some(id)
        && !name_meanings(&column.name).contains(&Some(S::Provider));
    is_plain.then(|| ColumnRoleSource::One(column.name.clone()))
}

fn map_refunds(
    table: &Table,
    payment: ColumnRoleSource,
    payment_table: &Table,
    payments: &ProposedTableMapping,
) -> Option<ProposedTableMapping> {
    let mut relation = ProposedTableMapping::new(table, Proven);
    relation.set_field_mapping("payment_id", payment, Proven);
    relation.guess_unmapped_fields(
        table,
        &[
            &roles::ID_COLUMN_RULES,
            &roles::AMOUNT_COLUMN_RULES,
            &roles::CURRENCY_COLUMN_RULES,
            &roles::STATUS_COLUMN_RULES,
            &roles::CREATED_AT_COLUMN_RULES,
            &roles::PROVIDER_REF_COLUMN_RULES,
        ],
    );
    relation.entries.retain(|entry| entry.basis != Guess);
    let amount = table.column(relation.column("amount")?)?;
    named_columns::set_amount_unit(&mut relation, amount);
    // Amounts of one type are in one unit, and that of the payments can be checked against their charges.
    let paid = payments
        .column("amount")
        .and_then(|name| payment_table.column(name));
    if let Some(unit) = payments.field_mapping_for_role("amount_unit")
        && paid.is_none_or(|paid| paid.kind() == amount.kind())
    {
        relation.set_field_mapping("amount_unit", unit.source.clone(), Proven);
    }
    let is_complete = ["id", "created_at"]
        .iter()
        .all(|role| relation.field_mapping_for_role(role).is_some());
    is_complete.then_some(relation)
}
