//! Tells which entries are one purchase. No other place does.

use std::collections::{HashMap, HashSet};

use super::{Entry, Payment, Subject, Weight};
use guard::standing::PurchaseId;
use payments::balance::PaymentState;
use payments::ids::{OrderId, PaymentId, RecordId, Scope};
use payments::money::Money;
use payments::record::MAX_SIBLING_PAYMENTS;
use payments::terms::OrderPaymentModel;
use reconcile::{PurchaseName, ReconciliationFinding};

const CHARGED_TWICE: Subject = Subject::Payment(PaymentState::ChargedTwice);

/// What the payments of one purchase have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Bond<'a> {
    Order(&'a OrderId),
    Payment(&'a PaymentId),
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Identity<'a> {
    bond: Option<Bond<'a>>,
    payment: Option<&'a PaymentId>,
    /// The scope of an idempotency record, because clients may number their orders alike.
    client: Option<&'a Scope>,
    /// It also tells apart the tenants and buyers who share an order's id.
    purchase: Option<&'a PurchaseId>,
}

impl<'a> Identity<'a> {
    fn new(
        id: Option<&'a RecordId>,
        order: Option<&'a OrderId>,
        payment: Option<&'a PaymentId>,
        model: OrderPaymentModel,
    ) -> Self {
        let bond = match order {
            // Otherwise each renewal or donation is a purchase of its own.
            Some(order) if model != OrderPaymentModel::PaidSeveralTimes => Some(Bond::Order(order)),
            Some(_) | None => payment.map(Bond::Payment),
        };
        let key = id.filter(|id| !id.is_keyless_payment() && id.as_charge().is_none());
        Self {
            bond,
            payment,
            client: key.map(|id| &id.scope),
            purchase: None,
        }
    }

    pub fn of_payment(payment: &'a Payment<'_>, model: OrderPaymentModel) -> Self {
        let record = payment.record;
        Self {
            purchase: payment
                .standing
                .as_ref()
                .and_then(|own| own.purchase.as_ref()),
            ..Self::new(
                Some(&record.id),
                record.order.as_ref(),
                record.payment.as_ref(),
                model,
            )
        }
    }

    pub fn of_finding(finding: &'a ReconciliationFinding, model: OrderPaymentModel) -> Self {
        let order = match finding.purchase() {
            PurchaseName::Order(_) => finding.order.as_ref(),
            PurchaseName::Operation(_) => None,
        };
        Self::new(
            finding.record.as_ref(),
            order,
            finding.payment.as_ref(),
            model,
        )
    }

    fn is_same_payment(&self, other: &Self) -> bool {
        // Two payments without a record are two rows, even if two tenants have given them the same id.
        let has_record = self.client.is_some() || other.client.is_some();
        has_record && self.payment.is_some() && self.payment == other.payment
    }

    /// Compares two payments that have the same bond.
    fn is_same_purchase(&self, other: &Self) -> bool {
        if self
            .client
            .zip(other.client)
            .is_some_and(|(own, other)| own != other)
        {
            return false;
        }
        match self.purchase.zip(other.purchase) {
            Some((PurchaseId::Payment(_), PurchaseId::Payment(_))) => self.is_same_payment(other),
            Some((own, other)) => own == other,
            None => true,
        }
    }
}

/// An entry that has been given its purchase.
struct Member<'a> {
    identity: Identity<'a>,
    purchase: usize,
    subject: Subject,
}

#[derive(Default)]
pub(super) struct Purchases<'a> {
    members: HashMap<Bond<'a>, Vec<Member<'a>>>,
    /// The purchases for which an entry stands already.
    counted: HashSet<usize>,
    count: usize,
}

impl<'a> Purchases<'a> {
    /// Gives an entry its purchase and its weight.
    pub fn place(&mut self, entry: &mut Entry, identity: Identity<'a>) {
        let bonded = identity.bond.and_then(|bond| self.members.get(&bond));
        // Thousands of tenants may share an order's id, so only the newest payments are compared.
        let newest = bonded
            .into_iter()
            .flatten()
            .rev()
            .take(MAX_SIBLING_PAYMENTS);
        let siblings: Vec<&Member<'_>> = newest
            .filter(|other| other.identity.is_same_purchase(&identity))
            .collect();
        entry.purchase = siblings.first().map_or(self.count, |other| other.purchase);
        self.count += usize::from(siblings.is_empty());

        let is_twin = |other: &&Member<'_>| {
            other.identity.is_same_payment(&identity)
                || (other.subject == CHARGED_TWICE && entry.subject == CHARGED_TWICE)
        };
        let is_counted = self.counted.contains(&entry.purchase);
        // An entry that counts is never hidden behind one that is not at risk.
        if siblings.iter().any(is_twin) && (is_counted || entry.weight == Weight::NotAtRisk) {
            entry.weight = Weight::Twin;
        } else if entry.weight == Weight::Purchase && !self.counted.insert(entry.purchase) {
            entry.weight = Weight::FurtherPayment;
        }
        if let Some(bond) = identity.bond {
            let (purchase, subject) = (entry.purchase, entry.subject);
            self.members.entry(bond).or_default().push(Member {
                identity,
                purchase,
                subject,
            });
        }
    }
}

/// Pairs the open payments about which nothing is known with the charges that name none of our rows.
pub(super) fn mark_possible_repeats(entries: &mut [Entry], payments: &[Payment<'_>]) {
    let mut charges: HashMap<Money, usize> = HashMap::new();
    for entry in entries.iter().filter(|entry| entry.is_charge_without_ids()) {
        if let Some(amount) = &entry.amount {
            *charges.entry(amount.clone()).or_default() += 1;
        }
    }
    let mut unpriced = Vec::new();
    for (entry, payment) in entries.iter_mut().zip(payments) {
        let is_unexplained = matches!(
            entry.subject,
            Subject::Unasked | Subject::Payment(PaymentState::NotKnown)
        );
        if entry.weight != Weight::Purchase
            || !is_unexplained
            || payment.record.provider_ref.is_some()
        {
            continue;
        }
        let Some(amount) = &entry.amount else {
            unpriced.push(entry);
            continue;
        };
        if let Some(left @ 1..) = charges.get_mut(amount) {
            *left -= 1;
            entry.weight = Weight::PossibleRepeat;
        }
    }
    // A payment without an amount may have made any charge that is left.
    for entry in unpriced.into_iter().take(charges.values().sum()) {
        entry.weight = Weight::PossibleRepeat;
    }
}
