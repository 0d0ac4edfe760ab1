//! The steps that every action goes through, for one record or many: plan, reason, phrase, check, result.

use super::form::{FieldName, Form, LabelledField};
use crate::effect::{DialogRunNumber, Effect};
use crate::keys::field::TextInputField;
use crate::keys::input::FirstDrawnAt;
use crate::msg::ActionResult;
use crate::texts::{PHRASE_INCOMPLETE_HINT, PHRASE_MATCHES_HINT};
use crate::ui::{Line, Role};
use guard::action::Request;
use guard::log::{LogEntry, Outcome};
use guard::plan::{ConfirmationPhrase, StepRefusal};
use guard::plan_line::EffectCheckResult;
use payments::evidence::Evidence;
use payments::time::Now;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DialogPhase {
    /// Records are being read to build a plan.
    Preparing,
    /// The plan or an approval request is on screen.
    Plan,
    Reason,
    /// The dialog previews the approval request before it is sent to the approver.
    Send,
    Phrase,
    /// A record is being reread for the final check, right before the action is sent.
    Checking,
    /// The action was sent and has no response yet.
    Acting,
    /// A confirmed plan for many payments waits for its approval, and then runs.
    Awaiting,
    Result,
    /// The plan was refused, and nothing was sent.
    Refused(StepRefusal),
}

/// The operator's choice to continue, stop or quit while an action is in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopRequest {
    GoOn,
    /// Send nothing more.
    Stop,
    /// Quit without waiting for the response.
    Leave,
}

#[derive(Debug)]
pub struct DialogWizardState {
    /// The number that identifies this run of the dialog. Responses that carry another number are ignored.
    pub run: DialogRunNumber,
    pub request: Request,
    pub phase: DialogPhase,
    pub wish: StopRequest,
    pub form: Form,
    /// The time at which the dialog's current page was first drawn.
    pub on_screen: FirstDrawnAt,
    /// The first line that is shown.
    pub from: usize,
}

impl DialogWizardState {
    /// Creates the dialog's state in its first phase. `ticket` is prefilled from the previous action.
    pub fn new(run: DialogRunNumber, request: Request, ticket: &str) -> Self {
        let (mut form, on_screen) = (Form::default(), FirstDrawnAt::not_drawn_yet());
        form.set_field_text(FieldName::Ticket, ticket);
        Self {
            run,
            request,
            phase: DialogPhase::Preparing,
            wish: StopRequest::GoOn,
            form,
            on_screen,
            from: 0,
        }
    }

    /// Moves the dialog to another phase. A key press meant for the previous phase cannot confirm it, and the
    /// confirmation phrase must be typed again.
    pub fn go_to_phase(&mut self, phase: DialogPhase) {
        if phase == DialogPhase::Phrase {
            self.form.set_field_text(FieldName::Phrase, "");
        }
        (self.phase, self.on_screen, self.from) = (phase, FirstDrawnAt::not_drawn_yet(), 0);
    }

    pub fn show_reason_form(&mut self, fields: &'static [LabelledField]) {
        self.form.show_fields(fields);
        self.go_to_phase(DialogPhase::Reason);
    }

    pub fn show_refusal(&mut self, refused: StepRefusal) {
        self.go_to_phase(DialogPhase::Refused(refused));
    }

    /// Whether a plan is shown and not confirmed yet.
    pub fn is_awaiting_confirmation(&self) -> bool {
        matches!(
            self.phase,
            DialogPhase::Plan | DialogPhase::Reason | DialogPhase::Send | DialogPhase::Phrase
        )
    }

    pub fn has_ended(&self) -> bool {
        matches!(self.phase, DialogPhase::Result | DialogPhase::Refused(_))
    }

    /// Returns the name of the form field that has the focus in the dialog's current phase.
    pub fn focused_field_name(&self) -> Option<FieldName> {
        match self.phase {
            DialogPhase::Reason => self.form.focused_field_name(),
            DialogPhase::Phrase => Some(FieldName::Phrase),
            _ => None,
        }
    }

    pub fn focused_field(&mut self) -> Option<&mut TextInputField> {
        self.focused_field_name()
            .map(|name| self.form.field_mut(name))
    }

    /// Returns the lines of the page on which the confirmation phrase is typed. `shown` is the phrase as it is drawn,
    /// and `does` says what Enter does.
    pub fn confirmation_prompt_lines(
        &self,
        asks: &str,
        (phrase, shown): (&ConfirmationPhrase, Line),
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
                Role::Write,
                format!(" {PHRASE_MATCHES_HINT} {does} the plan "),
            ),
            (true, false, _) => Line::new(Role::Write, " matches "),
            (false, _, Some(left)) => Line::new(
                Role::Dim,
                format!("incomplete ({left} {PHRASE_INCOMPLETE_HINT})"),
            ),
            (false, _, None) => Line::new(
                Role::Caution,
                " ! does not match: press Backspace to correct it",
            ),
        };
        [
            Line::plain(asks),
            Line::empty(),
            shown,
            Line::empty(),
            Line::new(Role::Key, " > ").append_styled(
                Role::Field,
                self.form.field_text_with_cursor(FieldName::Phrase),
            ),
            Line::plain("   ").append_line(verdict),
            Line::empty(),
            Line::new(
                Role::Dim,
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
    pub read_back: Vec<(String, EffectCheckResult)>,
    /// The reason why the change could not be verified.
    pub trouble: Option<String>,
    /// The provider's response, after a look-up.
    pub evidence: Option<Evidence>,
    /// The audit log entry that was read because the action's outcome was unknown.
    pub log: Option<Result<LogEntry, String>>,
}

impl FinishedAction {
    pub fn new(
        ActionResult {
            outcome,
            evidence,
            after,
        }: ActionResult,
        read_back: Vec<(String, EffectCheckResult)>,
    ) -> Self {
        let trouble = match after {
            Ok(Some(_)) => None,
            Ok(None) => Some("Not verified: the record was not found afterwards.".to_owned()),
            Err(error) => Some(format!(
                "Not verified: the record could not be read afterwards: {error}."
            )),
        };
        Self {
            outcome,
            read_back,
            trouble,
            evidence,
            log: None,
        }
    }

    /// Returns the effect that reads the audit log to find out an action's unknown outcome.
    pub fn audit_log_read_effect(&self, run: DialogRunNumber) -> Option<Effect> {
        let Outcome::Unknown { intent, .. } = &self.outcome else {
            return None;
        };
        intent.map(|intent| Effect::ReadBack(run, intent))
    }

    pub fn audit_log_line(&self) -> Option<Line> {
        Some(match self.log.as_ref()? {
            Ok(LogEntry { result, detail, .. }) => {
                let (result, detail) = (
                    result.as_deref().unwrap_or("no result"),
                    detail.as_deref().unwrap_or(""),
                );
                Line::new(
                    Role::Info,
                    format!(" i The audit log shows: {result}. {detail}"),
                )
            }
            Err(why) => Line::new(Role::Unknown, format!(" ? {why} Press r to check again.")),
        })
    }
}

/// A refusal after which a new plan may succeed.
pub fn refusal_needing_new_plan(why: impl Into<String>) -> StepRefusal {
    StepRefusal::new(why.into(), "Nothing was sent. Press n for a new plan.")
}

/// Returns a row with a heading and its text.
pub fn labelled_row(name: &str, text: impl Into<String>) -> Line {
    Line::new(Role::Heading, format!("{name:<21} ")).append_plain(text)
}
