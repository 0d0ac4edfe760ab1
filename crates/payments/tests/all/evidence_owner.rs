//! Whose charge it is. One id that agrees is not enough: a charge that also names somebody else's payment is not ours.

use payments::balance::ChargeOwner;
use payments::evidence::{ChargeAmounts, ChargeStatusClass, ObservedCharge};
use payments::ids::{Key, OrderId, PaymentId, ProviderKey, ProviderRef, Scope};
use payments::payment::PaymentStatus;
use payments::record::{RecordDetail, SiblingPayment};
use payments::samples::stuck_record_detail;

/// A charge with these ids: reference, order, provider key, ref.
fn charge(reference: &str, order: &str, key: &str, provider_ref: &str) -> ObservedCharge {
    let reported = |text: &str| (text != "-").then(|| text.to_owned());
    ObservedCharge {
        provider_ref: ProviderRef::new(provider_ref),
        aliases: vec![ProviderRef::new(format!("{provider_ref}_alias"))],
        reference: reported(reference).map(PaymentId::new),
        order: reported(order).map(OrderId::new),
        provider_key: reported(key).map(ProviderKey::new),
        class: ChargeStatusClass::Succeeded,
        raw: "succeeded".to_owned(),
        money: ChargeAmounts {
            amount: 1,
            captured: None,
            refunded: None,
            currency: "EUR".to_owned(),
        },
        created_at: None,
        mode: None,
        details: payments::evidence::ChargeDetails::default(),
    }
}

/// Payment pay_1 for order A-1, key k-1, stored ref ch_1; its order has another payment, and its key another row.
fn ours() -> RecordDetail {
    let mut detail = stuck_record_detail();
    detail.record.payment = Some(PaymentId::new("pay_1"));
    detail.record.order = Some(OrderId::new("A-1"));
    detail.record.provider_ref = Some(ProviderRef::new("ch_1"));
    detail.provider_key = Some(ProviderKey::new("k-1"));
    let sibling = |payment: &str, provider_ref: &str, key: &Key| SiblingPayment {
        payment: PaymentId::new(payment),
        status: PaymentStatus::Failed,
        money: None,
        provider_ref: Some(ProviderRef::new(provider_ref)),
        scope: Scope::new("shop-eu"),
        key: key.clone(),
    };
    let same = detail.record.id.key.clone();
    detail.siblings = vec![
        sibling("pay_2", "ch_2", &Key::new("k-2")),
        sibling("pay_0", "ch_0", &same),
    ];
    detail
}

fn word(owner: &ChargeOwner) -> String {
    match owner {
        ChargeOwner::ThisPayment => "own".to_owned(),
        ChargeOwner::ThisOrder => "the order's".to_owned(),
        ChargeOwner::Another { theirs } => format!("of {theirs}"),
        ChargeOwner::Contested { ours, theirs } => format!("{ours} against {theirs}"),
        ChargeOwner::Unnamed => "unnamed".to_owned(),
    }
}

