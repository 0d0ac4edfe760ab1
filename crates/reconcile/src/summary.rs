//! The summary of a comparison for the console and `check`, and the rules P1 to P8 that report its
//! findings.

use std::ops::Deref;

use serde::{Deserialize, Serialize};

use crate::capabilities::ReconciliationBlindSpot;
use crate::finding::ReconciliationFinding;
use crate::rule::{RuleCheckCoverage, RuleMetadata, RuleReport, RuleState, Severity};
use crate::shared::Shared;
use crate::webhooks::UndeliveredWebhooks;
use payments::evidence::{AppliedStatement, LookUpCalibrationResult};
use payments::finding::FindingKind;
use payments::ids::ProviderName;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age, format_duration_for_prose};

const UNFINISHED_RECONCILIATION_HINT: &str = "The next run continues. To finish now, run check --audit without \
    --wait, or shorten `compare_back` in [policy]";

/// How complete the live reconciliation with a provider is, and so whether a lack of findings can be trusted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum LiveReconciliationStatus {
    NotStarted,
    /// Only the newest part of the reconciliation window has been compared so far, or a charge has just been paid.
    CatchingUp,
    Compared,
    /// Some or all of the provider's charges are deliberately left out of live reconciliation.
    Partial {
        why: String,
    },
    NotKnown {
        why: String,
    },
}

/// The result of comparing one provider's charges with the payment rows, as it is reported for one database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveReconciliationSummary {
    pub provider: ProviderName,
    pub status: LiveReconciliationStatus,
    pub calibration: Option<LookUpCalibrationResult>,
    /// The period that has been reconciled with the provider without a gap.
    pub compared: Option<TimeWindow>,
    /// The time at which this reconciliation result becomes too old to rely on.
    pub expires_at: Option<Instant>,
    /// The number of charge lists and single charges that the last reconciliation round read from the provider.
    pub requests: usize,
    /// The findings that nobody has acknowledged, oldest first.
    pub findings: Vec<Shared<ReconciliationFinding>>,
    pub acknowledged: usize,
    /// The findings that `acknowledged` counts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub acknowledged_findings: Vec<ReconciliationFinding>,
    /// The double charges that were refunded in the last 30 days, as they had been found.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refunded_doubles: Vec<ReconciliationFinding>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_covered: Vec<ReconciliationBlindSpot>,
    #[serde(default, skip_serializing_if = "UndeliveredWebhooks::is_empty")]
    pub webhooks: UndeliveredWebhooks,
}

impl LiveReconciliationSummary {
    pub fn open_findings(&self) -> impl Iterator<Item = &ReconciliationFinding> {
        self.findings.iter().map(Deref::deref)
    }

    /// Has each charge that names none of our rows name the payments whose stated `none` it may contradict.
    pub fn name_denied_payments(&mut self, statements: &[AppliedStatement], database: usize) {
        for finding in &mut self.findings {
            if !finding.may_be_foreign() {
                continue;
            }
            let Some(money) = &finding.money else {
                continue;
            };
            let denied = statements.iter().filter(|stated| {
                stated.provider.as_ref() == Some(&finding.provider)
                    && stated.may_have_denied(money, finding.at)
            });
            let name = |stated: &AppliedStatement| match &stated.payment {
                Some(payment) => format!("payment {payment}"),
                None => stated.id.to_string(),
            };
            let names: Vec<String> = denied.map(name).collect();
            if names.is_empty() {
                continue;
            }
            *finding = Shared::from(ReconciliationFinding {
                database: Some(database),
                detail: format!(
                    "no row records it, and it fits {}, which a person has stated to have no charge",
                    names.join(" or ")
                ),
                ..ReconciliationFinding::clone(finding)
            });
        }
    }

    /// Returns the summary of a live reconciliation that has not taken place.
    pub fn without_reconciliation(
        provider: ProviderName,
        status: LiveReconciliationStatus,
    ) -> Self {
        Self {
            provider,
            status,
            calibration: None,
            compared: None,
            webhooks: UndeliveredWebhooks::default(),
            expires_at: None,
            requests: 0,
            findings: Vec::new(),
            acknowledged: 0,
            acknowledged_findings: Vec::new(),
            refunded_doubles: Vec::new(),
            not_covered: Vec::new(),
        }
    }

    /// Returns when the provider was asked. That is after the end of the reconciliation window if the provider's list
    /// of charges lags.
    pub fn provider_queried_at(&self) -> Option<Instant> {
        for gap in &self.not_covered {
            if let ReconciliationBlindSpot::NewestCharges { since, lag } = gap {
                return Some(lag.after(*since));
            }
        }
        Some(self.compared?.to)
    }

