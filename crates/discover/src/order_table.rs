//! Chooses the table of orders by what the charges name, or lists the candidates for a person.

use std::collections::BTreeMap;

use payments::calibration::find_charge_field_matching_column;
use payments::links::ChargeMetadataFields;

use super::basis::{Basis, Candidate};
use super::catalogue::{CatalogueForeignKey, Table, quote_sql_literal};
use super::evidence::best_scoring_column;
use super::field::{self, ParentTable};
use super::lexicon::WordMeaning as S;
use super::names::name_meanings;
use super::order_reference::{self, MAX_CANDIDATES};
use super::proposal::{ProposedTableMapping, UNFINISHED_STATES};
use super::{DatabaseInspector, DiscoveredDatabase, identity, order, roles};

const SAMPLE_SIZE: usize = 200;

/// The fields of some charges, by the id that their payments store.
pub(super) type ChargeFields<'c> = BTreeMap<&'c str, &'c ChargeMetadataFields>;

/// A reference of the payments that may lead to their orders.
pub struct OrderCandidate {
    pub candidate: Candidate,
    link: CatalogueForeignKey,
}

impl DiscoveredDatabase {
    /// Whether a person should be asked for the table of orders.
    pub fn lacks_order_table(&self) -> bool {
        let Some(payments) = &self.proposal.payments else {
            return false;
        };
        (self.related.order.is_none() || payments.is_guess("order_id"))
            && !self.declined.contains("orders.from")
            && !self.declined.contains("payments.order_id")
            && self.unmapped_tables().next().is_some()
    }

    /// The tables that hold neither the payments, nor the records, nor the outbox.
    pub(crate) fn unmapped_tables(&self) -> impl Iterator<Item = &Table> {
        let mapped = [
            &self.proposal.payments,
            &self.proposal.records,
            &self.proposal.outbox,
        ];
        self.tables.iter().filter(move |table| {
            mapped
                .into_iter()
                .flatten()
                .all(|relation| relation.from != table.written)
        })
    }

    /// Applies a person's answer. `None` says that there is no table of orders.
    pub fn answer_order_table(&mut self, chosen: Option<&OrderCandidate>) {
        if let Some(chosen) = chosen {
            return self.map_order_reference(&chosen.link, Basis::Answered);
        }
        self.declined.insert("orders.from".to_owned());
        if self.related.order.take().is_some()
            && let Some(payments) = &mut self.proposal.payments
        {
            payments.remove_field_mapping("order_id");
            self.declined.insert("payments.order_id".to_owned());
        }
    }
}

