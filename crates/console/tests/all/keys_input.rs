//! Tests of the guards against unintended key presses.

use chrono::DateTime;
use console::keys::input::*;
use console::keys::key::{Chord, Key};
use payments::time::Now;

fn at(millis: i64) -> Now {
    Now(DateTime::from_timestamp_millis(1_796_047_407_000 + millis).expect("a time"))
}

#[test]
fn a_burst_is_swallowed_until_the_keys_stop() {
    let mut guards = InputGuards::default();
    let text: Vec<Verdict> = "charge twice!"
        .chars()
        .zip(0..)
        .map(|(c, i)| guards.judge(Chord::char(c), at(i)))
        .collect();
    assert_eq!(text.iter().filter(|v| **v == Verdict::Counts).count(), 8);
    assert_eq!(text.last(), Some(&Verdict::Burst(13)));
    assert_eq!(guards.judge(Chord::char('j'), at(100)), Verdict::Burst(14));
    assert_eq!(guards.judge(Chord::char('j'), at(400)), Verdict::Counts);
}

#[test]
fn keys_count_after_the_clock_was_set_back() {
    let mut guards = InputGuards::default();
    guards.focus(at(7_199_000));
    for millis in [7_200_000].into_iter().chain((0..20).map(|nth| nth * 200)) {
        assert_eq!(guards.judge(Chord::char('a'), at(millis)), Verdict::Counts);
    }
}

#[test]
fn holding_a_movement_key_is_no_burst() {
    let mut guards = InputGuards::default();
    for i in 0..40 {
        assert_eq!(guards.judge(Chord::char('j'), at(i)), Verdict::Counts);
    }
}

#[test]
fn letters_wait_after_focus() {
    let mut guards = InputGuards::default();
    guards.focus(at(0));
    assert_eq!(
        guards.judge(Chord::char('a'), at(200)),
        Verdict::TooSoonAfterFocus
    );
    assert_eq!(guards.judge(Key::Esc.into(), at(210)), Verdict::Counts);
    assert_eq!(guards.judge(Chord::char('a'), at(600)), Verdict::Counts);
}

#[test]
fn a_step_is_answered_only_after_it_was_seen() {
    let mut step = OnScreen::not_yet();
    assert!(!step.can_be_answered(at(10_000)));
    step.drawn(at(0));
    step.drawn(at(300));
    assert!(!step.can_be_answered(at(399)));
    assert!(step.can_be_answered(at(400)));
}
