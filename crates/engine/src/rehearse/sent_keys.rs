//! Shows `init` the idempotency keys with which sampled charges were made, so that it can learn their form.

use payments::evidence::ObservedCharge;
use payments::query::ProviderLookUpQuery;
use reconcile::AccountCharge;

use crate::act::session::OperatorSession;
use crate::rehearse::Rehearsal;

/// Returns the charge of each rehearsed operation. If none of them shows a key, they get those in the provider's events.
pub async fn charges_with_keys(
    session: &OperatorSession,
    rehearsal: &Rehearsal,
) -> Vec<Option<ObservedCharge>> {
    let charges = rehearsal.charges().into_iter();
    let mut charges: Vec<Option<ObservedCharge>> = charges.map(Option::<&_>::cloned).collect();
    if (charges.iter().flatten()).any(|charge| charge.provider_key.is_some()) {
        return charges;
    }
    let providers = session.providers.iter().map(|account| account.provider());
    for provider in providers.filter(|provider| provider.shows_request_keys()) {
        let (mut own, mut queries) = (Vec::new(), Vec::new());
        for (operation, charge) in rehearsal.history.operations.iter().zip(&mut charges) {
            if let Some(charge) = charge
                && operation.detail.record.provider.as_ref() == Some(provider.name())
            {
                own.push(charge);
                queries.push(ProviderLookUpQuery::for_idempotency_record(
                    &operation.detail,
                    session.context.operator.clone(),
                ));
            }
        }
        let links = provider.charge_fields_holding_our_ids();
        let Ok(sent) = session
            .store
            .translate_to_provider_ids(&queries, &links)
            .await
        else {
            continue;
        };
        let asked: Vec<AccountCharge> = (own.iter().zip(sent))
            .map(|(charge, sent)| AccountCharge {
                charge: ObservedCharge::clone(charge),
                account: sent.account,
            })
            .collect();
        let mut requests = Box::pin(provider.find_creating_requests(&asked)).await;
        for charge in own {
            charge.provider_key =
                (requests.remove(&charge.provider_ref)).map(|request| request.key);
        }
    }
    charges
}
