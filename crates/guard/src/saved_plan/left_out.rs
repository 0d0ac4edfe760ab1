//! Counts the charged payments that a plan for many leaves as they are.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use serde::{Deserialize, Serialize};

use super::{BulkSelection, ProposedRecoveryStep};
use crate::payment_state::PaymentState;
use payments::finding::FindingKind;
use payments::ids::{OrderId, RecordId};
use payments::money::{Money, Totals};
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;
use payments::record::{CountedPurchases, RecordDetail, RecordStatus};
use payments::terms::OrderPaymentModel;
use reconcile::ReconciliationFinding;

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

impl LeftOut {
    /// Marks the unpaid checkouts among the purchases that are left out, and returns how many of the plan's and of those
    /// need attention, if the lookups show that. `set_aside` has the open payments that a comparison found not at risk.
    pub fn count_apart_from_unpaid(
        &mut self,
        steps: &[ProposedRecoveryStep],
        set_aside: &HashSet<RecordId>,
        order_model: OrderPaymentModel,
    ) -> Option<usize> {
        let mut planned = 0;
        let mut purchases = CountedPurchases::new(order_model);
        for proposal in steps {
            let unpaid = proposal.state_if_unpaid_checkout(set_aside);
            // The lines of what is left out already have a double charge only once.
            let has_own_place = proposal.planned.is_some()
                || (proposal.record.status != RecordStatus::Done
                    && proposal.state != Some(PaymentState::ChargedTwice));
            if unpaid.is_none() && has_own_place {
                purchases.add(&proposal.record);
            }
            if proposal.planned.is_some() {
                planned += usize::from(unpaid.is_none());
            } else if let Some(state) = unpaid
                && proposal.step != NextStep::Nothing
                && let Some(line) =
                    (self.purchases.iter_mut()).find(|line| line.state == state.label())
            {
                line.unpaid_checkouts += 1;
            }
        }
        let lines = self.purchases.iter();
        let left_out = lines.map(|line| line.count.saturating_sub(line.unpaid_checkouts));
        // Only a comparison tells a debit that is on its way, or a shop's usual hold, from a stuck payment.
        let is_certain = steps.iter().all(|proposal| {
            let is_open_ended = matches!(
                proposal.state,
                Some(PaymentState::NotKnown | PaymentState::Held)
            );
            !is_open_ended && !proposal.is_acknowledged
        });
        let payments = planned + left_out.sum::<usize>();
        is_certain.then(|| payments.saturating_sub(purchases.further_payments()))
    }
}

impl ProposedRecoveryStep {
    fn state_if_unpaid_checkout(&self, set_aside: &HashSet<RecordId>) -> Option<PaymentState> {
        use PaymentState::{Abandoned, Declined, InCheckout, NoCharge};
        let (id, state) = (&self.record.id, self.state?);
        // An open record blocks its client whatever the provider says, and a call may have failed without a charge.
        let is_unpaid = match state {
            Declined | InCheckout | Abandoned => id.is_keyless_payment() || set_aside.contains(id),
            NoCharge => set_aside.contains(id),
            PaymentState::Charged
            | PaymentState::ChargedTwice
            | PaymentState::NotKnown
            | PaymentState::Held
            | PaymentState::Refunded => false,
        };
        is_unpaid.then_some(state)
    }
}

/// A finding of live reconciliation, which may be about a payment that the plan has not looked up.
#[derive(Debug, Clone)]
pub struct KnownFinding {
    pub finding: ReconciliationFinding,
    pub is_acknowledged: bool,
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

impl KnownFinding {
    /// Whether the finding says that a customer has paid and got nothing for it.
    pub(crate) fn is_about_kept_money(&self) -> bool {
        matches!(
            self.finding.kind,
            FindingKind::NotRecorded | FindingKind::NoOrder | FindingKind::ChargedTwice
        )
    }

    /// Returns why the plan has no step for the finding, or `None` if the rows show that it has ended since.
    fn reason(&self, detail: Option<&RecordDetail>) -> Option<LeftOutReason> {
        if detail.is_some_and(|detail| self.has_ended(detail)) {
            return None;
        }
        if self.is_acknowledged {
            return Some(LeftOutReason::Acknowledged);
        }
        if self.finding.record.is_none() {
            return Some(LeftOutReason::NoRow);
        }
        if !self.finding.kind.may_be_corrected() {
            return Some(LeftOutReason::Refused);
        }
        // A finished record changes only by a correction.
        let Some(done) = detail.filter(|detail| detail.record.status == RecordStatus::Done) else {
            return Some(LeftOutReason::NotLookedUp);
        };
        if !done.allows_corrections() {
            return Some(LeftOutReason::CorrectionsOff);
        }
        Some(LeftOutReason::Deferred)
    }

