//! When "not found" is proof that nothing was charged. One rule for records, lost records and payments marked failed.

use payments::evidence::{AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome};
use payments::policy::Policy;
use payments::recovery::*;
use payments::samples::{
    charge_of_sample_payment, empty_lookup, sample_lookup_with_charges, sample_lookup_with_outcome,
    sample_now, sample_provider_guarantees, seconds_before_sample_now,
};
use payments::time::Seconds;

fn disputed(seconds: u64) -> Evidence {
    Evidence {
        disputed: Some("lee (INC-1): wrong account".to_owned()),
        ..empty_lookup(seconds)
    }
}

fn proven(look_ups: &[Evidence], last_attempt: u64) -> bool {
    let judged = evaluate_no_charge_proof(
        look_ups,
        seconds_before_sample_now(last_attempt),
        &Policy::default(),
        &sample_provider_guarantees(),
        sample_now(),
    );
    if let NoChargeVerdict::NotYet { why, look_again } = &judged {
        assert!(
            !why.is_empty() && *look_again >= sample_now(),
            "{why} {look_again}"
        );
    }
    matches!(judged, NoChargeVerdict::Proven { .. })
}

#[test]
fn two_agreeing_look_ups_after_the_last_attempt_prove_absence() {
    let search = LookupOutcome::NotFound {
        absence: AbsenceCertainty::MayHaveMissed,
        why: "index".to_owned(),
    };
    let silence = LookupOutcome::Unreachable {
        why: "time-out".to_owned(),
        retry_after_s: None,
    };
    let table = [
        (
            "two that agree",
            vec![empty_lookup(400), empty_lookup(5)],
            true,
        ),
        (
            "in any order",
            vec![empty_lookup(5), empty_lookup(400)],
            true,
        ),
        (
            "days ago, and nothing was sent since",
            vec![empty_lookup(90_400), empty_lookup(90_000)],
            true,
        ),
        (
            "silence takes nothing away",
            vec![
                empty_lookup(400),
                empty_lookup(50),
                sample_lookup_with_outcome(5, silence.clone()),
            ],
            true,
        ),
        ("none", vec![], false),
        (
            "silence only",
            vec![
                sample_lookup_with_outcome(400, silence.clone()),
                sample_lookup_with_outcome(5, silence),
            ],
            false,
        ),
        ("one", vec![empty_lookup(5)], false),
        (
            "too close together",
            vec![empty_lookup(100), empty_lookup(5)],
            false,
        ),
        (
            "too far apart",
            vec![empty_lookup(2_400), empty_lookup(5)],
            false,
        ),
        (
            "a search index now",
            vec![
                empty_lookup(400),
                sample_lookup_with_outcome(5, search.clone()),
            ],
            false,
        ),
        (
            "a search index before",
            vec![sample_lookup_with_outcome(400, search), empty_lookup(5)],
            false,
        ),
        (
            "it was seen long ago",
            vec![
                sample_lookup_with_charges(
                    9_000,
                    vec![charge_of_sample_payment("c", ChargeStatusClass::Succeeded)],
                ),
                empty_lookup(400),
                empty_lookup(5),
            ],
            false,
        ),
        (
            "it was seen on its way",
            vec![
                sample_lookup_with_charges(
                    9_000,
                    vec![charge_of_sample_payment("c", ChargeStatusClass::Pending)],
                ),
                empty_lookup(400),
                empty_lookup(5),
            ],
            false,
        ),
        (
            "declined long ago",
            vec![
                sample_lookup_with_charges(
                    9_000,
                    vec![charge_of_sample_payment("c", ChargeStatusClass::Failed)],
                ),
                empty_lookup(400),
                empty_lookup(5),
            ],
            false,
        ),
        (
            "declined in between",
            vec![
                empty_lookup(400),
                sample_lookup_with_charges(
                    200,
                    vec![charge_of_sample_payment("c", ChargeStatusClass::Failed)],
                ),
                empty_lookup(5),
            ],
            false,
        ),
        (
            "one of them disputed",
            vec![disputed(400), empty_lookup(5)],
            false,
        ),
        (
            "any of them disputed",
            vec![disputed(9_000), empty_lookup(400), empty_lookup(5)],
            false,
        ),
        (
            "declined last",
            vec![
                empty_lookup(400),
                sample_lookup_with_charges(
                    5,
                    vec![charge_of_sample_payment("c", ChargeStatusClass::Failed)],
                ),
            ],
            false,
        ),
    ];
    for (what, look_ups, expected) in table {
        assert_eq!(proven(&look_ups, 100_000), expected, "{what}");
    }
}

#[test]
fn the_settle_time_after_the_last_attempt_counts_for_both() {
    let both = [empty_lookup(400), empty_lookup(5)];
    assert!(proven(&both, 400 + 60 + 120 + 1));
    assert!(
        !proven(&both, 400 + 60 + 120),
        "the first was made too early"
    );
    assert!(!proven(&both, 0));
    let NoChargeVerdict::NotYet { look_again, .. } = evaluate_no_charge_proof(
        &both,
        seconds_before_sample_now(10),
        &Policy::default(),
        &sample_provider_guarantees(),
        sample_now(),
    ) else {
        panic!("must wait");
    };
    assert_eq!(
        look_again,
        Seconds(295).after(sample_now()),
        "a gap after the latest, later than the settle time"
    );
}
