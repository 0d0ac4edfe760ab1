//! Tells what is still being read from what could not be read. Neither is OK, but only the second needs a person.

use serde::{Deserialize, Serialize};

use crate::alarm::Alarm;
use crate::snapshot::Snapshot;
use reconcile::rule::{RuleReport, RuleState};
use reconcile::{LiveReconciliationStatus, is_live_reconciliation_rule};

/// Why a count, a list or a rule has no result before the first scan has ended.
pub const SCANNING_TABLES: &str = "checking: the tables are being scanned";

/// A part of a snapshot that takes longer than the first poll.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FirstRead {
    Scan,
    Responses,
    Rules,
    Outcomes,
}

impl FirstRead {
    fn subject(self) -> &'static str {
        match self {
            Self::Scan => "the tables",
            Self::Responses => "the responses",
            Self::Rules => "the rows for the rules",
            Self::Outcomes => "the latest payments",
        }
    }
}

impl Snapshot {
    /// Returns a sentence that names what is still being read, if anything is.
    pub fn describe_first_reads(&self) -> Option<String> {
        let mut subjects: Vec<&str> = self.checking.iter().map(|read| read.subject()).collect();
        if self.awaits_first_comparison() {
            subjects.push("the provider's charges");
        }
        (!subjects.is_empty())
            .then(|| format!("Still reading {}.", crate::join_with_and(&subjects)))
    }

    pub fn is_checking_rule(&self, report: &RuleReport) -> bool {
        let RuleState::NotKnown { why } = &report.state else {
            return false;
        };
        if why == SCANNING_TABLES {
            return true;
        }
        if is_live_reconciliation_rule(&report.rule.id) {
            return self.awaits_first_comparison();
        }
        self.checking.contains(&FirstRead::Rules)
    }

    /// Whether an alarm only says that a first read has not ended.
    pub fn is_about_first_read(&self, alarm: &Alarm) -> bool {
        /// The rates and their clients.
        const RESPONSE_QUERIES: usize = 2;
        if alarm.is_about_unchecked_rules() {
            return self
                .rules
                .iter()
                .filter(|report| matches!(report.state, RuleState::NotKnown { .. }))
                .all(|report| self.is_checking_rule(report));
        }
        let mut failed = self.failed_queries();
        failed.retain(|(_, why)| *why != SCANNING_TABLES);
        let awaits_responses = self.checking.contains(&FirstRead::Responses)
            && self.rates.not_known_reason().is_some();
        alarm.is_about_failed_queries()
            && (failed.is_empty() || (awaits_responses && failed.len() == RESPONSE_QUERIES))
    }

    fn awaits_first_comparison(&self) -> bool {
        let mut is_awaited = false;
        for summary in &self.live {
            match summary.status {
                LiveReconciliationStatus::NotKnown { .. } => return false,
                LiveReconciliationStatus::NotStarted => is_awaited = true,
                LiveReconciliationStatus::CatchingUp => is_awaited |= summary.compared.is_none(),
                LiveReconciliationStatus::Compared | LiveReconciliationStatus::Partial { .. } => {}
            }
        }
        is_awaited
    }
}
