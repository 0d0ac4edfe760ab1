//! `[finish] command` and `retry_command`: the team's programs that finish or retry a payment.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::quoting::{CommandWords, Position, is_plain, literal_texts};
use super::resend::{RESEND_TIMEOUT, ResendCommand};
use super::values::PlaceholderValues;
use crate::command_line;
use crate::record::ServiceError;
use crate::terms::{FinishCommandTemplate, Placeholder, Template, TemplatePart};
use crate::time::{self, Seconds};

/// A command with every value filled in. It is run without a shell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalResumeCommand {
    pub program: String,
    pub arguments: Vec<String>,
    pub timeout: Seconds,
}

/// What is run once a decision is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum ResumeCommand {
    Team(ExternalResumeCommand),
    Resend(ResendCommand),
}

impl ResumeCommand {
    pub fn lines(&self) -> Vec<ExternalResumeCommand> {
        match self {
            Self::Team(line) => vec![line.clone()],
            Self::Resend(resend) => resend
                .events
                .iter()
                .map(|event| resend.line_for(event))
                .collect(),
        }
    }

    /// Returns the time limit of each line.
    pub fn timeout(&self) -> Seconds {
        match self {
            Self::Team(line) => line.timeout,
            Self::Resend(_) => RESEND_TIMEOUT,
        }
    }
}

impl fmt::Display for ResumeCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.lines().iter().map(ToString::to_string).collect();
        f.write_str(&lines.join("; "))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandNotRunnable {
    #[error("the value of {{{0}}} is not known for this payment")]
    MissingValue(Placeholder),
    #[error(
        "the value of {{{0}}} begins with a hyphen, so the program could mistake it for an \
         option"
    )]
    LooksLikeOption(Placeholder),
    #[error(
        "the value of {{{0}}} has characters that could run as code in its argument. Give the value an argument of \
         its own, as in [\"sh\", \"-c\", 'PROGRAM \"$1\"', \"sh\", \"{{{0}}}\"]"
    )]
    CouldBecomeCode(Placeholder),
    #[error(
        "{program} passes its arguments to a shell, where the value of {{{placeholder}}} could run as code. Call \
         {program} from a script that quotes the value, as in [\"SCRIPT\", \"{{{placeholder}}}\"]"
    )]
    ReachesShell {
        program: String,
        placeholder: Placeholder,
    },
}

/// The result of running the team's `[finish]` command, which finishes a payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FinishCommandOutcome {
    Succeeded,
    Failed {
        /// The exit status or the signal, such as `exit status 3`.
        status: String,
        /// The last line that the command printed.
        last_line: Option<ServiceError>,
    },
    NotStarted(String),
    /// Stripe has accepted every event for delivery. The handler's response is never seen.
    Resent,
    /// No event was sent, for this reason.
    NotResent(String),
    /// An event was or may have been sent before the resend failed for this reason.
    Unconfirmed(String),
    /// The command was killed at its time limit, and may have done its work.
    TimedOut(Seconds),
    /// The command was killed because unstuck was asked to stop. It may have done its work.
    Interrupted,
}

impl FinishCommandTemplate {
    pub(super) fn fill_placeholders(
        &self,
        values: PlaceholderValues<'_>,
    ) -> Result<ExternalResumeCommand, CommandNotRunnable> {
        let mut arguments = Vec::new();
        for (index, template) in self.arguments.iter().enumerate() {
            let text = template
                .fill_placeholders(values)
                .map_err(CommandNotRunnable::MissingValue)?;
            if let Some(TemplatePart::Value(name)) = template.0.first()
                && text.starts_with('-')
            {
                return Err(CommandNotRunnable::LooksLikeOption(name.clone()));
            }
            self.check_values_stay_text(index, template, values)?;
            arguments.push(text);
        }
        Ok(ExternalResumeCommand {
            program: self.program.clone(),
            arguments,
            timeout: self.timeout,
        })
    }

