//! Completes a charge that a lookup returned, until it is clear whose it is and what state it is in.

use futures_util::FutureExt as _;

use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::query::ProviderLookUpQuery;

use super::{Completeness, LookupRequestLog, LookupRunner, no_response};
use crate::adapter::template::LookupIdKind;
use crate::adapter::{ListedChargeDetail, LookupConsistency, LookupDefinition};
use crate::response::read::ParsedCharge;

impl LookupRunner<'_> {
    /// Returns `None` if the charge turns out to belong to another payment.
    pub(super) async fn complete_candidate(
        &mut self,
        mut charge: ParsedCharge,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> Result<Option<ObservedCharge>, Completeness> {
        let steps = &mut trace.steps;
        if lookup.detail == ListedChargeDetail::Abridged {
            charge = self.fetch_full_object(charge, query, steps).await?;
        }
        // What a search returns may be out of date, so it must not stand in for a later request.
        if lookup.consistency == LookupConsistency::Strong
            && let Some(id) = &charge.own_id
        {
            self.known.insert(id.clone(), charge.clone());
        }
        if lookup.is_by_provider_id() {
            self.locations.extend(charge.location.clone());
        }
        charge = self.resolve_referenced_object(charge, steps).await?;
        // A fee may explain another amount, and the time of the capture tells a released hold from a refund.
        if charge.is_ours_with_other_amount(query) || charge.needs_capture_time {
            charge = self.with_parent(charge, steps).boxed().await;
        }
        // A coupon explains the amount, however long ago the shop last had one, so every kind of wrapper is tried.
        if charge.is_ours_with_other_amount(query) && is_paid_without_subtotal(&charge) {
            let adapter = self.adapter;
            for object in &adapter.objects {
                if let Ok(Some(wrapper)) = self.fetch_wrapper(&charge, object, steps).boxed().await
                {
                    charge = charge.merge_related_object(&wrapper);
                }
            }
        }
        // So far nothing but its amount and time speaks for this charge. Its wrapper or checkout may say whose it is.
        let is_unattributed = lookup.is_by_time() && !charge.has_any_id_of_payment(query);
        if is_unattributed {
            charge = self.add_wrapper_ids(charge, query, trace).await;
            charge = self
                .add_checkout_ids(charge, query, &mut trace.steps)
                .boxed()
                .await;
            if !charge.may_belong_to_payment(query, None) {
                return Ok(None);
            }
        }
        charge = self.add_dispute_outcome(charge, &mut trace.steps).await;
        charge = Box::pin(self.mark_final_decline_failed(charge, &mut trace.steps)).await;
        // This comes last, because a follow-up request parses the charge again.
        if is_unattributed {
            charge.note_mention_of_order(query);
        }
        let mut charge = charge.whole.map_err(no_response)?;
        if charge.details.lacks_amount {
            add_asked_id(&mut charge, lookup, query);
        }
        Ok(Some(charge))
    }

    /// Adds the ids of a charge's wrappers, such as its Checkout Session. Without them it stays unattributed.
    async fn add_wrapper_ids(
        &mut self,
        mut charge: ParsedCharge,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> ParsedCharge {
        let adapter = self.adapter;
        for object in &adapter.objects {
            if object.of_charge.is_none() || charge.has_id_of_kind(object) {
                continue;
            }
            let Some(lookup) = adapter.list_by_time(object) else {
                continue;
            };
            if !adapter.should_send(lookup, query.provider_ref.as_ref()) {
                continue;
            }
            let mut wrapper = match self.fetch_list_cached(lookup, query, trace).await {
                Ok(list) => charge.find_related(&list.charges).cloned(),
                Err(_) => None,
            };
            // A wrapper may be older than the period that was listed.
            if wrapper.is_none() {
                let fetched = self.fetch_wrapper(&charge, object, &mut trace.steps).await;
                wrapper = fetched.ok().flatten();
            }
            if let Some(wrapper) = wrapper {
                charge = charge.merge_related_object(&wrapper);
            }
        }
        charge
    }
}

/// A bare status does not repeat the id that it answers. The request is its only tie, which is why it needs an approver.
fn add_asked_id(
    charge: &mut ObservedCharge,
    lookup: &LookupDefinition,
    query: &ProviderLookUpQuery,
) {
    match lookup.matched {
        Some(LookupIdKind::Payment) if charge.reference.is_none() => {
            charge.reference.clone_from(&query.payment);
        }
        Some(LookupIdKind::ProviderKey) if charge.provider_key.is_none() => {
            charge.provider_key.clone_from(&query.provider_key);
        }
        Some(_) | None => {}
    }
}

fn is_paid_without_subtotal(charge: &ParsedCharge) -> bool {
    charge.class == ChargeStatusClass::Succeeded
        && matches!(&charge.whole, Ok(whole) if whole.details.subtotal.is_none())
}
