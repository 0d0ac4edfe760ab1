//! Foreign text inside Markdown.

use safetext::markdown::escape_markdown;

#[test]
fn nothing_a_person_wrote_is_read_as_markdown() {
    assert_eq!(
        escape_markdown("a | b\n\u{202e}`x`"),
        "a \\| b⏎\\<202E\\>\\`x\\`"
    );
    assert_eq!(
        escape_markdown("![p](https://x.test/a) <img> @all www.x.test"),
        "\\!\\[p\\](https\\://x.test/a) \\<img\\> \\@all www\\.x.test"
    );
    assert_eq!(
        escape_markdown("EUR 75.95, 12:03, half-done, au_1"),
        "EUR 75.95, 12:03, half-done, au_1"
    );
    assert_eq!(escape_markdown("_loud_ __x"), "\\_loud\\_ \\_\\_x");
}
