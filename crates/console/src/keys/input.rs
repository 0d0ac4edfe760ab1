//! Three guards against unintended key presses.
//!
//! - Without bracketed paste, pasted text arrives as a burst of keys.
//! - Keys right after the window gains focus may be meant for another window.
//! - A key queued on a slow connection could confirm a step that was not on screen yet.
//!
//! The caller passes in the time.

use std::collections::VecDeque;

use chrono::TimeDelta;

use super::key::{Chord, Held, Key};
use payments::time::Now;

/// More keys than this within [`BURST_WINDOW`] count as a paste.
const BURST_KEYS: usize = 8;
/// The window of the burst guard.
const BURST_WINDOW: TimeDelta = TimeDelta::milliseconds(150);
/// Letters do nothing for this long after the window got focus.
const FOCUS_PAUSE: TimeDelta = TimeDelta::milliseconds(300);
/// A confirmation step accepts a key only after it has been on screen for this long.
pub const DRAW_PAUSE: TimeDelta = TimeDelta::milliseconds(400);

/// Whether a key is accepted or ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Counts,
    /// The key is ignored because it is part of a burst of this many keys.
    Burst(usize),
    /// The window has only just got focus.
    TooSoonAfterFocus,
}

/// The state of the input guards.
#[derive(Debug, Default)]
pub struct InputGuards {
    recent: VecDeque<(Now, Chord)>,
    swallowed: usize,
    focus: Option<Now>,
}

impl InputGuards {
    /// Records that the window gained focus.
    pub fn focus(&mut self, now: Now) {
        self.focus = Some(now);
    }

    pub fn judge(&mut self, chord: Chord, now: Now) -> Verdict {
        // Use the absolute difference, so that keys still work after the clock is set back.
        let since = |then: Now| now.0.signed_duration_since(then.0).abs();
        while self
            .recent
            .front()
            .is_some_and(|(then, _)| since(*then) > BURST_WINDOW)
        {
            self.recent.pop_front();
        }
        if self.recent.is_empty() {
            self.swallowed = 0;
        }
        self.recent.push_back((now, chord));
        let held_down = moves(chord) && self.recent.iter().all(|(_, other)| *other == chord);
        if self.swallowed > 0 || (self.recent.len() > BURST_KEYS && !held_down) {
            self.swallowed = if self.swallowed == 0 {
                self.recent.len()
            } else {
                self.swallowed.saturating_add(1)
            };
            return Verdict::Burst(self.swallowed);
        }
        if chord.typed().is_some() && self.focus.is_some_and(|then| since(then) < FOCUS_PAUSE) {
            return Verdict::TooSoonAfterFocus;
        }
        Verdict::Counts
    }
}

/// Whether people hold this key down. A slow connection delivers such repeats in bursts.
fn moves(chord: Chord) -> bool {
    match chord.key {
        Key::Up
        | Key::Down
        | Key::Left
        | Key::Right
        | Key::PageUp
        | Key::PageDown
        | Key::Home
        | Key::End
        | Key::Backspace => true,
        Key::Char('j' | 'k' | 'J' | 'K') => chord.held == Held::Nothing,
        Key::Char('d' | 'u') => chord.held == Held::Ctrl,
        Key::Char(_)
        | Key::Enter
        | Key::Esc
        | Key::Tab
        | Key::BackTab
        | Key::Delete
        | Key::Insert
        | Key::F(_) => false,
    }
}

/// The time at which a confirmation step was first drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OnScreen(Option<Now>);

impl OnScreen {
    /// A step that has not been drawn yet.
    pub const fn not_yet() -> Self {
        Self(None)
    }

    pub fn drawn(&mut self, now: Now) {
        self.0.get_or_insert(now);
    }

    /// Whether the step has been visible long enough to accept a key.
    pub fn can_be_answered(self, now: Now) -> bool {
        self.0
            .is_some_and(|then| now.0.signed_duration_since(then.0) >= DRAW_PAUSE)
    }
}
