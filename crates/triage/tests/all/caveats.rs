//! What a provider cannot show reaches the verdict.

use payments::evidence::{ChargeStatusClass, RefundVisibility};
use payments::ids::ProviderRef;
use payments::next_step::NextStep;
use payments::samples::{charge_of_sample_payment, sample_lookup_with_charges};
use triage::bundle::parse_evidence_bundle;
use triage::case::SupportCase;
use triage::verdict::{Confidence, DoubleChargeVerdict, decide_support_case_verdict};

#[test]
fn no_refund_is_recommended_where_refunds_cannot_be_seen() {
    let text = include_str!("../../../../tests/fixtures/triage/shared/01-new-key-per-attempt.toml");
    let mut case = parse_evidence_bundle(text).expect("a case").case;
    assert_eq!(decide_support_case_verdict(&case).next, NextStep::Refund);
    let caveat = "The provider cannot show a refund.";
    for charge in case.charges.iter_mut().flatten() {
        charge.observed.details.refund_visibility = RefundVisibility::Hidden;
        charge.observed.details.caveats.push(caveat.to_owned());
    }
    let is = decide_support_case_verdict(&case);
    assert_eq!(
        (is.verdict, is.next, is.confidence),
        (
            DoubleChargeVerdict::ChargedTwice,
            NextStep::Escalate,
            Confidence::Medium
        )
    );
    assert!(!is.because.concat().contains("is not refunded"));
    assert_eq!(is.because.iter().filter(|one| *one == caveat).count(), 1);
}

#[test]
fn a_charge_that_is_being_refunded_does_not_wait_to_be_recorded() {
    let text = include_str!(
        "../../../../tests/fixtures/triage/shared/06-failure-written-over-success.toml"
    );
    let text = text.replace("class = \"succeeded\"", "class = \"refunding\"");
    let is = decide_support_case_verdict(&parse_evidence_bundle(&text).expect("a case").case);
    assert_eq!(
        (is.verdict, is.next),
        (DoubleChargeVerdict::ChargedOnce, NextStep::Wait)
    );
}

#[test]
fn a_payment_that_gets_its_id_when_it_is_paid_stays_one_charge() {
    let unpaid = sample_lookup_with_charges(
        600,
        vec![charge_of_sample_payment(
            "pay_5521",
            ChargeStatusClass::Pending,
        )],
    );
    let mut charge = charge_of_sample_payment("14836001", ChargeStatusClass::Succeeded);
    charge.aliases.push(ProviderRef::new("pay_5521"));
    let paid = sample_lookup_with_charges(5, vec![charge]);
    let mut case = SupportCase::default();
    for evidence in [&unpaid, &paid, &unpaid] {
        case.add_charges_from_lookup(evidence);
    }
    let classes: Vec<_> = case
        .charges
        .iter()
        .flatten()
        .map(|charge| charge.observed.class)
        .collect();
    assert_eq!(classes, [ChargeStatusClass::Succeeded]);
}
