//! Runs a complete look-up of a payment: tests the provider's API key, queries the provider, and
//! checks each charge that was found against the database.

use super::calibration::calibrate;
use super::clock;
use monitor::store_error::StoreError;
use payments::evidence::{Evidence, LookupOutcome, Observed};
use payments::links::{LinkColumn, Links};
use payments::query::Query;
use provider::HttpProvider;
use store::postgres::PgStore;

/// The number of look-ups whose charges are checked against the database in one query.
const ATTRIBUTED_AT_ONCE: usize = 100;

/// Looks up several payments at the provider, and returns one result for each, in the same order. A
/// list of charges that covers several payments is fetched only once.
pub async fn ask_provider(
    store: &PgStore,
    provider: &HttpProvider,
    queries: &[Query],
) -> Vec<Evidence> {
    if queries.is_empty() {
        return Vec::new();
    }
    let calibration = calibrate(store, provider).await.calibration;
    let links = provider.links();
    let sent = match store.as_sent(queries, &links).await {
        Ok(sent) => sent,
        Err(error) => {
            let failed = |query| not_asked(provider, query, &error);
            return queries.iter().map(failed).collect();
        }
    };
    let mut answers = Box::pin(provider.lookup_many(&sent)).await;
    let is_translated = links.has(LinkColumn::OrderCode) || links.has(LinkColumn::Reference);
    let is_doubtful = |query: &Query, evidence: &Evidence| {
        let charges = evidence.charges();
        !charges.is_empty()
            && (is_translated || !charges.iter().all(|hit| hit.has_own_id_of(query)))
    };
    let mut doubtful = Vec::new();
    for ((query, sent), evidence) in queries.iter().zip(&sent).zip(&mut answers) {
        if is_doubtful(query, evidence) {
            doubtful.push((query, sent, evidence));
        }
    }
    for some in doubtful.chunks_mut(ATTRIBUTED_AT_ONCE) {
        attribute(store, &links, some).await;
    }
    let finish = |(query, mut evidence): (&Query, Evidence)| {
        evidence.warn_if_stored_id_is_unknown(query);
        evidence.with_calibration(calibration.clone())
    };
    queries.iter().zip(answers).map(finish).collect()
}

/// Maps the order codes and references on the provider's charges to our own ids, and asks the
/// database which payment owns each charge. Each look-up comes with its query in our own ids, and
/// as it was sent.
async fn attribute(
    store: &PgStore,
    links: &Links,
    look_ups: &mut [(&Query, &Query, &mut Evidence)],
) {
    let mut charges: Vec<Observed> = Vec::new();
    for (_, _, evidence) in &*look_ups {
        charges.extend_from_slice(evidence.charges());
    }
    let named = store.attribute(&mut charges, links).await;
    let mut charges = charges.into_iter();
    let mut first = 0;
    for (query, sent, evidence) in look_ups {
        let LookupOutcome::Found {
            observed,
            unanswered,
            ..
        } = &mut evidence.outcome
        else {
            continue;
        };
        for (hit, mut attributed) in observed.iter_mut().zip(&mut charges) {
            // Ids that we sent for this payment belong to it, even if several rows share the same order code.
            if sent.order.is_some() && hit.order == sent.order {
                attributed.order.clone_from(&query.order);
            }
            if sent.payment.is_some() && hit.reference == sent.payment {
                attributed.reference.clone_from(&query.payment);
            }
            *hit = attributed;
        }
        let own = first..first + observed.len();
        first = own.end;
        let named = match &named {
            Ok(named) => named.get(own).unwrap_or_default(),
            Err(error) => {
                unanswered.get_or_insert(format!("the database could not be asked which payments these charges belong to: {error}"));
                &[]
            }
        };
        evidence.attribute(query, named);
    }
}

fn not_asked(provider: &HttpProvider, query: &Query, error: &StoreError) -> Evidence {
    let why =
        format!("the look-up was not sent, because the payment's ids could not be read: {error}");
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
