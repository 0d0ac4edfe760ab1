//! A live ticket is judged by the stored rows and the looked-up charges, as a plan is.

use payments::balance::{Balance, State};
use payments::cause::DoubleChargeCause;
use payments::environment::{EnvironmentKind, LiveOrTestMode};
use payments::evidence::{
    ChargeStatusClass, Evidence, LookUpCalibrationResult, ObservedCharge, RowStoringChargeId,
};
use payments::finding::FindingKind;
use payments::ids::{Key, OrderId, PaymentId, ProviderKey, ProviderRef, RecordId, Scope, Tenant};
use payments::money::Money;
use payments::next_step::{NextStep, Underway};
use payments::payment::PaymentStatus;
use payments::policy::OperatorContext;
use payments::record::{
    Books, OrderRowState, OrderStatusCategory, PaymentRowState, RecordDetail, RecordStatus,
    StoredPurchases, StoredRow,
};
use payments::resume::ResumeKind;
use payments::samples::{self, seconds_before_sample_now};
use payments::terms::{BookedIn, PaymentsAllowedPerOrder};
use triage::bundle::{case_to_masked_json, parse_support_case_document};
use triage::case::{Charge, IdempotencyKeyRecord, Payment, SupportCase};
use triage::inquiry::{IdempotencyKeyEvidence, answer_support_question};
use triage::verdict::{
    Confidence, DoubleChargeVerdict, SupportCaseVerdict, decide_support_case_verdict,
};

const ORDER: &str = "ord_88213";

fn paid_row(scope: &str, payment: &str, charge: &str, ago: u64) -> StoredRow {
    StoredRow {
        payment: Some(PaymentId::new(payment)),
        order: Some(OrderId::new(ORDER)),
        method: "acme".to_owned(),
        provider_ref: Some(ProviderRef::new(charge)),
        money: Some(Money::new(12_840, "EUR")),
        created_at: Some(seconds_before_sample_now(ago)),
        changed_at: Some(seconds_before_sample_now(ago)),
        books: Books::default(),
        ..StoredRow::of_record(RecordId::new(scope, "7Q4K-91ab"), PaymentRowState::Paid)
    }
}

fn charge_of(row: &StoredRow) -> ObservedCharge {
    let id = row.provider_ref.as_ref().unwrap().as_str();
    let mut charge = samples::charge_of_sample_payment(id, ChargeStatusClass::Succeeded);
    charge.reference = None;
    charge.provider_key = None;
    charge.created_at = row.created_at;
    charge.details.stored_by = vec![RowStoringChargeId {
        payment: row.payment.clone().unwrap(),
        order: row.order.clone(),
    }];
    charge
}

/// A ticket about the first of an order's rows. It shows no other row.
struct Ticket {
    case: SupportCase,
    detail: RecordDetail,
    look_up: Evidence,
    underway: Underway,
    context: OperatorContext,
}

impl Ticket {
    fn new(rows: Vec<StoredRow>, charges: Vec<ObservedCharge>) -> Self {
        let own = rows[0].clone();
        let id = own.operation.clone().unwrap();
        let stored = StoredPurchases {
            rows,
            ..StoredPurchases::default()
        };
        let mut detail = samples::stuck_record_detail();
        detail.record.id = id.clone();
        detail.record.payment = own.payment.clone();
        detail.record.status = RecordStatus::Done;
        detail.record.payment_status = Some(PaymentStatus::Succeeded);
        detail.record.provider_ref = own.provider_ref.clone();
        detail.rows.purchases = stored.clone();
        detail.mapping.booked_in = BookedIn::PaymentRow;
        let mut case = SupportCase {
            order_paid: Some(PaymentsAllowedPerOrder::Once),
            found: vec![id],
            payments: Some(vec![Payment::from_stored(own)]),
            ..SupportCase::default()
        };
        case.add_stored_purchases(stored);
        let look_up = samples::sample_lookup_with_charges(1, charges)
            .with_calibration_result(LookUpCalibrationResult::Confirmed);
        Self {
            case,
            detail,
            look_up,
            underway: Underway::Nothing,
            context: samples::sample_operator_context(),
        }
    }

