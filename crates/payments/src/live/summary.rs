//! The summary of a comparison for the console and `check`, and the rules P1 to P6 that report its
//! findings.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::capabilities::Gap;
use super::finding::Finding;
use crate::calibration::Calibration;
use crate::ids::ProviderName;
use crate::query::Window;
use crate::rule::{Reach, Rule, RuleReport, RuleState, Severity};
use crate::time::{Instant, Seconds, age, spoken};

const HOW_TO_FINISH: &str = "The next run continues. To finish now, run check --audit without \
    --wait, or shorten `compare_back` in [policy]";

/// How complete a comparison is, and so whether a lack of findings can be trusted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Status {
    NotStarted,
    /// The newest part of the window was compared.
    CatchingUp,
    Compared,
    /// Some charges, or all, are left out on purpose.
    Partial {
        why: String,
    },
    NotKnown {
        why: String,
    },
}

/// One provider's comparison, as one database sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    pub provider: ProviderName,
    pub status: Status,
    pub calibration: Option<Calibration>,
    /// The time that was compared without a gap.
    pub compared: Option<Window>,
    /// When the comparison becomes too old to rely on.
    pub expires_at: Option<Instant>,
    /// How many lists and single charges the last round read.
    pub requests: usize,
    /// The findings that nobody has acknowledged, oldest first.
    pub findings: Vec<Finding>,
    pub acknowledged: usize,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_covered: Vec<Gap>,
}

impl Summary {
    /// The summary of a comparison that has not taken place.
    pub fn without_comparison(provider: ProviderName, status: Status) -> Self {
        Self {
            provider,
            status,
            calibration: None,
            compared: None,
            expires_at: None,
            requests: 0,
            findings: Vec::new(),
            acknowledged: 0,
            not_covered: Vec::new(),
        }
    }

    /// Returns when the provider was asked. That is after the end of the window if its list lags.
    pub fn asked_at(&self) -> Option<Instant> {
        for gap in &self.not_covered {
            if let Gap::NewestCharges { since, lag } = gap {
                return Some(lag.after(*since));
            }
        }
        Some(self.compared?.to)
    }

    /// Names the window and the age of the comparison, as in `72 h compared 2 min ago`.
    pub fn extent(&self, now: Instant) -> Option<String> {
        let Window { from, to } = self.compared?;
        let length = age(from, to);
        let length = match length.0 / 3_600 {
            0..2 => spoken(length),
            hours => format!("{hours} h"),
        };
        Some(format!("{length} compared {} ago", spoken(age(to, now))))
    }

    /// A sentence without its full stop about a comparison that was made.
    pub fn sentence(&self, now: Instant) -> Option<String> {
        if !matches!(self.status, Status::Compared | Status::CatchingUp) {
            return None;
        }
        let mut sentence = format!("Charges at {}: last {}", self.provider, self.extent(now)?);
        let mut counts = BTreeMap::<_, usize>::new();
        for finding in &self.findings {
            *counts.entry(finding.kind).or_default() += 1;
        }
        for (kind, count) in counts {
            sentence = format!("{sentence}, {count} {}", kind.label());
        }
        if self.acknowledged > 0 {
            sentence = format!("{sentence}, {} acknowledged", self.acknowledged);
        }
        if let Some(calibration @ Calibration::NoPaidRows) = &self.calibration {
            sentence = format!("{sentence}; {}", calibration.describe());
        }
        if !self.not_covered.is_empty() {
            let gaps: Vec<String> = self.not_covered.iter().map(Gap::describe).collect();
            sentence = format!("{sentence}. Not covered: {}", gaps.join("; "));
        }
        Some(sentence)
    }

    /// Says how far a comparison got that was cut short, and how to finish it.
    pub fn progress(&self, now: Instant) -> Option<String> {
        let is_unfinished = matches!(self.status, Status::NotStarted | Status::CatchingUp);
        self.warning(UnfinishedWindow::IsNotKnown, now)
            .filter(|_| is_unfinished)
    }

