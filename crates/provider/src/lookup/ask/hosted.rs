//! Follows a hosted checkout, such as an order or a payment link, to its payments.

use payments::evidence::{ChargeStatusClass, LookupTraceEntry};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;
use payments::time::Seconds;

use super::request::path_for_id;
use super::{Completeness, LookupRunner, no_response, refers_to_unknown};
use crate::adapter::object::{
    CheckoutPaymentListFormat, CheckoutPaymentsSource, PARENT_JSON_FIELD,
};
use crate::adapter::template::AllowedIdCharacters;
use crate::json::Json;
use crate::response::page;
use crate::response::read::{self, ParsedCharge};

/// The limit on the payments of one checkout. Only their first page is read, and every provider's page holds this many.
const MAX_PAYMENTS_READ_PER_CHECKOUT: usize = 30;

/// The most checkouts that are read only to learn which payment a listed charge belongs to.
const MAX_CHECKOUTS_TO_READ: usize = 10;

/// How much earlier than its checkout a payment may be dated, because of clock skew, and still belong to that checkout.
const CLOCK_SKEW_MARGIN: Seconds = Seconds(60);

impl LookupRunner<'_> {
    /// Returns the payments of a hosted checkout, and also the checkout itself unless those payments already show its
    /// state. An object that is not a checkout is returned alone.
    pub(crate) async fn with_payments(
        &self,
        mut checkout: ParsedCharge,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Vec<ParsedCharge>, Completeness> {
        let object = self.adapter.object_kind_by_name(&checkout.object);
        if object.payments.is_empty() {
            return Ok(vec![checkout]);
        }
        let Some(json) = checkout.source.take() else {
            return Ok(vec![checkout]);
        };
        // The adapter says that this one cannot be judged, such as a link that many customers pay.
        if read::status_rule(object, &json)
            .is_some_and(|state| state.class == ChargeStatusClass::Unrecognised)
        {
            return Ok(vec![checkout]);
        }
        let payments = self.fetch_from_any_source(&checkout, &json, steps).await?;
        let mut charges: Vec<ParsedCharge> = payments
            .into_iter()
            .map(|payment| payment.attach_to_checkout(&checkout))
            .collect();
        // A checkout whose attempts have all failed may still be paid, unless it has failed too.
        let has_ended = checkout.class == ChargeStatusClass::Failed && !charges.is_empty();
        let have_all_failed = charges
            .iter()
            .all(|charge| charge.class == ChargeStatusClass::Failed);
        // A search that answers with ids alone has no id of its own, and nobody can pay it.
        let is_search = charges
            .iter()
            .any(|charge| charge.own_id == checkout.own_id);
        if have_all_failed && !has_ended && !is_search {
            charges.push(checkout);
        }
        Ok(charges)
    }

    /// Tries the adapter's sources of a checkout's payments in turn. If all fail, the first failure is returned.
    async fn fetch_from_any_source(
        &self,
        checkout: &ParsedCharge,
        json: &Json,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Vec<ParsedCharge>, Completeness> {
        let mut first_gap = None;
        for source in &self.adapter.object_kind_by_name(&checkout.object).payments {
            if source.when.as_ref().is_some_and(|when| !when.holds(json)) {
                continue;
            }
            match self.fetch_payments(source, checkout, json, steps).await {
                Ok(payments) => return Ok(payments),
                Err(gap) => first_gap = first_gap.or(Some(gap)),
            }
        }
        first_gap.map_or(Ok(Vec::new()), Err)
    }

    /// Adds the links to our payment that a listed charge's checkout carries, if the shop stores such checkouts. The
    /// charge itself often has none, and would stay unattributed.
    pub(super) async fn add_checkout_ids(
        &mut self,
        charge: ParsedCharge,
        query: &ProviderLookUpQuery,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> ParsedCharge {
        let adapter = self.adapter;
        if charge.class == ChargeStatusClass::Failed || adapter.links.is_empty() {
            return charge;
        }
        let stored = query
            .provider_ref
            .as_ref()
            .map(|id| &adapter.object_kind_for_id(id).name);
        let kind = adapter.objects.iter().find(|kind| {
            !kind.payments.is_empty()
                && (stored == Some(&kind.name) || adapter.used_objects.contains(&kind.name))
        });
        let (Some(kind), Some(id)) = (kind, charge.checkout_ids().first()) else {
            return charge;
        };
        let key = (kind.name.clone(), id.clone());
        if !self.wrappers.contains_key(&key) && self.wrappers.len() < MAX_CHECKOUTS_TO_READ {
            let checkout = self.fetch_by_id(id, steps).await.ok().flatten();
            self.wrappers.insert(key.clone(), checkout);
        }
        match self.wrappers.get(&key) {
            Some(Some(checkout)) => charge.attach_to_checkout(checkout),
            Some(None) | None => charge,
        }
    }

    async fn fetch_payments(
        &self,
        source: &CheckoutPaymentsSource,
        checkout: &ParsedCharge,
        own: &Json,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Vec<ParsedCharge>, Completeness> {
        let unusable = || no_response("the response does not show the payments of the checkout");
        let mut response = None;
        if let Some(path) = &source.path {
            let id = match &source.id {
                Some(at) => own
                    .value_at(at)
                    .and_then(Json::scalar_text)
                    .map(ProviderRef::new),
                None => checkout.own_id.clone(),
            };
            let target = id.and_then(|id| path_for_id(path, &id, AllowedIdCharacters::Any).ok());
            let target = target.ok_or_else(unusable)?;
            response = self.get(&target, steps).await?;
        }
        let json = response.as_ref().unwrap_or(own);
        if !source.success.iter().all(|success| success.holds(json)) {
            return Err(unusable());
        }
        let mut payments = match &source.payments {
            CheckoutPaymentListFormat::Whole(at) => {
                let items = page::json_list_at(json, at).map_err(no_response)?;
                check_payment_count(items.len())?;
                let payment = |item: &Json| {
                    let item = item
                        .clone()
                        .with_object_member(PARENT_JSON_FIELD, own.clone());
                    read::parse_charge(self.adapter, &self.adapter.main, &item)
                };
                items.iter().map(payment).collect()
            }
            CheckoutPaymentListFormat::Ids(at) => {
                let ids: Vec<ProviderRef> = read::ids_at(std::slice::from_ref(at), json).collect();
                check_payment_count(ids.len())?;
                let mut payments = Vec::new();
                for id in &ids {
                    let payment = self.fetch_by_id(id, steps).await?;
                    payments.push(payment.ok_or_else(|| refers_to_unknown(id))?);
                }
                payments
            }
        };
        if source.id.is_some() {
            // An earlier checkout may have had the same value.
            let since = checkout.created_at.map(|at| CLOCK_SKEW_MARGIN.before(at));
            payments.retain(|payment| payment.created_at.is_none() || payment.created_at >= since);
        }
        Ok(payments)
    }
}

fn check_payment_count(count: usize) -> Result<(), Completeness> {
    if count >= MAX_PAYMENTS_READ_PER_CHECKOUT {
        return Err(no_response(format!(
            "the checkout has {MAX_PAYMENTS_READ_PER_CHECKOUT} or more payments, so it is not the checkout of one order"
        )));
    }
    Ok(())
}
