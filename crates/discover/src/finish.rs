//! Proposes `[finish]` from rows that the service has finished itself.
//!
//! Pure. No value of a row is copied unless it is a status word, a response code, or fixed wording (see `template`).

mod events;
mod order;
mod sql;
mod template;

use std::collections::BTreeMap;

use payments::evidence::ObservedCharge;
use payments::time::Instant;
use rehearsal::changes::{
    ColumnChangeOnCompletion, InferredColumnChanges, is_version_counter_name,
};
use rehearsal::footprint::Footprint;
use rehearsal::history::{self, PaymentOperationRowKind};
use rehearsal::paid_orders::{OrderSincePayment, names_fulfilment};
use rehearsal::paid_statuses::{PaidStatuses, status_text};
use rehearsal::value::decode_if_json_document;
use serde_json::{Value, json};

use super::DiscoveredDatabase;
use super::basis::{Basis, Candidate};
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use super::lexicon::WordMeaning as S;
use super::names::name_meanings;
use super::proposal::ProposedTableMapping;
use super::row::{self, Row};
use super::states::{MappedPaymentState, state_implied_by_name};
use mapping::ColumnRoleSource;
pub use template::FILL_IN_MARKER;
use template::{ColumnValueTemplateBuilder, ExampleValue};

/// The proposed writes of the resume steps that mark a payment as paid (`[finish.adopt]`) or as failed
/// (`[finish.fail]`).
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ProposedResumeWrites {
    pub adopt: ResumeStepWrites,
    pub fail: ResumeStepWrites,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct ResumeStepWrites {
    /// Whether at least one example row was found that the payment service itself completed with this step's outcome.
    pub has_example: bool,
    pub record: ColumnAssignments,
    pub payment: ColumnAssignments,
    pub order: ColumnAssignments,
    /// The events that this step inserts, each with the name that `insert` has for its table.
    pub events: Vec<(String, ColumnAssignments)>,
    /// The candidates for each status column of the order whose value is not proven.
    pub order_statuses: BTreeMap<String, Vec<Candidate>>,
    /// The guessed roles of the mapping, such as `payments.order_id`, that decide where or what this step writes, and that
    /// no rehearsal can test.
    pub guessed_roles: Vec<String>,
    has_answer: bool,
}

impl ProposedResumeWrites {
    pub fn writes_for_step(&self, step: history::RehearsedRecoveryStep) -> &ResumeStepWrites {
        match step {
            history::RehearsedRecoveryStep::Adopt => &self.adopt,
            history::RehearsedRecoveryStep::Fail => &self.fail,
        }
    }

    pub fn writes_for_step_mut(
        &mut self,
        step: history::RehearsedRecoveryStep,
    ) -> &mut ResumeStepWrites {
        match step {
            history::RehearsedRecoveryStep::Adopt => &mut self.adopt,
            history::RehearsedRecoveryStep::Fail => &mut self.fail,
        }
    }
}

impl ResumeStepWrites {
    fn assignments(&self) -> impl Iterator<Item = &(String, Value)> {
        [&self.record, &self.payment, &self.order]
            .into_iter()
            .chain(self.events.iter().map(|(_, event)| event))
            .flatten()
    }

    /// Returns the order's columns that get a known constant, each with that constant.
    pub fn order_constants(&self) -> impl Iterator<Item = (&str, String)> {
        let texts = self
            .order
            .iter()
            .filter_map(|(column, value)| Some((column.as_str(), row::scalar_text(value)?)));
        texts.filter(|(_, text)| !text.contains('{'))
    }

    /// Returns the columns whose value could not be inferred, so that the user has to fill it in.
    pub fn unknown_columns(&self) -> Vec<&str> {
        let unknown = self
            .assignments()
            .filter(|(_, value)| value.to_string().contains(FILL_IN_MARKER));
        unknown.map(|(column, _)| column.as_str()).collect()
    }

    /// Sets the value of a column that [`Self::unknown_columns`] lists. With `None` the resume step does not write the
    /// column.
    pub fn set_undetermined_column_value(&mut self, column: &str, value: Option<&Value>) {
        self.has_answer = true;
        let mut rows = vec![&mut self.order];
        // The order's status is no answer about a column of the same name in another table.
        if self.order_statuses.remove(column).is_none() {
            rows.extend([&mut self.record, &mut self.payment]);
            rows.extend(self.events.iter_mut().map(|(_, event)| event));
        }
        for row in rows {
            row.retain_mut(|(name, own)| {
                if name != column || !own.to_string().contains(FILL_IN_MARKER) {
                    return true;
                }
                value.inspect(|value| own.clone_from(value)).is_some()
            });
        }
    }

    /// A step is a guess if any part of it is. Such a step is written only as a comment.
    pub fn basis(&self) -> Basis {
        let is_complete = self.has_example
            && self.assignments().next().is_some()
            && self.unknown_columns().is_empty();
        if !is_complete || !self.guessed_roles.is_empty() {
            return Basis::Guess;
        }
        if self.has_answer {
            Basis::Answered
        } else {
            Basis::Proven
        }
    }
}

/// The values that a resume would write to one row, each with its column's name, in the order of the table's columns.
pub type ColumnAssignments = Vec<(String, Value)>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ExamplePaymentOutcome {
    Succeeded,
    Failed,
}

impl ExamplePaymentOutcome {
    /// Returns the payment state for this outcome, as the table mapping names it.
    pub(super) fn payment_state_name(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
        }
    }

    pub(super) fn to_rehearsal_outcome(self) -> history::SampledOperationOutcome {
        match self {
            Self::Succeeded => history::SampledOperationOutcome::Paid,
            Self::Failed => history::SampledOperationOutcome::Declined,
        }
    }

    /// Whether a name such as `paid_at` or `payment.failed` announces this outcome.
    fn is_implied_by_column_or_event_name(self, name: &str) -> bool {
        let state = match self {
            Self::Succeeded => MappedPaymentState::Succeeded,
            Self::Failed => MappedPaymentState::Failed,
        };
        state_implied_by_name(name) == Some(state)
    }
}

