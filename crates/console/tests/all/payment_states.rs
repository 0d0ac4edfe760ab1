//! A shop without idempotency records on a bad night: each payment has one state on every screen.

use std::sync::Arc;

use console::WriteMode;
use guard::log::LogEntry;
use guard::standing::Standing;
use monitor::snapshot::{ConsoleOnlySnapshotData, Signal, SignalCount, Snapshot};
use monitor::survey::Survey;
use payments::answer::DatabaseQueryOutcome;
use payments::balance::PaymentState;
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookUpCalibrationResult, LookupOutcome,
};
use payments::finding::FindingKind;
use payments::ids::{EvidenceId, LogId, Operator, OrderId, ProviderName, ProviderRef};
use payments::money::{ExactOrCappedCount, MoneyAtRisk, Totals};
use payments::names::PaymentDisplayInfo;
use payments::next_step::NextStep;
use payments::query::TimeWindow;
use payments::record::{Lease, Record, RecoveryPoint};
use payments::resume::{ResumeKind, UnchargedStep};
use reconcile::rule::RuleState;
use reconcile::{
    LiveReconciliationStatus, LiveReconciliationSummary, OpenPaymentCountsWithoutRisk,
    PartialReconciliationPolicy, ReconciliationFinding, reconciliation_rule_reports,
};

use crate::support::console::Console;
use crate::support::mock_store::{MockStore, oldest};
use crate::support::rendered::{draw, words};
use crate::support::samples::{ago, charge, healthy, noon, record, record_facts};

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
        is_renewal: false,
        settlement_break: None,
    }
}

fn looked_up(number: u64, state: PaymentState, next: NextStep) -> Standing {
    let record = payment(number);
    Standing::new(record.id, record.version, ago(5), state, next)
}

