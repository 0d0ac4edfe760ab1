//! Completes a charge that a lookup returned, until it is clear whose it is and what state it is in.

use futures_util::FutureExt as _;

use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::query::ProviderLookUpQuery;

use super::{Completeness, LookupRequestLog, LookupRunner, no_response};
use crate::adapter::template::LookupIdKind;
use crate::adapter::{ListedChargeDetail, LookupConsistency, LookupDefinition};
use crate::response::read::ParsedCharge;

impl LookupRunner<'_> {
    /// Reads a candidate charge in full. Returns `None` if it turns out to belong to another
    /// payment.
    pub(super) async fn complete_candidate(
        &mut self,
        charge: ParsedCharge,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> Result<Option<ObservedCharge>, Completeness> {
        let charge = match lookup.detail {
            ListedChargeDetail::Whole => charge,
            ListedChargeDetail::Abridged => {
                self.fetch_full_object(charge, query, &mut trace.steps)
                    .await?
            }
        };
        if let Some(id) = &charge.own_id
            && lookup.consistency == LookupConsistency::Strong
        {
            self.known.insert(id.clone(), charge.clone());
        }
        if lookup.matched == Some(LookupIdKind::ProviderRef) {
            self.locations.extend(charge.location.clone());
        }
        let charge = self
            .resolve_referenced_object(charge, &mut trace.steps)
            .await?;
        let mut charge = self
            .add_parent_object_if_needed(charge, query, &mut trace.steps)
            .boxed()
            .await;
        let may_have_subtotal = charge.class == ChargeStatusClass::Succeeded
            && charge.differs_in_amount(query)
            && charge
                .whole
                .as_ref()
                .is_ok_and(|whole| whole.details.subtotal.is_none());
        if may_have_subtotal && charge.has_any_id_of_payment(query) {
            // A coupon explains the amount, however long ago the shop last had one.
            let adapter = self.adapter;
            for object in &adapter.objects {
                let checkout = self
                    .fetch_wrapper(&charge, object, &mut trace.steps)
                    .boxed()
                    .await;
                if let Ok(Some(checkout)) = checkout {
                    charge = charge.merge_ids_from_related_object(&checkout);
                }
            }
        }
        if lookup.matched.is_none() && !charge.has_any_id_of_payment(query) {
            charge = self
                .add_ids_from_wrapper_objects(charge, query, trace)
                .await;
            charge = self
                .add_merchant_ids_from_checkout(charge, query, &mut trace.steps)
                .boxed()
                .await;
            if !charge.may_belong_to_payment(query, None) {
                return Ok(None);
            }
            charge.note_mention_of_order(query);
        }
        let charge = self.add_dispute_outcome(charge, &mut trace.steps).await;
        let charge = Box::pin(self.mark_final_decline_failed(charge, &mut trace.steps)).await;
        charge.whole.map(Some).map_err(no_response)
    }

    /// Adds the ids and links of a charge's wrapper objects, such as its Checkout Session, which may show which payment
    /// it belongs to. Without them the charge stays unattributed.
    async fn add_ids_from_wrapper_objects(
        &mut self,
        mut charge: ParsedCharge,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> ParsedCharge {
        let adapter = self.adapter;
        for object in adapter.objects.iter().filter(|one| one.of_charge.is_some()) {
            let list = adapter.list_by_time(object);
            let Some(list) =
                list.filter(|list| adapter.should_send(list, query.provider_ref.as_ref()))
            else {
                continue;
            };
            if charge
                .refs
                .iter()
                .any(|id| object.is_identified_by_id_prefix(id))
            {
                continue;
            }
            let listed = self.fetch_list_cached(list, query, trace).await.ok();
            let mut listed = listed.into_iter().flat_map(|list| &list.charges);
            let mut wrapper = listed.find(|one| one.shares_id_with(&charge)).cloned();
            if wrapper.is_none() {
                let asked = self.fetch_wrapper(&charge, object, &mut trace.steps).await;
                wrapper = asked.ok().flatten();
            }
            if let Some(wrapper) = wrapper {
                charge = charge.merge_ids_from_related_object(&wrapper);
            }
        }
        charge
    }
}
