//! Recognises the columns that name a row for people and for other systems: public ids and order codes.

use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::scoring::{ColumnProperty, column_properties};
use crate::infer::names::{means_any, name_meanings, split_name_into_words};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};

const PUBLIC_ID_NAME_WORDS: &[&str] = &["id", "uuid", "uid", "guid", "ulid", "public"];

/// The names that an order code's column may have once the words of the table's name are removed, the most likely
/// first.
const ORDER_CODE_COLUMN_NAMES: &[&str] = &[
    "number",
    "code",
    "no",
    "nr",
    "num",
    "nummer",
    "numero",
    "codigo",
    "reference",
    "ref",
    "referenz",
    "referencia",
    "reference number",
    "reference code",
    "confirmation number",
    "confirmation code",
    "display id",
    "increment id",
    "short id",
    "friendly id",
    "public id",
    "merchant reference",
    "invoice number",
    "identifier",
];

/// Whether the table's rows are orders, as in `orders` or `ticket_orders`, but not in `order_payments`.
pub(crate) fn is_order_table(table: &Table) -> bool {
    let name = name_meanings(&table.name);
    name.last() == Some(&Some(S::Order)) && !name.contains(&Some(S::Payment))
}

/// Whether `word` equals `singular`, or is its plural with the ending `s` or `es`.
pub(crate) fn is_same_word_or_plural(singular: &str, word: &str) -> bool {
    word.strip_prefix(singular)
        .is_some_and(|ending| ["", "s", "es"].contains(&ending))
}

/// Whether the name says that the column identifies the table's own rows: `uuid`, `public_id`, `attempt_id` of `attempts`.
pub(crate) fn is_named_as_row_id(table: &Table, column: &CatalogueColumn) -> bool {
    let table_words = split_name_into_words(&table.name);
    let is_in_table = |word: &String| {
        table_words
            .iter()
            .any(|own| is_same_word_or_plural(word, own))
    };
    let (public, others): (Vec<String>, Vec<String>) = split_name_into_words(&column.name)
        .into_iter()
        .partition(|word| PUBLIC_ID_NAME_WORDS.contains(&word.as_str()));
    let names_table = match (others.last(), table_words.last()) {
        (Some(word), Some(own)) => {
            is_same_word_or_plural(word, own) && others.iter().all(is_in_table)
        }
        _ => true,
    };
    !public.is_empty() && names_table && !table.is_foreign_key_column(column)
}

/// Returns the column with the id by which the application refers to a row, if the table's primary key is only a row
/// number.
pub(crate) fn find_public_id_column(table: &Table) -> Option<&CatalogueColumn> {
    if table.primary_key_column()?.kind() != ColumnTypeKind::Whole {
        return None;
    }
    table.columns.iter().find(|column| {
        let facts = column_properties(table, column);
        let is_unique = facts.contains(&ColumnProperty::Unique)
            || facts.contains(&ColumnProperty::InUnique)
            || column.kind() == ColumnTypeKind::Uuid;
        matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Uuid)
            && (column.required || column.default.is_some())
            && is_unique
            && is_named_as_row_id(table, column)
    })
}

/// The column of an order with the code that customers quote.
pub(crate) fn find_order_code_column(table: &Table) -> Option<&CatalogueColumn> {
    let table_words = split_name_into_words(&table.name);
    let names_order = |word: &String| {
        name_meanings(word) == [Some(S::Order)]
            || table_words
                .iter()
                .any(|own| is_same_word_or_plural(word, own))
    };
    let rank = |column: &CatalogueColumn| {
        let (own, rest): (Vec<String>, Vec<String>) = split_name_into_words(&column.name)
            .into_iter()
            .partition(names_order);
        let rest = rest.join(" ");
        let is_order_id = rest == "id"
            && own
                .iter()
                .any(|word| name_meanings(word) == [Some(S::Order)]);
        let position = ORDER_CODE_COLUMN_NAMES
            .iter()
            .position(|name| *name == rest);
        let position = position.or(is_order_id.then_some(ORDER_CODE_COLUMN_NAMES.len()))?;
        Some((is_order_id, own.is_empty(), position))
    };
    table
        .columns
        .iter()
        .filter(|column| matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Whole))
        .filter(|column| table.primary_key_column() != Some(column))
        .filter(|column| !table.is_foreign_key_column(column) && !table.holds_provider_ids(column))
        .filter_map(|column| Some((rank(column)?, column)))
        .min_by_key(|(rank, _)| *rank)
        .map(|(_, column)| column)
}

/// The things other than a purchase that a charge may name, and that can differ in every sampled row too.
const OTHER_THAN_PURCHASES: &[S] = &[
    S::Customer,
    S::Account,
    S::Tenant,
    S::Name,
    S::Plan,
    S::Subscription,
    S::Card,
    S::Method,
];

/// Whether nothing in the catalogue speaks against a column's identifying its own row.
pub(crate) fn may_be_row_identifier(table: &Table, column: &CatalogueColumn) -> bool {
    matches!(
        column.kind(),
        ColumnTypeKind::Text | ColumnTypeKind::Uuid | ColumnTypeKind::Whole
    ) && !means_any(&column.name, OTHER_THAN_PURCHASES)
        && !means_any(&column.name, &[S::Amount, S::Total, S::Price, S::Count])
        && !table.is_foreign_key_column(column)
        && !table.holds_provider_ids(column)
}