    /// Returns the reason why a rule without findings is still NOT KNOWN, if there is one.
    fn warning(&self, unfinished: UnfinishedWindow, now: Instant) -> Option<String> {
        let provider = &self.provider;
        let why = match (&self.status, self.compared) {
            (Status::Partial { .. }, _) => return None,
            (Status::NotKnown { why }, _) => why.clone(),
            (Status::NotStarted | Status::CatchingUp, _)
                if unfinished == UnfinishedWindow::IsNotKnown =>
            {
                let asks_rows = self.not_covered.contains(&Gap::NoList);
                let progress = match self.extent(now) {
                    _ if asks_rows => "some unpaid payments have not been looked up yet".to_owned(),
                    Some(extent) if self.status == Status::CatchingUp => {
                        format!("so far only the last {extent}")
                    }
                    Some(extent) => format!("the last {extent}, but some charges are still unread"),
                    None => "no part of the window is finished yet".to_owned(),
                };
                format!("{progress}. {HOW_TO_FINISH}")
            }
            (Status::NotStarted, _) | (_, None) => "the comparison is still running".to_owned(),
            _ if self.expires_at.is_some_and(|at| at < now) => {
                format!("the last {}", self.extent(now)?)
            }
            (Status::CatchingUp | Status::Compared, _) => return None,
        };
        Some(format!("charges at {provider} are not compared: {why}"))
    }
}

/// How to report a window of which only the newest part has been compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnfinishedWindow {
    /// The rule holds so far. The console uses this, because it shows how much was compared.
    HoldsSoFar,
    /// The rule is NOT KNOWN, because an exit code cannot express a partial result.
    IsNotKnown,
}

/// Each rule's id, severity, sentence and next step.
const RULES: [(&str, Severity, &str, &str); 6] = [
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
        "Record the refund or dispute in your application, or acknowledge the finding with \
         :acknowledge.",
    ),
    (
        "P5",
        Severity::Unclear,
        "The provider knows the id of every paid payment.",
        "The payment may belong to another provider or account. Map `provider` or \
         `provider_account` of payments.",
    ),
    (
        "P6",
        Severity::Caution,
        "No hold on a placed order expires within a day.",
        "Capture the payment in your application before the hold expires, or cancel the order.",
    ),
];

/// Whether a rule is one of live reconciliation's.
pub fn is_live_rule(id: &str) -> bool {
    RULES.iter().any(|(known, ..)| *known == id)
}

/// Reports the comparisons of all providers as rules. Without any comparison there are no such rules.
pub fn rule_reports(
    summaries: &[Summary],
    unfinished: UnfinishedWindow,
    now: Instant,
) -> Vec<RuleReport> {
    if summaries.is_empty() {
        return Vec::new();
    }
    let requests: usize = summaries.iter().map(|summary| summary.requests).sum();
    let report = |(id, severity, sentence, next): (&str, Severity, &str, &str)| RuleReport {
        rule: Rule {
            id: id.to_owned(),
            sentence: sentence.to_owned(),
            severity,
            cadence: Seconds(60),
            next: next.to_owned(),
            file: format!("the provider (API requests in the previous round: {requests})"),
        },
        state: rule_state(id, summaries, unfinished, now),
    };
    RULES.into_iter().map(report).collect()
}

fn rule_state(
    rule: &str,
    summaries: &[Summary],
    unfinished: UnfinishedWindow,
    now: Instant,
) -> RuleState {
    let checked_at = summaries
        .iter()
        .filter_map(Summary::asked_at)
        .min()
        .unwrap_or(now);
    let findings = summaries.iter().flat_map(|summary| &summary.findings);
    let breaches: Vec<_> = findings
        .filter(|finding| finding.kind.rule() == rule)
        .map(Finding::breach)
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
        .find_map(|one| one.warning(unfinished, now))
    {
        return RuleState::NotKnown { why };
    }
    for summary in summaries {
        if let Status::Partial { why } = &summary.status {
            return RuleState::Off { why: why.clone() };
        }
    }
    let catching_up = summaries
        .iter()
        .filter(|summary| summary.status == Status::CatchingUp);
    let since = catching_up.filter_map(|one| Some(one.compared?.from)).max();
    RuleState::Holds {
        checked_at,
        reach: since.map_or(Reach::All(checked_at), Reach::Since),
    }
}
