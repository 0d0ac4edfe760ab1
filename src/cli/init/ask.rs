//! Asks a person what the rows do not prove. The default answer stands in brackets.
//!
//! The mapping is corrected in `review`. Whatever only a write depends on is asked after "Set up resuming now?".

pub mod finish;
mod tables;
pub mod typed;

pub use tables::{
    OrderAnswer, ask_for_orders, ask_for_payments_table, ask_for_time_zone, ask_how_often_paid,
    table_named,
};

use std::io::BufRead;

use discover::Candidate;

use super::show::print_wrapped;
use crate::cli::out::Out;
use toml_edit::Value;

/// The source of the user's answers. A question has none if it is skipped, or at the end of the input.
pub struct PromptInputReader<'a> {
    pub input: &'a mut dyn BufRead,
}

impl PromptInputReader<'_> {
    /// Prints a question and reads the user's answer. An empty line accepts the default, which is shown in brackets.
    pub fn prompt_user(
        &mut self,
        question: &str,
        proposed: &str,
        out: &mut Out<'_>,
    ) -> Option<String> {
        if question != BELOW_CANDIDATES {
            out.print_line("");
        }
        print_wrapped("", &format!("{question} [{proposed}]"), out);
        let mut line = String::new();
        let read = self.input.read_line(&mut line).unwrap_or(0);
        let typed = line.trim();
        let reply = if typed.is_empty() { proposed } else { typed };
        (read > 0 && !reply.eq_ignore_ascii_case(SKIP)).then(|| reply.to_owned())
    }

    /// Like [`Self::choose`] without a default, where "none of these" is the same as no answer.
    pub(super) fn pick(
        &mut self,
        text: &str,
        candidates: &[Candidate],
        is_allowed: impl Fn(&str) -> bool,
        out: &mut Out<'_>,
    ) -> Option<String> {
        let question = Question {
            text,
            candidates,
            default: None,
        };
        match self.choose(&question, is_allowed, out)? {
            Choice::Answer(answer) => Some(answer),
            Choice::None => None,
        }
    }

    /// Lists the candidates, and asks until the answer is one of them, "none of these", or a text that `is_allowed` accepts.
    pub(super) fn choose(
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
            let label = format!("{number:>3}  {answer:width$}  ");
            if evidence.is_empty() || label.len() > MAX_LABEL_WIDTH {
                out.print_line(format!("{label}{evidence}").trim_end());
            } else {
                print_wrapped(&label, evidence, out);
            }
        }
        out.print_line(&format!("{USER_INPUT_FOR_NONE:>3}  none of these"));
        let default = question.default.unwrap_or(USER_INPUT_FOR_NONE);
        self.ask_until_valid(BELOW_CANDIDATES, default, out, |reply| {
            let number = reply.parse::<usize>().ok();
            // Two statuses may differ only in case.
            if candidates.iter().any(|candidate| candidate.answer == reply) {
                return Ok(Choice::Answer(reply.to_owned()));
            }
            let mut numbered = (1..).zip(candidates);
            if let Some((_, chosen)) = numbered.find(|(own, candidate)| {
                candidate.answer.eq_ignore_ascii_case(reply)
                    || (is_numbered && number == Some(*own))
            }) {
                return Ok(Choice::Answer(chosen.answer.clone()));
            }
            if [USER_INPUT_FOR_NONE, "none", "none of these"].contains(&&*reply.to_lowercase()) {
                return Ok(Choice::None);
            }
            let is_wrong_position = is_numbered && number.is_some_and(|number| number < 10);
            if reply == default || (is_allowed(reply) && !is_wrong_position) {
                return Ok(Choice::Answer(reply.to_owned()));
            }
            Err(format!("{reply} is not one of the choices."))
        })
    }

    /// Asks for a yes or a no.
    pub fn confirm(&mut self, question: &str, proposed: &str, out: &mut Out<'_>) -> Option<bool> {
        self.ask_until_valid(question, proposed, out, |reply| {
            parse_yes_or_no(reply).ok_or("Answer yes or no.".to_owned())
        })
    }

    /// Whether the person types yes. Anything else declines, also the end of the input.
    pub(super) fn agrees(&mut self, question: &str, out: &mut Out<'_>) -> bool {
        self.confirm(question, "no", out) == Some(true)
    }

    /// Repeats the question until `parse` accepts the answer, and prints its objections.
    pub(super) fn ask_until_valid<T>(
        &mut self,
        question: &str,
        proposed: &str,
        out: &mut Out<'_>,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Option<T> {
        loop {
            match parse(&self.prompt_user(question, proposed, out)?) {
                Ok(answer) => return Some(answer),
                Err(why) => print_wrapped("  ", &format!("{why} You can also type {SKIP}."), out),
            }
        }
    }

    /// Like [`Self::ask_until_valid`], for a question that Enter and "none" leave open.
    pub(super) fn ask_optional<T>(
        &mut self,
        question: &str,
        out: &mut Out<'_>,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Option<T> {
        self.ask_until_valid(
            question,
            USER_INPUT_FOR_NONE,
            out,
            |reply| match parse_yes_or_no(reply) {
                Some(false) => Ok(None),
                Some(true) | None => parse(reply).map(Some),
            },
        )?
    }
}

pub(super) fn parse_yes_or_no(reply: &str) -> Option<bool> {
    match reply.to_lowercase().as_str() {
        "yes" | "y" => Some(true),
        "no" | "n" | "none" | USER_INPUT_FOR_NONE => Some(false),
        _ => None,
    }
}

/// What leaves any question without an answer.
pub const SKIP: &str = "skip";

/// The text that the user types to answer "there is none".
const USER_INPUT_FOR_NONE: &str = "-";

/// Beside a wider candidate, too little room is left to wrap its evidence.
const MAX_LABEL_WIDTH: usize = 50;

/// The prompt that follows a list of candidates.
const BELOW_CANDIDATES: &str = "Your answer";

pub struct Question<'q> {
    pub text: &'q str,
    pub candidates: &'q [Candidate],
    /// What an empty line answers. Without it, that is "none of these".
    pub default: Option<&'q str>,
}

pub enum Choice {
    Answer(String),
    None,
}

/// Offers to add Stripe as a provider, and returns its configuration section. An empty answer declines, because
/// accepting sends requests.
pub fn offer_to_add_stripe(
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<String> {
    const SECTION: &str = "[providers.stripe]\nsecret_env = \"UNSTUCK_STRIPE_KEY\"\n";
    let question = "These payments seem to go to Stripe. Compare them with its charges, using the read-only key in \
        UNSTUCK_STRIPE_KEY? Answer yes, no, or with the address of a proxy.";
    answers.ask_until_valid(question, "no", out, |reply| {
        if let Some(is_wanted) = parse_yes_or_no(reply) {
            return Ok(is_wanted.then(|| SECTION.to_owned()));
        }
        provider::check_address(reply).map_err(|why| format!("The address {why}."))?;
        Ok(Some(format!(
            "{SECTION}base_url = {}\n",
            Value::from(reply)
        )))
    })?
}