    fn check_values_stay_text(
        &self,
        index: usize,
        argument: &Template,
        values: PlaceholderValues<'_>,
    ) -> Result<(), CommandNotRunnable> {
        let wrapper = CommandWords::new(&self.program, &self.arguments).shell_wrapper();
        let earlier = self.arguments.get(..index).unwrap_or_default();
        let is_word = literal_texts(argument).all(is_plain)
            && !CommandWords::new(&self.program, earlier).expects_script();
        let mut script = String::new();
        for part in &argument.0 {
            let placeholder = match part {
                TemplatePart::Text(text) => {
                    script.push_str(text);
                    continue;
                }
                TemplatePart::Value(placeholder) => placeholder,
            };
            let value = values.get(placeholder).unwrap_or_default();
            if let Some(program) = wrapper
                && !is_plain(&value)
            {
                return Err(CommandNotRunnable::ReachesShell {
                    program: program.to_owned(),
                    placeholder: placeholder.clone(),
                });
            }
            let position = if is_word {
                Position::Word
            } else {
                Position::after(&script)
            };
            if !position.admits(&value) {
                return Err(CommandNotRunnable::CouldBecomeCode(placeholder.clone()));
            }
        }
        Ok(())
    }

    /// Returns the values that are not plain. A wrapper that is not known here could still pass them to a shell.
    pub(super) fn unusual_values(&self, values: PlaceholderValues<'_>) -> Vec<String> {
        let mut unusual = Vec::new();
        for part in self.arguments.iter().flat_map(|argument| &argument.0) {
            if let TemplatePart::Value(placeholder) = part
                && let Some(value) = values.get(placeholder)
                && !is_plain(&value)
                && !unusual.contains(&value)
            {
                unusual.push(value);
            }
        }
        unusual
    }
}

/// Quotes the words as a POSIX shell needs them, so that their boundaries are visible and the line can be pasted.
impl fmt::Display for ExternalResumeCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = std::iter::once(&self.program).chain(&self.arguments);
        let quoted: Vec<String> = words.map(|word| command_line::quoted(word)).collect();
        f.write_str(&quoted.join(" "))
    }
}

impl FinishCommandOutcome {
    /// Returns the `result` that is stored in the audit log.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Succeeded | Self::Resent => "done",
            Self::Unconfirmed(_) => "unconfirmed",
            Self::Failed { .. } | Self::NotStarted(_) | Self::NotResent(_) => "failed",
            Self::TimedOut(_) | Self::Interrupted => "timed out",
        }
    }
}

