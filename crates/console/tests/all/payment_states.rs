//! A shop without idempotency records on a bad night: each payment has one state on every screen.

use std::sync::Arc;

use console::WriteMode;
use guard::payment_state::PaymentState;
use monitor::snapshot::{ConsoleOnlySnapshotData, Signal, SignalCount, Snapshot};
use monitor::survey::{BackgroundProviderLookups, PaymentLookupSummary};
use payments::answer::DatabaseQueryOutcome;
use payments::balance::FindingKind;
use payments::calibration::LookUpCalibrationResult;
use payments::ids::{OrderId, ProviderName, ProviderRef};
use payments::live::{
    LiveReconciliationStatus, LiveReconciliationSummary, OpenPaymentCountsWithoutRisk,
    PartialReconciliationPolicy, ReconciliationFinding, reconciliation_rule_reports,
};
use payments::money::{ExactOrCappedCount, MoneyAtRisk};
use payments::names::PaymentDisplayInfo;
use payments::query::TimeWindow;
use payments::record::{Lease, Record, RecoveryPoint};

use crate::support::console::Console;
use crate::support::rendered::{draw, words};
use crate::support::samples::{ago, healthy, noon, record, record_facts};

fn payment(number: u64) -> Record {
    let (key, order) = (number.to_string(), format!("ord{number}"));
    Record {
        recovery_point: None,
        lease: Lease::default(),
        attempt: None,
        ..record(
            "payment",
            &key,
            &order,
            1_000,
            1_800 - number,
            RecoveryPoint::Created,
        )
    }
}

fn finding(kind: FindingKind, of: &Record) -> ReconciliationFinding {
    ReconciliationFinding {
        kind,
        provider: ProviderName::new("acme-psp"),
        charge: ProviderRef::new(format!("ch_{}", of.id.key)),
        database: Some(0),
        record: Some(of.id.clone()),
        payment: of.payment.clone(),
        order: of.order.clone(),
        money: of.money.clone(),
        at: of.created_at,
        detail: "its payment is not recorded as paid".to_owned(),
        dashboard: None,
    }
}

fn looked_up(number: u64, state: PaymentState, next: &str) -> PaymentLookupSummary {
    let record = payment(number);
    PaymentLookupSummary {
        too_much: None,
        id: record.id,
        version: record.version,
        at: ago(5),
        state,
        next: next.to_owned(),
        is_finishable: next == "fail",
    }
}

fn details() -> ConsoleOnlySnapshotData {
    let name = |number: u64| PaymentDisplayInfo {
        order_code: Some(OrderId::new(format!("R10{number}"))),
        email: Some(format!("customer{number}@example.com")),
        ..PaymentDisplayInfo::default()
    };
    let orders = (1..10).map(|number| (OrderId::new(format!("ord{number}")), name(number)));
    ConsoleOnlySnapshotData {
        set_aside: vec![payment(5), payment(6)],
        orders: orders.collect(),
    }
}

/// Payments 1 to 3 were charged and 4 was charged twice. Payment 5 was declined for good, and 6 can
/// still be paid. Payment 9 is an older double charge that is not open.
fn bad_night() -> Snapshot {
    let stuck: Vec<Record> = (1..=4).map(payment).collect();
    let charged = stuck[..3]
        .iter()
        .map(|one| finding(FindingKind::NotRecorded, one));
    let twice = [4, 9].map(|number| finding(FindingKind::ChargedTwice, &payment(number)));
    let live = vec![LiveReconciliationSummary {
        calibration: Some(LookUpCalibrationResult::Confirmed),
        compared: Some(TimeWindow {
            from: ago(72 * 3_600),
            to: ago(20),
        }),
        expires_at: Some(noon()),
        findings: charged.chain(twice).collect(),
        ..LiveReconciliationSummary::without_reconciliation(
            ProviderName::new("acme-psp"),
            LiveReconciliationStatus::Compared,
        )
    }];
    let unknown = SignalCount {
        signal: Signal::Unknown,
        count: ExactOrCappedCount::Exactly(4),
        money: stuck.iter().filter_map(|one| one.money.clone()).collect(),
        oldest: Some(stuck[0].created_at),
    };
    let off = Signal::ALL
        .into_iter()
        .filter(|one| *one != Signal::Unknown);
    Snapshot {
        at_risk: Some(MoneyAtRisk {
            count: Some(unknown.count),
            money: unknown.money.clone(),
            ..MoneyAtRisk::default()
        }),
        signals: DatabaseQueryOutcome::known(vec![unknown], noon()),
        signals_off: off.map(|one| (one, "not mapped".to_owned())).collect(),
        stuck: DatabaseQueryOutcome::disabled_for_schema("not mapped").into(),
        unknown: DatabaseQueryOutcome::known(stuck, noon()).into(),
        rates: DatabaseQueryOutcome::disabled_for_schema("not mapped"),
        rules: reconciliation_rule_reports(&live, PartialReconciliationPolicy::HoldsSoFar, noon()),
        live,
        set_aside: Some(OpenPaymentCountsWithoutRisk {
            abandoned: 2,
            ..OpenPaymentCountsWithoutRisk::default()
        }),
        survey: Some(Arc::new(BackgroundProviderLookups::new(vec![
            looked_up(5, PaymentState::Declined, "fail"),
            looked_up(6, PaymentState::Abandoned, "escalate"),
        ]))),
        details: Arc::new(details()),
        ..healthy()
    }
}

fn console() -> Console {
    let mut console = Console::with(bad_night(), "ascii", WriteMode::On);
    let all = (1..10).map(payment);
    console.records = all
        .map(|one| (one.id.clone(), record_facts(&one, noon())))
        .collect();
    console
}

fn small_screen(console: &Console) -> String {
    words(&draw(&console.model, 80, 24, console.now))
}

#[test]
fn the_overview_counts_each_payment_once_from_the_saved_findings() {
    insta::assert_snapshot!("overview", small_screen(&console()));
}

#[test]
fn a_list_names_orders_and_has_no_scope_or_key() {
    let mut console = console();
    console.keys("<Enter>");
    insta::assert_snapshot!("list", small_screen(&console));
    console
        .keys("<Enter>")
        .shows("order R101")
        .shows("customer1@example.com")
        .shows("CHARGED BUT NOT RECORDED")
        .shows_not("may or may not");
}

#[test]
fn the_line_of_declined_payments_opens_them() {
    console()
        .keys("jj<Enter>")
        .shows("R105")
        .shows("mark as failed")
        .shows_not("R101");
}

#[test]
fn the_plan_includes_a_final_decline_and_no_payment_that_can_still_be_paid() {
    let planned = console().model.world.ids_for_bulk_resume();
    assert_eq!(planned, [1, 2, 3, 4, 5].map(|number| payment(number).id));
}

#[test]
fn a_payment_is_found_by_its_order_number() {
    console()
        .keys("3/r103<Enter>")
        .shows("R103")
        .shows_not("R101");
}
