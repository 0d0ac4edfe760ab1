//! Adds the object that a charge belongs to, where that shows its price, a link or the time of its capture.

use std::collections::BTreeMap;

use payments::evidence::LookupStep;
use payments::ids::ProviderRef;
use payments::query::{Query, Window};

use super::super::adapter::Adapter;
use super::super::json::Json;
use super::super::object::{PARENT_JSON_FIELD, ParentObjectLookUp, ProviderObjectKind};
use super::super::read::{self, Charge};
use super::super::template::AllowedIdCharacters;
use super::account_list::RefundOrDisputeListRequest;
use super::follow::request_path_for_provider_id;
use super::listing::{MAX_INDIVIDUAL_FETCHES, TYPICAL_CHECKOUT_DURATION};
use super::{LookUpRunner, ProviderRequestOptions};

impl Adapter {
    /// Whether the parent of this kind of provider object may hold its price or a link to our payment.
    pub(in super::super) fn reads_parents(&self, object: &ProviderObjectKind) -> bool {
        let mut fields = object.fields.price.iter().chain(&self.link_fields);
        fields.any(|at| at.starts_with_member(PARENT_JSON_FIELD))
    }
}

impl LookUpRunner<'_> {
    /// Fetches the parent object of one of our charges, if the charge does not agree with the payment without it.
    pub(super) async fn add_parent_object_if_needed(
        &self,
        charge: Charge,
        query: &Query,
        steps: &mut Vec<LookupStep>,
    ) -> Charge {
        let differs = charge.has_any_id_of_payment(query) && charge.differs_in_amount(query);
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
        let Some((parent, id)) = self.look_up_for_missing_parent_object(&charge) else {
            return charge;
        };
        let Ok(target) = request_path_for_provider_id(&parent.path, &id, AllowedIdCharacters::Any)
        else {
            return charge;
        };
        match self
            .send_request(ProviderRequestOptions::default(), &target, steps)
            .await
        {
            Ok(Some(json)) if json.member_text("id") == Some(id.as_str()) => {
                self.merge_parent_into_charge(charge, json)
            }
            Ok(_) | Err(_) => charge,
        }
    }

    /// Fetches the parent objects that listed charges need. All are fetched if calibration has shown that this shop's
    /// amounts or links to payments depend on them.
    pub(super) async fn add_parents_to_charges(
        &self,
        charges: Vec<Charge>,
        steps: &mut Vec<LookupStep>,
    ) -> Vec<Charge> {
        let is_used = self.adapter.used_objects.contains(PARENT_JSON_FIELD);
        let listed = if is_used && charges.len() > MAX_INDIVIDUAL_FETCHES {
            self.list_parent_objects_of_charges(&charges, steps).await
        } else {
            BTreeMap::new()
        };
        let mut complete = Vec::with_capacity(charges.len());
        for charge in charges {
            let parent = self.look_up_for_missing_parent_object(&charge);
            complete.push(match parent.and_then(|(_, id)| listed.get(&id)) {
                Some(parent) => self.merge_parent_into_charge(charge, parent.clone()),
                None if charge.needs_capture_time
                    || (is_used && charge.class.has_ever_moved_money()) =>
                {
                    self.with_parent(charge, steps).await
                }
                None => charge,
            });
        }
        complete
    }

    /// Lists the parents that were made shortly before or with these charges.
    async fn list_parent_objects_of_charges(
        &self,
        charges: &[Charge],
        steps: &mut Vec<LookupStep>,
    ) -> BTreeMap<ProviderRef, Json> {
        let times = || charges.iter().filter_map(|one| one.created_at);
        let window = times().min().zip(times().max()).map(|(oldest, to)| Window {
            from: TYPICAL_CHECKOUT_DURATION.before(oldest),
            to,
        });
        let mut parents = charges
            .iter()
            .filter_map(|one| self.look_up_for_missing_parent_object(one));
        let list = parents.find_map(|(parent, _)| parent.list.as_ref());
        let Some((list, Ok(target))) = list
            .zip(window)
            .map(|(list, at)| (list, list.path.fill_for_period(at)))
        else {
            return BTreeMap::new();
        };
        let request = RefundOrDisputeListRequest {
            target: &target,
            items: &list.items,
            paging: &list.paging,
            empty: &[],
        };
        let listed = self
            .cached_account_refunds_or_disputes(&request, steps)
            .await;
        let by_id = |item: &Json| Some((ProviderRef::new(item.member_text("id")?), item.clone()));
        listed.items.iter().filter_map(by_id).collect()
    }

    /// Returns the request and the id for the parent of a charge that does not have it yet.
    fn look_up_for_missing_parent_object(
        &self,
        charge: &Charge,
    ) -> Option<(&ParentObjectLookUp, ProviderRef)> {
        let parent = self
            .adapter
            .object_kind_by_name(&charge.object)
            .parent
            .as_ref()?;
        let json = charge.source.as_ref()?;
        let id = json.value_at(&parent.id)?.scalar_text()?;
        let is_there =
            matches!(json, Json::Object(members) if members.contains_key(PARENT_JSON_FIELD));
        (!is_there).then(|| (parent, ProviderRef::new(id)))
    }

    fn merge_parent_into_charge(&self, mut charge: Charge, parent: Json) -> Charge {
        let Some(json) = charge.source.take() else {
            return charge;
        };
        let object = self.adapter.object_kind_by_name(&charge.object);
        read::parse_charge(
            self.adapter,
            object,
            &json.with_object_member(PARENT_JSON_FIELD, parent),
        )
        .merge_provider_and_merchant_ids(&charge)
    }
}
