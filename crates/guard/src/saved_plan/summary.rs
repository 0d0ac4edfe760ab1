//! The totals and exceptions of a plan, as the operator and the approver read them.

use std::collections::BTreeMap;

use payments::next_step::StepInPlan;
use payments::pool::StatementRow;
use payments::resume::ResumeKind;
use serde::{Deserialize, Serialize};

use super::{LeftOut, ProposedRecoveryStep};
use crate::approval::ApprovalRequirement;
use crate::plan::{PlanAssumptions, PlannedWrite, RetriedPurchase};
use crate::plan_line::{PlanLine, planned_correction};
use payments::balance::PaymentState;
use payments::money::{Money, Totals};
use payments::time::format_duration_for_prose;

/// The maximum number of example payments that a plan summary lists for each group of excluded payments.
const MAX_EXAMPLES_PER_GROUP: usize = 3;

/// The maximum number of different corrections that a summary describes. The summary is stored with each request for approval.
const MAX_CORRECTIONS_DESCRIBED: usize = 8;

/// The count and total amount of a plan's payments that have the same recovery step. Payments that the plan leaves out
/// are also grouped by their state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subtotal {
    pub step: StepInPlan,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<PaymentState>,
    pub count: usize,
    pub money: Totals,
    /// The number of payments whose amount is not known.
    pub unpriced: usize,
    /// For payments that the plan leaves out, descriptions of the first few, each with the reason.
    pub examples: Vec<String>,
    /// How many of the payments are left out only because the plan is for another step.
    #[serde(default, skip_serializing_if = "super::is_zero")]
    pub with_other_step: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanSummary {
    pub planned: Vec<Subtotal>,
    /// The payments that were looked up and are not part of the plan.
    pub exceptions: Vec<Subtotal>,
    pub needing_approval: usize,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons_for_approval: Vec<String>,
    /// What the plan's corrections change and what was not checked, each with the number of its payments.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub corrections: Vec<String>,
    /// The configured external command that runs for each payment, shown with the values of the plan's first payment.
    pub command: Option<String>,
    /// A sentence about the webhooks that the plan resends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resends: Option<String>,
    /// The step that the team's application needs, with the values of the first payment that has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application_step: Option<String>,
    /// What the clients' retries get after the planned steps, as phrases that follow "the client's retry".
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retries: Vec<String>,
    #[serde(flatten)]
    pub effects: PlanEffects,
    #[serde(flatten)]
    pub left_out: LeftOut,
}

/// The writes and the warnings of several steps.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanEffects {
    /// Each kind of write, after the number of steps that make it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub writes: Vec<String>,
    /// Each text of the team's own SQL that the steps run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sql: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The values in the team's commands that a shell would not take as plain text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unusual_values: Vec<String>,
    /// The warning that some retries have no known payer. A plan shows it before everything else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown_payers: Option<String>,
    /// A sentence with the ages of the oldest and the newest purchase that is retried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ages: Option<String>,
    /// Every statement on which a step rests. An approver has to check each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stated: Vec<StatementRow>,
}

impl PlanEffects {
    pub fn of<'p>(steps: impl Iterator<Item = &'p PlanAssumptions>) -> Self {
        let mut counts: BTreeMap<&PlannedWrite, usize> = BTreeMap::new();
        let mut warnings: BTreeMap<Vec<&str>, (usize, &str)> = BTreeMap::new();
        let mut unusual_values = Vec::new();
        let mut retried = Vec::new();
        let mut stated = Vec::new();
        for step in steps {
            stated.extend(step.stated.as_deref().cloned());
            retried.extend(&step.retried);
            unusual_values.extend(step.unusual_values.iter().cloned());
            for write in &step.writes {
                *counts.entry(write).or_default() += 1;
            }
            if let Some(warning) = &step.warning {
                // Warnings that differ only in their ids and times count as one.
                let words = warning
                    .split(' ')
                    .filter(|word| word.chars().all(char::is_alphabetic));
                warnings.entry(words.collect()).or_insert((0, warning)).0 += 1;
            }
        }
        Self {
            unusual_values,
            stated,
            sql: counts
                .keys()
                .filter_map(|write| Some(write.sql()?.to_owned()))
                .collect(),
            unknown_payers: describe_unknown_payers(&retried),
            ages: describe_ages(&retried),
            writes: counts
                .iter()
                .map(|(write, count)| format!("{count} × {write}"))
                .collect(),
            warning: warnings
                .values()
                .map(|(count, first)| format!("This applies to {count} of the payments. {first}"))
                .reduce(|all, next| format!("{all} {next}")),
        }
    }
}

