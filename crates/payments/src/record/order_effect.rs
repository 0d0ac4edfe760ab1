//! What a resume does with the operation's order.
//!
//! Common English statuses are recognised by name. Rules I17 and I18 judge any other by up to 600 neighbouring orders. It
//! comes after payment if at least five orders with it have a paid payment, and twenty times as many as have none. It is
//! unpaid if at least two, and at least half, have none. An order that is cancelled or missing after 30 days may have
//! been archived, and can then raise no alarm.

use serde::{Deserialize, Serialize};

use super::{OrderStatusCategory, RowFacts};
use crate::ids::Version;
use crate::terms::{
    ColumnWriteOnResume, MappingTerms, OrderPaymentModel, PaymentRowWriteOnResume,
    RowWritesOnResume,
};

/// What a resume does to the payment's order. A variant with a `version` updates the order row, and only if the row
/// still has that version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ResumeEffectOnOrder {
    MarkedPaid {
        version: Version,
    },
    /// The order is already paid or at a later stage, so its status is kept and only its other columns are updated.
    KeepsStatus {
        version: Version,
    },
    /// The order ends up paid although the resume does not write to it, because it is already paid or a trigger marks
    /// it as paid.
    EndsPaid,
    MarkedFailed {
        version: Version,
    },
    /// `[finish.fail]` is configured to update orders, but this order is left unchanged because it is paid or may still
    /// be paid.
    LeftAlone,
}

impl ResumeEffectOnOrder {
    /// Returns the effect on the order of marking its payment as paid.
    pub fn for_marking_paid(
        mapping: &MappingTerms,
        rows: &RowFacts,
        writes: RowWritesOnResume,
    ) -> Option<Self> {
        let order = rows.order.as_ref()?;
        // The service has finished the payment, and with it an order that needs no more.
        let is_complete = writes.payment == PaymentRowWriteOnResume::Kept
            && (order.standing.is_paid()
                || (mapping.orders == OrderPaymentModel::PaidSeveralTimes
                    && order.standing != OrderStatusCategory::Unpaid));
        let is_written = writes.order == ColumnWriteOnResume::Written && !is_complete;
        match order.version.clone() {
            Some(version) if is_written && order.standing == OrderStatusCategory::Unpaid => {
                Some(Self::MarkedPaid { version })
            }
            Some(version) if is_written => Some(Self::KeepsStatus { version }),
            Some(_) | None => order.must_be_paid.then_some(Self::EndsPaid),
        }
    }

    /// Returns what happens to an order when its payment is marked as failed, reversed or not charged.
    pub fn for_marking_failed(rows: &RowFacts, writes: RowWritesOnResume) -> Option<Self> {
        if writes.order != ColumnWriteOnResume::Written {
            return None;
        }
        let order = rows.order.as_ref()?;
        let is_unclaimed =
            order.standing == OrderStatusCategory::Unpaid && !order.has_other_payment;
        match order.version.clone() {
            Some(version) if is_unclaimed => Some(Self::MarkedFailed { version }),
            Some(_) | None => Some(Self::LeftAlone),
        }
    }

    /// Returns the version that the order's row must have when the resume writes it, or `None` if the order is not
    /// written.
    pub fn order_version_to_write(&self) -> Option<&Version> {
        match self {
            Self::MarkedPaid { version }
            | Self::KeepsStatus { version }
            | Self::MarkedFailed { version } => Some(version),
            Self::EndsPaid | Self::LeftAlone => None,
        }
    }
}
