//! The runbooks, links, filters and keys that a team adds in its configuration.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::keys::keymap::{AppCommand, Command, TicketCommand};
use crate::keys::own::OwnKey;
use guard::action::Request;
use payments::record::Record;
use payments::time::{Instant, Seconds};
use triage::reply::Languages;

#[derive(Debug, Clone, Default)]
pub struct Team {
    /// The runbook for each alarm, by the signal's name or the rule's id.
    pub runbooks: BTreeMap<String, String>,
    /// Addresses of logs, traces and dashboards, by name.
    pub links: BTreeMap<String, Link>,
    /// The filters that `@name` refers to.
    pub filters: BTreeMap<String, String>,
    pub keys: Vec<OwnKey>,
    pub languages: Languages,
    pub seat: Seat,
    /// The result of the last rehearsal of this configuration, as plans show it.
    pub rehearsal: Option<String>,
}

/// The role of the person for whom a console is opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Seat {
    #[default]
    OnCall,
    /// `unstuck ticket`: one screen, no files, and no change to a payment.
    Support,
}

impl Seat {
    pub fn allows(self, command: Command) -> bool {
        self == Self::OnCall
            || matches!(
                command,
                Command::Ask(Request::LookUp | Request::Note | Request::Escalate)
            )
            || !matches!(
                command,
                Command::Go
                    | Command::App(AppCommand::CommandLine | AppCommand::Sql)
                    | Command::Ticket(TicketCommand::Export | TicketCommand::Refunds)
                    | Command::Ask(_)
            )
    }
}

/// A URL template whose placeholders are filled in from a record.
#[derive(Debug, Clone)]
pub struct Link(String);

type Value = fn(&Record) -> Option<String>;

const VALUES: [(&str, Value); 7] = [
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
        Some(stamp(MARGIN.before(record.created_at)))
    }),
    ("{to}", |record| {
        Some(stamp(MARGIN.after(record.changed_at)))
    }),
];

/// The margin that `{from}` and `{to}` add around a record's lifetime.
const MARGIN: Seconds = Seconds(300);
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

fn stamp(at: Instant) -> String {
    at.format("%Y-%m-%dT%H:%M:%SZ").to_string()
}

impl Link {
    pub fn parse(text: &str) -> Result<Self, String> {
        let names = VALUES.map(|(name, _)| name);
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

    /// Returns `None` when the record lacks a value that the address needs.
    pub fn to(&self, record: &Record) -> Option<String> {
        VALUES
            .iter()
            .filter(|(name, _)| self.0.contains(name))
            .try_fold(self.0.clone(), |text, (name, value)| {
                Some(text.replace(
                    name,
                    &utf8_percent_encode(&value(record)?, ESCAPED).to_string(),
                ))
            })
    }
}
