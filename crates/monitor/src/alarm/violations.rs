//! Broken rules, told as what happened: "2 orders were paid more than once", not as the rule.

use super::{Alarm, Level};
use crate::snapshot::Snapshot;
use payments::live::is_live_rule;
use payments::rule::{RuleReport, RuleState, Severity};

/// What the rows of a rule are: its id, one, several, and what their money is. A rule without a row here is told by its
/// own sentence.
#[rustfmt::skip]
const TOLD: &[(&str, &str, &str, &str)] = &[
    ("I1", "order was paid more than once", "orders were paid more than once", "too much"),
    ("I2", "finished request has no stored answer", "finished requests have no stored answer", ""),
    ("I3", "payment and its record disagree", "payments and their records disagree", ""),
    ("I4", "charge is booked on two payments", "charges are booked on two payments", ""),
    ("I5", "payment has lost its record: a retry may charge again", "payments have lost their records: retries may charge again", ""),
    ("I6", "change of a payment's state that may not happen", "changes of a payment's state that may not happen", ""),
    ("I7", "lease was shorter than the provider's time-out: two workers may have charged", "leases were shorter than the provider's time-out: two workers may have charged", ""),
    ("I8", "request got another client's answer", "requests got another client's answer", ""),
    ("I9", "order came with several keys: it may be paid twice", "orders came with several keys: they may be paid twice", ""),
    ("I10", "paid order was not announced to other systems", "paid orders were not announced to other systems", ""),
    ("I11", "provider event was applied twice", "provider events were applied twice", ""),
    ("I12", "charge of the settlement reports fits no payment of ours", "charges of the settlement reports fit no payment of ours", ""),
    ("I13", "paid order stands still or is being undone", "paid orders stand still or are being undone", ""),
    ("I14", "payment was called failed without an answer: it may be charged", "payments were called failed without an answer: they may be charged", ""),
    ("I15", "key was refused an honest retry", "keys were refused an honest retry", ""),
    ("P1", "charge that no payment of ours shows as paid", "charges that no payment of ours shows as paid", ""),
    ("P2", "charge too many for an order that is paid", "charges too many for orders that are paid", "too much"),
    ("P3", "paid payment has no charge of its amount", "paid payments have no charge of their amount", ""),
    ("P4", "refund or dispute is not as our rows say", "refunds or disputes are not as our rows say", ""),
    ("P5", "paid payment has an id that the provider does not know", "paid payments have ids that the provider does not know", ""),
];

pub(super) fn alarms(snapshot: &Snapshot) -> Vec<Alarm> {
    let mut alarms = Vec::new();
    let mut unjudged = Vec::new();
    for report in &snapshot.rules {
        match &report.state {
            RuleState::Holds { .. } | RuleState::Off { .. } => {}
            RuleState::NotKnown { why } => unjudged.push((&report.rule.id, why)),
            RuleState::Violated { since, .. } => {
                let level = match report.rule.severity {
                    Severity::Critical => Level::Critical,
                    Severity::Unclear => Level::NotKnown,
                    Severity::Caution => Level::Caution,
                };
                let (what, means) = told(report);
                let next = format!(
                    "5 lists them (rule {}). {}",
                    report.rule.id, report.rule.next
                );
                let rule = Some(report.rule.id.clone());
                let (money, since) = (report.money(), Some(*since));
                alarms.push(Alarm {
                    means,
                    money,
                    since,
                    rule,
                    ..Alarm::new(&report.rule.id, level, what, next)
                });
            }
        }
    }
    if let Some((id, why)) = unjudged.first() {
        let more = unjudged.len().saturating_sub(1);
        let others = if more == 0 {
            String::new()
        } else {
            format!(" and {more} more")
        };
        let why = why.trim_end_matches('.');
        let what = if unjudged.iter().all(|(id, _)| is_live_rule(id)) {
            format!("Live reconciliation NOT KNOWN: {why}")
        } else {
            format!("Rule {id}{others} NOT KNOWN: {why}")
        };
        alarms.push(Alarm::new(
            "rules_not_known",
            Level::NotKnown,
            what,
            "5 shows which, and why.",
        ));
    }
    alarms
}

/// What happened, and what it means for the money.
pub fn told(report: &RuleReport) -> (String, String) {
    let count = report.count();
    let Some((_, one, several, money)) = TOLD.iter().find(|(id, ..)| *id == report.rule.id) else {
        let s = if count == "1" { "" } else { "s" };
        let unclear = if report.rule.severity == Severity::Unclear {
            "cannot be judged"
        } else {
            "should not be"
        };
        return (
            format!("{count} row{s} that {unclear}"),
            format!("The rule: {}", report.rule.sentence),
        );
    };
    let what = format!("{count} {}", if count == "1" { one } else { several });
    let total = report.money();
    // Of an order that was paid three times one payment is named.
    let means = if money.is_empty() || total.is_empty() {
        String::new()
    } else {
        format!("At least {total} {money}.")
    };
    (what, means)
}
