//! Finds the columns that hold a provider's ids by asking the provider about their values.
//!
//! Names cannot decide this: `external_id` may be ours or the provider's, and a payment that is not
//! finished often has only the id of its checkout, in a column of its own.

use std::cmp::Reverse;

use super::basis::Basis::Proven;
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use super::evidence::score_candidate_column;
use super::lexicon::WordMeaning as S;
use super::names::name_meanings;
use super::proposal::ProposedTableMapping;
use super::{DatabaseInspector, DiscoveredDatabase, roles};
use mapping::ColumnRoleSource;
use payments::ids::ProviderRef;
use provider::HttpProvider;

/// The maximum number of candidate id columns whose values are looked up at the provider.
const MAX_CHECKED_COLUMNS: usize = 4;

/// The number of paid rows whose value is looked up at the provider for each candidate id column.
const ROWS_TRIED_PER_COLUMN: usize = 2;

/// The kind of provider object that the ids in a column identify. If a row stores several ids, the one that leads most
/// directly to the charge is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum StoredProviderIdKind {
    Charge,
    /// The column holds an alternative id of the charge, such as our merchant reference.
    Alias,
    Checkout,
}

impl DatabaseInspector<'_> {
    /// Asks the provider about the values of each candidate column, and maps `provider_ref` to the columns whose values
    /// are the provider's ids. The proposal is unchanged if the provider recognises none, or if there is only one
    /// candidate.
    pub(super) async fn find_id_columns_via_provider(
        &self,
        found: &mut DiscoveredDatabase,
        provider: &HttpProvider,
    ) {
        let Some((table, payments)) = found.mapped_payments_table() else {
            return;
        };
        let proposed = payments.column("provider_ref");
        let is_expression =
            proposed.is_none() && payments.field_mapping_for_role("provider_ref").is_some();
        let Some(is_paid) = payments.sql_condition_for_states(table, &["succeeded"]) else {
            return;
        };
        let columns = provider_id_candidates(table, payments);
        let is_open = columns
            .iter()
            .any(|one| Some(one.name.as_str()) != proposed);
        if found.related.has_stripe_ids
            || is_expression
            || !is_open
            || !provider.can_fetch_charge_by_id()
        {
            return;
        }
        let mut known = Vec::new();
        for column in columns {
            let names = self
                .detect_provider_id_kind_of_column(table, column, &is_paid, provider)
                .await;
            known.extend(names.map(|names| (names, column)));
        }
        known.sort_by_key(|(names, _)| *names);
        let mut columns = known.into_iter().map(|(_, column)| column);
        let source = match (columns.next(), columns.next()) {
            (None, _) => return,
            (Some(first), Some(second)) if !first.required => {
                let [first, second] =
                    [first, second].map(|one| format!("nullif({}::text, '')", one.written));
                ColumnRoleSource::Sql(format!("coalesce({first}, {second})"))
            }
            (Some(first), _) => ColumnRoleSource::One(first.name.clone()),
        };
        if let Some(payments) = &mut found.proposal.payments {
            payments.set_field_mapping("provider_ref", source, Proven);
        }
    }

    /// Asks the provider about the values that a column has in the newest paid rows. Returns the kind of provider
    /// object, such as a charge or a checkout, that the first recognised value identifies.
    async fn detect_provider_id_kind_of_column(
        &self,
        table: &Table,
        column: &CatalogueColumn,
        is_paid: &str,
        provider: &HttpProvider,
    ) -> Option<StoredProviderIdKind> {
        let value = std::slice::from_ref(&column.written);
        let condition = format!("({is_paid}) AND {}::text <> ''", column.written);
        let rows = self
            .evaluate_sql_on_newest_rows(table, value, &condition, ROWS_TRIED_PER_COLUMN)
            .await;
        for id in rows
            .iter()
            .filter_map(|row| row.get(0))
            .map(ProviderRef::new)
        {
            if let Ok(Some(found)) = provider.inspect_charge(&id, None).await {
                return Some(if found.charge.provider_ref == id {
                    StoredProviderIdKind::Charge
                } else if found.charge.details.checkouts.contains(&id) {
                    StoredProviderIdKind::Checkout
                } else {
                    StoredProviderIdKind::Alias
                });
            }
        }
        None
    }
}

/// Returns the columns whose names suggest that they hold the provider's id of a payment, the likeliest first.
fn provider_id_candidates<'t>(
    table: &'t Table,
    payments: &ProposedTableMapping,
) -> Vec<&'t CatalogueColumn> {
    let is_candidate = |column: &&CatalogueColumn| {
        let name = name_meanings(&column.name);
        let has = |any: &[S]| name.iter().flatten().any(|sense| any.contains(sense));
        let is_ours = column.kind() == ColumnTypeKind::Whole && !has(&[S::Provider, S::Movement]);
        match payments.field_mapped_to_column(&column.name) {
            // A service may store the provider's id as its own.
            Some("id") => column.kind() == ColumnTypeKind::Text,
            Some(role) => role == "provider_ref",
            None => {
                has(&[S::Id, S::Reference, S::ProviderRef, S::ProviderId])
                    && !has(&[S::Customer, S::Account, S::Method, S::Card, S::Refund])
                    && !has(&[S::Event, S::Idempotency, S::Tenant, S::Subscription])
                    && !is_ours
                    && !table.is_foreign_key_column(column)
            }
        }
    };
    let weight = |column: &CatalogueColumn| {
        score_candidate_column(&roles::PROVIDER_REF_COLUMN_RULES, table, column)
    };
    let mut columns: Vec<&CatalogueColumn> = table.columns.iter().filter(is_candidate).collect();
    columns.retain(|column| weight(column).is_some());
    columns.sort_by_key(|column| Reverse(weight(column)));
    columns.truncate(MAX_CHECKED_COLUMNS);
    columns
}
