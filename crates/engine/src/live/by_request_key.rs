//! Adds the rows that only the key in the provider's events ties to a tracked charge.

use std::collections::BTreeSet;

use payments::evidence::ObservedCharge;
use reconcile::shared::Shared;
use reconcile::{DatabaseRowMatches, ReconciliationState};

use crate::account::EvidenceFreshness;
use crate::account::ProviderAccountContext;
use crate::account::databases::MAX_CHARGES_PER_QUERY;
use crate::account::request_keys::{can_tie, find_ties, is_unlinked};

/// `matches` holds what each database has returned for `charges`. A tie is never saved, so it ends if a second row
/// gets the key.
pub(super) async fn add_matches(
    account: &ProviderAccountContext,
    state: &ReconciliationState,
    charges: &[Shared<ObservedCharge>],
    matches: &mut [Option<DatabaseRowMatches>],
) {
    // A database that does not respond may store any of the charges.
    if !can_tie(account) || matches.iter().any(Option::is_none) {
        return;
    }
    let rows = matches.iter().flatten().flat_map(|matches| &matches.rows);
    let matched: BTreeSet<usize> = rows.map(|row| row.charge).collect();
    let unmatched: Vec<_> = (charges.iter().enumerate())
        .filter(|(index, charge)| !matched.contains(index) && is_unlinked(charge))
        .collect();
    let asked: Vec<_> = (unmatched.iter())
        .filter_map(|(_, charge)| state.tracked_charge(&charge.provider_ref))
        .collect();
    let ties = find_ties(account, &asked, EvidenceFreshness::Saved).await;
    let databases = account.databases();
    let stores = databases.stores().zip(matches.iter_mut().flatten());
    for (database, (store, matches)) in stores.enumerate() {
        let (mut indexes, mut named) = (Vec::new(), Vec::new());
        for (index, charge) in &unmatched {
            if let Some(tie) = ties.get(&charge.provider_ref)
                && tie.database == database
                && tie.payment.is_some()
            {
                indexes.push(*index);
                named.push(ObservedCharge {
                    reference: tie.payment.clone(),
                    ..charge.to_inner()
                });
            }
        }
        let batches = indexes.chunks(MAX_CHARGES_PER_QUERY);
        for (indexes, named) in batches.zip(named.chunks(MAX_CHARGES_PER_QUERY)) {
            let Ok((mut found, _)) = store.match_charges_to_rows(named).await else {
                break;
            };
            for row in &mut found.rows {
                row.charge = indexes.get(row.charge).copied().unwrap_or(usize::MAX);
            }
            matches.append(found, 0);
        }
    }
}
