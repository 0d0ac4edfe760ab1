//! The connection, providers and identity that one run of `unstuck resume` works with.

use std::sync::Arc;

use crate::cli::out::{Failure, Out};
use crate::cli::settings::{Settings, connect};
use engine::clock;
use engine::executor::{Executor, Keeping, stored_copy};
use guard::action::Request;
use guard::log::Outcome;
use guard::plan::{Refused, Words, draw};
use guard::record_facts::RecordFacts;
use guard::saved_plan::Origin;
use guard::server::ServerFacts;
use monitor::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use payments::policy::Context;
use provider::HttpProvider;
use store::address::Variable;
use store::postgres::PgStore;

pub struct Session {
    pub store: Arc<PgStore>,
    pub context: Context,
    pub server: ServerFacts,
    providers: Vec<Arc<HttpProvider>>,
}

/// Why the work on one record ended before anything was changed.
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
    /// Connects to the database, and warns about providers that cannot be asked.
    pub async fn open(
        settings: &Settings,
        variable: Variable<'_>,
        out: &mut Out<'_>,
    ) -> Result<Self, Failure> {
        let store = Arc::new(connect::patient_store(settings)?);
        let server = store.connect().await.map_err(Failure::no_answer)?;
        let (providers, unusable) = connect::open_providers(settings, variable);
        for why in unusable {
            out.error(&why);
        }
        let context = Context {
            role: server.role.clone(),
            ..settings.context()
        };
        Ok(Self {
            store,
            context,
            server,
            providers,
        })
    }

    pub fn origin(&self) -> Origin {
        Origin::new(&self.server.database, &self.context)
    }

    /// Returns why this database user cannot resume anything here, if it cannot.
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

    /// Looks a record up through the guard. Returns the record as read afterwards, and the look-up.
    pub async fn look_up(
        &self,
        facts: &RecordFacts,
        keeping: Keeping,
    ) -> Result<(RecordFacts, Evidence), Stopped> {
        let now = clock::now();
        let plan = draw(Request::LookUp, facts, &self.context, now)?;
        let armed = plan.arm(facts, &Words::default(), &self.context, now)?;
        let evidence = match self.executor().execute(armed, keeping).await {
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
