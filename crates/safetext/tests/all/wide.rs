//! Text cut, filled and wrapped to a width.

use proptest::prelude::*;
use safetext::glyphs::Charset;
use safetext::wide::*;
use unicode_width::UnicodeWidthStr as _;

#[test]
fn keeps_the_end_that_matters() {
    assert_eq!(
        truncate_to_width(
            "ord-2026-7Q4K-91",
            9,
            EndKeptOnTruncation::End,
            Charset::Unicode
        ),
        "…7Q4K-91".replace('…', "…-")
    );
    assert_eq!(
        truncate_to_width(
            "provider answered late",
            10,
            EndKeptOnTruncation::Start,
            Charset::Ascii
        ),
        "provider ~"
    );
    assert_eq!(
        fit_to_width(
            "4",
            3,
            Align::Right,
            EndKeptOnTruncation::Start,
            Charset::Unicode
        ),
        "  4"
    );
    assert_eq!(
        fit_to_width(
            "漢字漢",
            4,
            Align::Left,
            EndKeptOnTruncation::Start,
            Charset::Unicode
        ),
        "漢… "
    );
}

#[test]
fn wraps_at_spaces_and_breaks_long_words() {
    assert_eq!(
        wrap_to_width("one two three", 7, Charset::Unicode),
        ["one two", "three"]
    );
    assert_eq!(
        wrap_to_width("abcdefghij", 4, Charset::Unicode),
        ["abcd", "efgh", "ij"]
    );
    assert_eq!(wrap_to_width("", 4, Charset::Unicode), [""]);
    assert_eq!(
        wrap_to_width("\u{20000}\u{abe3}", 2, Charset::Unicode),
        ["\u{20000}", "\u{abe3}"],
        "wider than a line"
    );
}

proptest! {
    #[test]
    fn never_wider_than_asked(raw in ".{0,60}", width in 0usize..40) {
        for charset in [Charset::Unicode, Charset::Ascii] {
            for keep in [EndKeptOnTruncation::Start, EndKeptOnTruncation::End] {
                prop_assert!(truncate_to_width(&raw, width, keep, charset).width() <= width);
                prop_assert_eq!(fit_to_width(&raw, width, Align::Left, keep, charset).width(), width);
            }
            for line in wrap_to_width(&raw, width.max(2), charset) {
                prop_assert!(line.width() <= width.max(2), "{line:?}");
            }
        }
    }
}