    /// Leaves only the finished idempotency record.
    fn without_payment(mut self) -> Self {
        self.detail.record.payment = None;
        self.detail.record.payment_status = None;
        self.detail.rows.purchases = StoredPurchases::default();
        let id = self.detail.record.id.clone();
        self.case = SupportCase {
            payments: Some(Vec::new()),
            records: Some(vec![IdempotencyKeyRecord {
                scope: Some(id.scope),
                key: Some(id.key),
                status: Some("done".to_owned()),
                response_code: Some(201),
                ..IdempotencyKeyRecord::default()
            }]),
            ..SupportCase::default()
        };
        self
    }

    fn answer(&self) -> (SupportCase, SupportCaseVerdict) {
        self.answer_after(std::slice::from_ref(&self.look_up))
    }

    fn answer_after(&self, evidence: &[Evidence]) -> (SupportCase, SupportCaseVerdict) {
        let key = IdempotencyKeyEvidence {
            id: &self.detail.record.id,
            detail: Some(&self.detail),
            evidence,
            underway: self.underway,
        };
        answer_support_question(&self.case, &[key], &self.context, samples::sample_now())
    }

    fn balance_of_plan(&self) -> Balance {
        Balance::of_operation(&self.detail, &self.look_up, samples::sample_now())
    }
}

fn verdict_of_export(case: &SupportCase) -> SupportCaseVerdict {
    let document = serde_json::from_str(&case_to_masked_json(case).unwrap()).unwrap();
    let file = parse_support_case_document(document).unwrap();
    assert_eq!(file.passed_over, Vec::<String>::new());
    decide_support_case_verdict(&file.case)
}

fn refunds(verdict: &SupportCaseVerdict) -> Vec<&str> {
    let all = verdict.charges_to_refund();
    all.map(|refund| refund.charge.as_str()).collect()
}

#[test]
fn an_order_that_was_first_paid_in_another_scope_keeps_the_charge_that_a_plan_keeps() {
    let rows = vec![
        paid_row("app", "pay_2", "ch_2", 1_000),
        paid_row("web", "pay_1", "ch_1", 2_000),
    ];
    let ticket = Ticket::new(rows.clone(), rows.iter().map(charge_of).collect());
    let of_plan = ticket.balance_of_plan();
    assert_eq!(
        of_plan.charge_to_keep().unwrap().charge.provider_ref,
        ProviderRef::new("ch_1")
    );
    let (case, verdict) = ticket.answer();
    assert_eq!(verdict.verdict, DoubleChargeVerdict::ChargedTwice);
    for verdict in [verdict, verdict_of_export(&case)] {
        assert_eq!(refunds(&verdict), ["ch_2"]);
        assert_ne!(verdict.cause, Some(DoubleChargeCause::ChargeWithoutPayment));
        let first = (ProviderRef::new("ch_1"), PaymentStatus::Succeeded);
        assert!(verdict.orders[0].balance.payment_statuses.contains(&first));
    }
}

/// Returns a ticket that shows both rows of an order, as a search for the order does.
fn ticket_about_both(rows: &[StoredRow; 2]) -> Ticket {
    let with_reference = |row: &StoredRow| ObservedCharge {
        reference: row.payment.clone(),
        ..charge_of(row)
    };
    let charges: Vec<ObservedCharge> = rows.iter().map(with_reference).collect();
    let mut ticket = Ticket::new(rows.to_vec(), charges.clone());
    let other = Ticket::new(vec![rows[1].clone(), rows[0].clone()], charges);
    ticket.case.found.push(other.detail.record.id);
    ticket.case.merge_other_orders_case(other.case);
    ticket
}

#[test]
fn the_stored_rows_and_not_the_scopes_say_whether_two_payments_are_for_one_order() {
    let rows = [
        paid_row("app", "pay_2", "ch_2", 1_000),
        paid_row("web", "pay_1", "ch_1", 2_000),
    ];
    let (case, one_order) = ticket_about_both(&rows).answer();
    assert_eq!(refunds(&one_order), ["ch_2"]);
    assert_eq!(refunds(&verdict_of_export(&case)), ["ch_2"]);

    let mut of_buyers = rows.clone();
    of_buyers[0].books.buyer = Some(1);
    of_buyers[1].books.buyer = Some(2);
    let mut of_tenants = rows;
    of_tenants[0].tenant = Some(Tenant::new("north"));
    of_tenants[1].tenant = Some(Tenant::new("south"));
    // A guest who pays again may have become a second customer.
    let expected = [
        DoubleChargeVerdict::NotKnown,
        DoubleChargeVerdict::TwoOrders,
    ];
    for (rows, expected) in [of_buyers, of_tenants].into_iter().zip(expected) {
        let (case, live) = ticket_about_both(&rows).answer();
        for verdict in [live, verdict_of_export(&case)] {
            assert_eq!(verdict.verdict, expected, "{:?}", verdict.because);
            assert!(refunds(&verdict).is_empty());
        }
    }
}

