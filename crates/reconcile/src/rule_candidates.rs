//! The SQL rules about money only find candidates. Where the provider can be asked, the balance decides their alarm
//! and its amount.
//!
//! Two paid rows are no double charge once one is refunded, and a cancelled order needs no payment once that is
//! refunded. Only the provider knows either.
//!
//! Without a provider, every candidate raises an alarm. I1 counts rows with the same provider id as one charge, and its
//! alarm names no amount for an order that also violates P3 or P5.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::finding::ReconciliationFinding;
use crate::rule::{LOOK_ALIKE_RULE_ID, RuleReport, RuleState, RuleViolation};
use crate::summary::LiveReconciliationSummary;
use payments::finding::{FindingKind, MoneyRule};
use payments::ids::{PaymentId, ProviderRef};
use payments::money::Totals;
use payments::time::{Instant, Seconds};

/// The time after which a conclusion is forgotten. A row that is still a candidate is then read again.
const CONCLUSION_LIFE: Seconds = Seconds(30 * 86_400);

/// The maximum number of rows that are remembered for each question. The newest are kept.
const MAX_REMEMBERED_ROWS: usize = 20_000;

/// The maximum number of candidates whose charges one round reads.
const MAX_CANDIDATES_PER_ROUND: usize = 100;

/// A violation whose charge has not been asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleCandidate {
    pub rule: MoneyRule,
    pub payment: PaymentId,
    pub charge: ProviderRef,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Progress {
    Asked(Instant),
    /// The findings about the row's purchase are all that is wrong with it.
    Judged(Instant),
}

impl Progress {
    fn at(self) -> Instant {
        let (Self::Asked(at) | Self::Judged(at)) = self;
        at
    }
}

/// What live reconciliation has done about the candidates of one database.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CandidateProgress(BTreeMap<MoneyRule, BTreeMap<PaymentId, Progress>>);

impl CandidateProgress {
    fn get(&self, rule: MoneyRule, payment: &PaymentId) -> Option<Progress> {
        self.0.get(&rule)?.get(payment).copied()
    }

    pub(super) fn note_asked(&mut self, rule: MoneyRule, payment: PaymentId, now: Instant) {
        let rows = self.0.entry(rule).or_default();
        if !matches!(rows.get(&payment), Some(Progress::Judged(_))) {
            rows.insert(payment, Progress::Asked(now));
        }
    }

    pub(super) fn note_judged(&mut self, rule: MoneyRule, payment: PaymentId, now: Instant) {
        let rows = self.0.entry(rule).or_default();
        rows.insert(payment, Progress::Judged(now));
    }

    pub(super) fn forget_old_rows(&mut self, now: Instant) {
        for rows in self.0.values_mut() {
            let mut times: Vec<Instant> = rows.values().map(|one| one.at()).collect();
            times.sort_unstable();
            let too_many = times.iter().rev().nth(MAX_REMEMBERED_ROWS).copied();
            let oldest = too_many.max(Some(CONCLUSION_LIFE.before(now)));
            rows.retain(|_, one| Some(one.at()) > oldest);
        }
    }

    /// Returns the violations whose charges this provider should be asked for next.
    pub fn unasked_candidates(&self, rules: &[RuleReport]) -> Vec<RuleCandidate> {
        let violations = rules
            .iter()
            .filter_map(|report| Some((MoneyRule::with_id(&report.rule.id)?, report)))
            .flat_map(|(rule, report)| report.violations().iter().map(move |one| (rule, one)));
        let candidate = |(rule, violation): (MoneyRule, &RuleViolation)| {
            let payment = violation.payment.as_ref()?;
            let charge = violation.reference.as_deref()?;
            self.get(rule, payment).is_none().then(|| RuleCandidate {
                rule,
                payment: payment.clone(),
                charge: ProviderRef::new(charge),
            })
        };
        (violations.filter_map(candidate))
            .take(MAX_CANDIDATES_PER_ROUND)
            .collect()
    }
}

