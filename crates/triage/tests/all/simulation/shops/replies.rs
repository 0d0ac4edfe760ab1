//! The replies for a repeated order, a refund and a declined card.

use super::look_up::{Operation, judge};
use super::reply;
use super::shop::{ASKED, Fate, Shop, VISIT};
use payments::evidence::ChargeStatusClass;
use payments::ids::ProviderRef;
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;
use payments::record::RefundBooking;
use triage::case::{PayerCharges, SupportCase};
use triage::page::summary::PurchaseSummary;
use triage::reply::{ReplyLanguages, customer_reply_text};
use triage::verdict::{DoubleChargeVerdict, SupportCaseVerdict, decide_support_case_verdict};

const REPEATED_ORDER: &str = "EUR 49.00 each. They belong to separate orders";
const REFUNDED: &str = "already refunded in full, so only one charge remains, EUR 49.00";
const NOT_KNOWN: &str = "We cannot yet say";

#[track_caller]
fn assert_replies((case, triage): &(SupportCase, SupportCaseVerdict), words: &str) {
    let text = reply(case, triage);
    assert!(text.contains(words), "{text}\n{triage:#?}");
    let languages = ReplyLanguages::default();
    let vietnamese = customer_reply_text(case, triage, languages.find_by_code("vi").unwrap());
    assert!(vietnamese.contains("49,00 EUR"), "{vietnamese}");
    let order = triage.format_order_numbers().unwrap();
    assert!(
        text.contains(&order) && vietnamese.contains(&order),
        "{text}"
    );
}

#[track_caller]
fn assert_rules_out_no_second_charge((case, triage): &(SupportCase, SupportCaseVerdict)) {
    let text = reply(case, triage);
    assert!(
        text.contains("We found") && text.contains("Please do not pay again"),
        "{text}"
    );
    for claim in ["separate", "once", "no second"] {
        assert!(!text.contains(claim), "{text}");
    }
}

/// Answers for a paid order whose customer ordered again for the same amount.
fn with_second_order(
    fate: Fate,
    vary: impl FnOnce(&mut SupportCase, &mut Vec<Operation>),
) -> (SupportCase, SupportCaseVerdict) {
    let mut shop = Shop::empty(Fate::Paid);
    shop.add_order(Fate::Paid, 4_900, VISIT);
    shop.add_order(fate, 4_900, VISIT - 95);
    let mut read = shop.read(ASKED);
    read.nearby = vec![shop.nearby(1)];
    let mut operations = shop.operations(ASKED);
    operations.extend(shop.operations(1));
    vary(&mut read, &mut operations);
    judge(&read, &operations)
}

#[test]
fn two_orders_of_one_amount_are_explained_and_still_go_to_a_person() {
    for fate in [Fate::Paid, Fate::Stuck] {
        let answer = with_second_order(fate, |_, _| {});
        assert_replies(&answer, REPEATED_ORDER);
        assert_eq!(answer.1.next, NextStep::Escalate);

        let bundle = triage::bundle::case_to_masked_json(&answer.0).unwrap();
        let case = triage::bundle::parse_evidence_bundle(&bundle).unwrap().case;
        let triage = decide_support_case_verdict(&case);
        assert_replies(&(case, triage), REPEATED_ORDER);
    }
}

#[test]
fn a_second_order_that_is_not_certain_is_not_explained() {
    assert_rules_out_no_second_charge(&with_second_order(Fate::PaidTwice, |_, _| {}));
    let not_looked_up = with_second_order(Fate::Paid, |_, operations| {
        operations[1].evidence.clear();
    });
    assert_rules_out_no_second_charge(&not_looked_up);
    let without_order = with_second_order(Fate::Paid, |read, _| {
        read.nearby[0].payment.order = None;
    });
    assert_rules_out_no_second_charge(&without_order);
}

#[test]
fn a_second_order_whose_rows_were_not_read_is_not_known() {
    let (case, _) = with_second_order(Fate::Paid, |_, operations| {
        operations[1].detail.rows.purchases.rows.clear();
    });
    assert_eq!(case.nearby[0].verdict, Some(DoubleChargeVerdict::NotKnown));
}

