//! Reads the keys of `[schemas.NAME.finish]` that describe the application's own step.

use declared::TomlSection;
use payments::application::{CONCURRENT_RESENDS, is_stripe_id};
use payments::terms::{
    FinishCommandTemplate, FinishViaApplicationConfig, Placeholder, SecondDelivery, Template,
    TemplatePart,
};
use payments::time::Seconds;

use crate::finish::{TemplatePiece, split_template};
use toml::de::DeValue;

const DEFAULT_COMMAND_TIMEOUT: Seconds = Seconds(30);

/// The maximum timeout of the team's external command. A resume decision is valid for at most this long, so the command
/// must not run longer.
pub const MAX_COMMAND_TIMEOUT: Seconds = Seconds(900);

const COMMAND_SYNTAX_HELP: &str = "must be a list that begins with the program, such as [\"bin/finish\", \
 \"{order}\"]. The program's name cannot contain a placeholder";

/// Parses the settings that say how the team's application marks a payment as paid. Returns `None` if the section has
/// none of those keys.
pub(super) fn parse_mark_paid_settings(
    section: &mut TomlSection<'_>,
    timeout: Seconds,
) -> Option<FinishViaApplicationConfig> {
    let is_declared = ["event", "step", "step_without_ref", "command", "resend"]
        .iter()
        .any(|key| section.has_unread_key(key));
    let resend = section.parse_string("resend", parse_endpoint_id);
    if let Some(resend) = &resend
        && section.has_unread_key("command")
    {
        section.report_error(
            &resend.span(),
            "a resume runs either `resend` or `command`. Remove one of them",
        );
    }
    let idempotent =
        section.read_typed_value("idempotent_handler", "true or false", DeValue::as_bool);
    if let Some(idempotent) = &idempotent
        && !is_declared
    {
        section.report_error(
            &idempotent.span(),
            "`idempotent_handler` needs `resend`, `event`, `step` or `command`",
        );
    }
    let event = section.parse_string("event", parse_event_type);
    let step = section.parse_string("step", parse_instruction_text);
    let step_without_ref = section.parse_string("step_without_ref", parse_instruction_text);
    if step_without_ref.is_some() && event.is_none() && step.is_none() && resend.is_none() {
        section.report_error(
            &section.source_span(),
            "`step_without_ref` can only be used together with `event` or `step`. Add one of \
             them",
        );
    }
    let application = FinishViaApplicationConfig {
        event: event.map(toml::Spanned::into_inner),
        step: step.map(toml::Spanned::into_inner),
        step_without_ref: step_without_ref.map(toml::Spanned::into_inner),
        command: parse_command(section, "command", timeout, &[]),
        resend_at_once: parse_resend_at_once(section, resend.as_ref().map(toml::Spanned::get_ref)),
        resend: resend.map(toml::Spanned::into_inner),
        second_delivery: if idempotent.is_some_and(toml::Spanned::into_inner) {
            SecondDelivery::ChangesNothing
        } else {
            SecondDelivery::MayRepeatWork
        },
    };
    is_declared.then_some(application)
}

fn parse_resend_at_once(section: &mut TomlSection<'_>, endpoint: Option<&String>) -> Option<usize> {
    let written = section.read_number("resend_at_once")?;
    if endpoint.is_none() {
        section.report_error(
            &written.span(),
            "`resend_at_once` needs `resend` with the id of your webhook endpoint",
        );
        return None;
    }
    let number = usize::try_from(*written.get_ref()).unwrap_or(usize::MAX);
    if !(1..=CONCURRENT_RESENDS).contains(&number) {
        section.report_error(
            &written.span(),
            format!("`resend_at_once` must be a number from 1 to {CONCURRENT_RESENDS}"),
        );
        return None;
    }
    Some(number)
}

fn parse_endpoint_id(text: &str) -> Result<String, String> {
    if !is_stripe_id(text, "we_") {
        return Err("must be the id of a Stripe webhook endpoint, such as \"we_123\". Stripe's Dashboard shows it under Webhooks".to_owned());
    }
    Ok(text.to_owned())
}

fn parse_event_type(text: &str) -> Result<String, String> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    if text.is_empty() || !text.chars().all(is_allowed) {
        return Err("must be the type of one event, such as \"charge.succeeded\"".to_owned());
    }
    Ok(text.to_owned())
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

/// Reads the time limit that `command` and `retry_command` share. It has to be called before they are read.
pub(super) fn parse_command_timeout(section: &mut TomlSection<'_>) -> Seconds {
    let Some(timeout) = section.read_duration("command_timeout") else {
        return DEFAULT_COMMAND_TIMEOUT;
    };
    if !section.has_unread_key("command") && !section.has_unread_key("retry_command") {
        section.report_error(
            &timeout.span(),
            "`command_timeout` needs `command` or `retry_command`",
        );
    } else if !(Seconds(1)..=MAX_COMMAND_TIMEOUT).contains(timeout.get_ref()) {
        section.report_error(&timeout.span(), "`command_timeout` must be from 1s to 15m");
    }
    timeout.into_inner()
}

/// Reads the command under `key`, which has no values for the placeholders in `lacking`.
pub(super) fn parse_command(
    section: &mut TomlSection<'_>,
    key: &'static str,
    timeout: Seconds,
    lacking: &[Placeholder],
) -> Option<FinishCommandTemplate> {
    let words = section.read_string_list(key)?;
    let command = parse_command_template(key, words.get_ref(), timeout)
        .map_err(|why| section.report_error(&words.span(), why))
        .ok()?;
    for part in command.arguments.iter().flat_map(|argument| &argument.0) {
        if let TemplatePart::Value(name) = part
            && lacking.contains(name)
        {
            section.report_error(
                &words.span(),
                format!(
                    "{{{name}}} has no value in `{key}`. Use {{scope}} and {{key}}, or {{payment}}"
                ),
            );
        }
    }
    Some(command)
}

fn parse_command_template(
    key: &str,
    words: &[String],
    timeout: Seconds,
) -> Result<FinishCommandTemplate, String> {
    let help = format!("`{key}` {COMMAND_SYNTAX_HELP}");
    let (program, arguments) = words.split_first().ok_or(&help)?;
    let program = parse_template(program)?;
    let arguments = arguments.iter().map(|argument| parse_template(argument));
    Ok(FinishCommandTemplate {
        program: program.as_literal_text().ok_or(help)?.to_owned(),
        arguments: arguments.collect::<Result<_, _>>()?,
        timeout,
    })
}
