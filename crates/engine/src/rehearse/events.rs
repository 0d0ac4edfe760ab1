//! Finds the events that `[finish] resend` would have sent for the rehearsed payments.

use monitor::store_error::StoreError;
use payments::query::ProviderLookUpQuery;
use payments::time::Seconds;
use provider::{EventQuery, EventsWanted};
use reconcile::AccountCharge;
use rehearsal::resend::RehearsedEvents;

use super::Rehearsal;
use crate::act::session::OperatorSession;
use crate::clock;

/// Stripe lists an event for 30 days.
const RECENT: Seconds = Seconds(29 * 86_400);

impl Rehearsal {
    pub(super) async fn find_recent_events(
        &self,
        session: &OperatorSession,
    ) -> Result<Vec<RehearsedEvents>, StoreError> {
        let store = &session.store;
        let Some(stripe) = session
            .providers
            .iter()
            .find(|account| account.provider().is_stripe())
        else {
            return Ok(Vec::new());
        };
        let since = RECENT.before(clock::now().0);
        let mut positions = Vec::new();
        let mut queries = Vec::new();
        let mut charges = Vec::new();
        for (position, (operation, result)) in self
            .history
            .operations
            .iter()
            .zip(&self.results)
            .enumerate()
        {
            if let Some(charge) = &result.charge
                && charge.holds_money()
                && charge.created_at > Some(since)
                && operation.detail.record.provider.as_ref() == Some(stripe.name())
            {
                positions.push(position);
                queries.push(ProviderLookUpQuery::for_idempotency_record(
                    &operation.detail,
                    session.context.operator.clone(),
                ));
                charges.push(AccountCharge {
                    charge: charge.clone(),
                    account: None,
                });
            }
        }
        let sent = store
            .translate_to_provider_ids(&queries, &stripe.provider().charge_fields_holding_our_ids())
            .await?;
        for (charge, sent) in charges.iter_mut().zip(sent) {
            charge.account = sent.account;
        }
        let query = EventQuery {
            wanted: EventsWanted::Any,
            only_type: store.configured_event_type(),
            endpoint: store.resend_endpoint(),
        };
        let found = stripe.provider().find_events(&charges, query).await;
        Ok(positions
            .into_iter()
            .zip(found)
            .map(|(operation, found)| RehearsedEvents { operation, found })
            .collect())
    }
}
