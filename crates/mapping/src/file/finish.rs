//! Reads `[schemas.NAME.finish]`.

use std::collections::BTreeMap;

use payments::setting::{Duration, OneOrMore};
use payments::terms::{NonProductionChargeModes, SendFence, UnchargedTerms};
use payments::time::Seconds;
use schemars::JsonSchema;
use serde::Deserialize;
use toml::Value;
use tomlfile::Place;

use super::application::ENDS_ORDER_NEEDS_ORDERS;
use crate::finish::{
    ConfiguredRowValues, ConfiguredValue, DirectWriteAction, Expression, FinishStepWrites,
    LateWorkerBehaviour, OwnSql, ResumeWritesConfig, RowInsert,
};
use crate::{Mapping, Relation, UNFINISHED_PAYMENT_STATES};

/// The mapped tables whose rows a step of `[finish]` may update.
const TABLES_UPDATABLE_ON_RESUME: &[Relation] = &[
    Relation::IdempotencyKeys,
    Relation::Payments,
    Relation::Orders,
    Relation::Attempts,
];

/// The configuration key that lists the payment states in which a `[finish]` step inserts a row.
const INSERT_STATE_FILTER_CONFIG_KEY: &str = "@from";

const LATE_WORKER_HELP: &str = "describe a worker that is still running after its lease expired. Set late_worker = \
 \"guarded\" if its last write checks the status, hits a unique index or is SERIALIZABLE. \
 Otherwise set worker_life, such as \"15m\", to the time after the lease by which the worker \
 has certainly stopped";

const MARK_PAID_CONFLICT_MESSAGE: &str = "a payment is marked as paid either by your application (`resend`, `event`, `step`) or by \
 the direct writes under `adopt`, not by both. Remove one of them";

const COMMAND_CONFLICT_MESSAGE: &str = "a payment is written either by your command or by this section, not by both. Beside a \
 command, it may only set columns of idempotency_keys and orders, for a payment that is already final";

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct FinishSection {
    /// Declares that a worker's last transaction fails once the record is finished. Steps that write rows need either
    /// this or `worker_life`.
    pub late_worker: Option<LateWorker>,
    /// How long a worker may still write after its lease expired. A resume waits this long.
    #[serde(with = "Duration")]
    worker_life: Option<Seconds>,
    /// The charges that can finish a payment outside production. Allow live ones only for a copy of the production
    /// database.
    staging_charges: NonProductionChargeModes,
    /// Turns on the steps that correct a failed or refunded payment, or that mark the waiting order of a paid payment
    /// as paid. Each needs an approver.
    corrections: bool,
    /// The type of the provider's event that makes your application record a payment. The operator is told to send that
    /// event again.
    pub event: Option<String>,
    /// Your own instruction for recording a payment in the application.
    pub step: Option<String>,
    /// An instruction that replaces `event` and `step` when the payment stores no provider id.
    pub step_without_ref: Option<String>,
    /// The id of the Stripe webhook endpoint whose handler records payments. A resume has Stripe's CLI send the
    /// payment's events to it again.
    pub resend: Option<String>,
    /// The number of payments that `resend` sends at the same time, from the default of 1 to 8. Raise it only if your
    /// handler changes no stock or balance without a lock.
    pub resend_at_once: Option<usize>,
    /// Declares that a second delivery of an event changes nothing. Without it, `resend` waits until Stripe's own
    /// retries are over.
    pub idempotent_handler: bool,
    /// A program and its arguments that record the payment in your application. It runs without a shell after the
    /// decision is stored.
    pub command: Option<Vec<String>>,
    /// A program and its arguments that mark the payment as failed in your application. It is run in the same way as
    /// `command`, after the checks under the lock have been repeated.
    pub fail_command: Option<Vec<String>>,
    /// Your program, with its arguments, that continues the payment of a record without a charge. It charges the
    /// customer, so it must take your service's lease and send the same provider key. It is run in the same way as
    /// `command`, but may be combined with `adopt`, and cannot use the placeholders `{ref}` and `{event}`.
    pub retry_command: Option<Vec<String>>,
    /// Declares that a worker commits the next recovery point before it calls the provider, and cannot call once the
    /// record is finished. A record at `not_sent` can then be marked as not charged while the provider still remembers
    /// its key.
    fenced_send: bool,
    /// The time limit of each command, from `1s` to `15m`.
    #[serde(default = "default_command_timeout", with = "Duration")]
    pub command_timeout: Seconds,
    /// The writes that mark a payment as paid when the provider has the money. It cannot be combined with `resend`,
    /// `event` or `step`. Default: the decision waits for your service.
    adopt: Option<StepSection>,
    /// The writes for a charge that was declined, was refunded in full, or does not exist. It also goes with `resend`,
    /// `command`, `event` and `step`. Default: the decision waits for your service.
    fail: Option<StepSection>,
    /// The writes for an operator's hold. Even an empty section makes a hold take the lease, which blocks your workers.
    /// Default: a hold is advisory.
    hold: Option<StepSection>,
    /// The writes for the release of a hold. Default: only the lease is ended.
    release: Option<StepSection>,
}

