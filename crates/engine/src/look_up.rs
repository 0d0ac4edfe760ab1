//! Looks up payments at their providers, or in the loaded settlement reports where no adapter is
//! configured. Nothing is stored.
//!
//! Plans, tickets, reports and the final check before a change all call [`look_up`], so they send
//! the same queries about a payment.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _};

use crate::account::Account;
use crate::ask_provider::{Basis, ask_provider};
use crate::clock;
use crate::missed_event::add_missed_event;
use guard::record_facts::RecordFacts;
use monitor::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::{Operator, ProviderName, RecordId};
use payments::query::Query;
use store::postgres::PgStore;

/// The number of payments whose missed webhook event is searched for at the same time.
const EVENTS_AT_ONCE: usize = 8;

/// The reason why a look-up could not be made.
#[derive(Debug, thiserror::Error)]
pub enum NotAsked {
    #[error("{0}.")]
    Store(#[from] StoreError),
    #[error("the record does not exist.")]
    NoRecord,
    #[error("the payment's provider is not known. Escalate the record.")]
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
    #[error("the look-up could not be written to the audit log ({0}).")]
    IntentNotLogged(StoreError),
}

/// A payment to look up.
pub struct LookUpRequest<'a> {
    pub provider: Option<ProviderName>,
    pub query: Query,
    /// The payment's record, if it has one. It is read again if the look-up reveals a new id.
    pub facts: Option<&'a mut RecordFacts>,
}

impl<'a> LookUpRequest<'a> {
    pub fn for_record(store: &PgStore, facts: &'a mut RecordFacts, operator: &Operator) -> Self {
        Self {
            provider: facts.detail.record.provider.clone(),
            query: query_for(store, facts, operator),
            facts: Some(facts),
        }
    }
}

/// A record, and the look-up that was just made for it.
#[derive(Debug)]
pub struct LookedUp {
    pub facts: RecordFacts,
    pub evidence: Result<Evidence, NotAsked>,
}

impl LookedUp {
    /// Returns the record with this look-up as its only new one. Without a look-up it has none at
    /// all, so that an older one is not taken for the present.
    pub fn into_current(mut self) -> RecordFacts {
        match self.evidence {
            Ok(evidence) => {
                self.facts
                    .evidence
                    .retain(|old| old.started_at < evidence.started_at);
                self.facts.evidence.insert(0, evidence);
            }
            Err(_) => self.facts.evidence.clear(),
        }
        self.facts
    }
}

/// Returns true if an adapter is configured for this provider.
pub fn has_adapter(providers: &[Arc<Account>], name: Option<&ProviderName>) -> bool {
    providers
        .iter()
        .any(|provider| Some(provider.name()) == name)
}