/// Returns a ticket about a stuck payment, after `change` has altered the charge that the provider reports for it.
fn ticket_about_stuck_payment(change: impl FnOnce(&mut ObservedCharge)) -> Ticket {
    let mut row = paid_row("shop-eu", "pay_1", "ch_1", 1_000);
    row.state = PaymentRowState::Unfinished;
    let mut charge = charge_of(&row);
    change(&mut charge);
    let mut ticket = Ticket::new(vec![row], vec![charge]);
    ticket.detail.record.status = RecordStatus::Processing;
    ticket.detail.record.payment_status = Some(PaymentStatus::Unknown);
    ticket.case.payments.as_mut().unwrap()[0].status = Some(PaymentStatus::Unknown);
    ticket
}

#[test]
fn a_refusal_is_escalated_although_a_decision_waits() {
    let mut ticket = ticket_about_stuck_payment(|charge| {
        charge.class = ChargeStatusClass::Disputed;
    });
    ticket.underway = Underway::Request;
    let (case, verdict) = ticket.answer();
    assert_eq!(case.steps[0].next, Some(NextStep::Escalate));
    assert_eq!(verdict.next, NextStep::Escalate);
}

#[test]
fn a_ticket_advises_no_resume_while_a_decision_waits_for_the_service() {
    let mut ticket = ticket_about_stuck_payment(|_| {});
    let (_, before) = ticket.answer();
    assert_eq!(before.next, NextStep::Resume(ResumeKind::Adopt));
    assert_eq!(before.confidence, Confidence::High);

    ticket.underway = Underway::Request;
    let (_, verdict) = ticket.answer();
    assert_eq!(verdict.verdict, DoubleChargeVerdict::PaidNotRecorded);
    assert_eq!(verdict.next, NextStep::Wait);
    assert_eq!(verdict.confidence, Confidence::High);
}

#[test]
fn a_ticket_is_not_sure_while_a_retry_waits() {
    let mut ticket = ticket_about_stuck_payment(|_| {});
    ticket.detail.record.provider_ref = None;
    let no_charge = [400, 5].map(|ago| {
        samples::empty_lookup(ago).with_calibration_result(LookUpCalibrationResult::Confirmed)
    });
    let (_, before) = ticket.answer_after(&no_charge);
    assert_eq!(
        before.next,
        NextStep::Resume(ResumeKind::LetRetry),
        "{:?}",
        before.because
    );

    ticket.underway = Underway::Request;
    let (_, verdict) = ticket.answer_after(&no_charge);
    assert_eq!(verdict.next, NextStep::Wait);
    assert_eq!(verdict.confidence, Confidence::Medium);
}

#[test]
fn another_customer_s_order_with_the_same_id_is_no_double_charge() {
    let mut rows = vec![
        paid_row("shop-a", "pay_2", "ch_2", 1_000),
        paid_row("shop-b", "pay_1", "ch_1", 900_000),
    ];
    (rows[0].books.buyer, rows[1].books.buyer) = (Some(1), Some(2));

    let ticket = Ticket::new(rows.clone(), vec![charge_of(&rows[0])]);
    let (case, live) = ticket.answer();
    for alone in [live, verdict_of_export(&case)] {
        assert_eq!(alone.verdict, DoubleChargeVerdict::ChargedOnce);
        assert_eq!(alone.orders[0].balance.booked, alone.orders[0].taken);
    }

    let mut of_guest = rows.clone();
    of_guest[0].books.buyer = None;
    let (_, of_guest) = Ticket::new(of_guest, vec![charge_of(&rows[0])]).answer();
    assert_eq!(
        of_guest.orders[0].balance.booked,
        ticket.balance_of_plan().booked,
        "the guest may be that customer, so both rows count, as they always do in a plan"
    );

    let (_, both) = Ticket::new(rows.clone(), rows.iter().map(charge_of).collect()).answer();
    assert_eq!(both.verdict, DoubleChargeVerdict::TwoOrders);
    assert!(refunds(&both).is_empty());
}

