//! Reads the charges of an order's other payments, where a lookup has not returned them.
//!
//! A second charge is a double charge only if the first one still holds its money, at whichever provider.

use crate::account::ProviderAccountContext;
use payments::evidence::Evidence;
use payments::payment::PaymentStatus;
use payments::query::ProviderLookUpQuery;
use payments::record::RecordDetail;
use payments::terms::OrderPaymentModel;

/// Adds those charges to a lookup that has found money. One that cannot be read stays unread for the balance.
pub(crate) async fn add_charges_of_paid_siblings(
    account: &ProviderAccountContext,
    query: &ProviderLookUpQuery,
    detail: &RecordDetail,
    evidence: &mut Evidence,
) {
    if detail.mapping.orders != OrderPaymentModel::PaidOnce
        || !evidence.has_charge_that_moved_money()
    {
        return;
    }
    for sibling in &detail.siblings {
        let Some(id) = &sibling.provider_ref else {
            continue;
        };
        if evidence
            .charges()
            .iter()
            .any(|charge| charge.is_known_by_id(id))
        {
            continue;
        }
        let row = detail
            .rows
            .purchases
            .rows
            .iter()
            .find(|row| row.payment.as_ref() == Some(&sibling.payment));
        let other = row.and_then(|row| account.scope.other_provider_of(&row.method));
        let is_paid = sibling.status == PaymentStatus::Succeeded;
        // The lookup has searched its own provider for the order, but no other.
        let (provider, connected) =
            match account.peers.iter().find(|peer| Some(peer.name()) == other) {
                Some(peer) => (&**peer, row.and_then(|row| row.account.as_ref())),
                None if is_paid && other.is_none() => (account.provider(), query.account.as_ref()),
                None => continue,
            };
        if !provider.can_fetch_charge_by_id() {
            continue;
        }
        let Ok(Some(found)) = provider.inspect_charge(id, connected).await else {
            continue;
        };
        let mut charge = found.charge;
        if !is_paid && !charge.holds_money() {
            continue;
        }
        // The charge carries the values that were sent, and evidence is kept in our own ids.
        if !charge.is_known_by_id(id) {
            charge.aliases.push(id.clone());
        }
        charge.order.clone_from(&detail.record.order);
        charge.reference = Some(sibling.payment.clone());
        charge.details.other_provider = other.cloned();
        evidence.add_charge(charge);
    }
}
