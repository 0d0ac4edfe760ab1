//! The `[finish]` that is turned on.
//!
//! Only a [`Finish`] can be added to the configuration, and its fields are private. One comes from a [`Trial`] that has
//! passed its rehearsal or whose differences a person has accepted, or from a person who has named the webhook handler. A step that holds a guess never becomes a trial.
//!
//! A step also stays off while it depends on a guess that no rehearsal can test: the table of orders, the time zone, or
//! what marks a payment as paid. Accepting the comparison with Enter therefore does not confirm a guess about the orders
//! or about that mark.

use std::collections::BTreeSet;

use payments::application::CONCURRENT_RESENDS;
use payments::terms::SecondDelivery;
use rehearsal::history::RehearsedRecoveryStep;
use rehearsal::report::RehearsalReport;
use serde_json::Value as Json;
use toml_edit::{Array, DocumentMut, InlineTable, Item, Key, Value};

use super::{append_section, extend_list, get_or_create_section, schema_section};
use crate::ProposedResumeWrites;
use crate::infer::finish::proposal::{RowWrite, StepWrites, Target};

/// How long a worker is assumed to keep running after its lease has ended, unless a person says otherwise.
pub const ASSUMED_WORKER_LIFE: &str = "30m";

const ABOUT_ROWS: &str = "## What `unstuck resume` writes to your tables. After a change, run `unstuck rehearse` and `unstuck install --apply`.\n";

/// One way of finishing, or one step that writes rows.
#[derive(Debug, Clone)]
pub struct Finish {
    schema: String,
    work: Work,
    /// The columns, as `TABLE.COLUMN`, in which a person lets a resume differ.
    accepted: Vec<String>,
}

#[derive(Debug, Clone)]
enum Work {
    Rows(RehearsedRecoveryStep, StepWrites),
    /// A step's section as a person has edited it, with its heading.
    Section(RehearsedRecoveryStep, String),
    Command(RehearsedRecoveryStep, Vec<String>),
    Resend(Handler),
}

/// A webhook handler that marks payments as paid, and what a person has said about it.
#[derive(Debug, Clone)]
pub struct Handler {
    pub endpoint: String,
    pub second_delivery: SecondDelivery,
    pub deliveries: Deliveries,
}

/// Whether the handler may get the events of different payments at the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Deliveries {
    Overlapping,
    OneAtATime,
}

/// A `[finish]` without a guess that has not been rehearsed yet.
#[derive(Debug, Clone)]
pub struct Trial(Finish);

impl ProposedResumeWrites {
    /// Returns a step if its values are all proven.
    pub fn trial(&self, step: RehearsedRecoveryStep, schema: &str) -> Option<Trial> {
        let writes = self.steps.get(&step).filter(|own| own.is_complete())?;
        Some(Trial(Finish::new(schema, Work::Rows(step, writes.clone()))))
    }

    /// Returns a configuration that has a step with only its known values. Its rehearsal shows the tables that it lacks.
    pub fn rehearsal_of_known_values(
        &self,
        step: RehearsedRecoveryStep,
        schema: &str,
        config: &str,
    ) -> Option<String> {
        let known =
            Some(self.steps.get(&step)?.without_guesses()).filter(StepWrites::is_complete)?;
        Finish::new(schema, Work::Rows(step, known))
            .add_to(config)
            .ok()
    }
}

impl Trial {
    /// Assumes the worst of a handler about which nobody was asked.
    pub fn resend(schema: &str, endpoint: &str) -> Self {
        let handler = Handler {
            endpoint: endpoint.to_owned(),
            second_delivery: SecondDelivery::MayRepeatWork,
            deliveries: Deliveries::OneAtATime,
        };
        Self(Finish::new(schema, Work::Resend(handler)))
    }

    /// The explanations at the top of the draft are left out.
    pub fn section(schema: &str, step: RehearsedRecoveryStep, text: &str) -> Self {
        let lines = text
            .lines()
            .skip_while(|line| line.is_empty() || line.starts_with('#'));
        let text = lines.flat_map(|line| [line, "\n"]).collect();
        Self(Finish::new(schema, Work::Section(step, text)))
    }

