//! Adds the object that a charge belongs to, where that shows its price, a link or the time of its capture.

use std::collections::BTreeMap;

use payments::evidence::LookupTraceEntry;
use payments::ids::ProviderRef;
use payments::query::{ProviderLookUpQuery, TimeWindow};

use super::LookupRunner;
use super::account_list::AccountListRequest;
use super::listing::{MAX_INDIVIDUAL_FETCHES, TYPICAL_CHECKOUT_DURATION};
use super::request::{RequestOptions, path_for_id};
use crate::adapter::Adapter;
use crate::adapter::object::{PARENT_JSON_FIELD, ParentObjectLookup, ProviderObjectKind};
use crate::adapter::template::AllowedIdCharacters;
use crate::response::json::Json;
use crate::response::read::{self, ParsedCharge};

impl Adapter {
    /// Whether the parent of this kind of provider object has to be fetched, because it may hold the price or one of
    /// our payment's ids.
    pub(crate) fn reads_parents(&self, object: &ProviderObjectKind) -> bool {
        let mut fields = object.fields.price.iter().chain(&self.link_fields);
        fields.any(|at| at.starts_with_member(PARENT_JSON_FIELD))
    }
}

impl LookupRunner<'_> {
    /// Adds the provider object that a charge belongs to, its parent. The parent is fetched only if the charge has one
    /// of the payment's ids but another amount, or if the charge's capture time is needed.
    pub(super) async fn add_parent_object_if_needed(
        &self,
        charge: ParsedCharge,
        query: &ProviderLookUpQuery,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> ParsedCharge {
        let differs = charge.has_any_id_of_payment(query) && charge.differs_in_amount(query);
        if differs || charge.needs_capture_time {
            self.with_parent(charge, steps).await
        } else {
            charge
        }
    }

    /// Fetches the provider object that a charge belongs to, and merges it into the charge. If that parent object
    /// cannot be read, the charge is returned unchanged.
    pub(crate) async fn with_parent(
        &self,
        charge: ParsedCharge,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> ParsedCharge {
        let Some((parent, id)) = self.parent_object_request_if_needed(&charge) else {
            return charge;
        };
        let Ok(target) = path_for_id(&parent.path, &id, AllowedIdCharacters::Any) else {
            return charge;
        };
        match self
            .send_request(RequestOptions::default(), &target, steps)
            .await
        {
            Ok(Some(json)) if json.member_text("id") == Some(id.as_str()) => {
                self.merge_parent_into_charge(charge, json)
            }
            Ok(_) | Err(_) => charge,
        }
    }

    /// Fetches the parent objects (the provider objects that charges belong to) of the listed charges that need one.
    /// All are fetched if calibration has shown that this shop's amounts or links to payments depend on them.
    pub(super) async fn add_parents_to_charges(
        &self,
        charges: Vec<ParsedCharge>,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Vec<ParsedCharge> {
        let is_used = self.adapter.used_objects.contains(PARENT_JSON_FIELD);
        let listed = if is_used && charges.len() > MAX_INDIVIDUAL_FETCHES {
            self.list_parent_objects_of_charges(&charges, steps).await
        } else {
            BTreeMap::new()
        };
        let mut complete = Vec::with_capacity(charges.len());
        for charge in charges {
            let parent = self.parent_object_request_if_needed(&charge);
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

    /// Lists the provider objects that these charges belong to (their parents), by reading those that were created
    /// shortly before or together with the charges.
    async fn list_parent_objects_of_charges(
        &self,
        charges: &[ParsedCharge],
        steps: &mut Vec<LookupTraceEntry>,
    ) -> BTreeMap<ProviderRef, Json> {
        let times = || charges.iter().filter_map(|one| one.created_at);
        let window = times()
            .min()
            .zip(times().max())
            .map(|(oldest, to)| TimeWindow {
                from: TYPICAL_CHECKOUT_DURATION.before(oldest),
                to,
            });
        let mut parents = charges
            .iter()
            .filter_map(|one| self.parent_object_request_if_needed(one));
        let list = parents.find_map(|(parent, _)| parent.list.as_ref());
        let Some((list, Ok(target))) = list
            .zip(window)
            .map(|(list, at)| (list, list.path.fill_for_period(at)))
        else {
            return BTreeMap::new();
        };
        let request = AccountListRequest {
            target: &target,
            items: &list.items,
            paging: &list.paging,
            empty: &[],
        };
        let listed = self.account_list(&request, steps).await;
        let by_id = |item: &Json| Some((ProviderRef::new(item.member_text("id")?), item.clone()));
        listed.items.iter().filter_map(by_id).collect()
    }

    /// Returns the lookup and the id with which to fetch a charge's parent object at the provider, or `None` if the
    /// charge has no parent or the parent was already added to it.
    fn parent_object_request_if_needed(
        &self,
        charge: &ParsedCharge,
    ) -> Option<(&ParentObjectLookup, ProviderRef)> {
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

    fn merge_parent_into_charge(&self, mut charge: ParsedCharge, parent: Json) -> ParsedCharge {
        let Some(json) = charge.source.take() else {
            return charge;
        };
        let object = self.adapter.object_kind_by_name(&charge.object);
        read::parse_charge(
            self.adapter,
            object,
            &json.with_object_member(PARENT_JSON_FIELD, parent),
        )
        .merge_ids_from_related_object(&charge)
    }
}