fn describe_unknown_payers(retried: &[&RetriedPurchase]) -> Option<String> {
    let tables: Vec<&String> = retried
        .iter()
        .filter_map(|purchase| purchase.table_without_payer.as_ref())
        .collect();
    let table = tables.first()?;
    let records = if tables.len() == 1 {
        "record"
    } else {
        "records"
    };
    Some(format!(
        "The payer of {} {records} is NOT KNOWN, so a retry may charge a customer who has bought the same again. \
         Map customer_id or email in the section of the {table}.",
        tables.len()
    ))
}

fn describe_ages(retried: &[&RetriedPurchase]) -> Option<String> {
    let ages = retried.iter().map(|purchase| purchase.age);
    let newest = format_duration_for_prose(ages.clone().min()?);
    let oldest = format_duration_for_prose(ages.max()?);
    Some(match retried {
        [_] => format!("The purchase is {oldest} old."),
        _ if oldest == newest => format!("The purchases are {oldest} old."),
        _ => format!("The oldest purchase is {oldest} old, and the newest {newest}."),
    })
}

impl Subtotal {
    /// Adds a payment to the subtotal of its recovery step, and returns that subtotal.
    pub(super) fn add_payment<'a>(
        all: &'a mut Vec<Self>,
        (step, state): (StepInPlan, Option<PaymentState>),
        money: Option<&Money>,
    ) -> Option<&'a mut Self> {
        let is_same = |one: &Self| one.step == step && one.state == state;
        if !all.iter().any(is_same) {
            all.push(Self {
                step: step.clone(),
                state,
                ..Self::default()
            });
            all.sort_by(|one, other| {
                (one.state, one.step.as_str()).cmp(&(other.state, other.step.as_str()))
            });
        }
        let subtotal = all.iter_mut().find(|one| is_same(one))?;
        subtotal.count += 1;
        match money {
            Some(money) => subtotal.money.add(money),
            None => subtotal.unpriced += 1,
        }
        Some(subtotal)
    }

    pub fn is_retry(&self) -> bool {
        self.step == StepInPlan::Resume(ResumeKind::LetRetry)
    }

    /// Says what payments that are left out need.
    pub fn step_label(&self) -> &str {
        if self.with_other_step == self.count {
            return "for another plan";
        }
        self.step.label()
    }

    pub fn label(&self) -> &str {
        match self.state {
            Some(state) => state.label(),
            None => self.step.label(),
        }
    }

    /// Formats the total amount, and says how many payments it leaves out because their amount is not known.
    pub fn money_text(&self) -> String {
        match self.unpriced {
            0 => self.money.to_string(),
            count if self.money.is_empty() => format!("{count} whose amount is NOT KNOWN"),
            count => format!("{} and {count} whose amount is NOT KNOWN", self.money),
        }
    }
}

impl PlanSummary {
    pub fn from_proposals(proposals: &[ProposedRecoveryStep]) -> Self {
        let planned = proposals.iter().filter(|one| one.planned.is_some());
        let steps = proposals.iter().filter_map(|one| one.planned.as_ref());
        let mut summary = Self {
            resends: super::webhooks::describe_resends(
                steps.clone().map(|step| step.promises.as_slice()),
            ),
            corrections: describe_corrections(steps.map(|step| step.promises.as_slice())),
            application_step: planned.clone().find_map(|one| {
                let step = one
                    .instruction
                    .as_ref()
                    .filter(|step| !step.sentences.is_empty())?;
                Some(format!(
                    "{}: {}",
                    one.payment_label(),
                    step.sentences.join(" ")
                ))
            }),
            effects: PlanEffects::of(
                planned
                    .clone()
                    .filter_map(|proposal| proposal.assumptions.as_ref()),
            ),
            retries: describe_retries(planned.clone()),
            reasons_for_approval: distinct_approval_reasons(planned.map(|one| &one.approval)),
            ..Self::default()
        };
        for proposal in proposals {
            let money = proposal.record.money.as_ref();
            if let Some(step) = &proposal.planned {
                Subtotal::add_payment(&mut summary.planned, (proposal.step.in_plan(), None), money);
                summary.needing_approval +=
                    usize::from(proposal.approval != ApprovalRequirement::No);
                if summary.command.is_none() && !step.resends_webhook() {
                    summary.command = crate::plan::planned_external_command(&step.promises)
                        .map(ToString::to_string);
                }
            } else if let Some(subtotal) = Subtotal::add_payment(
                &mut summary.exceptions,
                (proposal.step.in_plan(), proposal.state()),
                money,
            ) {
                subtotal.with_other_step += usize::from(proposal.has_other_step);
                if subtotal.examples.len() < MAX_EXAMPLES_PER_GROUP {
                    let example = format!("{}: {}", proposal.payment_label(), proposal.why);
                    subtotal.examples.push(example);
                }
            }
        }
        summary
    }

