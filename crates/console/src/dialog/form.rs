//! What a person types before a change: reason, ticket, and the phrase.

use std::collections::BTreeMap;

use crate::keys::field::Field;
use crate::ui::{Line, Role};
use guard::plan::{Refused, Words, letters};
use payments::policy::Context;

/// Most characters of a reason or a phrase, and of any other field.
const LONG: usize = 200;
const SHORT: usize = 40;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FieldName {
    /// To whom a record is escalated.
    Owner,
    Reason,
    /// A reason that may be empty.
    Remark,
    Ticket,
    /// The incident for which no approval is waited for.
    Incident,
    Phrase,
}

/// A field and the words above it.
pub type Asked = (FieldName, &'static str);

pub const REASON: Asked = (FieldName::Reason, "Reason (what you saw, not what you do):");
pub const TICKET: Asked = (FieldName::Ticket, "Ticket or incident:");

#[derive(Debug, Default)]
pub struct Form {
    /// The fields of the reason step, top to bottom.
    asked: &'static [Asked],
    typed: BTreeMap<FieldName, Field>,
    /// Which of the asked fields has the cursor.
    at: usize,
    /// Why the words were not accepted, the last time.
    trouble: Option<Refused>,
}

impl Form {
    /// Shows these fields. What was typed before stays.
    pub fn ask(&mut self, asked: &'static [Asked]) {
        (self.asked, self.at, self.trouble) = (asked, 0, None);
    }

    pub fn focus(&self) -> Option<FieldName> {
        self.asked.get(self.at).map(|(name, _)| *name)
    }

    pub fn field(&mut self, name: FieldName) -> &mut Field {
        let is_long = matches!(
            name,
            FieldName::Reason | FieldName::Remark | FieldName::Phrase
        );
        self.typed
            .entry(name)
            .or_insert_with(|| Field::new(if is_long { LONG } else { SHORT }))
    }

    pub fn set(&mut self, name: FieldName, text: &str) {
        self.field(name).set(text);
    }

    pub fn text(&self, name: FieldName) -> &str {
        self.typed.get(&name).map_or("", Field::text)
    }

    /// The text of a field with its cursor.
    pub fn shown(&self, name: FieldName) -> String {
        self.typed
            .get(&name)
            .map_or_else(|| Field::default().shown(), Field::shown)
    }

    /// A field that is not on the form says nothing, whatever it holds.
    pub fn words(&self) -> Words {
        let is_asked = |name| self.asked.iter().any(|(asked, _)| *asked == name);
        let text = |name| {
            if is_asked(name) {
                self.text(name).to_owned()
            } else {
                String::new()
            }
        };
        Words {
            reason: text(FieldName::Reason) + &text(FieldName::Remark),
            ticket: text(FieldName::Ticket),
            owner: text(FieldName::Owner),
            incident: text(FieldName::Incident),
            phrase: self.text(FieldName::Phrase).to_owned(),
        }
    }

    pub fn next_field(&mut self) {
        self.at = (self.at + 1) % self.asked.len().max(1);
    }

    /// Returns `None` in the first field.
    pub fn previous_field(&mut self) -> Option<()> {
        self.at = self.at.checked_sub(1)?;
        Some(())
    }

    /// Takes the guard's verdict on the words. After a refusal the cursor is in the first field that is wrong.
    pub fn is_accepted(&mut self, verdict: Result<(), Refused>, context: &Context) -> bool {
        let is_wrong = |(name, _): &Asked| match name {
            FieldName::Reason => letters(self.text(*name)) < context.policy.reason_min,
            FieldName::Ticket | FieldName::Incident => !context
                .policy
                .ticket_pattern
                .accepts(self.text(*name).trim()),
            FieldName::Owner | FieldName::Remark | FieldName::Phrase => false,
        };
        self.at = self.asked.iter().position(is_wrong).unwrap_or(self.at);
        self.trouble = verdict.err();
        self.trouble.is_none()
    }

    pub fn lines(&self, context: &Context) -> Vec<Line> {
        let mut lines = Vec::new();
        for (place, (name, says)) in self.asked.iter().enumerate() {
            let text = self.text(*name);
            let (mark, shown) = if place == self.at {
                ("> ", self.shown(*name))
            } else {
                ("  ", format!("{text:<1}"))
            };
            lines.extend([
                Line::new(Role::Heading, *says),
                Line::new(Role::Key, mark).and(Role::Field, shown),
            ]);
            if *name == FieldName::Reason {
                let (letters, least, count) = (
                    letters(text),
                    context.policy.reason_min,
                    text.chars().count(),
                );
                lines.push(Line::new(
                    Role::Dim,
                    format!("   {letters} of at least {least} letters; {count}/{LONG}"),
                ));
            }
        }
        lines.push(Line::empty());
        lines.extend(
            self.trouble
                .iter()
                .map(|trouble| Line::new(Role::Caution, format!(" ! {trouble}"))),
        );
        let Context { operator, role, .. } = context;
        let who =
            format!("You: {operator} (database role {role}). This text stays in the log for ever.");
        lines.push(Line::new(Role::Dim, who));
        lines
    }
}
