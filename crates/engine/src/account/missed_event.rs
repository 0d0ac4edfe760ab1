//! Finds the webhook events that the application has missed, for lookups and for the cause of an incident.
//!
//! Failing to read them never changes what is said about money.

use std::collections::BTreeSet;

use crate::service_store::ServiceStore;
use payments::application::RecordedPaidState;
use payments::evidence::{
    ChargeEvents, DeliveryDoubt, EndpointState, Evidence, LookupOutcome, WebhookEndpoint,
};
use payments::finding::FindingAcknowledgementKey;
use payments::query::ProviderLookUpQuery;
use payments::record::{RecordDetail, RecordStatus};
use payments::terms::{MappingTerms, SecondDelivery};
use payments::time::{Instant, Seconds};
use provider::{EventQuery, EventsWanted, HttpProvider};
use reconcile::{AccountCharge, EndpointReading, ReconciliationState, UndeliveredWebhooks};

pub struct FinishedLookup<'a> {
    pub detail: &'a RecordDetail,
    pub evidence: &'a mut Evidence,
}

/// Adds their events to the charges of the payments that are still to be finished. All of them share one search.
pub async fn add_events(
    store: &ServiceStore,
    provider: &HttpProvider,
    mut lookups: Vec<FinishedLookup<'_>>,
) {
    lookups.retain(|lookup| {
        may_be_finished(lookup.detail) && lookup.evidence.has_charge_that_moved_money()
    });
    let Some(query) = lookups
        .first()
        .and_then(|first| event_query(&first.detail.mapping))
    else {
        return;
    };
    if query.wanted == EventsWanted::Undelivered && !provider.is_stripe() {
        return;
    }
    let queries: Vec<_> = lookups
        .iter()
        .map(|lookup| {
            ProviderLookUpQuery::for_idempotency_record(
                lookup.detail,
                lookup.evidence.operator.clone(),
            )
        })
        .collect();
    let Ok(sent) = store
        .translate_to_provider_ids(&queries, &provider.charge_fields_holding_our_ids())
        .await
    else {
        return;
    };
    let mut asked = Vec::new();
    let mut slots = Vec::new();
    for (lookup, sent) in lookups.into_iter().zip(sent) {
        let LookupOutcome::Found { observed, .. } = &mut lookup.evidence.outcome else {
            continue;
        };
        for charge in observed {
            if charge.class.has_ever_moved_money() && !charge.is_matched_only_by_amount_and_time() {
                asked.push(AccountCharge {
                    charge: charge.clone(),
                    account: sent.account.clone(),
                });
                slots.push(&mut charge.details.event);
            }
        }
    }
    let all = provider.find_events(&asked, query).await;
    let doubt = match query.wanted {
        EventsWanted::Undelivered if provider.sends_thin_events().await => {
            Some(DeliveryDoubt::ThinEvents)
        }
        EventsWanted::Any
            if query.endpoint.is_some()
                && all.iter().any(ChargeEvents::is_undelivered)
                && Box::pin(are_recorded_undelivered(store, provider, query)).await =>
        {
            Some(DeliveryDoubt::OtherEndpoint)
        }
        EventsWanted::Undelivered | EventsWanted::Any | EventsWanted::All => None,
    };
    for (slot, found) in slots.into_iter().zip(all) {
        let found = ChargeEvents { doubt, ..found };
        if query.wanted != EventsWanted::Undelivered || found.may_still_be_delivered() {
            *slot = Some(found);
        }
    }
}

/// Whether the newest payments that the application has recorded all have an undelivered event too. Stripe counts the
/// endpoints of platforms and apps with the account's own.
async fn are_recorded_undelivered(
    store: &ServiceStore,
    provider: &HttpProvider,
    query: EventQuery<'_>,
) -> bool {
    let rows = store.paid_payments_for_calibration(provider.name(), Seconds(0));
    let mut recorded = Vec::new();
    for row in rows.await.unwrap_or_default() {
        if let Some(id) = &row.provider_ref
            && let Ok(Some(found)) = provider.inspect_charge(id, row.account.as_ref()).await
        {
            let (charge, account) = (found.charge, row.account);
            recorded.push(AccountCharge { charge, account });
        }
    }
    let wanted = EventsWanted::Undelivered;
    let query = EventQuery { wanted, ..query };
    let all = provider.find_events(&recorded, query).await;
    !all.is_empty() && all.iter().all(ChargeEvents::is_undelivered)
}

