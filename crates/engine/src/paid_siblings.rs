//! Reads the charges of an order's other paid payments, where a look-up has not returned them.
//!
//! A second charge is a double charge only if the first one still holds its money.

use payments::evidence::Evidence;
use payments::payment::PaymentStatus;
use payments::query::ProviderLookUpQuery;
use payments::record::RecordDetail;
use payments::terms::OrderPaymentModel;
use provider::HttpProvider;

/// Adds those charges to a look-up that has found money. One that cannot be read stays unread for the balance.
pub(crate) async fn add_charges_of_paid_siblings(
    provider: &HttpProvider,
    query: &ProviderLookUpQuery,
    detail: &RecordDetail,
    evidence: &mut Evidence,
) {
    if detail.terms.orders != OrderPaymentModel::PaidOnce
        || !evidence.has_charge_that_moved_money()
        || !provider.can_fetch_charge_by_id()
    {
        return;
    }
    let paid = (detail.siblings.iter()).filter(|one| one.status == PaymentStatus::Succeeded);
    for sibling in paid {
        let is_unread = |id: &&_| !evidence.charges().iter().any(|one| one.is_known_by_id(id));
        let Some(id) = sibling.provider_ref.as_ref().filter(is_unread) else {
            continue;
        };
        if let Ok(Some(found)) = provider.inspect_charge(id, query.account.as_ref()).await {
            // The charge carries the values that were sent, and evidence is kept in our own ids.
            let mut charge = found.charge;
            if !charge.is_known_by_id(id) {
                charge.aliases.push(id.clone());
            }
            charge.order.clone_from(&detail.record.order);
            charge.reference = Some(sibling.payment.clone());
            evidence.add_charge(charge);
        }
    }
}
