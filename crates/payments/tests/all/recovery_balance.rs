//! What the recovery table takes from the balance: double charges, abandoned checkouts and done records.

use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::{Holder, PaymentId, ProviderRef, RecordId};
use payments::payment::PaymentStatus;
use payments::policy::Policy;
use payments::record::{
    OrderRowState, OrderStatusCategory, PaymentRowState, PaymentWithSameIdempotencyKey,
    RecordDetail, RecordStatus, StoredRow,
};
use payments::recovery::{Case, Decision, RecoveryStep};
use payments::refusal::StepRefusal;
use payments::samples::{
    charge_matching_order_only, charge_of_sample_payment, sample_lookup_with_charges, sample_now,
    sample_provider_guarantees, seconds_before_sample_now, stuck_record_detail,
};
use payments::terms::{ColumnWriteOnResume, OrderPaymentModel, ResumeExecutor};

pub fn decide(detail: &RecordDetail, charges: &[ObservedCharge]) -> Decision {
    Case {
        detail,
        lookups: &[sample_lookup_with_charges(5, charges.to_vec())],
        reported: &[],
        requested: None,
        caller: &Holder::new("operator:dana"),
        policy: &Policy::default(),
        guarantees: sample_provider_guarantees(),
        now: sample_now(),
    }
    .decide()
}

pub fn refusal(detail: &RecordDetail, charges: &[ObservedCharge]) -> StepRefusal {
    let step = decide(detail, charges).step;
    let RecoveryStep::Refuse(refusal) = step else {
        panic!("must refuse: {step:?}")
    };
    refusal
}

pub fn paid(name: &str) -> ObservedCharge {
    charge_of_sample_payment(name, ChargeStatusClass::Succeeded)
}

pub fn with_order(standing: OrderStatusCategory, mut detail: RecordDetail) -> RecordDetail {
    detail.mapping.orders = OrderPaymentModel::PaidOnce;
    if let ResumeExecutor::Function(writes) = &mut detail.mapping.adopt {
        writes.order = ColumnWriteOnResume::Written;
    }
    detail.rows.order = Some(OrderRowState {
        tenant: None,
        may_be_held: false,
        standing,
        status: Some(standing.to_string()),
        version: None,
        must_be_paid: true,
        has_other_payment: false,
    });
    detail
}

pub fn done(status: PaymentStatus, stored: Option<&str>) -> RecordDetail {
    let mut detail = stuck_record_detail();
    detail.record.status = RecordStatus::Done;
    detail.record.payment_status = Some(status);
    detail.record.provider_ref = stored.map(ProviderRef::new);
    detail
}

#[test]
fn a_double_charge_names_the_charge_to_refund() {
    let later = ObservedCharge {
        created_at: Some(seconds_before_sample_now(1_000)),
        ..paid("ch_2")
    };
    let charges = [later, paid("ch_1")];
    let open = refusal(&stuck_record_detail(), &charges);
    assert!(open.way_out.starts_with("Refund ch_2 ("), "{open}");
    let stores_the_later = refusal(&done(PaymentStatus::Succeeded, Some("ch_2")), &charges);
    assert!(
        stores_the_later.way_out.starts_with("Refund ch_1 ("),
        "{stores_the_later}"
    );
}

#[test]
fn only_two_charges_that_hold_money_are_called_a_double_charge() {
    for class in [
        ChargeStatusClass::Open,
        ChargeStatusClass::Pending,
        ChargeStatusClass::Reversed,
    ] {
        let charges = [paid("ch_1"), charge_matching_order_only("ch_2", class)];
        let refusal = refusal(&stuck_record_detail(), &charges);
        assert!(!refusal.why.contains("double"), "{class}: {refusal}");
    }
}