/// Returns a rule's report as the balance sees it. A candidate that no provider has judged stays as it is.
pub fn report_decided_by_balance(
    report: RuleReport,
    progress: &[&CandidateProgress],
    summaries: &[LiveReconciliationSummary],
    now: Instant,
) -> RuleReport {
    let look_alike = (report.rule.id == LOOK_ALIKE_RULE_ID).then_some(MoneyRule::LookAlike);
    let Some(rule) = MoneyRule::with_id(&report.rule.id).or(look_alike) else {
        return report;
    };
    let findings = || {
        summaries
            .iter()
            .flat_map(LiveReconciliationSummary::open_findings)
    };
    let is_judged = |violation: &RuleViolation| {
        let known = |one: &&CandidateProgress| one.get(rule, violation.payment.as_ref()?);
        (progress.iter().filter_map(known)).any(|one| matches!(one, Progress::Judged(_)))
    };
    let candidates = report.violations().iter();
    let breaches: Vec<RuleViolation> = if rule == MoneyRule::PaidTwice {
        let mut by_order: BTreeMap<_, Vec<&ReconciliationFinding>> = BTreeMap::new();
        for finding in findings() {
            by_order
                .entry(finding.order.as_ref())
                .or_default()
                .push(finding);
        }
        let decide = |violation: &RuleViolation| {
            let own = by_order.get(&violation.order.as_ref());
            double_charge(
                violation,
                own.map_or(&[], Vec::as_slice),
                is_judged(violation),
            )
        };
        candidates.filter_map(decide).collect()
    } else if rule == MoneyRule::LookAlike {
        candidates.filter(|one| !is_judged(one)).cloned().collect()
    } else {
        let found: Vec<RuleViolation> = findings()
            .filter(|finding| finding.kind == FindingKind::NoOrder)
            .map(ReconciliationFinding::to_rule_violation)
            .collect();
        let payments: BTreeSet<_> = found.iter().map(|one| one.payment.clone()).collect();
        let open = candidates.filter(|one| !is_judged(one) && !payments.contains(&one.payment));
        open.cloned().chain(found).collect()
    };
    RuleReport {
        state: state_with(report.state, breaches, now),
        ..report
    }
}

/// Returns a violation of rule I1 with the amount that the order's findings support.
fn double_charge(
    violation: &RuleViolation,
    findings: &[&ReconciliationFinding],
    is_judged: bool,
) -> Option<RuleViolation> {
    let twice = findings
        .iter()
        .filter(|one| one.kind == FindingKind::ChargedTwice);
    let too_much: Totals = twice.filter_map(|one| one.money.clone()).collect();
    let is_in_doubt = (findings.iter()).any(|one| {
        matches!(
            one.kind,
            FindingKind::UnknownId | FindingKind::SeveralCharges | FindingKind::Undecided
        )
    });
    let money = match too_much.iter().next() {
        Some(money) => Some(money),
        None if is_in_doubt => None,
        None if is_judged => return None,
        None => violation.money.clone(),
    };
    Some(RuleViolation {
        money,
        ..violation.clone()
    })
}

fn state_with(state: RuleState, breaches: Vec<RuleViolation>, now: Instant) -> RuleState {
    let first = breaches.iter().filter_map(|one| one.at).min();
    match state {
        RuleState::Violated { checked_at, .. } if breaches.is_empty() => RuleState::Holds {
            checked_at,
            reach: crate::rule::RuleCheckCoverage::All(checked_at),
        },
        RuleState::Violated {
            checked_at, since, ..
        } => RuleState::Violated {
            checked_at,
            breaches,
            since,
        },
        RuleState::Holds { .. } | RuleState::NotKnown { .. } if !breaches.is_empty() => {
            RuleState::Violated {
                checked_at: now,
                since: first.unwrap_or(now),
                breaches,
            }
        }
        state @ (RuleState::Holds { .. } | RuleState::NotKnown { .. } | RuleState::Off { .. }) => {
            state
        }
    }
}
