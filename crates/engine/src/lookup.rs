//! Looks up payments at their providers, or in the loaded settlement reports where no adapter is
//! configured. Nothing is stored.
//!
//! Plans, tickets, reports and the final check before a change all call [`look_up_payments`], so they send
//! the same queries about a payment.

pub mod ask_provider;
pub(crate) mod connected;
mod listing;
pub(crate) mod other_providers;
pub(crate) mod other_purchases;
pub(crate) mod paid_siblings;
pub mod rowless;
pub(crate) mod unowned;

use std::sync::Arc;

use futures_util::future::BoxFuture;

use crate::account::missed_event::{FinishedLookup, add_events};
use crate::account::{EvidenceFreshness, ProviderAccountContext, repeats};
use crate::clock;
use crate::lookup::ask_provider::{ProviderRole, ask_provider_about_payments};
use crate::lookup::other_providers::ask_other_providers;
use crate::lookup::paid_siblings::add_charges_of_paid_siblings;
use crate::service_store::ServiceStore;
use guard::record_history::RecordWithHistory;
use monitor::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::{Operator, ProviderName, RecordId};
use payments::query::ProviderLookUpQuery;
use payments::time::Seconds;

/// What a lookup is for. That decides whether saved evidence may answer it, and how much is asked about each payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LookupPurpose {
    /// A page or a ticket, which shows every attempt and every checkout that can still be paid.
    Ticket,
    /// The same before a change, such as one that rests on finding no charge.
    Proof,
    /// A plan or a report, for which a payment's one paid charge is enough.
    Plan,
    /// The same before a change. This is the lookup of an approver, and of a run.
    Run,
    /// Payments that the service finished, perhaps weeks ago. Once a paid charge is found, the weeks since are not
    /// listed, which a resume at the time would not have had to do either.
    Rehearsal,
}

impl LookupPurpose {
    pub(crate) fn freshness(self) -> EvidenceFreshness {
        match self {
            Self::Ticket | Self::Plan => EvidenceFreshness::Saved,
            Self::Proof | Self::Run | Self::Rehearsal => EvidenceFreshness::Fresh,
        }
    }

    /// Whether a change may be made or approved on this lookup.
    fn is_fresh(self) -> bool {
        self.freshness() == EvidenceFreshness::Fresh
    }

    fn is_for_plan(self) -> bool {
        matches!(self, Self::Plan | Self::Run)
    }
}

/// The reason why a provider lookup could not be made.
#[derive(Debug, thiserror::Error)]
pub enum LookupError {
    #[error("{0}.")]
    Store(#[from] StoreError),
    #[error("the record does not exist.")]
    NoRecord,
    #[error(
        "the payment's provider is not known. Set it in unstuck.toml (see docs/providers/your-provider.md), or \
         escalate the record."
    )]
    ProviderNotKnown,
    #[error(
        "no adapter is configured for provider {0}, and no loaded settlement report contains \
         this payment. Add [providers.{0}] to unstuck.toml, or load its report with unstuck \
         reconcile."
    )]
    NoAdapter(ProviderName),
    #[error(
        "no adapter is configured for provider {0}, and its settlement reports cannot be read \
     ({1})."
    )]
    ReportsUnreadable(ProviderName, StoreError),
    #[error("the lookup could not be written to the audit log ({0}).")]
    IntentNotLogged(StoreError),
}

/// A payment to look up at its provider.
pub struct LookupRequest<'a> {
    pub provider: Option<ProviderName>,
    pub query: ProviderLookUpQuery,
    /// The payment's idempotency record, if it has one. It is read again if the provider lookup reveals a new id.
    pub record: Option<&'a mut RecordWithHistory>,
}

impl<'a> LookupRequest<'a> {
    pub fn for_idempotency_record(
        store: &ServiceStore,
        record: &'a mut RecordWithHistory,
        operator: &Operator,
    ) -> Self {
        Self {
            provider: record.detail.record.provider.clone(),
            query: provider_query_for_record(store, record, operator),
            record: Some(record),
        }
    }
}

/// An idempotency record, and the provider lookup that was just made for it.
#[derive(Debug)]
pub struct RecordWithLookup {
    pub record: RecordWithHistory,
    pub evidence: Result<Evidence, LookupError>,
}

impl RecordWithLookup {
    fn is_lookup_ahead(&self, skew: Seconds) -> bool {
        self.evidence
            .as_ref()
            .is_ok_and(|evidence| evidence.started_at > skew.after(self.record.at))
    }

