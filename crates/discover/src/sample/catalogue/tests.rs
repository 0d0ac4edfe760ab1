//! Which words a column may hold.

use crate::CatalogueColumn;

#[test]
fn allowed_values_are_read_from_check() {
    let checked = |rule: &str| {
        CatalogueColumn {
            checks: vec![rule.to_owned()],
            ..CatalogueColumn::default()
        }
        .known_values()
    };
    let list = "CHECK (((status)::text = ANY ((ARRAY['it''s on'::character varying, 'off'::character varying])::text[])))";
    assert_eq!(checked(list), ["it's on", "off"]);
    assert_eq!(
        checked("CHECK ((code ~ '^[A-Z]{3}$'::text))"),
        Vec::<String>::new()
    );
}

#[test]
fn status_values_are_parsed_from_the_column_comment() {
    let comment = Some("Status: 0 = pending, 1 = paid (card), 2 = failed".to_owned());
    let words = CatalogueColumn {
        comment,
        ..CatalogueColumn::default()
    }
    .values_explained_in_comment();
    assert_eq!(
        words
            .iter()
            .map(|(word, _)| word.as_str())
            .collect::<Vec<_>>(),
        ["0", "1", "2"]
    );
}
