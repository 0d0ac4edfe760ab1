//! Single shops, with what the answer has to say about them.

use super::look_up::{Operation, judge};
use super::reply;
use super::shop::{ASKED, Access, Fate, Shop, VISIT};
use payments::cause::DoubleChargeCause;
use payments::evidence::{
    ChargeStatusClass, DisputeState, LookupOutcome, ObservedCharge, Refund, RefundState,
};
use payments::ids::{ProviderName, ProviderRef};
use payments::next_step::{NextStep, Underway};
use payments::payment::PaymentStatus;
use payments::samples::{self, seconds_before_sample_now};
use payments::time::Seconds;
use triage::case::{ProviderLookupResult, SupportCase};
use triage::inquiry::{IdempotencyKeyEvidence, summarise_provider_lookups};
use triage::verdict::{Confidence, DoubleChargeVerdict, SupportCaseVerdict};

/// A calibrated shop with one order of this fate.
fn shop(fate: Fate, vary: impl FnOnce(&mut Shop)) -> Shop {
    let mut shop = Shop::empty(fate);
    vary(&mut shop);
    shop.add_order(fate, 4_900, VISIT);
    shop.add_older_orders();
    shop
}

/// The answer after the only charge of the lookup was changed.
fn with_charge(shop: &Shop, change: impl FnOnce(&mut ObservedCharge)) -> SupportCaseVerdict {
    let mut operations = shop.operations(ASKED);
    let LookupOutcome::Found { observed, .. } = &mut operations[0].evidence[0].outcome else {
        panic!("the lookup found nothing");
    };
    change(&mut observed[0]);
    judge(&shop.read(ASKED), &operations).1
}

#[track_caller]
fn assert_says(
    triage: &SupportCaseVerdict,
    verdict: DoubleChargeVerdict,
    next: NextStep,
    words: &str,
) {
    assert_eq!(
        (triage.verdict, triage.next),
        (verdict, next),
        "{triage:#?}"
    );
    assert!(triage.because.join(" ").contains(words), "{triage:#?}");
}

#[track_caller]
fn assert_claims_nothing(case: &SupportCase, triage: &SupportCaseVerdict) {
    let text = reply(case, triage);
    assert!(text.contains("We cannot yet say"), "{text}");
}

#[test]
fn an_unattributed_charge_is_listed_and_blocks_no_second_charge() {
    let (case, triage) = shop(Fate::PaidTwice, |shop| shop.metadata_key = None).answer();
    assert_says(
        &triage,
        DoubleChargeVerdict::NotKnown,
        NextStep::Escalate,
        "Charge pi_0 of EUR 49.00",
    );
    assert_eq!(triage.charges, [ProviderRef::new("pi_1")]);
    assert_claims_nothing(&case, &triage);

    let exported =
        triage::bundle::parse_evidence_bundle(&triage::bundle::case_to_masked_json(&case).unwrap())
            .unwrap();
    assert_eq!(exported.passed_over, Vec::<String>::new());
    assert_eq!(
        triage::verdict::decide_support_case_verdict(&exported.case),
        triage
    );
}

#[test]
fn another_customers_unattributed_charge_is_listed_and_changes_nothing() {
    let mut shop = shop(Fate::Paid, |shop| shop.has_provider_customers = true);
    shop.add_charge(None, ChargeStatusClass::Succeeded, 4_900, VISIT - 20);
    let (_, triage) = shop.answer();
    assert_says(
        &triage,
        DoubleChargeVerdict::ChargedOnce,
        NextStep::Nothing,
        "Another person's charge",
    );
}

#[test]
fn a_failed_calibration_gives_its_reason() {
    for fate in [Fate::Paid, Fate::NeverSent, Fate::Declined] {
        let (case, triage) = shop(fate, |shop| shop.access = Access::TestKey).answer();
        assert_says(
            &triage,
            DoubleChargeVerdict::NotKnown,
            NextStep::Escalate,
            "Set a live one",
        );
        assert_claims_nothing(&case, &triage);
    }
}

