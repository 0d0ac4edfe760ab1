//! Finds the columns that hold a provider's ids by asking the provider about their values.
//!
//! Names cannot decide this: `external_id` may be ours or the provider's, and a payment that is not
//! finished often has only the id of its checkout, in a column of its own.

use std::cmp::Reverse;

use super::catalogue::{Column, Kind, Table};
use super::evidence::Certainty::Sure;
use super::evidence::weigh;
use super::lexicon::Sense as S;
use super::names::senses;
use super::proposal::Relation;
use super::{Discovery, Inspector, roles};
use mapping::Source;
use payments::ids::ProviderRef;
use provider::HttpProvider;

/// The most columns whose values are sent to the provider.
const MOST_COLUMNS: usize = 4;

/// The number of paid rows that are tried for each column.
const TRIED_ROWS: usize = 2;

/// What the ids of a column name. A row's most direct id is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Names {
    Charge,
    /// Another id of the same charge, such as our reference.
    Alias,
    Checkout,
}

impl Inspector<'_> {
    /// Maps `provider_ref` to the columns whose values the provider knows. If it knows none, or there
    /// is only one candidate, the proposal stays as it is.
    pub(super) async fn find_stored_ids(&self, found: &mut Discovery, provider: &HttpProvider) {
        let Some((table, payments)) = found.payments() else {
            return;
        };
        let proposed = payments.column("provider_ref");
        let is_expression = proposed.is_none() && payments.get("provider_ref").is_some();
        let Some(is_paid) = payments.condition(table, &["succeeded"]) else {
            return;
        };
        let columns = candidates(table, payments);
        let is_open = columns
            .iter()
            .any(|one| Some(one.name.as_str()) != proposed);
        if found.related.has_stripe_ids || is_expression || !is_open || !provider.reads_by_id() {
            return;
        }
        let mut known = Vec::new();
        for column in columns {
            let names = self.ask_about(table, column, &is_paid, provider).await;
            known.extend(names.map(|names| (names, column)));
        }
        known.sort_by_key(|(names, _)| *names);
        let mut columns = known.into_iter().map(|(_, column)| column);
        let source = match (columns.next(), columns.next()) {
            (None, _) => return,
            (Some(first), Some(second)) if !first.required => {
                let [first, second] =
                    [first, second].map(|one| format!("nullif({}::text, '')", one.written));
                Source::Sql(format!("coalesce({first}, {second})"))
            }
            (Some(first), _) => Source::One(first.name.clone()),
        };
        if let Some(payments) = &mut found.proposal.payments {
            payments.set("provider_ref", source, Sure);
        }
    }

    /// Returns what a column's ids name, if the provider knows one of its newest paid rows by them.
    async fn ask_about(
        &self,
        table: &Table,
        column: &Column,
        is_paid: &str,
        provider: &HttpProvider,
    ) -> Option<Names> {
        let value = std::slice::from_ref(&column.written);
        let condition = format!("({is_paid}) AND {}::text <> ''", column.written);
        let rows = self.read_values(table, value, &condition, TRIED_ROWS).await;
        for id in rows
            .iter()
            .filter_map(|row| row.get(0))
            .map(ProviderRef::new)
        {
            if let Ok(Some(found)) = provider.inspect(&id, None).await {
                return Some(if found.charge.provider_ref == id {
                    Names::Charge
                } else if found.charge.details.checkouts.contains(&id) {
                    Names::Checkout
                } else {
                    Names::Alias
                });
            }
        }
        None
    }
}

/// The columns that are named like an id of a payment, the likeliest first.
fn candidates<'t>(table: &'t Table, payments: &Relation) -> Vec<&'t Column> {
    let is_candidate = |column: &&Column| {
        let name = senses(&column.name);
        let has = |any: &[S]| name.iter().flatten().any(|sense| any.contains(sense));
        let is_ours = column.kind() == Kind::Whole && !has(&[S::Provider, S::Movement]);
        match payments.role_of(&column.name) {
            Some(role) => role == "provider_ref",
            None => {
                has(&[S::Id, S::Reference, S::ProviderRef, S::ProviderId])
                    && !has(&[S::Customer, S::Account, S::Method, S::Card, S::Refund])
                    && !has(&[S::Event, S::Idempotency, S::Tenant, S::Subscription])
                    && !is_ours
                    && !table.is_link(column)
            }
        }
    };
    let weight = |column: &Column| weigh(&roles::PROVIDER_REF, table, column);
    let mut columns: Vec<&Column> = table.columns.iter().filter(is_candidate).collect();
    columns.retain(|column| weight(column).is_some());
    columns.sort_by_key(|column| Reverse(weight(column)));
    columns.truncate(MOST_COLUMNS);
    columns
}