    /// Returns subtotals of the payments that are excluded from the plan, one for each recovery step. Payments in
    /// different states are added together.
    pub fn excluded_subtotals_by_step(&self) -> Vec<Subtotal> {
        let mut merged: BTreeMap<&str, Subtotal> = BTreeMap::new();
        for one in &self.exceptions {
            let sum = merged.entry(one.step.as_str()).or_default();
            sum.step.clone_from(&one.step);
            sum.count += one.count;
            sum.unpriced += one.unpriced;
            sum.money = sum.money.iter().chain(one.money.iter()).collect();
        }
        merged.into_values().collect()
    }

    pub fn planned_count_and_amount(&self) -> (usize, Totals) {
        sum_subtotals(&self.planned)
    }
}

fn describe_retries<'p>(planned: impl Iterator<Item = &'p ProposedRecoveryStep>) -> Vec<String> {
    let mut counts = BTreeMap::new();
    for proposal in planned {
        if let Some(retry) = proposal.retry
            && let Some(phrase) = retry.phrase()
        {
            *counts
                .entry((retry, phrase, proposal.uncharged_response()))
                .or_insert(0_usize) += 1;
        }
    }
    let mut phrases = Vec::new();
    for ((_, phrase, code), count) in &counts {
        let mut words = vec![(*phrase).to_owned()];
        words.extend(code.map(|code| code.to_string()));
        if counts.len() > 1 {
            words.push(format!("({count} of them)"));
        }
        phrases.push(words.join(" "));
    }
    phrases
}

/// Describes the corrections among these plans. Those with the same description are counted together, and the rarest come first,
/// so that an unusual failure is not lost in a long list.
pub(super) fn describe_corrections<'p>(plans: impl Iterator<Item = &'p [PlanLine]>) -> Vec<String> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for notice in plans.filter_map(planned_correction) {
        *counts.entry(notice.description()).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| *count);
    let rest = counts.split_off(counts.len().min(MAX_CORRECTIONS_DESCRIBED));
    let rest: usize = rest.iter().map(|(_, count)| count).sum();
    let mut lines: Vec<String> = counts
        .into_iter()
        .map(|(what, count)| format!("{count} to {what}."))
        .collect();
    lines.extend((rest > 0).then(|| {
        format!("{rest} more. unstuck resume --approve PLAN --json lists each with its reason.")
    }));
    lines
}

/// Returns one example of each reason for approval. Reasons that differ only in their amounts count as one.
pub(super) fn distinct_approval_reasons<'n>(
    needs: impl Iterator<Item = &'n ApprovalRequirement>,
) -> Vec<String> {
    let mut reasons = BTreeMap::new();
    for need in needs {
        if let ApprovalRequirement::Yes(why) = need {
            let words: String = why.chars().filter(|one| one.is_alphabetic()).collect();
            reasons.entry(words).or_insert_with(|| why.clone());
        }
    }
    reasons.into_values().take(MAX_EXAMPLES_PER_GROUP).collect()
}

pub(super) fn sum_subtotals(subtotals: &[Subtotal]) -> (usize, Totals) {
    let count = subtotals.iter().map(|subtotal| subtotal.count).sum();
    let money = subtotals.iter().flat_map(|subtotal| subtotal.money.iter());
    (count, money.collect())
}
