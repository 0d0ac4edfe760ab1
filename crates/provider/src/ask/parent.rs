//! Adds the object that a charge belongs to, where that shows its price, a link or the time of its capture.

use std::collections::BTreeMap;

use payments::evidence::LookupStep;
use payments::ids::ProviderRef;
use payments::query::{Query, Window};

use super::super::adapter::Adapter;
use super::super::json::Json;
use super::super::object::{ObjectKind, PARENT, Parent};
use super::super::read::{self, Charge};
use super::super::template::Values;
use super::account_list::AccountRequest;
use super::follow::target;
use super::listing::{FEW_CHARGES, USUAL_CHECKOUT};
use super::{Asking, Expectation};

impl Adapter {
    /// Whether the parent of this kind of object may hold its price or a link.
    pub(in super::super) fn reads_parents(&self, object: &ObjectKind) -> bool {
        let mut fields = object.fields.price.iter().chain(&self.link_fields);
        fields.any(|at| at.is_within(PARENT))
    }
}

impl Asking<'_> {
    /// Adds the parent of one of our charges, if the charge does not agree with the payment without it.
    pub(super) async fn with_needed_parent(
        &self,
        charge: Charge,
        query: &Query,
        steps: &mut Vec<LookupStep>,
    ) -> Charge {
        let differs = charge.carries_an_id_of(query) && charge.differs_in_amount(query);
        if differs || charge.needs_capture_time {
            self.with_parent(charge, steps).await
        } else {
            charge
        }
    }

    /// Adds the parent of a charge. If it cannot be read, the charge stays as it is.
    pub(in super::super) async fn with_parent(
        &self,
        charge: Charge,
        steps: &mut Vec<LookupStep>,
    ) -> Charge {
        let Some((parent, id)) = self.missing_parent(&charge) else {
            return charge;
        };
        let Ok(target) = target(&parent.path, &id, Values::Any) else {
            return charge;
        };
        match self.request(Expectation::default(), &target, steps).await {
            Ok(Some(json)) if json.member("id") == Some(id.as_str()) => self.joined(charge, json),
            Ok(_) | Err(_) => charge,
        }
    }

    /// Adds the parents that listed charges need: all of them if calibration has shown that this
    /// shop's amounts or links depend on them.
    pub(super) async fn with_parents(
        &self,
        charges: Vec<Charge>,
        steps: &mut Vec<LookupStep>,
    ) -> Vec<Charge> {
        let is_used = self.adapter.used_objects.contains(PARENT);
        let listed = if is_used && charges.len() > FEW_CHARGES {
            self.list_parents(&charges, steps).await
        } else {
            BTreeMap::new()
        };
        let mut complete = Vec::with_capacity(charges.len());
        for charge in charges {
            let parent = self.missing_parent(&charge);
            complete.push(match parent.and_then(|(_, id)| listed.get(&id)) {
                Some(parent) => self.joined(charge, parent.clone()),
                None if charge.needs_capture_time || (is_used && charge.class.moved_money()) => {
                    self.with_parent(charge, steps).await
                }
                None => charge,
            });
        }
        complete
    }

    /// Lists the parents that were made shortly before or with these charges.
    async fn list_parents(
        &self,
        charges: &[Charge],
        steps: &mut Vec<LookupStep>,
    ) -> BTreeMap<ProviderRef, Json> {
        let times = || charges.iter().filter_map(|one| one.created_at);
        let window = times().min().zip(times().max()).map(|(oldest, to)| Window {
            from: USUAL_CHECKOUT.before(oldest),
            to,
        });
        let mut parents = charges.iter().filter_map(|one| self.missing_parent(one));
        let list = parents.find_map(|(parent, _)| parent.list.as_ref());
        let Some((list, Ok(target))) = list.zip(window).map(|(list, at)| (list, list.path.at(at)))
        else {
            return BTreeMap::new();
        };
        let request = AccountRequest {
            target: &target,
            items: &list.items,
            paging: &list.paging,
            empty: &[],
        };
        let listed = self.account_list(&request, steps).await;
        let by_id = |item: &Json| Some((ProviderRef::new(item.member("id")?), item.clone()));
        listed.items.iter().filter_map(by_id).collect()
    }

    /// Returns the request and the id for the parent of a charge that does not have it yet.
    fn missing_parent(&self, charge: &Charge) -> Option<(&Parent, ProviderRef)> {
        let parent = self.adapter.object(&charge.object).parent.as_ref()?;
        let json = charge.source.as_ref()?;
        let id = json.at(&parent.id)?.scalar()?;
        let is_there = matches!(json, Json::Object(members) if members.contains_key(PARENT));
        (!is_there).then(|| (parent, ProviderRef::new(id)))
    }

    fn joined(&self, mut charge: Charge, parent: Json) -> Charge {
        let Some(json) = charge.source.take() else {
            return charge;
        };
        let object = self.adapter.object(&charge.object);
        read::charge(self.adapter, object, &json.with_member(PARENT, parent)).joined_with(&charge)
    }
}
