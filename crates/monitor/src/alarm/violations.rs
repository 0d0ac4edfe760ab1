//! Alarms for violated rules. They describe what happened, as in "2 orders were paid more than
//! once".

use super::{Alarm, Consequence, Level};
use crate::snapshot::Snapshot;
use payments::finding::FindingKind;
use payments::policy::ChargeFilter;
use reconcile::is_live_reconciliation_rule;
use reconcile::rule::{RuleReport, RuleState, Severity};

/// The alarm texts of the built-in rules. Each row has the rule's id, the text for one violation, the
/// text for several, and the words after the sum of money. Custom rules use their own description.
#[rustfmt::skip]
const BUILT_IN_RULE_ALARM_TEXTS: &[(&str, &str, &str, &str)] = &[
    ("I1", "order was paid more than once", "orders were paid more than once", "too much"),
    ("I2", "finished request has no stored response", "finished requests have no stored response", ""),
    ("I3", "payment and its record disagree", "payments and their records disagree", ""),
    ("I4", "charge is shared by two payments", "charges are each shared by two payments", ""),
    ("I5", "payment has lost its record: a retry of the deleted key may charge again", "payments have lost their records: retries of deleted keys may charge again", ""),
    ("I6", "payment made a state change that is not allowed", "state changes of payments were not allowed", ""),
    ("I7", "lease was shorter than the provider's timeout: two workers may have charged", "leases were shorter than the provider's timeout: two workers may have charged", ""),
    ("I8", "request got another client's response", "requests got another client's response", ""),
    ("I9", "order was sent with several keys, which can charge it twice", "orders were sent with several keys, which can charge them twice", ""),
    ("I10", "paid order was not published to other systems", "paid orders were not published to other systems", ""),
    ("I11", "provider event was applied twice", "provider events were applied twice", ""),
    ("I12", "charge in the settlement reports matches no payment", "charges in the settlement reports match no payment", ""),
    ("I13", "paid order has stalled or is being rolled back", "paid orders have stalled or are being rolled back", ""),
    ("I14", "payment was marked failed without a provider response: it may be charged", "payments were marked failed without a provider response: they may be charged", ""),
    ("I15", "key was refused although its retry was valid", "keys were refused although their retries were valid", ""),
    ("I17", "paid payment has no paid order", "paid payments have no paid order", ""),
    ("I18", "paid payment has an order of unknown status", "paid payments have orders of unknown status", ""),
    ("I19", "capture or reversal in the provider's events differs from our payments", "captures or reversals in the provider's events differ from our payments", ""),
    ("I20", "payment repeats one that the same customer made shortly before", "payments repeat ones that the same customers made shortly before", ""),
    ("P1", "charge is not recorded as paid in our database", "charges are not recorded as paid in our database", ""),
    ("P2", "extra charge was made for an order that is already paid", "extra charges were made for orders that are already paid", "too much"),
    ("P3", "paid payment has no charge of its amount", "paid payments have no charge of their amount", ""),
    ("P4", "refund or dispute differs from our database", "refunds or disputes differ from our database", ""),
    ("P5", "paid payment was not found at the provider", "paid payments were not found at the provider", ""),
    ("P6", "hold was left behind or expires within a day", "holds were left behind or expire within a day", ""),
    ("P7", "order has several charges that may be one purchase", "orders have several charges that may be one purchase", ""),
    ("P8", "charge cannot be judged until unstuck init has decided the mapping", "charges cannot be judged until unstuck init has decided the mapping", ""),
];

