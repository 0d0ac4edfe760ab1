//! What a customer writes, as things to look for: ids, amounts and days.

use payments::ids::{OrderId, RecordId};
use payments::money::Money;
use payments::names::PaymentDisplayInfo;
use payments::time::{Instant, Seconds};
use triage::candidates::{PaymentSearchMatch, SearchMatchKind};
use triage::search_term::*;

fn now() -> Instant {
    chrono::DateTime::parse_from_rfc3339("2026-12-01T05:00:00Z")
        .unwrap()
        .to_utc()
}

fn with_respelled(text: &str) -> Vec<SearchTerm> {
    let mut trail = SearchTermQueue::from_text(text, now());
    std::iter::from_fn(|| trail.next(0)).collect()
}

fn all(text: &str) -> Vec<SearchTerm> {
    let mut terms = with_respelled(text);
    terms.retain(|term| !matches!(term, SearchTerm::Respelled(_) | SearchTerm::OrderNumber(_)));
    terms
}

/// What the text says was paid.
fn paid(text: &str) -> Option<AmountAndDateTerm> {
    all(text).into_iter().find_map(|clue| {
        if let SearchTerm::Paid(paid) = clue {
            Some(paid)
        } else {
            None
        }
    })
}

#[test]
fn a_message_is_taken_apart_into_words_that_may_be_ids() {
    let found = extract_possible_ids(
        "Hi, was I charged twice (order #ord_88213)? ref: ch_77ab. ord_88213!",
    );
    assert_eq!(found, ["ord_88213", "ch_77ab"]);
    assert_eq!(extract_possible_ids("order A1 for 2, EUR 5"), ["A1"]);
    assert_eq!(
        extract_possible_ids("Visa 4242, 10115 Berlin, order 1001, in 2026"),
        ["1001"],
        "a number may be anything"
    );
    assert_eq!(
        all("ord_88213"),
        [SearchTerm::Id("ord_88213".to_owned())],
        "one word is the whole text"
    );
    assert_eq!(extract_possible_ids(&"abcd1 ".repeat(1_000)).len(), 1);
    let many: Vec<String> = (0..1_000).map(|nth| format!("word{nth}")).collect();
    assert_eq!(extract_possible_ids(&many.join(" ")).len(), 40);
}

#[test]
fn a_whole_number_beside_any_currency_sign_is_an_amount() {
    for (text, minor, currency) in [
        ("Was I charged twice? ₹499 on 7 November", 49_900, "INR"),
        ("Money debited Rs. 349/- from my card", 34_900, "INR"),
        ("Rs.349 is gone", 34_900, "INR"),
        ("I paid 499 rupees", 49_900, "INR"),
        ("You took ₦5,000 twice", 500_000, "NGN"),
        ("₩12,000", 12_000, "KRW"),
    ] {
        let money = Money::new(minor, currency);
        assert!(
            paid(text).is_some_and(|paid| paid.matches_amount(&money)),
            "{text}"
        );
    }
}

#[test]
fn an_amount_is_tried_last_and_only_when_no_id_was_found() {
    let text = "You took 128,40 EUR twice on 2026-11-30, order ord_88213";
    let clues = all(text);
    assert_eq!(clues.first(), Some(&SearchTerm::Id(text.to_owned())));
    let Some(SearchTerm::Paid(paid)) = clues.last() else {
        panic!("{clues:?}")
    };
    let at = chrono::DateTime::parse_from_rfc3339("2026-11-30T12:00:00Z")
        .unwrap()
        .to_utc();
    assert!(
        paid.matches_amount(&Money::new(12_840, "EUR"))
            && !paid.matches_amount(&Money::new(12_840, "USD"))
    );
    assert!(
        paid.spans
            .iter()
            .all(|span| span.from <= at && at < span.to),
        "{paid:?}"
    );
    assert!(
        !clues.contains(&SearchTerm::Id("128,40".to_owned()))
            && !clues.contains(&SearchTerm::Id("2026-11-30".to_owned()))
    );
    let mut trail = SearchTermQueue::from_text(text, now());
    let mut tried = Vec::new();
    while let Some(clue) = trail.next(usize::from(
        tried.contains(&SearchTerm::Id("ord_88213".to_owned())),
    )) {
        tried.push(clue);
    }
    assert!(
        tried.iter().all(|clue| matches!(clue, SearchTerm::Id(_))),
        "{tried:?}"
    );
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1_041),
        failure_persistence: None,
        ..proptest::test_runner::Config::default()
    })]

    #[test]
    fn an_id_is_searched_for_whatever_surrounds_it(
        id in "[a-z]{2,3}_[A-Za-z]{2}[0-9]{3,8}",
        before in "(Hi, |my order #|Order:|ma don |https://pay[.]example/payments/)?[“«(]?",
        after in "[”»)]?[.,!?…。]?( please| bị trừ 2 lần)?",
    ) {
        let terms = all(&format!("{before}{id}{after}"));
        proptest::prop_assert!(terms.contains(&SearchTerm::Id(id)), "{:?}", terms);
    }

    /// Whatever is pasted: it ends, it is short, and nothing panics.
    #[test]
    fn any_text_is_a_short_trail(text in "(?s)[0-9€£$đA-Za-z .,/'\u{a0}\u{202e}\\-]{0,400}", at in proptest::num::i32::ANY) {
        let now = chrono::DateTime::from_timestamp(i64::from(at) * 4_000, 0).unwrap_or(Instant::MAX_UTC);
        let mut trail = SearchTermQueue::from_text(&text, now);
        let mut clues = 0;
        while let Some(clue) = trail.next(0) {
            clues += 1;
            if let SearchTerm::Paid(paid) = clue {
                proptest::prop_assert!(!paid.spans.is_empty() && paid.spans.iter().all(|span| span.from < span.to));
                proptest::prop_assert!(paid.amounts.iter().all(|asked| asked.minor > 0));
            }
        }
        proptest::prop_assert!(clues <= 48);
    }
}

