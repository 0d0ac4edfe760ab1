//! Adds the payer's other purchases to the records that a retry could charge.
//!
//! The search may read a whole table, so it is made only after a lookup, and only for records without a charge.

use crate::service_store::ServiceStore;
use guard::record_history::RecordWithHistory;
use payments::record::OtherPurchases;

use payments::evidence::Evidence;

/// Searches for the records of these lookups.
pub(crate) async fn search_after<E>(
    store: &ServiceStore,
    lookups: &mut [Result<(RecordWithHistory, Evidence), E>],
) {
    let records = lookups.iter_mut().flatten().map(|(record, _)| record);
    search(store, records.collect()).await;
}

pub(crate) async fn search(store: &ServiceStore, mut uncharged: Vec<&mut RecordWithHistory>) {
    uncharged.retain(|record| record.may_be_retried());
    let rows: Vec<_> = uncharged
        .iter()
        .map(|record| &record.detail.record)
        .collect();
    let results = store.other_purchases(&rows).await.unwrap_or_else(|error| {
        vec![OtherPurchases::SearchFailed(format!("the search failed: {error}")); rows.len()]
    });
    for (record, result) in uncharged.into_iter().zip(results) {
        record.detail.rows.other_purchases = result;
    }
}
