//! The text of `[finish]`, and of the settings that `init` writes commented out until a person has turned them on.
//!
//! A commented-out setting has one `#` in front and an explanation has two, so removing one from every line
//! leaves valid TOML.

use crate::{
    Basis, ColumnAssignments, FILL_IN_MARKER, ProposedDatabaseMapping, ProposedResumeWrites,
    ResumeStepWrites,
};
use rehearsal::history::RehearsedRecoveryStep;
use serde_json::Value as Json;
use toml_edit::{Array, InlineTable, Key, Value};

const PROVIDER_IDEMPOTENCY_KEY_HELP: &str = "\
## The idempotency key that your service sends to the provider. This line is only an example: copy the form from your
## code, because a wrong one makes every charge look absent. Leave it out if your service sends no key.
";

const RESUME_CONFIG_COMMENT: &str = "\
## What `unstuck resume` writes to your tables. Nothing is written while this is commented out.
## To turn it on, run `unstuck init` again, or remove one # from each line and check it with `unstuck rehearse`.
";

/// The help text on the forms that a value can have in `[finish]`, the configuration of what a resume writes.
pub const RESUME_VALUE_SYNTAX_HELP: &str = "\
A value is a constant, or a text with {ref}, {payment}, {order}, {key}, {amount}, {currency}, {now}, {uuid}, {null},
{found_ref}, {charge_id}, {card_brand}, {card_last4}, {record.COLUMN} or {payment.COLUMN}. Anything else is SQL, such as { sql = \"{now} + interval '7 days'\" }.";

const LATE_WORKER_SETTING_HELP: &str = "\
## Turn on one of the next two lines: the first if a worker's last write checks the status and rolls back, hits a unique
## index or is SERIALIZABLE; otherwise the second, with the time after its lease by which a worker is certainly gone.
## late_worker = \"guarded\"
## worker_life = \"15m\"
";

const CORRECTIONS_HELP: &str = "# With an approver, a resume may also correct a finished row, such as a failed payment that was charged.";

const CORRECTIONS_LINE: &str = "corrections = true";

const RESUME_INSERTS_PAYMENT_COMMENT: &str = "\
## No unfinished payment status was found, so resume inserts the payment row. If your service writes that row before
## it calls the provider, first list its status under `open` in the payments section.
";

const RECORD_NOT_LINKED_TO_PAYMENT_COMMENT: &str = "\
## No link between a record and its payment was found. First set `record` in the payments section.
";

const NO_EXAMPLE_ROW_COMMENT: &str = "## No finished row with this outcome was found, so these values are guessed from the \
     column names.\n";

const NO_OUTBOX_ROW_COMMENT: &str = "## No outbox row was found for this outcome. If your service writes one, add it here with `insert`.\n";

/// Returns the commented-out `provider_key` example for the end of a table's section, or nothing if the section needs
/// none.
pub(crate) fn commented_provider_key_lines(
    name: &str,
    proposal: &ProposedDatabaseMapping,
) -> String {
    let (section, template) = match proposal.idempotency_table_if_separate() {
        Some(records) if records.field_mapping_for_role("scope").is_some() => {
            ("idempotency_keys", "{scope}:{key}")
        }
        Some(_) => ("idempotency_keys", "{key}"),
        None => ("payments", "{payment}"),
    };
    let mut lines = String::new();
    if name == section && !proposal.maps_provider_idempotency_key() {
        lines.push_str(PROVIDER_IDEMPOTENCY_KEY_HELP);
        lines.extend(["# provider_key = { template = \"", template, "\" }\n"]);
    }
    lines
}

/// Returns a commented-out line for each required role that was not found.
pub(crate) fn missing_role_lines(name: &str, relation: &crate::ProposedTableMapping) -> String {
    let roles = name
        .parse()
        .map_or(&[][..], mapping::Relation::column_roles);
    let missing = roles.iter().filter(|(role, _, is_required)| {
        *is_required && relation.field_mapping_for_role(role).is_none()
    });
    missing
        .flat_map(|(role, ..)| {
            [
                "## No column was found for this required role.\n# ",
                role,
                " = \"\"\n",
            ]
        })
        .collect()
}

/// Returns the TOML heading of a schema's `[finish]` section, without the closing bracket.
pub fn resume_config_heading(schema: &str) -> String {
    format!("[schemas.{}.finish", Key::new(schema).display_repr())
}

pub fn commented_out_resume_config(
    schema: &str,
    proposal: &ProposedDatabaseMapping,
    finish: &ProposedResumeWrites,
    left_out: &[String],
) -> String {
    let heading = resume_config_heading(schema);
    let steps = [("adopt", &finish.adopt), ("fail", &finish.fail)]
        .map(|(name, step)| {
            format!(
                "#\n# {heading}.{name}]\n{}",
                commented_out_resume_step(proposal, step)
            )
        })
        .concat();
    let mut block = RESUME_CONFIG_COMMENT.to_owned();
    block.extend(
        RESUME_VALUE_SYNTAX_HELP
            .lines()
            .flat_map(|line| ["## ", line, "\n"]),
    );
    if steps.contains(FILL_IN_MARKER) {
        block.extend([
            "## Replace each ",
            FILL_IN_MARKER,
            ": your rows do not prove that value, or it may be a customer's data.\n",
        ]);
    }
    if !left_out.is_empty() {
        block.extend([
            "## Do not turn this on as it is: your service also writes ",
            &left_out.join(", ").replace('\n', " "),
            ".\n## Add those writes, let your application finish with `step` or `command`, or list the tables in `ignored_tables`.\n",
        ]);
    }
    if proposal.inserts_payment_on_completion() {
        block.push_str(RESUME_INSERTS_PAYMENT_COMMENT);
    }
    if proposal.lacks_idempotency_link() {
        block.push_str(RECORD_NOT_LINKED_TO_PAYMENT_COMMENT);
    }
    format!(
        "{block}# {heading}]\n{LATE_WORKER_SETTING_HELP}#{CORRECTIONS_HELP}\n# {CORRECTIONS_LINE}\n{steps}"
    )
}

fn commented_out_resume_step(
    proposal: &ProposedDatabaseMapping,
    step: &ResumeStepWrites,
) -> String {
    let mut lines = String::new();
    if !step.has_example {
        lines.push_str(NO_EXAMPLE_ROW_COMMENT);
    }
    for role in &step.guessed_roles {
        lines.extend([
            "## Is ",
            role,
            " right? It is a guess, and this step depends on it.\n",
        ]);
    }
    lines.extend(commented_out_assignment("idempotency_keys", &step.record));
    lines.extend(commented_out_assignment("payments", &step.payment));
    for (column, candidates) in &step.order_statuses {
        let answers = candidates
            .iter()
            .map(|candidate| format!("  {}: {}", candidate.answer, candidate.evidence));
        for line in std::iter::once(order_status_question(column)).chain(answers) {
            lines.extend(["## ", &line.replace(char::is_control, " "), "\n"]);
        }
    }
    lines.extend(commented_out_assignment("orders", &step.order));
    lines.extend(insert_lines(step).iter().map(|line| comment_out(line)));
    if proposal.outbox.is_some() && step.events.is_empty() {
        lines.push_str(NO_OUTBOX_ROW_COMMENT);
    }
    lines
}

fn commented_out_assignment(key: &str, assignments: &ColumnAssignments) -> Option<String> {
    Some(comment_out(&toml_assignment_line(key, assignments)?))
}

/// A name or a status word may hold a line break, which must not end the comment.
fn comment_out(line: &str) -> String {
    format!("# {}\n", line.replace('\n', "\n# "))
}

/// Returns one line for each table that a step inserts events into.
fn insert_lines(step: &ResumeStepWrites) -> Vec<String> {
    let tables = step.events.chunk_by(|one, other| one.0 == other.0);
    let line = |events: &[(String, ColumnAssignments)]| {
        let row = |(_, event): &(String, ColumnAssignments)| {
            inline_table(event.iter().map(|(column, value)| (column, value)))
        };
        let value = match events {
            [only] => Value::from(row(only)),
            several => Value::from(several.iter().map(row).collect::<Array>()),
        };
        Some(format!(
            "insert.{} = {value}",
            Key::new(&events.first()?.0).display_repr()
        ))
    };
    tables.filter_map(line).collect()
}

fn toml_assignment_line(key: &str, assignments: &ColumnAssignments) -> Option<String> {
    let table = inline_table(assignments.iter().map(|(column, value)| (column, value)));
    (!assignments.is_empty()).then(|| format!("{key} = {table}"))
}

/// What happens when a worker of the payment service outlives its lease. This cannot be learned from the rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LateWorkerBehaviour {
    Guarded,
    /// A worker has certainly stopped after this duration, such as `30m`.
    LivesFor(String),
}

