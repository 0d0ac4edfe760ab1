//! Adds a charge's parent, such as its order, where that shows its price, a link or the time of its capture.

use std::collections::BTreeMap;

use payments::evidence::LookupTraceEntry;
use payments::ids::ProviderRef;
use payments::query::TimeWindow;

use super::LookupRunner;
use super::account_list::AccountListRequest;
use super::listing::{MAX_INDIVIDUAL_FETCHES, TYPICAL_CHECKOUT_DURATION};
use super::request::path_for_id;
use crate::adapter::Adapter;
use crate::adapter::object::{PARENT_JSON_FIELD, ParentObjectLookup, ProviderObjectKind};
use crate::adapter::template::AllowedIdCharacters;
use crate::json::Json;
use crate::response::read::{self, ParsedCharge};

impl Adapter {
    /// Whether the parent of this kind of object may hold the price or one of our ids.
    pub(crate) fn reads_parents(&self, object: &ProviderObjectKind) -> bool {
        let mut fields = object.fields.price.iter().chain(&self.link_fields);
        fields.any(|at| at.starts_with_member(PARENT_JSON_FIELD))
    }
}

impl LookupRunner<'_> {
    /// If the parent cannot be read, the charge is returned unchanged.
    pub(crate) async fn with_parent(
        &self,
        charge: ParsedCharge,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> ParsedCharge {
        let Some((parent, id)) = self.missing_parent(&charge) else {
            return charge;
        };
        let Ok(target) = path_for_id(&parent.path, &id, AllowedIdCharacters::Any) else {
            return charge;
        };
        match self.get(&target, steps).await {
            Ok(Some(json)) if json.member_text("id") == Some(id.as_str()) => {
                self.merge_parent(charge, json)
            }
            Ok(_) | Err(_) => charge,
        }
    }

    /// Adds the parents of the listed charges that need one. All are fetched if calibration has shown that this shop's
    /// amounts or links depend on them.
    pub(super) async fn add_parents(
        &self,
        charges: Vec<ParsedCharge>,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Vec<ParsedCharge> {
        let is_used = self.adapter.used_objects.contains(PARENT_JSON_FIELD);
        let listed = if is_used && charges.len() > MAX_INDIVIDUAL_FETCHES {
            self.list_parents(&charges, steps).await
        } else {
            BTreeMap::new()
        };
        let mut complete = Vec::with_capacity(charges.len());
        for charge in charges {
            let parent = self.missing_parent(&charge);
            complete.push(match parent.and_then(|(_, id)| listed.get(&id)) {
                Some(parent) => self.merge_parent(charge, parent.clone()),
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

    /// Lists the parents that were created shortly before these charges, or together with them.
    async fn list_parents(
        &self,
        charges: &[ParsedCharge],
        steps: &mut Vec<LookupTraceEntry>,
    ) -> BTreeMap<ProviderRef, Json> {
        let times = charges.iter().filter_map(|charge| charge.created_at);
        let list = charges
            .iter()
            .find_map(|charge| self.missing_parent(charge)?.0.list.as_ref());
        let (Some(list), Some(oldest), Some(to)) = (list, times.clone().min(), times.max()) else {
            return BTreeMap::new();
        };
        let from = TYPICAL_CHECKOUT_DURATION.before(oldest);
        let Ok(target) = list.path.fill_for_period(TimeWindow { from, to }) else {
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

    /// Returns how to fetch a charge's parent, unless it has none or the parent was already added.
    fn missing_parent(&self, charge: &ParsedCharge) -> Option<(&ParentObjectLookup, ProviderRef)> {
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

    fn merge_parent(&self, mut charge: ParsedCharge, parent: Json) -> ParsedCharge {
        let Some(json) = charge.source.take() else {
            return charge;
        };
        let object = self.adapter.object_kind_by_name(&charge.object);
        let json = json.with_object_member(PARENT_JSON_FIELD, parent);
        read::parse_charge(self.adapter, object, &json).merge_related_object(&charge)
    }
}
