//! No pair of keys, on any screen or in any dialog, changes anything past the guard.
//!
//! The search is slow, so only `.ci/deep` runs it.

use controls::key::{Chord, all_key_chords};
use controls::keymap::KEYMAP;

use crate::support::console::Console;

/// Keys that differ: every bound one, and of the unbound ones, which are all alike, a letter, a digit and a chord.
fn keys_that_differ() -> Vec<Chord> {
    let bound = |chord: &Chord| KEYMAP.iter().any(|b| b.chords.contains(chord));
    all_key_chords()
        .into_iter()
        .filter(|c| {
            bound(c)
                || [
                    Chord::from_char('w'),
                    Chord::from_char('9'),
                    Chord::ctrl('e'),
                ]
                .contains(c)
        })
        .collect()
}

fn no_pair_changes_anything(places: &[&str]) {
    let keys = keys_that_differ();
    for place in places {
        for first in &keys {
            for second in &keys {
                let mut console = Console::after(place, *first);
                console.key(*second);
                console.settle_reads();
                assert_eq!(
                    console.acts, 0,
                    "{place:?} {first} {second}: {:?}",
                    console.effects
                );
                // `l` and `L` ask the provider, and Enter does on the menu's first entry: that only reads.
                let asks = [first, second]
                    .into_iter()
                    .any(|key| [Chord::from_char('l'), Chord::from_char('L')].contains(key))
                    || [first, second].iter().any(|key| key.to_string() == "Enter")
                        && (place.ends_with('a') || first.to_string() == "a");
                assert!(console.lookups == 0 || asks, "{place:?} {first} {second}");
            }
        }
    }
}

#[test]
#[ignore = "belongs to the deep tier"]
fn no_pair_of_keys_changes_anything_on_screens() {
    no_pair_changes_anything(&["", "2", "3", "4"]);
}

#[test]
#[ignore = "belongs to the deep tier"]
fn no_pair_of_keys_changes_anything_on_more_screens() {
    no_pair_changes_anything(&["5<Enter>", "6", "8", "2<Enter>", "?"]);
}

#[test]
#[ignore = "belongs to the deep tier"]
fn no_pair_of_keys_changes_anything_on_the_ticket_screen() {
    no_pair_changes_anything(&["7", "7/", "2v", "2vw"]);
}

#[test]
#[ignore = "belongs to the deep tier"]
fn no_pair_of_keys_changes_anything_in_dialogs() {
    no_pair_changes_anything(&["2a", "2<Del>", "2/", ":"]);
}

#[test]
#[ignore = "belongs to the deep tier"]
fn no_pair_of_keys_changes_anything_with_marks() {
    no_pair_changes_anything(&["2 ", "2 a", "2 ar"]);
}

#[test]
#[ignore = "belongs to the deep tier"]
fn no_pair_of_keys_changes_anything_in_the_guard() {
    no_pair_changes_anything(&["2an", "2ao", "2ao<Enter>", "2ar", "2ah"]);
}
