//! What was not read weakens the verdict.

use payments::ids::RecordId;
use payments::next_step::{NextStep, Underway};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::samples;
use triage::bundle::parse_evidence_bundle;
use triage::case::SupportCase;
use triage::inquiry::{IdempotencyKeyEvidence, answer_support_question};
use triage::verdict::{Confidence, DoubleChargeVerdict, decide_support_case_verdict};

fn once() -> SupportCase {
    let text = include_str!("../../../../tests/fixtures/triage/own/one-charge-listed-twice.toml");
    parse_evidence_bundle(text).expect("a case").case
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
            NextStep::LookUp,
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
            NextStep::Escalate,
            Confidence::Low
        )
    );
}

#[test]
fn an_empty_lookup_from_before_the_payment_does_not_contradict_it() {
    let mut detail = samples::stuck_record_detail();
    detail.record.id = RecordId::new("shop", "k-1");
    detail.record.status = RecordStatus::Done;
    detail.record.payment_status = Some(PaymentStatus::Succeeded);
    detail.record.changed_at = samples::seconds_before_sample_now(30);
    let rows = SupportCase {
        charges: None,
        ..once()
    };
    let answer_after_lookup = |seconds_ago| {
        let key = IdempotencyKeyEvidence {
            id: &detail.record.id,
            detail: Some(&detail),
            evidence: &[samples::empty_lookup(seconds_ago)],
            underway: Underway::Nothing,
        };
        // The store adds the stored lookups when it reads a case.
        let mut rows = rows.clone();
        rows.add_provider_lookup_for_key(key.id, &key.evidence[0]);
        let context = samples::sample_operator_context();
        answer_support_question(&rows, &[key], &context, samples::sample_now())
    };

    let (case, verdict) = answer_after_lookup(60);
    assert!(case.charges.is_none(), "{:?}", case.charges);
    assert_eq!(verdict.next, NextStep::LookUp);

    let (case, _) = answer_after_lookup(10);
    assert_eq!(case.charges.map(|charges| charges.len()), Some(0));
}
