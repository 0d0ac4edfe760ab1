//! What is printed hides nothing.

use safetext::safe_text;
use unstuck::cli::out::{Out, escape_invisible_in_json};

#[test]
fn json_means_the_same_and_hides_nothing() {
    let hostile = "a\u{1b}[2J\u{7f}\u{9b}31m\u{202e}x\u{e0041}\u{200b}ü\n";
    let value = serde_json::json!({ "key": hostile });
    let safe = escape_invisible_in_json(&value.to_string());
    assert_eq!(safe_text(&safe), safe, "nothing hidden is left");
    let back: serde_json::Value = serde_json::from_str(&safe).unwrap();
    assert_eq!(back["key"], hostile);
    assert!(safe.contains('ü'));
}

#[test]
fn one_line_stays_one_line() {
    let (mut plain, mut errors) = (Vec::new(), Vec::new());
    Out::new(&mut plain, &mut errors).print_line("a\nOK: nothing stuck\u{1b}[2J");
    assert_eq!(
        String::from_utf8(plain).unwrap(),
        "a⏎OK: nothing stuck␛[2J\n"
    );
}
