//! A live ticket is judged by the stored rows and the looked-up charges, as a plan is.

use payments::balance::{Balance, Books, PaymentRowState, StoredPurchases, StoredRow};
use payments::calibration::LookUpCalibrationResult;
use payments::evidence::{ChargeStatusClass, Evidence, ObservedCharge, RowStoringChargeId};
use payments::ids::{OrderId, PaymentId, ProviderKey, ProviderRef, RecordId};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::record::{RecordDetail, RecordStatus};
use payments::samples::{self, seconds_before_sample_now};
use triage::case::{IdempotencyKeyRecord, PaymentRow, PaymentsAllowedPerOrder, SupportCase};
use triage::inquiry::{IdempotencyKeyEvidence, answer_support_question};
use triage::verdict::{DoubleChargeVerdict, SupportCaseVerdict, decide_support_case_verdict};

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
}

impl Ticket {
    fn new(rows: Vec<StoredRow>, charges: Vec<ObservedCharge>) -> Self {
        let own = rows[0].clone();
        let id = own.operation.unwrap();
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
        detail.terms.rows.purchases = stored.clone();
        let mut case = SupportCase {
            order_paid: Some(PaymentsAllowedPerOrder::Once),
            found: vec![id.clone()],
            payments: Some(vec![PaymentRow {
                id: own.payment,
                order: own.order,
                scope: Some(id.scope),
                key: Some(id.key),
                status: Some(PaymentStatus::Succeeded),
                amount: Some(12_840),
                currency: Some("EUR".to_owned()),
                provider_ref: own.provider_ref,
                created_at: own.created_at,
                ..PaymentRow::default()
            }]),
            ..SupportCase::default()
        };
        case.add_stored_purchases(stored);
        let look_up = samples::sample_lookup_with_charges(1, charges)
            .with_calibration_result(LookUpCalibrationResult::Confirmed);
        Self {
            case,
            detail,
            look_up,
        }
    }

    fn answer(&self) -> (SupportCase, SupportCaseVerdict) {
        let key = IdempotencyKeyEvidence {
            id: &self.detail.record.id,
            detail: Some(&self.detail),
            evidence: std::slice::from_ref(&self.look_up),
        };
        let context = samples::sample_operator_context();
        answer_support_question(&self.case, &[key], &context, samples::sample_now())
    }
}

fn refunds(verdict: &SupportCaseVerdict) -> Vec<&str> {
    let all = verdict.charges_to_refund();
    all.map(|one| one.charge.as_str()).collect()
}

#[test]
fn an_order_that_was_first_paid_in_another_scope_keeps_the_charge_that_a_plan_keeps() {
    let rows = vec![
        paid_row("app", "pay_2", "ch_2", 1_000),
        paid_row("web", "pay_1", "ch_1", 2_000),
    ];
    let ticket = Ticket::new(rows.clone(), rows.iter().map(charge_of).collect());
    let of_plan = Balance::of_operation(&ticket.detail, &ticket.look_up, samples::sample_now());
    assert_eq!(
        of_plan.charge_to_keep().unwrap().charge.provider_ref,
        ProviderRef::new("ch_1")
    );
    let (_, verdict) = ticket.answer();
    assert_eq!(verdict.verdict, DoubleChargeVerdict::ChargedTwice);
    assert_eq!(refunds(&verdict), ["ch_2"]);
}

#[test]
fn another_customer_s_order_with_the_same_id_is_no_double_charge() {
    let mut rows = vec![
        paid_row("shop-a", "pay_2", "ch_2", 1_000),
        paid_row("shop-b", "pay_1", "ch_1", 900_000),
    ];
    (rows[0].books.buyer, rows[1].books.buyer) = (Some(1), Some(2));

    let (_, alone) = Ticket::new(rows.clone(), vec![charge_of(&rows[0])]).answer();
    assert_eq!(alone.verdict, DoubleChargeVerdict::ChargedOnce);
    assert_eq!(alone.orders[0].balance.booked, alone.orders[0].taken);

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
fn masks_change_no_verdict_and_hide_the_rows_of_other_scopes_too() {
    let rows = vec![
        paid_row("lan@example.test", "lan@example.test/2", "ch_2", 1_000),
        paid_row("web", "kim@example.test/1", "ch_1", 2_000),
    ];
    let (case, _) = Ticket::new(rows.clone(), rows.iter().map(charge_of).collect()).answer();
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
    let mut ticket = Ticket::new(vec![row], vec![charge]);
    ticket.detail.record.payment = None;
    ticket.detail.record.payment_status = None;
    ticket.detail.terms.rows.purchases = StoredPurchases::default();
    let id = ticket.detail.record.id.clone();
    ticket.case = SupportCase {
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
    assert_eq!(
        ticket.answer().1.verdict,
        DoubleChargeVerdict::PaidNotRecorded
    );
}