/// A request that the service completed: its idempotency record, its payment row, or both.
#[derive(Default)]
pub(super) struct CompletedPaymentExample {
    /// The position of the operation in the rehearsal's sample.
    nth: Option<usize>,
    amount_minor: Option<i64>,
    pub(super) record: Option<Row>,
    pub(super) payment: Option<Row>,
    order: Option<Row>,
    order_since: OrderSincePayment,
    /// The values of the example's provider charge that a resume could use, keyed by placeholder name.
    charge: Option<Row>,
    /// The time at which the service finished this payment, and the UTC offset of its local timestamps in seconds.
    finished_at: Option<(Instant, i64)>,
}

impl CompletedPaymentExample {
    pub(super) fn new(
        nth: usize,
        operation: &history::SampledPaymentOperation,
        charge: Option<&ObservedCharge>,
        stored_before: Option<Value>,
        finished_at: Instant,
    ) -> Self {
        let stored = operation.detail.record.provider_ref.as_ref();
        let facts = match charge {
            Some(charge) => json!({
                "ref": stored_before.unwrap_or_else(|| json!(charge.provider_ref)),
                "found_ref": charge.provider_ref,
                "reason": charge.raw,
                "charge_id": charge.details.extras.charge_id,
                "card_brand": charge.details.extras.card_brand,
                "card_last4": charge.details.extras.card_last4,
                "amount_minor": charge.money.amount,
                "currency": charge.money().currency.code(),
                "currency_lower": charge.money.currency.to_lowercase(),
                "order": charge.order.as_ref().or(operation.detail.record.order.as_ref()),
            }),
            None => json!(stored.map(|stored| ids_without_charge(&json!(stored), stored_before))),
        };
        let money = operation.detail.record.money.as_ref();
        Self {
            nth: Some(nth),
            order_since: operation.order_since,
            amount_minor: money
                .map(|money| money.minor)
                .or(charge.map(|charge| charge.money.amount)),
            record: operation
                .row_as_written_for_outcome(PaymentOperationRowKind::Record)
                .cloned(),
            payment: operation
                .row_as_written_for_outcome(PaymentOperationRowKind::Payment)
                .cloned(),
            order: operation
                .row_as_written_for_outcome(PaymentOperationRowKind::Order)
                .cloned(),
            charge: facts.as_object().cloned(),
            finished_at: Some((finished_at, operation.utc_offset)),
        }
    }