    /// Returns the idempotency record with this provider lookup as its newest evidence. If no lookup was made, all
    /// its evidence is removed, so that an older lookup is not mistaken for a current one.
    pub fn into_record(mut self) -> RecordWithHistory {
        match self.evidence {
            Ok(evidence) => {
                self.record
                    .evidence
                    .retain(|old| old.started_at < evidence.started_at);
                self.record.evidence.insert(0, evidence);
            }
            Err(_) => self.record.evidence.clear(),
        }
        self.record
    }
}

/// Returns true if an adapter is configured for this provider.
pub(crate) fn has_adapter(
    providers: &[Arc<ProviderAccountContext>],
    name: Option<&ProviderName>,
) -> bool {
    providers
        .iter()
        .any(|provider| Some(provider.name()) == name)
}

/// Looks up payments, and returns the results in the same order. A list of charges that covers
/// several of them is fetched only once.
pub async fn look_up_payments(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    requests: Vec<LookupRequest<'_>>,
    purpose: LookupPurpose,
) -> Vec<Result<Evidence, LookupError>> {
    let mut results = Vec::with_capacity(requests.len());
    let mut rest: Vec<_> = requests.into_iter().enumerate().collect();
    for provider in providers {
        let (positions, own): (Vec<usize>, Vec<_>) = rest
            .extract_if(.., |(_, request)| {
                request.provider.as_ref() == Some(provider.name())
            })
            .unzip();
        // Without the concrete type, callers stay within the compiler's recursion limit.
        let asking: BoxFuture<'_, _> = Box::pin(look_up_at_provider(
            store, provider, providers, own, purpose,
        ));
        let found = asking.await;
        results.extend(positions.into_iter().zip(found.into_iter().map(Ok)));
    }
    for (position, request) in rest {
        results.push((
            position,
            Box::pin(look_up_in_settlement_reports(store, request)).await,
        ));
    }
    results.sort_by_key(|(position, _)| *position);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Calls [`look_up_payments`] for idempotency records that were just read, and returns each with its result.
pub async fn look_up_idempotency_records(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    operator: &Operator,
    mut records: Vec<RecordWithHistory>,
    purpose: LookupPurpose,
) -> Vec<RecordWithLookup> {
    let elapsed = clock::stopwatch();
    let requests = records
        .iter_mut()
        .map(|record| LookupRequest::for_idempotency_record(store, record, operator))
        .collect();
    let results = look_up_payments(store, providers, requests, purpose).await;
    // A lookup must not seem to lie in the future of the record that it is judged with.
    let passed = chrono::TimeDelta::from_std(elapsed()).unwrap_or_default();
    let advance = |(mut record, evidence): (RecordWithHistory, _)| {
        record.at = record.at.checked_add_signed(passed).unwrap_or(record.at);
        RecordWithLookup { record, evidence }
    };
    let mut all: Vec<RecordWithLookup> = records.into_iter().zip(results).map(advance).collect();
    // A record has the time at which its read began, and a slow read is not part of `passed`. Only the database's
    // clock tells that from a clock of ours that is ahead.
    if all
        .iter()
        .any(|pair| pair.is_lookup_ahead(store.policy().skew))
        && let Ok(now) = Box::pin(store.database_time()).await
    {
        for pair in &mut all {
            pair.record.at = pair.record.at.max(now);
        }
    }
    all
}

async fn look_up_in_settlement_reports(
    store: &ServiceStore,
    request: LookupRequest<'_>,
) -> Result<Evidence, LookupError> {
    let name = request.provider.ok_or(LookupError::ProviderNotKnown)?;
    match store
        .look_up_in_settlement_reports(&request.query, &name)
        .await
    {
        Ok(Some(evidence)) => Ok(evidence),
        Ok(None) => Err(LookupError::NoAdapter(name)),
        Err(why) => Err(LookupError::ReportsUnreadable(name, why)),
    }
}

/// An idempotency record and the result so far of its provider lookup.
type LookupInProgress<'a> = (&'a mut RecordWithHistory, &'a mut Evidence);

