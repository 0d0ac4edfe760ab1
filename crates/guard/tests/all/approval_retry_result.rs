//! What came of a hand back: what was asked of the recoverer beside what the record says now.

use crate::samples::requested_retry;
use guard::approval::*;
use guard::plan_line::PlanEffectVerification;
use guard::record_history::RecordWithHistory;
use guard::samples::sample_record_with_look_ups;
use payments::evidence::{ChargeStatusClass, LookupOutcome};
use payments::ids::{Attempt, ProviderRef};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::samples::{
    charge_of_sample_payment, empty_lookup, sample_lookup_with_charges, sample_lookup_with_outcome,
    seconds_before_sample_now, stuck_record_detail,
};

/// The record as a recoverer that charged leaves it.
fn finished() -> RecordWithHistory {
    let mut detail = stuck_record_detail();
    detail.record.status = RecordStatus::Done;
    detail.record.payment_status = Some(PaymentStatus::Succeeded);
    detail.record.provider_ref = Some(ProviderRef::new("ch_1"));
    detail.record.attempt = Some(Attempt(2));
    detail.response_code = Some(201);
    sample_record_with_look_ups(detail, vec![empty_lookup(90)])
}

fn reported(after: &RecordWithHistory) -> Vec<PlanEffectVerification> {
    verify_retry_result(
        &requested_retry(guard::approval::request::ResumeRequestState::Finished, 60),
        after,
    )
    .into_iter()
    .map(|line| line.reported)
    .collect()
}

#[test]
fn finished_is_believed_only_as_far_as_it_is_read_back() {
    let lines = reported(&finished());
    let [
        PlanEffectVerification::Yes(attempt),
        PlanEffectVerification::NotKnown(charges),
        PlanEffectVerification::Yes(payment),
        PlanEffectVerification::Yes(done),
    ] = lines.as_slice()
    else {
        panic!("{lines:?}");
    };
    assert_eq!(
        (attempt.as_str(), done.as_str()),
        ("attempt 2", "done, stored response 201")
    );
    assert!(
        charges.contains("ch_1 is stored")
            && payment.contains("SUCCEEDED, EUR 128.40, charge ch_1")
    );
    let open = reported(&sample_record_with_look_ups(stuck_record_detail(), vec![]));
    assert!(
        matches!(
            open.as_slice(),
            [
                PlanEffectVerification::No(_),
                PlanEffectVerification::NotKnown(_),
                PlanEffectVerification::NotKnown(_),
                PlanEffectVerification::No(_)
            ]
        ),
        "{open:?}"
    );
}

#[test]
fn how_many_charges_there_are_is_the_providers_word_after_the_end() {
    let with = |evidence| RecordWithHistory {
        evidence: vec![evidence],
        ..finished()
    };
    let charges = |evidence| reported(&with(evidence)).remove(1);
    std::assert_matches!(
        charges(sample_lookup_with_charges(
            5,
            vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded
            )]
        )),
        PlanEffectVerification::Yes(_)
    );
    assert!(
        matches!(
            charges(sample_lookup_with_charges(
                70,
                vec![charge_of_sample_payment(
                    "ch_1",
                    ChargeStatusClass::Succeeded
                )]
            )),
            PlanEffectVerification::NotKnown(_)
        ),
        "asked before"
    );
    let two = vec![
        charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded),
        charge_of_sample_payment("ch_2", ChargeStatusClass::Succeeded),
    ];
    std::assert_matches!(
        charges(sample_lookup_with_charges(5, two)),
        PlanEffectVerification::No(_)
    );
    std::assert_matches!(
        charges(sample_lookup_with_charges(
            5,
            vec![charge_of_sample_payment(
                "ch_9",
                ChargeStatusClass::Succeeded
            )]
        )),
        PlanEffectVerification::No(_)
    );
    assert!(
        matches!(
            charges(sample_lookup_with_charges(
                5,
                vec![charge_of_sample_payment("ch_1", ChargeStatusClass::Failed)]
            )),
            PlanEffectVerification::No(_)
        ),
        "a success without money"
    );
    let pending = vec![
        charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded),
        charge_of_sample_payment("ch_2", ChargeStatusClass::Pending),
    ];
    std::assert_matches!(
        charges(sample_lookup_with_charges(5, pending)),
        PlanEffectVerification::NotKnown(_)
    );
    std::assert_matches!(
        charges(empty_lookup(5)),
        PlanEffectVerification::NotKnown(_)
    );
    let unanswered = LookupOutcome::Unreachable {
        why: "timed out".to_owned(),
        retry_after_s: None,
    };
    std::assert_matches!(
        charges(sample_lookup_with_outcome(5, unanswered)),
        PlanEffectVerification::NotKnown(_)
    );
    assert!(seconds_before_sample_now(5) > seconds_before_sample_now(60));
}
