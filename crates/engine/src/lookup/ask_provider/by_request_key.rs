//! Gives the charges that a lookup found only by amount and time the ids of the rows whose keys made them.

use std::collections::{BTreeMap, BTreeSet};

use payments::evidence::{ChargeMatchBasis, LookupOutcome, ObservedCharge};
use payments::ids::{PaymentId, ProviderRef};
use payments::links::ChargeLinkColumn;
use reconcile::AccountCharge;

use super::{BatchLookup, OrderCharges, Subject};
use crate::account::request_keys::{KeyTie, KeyTies, can_tie, find_ties, is_unlinked};

impl Subject<'_> {
    fn asks_for_key_of(&self, charge: &ObservedCharge) -> bool {
        charge.is_matched_only_by_amount_and_time()
            || (self.own.needs_request_key && charge.provider_key.is_none())
    }
}

impl BatchLookup<'_> {
    pub(super) async fn tie_by_request_keys<'q>(
        &self,
        mut all: Vec<OrderCharges<'q>>,
    ) -> Vec<OrderCharges<'q>> {
        let mut charges = Vec::new();
        for order in &all {
            let listed = (order.evidence.charges().iter())
                .filter(|charge| order.subject.asks_for_key_of(charge));
            let doubtful = listed.chain(&order.unlinked_declines);
            charges.extend(doubtful.map(|charge| (&order.subject, charge)));
        }
        let ties = Box::pin(self.find_key_ties(charges)).await;
        for order in &mut all {
            self.apply_ties(order, &ties);
        }
        all
    }

    fn apply_ties(&self, order: &mut OrderCharges<'_>, ties: &KeyTies) {
        let subject = &order.subject;
        let mut own = Vec::new();
        if let LookupOutcome::Found { observed, .. } = &mut order.evidence.outcome {
            for charge in observed {
                if subject.asks_for_key_of(charge)
                    && let Some(tie) = ties.get(&charge.provider_ref)
                {
                    if self.is_own(tie, subject) {
                        own.push((charge.clone(), tie));
                    } else {
                        self.name_other_row(charge, tie, subject);
                    }
                }
            }
        }
        for charge in &order.unlinked_declines {
            if let Some(tie) = ties.get(&charge.provider_ref)
                && self.is_own(tie, subject)
                && own.iter().all(|(known, _)| !known.is_same_charge(charge))
            {
                own.push((charge.clone(), tie));
            }
        }
        for (mut charge, tie) in own {
            order.evidence.note_step(
                &format!("the event of the creation of {}", charge.provider_ref),
                "its request had this payment's idempotency key".to_owned(),
            );
            charge.provider_key = Some(tie.key.clone());
            charge.details.found_by = ChargeMatchBasis::Id;
            order.evidence.add_charge(charge);
        }
    }

    /// Finds the rows of the unlinked charges that no row stores.
    pub(super) async fn find_key_ties(
        &self,
        charges: Vec<(&Subject<'_>, &ObservedCharge)>,
    ) -> KeyTies {
        let mut unlinked: BTreeMap<ProviderRef, AccountCharge> = BTreeMap::new();
        let mut always_asked = BTreeSet::new();
        for (subject, charge) in charges {
            let id = charge.provider_ref.clone();
            if subject.own.needs_request_key && charge.provider_key.is_none() {
                always_asked.insert(id.clone());
            } else if !is_unlinked(charge) {
                continue;
            }
            unlinked.entry(id).or_insert_with(|| AccountCharge {
                charge: charge.clone(),
                account: subject.sent.account.clone(),
            });
        }
        if unlinked.is_empty() || !can_tie(self.account) {
            return KeyTies::new();
        }
        // In a shop with one price, nearly all of them are the recorded charges of other customers.
        let mut attributed: Vec<_> = (unlinked.values())
            .map(|asked| asked.charge.clone())
            .collect();
        let named = self
            .store
            .attribute_charges_to_rows(&mut attributed, &self.links);
        if named.await.is_err() {
            return KeyTies::new();
        }
        for charge in attributed.iter().filter(|charge| !is_unlinked(charge)) {
            if !always_asked.contains(&charge.provider_ref) {
                unlinked.remove(&charge.provider_ref);
            }
        }
        let unlinked: Vec<AccountCharge> = unlinked.into_values().collect();
        find_ties(self.account, &unlinked, self.purpose.freshness()).await
    }

    pub(super) fn is_own(&self, tie: &KeyTie, subject: &Subject<'_>) -> bool {
        tie.database == self.account.index_of_database(self.store)
            && subject.own.provider_key.as_ref() == Some(&tie.key)
    }

    /// Notes the other row on the charge, so that the attribution treats it like one that carries that row's id.
    fn name_other_row(&self, charge: &mut ObservedCharge, tie: &KeyTie, subject: &Subject<'_>) {
        // The lookup of a payment whose record is gone has no key, and tenants may share an id.
        if tie.payment.is_some() && tie.payment == subject.own.payment {
            return;
        }
        charge.provider_key = Some(tie.key.clone());
        if let Some(payment) = self.payment_to_name(tie) {
            charge.reference = Some(payment.clone());
        }
    }

    /// Returns the id of the tied payment, if the attribution would read it as the id of a payment in this database.
    pub(super) fn payment_to_name<'t>(&self, tie: &'t KeyTie) -> Option<&'t PaymentId> {
        if tie.database != self.account.index_of_database(self.store)
            || self.links.has_link_for_column(ChargeLinkColumn::Reference)
        {
            return None;
        }
        tie.payment.as_ref()
    }
}