    pub fn command(schema: &str, step: RehearsedRecoveryStep, words: Vec<String>) -> Self {
        Self(Finish::new(schema, Work::Command(step, words)))
    }

    /// Returns the configuration to rehearse.
    pub fn rehearsal(&self, config: &str) -> Result<String, String> {
        self.0.add_to(config)
    }

    /// Returns the `[finish]` if the report of its rehearsal has nothing against it.
    pub fn pass(&self, report: &RehearsalReport) -> Option<Finish> {
        let has_passed = match &self.0.work {
            Work::Rows(step, writes) if writes.has_example => report.validates_recovery_step(*step),
            // Without an example, the rehearsal shows only whether the step can be installed.
            Work::Rows(..) => report.differences.iter().all(|one| one.step.is_none()),
            Work::Section(step, _) | Work::Command(step, _) => {
                !report.has_wrong_charge
                    && report.differences.iter().all(|one| one.step != Some(*step))
            }
            Work::Resend(_) => report.differences.is_empty(),
        };
        has_passed.then(|| self.0.clone())
    }

    /// Returns the `[finish]` with the differences of its rehearsal as accepted ones, unless a charge or an amount is wrong.
    pub fn despite(&self, report: &RehearsalReport) -> Option<Finish> {
        let of_writes = report.differences.iter().filter(|one| one.step.is_some());
        let names =
            of_writes.filter_map(|one| Some(format!("{}.{}", one.table, one.column.as_ref()?)));
        (!report.has_wrong_charge).then(|| Finish {
            accepted: Vec::from_iter(names.collect::<BTreeSet<_>>()),
            ..self.0.clone()
        })
    }
}

impl Finish {
    fn new(schema: &str, work: Work) -> Self {
        Self {
            schema: schema.to_owned(),
            work,
            accepted: Vec::new(),
        }
    }

    pub fn answered(schema: &str, handler: Handler) -> Self {
        Self::new(schema, Work::Resend(handler))
    }

    /// Returns the section of the rows that `init` has learned, after an empty line.
    pub fn step_section(&self) -> String {
        let Work::Rows(step, writes) = &self.work else {
            return String::new();
        };
        let lines = step_lines(writes).join("\n");
        format!("\n{}.{}]\n{lines}\n", heading(&self.schema), step.as_str())
    }

    /// Returns the configuration with this part of `[finish]`. One that exists keeps its other settings.
    pub fn add_to(&self, config: &str) -> Result<String, String> {
        let mut text = self.add_accepted_differences(config)?;
        let heading = format!("{}]\n", heading(&self.schema));
        let start = text.find(&format!("\n{heading}"));
        if let Work::Resend(handler) = &self.work {
            let section = format!("{heading}{}", handler.lines());
            match start {
                Some(start) => text.replace_range(start + 1..=start + heading.len(), &section),
                None => append_section(&mut text, &section),
            }
            return Ok(text);
        }
        if !has_key(&text, &self.schema, None) {
            append_section(&mut text, &format!("{ABOUT_ROWS}{heading}"));
        }
        match &self.work {
            Work::Command(step, words) => {
                let key = match step {
                    RehearsedRecoveryStep::Adopt => "command",
                    RehearsedRecoveryStep::Fail => "fail_command",
                };
                text = set(&text, &self.schema, key, Array::from_iter(words))?;
            }
            Work::Section(_, section) => append_section(&mut text, section),
            Work::Rows(..) | Work::Resend(_) => {
                append_section(&mut text, self.step_section().trim_start());
            }
        }
        super::parse(&text)?;
        let is_told = |key| has_key(&text, &self.schema, Some(key));
        if is_told("late_worker") || is_told("worker_life") {
            return Ok(text);
        }
        set(&text, &self.schema, "worker_life", ASSUMED_WORKER_LIFE)
    }

