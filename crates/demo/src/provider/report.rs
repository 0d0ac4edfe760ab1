//! Settlement reports of the money that actually moved, which the service reconciles against.
//!
//! A report never changes once it is closed.

use std::collections::HashSet;

use chrono::{DateTime, Utc};
use serde::Serialize;

use super::ProviderControl;
use super::charge::{Charge, ChargeStatus};
use super::features::SettlementSchedule;
use crate::clock;

/// A line of a settlement report. The amount is in minor units and the time in Unix seconds.
#[derive(Debug, Clone, Serialize)]
struct SettlementReportLine {
    #[serde(rename = "type")]
    kind: &'static str,
    charge: String,
    reference: Option<String>,
    amount: i64,
    currency: String,
    at: i64,
}

#[derive(Debug, Clone, Serialize)]
pub(super) struct ClosedSettlementReport {
    id: String,
    lines: Vec<SettlementReportLine>,
}

#[derive(Debug, Default)]
pub(super) struct SettlementState {
    closed: Vec<ClosedSettlementReport>,
    last: Option<DateTime<Utc>>,
    settled: HashSet<(&'static str, String)>,
}

impl ProviderControl {
    /// Returns the settlement reports that follow the one named `after`, or all of them for `None`. If a new report is
    /// due, it is closed first.
    pub(super) fn settlement_reports(&self, after: Option<&str>) -> Vec<ClosedSettlementReport> {
        if let SettlementSchedule::Every(period) = self.0.habits.settles {
            let last = self.0.reports.with_lock(|reports| reports.last);
            if last.is_none_or(|last| {
                (clock::now() - last)
                    .to_std()
                    .is_ok_and(|age| age >= period)
            }) {
                self.close_settlement_report();
            }
        }
        self.0.reports.with_lock(|reports| {
            let known = reports
                .closed
                .iter()
                .position(|report| Some(report.id.as_str()) == after);
            reports
                .closed
                .iter()
                .skip(known.map_or(0, |known| known + 1))
                .cloned()
                .collect()
        })
    }

    /// Closes a settlement report of all charges and refunds that are not yet settled, and returns its name. Returns
    /// `None` if there are none.
    pub fn close_settlement_report(&self) -> Option<String> {
        // Read the time first, so that the report includes every charge made before it.
        let now = clock::now();
        let charges = self.filter_charges(|charge| charge.status == ChargeStatus::Succeeded);
        self.0.reports.with_lock(|reports| {
            reports.last = Some(now);
            let moved = charges.iter().flat_map(|charge| {
                [
                    ("charge", charge, charge.captured),
                    ("refund", charge, charge.refunded),
                ]
            });
            let new = moved.filter(|(kind, charge, amount)| {
                *amount > 0 && reports.settled.insert((*kind, charge.id.clone()))
            });
            let lines: Vec<SettlementReportLine> = new
                .map(|(kind, charge, amount)| report_line_for_charge(kind, charge, amount))
                .collect();
            if lines.is_empty() {
                return None;
            }
            let id = format!("settlement-{:04}", reports.closed.len() + 1);
            reports.closed.push(ClosedSettlementReport {
                id: id.clone(),
                lines,
            });
            Some(id)
        })
    }
}

fn report_line_for_charge(
    kind: &'static str,
    charge: &Charge,
    amount: i64,
) -> SettlementReportLine {
    SettlementReportLine {
        kind,
        charge: charge.id.clone(),
        reference: charge.reference.clone(),
        amount,
        currency: charge.currency.clone(),
        at: charge.created,
    }
}
