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
