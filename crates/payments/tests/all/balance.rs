//! The balance of a purchase, state by state.

use payments::balance::{
    Balance, Basis, Charged, Coverage, Doubt, DoubtKind, PaymentsPerOrder, Purchase, RecordState,
    RefundObstacle, Row, RowReading, RowSource, State, Terms,
};
use payments::evidence::{ChargeMatchBasis, ChargeStatusClass, ObservedCharge};
use payments::finding::FindingKind;
use payments::ids::{OrderId, PaymentId, ProviderRef, RecordId};
use payments::money::Money;
use payments::record::{
    Books, Decisions, OrderState, PaymentRowState, RefundBooking, UncapturedOrderState,
};
use payments::samples::{sample_now, seconds_before_sample_now};
use payments::undecided::GuessedLink;

use ChargeStatusClass::{Authorised, Disputed, Failed, Open, Pending, Refunding, Succeeded};
use PaymentRowState::{Paid, Refunded, Unfinished};

const CLEAR: State = State::Clear(Basis::Comparison);
const DAY: u64 = 86_400;

/// Returns row `number` of the order. Rows with a higher number are younger.
fn row(number: u64, state: PaymentRowState, cents: i64) -> Row {
    Row {
        payment: Some(PaymentId::new(format!("pay_{number}"))),
        operation: Some(RecordId::new("shop", format!("key_{number}"))),
        provider_ref: state.was_paid().then(|| id(number)),
        money: Some(Money::new(cents, "EUR")),
        created_at: Some(seconds_before_sample_now(DAY - number)),
        changed_at: None,
        provider_key: None,
        ref_owner: None,
        source: RowSource::Payment,
        state,
        record: RecordState::Closed,
        books: Books::default(),
        placement: UncapturedOrderState::None,
        reading: RowReading::Read,
        attempt: None,
    }
}

fn id(number: u64) -> ProviderRef {
    ProviderRef::new(format!("ch_{number}"))
}

/// Returns a charge that names only the order.
fn extra(number: u64, class: ChargeStatusClass, cents: i64) -> ObservedCharge {
    let mut charge = ObservedCharge::with_id_only(id(number), class);
    charge.order = Some(OrderId::new("A1"));
    charge.money.amount = cents;
    charge.money.refunded = Some(0);
    "EUR".clone_into(&mut charge.money.currency);
    charge.created_at = Some(seconds_before_sample_now(DAY - number));
    charge
}

/// Returns the charge of row `number`.
fn charge(number: u64, class: ChargeStatusClass, cents: i64) -> ObservedCharge {
    ObservedCharge {
        reference: Some(PaymentId::new(format!("pay_{number}"))),
        ..extra(number, class, cents)
    }
}

fn refunded(mut charge: ObservedCharge, cents: i64) -> ObservedCharge {
    charge.money.refunded = Some(cents);
    charge
}

fn booking(refund_booking: RefundBooking, refunded: i64, row: Row) -> Row {
    let books = Books {
        refund_booking,
        refunded,
        ..Books::default()
    };
    Row { books, ..row }
}

fn purchase(rows: &[Row], charges: &[ObservedCharge]) -> Purchase {
    Purchase {
        order: Some(OrderId::new("A1")),
        order_state: OrderState::Served,
        total: None,
        decisions: Decisions::default(),
        rows: rows.to_vec(),
        charges: charges.to_vec(),
        key_owners: Vec::new(),
        terms: Terms::mapped(PaymentsPerOrder::Once),
        coverage: Coverage {
            basis: Some(Basis::Comparison),
            doubts: Vec::new(),
        },
    }
}

fn judge(rows: &[Row], charges: &[ObservedCharge]) -> Balance {
    purchase(rows, charges).judge(Some(sample_now()))
}

fn refunds(balance: &Balance) -> Vec<(ProviderRef, i64)> {
    let owed = balance.refunds_owed();
    owed.iter()
        .map(|refund| (refund.charge.provider_ref.clone(), refund.money.minor))
        .collect()
}

