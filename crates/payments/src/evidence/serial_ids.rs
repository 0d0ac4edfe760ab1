//! Decides whether a serial id on a charge means the row that has this id now.
//!
//! After a failover or a restore, sequences give the ids of lost rows to new customers, and other applications count
//! from 1 too. A charge that is older than the row was then made for another one.
//!
//! A charge may be older by the policy's `skew`, or by an hour if the shop may write its rows after the charge, which
//! is assumed if the mapping has neither open payments nor orders with a time, or if most calibrated payments are younger
//! than their charges. The age does not matter if the row stores the charge's id, or if an order code, a reference or the
//! provider key ties the two.

use super::ObservedCharge;
use super::proof::MAX_CHARGE_TIME_BEFORE_ORDER;
use crate::links::{ChargeFieldLinks, ChargeLinkColumn};
use crate::time::{Instant, Seconds};

/// The maximum number of digits of an id that is treated as a serial one.
const MAX_DIGITS: usize = 9;

/// A row that was written first can seem this much younger than its charge, because providers round their times.
pub const SAME_MOMENT: Seconds = Seconds(5);

/// Says what is wrong with such a charge. It follows the charge's name.
pub const REUSED_ID: &str = "is older than the order or payment whose id it carries, so it may be another \
    customer's. A failover or a restore gives the ids of lost rows out again";

/// When a shop writes the first row of a purchase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FirstRow {
    BeforeCharge,
    PerhapsAfterCharge,
}

/// What has to be known about a shop to judge the serial ids on its charges.
#[derive(Debug, Clone)]
pub struct SerialIds {
    pub links: ChargeFieldLinks,
    pub first_row: FirstRow,
    pub is_paid_once: bool,
    pub clock_skew: Seconds,
}

/// An id on a charge, and the time at which its order or payment began in our database.
#[derive(Debug, Clone, Copy)]
pub struct NamedRow<'a> {
    pub id: &'a str,
    pub began_at: Instant,
}

impl SerialIds {
    /// Whether all that ties a charge to a purchase are serial ids of younger rows.
    pub fn are_reused(
        &self,
        charge: &ObservedCharge,
        order: Option<NamedRow<'_>>,
        payment: Option<NamedRow<'_>>,
    ) -> bool {
        let Some(made_at) = charge.created_at.max(charge.details.paid_at) else {
            return false;
        };
        // An order that is paid several times has charges from before each of its later payments.
        let is_dated = self.is_paid_once || payment.is_some();
        let margin = if self.first_row == FirstRow::BeforeCharge && is_dated {
            self.clock_skew.max(SAME_MOMENT)
        } else {
            MAX_CHARGE_TIME_BEFORE_ORDER
        };
        let latest = margin.after(made_at);
        (order.is_some() || payment.is_some())
            && order.is_none_or(|row| {
                row.began_at > latest && self.is_serial(charge, row.id, ChargeLinkColumn::OrderCode)
            })
            && payment.is_none_or(|row| {
                row.began_at > latest && self.is_serial(charge, row.id, ChargeLinkColumn::Reference)
            })
    }

    /// An id that was translated from an order code or a merchant reference is unique, whatever it looks like.
    fn is_serial(&self, charge: &ObservedCharge, id: &str, unique: ChargeLinkColumn) -> bool {
        let is_sent = charge.details.further_ids.values().any(|sent| sent == id);
        (is_sent || !self.links.has_link_for_column(unique))
            && id.len() <= MAX_DIGITS
            && id.bytes().all(|byte| byte.is_ascii_digit())
    }
}
