//! The part of the list that a plan for many payments leaves as it is.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::{Entry, FindingsByPurchase, Payment, Purchases, Risk, Sources, Subject, Weight};
use guard::saved_plan::{
    BulkSelection, ChargedLeftOut, LeftOut, LeftOutReason, ProposedRecoveryStep, PurchasesInState,
};
use payments::balance::PaymentState;
use payments::finding::FindingKind;
use payments::ids::RecordId;
use payments::money::{Money, Totals};
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;
use payments::record::{RecordDetail, RecordStatus};
use payments::terms::OrderPaymentModel;
use reconcile::ReconciliationFinding;
use reconcile::shared::Shared;

/// A finding of the last comparison, which may be about a payment that the plan has not looked up.
#[derive(Debug, Clone)]
pub struct KnownFinding {
    pub finding: ReconciliationFinding,
    pub is_acknowledged: bool,
}

#[derive(Debug)]
pub struct PlanInIncident<'a> {
    pub selection: &'a BulkSelection,
    pub findings: &'a [KnownFinding],
    /// The open payments that are not at risk, unless their lookup shows money.
    pub set_aside: &'a HashSet<RecordId>,
    pub order_model: OrderPaymentModel,
}

impl<'a> PlanInIncident<'a> {
    fn proposals(&self) -> impl Iterator<Item = &'a ProposedRecoveryStep> + use<'a> {
        self.selection.steps.iter().chain(&self.selection.deferred)
    }

    /// Returns a finding for each operation that belongs to no purchase which the plan has looked up.
    pub fn unasked_findings(&self) -> Vec<&'a KnownFinding> {
        let records = || self.proposals().map(|proposal| &proposal.record);
        let orders: HashSet<_> = records()
            .filter_map(|record| record.order.as_ref())
            .collect();
        let mut seen: HashSet<RecordId> = records().map(|record| record.id.clone()).collect();
        let is_unasked = |KnownFinding { finding, .. }: &&KnownFinding| {
            finding
                .order
                .as_ref()
                .is_none_or(|order| !orders.contains(order))
                && !seen.contains(&RecordId::of_charge(&finding.charge))
                && seen.insert(finding.operation())
        };
        self.findings.iter().filter(is_unasked).collect()
    }

    /// `rows` has the present rows of the unasked findings, which may have ended since the comparison.
    pub fn left_out(&self, rows: &HashMap<RecordId, RecordDetail>) -> LeftOut {
        let mut unasked = self.unasked_findings();
        unasked.retain(|known| !has_ended(&known.finding, rows));
        let open = self
            .selection
            .steps
            .iter()
            .filter(|one| one.step != NextStep::Nothing);
        let (planned, mut unplanned): (Vec<_>, Vec<_>) =
            open.partition(|one| one.planned.is_some());
        unplanned.extend(&self.selection.deferred);
        // The entries keep this order, so a planned step stands for its purchase.
        let proposals = [planned.as_slice(), &unplanned].concat();
        let entries = self.entries(&proposals, &unasked);
        let rest = entries.get(planned.len()..).unwrap_or_default();
        // Only a comparison tells a debit that is on its way, or a shop's usual hold, from a stuck payment.
        let is_open_ended = |entry: &Entry| {
            matches!(
                entry.subject,
                Subject::Payment(PaymentState::NotKnown | PaymentState::Held)
            )
        };
        let is_certain = !entries.iter().any(is_open_ended)
            && !proposals.iter().any(|one| one.is_acknowledged());
        let attention = entries
            .iter()
            .filter(|entry| entry.weight == Weight::Purchase);
        LeftOut {
            purchases: lines_of(rest),
            charged: self.charged_payments(&unasked, rows),
            needing_attention: is_certain.then(|| attention.count()),
        }
    }

    fn entries(
        &self,
        proposals: &[&ProposedRecoveryStep],
        unasked: &[&KnownFinding],
    ) -> Vec<Entry> {
        let mut open: HashSet<RecordId> = unasked
            .iter()
            .map(|known| known.finding.operation())
            .collect();
        open.extend(proposals.iter().map(|proposal| proposal.record.id.clone()));
        let findings: Vec<Shared<ReconciliationFinding>> = (self.findings.iter())
            .filter(|known| !known.is_acknowledged && open.contains(&known.finding.operation()))
            .map(|known| known.finding.clone().into())
            .collect();
        let mut payments = Vec::new();
        for proposal in proposals {
            let is_set_aside = self.set_aside.contains(&proposal.record.id);
            payments.push(Payment {
                record: &proposal.record,
                risk: if is_set_aside {
                    Risk::SetAside
                } else {
                    Risk::AtRisk
                },
                standing: proposal.standing.clone(),
            });
        }
        let (findings, order_model) = (&FindingsByPurchase::new(&findings), self.order_model);
        Sources {
            payments: &payments,
            findings,
            order_model,
        }
        .entries()
    }

    /// Counts payments and not purchases, as the released JSON does.
    fn charged_payments(
        &self,
        unasked: &[&KnownFinding],
        rows: &HashMap<RecordId, RecordDetail>,
    ) -> Vec<ChargedLeftOut> {
        let mut sums = BTreeMap::new();
        let mut add = |reason, money: &Option<Money>| {
            let empty = ChargedLeftOut {
                reason,
                count: 0,
                money: Totals::default(),
            };
            let sum = sums.entry(reason).or_insert(empty);
            sum.count += 1;
            sum.money.add_if_known(money.as_ref());
        };
        for proposal in &self.selection.deferred {
            add(LeftOutReason::Deferred, &proposal.record.money);
        }
        let kept = self
            .findings
            .iter()
            .filter(|known| known.is_about_kept_money());
        let found: HashSet<RecordId> = kept.map(|known| known.finding.operation()).collect();
        for proposal in &self.selection.steps {
            let is_charged = proposal.state().is_some_and(PaymentState::is_charged)
                || proposal.withheld.is_some()
                || found.contains(&proposal.record.id);
            if is_charged && let Some(reason) = proposal.reason_to_leave_out() {
                add(reason, &proposal.record.money);
            }
        }
        for known in unasked.iter().filter(|known| known.is_about_kept_money()) {
            add(
                known.reason(rows.get(&known.finding.operation())),
                &known.finding.money,
            );
        }
        sums.into_values().collect()
    }
}

