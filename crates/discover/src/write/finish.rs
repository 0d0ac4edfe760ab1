//! The `[finish]` that is turned on.
//!
//! Only a [`Finish`] can be added to the configuration, and its fields are private. One comes from a [`Trial`] that has
//! passed its rehearsal, or from a person who has named the webhook handler. A step that holds a guess never becomes a trial.
//!
//! A step also stays off while it depends on a guess that no rehearsal can test: the table of orders, the time zone, or
//! what marks a payment as paid. Accepting the comparison with Enter therefore does not confirm a guess about the orders
//! or about that mark.

use payments::application::CONCURRENT_RESENDS;
use payments::terms::{SecondDelivery, SendFence};
use rehearsal::footprint::table::names_table;
use rehearsal::history::RehearsedRecoveryStep;
use rehearsal::report::RehearsalReport;
use serde_json::Value as Json;
use toml_edit::{Array, DocumentMut, InlineTable, Key, Value};

use super::offered::Offered;
use super::{append_section, extend_list, get_or_create_section, schema_section};
use crate::ProposedResumeWrites;
use crate::infer::finish::proposal::{FILL_IN_MARKER, RowWrite, StepWrites, Target};

/// How long a worker is assumed to keep running after its lease has ended, unless a person says otherwise.
pub const ASSUMED_WORKER_LIFE: &str = "30m";

pub(crate) const CORRECTIONS: &str = "\
## With an approver, a resume may also correct a finished row, such as a failed payment that was charged.
corrections = true";

#[derive(Debug, Clone)]
pub struct Finish {
    schema: String,
    work: Work,
    /// The columns, as `TABLE.COLUMN`, in which a person lets a resume differ.
    accepted: Vec<String>,
    terms: Terms,
}

#[derive(Debug, Clone)]
enum Work {
    Rows(Vec<(RehearsedRecoveryStep, StepWrites)>),
    /// Steps that are added to the `[finish]` of the file.
    FurtherRows(Vec<(RehearsedRecoveryStep, StepWrites)>),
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

/// What no row shows about the service's workers. The defaults are safe for any service.
#[derive(Debug, Clone, Default)]
pub struct Terms {
    pub late_worker: LateWorker,
    pub retry_command: Vec<String>,
    pub send: SendFence,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum LateWorker {
    #[default]
    NotKnown,
    Guarded,
    /// A worker has certainly stopped after this duration, such as `5m`.
    LivesFor(String),
}

/// A `[finish]` without a guess that has not been rehearsed yet.
#[derive(Debug, Clone)]
pub struct Trial(Finish);

impl ProposedResumeWrites {
    /// Returns the steps whose values are all proven or answered. Marking as failed comes only with marking as paid.
    pub fn trial(&self, schema: &str) -> Option<Trial> {
        let steps = self.steps.clone().into_iter();
        let complete: Vec<_> = steps.take_while(|(_, step)| step.is_complete()).collect();
        if complete.is_empty() {
            return None;
        }
        Some(Trial(Finish {
            accepted: self.accepted.clone(),
            ..Finish::new(schema, Work::Rows(complete))
        }))
    }

    /// Returns the step that marks as failed, for a `[finish]` that already marks as paid.
    pub fn trial_of_fail(&self, schema: &str) -> Option<Trial> {
        let step = RehearsedRecoveryStep::Fail;
        let writes = self
            .steps
            .get(&step)
            .filter(|writes| writes.is_complete())?;
        Some(Trial(Finish {
            accepted: self.accepted.clone(),
            ..Finish::new(schema, Work::FurtherRows(vec![(step, writes.clone())]))
        }))
    }

    /// Returns a configuration that marks as paid with only the known values. Its rehearsal shows the tables that no
    /// answer about a column could mend.
    pub fn rehearsal_of_known_values(&self, schema: &str, config: &str) -> Option<String> {
        let (step, writes) = self.steps.first_key_value()?;
        let known = Some(writes.without_guesses()).filter(StepWrites::is_complete)?;
        let finish = Finish::new(schema, Work::Rows(vec![(*step, known)]));
        finish.add_to(config).ok()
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

    /// Returns the configuration to rehearse.
    pub fn rehearsal(&self, config: &str) -> Result<String, String> {
        self.0.add_to(config)
    }

    /// Returns the `[finish]` if the report of its rehearsal has nothing against it.
    pub fn pass(&self, report: &RehearsalReport) -> Option<Finish> {
        let has_passed = match &self.0.work {
            Work::Rows(steps) | Work::FurtherRows(steps) => steps
                .iter()
                .all(|(step, _)| report.validates_recovery_step(*step)),
            Work::Resend(_) => report.differences.is_empty(),
        };
        let mut finish = has_passed.then(|| self.0.clone())?;
        finish.accepted.retain(|name| {
            let (table, column) = name.rsplit_once('.').unwrap_or_default();
            report.accepted.iter().any(|difference| {
                difference.column.as_deref() == Some(column)
                    && names_table(table, &difference.table)
            })
        });
        Some(finish)
    }

    pub fn without_last_step(mut self) -> Option<Self> {
        let Work::Rows(steps) = &mut self.0.work else {
            return None;
        };
        steps.pop();
        (!steps.is_empty()).then_some(self)
    }
}

impl Finish {
    fn new(schema: &str, work: Work) -> Self {
        Self {
            schema: schema.to_owned(),
            work,
            accepted: Vec::new(),
            terms: Terms::default(),
        }
    }

