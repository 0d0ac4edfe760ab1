//! The refund sheets and incident reports that operators have written, as the audit log remembers them.

use serde::{Deserialize, Serialize};

use crate::report::IncidentReport;
use payments::ids::{LogId, RecordId};
use payments::time::Instant;

/// What the audit log stores about a sheet or a report. The file itself stays with its author.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "kind")]
pub enum Document {
    RefundSheet {
        charges: usize,
        payments: Vec<RecordId>,
    },
    ClosedReport,
    /// The report left something open, or covered only a part of the incident.
    OpenReport,
}

impl Document {
    pub fn of_report(report: &IncidentReport) -> Self {
        if report.is_closed() && report.outside.is_empty() {
            Self::ClosedReport
        } else {
            Self::OpenReport
        }
    }

    pub fn describe(&self) -> String {
        match self {
            Self::RefundSheet { charges: 1, .. } => "refund sheet: 1 charge".to_owned(),
            Self::RefundSheet { charges, .. } => format!("refund sheet: {charges} charges"),
            Self::ClosedReport => "report: Closed".to_owned(),
            Self::OpenReport => "report: not closed".to_owned(),
        }
    }

    pub fn lists_refund_of(&self, id: &RecordId) -> bool {
        matches!(self, Self::RefundSheet { payments, .. } if payments.contains(id))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedDocument {
    pub id: LogId,
    pub at: Instant,
    pub operator: String,
    pub document: Document,
}