impl fmt::Display for FinishCommandOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Succeeded => f.write_str("the command ended with exit status 0"),
            Self::Failed { status, last_line } => {
                write!(f, "the command ended with {status}")?;
                if let Some(codes) = last_line.as_ref().and_then(ServiceError::codes) {
                    write!(f, " ({codes})")?;
                }
                f.write_str("; to see its error, run with --log FILE")
            }
            Self::Resent => f.write_str("Stripe has accepted the resend"),
            Self::NotResent(why) => write!(f, "no event was sent: {why}"),
            Self::Unconfirmed(why) => write!(
                f,
                "the resend failed, and an event may have been sent: {why}"
            ),
            Self::NotStarted(why) => write!(f, "the command could not be started: {why}"),
            Self::Interrupted => f.write_str(
                "the command was killed when unstuck was interrupted, and may have done its work",
            ),
            Self::TimedOut(limit) => write!(
                f,
                "the command was killed after {}, and may have done its work",
                time::format_duration(*limit)
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::RecordId;
    use crate::samples::stuck_record_detail;

    /// Fills in a command whose words have the placeholder `{key}`.
    fn fill(words: &[&str], key: &str) -> Result<ExternalResumeCommand, CommandNotRunnable> {
        let argument = |word: &&str| {
            let mut parts = Vec::new();
            for text in word.split("{key}") {
                parts.push(TemplatePart::Value(Placeholder::Key));
                parts.extend((!text.is_empty()).then(|| TemplatePart::Text(text.to_owned())));
            }
            Template(parts.split_off(1))
        };
        let command = FinishCommandTemplate {
            program: words[0].to_owned(),
            arguments: words[1..].iter().map(argument).collect(),
            timeout: Seconds(60),
        };
        let mut detail = stuck_record_detail();
        detail.record.id = RecordId::new("shop", key);
        command.fill_placeholders(PlaceholderValues {
            detail: &detail,
            charge: None,
            outcome: &crate::payment::PaymentStatus::Succeeded,
        })
    }

    #[test]
    fn a_value_is_filled_in_only_where_it_stays_text() {
        #[rustfmt::skip]
        let cases: &[(&[&str], &str, bool)] = &[
            (&["bin/resume", "{key}"],                                   "a'; rm x",  true),
            (&["bin/resume", "--key={key}"],                             "$(id)",     true),
            (&["sh", "-c", r#"bin/resume "$1""#, "sh", "{key}"],         "a;b",       true),
            (&["sh", "-c", "bin/resume {key}"],                          "k_1:a/b=",  true),
            (&["sh", "-c", "bin/resume {key}"],                          "a;b",       false),
            (&["sh", "-c", "bin/resume {key}"],                          "a b",       false),
            (&["bash", "-lc", "bin/resume-{key}"],                       "a;b",       false),
            (&["sh", "-c", "bin/resume '{key}'"],                        "#1042",     true),
            (&["sh", "-c", "bin/resume '{key}'"],                        "a;$(id)",   true),
            (&["sh", "-c", "bin/resume '{key}'"],                        "a';id;'",   false),
            (&["sh", "-c", "bin/resume 'x' {key}"],                      "a;b",       false),
            (&["sh", "-c", r"bin/resume \'{key}\'"],                     "a;b",       false),
            (&["sh", "-c", r#"bin/resume "{key}""#],                     "it's #1",   true),
            (&["sh", "-c", r#"bin/resume "{key}""#],                     "`id`",      false),
            (&["sh", "-c", r#"bin/resume "{key}""#],                     "$(id)",     false),
            (&["sh", "-c", "sh -c 'bin/resume {key}'"],                  "a;b",       false),
            (&["sh", "-c", r#"psql -c "SELECT retry('{key}')""#],        "#1042",     true),
            (&["sh", "-c", r#"psql -c "SELECT retry('{key}')""#],        "a'--",      false),
            (&["rails", "runner", "Retry.call('{key}', 'x')"],           r"a\",       false),
            (&["rails", "runner", r#"Retry.call("{key}")"#],             "#{exit}",   false),
            (&["sh", "-c", "bin/resume '{key}'"],                        "a\nb",      false),
            (&["/usr/bin/ssh", "app", "bin/resume", "{key}"],            "k-1",       true),
            (&["/usr/bin/ssh", "app", "bin/resume", "{key}"],            "a;b",       false),
            (&["sh", "-c", "ssh app bin/resume '{key}'"],                "a;b",       false),
            (&["timeout", "9", "su", "app", "bin/resume", "{key}"],      "a;b",       false),
            (&["sudo", "-u", "app", "bin/resume", "{key}"],              "a;b",       true),
            (&["sudo", "-iu", "app", "bin/resume", "{key}"],             "$HOME",     false),
            (&["heroku", "run", "bin/resume", "{key}"],                  "a;b",       false),
        ];
        for (words, key, is_filled) in cases {
            assert_eq!(fill(words, key).is_ok(), *is_filled, "{words:?} {key:?}");
        }
    }

    #[test]
    fn a_refusal_shows_the_safe_form() {
        let refused = fill(&["sh", "-c", "bin/resume {key}"], "a;b").unwrap_err();
        let safe = r#"["sh", "-c", 'PROGRAM "$1"', "sh", "{key}"]"#;
        assert!(refused.to_string().ends_with(safe), "{refused}");
    }
}
