//! Joins the affected payments of one order, because people count purchases and write to each customer once.

use std::collections::{BTreeMap, BTreeSet};

use guard::payment_state::PaymentState;
use payments::balance::{ReadRow, State};
use payments::ids::{OrderId, RecordId, Tenant};
use payments::money::Totals;
use payments::record::{OrderStatusCategory, RecordDetail};
use payments::resume::ResumeKind;
use payments::terms::OrderPaymentModel;

use super::{AffectedPayment, AffectedPaymentOutcome, IncidentReport, ListedAs};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum PurchaseId {
    Order {
        id: OrderId,
        tenant: Option<Tenant>,
        /// Tells apart the customers who share an order id.
        buyer: Option<u32>,
    },
    /// The payment has no order, or is one of several that its order may have, such as a renewal.
    Payment(RecordId),
}

impl PurchaseId {
    pub fn of(detail: &RecordDetail) -> Self {
        let record = &detail.record;
        let Some(order) = record.order.clone() else {
            return Self::Payment(record.id.clone());
        };
        // An order that the database lacks may be shared by strangers.
        let is_unknown = detail.rows.is_rowless_charge
            && detail.siblings.is_empty()
            && (detail.rows.order.as_ref())
                .is_none_or(|order| order.standing == OrderStatusCategory::Missing);
        if is_unknown || detail.mapping.orders == OrderPaymentModel::PaidSeveralTimes {
            return Self::Payment(record.id.clone());
        }
        let own = ReadRow::of_operation(detail).stored;
        Self::Order {
            id: order,
            tenant: own
                .tenant
                .or_else(|| detail.rows.order.as_ref()?.tenant.clone()),
            buyer: own.books.buyer,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Attention {
    /// The checkout was merely declined or abandoned during the incident.
    UnpaidCheckout,
    /// It was merely declined, and has been marked as failed.
    DeclinedAndMarkedFailed,
    /// Its double charge had been refunded before any check saw it.
    OverWhenFound,
    Needed,
}

#[derive(Debug)]
pub struct AffectedPurchase<'r> {
    /// The payment that says most about the purchase.
    pub payment: &'r AffectedPayment,
    payments: Vec<&'r AffectedPayment>,
    pub outcome: AffectedPaymentOutcome,
    /// What was refunded of charges that were too many.
    pub refunded: Totals,
    had_double_charge: bool,
    pub(super) owes_refund: bool,
    pub(super) attention: Attention,
}

impl IncidentReport {
    /// Returns the purchases, the oldest first.
    pub fn purchases(&self) -> Vec<AffectedPurchase<'_>> {
        let mut by_id: BTreeMap<&PurchaseId, Vec<&AffectedPayment>> = BTreeMap::new();
        for payment in &self.payments {
            by_id.entry(&payment.purchase).or_default().push(payment);
        }
        let mut all: Vec<_> = by_id
            .into_values()
            .filter_map(|payments| self.purchase(payments))
            .collect();
        all.sort_by_key(|purchase| purchase.payment.record.created_at);
        all
    }

    fn purchase<'r>(&self, payments: Vec<&'r AffectedPayment>) -> Option<AffectedPurchase<'r>> {
        let payment = payments.iter().copied().max_by_key(|payment| {
            (
                payment.keeps_incident_open(),
                payment.resumed_with.is_some(),
                payment.outcome == AffectedPaymentOutcome::Paid,
            )
        })?;
        let is_own = |id: &RecordId| payments.iter().any(|own| own.record.id == *id);
        let refunds: Vec<_> = (self.refunded.iter())
            .filter(|refund| is_own(&refund.id))
            .collect();
        Some(AffectedPurchase {
            payment,
            outcome: payment.outcome_of_purchase(),
            had_double_charge: !refunds.is_empty(),
            refunded: refunds
                .into_iter()
                .filter_map(|refund| refund.money.clone())
                .collect(),
            owes_refund: self.refunds.iter().any(|owed| is_own(&owed.id)),
            attention: payments.iter().map(|payment| payment.attention()).max()?,
            payments,
        })
    }
}

impl<'r> AffectedPurchase<'r> {
    /// Returns a payment for each customer of the purchase, because a guest who pays again may give another address.
    pub fn payment_of_each_customer(&self) -> Vec<&'r AffectedPayment> {
        let mut named = BTreeSet::new();
        let mut payments = vec![self.payment];
        payments.extend(&self.payments);
        payments.retain(|payment| {
            let name = payment.names.customer_email_or_id();
            name.is_some_and(|name| named.insert(name.to_lowercase()))
        });
        if payments.is_empty() {
            payments.push(self.payment);
        }
        payments
    }

    /// Says what became of the purchase, in words that can follow a number.
    pub fn fate(&self) -> &'static str {
        use AffectedPaymentOutcome::{Disagrees, NotPaid, Open, Paid, Unconfirmed};
        let payment = self.payment;
        match (self.outcome, payment.resumed_with) {
            _ if payment.listed_as == ListedAs::LookAlike => "paid shortly after an equal one",
            _ if payment.is_acknowledged && !payment.state.is_over() => "acknowledged by a person",
            (Paid, _) if payment.state == State::ChargedTwice => payment.state.label(),
            (Paid, Some(ResumeKind::Adopt))
                if self.had_double_charge && payment.state.is_over() =>
            {
                "charged twice, refunded once, and since marked as paid"
            }
            (Paid, _) if self.had_double_charge && payment.state.is_over() => {
                "charged twice, and since refunded"
            }
            (Paid, Some(ResumeKind::Adopt)) => "charged but not recorded, and since marked as paid",
            (Paid, Some(ResumeKind::LetRetry)) => "retried by the service, and paid",
            (Paid, _) => "paid",
            (NotPaid, Some(ResumeKind::Reverse)) => {
                "charged and refunded, and since marked as reversed"
            }
            (NotPaid, _) => "not paid",
            (Unconfirmed, Some(_)) => "finished by a resume that no lookup could confirm",
            (Open(PaymentState::NotKnown) | Unconfirmed, _) => "with a result that is NOT KNOWN",
            (Open(PaymentState::NoCharge), _) => "without a charge",
            (Open(state), _) => state.label(),
            (Disagrees, _) => payment.state.label(),
        }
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

    fn attention(&self) -> Attention {
        if self.is_set_aside && self.outcome.is_open_and_uncharged() {
            Attention::UnpaidCheckout
        } else if self.listed_as == ListedAs::DeclinedAndMarkedFailed {
            Attention::DeclinedAndMarkedFailed
        } else if self.listed_as == ListedAs::RefundedDouble && !self.keeps_incident_open() {
            Attention::OverWhenFound
        } else {
            Attention::Needed
        }
    }
}
