//! Tells the provider's payments from bank transfers and other providers' payments in the same table.

use std::collections::BTreeSet;

use mapping::ColumnRoleSource;
use rehearsal::value::is_uuid;
use vocabulary as names;

use super::Payments;
use super::ids::{is_provider_id, looks_like_provider_id_sql};
use crate::infer::field;
use crate::sample::catalogue::{CatalogueColumn, in_list_sql, quote_sql_literal};
use crate::sample::{Sample, Sampled};

/// The name of the provider Stripe, whose ids are recognised by their form.
pub const STRIPE: &str = "stripe";

/// A column with more different values than this does not say how a payment was made.
const MAX_METHODS: usize = 25;

/// The column that says how a payment was made, and what the rows show about its values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ProviderColumn {
    /// It reads the referenced table if the column is a foreign key.
    sql: String,
    is_optional: bool,
    values: BTreeSet<String>,
    /// The values of the rows that store an id of the provider.
    with_ids: BTreeSet<String>,
    /// The condition that a row stores an id of Stripe's form, if the provider is Stripe.
    has_stripe_id: Option<String>,
}

pub(crate) fn find(sample: &Sample, payments: &Payments) -> Sampled<Option<ProviderColumn>> {
    let (table, pairs) = (&payments.table, &payments.pairs);
    let provider = table.column_named(names::PROVIDER, CatalogueColumn::is_word);
    let Some(column) = provider.or(table.column_named(names::METHOD, |_| true)) else {
        return Ok(None);
    };
    let in_parent =
        field::parent_table_of_column(table, &column.name, &sample.tables).and_then(|parent| {
            let name = parent
                .table
                .column_named(names::METHOD_NAME, CatalogueColumn::is_word)?;
            Some(parent.joined_column(name).value_sql_for_alias("t") + "::text")
        });
    let sql = in_parent.unwrap_or_else(|| column.text_sql());
    let stored = sample.evaluate(table, &payments.rows, &sql)?;
    // The methods of one provider share its ids, whereas each provider has its own.
    let needs_charge = provider.is_some() && !pairs.is_empty();
    let has_id = |row: usize| match pairs.id_of(row) {
        Some(id) if payments.has_stripe_ids => is_provider_id(id),
        Some(_) if needs_charge => pairs.of_row(row).is_some(),
        id => id.is_some(),
    };
    let mut values: BTreeSet<String> = column.known_values().into_iter().collect();
    let mut with_ids = BTreeSet::new();
    for (row, value) in stored.into_iter().enumerate() {
        if has_id(row) {
            with_ids.extend(value.clone());
        }
        values.extend(value);
    }
    let is_id = |value: &String| value.parse::<i64>().is_ok() || is_uuid(&value.as_str().into());
    if values.len() > MAX_METHODS || values.iter().any(is_id) {
        return Ok(None);
    }
    let id = payments.mapping.quoted_column(table, "provider_ref");
    Ok(Some(ProviderColumn {
        sql,
        is_optional: !column.required,
        values,
        with_ids,
        has_stripe_id: id
            .filter(|_| payments.has_stripe_ids)
            .map(|id| looks_like_provider_id_sql(&id)),
    }))
}

impl ProviderColumn {
    pub fn mentions(&self, provider: &str) -> bool {
        let provider = provider.to_lowercase();
        self.values
            .iter()
            .any(|value| value.to_lowercase().contains(&provider))
    }

    /// Returns an expression that gives the provider's rows its configured name, and leaves the others their own word.
    ///
    /// A method that appears later counts as another one, because "not charged" must not be said about cash.
    pub fn source(&self, provider: &str) -> Option<ColumnRoleSource> {
        let (sql, name) = (&self.sql, provider.to_lowercase());
        let mut conditions = Vec::new();
        let mut listed: Vec<String> = self.with_ids.iter().cloned().collect();
        if self.mentions(provider) {
            conditions.push(format!(
                "strpos(lower({sql}), {}) > 0",
                quote_sql_literal(&name)
            ));
            // The ids of the other rows are another provider's, unless their form says otherwise.
            listed.retain(|value| name == STRIPE && !value.to_lowercase().contains(&name));
        }
        listed.retain(|value| !value.contains('\\'));
        if !listed.is_empty() {
            conditions.push(in_list_sql(sql, &listed));
            conditions.extend(self.has_stripe_id.clone());
        }
        if conditions.is_empty() {
            return None;
        }
        // Many applications store the method only once the customer has paid.
        if self.is_optional {
            conditions.push(format!("{sql} IS NULL"));
        }
        Some(ColumnRoleSource::Sql(format!(
            "CASE WHEN {} THEN {} ELSE {sql} END",
            conditions.join(" OR "),
            quote_sql_literal(provider)
        )))
    }
}
