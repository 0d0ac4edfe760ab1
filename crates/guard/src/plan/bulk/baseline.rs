//! The results of the rules before a batch starts, so that existing violations are not blamed on
//! the canary.

use std::collections::BTreeSet;

use payments::rule::{Breach, RuleReport, RuleState};
use payments::time::{Instant, Seconds};

/// A batch does not wait for rules with a longer interval than this. Their last result is used.
const WAITED_FOR: Seconds = Seconds(30);

/// The violations at one moment, and the rules whose result was known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Baseline {
    breaches: BTreeSet<Vec<String>>,
    judged: BTreeSet<String>,
}

impl Baseline {
    /// Records the current results.
    pub fn from_rules(rules: &[RuleReport]) -> Self {
        let judged = |report: &&RuleReport| {
            !matches!(
                report.state,
                RuleState::NotKnown { .. } | RuleState::Off { .. }
            )
        };
        Self {
            breaches: rules
                .iter()
                .flat_map(|r| r.breaches().iter().map(|b| name(r, b)))
                .collect(),
            judged: rules
                .iter()
                .filter(judged)
                .map(|report| report.rule.id.clone())
                .collect(),
        }
    }

    /// Whether no rule had a known result.
    pub fn is_empty(&self) -> bool {
        self.judged.is_empty()
    }

    /// Returns the number of rules that had a known result.
    pub fn len(&self) -> usize {
        self.judged.len()
    }

    /// Describes a new violation, or a rule whose result is no longer known. Either stops the
    /// batch.
    pub fn surprise(&self, rules: &[RuleReport]) -> Option<String> {
        for report in rules {
            if let Some(new) = report
                .breaches()
                .iter()
                .find(|breach| !self.breaches.contains(&name(report, breach)))
            {
                let id = &report.rule.id;
                return Some(format!(
                    "Rule {id} ({}) has a new violation: {}.",
                    report.rule.sentence,
                    whose(new)
                ));
            }
        }
        let known = |id: &String| {
            rules.iter().any(|r| {
                r.rule.id == *id
                    && !matches!(r.state, RuleState::NotKnown { .. } | RuleState::Off { .. })
            })
        };
        let lost = self.judged.iter().find(|id| !known(id))?;
        Some(format!("Whether rule {lost} is now violated is NOT KNOWN."))
    }

    /// Counts the rules that the batch waits for and that have not been checked since `since`.
    pub fn unread(&self, rules: &[RuleReport], since: Instant) -> usize {
        let read = |report: &RuleReport| match &report.state {
            RuleState::Holds { checked_at, .. } | RuleState::Violated { checked_at, .. } => {
                *checked_at > since
            }
            RuleState::NotKnown { .. } | RuleState::Off { .. } => false,
        };
        let waits = |report: &&RuleReport| {
            self.judged.contains(&report.rule.id)
                && report.rule.cadence <= WAITED_FOR
                && !read(report)
        };
        rules.iter().filter(waits).count()
    }
}

/// Returns the identity of a violation. Its detail, such as "for 12 s", is left out because it
/// changes with every check.
fn name(report: &RuleReport, breach: &Breach) -> Vec<String> {
    let said = |text: Option<String>| text.unwrap_or_default();
    vec![
        report.rule.id.clone(),
        said(breach.scope.as_ref().map(ToString::to_string)),
        said(breach.key.as_ref().map(ToString::to_string)),
        said(breach.order.as_ref().map(ToString::to_string)),
        said(breach.payment.as_ref().map(ToString::to_string)),
        said(breach.reference.clone()),
    ]
}

fn whose(breach: &Breach) -> String {
    let record = breach
        .scope
        .as_ref()
        .zip(breach.key.as_ref())
        .map(|(scope, key)| format!("record {scope}/{key}"));
    let payment = || {
        breach
            .payment
            .as_ref()
            .map(|payment| format!("payment {payment}"))
    };
    let order = || breach.order.as_ref().map(|order| format!("order {order}"));
    record
        .or_else(payment)
        .or_else(order)
        .or_else(|| breach.reference.clone())
        .unwrap_or_else(|| breach.detail.clone())
}