#[test]
fn one_row_and_one_charge_have_the_state_of_the_table() {
    for (state, class, expected) in [
        (Paid, Succeeded, CLEAR),
        (Paid, Failed, State::NotCollected),
        (Paid, Disputed, State::Disputed),
        (Paid, Pending, State::NotFinal),
        (Paid, Authorised, State::NotFinal),
        (Paid, Refunding, State::NotFinal),
        (Refunded, Succeeded, State::RefundNotSent),
        (Unfinished, Succeeded, State::NotRecorded),
        (Unfinished, Failed, CLEAR),
        (Unfinished, Open, CLEAR),
        (PaymentRowState::Failed, Succeeded, State::NotRecorded),
        (PaymentRowState::Failed, Authorised, State::HoldLeftBehind),
    ] {
        let balance = judge(&[row(1, state, 5_000)], &[charge(1, class, 5_000)]);
        assert_eq!(balance.state, expected, "{state:?} with {class:?}");
    }
}

#[test]
fn the_charge_with_the_rows_amount_is_kept() {
    let charges = [extra(1, Succeeded, 5_500), extra(2, Succeeded, 5_000)];
    let balance = judge(&[row(3, Unfinished, 5_000)], &charges);
    assert_eq!(balance.state, State::ChargedTwice);
    assert_eq!(refunds(&balance), [(id(1), 5_500)]);
    assert_eq!(balance.due.to_string(), "EUR 50.00");
    assert!(balance.booked.is_empty());
    assert_eq!(balance.kept.to_string(), "EUR 105.00");
}

#[test]
fn the_charge_of_the_oldest_paid_row_is_kept_in_any_order_of_input() {
    let rows = [row(1, Unfinished, 70), row(2, Paid, 100), row(3, Paid, 100)];
    let charges = [1, 2, 3].map(|n| charge(n, Succeeded, if n == 1 { 70 } else { 100 }));
    let (mut other_rows, mut other_charges) = (rows.clone(), charges.clone());
    other_rows.reverse();
    other_charges.rotate_left(1);
    for balance in [judge(&rows, &charges), judge(&other_rows, &other_charges)] {
        let mut owed = refunds(&balance);
        owed.sort();
        assert_eq!(owed, [(id(1), 70), (id(3), 100)]);
    }
}

#[test]
fn a_card_verification_is_reported_and_is_no_double_charge() {
    let charges = [charge(1, Succeeded, 900), extra(2, Succeeded, 100)];
    let balance = judge(&[row(1, Paid, 900)], &charges);
    assert_eq!(
        (balance.state, &balance.charged),
        (State::NotRecorded, &Charged::Once)
    );
    assert!(refunds(&balance).is_empty());
}

#[test]
fn a_decline_beside_the_paid_attempt_is_no_second_charge() {
    let rows = [row(1, Unfinished, 900), row(2, Paid, 900)];
    let balance = judge(&rows, &[charge(1, Open, 900), charge(2, Succeeded, 900)]);
    assert_eq!((balance.state, balance.charged), (CLEAR, Charged::Once));
}

#[test]
fn parts_are_clear_only_if_they_add_up() {
    let parts = |second| {
        let charges = [charge(1, Succeeded, 3_000), extra(2, Succeeded, second)];
        let balance = judge(&[row(1, Paid, 5_000)], &charges);
        assert!(refunds(&balance).is_empty());
        balance.state
    };
    assert_eq!(parts(2_000), CLEAR);
    assert_eq!(parts(1_000), State::OtherAmount);
    assert_eq!(parts(3_000), State::NotKnown);
}

#[test]
fn a_deposit_and_its_balance_go_to_a_person() {
    let rows = [row(1, Paid, 3_000), row(2, Paid, 7_000)];
    let balance = judge(
        &rows,
        &[charge(1, Succeeded, 3_000), charge(2, Succeeded, 7_000)],
    );
    assert!(balance.has(FindingKind::SeveralCharges) && refunds(&balance).is_empty());
}

