//! Whatever the answer is, the customer is told it in both languages, without ids and without promises.

use payments::cause::DoubleChargeCause;
use payments::evidence::ChargeStatusClass;
use payments::ids::{OrderId, PaymentId, ProviderRef};
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;
use payments::resume::ResumeKind;
use triage::bundle::{Bundle, ChargeRow, PaymentRow};
use triage::case::{Charge, SettlementLine, SupportCase};
use triage::reply::*;
use triage::verdict::{
    ChargedOnceNote, Confidence, DoubleChargeVerdict, LooseEnd, SupportCaseVerdict,
};

const VERDICTS: [DoubleChargeVerdict; 8] = [
    DoubleChargeVerdict::ChargedOnce,
    DoubleChargeVerdict::ChargedTwice,
    DoubleChargeVerdict::NotCharged,
    DoubleChargeVerdict::InDoubt,
    DoubleChargeVerdict::LatentDouble,
    DoubleChargeVerdict::PaidNotRecorded,
    DoubleChargeVerdict::TwoOrders,
    DoubleChargeVerdict::NotKnown,
];
const NOTES: [Option<ChargedOnceNote>; 6] = [
    None,
    Some(ChargedOnceNote::Replayed),
    Some(ChargedOnceNote::HoldOnly),
    Some(ChargedOnceNote::DeclinedBefore),
    Some(ChargedOnceNote::Refunded),
    Some(ChargedOnceNote::EventAppliedTwice),
];
const NEXTS: [NextStep; 6] = [
    NextStep::Nothing,
    NextStep::Refund,
    NextStep::LookUp,
    NextStep::Resume(ResumeKind::Adopt),
    NextStep::Wait,
    NextStep::Escalate,
];

fn case() -> SupportCase {
    SupportCase::from(Bundle {
        asked: Some("order ord_88213".to_owned()),
        charges: Some(vec![ChargeRow {
            provider_ref: Some(ProviderRef::new("ch_77ab")),
            reference: Some("ord_88213".to_owned()),
            captured: Some(12_840),
            currency: Some("EUR".to_owned()),
            ..ChargeRow::default()
        }]),
        ..Bundle::default()
    })
}

fn every() -> Vec<SupportCaseVerdict> {
    let mut all = Vec::new();
    for verdict in VERDICTS {
        for note in NOTES {
            for next in NEXTS {
                for confidence in [Confidence::High, Confidence::Medium, Confidence::Low] {
                    all.push(SupportCaseVerdict {
                        verdict,
                        cause: (verdict == DoubleChargeVerdict::ChargedTwice)
                            .then_some(DoubleChargeCause::NewKeyPerAttempt),
                        note,
                        charges: vec![ProviderRef::new("ch_77ab")],
                        next,
                        confidence,
                        story: Some("Key shop/k-1 …".to_owned()),
                        because: vec!["Charge ch_77ab of EUR 128.40".to_owned()],
                        missing: Vec::new(),
                        too_much: payments::money::Totals::default(),
                        orders: Vec::new(),
                        loose_end: None,
                    });
                }
            }
        }
    }
    all
}

#[test]
fn every_answer_is_a_short_paragraph_without_ids_or_promises() {
    // What nobody at support can keep: a refund, a date, a guarantee.
    let never = [
        "ch_",
        "ord_",
        "k-1",
        "shop",
        "pay:",
        "will be refunded",
        "will refund",
        "guarantee",
        "within",
        "tomorrow",
        "sẽ hoàn tiền",
        "cam kết",
        "bảo đảm",
        "hôm nay",
        "ngày mai",
    ];
    for triage in every() {
        let shipped = ReplyLanguages::default();
        for language in ["en", "vi"].map(|code| shipped.find_by_code(code).unwrap()) {
            let reported = customer_reply_text(&case(), &triage, language);
            assert!(
                (40..=560).contains(&reported.chars().count()),
                "{triage:?}: {reported}"
            );
            assert!(
                !reported.contains('\n') && !reported.contains("  "),
                "{reported:?}"
            );
            for word in never {
                assert!(
                    !reported.to_lowercase().contains(word),
                    "{word:?} in {reported}"
                );
            }
        }
    }
}