pub(super) fn may_be_finished(detail: &RecordDetail) -> bool {
    let may_be_corrected = detail.allows_corrections()
        && !RecordedPaidState::from_record_detail(detail).is_recorded_as_paid();
    detail.record.status == RecordStatus::Processing || may_be_corrected
}

/// Chooses what to ask: the events that the step names, or only those that could repeat a row write.
fn event_query(terms: &MappingTerms) -> Option<EventQuery<'_>> {
    let application = terms.application.as_deref();
    let names_events = terms.needs_webhook_event();
    if !names_events && terms.second_delivery() == SecondDelivery::ChangesNothing {
        return None;
    }
    Some(EventQuery {
        wanted: if terms.resend_endpoint().is_some()
            && terms.second_delivery() != SecondDelivery::MayRepeatWork
        {
            EventsWanted::All
        } else if names_events {
            EventsWanted::Any
        } else {
            EventsWanted::Undelivered
        },
        only_type: application.and_then(|application| application.event.as_deref()),
        endpoint: terms.resend_endpoint(),
    })
}

/// Reads what Stripe has not delivered about the unrecorded charges. Without such a charge it sends no request.
pub async fn explain_findings(
    provider: &HttpProvider,
    resend_endpoint: Option<&str>,
    state: &ReconciliationState,
    acknowledged: &BTreeSet<FindingAcknowledgementKey>,
    now: Instant,
) -> UndeliveredWebhooks {
    let mut charges = state.charges_to_explain(acknowledged, now);
    if charges.is_empty() || !provider.is_stripe() {
        return UndeliveredWebhooks::default();
    }
    if state.webhooks.is_current(&charges, now) {
        return state.webhooks.clone();
    }
    let unrecorded = charges.len();
    if resend_endpoint.is_some() {
        charges.extend(state.charges_not_to_record(acknowledged, now));
    }
    let query = EventQuery {
        wanted: EventsWanted::Undelivered,
        only_type: None,
        endpoint: None,
    };
    let (found, endpoints) = tokio::join!(
        provider.find_events(&charges, query),
        provider.webhook_endpoints(None)
    );
    let mut webhooks = UndeliveredWebhooks {
        read_at: Some(now),
        disabled_endpoint: disabled_endpoint(endpoints.unwrap_or_default(), resend_endpoint),
        ..UndeliveredWebhooks::default()
    };
    for (position, (asked, found)) in charges.into_iter().zip(found).enumerate() {
        let id = asked.charge.provider_ref;
        if position < unrecorded {
            webhooks.events.insert(
                id,
                found
                    .events
                    .iter()
                    .filter_map(|event| event.created_at)
                    .collect(),
            );
        } else if found.may_arrive_until(now).is_some() {
            webhooks.unwanted.push(id);
        }
    }
    webhooks
}

/// Accounts keep old endpoints, so a disabled one explains something only if no enabled one could record payments.
fn disabled_endpoint(
    mut endpoints: Vec<WebhookEndpoint>,
    configured: Option<&str>,
) -> Option<String> {
    endpoints.retain(|endpoint| match configured {
        Some(id) => endpoint.id == id,
        None => !endpoint.success_types.is_empty(),
    });
    if endpoints.iter().any(|endpoint| endpoint.is_enabled) {
        return None;
    }
    // Stripe lists the newest endpoint first.
    endpoints.into_iter().next().map(|endpoint| endpoint.id)
}

/// Reads the state of the endpoint of `[finish] resend`, unless `known` shows that it has worked lately.
pub async fn read_endpoint(
    provider: &HttpProvider,
    id: Option<&str>,
    known: Option<EndpointReading>,
    now: Instant,
) -> Option<EndpointReading> {
    let id = id?;
    if !provider.is_stripe()
        || known
            .as_ref()
            .is_some_and(|known| known.shows_ready(id, now))
    {
        return known;
    }
    let state = match provider.ready_endpoint(id, None).await {
        // `[finish] event` may name a type that the adapter lacks. `doctor` checks the types.
        Ok(_) | Err(EndpointState::NotSubscribed) => EndpointState::Ready,
        Err(EndpointState::NotKnown) => return known,
        Err(state) => state,
    };
    Some(EndpointReading {
        id: id.to_owned(),
        state,
        at: now,
    })
}
