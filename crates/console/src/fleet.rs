//! Several databases in one terminal: a whole console for each, and one page over all of them.
//!
//! Consoles share nothing. A key goes to the one on view and its effects to that one's database, so an action cannot
//! reach another.

use ratatui::Frame;

use crate::effect::Effect;
use crate::keys::input::{InputGuards, Verdict};
use crate::keys::key::Chord;
use crate::keys::keymap::{self, AppCommand, Command, RowCommand, Scope};
use crate::list::moved;
use crate::model::Model;
use crate::msg::Msg;
use crate::place::{Place, ScreenId};
use crate::update::update;
use guard::snapshot::Attention;
use payments::time::{Instant, Now, Seconds};

mod page;

/// Up to so many databases are all watched closely.
const FEW: usize = 4;

/// So long after the last key, the screen is drawn with each poll, and else after this rest.
const IDLE_AFTER: Seconds = Seconds(30);
const IDLE_REST: Seconds = Seconds(3);

#[derive(Debug)]
pub struct Fleet {
    pub consoles: Vec<Model>,
    /// The console on view; on the page over all, the one under the cursor.
    pub at: usize,
    shown: Shown,
    input: InputGuards,
    touched: Instant,
    drawn: Instant,
    /// The attention of the consoles that are not distant.
    near: Attention,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shown {
    All,
    One,
}

impl Fleet {
    pub fn new(consoles: Vec<Model>) -> Self {
        let shown = if consoles.len() > 1 {
            Shown::All
        } else {
            Shown::One
        };
        let (input, touched, drawn, near) = Default::default();
        let mut fleet = Self {
            consoles,
            at: 0,
            shown,
            input,
            touched,
            drawn,
            near,
        };
        fleet.show(shown);
        fleet
    }

    fn show(&mut self, shown: Shown) {
        self.shown = shown;
        let are_few = self.consoles.len() <= FEW;
        for (place, console) in self.consoles.iter_mut().enumerate() {
            let is_close = are_few || (shown == Shown::One && place == self.at);
            console.world.attention = if is_close {
                self.near
            } else {
                Attention::Distant
            };
        }
    }

    /// The console that fills the terminal.
    pub fn on_view(&self) -> Option<&Model> {
        self.consoles
            .get(self.at)
            .filter(|_| self.shown == Shown::One)
    }

    /// Whether a message can wait for the next frame: a poll of a database that is not on view, or one that brings
    /// the Overview no other payments while its clock moves every second.
    pub fn can_wait(&self, place: usize, msg: &Msg, now: Now) -> bool {
        let Msg::Polled(polled) = msg else {
            return false;
        };
        let Some(console) = self.on_view().filter(|_| place == self.at) else {
            return true;
        };
        let polls = console.world.snapshot().zip(polled.result.as_ref().ok());
        console.is_browsing()
            && !self.is_idle(now)
            && console.place == Place::Screen(ScreenId::OVERVIEW)
            && polls.is_some_and(|(old, new)| old.at_risk == new.at_risk)
    }

    fn is_idle(&self, now: Now) -> bool {
        IDLE_AFTER.after(self.touched) < now.0
            && self.consoles.get(self.at).is_some_and(Model::is_browsing)
    }

    /// When the next frame is due, if nothing happens.
    pub fn next_wake(&self, now: Now) -> Instant {
        let due = self
            .consoles
            .get(self.at)
            .map_or(now.0, |console| console.next_wake(now));
        if self.is_idle(now) {
            due.max(IDLE_REST.after(self.drawn.min(now.0)))
        } else {
            due
        }
    }

    /// Takes a message for the console at this place; the effects are that console's. The terminal speaks to `at`.
    pub fn update(&mut self, place: usize, msg: Msg, now: Now) -> Vec<Effect> {
        if matches!(msg, Msg::Key(_) | Msg::Resized(..)) {
            self.touched = now.0;
        }
        if matches!(msg, Msg::Drawn) {
            self.drawn = now.0;
        }
        let near = if self.is_idle(now) {
            Attention::Unattended
        } else {
            Attention::Close
        };
        if std::mem::replace(&mut self.near, near) != near {
            self.show(self.shown);
        }
        let may_leave = self.consoles.len() > 1 && self.on_view().is_some_and(Model::is_browsing);
        match (&msg, self.shown) {
            (Msg::Resized(width, height), _) => {
                self.consoles
                    .iter_mut()
                    .for_each(|one| one.world.size = (*width, *height));
            }
            (Msg::Key(chord), Shown::All) => return self.press(*chord, now),
            (Msg::Key(chord), Shown::One)
                if self.input.judge(*chord, now) == Verdict::Counts
                    && may_leave
                    && *chord == Chord::char('0') =>
            {
                self.show(Shown::All);
            }
            (Msg::Paste(_), Shown::All) => {}
            _ => {
                return self
                    .consoles
                    .get_mut(place)
                    .map(|console| update(console, msg, now))
                    .unwrap_or_default();
            }
        }
        Vec::new()
    }

    /// A key on the page over all.
    fn press(&mut self, chord: Chord, now: Now) -> Vec<Effect> {
        let Some(console) = self.consoles.get(self.at) else {
            return vec![Effect::Quit];
        };
        let chord = console.shipped(chord);
        let key = match keymap::lookup(&[Scope::Fleet, Scope::Moving, Scope::Global], chord) {
            _ if self.input.judge(chord, now) != Verdict::Counts || chord == Chord::char('0') => {
                return Vec::new();
            }
            Some(Command::Row(RowCommand::Move(motion))) => {
                self.at = moved(self.at, motion, 10, self.consoles.len() - 1);
                return Vec::new();
            }
            Some(Command::App(AppCommand::Quit | AppCommand::Interrupt)) => {
                return vec![Effect::Quit];
            }
            Some(Command::App(AppCommand::Redraw)) => return vec![Effect::Redraw],
            Some(Command::App(AppCommand::Copy)) => {
                return vec![Effect::Copy(page::text(&self.consoles, now))];
            }
            Some(Command::Row(RowCommand::Enter)) => Chord::char('1'),
            Some(Command::Go | Command::App(AppCommand::Help | AppCommand::NoDelete)) => chord,
            Some(_) | None => return Vec::new(),
        };
        self.show(Shown::One);
        self.update(self.at, Msg::Key(key), now)
    }

    pub fn view(&self, frame: &mut Frame<'_>, now: Now) {
        let Some(console) = self.on_view() else {
            return page::view(&self.consoles, self.at, frame, now);
        };
        crate::view::view(console, frame, now);
        if self.consoles.len() > 1 && console.is_browsing() {
            page::way_back(&self.consoles, console, frame, now);
        }
    }
}