#[test]
fn a_repeated_instalment_is_not_taken_for_the_next_one() {
    let charged = |cents| {
        let rows = [row(1, Paid, 25_000), row(2, Unfinished, cents)];
        let charges = [charge(1, Succeeded, 25_000), extra(3, Succeeded, cents)];
        let mut instalments = purchase(&rows, &charges);
        instalments.terms = Terms::mapped(PaymentsPerOrder::Several);
        instalments.judge(Some(sample_now())).charged
    };
    std::assert_matches!(charged(25_000), Charged::Unclear(_));
    std::assert_matches!(charged(10_000), Charged::Separately(_));
}

#[test]
fn no_refund_is_named_while_it_could_pay_twice() {
    let rows = [row(1, Paid, 900), row(2, Paid, 900)];
    let obstacle = |rows: &[Row], first: ObservedCharge, second| {
        let balance = judge(rows, &[first, second]);
        assert!(balance.charged.is_twice() && refunds(&balance).is_empty());
        balance.refund_obstacle
    };
    let [first, second] = [1, 2].map(|number| charge(number, Succeeded, 900));
    assert_eq!(
        obstacle(&rows, charge(1, Disputed, 900), second.clone()),
        Some(RefundObstacle::Dispute)
    );
    assert_eq!(
        obstacle(&rows, first.clone(), charge(2, Refunding, 900)),
        Some(RefundObstacle::RefundPending)
    );
    assert_eq!(
        obstacle(
            &[row(1, Paid, 900), row(2, Refunded, 900)],
            first.clone(),
            second
        ),
        Some(RefundObstacle::RefundBooked)
    );
    assert_eq!(
        obstacle(
            &rows[..1],
            refunded(first.clone(), 300),
            extra(2, Succeeded, 900)
        ),
        Some(RefundObstacle::OtherAmount)
    );
    let mut dollars = extra(2, Succeeded, 900);
    "USD".clone_into(&mut dollars.money.currency);
    assert_eq!(
        obstacle(&rows[..1], first, dollars),
        Some(RefundObstacle::Currencies)
    );
}

#[test]
fn a_refund_is_a_finding_only_where_the_shop_could_have_booked_it() {
    for (ability, booked, returned, expected) in [
        (RefundBooking::None, 0, 900, CLEAR),
        (RefundBooking::None, 0, 300, CLEAR),
        (RefundBooking::Whole, 0, 300, CLEAR),
        (RefundBooking::Whole, 0, 900, State::RefundNotBooked),
        (RefundBooking::Any, 0, 300, State::RefundNotBooked),
        (RefundBooking::Any, 300, 300, CLEAR),
        (RefundBooking::Any, 300, 0, State::RefundNotSent),
    ] {
        let row = booking(ability, booked, row(1, Paid, 900));
        let balance = judge(&[row], &[refunded(charge(1, Succeeded, 900), returned)]);
        assert_eq!(balance.state, expected, "{ability:?} {booked} {returned}");
    }
}

#[test]
fn a_booked_refund_has_an_hour_to_reach_the_provider() {
    let state_after = |seconds| {
        let mut row = booking(RefundBooking::Any, 300, row(1, Paid, 900));
        row.books.refunded_at = Some(seconds_before_sample_now(seconds));
        judge(&[row], &[charge(1, Succeeded, 900)]).state
    };
    assert_eq!(state_after(3_500), State::NotFinal);
    assert_eq!(state_after(3_700), State::RefundNotSent);
}

#[test]
fn a_refunded_double_charge_and_a_refunded_cancellation_are_clear() {
    let rows = [1, 2].map(|number| booking(RefundBooking::None, 0, row(number, Paid, 900)));
    let returned = refunded(charge(2, Succeeded, 900), 900);
    let double = judge(&rows, &[charge(1, Succeeded, 900), returned.clone()]);
    assert_eq!(double.state, CLEAR);
    assert!(double.overcharged().is_empty());

    let cancelled = |charge| Purchase {
        order_state: OrderState::Cancelled,
        ..purchase(&rows[1..], &[charge])
    };
    assert_eq!(cancelled(returned).judge(Some(sample_now())).state, CLEAR);
    let kept = cancelled(charge(2, Succeeded, 900)).judge(Some(sample_now()));
    assert_eq!(kept.state, State::NoOrder);
    assert!(kept.due.is_empty());
}