#[test]
fn a_provider_key_that_merely_contains_ours_ties_no_charge() {
    let row = paid_row("shop-eu", "pay_1", "ch_1", 1_000);
    let with_key = |key: &str| {
        let mut second = charge_of(&row);
        second.provider_ref = ProviderRef::new("ch_2");
        second.order = None;
        second.details.stored_by.clear();
        second.provider_key = Some(ProviderKey::new(key));
        Ticket::new(vec![row.clone()], vec![charge_of(&row), second]).answer()
    };

    let (_, mapped) = with_key("pay:shop-eu:7Q4K-91ab");
    assert_eq!(refunds(&mapped), ["ch_2"]);

    let (case, similar) = with_key("other-service:7Q4K-91ab");
    assert_eq!(case.unattributed.len(), 1);
    assert_eq!(similar.verdict, DoubleChargeVerdict::NotKnown);
    assert!(refunds(&similar).is_empty());
}

#[test]
fn a_charge_of_another_order_stays_there_although_its_key_contains_ours() {
    let row = paid_row("shop-eu", "pay_1", "ch_1", 1_000);
    let mut other = charge_of(&row);
    other.provider_ref = ProviderRef::new("ch_2");
    other.order = Some(OrderId::new("ord_5"));
    other.details.stored_by.clear();
    other.provider_key = Some(ProviderKey::new("other-service:7Q4K-91ab"));

    let (_, verdict) = Ticket::new(vec![row.clone()], vec![charge_of(&row), other]).answer();
    assert_ne!(verdict.verdict, DoubleChargeVerdict::ChargedTwice);
    assert!(refunds(&verdict).is_empty());
}

#[test]
fn masks_change_no_verdict_and_hide_the_rows_of_other_scopes_too() {
    let rows = vec![
        paid_row("lan@example.test", "lan@example.test/2", "ch_2", 1_000),
        paid_row("web", "kim@example.test/1", "ch_1", 2_000),
    ];
    let (case, _) = Ticket::new(rows.clone(), rows.iter().map(charge_of).collect()).answer();
    let export = case_to_masked_json(&case).unwrap();
    assert!(!export.contains("example.test"), "{export}");
    let masked = decide_support_case_verdict(&case.with_personal_data_masked());
    assert_eq!(refunds(&masked), ["ch_2"]);
    let text = serde_json::to_string(&masked).unwrap();
    assert!(!text.contains("example.test"), "{text}");
}

#[test]
fn a_finished_record_without_its_payment_has_not_recorded_its_charge() {
    let row = paid_row("shop-eu", "pay_1", "ch_1", 1_000);
    let mut charge = charge_of(&row);
    charge.details.stored_by.clear();
    let mut ticket = Ticket::new(vec![row], vec![charge]).without_payment();
    assert_eq!(
        ticket.answer().1.verdict,
        DoubleChargeVerdict::PaidNotRecorded
    );
    assert_eq!(ticket.balance_of_plan().state, State::NotRecorded);

    // In a shop without payment rows, the record is the only place that can say so.
    ticket.case.payments = None;
    ticket.detail.mapping.booked_in = BookedIn::Record;
    assert_eq!(ticket.answer().1.verdict, DoubleChargeVerdict::ChargedOnce);
    assert_eq!(ticket.balance_of_plan().discrepancies, []);
}

#[test]
fn a_charge_that_may_be_another_database_s_prevents_a_verdict_also_in_the_export() {
    let row = paid_row("shop-eu", "pay_1", "ch_1", 1_000);
    let mut by_order = charge_of(&row);
    by_order.provider_ref = ProviderRef::new("ch_2");
    by_order.details.stored_by.clear();
    let mut ticket = Ticket::new(vec![row.clone()], vec![charge_of(&row), by_order]);
    assert_eq!(ticket.answer().1.verdict, DoubleChargeVerdict::ChargedTwice);

    ticket.context.policy.unique_orders = Some(false);
    let (case, live) = ticket.answer();
    assert_eq!(live.verdict, DoubleChargeVerdict::NotKnown);
    assert_eq!(verdict_of_export(&case).because, live.because);
}

#[test]
fn a_charge_that_was_searched_for_is_tied_by_the_same_ids_as_one_that_a_lookup_found() {
    let row = paid_row("shop-eu", "pay_1", "ch_1", 1_000);
    let searched_with_key = |key: &str| {
        let mut second = charge_of(&row);
        second.provider_ref = ProviderRef::new("ch_2");
        second.order = None;
        second.details.stored_by.clear();
        second.provider_key = Some(ProviderKey::new(key));
        let mut ticket = Ticket::new(vec![row.clone()], vec![charge_of(&row)]);
        let searched = Charge::looked_up(second, samples::sample_now());
        ticket.case.charges = Some(vec![searched]);
        ticket.answer().1
    };
    assert_eq!(
        refunds(&searched_with_key("pay:shop-eu:7Q4K-91ab")),
        ["ch_2"]
    );
    let similar = searched_with_key("other-service:7Q4K-91ab");
    assert_eq!(similar.verdict, DoubleChargeVerdict::NotKnown);
    assert!(refunds(&similar).is_empty());
}

