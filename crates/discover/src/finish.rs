//! Proposes `[finish]` from rows that the service has finished itself.
//!
//! Pure. No value of a row is copied unless it is a status word, a response code, or fixed wording (see `template`).

mod sql;
mod template;

use std::collections::BTreeMap;

use payments::evidence::Observed;
use payments::time::Instant;
use rehearsal::changes::{Change, Changes, is_counter};
use rehearsal::history::{self, Part};
use rehearsal::value::decoded;
use serde_json::{Value, json};

use super::Discovery;
use super::catalogue::{Column, Kind, Table};
use super::lexicon::Sense as S;
use super::names::{senses, words};
use super::proposal::Relation;
use super::row::{self, Row};
use super::states::{MappedState, marked};
use mapping::Source;
pub use template::FILL_IN;
use template::{Sample, Templater};

/// What `[finish.adopt]` and `[finish.fail]` would write.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Finish {
    pub adopt: FinishStep,
    pub fail: FinishStep,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct FinishStep {
    /// Whether any finished row with this outcome was found.
    pub has_example: bool,
    pub record: Assignments,
    pub payment: Assignments,
    pub order: Assignments,
    /// The row to insert into the outbox.
    pub event: Assignments,
}

impl Finish {
    pub fn step(&self, step: history::Step) -> &FinishStep {
        match step {
            history::Step::Adopt => &self.adopt,
            history::Step::Fail => &self.fail,
        }
    }

    pub fn step_mut(&mut self, step: history::Step) -> &mut FinishStep {
        match step {
            history::Step::Adopt => &mut self.adopt,
            history::Step::Fail => &mut self.fail,
        }
    }
}

impl FinishStep {
    fn assignments(&self) -> impl Iterator<Item = &(String, Value)> {
        [&self.record, &self.payment, &self.order, &self.event]
            .into_iter()
            .flatten()
    }

    /// The columns whose value a person has to supply.
    pub fn unknown_columns(&self) -> Vec<&str> {
        let unknown = self
            .assignments()
            .filter(|(_, value)| value.to_string().contains(FILL_IN));
        unknown.map(|(column, _)| column.as_str()).collect()
    }

    /// Gives a column that [`Self::unknown_columns`] names its value, or with `None` leaves it as it is.
    pub fn supply(&mut self, column: &str, value: Option<&Value>) {
        for row in [
            &mut self.record,
            &mut self.payment,
            &mut self.order,
            &mut self.event,
        ] {
            row.retain_mut(|(name, own)| {
                if name != column || !own.to_string().contains(FILL_IN) {
                    return true;
                }
                value.inspect(|value| own.clone_from(value)).is_some()
            });
        }
    }

    /// Whether it has an example and a value for every column.
    pub fn is_complete(&self) -> bool {
        self.has_example && self.assignments().next().is_some() && self.unknown_columns().is_empty()
    }
}

/// Column names with their values, in the table's order.
pub type Assignments = Vec<(String, Value)>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Succeeded,
    Failed,
}

impl Outcome {
    /// The state of a payment, as a mapping names it.
    pub(super) fn state(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
        }
    }

    pub(super) fn in_history(self) -> history::Outcome {
        match self {
            Self::Succeeded => history::Outcome::Paid,
            Self::Failed => history::Outcome::Declined,
        }
    }

    /// Whether a name such as `paid_at` or `payment.failed` announces this outcome.
    fn is_named_by(self, name: &str) -> bool {
        let state = match self {
            Self::Succeeded => MappedState::Succeeded,
            Self::Failed => MappedState::Failed,
        };
        marked(name) == Some(state)
    }
}

/// A finished record, a finished payment, or both.
#[derive(Default)]
pub(super) struct Operation {
    pub(super) record: Option<Row>,
    pub(super) payment: Option<Row>,
    order: Option<Row>,
    /// What a resume would know of its charge, by the names of the placeholders.
    charge: Option<Row>,
    /// The time at which it was finished, and the seconds by which its local times are ahead of UTC.
    finished_at: Option<(Instant, i64)>,
}

impl Operation {
    pub(super) fn new(
        operation: &history::Operation,
        charge: Option<&Observed>,
        finished_at: Instant,
    ) -> Self {
        let stored = operation.detail.record.provider_ref.as_ref();
        let facts = match charge {
            Some(charge) => json!({
                "ref": charge.provider_ref,
                "reason": charge.raw,
                "amount_minor": charge.money.amount,
                "currency": charge.money().currency.code(),
                "currency_lower": charge.money.currency.to_lowercase(),
                "order": charge.order,
            }),
            None => json!(stored.map(|stored| json!({ "ref": stored }))),
        };
        Self {
            record: operation.row(Part::Record).cloned(),
            payment: operation.row(Part::Payment).cloned(),
            order: operation.row(Part::Order).cloned(),
            charge: facts.as_object().cloned(),
            finished_at: Some((finished_at, operation.utc_offset)),
        }
    }