#[test]
fn refunding_the_stored_charge_of_a_double_charge_is_a_finding() {
    let row = booking(RefundBooking::None, 0, row(1, Paid, 900));
    let charges = [
        refunded(charge(1, Succeeded, 900), 900),
        extra(2, Succeeded, 900),
    ];
    let balance = judge(&[row], &charges);
    assert!(balance.has(FindingKind::OtherCharge) && refunds(&balance).is_empty());
}

#[test]
fn an_open_row_that_was_refunded_in_full_has_its_own_state() {
    let state = |returned| {
        let charge = refunded(charge(1, Succeeded, 900), returned);
        judge(&[row(1, Unfinished, 900)], &[charge]).state
    };
    assert_eq!(state(900), State::RefundedStillOpen);
    assert_eq!(state(100), State::NotRecorded);
}

#[test]
fn customers_who_share_an_order_id_are_not_accused() {
    let charged = |second| {
        let mut rows = [row(1, Paid, 900), row(2, Paid, second)];
        for (row, buyer) in rows.iter_mut().zip(1..) {
            row.books.buyer = Some(buyer);
        }
        let balance = judge(
            &rows,
            &[charge(1, Succeeded, 900), charge(2, Succeeded, second)],
        );
        assert!(!balance.charged.is_twice());
        balance.state
    };
    assert_eq!(charged(1_500), CLEAR);
    assert_eq!(charged(900), State::NotKnown);
}

#[test]
fn a_doubt_withdraws_an_all_clear_and_keeps_what_was_found() {
    let state = |row_state| {
        let mut doubtful = purchase(&[row(1, row_state, 900)], &[charge(1, Succeeded, 900)]);
        let doubt = Doubt::new(DoubtKind::Unsearched, "a week was not listed");
        doubtful.coverage.doubts.push(doubt);
        doubtful.judge(Some(sample_now())).state
    };
    assert_eq!(state(Paid), State::NotKnown);
    assert_eq!(state(Unfinished), State::NotRecorded);
}

#[test]
fn an_unread_paid_row_neither_accuses_nor_clears() {
    let unread = Row {
        reading: RowReading::Unread,
        ..row(2, Paid, 900)
    };
    let open = Row {
        record: RecordState::Open,
        ..row(1, Unfinished, 900)
    };
    assert_eq!(
        judge(&[open, unread], &[charge(1, Succeeded, 900)]).state,
        State::NotKnown
    );
}

#[test]
fn a_payout_that_was_sent_twice_is_never_named_for_a_refund() {
    let mut payouts = [charge(1, Succeeded, 5_000), extra(2, Succeeded, 5_000)];
    for payout in &mut payouts {
        payout.details.is_payout = true;
    }
    let balance = judge(&[row(1, Paid, 5_000)], &payouts);
    assert_eq!(balance.state, State::ChargedTwice);
    assert_eq!(balance.refund_obstacle, Some(RefundObstacle::Payout));
    assert_eq!(refunds(&balance), []);
}

#[test]
fn holds_that_name_only_an_order_whose_rows_have_all_failed_were_left_behind() {
    let rows = [1, 2].map(|number| row(number, PaymentRowState::Failed, 5_000));
    let holds = [1, 2].map(|number| extra(number, Authorised, 5_000));
    assert_eq!(judge(&rows, &holds).state, State::HoldLeftBehind);
}

fn with_total(cents: i64, rows: &[Row], charges: &[ObservedCharge]) -> Balance {
    Purchase {
        total: Some(Money::new(cents, "EUR")),
        ..purchase(rows, charges)
    }
    .judge(Some(sample_now()))
}

