//! Asks the database which payment each charge of a lookup belongs to.

use payments::evidence::{LookupOutcome, ObservedCharge, SerialIds};
use payments::links::ChargeLinkColumn;

use super::{BatchLookup, OrderCharges};

/// The number of provider lookups whose charges are matched to payment rows in one database query.
const CHARGE_MATCHING_BATCH_SIZE: usize = 500;

impl BatchLookup<'_> {
    pub(super) async fn attribute_to_rows<'q>(
        &self,
        mut all: Vec<OrderCharges<'q>>,
        serial_ids: &SerialIds,
    ) -> Vec<OrderCharges<'q>> {
        let is_translated = self.links.has_link_for_column(ChargeLinkColumn::OrderCode)
            || self.links.has_link_for_column(ChargeLinkColumn::Reference);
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
