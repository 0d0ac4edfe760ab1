//! The steps that every action goes through, for one record or many: plan, reason, phrase, check, result.

use super::form::{FieldName, Form, LabelledField};
use crate::effect::{DialogRunNumber, Effect};
use crate::keys::field::TextInputField;
use crate::keys::input::ConfirmationFirstDrawnAt;
use crate::texts::{CONFIRMATION_PHRASE_MATCHES_HINT, PHRASE_INCOMPLETE_HINT};
use crate::ui::{Line, StyleRole};
use guard::action::RequestedAction;
use guard::log::{LogEntry, Outcome};
use guard::plan::{ConfirmationPhrase, StepRefusal};
use guard::plan_line::PlanEffectVerification;
use payments::time::Now;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DialogPhase {
    /// Records are being read to build a plan.
    Preparing,
    /// The dialog shows the plan or an approval request.
    Plan,
    Reason,
    Phrase,
    /// The idempotency record is being read again for the final safety check, right before the action is sent.
    Checking,
    /// The action was sent and has no response yet.
    Acting,
    /// A confirmed resume waits for its approval.
    Awaiting,
    /// The approval has arrived for a step that starts only with a key press.
    Approved,
    Result,
    /// The plan was refused, and nothing was sent.
    Refused(StepRefusal),
}

/// The operator's choice to continue, stop or quit while an action is in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopRequest {
    GoOn,
    /// The operator has asked to stop, so nothing more of the running action is sent.
    Stop,
    /// Quits the console without waiting for the result of the running action.
    Leave,
}

#[derive(Debug)]
pub struct DialogWizardState {
    /// The number that identifies this run of the dialog. Responses that carry another number are ignored.
    pub run: DialogRunNumber,
    pub request: RequestedAction,
    pub phase: DialogPhase,
    pub wish: StopRequest,
    pub form: Form,
    /// The time at which the dialog's current page was first drawn.
    pub on_screen: ConfirmationFirstDrawnAt,
    /// The scroll position, as the index of the first line that the dialog shows.
    pub from: usize,
}

impl DialogWizardState {
    pub fn new(run: DialogRunNumber, request: RequestedAction) -> Self {
        Self {
            run,
            request,
            phase: DialogPhase::Preparing,
            wish: StopRequest::GoOn,
            form: Form::default(),
            on_screen: ConfirmationFirstDrawnAt::not_drawn_yet(),
            from: 0,
        }
    }

    /// Moves the dialog to another phase. A key press meant for the previous phase cannot confirm it, and the
    /// confirmation phrase must be typed again.
    pub(crate) fn go_to_phase(&mut self, phase: DialogPhase) {
        if phase == DialogPhase::Phrase {
            self.form.set_field_text(FieldName::Phrase, "");
        }
        (self.phase, self.on_screen, self.from) =
            (phase, ConfirmationFirstDrawnAt::not_drawn_yet(), 0);
    }

    pub(crate) fn show_reason_form(&mut self, fields: &'static [LabelledField]) {
        self.form.show_fields(fields);
        self.go_to_phase(DialogPhase::Reason);
    }

    pub(crate) fn show_refusal(&mut self, refused: StepRefusal) {
        self.go_to_phase(DialogPhase::Refused(refused));
    }

    /// Whether a plan is shown and not confirmed yet.
    pub(crate) fn is_awaiting_confirmation(&self) -> bool {
        matches!(
            self.phase,
            DialogPhase::Plan | DialogPhase::Reason | DialogPhase::Phrase
        )
    }

    pub fn has_ended(&self) -> bool {
        matches!(self.phase, DialogPhase::Result | DialogPhase::Refused(_))
    }

    /// Returns the name of the form field that has the focus in the dialog's current phase.
    pub(crate) fn focused_field_name(&self) -> Option<FieldName> {
        match self.phase {
            DialogPhase::Reason => self.form.focused_field_name(),
            DialogPhase::Phrase => Some(FieldName::Phrase),
            _ => None,
        }
    }

    pub(crate) fn focused_field(&mut self) -> Option<&mut TextInputField> {
        self.focused_field_name()
            .map(|name| self.form.field_mut(name))
    }

    /// Returns the lines of the page on which the confirmation phrase is typed. `does` says what Enter does.
    pub(crate) fn confirmation_prompt_lines(
        &self,
        phrase: &ConfirmationPhrase,
        does: &str,
        now: Now,
    ) -> [Line; 8] {
        let typed = self.form.field_text(FieldName::Phrase);
        let verdict = match (
            phrase.matches_input(typed),
            self.on_screen.is_visible_long_enough(now),
            phrase.remaining_characters(typed),
        ) {
            (true, true, _) => Line::new(
                StyleRole::Write,
                format!(" {CONFIRMATION_PHRASE_MATCHES_HINT} {does} the plan "),
            ),
            (true, false, _) => Line::new(StyleRole::Write, " matches "),
            (false, _, Some(left)) => Line::new(
                StyleRole::Dim,
                format!("incomplete ({left} {PHRASE_INCOMPLETE_HINT})"),
            ),
            (false, _, None) => Line::new(
                StyleRole::Caution,
                " ! does not match: press Backspace to correct it",
            ),
        };
        [
            Line::plain("To confirm, type this line:"),
            Line::empty(),
            Line::new(StyleRole::Phrase, format!("   {}", phrase.display_text())),
            Line::empty(),
            Line::new(StyleRole::Key, " > ").append_styled(
                StyleRole::Field,
                self.form.field_text_with_cursor(FieldName::Phrase),
            ),
            Line::plain("   ").append_line(verdict),
            Line::empty(),
            Line::new(
                StyleRole::Dim,
                "Pasting is disabled. Enter does nothing until the text matches.",
            ),
        ]
    }
}

/// The result of an action on one record, with the verification of its planned changes.
#[derive(Debug)]
pub struct FinishedAction {
    /// The outcome that the database reported.
    pub outcome: Outcome,
    /// Each line of the plan, with its verification against the reread record.
    pub read_back: Vec<(String, PlanEffectVerification)>,
    /// The audit log entry that was read because the action's outcome was unknown.
    pub log: Option<Result<LogEntry, String>>,
}

impl FinishedAction {
    /// Returns the effect that reads the audit log to find out an action's unknown outcome.
    pub(crate) fn audit_log_read_effect(&self, run: DialogRunNumber) -> Option<Effect> {
        let Outcome::Unknown { intent, .. } = &self.outcome else {
            return None;
        };
        intent.map(|intent| Effect::ReadBack(run, intent))
    }

    pub(crate) fn audit_log_line(&self) -> Option<Line> {
        Some(match self.log.as_ref()? {
            Ok(LogEntry { result, detail, .. }) => {
                let (result, detail) = (
                    result.as_deref().unwrap_or("no result"),
                    detail.as_deref().unwrap_or(""),
                );
                Line::new(
                    StyleRole::Info,
                    format!(" i The audit log shows: {result}. {detail}"),
                )
            }
            Err(why) => Line::new(
                StyleRole::Unknown,
                format!(" ? {why} Press r to check again."),
            ),
        })
    }
}

/// Builds a refusal that tells the operator to make a new plan, which may succeed.
pub(crate) fn refusal_needing_new_plan(why: impl Into<String>) -> StepRefusal {
    StepRefusal::unsent(why.into(), "Press n for a new plan.")
}
