//! A lookup as one operation sees it: the balance of its purchase, and the charges that bear on its step.

use crate::balance::{Balance, ChargeOwner, Discrepancy, Entry, OpenEnd, Owner, Role, Row};
use crate::evidence::{ChargeStatusClass, Evidence, ObservedCharge, RefundState};
use crate::finding::FindingKind;
use crate::record::RecordDetail;
use crate::terms::OrderPaymentModel;
use crate::time::Instant;

use super::MANUAL_RECONCILIATION_ADVICE;
use crate::refusal::StepRefusal;

/// The balance of an operation's purchase. Its first row is the operation's own.
pub(super) struct OperationBalance<'a> {
    pub balance: Balance,
    detail: &'a RecordDetail,
    look_up: &'a Evidence,
}

/// A charge that the provider reports for the operation or its order.
pub(super) struct Hit<'b> {
    pub charge: &'b ObservedCharge,
    pub owner: ChargeOwner,
    pub entry: &'b Entry,
    /// Whether the customer has left the charge unfinished.
    pub is_abandoned: bool,
}

impl<'a> OperationBalance<'a> {
    pub fn new(detail: &'a RecordDetail, look_up: &'a Evidence, now: Instant) -> Self {
        Self {
            balance: Balance::of_operation(detail, look_up, now),
            detail,
            look_up,
        }
    }

    pub fn hits(&self) -> Vec<Hit<'_>> {
        let deciding = self.look_up.charges_for_recovery_decision();
        let open_ends = &self.balance.open_ends;
        self.balance
            .entries
            .iter()
            .filter(|entry| deciding.contains(&&entry.charge))
            .map(|entry| Hit {
                charge: &entry.charge,
                owner: entry.charge.determine_charge_owner(self.detail),
                entry,
                is_abandoned: open_ends.contains(&OpenEnd::AbandonedCheckout(entry.index)),
            })
            .collect()
    }

    /// Returns the discrepancies that are this operation's to settle, the most urgent first. Those of the order's other
    /// payments are left to them.
    pub fn discrepancies(&self) -> impl Iterator<Item = &Discrepancy> {
        let rows = &self.balance.rows;
        let is_own = |row: &Row| row.operation.as_ref() == Some(&self.detail.record.id);
        let is_paid_once = self.detail.terms.orders != OrderPaymentModel::PaidSeveralTimes;
        let has_open_sibling = rows.iter().any(|row| row.is_open() && !is_own(row));
        let has_own_money = (self.balance.with_role(Role::Pays)).any(|entry| {
            entry
                .row
                .and_then(|index| rows.get(index))
                .is_some_and(|row| {
                    is_own(row) || rows.first().is_some_and(|own| row.may_be_payment_of(own))
                })
        });
        let discrepancies = self.balance.discrepancies.iter();
        discrepancies.filter(move |found| {
            let row = found.row.and_then(|index| rows.get(index));
            let doubles_own_charge = found.kind == FindingKind::ChargedTwice && has_own_money;
            let is_nobody_else_s = row.is_none() && !has_open_sibling;
            row.is_some_and(is_own) || (is_paid_once && (doubles_own_charge || is_nobody_else_s))
        })
    }

    pub fn has(&self, kind: FindingKind) -> bool {
        self.discrepancies().any(|found| found.kind == kind)
    }

    /// Describes a double charge, and names the charges to refund if the balance does.
    pub fn refuse_double_charge(&self) -> StepRefusal {
        let describe =
            |entry: &Entry| format!("{} ({})", entry.charge.provider_ref, entry.charge.money());
        let extra: Vec<String> = self.balance.with_role(Role::Extra).map(describe).collect();
        let kept = self.balance.charge_to_keep().map(describe);
        let why = format!(
            "This is a double charge: {} pays the purchase, and {} was charged as well.",
            kept.unwrap_or_default(),
            extra.join(" and ")
        );
        let owed: Vec<String> = self
            .balance
            .refunds_owed()
            .iter()
            .map(|refund| format!("{} ({})", refund.charge.provider_ref, refund.money))
            .collect();
        let way_out = match self.balance.refund_obstacle {
            Some(obstacle) => format!(
                "Escalate the record: someone has to decide what to refund, because {}.",
                obstacle.description()
            ),
            None if owed.is_empty() => MANUAL_RECONCILIATION_ADVICE.to_owned(),
            None => format!(
                "Refund {} in your application or at the provider, then look the payment up again.",
                owed.join(" and ")
            ),
        };
        StepRefusal::new(why, way_out)
    }
}

impl Hit<'_> {
    pub fn is_own(&self) -> bool {
        self.owner == ChargeOwner::ThisPayment
    }

    /// Whether the charge is tied to the order, or to another of its payments.
    pub fn is_of_order(&self) -> bool {
        self.owner == ChargeOwner::ThisOrder
    }

    /// Whether the order's id is all that ties the charge to us.
    pub fn names_only_order(&self, detail: &RecordDetail) -> bool {
        self.entry.owner == Owner::Order && self.charge.is_linked_only_by_order_id(detail)
    }

    pub fn is(&self, class: ChargeStatusClass) -> bool {
        self.charge.class == class
    }

    /// Whether the provider calls the charge reversed, and all of its money is back with the customer.
    pub fn is_refunded(&self) -> bool {
        self.is(ChargeStatusClass::Reversed) && self.charge.is_fully_refunded()
    }

    pub fn has_pending_refund(&self) -> bool {
        let mut refunds = self.charge.details.refunds.iter();
        self.is(ChargeStatusClass::Refunding)
            || refunds.any(|refund| refund.state == RefundState::Pending)
    }
}
