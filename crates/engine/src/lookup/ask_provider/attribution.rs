//! Asks the database which payment each charge of a lookup belongs to.

use std::collections::BTreeMap;

use monitor::store_error::StoreError;
use payments::evidence::{LinkedRowIds, LookupOutcome, ObservedCharge, SerialIds};
use payments::ids::ProviderRef;
use payments::links::ChargeLinkColumn;

use super::{BatchLookup, OrderCharges, Subject};
use crate::account::request_keys::KeyTie;

/// The number of provider lookups whose charges are matched to payment rows in one database query.
const CHARGE_MATCHING_BATCH_SIZE: usize = 500;

/// What our rows say about a charge that several payments may have made.
pub(super) struct ChargeRows {
    /// The charge with the rows that store it, and with the payment whose key made it.
    charge: ObservedCharge,
    named: LinkedRowIds,
    tie: Option<KeyTie>,
}

pub(super) type Owners = BTreeMap<ProviderRef, ChargeRows>;

impl ChargeRows {
    /// Whether a row or a key may still show whose the charge is.
    pub fn has_lead(&self) -> bool {
        self.tie.is_some()
            || self.charge.provider_key.is_some()
            || !self.charge.details.stored_by.is_empty()
            || self.named != LinkedRowIds::default()
    }
}

impl BatchLookup<'_> {
    /// Each charge is given once, with any payment that it may belong to.
    pub(super) async fn find_owners(
        &self,
        listed: Vec<(&Subject<'_>, &ObservedCharge)>,
    ) -> Result<Owners, StoreError> {
        let mut charges: Vec<_> = listed.iter().map(|&(_, charge)| charge.clone()).collect();
        let mut ties = Box::pin(self.find_key_ties(listed)).await;
        for charge in &mut charges {
            if let Some(tie) = ties.get(&charge.provider_ref) {
                charge.reference = self.payment_to_name(tie).cloned();
            }
        }
        let named = (self.store).attribute_charges_to_rows(&mut charges, &self.links);
        let named = named.await?;
        let rows = charges.into_iter().zip(named).map(|(charge, named)| {
            let (id, tie) = (
                charge.provider_ref.clone(),
                ties.remove(&charge.provider_ref),
            );
            (id, ChargeRows { charge, named, tie })
        });
        Ok(rows.collect())
    }

    pub(super) fn may_be_of_purchase(&self, rows: &ChargeRows, subject: &Subject<'_>) -> bool {
        let own = subject.own;
        (rows.tie.as_ref()).is_some_and(|tie| self.is_own(tie, subject))
            || (own.payment.is_some() && rows.charge.reference == own.payment)
            || rows.charge.may_belong_to_order(own, &rows.named)
    }

    pub(super) async fn attribute_to_rows<'q>(
        &self,
        mut all: Vec<OrderCharges<'q>>,
        serial_ids: &SerialIds,
    ) -> Vec<OrderCharges<'q>> {
        let is_translated = self.links.has_link_for_column(ChargeLinkColumn::OrderCode)
            || self.links.has_link_for_column(ChargeLinkColumn::Reference);
        // A charge that the row itself stores needs no query, unless its order code or reference has to be translated.
        // A charge without a row stands for its own row, so what it stores proves nothing.
        let is_doubtful = |found: &&mut OrderCharges<'_>| {
            let stored = found.subject.own.provider_ref.as_ref();
            let mut charges = found.evidence.charges().iter();
            let is_rowless = found.subject.own.id.as_charge().is_some();
            charges.any(|hit| {
                is_translated || is_rowless || !stored.is_some_and(|id| hit.is_known_by_id(id))
            })
        };
        let mut doubtful: Vec<&mut OrderCharges<'_>> = all.iter_mut().filter(is_doubtful).collect();
        for some in doubtful.chunks_mut(CHARGE_MATCHING_BATCH_SIZE) {
            self.match_charges_to_payments(some, serial_ids).await;
        }
        all
    }

    /// Maps the order codes and references on the provider's charges to our own ids, and drops the
    /// charges of other payments.
    async fn match_charges_to_payments(
        &self,
        all: &mut [&mut OrderCharges<'_>],
        serial_ids: &SerialIds,
    ) {
        let mut charges: Vec<ObservedCharge> = Vec::new();
        for found in &*all {
            charges.extend_from_slice(found.evidence.charges());
        }
        let named = self
            .store
            .attribute_charges_to_rows(&mut charges, &self.links)
            .await;
        let mut charges = charges.into_iter();
        let mut first = 0;
        for OrderCharges {
            subject, evidence, ..
        } in all.iter_mut().map(|found| &mut **found)
        {
            let LookupOutcome::Found { observed, .. } = &mut evidence.outcome else {
                continue;
            };
            let (own, sent) = (subject.own, &subject.sent);
            for (hit, mut attributed) in observed.iter_mut().zip(&mut charges) {
                // Ids that we sent for this payment belong to it, even if several rows share the
                // same order code.
                if sent.order.is_some() && hit.order == sent.order {
                    attributed.order.clone_from(&own.order);
                }
                if sent.payment.is_some() && hit.reference == sent.payment {
                    attributed.reference.clone_from(&own.payment);
                }
                *hit = attributed;
            }
            let positions = first..first + observed.len();
            first = positions.end;
            let named = match &named {
                Ok(named) => named.get(positions).unwrap_or_default(),
                Err(error) => {
                    evidence.mark_incomplete(&format!(
                        "the database could not be asked which payments these charges belong to: \
                         {error}"
                    ));
                    &[]
                }
            };
            evidence.attribute_charges(own, subject.life, subject.first_row_at, serial_ids, named);
        }
    }
}