    /// Says how long a period was reconciled and how long ago, as in `72 h compared 2 min ago`.
    pub fn describe_compared_period(&self, now: Instant) -> Option<String> {
        let TimeWindow { from, to } = self.compared?;
        let length = age(from, to);
        let length = match length.0 / 3_600 {
            0..2 => format_duration_for_prose(length),
            hours => format!("{hours} h"),
        };
        Some(format!(
            "{length} compared {} ago",
            format_duration_for_prose(age(to, now))
        ))
    }

    /// Summarises the result of live reconciliation in a sentence without a full stop. Returns `None` if live
    /// reconciliation has not run.
    pub fn summary_sentence(&self, now: Instant) -> Option<String> {
        if !matches!(
            self.status,
            LiveReconciliationStatus::Compared | LiveReconciliationStatus::CatchingUp
        ) {
            return None;
        }
        let mut sentence = format!(
            "Charges at {}: last {}",
            self.provider,
            self.describe_compared_period(now)?
        );
        if self.acknowledged > 0 {
            sentence = format!("{sentence}, {} acknowledged", self.acknowledged);
        }
        if let Some(calibration @ LookUpCalibrationResult::NoPaidRows) = &self.calibration {
            sentence = format!("{sentence}; {}", calibration.describe());
        }
        if !self.not_covered.is_empty() {
            let gaps: Vec<String> = self
                .not_covered
                .iter()
                .map(ReconciliationBlindSpot::describe)
                .collect();
            sentence = format!("{sentence}. Not covered: {}", gaps.join("; "));
        }
        Some(sentence)
    }

    /// Says how far a live reconciliation got before it was cut short, and how to finish it.
    pub fn describe_unfinished_progress(&self, now: Instant) -> Option<String> {
        let is_unfinished = matches!(
            self.status,
            LiveReconciliationStatus::NotStarted | LiveReconciliationStatus::CatchingUp
        );
        self.not_known_reason(PartialReconciliationPolicy::IsNotKnown, now)
            .filter(|_| is_unfinished)
    }

    /// Returns the reason, if there is one, why a reconciliation rule is reported as NOT KNOWN although no mismatch was
    /// found.
    fn not_known_reason(
        &self,
        unfinished: PartialReconciliationPolicy,
        now: Instant,
    ) -> Option<String> {
        let provider = &self.provider;
        let why = match (&self.status, self.compared) {
            (LiveReconciliationStatus::Partial { .. }, _) => return None,
            (LiveReconciliationStatus::NotKnown { why }, _) => why.clone(),
            (LiveReconciliationStatus::NotStarted | LiveReconciliationStatus::CatchingUp, _)
                if unfinished == PartialReconciliationPolicy::IsNotKnown =>
            {
                let asks_rows = self.not_covered.contains(&ReconciliationBlindSpot::NoList);
                let is_just_paid =
                    |gap: &_| matches!(gap, ReconciliationBlindSpot::JustPaid { .. });
                let progress = match self.describe_compared_period(now) {
                    _ if self.not_covered.iter().any(is_just_paid) => {
                        return Some(format!(
                            "a pending charge at {provider} is now paid, and the shop still has time to record it. Check again in a minute"
                        ));
                    }
                    _ if asks_rows => "some unpaid payments have not been looked up yet".to_owned(),
                    Some(extent) if self.status == LiveReconciliationStatus::CatchingUp => {
                        format!("so far only the last {extent}")
                    }
                    Some(extent) => format!("the last {extent}, but some charges are still unread"),
                    None => "no part of the window is finished yet".to_owned(),
                };
                format!("{progress}. {UNFINISHED_RECONCILIATION_HINT}")
            }
            (LiveReconciliationStatus::NotStarted, _) | (_, None) => {
                "the comparison is still running".to_owned()
            }
            _ if self.expires_at.is_some_and(|at| at < now) => {
                format!("the last {}", self.describe_compared_period(now)?)
            }
            (LiveReconciliationStatus::CatchingUp | LiveReconciliationStatus::Compared, _) => {
                return None;
            }
        };
        Some(format!("charges at {provider} are not compared: {why}"))
    }
}

/// Selects how a reconciliation rule is reported when only the newest part of the reconciliation window has been
/// compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PartialReconciliationPolicy {
    /// A rule with no violation in the compared part is reported as satisfied so far. The console uses this policy,
    /// because it also shows how much of the window was compared.
    HoldsSoFar,
    /// The reconciliation rule is reported as NOT KNOWN, because an exit code cannot express a partial result.
    IsNotKnown,
}