    pub(super) fn of_payment(payment: Row) -> Self {
        Self {
            payment: Some(payment),
            ..Self::default()
        }
    }

    pub(super) fn has_charge(&self) -> bool {
        self.charge.is_some()
    }
}

/// Recent operations with one outcome, newest first.
#[derive(Default)]
pub(super) struct Examples {
    pub(super) operations: Vec<Operation>,
    /// Outbox rows, each with the id of its payment.
    pub(super) events: Vec<(String, Row)>,
    pub(super) changes: Changes,
}

#[derive(Default)]
pub(super) struct Samples {
    pub(super) succeeded: Examples,
    pub(super) failed: Examples,
}

pub(super) fn propose(found: &Discovery, samples: &Samples) -> Finish {
    Finish {
        adopt: step(found, samples, Outcome::Succeeded),
        fail: step(found, samples, Outcome::Failed),
    }
}

fn step(found: &Discovery, samples: &Samples, outcome: Outcome) -> FinishStep {
    let examples = match outcome {
        Outcome::Succeeded => &samples.succeeded,
        Outcome::Failed => &samples.failed,
    };
    let templater = Templater::new(found, outcome, &examples.changes);
    let mut step = FinishStep {
        has_example: !examples.operations.is_empty(),
        ..FinishStep::default()
    };
    let operations = || examples.operations.iter();
    if let Some(mapped) = found.separate_records() {
        let rows = operations().filter_map(|one| Some((one, one.record.as_ref()?)));
        let finished = Finished::new(&templater, mapped, rows);
        step.record = finished.record();
    }
    if let Some(mapped) = found.payments() {
        let rows = operations().filter_map(|one| Some((one, one.payment.as_ref()?)));
        let finished = Finished::new(&templater, mapped, rows);
        step.payment = if found.proposal.inserts_payment() {
            finished.inserted_payment()
        } else {
            finished.updated_payment()
        };
        if let Some(outbox) = found.outbox() {
            let rows = operations()
                .filter_map(|one| Some((one, event_of(one, mapped.1, examples, outcome)?)));
            step.event = Finished::new(&templater, outbox, rows).event();
        }
    }
    // The order of a declined payment is left alone, because the customer may pay it in another way.
    if let Some(order) = found
        .related
        .order
        .as_ref()
        .filter(|_| outcome == Outcome::Succeeded)
        && let Some(roles) = order.relation()
    {
        let rows: Vec<_> = operations()
            .filter_map(|one| Some((one, one.order.as_ref()?)))
            .collect();
        let finished = Finished {
            templater: &templater,
            table: &order.table,
            roles: &roles,
            rows,
        };
        step.order = finished.order();
    }
    step
}

/// The outbox row that announces an operation's outcome.
fn event_of<'e>(
    operation: &Operation,
    payments: &Relation,
    examples: &'e Examples,
    outcome: Outcome,
) -> Option<&'e Row> {
    let id = row::column_text(operation.payment.as_ref()?, payments.column("id")?)?;
    let announces = |(column, value): (&String, &Value)| {
        !senses(column).contains(&Some(S::Status))
            && value
                .as_str()
                .is_some_and(|text| !text.starts_with('{') && outcome.is_named_by(text))
    };
    examples
        .events
        .iter()
        .find(|(payment, event)| *payment == id && event.iter().any(announces))
        .map(|(_, event)| event)
}

/// The finished rows of one table that have its most common shape.
struct Finished<'a> {
    templater: &'a Templater<'a>,
    table: &'a Table,
    roles: &'a Relation,
    rows: Vec<(&'a Operation, &'a Row)>,
}

