//! Three guards against unintended key presses.
//!
//! - Without bracketed paste, pasted text arrives as a burst of keys.
//! - Keys right after the window gains focus may be meant for another window.
//! - A key queued on a slow connection could confirm a step that was not on screen yet.
//!
//! The caller passes in the time.

use std::collections::VecDeque;

use chrono::TimeDelta;

use controls::key::{Chord, Key, KeyModifier};
use payments::time::Now;

/// More keys than this within [`PASTE_DETECTION_WINDOW`] count as a paste.
const PASTE_DETECTION_KEY_COUNT: usize = 8;
/// The time window in which key presses are counted to detect a paste.
const PASTE_DETECTION_WINDOW: TimeDelta = TimeDelta::milliseconds(150);
/// Letter keys are ignored for this long after the window gains focus.
const KEY_DELAY_AFTER_FOCUS: TimeDelta = TimeDelta::milliseconds(300);
/// A confirmation step accepts a key only after it has been on screen for this long.
pub const MIN_DISPLAY_BEFORE_CONFIRM: TimeDelta = TimeDelta::milliseconds(400);

/// Whether a key is accepted or ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyPressFilterResult {
    Counts,
    /// The key press is ignored because it is part of a rapid burst of this many keys, as when text is pasted.
    Burst(usize),
    /// The key is ignored because the window has only just gained focus.
    TooSoonAfterFocus,
}

/// The state of the filters that ignore unintended key presses, such as pasted text or keys right after the window
/// gains focus.
#[derive(Debug, Default)]
pub struct AccidentalKeyFilter {
    recent: VecDeque<(Now, Chord)>,
    swallowed: usize,
    focus: Option<Now>,
}

impl AccidentalKeyFilter {
    /// Records that the window gained focus.
    pub fn record_focus_gained(&mut self, now: Now) {
        self.focus = Some(now);
    }

    pub fn classify_key_press(&mut self, chord: Chord, now: Now) -> KeyPressFilterResult {
        // Use the absolute difference, so that keys still work after the clock is set back.
        let since = |then: Now| now.0.signed_duration_since(then.0).abs();
        while self
            .recent
            .front()
            .is_some_and(|(then, _)| since(*then) > PASTE_DETECTION_WINDOW)
        {
            self.recent.pop_front();
        }
        if self.recent.is_empty() {
            self.swallowed = 0;
        }
        self.recent.push_back((now, chord));
        let held_down =
            is_commonly_held_key(chord) && self.recent.iter().all(|(_, other)| *other == chord);
        if self.swallowed > 0 || (self.recent.len() > PASTE_DETECTION_KEY_COUNT && !held_down) {
            self.swallowed = if self.swallowed == 0 {
                self.recent.len()
            } else {
                self.swallowed.saturating_add(1)
            };
            return KeyPressFilterResult::Burst(self.swallowed);
        }
        if chord.typed_char().is_some()
            && self
                .focus
                .is_some_and(|then| since(then) < KEY_DELAY_AFTER_FOCUS)
        {
            return KeyPressFilterResult::TooSoonAfterFocus;
        }
        KeyPressFilterResult::Counts
    }
}

/// Whether people commonly hold this key down, as they do an arrow key. A slow connection delivers such repeats in
/// bursts.
fn is_commonly_held_key(chord: Chord) -> bool {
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
        Key::Char('j' | 'k' | 'J' | 'K') => chord.held == KeyModifier::Nothing,
        Key::Char('d' | 'u') => chord.held == KeyModifier::Ctrl,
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
pub struct ConfirmationFirstDrawnAt(Option<Now>);

impl ConfirmationFirstDrawnAt {
    /// Returns an empty draw time, for a confirmation step that has not been drawn yet.
    pub const fn not_drawn_yet() -> Self {
        Self(None)
    }

    pub fn record_first_draw_time(&mut self, now: Now) {
        self.0.get_or_insert(now);
    }

    /// Whether the confirmation step has been visible long enough to accept a key.
    pub fn is_visible_long_enough(self, now: Now) -> bool {
        self.0
            .is_some_and(|then| now.0.signed_duration_since(then.0) >= MIN_DISPLAY_BEFORE_CONFIRM)
    }
}
