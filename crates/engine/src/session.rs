//! Reads idempotency records and looks them up at the provider, for the non-interactive command
//! `unstuck resume`.

use std::sync::Arc;

use crate::clock;
use crate::executor::{EvidenceStorage, Executor, stored_copy};
use crate::observer::{Depth, Observer};
use guard::action::Request;
use guard::log::Outcome;
use guard::plan::{Refused, Words, draw};
use guard::record_facts::RecordFacts;
use guard::saved_plan::Origin;
use guard::server::ServerFacts;
use monitor::backlog::Backlog;
use monitor::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use payments::live::is_offline;
use payments::policy::Context;
use payments::record::Record;
use provider::HttpProvider;
use store::postgres::PgStore;

/// The database, the providers and the operator of one run of `unstuck resume`.
pub struct Session {
    pub store: Arc<PgStore>,
    pub context: Context,
    pub server: ServerFacts,
    providers: Vec<Arc<HttpProvider>>,
}

/// An error that stopped the work on one record before anything was changed.
#[derive(Debug, thiserror::Error)]
pub enum Stopped {
    #[error(transparent)]
    Refused(#[from] Refused),
    #[error("The record could not be read: {0}.")]
    Store(#[from] StoreError),
    #[error(
        "There is no record {0}. Check both the scope and the key; unstuck list stuck shows them."
    )]
    NoRecord(RecordId),
    #[error("The look-up failed. {0}")]
    LookUp(String),
}

impl Session {
    /// Connects to the database, and adds the database role to the operator's context.
    pub async fn connect(
        store: PgStore,
        providers: Vec<Arc<HttpProvider>>,
        context: Context,
    ) -> Result<Self, StoreError> {
        let server = store.connect().await?;
        let context = Context {
            role: server.role.clone(),
            ..context
        };
        Ok(Self {
            store: Arc::new(store),
            context,
            server,
            providers,
        })
    }

    /// Reads every stuck record and every payment with an unknown outcome.
    pub async fn backlog(&self) -> Result<Backlog, StoreError> {
        let observer = Observer::without_sources(Arc::clone(&self.store));
        let snapshot = Box::pin(observer.observe(Depth::AllRows)).await?;
        Ok(Backlog::of(&snapshot, self.context.policy.stuck_after))
    }

    /// Returns true if the payment uses an offline method, such as bank transfer or cash, so there
    /// is no provider to ask.
    pub fn awaits_transfer(&self, record: &Record) -> bool {
        record.provider.as_ref().is_some_and(|method| {
            !self.context.terms.contains_key(method) && is_offline(&method.as_str().to_lowercase())
        })
    }

    pub fn origin(&self) -> Origin {
        Origin::new(&self.server.database, &self.context)
    }

    /// Returns the reason why the connected database user cannot resume payments, or `None` if it
    /// can.
    pub fn why_no_resume(&self) -> Option<&String> {
        let closed = self.server.closed.get(&Request::Resume);
        self.server.read_only.as_ref().or(closed)
    }

    pub fn executor(&self) -> Executor<'_> {
        Executor {
            store: &self.store,
            providers: &self.providers,
            context: &self.context,
        }
    }

    pub async fn read(&self, id: &RecordId) -> Result<RecordFacts, Stopped> {
        let facts = self.store.record_facts(id).await?;
        facts.ok_or_else(|| Stopped::NoRecord(id.clone()))
    }

    /// Looks a record up at its provider, with the same safety checks as in the console. Returns
    /// the record as reread afterwards, and the look-up result.
    pub async fn look_up(
        &self,
        facts: &RecordFacts,
        storage: EvidenceStorage,
    ) -> Result<(RecordFacts, Evidence), Stopped> {
        let now = clock::now();
        let plan = draw(Request::LookUp, facts, &self.context, now)?;
        let armed = plan.arm(facts, &Words::default(), &self.context, now)?;
        let evidence = match self.executor().execute(armed, storage).await {
            (Outcome::Done { .. }, Some(evidence)) => evidence,
            (Outcome::Done { .. }, None) => {
                return Err(Stopped::LookUp("It returned no result.".to_owned()));
            }
            (
                Outcome::Refused { why } | Outcome::Conflict { why } | Outcome::Unknown { why, .. },
                _,
            ) => return Err(Stopped::LookUp(why)),
        };
        let after = self.read(&facts.detail.record.id).await?;
        let evidence = stored_copy(&after, &evidence).unwrap_or(evidence);
        Ok((after, evidence))
    }
}
