//! Completes a charge whose first response is incomplete: an abridged list item, or a charge whose
//! refunds or disputes need a separate request.

use payments::evidence::{ChargeStatusClass, DisputeState, LookupTraceEntry};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;

use super::account_list::AccountListRequest;
use super::request::{RequestOptions, path_for_id};
use super::{Completeness, LookupRunner, no_response};
use crate::adapter::object::{RefundOrDisputeListScope, RefundOrDisputeLookup, RefundsOrDisputes};
use crate::adapter::template::AllowedIdCharacters;
use crate::json::Json;
use crate::response::page;
use crate::response::read::{self, ParsedCharge};

/// The JSON field under which separately fetched refunds or disputes are added to a charge, so that the adapter's
/// fields and states can refer to them.
const FOLLOW_UP_JSON_FIELD: &str = "follow_up";

/// Once a provider lookup has sent this many requests, it no longer fetches the full details of other customers'
/// charges.
const MAX_REQUESTS_BEFORE_SKIPPING_OTHERS: usize = 30;

impl LookupRunner<'_> {
    /// Fetches the full object for an abridged item of a charge list. An item that carries none of our ids can never
    /// decide a payment's outcome, so it is fetched only to learn an id that another payment row may store.
    pub(super) async fn fetch_full_object(
        &self,
        listed: ParsedCharge,
        query: &ProviderLookUpQuery,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<ParsedCharge, Completeness> {
        let Some(id) = &listed.own_id else {
            return Ok(listed);
        };
        if let Some(known) = self.known.values().find(|known| known.refs.contains(id)) {
            return Ok(known.clone().merge_related_object(&listed));
        }
        let is_ours = listed.has_any_id_of_payment(query);
        if !is_ours && !self.needs_full_object_for_matching(&listed, query, steps) {
            return Ok(listed);
        }
        match self.fetch_by_id(id, steps).await {
            Ok(Some(whole)) => Ok(whole.merge_related_object(&listed)),
            _ if !is_ours => Ok(listed),
            Ok(None) => Err(no_response(format!(
                "the provider lists {id}, but does not know that id"
            ))),
            Err(gap) => Err(gap),
        }
    }

    /// Whether a list item must be fetched in full to find out which payment it belongs to. That is so if the shop
    /// links none of its own ids to charges, and stores the ids of the provider's main kind of object, which list items
    /// lack. For example, PayPal lists captures and not orders.
    fn needs_full_object_for_matching(
        &self,
        listed: &ParsedCharge,
        query: &ProviderLookUpQuery,
        steps: &[LookupTraceEntry],
    ) -> bool {
        query.provider_ref.is_some()
            && !listed.object.is_empty()
            && self.adapter.links.is_empty()
            && self.adapter.used_objects.is_empty()
            && steps.len() < MAX_REQUESTS_BEFORE_SKIPPING_OTHERS
    }

    /// Fetches the refunds or disputes of a successful charge, and parses the charge again with them added.
    pub(super) async fn add_follow_up(
        &self,
        mut charge: ParsedCharge,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> ParsedCharge {
        let object = self.adapter.object_kind_by_name(&charge.object);
        let (Some(follow_up), Some(json)) = (&object.follow_up, charge.source.take()) else {
            return charge;
        };
        if charge.class != ChargeStatusClass::Succeeded {
            return charge;
        }
        let named = follow_up
            .id
            .as_ref()
            .and_then(|at| json.value_at(at)?.scalar_text());
        let id = named.map(ProviderRef::new).or(charge.own_id.clone());
        let entries = match self.fetch_entries(follow_up, id, steps).await {
            Ok(entries) => self.fetch_full_entries(follow_up, entries, steps).await,
            Err(why) => return without_follow_up(charge, follow_up.topic, &why),
        };
        let dispute = follow_up.dispute_state(&entries);
        let json = json.with_object_member(FOLLOW_UP_JSON_FIELD, Json::List(entries));
        let mut whole = read::parse_charge(self.adapter, object, &json);
        whole.source = None;
        if let Some(state) = dispute {
            whole.set_dispute_state(state);
        }
        whole.merge_related_object(&charge)
    }

    /// Replaces each abridged refund or dispute by its full object, where that can be fetched.
    async fn fetch_full_entries(
        &self,
        follow_up: &RefundOrDisputeLookup,
        mut entries: Vec<Json>,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Vec<Json> {
        let Some(request) = &follow_up.entry else {
            return entries;
        };
        for entry in &mut entries {
            if let Some(id) = entry.value_at(&request.id).and_then(Json::scalar_text)
                && let Ok(path) = path_for_id(
                    &request.path,
                    &ProviderRef::new(id),
                    AllowedIdCharacters::Any,
                )
                && let Ok(Some(whole)) = self.get(&path, steps).await
                && whole.value_at(&request.id) == entry.value_at(&request.id)
            {
                *entry = whole;
            }
        }
        entries
    }

    async fn fetch_entries(
        &self,
        follow_up: &RefundOrDisputeLookup,
        id: Option<ProviderRef>,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Vec<Json>, String> {
        const MISSING_ID_MESSAGE: &str = "the charge has no id that the request can carry";
        let id = id.ok_or(MISSING_ID_MESSAGE)?;
        let target = path_for_id(&follow_up.path, &id, AllowedIdCharacters::Any)
            .map_err(|_| MISSING_ID_MESSAGE)?;
        match &follow_up.extent {
            RefundOrDisputeListScope::Charge { more } => {
                let response =
                    self.send_follow_up_request(RequestOptions::default(), &target, steps);
                let json = response.await?.unwrap_or(Json::Null);
                let items = page::json_list_at(&json, &follow_up.items)?;
                if let Some(more) = more
                    && json.value_at(more) != Some(&Json::Truth(false))
                {
                    return Err("the list may have more than one page".to_owned());
                }
                let is_foreign =
                    |item| follow_up.charge_id_of_refund_or_dispute(item) != Some(id.as_str());
                if follow_up.refers_to.is_some() && items.iter().any(is_foreign) {
                    return Err("the list has entries of other charges".to_owned());
                }
                Ok(items.to_vec())
            }
            RefundOrDisputeListScope::Account { paging, empty } => {
                let request = AccountListRequest {
                    target: &target,
                    items: &follow_up.items,
                    paging,
                    empty,
                };
                let list = self.account_list(&request, steps).await;
                list.entries_of(&id, follow_up)
            }
        }
    }

    pub(super) async fn send_follow_up_request(
        &self,
        options: RequestOptions<'_>,
        target: &str,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<Json>, String> {
        match self.send_request(options, target, steps).await {
            Ok(json) => Ok(json),
            Err(Completeness::NoResponse { why, .. }) => Err(why),
            Err(_) => Err("the provider gave no usable response".to_owned()),
        }
    }
}

fn without_follow_up(
    mut charge: ParsedCharge,
    topic: RefundsOrDisputes,
    why: &str,
) -> ParsedCharge {
    if topic == RefundsOrDisputes::Refunds {
        // Without its refunds, a refunded charge would look paid.
        charge.whole = Err(format!("the charge's refunds could not be read ({why})"));
    } else if let Ok(whole) = &mut charge.whole {
        let id = &whole.provider_ref;
        let caveat = format!("The disputes of {id} could not be read ({why}).");
        whole.details.caveats.push(caveat);
    }
    charge
}

impl RefundOrDisputeLookup {
    pub(super) fn is_won(&self, dispute: &Json) -> bool {
        self.won.as_ref().is_some_and(|won| won.holds(dispute))
    }

    /// Returns the state of a charge's disputes, if it has any and the adapter says how they end.
    fn dispute_state(&self, disputes: &[Json]) -> Option<DisputeState> {
        if disputes.is_empty() || (self.won.is_none() && self.lost.is_none()) {
            return None;
        }
        if let Some(lost) = &self.lost
            && disputes.iter().any(|dispute| lost.holds(dispute))
        {
            return Some(DisputeState::Lost);
        }
        if disputes.iter().all(|dispute| self.is_won(dispute)) {
            return Some(DisputeState::Won);
        }
        Some(DisputeState::Open)
    }
}
