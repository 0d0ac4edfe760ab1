//! Reads a service's history for a rehearsal.

mod planned;

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::postgres::PgStore;
use super::reading::{Given, only};
use guard::record_facts::RecordFacts;
use mapping::statement::Checked;
use mapping::{Relation, Schema, Source};
use monitor::store_error::StoreError;
use payments::ids::{OrderId, PaymentId, ProviderRef, RecordId};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::time::Instant;
use rehearsal::crash::{Crash, Survival};
use rehearsal::history::{
    History, MappedTable, Operation, Outcome, Part, Row, TableColumn, UnfinishedRow,
};

/// The number of finished operations that are rehearsed.
const SAMPLE: usize = 48;

/// The number of unfinished rows of each table that show what finishing changes.
const UNFINISHED: usize = 40;

#[derive(Deserialize)]
struct Sampled {
    #[serde(flatten)]
    id: RecordId,
    payment: Option<PaymentId>,
    outcome: Outcome,
}

#[derive(Deserialize)]
struct Unfinished {
    part: Part,
    created_at: Instant,
    has_charge: bool,
    #[serde(flatten)]
    ids: Row,
}

#[derive(Deserialize)]
struct StoredRow {
    row: Option<Row>,
    utc_offset: Option<i64>,
}

fn relation_of(part: Part) -> Relation {
    match part {
        Part::Record => Relation::IdempotencyKeys,
        Part::Payment => Relation::Payments,
        Part::Order => Relation::Orders,
    }
}

impl PgStore {
    /// Samples finished and unfinished rows. Operations that `unstuck` finished say nothing about the service, and are left out.
    pub async fn history(&self) -> Result<History, StoreError> {
        let bound = self.bound().await?;
        let schema = &bound.schema;
        let sampled: Vec<Sampled> = self.sample(schema, "finished", SAMPLE).await?;
        let ids: Vec<RecordId> = sampled.iter().map(|one| one.id.clone()).collect();
        let facts = self.facts_of(&ids).await?;
        let operations = sampled.into_iter().zip(facts);
        let mut history = History {
            file: schema.mapping().file.clone(),
            operations: operations
                .filter_map(|(sampled, facts)| operation(&sampled, facts?))
                .collect(),
            ..History::default()
        };
        let unfinished: Vec<Unfinished> = match self.sample(schema, "unfinished", UNFINISHED).await
        {
            Ok(unfinished) => unfinished,
            Err(why) => {
                history.gaps.push(format!(
                    "the unfinished rows, which could not be read: {why}"
                ));
                Vec::new()
            }
        };
        for part in Part::ALL {
            let Some(mut table) = mapped_table(schema, relation_of(part)) else {
                continue;
            };
            if let Err(why) = self
                .read_table(
                    schema,
                    part,
                    &mut table,
                    &unfinished,
                    &mut history.operations,
                )
                .await
            {
                history.gaps.push(format!(
                    "the rows of {}, which could not be read: {why}",
                    table.name
                ));
            }
            history.tables.insert(part, table);
        }
        match self.record_problems().await {
            Ok(problems) => {
                history.broken_link = problems.broken_link.map(|link| (link.what, link.fix));
            }
            Err(why) => history.gaps.push(format!(
                "the link between payments and records, which could not be checked: {why}"
            )),
        }
        history.crash = crash(schema, &history, &unfinished);
        Ok(history)
    }

    /// Adds the payment to each operation whose record is not linked to it, through the charge that it stores.
    pub async fn add_payments_of_charges(
        &self,
        history: &mut History,
        charges: &[Option<ProviderRef>],
    ) -> Result<(), StoreError> {
        let bound = self.bound().await?;
        let Ok(query) = bound.schema.rehearsal_query("payments_of_charges") else {
            return Ok(());
        };
        let mut unpaired: Vec<(&mut Operation, &ProviderRef)> = history
            .operations
            .iter_mut()
            .zip(charges)
            .filter(|(operation, _)| operation.detail.record.payment.is_none())
            .filter_map(|(operation, charge)| Some((operation, charge.as_ref()?)))
            .collect();
        if unpaired.is_empty() {
            return Ok(());
        }
        let given = Given::Texts(
            unpaired
                .iter()
                .map(|(_, charge)| charge.to_string())
                .collect(),
        );
        let found: BTreeMap<ProviderRef, Row> = self.document(&query, &[given]).await?;
        for (operation, charge) in &mut unpaired {
            let text = |name: &str| found.get(*charge)?.get(name)?.as_str();
            let record = &mut operation.detail.record;
            record.payment = text("payment").map(PaymentId::new);
            record.order = text("order").map(OrderId::new).or(record.order.take());
        }
        let parts = [Part::Payment, Part::Order].into_iter();
        for part in parts.filter(|part| history.tables.contains_key(part)) {
            let paired = unpaired.iter_mut().map(|(operation, _)| &mut **operation);
            self.add_rows(&bound.schema, part, paired.collect()).await?;
        }
        Ok(())
    }

