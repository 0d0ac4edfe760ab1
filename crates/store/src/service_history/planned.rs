//! Computes what a step of `[finish]` would write, in read-only queries.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::postgres::PgStore;
use crate::reading::Given;
use mapping::finish::{self, ColumnQuery, StatementQueries};
use mapping::{Relation, Schema};
use monitor::store_error::StoreError;
use rehearsal::history::{Part, Step};
use rehearsal::writes::{Nature, PlannedColumn, PlannedRow, PlannedStep, Target};

impl PgStore {
    /// Evaluates a step for these operations, as `Scene::inputs` describes them. Returns `None` if
    /// `[finish]` does not write the step.
    ///
    /// # Errors
    /// The database does not answer. A value that it cannot compute is part of the result.
    pub async fn planned_step(
        &self,
        step: Step,
        inputs: &[Value],
    ) -> Result<Option<PlannedStep>, StoreError> {
        let bound = self.bound().await?;
        let written = match step {
            Step::Adopt => finish::Step::Adopt,
            Step::Fail => finish::Step::Fail,
        };
        let Some((line, statements)) = bound.schema.step_queries(written) else {
            return Ok(None);
        };
        let given = [Given::json(&inputs)];
        let mut planned = PlannedStep {
            line,
            ..PlannedStep::default()
        };
        if step == Step::Adopt {
            planned.omitted = self.omitted_tables(&bound.schema, inputs).await;
        }
        for statement in statements {
            planned
                .rows
                .push(self.planned_row(statement, &given).await?);
        }
        Ok(Some(planned))
    }

    /// The first mistake in `[finish]`, with its line.
    pub async fn finish_mistake(&self) -> Result<Option<String>, StoreError> {
        Ok(self
            .bound()
            .await?
            .schema
            .finish_mistake()
            .map(str::to_owned))
    }

    async fn planned_row(
        &self,
        statement: StatementQueries,
        given: &[Given],
    ) -> Result<PlannedRow, StoreError> {
        let target = match statement.target {
            finish::Target::Update(Relation::IdempotencyKeys) => Target::Update(Part::Record),
            finish::Target::Update(Relation::Orders) => Target::Update(Part::Order),
            finish::Target::Update(_) => Target::Update(Part::Payment),
            finish::Target::InsertPayment => Target::InsertPayment,
            finish::Target::Insert(_) => Target::Insert(match &statement.service_rows {
                Some(query) => self
                    .document(query, given)
                    .await
                    .map_err(|why| why.to_string()),
                None => Err(
                    "none of its columns names the payment, so your service's row cannot be found"
                        .to_owned(),
                ),
            }),
        };
        let mut columns = Vec::new();
        for column in statement.columns {
            let values = match self.document(&column.values, given).await {
                Ok(values) => Ok(values),
                Err(why @ StoreError::Database { .. }) => Err(why.to_string()),
                Err(why) => return Err(why),
            };
            columns.push(PlannedColumn {
                nature: nature(&column),
                name: column.name,
                values,
            });
        }
        Ok(PlannedRow {
            target,
            table: statement.table,
            line: statement.line,
            columns,
        })
    }

    /// The mapped tables of events that `[finish.adopt]` adds no row to, each with whether the service added one for each payment.
    async fn omitted_tables(&self, schema: &Schema, inputs: &[Value]) -> Vec<(String, Vec<bool>)> {
        let payment = |input: &Value| Some(input.get("payment_id")?.as_str()?.to_owned());
        let given = [Given::Texts(inputs.iter().filter_map(payment).collect())];
        let statements = finish::statements(schema, finish::Step::Adopt);
        let mut omitted = Vec::new();
        for relation in [Relation::Outbox, Relation::Transitions] {
            let table = schema.mapping().tables.get(&relation);
            let table = table.filter(|table| statements.iter().all(|one| one.table != table.from));
            let Some((table, query)) = table.zip(schema.rehearsal_query(relation.as_str()).ok())
            else {
                continue;
            };
            let found: Vec<String> = self.documents(&query, &given).await.unwrap_or_default();
            let found: BTreeSet<String> = found.into_iter().collect();
            let has_row = |input| payment(input).is_some_and(|id| found.contains(&id));
            omitted.push((table.from.clone(), inputs.iter().map(has_row).collect()));
        }
        omitted
    }
}

fn nature(column: &ColumnQuery) -> Nature {
    if column.is_about_resume {
        Nature::AboutResume
    } else if column.needs_charge {
        Nature::NeedsCharge
    } else if column.has_generated_id {
        Nature::HasGeneratedId
    } else {
        Nature::Exact
    }
}
