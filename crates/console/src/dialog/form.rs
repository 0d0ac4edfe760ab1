//! The fields that an operator fills in before a change: reason, ticket and confirmation phrase.

use std::collections::BTreeMap;

use crate::keys::field::Field;
use crate::ui::{Line, Role};
use guard::plan::{OperatorInput, Refused, letters};
use payments::policy::Context;

/// The maximum length in characters of a reason or phrase (`LONGEST_REASON`) and of other fields (`SHORT`).
pub const LONGEST_REASON: usize = 200;
const SHORT: usize = 40;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FieldName {
    /// The person to whom a record is escalated.
    Owner,
    Reason,
    /// A reason that may be empty.
    Remark,
    Ticket,
    /// The incident that justifies acting without approval.
    Incident,
    Phrase,
}

/// A field and its label.
pub type Asked = (FieldName, &'static str);

pub const REASON: Asked = (FieldName::Reason, "Reason (what you saw, not what you do):");
pub const TICKET: Asked = (FieldName::Ticket, "Ticket or incident:");

#[derive(Debug, Default)]
pub struct Form {
    /// The fields of the reason step, top to bottom.
    asked: &'static [Asked],
    typed: BTreeMap<FieldName, Field>,
    /// The index in `asked` of the field that has the focus.
    at: usize,
    /// The reason why the input was last rejected.
    trouble: Option<Refused>,
}

impl Form {
    /// Shows these fields. Text that was typed earlier is kept.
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
            .or_insert_with(|| Field::new(if is_long { LONGEST_REASON } else { SHORT }))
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

    /// Returns the input. A field that is not shown counts as empty, even if it holds text.
    pub fn operator_input(&self) -> OperatorInput {
        let is_asked = |name| self.asked.iter().any(|(asked, _)| *asked == name);
        let text = |name| {
            if is_asked(name) {
                self.text(name).to_owned()
            } else {
                String::new()
            }
        };
        OperatorInput {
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

    /// Records the guard's validation result. After a rejection, the focus moves to the first
    /// invalid field.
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
                    format!(
                        "   {letters} letters (at least {least} needed); {count}/{LONGEST_REASON} \
                     characters"
                    ),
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
            format!("You: {operator} (database role {role}). This text is logged permanently.");
        lines.push(Line::new(Role::Dim, who));
        lines
    }
}