async fn look_up_at_provider(
    store: &ServiceStore,
    account: &ProviderAccountContext,
    providers: &[Arc<ProviderAccountContext>],
    mut requests: Vec<LookupRequest<'_>>,
    purpose: LookupPurpose,
) -> Vec<Evidence> {
    let queries: Vec<ProviderLookUpQuery> = requests
        .iter()
        .map(|request| request.query.clone())
        .collect();
    let mut results =
        ask_provider_about_payments(store, account, &queries, purpose, ProviderRole::Named).await;
    let firsts = pair_results_with_records(&mut requests, &mut results);
    repeat_with_new_ids(store, account, firsts, purpose).await;
    let provider = account.provider();
    for (request, evidence) in requests.iter().zip(&mut results) {
        if let Some(record) = &request.record {
            let query = &request.query;
            Box::pin(add_charges_of_paid_siblings(
                account,
                query,
                &record.detail,
                evidence,
            ))
            .await;
        }
    }
    // The first lookup may have revealed an id, such as the order's.
    let queries: Vec<ProviderLookUpQuery> = (requests.iter())
        .map(|LookupRequest { query, record, .. }| match record {
            Some(record) => provider_query_for_record(store, record, &query.operator),
            None => query.clone(),
        })
        .collect();
    let both = queries.iter().zip(&mut results).collect();
    Box::pin(ask_other_providers(store, providers, both, purpose)).await;
    let mut lookups = Vec::new();
    for (record, evidence) in pair_results_with_records(&mut requests, &mut results) {
        evidence.drop_charges_of_other_records(&record.detail);
        evidence.doubt_absence_without_link(&record.detail);
        lookups.push(FinishedLookup {
            detail: &record.detail,
            evidence,
        });
    }
    if purpose != LookupPurpose::Rehearsal {
        Box::pin(repeats::note_repeats(store, account, &mut lookups)).await;
    }
    Box::pin(add_events(store, provider, lookups)).await;
    results
}

/// Pairs each provider lookup result with its idempotency record, and leaves out the payments that have none.
fn pair_results_with_records<'a>(
    requests: &'a mut [LookupRequest<'_>],
    results: &'a mut [Evidence],
) -> Vec<LookupInProgress<'a>> {
    requests
        .iter_mut()
        .zip(results)
        .filter_map(|(request, evidence)| Some((request.record.as_deref_mut()?, evidence)))
        .collect()
}

/// Repeats the provider lookups whose response has revealed an id that our rows lack, such as the order's.
async fn repeat_with_new_ids(
    store: &ServiceStore,
    account: &ProviderAccountContext,
    all: Vec<LookupInProgress<'_>>,
    purpose: LookupPurpose,
) {
    let mut repeated = reread_payments_with_new_ids(store, all).await;
    let queries: Vec<ProviderLookUpQuery> = repeated
        .iter()
        .map(|(record, first)| provider_query_for_record(store, record, &first.operator))
        .collect();
    let results =
        ask_provider_about_payments(store, account, &queries, purpose, ProviderRole::Named).await;
    for ((_, evidence), second) in repeated.iter_mut().zip(results) {
        if second.charges().is_empty() {
            let why = format!("a second request gave: {}", second.outcome.as_str());
            evidence.mark_incomplete(&why);
        } else {
            **evidence = second;
        }
    }
    reread_payments_with_new_ids(store, repeated).await;
}

pub(crate) fn provider_query_for_record(
    store: &ServiceStore,
    record: &RecordWithHistory,
    operator: &Operator,
) -> ProviderLookUpQuery {
    ProviderLookUpQuery::for_idempotency_record(&record.detail, operator.clone())
        .extend_window_to_last_attempt(&record.detail, store.policy())
}

/// Rereads from the database each idempotency record for which its provider lookup has revealed new ids, and returns
/// those records with their lookups. If a record cannot be read, its lookup is marked as incomplete.
async fn reread_payments_with_new_ids<'a>(
    store: &ServiceStore,
    mut all: Vec<LookupInProgress<'a>>,
) -> Vec<LookupInProgress<'a>> {
    all.retain(|(record, evidence)| store.learn_from_lookup(&record.detail, evidence));
    if all.is_empty() {
        return all;
    }
    let ids: Vec<RecordId> = all
        .iter()
        .map(|(record, _)| record.detail.record.id.clone())
        .collect();
    let (read, why) = match store.load_records_with_history(&ids).await {
        Ok(read) => (read, "the record no longer exists".to_owned()),
        Err(error) => (Vec::new(), error.to_string()),
    };
    let mut read = read.into_iter();
    all.retain_mut(|(record, evidence)| {
        let Some(newer) = read.next().flatten() else {
            evidence.mark_incomplete(&why);
            return false;
        };
        **record = newer;
        true
    });
    all
}
