//! What a plan for many payments stores about the rest of its incident.

use serde::{Deserialize, Serialize};

use super::ProposedRecoveryStep;
use payments::money::Totals;
use payments::next_step::NextStep;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LeftOutReason {
    Deferred,
    CorrectionsOff,
    Refused,
    Waiting,
    OtherStep,
    NotLookedUp,
    NoRow,
    Acknowledged,
}

/// The charged payments that a plan leaves out for one reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChargedLeftOut {
    pub reason: LeftOutReason,
    pub count: usize,
    pub money: Totals,
}

/// A line of the incident's list. The state is stored as its label, because a plan only shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PurchasesInState {
    pub state: String,
    pub count: usize,
    pub money: Totals,
    /// How many of them are checkouts that were never paid, and so put no money at risk.
    #[serde(default, skip_serializing_if = "super::is_zero")]
    pub unpaid_checkouts: usize,
}

/// What a plan for many payments leaves out.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LeftOut {
    #[serde(rename = "purchases_left_out", skip_serializing_if = "Vec::is_empty")]
    pub purchases: Vec<PurchasesInState>,
    /// The reasons. They count payments and not purchases, as the released JSON does.
    #[serde(rename = "charged_left_out", skip_serializing_if = "Vec::is_empty")]
    pub charged: Vec<ChargedLeftOut>,
    /// The purchases that need attention, planned or not. Only a plan for all payments knows them, after a comparison.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needing_attention: Option<usize>,
}

impl ChargedLeftOut {
    pub fn sentence(&self) -> String {
        let payments = if self.count == 1 {
            "payment"
        } else {
            "payments"
        };
        let money = if self.money.is_empty() {
            String::new()
        } else {
            format!(" ({})", self.money)
        };
        let why = match self.reason {
            LeftOutReason::Deferred => {
                "corrections come after the other steps. Plan again when those are done"
            }
            LeftOutReason::CorrectionsOff => {
                "corrections are off. See unstuck findings, or set corrections = true in [finish]"
            }
            LeftOutReason::Refused => "a person has to refund or decide. See unstuck findings",
            LeftOutReason::Waiting => "no step is possible yet. Plan again later",
            LeftOutReason::OtherStep => {
                "this plan is for another step. Press F, or run unstuck resume --all"
            }
            LeftOutReason::NotLookedUp => "not looked up for this plan. See unstuck findings",
            LeftOutReason::NoRow => {
                "no row stores the charge, so a person has to record or refund it"
            }
            LeftOutReason::Acknowledged => "the finding is acknowledged",
        };
        format!("{} charged {payments}{money}: {why}.", self.count)
    }
}

impl ProposedRecoveryStep {
    /// Returns `None` if the payment has a step in the plan, or needs none.
    pub fn reason_to_leave_out(&self) -> Option<LeftOutReason> {
        if self.planned.is_some() {
            return None;
        }
        Some(match self.step {
            _ if self.is_acknowledged() => LeftOutReason::Acknowledged,
            _ if self.withheld.is_some() => LeftOutReason::CorrectionsOff,
            _ if self.has_other_step => LeftOutReason::OtherStep,
            NextStep::Nothing => return None,
            NextStep::State | NextStep::Escalate | NextStep::Refund => LeftOutReason::Refused,
            NextStep::Wait | NextStep::LookUp | NextStep::Resume(_) | NextStep::Correct(_) => {
                LeftOutReason::Waiting
            }
        })
    }
}
