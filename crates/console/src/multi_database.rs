//! Several databases in one terminal, with a console for each and a summary page.
//!
//! The consoles share nothing. A key goes to the visible console, and its effects go to that
//! console's database, so an action cannot reach another database.

use ratatui::Frame;
use ratatui::layout::Position;

use crate::effect::Effect;
use crate::keys::input::{AccidentalKeyFilter, KeyPressFilterResult};
use crate::list::position_after_motion;
use crate::model::Model;
use crate::msg::Msg;
use crate::navigation::{ConsolePage, ScreenId};
use crate::requests::UiRequests;
use crate::ui::regions::{Regions, Target};
use crate::update::panels;
use crate::update::pending_tab::{self, PendingTabSwitch};
use crate::update::update;
use controls::key::Chord;
use controls::keymap::{self, AppCommand, Command, KeyBindingScope, RowCommand};
use monitor::snapshot::OperatorAttentionLevel;
use payments::time::{Instant, Now, Seconds};

mod page;

/// Up to this many databases are all polled at the full rate.
const MAX_FULL_RATE_DATABASES: usize = 4;

/// The time without a key press after which the console counts as idle, and redraws only for an urgent message or after
/// `IDLE_REDRAW_INTERVAL`. Drawing is the largest part of an idle console's CPU time.
const IDLE_TIMEOUT: Seconds = Seconds(30);
const IDLE_REDRAW_INTERVAL: Seconds = Seconds(5);

#[derive(Debug)]
pub struct MultiDatabaseConsole {
    pub consoles: Vec<Model>,
    /// The index of the visible console, or of the one under the cursor on the summary page.
    pub at: usize,
    shown: MultiDatabaseView,
    input: AccidentalKeyFilter,
    touched: Instant,
    drawn: Instant,
    /// Whether the operator is active or idle, which applies to every database's console that is polled at the full
    /// rate. The other consoles are `OperatorAttentionLevel::Distant`.
    near: OperatorAttentionLevel,
    /// What the last frame shows.
    regions: Regions,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MultiDatabaseView {
    All,
    One,
}

impl MultiDatabaseConsole {
    pub fn new(consoles: Vec<Model>) -> Self {
        let shown = if consoles.len() > 1 {
            MultiDatabaseView::All
        } else {
            MultiDatabaseView::One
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
            regions: Regions::default(),
        };
        fleet.switch_view(shown);
        fleet
    }

    fn switch_view(&mut self, shown: MultiDatabaseView) {
        self.shown = shown;
        let are_few = self.consoles.len() <= MAX_FULL_RATE_DATABASES;
        for (place, console) in self.consoles.iter_mut().enumerate() {
            let is_close = are_few || (shown == MultiDatabaseView::One && place == self.at);
            console.data.attention = if is_close {
                self.near
            } else {
                OperatorAttentionLevel::Distant
            };
        }
    }

    /// Returns the console that fills the terminal, or `None` while the summary of all databases is shown.
    pub fn visible_console(&self) -> Option<&Model> {
        self.consoles
            .get(self.at)
            .filter(|_| self.shown == MultiDatabaseView::One)
    }

    /// Returns true if a message needs no immediate redraw. That holds for the poll result of a database that is not
    /// visible, and for one that leaves the money at risk unchanged while the Overview is shown, because that screen is
    /// redrawn regularly anyway.
    pub fn can_defer_redraw(&self, place: usize, msg: &Msg) -> bool {
        let Msg::Polled(polled) = msg else {
            return false;
        };
        let Some(console) = self.visible_console().filter(|_| place == self.at) else {
            return true;
        };
        let polls = console.data.snapshot().zip(polled.result.as_ref().ok());
        console.has_no_dialog_or_prompt()
            && console.place == ConsolePage::Screen(ScreenId::OVERVIEW)
            && polls.is_some_and(|(old, new)| old.at_risk == new.at_risk)
    }

    fn is_idle(&self, now: Now) -> bool {
        IDLE_TIMEOUT.after(self.touched) < now.0
            && self
                .consoles
                .get(self.at)
                .is_some_and(Model::has_no_dialog_or_prompt)
    }

    /// Returns the time of the next frame if nothing else happens.
    pub fn next_redraw_time(&self, now: Now) -> Instant {
        let due = self
            .consoles
            .get(self.at)
            .map_or(now.0, |console| console.next_redraw_time(now));
        if self.is_idle(now) {
            due.max(IDLE_REDRAW_INTERVAL.after(self.drawn.min(now.0)))
        } else {
            due
        }
    }