    pub(super) fn from_payment_row(payment: Row) -> Self {
        Self {
            payment: Some(payment),
            ..Self::default()
        }
    }

    /// Whether a number is the payment's amount, in minor or major units.
    fn has_amount(&self, number: f64) -> bool {
        let minor = self
            .amount_minor
            .and_then(|minor| Value::from(minor).as_f64());
        minor.is_some_and(|minor| {
            [1.0, 100.0, 1000.0]
                .iter()
                .any(|factor| (number * factor - minor).abs() < 0.001)
        })
    }

    pub(super) fn has_charge(&self) -> bool {
        self.charge.is_some()
    }
}

/// Returns the placeholders that the rows alone show. An id that replaced an earlier one is that of the charge.
fn ids_without_charge(stored: &Value, before: Option<Value>) -> Value {
    match before {
        Some(before) if before != *stored => json!({ "ref": before, "found_ref": stored }),
        Some(_) | None => json!({ "ref": stored }),
    }
}

/// Recently completed payment operations that have the same outcome, newest first.
#[derive(Default)]
pub(super) struct PastPaymentsWithSameOutcome {
    pub(super) operations: Vec<CompletedPaymentExample>,
    pub(super) changes: InferredColumnChanges,
}

#[derive(Default)]
pub(super) struct PaidAndFailedPaymentExamples {
    pub(super) succeeded: PastPaymentsWithSameOutcome,
    pub(super) paid_statuses: PaidStatuses,
    pub(super) failed: PastPaymentsWithSameOutcome,
}

pub(super) fn propose_resume_writes(
    found: &DiscoveredDatabase,
    samples: &PaidAndFailedPaymentExamples,
    footprint: &Footprint,
) -> ProposedResumeWrites {
    ProposedResumeWrites {
        adopt: propose_resume_step_writes(
            found,
            samples,
            footprint,
            ExamplePaymentOutcome::Succeeded,
        ),
        fail: propose_resume_step_writes(found, samples, footprint, ExamplePaymentOutcome::Failed),
    }
}

fn propose_resume_step_writes(
    found: &DiscoveredDatabase,
    samples: &PaidAndFailedPaymentExamples,
    footprint: &Footprint,
    outcome: ExamplePaymentOutcome,
) -> ResumeStepWrites {
    let examples = match outcome {
        ExamplePaymentOutcome::Succeeded => &samples.succeeded,
        ExamplePaymentOutcome::Failed => &samples.failed,
    };
    let templater = ColumnValueTemplateBuilder::new(found, outcome, &examples.changes);
    let mut step = ResumeStepWrites {
        has_example: !examples.operations.is_empty(),
        ..ResumeStepWrites::default()
    };
    let operations = || examples.operations.iter();
    if let Some(mapped) = found.separate_idempotency_table() {
        let rows = operations().filter_map(|one| Some((one, one.record.as_ref()?)));
        let finished = CompletedExampleRows::new(&templater, mapped, rows);
        step.record = finished.infer_idempotency_record_writes();
    }
    if let Some(mapped) = found.mapped_payments_table() {
        step.payment =
            propose_payment_writes(found, &templater, mapped, examples, &samples.paid_statuses);
    }
    let proposal = &found.proposal;
    let own = proposal
        .payments
        .iter()
        .chain(&proposal.records)
        .map(|one| one.from.as_str());
    let written: Vec<&str> = own
        .chain(
            found
                .related
                .order
                .iter()
                .map(|one| one.table.written.as_str()),
        )
        .collect();
    let parts = footprint.parts_of(outcome.to_rehearsal_outcome().expected_recovery_step());
    for part in parts.filter(|part| !footprint.is_left_to_triggers(part, &written)) {
        let is_mapped = proposal
            .outbox
            .as_ref()
            .is_some_and(|outbox| outbox.from == part.table.name);
        let name = if is_mapped {
            "outbox"
        } else {
            &part.table.name
        };
        let events = events::propose_events(&templater, part, &examples.operations);
        step.events
            .extend(events.into_iter().map(|event| (name.to_owned(), event)));
    }
    // The order of a declined payment is left alone, because the customer may pay it in another way.
    if let Some(order) = found
        .related
        .order
        .as_ref()
        .filter(|_| outcome == ExamplePaymentOutcome::Succeeded)
        && let Some(roles) = order.orders_table_mapping()
    {
        let rows: Vec<_> = operations()
            .filter_map(|one| Some((one, one.order.as_ref()?)))
            .collect();
        let finished = CompletedExampleRows {
            templater: &templater,
            table: &order.table,
            roles: &roles,
            rows,
        };
        finished.propose_order_writes(&mut step);
    }
    step.guessed_roles = guessed_roles(found, &step);
    step
}

