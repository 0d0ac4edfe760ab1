//! How a record is named.

use payments::ids::*;

#[test]
fn the_tail_is_the_last_six_letters_or_digits() {
    assert_eq!(
        Key::new("7Q4K-91ab").confirmation_suffix().as_deref(),
        Some("4K91ab")
    );
    assert_eq!(Key::new("a-1").confirmation_suffix().as_deref(), Some("a1"));
    assert_eq!(Key::new("—*—").confirmation_suffix(), None);
}

#[test]
fn a_record_is_named_by_both_halves() {
    assert_eq!(RecordId::new("shop-eu", "k1").to_string(), "shop-eu/k1");
}
