//! The whole state of the console. `update` changes it and `view` draws it.

use crate::dialog::Dialog;
use crate::dialog::plan::PlanDialog;
use crate::drill::Drill;
use crate::effect::Run;
use crate::keys::field::Field;
use crate::keys::input::InputGuards;
use crate::keys::key::Chord;
use crate::keys::keymap::Scope;
use crate::notice::Notice;
use crate::place::{Past, Place, ScreenId};
use crate::screen::Screens;
use crate::update::pending_tab::PendingTab;
use crate::world::latest_poll::Freshness;
use crate::world::team::Seat;
use crate::world::{Setup, World};
use guard::action::Request;
use guard::log::Outcome;
use payments::ids::{ApprovalId, RecordId};
use payments::time::{Instant, Now};

/// The purpose of the line that is being typed.
#[derive(Debug, Clone)]
pub enum Typing {
    /// A filter for the rows. It holds the previous filter, which Esc restores.
    Filter(String),
    /// A command. It holds the number of steps back in the command history.
    Command(usize),
    /// A search for a customer's payment.
    Find,
}

#[derive(Debug, Clone)]
pub struct LineInput {
    pub typing: Typing,
    pub field: Field,
}

/// Whether the console is about to quit.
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
    pub pending_tab: Option<PendingTab>,
    /// The commands of this session, the latest last. They may name customers, so they are never
    /// saved.
    pub commands: Vec<String>,
    pub notice: Option<Notice>,
    pub input: InputGuards,
    /// The number of attempts to delete in this session.
    pub delete_presses: u32,
    pub leave: Leave,
    /// The newest run that any plan dialog had.
    pub last_run: Run,
    /// The ticket of the last action, which is prefilled for the next one.
    pub last_ticket: String,
    /// The approval request to return to after a look-up that was started from it.
    pub reading: Option<(RecordId, ApprovalId)>,
    /// An outcome that arrived while quitting. It is printed after the terminal is restored.
    pub last_outcome: Option<(RecordId, Request, Outcome)>,
    /// The result of a group's run that ended while quitting. It is printed in the same way.
    pub last_summary: Option<String>,
    /// The number of refund sheets and reports that are being prepared.
    pub files_in_progress: usize,
    pub drill: Option<Drill>,
}

impl Model {
    /// Creates a console that has no data yet.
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
            pending_tab: None,
            commands: Vec::new(),
            notice: None,
            input: InputGuards::default(),
            delete_presses: 0,
            leave: Leave::No,
            last_run: Run::default(),
            last_ticket: String::new(),
            reading: None,
            last_outcome: None,
            last_summary: None,
            files_in_progress: 0,
        };
        // Open the box before the first key, because an id without its first letters may match
        // another customer.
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

    /// Translates a custom key to its built-in key. Other keys are returned unchanged.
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

    /// Whether a key is the first character of a search on the ticket screen.
    pub fn starts_search(&self, chord: Chord, now: Now) -> bool {
        let is_text = |typed: char| typed.is_alphanumeric() || typed == '#';
        chord.typed().is_some_and(is_text) && self.scopes(now).first() == Some(&Scope::Find)
    }

    /// Returns the active key scopes, innermost first.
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

    /// Returns the time of the next redraw: the next whole second, the end of a notice, the start
    /// of a look-up, or the opening of a pending tab.
    pub fn next_wake(&self, now: Now) -> Instant {
        let second = chrono::DateTime::from_timestamp(now.0.timestamp().saturating_add(1), 0)
            .unwrap_or(now.0);
        let notice = self.notice.as_ref().map(Notice::until);
        let look_up = self.world.look_up.as_ref().map(|one| one.starts_at);
        [notice, look_up, self.pending_tab.map(|tab| tab.opens_at)]
            .into_iter()
            .flatten()
            .filter(|at| *at > now.0)
            .fold(second, Instant::min)
    }
}
