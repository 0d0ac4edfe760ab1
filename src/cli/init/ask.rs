//! Asks the user what the rows do not prove. The default answer stands in brackets.

mod finish;
mod recovery;
mod resend;
mod tables;

pub use finish::{
    ask_for_unknown_column_values, ask_how_long_late_worker_may_run, ask_to_enable_resume_writes,
    ask_to_ignore_tables,
};
pub use recovery::ask_for_provider_key;
pub use resend::ask_for_webhook_handler;
pub use tables::{
    ask_about_guesses, ask_for_order_table, ask_for_paid_mark, ask_for_payments_table,
};

use std::io::BufRead;

use discover::{Candidate, STRIPE};

use super::show::print_wrapped;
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
        print_wrapped("", &format!("{question} [{proposed}]"), out);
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

    /// Lists the candidates, and asks until the answer is one of them, "none of these", or a text that `is_allowed` accepts.
    /// Returns `None` at the end of the input.
    fn choose(
        &mut self,
        question: &Question<'_>,
        is_allowed: impl Fn(&str) -> bool,
        out: &mut Out<'_>,
    ) -> Option<Choice> {
        let candidates = question.candidates;
        // Where the answers are numbers themselves, a position could be mistaken for one.
        let is_numbered = candidates
            .iter()
            .all(|candidate| candidate.answer.parse::<i64>().is_err());
        let width = candidates
            .iter()
            .map(|candidate| candidate.answer.chars().count())
            .max()
            .unwrap_or(0);
        out.print_line("");
        print_wrapped("", question.text, out);
        for (number, Candidate { answer, evidence }) in (1_usize..).zip(candidates) {
            let number = if is_numbered {
                number.to_string()
            } else {
                String::new()
            };
            out.print_line(format!("{number:>3}  {answer:width$}  {evidence}").trim_end());
        }
        out.print_line(&format!("{USER_INPUT_FOR_NONE:>3}  none of these"));
        loop {
            let reply = self.prompt_user(
                "Your answer",
                question.default.unwrap_or(USER_INPUT_FOR_NONE),
                out,
            )?;
            let number = reply.parse::<usize>().ok();
            let mut numbered = (1..).zip(candidates);
            if let Some((_, chosen)) = numbered.find(|(own, candidate)| {
                candidate.answer == reply || (is_numbered && number == Some(*own))
            }) {
                return Some(Choice::Answer(chosen.answer.clone()));
            }
            if reply == USER_INPUT_FOR_NONE
                || reply.eq_ignore_ascii_case("none")
                || reply == "none of these"
            {
                return Some(Choice::None);
            }
            let is_wrong_position = is_numbered && number.is_some();
            if question.default == Some(&reply) || (is_allowed(&reply) && !is_wrong_position) {
                return Some(Choice::Answer(reply));
            }
            out.print_line(&format!("  {reply} is not one of the choices."));
        }
    }

    /// Asks for a yes or a no.
    fn confirm(&mut self, question: &str, proposed: &str, out: &mut Out<'_>) -> Option<bool> {
        let reply = self.ask_choice(question, proposed, &["yes", "y", "no", "n"], out)?;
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

struct Question<'q> {
    text: &'q str,
    candidates: &'q [Candidate],
    /// What an empty line answers. Without it, that is "none of these".
    default: Option<&'q str>,
}

enum Choice {
    Answer(String),
    None,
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
