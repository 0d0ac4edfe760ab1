//! Whether two texts name the same order: a shop, its payment service and the provider often spell one differently.

use payments::spelling::*;
use proptest::prelude::*;

#[test]
fn one_order_has_many_spellings() {
    let id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301";
    let table = [
        ("1001", "1001", OrderIdSimilarity::Same),
        ("1001", "#1001", OrderIdSimilarity::Similar),
        ("1001", "O-1001", OrderIdSimilarity::Similar),
        ("#1001", "O-1001", OrderIdSimilarity::Similar),
        ("O1001", "1001", OrderIdSimilarity::Similar),
        ("000001001", "1001", OrderIdSimilarity::Similar),
        ("a-1", "A-1", OrderIdSimilarity::Similar),
        ("A 1", "A1", OrderIdSimilarity::Similar),
        ("S42-2", "S42", OrderIdSimilarity::Similar),
        ("order_1001/2", "1001", OrderIdSimilarity::Similar),
        ("", "1001", OrderIdSimilarity::Similar),
        ("#", "1001", OrderIdSimilarity::Similar),
        (id, &id.to_uppercase(), OrderIdSimilarity::Similar),
        (id, &id.replace('-', ""), OrderIdSimilarity::Similar),
        ("A-1", "B-1", OrderIdSimilarity::Other),
        ("S42-2", "S42-3", OrderIdSimilarity::Other),
        ("1001", "10010", OrderIdSimilarity::Other),
        ("1001", "1002", OrderIdSimilarity::Other),
        ("S42", "S421", OrderIdSimilarity::Other),
        (
            id,
            "3f2504e0-4f89-41d3-9a0c-0305e82c3302",
            OrderIdSimilarity::Other,
        ),
        (id, "42", OrderIdSimilarity::Other),
    ];
    for (one, other, expected) in table {
        assert_eq!(compare_order_ids(one, other), expected, "{one} and {other}");
        assert_eq!(compare_order_ids(other, one), expected, "{other} and {one}");
    }
}

proptest! {
    #[test]
    fn signs_and_case_never_make_two_orders_of_one(name in "[A-Za-z]{0,3}-?[1-9][0-9]{0,6}", sign in "[#_ /-]") {
        prop_assert_ne!(compare_order_ids(&name, &format!("{sign}{}", name.to_uppercase())), OrderIdSimilarity::Other);
        prop_assert_ne!(compare_order_ids(&name, &format!("{name}{sign}2")), OrderIdSimilarity::Other);
    }

    #[test]
    fn two_numbers_are_two_orders(one in 1_u32.., other in 1_u32..) {
        prop_assume!(one != other);
        prop_assert_eq!(compare_order_ids(&format!("ord_{one}"), &format!("ord_{other}")), OrderIdSimilarity::Other);
    }

    #[test]
    fn any_text_is_compared_both_ways_alike(one in ".{0,12}", other in ".{0,12}") {
        prop_assert_eq!(compare_order_ids(&one, &other), compare_order_ids(&other, &one));
    }
}