    /// Passes a message to the console with the index `place`, and returns that console's effects. Terminal input goes
    /// to the selected console, whose index is in the field `at`.
    pub fn update(&mut self, place: usize, msg: Msg, now: Now) -> Vec<Effect> {
        if matches!(
            msg,
            Msg::Key(_) | Msg::Resized(..) | Msg::Click(_) | Msg::Scroll(_)
        ) {
            self.touched = now.0;
        }
        if matches!(msg, Msg::Drawn) {
            self.drawn = now.0;
        }
        let near = if self.is_idle(now) {
            OperatorAttentionLevel::Unattended
        } else {
            OperatorAttentionLevel::Close
        };
        if std::mem::replace(&mut self.near, near) != near {
            self.switch_view(self.shown);
        }
        let may_leave = self.consoles.len() > 1
            && self
                .visible_console()
                .is_some_and(Model::has_no_dialog_or_prompt);
        match (&msg, self.shown) {
            (Msg::Resized(width, height), _) => {
                self.consoles
                    .iter_mut()
                    .for_each(|one| one.data.size = (*width, *height));
            }
            (Msg::Key(chord), MultiDatabaseView::All) => {
                return self.on_summary_page_key(*chord, now);
            }
            (Msg::Key(chord), MultiDatabaseView::One)
                if self.input.classify_key_press(*chord, now) == KeyPressFilterResult::Counts
                    && may_leave
                    && *chord == Chord::from_char('0') =>
            {
                self.switch_view(MultiDatabaseView::All);
            }
            (Msg::Click(Target::Row(index)), MultiDatabaseView::All)
                if *index < self.consoles.len() =>
            {
                self.at = *index;
            }
            (Msg::Scroll(motion), MultiDatabaseView::All) => {
                self.at = position_after_motion(self.at, *motion, 1, self.consoles.len() - 1);
            }
            (Msg::Paste(_) | Msg::Click(_), MultiDatabaseView::All) => {}
            (Msg::Drawn, MultiDatabaseView::One)
                if let Some(console) = self.consoles.get_mut(place) =>
            {
                let mut effects = update(console, msg, now);
                effects.extend(panels::due_read(console, &self.regions, now));
                return effects;
            }
            _ => {
                return self
                    .consoles
                    .get_mut(place)
                    .map_or_default(|console| update(console, msg, now));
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
        let effects = busy.apply_ui_requests(UiRequests::warn_of_export_in_progress(now), now);
        self.at = place;
        self.switch_view(MultiDatabaseView::One);
        effects
    }

    /// Handles a key on the summary page.
    fn on_summary_page_key(&mut self, chord: Chord, now: Now) -> Vec<Effect> {
        let Some(console) = self.consoles.get(self.at) else {
            return vec![Effect::Quit];
        };
        let chord = console.translate_custom_key(chord);
        let key = match keymap::command_for_key(
            &[
                KeyBindingScope::Fleet,
                KeyBindingScope::Moving,
                KeyBindingScope::Global,
            ],
            chord,
        ) {
            _ if self.input.classify_key_press(chord, now) != KeyPressFilterResult::Counts
                || chord == Chord::from_char('0') =>
            {
                return Vec::new();
            }
            Some(Command::Row(RowCommand::Move(motion))) => {
                self.at = position_after_motion(self.at, motion, 10, self.consoles.len() - 1);
                return Vec::new();
            }
            Some(Command::App(AppCommand::Quit | AppCommand::Interrupt)) => {
                return self.quit(now);
            }
            Some(Command::App(AppCommand::Redraw)) => return vec![Effect::Redraw],
            Some(Command::App(AppCommand::Copy)) => {
                return vec![Effect::Copy(page::summary_page_text(&self.consoles, now))];
            }
            Some(Command::Row(RowCommand::Enter)) => Chord::from_char('1'),
            Some(Command::Go | Command::App(AppCommand::Help | AppCommand::NoDelete)) => chord,
            Some(_) | None => return Vec::new(),
        };
        // On the ticket screen, a digit that opens no other tab would start a search.
        let is_only_text = console.key_starts_ticket_search(key, now)
            && PendingTabSwitch::from_digit_key(console, key, now).is_none();
        self.switch_view(MultiDatabaseView::One);
        if is_only_text {
            return Vec::new();
        }
        let mut effects = self.update(self.at, Msg::Key(key), now);
        // A digit on this page names a tab, even if the console was left on the ticket screen.
        if let Some(console) = self.consoles.get_mut(self.at) {
            let out = pending_tab::apply_pending_tab_switch(console);
            effects.extend(console.apply_ui_requests(out, now));
        }
        effects
    }

    /// Returns what the last frame shows at a position of the mouse.
    pub fn target_at(&self, position: Position) -> Option<Target> {
        self.regions.target_at(position).cloned()
    }

    pub fn draw(&mut self, frame: &mut Frame<'_>, now: Now) {
        let Some(console) = self.visible_console() else {
            self.regions = page::draw_summary_page(&self.consoles, self.at, frame, now);
            return;
        };
        let regions = crate::view::draw_with_regions(console, frame, now);
        if self.consoles.len() > 1 && console.has_no_dialog_or_prompt() {
            page::draw_other_databases_hint(&self.consoles, console, frame, now);
        }
        self.regions = regions;
    }
}