    async fn sample<T: DeserializeOwned>(
        &self,
        schema: &Schema,
        name: &str,
        most: usize,
    ) -> Result<Vec<T>, StoreError> {
        let query = schema.rehearsal_query(name);
        let query = query.map_err(|why| StoreError::CannotAnswer { why })?;
        parse(Value::Array(
            self.documents(&query, &[Given::int(most)]).await?,
        ))
    }

    async fn documents<T: crate::rows::Field>(
        &self,
        query: &Checked,
        given: &[Given],
    ) -> Result<Vec<T>, StoreError> {
        let time = self.options.audit_within;
        self.read_interactive(time, "reading finished payments", async |reading| {
            reading.ask(query, given).await
        })
        .await
    }

    pub(crate) async fn document<T: DeserializeOwned>(
        &self,
        query: &Checked,
        given: &[Given],
    ) -> Result<T, StoreError> {
        parse(only(self.documents(query, given).await?)?)
    }

    async fn read_table(
        &self,
        schema: &Schema,
        part: Part,
        table: &mut MappedTable,
        unfinished: &[Unfinished],
        operations: &mut [Operation],
    ) -> Result<(), StoreError> {
        let relation = relation_of(part);
        let Some(query) = schema.columns_query(relation) else {
            return Ok(());
        };
        table.columns = self.document(&query, &[]).await?;
        for column in &mut table.columns {
            column.role = role_of(schema, relation, column);
        }
        let own: Vec<&Unfinished> = unfinished.iter().filter(|one| one.part == part).collect();
        let targets = own.iter().map(|one| one.ids.clone());
        let rows = self.rows(schema, part, targets).await?;
        let with_time = |(one, stored): (&Unfinished, StoredRow)| {
            Some(UnfinishedRow {
                values: stored.row?,
                created_at: one.created_at,
            })
        };
        table.unfinished = own.into_iter().zip(rows).filter_map(with_time).collect();
        self.add_rows(schema, part, operations.iter_mut().collect())
            .await
    }

    async fn add_rows(
        &self,
        schema: &Schema,
        part: Part,
        operations: Vec<&mut Operation>,
    ) -> Result<(), StoreError> {
        let targets: Vec<Row> = operations
            .iter()
            .map(|operation| {
                let record = &operation.detail.record;
                Row::from_iter([
                    ("scope".to_owned(), json!(record.id.scope)),
                    ("key".to_owned(), json!(record.id.key)),
                    ("payment_id".to_owned(), json!(record.payment)),
                    ("order_id".to_owned(), json!(record.order)),
                    ("created_at".to_owned(), json!(record.created_at)),
                ])
            })
            .collect();
        let rows = self.rows(schema, part, targets.into_iter()).await?;
        for (operation, stored) in operations.into_iter().zip(rows) {
            operation.rows.extend(stored.row.map(|row| (part, row)));
            if part != Part::Order && operation.utc_offset == 0 {
                operation.utc_offset = stored.utc_offset.unwrap_or_default();
            }
        }
        Ok(())
    }

    async fn rows(
        &self,
        schema: &Schema,
        part: Part,
        targets: impl Iterator<Item = Row>,
    ) -> Result<Vec<StoredRow>, StoreError> {
        let numbered = targets.enumerate().map(|(n, mut target)| {
            target.insert("n".to_owned(), n.into());
            target
        });
        let targets: Vec<Row> = numbered.collect();
        match schema.rows_query(relation_of(part)) {
            Some(query) if !targets.is_empty() => {
                self.document(&query, &[Given::json(&targets)]).await
            }
            Some(_) | None => Ok(Vec::new()),
        }
    }
}

