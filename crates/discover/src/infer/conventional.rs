//! Drafts roles from the conventional names in the crate `vocabulary`. Every such line is a guess until values prove it.

use mapping::ColumnRoleSource;
use vocabulary::{self as names, Names, Topic};

use super::basis::Basis::{self, Guess, Proven};
use super::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn as Column, ColumnTypeKind, Table};
use crate::sample::row::{self, Row};

/// A role, its conventional names, and the types that can fill it.
pub(crate) type Convention = (&'static str, Names, fn(&Column) -> bool);

const PAYMENT_COLUMNS: &[Convention] = &[
    ("amount", names::AMOUNT, Column::is_number),
    ("currency", names::CURRENCY, Column::is_word),
    ("status", names::STATUS, Column::may_be_status),
    ("updated_at", names::UPDATED_AT, Column::is_time),
    ("provider", names::PROVIDER, Column::is_word),
    ("provider_ref", names::PROVIDER_REF, Column::is_text),
    ("provider_key", names::PROVIDER_KEY, Column::may_be_id),
    ("order_id", names::ORDER_ID, Column::may_be_id),
    ("customer_id", names::CUSTOMER_ID, Column::may_be_id),
    ("failure_reason", names::ERROR, Column::is_word),
    ("card_last4", names::CARD_LAST4, Column::is_text),
];

impl Table {
    /// Returns the columns that have one of these names, in the order of the names.
    pub(crate) fn columns_named(&self, names: Names, fits: fn(&Column) -> bool) -> Vec<&Column> {
        let mut columns: Vec<&Column> = self.columns.iter().collect();
        columns.retain(|column| fits(column) && names.has(&column.name));
        columns.sort_by_key(|column| names.position(&column.name));
        columns
    }

    pub(crate) fn column_named(&self, names: Names, fits: fn(&Column) -> bool) -> Option<&Column> {
        self.columns_named(names, fits).into_iter().next()
    }

    pub(crate) fn created_column(&self) -> Option<&Column> {
        self.column_named(names::CREATED_AT, Column::is_time)
    }

    pub(crate) fn amount_column(&self) -> Option<&Column> {
        self.column_named(names::AMOUNT, Column::is_number)
    }

    pub(crate) fn status_column(&self) -> Option<&Column> {
        self.column_named(names::STATUS, Column::may_be_status)
    }

    /// Whether the name speaks of messages or events. Such a table has rows for stuck payments too.
    pub(crate) fn is_log(&self) -> bool {
        names::mentions(&self.name, &[Topic::Log])
    }
}

impl ProposedTableMapping {
    /// Gives each role that is still open the first free column with a conventional name.
    pub(crate) fn guess(&mut self, table: &Table, conventions: &[Convention]) {
        for (role, names, fits) in conventions {
            let mut columns = table.columns_named(*names, *fits).into_iter();
            let free = columns.find(|column| self.field_mapped_to_column(&column.name).is_none());
            if let Some(column) = free
                && !self.has(role)
            {
                self.set_field_mapping(role, column.source(), Guess);
            }
        }
    }

    /// Maps the id, which a constraint proves, and guesses the creation time.
    pub(crate) fn identify_rows(&mut self, table: &Table) {
        let mut columns = table.columns.iter();
        let unique = columns.find(|column| column.required && table.is_unique(column));
        if let Some(id) = table.primary_key_column().or(unique) {
            self.set_field_mapping("id", id.source(), Proven);
        }
        self.guess(table, &[("id", names::ID, Column::may_be_id)]);
        let key = table.indexes.iter().filter(|index| index.primary);
        let names = key.flat_map(|index| index.columns.iter().flatten());
        let key: Vec<&str> = names
            .filter_map(|name| Some(table.column(name)?.written.as_str()))
            .collect();
        if !self.has("id") && !key.is_empty() {
            let sql = format!("concat_ws(':', {})", key.join(", "));
            self.set_field_mapping("id", ColumnRoleSource::Sql(sql), Proven);
        }
        self.guess_creation_time(table);
    }

    pub(crate) fn guess_creation_time(&mut self, table: &Table) {
        if let Some(column) = table.created_column() {
            self.set_field_mapping("created_at", column.source(), Guess);
        } else if let Some(Column { written, .. }) =
            table.column_named(names::CREATED_AT, Column::is_whole)
        {
            // Some applications count milliseconds. No time in seconds is that large.
            let sql = format!(
                "to_timestamp(CASE WHEN {written} > 1e11 THEN {written} / 1000 ELSE {written} END)"
            );
            self.set_field_mapping("created_at", ColumnRoleSource::Sql(sql), Guess);
        }
    }

    /// Takes back the guesses of these roles whose columns no row fills.
    pub(crate) fn drop_unused(&mut self, roles: &[&str], rows: &[Row]) {
        for role in roles {
            let is_unused = |column| row::is_never_set(rows, column);
            if self.is_guess(role) && self.column(role).is_some_and(is_unused) {
                self.remove_field_mapping(role);
            }
        }
    }
}

/// Drafts a table of payments, without its states.
pub(crate) fn payments(table: &Table, rows: &[Row], basis: Basis) -> ProposedTableMapping {
    let mut mapping = ProposedTableMapping::new(table, basis);
    mapping.identify_rows(table);
    mapping.guess(table, PAYMENT_COLUMNS);
    mapping.drop_unused(&["order_id", "provider_key"], rows);
    if let Some(amount) = table.amount_column() {
        let unit = if amount.is_whole() { "minor" } else { "major" };
        mapping.set_field_mapping("amount_unit", ColumnRoleSource::One(unit.to_owned()), Guess);
    }
    if mapping
        .column("currency")
        .is_some_and(|column| !holds_currencies(rows, column))
    {
        mapping.remove_field_mapping("currency");
    }
    mapping
}

pub(crate) fn holds_currencies(rows: &[Row], column: &str) -> bool {
    row::texts(rows, column)
        .flatten()
        .all(|text| is_currency_code(&text))
}

pub(crate) fn is_currency_code(text: &str) -> bool {
    text.trim().len() == 3 && text.trim().chars().all(|c| c.is_ascii_alphabetic())
}

/// Returns the tables whose conventional names or columns suggest payments, the likeliest first.
pub(crate) fn likely_payment_tables(tables: &[Table]) -> Vec<&Table> {
    let mut likely: Vec<&Table> = tables.iter().collect();
    likely
        .retain(|table| table.amount_column().is_some() || names::PAYMENTS.has_table(&table.name));
    likely.sort_by_key(|table| {
        let position = names::PAYMENTS.position_of_table(&table.name);
        (position.is_none(), position, !has_payment_columns(table))
    });
    likely
}

/// Returns the table that holds the payments if no charge says so: the one that is called so, or else the only one with
/// their columns.
pub(crate) fn payments_table(tables: &[Table]) -> Option<&Table> {
    let mut likely = likely_payment_tables(tables);
    let named = likely.iter().find(|table| {
        names::PAYMENTS.has_table(&table.name)
            && (table.amount_column().is_some() || !table.stripe_ids.is_empty())
    });
    if let Some(table) = named {
        return Some(table);
    }
    likely.retain(|table| has_payment_columns(table));
    match likely.as_slice() {
        [only] => Some(only),
        _ => None,
    }
}

fn has_payment_columns(table: &Table) -> bool {
    let id = table.column_named(names::PROVIDER_REF, Column::is_text);
    table.amount_column().is_some()
        && table.status_column().is_some()
        && (id.is_some() || !table.stripe_ids.is_empty())
        && !names::mentions(&table.name, &[Topic::Log, Topic::Refund])
}

/// Returns the SQL condition that a flag is true or that an optional time is set.
pub(crate) fn mark_condition(column: &Column) -> String {
    if column.kind() == ColumnTypeKind::Bool {
        return column.written.clone();
    }
    format!("{} IS NOT NULL", column.written)
}
