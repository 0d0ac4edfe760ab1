//! The text of `[finish]`, and of the settings that `init` writes commented out until a person has turned them on.
//!
//! A commented-out setting has one `#` in front and an explanation has two, so removing one from every line
//! leaves valid TOML.

use crate::{Assignments, FILL_IN, Finish, FinishStep, Proposal};
use rehearsal::history::Step;
use serde_json::Value as Json;
use toml_edit::{Array, InlineTable, Key, Value};

const PROVIDER_KEY: &str = "\
## The idempotency key that your service sends to the provider. This line is only an example: copy the form from your
## code, because a wrong one makes every charge look absent. Leave it out if your service sends no key.
";

const FINISH: &str = "\
## What `unstuck resume` writes to your tables. Nothing is written while this is commented out.
## To turn it on, run `unstuck init` again, or remove one # from each line and check it with `unstuck rehearse`.
";

/// The forms that a value of `[finish]` can have.
pub const VALUE_FORMS: &str = "\
A value is a constant, or a text with {ref}, {payment}, {order}, {key}, {amount}, {currency}, {now}, {uuid}, {null},
{record.COLUMN} or {payment.COLUMN}. Anything else is SQL, such as { sql = \"{now} + interval '7 days'\" }.";

const LATE_WORKER: &str = "\
## Turn on one of the next two lines: the first if a worker's last write checks the status and rolls back, hits a unique
## index or is SERIALIZABLE; otherwise the second, with the time after its lease by which a worker is certainly gone.
## late_worker = \"guarded\"
## worker_life = \"15m\"
";

const INSERTS_PAYMENT: &str = "\
## No unfinished payment status was found, so resume inserts the payment row. If your service writes that row before
## it calls the provider, first list its status under `open` in the payments section.
";

const NO_LINK: &str = "\
## No link between a record and its payment was found. First set `record` in the payments section.
";

const NO_EXAMPLE: &str = "## No finished row with this outcome was found, so these values are guessed from the \
     column names.\n";

const NO_EVENT: &str = "## No outbox row was found for this outcome. If your service writes one, add it here with `insert`.\n";

/// The lines for the end of a table's section.
pub fn section_lines(name: &str, proposal: &Proposal) -> String {
    let (section, template) = match proposal.separate_records() {
        Some(records) if records.get("scope").is_some() => ("idempotency_keys", "{scope}:{key}"),
        Some(_) => ("idempotency_keys", "{key}"),
        None => ("payments", "{payment}"),
    };
    let mut lines = String::new();
    if name == section && !proposal.has_provider_key() {
        lines.push_str(PROVIDER_KEY);
        lines.extend(["# provider_key = { template = \"", template, "\" }\n"]);
    }
    lines
}

/// The heading of a schema's `[finish]` section, without the closing bracket.
pub fn finish_heading(schema: &str) -> String {
    format!("[schemas.{}.finish", Key::new(schema).display_repr())
}

pub fn finish_block(schema: &str, proposal: &Proposal, finish: &Finish) -> String {
    let heading = finish_heading(schema);
    let steps = [("adopt", &finish.adopt), ("fail", &finish.fail)]
        .map(|(name, step)| format!("#\n# {heading}.{name}]\n{}", step_lines(proposal, step)))
        .concat();
    let mut block = FINISH.to_owned();
    block.extend(VALUE_FORMS.lines().flat_map(|line| ["## ", line, "\n"]));
    if steps.contains(FILL_IN) {
        block.extend([
            "## Replace each ",
            FILL_IN,
            ": that value differs between rows or may be a customer's data, so it was not copied.\n",
        ]);
    }
    if proposal.inserts_payment() {
        block.push_str(INSERTS_PAYMENT);
    }
    if proposal.lacks_link() {
        block.push_str(NO_LINK);
    }
    format!("{block}# {heading}]\n{LATE_WORKER}{steps}")
}

fn step_lines(proposal: &Proposal, step: &FinishStep) -> String {
    let mut lines = String::new();
    if !step.has_example {
        lines.push_str(NO_EXAMPLE);
    }
    lines.extend(setting("idempotency_keys", &step.record));
    lines.extend(setting("payments", &step.payment));
    lines.extend(setting("orders", &step.order));
    if proposal.outbox.is_some() {
        lines.push_str(&setting("insert.outbox", &step.event).unwrap_or(NO_EVENT.to_owned()));
    }
    lines
}

fn setting(key: &str, assignments: &Assignments) -> Option<String> {
    // A name or a status word may hold a line break, which must not end the comment.
    let line = assignment(key, assignments)?.replace('\n', "\n# ");
    Some(format!("# {line}\n"))
}

fn assignment(key: &str, assignments: &Assignments) -> Option<String> {
    let table = inline_table(assignments.iter().map(|(column, value)| (column, value)));
    (!assignments.is_empty()).then(|| format!("{key} = {table}"))
}

/// What happens when a worker outlives its lease. No row shows that.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LateWorker {
    Guarded,
    /// It is gone after this duration, such as `30m`.
    LivesFor(String),
}

/// The sections that turn these steps on.
pub fn finish_sections(
    schema: &str,
    finish: &Finish,
    steps: &[Step],
    late_worker: &LateWorker,
) -> String {
    let heading = finish_heading(schema);
    let mut lines = vec![
        "## What `unstuck resume` writes to your tables. After a change, run `unstuck rehearse` and `unstuck install --apply`.".to_owned(),
        format!("{heading}]"),
        match late_worker {
            LateWorker::Guarded => "late_worker = \"guarded\"".to_owned(),
            LateWorker::LivesFor(life) => format!("worker_life = {}", Value::from(life)),
        },
    ];
    for step in steps {
        let FinishStep {
            record,
            payment,
            order,
            event,
            ..
        } = finish.step(*step);
        lines.push(format!("\n{heading}.{}]", step.as_str()));
        let rows = [
            ("idempotency_keys", record),
            ("payments", payment),
            ("orders", order),
            ("insert.outbox", event),
        ];
        lines.extend(
            rows.into_iter()
                .filter_map(|(key, row)| assignment(key, row)),
        );
    }
    lines.join("\n") + "\n"
}

/// The lines of one step as they would be turned on.
pub fn step_section(schema: &str, finish: &Finish, step: Step) -> String {
    let sections = finish_sections(schema, finish, &[step], &LateWorker::Guarded);
    let own = sections.split_once("\n\n").map(|(_, own)| own);
    own.unwrap_or_default().to_owned()
}

fn inline_table<'j>(fields: impl Iterator<Item = (&'j String, &'j Json)>) -> InlineTable {
    fields.map(|(key, value)| (key, to_toml(value))).collect()
}

fn to_toml(value: &Json) -> Value {
    match value {
        Json::Null => "{null}".into(),
        Json::Bool(flag) => (*flag).into(),
        Json::Number(number) => number.as_i64().map_or(FILL_IN.into(), Value::from),
        Json::String(text) => text.into(),
        Json::Array(items) => Value::Array(items.iter().map(to_toml).collect::<Array>()),
        Json::Object(fields) => Value::InlineTable(inline_table(fields.iter())),
    }
}
