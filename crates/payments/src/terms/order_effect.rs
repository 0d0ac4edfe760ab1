//! What a resume does with the operation's order.

use serde::{Deserialize, Serialize};

use super::{ColumnWrite, OperationTerms, OrderStanding, Orders, PaymentWrite, Writes};
use crate::ids::Version;

/// Each effect with a version writes the order, and only at that version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OrderEffect {
    MarkedPaid {
        version: Version,
    },
    /// The order is paid or further on. Its status stays, and its other columns are written.
    KeepsStatus {
        version: Version,
    },
    /// The order is paid afterwards without a write of ours: it already is, or a trigger pays it.
    EndsPaid,
    MarkedFailed {
        version: Version,
    },
    /// `[finish.fail]` names the order, but this one is paid or still may be.
    LeftAlone,
}

impl OrderEffect {
    /// The effect of marking a payment as paid.
    pub fn of_paid(terms: &OperationTerms, writes: Writes) -> Option<Self> {
        let order = terms.rows.order.as_ref()?;
        // The service has finished the payment, and with it an order that needs no more.
        let is_complete = writes.payment == PaymentWrite::Kept
            && (order.standing.is_paid()
                || (terms.orders == Orders::PaidSeveralTimes
                    && order.standing != OrderStanding::Unpaid));
        let version = order
            .version
            .clone()
            .filter(|_| writes.order == ColumnWrite::Written && !is_complete);
        match version {
            Some(version) if order.standing == OrderStanding::Unpaid => {
                Some(Self::MarkedPaid { version })
            }
            Some(version) => Some(Self::KeepsStatus { version }),
            None => order.must_be_paid.then_some(Self::EndsPaid),
        }
    }

    /// The effect of marking a payment as failed, reversed or not charged.
    pub fn of_failed(terms: &OperationTerms, writes: Writes) -> Option<Self> {
        let order = terms
            .rows
            .order
            .as_ref()
            .filter(|_| writes.order == ColumnWrite::Written)?;
        let is_unclaimed = order.standing == OrderStanding::Unpaid && !order.has_other_payment;
        let version = order.version.clone().filter(|_| is_unclaimed);
        Some(version.map_or(Self::LeftAlone, |version| Self::MarkedFailed { version }))
    }

    /// The version of the order that is written.
    pub fn version(&self) -> Option<&Version> {
        match self {
            Self::MarkedPaid { version }
            | Self::KeepsStatus { version }
            | Self::MarkedFailed { version } => Some(version),
            Self::EndsPaid | Self::LeftAlone => None,
        }
    }
}
