//! The corrections in the recovery table.

use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::finding::FindingAcknowledgementKey;
use payments::ids::ProviderRef;
use payments::payment::PaymentStatus;
use payments::record::{FinalPaymentFacts, OrderStatusCategory, RecordDetail, SiblingPayment};
use payments::recovery::RecoveryStep;
use payments::refusal::StepRefusal;
use payments::resume::Correction;
use payments::samples::{charge_of_sample_payment, paid_sibling_payment, stuck_record_detail};
use payments::terms::{CorrectionTerms, Corrections, OrderPaymentModel};

use super::recovery_balance::{decide, done, paid, refusal, with_order};

fn turned_on(mut detail: RecordDetail) -> RecordDetail {
    detail.mapping.corrections = Corrections::On(Box::default());
    detail
}

fn final_payment(status: PaymentStatus, stored: Option<&str>) -> RecordDetail {
    let mut detail = with_order(OrderStatusCategory::Unpaid, done(status, stored));
    detail.rows.final_payment = Some(FinalPaymentFacts::default());
    detail
}

fn failed_row() -> RecordDetail {
    final_payment(PaymentStatus::Failed, None)
}

fn refunded(name: &str) -> ObservedCharge {
    charge_of_sample_payment(name, ChargeStatusClass::Reversed)
}

/// Returns each correction with a situation that calls for it. The first charge is the one that it uses.
fn situations() -> [(Correction, RecordDetail, Vec<ObservedCharge>); 4] {
    let open = with_order(OrderStatusCategory::Unpaid, stuck_record_detail());
    let paid_row = final_payment(PaymentStatus::Succeeded, Some("ch_1"));
    [
        (Correction::FailedRow, failed_row(), vec![paid("ch_1")]),
        (Correction::WaitingOrder, paid_row, vec![paid("ch_1")]),
        (
            Correction::RefundedRow,
            open.clone(),
            vec![refunded("ch_1")],
        ),
        (
            Correction::RefundedDouble,
            open,
            vec![paid("ch_1"), refunded("ch_2")],
        ),
    ]
}

#[test]
fn each_situation_has_its_correction() {
    for (correction, detail, charges) in situations() {
        let charge = charges[0].clone();
        let step = decide(&turned_on(detail), &charges).step;
        assert_eq!(step, RecoveryStep::Correct { correction, charge });
    }
}

#[test]
fn while_corrections_are_off_the_refusal_names_the_setting() {
    for (correction, detail, charges) in situations() {
        assert_eq!(decide(&detail, &charges).withheld, Some(correction));
        assert!(
            refusal(&detail, &charges)
                .way_out
                .contains("corrections = true")
        );
    }
}

#[test]
fn a_correction_that_finish_cannot_complete_is_refused() {
    for (correction, mut detail, charges) in situations() {
        let gap = StepRefusal::new("Something is left out.", "Add it.");
        detail.mapping.corrections = Corrections::On(Box::new(CorrectionTerms {
            gaps: [(correction, gap)].into(),
            failure_events: Vec::new(),
        }));
        assert_eq!(refusal(&detail, &charges).way_out, "Add it.");
    }
}

#[test]
fn no_correction_is_made_beside_a_charge_that_has_or_may_take_money() {
    for (correction, detail, charges) in situations() {
        for class in [
            ChargeStatusClass::Pending,
            ChargeStatusClass::Open,
            ChargeStatusClass::Refunding,
            ChargeStatusClass::Disputed,
            ChargeStatusClass::Unrecognised,
        ] {
            let charges = [
                charges.clone(),
                vec![charge_of_sample_payment("ch_3", class)],
            ]
            .concat();
            let step = decide(&turned_on(detail.clone()), &charges).step;
            assert!(
                matches!(step, RecoveryStep::Refuse(_) | RecoveryStep::Wait { .. }),
                "{correction:?} beside {class}: {step:?}"
            );
        }
    }
}

#[test]
fn a_failed_row_is_left_alone_if_its_state_may_be_meant() {
    let changes: [fn(&mut RecordDetail); 6] = [
        |detail| detail.rows.final_payment = None,
        |detail| {
            detail.rows.final_payment = Some(FinalPaymentFacts {
                obstacle: Some("It failed for fraud.".to_owned()),
                ..FinalPaymentFacts::default()
            });
        },
        |detail| {
            detail.rows.purchases.decisions.acknowledged = vec![FindingAcknowledgementKey::new(
                "acme:not_recorded:ch_1:12840",
            )];
        },
        |detail| *detail = with_order(OrderStatusCategory::Cancelled, detail.clone()),
        |detail| *detail = with_order(OrderStatusCategory::Paid, detail.clone()),
        |detail| {
            detail.siblings = vec![SiblingPayment {
                status: PaymentStatus::Pending,
                provider_ref: None,
                ..paid_sibling_payment("pay_2", "ch_2")
            }];
        },
    ];
    for (index, change) in changes.into_iter().enumerate() {
        let mut detail = failed_row();
        change(&mut detail);
        assert_eq!(decide(&detail, &[paid("ch_1")]).withheld, None, "{index}");
        let refusal = refusal(&turned_on(detail), &[paid("ch_1")]);
        assert!(
            refusal.way_out.starts_with("Escalate"),
            "{index}: {refusal}"
        );
    }
}

#[test]
fn a_failed_row_needs_its_exact_amount() {
    let changes: [fn(&mut ObservedCharge); 3] = [
        |charge| charge.money.captured = Some(100),
        |charge| charge.money.refunded = Some(100),
        |charge| charge.money.currency = "USD".to_owned(),
    ];
    for change in changes {
        let mut charge = paid("ch_1");
        change(&mut charge);
        let step = decide(&turned_on(failed_row()), &[charge]).step;
        std::assert_matches!(step, RecoveryStep::Refuse(_));
    }
}

#[test]
fn a_refunded_charge_of_its_own_needs_a_correction_on_an_order_that_is_paid_several_times() {
    let mut detail = stuck_record_detail();
    detail.mapping.orders = OrderPaymentModel::PaidSeveralTimes;
    for stored in ["ch_1", "ch_2"] {
        detail.record.provider_ref = Some(ProviderRef::new(stored));
        let step = decide(&detail, &[paid("ch_1"), refunded("ch_2")]).step;
        assert!(
            matches!(step, RecoveryStep::Refuse(_)),
            "{stored}: {step:?}"
        );
    }
}

#[test]
fn a_paid_row_is_never_reversed() {
    let detail = turned_on(final_payment(PaymentStatus::Succeeded, Some("ch_1")));
    let step = decide(&detail, &[refunded("ch_1")]).step;
    std::assert_matches!(step, RecoveryStep::Refuse(_));
}