#[test]
fn another_payments_declined_attempt_does_not_stop_the_paid_one() {
    let mut declined = charge_matching_order_only("pi_2", ChargeStatusClass::Open);
    declined.details.declined_because = Some("card_declined".to_owned());
    let step = decide(&stuck_record_detail(), &[declined, paid("pi_1")]).step;
    assert_eq!(
        step,
        RecoveryStep::Adopt {
            charge: paid("pi_1")
        }
    );
}

/// Returns a stuck payment whose order id another customer has used too, for a payment that `change` describes.
fn beside_another_customer(change: impl FnOnce(&mut StoredRow)) -> RecordDetail {
    let mut detail = stuck_record_detail();
    let record = &detail.record;
    let row_of = |buyer, operation, payment| {
        let mut row = StoredRow::of_record(operation, PaymentRowState::Unfinished);
        row.payment = payment;
        row.order.clone_from(&record.order);
        row.money.clone_from(&record.money);
        row.books.buyer = Some(buyer);
        row
    };
    let own = row_of(1, record.id.clone(), record.payment.clone());
    let mut other = row_of(2, RecordId::new("app", "k"), Some(PaymentId::new("pay_2")));
    change(&mut other);
    detail.rows.purchases.rows = vec![own, other];
    detail
}

#[test]
fn no_write_rests_on_a_row_being_another_customer_s() {
    let unrelated = beside_another_customer(|row| row.state = PaymentRowState::Failed);
    assert!(decide(&unrelated, &[paid("ch_1")]).step.marks_paid());

    let paid_back_by_hand = beside_another_customer(|row| row.books.refunded = 12_840);
    let why = refusal(&paid_back_by_hand, &[paid("ch_1")]).why;
    assert!(why.contains("a refund that the provider lacks"), "{why}");

    let stores_the_charge =
        beside_another_customer(|row| row.provider_ref = Some(ProviderRef::new("ch_1")));
    let why = refusal(&stores_the_charge, &[paid("ch_1")]).why;
    assert!(why.contains("pay_2"), "{why}");
}

#[test]
fn a_checkout_is_abandoned_when_the_balance_says_so() {
    let row = |age, is_dated: bool| {
        let open = ObservedCharge {
            created_at: is_dated.then(|| seconds_before_sample_now(age)),
            ..charge_of_sample_payment("pi_1", ChargeStatusClass::Open)
        };
        let mut detail = stuck_record_detail();
        detail.record.created_at = seconds_before_sample_now(age);
        detail.record.changed_at = seconds_before_sample_now(age);
        decide(&detail, &[open]).row.number()
    };
    for is_dated in [true, false] {
        assert_eq!((row(3_000, is_dated), row(4_000, is_dated)), (12, 11));
    }
}

#[test]
fn a_done_record_with_an_open_payment_is_never_nothing_to_do() {
    let declined = charge_of_sample_payment("ch_1", ChargeStatusClass::Failed);
    for charges in [vec![paid("ch_1")], vec![declined]] {
        let decision = decide(&done(PaymentStatus::Pending, None), &charges);
        assert!(
            matches!(decision.step, RecoveryStep::Refuse(_)),
            "{decision:?}"
        );
    }
    let mut retried = done(PaymentStatus::Succeeded, Some("ch_1"));
    retried.rows.key_payments = vec![PaymentWithSameIdempotencyKey {
        payment: PaymentId::new("pay_0"),
        status: PaymentStatus::Pending,
        provider_ref: None,
        provider_key: None,
    }];
    assert!(refusal(&retried, &[paid("ch_1")]).why.contains("pay_0"));
}

#[test]
fn a_paid_payment_is_done_only_when_its_order_is_paid() {
    let step = |standing| {
        let detail = with_order(standing, done(PaymentStatus::Succeeded, Some("ch_1")));
        decide(&detail, &[paid("ch_1")]).step
    };
    assert_eq!(step(OrderStatusCategory::Paid), RecoveryStep::NothingToDo);
    std::assert_matches!(step(OrderStatusCategory::Unpaid), RecoveryStep::Refuse(_));
}
