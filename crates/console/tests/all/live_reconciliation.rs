//! Live reconciliation on the console's screens.

use console::WriteMode;
use monitor::snapshot::Snapshot;
use payments::evidence::LookUpCalibrationResult;
use payments::finding::FindingKind;
use payments::ids::{PaymentId, ProviderName, ProviderRef};
use payments::money::Money;
use payments::query::TimeWindow;
use reconcile::rule::{RuleState, RuleViolation};
use reconcile::{
    LiveReconciliationStatus, LiveReconciliationSummary, OpenPaymentCountsWithoutRisk,
    PartialReconciliationPolicy, ReconciliationFinding, reconciliation_rule_reports,
};

use crate::support::console::Console;
use crate::support::samples::{ago, healthy, noon};

fn compared() -> LiveReconciliationSummary {
    LiveReconciliationSummary {
        calibration: Some(LookUpCalibrationResult::Confirmed),
        compared: Some(TimeWindow {
            from: ago(72 * 3_600 + 120),
            to: ago(120),
        }),
        expires_at: Some(noon()),
        ..LiveReconciliationSummary::without_reconciliation(
            ProviderName::new("acme-psp"),
            LiveReconciliationStatus::Compared,
        )
    }
}

fn showing(summary: LiveReconciliationSummary, acting: WriteMode) -> Console {
    let live = vec![summary];
    let snapshot = Snapshot {
        rules: reconciliation_rule_reports(&live, PartialReconciliationPolicy::HoldsSoFar, noon()),
        live,
        set_aside: Some(OpenPaymentCountsWithoutRisk {
            abandoned: 12,
            ..OpenPaymentCountsWithoutRisk::default()
        }),
        ..healthy()
    };
    Console::with(snapshot, "ascii", acting)
}

#[test]
fn ok_names_the_window_its_age_and_the_abandoned_payments() {
    showing(compared(), WriteMode::Off)
        .shows("Nothing stuck")
        .shows("last 72 h compared 2 min ago")
        .shows("12 unpaid checkouts");
}

#[test]
fn a_comparison_that_has_not_ended_or_is_overdue_is_not_known() {
    let not_started = LiveReconciliationSummary::without_reconciliation(
        ProviderName::new("acme-psp"),
        LiveReconciliationStatus::NotStarted,
    );
    let overdue = LiveReconciliationSummary {
        expires_at: Some(ago(1)),
        ..compared()
    };
    for (summary, words) in [
        (not_started, "? Checking"),
        (overdue, "Live reconciliation NOT KNOWN"),
    ] {
        showing(summary, WriteMode::Off)
            .shows(words)
            .shows_not("Nothing stuck");
    }
}

#[test]
fn a_finding_is_acknowledged_only_with_act_a_reason_and_a_ticket() {
    let finding = ReconciliationFinding {
        is_renewal: false,
        settlement_break: None,
        kind: FindingKind::NotRecorded,
        provider: ProviderName::new("acme-psp"),
        charge: ProviderRef::new("ch_7"),
        database: None,
        record: None,
        payment: None,
        order: None,
        money: Some(Money::new(500, "EUR")),
        at: ago(600),
        detail: "no payment of ours has this charge".to_owned(),
        dashboard: Some("https://dashboard.acme.example/ch_7".to_owned()),
    };
    let summary = LiveReconciliationSummary {
        findings: vec![finding.into()],
        ..compared()
    };
    let open = |acting| {
        let mut console = showing(summary.clone(), acting);
        console
            .keys("5<Enter>:")
            .write("acknowledge")
            .keys("<Enter>");
        console
    };
    let link = "https://dashboard.acme.example/ch_7";
    let mut rules = showing(summary.clone(), WriteMode::Off);
    rules.keys("5<Enter>").shows(link).keys("c");
    assert_eq!(rules.copied.last().map(String::as_str), Some(link));

    open(WriteMode::Off)
        .shows("--act")
        .shows_not("Acknowledge a finding");

    let mut console = open(WriteMode::On);
    console
        .shows("ch_7 (EUR 5.00)")
        .keys("<Enter><Enter>")
        .shows("The reason has 0 letters");
    console
        .write("a donation by payment link")
        .keys("<Enter><Enter>")
        .shows("The ticket is not");
    assert_eq!(console.acts, 0);
    console
        .write("INC-7")
        .keys("<Enter>")
        .shows_not("Acknowledge a finding");
    assert_eq!(console.acts, 1);
    let sent = "Acknowledge(acme-psp:not_recorded:ch_7:500)".to_owned();
    assert!(console.effects.contains(&sent), "{:?}", console.effects);
}

/// Returns a console in which payments 7 and 8 violate a critical rule, and the provider agrees with every row.
fn with_violations_of(rule: &str) -> Console {
    let live = vec![compared()];
    let mut rules =
        reconciliation_rule_reports(&live, PartialReconciliationPolicy::HoldsSoFar, noon());
    let breaches = ["7", "8"].map(|payment| RuleViolation {
        scope: None,
        key: None,
        order: None,
        payment: Some(PaymentId::new(payment)),
        reference: None,
        money: None,
        at: Some(ago(600)),
        detail: "it is wrong".to_owned(),
    });
    rule.clone_into(&mut rules[0].rule.id);
    rules[0].state = RuleState::Violated {
        checked_at: noon(),
        breaches: breaches.to_vec(),
        since: ago(600),
    };
    Console::with(
        Snapshot {
            live,
            rules,
            ..healthy()
        },
        "ascii",
        WriteMode::On,
    )
}

#[test]
fn a_rule_about_money_is_acknowledged_only_row_by_row() {
    let mut console = with_violations_of("I1");
    console
        .keys(":")
        .write("acknowledge")
        .keys("<Enter>")
        .shows("First select a finding");
    console
        .keys("5<Enter>:")
        .write("acknowledge")
        .keys("<Enter>")
        .write("paid back by transfer")
        .keys("<Enter>")
        .write("INC-7")
        .keys("<Enter>");
    assert!(
        console.effects.contains(&"Acknowledge(I1:7)".to_owned()),
        "{:?}",
        console.effects
    );
}

#[test]
fn the_rows_that_a_fault_has_left_share_a_reason_and_are_logged_each() {
    let mut console = with_violations_of("I7");
    console
        .keys(":")
        .write("acknowledge")
        .keys("<Enter>")
        .shows("Acknowledge 2 violations");
    console
        .write("the lease is longer now")
        .keys("<Enter>")
        .write("INC-7")
        .keys("<Enter>");
    assert_eq!(console.effects.concat().matches("I7:").count(), 2);
}
