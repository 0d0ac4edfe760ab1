//! Asks what happened to a payment: its provider, or the loaded settlement reports where the provider has no adapter.

use std::sync::Arc;

use guard::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::{Operator, ProviderName};
use payments::query::Query;
use payments::record::RecordDetail;
use provider::HttpProvider;
use store::postgres::PgStore;

/// Why a look-up was not made.
#[derive(Debug, thiserror::Error)]
pub enum NotAsked {
    #[error("{0}.")]
    Store(#[from] StoreError),
    #[error("the record is not there.")]
    NoRecord,
    #[error("which provider was asked is not known. Escalate it (a h).")]
    ProviderNotKnown,
    #[error(
        "no adapter is configured for provider {0}, and no settlement report that was loaded names this payment. \
         Add [providers.{0}] to unstuck.toml, or load its report (unstuck reconcile)."
    )]
    NoAdapter(ProviderName),
    #[error("no adapter is configured for provider {0}, and its reports cannot be read ({1}).")]
    ReportsUnreadable(ProviderName, StoreError),
    #[error("the intent could not be logged ({0}).")]
    IntentNotLogged(StoreError),
}

/// The source that can tell what happened to one payment.
pub enum Source<'a> {
    Provider(&'a HttpProvider, Box<Query>),
    /// What the loaded settlement reports said just now.
    Reports(Box<Evidence>),
}

impl<'a> Source<'a> {
    /// Chooses the source for a record. No provider is contacted yet.
    pub async fn find(
        store: &'a PgStore,
        providers: &'a [Arc<HttpProvider>],
        operator: &Operator,
        detail: RecordDetail,
    ) -> Result<Self, NotAsked> {
        let query = Query::about(&detail, operator.clone());
        let name = detail.record.provider.ok_or(NotAsked::ProviderNotKnown)?;
        if let Some(provider) = providers.iter().find(|provider| *provider.name() == name) {
            return Ok(Self::Provider(provider, Box::new(query)));
        }
        match store.look_up_in_reports(&query, &name).await {
            Ok(Some(evidence)) => Ok(Self::Reports(Box::new(evidence))),
            Ok(None) => Err(NotAsked::NoAdapter(name)),
            Err(why) => Err(NotAsked::ReportsUnreadable(name, why)),
        }
    }

    pub async fn answer(self) -> Evidence {
        match self {
            Self::Provider(provider, query) => provider.lookup(&query).await,
            Self::Reports(evidence) => *evidence,
        }
    }
}