/// Proposes the values of the payment's row. Only paid rows with the status that paying writes are examples.
fn propose_payment_writes(
    found: &DiscoveredDatabase,
    templater: &ColumnValueTemplateBuilder<'_>,
    (table, roles): (&Table, &ProposedTableMapping),
    examples: &PastPaymentsWithSameOutcome,
    statuses: &PaidStatuses,
) -> ColumnAssignments {
    let mut rows: Vec<_> = (examples.operations.iter())
        .filter_map(|example| Some((example, example.payment.as_ref()?)))
        .collect();
    let mut unproven = None;
    if templater.outcome == ExamplePaymentOutcome::Succeeded
        && !statuses.is_empty()
        && let Some(column) = roles.column("status")
    {
        match statuses.proven(roles.mapped_values("succeeded")) {
            Some(status) => rows.retain(|(_, row)| {
                row.get(column)
                    .is_some_and(|own| status_text(own) == status)
            }),
            None => unproven = Some(column),
        }
    }
    let finished = CompletedExampleRows::new(templater, (table, roles), rows.into_iter());
    let mut writes = if found.proposal.inserts_payment_on_completion() {
        finished.values_for_new_payment_row()
    } else {
        finished.infer_payment_row_writes()
    };
    for (column, value) in &mut writes {
        if unproven.is_some_and(|status| column == status || names_fulfilment(column)) {
            *value = FILL_IN_MARKER.into();
        }
    }
    writes
}

fn guessed_roles(found: &DiscoveredDatabase, step: &ResumeStepWrites) -> Vec<String> {
    let payments = found.proposal.payments.as_ref();
    let roles = [
        ("payments", payments, "order_id", &step.order),
        ("payments", payments, "time_zone", &step.payment),
        (
            "idempotency_keys",
            found.proposal.idempotency_table_if_separate(),
            "time_zone",
            &step.record,
        ),
    ];
    let mut guessed = Vec::new();
    for (name, relation, role, written) in roles {
        if !written.is_empty() && relation.is_some_and(|relation| relation.is_guess(role)) {
            guessed.push(format!("{name}.{role}"));
        }
    }
    if found.lacks_paid_mark() && !found.proposal.inserts_payment_on_completion() {
        guessed.push("payments.succeeded".to_owned());
    }
    guessed
}

/// One table's rows of completed payments, limited to those with the most common status, response code and JSON keys.
struct CompletedExampleRows<'a> {
    templater: &'a ColumnValueTemplateBuilder<'a>,
    table: &'a Table,
    roles: &'a ProposedTableMapping,
    rows: Vec<(&'a CompletedPaymentExample, &'a Row)>,
}

