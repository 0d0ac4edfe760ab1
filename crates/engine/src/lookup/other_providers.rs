//! Asks the providers that a payment's row does not name. A customer who switches the method can leave a charge at one
//! provider, and a row that names another.

use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::LookupPurpose;
use super::ask_provider::{ProviderRole, ask_provider_about_payments};
use crate::account::{MIN_PAYMENTS_TO_SHARE, ProviderAccountContext};
use crate::service_store::ServiceStore;
use payments::evidence::Evidence;
use payments::query::ProviderLookUpQuery;
use reconcile::ReconciliationFinding;

/// Adds to each lookup what every other provider that can be searched or listed shows about its purchase.
pub(crate) async fn ask_other_providers(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    mut lookups: Vec<(&ProviderLookUpQuery, &mut Evidence)>,
    purpose: LookupPurpose,
) {
    if purpose == LookupPurpose::Rehearsal {
        return;
    }
    // A large plan or a report claims no absence about a payment with money, and leaves the rest to `check`.
    let asks_about_all = !purpose.is_for_plan() || lookups.len() <= MIN_PAYMENTS_TO_SHARE;
    for other in providers {
        let elsewhere = lookups.iter_mut();
        let elsewhere: Vec<_> = elsewhere
            .filter(|(_, own)| own.provider != *other.name())
            .collect();
        if elsewhere.is_empty() || !other.provider().can_search_or_list() {
            continue;
        }
        other.ensure_state_loaded().await;
        let findings = other.findings_in(store);
        let (mut queries, mut waiting) = (Vec::new(), Vec::new());
        for (query, own) in elsewhere {
            if asks_about_all
                || !own.has_charge_that_moved_money()
                || findings.iter().any(|finding| is_about(finding, query))
            {
                queries.push(query.for_other_provider());
                waiting.push(own);
            }
        }
        // Without the concrete type, callers stay within the compiler's recursion limit.
        let asking: BoxFuture<'_, _> = Box::pin(ask_provider_about_payments(
            store,
            other,
            &queries,
            purpose,
            ProviderRole::Other,
        ));
        for ((own, answer), query) in waiting.into_iter().zip(asking.await).zip(&queries) {
            own.add_other_provider(&answer, query);
        }
    }
}

fn is_about(finding: &ReconciliationFinding, query: &ProviderLookUpQuery) -> bool {
    (query.order.is_some() && finding.order == query.order)
        || (query.payment.is_some() && finding.payment == query.payment)
}