fn gift_card(number: u64, cents: i64) -> Row {
    Row {
        provider_ref: None,
        reading: RowReading::Elsewhere,
        ..row(number, Paid, cents)
    }
}

fn paid_twice_after(decisions: Decisions) -> Balance {
    let charges = [charge(1, Succeeded, 5_000), charge(2, Succeeded, 5_000)];
    Purchase {
        decisions,
        ..purchase(&[row(1, Paid, 5_000), row(2, Paid, 5_000)], &charges)
    }
    .judge(Some(sample_now()))
}

#[test]
fn parts_that_add_up_to_the_total_are_clear() {
    let halves = [charge(1, Succeeded, 2_500), charge(2, Succeeded, 2_500)];
    assert_eq!(
        with_total(5_000, &[row(1, Paid, 2_500), row(2, Paid, 2_500)], &halves).state,
        CLEAR
    );
    assert_eq!(
        with_total(
            5_000,
            &[row(1, Paid, 2_500), gift_card(2, 2_500)],
            &halves[..1]
        )
        .state,
        CLEAR
    );
}

#[test]
fn only_the_charge_that_the_total_can_spare_is_refunded() {
    let rows = [1, 2, 3].map(|number| row(number, Paid, 2_500));
    let charges = [1, 2, 3].map(|number| charge(number, Succeeded, 2_500));
    assert_eq!(
        refunds(&with_total(5_000, &rows, &charges)),
        [(id(3), 2_500)]
    );
    assert_eq!(
        with_total(6_000, &rows, &charges).refund_obstacle,
        Some(RefundObstacle::OtherAmount)
    );
}

#[test]
fn an_excess_by_another_method_goes_to_a_person() {
    let balance = with_total(
        5_000,
        &[row(1, Paid, 5_000), gift_card(2, 1_000)],
        &[charge(1, Succeeded, 5_000)],
    );
    assert!(balance.has(FindingKind::SeveralCharges));
    assert!(refunds(&balance).is_empty());
}

#[test]
fn the_charge_that_was_named_first_is_kept() {
    let keeping = |keep| {
        paid_twice_after(Decisions {
            keep,
            ..Decisions::default()
        })
    };
    assert_eq!(refunds(&keeping(vec![])), [(id(2), 5_000)]);
    assert_eq!(refunds(&keeping(vec![id(2)])), [(id(1), 5_000)]);
    assert_eq!(
        keeping(vec![id(1), id(2)]).refund_obstacle,
        Some(RefundObstacle::ChoicesDiffer)
    );
}

#[test]
fn an_acknowledged_purchase_keeps_its_finding_and_owes_no_refund() {
    let key = payments::finding::FindingAcknowledgementKey::new("stripe:charged_twice:ch_1:5000");
    let balance = paid_twice_after(Decisions {
        acknowledged: vec![key],
        ..Decisions::default()
    });
    assert_eq!(balance.refund_obstacle, Some(RefundObstacle::Acknowledged));
    assert_eq!(balance.discrepancies[0].entry, Some(0));
}

#[test]
fn a_refund_under_a_failed_row_or_a_shared_id_rules_out_a_refund() {
    let charges = [charge(1, Succeeded, 5_000), charge(2, Succeeded, 5_000)];
    let failed = row(1, PaymentRowState::Failed, 5_000);
    let mut shared = failed.clone();
    shared.books.is_id_shared = true;
    for first in [booking(RefundBooking::Any, 5_000, failed), shared] {
        let balance = judge(&[first, row(2, Paid, 5_000)], &charges);
        assert!(refunds(&balance).is_empty() && !balance.state.is_over());
    }
}

#[test]
fn a_second_charge_of_unknown_status_is_not_known() {
    let charges = [
        charge(1, Succeeded, 5_000),
        extra(2, ChargeStatusClass::Unrecognised, 5_000),
    ];
    assert_eq!(
        judge(&[row(1, Paid, 5_000)], &charges).state,
        State::NotKnown
    );
}

