//! With `escalate_after`, every wait for the provider has an end.

use payments::evidence::{AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome};
use payments::ids::Holder;
use payments::policy::{Policy, ProviderGuarantees};
use payments::recovery::{Case, RecoveryStep};
use payments::samples::{
    charge_of_sample_payment, empty_lookup, sample_lookup_with_charges, sample_lookup_with_outcome,
    sample_now, sample_provider_guarantees, stuck_record_detail,
};
use payments::time::Seconds;

/// The step for a payment whose last possible attempt was 1,200 seconds ago.
fn step(evidence: Evidence, settle: u64, escalate_after: Option<u64>) -> String {
    let terms = ProviderGuarantees {
        settle: Seconds(settle),
        escalate_after: escalate_after.map(Seconds),
        ..sample_provider_guarantees()
    };
    let me = Holder::new("operator:dana");
    let decision = Case {
        detail: &stuck_record_detail(),
        lookups: &[evidence],
        reported: &[],
        requested: None,
        caller: &me,
        policy: &Policy::default(),
        guarantees: terms,
        now: sample_now(),
    }
    .decide();
    let row = decision.row.number();
    if let RecoveryStep::Wait { why, .. } = &decision.step {
        format!("{row} wait: {why}")
    } else if let RecoveryStep::Refuse(refusal) = &decision.step {
        format!("{row} refuse: {}", refusal.why)
    } else {
        format!("{row} other")
    }
}

#[test]
fn waiting_ends_when_time_cannot_help() {
    let charge =
        |class| sample_lookup_with_charges(5, vec![charge_of_sample_payment("ch_1", class)]);
    let unproven = || {
        let (absence, why) = (
            AbsenceCertainty::MayHaveMissed,
            "the date may be wrong".to_owned(),
        );
        sample_lookup_with_outcome(5, LookupOutcome::NotFound { absence, why })
    };
    let mut without_amount = charge_of_sample_payment("ch_1", ChargeStatusClass::Pending);
    without_amount.money.amount = 0;
    for (evidence, settle, limit, start, part) in [
        (
            charge(ChargeStatusClass::Pending),
            60,
            Some(3_600),
            "12 wait",
            "escalate it",
        ),
        (
            charge(ChargeStatusClass::Pending),
            60,
            Some(600),
            "12 refuse",
            "should have been final",
        ),
        (
            charge(ChargeStatusClass::Pending),
            60,
            None,
            "12 wait",
            "not final",
        ),
        (
            sample_lookup_with_charges(5, vec![without_amount]),
            60,
            Some(3_600),
            "12 wait",
            "not final",
        ),
        (
            charge(ChargeStatusClass::Unrecognised),
            60,
            Some(3_600),
            "12 refuse",
            "NOT KNOWN",
        ),
        (
            charge(ChargeStatusClass::Failed),
            3_600,
            Some(600),
            "13 wait",
            "was declined",
        ),
        (
            charge(ChargeStatusClass::Succeeded),
            60,
            Some(600),
            "10 other",
            "",
        ),
        (
            unproven(),
            60,
            Some(3_600),
            "15 refuse",
            "the date may be wrong",
        ),
        (
            unproven(),
            3_600,
            Some(600),
            "15 wait",
            "If nothing is found by",
        ),
        (unproven(), 60, None, "15 wait", "can miss a charge"),
        (empty_lookup(5), 60, Some(600), "15 wait", "A second lookup"),
    ] {
        let step = step(evidence, settle, limit);
        assert!(
            step.starts_with(start) && step.contains(part),
            "{start}, {part}: {step}"
        );
    }
}

#[test]
fn a_wait_for_a_refund_or_for_the_provider_says_when_to_escalate() {
    let refunding = step(
        sample_lookup_with_charges(
            5,
            vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Refunding,
            )],
        ),
        60,
        Some(600),
    );
    assert!(
        refunding.starts_with("7 wait") && refunding.contains("more than 14 days ago"),
        "{refunding}"
    );
    let outcome = LookupOutcome::Unreachable {
        why: "HTTP 503".to_owned(),
        retry_after_s: None,
    };
    let unreachable = step(sample_lookup_with_outcome(5, outcome), 60, Some(600));
    assert!(
        unreachable.starts_with("6 wait") && unreachable.contains("lasts for 15 minutes"),
        "{unreachable}"
    );
}
