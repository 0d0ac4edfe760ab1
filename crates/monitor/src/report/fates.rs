//! Says what became of each purchase of the list, because people count purchases and write to each customer once.

use std::collections::{BTreeMap, BTreeSet};

use payments::balance::{PaymentState, State};
use payments::ids::RecordId;
use payments::money::Totals;
use payments::record::Record;
use payments::resume::ResumeKind;

use super::{AffectedPayment, AffectedPaymentOutcome, IncidentReport, ListedAs};
use crate::incident::{Entry, FindingsByPurchase, Payment, Queue, Risk, Sources, Weight};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Attention {
    /// The checkout was merely declined or abandoned during the incident.
    UnpaidCheckout,
    /// It was merely declined, and has been marked as failed.
    DeclinedAndMarkedFailed,
    /// Its double charge had been refunded before any check saw it.
    OverWhenFound,
    /// A listed charge without a row may have paid it, and counts in its place.
    PossibleRepeat,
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
    /// Returns an entry for each payment. `usual` is an unpaid checkout from outside the incident, if the shop has one.
    fn entries(&self, usual: Option<&Record>) -> Vec<Entry> {
        let mut payments: Vec<Payment<'_>> = Vec::new();
        for AffectedPayment {
            record,
            risk,
            standing,
            ..
        } in &self.payments
        {
            payments.push(Payment {
                record,
                risk: *risk,
                standing: standing.clone(),
            });
        }
        payments.extend(usual.map(|record| Payment {
            record,
            risk: Risk::SetAside,
            standing: None,
        }));
        // The report's lookups are newer than any finding.
        let (findings, order_model) = (&FindingsByPurchase::default(), self.order_model);
        Sources {
            payments: &payments,
            findings,
            order_model,
        }
        .entries()
    }

    /// Lets the unpaid checkouts for which the list has no step stay open. `usual` is the oldest that was not looked up.
    pub fn leave_idle_checkouts(&mut self, usual: Option<&Record>) {
        let entries = self.entries(usual);
        for (payment, entry) in self.payments.iter_mut().zip(entries) {
            payment.is_to_be_ended &= entry.queue != Queue::Idle;
        }
    }

    /// Returns the purchases, the oldest first.
    pub fn purchases(&self) -> Vec<AffectedPurchase<'_>> {
        let mut by_number: BTreeMap<usize, (Vec<&AffectedPayment>, Weight)> = BTreeMap::new();
        for (payment, entry) in self.payments.iter().zip(self.entries(None)) {
            let (payments, _) = by_number
                .entry(entry.purchase)
                .or_insert((Vec::new(), entry.weight));
            payments.push(payment);
        }
        let purchases = by_number.into_values();
        let mut all: Vec<_> = purchases
            .filter_map(|(payments, weight)| self.purchase(payments, weight))
            .collect();
        all.sort_by_key(|purchase| purchase.payment.record.created_at);
        all
    }

    fn purchase<'r>(
        &self,
        payments: Vec<&'r AffectedPayment>,
        weight: Weight,
    ) -> Option<AffectedPurchase<'r>> {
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
            attention: if weight == Weight::PossibleRepeat {
                Attention::PossibleRepeat
            } else {
                payments.iter().map(|payment| payment.attention()).max()?
            },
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
            _ if payment.listed_as == ListedAs::PaidTwice => {
                "paid more than once according to our database"
            }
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
        if self.risk == Risk::SetAside && self.outcome.is_open_and_uncharged() {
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