/// Looks up payments, and returns the results in the same order. A list of charges that covers
/// several of them is fetched only once.
pub async fn look_up(
    store: &PgStore,
    providers: &[Arc<Account>],
    requests: Vec<LookUpRequest<'_>>,
    basis: Basis,
) -> Vec<Result<Evidence, NotAsked>> {
    let mut results = Vec::with_capacity(requests.len());
    let mut rest: Vec<_> = requests.into_iter().enumerate().collect();
    for provider in providers {
        let (positions, own): (Vec<usize>, Vec<_>) = rest
            .extract_if(.., |(_, request)| {
                request.provider.as_ref() == Some(provider.name())
            })
            .unzip();
        // Without the concrete type, callers stay within the compiler's recursion limit.
        let asking: BoxFuture<'_, _> = Box::pin(at_provider(store, provider, own, basis));
        let found = asking.await;
        results.extend(positions.into_iter().zip(found.into_iter().map(Ok)));
    }
    for (position, request) in rest {
        results.push((position, Box::pin(in_reports(store, request)).await));
    }
    results.sort_by_key(|(position, _)| *position);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Calls [`look_up`] for records that were just read, and returns each with its result.
pub async fn look_up_records(
    store: &PgStore,
    providers: &[Arc<Account>],
    operator: &Operator,
    mut records: Vec<RecordFacts>,
    basis: Basis,
) -> Vec<LookedUp> {
    let elapsed = clock::stopwatch();
    let requests = records
        .iter_mut()
        .map(|facts| LookUpRequest::for_record(store, facts, operator))
        .collect();
    let results = look_up(store, providers, requests, basis).await;
    // A look-up must not seem to lie in the future of the record that it is judged with.
    let passed = chrono::TimeDelta::from_std(elapsed()).unwrap_or_default();
    let advance = |(mut facts, evidence): (RecordFacts, _)| {
        facts.at = facts.at.checked_add_signed(passed).unwrap_or(facts.at);
        LookedUp { facts, evidence }
    };
    records.into_iter().zip(results).map(advance).collect()
}

async fn in_reports(store: &PgStore, request: LookUpRequest<'_>) -> Result<Evidence, NotAsked> {
    let name = request.provider.ok_or(NotAsked::ProviderNotKnown)?;
    match store.look_up_in_reports(&request.query, &name).await {
        Ok(Some(evidence)) => Ok(evidence),
        Ok(None) => Err(NotAsked::NoAdapter(name)),
        Err(why) => Err(NotAsked::ReportsUnreadable(name, why)),
    }
}

/// A record and the result of its look-up so far.
type InProgress<'a> = (&'a mut RecordFacts, &'a mut Evidence);

async fn at_provider(
    store: &PgStore,
    account: &Account,
    mut requests: Vec<LookUpRequest<'_>>,
    basis: Basis,
) -> Vec<Evidence> {
    let queries: Vec<Query> = requests.iter().map(|one| one.query.clone()).collect();
    let mut results = ask_provider(store, account, &queries, basis).await;
    ask_again(
        store,
        account,
        with_records(&mut requests, &mut results),
        basis,
    )
    .await;
    let provider = account.provider();
    let mut searches = Vec::new();
    for (facts, evidence) in with_records(&mut requests, &mut results) {
        evidence.drop_charges_of_other_records(&facts.detail);
        searches.push(add_missed_event(store, provider, &facts.detail, evidence));
    }
    stream::iter(searches)
        .buffer_unordered(EVENTS_AT_ONCE)
        .collect::<()>()
        .await;
    results
}

/// Pairs each result with its record, and leaves out the payments that have none.
fn with_records<'a>(
    requests: &'a mut [LookUpRequest<'_>],
    results: &'a mut [Evidence],
) -> Vec<InProgress<'a>> {
    requests
        .iter_mut()
        .zip(results)
        .filter_map(|(request, evidence)| Some((request.facts.as_deref_mut()?, evidence)))
        .collect()
}

/// Repeats the look-ups whose response has revealed an id that our rows lack, such as the order's.
async fn ask_again(store: &PgStore, account: &Account, all: Vec<InProgress<'_>>, basis: Basis) {
    let mut repeated = reread_where_ids_were_learned(store, all).await;
    let queries: Vec<Query> = repeated
        .iter()
        .map(|(facts, first)| query_for(store, facts, &first.operator))
        .collect();
    let results = ask_provider(store, account, &queries, basis).await;
    for ((_, evidence), second) in repeated.iter_mut().zip(results) {
        if second.charges().is_empty() {
            let why = format!("a second request gave: {}", second.outcome.as_str());
            evidence.mark_incomplete(&why);
        } else {
            **evidence = second;
        }
    }
    reread_where_ids_were_learned(store, repeated).await;
}

fn query_for(store: &PgStore, facts: &RecordFacts, operator: &Operator) -> Query {
    Query::about(&facts.detail, operator.clone()).until_last_send(&facts.detail, store.policy())
}

/// Reads those records again whose look-up has revealed something new, and returns them. A look-up
/// whose record cannot be read is marked as incomplete.
async fn reread_where_ids_were_learned<'a>(
    store: &PgStore,
    mut all: Vec<InProgress<'a>>,
) -> Vec<InProgress<'a>> {
    all.retain(|(facts, evidence)| store.learn_from(&facts.detail, evidence));
    if all.is_empty() {
        return all;
    }
    let ids: Vec<RecordId> = all
        .iter()
        .map(|(facts, _)| facts.detail.record.id.clone())
        .collect();
    let (read, why) = match store.facts_of(&ids).await {
        Ok(read) => (read, "the record no longer exists".to_owned()),
        Err(error) => (Vec::new(), error.to_string()),
    };
    let mut read = read.into_iter();
    all.retain_mut(|(facts, evidence)| {
        let Some(newer) = read.next().flatten() else {
            evidence.mark_incomplete(&why);
            return false;
        };
        **facts = newer;
        true
    });
    all
}
