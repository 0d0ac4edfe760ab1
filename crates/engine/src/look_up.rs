//! Looks up one payment at its provider, or in the loaded settlement reports if no API adapter is
//! configured for that provider.

mod many;

use std::sync::Arc;

pub use many::{LookedUp, look_up_many};

use super::ask_provider::ask_about;
use super::missed_event::add_missed_event;
use guard::record_facts::RecordFacts;
use monitor::store_error::StoreError;
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::{Operator, ProviderName};
use payments::query::Query;
use payments::record::RecordDetail;
use provider::HttpProvider;
use store::postgres::PgStore;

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

/// The data source for looking up one payment: the provider's API or the loaded settlement reports.
pub enum Source<'a> {
    Provider {
        provider: &'a HttpProvider,
        store: &'a PgStore,
        detail: Box<RecordDetail>,
        query: Box<Query>,
    },
    /// The evidence that was found in the loaded settlement reports.
    Reports(Box<Evidence>),
}

impl<'a> Source<'a> {
    /// Chooses whether a record is looked up at the provider or in the settlement reports. No
    /// provider is contacted yet.
    pub async fn find(
        store: &'a PgStore,
        providers: &'a [Arc<HttpProvider>],
        operator: &Operator,
        detail: RecordDetail,
    ) -> Result<Self, NotAsked> {
        let query =
            Query::about(&detail, operator.clone()).until_last_send(&detail, store.policy());
        let name = detail
            .record
            .provider
            .clone()
            .ok_or(NotAsked::ProviderNotKnown)?;
        if let Some(provider) = providers.iter().find(|provider| *provider.name() == name) {
            return Ok(Self::Provider {
                provider,
                store,
                detail: Box::new(detail),
                query: Box::new(query),
            });
        }
        match store.look_up_in_reports(&query, &name).await {
            Ok(Some(evidence)) => Ok(Self::Reports(Box::new(evidence))),
            Ok(None) => Err(NotAsked::NoAdapter(name)),
            Err(why) => Err(NotAsked::ReportsUnreadable(name, why)),
        }
    }

    pub async fn answer(self) -> Evidence {
        match self {
            Self::Provider {
                provider,
                store,
                detail,
                query,
            } => {
                let first = ask_about(store, provider, &query).await;
                follow_up(store, provider, &detail, first).await.0
            }
            Self::Reports(evidence) => *evidence,
        }
    }
}

/// Repeats a look-up if the provider's response revealed an id that our rows lack, such as the
/// order id. Returns the final result, and the record if it was read again.
///
/// Every look-up of a record calls this function, so that the final check before a change sends the
/// same queries as the operator's look-up.
pub async fn follow_up(
    store: &PgStore,
    provider: &HttpProvider,
    detail: &RecordDetail,
    first: Evidence,
) -> (Evidence, Option<RecordFacts>) {
    let (mut evidence, facts) = ask_again(store, provider, detail, first).await;
    let detail = facts.as_ref().map_or(detail, |facts| &facts.detail);
    add_missed_event(store, provider, detail, &mut evidence).await;
    (evidence, facts)
}

async fn ask_again(
    store: &PgStore,
    provider: &HttpProvider,
    detail: &RecordDetail,
    first: Evidence,
) -> (Evidence, Option<RecordFacts>) {
    if !store.learn_from(detail, &first) {
        return (first, None);
    }
    let facts = match store.record_facts(&detail.record.id).await {
        Ok(Some(facts)) => facts,
        Ok(None) => return (incomplete(first, "the record no longer exists"), None),
        Err(why) => return (incomplete(first, &why.to_string()), None),
    };
    let query = Query::about(&facts.detail, first.operator.clone())
        .until_last_send(&facts.detail, store.policy());
    let second = ask_about(store, provider, &query).await;
    if second.charges().is_empty() {
        let why = format!("a second request gave: {}", second.outcome.word());
        return (incomplete(first, &why), Some(facts));
    }
    if !store.learn_from(&facts.detail, &second) {
        return (second, Some(facts));
    }
    let newer = store.record_facts(&detail.record.id).await;
    (second, newer.ok().flatten().or(Some(facts)))
}

/// Marks a look-up result as incomplete. The charges that were found are kept, but there may be
/// others.
fn incomplete(mut evidence: Evidence, why: &str) -> Evidence {
    if let LookupOutcome::Found { unanswered, .. } = &mut evidence.outcome {
        unanswered.get_or_insert_with(|| why.to_owned());
    }
    evidence
}