/// Returns the TOML of the `[finish]` sections that enable these resume steps. A step that is a guess is left out.
pub fn enabled_resume_steps_toml(
    schema: &str,
    finish: &ProposedResumeWrites,
    steps: &[RehearsedRecoveryStep],
    late_worker: &LateWorkerBehaviour,
) -> String {
    let heading = resume_config_heading(schema);
    let mut lines = vec![
        "## What `unstuck resume` writes to your tables. After a change, run `unstuck rehearse` and `unstuck install --apply`.".to_owned(),
        format!("{heading}]"),
        match late_worker {
            LateWorkerBehaviour::Guarded => "late_worker = \"guarded\"".to_owned(),
            LateWorkerBehaviour::LivesFor(life) => format!("worker_life = {}", Value::from(life)),
        },
        format!("#{CORRECTIONS_HELP}\n{CORRECTIONS_LINE}"),
    ];
    for step in steps
        .iter()
        .filter(|step| finish.writes_for_step(**step).basis() != Basis::Guess)
    {
        let ResumeStepWrites {
            record,
            payment,
            order,
            ..
        } = finish.writes_for_step(*step);
        lines.push(format!("\n{heading}.{}]", step.as_str()));
        let rows = [
            ("idempotency_keys", record),
            ("payments", payment),
            ("orders", order),
        ];
        lines.extend(
            rows.into_iter()
                .filter_map(|(key, row)| toml_assignment_line(key, row)),
        );
        lines.extend(insert_lines(finish.writes_for_step(*step)));
    }
    lines.join("\n") + "\n"
}

pub fn order_status_question(column: &str) -> String {
    format!("Which {column} does an order have right after it is paid?")
}

fn inline_table<'j>(fields: impl Iterator<Item = (&'j String, &'j Json)>) -> InlineTable {
    fields
        .map(|(key, value)| (key, json_to_toml_value(value)))
        .collect()
}

fn json_to_toml_value(value: &Json) -> Value {
    match value {
        Json::Null => "{null}".into(),
        Json::Bool(flag) => (*flag).into(),
        Json::Number(number) => number.as_i64().map_or(FILL_IN_MARKER.into(), Value::from),
        Json::String(text) => text.into(),
        Json::Array(items) => Value::Array(items.iter().map(json_to_toml_value).collect::<Array>()),
        Json::Object(fields) => Value::InlineTable(inline_table(fields.iter())),
    }
}