#[test]
fn a_refunded_part_no_longer_completes_the_total() {
    use payments::balance::TotalFit;
    let card = [charge(1, Succeeded, 3_000)];
    let fit =
        |gift| with_total(5_000, &[row(1, Unfinished, 3_000), gift], &card).fit_with(&card[0]);
    assert_eq!(fit(gift_card(2, 2_000)), TotalFit::Exact);
    std::assert_matches!(
        fit(booking(RefundBooking::Any, 2_000, gift_card(2, 2_000))),
        TotalFit::Differs { .. }
    );
}

/// Judges a paid row's charge and a second one. If that is `ch_2`, it has a paid row of its own.
fn judge_repeat(second: ObservedCharge, guessed: &[GuessedLink]) -> Balance {
    let mut rows = vec![row(1, Paid, 900)];
    if second.provider_ref == id(2) {
        rows.push(row(2, Paid, 900));
    }
    let mut purchase = purchase(&rows, &[charge(1, Succeeded, 900), second]);
    purchase.decisions.guessed.extend(guessed);
    purchase.judge(Some(sample_now()))
}

fn of_first_row() -> ObservedCharge {
    ObservedCharge {
        provider_ref: id(9),
        ..charge(1, Succeeded, 900)
    }
}

fn days_earlier(mut charge: ObservedCharge) -> ObservedCharge {
    charge.created_at = Some(seconds_before_sample_now(2 * DAY + 60));
    charge
}

fn invoiced(mut charge: ObservedCharge) -> ObservedCharge {
    charge.details.invoice = Some(ProviderRef::new("in_2"));
    charge
}

#[test]
fn only_facts_name_a_refund() {
    use GuessedLink::{Key, Order};
    use RefundObstacle::{DaysApart, Guessed, Invoices, Stated};
    let of_second_row = || charge(2, Succeeded, 900);
    let mut stated = extra(3, Succeeded, 900);
    stated.details.found_by = ChargeMatchBasis::Statement;
    for (second, guessed, expected) in [
        (of_second_row(), &[][..], None),
        (of_second_row(), &[Key], None),
        (of_second_row(), &[Order], Some(Guessed)),
        (days_earlier(of_second_row()), &[], Some(DaysApart)),
        (invoiced(of_second_row()), &[], Some(Invoices)),
        (days_earlier(extra(3, Succeeded, 900)), &[], Some(DaysApart)),
        (stated, &[], Some(Stated)),
        (of_first_row(), &[Order, Key], None),
        (days_earlier(of_first_row()), &[], None),
        (invoiced(of_first_row()), &[], None),
    ] {
        let balance = judge_repeat(second.clone(), guessed);
        assert_eq!(balance.refund_obstacle, expected, "{guessed:?} {second:?}");
        assert_eq!(refunds(&balance).len(), usize::from(expected.is_none()));
    }
}

#[test]
fn a_renewal_is_no_double_charge_even_with_the_first_payments_id() {
    for second in [charge(2, Succeeded, 900), of_first_row()] {
        let balance = judge_repeat(invoiced(days_earlier(second)), &[]);
        assert_eq!(balance.state, State::NotKnown);
        assert_eq!(refunds(&balance), []);
    }
}

#[test]
fn two_rows_of_one_key_are_a_fact_unless_their_link_is_a_guess() {
    let mut rows = [row(1, Paid, 900), row(2, Paid, 900)];
    rows[1].operation = rows[0].operation.clone();
    let charges = [
        charge(1, Succeeded, 900),
        days_earlier(charge(2, Succeeded, 900)),
    ];
    let obstacle = |guessed| {
        let mut purchase = purchase(&rows, &charges);
        purchase.decisions.guessed.insert(guessed);
        purchase.judge(Some(sample_now())).refund_obstacle
    };
    assert_eq!(obstacle(GuessedLink::Order), None);
    assert_eq!(obstacle(GuessedLink::Key), Some(RefundObstacle::Guessed));
}
