//! Follows ids from one object to the next: to the object that a charge refers to, the wrapper that refers to it,
//! and its disputes.

use payments::evidence::{ChargeStatusClass, DisputeState, LookupTraceEntry};
use payments::ids::ProviderRef;

use super::request::path_for_id;
use super::{ANOTHER_CHARGE, Completeness, LookupRunner, no_response, refers_to_unknown};
use crate::adapter::object::{
    DISPUTE_OBJECT_NAME, ProviderObjectKind, ProviderObjectRole, RelatedObjectsRequest,
};
use crate::adapter::template::{AllowedIdCharacters, RequestPathTemplate};
use crate::adapter::{LookupDefinition, LookupResponseShape};
use crate::json::Json;
use crate::lookup::reply::KeyReadPermission;
use crate::response::page::{self, ParsedChargePage};
use crate::response::read::{self, ParsedCharge};

/// The most references that are followed from one object. The longest chain is a Checkout Session, its invoice, that
/// invoice's charge and its payment intent.
const MAX_REFERENCE_HOPS: usize = 3;

impl LookupRunner<'_> {
    /// Returns `None` if the provider says that there is no such object.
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
            if !lookup.is_by_provider_id() || !self.adapter.should_send(lookup, Some(id)) {
                continue;
            }
            match self.fetch_charge_by_provider_id(lookup, id, steps).await {
                Ok(None) => outcome = Ok(None),
                Err(gap) if gap.is_inapplicable() => outcome = outcome.or(Err(gap)),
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
            LookupResponseShape::One => vec![self.parse_single(lookup, &json)?],
            LookupResponseShape::List { .. } => {
                let page = ParsedChargePage::from_response(self.adapter, lookup, &json, None);
                page.map_err(no_response)?.charges
            }
        };
        if charges.is_empty() {
            return Ok(None);
        }
        charges.retain(|charge| charge.refs.contains(id));
        // If several attempts share the id, use the one that moved money.
        charges.sort_by_key(|charge| charge.class.has_ever_moved_money());
        let charge = charges.pop().ok_or_else(|| no_response(ANOTHER_CHARGE))?;
        Ok(Some(charge))
    }

    pub(super) fn parse_single(
        &self,
        lookup: &LookupDefinition,
        json: &Json,
    ) -> Result<ParsedCharge, Completeness> {
        let object = self.adapter.object_kind_by_name(&lookup.object);
        let item = lookup.extract_charge_from_response(json);
        let item = item.map_err(no_response)?;
        Ok(read::parse_charge(self.adapter, object, item))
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
            let role = self.adapter.object_kind_by_name(&charge.object).role;
            let next = match next {
                Ok(Some(next)) => next,
                // A charge that was found is not lost because its payment intent could not be read.
                _ if role == ProviderObjectRole::Charge => break,
                // A wrapper's own status counts only until it has a charge.
                Ok(None) => return Err(refers_to_unknown(&id)),
                Err(gap) => return Err(gap),
            };
            self.known.insert(id, next.clone());
            charge = next.merge_related_object(&charge);
        }
        Ok(charge)
    }

    /// Fetches the object of the given kind that refers to a charge, such as its Checkout Session.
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

    /// Adds the refunds or disputes that need a request of their own, and how the disputes ended.
    pub async fn add_dispute_outcome(
        &self,
        charge: ParsedCharge,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> ParsedCharge {
        let mut charge = self.add_follow_up(charge, steps).await;
        if charge.class != ChargeStatusClass::Disputed {
            return charge;
        }
        let kind = self.adapter.object_kind_by_name(&charge.object);
        let (Some(list), Some(id)) = (&kind.disputes, &charge.own_id) else {
            return charge;
        };
        let object = self.adapter.object_kind_by_name(DISPUTE_OBJECT_NAME);
        let disputes = self.fetch_related_objects(list, object, id, steps).await;
        let disputes = disputes.unwrap_or_default();
        // The money is in doubt until every dispute is known to have ended.
        let have_ended = disputes.iter().all(|dispute| {
            matches!(
                dispute.class,
                ChargeStatusClass::Succeeded | ChargeStatusClass::ChargedBack
            )
        });
        if disputes.is_empty() || !have_ended {
            return charge;
        }
        let is_lost = disputes
            .iter()
            .any(|dispute| dispute.class == ChargeStatusClass::ChargedBack);
        charge.set_dispute_state(if is_lost {
            DisputeState::Lost
        } else {
            DisputeState::Won
        });
        charge
    }

    async fn fetch_related_objects(
        &self,
        list: &RelatedObjectsRequest,
        object: &ProviderObjectKind,
        id: &ProviderRef,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Vec<ParsedCharge>, Completeness> {
        let target = path_for_id(&list.path, id, AllowedIdCharacters::Any)?;
        let json = self.get(&target, steps).await?;
        let Some(Json::List(items)) = json.as_ref().and_then(|json| json.value_at(&list.items))
        else {
            return Err(no_response(page::MISSING_LIST_MESSAGE));
        };
        let objects = items
            .iter()
            .map(|item| read::parse_charge(self.adapter, object, item));
        // The provider may ignore the filter, and list the objects of other charges.
        Ok(objects.filter(|object| object.refs.contains(id)).collect())
    }

    /// Asks for an object that does not exist. Only the status 403 shows that the key may not read its kind.
    pub async fn probe_permission_by_id(
        &self,
        path: &RequestPathTemplate,
    ) -> Option<KeyReadPermission> {
        let target = path_for_id(path, &ProviderRef::new("0"), AllowedIdCharacters::Any).ok()?;
        let kind = target.rsplit('/').nth(1)?.replace('_', " ");
        let answer = self.get(&target, &mut Vec::new()).await;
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
}
