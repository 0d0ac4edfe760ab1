//! The part of the incident that a plan leaves as it is.

use std::collections::{HashMap, HashSet};

use super::{FindingsByPurchase, Incident, NextSteps, OpenPayments};
use crate::lookup_summary::PaymentLookupSummary;
use guard::saved_plan::{BulkSelection, PurchasesInState};
use payments::ids::RecordId;
use payments::record::{Record, RecordStatus};
use payments::time::Instant;
use reconcile::ReconciliationFinding;
use reconcile::shared::Shared;

struct PlanLookups(HashMap<RecordId, PaymentLookupSummary>);

impl NextSteps for PlanLookups {
    fn newest_lookup(&self, record: &Record) -> Option<PaymentLookupSummary> {
        self.0.get(&record.id).cloned()
    }
}

/// Counts the purchases without a planned step as the Overview does. `findings` are those that the plan does not end.
pub fn left_out_of_plan(
    selection: &BulkSelection,
    findings: &[&ReconciliationFinding],
    at: Instant,
) -> Vec<PurchasesInState> {
    let mut open = OpenPayments::default();
    let mut lookups = HashMap::new();
    let planned = selection.steps.iter().filter(|step| step.planned.is_some());
    let mut payments: HashSet<_> = planned
        .filter_map(|step| step.record.shared_payment())
        .collect();
    for proposal in selection.unplanned() {
        let record = &proposal.record;
        if let Some(payment) = record.shared_payment()
            && !payments.insert(payment)
        {
            continue;
        }
        if record.status != RecordStatus::Done {
            open.stuck.push(record);
        }
        if let Some(state) = proposal.state {
            let lookup = PaymentLookupSummary {
                id: record.id.clone(),
                version: record.version.clone(),
                at,
                state,
                next: proposal.step,
                in_group: None,
                repeat: None,
                too_much: proposal.too_much.clone(),
            };
            lookups.insert(record.id.clone(), lookup);
        }
    }
    let findings: Vec<_> = findings
        .iter()
        .copied()
        .cloned()
        .map(Shared::from)
        .collect();
    let findings = FindingsByPurchase::new(&findings);
    Incident::new(&open, &findings, &PlanLookups(lookups))
        .totals()
        .into_iter()
        .map(|(subject, total)| PurchasesInState {
            state: subject.label().to_owned(),
            count: total.count,
            money: total.money,
            unpaid_checkouts: 0,
        })
        .collect()
}
