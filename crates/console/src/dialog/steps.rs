//! The steps that every action goes through, for one record or many: plan, reason, phrase, check, result.

use super::form::{Asked, FieldName, Form};
use crate::effect::{Effect, Run};
use crate::keys::field::Field;
use crate::keys::input::OnScreen;
use crate::msg::Acted;
use crate::out::Start;
use crate::ui::{Line, Role};
use guard::action::Request;
use guard::log::{LogEntry, Outcome};
use guard::plan::{Phrase, Refused};
use guard::plan_line::ReadBack;
use payments::evidence::Evidence;
use payments::time::Now;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Phase {
    /// Records are being read to draw up a plan.
    Preparing,
    /// The plan is on screen, or somebody's request for approval.
    Plan,
    Reason,
    /// What exactly goes to a second person.
    Send,
    Phrase,
    /// The next of many records waits for its turn.
    Pausing,
    /// A record is being read again, right before it is armed.
    Checking,
    /// Sent; no answer yet.
    Acting,
    Result,
    /// Nothing was sent, and why.
    Refused(Refused),
}

/// What the person wants while something is on its way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wish {
    GoOn,
    /// To send nothing more.
    Stop,
    /// To leave without waiting for the answer.
    Leave,
}

#[derive(Debug)]
pub struct Steps {
    /// Answers to other runs are ignored.
    pub run: Run,
    pub request: Request,
    pub start: Start,
    pub phase: Phase,
    pub wish: Wish,
    pub form: Form,
    /// When the step came on screen.
    pub on_screen: OnScreen,
    /// The first line that is shown.
    pub from: usize,
}

impl Steps {
    /// `ticket` is that of the last action.
    pub fn new(run: Run, request: Request, start: Start, ticket: &str) -> Self {
        let (mut form, on_screen) = (Form::default(), OnScreen::not_yet());
        form.set(FieldName::Ticket, ticket);
        let start = if request == Request::LookUp {
            start
        } else {
            Start::Confirmed
        };
        Self {
            run,
            request,
            start,
            phase: Phase::Preparing,
            wish: Wish::GoOn,
            form,
            on_screen,
            from: 0,
        }
    }

    /// Goes to a step. A key that was meant for the step before does not answer it, and a phrase is typed anew.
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

    /// Whether a plan is there and not confirmed yet.
    pub fn is_open(&self) -> bool {
        matches!(
            self.phase,
            Phase::Plan | Phase::Reason | Phase::Send | Phase::Phrase
        )
    }

    pub fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Result | Phase::Refused(_))
    }

    /// The field that takes typing in this step.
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
            (true, true, _) => Line::new(Role::Write, format!(" the same: Enter {does} it ")),
            (true, false, _) => Line::new(Role::Write, " the same "),
            (false, _, Some(left)) => {
                Line::new(Role::Dim, format!("not yet the same ({left} to go)"))
            }
            (false, _, None) => Line::new(Role::Caution, " ! not the same: Backspace goes back"),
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
                "Pasting is off. Enter does nothing until the text is the same.",
            ),
        ]
    }
}

/// The result for one record.
#[derive(Debug)]
pub struct Finished {
    /// What the database said.
    pub outcome: Outcome,
    /// Each line of the plan and what the re-read record says about it.
    pub read_back: Vec<(String, ReadBack)>,
    /// Why the record could not be read back.
    pub trouble: Option<String>,
    /// What the provider said, after a look-up.
    pub evidence: Option<Evidence>,
    /// What the log says about an outcome that was not known.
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
            Ok(None) => Some("The record was not found when it was read back.".to_owned()),
            Err(error) => Some(format!("The record could not be read back: {error}.")),
        };
        Self {
            outcome,
            read_back,
            trouble,
            evidence,
            log: None,
        }
    }

    /// Asks the log for an outcome that is not known.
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
                Line::new(Role::Info, format!(" i The log says: {result}. {detail}"))
            }
            Err(why) => Line::new(Role::Unknown, format!(" ? {why} Press r to ask again.")),
        })
    }
}

/// A refusal after which a new plan may succeed.
pub fn plan_again(why: impl Into<String>) -> Refused {
    Refused::new(why.into(), "Nothing was sent. Make a new plan (n).")
}

/// A heading and its words on one row.
pub fn row(name: &str, text: impl Into<String>) -> Line {
    Line::new(Role::Heading, format!("{name:<21} ")).then(text)
}
