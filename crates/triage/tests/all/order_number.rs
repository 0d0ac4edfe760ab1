//! An order number is found without its prefix, and with other separators.

use payments::ids::{OrderId, RecordId};
use payments::names::PaymentDisplayInfo;
use payments::samples::sample_now;
use triage::candidates::{PaymentSearchMatch, SearchMatchKind};
use triage::search_term::{SearchTerm, SearchTermQueue};

/// Returns the spellings that are searched for in a shop with these order numbers.
fn spellings(text: &str, numbers: &[&str]) -> Vec<String> {
    let mut terms = SearchTermQueue::from_text(text, sample_now());
    let mut all = Vec::new();
    while let Some(term) = terms.next(0) {
        if let SearchTerm::OrderNumber(number) = term {
            all.extend(number.spellings(numbers.iter().copied()));
        }
    }
    all
}

#[test]
fn an_order_number_is_spelled_as_the_shop_stores_it() {
    for stored in ["R101438", "R-101438", "#r101438"] {
        let other = stored.replace("438", "900");
        for text in [
            "#101438",
            "101438",
            "R_101438",
            "R 101438",
            "r 101 438",
            "101 438",
            "order 101438 was charged twice",
            "my order number is r 101 438, thanks",
        ] {
            let all = spellings(text, &[&other, "77"]);
            assert!(all.iter().any(|one| one == stored), "{text}: {all:?}");
        }
    }
    assert_eq!(spellings("R-101438", &[]), ["R101438"]);
    assert_eq!(spellings("#1041", &["R1", "S2"]), ["R1041", "S1041"]);
}

#[test]
fn no_prefix_is_guessed_for_what_may_be_something_else() {
    for text in [
        "4242",
        "card ending 4242",
        "ticket #101438",
        "payment 101438",
        "call 101 438 please",
        "order 12",
        "order 101 2 times",
        "S-101438",
        "EUR 101 438",
        "2026-11-30",
    ] {
        let all = spellings(text, &["R100001"]);
        assert!(
            all.iter().all(|one| !one.starts_with('R')),
            "{text}: {all:?}"
        );
    }
    let random_codes = ["A1", "B2", "C3", "D4", "E5", "F6"];
    assert_eq!(spellings("#1041", &random_codes), [""; 0]);
    assert_eq!(spellings("#1041", &["2026-1040"]), [""; 0]);
}

fn match_of(code: &str, why: &str) -> PaymentSearchMatch {
    PaymentSearchMatch {
        id: RecordId::new("payment", code),
        order: Some(OrderId::new("7")),
        payment: None,
        field: why.parse().unwrap(),
        money: None,
        at: None,
        matched: SearchMatchKind::Id,
        names: PaymentDisplayInfo {
            order_code: Some(OrderId::new(code)),
            ..PaymentDisplayInfo::default()
        },
    }
}

/// Searches a shop in which 101438 is the id of a stranger's row, and returns the matches and the unused terms.
fn search(
    text: &str,
    order: Option<&PaymentSearchMatch>,
) -> (Vec<PaymentSearchMatch>, Vec<String>) {
    let mut terms = SearchTermQueue::from_text(text, sample_now());
    let mut all = Vec::new();
    while let Some(term) = terms.next(all.len()) {
        let found = match term {
            SearchTerm::Id(id) if id == "101438" => vec![match_of("R201438", "payment")],
            SearchTerm::OrderNumber(_) => Vec::from_iter(order.cloned()),
            SearchTerm::Id(_)
            | SearchTerm::Respelled(_)
            | SearchTerm::Hint(_)
            | SearchTerm::Card(..)
            | SearchTerm::Paid(_) => Vec::new(),
        };
        all.extend(terms.filter_and_flag_uncertain_matches(found));
    }
    (all, terms.unused_terms().to_vec())
}

#[test]
fn an_order_number_without_its_prefix_wins_over_a_row_id() {
    let order = match_of("R101438", "order");
    for text in ["#101438", "order 101438 please", "r 101 438"] {
        assert_eq!(
            search(text, Some(&order)),
            (vec![order.clone()], vec![]),
            "{text}"
        );
    }
    assert_eq!(order.doubt("101438"), None);

    let (row, _) = search("#101438", None);
    assert_eq!(row.len(), 1);
    assert_eq!(row[0].matched, SearchMatchKind::Word);
}
