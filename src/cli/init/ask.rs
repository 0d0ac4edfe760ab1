//! Asks the user about uncertain guesses, one question per line, with the default answer in
//! brackets.

mod finish;
mod recovery;

pub use finish::{
    ask_for_unknown_column_values, ask_how_long_late_worker_may_run, ask_to_enable_resume_writes,
};
pub use recovery::ask_for_provider_key;

use std::io::BufRead;

use discover::{
    Basis, DiscoveredDatabase, ProposedFieldMapping, ProposedTableMapping, STRIPE, Table,
};
use mapping::ColumnRoleSource;

use super::show::format_mapped_field_source;
use crate::cli::out::Out;
use payments::environment::Environment;
use toml_edit::Value;

/// The source of the user's answers. At the end of the input, the remaining proposals are kept as
/// unconfirmed.
pub struct PromptInputReader<'a> {
    pub input: &'a mut dyn BufRead,
}

impl PromptInputReader<'_> {
    /// Prints a question and reads the user's answer. An empty line accepts the default, which is shown in brackets.
    pub(super) fn prompt_user(
        &mut self,
        question: &str,
        proposed: &str,
        out: &mut Out<'_>,
    ) -> Option<String> {
        out.print_line(&format!("{question} [{proposed}]"));
        let mut line = String::new();
        let read = self.input.read_line(&mut line).unwrap_or(0);
        let reply = line.trim();
        (read > 0).then(|| {
            if reply.is_empty() {
                proposed.to_owned()
            } else {
                reply.to_owned()
            }
        })
    }

    /// Asks a question whose proposed answer is yes.
    fn confirm(&mut self, question: &str, out: &mut Out<'_>) -> Option<bool> {
        let reply = self.ask_choice(question, "yes", &["yes", "y", "no", "n"], out)?;
        Some(reply.starts_with('y'))
    }

    /// Repeats the question until the answer is one of `known`.
    pub(super) fn ask_choice(
        &mut self,
        question: &str,
        proposed: &str,
        known: &[&str],
        out: &mut Out<'_>,
    ) -> Option<String> {
        loop {
            let reply = self.prompt_user(question, proposed, out)?;
            if reply == proposed || reply == USER_INPUT_FOR_NONE || known.contains(&reply.as_str())
            {
                return Some(reply);
            }
            out.print_line(&format!(
                "  {reply} is not one of the choices: {}",
                known.join(", ")
            ));
        }
    }
}

/// The text that the user types to answer "there is none".
const USER_INPUT_FOR_NONE: &str = "-";

/// The questions that ask which column holds each field of the table mapping.
const COLUMN_MAPPING_QUESTIONS: &[(&str, &str)] = &[
    (
        "order_id",
        "Which column holds the id of the order that the payment is for?",
    ),
    ("amount", "Which column holds the amount?"),
    ("currency", "Which column holds the currency?"),
    ("status", "Which column holds the status?"),
    ("provider", "Which column names the payment provider?"),
    (
        "provider_ref",
        "Which column holds the provider's id of the payment?",
    ),
    (
        "provider_key",
        "Which column holds the idempotency key that is sent to the provider?",
    ),
    (
        "created_at",
        "Which column holds the time when the row was created?",
    ),
    ("key", "Which column holds the idempotency key?"),
    ("id", "Which column identifies a row?"),
    (
        "amount_unit",
        "Is the amount in minor units (such as cents) or major units (such as euros)?",
    ),
    (
        "order_paid",
        "Some orders have more than one paid payment. Should an order be paid \"once\" \
         (these are double payments) or \"several\" times (as with renewals)? \"several\" \
         turns off the double-payment rule.",
    ),
];

const PAYMENT_STATE_CHOICES: &[&str] = &[
    "created",
    "open",
    "unknown",
    "succeeded",
    "refunded",
    "failed",
];

/// Asks the user about every uncertain guess in the proposed table mapping, and replaces the guess with the answer.
pub fn ask_about_uncertain_guesses(
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let has_currency = found.currency_column_or_expression().is_some();
    let tables = &found.tables;
    if let Some(payments) = &mut found.proposal.payments {
        ask_for_uncertain_columns(payments, tables, answers, out);
        if !has_currency {
            ask_for_currency(payments, answers, out);
        }
        ask_for_status_meanings(payments, answers, out);
    }
    if let Some(records) = &mut found.proposal.records
        && records.basis == Basis::Guess
    {
        let key = records.column("key").unwrap_or(USER_INPUT_FOR_NONE);
        let question = format!(
            "Are idempotency keys stored in table {}, column {key}?",
            records.from
        );
        match answers.prompt_user(&question, "yes", out).as_deref() {
            Some("yes" | "y") => records.basis = Basis::Answered,
            Some(_) => {
                found.proposal.remove_idempotency_link();
                found.proposal.records = None;
            }
            None => {}
        }
    }
    if let Some(records) = &mut found.proposal.records {
        ask_for_uncertain_columns(records, tables, answers, out);
    }
    recovery::ask_recovery_questions(&mut found.proposal, answers, out);
}

