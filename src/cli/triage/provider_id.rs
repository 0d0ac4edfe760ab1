//! `unstuck triage ID --lookup` for a charge that no row stores, named by its id, its order or its payer's e-mail address.

use std::sync::Arc;

use super::find::{Question, Search, TriageSearchError};
use engine::account::ProviderAccountContext;
use engine::clock;
use engine::live::{Reconciler, ReconciliationRunMode};
use engine::lookup::rowless;
use engine::service_store::ServiceStore;
use engine::support::find_charge::{FoundCharge, find_charge};
use payments::ids::ProviderRef;
use triage::case::{Charge, ProviderLookupResult, ProviderLookupSummary, SupportCase};
use triage::search_result::SearchResult;
use triage::search_term::{SearchTermQueue, extract_provider_ids};

/// Returns the first charge in the text that a provider knows, or else the charge without a row that the text names.
pub(super) async fn find_charge_named_in_text(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    question: Question<'_>,
) -> Result<Option<FoundCharge>, TriageSearchError> {
    let what = question.what;
    if let Some(found) = first_known_charge(store, providers, extract_provider_ids(what)).await? {
        return Ok(Some(found));
    }
    for account in providers
        .iter()
        .filter(|account| account.has_all_databases())
    {
        let mut reconciler = Reconciler::new(Arc::clone(account), ReconciliationRunMode::Once);
        Box::pin(reconciler.reconcile_if_due_and_summarise(clock::now().0)).await;
    }
    let found = find_rowless_charges(store, providers, what).await?;
    if let (true, Some(gap)) = (found.matches.is_empty(), found.remarks().first()) {
        return Err(TriageSearchError::NotKnown(format!(
            "it is not certain whether anything matches {what:?}. {gap}"
        )));
    }
    let rowless = found.matches;
    for account in providers {
        if let (true, Some(why)) = (rowless.is_empty(), account.left_out_accounts()) {
            return Err(TriageSearchError::NotKnown(format!(
                "it is not certain whether anything matches {what:?}. Charges at {} are not compared: {why}.",
                account.name()
            )));
        }
    }
    if rowless.len() > 1 {
        return Err(Search::with_matches(
            Question {
                scope: None,
                ..question
            },
            rowless,
        )
        .ask_to_choose());
    }
    let ids = rowless
        .iter()
        .filter_map(|found| found.id.as_charge())
        .collect();
    first_known_charge(store, providers, ids).await
}

/// Returns the charges without a row whose order or payer the text names, as of the last comparison.
pub(super) async fn find_rowless_charges(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    what: &str,
) -> Result<SearchResult, TriageSearchError> {
    let mut queue = SearchTermQueue::from_text(what, clock::now().0);
    let terms: Vec<_> = std::iter::from_fn(|| queue.next(0)).collect();
    Ok(Box::pin(rowless::search(store, providers, &terms)).await?)
}

async fn first_known_charge(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    ids: Vec<ProviderRef>,
) -> Result<Option<FoundCharge>, TriageSearchError> {
    for id in ids {
        let found = Box::pin(find_charge(store, providers, &id)).await;
        if let Some(found) =
            found.map_err(|error| TriageSearchError::NotKnown(error.to_string()))?
        {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// Builds the support case for a charge that nothing shows to be ours.
pub(super) fn case_for_unmatched_charge(found: &FoundCharge, what: &str) -> SupportCase {
    let mut case = SupportCase {
        now: Some(found.asked_at),
        payments: Some(Vec::new()),
        charges: Some(Vec::new()),
        calibration: Some(found.calibration.clone()),
        lookup: Some(ProviderLookupSummary {
            outcome: ProviderLookupResult::Found,
            counts_as_proof: false,
        }),
        unattributed: vec![Charge::looked_up(found.charge.clone(), found.asked_at)],
        ..SupportCase::default()
    };
    case.set_asked(what);
    case
}
