//! `[finish] command` and `retry_command`: the team's programs that finish or retry a payment.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::resend::{RESEND_TIMEOUT, ResendCommand};
use super::template::{Placeholder, PlaceholderValues, Template, TemplatePart};
use crate::time::{self, Seconds};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishCommandTemplate {
    /// The program to run. It may not contain a placeholder, so that the data in a row can never choose the program.
    pub program: String,
    pub arguments: Vec<Template>,
    pub timeout: Seconds,
}

/// A command with every value filled in. It is run without a shell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalResumeCommand {
    pub program: String,
    pub arguments: Vec<String>,
    pub timeout: Seconds,
}

/// What is run once a decision to mark a payment as paid, or to retry it, is stored.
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
}

/// The result of running the team's `[finish]` command, which finishes a payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FinishCommandOutcome {
    Succeeded,
    Failed {
        /// The exit status or the signal, such as `exit status 3`.
        status: String,
        /// The last line that the command printed, with credentials masked.
        last_line: Option<String>,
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
        let argument = |template: &Template| {
            let text = template
                .fill_placeholders(values)
                .map_err(CommandNotRunnable::MissingValue)?;
            match template.0.first() {
                Some(TemplatePart::Value(name)) if text.starts_with('-') => {
                    Err(CommandNotRunnable::LooksLikeOption(name.clone()))
                }
                Some(_) | None => Ok(text),
            }
        };
        let arguments = self.arguments.iter().map(argument);
        Ok(ExternalResumeCommand {
            program: self.program.clone(),
            arguments: arguments.collect::<Result<_, _>>()?,
            timeout: self.timeout,
        })
    }
}

/// Quotes the words as a POSIX shell needs them, so that their boundaries are visible and the line can be pasted.
impl fmt::Display for ExternalResumeCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = std::iter::once(&self.program).chain(&self.arguments);
        let quoted: Vec<String> = words.map(|word| shell_quote_word(word)).collect();
        f.write_str(&quoted.join(" "))
    }
}

fn shell_quote_word(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./:@%+=,".contains(letter);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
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
                last_line.iter().try_for_each(|line| write!(f, ": {line}"))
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
