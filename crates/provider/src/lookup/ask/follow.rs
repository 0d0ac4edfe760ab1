//! Completes a charge with further requests: the object that it refers to, the wrapper that refers to it, and its disputes.

use payments::evidence::{ChargeStatusClass, DisputeState, LookupTraceEntry};
use payments::ids::ProviderRef;

use super::request::{RequestOptions, path_for_id};
use super::{Completeness, LookupRunner, no_response};
use crate::adapter::object::{
    DISPUTE_OBJECT_NAME, ProviderObjectKind, ProviderObjectRole, RelatedObjectsRequest,
};
use crate::adapter::template::{AllowedIdCharacters, LookupIdKind, RequestPathTemplate};
use crate::adapter::{LookupDefinition, LookupResponseShape};
use crate::inspect::KeyReadPermission;
use crate::response::json::Json;
use crate::response::page::ParsedChargePage;
use crate::response::read::{self, ParsedCharge};

/// The most references that are followed from one object. The longest chain is a Checkout Session, its invoice, that
/// invoice's charge and its payment intent.
const MAX_REFERENCE_HOPS: usize = 3;

impl LookupRunner<'_> {
    /// Fetches one object from the provider by its id. Returns `None` if the provider says that there is no such
    /// object.
    pub async fn fetch_by_id(
        &self,
        id: &ProviderRef,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<ParsedCharge>, Completeness> {
        let mut outcome = Err(no_response("this provider has no lookup by charge id"));
        if self.adapter.explain_unsupported_id(id).is_some() {
            outcome = Ok(None);
        }
        for lookup in &self.adapter.look_ups {
            if lookup.matched != Some(LookupIdKind::ProviderRef)
                || !self.adapter.should_send(lookup, Some(id))
            {
                continue;
            }
            match self.fetch_charge_by_provider_id(lookup, id, steps).await {
                Ok(None) => outcome = Ok(None),
                Err(unfit @ (Completeness::NotAsked(_) | Completeness::Unsupported(_))) => {
                    outcome = outcome.or(Err(unfit));
                }
                found => return found,
            }
        }
        outcome
    }

    async fn fetch_charge_by_provider_id(
        &self,
        lookup: &LookupDefinition,
        id: &ProviderRef,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<ParsedCharge>, Completeness> {
        let target = path_for_id(&lookup.path, id, lookup.values)?;
        let Some(json) = self.send_request(lookup.into(), &target, steps).await? else {
            return Ok(None);
        };
        let mut charges = match &lookup.shape {
            LookupResponseShape::One => {
                let object = self.adapter.object_kind_by_name(&lookup.object);
                let item = lookup
                    .extract_charge_from_response(&json)
                    .map_err(no_response)?;
                vec![read::parse_charge(self.adapter, object, item)]
            }
            LookupResponseShape::List { .. } => {
                let page = ParsedChargePage::from_response(self.adapter, lookup, &json, None);
                page.map_err(no_response)?.charges
            }
        };
        let is_empty = charges.is_empty();
        charges.retain(|charge| charge.refs.contains(id));
        // If several attempts share the id, use the one that moved money.
        charges.sort_by_key(|charge| charge.class.has_ever_moved_money());
        match charges.pop() {
            None if !is_empty => Err(no_response(
                "the provider returned another charge than the requested one",
            )),
            found => Ok(found),
        }
    }

    /// Follows a provider object's reference to another object, and returns that object in its place. The result keeps
    /// the first object's ids and its links to our payment.
    pub async fn resolve_referenced_object(
        &mut self,
        mut charge: ParsedCharge,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<ParsedCharge, Completeness> {
        for _ in 0..MAX_REFERENCE_HOPS {
            let Some(id) = charge.referenced_object_id().cloned() else {
                break;
            };
            let next = match self.known.get(&id) {
                Some(known) => Ok(Some(known.clone())),
                None => self.fetch_by_id(&id, steps).await,
            };
            charge = match (next, self.adapter.object_kind_by_name(&charge.object).role) {
                (Ok(Some(next)), _) => {
                    self.known.insert(id, next.clone());
                    next.merge_ids_from_related_object(&charge)
                }
                // A charge that was found is not lost because its payment intent could not be read.
                (Ok(None) | Err(_), ProviderObjectRole::Charge) => break,
                (Ok(None), ProviderObjectRole::Wrapper) => {
                    return Err(no_response(format!(
                        "the response refers to {id}, which the provider does not know"
                    )));
                }
                (Err(rest), ProviderObjectRole::Wrapper) => return Err(rest),
            };
        }
        Ok(charge)
    }

    /// Fetches the provider's object of the given kind that refers to a charge, such as the charge's Checkout Session.
    pub async fn fetch_wrapper(
        &mut self,
        charge: &ParsedCharge,
        object: &ProviderObjectKind,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<ParsedCharge>, Completeness> {
        let (Some(list), Some(id)) = (&object.of_charge, charge.refs.first()) else {
            return Ok(None);
        };
        if !self.adapter.object_kind_for_id(id).name.is_empty() {
            // Wrappers refer to the main object only.
            return Ok(None);
        }
        let key = (object.name.clone(), id.clone());
        if let Some(known) = self.wrappers.get(&key) {
            return Ok(known.clone());
        }
        let wrapper = self
            .fetch_related_objects(list, object, id, steps)
            .await?
            .pop();
        self.wrappers.insert(key, wrapper.clone());
        Ok(wrapper)
    }

    /// Fetches a charge's refunds or disputes with an extra request and, if the charge is disputed, asks the provider
    /// how the disputes ended. If that request fails, the charge stays disputed.
    pub async fn add_dispute_outcome(
        &self,
        charge: ParsedCharge,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> ParsedCharge {
        let mut charge = self.add_refunds_or_disputes_to_charge(charge, steps).await;
        let list = self
            .adapter
            .object_kind_by_name(&charge.object)
            .disputes
            .as_ref();
        let asked = list.zip(charge.own_id.clone());
        let Some((list, id)) = asked.filter(|_| charge.class == ChargeStatusClass::Disputed) else {
            return charge;
        };
        let object = self.adapter.object_kind_by_name(DISPUTE_OBJECT_NAME);
        let disputes = self.fetch_related_objects(list, object, &id, steps).await;
        let classes: Vec<ChargeStatusClass> =
            disputes.iter().flatten().map(|one| one.class).collect();
        let is_closed = |class: &ChargeStatusClass| {
            matches!(
                class,
                ChargeStatusClass::Succeeded | ChargeStatusClass::ChargedBack
            )
        };
        if !classes.is_empty() && classes.iter().all(is_closed) {
            charge.set_dispute_state(if classes.contains(&ChargeStatusClass::ChargedBack) {
                DisputeState::Lost
            } else {
                DisputeState::Won
            });
        }
        charge
    }

    /// Fetches the provider objects that are related to the object `id`, and keeps only those that actually carry that
    /// id.
    async fn fetch_related_objects(
        &self,
        list: &RelatedObjectsRequest,
        object: &ProviderObjectKind,
        id: &ProviderRef,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Vec<ParsedCharge>, Completeness> {
        let target = path_for_id(&list.path, id, AllowedIdCharacters::Any)?;
        let json = self
            .send_request(RequestOptions::default(), &target, steps)
            .await?;
        let items = json.as_ref().and_then(|json| json.value_at(&list.items));
        let mut found = self.parse_list_items(object, items)?;
        found.retain(|one| one.refs.contains(id));
        Ok(found)
    }

    /// Asks for an object that does not exist. Only the status 403 shows that the key may not read its kind.
    pub async fn probe_permission_by_id(
        &self,
        path: &RequestPathTemplate,
    ) -> Option<KeyReadPermission> {
        let target = path_for_id(path, &ProviderRef::new("0"), AllowedIdCharacters::Any).ok()?;
        let kind = target.rsplit('/').nth(1)?.replace('_', " ");
        let answer = self
            .send_request(RequestOptions::default(), &target, &mut Vec::new())
            .await;
        let refusal = match answer {
            Err(Completeness::NoResponse {
                why,
                status: Some(403),
                ..
            }) => Some(why),
            Ok(_) | Err(_) => None,
        };
        Some(KeyReadPermission {
            list: format!("{kind} by id"),
            is_needed: false,
            refusal,
        })
    }

    pub(super) fn parse_list_items(
        &self,
        object: &ProviderObjectKind,
        list: Option<&Json>,
    ) -> Result<Vec<ParsedCharge>, Completeness> {
        let Some(Json::List(items)) = list else {
            return Err(no_response(
                "the response has no list where the adapter expects one",
            ));
        };
        Ok(items
            .iter()
            .map(|item| read::parse_charge(self.adapter, object, item))
            .collect())
    }
}
