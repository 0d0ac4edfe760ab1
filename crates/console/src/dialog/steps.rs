//! The steps that every action goes through, for one record or many: plan, reason, phrase, check, result.

use super::form::{Asked, FieldName, Form};
use crate::effect::{Effect, Run};
use crate::keys::field::Field;
use crate::keys::input::OnScreen;
use crate::msg::Acted;
use crate::texts::{MORE_TO_TYPE, PHRASE_MATCHES};
use crate::ui::{Line, Role};
use guard::action::Request;
use guard::log::{LogEntry, Outcome};
use guard::plan::{Phrase, Refused};
use guard::plan_line::ReadBack;
use payments::evidence::Evidence;
use payments::time::Now;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Phase {
    /// Records are being read to build a plan.
    Preparing,
    /// The plan or an approval request is on screen.
    Plan,
    Reason,
    /// The preview of what is sent to the approver.
    Send,
    Phrase,
    /// A record is being reread, right before it is armed.
    Checking,
    /// The action was sent and has no response yet.
    Acting,
    /// A confirmed plan for many payments waits for its approval, and then runs.
    Awaiting,
    Result,
    /// The plan was refused, and nothing was sent.
    Refused(Refused),
}

/// The operator's choice while an action is in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wish {
    GoOn,
    /// Send nothing more.
    Stop,
    /// Quit without waiting for the response.
    Leave,
}

#[derive(Debug)]
pub struct Steps {
    /// Responses for other runs are ignored.
    pub run: Run,
    pub request: Request,
    pub phase: Phase,
    pub wish: Wish,
    pub form: Form,
    /// The time at which the step was first drawn.
    pub on_screen: OnScreen,
    /// The first line that is shown.
    pub from: usize,
}

impl Steps {
    /// Starts the steps. `ticket` is prefilled from the previous action.
    pub fn new(run: Run, request: Request, ticket: &str) -> Self {
        let (mut form, on_screen) = (Form::default(), OnScreen::not_yet());
        form.set(FieldName::Ticket, ticket);
        Self {
            run,
            request,
            phase: Phase::Preparing,
            wish: Wish::GoOn,
            form,
            on_screen,
            from: 0,
        }
    }

    /// Goes to a step. A key meant for the previous step cannot confirm it, and the phrase must be
    /// typed again.
    pub fn go(&mut self, phase: Phase) {
        if phase == Phase::Phrase {
            self.form.set(FieldName::Phrase, "");
        }
        (self.phase, self.on_screen, self.from) = (phase, OnScreen::not_yet(), 0);
    }

    pub fn ask(&mut self, fields: &'static [Asked]) {
        self.form.ask(fields);
        self.go(Phase::Reason);
    }

    pub fn refuse(&mut self, refused: Refused) {
        self.go(Phase::Refused(refused));
    }

    /// Whether a plan is shown and not confirmed yet.
    pub fn is_open(&self) -> bool {
        matches!(
            self.phase,
            Phase::Plan | Phase::Reason | Phase::Send | Phase::Phrase
        )
    }

    pub fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Result | Phase::Refused(_))
    }

    /// Returns the field that has the focus in this step.
    pub fn focus(&self) -> Option<FieldName> {
        match self.phase {
            Phase::Reason => self.form.focus(),
            Phase::Phrase => Some(FieldName::Phrase),
            _ => None,
        }
    }

    pub fn field(&mut self) -> Option<&mut Field> {
        self.focus().map(|name| self.form.field(name))
    }

    /// The phrase step. `shown` is the phrase as it is drawn; `does` says what Enter does.
    pub fn phrase_lines(
        &self,
        asks: &str,
        (phrase, shown): (&Phrase, Line),
        does: &str,
        now: Now,
    ) -> [Line; 8] {
        let typed = self.form.text(FieldName::Phrase);
        let verdict = match (
            phrase.is(typed),
            self.on_screen.can_be_answered(now),
            phrase.left(typed),
        ) {
            (true, true, _) => {
                Line::new(Role::Write, format!(" {PHRASE_MATCHES} {does} the plan "))
            }
            (true, false, _) => Line::new(Role::Write, " matches "),
            (false, _, Some(left)) => {
                Line::new(Role::Dim, format!("incomplete ({left} {MORE_TO_TYPE})"))
            }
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
            Line::new(Role::Key, " > ").and(Role::Field, self.form.shown(FieldName::Phrase)),
            Line::plain("   ").join(verdict),
            Line::empty(),
            Line::new(
                Role::Dim,
                "Pasting is disabled. Enter does nothing until the text matches.",
            ),
        ]
    }
}

/// The result for one record.
#[derive(Debug)]
pub struct Finished {
    /// The outcome that the database reported.
    pub outcome: Outcome,
    /// Each line of the plan, with its verification against the reread record.
    pub read_back: Vec<(String, ReadBack)>,
    /// The reason why the change could not be verified.
    pub trouble: Option<String>,
    /// The provider's response, after a look-up.
    pub evidence: Option<Evidence>,
    /// The audit log's entry for an outcome that was unknown.
    pub log: Option<Result<LogEntry, String>>,
}

impl Finished {
    pub fn new(
        Acted {
            outcome,
            evidence,
            after,
        }: Acted,
        read_back: Vec<(String, ReadBack)>,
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

    /// Returns the effect that reads an unknown outcome from the audit log.
    pub fn ask_log(&self, run: Run) -> Option<Effect> {
        let Outcome::Unknown { intent, .. } = &self.outcome else {
            return None;
        };
        intent.map(|intent| Effect::ReadBack(run, intent))
    }

    pub fn log_line(&self) -> Option<Line> {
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
pub fn plan_again(why: impl Into<String>) -> Refused {
    Refused::new(why.into(), "Nothing was sent. Press n for a new plan.")
}

/// Returns a row with a heading and its text.
pub fn row(name: &str, text: impl Into<String>) -> Line {
    Line::new(Role::Heading, format!("{name:<21} ")).then(text)
}
