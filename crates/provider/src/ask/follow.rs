//! Completes a charge with further requests: the object that it refers to, the wrapper that refers to it, and its disputes.

use payments::evidence::{Class, DisputeState, LookupStep};
use payments::ids::ProviderRef;

use super::super::adapter::{LookUp, Shape};
use super::super::json::Json;
use super::super::object::{DISPUTE, ObjectKind, ObjectRole, RelatedList};
use super::super::page::Page;
use super::super::read::{self, Charge};
use super::super::template::{Id, Template, Values};
use super::{Asking, Completeness, Expectation, no_response};

/// The longest chain is a Checkout Session, its invoice, that invoice's charge and its payment intent.
const MOST_HOPS: usize = 3;

impl Asking<'_> {
    /// Reads one object by its id. `None`: the provider says that there is no such object.
    pub async fn by_id(
        &self,
        id: &ProviderRef,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Charge>, Completeness> {
        let mut outcome = Err(no_response("this provider has no look-up by charge id"));
        if self.adapter.unsupported_id(id).is_some() {
            outcome = Ok(None);
        }
        for look_up in &self.adapter.look_ups {
            if look_up.matched != Some(Id::ProviderRef) || !self.adapter.sends(look_up, Some(id)) {
                continue;
            }
            match self.by_id_with(look_up, id, steps).await {
                Ok(None) => outcome = Ok(None),
                Err(unfit @ (Completeness::NotAsked(_) | Completeness::Unsupported(_))) => {
                    outcome = outcome.or(Err(unfit));
                }
                found => return found,
            }
        }
        outcome
    }

    async fn by_id_with(
        &self,
        look_up: &LookUp,
        id: &ProviderRef,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Charge>, Completeness> {
        let target = target(&look_up.path, id, look_up.values)?;
        let Some(json) = self.request(look_up.into(), &target, steps).await? else {
            return Ok(None);
        };
        let mut charges = match &look_up.shape {
            Shape::One => {
                let object = self.adapter.object(&look_up.object);
                let item = look_up.item_of(&json).map_err(no_response)?;
                vec![read::charge(self.adapter, object, item)]
            }
            Shape::List { .. } => {
                let page = Page::read(self.adapter, look_up, &json, None);
                page.map_err(no_response)?.charges
            }
        };
        let is_empty = charges.is_empty();
        charges.retain(|charge| charge.refs.contains(id));
        // If several attempts share the id, use the one that moved money.
        charges.sort_by_key(|charge| charge.class.moved_money());
        match charges.pop() {
            None if !is_empty => Err(no_response(
                "the provider returned another charge than the requested one",
            )),
            found => Ok(found),
        }
    }

    /// Replaces an object by the one that it refers to, keeping its ids and links.
    pub async fn follow(
        &mut self,
        mut charge: Charge,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Charge, Completeness> {
        for _ in 0..MOST_HOPS {
            let Some(id) = charge.refers_to().cloned() else {
                break;
            };
            let next = match self.known.get(&id) {
                Some(known) => Ok(Some(known.clone())),
                None => self.by_id(&id, steps).await,
            };
            charge = match (next, self.adapter.object(&charge.object).role) {
                (Ok(Some(next)), _) => {
                    self.known.insert(id, next.clone());
                    next.joined_with(&charge)
                }
                // A charge that was found is not lost because its payment intent could not be read.
                (Ok(None) | Err(_), ObjectRole::Charge) => break,
                (Ok(None), ObjectRole::Wrapper) => {
                    return Err(no_response(format!(
                        "the response refers to {id}, which the provider does not know"
                    )));
                }
                (Err(rest), ObjectRole::Wrapper) => return Err(rest),
            };
        }
        Ok(charge)
    }

    /// Asks for the wrapper of one kind that refers to a charge, such as its Checkout Session.
    pub async fn wrapper_of(
        &mut self,
        charge: &Charge,
        object: &ObjectKind,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Charge>, Completeness> {
        let (Some(list), Some(id)) = (&object.of_charge, charge.refs.first()) else {
            return Ok(None);
        };
        if !self.adapter.object_of(id).name.is_empty() {
            // Wrappers refer to the main object only.
            return Ok(None);
        }
        let key = (object.name.clone(), id.clone());
        if let Some(known) = self.wrappers.get(&key) {
            return Ok(known.clone());
        }
        let wrapper = self.related(list, object, id, steps).await?.pop();
        self.wrappers.insert(key, wrapper.clone());
        Ok(wrapper)
    }

    /// Sends a charge's follow-up, and asks how the disputes of a disputed charge ended. If that
    /// fails, the charge stays disputed.
    pub async fn with_disputes(&self, charge: Charge, steps: &mut Vec<LookupStep>) -> Charge {
        let mut charge = self.with_follow_up(charge, steps).await;
        let list = self.adapter.object(&charge.object).disputes.as_ref();
        let asked = list.zip(charge.own_id.clone());
        let Some((list, id)) = asked.filter(|_| charge.class == Class::Disputed) else {
            return charge;
        };
        let object = self.adapter.object(DISPUTE);
        let disputes = self.related(list, object, &id, steps).await;
        let classes: Vec<Class> = disputes.iter().flatten().map(|one| one.class).collect();
        let is_closed = |class: &Class| matches!(class, Class::Succeeded | Class::ChargedBack);
        if !classes.is_empty() && classes.iter().all(is_closed) {
            charge.close_dispute(if classes.contains(&Class::ChargedBack) {
                DisputeState::Lost
            } else {
                DisputeState::Won
            });
        }
        charge
    }

    /// The objects of a related list that really refer to `id`.
    async fn related(
        &self,
        list: &RelatedList,
        object: &ObjectKind,
        id: &ProviderRef,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Vec<Charge>, Completeness> {
        let target = target(&list.path, id, Values::Any)?;
        let json = self.request(Expectation::default(), &target, steps).await?;
        let items = json.as_ref().and_then(|json| json.at(&list.items));
        let mut found = self.items(object, items)?;
        found.retain(|one| one.refs.contains(id));
        Ok(found)
    }

    pub(super) fn items(
        &self,
        object: &ObjectKind,
        list: Option<&Json>,
    ) -> Result<Vec<Charge>, Completeness> {
        let Some(Json::List(items)) = list else {
            return Err(no_response(
                "the response has no list where the adapter expects one",
            ));
        };
        Ok(items
            .iter()
            .map(|item| read::charge(self.adapter, object, item))
            .collect())
    }
}

pub(super) fn target(
    path: &Template,
    id: &ProviderRef,
    values: Values,
) -> Result<String, Completeness> {
    let ids = |wanted| (wanted == Id::ProviderRef).then(|| id.as_str().to_owned());
    path.fill(ids, None, values).map_err(Completeness::NotAsked)
}
