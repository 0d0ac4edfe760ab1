//! Requests that concern no particular payment of ours: reading one charge by any of its ids, and
//! checking what the key may read.

use futures_util::FutureExt as _;

use payments::calibration::probe::InspectedCharge;
use payments::evidence::LookupTraceEntry;
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::TimeWindow;
use reconcile::ListRefusal;

use crate::adapter::object::ProviderObjectKind;
use crate::clock;
use crate::http::HttpProvider;
use crate::lookup::ask::{Completeness, ListedSamples, LookupRunner, no_response};
use crate::lookup::reply::KeyReadPermission;
use crate::response::checkout;

impl HttpProvider {
    /// Reads one charge by any of its ids. `None`: the provider says that it has no such object.
    pub async fn inspect_charge(
        &self,
        id: &ProviderRef,
        account: Option<&ProviderAccount>,
    ) -> Result<Option<InspectedCharge>, String> {
        let found = self
            .inspect_with_wrappers(
                id,
                account,
                WrapperObjectsToFetch::Used,
                &ListedSamples::default(),
                &mut Vec::new(),
            )
            .await?;
        if let Some(location) = found.as_ref().and_then(|one| one.location.as_ref()) {
            self.add_location(location);
        }
        Ok(found)
    }

    /// Whether a charge may have a checkout whose price differs from the charge's amount.
    pub fn has_checkout_prices(&self) -> bool {
        self.declared
            .objects
            .iter()
            .any(|object| object.of_charge.is_some())
    }

    /// Reads the price of a charge before tax and discounts, in minor units, if it has a checkout.
    pub async fn read_subtotal(
        &self,
        id: &ProviderRef,
        account: Option<&ProviderAccount>,
    ) -> Result<Option<i64>, String> {
        let found = self
            .inspect_with_wrappers(
                id,
                account,
                WrapperObjectsToFetch::All,
                &ListedSamples::default(),
                &mut Vec::new(),
            )
            .await?;
        Ok(found.and_then(|found| found.charge.details.subtotal))
    }

    pub(super) async fn inspect_with_wrappers(
        &self,
        id: &ProviderRef,
        account: Option<&ProviderAccount>,
        wrappers: WrapperObjectsToFetch,
        samples: &ListedSamples,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<InspectedCharge>, String> {
        let adapter = self.adapter_with_detected_id_fields();
        let wrappers: Vec<&ProviderObjectKind> =
            if wrappers == WrapperObjectsToFetch::All || !self.has_confirmed_calibration() {
                adapter.objects.iter().collect()
            } else {
                adapter.wrapper_object_kinds_in_use().collect()
            };
        let mut runner = self.runner(&[], &adapter);
        runner.account = account.cloned();
        let found = read_charge_and_enclosing_objects(&mut runner, id, &wrappers, samples, steps)
            .boxed()
            .await;
        found.map_err(Completeness::into_reason)
    }

    /// Finds out what the API key may read, by sending one request to each of the provider's endpoints that list
    /// objects by time.
    pub async fn probe_key_permissions(&self) -> Vec<KeyReadPermission> {
        let adapter = self.adapter_with_detected_id_fields();
        let runner = self.runner(&[], &adapter);
        let now = clock::now();
        let window = TimeWindow { from: now, to: now };
        let lists = adapter.look_ups.iter().chain(&adapter.changes);
        let lists = lists
            .chain(&adapter.failure_list)
            .chain(adapter.reconciliation_list.iter());
        let mut rights = Vec::new();
        for lookup in lists.filter(|lookup| lookup.matched.is_none()) {
            let refusal = match runner
                .list_of_time(lookup, window, None, 1)
                .await
                .completeness
            {
                Completeness::NoResponse { why, .. }
                | Completeness::Unsupported(why, ListRefusal::Forbidden) => Some(why),
                Completeness::Complete
                | Completeness::Unpaged
                | Completeness::TooLong(_)
                | Completeness::FilterIgnored
                | Completeness::NotAsked(_)
                | Completeness::Unsupported(_, ListRefusal::NotOffered | ListRefusal::Unfiltered) => {
                    None
                }
            };
            rights.push(KeyReadPermission {
                list: lookup.name.clone(),
                is_needed: adapter.should_send(lookup, None),
                refusal,
            });
        }
        if let Some(parent) = adapter
            .main
            .parent
            .as_ref()
            .filter(|one| one.list.is_none())
        {
            rights.extend(runner.probe_permission_by_id(&parent.path).await);
        }
        rights
    }
}

/// Selects which kinds of wrapper object, such as a Checkout Session, are fetched for an inspected charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WrapperObjectsToFetch {
    /// Fetches only the kinds of wrapper object that the shop is known to use, or all of them while that is not known.
    Used,
    All,
}

async fn read_charge_and_enclosing_objects(
    runner: &mut LookupRunner<'_>,
    id: &ProviderRef,
    wrappers: &[&ProviderObjectKind],
    samples: &ListedSamples,
    steps: &mut Vec<LookupTraceEntry>,
) -> Result<Option<InspectedCharge>, Completeness> {
    let first = match runner.take_sample(samples, id) {
        Some(listed) => Some(listed),
        None => runner.fetch_by_id(id, steps).await?,
    };
    let Some(first) = first else {
        return Ok(None);
    };
    let object = first.object.clone();
    let mut priced_by = None;
    let payments = runner.with_payments(first, steps).await?;
    let Some(first) = checkout::representative_charge(payments) else {
        return Ok(None);
    };
    let charge = runner.resolve_referenced_object(first, steps).await?;
    let mut charge = runner.with_parent(charge, steps).await;
    for wrapper in wrappers.iter().filter(|wrapper| wrapper.name != object) {
        // A key without the right to read wrappers still finds the charge.
        if let Ok(Some(found)) = runner.fetch_wrapper(&charge, wrapper, steps).await {
            if found
                .whole
                .as_ref()
                .is_ok_and(|whole| whole.details.subtotal.is_some())
            {
                priced_by = Some(wrapper.name.clone());
            }
            charge = charge.merge_related_object(&found);
        }
    }
    let charge = runner.add_dispute_outcome(charge, steps).await;
    Ok(Some(InspectedCharge {
        charge: charge.whole.map_err(no_response)?,
        fields: charge.link_fields,
        wrapper_fields: charge.wrapper_fields,
        location: charge.location,
        priced_by,
        object: Some(object).filter(|name| !name.is_empty()),
    }))
}