fn lines_of(entries: &[Entry]) -> Vec<PurchasesInState> {
    let unpaid = Purchases::by_state(entries.iter().filter(|entry| entry.is_unpaid_checkout()));
    let line = |(subject, all): (Subject, Purchases)| PurchasesInState {
        state: subject.label().to_owned(),
        count: all.count,
        money: all.money,
        unpaid_checkouts: unpaid.get(&subject).map_or(0, |unpaid| unpaid.count),
    };
    Purchases::by_state(entries).into_iter().map(line).collect()
}

fn has_ended(finding: &ReconciliationFinding, rows: &HashMap<RecordId, RecordDetail>) -> bool {
    let Some(detail) = rows.get(&finding.operation()) else {
        return false;
    };
    let is_paid = detail.record.payment_status == Some(PaymentStatus::Succeeded);
    let is_served = detail
        .rows
        .order
        .as_ref()
        .is_some_and(|order| order.standing.is_paid());
    (finding.kind == FindingKind::NotRecorded && is_paid)
        || (finding.kind == FindingKind::NoOrder && is_served)
        || (finding.kind == FindingKind::RefundedStillOpen && detail.record.is_finished())
}

impl KnownFinding {
    /// Whether the finding says that a customer has paid and got nothing for it.
    pub fn is_about_kept_money(&self) -> bool {
        matches!(
            self.finding.kind,
            FindingKind::NotRecorded | FindingKind::NoOrder | FindingKind::ChargedTwice
        )
    }

    /// Says why the plan has no step for a finding that it has not looked up.
    fn reason(&self, rows: Option<&RecordDetail>) -> LeftOutReason {
        match rows {
            _ if self.is_acknowledged => LeftOutReason::Acknowledged,
            _ if self.finding.record.is_none() => LeftOutReason::NoRow,
            _ if !self.finding.kind.may_be_corrected() => LeftOutReason::Refused,
            // A finished record changes only by a correction.
            Some(rows) if rows.record.status == RecordStatus::Done && rows.allows_corrections() => {
                LeftOutReason::Deferred
            }
            Some(rows) if rows.record.status == RecordStatus::Done => LeftOutReason::CorrectionsOff,
            Some(_) | None => LeftOutReason::NotLookedUp,
        }
    }
}
