//! Foreign text inside Markdown.

use payments::text::markdown::plain;

#[test]
fn nothing_a_person_wrote_is_read_as_markdown() {
    assert_eq!(plain("a | b\n\u{202e}`x`"), "a \\| b⏎\\<202E\\>\\`x\\`");
    assert_eq!(
        plain("![p](https://x.test/a) <img> @all www.x.test"),
        "\\!\\[p\\](https\\://x.test/a) \\<img\\> \\@all www\\.x.test"
    );
    assert_eq!(
        plain("EUR 75.95, 12:03, half-done, au_1"),
        "EUR 75.95, 12:03, half-done, au_1"
    );
    assert_eq!(plain("_loud_ __x"), "\\_loud\\_ \\_\\_x");
}