fn parse<T: DeserializeOwned>(document: Value) -> Result<T, StoreError> {
    // The parser's own message would quote the row.
    serde_json::from_value(document).map_err(|_| StoreError::CannotAnswer {
        why: "a sampled row has no id or no valid time. Check `id`, `key` and `created_at` in the mapping".to_owned(),
    })
}

fn operation(sampled: &Sampled, facts: RecordFacts) -> Option<Operation> {
    let record = &facts.detail.record;
    let is_sampled_payment = sampled.payment.is_none() || sampled.payment == record.payment;
    let outcome = match (&record.payment_status, sampled.outcome) {
        (Some(PaymentStatus::Failed), _) => Outcome::Declined,
        (Some(PaymentStatus::Succeeded), _) => Outcome::Paid,
        (Some(_), _) => Outcome::Refunded,
        (None, outcome) => outcome,
    };
    let is_services = facts.resumes.is_empty() && record.status == RecordStatus::Done;
    (is_sampled_payment && is_services).then(|| Operation {
        outcome,
        detail: facts.detail,
        rows: BTreeMap::new(),
        utc_offset: 0,
    })
}

fn mapped_table(schema: &Schema, relation: Relation) -> Option<MappedTable> {
    let table = schema.mapping().tables.get(&relation)?;
    let roles = table
        .roles
        .iter()
        .map(|(role, placed)| (role.clone(), placed.line));
    let is_select = schema.whole_name(relation).is_empty();
    // An order that is its own payment has no second row.
    if relation == Relation::Orders
        && schema.whole_name(relation) == schema.whole_name(Relation::Payments)
    {
        return None;
    }
    let statuses = ["paid", "succeeded"]
        .into_iter()
        .filter_map(|state| table.source(state));
    Some(MappedTable {
        name: if is_select {
            relation.as_str()
        } else {
            &table.from
        }
        .to_owned(),
        lines: roles.chain([("from".to_owned(), table.line)]).collect(),
        has_triggers: schema.has_triggers(relation),
        own_key: table
            .source("idempotency_key")
            .and_then(|key| key.words().first())
            .cloned(),
        paid_statuses: statuses.flat_map(Source::words).cloned().collect(),
        ..MappedTable::default()
    })
}

/// The role that is this column alone. Where a column has two, the later meaning counts, as with a lease that becomes an expiry.
fn role_of(schema: &Schema, relation: Relation, column: &TableColumn) -> Option<String> {
    let table = schema.mapping().tables.get(&relation)?;
    let mut roles = relation
        .roles()
        .iter()
        .rev()
        .filter(|(_, kind, _)| kind.names_column());
    let (role, ..) = roles.find(|(role, ..)| match table.source(role) {
        Some(Source::Parts(parts)) => parts.values().flatten().any(|name| *name == column.name),
        Some(source) => source.words().contains(&column.name),
        None => false,
    })?;
    // A link by the charge's id is written as late as that id.
    let is_charge = table
        .source("provider_ref")
        .is_some_and(|source| source.words().contains(&column.name));
    Some(if is_charge { "provider_ref" } else { role }.to_owned())
}

/// A crash loses the charge's id unless the service stores it first, as it does with a checkout session.
fn crash(schema: &Schema, history: &History, unfinished: &[Unfinished]) -> Crash {
    let is_payment_first =
        schema.is_mapped("payments.unfinished") || !schema.is_mapped("idempotency_keys");
    let stores_id_first = |part: Part| {
        let own = unfinished.iter().filter(|one| one.part == part);
        let columns = history
            .tables
            .get(&part)
            .into_iter()
            .flat_map(|table| &table.columns);
        let is_required = |column: &TableColumn| {
            column.role.as_deref() == Some("provider_ref") && !column.is_nullable
        };
        match own.clone().count() {
            0 => { columns }.any(is_required),
            all => own.filter(|one| one.has_charge).count() * 2 > all,
        }
    };
    let is_kept = |role: &str| {
        Survival::kept_if(is_payment_first || schema.is_mapped(&format!("idempotency_keys.{role}")))
    };
    Crash {
        provider_id: Survival::kept_if(
            stores_id_first(Part::Record) || (is_payment_first && stores_id_first(Part::Payment)),
        ),
        payment_row: Survival::kept_if(is_payment_first),
        order: is_kept("order_id"),
        amount: is_kept("amount"),
        has_lease: schema.has_lease(),
    }
}
