//! Assertions about the text on a terminal of 100x40.

use super::console::Console;
use super::rendered::{draw, has_text, words};

pub fn rendered(console: &Console) -> String {
    words(&draw(&console.model, 100, 40, console.now))
}

#[track_caller]
pub fn shows(console: &Console, text: &str) {
    let rendered = rendered(console);
    assert!(
        has_text(&rendered, text),
        "not on screen: {text:?}\n{rendered}"
    );
}

#[track_caller]
pub fn shows_not(console: &Console, text: &str) {
    let rendered = rendered(console);
    assert!(
        !has_text(&rendered, text),
        "should not be on screen: {text:?}\n{rendered}"
    );
}