/// Asks which table holds the payments, if that is uncertain. The caller must then propose the
/// mapping again.
pub fn ask_for_payments_table(
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<String> {
    let payments = found
        .proposal
        .payments
        .as_ref()
        .filter(|found| found.basis == Basis::Guess)?;
    let known: Vec<&str> = found
        .tables
        .iter()
        .map(|table| table.written.as_str())
        .collect();
    let chosen = answers.ask_choice(
        "Which table holds the payments?",
        &payments.from,
        &known,
        out,
    )?;
    if chosen == USER_INPUT_FOR_NONE {
        found.proposal.remove_idempotency_link();
        found.proposal.payments = None;
        return None;
    }
    Some(chosen)
}

fn ask_for_uncertain_columns(
    relation: &mut ProposedTableMapping,
    tables: &[Table],
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let table = tables.iter().find(|table| table.written == relation.from);
    let known: Vec<&str> = table
        .iter()
        .flat_map(|table| &table.columns)
        .map(|column| column.name.as_str())
        .collect();
    for (role, question) in COLUMN_MAPPING_QUESTIONS {
        let Some(entry) = relation
            .entries
            .iter_mut()
            .find(|entry| entry.role == *role)
        else {
            continue;
        };
        if entry.basis != Basis::Guess {
            continue;
        }
        let known = match *role {
            "amount_unit" => &["minor", "major"],
            "order_paid" => &["once", "several"],
            _ => known.as_slice(),
        };
        match answers.ask_choice(
            question,
            &format_mapped_field_source(&entry.source),
            known,
            out,
        ) {
            Some(none) if none == USER_INPUT_FOR_NONE => {
                relation.entries.retain(|entry| entry.role != *role);
            }
            Some(same) if same == format_mapped_field_source(&entry.source) => {
                entry.basis = Basis::Answered;
            }
            Some(column) => {
                *entry = ProposedFieldMapping {
                    source: ColumnRoleSource::One(column),
                    basis: Basis::Answered,
                    ..entry.clone()
                }
            }
            None => return,
        }
    }
}

/// Asks the user for the currency if no column of the payments table holds it. The answer applies to every payment row.
fn ask_for_currency(
    payments: &mut ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    if payments.field_mapping_for_role("currency").is_some()
        || payments.field_mapping_for_role("amount").is_none()
    {
        return;
    }
    let question =
        "No column holds the currency. Which currency are the amounts in (for example, EUR)?";
    let reply = answers
        .prompt_user(question, USER_INPUT_FOR_NONE, out)
        .map(|code| code.to_uppercase());
    if let Some(code) =
        reply.filter(|code| code.len() == 3 && code.chars().all(|c| c.is_ascii_uppercase()))
    {
        payments.entries.push(ProposedFieldMapping {
            role: "currency",
            source: ColumnRoleSource::Value(code),
            basis: Basis::Answered,
        });
    }
}

/// Asks for the meaning of each status value that was not recognised.
fn ask_for_status_meanings(
    payments: &mut ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    for word in std::mem::take(&mut payments.unnamed) {
        let question = format!(
            "What does the status {word} mean: {}?",
            PAYMENT_STATE_CHOICES.join(", ")
        );
        let reply = answers.ask_choice(&question, USER_INPUT_FOR_NONE, PAYMENT_STATE_CHOICES, out);
        let Some(state) = PAYMENT_STATE_CHOICES
            .iter()
            .find(|state| Some(**state) == reply.as_deref())
        else {
            payments.unnamed.push(word);
            continue;
        };
        match payments
            .entries
            .iter_mut()
            .find(|entry| entry.role == *state)
        {
            Some(ProposedFieldMapping {
                source: ColumnRoleSource::Many(words),
                ..
            }) => words.push(word),
            _ => payments.entries.push(ProposedFieldMapping {
                role: state,
                source: ColumnRoleSource::Many(vec![word]),
                basis: Basis::Answered,
            }),
        }
    }
}

/// Asks which kind of environment the database is.
pub fn ask_for_environment_kind(
    proposed: Environment,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Environment {
    let question = "Is this database production, staging or development?";
    let kinds = ["production", "staging", "development"];
    let answer = answers.ask_choice(question, proposed.kind.as_str(), &kinds, out);
    answer.and_then(|word| word.parse().ok()).map_or(
        proposed,
        discover::environment::default_environment_for_kind,
    )
}

/// Offers to add Stripe as a provider, and returns its configuration section. An empty answer declines, because
/// accepting sends requests.
pub fn offer_to_add_stripe(
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<String> {
    let question = "These payments seem to go to Stripe. Add it as a provider and look up five paid payments now? \
     This needs a restricted, read-only API key in UNSTUCK_STRIPE_KEY.";
    let answer = answers.ask_choice(question, "no", &["yes", "y", "no", "n"], out)?;
    if !answer.starts_with('y') {
        return None;
    }
    let mut section = "[providers.stripe]\nsecret_env = \"UNSTUCK_STRIPE_KEY\"\n".to_owned();
    let usual = provider::built_in_adapter(STRIPE)?.address?;
    loop {
        let address =
            answers.prompt_user("What is the base URL of the Stripe API?", &usual, out)?;
        match provider::check_address(&address) {
            Ok(_) if address == usual => return Some(section),
            Ok(_) => {
                section.extend(["base_url = ", &Value::from(address).to_string(), "\n"]);
                return Some(section);
            }
            Err(why) => out.print_line(&format!("  The address {why}.")),
        }
    }
}
