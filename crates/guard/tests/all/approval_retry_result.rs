//! What came of a hand back: what was asked of the recoverer beside what the record says now.

use crate::samples::requested_retry;
use guard::approval::*;
use guard::plan_line::ReadBack;
use guard::record_facts::RecordFacts;
use guard::samples::record_facts;
use payments::evidence::{Class, LookupOutcome};
use payments::ids::{Attempt, ProviderRef};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::samples::{ago, asked, found, hit, nothing, stuck};

/// The record as a recoverer that charged leaves it.
fn finished() -> RecordFacts {
    let mut detail = stuck();
    detail.record.status = RecordStatus::Done;
    detail.record.payment_status = Some(PaymentStatus::Succeeded);
    detail.record.provider_ref = Some(ProviderRef::new("ch_1"));
    detail.record.attempt = Some(Attempt(2));
    detail.response_code = Some(201);
    record_facts(detail, vec![nothing(90)])
}

fn reported(after: &RecordFacts) -> Vec<ReadBack> {
    retry_result(
        &requested_retry(guard::approval::request::ResumeState::Finished, 60),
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
        ReadBack::Yes(attempt),
        ReadBack::NotKnown(charges),
        ReadBack::Yes(payment),
        ReadBack::Yes(done),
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
    let open = reported(&record_facts(stuck(), vec![]));
    assert!(
        matches!(
            open.as_slice(),
            [
                ReadBack::No(_),
                ReadBack::NotKnown(_),
                ReadBack::NotKnown(_),
                ReadBack::No(_)
            ]
        ),
        "{open:?}"
    );
}

#[test]
fn how_many_charges_there_are_is_the_providers_word_after_the_end() {
    let with = |evidence| RecordFacts {
        evidence: vec![evidence],
        ..finished()
    };
    let charges = |evidence| reported(&with(evidence)).remove(1);
    assert!(matches!(
        charges(found(5, vec![hit("ch_1", Class::Succeeded)])),
        ReadBack::Yes(_)
    ));
    assert!(
        matches!(
            charges(found(70, vec![hit("ch_1", Class::Succeeded)])),
            ReadBack::NotKnown(_)
        ),
        "asked before"
    );
    let two = vec![hit("ch_1", Class::Succeeded), hit("ch_2", Class::Succeeded)];
    assert!(matches!(charges(found(5, two)), ReadBack::No(_)));
    assert!(matches!(
        charges(found(5, vec![hit("ch_9", Class::Succeeded)])),
        ReadBack::No(_)
    ));
    assert!(
        matches!(
            charges(found(5, vec![hit("ch_1", Class::Failed)])),
            ReadBack::No(_)
        ),
        "a success without money"
    );
    let pending = vec![hit("ch_1", Class::Succeeded), hit("ch_2", Class::Pending)];
    assert!(matches!(charges(found(5, pending)), ReadBack::NotKnown(_)));
    assert!(matches!(charges(nothing(5)), ReadBack::NotKnown(_)));
    let unanswered = LookupOutcome::Unreachable {
        why: "timed out".to_owned(),
        retry_after_s: None,
    };
    assert!(matches!(
        charges(asked(5, unanswered)),
        ReadBack::NotKnown(_)
    ));
    assert!(ago(5) > ago(60));
}