fn default_command_timeout() -> Seconds {
    Seconds(30)
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum LateWorker {
    Guarded,
}

#[derive(Deserialize, JsonSchema)]
struct StepSection {
    /// Your own UPDATE, INSERT and SELECT statements, with placeholders. They run after the rows of this section, if the
    /// payment's state changes. Only `adopt` and `fail` take them.
    sql: Option<String>,
    /// The columns to set on the record.
    idempotency_keys: Option<Row>,
    /// The columns to set on the payment. If no unfinished state of payments is mapped, the row is inserted.
    payments: Option<Row>,
    /// The columns to set on the order.
    orders: Option<Row>,
    /// The columns to set on the row of the current attempt.
    attempts: Option<Row>,
    /// Rows to insert, by the name of their table. The key `"@from"` limits a row to payments whose earlier state it
    /// lists. It may list `created`, `open`, `unknown` and `failed`.
    #[serde(default)]
    #[schemars(extend("propertyNames" = { "title": "TABLE" }))]
    insert: BTreeMap<String, OneOrMore<Row>>,
    /// The same updates, under the names that the tables have in the database.
    #[serde(flatten)]
    #[schemars(with = "BTreeMap<String, Row>")]
    by_table: BTreeMap<String, Value>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(title = "row", with = "serde_json::Map<String, serde_json::Value>")]
struct Row(BTreeMap<String, Value>);

impl FinishSection {
    pub(super) fn into_config(self, mapping: &Mapping, at: &Place<'_>) -> ResumeWritesConfig {
        let has_guessed_points = mapping
            .not_confirmed
            .iter()
            .any(|role| role == "idempotency_keys.points");
        let uncharged = UnchargedTerms {
            retry_command: self.command(
                "retry_command",
                self.retry_command.as_deref(),
                mapping,
                at,
            ),
            send: match (self.fenced_send, has_guessed_points) {
                (true, true) => SendFence::OnGuessedPoints,
                (true, false) => SendFence::Declared,
                (false, _) => SendFence::Undeclared,
            },
        };
        let application = self.application(at);
        if self.adopt.is_some() && ["resend", "event", "step"].iter().any(|key| at.has(key)) {
            at.key("adopt").report(MARK_PAID_CONFLICT_MESSAGE);
        }
        let commands = [
            (
                DirectWriteAction::Adopt,
                self.command("command", self.command.as_deref(), mapping, at),
            ),
            (
                DirectWriteAction::Fail,
                self.command("fail_command", self.fail_command.as_deref(), mapping, at),
            ),
        ];
        let mut steps = BTreeMap::new();
        for (action, step) in [
            (DirectWriteAction::Adopt, self.adopt),
            (DirectWriteAction::Fail, self.fail),
            (DirectWriteAction::Hold, self.hold),
            (DirectWriteAction::Release, self.release),
        ] {
            steps.extend(step.map(|step| {
                (
                    action,
                    step_writes(action, step, mapping, &at.key(action.as_str())),
                )
            }));
        }
        let writes_rows = !steps.is_empty();
        for (action, command) in commands
            .into_iter()
            .filter(|(_, command)| command.is_some())
        {
            let writes = steps.entry(action).or_default();
            if writes.sql.is_some()
                || !writes.inserts.is_empty()
                || writes.updates.contains_key(&Relation::Payments)
            {
                at.key(action.as_str()).report(COMMAND_CONFLICT_MESSAGE);
            }
            writes.command = command;
        }
        // A late worker can only overwrite what the installed function writes, or send after a proof of absence.
        let may_omit_both = application.is_some()
            && !writes_rows
            && !at.has("fail_command")
            && uncharged == UnchargedTerms::default()
            && self.worker_life.is_none();
        if self.late_worker.is_some() == self.worker_life.is_some() && !may_omit_both {
            at.report(format!(
                "needs `late_worker` or `worker_life` to {LATE_WORKER_HELP}"
            ));
        }
        ResumeWritesConfig {
            late_worker: self
                .worker_life
                .map_or(LateWorkerBehaviour::Guarded, LateWorkerBehaviour::LivesFor),
            staging_charges: self.staging_charges,
            corrections: self.corrections,
            uncharged,
            steps,
            application,
            definition: at.canonical_text(),
        }
    }
}

/// Finds the mapped relation that has this name, or whose database table has this name.
fn find_relation_by_name(mapping: &Mapping, name: &str) -> Option<Relation> {
    let by_name = name
        .parse()
        .ok()
        .filter(|relation| mapping.tables.contains_key(relation));
    let is_its_table = |from: &str| from == name || from.rsplit('.').next() == Some(name);
    let relation = by_name.or_else(|| {
        mapping
            .tables
            .iter()
            .find(|(_, table)| is_its_table(&table.from))
            .map(|(relation, _)| *relation)
    })?;
    Some(
        if relation == Relation::IdempotencyKeys && mapping.is_idempotency_key_on_payment_row() {
            Relation::Payments
        } else {
            relation
        },
    )
}

fn own_sql(action: DirectWriteAction, text: &str, mapping: &Mapping) -> Result<OwnSql, String> {
    if !action.marks_paid_or_failed() {
        return Err("only `adopt` and `fail` take SQL".to_owned());
    }
    let sql = OwnSql::parse(text)?;
    if sql.uses("ends_order") && !mapping.tables.contains_key(&Relation::Orders) {
        return Err(ENDS_ORDER_NEEDS_ORDERS.to_owned());
    }
    Ok(sql)
}

fn step_writes(
    action: DirectWriteAction,
    step: StepSection,
    mapping: &Mapping,
    at: &Place<'_>,
) -> FinishStepWrites {
    let mut writes = FinishStepWrites {
        sql: (step.sql).and_then(|text| at.key("sql").check(own_sql(action, &text, mapping))),
        line: at.line(),
        ..FinishStepWrites::default()
    };
    for (name, OneOrMore(rows)) in step.insert {
        let mapped = find_relation_by_name(mapping, &name)
            .and_then(|relation| mapping.tables.get(&relation));
        let table = mapped.map_or(&name, |table| &table.from);
        for (index, mut row) in rows.into_iter().enumerate() {
            let at = at.key("insert").key(&name).item(index);
            let states = row.0.remove(INSERT_STATE_FILTER_CONFIG_KEY);
            let states = states.and_then(|states| {
                at.key(INSERT_STATE_FILTER_CONFIG_KEY)
                    .check(earlier_states(states))
            });
            writes.inserts.push(RowInsert {
                table: table.clone(),
                row: row_values(row, &at),
                only_from: states.unwrap_or_default(),
            });
        }
    }
    let mut updates = BTreeMap::new();
    for (name, written) in step.by_table {
        let Value::Table(columns) = written else {
            at.key(&name).report("is no key of this section. If it is a setting such as worker_life, move it up under the heading that ends in .finish]");
            continue;
        };
        updates.insert(name, Row(columns.into_iter().collect()));
    }
    let by_relation = [
        step.idempotency_keys,
        step.payments,
        step.orders,
        step.attempts,
    ];
    for (relation, row) in TABLES_UPDATABLE_ON_RESUME.iter().zip(by_relation) {
        updates.extend(row.map(|row| (relation.as_str().to_owned(), row)));
    }
    for (name, row) in updates {
        let at = at.key(&name);
        let relation = find_relation_by_name(mapping, &name);
        let Some(relation) =
            relation.filter(|relation| TABLES_UPDATABLE_ON_RESUME.contains(relation))
        else {
            let known: Vec<&str> = TABLES_UPDATABLE_ON_RESUME
                .iter()
                .filter(|relation| mapping.tables.contains_key(relation))
                .map(|relation| relation.as_str())
                .collect();
            let known = known.join(", ");
            at.report(format!(
                "rows can only update {known}. To add a row to another table, write insert.{name}. To update one, write `sql`"
            ));
            continue;
        };
        let row = row_values(row, &at);
        let empty = ConfiguredRowValues {
            line: row.line,
            values: BTreeMap::new(),
        };
        writes
            .updates
            .entry(relation)
            .or_insert(empty)
            .values
            .extend(row.values);
    }
    writes
}

fn earlier_states(written: Value) -> Result<Vec<String>, String> {
    let is_valid =
        |state: &String| UNFINISHED_PAYMENT_STATES.contains(&state.as_str()) || state == "failed";
    match written.try_into::<Vec<String>>() {
        Ok(states) if states.iter().all(is_valid) => Ok(states),
        Ok(_) | Err(_) => Err(format!(
            "must list some of {}, failed",
            UNFINISHED_PAYMENT_STATES.join(", ")
        )),
    }
}

fn row_values(Row(columns): Row, at: &Place<'_>) -> ConfiguredRowValues {
    if columns.is_empty() {
        at.report("name at least one column and its value");
    }
    let mut values = BTreeMap::new();
    for (column, written) in columns {
        let value = at.key(&column).check(column_value(&written));
        values.extend(value.map(|value| (column, value)));
    }
    ConfiguredRowValues {
        values,
        line: at.line(),
    }
}

fn column_value(written: &Value) -> Result<ConfiguredValue, String> {
    match written {
        Value::String(text) => ConfiguredValue::parse_template(text),
        Value::Integer(number) => Ok(ConfiguredValue::Scalar(number.to_string())),
        Value::Float(number) if number.is_finite() => {
            Ok(ConfiguredValue::Scalar(number.to_string()))
        }
        Value::Float(_) => Err("this number cannot be stored".to_owned()),
        Value::Boolean(flag) => Ok(ConfiguredValue::Scalar(flag.to_string())),
        Value::Datetime(_) => Err("write a time as a quoted string, or as \"{now}\"".to_owned()),
        Value::Array(items) => items
            .iter()
            .map(column_value)
            .collect::<Result<_, _>>()
            .map(ConfiguredValue::List),
        Value::Table(fields) => {
            if let (1, Some(Value::String(sql))) = (fields.len(), fields.get("sql")) {
                return Expression::parse(sql).map(ConfiguredValue::Sql);
            }
            let fields = fields
                .iter()
                .map(|(name, field)| Ok((name.clone(), column_value(field)?)));
            fields
                .collect::<Result<_, String>>()
                .map(ConfiguredValue::Object)
        }
    }
}