#[test]
fn no_reply_contradicts_its_verdict_claims_more_than_is_proven_or_promises_what_nobody_is_asked_for()
 {
    use DoubleChargeVerdict::{
        ChargedOnce, ChargedTwice, InDoubt, NotCharged, NotKnown, PaidNotRecorded,
    };
    let (case, paid) = judged(&[(5_000, 0)], None);
    let languages = ReplyLanguages::default();
    for mut triage in every() {
        if matches!(triage.verdict, NotCharged | InDoubt | NotKnown) {
            triage.charges.clear();
        } else {
            (triage.charges, triage.orders) = (paid.charges.clone(), paid.orders.clone());
        }
        let reply = customer_reply_text(&case, &triage, languages.language_at_wrapped_index(0));
        let says = |phrases: &[&str]| phrases.iter().any(|phrase| reply.contains(phrase));
        let (verdict, is_proven) = (triage.verdict, triage.confidence == Confidence::High);
        let asks_on_call = matches!(triage.next, NextStep::Refund | NextStep::Escalate);
        let holds = [
            says(&["cannot yet say"]) == matches!(verdict, InDoubt | NotKnown),
            says(&["more than one charge"]) == (verdict == ChargedTwice),
            says(&["will write to you"]) == asks_on_call,
            !says(&["charged once", "no second charge"])
                || (is_proven && matches!(verdict, ChargedOnce | PaidNotRecorded)),
            !says(&["no money was taken."]) || (is_proven && verdict == NotCharged),
            !says(&["can pay again", "do not need to do anything"])
                || triage.next == NextStep::Nothing,
            !says(&["EUR"]) || triage.confidence != Confidence::Low,
        ];
        assert_eq!(holds, [true; 7], "{reply}\n{triage:?}");
    }
}

#[test]
fn an_order_is_called_paid_only_if_its_rows_say_so() {
    let (case, paid) = judged(&[(5_000, 0), (5_000, 0)], None);
    let (mut unbooked, mut unserved) = (paid.clone(), paid);
    unbooked.orders[0].balance.booked = payments::money::Totals::default();
    unserved.orders[0].balance.standing = Some(payments::record::OrderStatusCategory::Unpaid);
    let languages = ReplyLanguages::default();
    for triage in [unbooked, unserved] {
        let reply = customer_reply_text(&case, &triage, languages.language_at_wrapped_index(0));
        assert!(
            reply.starts_with("Thank you for writing to us about your order O1. We see more"),
            "{reply}"
        );
    }
}

#[test]
fn amounts_are_written_as_the_language_writes_them() {
    let mut case = case();
    let triage = triage::verdict::decide_support_case_verdict(&case);
    let once = SupportCaseVerdict {
        verdict: DoubleChargeVerdict::ChargedOnce,
        note: None,
        next: NextStep::Nothing,
        confidence: Confidence::High,
        charges: vec![ProviderRef::new("ch_77ab")],
        ..triage
    };
    for (minor, currency, english, vietnamese) in [
        (12_840, "EUR", "EUR 128.40", "128,40 EUR"),
        (1_934_200, "VND", "VND 1,934,200", "1.934.200 VND"),
        (1_250, "KWD", "KWD 1.250", "1,250 KWD"),
    ] {
        for charge in case.charges.iter_mut().flatten() {
            *charge = Charge::from(ChargeRow {
                captured: Some(minor),
                currency: Some(currency.to_owned()),
                ..charge.clone().into()
            });
        }
        assert!(
            customer_reply_text(
                &case,
                &once,
                ReplyLanguages::default().language_at_wrapped_index(0)
            )
            .contains(english)
        );
        assert!(
            customer_reply_text(
                &case,
                &once,
                ReplyLanguages::default().find_by_code("vi").unwrap()
            )
            .contains(vietnamese)
        );
    }
}

/// A case of one payment and its charges, each captured and given back so far, and its answer.
fn judged(
    charges: &[(i64, i64)],
    settlements: Option<Vec<SettlementLine>>,
) -> (SupportCase, SupportCaseVerdict) {
    let charge = |(nth, (captured, refunded)): (usize, &(i64, i64))| ChargeRow {
        provider_ref: Some(ProviderRef::new(format!("ch_{nth}"))),
        reference: Some("O1".to_owned()),
        class: Some(ChargeStatusClass::Succeeded),
        amount: Some(*captured),
        captured: Some(*captured),
        refunded: Some(*refunded),
        currency: Some("EUR".to_owned()),
        ..ChargeRow::default()
    };
    let payment = |nth: usize| PaymentRow {
        id: Some(PaymentId::new(format!("p-{nth}"))),
        order: Some(OrderId::new("O1")),
        status: Some(PaymentStatus::Succeeded),
        amount: Some(5_000),
        currency: Some("EUR".to_owned()),
        provider_ref: Some(ProviderRef::new(format!("ch_{nth}"))),
        ..PaymentRow::default()
    };
    let case = SupportCase::from(Bundle {
        charges: Some(charges.iter().enumerate().map(charge).collect()),
        payments: Some((0..charges.len()).map(payment).collect()),
        settlements,
        ..Bundle::default()
    });
    let triage = triage::verdict::decide_support_case_verdict(&case);
    (case, triage)
}

fn reported(charges: &[(i64, i64)], settlements: Option<Vec<SettlementLine>>) -> String {
    let (case, triage) = judged(charges, settlements);
    customer_reply_text(
        &case,
        &triage,
        ReplyLanguages::default().language_at_wrapped_index(0),
    )
}