#[test]
fn a_partial_capture_is_reported_as_in_a_plan_where_only_the_record_has_the_amount() {
    let row = paid_row("shop-eu", "pay_1", "ch_1", 1_000);
    let mut charge = charge_of(&row);
    charge.details.stored_by.clear();
    charge.money.captured = Some(4_000);
    let mut ticket = Ticket::new(vec![row], vec![charge]).without_payment();
    ticket.case.payments = None;
    ticket.detail.mapping.booked_in = BookedIn::Record;
    assert!(ticket.balance_of_plan().has(FindingKind::OtherAmount));
    assert_eq!(ticket.answer().1.next, NextStep::Escalate);
}

#[test]
fn the_copy_for_a_recording_keeps_the_rows_and_charges_that_are_judged() {
    let row = paid_row("shop-eu", "pay_1", "ch_1", 1_000);
    let mut similar = charge_of(&row);
    similar.provider_ref = ProviderRef::new("ch_2");
    similar.order = None;
    similar.details.stored_by.clear();
    similar.provider_key = Some(ProviderKey::new("other-service:7Q4K-91ab"));
    let mut ticket = Ticket::new(vec![row.clone()], vec![charge_of(&row), similar]);
    // The store adds the stored lookups when it reads a case.
    ticket.case.add_charges_from_lookup(&ticket.look_up);

    let copy = serde_json::to_value(&ticket.case).unwrap();
    ticket.case = serde_json::from_value(copy).unwrap();
    let (case, verdict) = ticket.answer_after(&[]);
    assert_eq!(case.unattributed.len(), 1);
    assert!(refunds(&verdict).is_empty());
}

#[test]
fn an_export_says_nothing_about_who_paid() {
    let row = paid_row("shop-eu", "pay_1", "ch_1", 1_000);
    let mut charge = charge_of(&row);
    charge.details.customer = Some("payer-4711".to_owned());
    charge.details.card = Some("fingerprint-4711".to_owned());
    let (mut case, _) = Ticket::new(vec![row], vec![charge.clone()]).answer();
    let listed = Charge::looked_up(charge, samples::sample_now());
    case.unattributed.push(listed.clone());
    case.payer.get_or_insert_default().charges.push(listed);
    let export = case_to_masked_json(&case).unwrap();
    assert!(
        export.contains("ch_1") && !export.contains("4711"),
        "{export}"
    );
}

#[test]
fn no_resume_is_advised_for_a_charge_in_the_wrong_mode_for_the_environment() {
    let mut row = paid_row("shop-eu", "pay_1", "ch_1", 1_000);
    row.state = PaymentRowState::Unfinished;
    let mut charge = charge_of(&row);
    charge.mode = Some(LiveOrTestMode::Live);
    let mut ticket = Ticket::new(vec![row], vec![charge]);
    ticket.detail.record.status = RecordStatus::Processing;
    ticket.detail.record.payment_status = Some(PaymentStatus::Pending);
    ticket.context.policy.mode = None;

    ticket.context.environment.kind = EnvironmentKind::Production;
    assert_eq!(ticket.answer().1.next, NextStep::Resume(ResumeKind::Adopt));
    ticket.context.environment.kind = EnvironmentKind::Staging;
    assert_eq!(ticket.answer().1.next, NextStep::Escalate);
}

#[test]
fn an_unfinished_payment_in_another_scope_is_not_called_pending() {
    let paid = paid_row("app", "pay_2", "ch_2", 1_000);
    let open = StoredRow {
        state: PaymentRowState::Unfinished,
        ..paid_row("web", "pay_1", "ch_1", 2_000)
    };
    let charges = vec![charge_of(&paid), charge_of(&open)];
    let (case, live) = Ticket::new(vec![paid, open], charges).answer();
    for verdict in [live, verdict_of_export(&case)] {
        let statuses = &verdict.orders[0].balance.payment_statuses;
        let shown: Vec<_> = statuses.iter().map(|(_, row)| row.to_string()).collect();
        assert_eq!(shown, ["not final", "SUCCEEDED"]);
    }
}

