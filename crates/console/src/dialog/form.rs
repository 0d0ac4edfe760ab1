//! The fields that an operator fills in before a change: reason, ticket and confirmation phrase.

use std::collections::BTreeMap;

use crate::keys::field::TextInputField;
use crate::ui::{Line, StyleRole};
use guard::plan::{OperatorInput, StepRefusal, count_alphanumerics};
use payments::policy::OperatorContext;

/// The maximum length in characters of a reason or confirmation phrase (`MAX_REASON_CHARS`) and of other fields
/// (`MAX_SHORT_FIELD_CHARS`).
pub const MAX_REASON_CHARS: usize = 200;
const MAX_SHORT_FIELD_CHARS: usize = 40;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FieldName {
    /// The person to whom a record is escalated.
    Owner,
    Reason,
    /// An optional reason, such as the reason for refusing or withdrawing an approval request.
    Remark,
    Ticket,
    /// The id of the incident that justifies running a plan without approval (break-glass).
    Incident,
    Phrase,
}

/// A form field and the label that is shown for it.
pub type LabelledField = (FieldName, &'static str);

pub const REASON_FIELD: LabelledField =
    (FieldName::Reason, "Reason (what you saw, not what you do):");
pub const TICKET_FIELD: LabelledField = (FieldName::Ticket, "Ticket or incident:");

#[derive(Debug, Default)]
pub struct Form {
    /// The form fields that are shown when the dialog asks for a reason, top to bottom.
    asked: &'static [LabelledField],
    typed: BTreeMap<FieldName, TextInputField>,
    /// The index of the focused field in `asked`, the list of the form's visible fields.
    at: usize,
    /// The reason why the input was last rejected.
    trouble: Option<StepRefusal>,
}

impl Form {
    /// Makes the form show the given input fields. Text that the operator typed into them earlier is kept.
    pub(crate) fn show_fields(&mut self, asked: &'static [LabelledField]) {
        (self.asked, self.at, self.trouble) = (asked, 0, None);
    }

    pub(crate) fn focused_field_name(&self) -> Option<FieldName> {
        self.asked.get(self.at).map(|(name, _)| *name)
    }

    pub(crate) fn field_mut(&mut self, name: FieldName) -> &mut TextInputField {
        let is_long = matches!(
            name,
            FieldName::Reason | FieldName::Remark | FieldName::Phrase
        );
        self.typed.entry(name).or_insert_with(|| {
            TextInputField::new(if is_long {
                MAX_REASON_CHARS
            } else {
                MAX_SHORT_FIELD_CHARS
            })
        })
    }

    pub(crate) fn set_field_text(&mut self, name: FieldName, text: &str) {
        self.field_mut(name).set_text(text);
    }

    /// Prefills a field into which nothing was typed. Typing replaces the text.
    pub fn suggest(&mut self, name: FieldName, text: &str) {
        self.field_mut(name).suggest(text);
    }

    pub fn field_text(&self, name: FieldName) -> &str {
        self.typed.get(&name).map_or("", TextInputField::text)
    }

    /// Returns the text that was typed into a form field, with the cursor drawn in it.
    pub(crate) fn field_text_with_cursor(&self, name: FieldName) -> String {
        self.typed.get(&name).map_or_else(
            || TextInputField::default().text_with_cursor(),
            TextInputField::text_with_cursor,
        )
    }

    /// Returns what the operator typed into the form. A field that is not shown counts as empty, even if it holds text.
    pub fn operator_input(&self) -> OperatorInput {
        let is_asked = |name| self.asked.iter().any(|(asked, _)| *asked == name);
        let text = |name| {
            if is_asked(name) {
                self.field_text(name).to_owned()
            } else {
                String::new()
            }
        };
        OperatorInput {
            reason: text(FieldName::Reason) + &text(FieldName::Remark),
            ticket: text(FieldName::Ticket),
            owner: text(FieldName::Owner),
            incident: text(FieldName::Incident),
            phrase: self.field_text(FieldName::Phrase).to_owned(),
        }
    }

    pub(crate) fn focus_next_field(&mut self) {
        self.at = (self.at + 1) % self.asked.len().max(1);
    }

    /// Moves the focus to the previous field. Returns `None` if the first field has the focus.
    pub(crate) fn focus_previous_field(&mut self) -> Option<()> {
        self.at = self.at.checked_sub(1)?;
        Some(())
    }

    /// Handles Enter with the guard's verdict on the input, and returns whether the form is complete. Otherwise the focus
    /// moves to the first invalid field. An empty field that the operator has not reached yet is not an error.
    pub(crate) fn apply_validation_result(
        &mut self,
        verdict: Result<(), StepRefusal>,
        context: &OperatorContext,
    ) -> bool {
        let is_wrong = |(name, _): &LabelledField| match name {
            FieldName::Reason => {
                count_alphanumerics(self.field_text(*name)) < context.policy.reason_min
            }
            FieldName::Ticket | FieldName::Incident => !context
                .policy
                .ticket_pattern
                .accepts(self.field_text(*name).trim()),
            FieldName::Owner | FieldName::Remark | FieldName::Phrase => false,
        };
        let wrong = self
            .asked
            .iter()
            .enumerate()
            .find(|(_, field)| is_wrong(field));
        let is_ahead = wrong
            .is_some_and(|(place, (name, _))| place > self.at && self.field_text(*name).is_empty());
        let is_complete = verdict.is_ok();
        self.at = wrong.map_or(self.at, |(place, _)| place);
        self.trouble = verdict.err().filter(|_| !is_ahead);
        is_complete
    }

    pub fn lines(&self, context: &OperatorContext) -> Vec<Line> {
        let mut lines = Vec::new();
        for (place, (name, says)) in self.asked.iter().enumerate() {
            let text = self.field_text(*name);
            let (mark, shown) = if place == self.at {
                ("> ", self.field_text_with_cursor(*name))
            } else {
                ("  ", format!("{text:<1}"))
            };
            let mut label = Line::new(StyleRole::Heading, *says);
            if *name == FieldName::Ticket
                && text.is_empty()
                && !context.policy.ticket_pattern.accepts("")
            {
                label = label.append_styled(StyleRole::Dim, "  required, such as INC-1234");
            }
            lines.extend([
                label,
                Line::new(StyleRole::Key, mark).append_styled(StyleRole::Field, shown),
            ]);
            if place == self.at
                && self
                    .typed
                    .get(name)
                    .is_some_and(TextInputField::is_suggestion)
            {
                lines.push(Line::new(StyleRole::Dim, "   Typing replaces this text."));
            } else if *name == FieldName::Reason {
                let (letters, least, count) = (
                    count_alphanumerics(text),
                    context.policy.reason_min,
                    text.chars().count(),
                );
                lines.push(Line::new(
                    StyleRole::Dim,
                    format!(
                        "   {letters} letters (at least {least} needed); {count}/{MAX_REASON_CHARS} \
                     characters"
                    ),
                ));
            }
        }
        lines.push(Line::empty());
        lines.extend(
            self.trouble
                .iter()
                .map(|trouble| Line::new(StyleRole::Caution, format!(" ! {trouble}"))),
        );
        let OperatorContext { operator, role, .. } = context;
        let who =
            format!("You: {operator} (database role {role}). This text is logged permanently.");
        lines.push(Line::new(StyleRole::Dim, who));
        lines
    }
}
