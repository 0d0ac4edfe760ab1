//! Tells the status that paying gives a payment row from those that follow it.
//!
//! Where one row is both the payment and the order, most paid rows have moved on, so the commonest status proves nothing.

use std::collections::BTreeSet;

use chrono::TimeDelta;
use payments::evidence::ObservedCharge;
use vocabulary::{is_plainly_paid, names_fulfilment};

use crate::changes::{LATER_CHANGE, SAME_WRITE, is_last_change_name};
use crate::history::PaymentOperationRowKind::Payment;
use crate::history::{PaymentHistorySample, SampledOperationOutcome};
use crate::paid_orders::SEVERAL_ORDERS;

/// A row that changed more than this long after its charge may have moved on. Webhooks usually come sooner.
const RECORDED_WITHIN: TimeDelta = TimeDelta::minutes(10);

/// The status of each sampled paid row, as text.
#[derive(Debug, Default)]
pub struct PaidStatuses {
    /// Those of the rows that changed long after their charge.
    late: Vec<String>,
    others: Vec<String>,
    /// Those of the others whose last change is known to be their payment.
    unchanged: Vec<String>,
}

pub fn status_text(status: &serde_json::Value) -> String {
    status
        .as_str()
        .map_or_else(|| status.to_string(), str::to_owned)
}

impl PaidStatuses {
    /// `charges` has the charge of each sampled operation, where one was found.
    pub fn new(history: &PaymentHistorySample, charges: &[Option<&ObservedCharge>]) -> Self {
        let mut statuses = Self::default();
        let Some((table, status)) = history
            .tables
            .get(&Payment)
            .zip(history.column(Payment, "status"))
        else {
            return statuses;
        };
        let last_change = table.columns.iter().find(|column| {
            column.role.as_deref() == Some("updated_at") || is_last_change_name(&column.name)
        });
        for (nth, operation) in history.operations.iter().enumerate() {
            let value = operation.written(Payment, status);
            let (SampledOperationOutcome::Paid, Some(value)) = (operation.outcome, value) else {
                continue;
            };
            let began = operation.detail.record.created_at;
            let charged = charges.get(nth).and_then(|charge| (*charge)?.made_at());
            let paid = charged.unwrap_or(began).max(began);
            let changed = last_change.and_then(|column| operation.time(Payment, &column.name));
            if changed.is_some_and(|changed| changed - paid > RECORDED_WITHIN) {
                statuses.late.push(status_text(value));
            } else {
                statuses.others.push(status_text(value));
            }
            if changed.is_some_and(|at| at > began + SAME_WRITE && at <= paid + LATER_CHANGE) {
                statuses.unchanged.push(status_text(value));
            }
        }
        statuses
    }

    pub fn is_empty(&self) -> bool {
        self.late.is_empty() && self.others.is_empty()
    }

    /// Returns the status that paying writes, if the rows prove it. `mapped` has all statuses that mean paid.
    pub fn proven(&self, mapped: &[String]) -> Option<&str> {
        let mut candidates: BTreeSet<&String> = self.others.iter().collect();
        if self.others.len() < SEVERAL_ORDERS {
            candidates.extend(self.late.iter().chain(mapped));
        }
        if candidates.len() > 1 {
            candidates.retain(|status| is_plainly_paid(status));
        }
        let only = candidates.pop_first()?;
        if !candidates.is_empty() || names_fulfilment(only) {
            return None;
        }
        let mut seen = self.others.iter().chain(&self.late);
        seen.find(|status| *status == only).map(String::as_str)
    }

    /// Whether its name or the rows show that a status comes after the one that paying writes.
    pub(crate) fn is_later(&self, status: &str) -> bool {
        if self.unchanged.len() >= SEVERAL_ORDERS && self.unchanged.iter().all(|own| own == status)
        {
            return false;
        }
        let is_only_late = self.late.iter().any(|late| late == status)
            && self.others.iter().all(|other| other != status);
        names_fulfilment(status) || (is_only_late && self.others.len() >= SEVERAL_ORDERS)
    }
}