#[test]
fn a_look_alike_that_only_the_provider_knows_may_be_a_second_charge() {
    let (mut case, _) = with_second_order(Fate::Paid, |_, _| {});
    let mut third = case.charges.as_ref().unwrap()[0].clone();
    third.observed.provider_ref = ProviderRef::new("pi_third");
    third.observed.order = None;
    case.payer = Some(PayerCharges {
        charges: vec![third],
        ..PayerCharges::default()
    });
    let triage = decide_support_case_verdict(&case);
    assert_rules_out_no_second_charge(&(case, triage));
}

/// Answers for an order with two rows, of which the second is paid. The first has this status, and its charge is of
/// this class.
fn with_extra_charge(
    status: PaymentStatus,
    class: ChargeStatusClass,
    refund_booking: RefundBooking,
) -> (SupportCase, SupportCaseVerdict) {
    let mut shop = Shop::empty(Fate::DeclinedThenPaid);
    shop.add_order(Fate::DeclinedThenPaid, 4_900, VISIT);
    shop.add_older_orders();
    shop.rows[0].status = status;
    (shop.charges[0].class, shop.charges[0].is_declined) = (class, false);
    let mut read = shop.read(ASKED);
    let mut operations = shop.operations(ASKED);
    let shown = read
        .payments
        .iter_mut()
        .flatten()
        .map(|row| &mut row.stored);
    let details = operations.iter_mut().map(|operation| &mut operation.detail);
    for row in shown.chain(details.flat_map(|detail| &mut detail.rows.purchases.rows)) {
        row.books.refund_booking = refund_booking;
    }
    judge(&read, &operations)
}

#[test]
fn a_refunded_double_charge_is_explained_whatever_its_row_says() {
    for status in [
        PaymentStatus::Succeeded,
        PaymentStatus::Pending,
        PaymentStatus::Failed,
    ] {
        for booking in [
            RefundBooking::None,
            RefundBooking::Whole,
            RefundBooking::Any,
        ] {
            let answer = with_extra_charge(status.clone(), ChargeStatusClass::Reversed, booking);
            assert_replies(&answer, REFUNDED);
        }
    }
}

#[test]
fn an_unbooked_refund_still_goes_to_a_person() {
    let (_, triage) = with_extra_charge(
        PaymentStatus::Succeeded,
        ChargeStatusClass::Reversed,
        RefundBooking::Any,
    );
    assert_eq!(triage.next, NextStep::Escalate);
}

#[test]
fn a_pending_refund_or_a_chargeback_is_not_called_refunded() {
    for class in [ChargeStatusClass::Refunding, ChargeStatusClass::ChargedBack] {
        let (case, triage) = with_extra_charge(PaymentStatus::Succeeded, class, RefundBooking::Any);
        let text = reply(&case, &triage);
        assert!(!text.contains("already refunded"), "{text}");
    }
}

/// Returns the headline and the reply for an order whose only row is still open, and whose charge is of this class.
fn with_open_row(class: ChargeStatusClass, is_declined: bool) -> (&'static str, String) {
    let mut shop = Shop::empty(Fate::Stuck);
    shop.add_order(Fate::Stuck, 4_900, VISIT);
    shop.add_older_orders();
    (shop.charges[0].class, shop.charges[0].is_declined) = (class, is_declined);
    let (case, triage) = judge(&shop.read(ASKED), &shop.operations(ASKED));
    (
        PurchaseSummary::new(&case, &triage).state,
        reply(&case, &triage),
    )
}

#[test]
fn what_the_provider_shows_is_told_although_the_row_is_open() {
    for (class, is_declined, headline, words) in [
        (ChargeStatusClass::Open, true, "declined", "was declined"),
        (
            ChargeStatusClass::Reversed,
            false,
            "refunded, still open",
            "already refunded, EUR 49.00",
        ),
        (
            ChargeStatusClass::Open,
            false,
            "in doubt",
            "has not been completed",
        ),
        (
            ChargeStatusClass::Pending,
            false,
            "in doubt",
            "not final yet",
        ),
        (
            ChargeStatusClass::Authorised,
            false,
            "in doubt",
            "only reserved",
        ),
        (
            ChargeStatusClass::Unrecognised,
            false,
            "in doubt",
            NOT_KNOWN,
        ),
    ] {
        let (state, text) = with_open_row(class, is_declined);
        assert!(
            state == headline && text.contains(words),
            "{class}: {state}: {text}"
        );
    }
}
