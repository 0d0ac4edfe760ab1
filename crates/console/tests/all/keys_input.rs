//! Tests of the guards against unintended key presses.

use chrono::DateTime;
use console::keys::input::*;
use controls::key::{Chord, Key};
use payments::time::Now;

fn at(millis: i64) -> Now {
    Now(DateTime::from_timestamp_millis(1_796_047_407_000 + millis).expect("a time"))
}

#[test]
fn a_burst_is_swallowed_until_the_keys_stop() {
    let mut guards = AccidentalKeyFilter::default();
    let text: Vec<KeyPressFilterResult> = "charge twice!"
        .chars()
        .zip(0..)
        .map(|(c, i)| guards.classify_key_press(Chord::from_char(c), at(i)))
        .collect();
    assert_eq!(
        text.iter()
            .filter(|v| **v == KeyPressFilterResult::Counts)
            .count(),
        8
    );
    assert_eq!(text.last(), Some(&KeyPressFilterResult::Burst(13)));
    assert_eq!(
        guards.classify_key_press(Chord::from_char('j'), at(100)),
        KeyPressFilterResult::Burst(14)
    );
    assert_eq!(
        guards.classify_key_press(Chord::from_char('j'), at(400)),
        KeyPressFilterResult::Counts
    );
}

#[test]
fn keys_count_after_the_clock_was_set_back() {
    let mut guards = AccidentalKeyFilter::default();
    guards.record_focus_gained(at(7_199_000));
    for millis in [7_200_000].into_iter().chain((0..20).map(|nth| nth * 200)) {
        assert_eq!(
            guards.classify_key_press(Chord::from_char('a'), at(millis)),
            KeyPressFilterResult::Counts
        );
    }
}

#[test]
fn holding_a_movement_key_is_no_burst() {
    let mut guards = AccidentalKeyFilter::default();
    for i in 0..40 {
        assert_eq!(
            guards.classify_key_press(Chord::from_char('j'), at(i)),
            KeyPressFilterResult::Counts
        );
    }
}

#[test]
fn letters_wait_after_focus() {
    let mut guards = AccidentalKeyFilter::default();
    guards.record_focus_gained(at(0));
    assert_eq!(
        guards.classify_key_press(Chord::from_char('a'), at(200)),
        KeyPressFilterResult::TooSoonAfterFocus
    );
    assert_eq!(
        guards.classify_key_press(Key::Esc.into(), at(210)),
        KeyPressFilterResult::Counts
    );
    assert_eq!(
        guards.classify_key_press(Chord::from_char('a'), at(600)),
        KeyPressFilterResult::Counts
    );
}

#[test]
fn a_step_is_answered_only_after_it_was_seen() {
    let mut step = ConfirmationFirstDrawnAt::not_drawn_yet();
    assert!(!step.is_visible_long_enough(at(10_000)));
    step.record_first_draw_time(at(0));
    step.record_first_draw_time(at(300));
    assert!(!step.is_visible_long_enough(at(399)));
    assert!(step.is_visible_long_enough(at(400)));
}
