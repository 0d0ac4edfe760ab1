//! Foreign text on a screen: nothing in it is active or invisible.

use proptest::prelude::*;
use safetext::glyphs::Charset;
use safetext::*;
use unicode_width::UnicodeWidthChar as _;

#[test]
fn names_what_hides() {
    assert_eq!(safe_text("pay\u{1b}]52;c;x\u{7}"), "pay␛]52;c;x␇");
    assert_eq!(
        safe_text("a\u{202e}b\u{200b}c\u{e0041}d\u{2028}"),
        "a<202E>b<200B>c<E0041>d<2028>"
    );
    assert_eq!(safe_text("\u{9b}31m\u{7f}\t"), "<009B>31m␡␉");
    assert_eq!(safe_text("plain key-91"), "plain key-91");
    // Flags and skin tones: terminals do not agree how wide they are, and the rest of the row would shift.
    assert_eq!(safe_text("\u{1f1e9}\u{1f1ea}"), "<1F1E9><1F1EA>");
    assert_eq!(safe_text("Nguyễn Văn"), "Nguyễn Văn");
}

#[test]
fn limits_combining_marks_and_gives_none_to_a_neighbour() {
    let stacked: String = std::iter::once('a')
        .chain(std::iter::repeat_n('\u{301}', 6))
        .collect();
    assert_eq!(
        safe_text(&stacked),
        "a\u{301}\u{301}\u{301}\u{301}<0301><0301>"
    );
    assert_eq!(safe_text("\u{301}x"), "<0301>x");
}

#[test]
fn caps_what_is_too_long_and_says_so() {
    let long = "x".repeat(MAX_DISPLAYED_VALUE_CHARS + 7);
    assert!(safe_truncated_text(&long).ends_with("x<+7 more>"));
    assert_eq!(safe_truncated_text("short\u{7}"), "short␇");
}

#[test]
fn ascii_writes_out_the_rest() {
    assert_eq!(
        safe_text_for_charset("ü·\u{1b}\n", Charset::Ascii),
        "<00FC>-<ESC><NL>"
    );
}

proptest! {
    #[test]
    fn nothing_active_or_invisible_survives(raw in "\\PC{0,40}|.{0,40}|[\\x00-\\x1f\\x7f-\\x9f\\u{200b}-\\u{202e}\\u{300}-\\u{310}a]{0,60}") {
        for charset in [Charset::Unicode, Charset::Ascii] {
            let safe = safe_text_for_charset(&raw, charset);
            let mut run = 0;
            for c in safe.chars() {
                prop_assert!(!c.is_control(), "{c:?}");
                prop_assert!(charset == Charset::Unicode || c.is_ascii());
                run = if c.width() == Some(0) { run + 1 } else { 0 };
                prop_assert!(run <= 4);
            }
            let twice = safe_text_for_charset(&safe, charset);
            prop_assert_eq!(twice.as_ref(), safe.as_ref(), "a second pass changes nothing");
        }
    }

    #[test]
    fn visible_ascii_is_left_alone(raw in "[ -~]{0,200}") {
        let safe = safe_text(&raw);
        prop_assert_eq!(safe.as_ref(), raw.as_str());
    }
}
