//! Proposes `[finish]` from rows that the service has finished itself.
//!
//! Pure. No value of a row is copied unless it is a status word, a response code, or fixed wording (see `template`).

mod decline;
mod events;
mod order;
pub(crate) mod proposal;
pub(crate) mod sql;
mod template;

use std::collections::BTreeMap;

use payments::evidence::ObservedCharge;
use payments::time::Instant;
use rehearsal::changes::{
    ColumnChangeOnCompletion, InferredColumnChanges, is_version_counter_name,
};
use rehearsal::footprint::Footprint;
use rehearsal::history::PaymentOperationRowKind::{self, Order, Payment, Record};
use rehearsal::history::RehearsedRecoveryStep::{self, Adopt, Fail};
use rehearsal::history::{PaymentHistorySample, SampledPaymentOperation};
use rehearsal::paid_statuses::{PaidStatuses, status_text};
use rehearsal::value::decode_if_json_document;
use serde_json::{Value, json};
use vocabulary::{MappedPaymentState, Topic, mentions, names_fulfilment, state_implied_by_name};

use crate::DiscoveredDatabase;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use crate::sample::row::{self, Row};
use mapping::ColumnRoleSource;
use proposal::{ColumnAssignments, ProposedResumeWrites, StepWrites, Target, UNLEARNED};
use template::{ColumnValueTemplateBuilder, ExampleValue};

/// A payment that the service has finished, as an example of what it writes.
struct Example<'h> {
    /// The position of the operation in the rehearsal's sample.
    nth: usize,
    operation: &'h SampledPaymentOperation,
    amount_minor: Option<i64>,
    /// What its charge gives to each placeholder, by the placeholder's name. It is empty if no charge is known.
    charge: Row,
    finished_at: Instant,
}

impl<'h> Example<'h> {
    /// Returns the payments that ended as `step` ends them, newest first.
    fn all(
        history: &'h PaymentHistorySample,
        charges: &[Option<&ObservedCharge>],
        changes: &InferredColumnChanges,
        step: RehearsedRecoveryStep,
    ) -> Vec<Self> {
        let mut examples = Vec::new();
        for (nth, operation) in history.operations.iter().enumerate() {
            if operation.outcome != step.resulting_payment_outcome() {
                continue;
            }
            let charge = charges.get(nth).copied().flatten();
            let money = operation.detail.record.money.clone();
            let before = changes.id_stored_before_completion(history, operation);
            examples.push(Self {
                nth,
                operation,
                amount_minor: money
                    .or(charge.map(ObservedCharge::money))
                    .map(|money| money.minor),
                charge: charge_placeholders(operation, charge, before),
                finished_at: changes.estimate_payment_completion_time(history, operation),
            });
        }
        // A payment that failed before it reached the provider is no example of a decline.
        if examples.iter().any(|example| !example.charge.is_empty()) {
            examples.retain(|example| !example.charge.is_empty());
        }
        examples
    }

    fn row(&self, kind: PaymentOperationRowKind) -> Option<&'h Row> {
        self.operation.row_as_written_for_outcome(kind)
    }

    /// Whether a number is the payment's amount, in minor or major units.
    fn has_amount(&self, number: f64) -> bool {
        let minor = Value::from(self.amount_minor).as_f64();
        let is_amount =
            |factor: f64| minor.is_some_and(|minor| (number * factor - minor).abs() < 0.001);
        [1.0, 100.0, 1000.0].into_iter().any(is_amount)
    }
}

/// `before` is the provider's id that the rows held while they were open.
fn charge_placeholders(
    operation: &SampledPaymentOperation,
    charge: Option<&ObservedCharge>,
    before: Option<Value>,
) -> Row {
    let record = &operation.detail.record;
    let values = match (charge, &record.provider_ref, before) {
        (Some(charge), _, before) => json!({
            "ref": before.unwrap_or_else(|| json!(charge.provider_ref)),
            "found_ref": charge.provider_ref,
            "reason": charge.raw,
            "charge_id": charge.details.extras.charge_id,
            "card_brand": charge.details.extras.card_brand,
            "card_last4": charge.details.extras.card_last4,
            "amount_minor": charge.money.amount,
            "currency": charge.money().currency.code(),
            "currency_lower": charge.money.currency.to_lowercase(),
            "order": charge.order.as_ref().or(record.order.as_ref()),
        }),
        // An id that replaced an earlier one is that of the charge.
        (None, Some(stored), Some(before)) if before != json!(stored) => {
            json!({ "ref": before, "found_ref": stored })
        }
        (None, Some(stored), _) => json!({ "ref": stored }),
        (None, None, _) => Value::Null,
    };
    values.as_object().cloned().unwrap_or_default()
}