#[test]
fn what_the_whole_text_found_is_enough() {
    let mut trail = SearchTermQueue::from_text("cus 7 of the shop", now());
    assert!(trail.next(0).is_some());
    assert_eq!(trail.next(1), None);
    assert_eq!(SearchTermQueue::default().next(0), None);
}

#[test]
fn a_text_without_an_amount_has_none() {
    for text in [
        "ord_88213",
        "I paid on 2026-11-30 for 2 tickets",
        "call me at 0301234567",
        "",
    ] {
        assert!(
            all(text)
                .iter()
                .all(|clue| matches!(clue, SearchTerm::Id(_))),
            "{text}"
        );
    }
}

fn days(text: &str) -> Vec<String> {
    let spans = paid(&format!("{text} EUR 5")).expect("an amount").spans;
    let days = spans
        .iter()
        .filter(|span| span.to - span.from < chrono::TimeDelta::days(3));
    let mut days: Vec<String> = days
        .map(|span| {
            Seconds(14 * 3_600)
                .after(span.from)
                .format("%Y-%m-%d")
                .to_string()
        })
        .collect();
    days.sort();
    days
}

#[test]
fn days_are_read_as_people_write_them() {
    for text in [
        "2026-11-30",
        "on 30.11.2026",
        "30.11.26",
        "11/30/2026",
        "30-11-2026",
        "30 Nov",
        "30th of November 2026",
        "Nov 30",
        "November 30th, 2026",
        "ngày 30 tháng 11",
        "ngay 30 thang 11 nam 2026",
        "30/11",
        "on 30.11.",
        "2026-11-30T14:03Z",
    ] {
        assert_eq!(days(text), ["2026-11-30"], "{text}");
    }
    assert_eq!(
        days("today or hôm nay"),
        ["2026-11-30", "2026-12-01"],
        "west of Greenwich it is still November"
    );
    assert_eq!(days("yesterday"), days("hôm qua"));
    assert_eq!(days("yesterday"), ["2026-11-29", "2026-11-30"]);
    for text in [
        "2 separate charges",
        "maybe 2 of them",
        "market 5",
        "12.50. Please",
    ] {
        assert_eq!(days(text), Vec::<String>::new(), "{text}");
    }
    assert_eq!(
        days("01/11, 02/11, 03/11").last().map(String::as_str),
        Some("2026-11-03"),
        "the latest are kept"
    );
    assert_eq!(days("03/11/2026"), ["2026-03-11", "2026-11-03"]);
    assert_eq!(days("24 Dec"), ["2025-12-24"], "it has not been this year");
    assert_eq!(
        days("31.02.2026"),
        Vec::<String>::new(),
        "there is no such day"
    );
}

#[test]
fn without_a_day_the_last_week_is_looked_through_and_a_day_is_any_time_zones() {
    let hours = |text: &str| -> Vec<i64> {
        paid(text)
            .expect("an amount")
            .spans
            .iter()
            .map(|span| (span.to - span.from).num_hours())
            .collect()
    };
    assert_eq!(hours("EUR 5 please"), [7 * 24 + 12]);
    assert_eq!(
        hours("24/7 EUR 5").len(),
        2,
        "a day that may be none, and the last week"
    );
    assert_eq!(hours("30.11.2026 EUR 5"), [14 + 24 + 12]);
    assert_eq!(
        paid("30.11.2026 EUR 5").expect("an amount").amounts.len(),
        1,
        "a day is no amount"
    );
}

