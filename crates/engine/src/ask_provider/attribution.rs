//! Asks the database which payment each charge of a look-up belongs to.

use payments::evidence::{LookupOutcome, Observed};
use payments::links::LinkColumn;

use super::{Found, LookUp};

/// The number of look-ups whose charges are checked against the database in one query.
const AT_ONCE: usize = 500;

impl LookUp<'_> {
    pub(super) async fn attribute(&self, all: &mut [Found<'_>]) {
        let is_translated =
            self.links.has(LinkColumn::OrderCode) || self.links.has(LinkColumn::Reference);
        let is_doubtful = |found: &&mut Found<'_>| {
            let stored = found.subject.own.provider_ref.as_ref();
            let mut charges = found.evidence.charges().iter();
            charges.any(|hit| is_translated || !stored.is_some_and(|id| hit.is(id)))
        };
        let mut doubtful: Vec<&mut Found<'_>> = all.iter_mut().filter(is_doubtful).collect();
        for some in doubtful.chunks_mut(AT_ONCE) {
            self.attribute_together(some).await;
        }
    }

    /// Maps the order codes and references on the provider's charges to our own ids, and drops the
    /// charges of other payments.
    async fn attribute_together(&self, all: &mut [&mut Found<'_>]) {
        let mut charges: Vec<Observed> = Vec::new();
        for found in &*all {
            charges.extend_from_slice(found.evidence.charges());
        }
        let named = self.store.attribute(&mut charges, &self.links).await;
        let mut charges = charges.into_iter();
        let mut first = 0;
        for Found {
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
            evidence.attribute(own, subject.life, &self.links, named);
        }
    }
}