#[test]
fn money_that_was_taken_and_refunded_is_not_denied() {
    let line = |kind: &str, amount| SettlementLine {
        provider_ref: Some(ProviderRef::new("ch_0")),
        kind: Some(kind.to_owned()),
        amount: Some(amount),
        currency: Some("EUR".to_owned()),
        ..SettlementLine::default()
    };
    let back = reported(
        &[(5_000, 5_000)],
        Some(vec![line("charge", 5_000), line("refund", -5_000)]),
    );
    assert!(
        back.contains("refunded") && !back.contains("no charge"),
        "{back}"
    );
    assert!(reported(&[(5_000, 5_000)], None).contains("already refunded, EUR 50.00"));
    let by_the_bank = reported(
        &[(5_000, 0)],
        Some(vec![line("charge", 5_000), line("chargeback", -5_000)]),
    );
    assert!(
        by_the_bank.contains("will write to you") && !by_the_bank.contains("refunded"),
        "{by_the_bank}"
    );
    assert!(reported(&[], None).contains("nothing is charged for this purchase at present"));
}

#[test]
fn what_was_refunded_in_part_is_reported_by_what_is_left() {
    let part = reported(&[(5_000, 1_000)], None);
    assert!(
        part.contains("EUR 40.00, is charged") && !part.contains("other amount"),
        "{part}"
    );
    let two = reported(&[(5_000, 2_000), (5_000, 3_000)], None);
    assert!(two.contains("We found your payment. "), "{two}");
}

#[test]
fn a_reply_names_the_order_says_whether_it_is_paid_and_what_comes_next() {
    for (charges, opening, end) in [
        (
            &[(5_000, 0)][..],
            "Your order O1 is paid. ",
            "You do not need to do anything.",
        ),
        (
            &[(5_000, 0), (5_000, 0)],
            "Your order O1 is paid. ",
            "when they have answered.",
        ),
        (
            &[(5_000, 5_000)],
            "Your payment for order O1 was refunded. ",
            "when they have answered.",
        ),
    ] {
        let text = reported(charges, None);
        assert!(text.starts_with(opening) && text.ends_with(end), "{text}");
    }
}

#[test]
fn a_deposit_does_not_make_an_order_paid() {
    let (case, mut triage) = judged(&[(5_000, 0)], None);
    triage.orders[0].balance.due = [payments::money::Money::new(9_000, "EUR")]
        .into_iter()
        .collect();
    let languages = ReplyLanguages::default();
    let text = customer_reply_text(&case, &triage, languages.language_at_wrapped_index(0));
    assert!(
        text.starts_with("Thank you for writing to us about your order O1. You were charged once"),
        "{text}"
    );
    assert!(!text.contains("do anything"), "{text}");
}

#[test]
fn only_a_refunded_charge_of_the_price_was_a_double_charge() {
    let double = reported(&[(5_000, 0), (5_000, 5_000)], None);
    assert!(
        double.contains("only one charge remains, EUR 50.00"),
        "{double}"
    );
    let verification = reported(&[(5_000, 0), (100, 100)], None);
    assert!(!verification.contains("more than once"), "{verification}");
}

#[test]
fn a_file_of_an_earlier_release_answers_with_its_own_texts() {
    let is_newer = |line: &&str| {
        ["found ", "twice_refunded ", "repeated_order "]
            .iter()
            .any(|key| line.starts_with(key))
    };
    let lines = include_str!("../../replies/en.toml").lines();
    let file: Vec<&str> = lines.filter(|line| !is_newer(line)).collect();
    let mut languages = ReplyLanguages::default();
    languages.add("ours", &file.join("\n")).unwrap();
    let ours = languages.find_by_code("ours").unwrap();

    let (case, triage) = judged(&[(5_000, 0), (5_000, 5_000)], None);
    let text = customer_reply_text(&case, &triage, ours);
    assert!(
        text.contains("The other amount was already refunded"),
        "{text}"
    );

    let (case, mut triage) = judged(&[(5_000, 0)], None);
    triage.loose_end = Some(LooseEnd::RepeatedOrder);
    let text = customer_reply_text(&case, &triage, ours);
    assert!(text.contains("cannot yet say"), "{text}");
}

#[test]
fn an_amount_in_units_nobody_knows_is_left_out() {
    let (mut case, triage) = judged(&[(5_000, 0)], None);
    for code in ["ZZQ", "pay:shop:k-1", "<b>\u{202e}", ""] {
        case.charges
            .iter_mut()
            .flatten()
            .for_each(|charge| charge.observed.money.currency = code.to_owned());
        assert!(
            customer_reply_text(
                &case,
                &triage,
                ReplyLanguages::default().language_at_wrapped_index(0)
            )
            .contains("You were charged once. ")
        );
        assert!(
            customer_reply_text(
                &case,
                &triage,
                ReplyLanguages::default().find_by_code("vi").unwrap()
            )
            .contains("Quý khách chỉ bị trừ tiền một lần. ")
        );
    }
}