/// The id, severity, sentence and advice on what to do next of each live reconciliation rule.
const LIVE_RECONCILIATION_RULES: [(&str, Severity, &str, &str); 8] = [
    (
        "P1",
        Severity::Critical,
        "Every charge at the provider is recorded as a paid payment.",
        "The customer was charged, but our database does not show it. Check the order in tab \
         7 or with unstuck triage before anybody pays again.",
    ),
    (
        "P2",
        Severity::Critical,
        "No order has two charges at the provider.",
        "Check the order in tab 7 or with unstuck triage, to see whether a charge still has \
         to be refunded.",
    ),
    (
        "P3",
        Severity::Critical,
        "Every paid payment has a charge of its amount.",
        "Stop the delivery if you can, and check the order in tab 7 or with unstuck triage.",
    ),
    (
        "P4",
        Severity::Caution,
        "Our database shows the provider's refunds and disputes.",
        "Book the refund or dispute in your application, or acknowledge the finding with \
         :acknowledge. Resume a payment that is refunded and still open.",
    ),
    (
        "P5",
        Severity::Unclear,
        "The provider knows every paid payment that stores an id or names that provider.",
        "Check with unstuck triage whether it was charged. If it belongs to another provider or \
         account, map `provider` or `provider_account` of payments.",
    ),
    (
        "P6",
        Severity::Caution,
        "No hold is left behind, or about to expire on a placed order.",
        "Capture or release the hold in your application.",
    ),
    (
        "P7",
        Severity::Unclear,
        "Every order with several charges is explained.",
        "Check the order's total with unstuck triage. Refund a surplus charge, or \
         acknowledge the finding.",
    ),
    (
        "P8",
        Severity::Unclear,
        "No charge depends on a part of the mapping that is undecided.",
        "Run unstuck init to decide it. Or correct the lines that `undecided` names in the \
         configuration, and take them off that list.",
    ),
];

/// Whether `id` names one of the rules that report the findings of live reconciliation.
pub fn is_live_reconciliation_rule(id: &str) -> bool {
    LIVE_RECONCILIATION_RULES
        .iter()
        .any(|(known, ..)| *known == id)
}

/// Reports the live reconciliation results of all providers as rules. Without any such result there are no such rules.
pub fn reconciliation_rule_reports(
    summaries: &[LiveReconciliationSummary],
    unfinished: PartialReconciliationPolicy,
    now: Instant,
) -> Vec<RuleReport> {
    if summaries.is_empty() {
        return Vec::new();
    }
    let requests: usize = summaries.iter().map(|summary| summary.requests).sum();
    let report = |(id, severity, sentence, next): (&str, Severity, &str, &str)| RuleReport {
        rule: RuleMetadata {
            id: id.to_owned(),
            sentence: sentence.to_owned(),
            severity,
            cadence: Seconds(60),
            next: next.to_owned(),
            file: format!("the provider (API requests in the previous round: {requests})"),
        },
        state: reconciliation_rule_state(id, summaries, unfinished, now),
    };
    let mut reports: Vec<RuleReport> = LIVE_RECONCILIATION_RULES.into_iter().map(report).collect();
    // Most mappings have no undecided part, so that rule is no check that could be said to hold.
    reports.retain(|report| {
        report.rule.id != FindingKind::Undecided.rule_id() || !report.violations().is_empty()
    });
    reports
}

fn reconciliation_rule_state(
    rule: &str,
    summaries: &[LiveReconciliationSummary],
    unfinished: PartialReconciliationPolicy,
    now: Instant,
) -> RuleState {
    let checked_at = summaries
        .iter()
        .filter_map(LiveReconciliationSummary::provider_queried_at)
        .min()
        .unwrap_or(now);
    let findings = summaries
        .iter()
        .flat_map(LiveReconciliationSummary::open_findings);
    let breaches: Vec<_> = findings
        .filter(|finding| finding.kind.rule_id() == rule)
        .map(ReconciliationFinding::to_rule_violation)
        .collect();
    if let Some(since) = breaches.iter().filter_map(|breach| breach.at).min() {
        return RuleState::Violated {
            checked_at,
            breaches,
            since,
        };
    }
    if let Some(why) = summaries
        .iter()
        .find_map(|one| one.not_known_reason(unfinished, now))
    {
        return RuleState::NotKnown { why };
    }
    for summary in summaries {
        if let LiveReconciliationStatus::Partial { why } = &summary.status {
            return RuleState::Off { why: why.clone() };
        }
    }
    let catching_up = summaries
        .iter()
        .filter(|summary| summary.status == LiveReconciliationStatus::CatchingUp);
    let since = catching_up.filter_map(|one| Some(one.compared?.from)).max();
    RuleState::Holds {
        checked_at,
        reach: since.map_or(RuleCheckCoverage::All(checked_at), RuleCheckCoverage::Since),
    }
}
