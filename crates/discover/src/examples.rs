//! Reads a few recent rows: to find the link in them, and as examples of what the service writes when it finishes.
//!
//! A query that fails or runs out of time gives no rows, and the proposal is then made without them.

use serde_json::Value;

use super::Inspector;
use super::catalogue::Table;
use super::finish::{Examples, Operation, Outcome, Samples};
use super::lexicon::Sense as S;
use super::link::{self, Side};
use super::names::{senses, words};
use super::proposal::Relation;
use super::request_link::{find_order_field, link_through_order};
use super::row::{self, Row};
use super::{Certainty, Discovery, ROWS, not_seen, roles, sample};
use payments::evidence::Observed;
use rehearsal::changes::Changes;
use rehearsal::history::History;
use store::reading::Given;

/// The newest rows that meet a condition. The columns are listed because the login may not be allowed to read all.
const NEWEST: &str = "SELECT pg_catalog.to_jsonb(unstuck_row) AS document FROM (\
    SELECT {columns} FROM (SELECT {columns} FROM {from}{part}) AS part WHERE {condition}{order} LIMIT {limit}\
    ) AS unstuck_row";

/// How many rows of each kind are compared.
const SAMPLE: usize = 50;

/// How many rows are searched for provider ids.
const RECENT: usize = 300;

/// The most rows that are read for the values of a sample.
const MOST_RELATED: usize = 500;

/// A table and its proposed roles.
type Mapped<'a> = (&'a Table, &'a Relation);

