//! Completes a charge with further requests: the object that it refers to, the wrapper that refers to it, and its disputes.

use payments::evidence::{Class, DisputeState, LookupStep};
use payments::ids::ProviderRef;

use super::super::adapter::{LookUp, LookUpResponseShape};
use super::super::json::Json;
use super::super::object::{
    DISPUTE_OBJECT_NAME, ProviderObjectKind, ProviderObjectRole, RelatedObjectsRequest,
};
use super::super::page::ParsedChargePage;
use super::super::read::{self, Charge};
use super::super::template::{AllowedIdCharacters, LookUpIdKind, RequestPathTemplate};
use super::{LookUpCompleteness, LookUpRunner, ProviderRequestOptions, no_response_outcome};

/// The most references that are followed from one object. The longest chain is a Checkout Session, its invoice, that
/// invoice's charge and its payment intent.
const MAX_REFERENCE_HOPS: usize = 3;

impl LookUpRunner<'_> {
    /// Reads one object by its id. `None`: the provider says that there is no such object.
    pub async fn fetch_object_by_provider_id(
        &self,
        id: &ProviderRef,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Charge>, LookUpCompleteness> {
        let mut outcome = Err(no_response_outcome(
            "this provider has no look-up by charge id",
        ));
        if self.adapter.explain_unsupported_id(id).is_some() {
            outcome = Ok(None);
        }
        for look_up in &self.adapter.look_ups {
            if look_up.matched != Some(LookUpIdKind::ProviderRef)
                || !self.adapter.should_send_look_up(look_up, Some(id))
            {
                continue;
            }
            match self.fetch_by_id_using_look_up(look_up, id, steps).await {
                Ok(None) => outcome = Ok(None),
                Err(
                    unfit @ (LookUpCompleteness::NotAsked(_) | LookUpCompleteness::Unsupported(_)),
                ) => {
                    outcome = outcome.or(Err(unfit));
                }
                found => return found,
            }
        }
        outcome
    }

    async fn fetch_by_id_using_look_up(
        &self,
        look_up: &LookUp,
        id: &ProviderRef,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Charge>, LookUpCompleteness> {
        let target = request_path_for_provider_id(&look_up.path, id, look_up.values)?;
        let Some(json) = self.send_request(look_up.into(), &target, steps).await? else {
            return Ok(None);
        };
        let mut charges = match &look_up.shape {
            LookUpResponseShape::One => {
                let object = self.adapter.object_kind_by_name(&look_up.object);
                let item = look_up
                    .charge_in_response(&json)
                    .map_err(no_response_outcome)?;
                vec![read::parse_charge(self.adapter, object, item)]
            }
            LookUpResponseShape::List { .. } => {
                let page = ParsedChargePage::from_response(self.adapter, look_up, &json, None);
                page.map_err(no_response_outcome)?.charges
            }
        };
        let is_empty = charges.is_empty();
        charges.retain(|charge| charge.refs.contains(id));
        // If several attempts share the id, use the one that moved money.
        charges.sort_by_key(|charge| charge.class.has_ever_moved_money());
        match charges.pop() {
            None if !is_empty => Err(no_response_outcome(
                "the provider returned another charge than the requested one",
            )),
            found => Ok(found),
        }
    }

    /// Replaces a provider object by the object that it refers to, keeping the first one's ids and its links to our
    /// payment.
    pub async fn resolve_referenced_object(
        &mut self,
        mut charge: Charge,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Charge, LookUpCompleteness> {
        for _ in 0..MAX_REFERENCE_HOPS {
            let Some(id) = charge.referenced_object_id().cloned() else {
                break;
            };
            let next = match self.known.get(&id) {
                Some(known) => Ok(Some(known.clone())),
                None => self.fetch_object_by_provider_id(&id, steps).await,
            };
            charge = match (next, self.adapter.object_kind_by_name(&charge.object).role) {
                (Ok(Some(next)), _) => {
                    self.known.insert(id, next.clone());
                    next.merge_provider_and_merchant_ids(&charge)
                }
                // A charge that was found is not lost because its payment intent could not be read.
                (Ok(None) | Err(_), ProviderObjectRole::Charge) => break,
                (Ok(None), ProviderObjectRole::Wrapper) => {
                    return Err(no_response_outcome(format!(
                        "the response refers to {id}, which the provider does not know"
                    )));
                }
                (Err(rest), ProviderObjectRole::Wrapper) => return Err(rest),
            };
        }
        Ok(charge)
    }

    /// Asks for the wrapper of one kind that refers to a charge, such as its Checkout Session.
    pub async fn fetch_wrapper_of_charge(
        &mut self,
        charge: &Charge,
        object: &ProviderObjectKind,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Charge>, LookUpCompleteness> {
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

    /// Sends the extra request for a charge's refunds or disputes, and asks how the disputes of a disputed charge
    /// ended. If that fails, the charge stays disputed.
    pub async fn add_dispute_outcome(&self, charge: Charge, steps: &mut Vec<LookupStep>) -> Charge {
        let mut charge = self.add_refunds_or_disputes_to_charge(charge, steps).await;
        let list = self
            .adapter
            .object_kind_by_name(&charge.object)
            .disputes
            .as_ref();
        let asked = list.zip(charge.own_id.clone());
        let Some((list, id)) = asked.filter(|_| charge.class == Class::Disputed) else {
            return charge;
        };
        let object = self.adapter.object_kind_by_name(DISPUTE_OBJECT_NAME);
        let disputes = self.fetch_related_objects(list, object, &id, steps).await;
        let classes: Vec<Class> = disputes.iter().flatten().map(|one| one.class).collect();
        let is_closed = |class: &Class| matches!(class, Class::Succeeded | Class::ChargedBack);
        if !classes.is_empty() && classes.iter().all(is_closed) {
            charge.set_dispute_state(if classes.contains(&Class::ChargedBack) {
                DisputeState::Lost
            } else {
                DisputeState::Won
            });
        }
        charge
    }

    /// Fetches a list of related provider objects, and keeps only those that really refer to `id`.
    async fn fetch_related_objects(
        &self,
        list: &RelatedObjectsRequest,
        object: &ProviderObjectKind,
        id: &ProviderRef,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Vec<Charge>, LookUpCompleteness> {
        let target = request_path_for_provider_id(&list.path, id, AllowedIdCharacters::Any)?;
        let json = self
            .send_request(ProviderRequestOptions::default(), &target, steps)
            .await?;
        let items = json.as_ref().and_then(|json| json.value_at(&list.items));
        let mut found = self.parse_list_items(object, items)?;
        found.retain(|one| one.refs.contains(id));
        Ok(found)
    }

    pub(super) fn parse_list_items(
        &self,
        object: &ProviderObjectKind,
        list: Option<&Json>,
    ) -> Result<Vec<Charge>, LookUpCompleteness> {
        let Some(Json::List(items)) = list else {
            return Err(no_response_outcome(
                "the response has no list where the adapter expects one",
            ));
        };
        Ok(items
            .iter()
            .map(|item| read::parse_charge(self.adapter, object, item))
            .collect())
    }
}

pub(super) fn request_path_for_provider_id(
    path: &RequestPathTemplate,
    id: &ProviderRef,
    values: AllowedIdCharacters,
) -> Result<String, LookUpCompleteness> {
    let ids = |wanted| (wanted == LookUpIdKind::ProviderRef).then(|| id.as_str().to_owned());
    path.fill_placeholders(ids, None, values)
        .map_err(LookUpCompleteness::NotAsked)
}
