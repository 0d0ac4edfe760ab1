//! What was not read weakens the verdict.

use payments::ids::RecordId;
use triage::case::SupportCase;
use triage::verdict::{
    Confidence, DoubleChargeVerdict, SupportNextStep, decide_support_case_verdict,
};

fn once() -> SupportCase {
    let text = include_str!("../../../../tests/fixtures/triage/own/one-charge-listed-twice.toml");
    toml::from_str(text).expect("a case")
}

#[test]
fn a_key_nobody_asked_about_may_be_a_second_charge() {
    assert_eq!(
        decide_support_case_verdict(&once()).verdict,
        DoubleChargeVerdict::ChargedOnce
    );
    let is = decide_support_case_verdict(&SupportCase {
        not_asked: vec![RecordId::new("shop", "k-2")],
        ..once()
    });
    assert_eq!(
        (is.verdict, is.next, is.confidence),
        (
            DoubleChargeVerdict::NotKnown,
            SupportNextStep::Lookup,
            Confidence::Medium
        )
    );
    assert!(
        is.missing
            .iter()
            .any(|reported| reported.contains("shop/k-2")),
        "{:?}",
        is.missing
    );
}

#[test]
fn what_was_not_read_whole_is_escalated() {
    let is = decide_support_case_verdict(&SupportCase {
        cut: vec!["of payment only the latest 500 rows were read".to_owned()],
        ..once()
    });
    assert_eq!(
        (is.verdict, is.next, is.confidence),
        (
            DoubleChargeVerdict::NotKnown,
            SupportNextStep::Escalate,
            Confidence::Low
        )
    );
}