pub(super) fn rule_violation_alarms(snapshot: &Snapshot) -> Vec<Alarm> {
    let mut alarms = Vec::new();
    let mut unchecked = Vec::new();
    for report in &snapshot.rules {
        match &report.state {
            RuleState::Holds { .. } | RuleState::Off { .. } => {}
            RuleState::NotKnown { why } => unchecked.push((&report.rule.id, why)),
            RuleState::Violated { since, .. } => {
                let level = match report.rule.severity {
                    Severity::Critical => Level::Critical,
                    Severity::Unclear => Level::NotKnown,
                    Severity::Caution => Level::Caution,
                };
                let (what, consequence) = describe_violations(report);
                let next = format!("See rule {} in tab 5. {}", report.rule.id, report.rule.next);
                let rule = Some(report.rule.id.clone());
                let money = report.total_violation_amount();
                // A row with only a date counts as changed at that day's end, but no alarm begins in the future.
                let since = Some(snapshot.db_now.min(*since));
                let mut alarm = Alarm {
                    consequence,
                    count: u64::try_from(report.violations().len()).unwrap_or(u64::MAX),
                    money,
                    since,
                    rule,
                    ..Alarm::new(&report.rule.id, level, what, next)
                };
                if report.rule.id == FindingKind::NotRecorded.rule_id() {
                    mention_foreign_charges(&mut alarm, snapshot);
                }
                if report.rule.id == FindingKind::Undecided.rule_id() {
                    mention_renewals(&mut alarm, snapshot);
                }
                alarms.push(alarm);
            }
        }
    }
    if let Some((id, why)) = unchecked.first() {
        let more = unchecked.len().saturating_sub(1);
        let others = if more == 0 {
            String::new()
        } else {
            format!(" and {more} more")
        };
        let why = why.trim_end_matches('.');
        let what = if unchecked
            .iter()
            .all(|(id, _)| is_live_reconciliation_rule(id))
        {
            format!("Live reconciliation NOT KNOWN: {why}")
        } else {
            format!("Rule {id}{others} NOT KNOWN: {why}")
        };
        alarms.push(Alarm::new(
            "rules_not_known",
            Level::NotKnown,
            what,
            "Tab 5 shows which rules could not be checked, and why.",
        ));
    }
    alarms
}

/// Says how to leave out the unrecorded charges that may not be this service's. The status line of `check` has no next
/// step, so that is part of the consequence.
fn mention_foreign_charges(alarm: &mut Alarm, snapshot: &Snapshot) {
    let foreign = snapshot
        .open_findings()
        .filter(|found| found.may_be_foreign());
    let count = u64::try_from(foreign.count()).unwrap_or(u64::MAX);
    if count == 0 {
        return;
    }
    let which = match (alarm.count, count) {
        (1, _) => "It may be a renewal".to_owned(),
        (_, 1) => "One of them may be a renewal".to_owned(),
        _ => format!("{count} of them may be renewals"),
    };
    alarm.consequence = Some(Consequence::Other(format!(
        "{which} or another application's. If so, write compare_only = {{ \"metadata.app\" = \"shop\" }} \
         under [policy], with a field that only your own charges have."
    )));
    if count == alarm.count {
        alarm.next = String::from(
            "See rule P1 in tab 5, and check in the provider's dashboard whose each charge is.",
        );
    }
}

fn mention_renewals(alarm: &mut Alarm, snapshot: &Snapshot) {
    let renewals = snapshot.open_findings().filter(|found| found.is_renewal);
    if u64::try_from(renewals.count()) != Ok(alarm.count) {
        return;
    }
    let line = ChargeFilter::WITHOUT_RENEWALS;
    alarm.what = format!("No renewal has a payment row ({} found)", alarm.count);
    "See rule P8 in tab 5.".clone_into(&mut alarm.next);
    alarm.consequence = Some(Consequence::Other(format!(
        "If your service records none, write {line} under [policy]."
    )));
}

/// Returns a summary of a rule's violations, and a sentence about the money affected.
pub fn describe_violations(report: &RuleReport) -> (String, Option<Consequence>) {
    let is_one = report.violations().len() == 1 && !report.may_be_truncated();
    let count = report.violation_count_label();
    let Some((_, one, several, money)) = BUILT_IN_RULE_ALARM_TEXTS
        .iter()
        .find(|(id, ..)| *id == report.rule.id)
    else {
        let s = if is_one { "" } else { "s" };
        let unclear = if report.rule.severity == Severity::Unclear {
            "could not be checked against a rule"
        } else {
            "violated a rule"
        };
        return (
            format!("{count} row{s} {unclear}"),
            Some(Consequence::Other(format!(
                "The rule: {}",
                report.rule.sentence
            ))),
        );
    };
    // Several paid rows without an amount are not confirmed as a double charge.
    if report.rule.id == "I1"
        && report
            .violations()
            .iter()
            .any(|violation| violation.money.is_none())
    {
        let orders = if is_one { "order has" } else { "orders have" };
        return (
            format!("{count} {orders} several paid payment rows"),
            Some(Consequence::Other(
                "Refund only what triage names.".to_owned(),
            )),
        );
    }
    let what = format!("{count} {}", if is_one { one } else { several });
    let total = report.total_violation_amount();
    // Without a provider, only one payment is counted for an order that was paid three times.
    let consequence = if money.is_empty() || total.is_empty() {
        None
    } else {
        Some(Consequence::Money(format!("At least {total} {money}.")))
    };
    (what, consequence)
}