#[test]
fn another_customer_s_unread_payment_of_the_same_order_id_and_day_may_be_a_second_one() {
    let mut rows = vec![
        paid_row("shop-a", "pay_2", "ch_2", 1_000),
        paid_row("shop-b", "pay_1", "ch_1", 2_000),
    ];
    (rows[0].books.buyer, rows[1].books.buyer) = (Some(1), Some(2));
    let ticket = Ticket::new(rows.clone(), vec![charge_of(&rows[0])]);
    let (case, live) = ticket.answer();
    for verdict in [live, verdict_of_export(&case)] {
        assert_eq!(verdict.verdict, DoubleChargeVerdict::NotKnown);
        assert!(verdict.because[0].contains("Search for payment pay_1"));
        assert_eq!(
            verdict.orders[0].balance.booked,
            ticket.balance_of_plan().booked
        );
    }
}

#[test]
fn an_open_record_is_no_attempt_beside_the_unlinked_payment_that_it_may_have_made() {
    let answer = |state| {
        let mut row = paid_row(RecordId::PAYMENT_SCOPE, "pay_1", "ch_1", 1_000);
        row.state = state;
        let mut ticket = Ticket::new(vec![row.clone()], vec![charge_of(&row)]);
        ticket.case.records = Some(vec![IdempotencyKeyRecord {
            scope: Some(Scope::new("shop")),
            key: Some(Key::new("k-1")),
            order: row.order,
            status: Some("processing".to_owned()),
            ..IdempotencyKeyRecord::default()
        }]);
        ticket.answer().1
    };
    let open = answer(PaymentRowState::Unfinished);
    assert_eq!(open.verdict, DoubleChargeVerdict::PaidNotRecorded);
    let paid = answer(PaymentRowState::Paid);
    assert_eq!(
        (paid.verdict, paid.next),
        (DoubleChargeVerdict::NotKnown, NextStep::Escalate)
    );
    assert!(
        paid.because[0].contains("Map `record`"),
        "{:?}",
        paid.because
    );
}

#[test]
fn two_charges_without_a_row_get_the_same_answer_in_the_export() {
    let rows =
        [("ch_1", 2_000), ("ch_2", 1_000)].map(|(id, ago)| paid_row("shop", "pay_1", id, ago));
    let mut charges: Vec<_> = rows.iter().map(charge_of).collect();
    for charge in &mut charges {
        charge.details.stored_by.clear();
    }
    let answer = |standing: Option<OrderStatusCategory>| {
        let mut ticket = Ticket::new(vec![rows[0].clone()], charges.clone()).without_payment();
        ticket.case.order_paid = Some(PaymentsAllowedPerOrder::Once);
        ticket.case.records = None;
        ticket.case.add_charge_without_row(&charges[0]);
        ticket.detail.record.id = RecordId::of_charge(&charges[0].provider_ref);
        ticket.detail.record.status = RecordStatus::Processing;
        ticket.detail.rows.is_rowless_charge = true;
        ticket.detail.rows.order = standing.map(|standing| OrderRowState {
            standing,
            status: None,
            tenant: None,
            version: None,
            must_be_paid: true,
            has_other_payment: false,
            may_be_held: false,
        });
        let (case, live) = ticket.answer();
        assert_eq!(verdict_of_export(&case).verdict, live.verdict);
        live.verdict
    };
    assert_eq!(
        answer(Some(OrderStatusCategory::Unpaid)),
        DoubleChargeVerdict::ChargedTwice
    );
    assert_eq!(answer(None), DoubleChargeVerdict::NotKnown);
}

#[test]
fn an_export_tells_apart_two_tenants_whose_charges_name_only_the_order_id() {
    let mut rows = [
        paid_row("app", "pay_2", "ch_2", 1_000),
        paid_row("web", "pay_1", "ch_1", 2_000),
    ];
    (rows[0].tenant, rows[1].tenant) = (Some(Tenant::new("north")), Some(Tenant::new("south")));
    let mut ticket = ticket_about_both(&rows);
    ticket.look_up = samples::sample_lookup_with_charges(1, rows.iter().map(charge_of).collect());
    let (case, live) = ticket.answer();
    for verdict in [live, verdict_of_export(&case)] {
        assert_eq!(
            verdict.verdict,
            DoubleChargeVerdict::TwoOrders,
            "{:?}",
            verdict.because
        );
    }
}