#[test]
fn the_end_of_time_is_no_panic() {
    for text in ["9999-12-31", "0000-01-01", "99/99/9999", "31 tháng 12 9999"] {
        let _ = SearchTermQueue::from_text(text, Instant::MAX_UTC);
        let _ = SearchTermQueue::from_text(text, Instant::MIN_UTC);
    }
}

fn means(text: &str, minor: i64, currency: &str) -> bool {
    paid(text).is_some_and(|paid| paid.matches_amount(&Money::new(minor, currency)))
}

#[test]
fn amounts_are_read_as_people_write_them() {
    for (text, minor, currency) in [
        ("EUR 128.40", 12_840, "EUR"),
        ("you took 128,40 EUR, twice", 12_840, "EUR"),
        ("1.934,20 €", 193_420, "EUR"),
        ("EUR 1,934.20 each", 193_420, "EUR"),
        ("€5", 500, "EUR"),
        ("5 euro", 500, "EUR"),
        ("14 500 JPY", 14_500, "JPY"),
        ("JPY 14,500", 14_500, "JPY"),
        ("450.000 đ", 450_000, "VND"),
        ("450.000đ", 450_000, "VND"),
        ("VND 450000", 450_000, "VND"),
        ("KWD 5.000", 5_000, "KWD"),
        ("KWD 5.000", 5_000_000, "KWD"),
        ("$12.99 was taken", 1_299, "USD"),
        ("12.99", 1_299, "AUD"),
        ("usd 12", 1_200, "USD"),
        ("it was 12.99.", 1_299, "EUR"),
        ("12 euros and 5 dollars", 1_200, "EUR"),
        ("12 euros and 5 dollars", 500, "USD"),
        ("20 pounds", 2_000, "GBP"),
        ("450,000.00 VND", 450_000, "VND"),
        ("JPY 14,500.00", 14_500, "JPY"),
        ("2 120.00 EUR charges", 12_000, "EUR"),
        ("Qty 1\n250.00 EUR", 25_000, "EUR"),
        ("12.99 all in", 1_299, "EUR"),
        ("try 12.99", 1_299, "EUR"),
        ("order 88213 JPY 1800", 1_800, "JPY"),
        ("bi tru 128k hom qua", 128_000, "VND"),
        ("128K VND", 128_000, "VND"),
        ("128 nghìn", 128_000, "VND"),
        ("1,5 triệu", 1_500_000, "VND"),
        ("1tr25", 1_250_000, "VND"),
        ("1.5k EUR", 150_000, "EUR"),
        ("128.000 VNĐ", 128_000, "VND"),
        ("128.000d", 128_000, "VND"),
        ("GD: -128,000VND 30/11/26 10:15", 128_000, "VND"),
        ("128,000 VND 10:15", 128_000, "VND"),
        ("EUR128.40", 12_840, "EUR"),
    ] {
        assert!(means(text, minor, currency), "{text}: {:?}", paid(text));
    }
}

#[test]
fn numbers_of_other_things_are_no_amounts() {
    for text in [
        "2 charges",
        "ord_88213",
        "order 88213",
        "ch_12.99",
        "version 1.20.3",
        "10.0.0.1",
        "14:03",
        "+84 901 234 567",
        "0.00",
        "EURO",
        "a 4K screen",
        "ord_128k",
        "12 kg",
        "order TRY1041",
        "",
        "99999999999999999999.99 EUR",
    ] {
        assert_eq!(paid(text), None, "{text}");
    }
    assert!(!means("order 88213 JPY 1800", 88_213, "JPY"));
    assert!(!means("9.99", 9_990, "KWD") && !means("EUR 128.40", 12_840, "JPY"));
    let clues = all("you took EUR 128.40 for ord_88213, and 12.99.");
    assert_eq!(
        (clues.len(), clues.get(1)),
        (3, Some(&SearchTerm::Id("ord_88213".to_owned()))),
        "{clues:?}"
    );
    assert!(!means("128.40", 12_840, "JPY"), "yen have no decimals");
}

#[test]
fn a_statement_is_not_looked_for_whole() {
    let text: String = (100..500)
        .map(|n| format!("EUR {n}.00"))
        .collect::<Vec<_>>()
        .join(" ");
    assert_eq!(paid(&text).expect("amounts").amounts.len(), 12);
}

#[test]
fn a_quantity_or_somebody_elses_number_is_no_id() {
    for text in [
        "I placed an order 12 hours ago",
        "you took the payment 2 times, the 2nd at 3pm",
        "Ticket #4410: charged again",
        "my phone number 5550123 changed",
    ] {
        assert_eq!(extract_possible_ids(text), Vec::<String>::new(), "{text}");
    }
    for text in [
        "order 12, hours ago",
        "Order#12 please",
        "order no. 12 is unpaid",
    ] {
        assert_eq!(extract_possible_ids(text), ["12"], "{text}");
    }
}

