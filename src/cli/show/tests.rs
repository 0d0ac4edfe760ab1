//! Tests of the output of `unstuck show`.

use super::*;
use guard::samples::record_facts;
use payments::answer::Answer;
use payments::evidence::Class;
use payments::ids::{Holder, OrderId};
use payments::policy::Policy;
use payments::recovery;
use payments::samples::{found, hit, now, stuck, terms};

fn decided(record_facts: &RecordFacts) -> Decision {
    let me = Holder::new("operator:dana");
    recovery::next_step(
        &record_facts.detail,
        &record_facts.evidence,
        &[],
        &me,
        &Policy::default(),
        &terms(),
        now(),
    )
}

fn printed(record_facts: &RecordFacts) -> String {
    text::page(record_facts, &decided(record_facts), None).plain()
}

#[test]
fn the_next_step_stands_last_and_in_words() {
    let message = printed(&record_facts(
        stuck(),
        vec![found(5, vec![hit("ch_1", Class::Succeeded)])],
    ));
    let last = message.lines().last().unwrap();
    assert_eq!(
        last,
        "Next step: mark as paid (adopt), no new charge: ch_1 EUR 128.40."
    );
    assert!(
        message.starts_with("shop-eu/7Q4K-91ab  as of 2026-11-"),
        "{message}"
    );
    assert!(
        message.contains("CAPTURED") && message.contains("EUR 128.40"),
        "{message}"
    );
}

#[test]
fn what_is_not_known_is_a_dash_or_null_never_a_zero() {
    let mut detail = stuck();
    detail.record.order = None;
    detail.record.attempt = None;
    detail.record.money = None;
    detail.response_code = None;
    let mut without = record_facts(detail, Vec::new());
    without.timeline = Answer::not_known("this schema keeps no history");
    let message = printed(&without);
    for part in [
        "attempt -",
        "order        -",
        "amount not known",
        "No look-up is stored",
        "NOT KNOWN (this schema keeps no history)",
    ] {
        assert!(message.contains(part), "{part}\nin\n{message}");
    }
    let json = as_json(&without, &decided(&without), None);
    for pointer in [
        "/record/order",
        "/record/attempt",
        "/record/money",
        "/response_code",
        "/timeline",
    ] {
        assert_eq!(json.pointer(pointer), Some(&Value::Null), "{pointer}");
    }
    assert_eq!(json["timeline_not_known"], "this schema keeps no history");
    assert_eq!(json["next_step"]["word"], "lookup");
    assert_eq!(json["record"]["id"]["scope"], "shop-eu");
}

#[test]
fn hostile_ids_are_shown_for_what_they_are() {
    let mut detail = stuck();
    detail.record.order = Some(OrderId::new("A1\u{1b}[2J\nNext step: adopt\u{202e}"));
    let message = printed(&record_facts(detail, Vec::new()));
    assert!(
        !message.contains('\u{1b}') && !message.contains('\u{202e}'),
        "{message}"
    );
    assert_eq!(message.matches("\nNext step").count(), 1, "{message}");
}
