//! Tests of the output of `unstuck show`.

use super::*;
use guard::samples::sample_record_with_look_ups;
use payments::answer::DatabaseQueryOutcome;
use payments::evidence::ChargeStatusClass;
use payments::ids::{Holder, OrderId};
use payments::policy::Policy;
use payments::recovery;
use payments::samples::{
    charge_of_sample_payment, sample_lookup_with_charges, sample_now, sample_operator_context,
    sample_provider_guarantees, stuck_record_detail,
};
use triage::reply::ReplyLanguages;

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
    let (context, languages) = (sample_operator_context(), ReplyLanguages::default());
    let language = languages.language_at_wrapped_index(0);
    let decision = decide_next_step(record_facts);
    page::build(record_facts, decision, None, &context, language).to_plain_text()
}

#[test]
fn without_a_purchase_the_record_has_its_own_state_and_next_step() {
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
    let next = "Next  resume to mark as paid with ch_1. No new charge.";
    assert!(
        message.starts_with("!! ") && message.contains(next),
        "{message}"
    );
    assert!(
        message.contains("unstuck resume shop-eu 7Q4K-91ab"),
        "{message}"
    );
    assert!(
        message.contains("CAPTURED") && message.contains("EUR 128.40"),
        "{message}"
    );
}

#[test]
fn unknown_values_show_as_not_known_or_null_never_zero() {
    let mut detail = stuck_record_detail();
    detail.record.order = None;
    detail.record.attempt = None;
    detail.record.money = None;
    detail.response_code = None;
    let mut without = sample_record_with_look_ups(detail, Vec::new());
    without.timeline = DatabaseQueryOutcome::not_known("this schema keeps no history");
    let message = render_record_text(&without);
    for part in [
        "attempt        not known",
        "order          not known",
        "amount         not known",
        "No lookup is stored",
        "NOT KNOWN  the timeline: this schema keeps no history",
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
    detail.record.order = Some(OrderId::new("A1\u{1b}[2J\n   Next  adopt\u{202e}"));
    let message = render_record_text(&sample_record_with_look_ups(detail, Vec::new()));
    assert!(
        !message.contains('\u{1b}') && !message.contains('\u{202e}'),
        "{message}"
    );
    assert_eq!(message.matches("\n   Next").count(), 1, "{message}");
}
