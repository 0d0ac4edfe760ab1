//! Corrections: the steps that change a state on which the shop may have acted.

use serde::{Deserialize, Serialize};

use crate::resume::ResumeKind;

/// A step that is off until `corrections = true` in `[finish]`, and always needs an approver.
///
/// The database knows it as an `adopt` or a `reverse` with this name, and checks it in `queries/install/corrections.sql`.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    strum::IntoStaticStr,
    strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Correction {
    /// Marks a failed payment as paid, because the provider has its money.
    FailedRow,
    /// Pays the waiting order of a paid payment.
    WaitingOrder,
    /// Marks an open payment as reversed, because it was refunded in full. No other payment has paid its order.
    RefundedRow,
    /// Marks an open payment as paid with one charge, after the other charges of its purchase were refunded in full.
    RefundedDouble,
}

impl Correction {
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns the resume that the correction is in plans, JSON and the audit log.
    pub fn resume_kind(self) -> ResumeKind {
        if self.marks_paid() {
            ResumeKind::Adopt
        } else {
            ResumeKind::Reverse
        }
    }

    pub fn marks_paid(self) -> bool {
        self != Self::RefundedRow
    }

    /// Returns what the correction does, in the words of every screen and command.
    pub fn title(self) -> &'static str {
        match self {
            Self::FailedRow => "mark the failed payment as paid",
            Self::WaitingOrder => "pay the waiting order",
            Self::RefundedRow => "mark the refunded payment as reversed",
            Self::RefundedDouble => "mark as paid with the charge that was kept",
        }
    }
}
