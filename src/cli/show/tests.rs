//! Tests of the output of `unstuck show`.

use super::*;
use guard::samples::sample_record_with_look_ups;
use payments::answer::DatabaseQueryOutcome;
use payments::evidence::ChargeStatusClass;
use payments::ids::{Holder, OrderId};
use payments::policy::Policy;
use payments::recovery;
use payments::samples::{
    charge_of_sample_payment, sample_lookup_with_charges, sample_now, sample_provider_guarantees,
    stuck_record_detail,
};

fn decide_next_step(record_facts: &RecordWithHistory) -> Decision {
    let me = Holder::new("operator:dana");
    recovery::Case {
        detail: &record_facts.detail,
        lookups: &record_facts.evidence,
        reported: &[],
        requested: None,
        caller: &me,
        policy: &Policy::default(),
        guarantees: sample_provider_guarantees(),
        now: sample_now(),
    }
    .decide()
}

fn render_record_text(record_facts: &RecordWithHistory) -> String {
    text::build_record_details_page(record_facts, &decide_next_step(record_facts), None)
        .to_plain_text()
}

#[test]
fn next_step_is_printed_last() {
    let message = render_record_text(&sample_record_with_look_ups(
        stuck_record_detail(),
        vec![sample_lookup_with_charges(
            5,
            vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded,
            )],
        )],
    ));
    let last = message.lines().last().unwrap();
    assert_eq!(
        last,
        "Next step: mark as paid, no new charge: ch_1 EUR 128.40."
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
fn unknown_values_show_as_dash_or_null_never_zero() {
    let mut detail = stuck_record_detail();
    detail.record.order = None;
    detail.record.attempt = None;
    detail.record.money = None;
    detail.response_code = None;
    let mut without = sample_record_with_look_ups(detail, Vec::new());
    without.timeline = DatabaseQueryOutcome::not_known("this schema keeps no history");
    let message = render_record_text(&without);
    for part in [
        "attempt -",
        "order        -",
        "amount not known",
        "No lookup is stored",
        "NOT KNOWN (this schema keeps no history)",
    ] {
        assert!(message.contains(part), "{part}\nin\n{message}");
    }
    let json = record_json(&without, &decide_next_step(&without), None);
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
fn control_characters_are_escaped() {
    let mut detail = stuck_record_detail();
    detail.record.order = Some(OrderId::new("A1\u{1b}[2J\nNext step: adopt\u{202e}"));
    let message = render_record_text(&sample_record_with_look_ups(detail, Vec::new()));
    assert!(
        !message.contains('\u{1b}') && !message.contains('\u{202e}'),
        "{message}"
    );
    assert_eq!(message.matches("\nNext step").count(), 1, "{message}");
}
