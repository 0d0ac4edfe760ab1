//! Several databases in one terminal, with a console for each and a summary page.
//!
//! The consoles share nothing. A key goes to the visible console, and its effects go to that
//! console's database, so an action cannot reach another database.

use ratatui::Frame;

use crate::effect::Effect;
use crate::keys::input::{InputGuards, Verdict};
use crate::keys::key::Chord;
use crate::keys::keymap::{self, AppCommand, Command, RowCommand, Scope};
use crate::list::moved;
use crate::model::Model;
use crate::msg::Msg;
use crate::place::{Place, ScreenId};
use crate::update::pending_tab::{self, PendingTab};
use crate::update::update;
use monitor::snapshot::Attention;
use payments::time::{Instant, Now, Seconds};

mod page;

/// Up to this many databases are all polled at the full rate.
const FEW: usize = 4;

/// After this long without a key, the screen is redrawn only for a message that cannot wait or
/// after `IDLE_REST`. Drawing is the largest part of an idle console's CPU time.
const IDLE_AFTER: Seconds = Seconds(30);
const IDLE_REST: Seconds = Seconds(5);

#[derive(Debug)]
pub struct Fleet {
    pub consoles: Vec<Model>,
    /// The index of the visible console, or of the one under the cursor on the summary page.
    pub at: usize,
    shown: Shown,
    input: InputGuards,
    touched: Instant,
    drawn: Instant,
    /// The attention level of the consoles that are not `Attention::Distant`.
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

    /// Whether a message can wait for the next frame. This is true for a poll of a database that is
    /// not visible, and for a poll that does not change the payments at risk on the Overview, which
    /// is redrawn regularly anyway.
    pub fn can_wait(&self, place: usize, msg: &Msg) -> bool {
        let Msg::Polled(polled) = msg else {
            return false;
        };
        let Some(console) = self.on_view().filter(|_| place == self.at) else {
            return true;
        };
        let polls = console.world.snapshot().zip(polled.result.as_ref().ok());
        console.is_browsing()
            && console.place == Place::Screen(ScreenId::OVERVIEW)
            && polls.is_some_and(|(old, new)| old.at_risk == new.at_risk)
    }

    fn is_idle(&self, now: Now) -> bool {
        IDLE_AFTER.after(self.touched) < now.0
            && self.consoles.get(self.at).is_some_and(Model::is_browsing)
    }

    /// Returns the time of the next frame if nothing else happens.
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

    /// Handles a message for the console at this index and returns that console's effects. Terminal
    /// input goes to `at`.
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

    /// Quits, unless a console is still preparing a file. That console is then shown with a warning.
    fn quit(&mut self, now: Now) -> Vec<Effect> {
        let mut consoles = self.consoles.iter_mut().enumerate();
        let Some((place, busy)) = consoles.find(|(_, one)| one.files_in_progress > 0) else {
            return vec![Effect::Quit];
        };
        let effects = update(
            busy,
            Msg::Notice(crate::texts::STILL_WRITING.to_owned()),
            now,
        );
        self.at = place;
        self.show(Shown::One);
        effects
    }

    /// Handles a key on the summary page.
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
            Some(Command::App(AppCommand::Quit | AppCommand::Interrupt)) => return self.quit(now),
            Some(Command::App(AppCommand::Redraw)) => return vec![Effect::Redraw],
            Some(Command::App(AppCommand::Copy)) => {
                return vec![Effect::Copy(page::text(&self.consoles, now))];
            }
            Some(Command::Row(RowCommand::Enter)) => Chord::char('1'),
            Some(Command::Go | Command::App(AppCommand::Help | AppCommand::NoDelete)) => chord,
            Some(_) | None => return Vec::new(),
        };
        // On the ticket screen, a digit that opens no other tab would start a search.
        let is_only_text =
            console.starts_search(key, now) && PendingTab::of(console, key, now).is_none();
        self.show(Shown::One);
        if is_only_text {
            return Vec::new();
        }
        let mut effects = self.update(self.at, Msg::Key(key), now);
        // A digit on this page names a tab, even if the console was left on the ticket screen.
        if let Some(console) = self.consoles.get_mut(self.at) {
            let out = pending_tab::open(console);
            effects.extend(console.apply(out, now));
        }
        effects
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
