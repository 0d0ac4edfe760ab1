//! Checks the keys of `[schemas.NAME.finish]` that describe the application's own step.

use payments::application::{CONCURRENT_RESENDS, is_stripe_id};
use payments::terms::{
    FinishCommandTemplate, FinishViaApplicationConfig, Placeholder, SecondDelivery, Template,
    TemplatePart,
};
use payments::time::Seconds;
use tomlfile::Place;

use super::finish::FinishSection;
use crate::finish::{TemplatePiece, split_template};
use crate::{Mapping, Relation};

/// The maximum timeout of the team's external command. A resume decision is valid for at most this long, so the command
/// must not run longer.
pub const MAX_COMMAND_TIMEOUT: Seconds = Seconds(900);

const COMMAND_SYNTAX_HELP: &str = "must be a list that begins with the program, such as [\"bin/finish\", \
 \"{order}\"]. The program's name cannot contain a placeholder";

pub(super) const ENDS_ORDER_NEEDS_ORDERS: &str = "{ends_order} has no value, because the orders are not mapped. Map their table, or leave the placeholder out";

/// Each key, and the keys of which it needs one.
const DEPENDENT_KEYS: [(&str, &[&str]); 4] = [
    (
        "idempotent_handler",
        &["resend", "event", "step", "command"],
    ),
    ("step_without_ref", &["event", "step", "resend"]),
    ("resend_at_once", &["resend"]),
    (
        "command_timeout",
        &["command", "fail_command", "retry_command"],
    ),
];

impl FinishSection {
    /// Returns `None` unless the team's application marks a payment as paid.
    pub(super) fn application(&self, at: &Place<'_>) -> Option<FinishViaApplicationConfig> {
        self.check_application(at);
        if !["event", "step", "command", "resend"]
            .iter()
            .any(|key| at.has(key))
        {
            return None;
        }
        let instruction =
            |key, text: &Option<String>| at.key(key).check(parse_instruction_text(text.as_ref()?));
        // A guarded last write ends the warning about a late webhook. It is not enough for sending one.
        let is_guarded = self.late_worker.is_some() && self.resend.is_none();
        Some(FinishViaApplicationConfig {
            event: self.event.clone(),
            step: instruction("step", &self.step),
            step_without_ref: instruction("step_without_ref", &self.step_without_ref),
            stored_command: None,
            resend_at_once: self.resend_at_once,
            resend: self.resend.clone(),
            second_delivery: if self.idempotent_handler || is_guarded {
                SecondDelivery::ChangesNothing
            } else {
                SecondDelivery::MayRepeatWork
            },
        })
    }

    fn check_application(&self, at: &Place<'_>) {
        for (key, needed) in DEPENDENT_KEYS {
            if at.has(key) && !needed.iter().any(|other| at.has(other)) {
                at.key(key)
                    .report(format!("needs `{}`", needed.join("` or `")));
            }
        }
        if self.resend.is_some() && self.command.is_some() {
            at.key("resend")
                .report("a resume runs either `resend` or `command`. Remove one of them");
        }
        if self
            .resend
            .as_ref()
            .is_some_and(|id| !is_stripe_id(id, "we_"))
        {
            at.key("resend").report("must be the id of a Stripe webhook endpoint, such as \"we_123\". Stripe's Dashboard shows it under Webhooks");
        }
        if self
            .resend_at_once
            .is_some_and(|number| !(1..=CONCURRENT_RESENDS).contains(&number))
        {
            at.key("resend_at_once")
                .report(format!("must be a number from 1 to {CONCURRENT_RESENDS}"));
        }
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
        if self
            .event
            .as_ref()
            .is_some_and(|event| event.is_empty() || !event.chars().all(is_allowed))
        {
            at.key("event")
                .report("must be the type of one event, such as \"charge.succeeded\"");
        }
        if !(Seconds(1)..=MAX_COMMAND_TIMEOUT).contains(&self.command_timeout) {
            at.key("command_timeout").report("must be from 1s to 15m");
        }
    }

    /// Reads the command of this key. Only `command` always has a charge.
    pub(super) fn command(
        &self,
        key: &str,
        words: Option<&[String]>,
        mapping: &Mapping,
        at: &Place<'_>,
    ) -> Option<FinishCommandTemplate> {
        let at = at.key(key);
        let command = at.check(self.parse_command(words?))?;
        for name in [Placeholder::Ref, Placeholder::Event] {
            if key != "command" && command.uses(&name) {
                at.report(format!(
                    "{{{name}}} has no value here. Use {{scope}} and {{key}}, or {{payment}}"
                ));
            }
        }
        if command.uses(&Placeholder::EndsOrder) && !mapping.tables.contains_key(&Relation::Orders)
        {
            at.report(ENDS_ORDER_NEEDS_ORDERS);
        }
        Some(command)
    }

    fn parse_command(&self, words: &[String]) -> Result<FinishCommandTemplate, String> {
        let (program, arguments) = words.split_first().ok_or(COMMAND_SYNTAX_HELP)?;
        let program = parse_template(program)?;
        let arguments = arguments.iter().map(|argument| parse_template(argument));
        Ok(FinishCommandTemplate {
            program: program
                .as_literal_text()
                .ok_or(COMMAND_SYNTAX_HELP)?
                .to_owned(),
            arguments: arguments.collect::<Result<_, _>>()?,
            timeout: self.command_timeout,
        })
    }
}

/// Parses the instruction that an operator reads. Its line breaks are only the layout of the file, and are dropped.
fn parse_instruction_text(written: &str) -> Result<Template, String> {
    let words: Vec<&str> = written.split_whitespace().collect();
    if words.is_empty() {
        return Err("must describe what an operator has to do in your application".to_owned());
    }
    parse_template(&words.join(" "))
}

fn parse_template(text: &str) -> Result<Template, String> {
    let part = |piece: TemplatePiece<String>| match piece {
        TemplatePiece::Literal(text) => Ok(TemplatePart::Text(text)),
        TemplatePiece::Placeholder(name) => name.parse().map(TemplatePart::Value),
    };
    let parts: Result<Vec<TemplatePart>, _> = split_template(text)?.into_iter().map(part).collect();
    parts.map(Template).map_err(|why| why.to_string())
}