    fn has_ended(&self, detail: &RecordDetail) -> bool {
        let (kind, order) = (self.finding.kind, detail.rows.order.as_ref());
        let is_paid = detail.record.payment_status == Some(PaymentStatus::Succeeded);
        let is_served = order.is_some_and(|order| order.standing.is_paid());
        (kind == FindingKind::NotRecorded && is_paid) || (kind == FindingKind::NoOrder && is_served)
    }
}

impl BulkSelection {
    /// Returns the payments that were looked up and still need something after this plan.
    pub fn unplanned(&self) -> impl Iterator<Item = &ProposedRecoveryStep> {
        self.steps
            .iter()
            .filter(|proposal| proposal.planned.is_none() && proposal.step != NextStep::Nothing)
            .chain(&self.deferred)
    }

    /// Returns the findings that stay open after this plan. `rows` is as for [`Self::charged_left_out`].
    pub fn remaining<'f>(
        &self,
        findings: &'f [KnownFinding],
        rows: &BTreeMap<RecordId, RecordDetail>,
    ) -> Vec<&'f ReconciliationFinding> {
        let mut open: BTreeSet<RecordId> = self
            .unplanned()
            .map(|proposal| proposal.record.id.clone())
            .collect();
        for known in self.uncovered(findings) {
            let id = known.finding.operation();
            if known.reason(rows.get(&id)).is_some() {
                open.insert(id);
            }
        }
        findings
            .iter()
            .filter(|known| !known.is_acknowledged && open.contains(&known.finding.operation()))
            .map(|known| &known.finding)
            .collect()
    }

    /// Returns the findings about purchases of which no payment was looked up.
    pub fn uncovered<'f>(&self, findings: &'f [KnownFinding]) -> Vec<&'f KnownFinding> {
        let proposals = self.steps.iter().chain(&self.deferred);
        let records = proposals.map(|proposal| &proposal.record);
        let orders: BTreeSet<&OrderId> = records
            .clone()
            .filter_map(|record| record.order.as_ref())
            .collect();
        let mut seen: BTreeSet<RecordId> = records.map(|record| record.id.clone()).collect();
        let mut uncovered = Vec::new();
        for known in findings.iter().filter(|known| known.is_about_kept_money()) {
            let order = known.finding.order.as_ref();
            let has_order = order.is_some_and(|order| orders.contains(order));
            let is_looked_up = seen.contains(&RecordId::of_charge(&known.finding.charge));
            if !has_order && !is_looked_up && seen.insert(known.finding.operation()) {
                uncovered.push(known);
            }
        }
        uncovered
    }

    /// Counts what the plan leaves out. `rows` has the present rows of the [uncovered](Self::uncovered) findings.
    pub fn charged_left_out(
        &self,
        findings: &[KnownFinding],
        rows: &BTreeMap<RecordId, RecordDetail>,
    ) -> Vec<ChargedLeftOut> {
        let by_record: BTreeMap<RecordId, &KnownFinding> = findings
            .iter()
            .filter(|known| known.is_about_kept_money())
            .map(|known| (known.finding.operation(), known))
            .collect();
        let mut tally = Tally::default();
        for proposal in &self.deferred {
            tally.add(LeftOutReason::Deferred, proposal.record.money.as_ref());
        }
        for proposal in &self.steps {
            let finding = by_record.get(&proposal.record.id).copied();
            if let Some(reason) = reason_of_proposal(proposal, finding) {
                tally.add(reason, proposal.record.money.as_ref());
            }
        }
        for known in self.uncovered(findings) {
            if let Some(reason) = known.reason(rows.get(&known.finding.operation())) {
                tally.add(reason, known.finding.money.as_ref());
            }
        }
        tally.0.into_values().collect()
    }
}

fn reason_of_proposal(
    proposal: &ProposedRecoveryStep,
    finding: Option<&KnownFinding>,
) -> Option<LeftOutReason> {
    let is_charged = proposal.state.is_some_and(PaymentState::is_charged)
        || proposal.withheld.is_some()
        || finding.is_some();
    if !is_charged || proposal.planned.is_some() {
        return None;
    }
    if proposal.is_acknowledged || finding.is_some_and(|known| known.is_acknowledged) {
        return Some(LeftOutReason::Acknowledged);
    }
    if proposal.withheld.is_some() {
        return Some(LeftOutReason::CorrectionsOff);
    }
    match proposal.step {
        _ if proposal.has_other_step => Some(LeftOutReason::OtherStep),
        NextStep::Nothing => None,
        NextStep::State | NextStep::Escalate | NextStep::Refund => Some(LeftOutReason::Refused),
        NextStep::Wait | NextStep::LookUp | NextStep::Resume(_) | NextStep::Correct(_) => {
            Some(LeftOutReason::Waiting)
        }
    }
}

#[derive(Default)]
struct Tally(BTreeMap<LeftOutReason, ChargedLeftOut>);

impl Tally {
    fn add(&mut self, reason: LeftOutReason, money: Option<&Money>) {
        let sum = self.0.entry(reason).or_insert_with(|| ChargedLeftOut {
            reason,
            count: 0,
            money: Totals::default(),
        });
        sum.count += 1;
        sum.money.add_if_known(money);
    }
}