impl<'a> CompletedExampleRows<'a> {
    fn new(
        templater: &'a ColumnValueTemplateBuilder<'a>,
        (table, roles): (&'a Table, &'a ProposedTableMapping),
        rows: impl Iterator<Item = (&'a CompletedPaymentExample, &'a Row)>,
    ) -> Self {
        let mut by_shape: BTreeMap<String, Vec<(&CompletedPaymentExample, &Row)>> = BTreeMap::new();
        for (operation, row) in rows {
            by_shape
                .entry(status_and_json_shape_key(roles, row))
                .or_default()
                .push((operation, row));
        }
        let rows = by_shape.into_values().max_by_key(Vec::len);
        Self {
            templater,
            table,
            roles,
            rows: rows.unwrap_or_default(),
        }
    }

    fn build_column_assignments(
        &self,
        value: impl Fn(&CatalogueColumn, Option<&str>) -> Option<Value>,
    ) -> ColumnAssignments {
        self.table
            .columns
            .iter()
            .filter(|column| !column.generated)
            .filter_map(|column| {
                let value = value(column, self.roles.field_mapped_to_column(&column.name))?;
                Some((column.name.clone(), value))
            })
            .collect()
    }

    fn infer_idempotency_record_writes(&self) -> ColumnAssignments {
        self.build_column_assignments(|column, role| match role {
            Some("status") => Some(self.final_status_value(column, self.final_idempotency_state())),
            Some("recovery_point" | "response_code") => Some(
                self.first_row_value(column)
                    .cloned()
                    .unwrap_or(FILL_IN_MARKER.into()),
            ),
            Some("response_body") => Some(self.infer_template_for_column(column)),
            Some("provider_ref") => self.placeholder_unless_always_null(column, "{ref}"),
            Some("payment_id") if self.templater.has_payments_table() => {
                self.placeholder_unless_always_null(column, "{payment}")
            }
            Some("payment_id") => self.placeholder_unless_always_null(column, FILL_IN_MARKER),
            Some("updated_at") => (!self.repeats_creation_time(column)).then(|| "{now}".into()),
            _ if self.roles.column("expires_at") == Some(&column.name)
                && self.has_value_in_every_row(column) =>
            {
                Some(self.infer_template_for_column(column))
            }
            Some("lease_until" | "locked_at" | "lease_holder") if self.is_always_null(column) => {
                Some("{null}".into())
            }
            Some("attempt") => None,
            Some(_) | None => {
                self.value_written_on_completion(PaymentOperationRowKind::Record, column)
            }
        })
    }

