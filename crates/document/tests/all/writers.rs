//! A page as plain text and as Markdown.

use document::Document;

#[test]
fn a_page_is_written_both_ways_and_nothing_in_it_ends_its_place() {
    let hostile = "x | y\n# z <img>\u{202e}";
    let mut page = Document::new("Paid twice");
    page.add_labelled_value("order", hostile);
    page.add_list("Because", &["two charges".to_owned()]);
    page.add_list("Not known", &[]);
    page.add_table(
        &["UTC", "what"],
        vec![
            vec!["09:00".to_owned(), hostile.to_owned()],
            vec!["9".to_owned(), "b".to_owned()],
        ],
    );
    let plain = page.to_plain_text();
    assert!(plain.starts_with("Paid twice\norder  x | y"), "{plain}");
    assert!(
        plain.contains("\nBecause\n  - two charges\n") && plain.ends_with("\n  9      b\n"),
        "{plain}"
    );
    let markdown = page.to_markdown();
    assert!(
        markdown.contains("\n## Because\n\n- two charges\n"),
        "{markdown}"
    );
    for text in [&plain, &markdown] {
        assert!(
            !text.contains("\n# z") && !text.contains('\u{202e}') && !text.contains("Not known"),
            "{text}"
        );
    }
    assert!(
        !markdown.contains("<img>") && markdown.contains("| 09:00 | x \\| y"),
        "{markdown}"
    );
}