    fn add_accepted_differences(&self, config: &str) -> Result<String, String> {
        if self.accepted.is_empty() {
            return Ok(config.to_owned());
        }
        let mut document = super::parse(config)?;
        let schema = schema_section(&mut document, &self.schema)?;
        let listed = schema.get("accepted_differences").and_then(Item::as_array);
        let listed: Vec<&str> = listed
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .collect();
        let mut new = self.accepted.clone();
        new.retain(|name| !listed.contains(&name.as_str()));
        extend_list(schema, "accepted_differences", &new)?;
        Ok(document.to_string())
    }
}

impl Handler {
    fn lines(&self) -> String {
        let off = match self.second_delivery {
            SecondDelivery::ChangesNothing => "",
            SecondDelivery::MayRepeatWork => "# ",
        };
        let at_once = match self.deliveries {
            Deliveries::Overlapping => CONCURRENT_RESENDS,
            Deliveries::OneAtATime => 1,
        };
        format!(
            "## A resume has Stripe's CLI send the missed events to this endpoint again.\nresend = \"{}\"\n\
             ## Only if a second delivery changes nothing. Without it, a resume waits until Stripe's own retries are over.\n\
             {off}idempotent_handler = true\n\
             ## Up to {CONCURRENT_RESENDS} deliveries may overlap, unless your handler changes stock or a balance without a lock.\n\
             resend_at_once = {at_once}\n",
            self.endpoint
        )
    }
}

/// Whether a configuration has a `[finish]`, and in it this key if one is given.
pub fn has_key(config: &str, schema: &str, key: Option<&str>) -> bool {
    let document = config.parse::<DocumentMut>().unwrap_or_default();
    let schemas = document.get("schemas");
    let finish = schemas.and_then(|all| all.get(schema)?.get("finish"));
    finish.is_some_and(|finish| key.is_none_or(|key| finish.get(key).is_some()))
}

/// Sets a key of `[finish]`. `late_worker` takes the place of `worker_life`.
pub fn set(
    config: &str,
    schema: &str,
    key: &str,
    value: impl Into<Value>,
) -> Result<String, String> {
    let mut document = super::parse(config)?;
    let finish = get_or_create_section(schema_section(&mut document, schema)?, "finish")?;
    if key == "late_worker" {
        finish.remove("worker_life");
    }
    finish.insert(key, toml_edit::value(value));
    Ok(document.to_string())
}

/// Returns the heading of a schema's `[finish]` without the closing bracket.
pub(crate) fn heading(schema: &str) -> String {
    format!("[schemas.{}.finish", Key::new(schema).display_repr())
}

/// Returns one line for each table that a step writes.
pub(crate) fn step_lines(step: &StepWrites) -> Vec<String> {
    let rows = step.rows.iter().filter(|row| !row.values.is_empty());
    let rows: Vec<&RowWrite> = rows.collect();
    rows.chunk_by(|row, next| row.target == next.target)
        .filter_map(table_line)
        .collect()
}

fn table_line(rows: &[&RowWrite]) -> Option<String> {
    let key = match &rows.first()?.target {
        Target::Own(kind) => kind.mapped_table_config_name().to_owned(),
        Target::Insert(name) => format!("insert.{}", Key::new(name).display_repr()),
    };
    let mut tables = rows
        .iter()
        .map(|row| inline_table(row.values.iter().map(|(column, value)| (column, value))));
    let value = match rows {
        [_] => tables.next()?,
        _ => Value::Array(tables.collect()),
    };
    Some(format!("{key} = {value}"))
}

fn inline_table<'j>(fields: impl Iterator<Item = (&'j String, &'j Json)>) -> Value {
    let table: InlineTable = fields.map(|(key, value)| (key, to_toml(value))).collect();
    table.into()
}

fn to_toml(value: &Json) -> Value {
    match value {
        Json::Null => "{null}".into(),
        Json::Bool(flag) => (*flag).into(),
        Json::Number(number) => number
            .as_i64()
            .map_or_else(|| number.as_f64().unwrap_or_default().into(), Value::from),
        Json::String(text) => text.into(),
        Json::Array(items) => Value::Array(items.iter().map(to_toml).collect()),
        Json::Object(fields) => inline_table(fields.iter()),
    }
}
