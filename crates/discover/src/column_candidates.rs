//! The tables and columns that a person may choose from, with counts from their newest rows.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::basis::Candidate;
use super::catalogue::{CatalogueColumn, Table};
use super::evidence::{ColumnScoringRules, score_candidate_column};
use super::proposal::ProposedTableMapping;
use super::{DatabaseInspector, DiscoveredDatabase, payment_table, roles};

const MAX_CANDIDATES: usize = 5;

const ASKED_ROLES: &[&ColumnScoringRules] = &[
    &roles::ID_COLUMN_RULES,
    &roles::ORDER_ID_COLUMN_RULES,
    &roles::AMOUNT_COLUMN_RULES,
    &roles::CURRENCY_COLUMN_RULES,
    &roles::STATUS_COLUMN_RULES,
    &roles::PROVIDER_COLUMN_RULES,
    &roles::PROVIDER_REF_COLUMN_RULES,
    &roles::CREATED_AT_COLUMN_RULES,
    &roles::IDEMPOTENCY_KEY_COLUMN_RULES,
];

impl DatabaseInspector<'_> {
    /// Returns the guessed column of a role, and then the free columns that suit it best.
    pub async fn column_candidates(
        &self,
        table: &Table,
        relation: &ProposedTableMapping,
        role: &str,
    ) -> Vec<Candidate> {
        let rules = ASKED_ROLES.iter().find(|rules| rules.name == role);
        let score = |column: &CatalogueColumn| score_candidate_column(rules?, table, column);
        let mut free: Vec<&CatalogueColumn> = table
            .columns
            .iter()
            .filter(|column| {
                relation.field_mapped_to_column(&column.name).is_none() && score(column) > Some(0)
            })
            .collect();
        free.sort_by_key(|column| Reverse(score(column)));
        let guessed = relation.column(role).and_then(|name| table.column(name));
        let rows = self.recent_rows(table).await;
        guessed
            .into_iter()
            .chain(free)
            .take(MAX_CANDIDATES)
            .map(|column| {
                let values: Vec<String> = rows
                    .iter()
                    .filter_map(|row| row.get(&column.name))
                    .filter(|value| !value.is_null())
                    .map(ToString::to_string)
                    .collect();
                let distinct: BTreeSet<&String> = values.iter().collect();
                Candidate::new(
                    &column.name,
                    format!(
                        "set in {} of {} rows, {} different",
                        values.len(),
                        rows.len(),
                        distinct.len()
                    ),
                )
            })
            .collect()
    }

    pub async fn payment_table_candidates(&self, found: &DiscoveredDatabase) -> Vec<Candidate> {
        let mut candidates = Vec::new();
        for name in payment_table::likely_payment_table_names(&found.tables, MAX_CANDIDATES) {
            let Some(table) = found.tables.iter().find(|table| table.written == name) else {
                continue;
            };
            let ids = table
                .ids
                .first()
                .map(|place| format!(", provider ids in {}", place.column));
            let count = self.recent_rows(table).await.len();
            candidates.push(Candidate::new(
                name,
                format!("{count} recent rows{}", ids.unwrap_or_default()),
            ));
        }
        candidates
    }
}
