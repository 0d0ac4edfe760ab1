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
use super::proposal::{Relation, UNFINISHED};
use super::row::{self, Row};
use super::{Certainty, Discovery, ROWS, not_seen, roles, sample};
use mapping::Source;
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
    /// Looks for the link in finished records, unless the catalogue has already shown one.
    pub(super) async fn find_link_in_rows(&self, found: &mut Discovery) {
        let Some((mut records, mut payments)) = found.proposal.sides(&found.tables) else {
            return;
        };
        let is_settled = payments.relation.get("record").is_some_and(|entry| {
            let by_name = |role| entry.part(role).is_some();
            entry.certainty == Certainty::Sure || by_name("key") || by_name("id")
        });
        if is_settled {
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
    }

    pub(super) async fn read_samples(&self, found: &Discovery) -> Samples {
        let mut samples = Samples {
            succeeded: self.read_examples(found, Outcome::Succeeded).await,
            failed: self.read_examples(found, Outcome::Failed).await,
            ..Samples::default()
        };
        if let Some(payments) = found.payments() {
            samples.unfinished_payments = self.rows_in_states(payments, UNFINISHED).await;
        }
        if let Some(records) = found.separate_records() {
            samples.unfinished_records = self.rows_in_states(records, &["in_progress"]).await;
        }
        samples
    }

    /// Payments with this outcome together with their records. Where none can be paired, each is read alone.
    async fn read_examples(&self, found: &Discovery, outcome: Outcome) -> Examples {
        let mut payments = Vec::new();
        let mut events = Vec::new();
        if let Some(mapped) = found.payments() {
            payments = self.rows_in_states(mapped, &[outcome.state()]).await;
            events = self.read_events(found, mapped.1, &payments).await;
        }
        let mut operations = self.pair_with_records(found, &payments).await;
        if operations.is_empty() {
            operations.extend(payments.into_iter().map(|payment| Operation {
                payment: Some(payment),
                record: None,
            }));
            if let Some(records) = found.separate_records()
                && let Some(condition) = record_outcome(records, outcome)
            {
                let alone = self.newest(records, &condition, &[]).await;
                operations.extend(alone.into_iter().map(|record| Operation {
                    payment: None,
                    record: Some(record),
                }));
            }
        }
        Examples { operations, events }
    }

    async fn pair_with_records(&self, found: &Discovery, payments: &[Row]) -> Vec<Operation> {
        let Some((records, (_, payment_roles))) = found.separate_records().zip(found.payments())
        else {
            return Vec::new();
        };
        let Some(pairs) = link_columns(records, payment_roles) else {
            return Vec::new();
        };
        let Some(finished) = records.1.condition(records.0, &["done", "failed"]) else {
            return Vec::new();
        };
        let mut conditions = vec![format!("({finished})")];
        let mut given = Vec::new();
        for (number, (on_record, on_payment)) in (1..).zip(&pairs) {
            conditions.push(format!("({})::text = ANY (${number})", on_record.sql));
            let values = payments
                .iter()
                .filter_map(|payment| row::column_text(payment, on_payment));
            given.push(Given::Texts(values.collect()));
        }
        let candidates = self
            .newest(records, &conditions.join(" AND "), &given)
            .await;
        let belong_together = |record: &Row, payment: &Row| {
            pairs.iter().all(|(on_record, on_payment)| {
                let value = row::column_text(payment, on_payment);
                value.is_some() && value == on_record.value(record)
            })
        };
        let pair = |payment: &Row| {
            let record = candidates
                .iter()
                .find(|record| belong_together(record, payment))?;
            Some(Operation {
                record: Some(record.clone()),
                payment: Some(payment.clone()),
            })
        };
        payments.iter().filter_map(pair).collect()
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

/// The condition for a record with this outcome, where no payment can tell it.
fn record_outcome((table, records): Mapped<'_>, outcome: Outcome) -> Option<String> {
    let finished = records.condition(table, &["done", "failed"])?;
    match (records.expression(table, "response_code"), outcome) {
        (Some(code), Outcome::Succeeded) => {
            Some(format!("({finished}) AND {code} BETWEEN 200 AND 201"))
        }
        // Other client errors, such as a validation error, do not show how a decline is answered.
        (Some(code), Outcome::Failed) => Some(format!("({finished}) AND {code} = 402")),
        (None, Outcome::Succeeded) => records.condition(table, &["done"]),
        (None, Outcome::Failed) => records.condition(table, &["failed"]),
    }
}

/// The record's side of one part of the link.
struct RecordValue {
    sql: String,
    /// The column, followed by the JSON keys that `sql` follows in it.
    path: Vec<String>,
}

impl RecordValue {
    fn value(&self, record: &Row) -> Option<String> {
        let (column, keys) = self.path.split_first()?;
        row::text(keys.iter().try_fold(record.get(column)?, Value::get)?)
    }
}

/// The values of a record that the link compares, each with the payment's column.
fn link_columns(records: Mapped<'_>, payments: &Relation) -> Option<Vec<(RecordValue, String)>> {
    let (table, roles) = records;
    let Source::Parts(parts) = &payments.get("record")?.source else {
        return None;
    };
    let mut pairs = Vec::new();
    for (role, on_payment) in parts {
        let mut on_record = Vec::new();
        if let Source::Sql(sql) = &roles.get(role)?.source {
            let mut path = vec![roles.column("response_body")?.to_owned()];
            path.extend(super::catalogue::literals(sql));
            let sql = sql.clone();
            on_record.push(RecordValue { sql, path });
        }
        for name in roles.words(role) {
            on_record.push(RecordValue {
                sql: table.column(name)?.written.clone(),
                path: vec![name.clone()],
            });
        }
        pairs.extend(on_record.into_iter().zip(on_payment.iter().cloned()));
    }
    Some(pairs)
}