#[test]
fn every_id_on_a_charge_has_a_say() {
    let table = [
        // One id of ours agrees, and nothing names anybody else.
        (["pay_1", "A-1", "k-1", "ch_9"], "own"),
        (["pay_1", "-", "-", "ch_9"], "own"),
        (["-", "-", "k-1", "ch_9"], "own"),
        (["-", "-", "-", "ch_1"], "own"),
        (["-", "-", "new-key", "ch_1"], "own"),
        (["pay_1", "A-1", "new-key", "ch_9"], "own"),
        (["pay_1", "#a1", "-", "ch_9"], "own"),
        (["A-1", "-", "k-1", "ch_9"], "own"),
        (["", "", "k-1", "ch_9"], "own"),
        (["pay_0", "A-1", "-", "ch_9"], "own"),
        (["pay_1", "A-1", "k-1", "ch_0"], "own"),
        // The order alone agrees.
        (["-", "A-1", "-", "ch_9"], "the order's"),
        (["-", "A-1-2", "new-key", "ch_9"], "the order's"),
        (["a1", "-", "-", "ch_9"], "the order's"),
        (["pay_2", "A-1", "k-2", "ch_2"], "the order's"),
        (["pay_2", "-", "-", "ch_9"], "the order's"),
        (["-", "-", "-", "ch_2"], "the order's"),
        (["pay_77", "A-1", "new-key", "ch_9"], "the order's"),
        // Somebody else is named.
        (["-", "B-9", "-", "ch_9"], "of order B-9"),
        (["pay_77", "-", "-", "ch_9"], "of payment pay_77"),
        (["pay_77", "B-9", "k-9", "ch_9"], "of order B-9"),
        // Both are.
        (["pay_1", "B-9", "k-1", "ch_9"], "key k-1 against order B-9"),
        (
            ["pay_1", "B-9", "-", "ch_9"],
            "payment pay_1 against order B-9",
        ),
        (
            ["pay_77", "A-1", "k-1", "ch_9"],
            "key k-1 against payment pay_77",
        ),
        (
            ["pay_2", "A-1", "-", "ch_1"],
            "stored provider id ch_1 against payment pay_2",
        ),
        (["-", "-", "k-1", "ch_2"], "key k-1 against payment pay_2"),
        // Nobody is.
        (["-", "-", "-", "ch_9"], "unnamed"),
        (["-", "-", "new-key", "ch_9"], "unnamed"),
        (["", " ", "-", "ch_9"], "unnamed"),
    ];
    for ([reference, order, key, provider_ref], expected) in table {
        let owner = charge(reference, order, key, provider_ref).determine_charge_owner(&ours());
        assert_eq!(
            word(&owner),
            expected,
            "{reference} {order} {key} {provider_ref}"
        );
    }
}

#[test]
fn an_alias_is_the_charge() {
    let mut detail = ours();
    detail.record.provider_ref = Some(ProviderRef::new("ch_9_alias"));
    assert_eq!(
        charge("-", "-", "-", "ch_9").determine_charge_owner(&detail),
        ChargeOwner::ThisPayment
    );
    std::assert_matches!(
        charge("-", "B-9", "-", "ch_9").determine_charge_owner(&detail),
        ChargeOwner::Contested { .. }
    );
    detail.ref_owner = Some(PaymentId::new("pay_50"));
    assert_eq!(
        word(&charge("-", "-", "-", "ch_9").determine_charge_owner(&detail)),
        "stored provider id ch_9_alias against payment pay_50"
    );
    assert_eq!(
        word(&charge("-", "-", "k-1", "ch_8").determine_charge_owner(&detail)),
        "own",
        "another charge than the stored one"
    );
}

#[test]
fn what_we_do_not_know_of_ourselves_makes_nothing_foreign() {
    let mut detail = ours();
    detail.record.order = None;
    detail.siblings.clear();
    assert_eq!(
        charge("-", "B-9", "-", "ch_9").determine_charge_owner(&detail),
        ChargeOwner::Unnamed
    );
    detail.record.payment = None;
    assert_eq!(
        charge("pay_77", "B-9", "-", "ch_9").determine_charge_owner(&detail),
        ChargeOwner::Unnamed
    );
    assert_eq!(
        charge("pay_77", "B-9", "k-1", "ch_9").determine_charge_owner(&detail),
        ChargeOwner::ThisPayment
    );
}

#[test]
fn a_record_that_was_never_sent_is_not_escalated_for_the_charge_of_another_record() {
    use payments::evidence::{ChargeMatchBasis, LookupOutcome};
    use payments::ids::{ProviderKey, RecordId};
    use payments::samples;

    let listed = |key: &str| {
        let mut charge = samples::charge_of_sample_payment(
            "ch_9",
            payments::evidence::ChargeStatusClass::Succeeded,
        );
        (charge.order, charge.reference) = (None, None);
        charge.provider_key = Some(ProviderKey::new(key));
        charge.details.found_by = ChargeMatchBasis::AmountAndTime;
        samples::sample_lookup_with_charges(1, vec![charge])
    };
    let mut detail = samples::stuck_record_detail();
    detail
        .rows
        .key_owners
        .push(payments::record::ProviderIdempotencyKeyOwner {
            provider_key: ProviderKey::new("theirs"),
            id: RecordId::new("shop-eu", "other"),
            order: None,
        });
    for (key, is_dropped) in [("theirs", true), ("nobody's", false)] {
        let mut evidence = listed(key);
        evidence.drop_charges_of_other_records(&detail);
        assert_eq!(
            matches!(evidence.outcome, LookupOutcome::NotFound { .. }),
            is_dropped,
            "{key}"
        );
    }
}
