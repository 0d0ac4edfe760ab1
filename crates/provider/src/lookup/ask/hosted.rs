//! Follows a hosted checkout, such as an order or a payment link, to its payments.

use payments::evidence::{ChargeStatusClass, LookupTraceEntry};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;
use payments::time::Seconds;

use super::request::{RequestOptions, path_for_id};
use super::{Completeness, LookupRunner, no_response};
use crate::adapter::object::{
    CheckoutPaymentListFormat, CheckoutPaymentsSource, PARENT_JSON_FIELD, ProviderObjectKind,
};
use crate::adapter::template::AllowedIdCharacters;
use crate::response::json::Json;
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
        let Some(json) = checkout.source.take_if(|_| !object.payments.is_empty()) else {
            return Ok(vec![checkout]);
        };
        // The adapter says that this one cannot be judged, such as a link that many customers pay.
        if read::status_rule(object, &json)
            .is_some_and(|state| state.class == ChargeStatusClass::Unrecognised)
        {
            return Ok(vec![checkout]);
        }
        let applies =
            |route: &&CheckoutPaymentsSource| route.when.iter().all(|when| when.holds(&json));
        let mut found = Ok(Vec::new());
        for (nth, route) in object.payments.iter().filter(applies).enumerate() {
            let result = self
                .fetch_checkout_payments(route, &checkout, &json, steps)
                .await;
            if result.is_ok() || nth == 0 {
                found = result;
            }
            if found.is_ok() {
                break;
            }
        }
        let within = |payment: ParsedCharge| payment.attach_to_checkout(&checkout);
        let mut charges: Vec<ParsedCharge> = found?.into_iter().map(within).collect();
        let has_ended = checkout.class == ChargeStatusClass::Failed && !charges.is_empty();
        if !has_ended
            && charges
                .iter()
                .all(|one| one.class == ChargeStatusClass::Failed)
        {
            charges.push(checkout);
        }
        Ok(charges)
    }

    /// Adds the links to our payment that a listed charge's checkout carries, if the shop stores such checkouts. The
    /// charge itself often has none, and would stay unattributed.
    pub(super) async fn add_merchant_ids_from_checkout(
        &mut self,
        charge: ParsedCharge,
        query: &ProviderLookUpQuery,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> ParsedCharge {
        let adapter = self.adapter;
        let stored = query
            .provider_ref
            .as_ref()
            .map(|id| adapter.object_kind_for_id(id));
        let is_used = |one: &&ProviderObjectKind| {
            let is_stored = stored.is_some_and(|stored| stored.name == one.name);
            !one.payments.is_empty() && (is_stored || adapter.used_objects.contains(&one.name))
        };
        let mut kinds = adapter.objects.iter().filter(is_used);
        let is_needed = charge.class != ChargeStatusClass::Failed && !adapter.links.is_empty();
        let (Some(kind), Some(id), true) = (kinds.next(), charge.checkout_ids().first(), is_needed)
        else {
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

    async fn fetch_checkout_payments(
        &self,
        route: &CheckoutPaymentsSource,
        checkout: &ParsedCharge,
        own: &Json,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Vec<ParsedCharge>, Completeness> {
        let unusable = || no_response("the response does not show the payments of the checkout");
        let mut response = None;
        if let Some(path) = &route.path {
            let id = match &route.id {
                Some(at) => own
                    .value_at(at)
                    .and_then(Json::scalar_text)
                    .map(ProviderRef::new),
                None => checkout.own_id.clone(),
            };
            let target = id.and_then(|id| path_for_id(path, &id, AllowedIdCharacters::Any).ok());
            let target = target.ok_or_else(unusable)?;
            response = self
                .send_request(RequestOptions::default(), &target, steps)
                .await?;
        }
        let json = response.as_ref().unwrap_or(own);
        if !route.success.iter().all(|success| success.holds(json)) {
            return Err(unusable());
        }
        let mut payments = match &route.payments {
            CheckoutPaymentListFormat::Whole(at) => {
                let items = check_checkout_payment_limit(
                    page::json_list_at(json, at).map_err(no_response)?,
                )?;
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
                self.fetch_payments_by_ids(check_checkout_payment_limit(&ids)?, steps)
                    .await?
            }
        };
        if route.id.is_some() {
            // An earlier checkout may have had the same value.
            let since = checkout.created_at.map(|at| CLOCK_SKEW_MARGIN.before(at));
            payments.retain(|one| one.created_at.is_none() || one.created_at >= since);
        }
        Ok(payments)
    }

    async fn fetch_payments_by_ids(
        &self,
        ids: &[ProviderRef],
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Vec<ParsedCharge>, Completeness> {
        let mut payments = Vec::new();
        for id in ids {
            let unknown = || {
                no_response(format!(
                    "the response refers to {id}, which the provider does not know"
                ))
            };
            payments.push(self.fetch_by_id(id, steps).await?.ok_or_else(unknown)?);
        }
        Ok(payments)
    }
}

fn check_checkout_payment_limit<T>(payments: &[T]) -> Result<&[T], Completeness> {
    if payments.len() < MAX_PAYMENTS_READ_PER_CHECKOUT {
        Ok(payments)
    } else {
        Err(no_response(format!(
            "the checkout has {MAX_PAYMENTS_READ_PER_CHECKOUT} or more payments, so it is not the checkout of one order"
        )))
    }
}