impl<'a> Finished<'a> {
    fn new(
        templater: &'a Templater<'a>,
        (table, roles): (&'a Table, &'a Relation),
        rows: impl Iterator<Item = (&'a Operation, &'a Row)>,
    ) -> Self {
        let mut by_shape: BTreeMap<String, Vec<(&Operation, &Row)>> = BTreeMap::new();
        for (operation, row) in rows {
            by_shape
                .entry(shape(roles, row))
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

    fn assign(&self, value: impl Fn(&Column, Option<&str>) -> Option<Value>) -> Assignments {
        self.table
            .columns
            .iter()
            .filter(|column| !column.generated)
            .filter_map(|column| {
                let value = value(column, self.roles.role_of(&column.name))?;
                Some((column.name.clone(), value))
            })
            .collect()
    }

    fn record(&self) -> Assignments {
        self.assign(|column, role| match role {
            Some("status") => Some(self.status(column, self.record_state())),
            Some("recovery_point" | "response_code") => {
                Some(self.first(column).cloned().unwrap_or(FILL_IN.into()))
            }
            Some("response_body") => Some(self.template(column)),
            Some("provider_ref") => self.unless_always_null(column, "{ref}"),
            Some("payment_id") if self.templater.has_payments() => {
                self.unless_always_null(column, "{payment}")
            }
            Some("payment_id") => self.unless_always_null(column, FILL_IN),
            Some("updated_at") => Some("{now}".into()),
            _ if self.roles.column("expires_at") == Some(&column.name)
                && self.is_always_set(column) =>
            {
                Some(self.template(column))
            }
            Some("lease_until" | "locked_at" | "lease_holder") if self.is_always_null(column) => {
                Some("{null}".into())
            }
            Some("attempt") => None,
            Some(_) | None => self.written_at_finish(Part::Record, column),
        })
    }

    /// A declined request is `done` unless the service has a status for it.
    fn record_state(&self) -> &'static str {
        match self.templater.outcome {
            Outcome::Failed if self.roles.get("failed").is_some() => "failed",
            Outcome::Failed | Outcome::Succeeded => "done",
        }
    }

    fn updated_payment(&self) -> Assignments {
        self.assign(|column, role| match role {
            Some("status") => Some(self.status(column, self.templater.outcome.state())),
            // `{ref}` is the id of the charge, and must not replace that of its Checkout Session.
            _ if self.holds_sessions(column) => None,
            Some("provider_ref") => self.unless_always_null(column, "{ref}"),
            None if self
                .table
                .ids
                .first()
                .is_some_and(|best| best.is_column() && best.column == column.name) =>
            {
                self.unless_always_null(column, "{ref}")
            }
            Some("updated_at") => Some("{now}".into()),
            Some(_) | None => self.written_at_finish(Part::Payment, column),
        })
    }

    fn order(&self) -> Assignments {
        if self.rows.is_empty() {
            return Vec::new();
        }
        self.assign(|column, role| {
            let is_changed = self
                .templater
                .changes
                .of(Part::Order, &column.name)
                .is_proven();
            let name = senses(&column.name);
            if role == Some("status") || (is_changed && name.last() == Some(&Some(S::Status))) {
                self.first_paid_status(column)
            } else if name.contains(&Some(S::Updated))
                && matches!(column.kind(), Kind::Instant | Kind::LocalTime)
            {
                Some("{now}".into())
            } else {
                self.written_at_finish(Part::Order, column)
            }
        })
    }

    /// Paid orders move on, as to `shipped`. The status that payment gives them says so, or else is that of the newest one.
    fn first_paid_status(&self, column: &Column) -> Option<Value> {
        let mapped = self.roles.words("paid");
        let is_mapped = |word: &&str| {
            self.roles.column("status") != Some(&column.name)
                || mapped.iter().any(|paid| paid == word)
        };
        let seen = self
            .rows
            .iter()
            .filter_map(|(_, row)| row.get(&column.name)?.as_str());
        let seen: Vec<&str> = seen.filter(is_mapped).collect();
        let mut known = seen.iter().copied().chain(
            mapped
                .iter()
                .map(String::as_str)
                .filter(|_| self.roles.column("status") == Some(&column.name)),
        );
        let says_paid = known.find(|word| {
            words(word).iter().any(|part| part == "paid")
                && marked(word) == Some(MappedState::Succeeded)
        });
        let word = says_paid.or(seen.first().copied()).map(Value::from);
        word.or_else(|| self.first(column).cloned())
    }

    /// The console fills in order, amount, currency, link and creation time by itself.
    fn inserted_payment(&self) -> Assignments {
        let is_link = |column: &Column| match self.roles.get("record").map(|link| &link.source) {
            Some(Source::Parts(parts)) => parts
                .iter()
                .any(|(role, columns)| role != "payment_id" && columns.contains(&column.name)),
            _ => false,
        };
        self.assign(|column, role| match role {
            Some("status") => Some(self.status(column, self.templater.outcome.state())),
            Some("provider_ref") => self.unless_always_null(column, "{ref}"),
            Some("order_id" | "amount" | "currency" | "created_at") => None,
            _ if is_link(column) || column.default.is_some() => None,
            Some("id") => Some(new_id(column)),
            _ => (column.required || self.is_always_set(column)).then(|| self.template(column)),
        })
    }

    fn event(&self) -> Assignments {
        if self.rows.is_empty() {
            return Vec::new();
        }
        self.assign(|column, role| {
            let must_be_named = column.required && column.default.is_none();
            // The example has been sent since it was written, so these columns no longer show their first values.
            let tracks_delivery = senses(&column.name).iter().flatten().any(|sense| {
                [S::Sent, S::Processed, S::Status, S::Attempt, S::Lock].contains(sense)
            });
            let has_content = matches!(column.kind(), Kind::Text | Kind::Enum | Kind::Json);
            match role {
                Some("id") => must_be_named.then(|| new_id(column)),
                _ if tracks_delivery => must_be_named.then(|| FILL_IN.into()),
                _ if column.default.is_some() && !has_content => None,
                _ => self.is_always_set(column).then(|| self.template(column)),
            }
        })
    }

    /// The value of a column, if the service sets it when it finishes.
    fn written_at_finish(&self, part: Part, column: &Column) -> Option<Value> {
        let outcome = self.templater.outcome;
        let name = senses(&column.name);
        let is_time = matches!(column.kind(), Kind::Instant | Kind::LocalTime);
        let name_says_so = outcome.is_named_by(&column.name)
            || is_time && name.contains(&Some(S::Processed))
            || name.contains(&Some(S::Response))
            || outcome == Outcome::Failed && name.contains(&Some(S::Reason));
        match self.templater.changes.of(part, &column.name) {
            Change::Set { before } if before.is_i64() && is_counter(&column.name) => {
                Some(sql::expression(&format!("{} + 1", column.written)))
            }
            Change::Set { .. } | Change::Moved { .. } => Some(self.template(column)),
            Change::Keys(keys) => {
                let changed =
                    self.templater
                        .changed_keys(&[&column.name], keys, &self.samples(column));
                Some(if self.is_merged(part, column) {
                    changed
                } else {
                    sql::expression(&format!(
                        "{}::jsonb || {}",
                        column.written,
                        sql::document(&changed)
                    ))
                })
            }
            Change::Unclear => {
                (name_says_so && self.is_always_set(column)).then(|| self.template(column))
            }
            Change::Kept => None,
        }
    }

    /// Whether `[finish]` sets the keys of a document in this column, and keeps its others.
    fn is_merged(&self, part: Part, column: &Column) -> bool {
        let is_read_in_part = self.roles.entries.iter().any(
            |entry| matches!(&entry.source, Source::Sql(sql) if sql.contains(&column.written)),
        );
        is_read_in_part || (part != Part::Record && column.kind() == Kind::Json)
    }

    /// The status of the examples, or without any, the mapping's only word for the state.
    fn status(&self, column: &Column, state: &str) -> Value {
        match (self.first(column), self.roles.words(state)) {
            (Some(value), _) => value.clone(),
            (None, [word]) => word.as_str().into(),
            (None, _) => FILL_IN.into(),
        }
    }

    fn holds_sessions(&self, column: &Column) -> bool {
        let mut places = self.table.ids.iter();
        places
            .any(|place| place.is_column() && place.column == column.name && place.holds_sessions())
    }

    fn first(&self, column: &Column) -> Option<&Value> {
        let (_, row) = self.rows.first()?;
        row.get(&column.name).filter(|value| !value.is_null())
    }

    fn is_always_null(&self, column: &Column) -> bool {
        let mut rows = self.rows.iter();
        !self.rows.is_empty() && rows.all(|(_, row)| row::is_null(row, &column.name))
    }

    fn is_always_set(&self, column: &Column) -> bool {
        let mut rows = self.rows.iter();
        !self.rows.is_empty() && rows.all(|(_, row)| !row::is_null(row, &column.name))
    }

    fn unless_always_null(&self, column: &Column, placeholder: &str) -> Option<Value> {
        (!self.is_always_null(column)).then(|| placeholder.into())
    }

    fn samples(&self, column: &Column) -> Vec<Sample<'a>> {
        let sample = |(operation, row): &(&'a Operation, &'a Row)| Sample {
            operation,
            value: row.get(&column.name).cloned().unwrap_or_default(),
        };
        self.rows.iter().map(sample).collect()
    }

    fn template(&self, column: &Column) -> Value {
        self.templater.column(column, &self.samples(column))
    }
}

/// Rows have the same shape when their status, response code and the keys of their JSON documents are the same.
fn shape(roles: &Relation, row: &Row) -> String {
    let words = ["status", "recovery_point", "response_code"]
        .map(|role| roles.column(role).and_then(|column| row.get(column)));
    let keys: Vec<_> = row
        .values()
        .flat_map(|value| row::paths(&decoded(value)))
        .collect();
    format!("{words:?} {keys:?}")
}

fn new_id(column: &Column) -> Value {
    if column.kind() == Kind::Uuid {
        "{uuid}".into()
    } else {
        FILL_IN.into()
    }
}
