//! Counts and amounts from a truncated list must be shown as lower bounds.

use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::money::Money;
use reconcile::rule::{MAX_VIOLATIONS_PER_RULE, RuleState, RuleViolation};
use reconcile::settlement::Reconciliation;

use crate::support::console::Console;
use crate::support::samples::{healthy, noon};
use crate::support::settlement::breaks;

#[test]
fn truncated_violations_show_the_whole_count_and_a_minimum_amount() {
    let breach = RuleViolation {
        scope: None,
        key: None,
        order: None,
        payment: None,
        reference: None,
        money: Some(Money::new(100, "EUR")),
        at: None,
        detail: "paid twice".to_owned(),
    };
    let mut snapshot = healthy();
    snapshot.rules[0].state = RuleState::Violated {
        checked_at: noon(),
        breaches: vec![breach; MAX_VIOLATIONS_PER_RULE],
        since: noon(),
    };
    Console::showing(snapshot)
        .keys("5")
        .shows("10000+")
        .shows("At least EUR 10,000.00");
}

#[test]
fn truncated_breaks_show_a_minimum_count_and_amount() {
    let truncated = Reconciliation {
        is_truncated: true,
        ..breaks()
    };
    let snapshot = Snapshot {
        reconciliation: DatabaseQueryOutcome::known(truncated, noon()),
        ..healthy()
    };
    Console::showing(snapshot)
        .shows("At least EUR")
        .keys("6")
        .shows("4+ breaks · at least EUR")
        .shows("4 of 4+");
}
