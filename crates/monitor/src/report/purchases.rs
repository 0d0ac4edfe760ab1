//! Joins the affected payments of one order, because people count purchases and write to each customer once.

use std::collections::BTreeMap;

use payments::ids::{OrderId, RecordId};
use payments::money::Totals;

use super::{AffectedPayment, AffectedPaymentOutcome, IncidentReport};

#[derive(Debug)]
pub struct AffectedPurchase<'r> {
    /// The payment that says most about the purchase.
    pub payment: &'r AffectedPayment,
    pub outcome: AffectedPaymentOutcome,
    /// What was refunded of charges that were too many.
    pub refunded: Totals,
    pub had_double_charge: bool,
    /// It is false for a checkout that was merely declined or abandoned during the incident.
    pub needed_attention: bool,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum PurchaseId<'r> {
    Order(&'r OrderId),
    Payment(&'r RecordId),
}

impl IncidentReport {
    /// Returns the purchases, the oldest first.
    pub fn purchases(&self) -> Vec<AffectedPurchase<'_>> {
        let mut by_id: BTreeMap<PurchaseId<'_>, Vec<&AffectedPayment>> = BTreeMap::new();
        for payment in &self.payments {
            let id = match &payment.record.order {
                Some(order) => PurchaseId::Order(order),
                None => PurchaseId::Payment(&payment.record.id),
            };
            by_id.entry(id).or_default().push(payment);
        }
        let mut all: Vec<_> = by_id
            .values()
            .filter_map(|payments| self.purchase(payments))
            .collect();
        all.sort_by_key(|purchase| purchase.payment.record.created_at);
        all
    }

    fn purchase<'r>(&self, payments: &[&'r AffectedPayment]) -> Option<AffectedPurchase<'r>> {
        let payment = payments.iter().copied().max_by_key(|payment| {
            (
                payment.keeps_incident_open(),
                payment.resumed_with.is_some(),
                payment.outcome == AffectedPaymentOutcome::Paid,
            )
        })?;
        let mut refunds = self.refunded.clone();
        refunds.retain(|refund| payments.iter().any(|own| own.record.id == refund.id));
        Some(AffectedPurchase {
            payment,
            outcome: payment.outcome_of_purchase(),
            had_double_charge: !refunds.is_empty(),
            refunded: refunds
                .into_iter()
                .filter_map(|refund| refund.money)
                .collect(),
            needed_attention: payments.iter().any(|payment| !payment.is_mere_checkout()),
        })
    }
}

impl AffectedPayment {
    /// A payment without money belongs to a paid purchase if another charge has paid that.
    fn outcome_of_purchase(&self) -> AffectedPaymentOutcome {
        let has_no_money =
            self.outcome == AffectedPaymentOutcome::NotPaid || self.outcome.is_open_and_uncharged();
        let is_paid = self.state.is_over() && self.kept.iter().any(|sum| sum.minor > 0);
        if has_no_money && is_paid && !self.keeps_incident_open() {
            return AffectedPaymentOutcome::Paid;
        }
        self.outcome
    }

    fn is_mere_checkout(&self) -> bool {
        self.is_set_aside && self.outcome.is_open_and_uncharged()
    }
}
