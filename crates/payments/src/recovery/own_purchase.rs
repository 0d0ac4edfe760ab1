//! The balance of a purchase, as far as it concerns one of its operations.

use super::{MANUAL_RECONCILIATION_ADVICE, escalate};
use crate::balance::{Balance, Discrepancy, Entry, Role, Row, TotalFit};
use crate::evidence::Evidence;
use crate::finding::FindingKind;
use crate::record::RecordDetail;
use crate::refusal::StepRefusal;
use crate::time::Instant;

/// The first row of the balance is the operation's own.
pub(super) struct OwnPurchase<'a> {
    pub balance: Balance,
    detail: &'a RecordDetail,
}

impl<'a> OwnPurchase<'a> {
    pub fn new(detail: &'a RecordDetail, lookup: &Evidence, now: Instant) -> Self {
        Self {
            balance: Balance::of_operation(detail, lookup, now),
            detail,
        }
    }

    /// Returns the discrepancies that are this operation's to settle, the most urgent first.
    pub fn discrepancies(&self) -> impl Iterator<Item = &Discrepancy> {
        let all = self.balance.discrepancies.iter();
        all.filter(|discrepancy| self.has_to_settle(discrepancy))
    }

    fn has_to_settle(&self, discrepancy: &Discrepancy) -> bool {
        let row = self.row(discrepancy.row);
        if row.is_some_and(|row| self.is_own(row)) {
            return true;
        }
        // The other payments of such an order are purchases of their own.
        if self.detail.mapping.pays_order_several_times() {
            return false;
        }
        if discrepancy.kind == FindingKind::ChargedTwice && self.has_own_money() {
            return true;
        }
        // A charge without a row is left to another open payment, if there is one.
        let mut rows = self.balance.rows.iter();
        row.is_none() && !rows.any(|row| row.is_open() && !self.is_own(row))
    }

    fn row(&self, index: Option<usize>) -> Option<&Row> {
        self.balance.rows.get(index?)
    }

    fn is_own(&self, row: &Row) -> bool {
        row.operation.as_ref() == Some(&self.detail.record.id)
    }

    /// Whether a charge that pays the purchase was made for this operation.
    fn has_own_money(&self) -> bool {
        let first = self.balance.rows.first();
        self.balance
            .with_role(Role::Pays)
            .filter_map(|entry| self.row(entry.row))
            .any(|row| self.is_own(row) || first.is_some_and(|own| row.may_be_payment_of(own)))
    }

    pub fn outdated_amount(&self) -> Option<StepRefusal> {
        let TotalFit::Differs { paid, total } = self.balance.fit_after_retry() else {
            return None;
        };
        Some(escalate(format!(
            "The order's total is {total}, but a retry would pay it with {paid}."
        )))
    }

    /// Describes a double charge, and names the charges to refund if the balance does.
    pub fn refuse_double_charge(&self) -> StepRefusal {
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

fn describe(entry: &Entry) -> String {
    format!("{} ({})", entry.charge.provider_ref, entry.charge.money())
}
