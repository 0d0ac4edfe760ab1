//! The settings that `init` writes commented out until a person has turned them on.
//!
//! A commented-out setting has one `#` in front and an explanation has two, so removing one from every line
//! leaves valid TOML.

use crate::infer::finish::proposal::{FILL_IN_MARKER, StepWrites};
use crate::write::finish::{CORRECTIONS, heading, step_lines};
use crate::{ProposedDatabaseMapping, ProposedResumeWrites};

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
    let missing = roles.iter().filter(|(role, _, is_required, _)| {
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

pub fn commented_out_resume_config(
    schema: &str,
    proposal: &ProposedDatabaseMapping,
    finish: &ProposedResumeWrites,
    left_out: &[String],
) -> String {
    let heading = heading(schema);
    let mut steps = String::new();
    for (step, writes) in &finish.steps {
        let lines = commented_out_resume_step(proposal, writes);
        steps.extend(["#\n# ", &heading, ".", step.as_str(), "]\n", &lines]);
    }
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
    let corrections = CORRECTIONS.replace('\n', "\n# ");
    format!("{block}# {heading}]\n{LATE_WORKER_SETTING_HELP}{corrections}\n{steps}")
}

fn commented_out_resume_step(proposal: &ProposedDatabaseMapping, step: &StepWrites) -> String {
    let mut text = String::new();
    if !step.has_example {
        text.push_str(NO_EXAMPLE_ROW_COMMENT);
    }
    for role in &step.guessed_roles {
        text.extend([
            "## Is ",
            role,
            " right? It is a guess, and this step depends on it.\n",
        ]);
    }
    let lines = step_lines(step);
    for line in &lines {
        if line.starts_with("orders = ") {
            text.push_str(&order_status_questions(step));
        }
        text.push_str(&comment_out(line));
    }
    if proposal.outbox.is_some() && !lines.iter().any(|line| line.starts_with("insert.")) {
        text.push_str(NO_OUTBOX_ROW_COMMENT);
    }
    text
}

fn order_status_questions(step: &StepWrites) -> String {
    let mut text = String::new();
    for (column, candidates) in &step.order_statuses {
        let answers = candidates
            .iter()
            .map(|candidate| format!("  {}: {}", candidate.answer, candidate.evidence));
        for line in std::iter::once(order_status_question(column)).chain(answers) {
            text.extend(["## ", &line.replace(char::is_control, " "), "\n"]);
        }
    }
    text
}

pub fn order_status_question(column: &str) -> String {
    format!("Which {column} does an order have right after it is paid?")
}

/// A name or a status word may hold a line break, which must not end the comment.
fn comment_out(line: &str) -> String {
    format!("# {}\n", line.replace('\n', "\n# "))
}
