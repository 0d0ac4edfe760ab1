//! The IO around a judgement of the tracked charges: it completes their purchases before, and stores the choices after.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::by_request_key;
use crate::account::ProviderAccountContext;
use crate::account::databases::SharedDatabases;
use payments::record::Choice;
use payments::time::Instant;
use reconcile::{DatabaseRowMatches, ReconciliationState};

/// The number of charges that are read from another provider at the same time.
const READS_AT_ONCE: usize = 8;

/// Reads the rows of the tracked charges, and the charges that those rows store for other providers.
pub(super) async fn read_purchases(
    account: &ProviderAccountContext,
    databases: &mut SharedDatabases,
    state: &mut ReconciliationState,
    now: Instant,
) -> Vec<Option<DatabaseRowMatches>> {
    let charges = state.tracked_charges();
    let mut rows = databases
        .rows_matching_shared_charges(account.provider(), &charges)
        .await;
    Box::pin(by_request_key::add_matches(
        account, state, &charges, &mut rows,
    ))
    .await;
    if account.provider().has_checkout_prices() {
        Box::pin(read_prices(account, state, &rows)).await;
    }
    let wanted = state.foreign_charges_to_read(&account.scope, &rows);
    for peer in &account.peers {
        if !peer.can_fetch_charge_by_id() {
            continue;
        }
        let ids: Vec<_> = wanted
            .iter()
            .filter(|id| id.provider == *peer.name())
            .collect();
        for batch in ids.chunks(READS_AT_ONCE) {
            let mut readings = Vec::new();
            for id in batch {
                readings.push(peer.inspect_charge(&id.charge.id, id.charge.account.as_ref()));
            }
            let readings = join_all(readings).await;
            // That provider's own comparison reports its outage. Meanwhile its rows count with their amounts.
            if readings.iter().all(Result::is_err) {
                break;
            }
            for (id, reading) in batch.iter().zip(readings) {
                if let Ok(found) = reading {
                    state.note_foreign_charge(
                        id.charge.clone(),
                        found.map(|found| found.charge),
                        now,
                    );
                }
            }
        }
    }
    rows
}

/// Reads the checkouts of the charges whose amount is not the shop's price.
async fn read_prices(
    account: &ProviderAccountContext,
    state: &mut ReconciliationState,
    rows: &[Option<DatabaseRowMatches>],
) {
    for batch in state
        .charges_with_unexplained_amount(rows)
        .chunks(READS_AT_ONCE)
    {
        let mut readings = Vec::new();
        for charge in batch {
            readings.push(
                account
                    .provider()
                    .read_subtotal(&charge.id, charge.account.as_ref()),
            );
        }
        for (charge, reading) in batch.iter().zip(join_all(readings).await) {
            state.note_subtotal(&charge.id, reading.unwrap_or_default());
        }
    }
}

pub(super) async fn save_choices(
    databases: &SharedDatabases,
    choices: BTreeMap<usize, Vec<Choice>>,
    now: Instant,
) {
    for (database, choices) in choices {
        let store = databases.stores().nth(database).cloned();
        if let Some(store) = store {
            store.save_choices(&choices, now).await;
        }
    }
}
