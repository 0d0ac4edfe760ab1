//! The runbooks, links, filters and keys that a team adds in its configuration.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::keymap::{AppCommand, Command, RowCommand, SupportCaseCommand};
use crate::own_keys::CustomKeyBinding;
use guard::action::RequestedAction;
use payments::record::Record;
use payments::time::{Instant, Seconds};
use triage::reply::ReplyLanguages;

#[derive(Debug, Clone, Default)]
pub struct TeamSettings {
    /// The runbook for each alarm, by the signal's name or the rule's id.
    pub runbooks: BTreeMap<String, String>,
    /// Addresses of logs, traces and dashboards, by name.
    pub links: BTreeMap<String, LinkTemplate>,
    /// The saved list filters, which an operator applies by typing `@name`.
    pub filters: BTreeMap<String, String>,
    pub keys: Vec<CustomKeyBinding>,
    pub languages: ReplyLanguages,
    pub seat: ConsoleUserRole,
    /// The result of the last rehearsal of this configuration, as the text that plan dialogs show.
    pub rehearsal: Option<String>,
}

/// Whether the console may make changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteMode {
    /// The console was started with `--act`, so it may make changes.
    On,
    Off,
}

/// The role of the person for whom a console is opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ConsoleUserRole {
    #[default]
    OnCall,
    /// A support agent, who runs `unstuck ticket`. They get one screen, cannot export files and cannot change a
    /// payment.
    Support,
}

impl ConsoleUserRole {
    pub fn allows_command(self, command: Command) -> bool {
        self == Self::OnCall
            || matches!(
                command,
                Command::Ask(
                    RequestedAction::LookUp | RequestedAction::Note | RequestedAction::Escalate
                )
            )
            || !matches!(
                command,
                Command::Go
                    | Command::Row(RowCommand::FinishAll)
                    | Command::App(
                        AppCommand::CommandLine
                            | AppCommand::Sql
                            | AppCommand::PreviousTab
                            | AppCommand::NextTab
                    )
                    | Command::Ticket(SupportCaseCommand::Export | SupportCaseCommand::Refunds)
                    | Command::Ask(_)
            )
    }
}

/// A URL template whose placeholders are filled in from a record.
#[derive(Debug, Clone)]
pub struct LinkTemplate(String);

type PlaceholderValueFn = fn(&Record) -> Option<String>;

const LINK_PLACEHOLDERS: [(&str, PlaceholderValueFn); 7] = [
    ("{scope}", |record| Some(record.id.scope.to_string())),
    ("{key}", |record| Some(record.id.key.to_string())),
    ("{order}", |record| Some(record.order.as_ref()?.to_string())),
    ("{payment}", |record| {
        Some(record.payment.as_ref()?.to_string())
    }),
    ("{provider_ref}", |record| {
        Some(record.provider_ref.as_ref()?.to_string())
    }),
    ("{from}", |record| {
        Some(format_iso_timestamp(
            TEAM_LINK_TIME_RANGE_PADDING.before(record.created_at),
        ))
    }),
    ("{to}", |record| {
        Some(format_iso_timestamp(
            TEAM_LINK_TIME_RANGE_PADDING.after(record.changed_at),
        ))
    }),
];

/// The time that the link placeholders `{from}` and `{to}` add before and after a payment record's lifetime.
const TEAM_LINK_TIME_RANGE_PADDING: Seconds = Seconds(300);
const URL_ESCAPED_CHARS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

fn format_iso_timestamp(at: Instant) -> String {
    at.format("%Y-%m-%dT%H:%M:%SZ").to_string()
}

impl LinkTemplate {
    pub fn parse(text: &str) -> Result<Self, String> {
        let names = LINK_PLACEHOLDERS.map(|(name, _)| name);
        if names
            .iter()
            .fold(text.to_owned(), |rest, name| rest.replace(name, ""))
            .contains(['{', '}'])
        {
            return Err(format!(
                "braces are only allowed in the placeholders {}. Write other braces as %7B \
                 and %7D",
                names.join(", ")
            ));
        }
        Ok(Self(text.to_owned()))
    }

    /// Fills the URL template in from a record. Returns `None` if the record lacks a value that the URL needs.
    pub fn url_for_record(&self, record: &Record) -> Option<String> {
        LINK_PLACEHOLDERS
            .iter()
            .filter(|(name, _)| self.0.contains(name))
            .try_fold(self.0.clone(), |text, (name, value)| {
                Some(text.replace(
                    name,
                    &utf8_percent_encode(&value(record)?, URL_ESCAPED_CHARS).to_string(),
                ))
            })
    }
}