impl DatabaseInspector<'_> {
    /// Returns the references that lead from payments to rows, either in any table or in the one that a person named.
    pub async fn order_candidates(
        &self,
        found: &DiscoveredDatabase,
        named: Option<&Table>,
    ) -> Vec<OrderCandidate> {
        let Some((table, payments)) = found.mapped_payments_table() else {
            return Vec::new();
        };
        let references: Vec<ParentTable<'_>> = match named {
            Some(other) => table
                .columns
                .iter()
                .filter(|column| {
                    payments
                        .field_mapped_to_column(&column.name)
                        .is_none_or(|role| role == "order_id")
                })
                .flat_map(|column| order_reference::references(table, column, None, other))
                .collect(),
            None => self.all_references(found, table, payments).await,
        };
        let mut candidates = Vec::new();
        for parent in references {
            let target = [parent.foreign_key_join().subquery_sql(
                &format!("o.{}", parent.target.written),
                "o",
                "t",
            )];
            let rows = self
                .evaluate_sql_on_newest_rows(table, &target, "true", SAMPLE_SIZE)
                .await;
            let mut targets: Vec<&str> = rows.iter().filter_map(|row| row.get(0)).collect();
            let linked = targets.len();
            targets.sort_unstable();
            targets.dedup();
            if linked > 0 || (rows.is_empty() && table.is_foreign_key_column(parent.column)) {
                candidates.push(OrderCandidate {
                    candidate: Candidate::new(
                        format!("{} by {}", parent.table.name, parent.column.name),
                        format!(
                            "{linked} of {} payments, {} of its rows",
                            rows.len(),
                            targets.len()
                        ),
                    ),
                    link: parent.as_foreign_key(),
                });
            }
        }
        candidates
    }

    /// Makes the table whose rows the charges name the table of orders, and returns a sentence if that is news.
    pub(super) async fn choose_orders_by_charges(
        &self,
        found: &mut DiscoveredDatabase,
        charges: &ChargeFields<'_>,
    ) -> Option<String> {
        let (table, payments) = found.mapped_payments_table()?;
        let current = found.related.order.as_ref();
        let basis = payments
            .field_mapping_for_role("order_id")
            .map(|entry| entry.basis);
        // A charge may name the cart although the payment has an order too.
        let is_settled = current.is_some_and(|order| {
            order.hop.is_none() || (order.paid.is_some() && identity::is_order_table(&order.table))
        });
        if is_settled
            || basis == Some(Basis::Answered)
            || found.declined.contains("payments.order_id")
        {
            return None;
        }
        for parent in self.all_references(found, table, payments).await {
            let Some(name) = self
                .field_naming_order(table, payments, &parent, charges)
                .await
            else {
                continue;
            };
            if current.is_some_and(|order| order.table.written == parent.table.written) {
                return None;
            }
            let sentence = format!(
                "The orders are in {}, because the charges name its rows in {name}.",
                parent.table.written
            );
            found.map_order_reference(&parent.as_foreign_key(), Basis::Proven);
            Box::pin(self.discover_linked_orders(found)).await;
            return Some(sentence);
        }
        None
    }

    /// The likely references come first, and then the foreign keys whose names speak against an order.
    async fn all_references<'t>(
        &self,
        found: &'t DiscoveredDatabase,
        table: &'t Table,
        payments: &ProposedTableMapping,
    ) -> Vec<ParentTable<'t>> {
        let rows = self.recent_rows(table).await;
        let likely = order_reference::candidates(found, table, payments, &rows);
        let mut all: Vec<ParentTable<'t>> = likely
            .into_iter()
            .map(|(parent, _)| parent)
            .take(MAX_CANDIDATES)
            .collect();
        for parent in field::parent_tables(table, &found.tables) {
            let is_free = found
                .unmapped_tables()
                .any(|other| other.written == parent.table.written);
            if is_free && all.iter().all(|known| known.column != parent.column) {
                all.push(parent);
            }
        }
        all
    }

    /// Returns the field in which each charge names its payment's parent. Charges name buyers and products too, so the
    /// parent also has to have a state, and to be made for the payment or to wait for it.
    async fn field_naming_order(
        &self,
        table: &Table,
        payments: &ProposedTableMapping,
        parent: &ParentTable<'_>,
        charges: &ChargeFields<'_>,
    ) -> Option<String> {
        let has_state = best_scoring_column(&roles::STATUS_COLUMN_RULES, parent.table, &[])
            .is_some()
            || order::order_is_paid_condition(parent.table).is_some();
        let is_buyer = payments.column("customer_id") == Some(&parent.column.name)
            || matches!(
                name_meanings(&parent.table.name).last(),
                Some(Some(S::Customer | S::Tenant | S::Account))
            );
        if !has_state || is_buyer {
            return None;
        }

        let hop = parent.foreign_key_join();
        let id = payments.mapped_field_sql(table, "provider_ref")?;
        let made = best_scoring_column(&roles::CREATED_AT_COLUMN_RULES, parent.table, &[])
            .zip(payments.quoted_column(table, "created_at"));
        let is_new = made.map_or("false".to_owned(), |((theirs, _), own)| {
            hop.subquery_sql(
                &format!("o.{} > t.{own} - interval '1 day'", theirs.written),
                "o",
                "t",
            )
        });
        let names = parent.table.columns.iter().filter(|column| {
            *column == parent.target || identity::may_be_row_identifier(parent.table, column)
        });
        let mut expressions = vec![id.clone(), is_new];
        let first_name = expressions.len();
        expressions.extend(
            names.map(|column| hop.subquery_sql(&format!("o.{}", column.written), "o", "t")),
        );
        let ids: Vec<String> = charges.keys().copied().map(quote_sql_literal).collect();
        let condition = format!("({id})::text IN ({})", ids.join(", "));
        let rows = self
            .evaluate_sql_on_newest_rows(table, &expressions, &condition, SAMPLE_SIZE)
            .await;
        let name = (first_name..expressions.len()).find_map(|position| {
            let by_value: BTreeMap<&str, &ChargeMetadataFields> = rows
                .iter()
                .filter_map(|row| {
                    Some((
                        row.get(position).unwrap_or_default(),
                        *charges.get(row.get(0)?)?,
                    ))
                })
                .collect();
            let samples: Vec<_> = by_value
                .into_iter()
                .map(|(value, fields)| (fields, value))
                .collect();
            if samples.len() * 2 <= rows.len() {
                return None;
            }
            find_charge_field_matching_column(&samples)
        })?;
        let is_made_for_it = rows.iter().filter(|row| row.is_true(1)).count() * 2 > rows.len();
        (is_made_for_it || self.follows_payment(table, payments, parent).await).then_some(name)
    }

    /// Whether the parents of most paid payments have a status that no parent of an unfinished payment has.
    async fn follows_payment(
        &self,
        table: &Table,
        payments: &ProposedTableMapping,
        parent: &ParentTable<'_>,
    ) -> bool {
        let Some((status, _)) = best_scoring_column(&roles::STATUS_COLUMN_RULES, parent.table, &[])
        else {
            return order::order_is_paid_condition(parent.table).is_some();
        };
        let Some(is_paid) = payments.sql_condition_for_states(table, &["succeeded"]) else {
            return false;
        };
        let Some(is_open) = payments.sql_condition_for_states(table, UNFINISHED_STATES) else {
            return false;
        };
        let status =
            [parent
                .foreign_key_join()
                .subquery_sql(&format!("o.{}", status.written), "o", "t")];
        let paid = self
            .evaluate_sql_on_newest_rows(table, &status, &is_paid, SAMPLE_SIZE)
            .await;
        let open = self
            .evaluate_sql_on_newest_rows(table, &status, &is_open, SAMPLE_SIZE)
            .await;
        let differing = paid
            .iter()
            .filter(|row| open.iter().all(|other| other.get(0) != row.get(0)));
        !open.is_empty() && differing.count() * 2 > paid.len()
    }
}
