//! The recovery table where charges name only the order, are unattributed, or were looked for with an uncalibrated key.

use payments::evidence::{
    ChargeMatchBasis, ChargeStatusClass, Evidence, LookUpCalibrationResult, ObservedCharge,
};
use payments::ids::Holder;
use payments::payment::PaymentStatus;
use payments::policy::Policy;
use payments::record::{Lease, RecordDetail, SiblingPayment};
use payments::recovery::{Case, Decision, RecoveryStep};
use payments::samples::{
    charge_of_sample_payment, empty_lookup, paid_sibling_payment, sample_lookup_with_charges,
    sample_now, sample_provider_guarantees, stuck_record_detail,
};
use payments::terms::OrderPaymentModel;
use payments::time::Seconds;

fn decide(detail: &RecordDetail, evidence: Evidence) -> Decision {
    let caller = Holder::new("operator:dana");
    let policy = Policy::default();
    Case {
        detail,
        lookups: &[evidence],
        reported: &[],
        requested: None,
        caller: &caller,
        policy: &policy,
        guarantees: sample_provider_guarantees(),
        now: sample_now(),
    }
    .decide()
}

fn row(detail: &RecordDetail, hits: &[ObservedCharge]) -> u8 {
    decide(detail, sample_lookup_with_charges(5, hits.to_vec()))
        .row
        .number()
}

fn of_the_order(name: &str, class: ChargeStatusClass) -> ObservedCharge {
    ObservedCharge {
        reference: None,
        provider_key: None,
        ..charge_of_sample_payment(name, class)
    }
}

fn unattributed() -> ObservedCharge {
    let mut charge = of_the_order("ch_stray", ChargeStatusClass::Succeeded);
    charge.order = None;
    charge.details.found_by = ChargeMatchBasis::AmountAndTime;
    charge
}

#[test]
fn the_orders_only_charge_is_adopted_where_no_other_payment_can_claim_it() {
    let only = [of_the_order("ch_1", ChargeStatusClass::Succeeded)];
    assert_eq!(row(&stuck_record_detail(), &only), 10);
    for (status, expected) in [
        (PaymentStatus::Failed, 10),
        (PaymentStatus::Unknown, 8),
        (PaymentStatus::Succeeded, 8),
    ] {
        let mut detail = stuck_record_detail();
        detail.siblings.push(SiblingPayment {
            status,
            ..paid_sibling_payment("pay_2", "ch_2")
        });
        assert_eq!(row(&detail, &only), expected);
    }
    let mut renewals = stuck_record_detail();
    renewals.mapping.orders = OrderPaymentModel::PaidSeveralTimes;
    assert_eq!(row(&renewals, &only), 8);
    let mut smaller = only.clone();
    smaller[0].money.amount = 100;
    assert_eq!(row(&stuck_record_detail(), &smaller), 7);
    let second = of_the_order("ch_2", ChargeStatusClass::Open);
    assert_eq!(row(&stuck_record_detail(), &[only[0].clone(), second]), 8);
}

#[test]
fn an_unattributed_charge_blocks_a_failure_and_no_adoption() {
    let beside = |class| {
        row(
            &stuck_record_detail(),
            &[charge_of_sample_payment("ch_1", class), unattributed()],
        )
    };
    assert_eq!(beside(ChargeStatusClass::Succeeded), 10);
    assert_eq!(beside(ChargeStatusClass::Failed), 7);
    assert_eq!(row(&stuck_record_detail(), &[unattributed()]), 7);
}

#[test]
fn an_abandoned_payment_is_to_be_cancelled_even_without_a_lease_or_key() {
    let mut detail = stuck_record_detail();
    detail.record.lease = Lease::default();
    detail.provider_key = None;
    let open = |age| {
        ["ch_1", "ch_2"].map(|name| ObservedCharge {
            created_at: Some(Seconds(age).before(sample_now())),
            ..of_the_order(name, ChargeStatusClass::Open)
        })
    };
    assert_eq!(row(&detail, &open(4_000)), 11);
    assert_eq!(row(&detail, &open(60)), 12);
}

#[test]
fn a_hold_is_escalated_on_its_last_day() {
    let step = |hours: u64| {
        let mut hold = charge_of_sample_payment("ch_1", ChargeStatusClass::Authorised);
        hold.details.hold_expires_at = Some(Seconds(hours * 3_600).after(sample_now()));
        decide(
            &stuck_record_detail(),
            sample_lookup_with_charges(5, vec![hold]),
        )
        .step
    };
    std::assert_matches!(step(48), RecoveryStep::Wait { why, .. } if why.contains("2026-12-02"));
    std::assert_matches!(
        step(4), RecoveryStep::Refuse(refusal) if refusal.why.contains("2026-11-30")
    );
}

#[test]
fn after_a_failed_calibration_the_fix_is_named_instead_of_a_wait() {
    let why = "Replace the key.".to_owned();
    let failed = LookUpCalibrationResult::Failed { why: why.clone() };
    for evidence in [
        empty_lookup(5),
        sample_lookup_with_charges(
            5,
            vec![charge_of_sample_payment("ch_1", ChargeStatusClass::Failed)],
        ),
    ] {
        let step = decide(
            &stuck_record_detail(),
            evidence.with_calibration_result(failed.clone()),
        )
        .step;
        std::assert_matches!(step, RecoveryStep::Refuse(refusal) if refusal.way_out == why);
    }
    let charged = sample_lookup_with_charges(
        5,
        vec![charge_of_sample_payment(
            "ch_1",
            ChargeStatusClass::Succeeded,
        )],
    );
    assert_eq!(
        decide(
            &stuck_record_detail(),
            charged.with_calibration_result(failed)
        )
        .row
        .number(),
        10
    );
}