#[test]
fn without_paid_rows_no_reply_says_not_charged() {
    let mut shop = Shop::empty(Fate::Declined);
    shop.add_order(Fate::Declined, 4_900, VISIT);
    let (case, triage) = shop.answer();
    assert_eq!(
        (triage.verdict, triage.confidence),
        (DoubleChargeVerdict::NotCharged, Confidence::Medium)
    );
    let text = reply(&case, &triage);
    assert!(
        text.contains("so far") && !text.contains("no money was taken"),
        "{text}"
    );

    shop.access = Access::OtherAccount;
    assert_says(
        &shop.answer().1,
        DoubleChargeVerdict::NotKnown,
        NextStep::Escalate,
        "does not know pi_0",
    );
}

#[test]
fn an_abandoned_intent_is_to_be_cancelled_and_a_recent_one_is_waited_for() {
    let (_, triage) = shop(Fate::Abandoned, |_| {}).answer();
    assert_says(
        &triage,
        DoubleChargeVerdict::InDoubt,
        NextStep::Escalate,
        "Cancel it at the provider",
    );

    for fate in [Fate::Abandoned, Fate::NeverSent] {
        let mut recent = Shop::empty(fate);
        recent.add_order(fate, 4_900, 300);
        recent.add_older_orders();
        assert_says(
            &recent.answer().1,
            DoubleChargeVerdict::InDoubt,
            NextStep::Wait,
            "Check again at",
        );
    }
}

#[test]
fn a_paid_row_without_money_is_stated_plainly() {
    let (_, bounced) = shop(Fate::Bounced, |_| {}).answer();
    assert_says(
        &bounced,
        DoubleChargeVerdict::NotCharged,
        NextStep::Escalate,
        "is paid, but no money was received",
    );
    assert_eq!(bounced.confidence, Confidence::High);

    let paid = shop(Fate::Paid, |_| {});
    let without_money = |class| {
        with_charge(&paid, |charge| {
            charge.class = class;
            charge.money.captured = Some(0);
            charge.details.hold_expires_at = Some(Seconds(7_200).after(samples::sample_now()));
        })
    };
    assert_says(
        &without_money(ChargeStatusClass::Failed),
        DoubleChargeVerdict::NotCharged,
        NextStep::Escalate,
        "no money was received",
    );
    assert_says(
        &without_money(ChargeStatusClass::Authorised),
        DoubleChargeVerdict::InDoubt,
        NextStep::Escalate,
        "expires at",
    );
    assert_says(
        &without_money(ChargeStatusClass::Pending),
        DoubleChargeVerdict::InDoubt,
        NextStep::Wait,
        "still processing",
    );
}

#[test]
fn a_won_dispute_a_failed_refund_and_a_repeated_refund_are_reported_as_such() {
    let paid = shop(Fate::Paid, |_| {});
    let won = with_charge(&paid, |charge| {
        charge.details.dispute = Some(DisputeState::Won);
    });
    assert_says(
        &won,
        DoubleChargeVerdict::ChargedOnce,
        NextStep::Nothing,
        "the dispute was won",
    );

    let (_, failed) = shop(Fate::RefundFailed, |_| {}).answer();
    assert_says(
        &failed,
        DoubleChargeVerdict::ChargedOnce,
        NextStep::Escalate,
        "did not get this money",
    );

    let refund = |id: &str, seconds_ago| Refund {
        provider_ref: Some(ProviderRef::new(id)),
        amount: Some(1_000),
        state: RefundState::Succeeded,
        created_at: Some(seconds_before_sample_now(seconds_ago)),
    };
    let repeated = with_charge(&paid, |charge| {
        charge.money.refunded = Some(2_000);
        charge.details.refunds = vec![refund("re_a", 901), refund("re_b", 900)];
    });
    assert_says(
        &repeated,
        DoubleChargeVerdict::ChargedOnce,
        NextStep::Escalate,
        "sent twice",
    );
    assert!(repeated.because.iter().any(|line| line.contains("re_b")));
}

