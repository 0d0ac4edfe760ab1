//! Runs a complete look-up of a payment: tests the provider's API key, queries the provider, and
//! checks each charge that was found against the database.

use super::calibration::calibrate;
use super::clock;
use monitor::store_error::StoreError;
use payments::evidence::{Evidence, LookupOutcome};
use payments::links::{LinkColumn, Links};
use payments::query::Query;
use provider::HttpProvider;
use store::postgres::PgStore;

/// Looks up several payments at the provider, and returns one result for each, in the same order. A
/// list of charges that covers several payments is fetched only once.
pub async fn ask_provider(
    store: &PgStore,
    provider: &HttpProvider,
    queries: &[Query],
) -> Vec<Evidence> {
    let calibration = calibrate(store, provider).await.calibration;
    let links = provider.links();
    let sent = match store.as_sent(queries, &links).await {
        Ok(sent) => sent,
        Err(error) => {
            let failed = |query| not_asked(provider, query, &error);
            return queries.iter().map(failed).collect();
        }
    };
    let answers = Box::pin(provider.lookup_many(&sent)).await;
    let mut all = Vec::with_capacity(answers.len());
    for ((query, sent), mut evidence) in queries.iter().zip(&sent).zip(answers) {
        attribute(store, &links, query, sent, &mut evidence).await;
        evidence.doubt_if_stored_id_is_unknown(query);
        all.push(evidence.with_calibration(calibration.clone()));
    }
    all
}

/// Looks up one payment at the provider.
pub async fn ask_about(store: &PgStore, provider: &HttpProvider, query: &Query) -> Evidence {
    let mut all = ask_provider(store, provider, std::slice::from_ref(query)).await;
    all.pop()
        .unwrap_or_else(|| unreachable_evidence(provider, query, "no look-up was made".to_owned()))
}

/// Maps the order codes and references on the provider's charges to our own ids, and asks the
/// database which payment owns each charge.
async fn attribute(
    store: &PgStore,
    links: &Links,
    query: &Query,
    sent: &Query,
    evidence: &mut Evidence,
) {
    let LookupOutcome::Found {
        observed,
        unanswered,
        ..
    } = &mut evidence.outcome
    else {
        return;
    };
    let is_translated = links.has(LinkColumn::OrderCode) || links.has(LinkColumn::Reference);
    if !is_translated && observed.iter().all(|hit| hit.has_own_id_of(query)) {
        return;
    }
    let as_sent = observed.clone();
    let named = store.attribute(observed, links).await;
    // Ids that we sent for this payment belong to it, even if several rows share the same order
    // code.
    for (hit, before) in observed.iter_mut().zip(as_sent) {
        if sent.order.is_some() && before.order == sent.order {
            hit.order.clone_from(&query.order);
        }
        if sent.payment.is_some() && before.reference == sent.payment {
            hit.reference.clone_from(&query.payment);
        }
    }
    let named = named.unwrap_or_else(|error| {
        unanswered.get_or_insert(format!(
            "the database could not be asked which payments these charges belong to: {error}"
        ));
        Vec::new()
    });
    evidence.attribute(query, &named);
}

fn not_asked(provider: &HttpProvider, query: &Query, error: &StoreError) -> Evidence {
    let why =
        format!("the look-up was not sent, because the payment's ids could not be read: {error}");
    unreachable_evidence(provider, query, why)
}

fn unreachable_evidence(provider: &HttpProvider, query: &Query, why: String) -> Evidence {
    Evidence {
        id: None,
        operator: query.operator.clone(),
        provider: provider.name().clone(),
        started_at: clock::now().0,
        outcome: LookupOutcome::Unreachable {
            why,
            retry_after_s: None,
        },
        steps: Vec::new(),
        disputed: None,
    }
}