    /// Returns the state to give an idempotency record when it is completed. The record of a declined payment gets
    /// `done`, unless the service has a failed status for such records.
    fn final_idempotency_state(&self) -> &'static str {
        match self.templater.outcome {
            ExamplePaymentOutcome::Failed
                if self.roles.field_mapping_for_role("failed").is_some() =>
            {
                "failed"
            }
            ExamplePaymentOutcome::Failed | ExamplePaymentOutcome::Succeeded => "done",
        }
    }

    fn infer_payment_row_writes(&self) -> ColumnAssignments {
        self.build_column_assignments(|column, role| match role {
            Some("status") => {
                Some(self.final_status_value(column, self.templater.outcome.payment_state_name()))
            }
            // `{ref}` is the id of the charge, and must not replace that of its Checkout Session.
            _ if self.holds_checkout_session_ids(column) => None,
            // A provider's id that is the row's key was there from the start.
            Some("id") => None,
            _ if self.table.primary_key_column() == Some(column) => None,
            _ if self.holds_value_of_charge(column, "charge_id") => Some("{charge_id}".into()),
            _ if self.holds_value_of_charge(column, "found_ref")
                && !self.holds_value_of_charge(column, "ref") =>
            {
                Some("{found_ref}".into())
            }
            Some("provider_ref") => self.placeholder_unless_always_null(column, "{ref}"),
            None if self
                .table
                .ids
                .first()
                .is_some_and(|best| best.is_whole_column() && best.column == column.name) =>
            {
                self.placeholder_unless_always_null(column, "{ref}")
            }
            Some("updated_at") => (!self.repeats_creation_time(column)).then(|| "{now}".into()),
            Some(_) | None => {
                self.value_written_on_completion(PaymentOperationRowKind::Payment, column)
            }
        })
    }

    /// Returns the values of a new payment row, except for the order, amount, currency, link and creation time, which
    /// the console fills in itself.
    fn values_for_new_payment_row(&self) -> ColumnAssignments {
        let is_link = |column: &CatalogueColumn| match self
            .roles
            .field_mapping_for_role("record")
            .map(|link| &link.source)
        {
            Some(ColumnRoleSource::Parts(parts)) => parts
                .iter()
                .any(|(role, columns)| role != "payment_id" && columns.contains(&column.name)),
            _ => false,
        };
        self.build_column_assignments(|column, role| match role {
            Some("status") => {
                Some(self.final_status_value(column, self.templater.outcome.payment_state_name()))
            }
            Some("provider_ref") => self.placeholder_unless_always_null(column, "{ref}"),
            Some("order_id" | "amount" | "currency" | "created_at") => None,
            _ if is_link(column) || column.default.is_some() => None,
            Some("id") => Some(new_id_placeholder(column)),
            _ => (column.required || self.has_value_in_every_row(column))
                .then(|| self.infer_template_for_column(column)),
        })
    }

    /// Returns the value to write to a column, if the service sets that column when it completes a payment.
    fn value_written_on_completion(
        &self,
        part: PaymentOperationRowKind,
        column: &CatalogueColumn,
    ) -> Option<Value> {
        let outcome = self.templater.outcome;
        let name = name_meanings(&column.name);
        let is_time = matches!(
            column.kind(),
            ColumnTypeKind::Instant | ColumnTypeKind::LocalTime
        );
        let name_says_so = outcome.is_implied_by_column_or_event_name(&column.name)
            || is_time && name.contains(&Some(S::Processed))
            || name.contains(&Some(S::Response))
            || outcome == ExamplePaymentOutcome::Failed && name.contains(&Some(S::Reason));
        match self.templater.changes.for_column(part, &column.name) {
            ColumnChangeOnCompletion::Set { before }
                if before.is_i64() && is_version_counter_name(&column.name) =>
            {
                Some(sql::sql_expression_value(&format!(
                    "{} + 1",
                    column.written
                )))
            }
            ColumnChangeOnCompletion::Set { .. } | ColumnChangeOnCompletion::Moved { .. } => {
                Some(self.infer_template_for_column(column))
            }
            ColumnChangeOnCompletion::Keys(keys) => {
                let changed = self.templater.template_for_changed_json_keys(
                    &[&column.name],
                    keys,
                    &self.column_samples(column),
                );
                Some(if self.is_json_column_updated_in_part(part, column) {
                    changed
                } else {
                    sql::sql_expression_value(&format!(
                        "{}::jsonb || {}",
                        column.written,
                        sql::jsonb_argument_sql(&changed)
                    ))
                })
            }
            ColumnChangeOnCompletion::Unclear => (name_says_so
                && self.has_value_in_every_row(column))
            .then(|| self.infer_template_for_column(column)),
            ColumnChangeOnCompletion::Kept => None,
        }
    }

    /// Whether resuming a payment merges some keys into the JSON document in this column, instead of replacing the
    /// whole document.
    fn is_json_column_updated_in_part(
        &self,
        part: PaymentOperationRowKind,
        column: &CatalogueColumn,
    ) -> bool {
        let is_read_in_part = self.roles.entries.iter().any(
            |entry| matches!(&entry.source, ColumnRoleSource::Sql(sql) if sql.contains(&column.written)),
        );
        is_read_in_part
            || (part != PaymentOperationRowKind::Record && column.kind() == ColumnTypeKind::Json)
    }

    /// Returns the value that the completed example rows have in the status column. Without examples, it returns the
    /// status value that is mapped to `state`, if there is exactly one.
    fn final_status_value(&self, column: &CatalogueColumn, state: &str) -> Value {
        match (
            self.first_row_value(column),
            self.roles.mapped_values(state),
        ) {
            (Some(value), _) => value.clone(),
            (None, [word]) => word.as_str().into(),
            (None, _) => FILL_IN_MARKER.into(),
        }
    }

    /// Whether a column holds the value that the charge gives to a placeholder, such as `charge_id`.
    fn holds_value_of_charge(&self, column: &CatalogueColumn, placeholder: &str) -> bool {
        let is_own = |(operation, row): &(&CompletedPaymentExample, &Row)| {
            let own = operation
                .charge
                .as_ref()
                .and_then(|charge| charge.get(placeholder));
            own.is_some_and(|own| !own.is_null() && row.get(&column.name) == Some(own))
        };
        let mut with_charge = self
            .rows
            .iter()
            .filter(|(operation, _)| {
                operation
                    .charge
                    .as_ref()
                    .is_some_and(|charge| charge.contains_key(placeholder))
            })
            .peekable();
        with_charge.peek().is_some() && with_charge.all(is_own)
    }

    /// Whether several finished rows show that the service does not touch a time after its INSERT.
    fn repeats_creation_time(&self, column: &CatalogueColumn) -> bool {
        let Some(created) = self
            .roles
            .column("created_at")
            .filter(|name| *name != column.name)
        else {
            return false;
        };
        self.rows.len() >= 3
            && self
                .rows
                .iter()
                .all(|(_, row)| row.get(&column.name) == row.get(created))
    }

    fn holds_checkout_session_ids(&self, column: &CatalogueColumn) -> bool {
        let mut places = self.table.ids.iter();
        places.any(|place| {
            place.is_whole_column()
                && place.column == column.name
                && place.holds_only_checkout_sessions()
        })
    }

    fn first_row_value(&self, column: &CatalogueColumn) -> Option<&Value> {
        let (_, row) = self.rows.first()?;
        row.get(&column.name).filter(|value| !value.is_null())
    }

    fn is_always_null(&self, column: &CatalogueColumn) -> bool {
        let mut rows = self.rows.iter();
        !self.rows.is_empty() && rows.all(|(_, row)| row::is_column_null(row, &column.name))
    }

    fn has_value_in_every_row(&self, column: &CatalogueColumn) -> bool {
        let mut rows = self.rows.iter();
        !self.rows.is_empty() && rows.all(|(_, row)| !row::is_column_null(row, &column.name))
    }

    fn placeholder_unless_always_null(
        &self,
        column: &CatalogueColumn,
        placeholder: &str,
    ) -> Option<Value> {
        (!self.is_always_null(column)).then(|| placeholder.into())
    }

    fn column_samples(&self, column: &CatalogueColumn) -> Vec<ExampleValue<'a>> {
        let sample = |(operation, row): &(&'a CompletedPaymentExample, &'a Row)| ExampleValue {
            operation,
            value: row.get(&column.name).cloned().unwrap_or_default(),
        };
        self.rows.iter().map(sample).collect()
    }

    fn infer_template_for_column(&self, column: &CatalogueColumn) -> Value {
        self.templater
            .template_for_column(column, &self.column_samples(column))
    }
}

/// Returns a key that groups rows with the same status, response code and JSON keys.
fn status_and_json_shape_key(roles: &ProposedTableMapping, row: &Row) -> String {
    let words = ["status", "recovery_point", "response_code"]
        .map(|role| roles.column(role).and_then(|column| row.get(column)));
    let keys: Vec<_> = row
        .values()
        .flat_map(|value| row::json_leaf_paths(&decode_if_json_document(value)))
        .collect();
    format!("{words:?} {keys:?}")
}

fn new_id_placeholder(column: &CatalogueColumn) -> Value {
    if matches!(column.kind(), ColumnTypeKind::Uuid | ColumnTypeKind::Text) {
        "{uuid}".into()
    } else {
        FILL_IN_MARKER.into()
    }
}