    pub fn answered(schema: &str, handler: Handler) -> Self {
        Self::new(schema, Work::Resend(handler))
    }

    #[must_use]
    pub fn with_terms(self, terms: Terms) -> Self {
        Self { terms, ..self }
    }

    fn steps(&self) -> &[(RehearsedRecoveryStep, StepWrites)] {
        match &self.work {
            Work::Rows(steps) | Work::FurtherRows(steps) => steps,
            Work::Resend(_) => &[],
        }
    }

    pub fn marks_as_failed(&self) -> bool {
        let mut steps = self.steps().iter();
        steps.any(|(step, _)| *step == RehearsedRecoveryStep::Fail)
    }

    /// Returns the sections of the steps, each after an empty line.
    pub fn step_sections(&self) -> String {
        let mut text = String::new();
        for (step, writes) in self.steps() {
            text.extend(["\n", &heading(&self.schema), ".", step.as_str(), "]\n"]);
            text.extend(step_lines(writes).into_iter().map(|line| line + "\n"));
        }
        text
    }

    /// Returns the configuration with this `[finish]`. The one of a preset keeps its other settings.
    pub fn add_to(&self, config: &str) -> Result<String, String> {
        let mut text = self.add_accepted_differences(config)?;
        let heading = format!("{}]\n", heading(&self.schema));
        let section = match &self.work {
            Work::Rows(_) => format!(
                "## What `unstuck resume` writes to your tables. After a change, run `unstuck rehearse` and `unstuck install --apply`.\n\
                 {heading}{}{CORRECTIONS}\n{}",
                self.terms.lines(),
                self.step_sections()
            ),
            Work::FurtherRows(_) => {
                append_section(&mut text, self.step_sections().trim_start());
                return Ok(text);
            }
            Work::Resend(handler) => format!("{heading}{}", handler.lines()),
        };
        match text.find(&format!("\n{heading}")) {
            Some(start) => text.replace_range(start + 1..=start + heading.len(), &section),
            None => append_section(&mut text, &section),
        }
        Ok(text)
    }

    fn add_accepted_differences(&self, config: &str) -> Result<String, String> {
        if self.accepted.is_empty() {
            return Ok(config.to_owned());
        }
        let (offered, text) = Offered::split_off(config, &self.schema);
        let mut document = text.parse::<DocumentMut>().map_err(|why| why.to_string())?;
        let schema = schema_section(&mut document, &self.schema)?;
        extend_list(schema, "accepted_differences", &self.accepted)?;
        let mut text = document.to_string();
        offered.insert_into(&mut text, &self.schema);
        Ok(text)
    }
}

impl Terms {
    fn lines(&self) -> String {
        let mut lines = match &self.late_worker {
            LateWorker::NotKnown => format!("worker_life = \"{ASSUMED_WORKER_LIFE}\"\n"),
            LateWorker::Guarded => "late_worker = \"guarded\"\n".to_owned(),
            LateWorker::LivesFor(life) => format!("worker_life = {}\n", Value::from(life)),
        };
        if !self.retry_command.is_empty() {
            let command: Array = self.retry_command.iter().collect();
            lines.extend(["retry_command = ", &command.to_string(), "\n"]);
        }
        if self.send == SendFence::Declared {
            lines.push_str("fenced_send = true\n");
        }
        lines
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

/// Whether the `[finish]` of a configuration says nothing about corrections. A team that has turned them off has decided.
pub fn leaves_corrections_open(config: &str, schema: &str) -> bool {
    let document = config.parse::<DocumentMut>().unwrap_or_default();
    let finish = document
        .get("schemas")
        .and_then(|all| all.get(schema)?.get("finish")?.as_table());
    finish.is_some_and(|finish| !finish.contains_key("corrections"))
}

pub fn allow_corrections(config: &str, schema: &str) -> Result<String, String> {
    let mut document = config
        .parse::<DocumentMut>()
        .map_err(|why| why.to_string())?;
    let finish = get_or_create_section(schema_section(&mut document, schema)?, "finish")?;
    finish.insert("corrections", toml_edit::value(true));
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
        Json::Number(number) => number.as_i64().map_or(FILL_IN_MARKER.into(), Value::from),
        Json::String(text) => text.into(),
        Json::Array(items) => Value::Array(items.iter().map(to_toml).collect()),
        Json::Object(fields) => inline_table(fields.iter()),
    }
}