#[test]
fn the_customers_other_order_of_the_same_minutes_comes_up() {
    let answer = |fate| {
        let mut shop = Shop::empty(Fate::Paid);
        shop.add_order(Fate::Paid, 4_900, VISIT);
        shop.add_order(fate, 4_900, VISIT + 180);
        let mut read = shop.read(ASKED);
        read.nearby = vec![shop.nearby(1)];
        let operations: Vec<Operation> = [ASKED, 1]
            .into_iter()
            .flat_map(|order| shop.operations(order))
            .collect();
        judge(&read, &operations)
    };
    let (_, taken) = answer(Fate::Stuck);
    assert_says(
        &taken,
        DoubleChargeVerdict::TwoOrders,
        NextStep::Escalate,
        "order SO-1001",
    );
    assert_eq!(taken.charges, [ProviderRef::new("pi_0")]);
    assert_says(
        &answer(Fate::Declined).1,
        DoubleChargeVerdict::ChargedOnce,
        NextStep::Nothing,
        "That order was not charged",
    );
}

#[test]
fn a_bank_transfer_is_named_and_a_cancelled_one_does_not_block_the_card() {
    let answer = |fate| {
        let shop = shop(fate, |shop| shop.stores_early = false);
        let mut read = shop.read(ASKED);
        read.payments.as_mut().unwrap()[0].provider = Some(ProviderName::new("banktransfer"));
        judge(&read, &shop.operations(ASKED).split_off(1)).1
    };
    assert_says(
        &answer(Fate::NeverSent),
        DoubleChargeVerdict::NotKnown,
        NextStep::Escalate,
        "method banktransfer",
    );
    assert_says(
        &answer(Fate::DeclinedThenPaid),
        DoubleChargeVerdict::ChargedOnce,
        NextStep::Nothing,
        "method banktransfer",
    );
}

#[test]
fn a_cause_needs_its_evidence() {
    let mut shop = shop(Fate::DeclinedThenPaid, |_| {});
    shop.charges[0].class = ChargeStatusClass::Succeeded;
    let (_, triage) = shop.answer();
    assert_eq!(
        (triage.verdict, triage.cause, triage.confidence),
        (
            DoubleChargeVerdict::ChargedTwice,
            Some(DoubleChargeCause::Unknown),
            Confidence::High
        )
    );

    let mut read = shop.read(ASKED);
    read.payments.as_mut().unwrap()[0].timed_out = Some(true);
    let (_, triage) = judge(&read, &shop.operations(ASKED));
    assert_eq!(triage.cause, Some(DoubleChargeCause::TimeoutMarkedFailed));

    shop.rows[0].status = PaymentStatus::Succeeded;
    assert_eq!(
        shop.answer().1.cause,
        Some(DoubleChargeCause::Unknown),
        "these rows have no keys"
    );
}

#[test]
fn only_a_complete_look_up_after_the_last_possible_attempt_counts_as_proof() {
    let summary = |fate, access, lease_until| {
        let shop = shop(fate, |shop| shop.access = access);
        let mut operations = shop.operations(ASKED);
        operations[0].detail.record.lease.until = Some(lease_until);
        let (case, _) = judge(&shop.read(ASKED), &operations);
        let key = IdempotencyKeyEvidence {
            id: &operations[0].detail.record.id,
            detail: Some(&operations[0].detail),
            evidence: &operations[0].evidence,
            underway: Underway::Nothing,
        };
        let summary =
            summarise_provider_lookups(&case, &[key], &samples::sample_operator_context());
        (summary.outcome, summary.counts_as_proof)
    };
    let long_ago = seconds_before_sample_now(VISIT);
    assert_eq!(
        summary(Fate::NeverSent, Access::Right, long_ago),
        (ProviderLookupResult::NotFound, true)
    );
    assert_eq!(
        summary(
            Fate::NeverSent,
            Access::Right,
            seconds_before_sample_now(30)
        ),
        (ProviderLookupResult::NotFound, false)
    );
    assert_eq!(
        summary(Fate::NeverSent, Access::TestKey, long_ago),
        (ProviderLookupResult::NotFound, false)
    );
    assert_eq!(
        summary(Fate::Stuck, Access::Right, long_ago),
        (ProviderLookupResult::Found, false)
    );
}
