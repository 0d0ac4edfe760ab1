//! The totals and exceptions of a plan, as the operator and the approver read them.

use serde::{Deserialize, Serialize};

use super::Proposal;
use crate::approval::Need;
use payments::money::{Money, Totals};

/// The number of payments that are named for each kind of exception.
const EXAMPLES: usize = 3;

/// The payments that have the same step.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subtotal {
    /// The name of the step, such as `adopt` or `wait`.
    pub step: String,
    pub count: usize,
    pub money: Totals,
    /// The number of payments whose amount is not known.
    pub unpriced: usize,
    /// For an exception, the first few payments, each with the reason.
    pub examples: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    pub planned: Vec<Subtotal>,
    /// The payments that were looked up and are not part of the plan.
    pub exceptions: Vec<Subtotal>,
    /// The number of planned steps that need approval.
    pub needing_approval: usize,
    /// The team's command that runs for each payment, as it is for the first.
    pub command: Option<String>,
}

impl Subtotal {
    /// Counts a payment in the subtotal of its step, and returns that subtotal.
    pub(super) fn add<'a>(
        all: &'a mut Vec<Self>,
        step: &str,
        money: Option<&Money>,
    ) -> Option<&'a mut Self> {
        if all.iter().all(|one| one.step != step) {
            all.push(Self {
                step: step.to_owned(),
                ..Self::default()
            });
            all.sort_by(|one, other| one.step.cmp(&other.step));
        }
        let subtotal = all.iter_mut().find(|one| one.step == step)?;
        subtotal.count += 1;
        match money {
            Some(money) => subtotal.money.add(money),
            None => subtotal.unpriced += 1,
        }
        Some(subtotal)
    }

    /// Describes the step in ordinary words.
    pub fn label(&self) -> &str {
        match self.step.as_str() {
            "adopt" => "mark as paid",
            "fail" => "mark as failed",
            "reverse" => "mark as reversed",
            "not_charged" => "mark as not charged",
            "hand_back" => "let the service retry",
            "wait" => "must wait",
            "refuse" => "need a person",
            "nothing" => "need nothing",
            other => other,
        }
    }

    /// Returns the count, the step and the money as one row of a table.
    pub fn row(&self) -> String {
        format!(
            "{:>6}  {:<22} {}",
            self.count,
            self.label(),
            self.money_text()
        )
    }

    /// Formats the money, and says how many amounts it leaves out.
    pub fn money_text(&self) -> String {
        match self.unpriced {
            0 => self.money.to_string(),
            count if self.money.is_empty() => format!("{count} whose amount is NOT KNOWN"),
            count => format!("{} and {count} whose amount is NOT KNOWN", self.money),
        }
    }
}

impl Summary {
    pub fn of(proposals: &[Proposal]) -> Self {
        let mut summary = Self::default();
        for proposal in proposals {
            let money = proposal.record.money.as_ref();
            if let Some(step) = &proposal.planned {
                Subtotal::add(&mut summary.planned, proposal.step, money);
                summary.needing_approval += usize::from(proposal.approval != Need::No);
                if summary.command.is_none() {
                    summary.command =
                        crate::plan::promised_command(&step.promises).map(ToString::to_string);
                }
            } else if let Some(subtotal) =
                Subtotal::add(&mut summary.exceptions, proposal.step, money)
                && subtotal.examples.len() < EXAMPLES
            {
                subtotal
                    .examples
                    .push(format!("{}: {}", proposal.record.id, proposal.why));
            }
        }
        summary
    }
}

/// Returns the number of payments in these subtotals, and their money.
pub(super) fn total(subtotals: &[Subtotal]) -> (usize, Totals) {
    let count = subtotals.iter().map(|one| one.count).sum();
    (
        count,
        subtotals.iter().flat_map(|one| one.money.iter()).collect(),
    )
}
