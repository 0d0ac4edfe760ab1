//! Follows a hosted checkout, such as an order or a payment link, to its payments.

use payments::evidence::{Class, LookupStep};
use payments::ids::ProviderRef;
use payments::query::Query;
use payments::time::Seconds;

use super::super::json::Json;
use super::super::object::{ObjectKind, PARENT, Payments, PaymentsRoute};
use super::super::page;
use super::super::read::{self, Charge};
use super::super::template::Values;
use super::follow::target;
use super::{Asking, Completeness, Expectation, no_response};

/// Only the first page of a checkout's payments is read, and every provider's holds this many.
const MOST_PAYMENTS: usize = 30;

/// The most checkouts that are read only to learn whose a listed charge is.
const MOST_CHECKOUTS: usize = 10;

/// The margin by which a payment may seem to be older than its checkout.
const CLOCK_MARGIN: Seconds = Seconds(60);

impl Asking<'_> {
    /// Returns the payments of a checkout, and the checkout itself unless they show its state. Any
    /// other object is returned alone.
    pub(in super::super) async fn with_payments(
        &self,
        mut checkout: Charge,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Vec<Charge>, Completeness> {
        let object = self.adapter.object(&checkout.object);
        let Some(json) = checkout.source.take_if(|_| !object.payments.is_empty()) else {
            return Ok(vec![checkout]);
        };
        // The adapter says that this one cannot be judged, such as a link that many customers pay.
        if read::state(object, &json).is_some_and(|state| state.class == Class::Unrecognised) {
            return Ok(vec![checkout]);
        }
        let applies = |route: &&PaymentsRoute| route.when.iter().all(|when| when.holds(&json));
        let mut found = Ok(Vec::new());
        for (nth, route) in object.payments.iter().filter(applies).enumerate() {
            let result = self.payments_by(route, &checkout, &json, steps).await;
            if result.is_ok() || nth == 0 {
                found = result;
            }
            if found.is_ok() {
                break;
            }
        }
        let within = |payment: Charge| payment.within(&checkout);
        let mut charges: Vec<Charge> = found?.into_iter().map(within).collect();
        let has_ended = checkout.class == Class::Failed && !charges.is_empty();
        if !has_ended && charges.iter().all(|one| one.class == Class::Failed) {
            charges.push(checkout);
        }
        Ok(charges)
    }

    /// Adds the links of a listed charge's checkout, if the shop stores such checkouts. The charge itself
    /// often has none, and without them it stays unattributed.
    pub(super) async fn with_checkout(
        &mut self,
        charge: Charge,
        query: &Query,
        steps: &mut Vec<LookupStep>,
    ) -> Charge {
        let adapter = self.adapter;
        let stored = query.provider_ref.as_ref().map(|id| adapter.object_of(id));
        let is_used = |one: &&ObjectKind| {
            let is_stored = stored.is_some_and(|stored| stored.name == one.name);
            !one.payments.is_empty() && (is_stored || adapter.used_objects.contains(&one.name))
        };
        let mut kinds = adapter.objects.iter().filter(is_used);
        let is_needed = charge.class != Class::Failed && !adapter.links.is_empty();
        let (Some(kind), Some(id), true) = (kinds.next(), charge.checkouts().first(), is_needed)
        else {
            return charge;
        };
        let key = (kind.name.clone(), id.clone());
        if !self.wrappers.contains_key(&key) && self.wrappers.len() < MOST_CHECKOUTS {
            let checkout = self.by_id(id, steps).await.ok().flatten();
            self.wrappers.insert(key.clone(), checkout);
        }
        match self.wrappers.get(&key) {
            Some(Some(checkout)) => charge.within(checkout),
            Some(None) | None => charge,
        }
    }

    async fn payments_by(
        &self,
        route: &PaymentsRoute,
        checkout: &Charge,
        own: &Json,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Vec<Charge>, Completeness> {
        let unusable = || no_response("the response does not show the payments of the checkout");
        let mut response = None;
        if let Some(path) = &route.path {
            let id = match &route.id {
                Some(at) => own.at(at).and_then(Json::scalar).map(ProviderRef::new),
                None => checkout.own_id.clone(),
            };
            let target = id.and_then(|id| target(path, &id, Values::Any).ok());
            let target = target.ok_or_else(unusable)?;
            response = self.request(Expectation::default(), &target, steps).await?;
        }
        let json = response.as_ref().unwrap_or(own);
        if !route.success.iter().all(|success| success.holds(json)) {
            return Err(unusable());
        }
        let mut payments = match &route.payments {
            Payments::Whole(at) => {
                let items = few(page::list(json, at).map_err(no_response)?)?;
                let payment = |item: &Json| {
                    let item = item.clone().with_member(PARENT, own.clone());
                    read::charge(self.adapter, &self.adapter.main, &item)
                };
                items.iter().map(payment).collect()
            }
            Payments::Ids(at) => {
                let ids: Vec<ProviderRef> = read::ids_at(std::slice::from_ref(at), json).collect();
                self.payments_with_ids(few(&ids)?, steps).await?
            }
        };
        if route.id.is_some() {
            // An earlier checkout may have had the same value.
            let since = checkout.created_at.map(|at| CLOCK_MARGIN.before(at));
            payments.retain(|one| one.created_at.is_none() || one.created_at >= since);
        }
        Ok(payments)
    }

    async fn payments_with_ids(
        &self,
        ids: &[ProviderRef],
        steps: &mut Vec<LookupStep>,
    ) -> Result<Vec<Charge>, Completeness> {
        let mut payments = Vec::new();
        for id in ids {
            let unknown = || {
                no_response(format!(
                    "the response refers to {id}, which the provider does not know"
                ))
            };
            payments.push(self.by_id(id, steps).await?.ok_or_else(unknown)?);
        }
        Ok(payments)
    }
}

fn few<T>(payments: &[T]) -> Result<&[T], Completeness> {
    if payments.len() < MOST_PAYMENTS {
        Ok(payments)
    } else {
        Err(no_response(format!(
            "the checkout has {MOST_PAYMENTS} or more payments, so it is not the checkout of one order"
        )))
    }
}