#[test]
fn a_bare_number_is_only_a_candidate_for_a_payment_without_an_order() {
    let matched = |text: &str, order: Option<&str>| {
        let mut terms = SearchTermQueue::from_text(text, now());
        terms.next(0);
        let found = PaymentSearchMatch {
            id: RecordId::new("payment", text),
            order: order.map(OrderId::new),
            payment: None,
            field: "payment".parse().unwrap(),
            money: None,
            at: None,
            matched: SearchMatchKind::Id,
            names: PaymentDisplayInfo::default(),
        };
        terms.filter_and_flag_uncertain_matches(vec![found])[0].matched
    };
    assert_eq!(matched("12", None), SearchMatchKind::Word);
    assert_eq!(matched("pay_12", None), SearchMatchKind::Id);
    assert_eq!(matched("12", Some("A-7")), SearchMatchKind::Id);
}

#[test]
fn a_number_names_only_what_the_sentence_calls_it() {
    let matched = |text: &str, role: &str| {
        let mut terms = SearchTermQueue::from_text(text, now());
        terms.next(0);
        assert_eq!(terms.next(0), Some(SearchTerm::Id("12".to_owned())));
        let found = PaymentSearchMatch {
            id: RecordId::new("payment", "7"),
            order: Some(OrderId::new("12")),
            payment: None,
            field: role.parse().unwrap(),
            money: None,
            at: None,
            matched: SearchMatchKind::Id,
            names: PaymentDisplayInfo::default(),
        };
        terms.filter_and_flag_uncertain_matches(vec![found])[0].matched
    };
    assert_eq!(
        matched("my order 12 was charged", "order"),
        SearchMatchKind::Id
    );
    assert_eq!(
        matched("my order 12 was charged", "customer"),
        SearchMatchKind::Word
    );
    for text in ["order # 12 was charged", "my order number is 12"] {
        assert_eq!(matched(text, "order"), SearchMatchKind::Id, "{text}");
    }
    for (text, role) in [
        ("I tried to order 12 roses", "order"),
        ("I live at Mill Lane no. 12", "order"),
        ("Mill Lane #12, Leeds", "order"),
        ("my payment 12 was taken twice", "payment"),
    ] {
        assert_eq!(matched(text, role), SearchMatchKind::Word, "{text}");
    }
}

#[test]
fn an_id_is_found_as_people_type_and_paste_it() {
    for text in [
        "1041.",
        "#1041",
        "“1041”",
        "１０４１",
        "\u{200b}1041",
        "Order:1041",
        "order no.1041…",
        "don hang so 1041 bi tru 2 lan",
        "đo\u{31b}n 1041",
        "https://admin.example/store/shop/orders/1041/edit?tab=2",
        "admin.example.com/orders/1041",
    ] {
        assert_eq!(
            all(text).get(1),
            Some(&SearchTerm::Id("1041".to_owned())),
            "{text}"
        );
    }
    for text in [
        "so 1041 people complained",
        "see https://help.example/tickets/1041",
    ] {
        assert_eq!(extract_possible_ids(text), Vec::<String>::new(), "{text}");
    }
}

#[test]
fn other_spellings_are_tried_only_after_the_exact_one_found_nothing() {
    let respelled = SearchTerm::Respelled("Ord_7".to_owned());
    assert_eq!(with_respelled("Ord_7").last(), Some(&respelled));
    assert_eq!(
        alternative_id_spellings("Ord_7"),
        ["#Ord_7", "#ORD_7", "ord_7", "ORD_7"]
    );
    let mut terms = SearchTermQueue::from_text("about Ord_7", now());
    terms.next(0);
    assert_eq!(terms.next(0), Some(SearchTerm::Id("Ord_7".to_owned())));
    assert_eq!(terms.next(1), None);
}

#[test]
fn only_a_search_in_another_letter_case_may_time_out_and_it_leaves_a_gap() {
    let mut terms = SearchTermQueue::from_text("Ord_7", "2026-12-01T05:00:00Z".parse().unwrap());
    assert_eq!(terms.next(0), Some(SearchTerm::Id("Ord_7".to_owned())));
    assert!(!terms.skip_after_timeout());
    assert_eq!(terms.incomplete_search_warning(), None);
    assert_eq!(
        terms.next(0),
        Some(SearchTerm::Respelled("Ord_7".to_owned()))
    );
    assert!(terms.skip_after_timeout());
    assert!(terms.incomplete_search_warning().unwrap().contains("Ord_7"));
}