type ExampleRow<'a> = (&'a Example<'a>, &'a Row);

fn rows_of<'a>(examples: &'a [Example<'a>], kind: PaymentOperationRowKind) -> Vec<ExampleRow<'a>> {
    let rows = examples
        .iter()
        .map(|example| Some((example, example.row(kind)?)));
    rows.flatten().collect()
}

impl ProposedResumeWrites {
    /// `charges` has the provider's charge, if it was found, for each payment of `history`.
    pub fn infer(
        found: &DiscoveredDatabase,
        history: &PaymentHistorySample,
        charges: &[Option<&ObservedCharge>],
        footprint: &Footprint,
    ) -> Self {
        let steps = RehearsedRecoveryStep::ALL
            .map(|step| (step, propose_step(found, history, charges, footprint, step)));
        Self {
            steps: steps.into(),
        }
    }
}

fn propose_step(
    found: &DiscoveredDatabase,
    history: &PaymentHistorySample,
    charges: &[Option<&ObservedCharge>],
    footprint: &Footprint,
    step: RehearsedRecoveryStep,
) -> StepWrites {
    let outcome = step.resulting_payment_outcome();
    let changes = InferredColumnChanges::infer_from_past_payments(history, outcome);
    let examples = Example::all(history, charges, &changes, step);
    let templater = ColumnValueTemplateBuilder::new(found, step, &changes);
    let mut writes = StepWrites {
        has_example: !examples.is_empty(),
        ..StepWrites::default()
    };
    if let Some(mapped) = found.separate_idempotency_table() {
        let finished = CompletedExampleRows::new(&templater, mapped, rows_of(&examples, Record));
        let values = finished.infer_idempotency_record_writes();
        writes.add(Target::Own(Record), &mapped.0.written, values);
    }
    if let Some(mapped) = found.mapped_payments_table() {
        let statuses = PaidStatuses::new(history, charges);
        let values = propose_payment_writes(found, &templater, mapped, &examples, &statuses);
        writes.add(Target::Own(Payment), &mapped.0.written, values);
    }
    // The order of a declined payment is left alone, because the customer may pay it in another way.
    if step == Adopt
        && let Some(order) = &found.related.order
        && let Some(roles) = order.orders_table_mapping()
    {
        let finished = CompletedExampleRows {
            templater: &templater,
            table: &order.table,
            roles: &roles,
            rows: rows_of(&examples, Order),
        };
        finished.propose_order_writes(&mut writes);
    }
    let proposal = &found.proposal;
    let own = proposal.payments.iter().chain(&proposal.records);
    let mut written: Vec<&str> = own.map(|relation| relation.from.as_str()).collect();
    let order = found.related.order.iter();
    written.extend(order.map(|order| order.table.written.as_str()));
    for part in footprint.parts_of(step) {
        if footprint.is_left_to_triggers(part, &written) {
            continue;
        }
        let table = &part.table.name;
        let name = match &proposal.outbox {
            Some(outbox) if outbox.from == *table => "outbox",
            Some(_) | None => table,
        };
        for event in events::propose_events(&templater, part, &examples) {
            writes.add(Target::Insert(name.to_owned()), table, event);
        }
    }
    writes.guessed_roles = guessed_roles(found, &writes, charges);
    writes
}

/// Proposes the values of the payment's row. Only paid rows with the status that paying writes are examples.
fn propose_payment_writes(
    found: &DiscoveredDatabase,
    templater: &ColumnValueTemplateBuilder<'_>,
    (table, roles): (&Table, &ProposedTableMapping),
    examples: &[Example<'_>],
    statuses: &PaidStatuses,
) -> ColumnAssignments {
    let mut rows = rows_of(examples, Payment);
    let mut unproven = None;
    if rows.is_empty() && !examples.is_empty() {
        // The service writes no row for this outcome, or else none is linked and nothing could be rehearsed.
        if roles
            .field_mapping_for_role(templater.step.resulting_state())
            .is_none()
        {
            return Vec::new();
        }
        unproven = roles.column("status");
    } else if templater.step == Adopt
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
    let finished = CompletedExampleRows::new(templater, (table, roles), rows);
    let mut writes = if found.proposal.inserts_payment_on_completion() {
        finished.values_for_new_payment_row()
    } else {
        finished.infer_payment_row_writes()
    };
    for (column, value) in &mut writes {
        if unproven.is_some_and(|status| column == status || names_fulfilment(column)) {
            *value = UNLEARNED.into();
        }
    }
    writes
}

fn guessed_roles(
    found: &DiscoveredDatabase,
    step: &StepWrites,
    charges: &[Option<&ObservedCharge>],
) -> Vec<String> {
    let payments = found.proposal.payments.as_ref();
    let records = found.proposal.idempotency_table_if_separate();
    let roles = [
        ("payments", payments, "order_id", Order),
        ("payments", payments, "time_zone", Payment),
        ("idempotency_keys", records, "time_zone", Record),
    ];
    let mut guessed = Vec::new();
    for (name, relation, role, row) in roles {
        if step.own_row(row).is_some() && relation.is_some_and(|relation| relation.is_guess(role)) {
            guessed.push(format!("{name}.{role}"));
        }
    }
    if found.lacks_paid_mark()
        && !found.proposal.inserts_payment_on_completion()
        && !(is_paid_by_stored_charge(found) && charges.iter().any(Option::is_some))
    {
        guessed.push("payments.succeeded".to_owned());
    }
    guessed
}

/// Whether a payment counts as paid once it stores a charge. The rehearsal tests that guess, because it looks each of
/// those charges up, and finds whatever else the service writes with it.
fn is_paid_by_stored_charge(found: &DiscoveredDatabase) -> bool {
    let Some((table, payments)) = found.mapped_payments_table() else {
        return false;
    };
    let paid = payments.field_mapping_for_role("succeeded");
    paid.zip(payments.quoted_column(table, "provider_ref"))
        .is_some_and(|(paid, id)| paid.source == ColumnRoleSource::Where(format!("{id} <> ''")))
}

/// One table's rows of completed payments, limited to those with the most common status, response code and JSON keys.
struct CompletedExampleRows<'a> {
    templater: &'a ColumnValueTemplateBuilder<'a>,
    table: &'a Table,
    roles: &'a ProposedTableMapping,
    rows: Vec<ExampleRow<'a>>,
}

impl<'a> CompletedExampleRows<'a> {
    fn new(
        templater: &'a ColumnValueTemplateBuilder<'a>,
        (table, roles): (&'a Table, &'a ProposedTableMapping),
        rows: Vec<ExampleRow<'a>>,
    ) -> Self {
        let mut by_shape: BTreeMap<String, Vec<ExampleRow<'a>>> = BTreeMap::new();
        for (example, row) in rows {
            let shape = status_and_json_shape_key(roles, row);
            by_shape.entry(shape).or_default().push((example, row));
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
        // The record of a declined payment is done too, unless the service has a status for it.
        let state = match self.templater.step {
            Fail if self.roles.field_mapping_for_role("failed").is_some() => "failed",
            Adopt | Fail => "done",
        };
        self.build_column_assignments(|column, role| match role {
            Some("status") => Some(self.shared_word(column, self.roles.mapped_values(state))),
            Some("recovery_point" | "response_code") => Some(self.shared_word(column, &[])),
            Some("response_body") => Some(self.infer_template_for_column(column)),
            Some("provider_ref") => self.placeholder_unless_always_null(column, "{ref}"),
            Some("payment_id") if self.templater.found.proposal.payments.is_some() => {
                self.placeholder_unless_always_null(column, "{payment}")
            }
            Some("payment_id") => self.placeholder_unless_always_null(column, UNLEARNED),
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
            Some(_) | None => self.value_written_on_completion(Record, column),
        })
    }

    fn infer_payment_row_writes(&self) -> ColumnAssignments {
        let best = self
            .table
            .stripe_ids
            .first()
            .filter(|best| best.is_whole_value);
        let best_ids = best.map(|best| &best.name);
        self.build_column_assignments(|column, role| match role {
            Some("status") => Some(self.payment_status(column)),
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
            None if best_ids == Some(&column.name) => {
                self.placeholder_unless_always_null(column, "{ref}")
            }
            Some("updated_at") => (!self.repeats_creation_time(column)).then(|| "{now}".into()),
            Some(_) | None => self.value_written_on_completion(Payment, column),
        })
    }

    /// Returns the values of a new payment row, except for the order, amount, currency, link and creation time, which
    /// the console fills in itself.
    fn values_for_new_payment_row(&self) -> ColumnAssignments {
        let link = self.roles.field_mapping_for_role("record");
        let is_link = |column: &CatalogueColumn| {
            matches!(link.map(|link| &link.source), Some(ColumnRoleSource::Parts(parts))
                if parts.iter().any(|(role, own)| role != "payment_id" && own.contains(&column.name)))
        };
        self.build_column_assignments(|column, role| match role {
            Some("status") => Some(self.payment_status(column)),
            Some("provider_ref") => self.placeholder_unless_always_null(column, "{ref}"),
            Some("order_id" | "amount" | "currency" | "created_at") => None,
            _ if is_link(column) || column.default.is_some() => None,
            Some("id") if matches!(column.kind(), ColumnTypeKind::Uuid | ColumnTypeKind::Text) => {
                Some("{uuid}".into())
            }
            Some("id") => Some(UNLEARNED.into()),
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
        let step = self.templater.step;
        let state = match step {
            Adopt => MappedPaymentState::Succeeded,
            Fail => MappedPaymentState::Failed,
        };
        let (name, written) = (&column.name, &column.written);
        let is_time = matches!(
            column.kind(),
            ColumnTypeKind::Instant | ColumnTypeKind::LocalTime
        );
        let name_says_so = state_implied_by_name(&column.name) == Some(state)
            || is_time && mentions(name, &[Topic::Finished])
            || mentions(name, &[Topic::Response])
            || step == Fail && mentions(name, &[Topic::Reason]);
        match self.templater.changes.for_column(part, &column.name) {
            ColumnChangeOnCompletion::Set { before }
                if before.is_i64() && is_version_counter_name(&column.name) =>
            {
                Some(sql::sql_expression_value(&format!("{written} + 1")))
            }
            ColumnChangeOnCompletion::Set { .. } | ColumnChangeOnCompletion::Moved { .. } => {
                Some(self.infer_template_for_column(column))
            }
            ColumnChangeOnCompletion::Keys(keys) => {
                let (path, samples) = ([column.name.as_str()], self.column_samples(column));
                let changed = self
                    .templater
                    .template_for_changed_json_keys(&path, keys, &samples);
                if self.is_json_column_updated_in_part(part, column) {
                    return Some(changed);
                }
                let merged = format!("{written}::jsonb || {}", sql::jsonb_argument_sql(&changed));
                Some(sql::sql_expression_value(&merged))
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
        is_read_in_part || (part != Record && column.kind() == ColumnTypeKind::Json)
    }

    fn payment_status(&self, column: &CatalogueColumn) -> Value {
        let state = self.templater.step.resulting_state();
        self.shared_word(column, self.roles.mapped_values(state))
    }

    /// Returns the status or code that the rows share. Without a row, it is the mapped one, if there is only one.
    fn shared_word(&self, column: &CatalogueColumn, mapped: &[String]) -> Value {
        let own = self.rows.first().and_then(|(_, row)| row.get(&column.name));
        match (own, mapped) {
            (Some(value), _) if !value.is_null() => value.clone(),
            (_, [word]) => word.as_str().into(),
            _ => UNLEARNED.into(),
        }
    }

    /// Whether a column holds the value that the charge gives to a placeholder, such as `charge_id`.
    fn holds_value_of_charge(&self, column: &CatalogueColumn, placeholder: &str) -> bool {
        let mut pairs = self
            .rows
            .iter()
            .filter_map(|(example, row)| Some((example.charge.get(placeholder)?, row)))
            .peekable();
        pairs.peek().is_some()
            && pairs.all(|(value, row)| !value.is_null() && row.get(&column.name) == Some(value))
    }

    /// Whether several finished rows show that the service does not touch a time after its INSERT.
    fn repeats_creation_time(&self, column: &CatalogueColumn) -> bool {
        let created = self.roles.column("created_at").unwrap_or(&column.name);
        let mut rows = self.rows.iter();
        created != column.name
            && rows.len() >= 3
            && rows.all(|(_, row)| row.get(&column.name) == row.get(created))
    }

    fn holds_checkout_session_ids(&self, column: &CatalogueColumn) -> bool {
        let mut places = self.table.stripe_ids.iter();
        places.any(|ids| ids.is_whole_value && ids.name == column.name && ids.are_checkouts)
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
        let sample = |(example, row): &ExampleRow<'a>| ExampleValue {
            example,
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
