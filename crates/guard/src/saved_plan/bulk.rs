//! Selects the proposed steps that may run together in one plan.

use std::collections::{BTreeMap, BTreeSet};

use super::{MAX_PLAN_STEPS, ProposedRecoveryStep};
use payments::command_line::CommandLine;
use payments::evidence::{Statement, StatementDoubt};
use payments::ids::{OrderId, ProviderRef, Tenant};
use payments::next_step::NextStep;
use payments::resume::UnchargedStep;

/// The proposals of a plan for many payments.
#[derive(Debug, Clone)]
pub struct BulkSelection {
    pub steps: Vec<ProposedRecoveryStep>,
    /// The corrections that are left to the next plan.
    pub deferred: Vec<ProposedRecoveryStep>,
}

/// Selects the steps of a plan for many payments. Corrections wait for an approver and must not hold up other steps, so
/// they are left out while one of those can be planned. A reversal always waits for an approver too, and is not held up.
pub fn select_bulk_steps(
    proposals: Vec<ProposedRecoveryStep>,
    requested: Option<UnchargedStep>,
) -> BulkSelection {
    let (mut corrections, mut others): (Vec<_>, Vec<_>) =
        proposals.into_iter().partition(|proposal| {
            proposal.step.correction().is_some() && proposal.statement().is_none()
        });
    others.sort_by_key(|proposal| proposal.statement().is_some_and(Statement::denies_charge));
    if requested == Some(UnchargedStep::LetRetry) {
        // The provider has stored no error for their keys, so they show best whether the command works.
        others.sort_by_key(|proposal| !proposal.record.seems_unsent());
    }
    exclude_unbatchable_steps(&mut others, requested);
    if others
        .iter()
        .any(ProposedRecoveryStep::goes_before_corrections)
    {
        return BulkSelection {
            steps: others,
            deferred: corrections,
        };
    }
    corrections.append(&mut others);
    exclude_unbatchable_steps(&mut corrections, requested);
    BulkSelection {
        steps: corrections,
        deferred: Vec::new(),
    }
}

/// Leaves only one step for a payment with several records, because that step changes the rows of the others.
fn defer_further_records(proposals: &mut [ProposedRecoveryStep]) {
    let mut first_records = BTreeMap::new();
    for proposal in proposals {
        let id = proposal.record.id.clone();
        if proposal.planned.is_some()
            && let Some(payment) = proposal.record.shared_payment()
            && *first_records.entry(payment).or_insert_with(|| id.clone()) != id
        {
            let why =
                "Another record of this payment comes first. Plan again once that is finished.";
            proposal.exclude(why.to_owned());
            proposal.step = NextStep::Wait;
        }
    }
}

/// Keeps a decision that nobody would carry out from going along with steps that change rows.
fn exclude_unattended_steps(proposals: &mut [ProposedRecoveryStep]) {
    let changes_rows = |proposal: &ProposedRecoveryStep| {
        proposal.planned.is_some() && proposal.missing_setup.is_none()
    };
    if !proposals.iter().any(changes_rows) {
        return;
    }
    for proposal in proposals {
        if let Some(setup) = proposal.missing_setup
            && proposal.planned.is_some()
        {
            let step = proposal.step.label();
            proposal.exclude(format!(
                "Nobody would carry out a decision to {step}. First {setup}."
            ));
        }
    }
}

/// Takes the steps that must not run in bulk out of the plan.
pub fn exclude_unbatchable_steps(
    proposals: &mut [ProposedRecoveryStep],
    requested: Option<UnchargedStep>,
) {
    defer_further_records(proposals);
    let mut retried = BTreeSet::new();
    let mut orders: BTreeMap<_, usize> = BTreeMap::new();
    let mut charges: BTreeMap<ProviderRef, usize> = BTreeMap::new();
    for proposal in &*proposals {
        if let Some(order) = proposal.order_to_mark_paid() {
            *orders.entry(order).or_default() += 1;
        }
        if let Some(charge) = &proposal.charge {
            *charges.entry(charge.clone()).or_default() += 1;
        }
    }
    for proposal in &mut *proposals {
        if proposal.is_acknowledged() && proposal.step.resume_kind().is_some() {
            let resume = CommandLine::resume(&proposal.record.id);
            proposal.exclude(format!("The purchase was acknowledged, so it may have been settled by hand. If not, plan it alone with {resume}"));
        } else if let Some(order) = proposal.order_to_mark_paid()
            && orders.get(&order) > Some(&1)
        {
            // Marking both as paid would hide that the order was charged twice.
            let (order, _) = order;
            proposal
                .exclude_as_conflict(&format!("Another record of order {order} was charged too."));
        } else if let Some(charge) = &proposal.charge
            && charges.get(charge) > Some(&1)
        {
            proposal.exclude_as_conflict(&format!("Another record also uses charge {charge}."));
        } else if let Some(step) = proposal.step.uncharged()
            && Some(step) != requested
            && proposal.statement().is_none()
        {
            proposal.planned = None;
            proposal.why = format!(
                "This step has a plan of its own: unstuck resume --all --step {} --act",
                step.kind().as_str()
            );
        } else if proposal.step.uncharged() == Some(UnchargedStep::LetRetry)
            && let Some(order) = proposal.record.order.clone()
            && !retried.insert((order, proposal.order_tenant.clone()))
        {
            // Each retry may charge, and the order is to be paid once.
            proposal.exclude("This plan retries another payment of the order.".to_owned());
        }
    }
    exclude_unattended_steps(proposals);
    exclude_unfit_statements(proposals);
    let planned = proposals.iter_mut().filter(|step| step.planned.is_some());
    for proposal in planned.skip(MAX_PLAN_STEPS) {
        proposal.planned = None;
        proposal.why =
            format!("A plan has at most {MAX_PLAN_STEPS} steps. Plan again when it is done.");
    }
}

/// Leaves out the unusual statements of a group, and then each `none` that depends on a pair which is not in the plan.
fn exclude_unfit_statements(proposals: &mut [ProposedRecoveryStep]) {
    let is_group = proposals.len() > 1;
    for proposal in &mut *proposals {
        let row = proposal
            .assumptions
            .as_ref()
            .and_then(|step| step.stated.as_ref());
        // An open request shows that it was planned alone.
        if is_group
            && !proposal.has_open_request()
            && let Some(row) = row
            && let Some(doubt @ StatementDoubt::Unusual(_)) = &row.doubt
        {
            let typed = row.statement.as_typed();
            proposal.exclude(format!(
                "{typed} is {doubt}. Check it in the provider's portal. If it is right, state this payment alone."
            ));
        }
    }
    let planned = proposals.iter().filter(|step| step.planned.is_some());
    let paired: BTreeSet<ProviderRef> = planned.filter_map(|step| step.charge.clone()).collect();
    for proposal in proposals.iter_mut().filter(|step| step.planned.is_some()) {
        if let Some(charge) = proposal.after.iter().find(|id| !paired.contains(id)) {
            proposal.exclude(format!(
                "The charge {charge} fits this payment, and this plan does not record it. State none again once it is \
                 recorded for the payment that it was stated for."
            ));
        }
    }
}

impl ProposedRecoveryStep {
    fn order_to_mark_paid(&self) -> Option<(OrderId, Option<Tenant>)> {
        if !self.step.marks_paid() {
            return None;
        }
        Some((self.record.order.clone()?, self.order_tenant.clone()))
    }

    fn exclude_as_conflict(&mut self, why: &str) {
        let why = format!("{why} Someone has to decide which record is right. Run unstuck triage.");
        self.exclude(why);
    }
}
