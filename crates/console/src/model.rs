//! The console as one value: what is known, what is on screen, what is being typed. `update` changes it, `view` draws it.

use crate::dialog::Dialog;
use crate::dialog::plan::{PlanDialog, Subject};
use crate::drill::Drill;
use crate::effect::Run;
use crate::keys::field::Field;
use crate::keys::input::InputGuards;
use crate::keys::key::Chord;
use crate::keys::keymap::Scope;
use crate::notice::Notice;
use crate::place::{Past, Place, ScreenId};
use crate::screen::Screens;
use crate::world::picture::Freshness;
use crate::world::team::Seat;
use crate::world::{Setup, World};
use guard::action::Request;
use guard::log::Outcome;
use payments::ids::{ApprovalId, RecordId};
use payments::time::{Instant, Now};

/// What a line of text is being typed for.
#[derive(Debug, Clone)]
pub enum Typing {
    /// The rows of the screen; what the filter was before.
    Filter(String),
    /// How many commands back in the history the line is.
    Command(usize),
    /// What a customer gave, to be found.
    Find,
}

#[derive(Debug, Clone)]
pub struct LineInput {
    pub typing: Typing,
    pub field: Field,
}

/// Whether the console is about to leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leave {
    No,
    /// Ctrl-c was pressed once at the top level.
    AskedOnce,
    /// As soon as the running action has an outcome.
    WhenSettled,
    Now,
}

#[derive(Debug)]
pub struct Model {
    pub world: World,
    pub place: Place,
    pub past: Past,
    pub screens: Screens,
    pub dialog: Option<Dialog>,
    pub line: Option<LineInput>,
    /// The commands of this session, the latest last. They may name customers, so no file keeps them.
    pub commands: Vec<String>,
    pub notice: Option<Notice>,
    pub input: InputGuards,
    /// How often somebody tried to delete in this session.
    pub delete_presses: u32,
    pub leave: Leave,
    /// The newest run that any plan dialog had.
    pub last_run: Run,
    /// The ticket of the last action: filled in for the next.
    pub last_ticket: String,
    /// The request for approval that is being read, while a look-up for it lies over it.
    pub reading: Option<(RecordId, ApprovalId)>,
    /// The outcome that came while the console was leaving: printed once the terminal is restored.
    pub last_outcome: Option<(RecordId, Request, Outcome)>,
    pub drill: Option<Drill>,
}

impl Model {
    /// A console that knows nothing yet.
    pub fn new(setup: Setup) -> Self {
        let mut model = Self {
            place: Place::Screen(if setup.team.seat == Seat::Support {
                ScreenId::TICKET
            } else {
                ScreenId::OVERVIEW
            }),
            drill: setup.practice.lesson.as_ref().map(|_| Drill::default()),
            world: World::new(setup),
            past: Past::default(),
            screens: Screens::default(),
            dialog: None,
            line: None,
            commands: Vec::new(),
            notice: None,
            input: InputGuards::default(),
            delete_presses: 0,
            leave: Leave::No,
            last_run: Run::default(),
            last_ticket: String::new(),
            reading: None,
            last_outcome: None,
        };
        // From the first key on: an id that lost its first letters may be somebody else's.
        if model.world.setup.team.seat == Seat::Support {
            model.open_find_box();
        }
        model
    }

    /// The plan dialog, if it is open.
    pub fn plan(&self) -> Option<&PlanDialog> {
        if let Some(Dialog::Plan(plan)) = &self.dialog {
            Some(plan)
        } else {
            None
        }
    }

    /// Whether nothing is open over the screen, and nothing is being typed.
    pub fn is_browsing(&self) -> bool {
        self.dialog.is_none() && self.line.is_none()
    }

    /// The record a key acts on: the one that is open, or under the cursor.
    pub fn target(&self) -> Option<RecordId> {
        match &self.place {
            Place::Record(id, _) => Some(id.clone()),
            Place::Ticket(id, _) => self.screens.answer.target(id).cloned(),
            Place::Screen(id) => self.screens.get(*id)?.target(&self.world),
        }
    }

    /// The shipped key that a team's own key stands for; any other key as it is.
    pub fn shipped(&self, chord: Chord) -> Chord {
        let own = self
            .world
            .setup
            .team
            .keys
            .iter()
            .find(|own| own.chord == chord && self.is_browsing());
        own.map_or(chord, |own| own.stands_for)
    }

    /// Key scopes in force, innermost first.
    pub fn scopes(&self, now: Now) -> Vec<Scope> {
        let place = match (self.dialog.as_ref().map(Dialog::scope), &self.place) {
            _ if self.line.is_some() => return vec![Scope::Line],
            (Some(scope), _) if scope.takes_text() => return vec![scope],
            (Some(scope), _) => return vec![scope, Scope::Moving],
            (None, Place::Screen(ScreenId::TICKET)) => Scope::Find,
            (None, Place::Screen(_)) => Scope::List,
            (None, Place::Record(..)) => Scope::Record,
            (None, Place::Ticket(..)) => Scope::Ticket,
        };
        let lost = matches!(self.world.freshness(now), Freshness::Lost(_)).then_some(Scope::Lost);
        lost.into_iter()
            .chain([place, Scope::Global, Scope::Moving])
            .collect()
    }

    /// When the picture changes by itself: the next whole second, a notice's end, or the turn of the next record.
    pub fn next_wake(&self, now: Now) -> Instant {
        let second = chrono::DateTime::from_timestamp(now.0.timestamp().saturating_add(1), 0)
            .unwrap_or(now.0);
        let turn = self.plan().and_then(|plan| {
            if let Subject::Many(many) = &plan.subject {
                many.turn
            } else {
                None
            }
        });
        let notice = self.notice.as_ref().map(Notice::until);
        [turn, notice]
            .into_iter()
            .flatten()
            .filter(|at| *at > now.0)
            .fold(second, Instant::min)
    }
}