impl Inspector<'_> {
    /// Looks for the link in finished records, unless the catalogue has shown one that the rows bear out.
    pub(super) async fn find_link_in_rows(&self, found: &mut Discovery) {
        let does_match = self.check_key_link(found).await;
        let Some((mut records, mut payments)) = found.proposal.sides(&found.tables) else {
            return;
        };
        let is_settled = payments.relation.get("record").is_some_and(|entry| {
            let by_name = |role| entry.part(role).is_some();
            entry.certainty == Certainty::Sure || by_name("key") || by_name("id")
        });
        if is_settled && does_match {
            return;
        }
        let finished = self.rows_in_states(mapped(&records), &["done"]).await;
        let values: Vec<String> = link::candidates(records.table, records.relation, &finished)
            .iter()
            .flat_map(|candidate| finished.iter().filter_map(|record| candidate.value(record)))
            .collect();
        let mut named = Vec::new();
        for role in ["id", "provider_ref"] {
            if let Some(column) = payments.relation.expression(payments.table, role) {
                named.extend(self.rows_with(mapped(&payments), &column, &values).await);
            }
        }
        link::from_rows(&mut records, &mut payments, &finished, &named);
        if payments.relation.get("record").is_none()
            && let Some(field) = find_order_field(&records, &finished)
            && let Some(column) = payments.relation.expression(payments.table, "order_id")
        {
            let rows = self
                .rows_with(mapped(&payments), &column, &field.orders())
                .await;
            link_through_order(&mut records, &mut payments, &field, &rows);
        }
    }

    pub(super) async fn read_samples(
        &self,
        found: &Discovery,
        history: &History,
        charges: &[Option<&Observed>],
    ) -> Samples {
        Samples {
            succeeded: self
                .read_examples(found, history, charges, Outcome::Succeeded)
                .await,
            failed: self
                .read_examples(found, history, charges, Outcome::Failed)
                .await,
        }
    }

    /// The operations of the history with this outcome. Payments that no record leads to are read alone.
    async fn read_examples(
        &self,
        found: &Discovery,
        history: &History,
        charges: &[Option<&Observed>],
        outcome: Outcome,
    ) -> Examples {
        let changes = Changes::learn(history, outcome.in_history());
        let all = history
            .operations
            .iter()
            .zip(charges.iter().copied().chain(std::iter::repeat(None)));
        let mut operations: Vec<Operation> = all
            .filter(|(operation, _)| operation.outcome == outcome.in_history())
            .map(|(operation, charge)| {
                Operation::new(operation, charge, changes.finished_at(history, operation))
            })
            .collect();
        // A payment that failed before it reached the provider is no example of a decline.
        if operations.iter().any(Operation::has_charge) {
            operations.retain(Operation::has_charge);
        }
        let mut events = Vec::new();
        if let Some(mapped) = found.payments() {
            if operations.iter().all(|one| one.payment.is_none()) {
                let alone = self.rows_in_states(mapped, &[outcome.state()]).await;
                operations.extend(alone.into_iter().map(Operation::of_payment));
            }
            let payments: Vec<Row> = operations
                .iter()
                .filter_map(|one| one.payment.clone())
                .collect();
            events = self.read_events(found, mapped.1, &payments).await;
        }
        Examples {
            operations,
            events,
            changes,
        }
    }

    /// The outbox rows about these payments, each with its payment's id.
    async fn read_events(
        &self,
        found: &Discovery,
        payment_roles: &Relation,
        payments: &[Row],
    ) -> Vec<(String, Row)> {
        let Some((outbox, id)) = found.outbox().zip(payment_roles.column("id")) else {
            return Vec::new();
        };
        let (table, roles) = outbox;
        let subject = table.columns.iter().find(|column| {
            let names_subject = words(&column.name).iter().any(|word| {
                ["aggregate", "entity", "subject", "resource"].contains(&word.as_str())
            });
            roles.column("payment_id") == Some(&column.name)
                || names_subject && senses(&column.name).contains(&Some(S::Id))
        });
        let Some(subject) = subject else {
            return Vec::new();
        };
        let ids: Vec<String> = payments
            .iter()
            .filter_map(|payment| row::column_text(payment, id))
            .collect();
        let events = self.rows_with(outbox, &subject.written, &ids).await;
        events
            .into_iter()
            .filter_map(|event| Some((row::column_text(&event, &subject.name)?, event)))
            .collect()
    }

    async fn rows_in_states(&self, mapped: Mapped<'_>, states: &[&str]) -> Vec<Row> {
        match mapped.1.condition(mapped.0, states) {
            Some(condition) => self.newest(mapped, &condition, &[]).await,
            None => Vec::new(),
        }
    }

    async fn rows_with(&self, mapped: Mapped<'_>, column: &str, values: &[String]) -> Vec<Row> {
        if values.is_empty() {
            return Vec::new();
        }
        let condition = format!("{column}::text = ANY ($1)");
        self.newest(mapped, &condition, &[Given::Texts(values.to_vec())])
            .await
    }

    /// The newest rows of any table.
    pub(super) async fn recent_rows(&self, table: &Table) -> Vec<Row> {
        let mut relation = Relation::new(table, Certainty::Sure);
        relation.fill(table, &[&roles::CREATED]);
        self.read_rows((table, &relation), "true", &[], RECENT)
            .await
    }

    async fn newest(&self, mapped: Mapped<'_>, condition: &str, given: &[Given]) -> Vec<Row> {
        let limit = if given.is_empty() {
            SAMPLE
        } else {
            MOST_RELATED
        };
        self.read_rows(mapped, condition, given, limit).await
    }

    async fn read_rows(
        &self,
        (table, relation): Mapped<'_>,
        condition: &str,
        given: &[Given],
        limit: usize,
    ) -> Vec<Row> {
        let order = relation
            .expression(table, "created_at")
            .map(|column| format!(" ORDER BY {column} DESC NULLS LAST"))
            .unwrap_or_default();
        let sql = sample::fill(
            NEWEST,
            &[
                ("columns", &table.column_list()),
                ("from", &table.written),
                ("part", &sample::part(table)),
                ("condition", condition),
                ("order", &order),
                ("limit", &limit.to_string()),
            ],
        );
        let statement = sample::statement("recent rows", sql, given.len());
        let read = self
            .store
            .read_interactive(ROWS, "reading recent rows", async |reading| {
                reading.ask::<Value>(&statement, given).await
            });
        let documents = not_seen(read.await).unwrap_or_default();
        documents
            .into_iter()
            .filter_map(|document| serde_json::from_value(document).ok())
            .collect()
    }
}

fn mapped<'s>(side: &'s Side<'_>) -> Mapped<'s> {
    (side.table, side.relation)
}
