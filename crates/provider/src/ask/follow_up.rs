//! Completes a charge whose first response is incomplete: an abridged list item, or a charge whose
//! refunds or disputes need a separate request.

use payments::evidence::{Class, DisputeState, LookupStep};
use payments::ids::ProviderRef;
use payments::query::Query;

use super::super::json::Json;
use super::super::object::{Extent, FollowUp, Topic};
use super::super::page;
use super::super::read::{self, Charge};
use super::account_list::AccountRequest;
use super::follow::target;
use super::{Asking, Completeness, Expectation, no_response};
use crate::template::Values;

/// The JSON field under which the follow-up's list is added to the charge, so that the adapter's
/// fields and states can refer to it.
const FOLLOW_UP: &str = "follow_up";

/// After this many requests of one look-up, the charges of other customers are no longer read.
const MOST_REQUESTS_FOR_OTHERS: usize = 30;

impl Asking<'_> {
    /// Replaces an abridged item by the whole object. One without an id of ours can never decide a
    /// payment, so it is read only to learn an id that another row may store.
    pub(super) async fn reread(
        &self,
        listed: Charge,
        query: &Query,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Charge, Completeness> {
        let Some(id) = &listed.own_id else {
            return Ok(listed);
        };
        let whole = match self.known.values().find(|one| one.refs.contains(id)) {
            Some(known) => Some(known.clone()),
            None if listed.carries_an_id_of(query) => self.by_id(id, steps).await?,
            None if self.may_be_stored_by_another_id(&listed, query, steps) => {
                let Ok(Some(whole)) = self.by_id(id, steps).await else {
                    return Ok(listed);
                };
                Some(whole)
            }
            None => return Ok(listed),
        };
        let unknown = || {
            no_response(format!(
                "the provider lists {id}, but does not know that id"
            ))
        };
        Ok(whole.ok_or_else(unknown)?.joined_with(&listed))
    }

    /// Whether only the whole object can show whose a listed item is: the shop has no links, and stores
    /// the ids of main objects, which the list lacks. PayPal lists captures and not orders.
    fn may_be_stored_by_another_id(
        &self,
        listed: &Charge,
        query: &Query,
        steps: &[LookupStep],
    ) -> bool {
        query.provider_ref.is_some()
            && !listed.object.is_empty()
            && self.adapter.links.is_empty()
            && self.adapter.used_objects.is_empty()
            && steps.len() < MOST_REQUESTS_FOR_OTHERS
    }

    /// Sends the follow-up request of a successful charge, and reads the charge again with its result.
    pub(super) async fn with_follow_up(
        &self,
        mut charge: Charge,
        steps: &mut Vec<LookupStep>,
    ) -> Charge {
        let object = self.adapter.object(&charge.object);
        let source = charge.source.take();
        let source = source.filter(|_| charge.class == Class::Succeeded);
        let Some((follow_up, json)) = object.follow_up.as_ref().zip(source) else {
            return charge;
        };
        let named = follow_up.id.as_ref().and_then(|at| json.at(at)?.scalar());
        let id = named.map(ProviderRef::new).or(charge.own_id.clone());
        let why = match self.follow_up_list(follow_up, id, steps).await {
            Ok(entries) => {
                let entries = self.whole_entries(follow_up, entries, steps).await;
                let dispute = dispute_state(follow_up, &entries);
                let json = json.with_member(FOLLOW_UP, Json::List(entries));
                let mut whole = read::charge(self.adapter, object, &json);
                whole.source = None;
                if let Some(state) = dispute {
                    whole.close_dispute(state);
                }
                return whole.joined_with(&charge);
            }
            Err(why) => why,
        };
        match (follow_up.topic, &mut charge.whole) {
            (Topic::Refunds, whole) => {
                *whole = Err(format!("the charge's refunds could not be read ({why})"));
            }
            (Topic::Disputes, Ok(whole)) => whole.details.caveats.push(format!(
                "The disputes of {} could not be read ({why}).",
                whole.provider_ref
            )),
            (Topic::Disputes, Err(_)) => {}
        }
        charge
    }

    /// Replaces each short entry by its whole object, as far as those can be read.
    async fn whole_entries(
        &self,
        follow_up: &FollowUp,
        mut entries: Vec<Json>,
        steps: &mut Vec<LookupStep>,
    ) -> Vec<Json> {
        let Some(request) = &follow_up.entry else {
            return entries;
        };
        for entry in &mut entries {
            let id = entry.at(&request.id).and_then(Json::scalar);
            let path = id.map(|id| target(&request.path, &ProviderRef::new(id), Values::Any));
            if let Some(Ok(path)) = path
                && let Ok(Some(whole)) = self.request(Expectation::default(), &path, steps).await
                && whole.at(&request.id) == entry.at(&request.id)
            {
                *entry = whole;
            }
        }
        entries
    }

    async fn follow_up_list(
        &self,
        follow_up: &FollowUp,
        id: Option<ProviderRef>,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Vec<Json>, String> {
        const NO_ID: &str = "the charge has no id that the request can carry";
        let id = id.ok_or(NO_ID)?;
        let target = target(&follow_up.path, &id, Values::Any).map_err(|_| NO_ID)?;
        match &follow_up.extent {
            Extent::Charge { more } => {
                let response = self.follow_up_request(Expectation::default(), &target, steps);
                let json = response.await?.unwrap_or(Json::Null);
                let items = page::list(&json, &follow_up.items)?;
                if let Some(more) = more
                    && json.at(more) != Some(&Json::Truth(false))
                {
                    return Err("the list may have more than one page".to_owned());
                }
                let is_foreign = |item| follow_up.charge_of(item) != Some(id.as_str());
                if follow_up.refers_to.is_some() && items.iter().any(is_foreign) {
                    return Err("the list has entries of other charges".to_owned());
                }
                Ok(items.to_vec())
            }
            Extent::Account { paging, empty } => {
                let request = AccountRequest {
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

    pub(super) async fn follow_up_request(
        &self,
        expected: Expectation<'_>,
        target: &str,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Json>, String> {
        match self.request(expected, target, steps).await {
            Ok(json) => Ok(json),
            Err(Completeness::NoResponse { why, .. }) => Err(why),
            Err(_) => Err("the provider gave no usable response".to_owned()),
        }
    }
}

/// Returns the state of a charge's disputes, if it has any and the adapter says how they end.
fn dispute_state(follow_up: &FollowUp, disputes: &[Json]) -> Option<DisputeState> {
    if disputes.is_empty() || (follow_up.won.is_none() && follow_up.lost.is_none()) {
        return None;
    }
    let is_lost = |one: &Json| follow_up.lost.as_ref().is_some_and(|lost| lost.holds(one));
    let is_won = |one: &Json| follow_up.won.as_ref().is_some_and(|won| won.holds(one));
    Some(if disputes.iter().any(is_lost) {
        DisputeState::Lost
    } else if disputes.iter().all(is_won) {
        DisputeState::Won
    } else {
        DisputeState::Open
    })
}
