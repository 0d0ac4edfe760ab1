//! Reads records, looks them up and stores the results, on behalf of one operator.

use std::sync::Arc;

use crate::account::Account;
use crate::ask_provider::Basis;
use crate::clock;
use crate::executor::{EvidenceStorage, stored_copy};
use crate::look_up::{LookedUp, look_up_records};
use crate::observer::{Depth, Observer};
use guard::action::Request;
use guard::log::Outcome;
use guard::plan::{Armed, OperatorInput, Refused, draw};
use guard::record_facts::RecordFacts;
use guard::saved_plan::{Origin, Status, StepResult};
use guard::server::ServerFacts;
use monitor::backlog::Backlog;
use monitor::store_error::StoreError;
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::RecordId;
use payments::live::is_offline;
use payments::policy::Context;
use payments::record::Record;
use store::postgres::PgStore;
use tokio::sync::watch;

/// The number of look-ups that are stored in one round trip.
const STORED_AT_ONCE: usize = 100;

/// The database, the providers and the operator of a plan.
pub struct Session {
    pub store: Arc<PgStore>,
    pub context: Context,
    pub server: ServerFacts,
    /// Whether the operator has asked the run to stop.
    interrupted: watch::Sender<bool>,
    pub(crate) providers: Vec<Arc<Account>>,
}

/// An error that stopped the work on one record before anything was changed.
#[derive(Debug, Clone, thiserror::Error)]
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

impl From<Stopped> for StepResult {
    fn from(why: Stopped) -> Self {
        let status = match why {
            Stopped::Store(_) => Status::NotKnown,
            Stopped::Refused(_) | Stopped::NoRecord(_) | Stopped::LookUp(_) => Status::Skipped,
        };
        Self::new(status, why.to_string())
    }
}

/// A record as it was read after a look-up, and the result of that look-up.
pub type Answered = Result<(RecordFacts, Evidence), Stopped>;

/// Returns true if a look-up was sent and the provider did not answer it.
pub fn is_unanswered(answer: &Answered) -> bool {
    answer
        .as_ref()
        .is_ok_and(|(_, evidence)| matches!(evidence.outcome, LookupOutcome::Unreachable { .. }))
}

impl Session {
    /// Connects to the database, and adds the database role to the operator's context.
    pub async fn connect(
        store: Arc<PgStore>,
        providers: Vec<Arc<Account>>,
        context: Context,
    ) -> Result<Self, StoreError> {
        let server = store.inspected().await?;
        let context = Context {
            role: server.role.clone(),
            ..context
        };
        Ok(Self {
            store,
            context,
            server,
            interrupted: watch::Sender::new(false),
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

    /// Kills the command of `[finish]` if it is running, and stops the run after its current batch.
    pub fn interrupt(&self) {
        self.interrupted.send_replace(true);
    }

    pub fn is_interrupted(&self) -> bool {
        *self.interrupted.borrow()
    }

    /// Ends once [`Self::interrupt`] has been called.
    pub async fn interruption(&self) {
        // The sender lives as long as the session.
        let _ = self
            .interrupted
            .subscribe()
            .wait_for(|is_set| *is_set)
            .await;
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

    pub async fn read(&self, id: &RecordId) -> Result<RecordFacts, Stopped> {
        let facts = self.store.record_facts(id).await?;
        facts.ok_or_else(|| Stopped::NoRecord(id.clone()))
    }

    /// Reads several records, and returns them in the same order.
    pub async fn read_many(&self, ids: &[RecordId]) -> Vec<Result<RecordFacts, Stopped>> {
        match self.store.facts_of(ids).await {
            Ok(all) => all
                .into_iter()
                .zip(ids)
                .map(|(facts, id)| facts.ok_or_else(|| Stopped::NoRecord(id.clone())))
                .collect(),
            Err(error) => vec![Err(error.into()); ids.len()],
        }
    }

    fn arm_look_up(&self, facts: &RecordFacts) -> Result<Armed, Refused> {
        let now = clock::now();
        let plan = draw(Request::LookUp, facts, &self.context, now)?;
        plan.arm(facts, &OperatorInput::default(), &self.context, now)
    }

    /// Looks up several records together, and returns the results in the same order.
    pub async fn look_up_many(
        &self,
        records: Vec<RecordFacts>,
        storage: EvidenceStorage,
        basis: Basis,
    ) -> Vec<Answered> {
        if let [only] = records.as_slice() {
            return vec![Box::pin(self.look_up_with_intent(only, storage)).await];
        }
        let looked_up = look_up_records(
            &self.store,
            &self.providers,
            &self.context.operator,
            records,
            basis,
        )
        .await;
        let answered = |LookedUp { facts, evidence }| {
            Ok((
                facts,
                evidence.map_err(|why| Stopped::LookUp(format!("Nothing was sent: {why}")))?,
            ))
        };
        let mut all: Vec<Answered> = looked_up.into_iter().map(answered).collect();
        if storage == EvidenceStorage::Database {
            for some in all.chunks_mut(STORED_AT_ONCE) {
                self.store_look_ups(some).await;
            }
        }
        all
    }

    /// Stores look-ups, and replaces each record by the one that is read afterwards.
    async fn store_look_ups(&self, all: &mut [Answered]) {
        let mut pending = Vec::new();
        let mut armed = Vec::new();
        for slot in all {
            let Ok((facts, evidence)) = slot else {
                continue;
            };
            match self.arm_look_up(facts) {
                Ok(look_up) => {
                    armed.push(look_up);
                    pending.push((facts.detail.record.id.clone(), evidence.clone(), slot));
                }
                Err(refused) => *slot = Err(refused.into()),
            }
        }
        if pending.is_empty() {
            return;
        }
        let evidence = pending.iter().map(|(_, evidence, _)| evidence);
        let look_ups: Vec<_> = armed.into_iter().zip(evidence).collect();
        let stored = self.store.keep_many(look_ups).await;
        let stored = stored.unwrap_or_else(|error| vec![Err(format!("{error}.")); pending.len()]);
        let ids: Vec<RecordId> = pending.iter().map(|(id, ..)| id.clone()).collect();
        let after = self.read_many(&ids).await;
        for (((_, evidence, slot), stored), after) in pending.into_iter().zip(stored).zip(after) {
            *slot = stored.map_err(Stopped::LookUp).and(after).map(|after| {
                let evidence = stored_copy(&after, &evidence).unwrap_or(evidence);
                (after, evidence)
            });
        }
    }

    /// Looks up a group of one. The audit log shows that as an intent and an outcome, and each look-up
    /// of a larger group as one event.
    async fn look_up_with_intent(
        &self,
        facts: &RecordFacts,
        storage: EvidenceStorage,
    ) -> Result<(RecordFacts, Evidence), Stopped> {
        let armed = self.arm_look_up(facts)?;
        let evidence = match self.execute_look_up(armed, storage).await {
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
