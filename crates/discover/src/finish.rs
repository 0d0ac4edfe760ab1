//! Proposes `[finish]` from rows that the service has finished itself.
//!
//! Pure. No value of a row is copied unless it is a status word, a response code, or fixed wording (see `template`).

mod template;

use std::collections::BTreeMap;

use serde_json::Value;

use super::Discovery;
use super::catalogue::{Column, Kind, Table};
use super::lexicon::Sense as S;
use super::names::senses;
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
    /// The row to insert into the outbox.
    pub event: Assignments,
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
pub(super) struct Operation {
    pub(super) record: Option<Row>,
    pub(super) payment: Option<Row>,
}

/// Recent operations with one outcome, newest first.
#[derive(Default)]
pub(super) struct Examples {
    pub(super) operations: Vec<Operation>,
    /// Outbox rows, each with the id of its payment.
    pub(super) events: Vec<(String, Row)>,
}

#[derive(Default)]
pub(super) struct Samples {
    pub(super) succeeded: Examples,
    pub(super) failed: Examples,
    pub(super) unfinished_records: Vec<Row>,
    pub(super) unfinished_payments: Vec<Row>,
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
    let templater = Templater::new(found, outcome);
    let mut step = FinishStep {
        has_example: !examples.operations.is_empty(),
        ..FinishStep::default()
    };
    let operations = || examples.operations.iter();
    if let Some(mapped) = found.separate_records() {
        let rows = operations().filter_map(|one| Some((one, one.record.as_ref()?)));
        let finished = Finished::new(&templater, mapped, rows);
        step.record = finished.record(&samples.unfinished_records);
    }
    if let Some(mapped) = found.payments() {
        let rows = operations().filter_map(|one| Some((one, one.payment.as_ref()?)));
        let finished = Finished::new(&templater, mapped, rows);
        step.payment = if found.proposal.inserts_payment() {
            finished.inserted_payment()
        } else {
            finished.updated_payment(&samples.unfinished_payments)
        };
        if let Some(outbox) = found.outbox() {
            let rows = operations()
                .filter_map(|one| Some((one, event_of(one, mapped.1, examples, outcome)?)));
            step.event = Finished::new(&templater, outbox, rows).event();
        }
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

    fn record(&self, unfinished: &[Row]) -> Assignments {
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
            Some("lease_until" | "locked_at" | "lease_holder") => {
                self.is_always_null(column).then(|| "{null}".into())
            }
            Some(_) => None,
            None => self.written_at_finish(column, unfinished),
        })
    }

    /// A declined request is `done` unless the service has a status for it.
    fn record_state(&self) -> &'static str {
        match self.templater.outcome {
            Outcome::Failed if self.roles.get("failed").is_some() => "failed",
            Outcome::Failed | Outcome::Succeeded => "done",
        }
    }

    fn updated_payment(&self, unfinished: &[Row]) -> Assignments {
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
            Some(_) => None,
            None => self.written_at_finish(column, unfinished),
        })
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

    /// The value of a column without a role, if the service sets it when it finishes.
    fn written_at_finish(&self, column: &Column, unfinished: &[Row]) -> Option<Value> {
        let outcome = self.templater.outcome;
        let name = senses(&column.name);
        let is_time = matches!(column.kind(), Kind::Instant | Kind::LocalTime);
        let name_says_so = outcome.is_named_by(&column.name)
            || is_time && name.contains(&Some(S::Processed))
            || name.contains(&Some(S::Response))
            || outcome == Outcome::Failed && name.contains(&Some(S::Reason));
        let is_set_late = if unfinished.is_empty() {
            name_says_so && !column.required
        } else {
            unfinished.iter().all(|row| row::is_null(row, &column.name))
        };
        (is_set_late && self.is_always_set(column)).then(|| self.template(column))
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

    fn template(&self, column: &Column) -> Value {
        let samples: Vec<Sample<'_>> = self
            .rows
            .iter()
            .map(|(operation, row)| Sample {
                operation,
                value: row.get(&column.name).map(row::parsed).unwrap_or_default(),
            })
            .collect();
        self.templater.column(column, &samples)
    }
}

/// Rows have the same shape when their status, response code and the keys of their JSON documents are the same.
fn shape(roles: &Relation, row: &Row) -> String {
    let words = ["status", "recovery_point", "response_code"]
        .map(|role| roles.column(role).and_then(|column| row.get(column)));
    let keys: Vec<_> = row
        .values()
        .flat_map(|value| row::paths(&row::parsed(value)))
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
