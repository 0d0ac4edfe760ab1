//! Approval in the console: asking, reading, answering, and what comes of it.

mod answering;
mod asking;

use controls::key::{Chord, Key, all_key_chords};
use controls::keymap::KEYMAP;

use crate::support::console::Console;
use crate::support::rendered::{draw, has_text, words};

fn rendered(console: &Console) -> String {
    words(&draw(&console.model, 100, 40, console.now))
}

#[track_caller]
fn shows(console: &Console, text: &str) {
    let rendered = rendered(console);
    assert!(
        has_text(&rendered, text),
        "not on screen: {text:?}\n{rendered}"
    );
}

#[track_caller]
fn shows_not(console: &Console, text: &str) {
    let rendered = rendered(console);
    assert!(
        !has_text(&rendered, text),
        "should not be on screen: {text:?}\n{rendered}"
    );
}

/// The consents that were sent, in words: `ask`, `approve`.
fn sent(console: &Console) -> Vec<&str> {
    let consents = console
        .effects
        .iter()
        .filter_map(|effect| effect.strip_prefix("Consent("));
    consents.filter_map(|rest| rest.split(' ').nth(1)).collect()
}

/// Every bound key, and a few that are not.
fn keys() -> Vec<Chord> {
    let bound = |chord: &Chord| KEYMAP.iter().any(|b| b.chords.contains(chord));
    all_key_chords()
        .into_iter()
        .filter(|c| bound(c) || [Chord::from_char('z'), Chord::ctrl('e')].contains(c))
        .collect()
}

/// No key sends anything from `page`, but Enter where it is `finished`.
#[track_caller]
fn only_enter_sends(page: impl Fn() -> Console, finished: Option<&str>) {
    for key in keys() {
        let mut console = page();
        let before = console.acts;
        console.key(key);
        console.settle();
        let wanted = if key == Key::Enter.into() {
            finished
        } else {
            None
        };
        assert_eq!(
            console.acts - before,
            usize::from(wanted.is_some()),
            "{key}: {:?}",
            console.effects
        );
        if let Some(word) = wanted {
            assert_eq!(sent(&console).last(), Some(&word), "{:?}", console.effects);
        }
    }
}