fn details() -> ConsoleOnlySnapshotData {
    let name = |number: u64| PaymentDisplayInfo {
        order_code: Some(OrderId::new(format!("R10{number}"))),
        email: Some(format!("customer{number}@example.com")),
        ..PaymentDisplayInfo::default()
    };
    let orders = (1..10).map(|number| (OrderId::new(format!("ord{number}")), name(number)));
    ConsoleOnlySnapshotData {
        work: monitor::work::RecentWork::default(),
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
        findings: charged.chain(twice).map(Into::into).collect(),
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
        survey: Some(Arc::new(Survey::new(vec![
            looked_up(
                5,
                PaymentState::Declined,
                NextStep::Resume(ResumeKind::Fail),
            ),
            looked_up(6, PaymentState::Abandoned, NextStep::Escalate),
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
fn an_answer_outlasts_an_outage_and_shows_its_age() {
    let adopt = NextStep::Resume(ResumeKind::Adopt);
    let charged = looked_up(1, PaymentState::Charged, adopt);
    let failed = looked_up(1, PaymentState::NotKnown, NextStep::LookUp);
    assert!(charged.outlasts(&failed));
    assert!(!charged.outlasts(&looked_up(1, PaymentState::Refunded, NextStep::Wait)));
    assert!(!failed.outlasts(&failed));

    let mut lookups = Survey::new(vec![charged]);
    lookups.kept_since = Some(ago(420));
    let mut snapshot = bad_night();
    snapshot.survey = Some(Arc::new(lookups));
    let screen = small_screen(&Console::with(snapshot, "ascii", WriteMode::On));
    assert!(screen.contains("are up to 7 min old"), "{screen}");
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
fn a_line_of_the_checklist_opens_its_payments_or_the_page_of_the_only_one() {
    console()
        .keys("<Enter>")
        .shows("R101")
        .shows_not("R105")
        .keys("1j<Enter>")
        .shows("Overview >")
        .shows("R105")
        .shows_not("R101");
}

#[test]
fn a_payment_is_found_by_its_order_number() {
    console()
        .keys("2/r103<Enter>")
        .shows("R103")
        .shows_not("R101");
}

/// Returns the lines of the checklist and the next step, with single spaces.
fn checklist_of(console: &Console) -> Vec<String> {
    let screen = words(&draw(&console.model, 80, 24, console.now));
    let lines = screen
        .lines()
        // The header, the tabs, the tiles and the headline come first.
        .skip(7)
        .take_while(|line| !line.starts_with('+'))
        .map(|line| line.trim_matches(['|', '>', ' ']))
        // The headline's sentence has no columns.
        .filter(|line| line.split("  ").filter(|cell| !cell.is_empty()).count() > 2);
    let lines = lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    lines
        .filter(|line| {
            line.starts_with(|first: char| first.is_ascii_digit()) || line.starts_with("Next")
        })
        .collect()
}

/// Payments 1 to 3 and 5 are done. What is left of payments 4 and 9 is in `left`.
fn after_the_resume(left: &[(u64, FindingKind)]) -> Snapshot {
    let mut snapshot = bad_night();
    let findings = left
        .iter()
        .map(|(number, kind)| finding(*kind, &payment(*number)));
    snapshot.live[0].findings = findings.map(Into::into).collect();
    snapshot.rules = reconciliation_rule_reports(
        &snapshot.live,
        PartialReconciliationPolicy::HoldsSoFar,
        noon(),
    );
    snapshot.unknown = DatabaseQueryOutcome::known(Vec::new(), noon()).into();
    let none = SignalCount {
        signal: Signal::Unknown,
        count: ExactOrCappedCount::Exactly(0),
        money: Totals::default(),
        oldest: None,
    };
    snapshot.signals = DatabaseQueryOutcome::known(vec![none], noon());
    (snapshot.at_risk, snapshot.set_aside) = (None, None);
    snapshot.details = Arc::default();
    snapshot
}

#[test]
fn a_charged_payment_that_is_not_stuck_yet_is_not_promised_to_the_plan() {
    let mut snapshot = bad_night();
    let young = finding(FindingKind::NotRecorded, &payment(7));
    snapshot.live[0].findings.push(young.into());
    let adopt = NextStep::Resume(ResumeKind::Adopt);
    let lookups = vec![looked_up(7, PaymentState::Charged, adopt)];
    snapshot.survey = Some(Arc::new(Survey::new(lookups)));
    let lines = checklist_of(&Console::with(snapshot, "ascii", WriteMode::On));
    for line in [
        "1 charged but not recorded EUR 10.00 wait",
        "Next F resume 3: mark as paid (shows the plan first)",
    ] {
        assert!(lines.iter().any(|shown| shown == line), "{lines:#?}");
    }
}

#[test]
fn a_stored_lookup_that_has_become_too_old_does_not_take_a_payment_out_of_the_plan() {
    let mut snapshot = bad_night();
    let background = Standing {
        at: ago(500),
        ..looked_up(
            1,
            PaymentState::Charged,
            NextStep::Resume(ResumeKind::Adopt),
        )
    };
    snapshot.survey = Some(Arc::new(Survey::new(vec![background])));
    let mut console = Console::with(snapshot, "ascii", WriteMode::On);
    let before = checklist_of(&console);

    let mut history = record_facts(&payment(1), noon());
    history.evidence.push(Evidence {
        id: Some(EvidenceId(31)),
        operator: Operator::new("kim"),
        provider: ProviderName::new("acme-psp"),
        started_at: ago(400),
        outcome: LookupOutcome::Found {
            observed: vec![charge(&payment(1), ChargeStatusClass::Succeeded)],
            unanswered: None,
            others: AbsenceCertainty::Consistent,
        },
        disputed: None,
        steps: Vec::new(),
    });
    console.records.insert(payment(1).id, history);
    console.keys("<Enter><Enter>").shows("order R101");
    console.keys("1");
    assert_eq!(checklist_of(&console), before);
}

#[test]
fn a_finding_needs_nobody_while_its_lookup_says_to_wait() {
    let step_after = |lookups| {
        let mut snapshot = after_the_resume(&[(9, FindingKind::HoldLapsed)]);
        snapshot.survey = Some(Arc::new(Survey::new(lookups)));
        checklist_of(&Console::with(snapshot, "ascii", WriteMode::On)).remove(0)
    };
    assert_eq!(
        step_after(Vec::new()),
        "1 with a lapsed hold EUR 10.00 Enter open and decide"
    );
    assert_eq!(
        step_after(vec![looked_up(9, PaymentState::Declined, NextStep::Wait)]),
        "1 with a lapsed hold EUR 10.00 wait"
    );
}

#[test]
fn the_checklist_stays_until_the_last_purchase_has_left_it() {
    let mut console = console();
    assert_eq!(
        checklist_of(&console),
        [
            "3 charged but not recorded EUR 30.00 F mark as paid",
            "1 declined EUR 10.00 F mark as failed",
            "2 charged twice EUR 20.00 Enter refund list",
            "Next F resume 4: 3 as paid, 1 as failed (shows the plan first)",
        ]
    );
    console
        .model
        .data
        .server
        .as_mut()
        .unwrap()
        .allows_corrections = true;
    let refunded = (9, FindingKind::RefundedStillOpen);
    console.poll(after_the_resume(&[
        (4, FindingKind::ChargedTwice),
        refunded,
    ]));
    assert_eq!(
        checklist_of(&console),
        [
            "1 charged twice EUR 10.00 Enter refund list",
            "1 refunded, still open EUR 10.00 F mark as reversed",
            "Next Enter list the refund of 1 double charge",
        ]
    );
    console.poll(after_the_resume(&[(4, FindingKind::NotRecorded), refunded]));
    assert_eq!(
        checklist_of(&console)[2],
        "Next F resume 2: 1 as paid, 1 as reversed (shows the plan first)"
    );
    console.poll(after_the_resume(&[]));
    assert!(checklist_of(&console).is_empty());
}

#[test]
fn the_refund_list_names_the_charge_to_refund_and_the_one_to_keep_and_one_key_writes_the_sheet() {
    let mut console = Console::with(
        after_the_resume(&[(4, FindingKind::ChargedTwice)]),
        "dark",
        WriteMode::On,
    );
    console.store = MockStore::telling("deleted");
    let mut case = console.store.cases.remove(&oldest()).unwrap();
    case.found = vec![payment(4).id];
    for row in case.payments.iter_mut().flatten() {
        row.provider = Some(ProviderName::new("acme-psp"));
    }
    console.store.cases.insert(payment(4).id, case);
    console
        .keys("<Enter>")
        .shows("Refund list")
        .shows("REFUND")
        .shows("KEEP");
    let writes = |console: &Console| {
        console
            .effects
            .iter()
            .filter(|one| one.contains("WriteSheet"))
            .count()
    };
    assert_eq!(writes(&console), 0);
    console.keys("e").shows("Make these refunds at");
    assert_eq!(writes(&console), 1);
    console
        .keys("<Esc>")
        .shows("make the refund of the sheet at");
}

#[test]
fn the_headline_says_that_it_is_asking_until_the_provider_has_answered() {
    let mut snapshot = bad_night();
    (snapshot.live, snapshot.rules) = (Vec::new(), Vec::new());
    snapshot.survey = Some(Arc::default());
    let mut console = Console::with(snapshot, "dark", WriteMode::On);
    console.shows("? Asking acme-psp").shows_not("!! 4");
    console.poll(bad_night());
    console
        .shows("!! 5 purchases need attention")
        .shows_not("ASKING");
}

#[test]
fn the_next_shift_reads_what_was_done() {
    let mut snapshot = after_the_resume(&[]);
    let done = LogEntry {
        id: LogId(7),
        at: ago(6 * 3_600),
        entry: "outcome".to_owned(),
        action: "adopt".to_owned(),
        target: Some(payment(1).id),
        operator: Some(Operator::new("kim")),
        session_user: "kim".to_owned(),
        environment: "production".to_owned(),
        plan_hash: None,
        reason: None,
        ticket: Some("INC-7".to_owned()),
        result: Some("done".to_owned()),
        detail: None,
        intent: None,
    };
    Arc::make_mut(&mut snapshot.details)
        .work
        .add(&[done], noon());
    Console::with(snapshot, "dark", WriteMode::Off)
        .shows("Done   1 marked as paid, by kim under INC-7, until 08:03Z")
        .shows_not("incident report");
}

#[test]
fn without_records_the_tile_the_tab_and_the_headline_agree() {
    let mut console = Console::showing(bad_night());
    console
        .shows("│ !! 4 payments ")
        .shows("│ ok 0 payments ")
        .shows("│ 4 payments stuck. Customers were charged.")
        .shows("not configured");
    console
        .keys("2")
        .shows("!! 4 payments stuck")
        .shows("row 1 of 4");
    console
        .keys("3")
        .shows("ok 0 payments with unknown outcome");
    console.keys("4").shows("add [responses]");
}

#[test]
fn a_rule_that_timed_out_does_not_take_the_headline_from_open_payments() {
    let mut snapshot = Snapshot {
        signals: healthy().signals,
        at_risk: None,
        unknown: healthy().unknown,
        live: Vec::new(),
        rules: healthy().rules,
        ..bad_night()
    };
    snapshot.rules[0].state = RuleState::NotKnown {
        why: "it timed out".into(),
    };
    Console::showing(snapshot)
        .shows("─ ! Payments are still open ─")
        .shows("NOT KNOWN: it timed out");
}

#[test]
fn records_without_a_charge_are_planned_from_their_own_line() {
    let uncharged = (1..=4).map(|number| Standing {
        in_group: Some(UnchargedStep::LetRetry),
        ..looked_up(
            number,
            PaymentState::NoCharge,
            NextStep::Resume(ResumeKind::LetRetry),
        )
    });
    let snapshot = Snapshot {
        live: Vec::new(),
        survey: Some(Arc::new(Survey::new(uncharged.collect()))),
        ..bad_night()
    };
    let mut console = Console::with(snapshot, "dark", WriteMode::On);
    console.shows("resume 4: let the service retry");
    console
        .keys("<Enter>")
        .shows("The next lookup follows in")
        .shows("wait for the plan to let the service retry");
    assert!(console.model.dialog.is_none(), "the dashboard stays");
    console
        .keys("<Esc>")
        .shows("resume 4: let the service retry");
    assert_eq!(console.acts, 0);
}
