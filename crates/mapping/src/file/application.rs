//! Reads the keys of `[schemas.NAME.finish]` that describe the application's own step.

use declared::Section;
use payments::application::{Application, CommandTemplate, Part, Template};
use payments::time::Seconds;

use crate::finish::{Piece, pieces};

const DEFAULT_TIMEOUT: Seconds = Seconds(30);

/// A decision lasts at most this long, so a command must not run longer.
pub const LONGEST_TIMEOUT: Seconds = Seconds(900);

const COMMAND_FORM: &str = "`command` must be a list that begins with the program, such as [\"./mark-paid\", \
 \"{order}\", \"{ref}\"]. The program's name cannot contain a placeholder";

/// Returns `None` if the section has none of these keys.
pub(super) fn read(section: &mut Section<'_>) -> Option<Application> {
    let is_declared = ["event", "step", "step_without_ref", "command"]
        .iter()
        .any(|key| section.has(key));
    let event = section.parsed("event", event_type);
    let step = section.parsed("step", text);
    let step_without_ref = section.parsed("step_without_ref", text);
    if step_without_ref.is_some() && event.is_none() && step.is_none() {
        section.wrong(
            &section.place(),
            "`step_without_ref` can only be used together with `event` or `step`. Add one of \
             them",
        );
    }
    let application = Application {
        event: event.map(toml::Spanned::into_inner),
        step: step.map(toml::Spanned::into_inner),
        step_without_ref: step_without_ref.map(toml::Spanned::into_inner),
        command: command(section),
    };
    is_declared.then_some(application)
}

fn event_type(text: &str) -> Result<String, String> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    if text.is_empty() || !text.chars().all(is_allowed) {
        return Err("must be the type of one event, such as \"charge.succeeded\"".to_owned());
    }
    Ok(text.to_owned())
}

/// Reads a text for people. Line breaks in it are only the layout of the file.
fn text(written: &str) -> Result<Template, String> {
    let words: Vec<&str> = written.split_whitespace().collect();
    if words.is_empty() {
        return Err("must describe what an operator has to do in your application".to_owned());
    }
    template(&words.join(" "))
}

fn template(text: &str) -> Result<Template, String> {
    let part = |piece: Piece<String>| match piece {
        Piece::Literal(text) => Ok(Part::Text(text)),
        Piece::Placeholder(name) => name.parse().map(Part::Value),
    };
    let parts: Result<Vec<Part>, _> = pieces(text)?.into_iter().map(part).collect();
    parts.map(Template).map_err(|why| why.to_string())
}

fn command(section: &mut Section<'_>) -> Option<CommandTemplate> {
    let has_command = section.has("command");
    let timeout = section.duration("command_timeout");
    if let Some(timeout) = &timeout {
        if !has_command {
            section.wrong(&timeout.span(), "`command_timeout` needs `command`");
        } else if !(Seconds(1)..=LONGEST_TIMEOUT).contains(timeout.get_ref()) {
            section.wrong(&timeout.span(), "`command_timeout` must be from 1s to 15m");
        }
    }
    let words = section.texts("command")?;
    let timeout = timeout.map_or(DEFAULT_TIMEOUT, toml::Spanned::into_inner);
    command_template(words.get_ref(), timeout)
        .map_err(|why| section.wrong(&words.span(), why))
        .ok()
}

fn command_template(words: &[String], timeout: Seconds) -> Result<CommandTemplate, String> {
    let (program, arguments) = words.split_first().ok_or(COMMAND_FORM)?;
    let program = template(program)?;
    let arguments = arguments.iter().map(|argument| template(argument));
    Ok(CommandTemplate {
        program: program.constant().ok_or(COMMAND_FORM)?.to_owned(),
        arguments: arguments.collect::<Result<_, _>>()?,
        timeout,
    })
}
