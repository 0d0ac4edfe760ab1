//! Finds the columns that hold a provider's ids by asking the provider about their values.
//!
//! Names cannot decide this: `external_id` may be ours or the provider's, and a payment that is not
//! finished often has only the id of its checkout, in a column of its own.

use std::cmp::Reverse;

use super::catalogue::{Column, ColumnTypeKind, Table};
use super::evidence::Certainty::Sure;
use super::evidence::score_candidate_column;
use super::lexicon::WordMeaning as S;
use super::names::name_meanings;
use super::proposal::ProposedTableMapping;
use super::{Discovery, Inspector, roles};
use mapping::ColumnRoleSource;
use payments::ids::ProviderRef;
use provider::HttpProvider;

/// The most columns whose values are sent to the provider.
const MAX_CHECKED_COLUMNS: usize = 4;

/// The number of paid rows whose value is looked up at the provider for each candidate id column.
const ROWS_TRIED_PER_COLUMN: usize = 2;

/// What the ids in a column identify at the provider. A row's most direct id is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum StoredProviderIdKind {
    Charge,
    /// Another id of the same charge, such as our reference.
    Alias,
    Checkout,
}

impl Inspector<'_> {
    /// Maps `provider_ref` to the columns whose values the provider knows. If it knows none, or there
    /// is only one candidate, the proposal stays as it is.
    pub(super) async fn find_id_columns_via_provider(
        &self,
        found: &mut Discovery,
        provider: &HttpProvider,
    ) {
        let Some((table, payments)) = found.mapped_payments_table() else {
            return;
        };
        let proposed = payments.column("provider_ref");
        let is_expression = proposed.is_none() && payments.get("provider_ref").is_some();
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
                .look_up_column_ids(table, column, &is_paid, provider)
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
            payments.set("provider_ref", source, Sure);
        }
    }

    /// Returns the kind of provider object that a column's ids identify, if the provider knows one of its newest paid
    /// rows by them.
    async fn look_up_column_ids(
        &self,
        table: &Table,
        column: &Column,
        is_paid: &str,
        provider: &HttpProvider,
    ) -> Option<StoredProviderIdKind> {
        let value = std::slice::from_ref(&column.written);
        let condition = format!("({is_paid}) AND {}::text <> ''", column.written);
        let rows = self
            .read_expression_values(table, value, &condition, ROWS_TRIED_PER_COLUMN)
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

/// The columns that are named like an id of a payment, the likeliest first.
fn provider_id_candidates<'t>(
    table: &'t Table,
    payments: &ProposedTableMapping,
) -> Vec<&'t Column> {
    let is_candidate = |column: &&Column| {
        let name = name_meanings(&column.name);
        let has = |any: &[S]| name.iter().flatten().any(|sense| any.contains(sense));
        let is_ours = column.kind() == ColumnTypeKind::Whole && !has(&[S::Provider, S::Movement]);
        match payments.field_mapped_to_column(&column.name) {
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
    let weight =
        |column: &Column| score_candidate_column(&roles::PROVIDER_REF_COLUMN_RULES, table, column);
    let mut columns: Vec<&Column> = table.columns.iter().filter(is_candidate).collect();
    columns.retain(|column| weight(column).is_some());
    columns.sort_by_key(|column| Reverse(weight(column)));
    columns.truncate(MAX_CHECKED_COLUMNS);
    columns
}
