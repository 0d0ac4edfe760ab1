//! Carries out actions that have passed the safety checks of the `guard` crate. Before a payment is
//! resumed, the provider is checked one last time.
//!
//! The console and `unstuck resume` both change records only through [`Executor::execute`].

use std::sync::Arc;

use super::finish_command::run_process;
use super::look_up::{NotAsked, Source};
use guard::action::Change;
use guard::log::Outcome;
use guard::plan::{Armed, PendingCommand};
use guard::record_facts::RecordFacts;
use payments::evidence::Evidence;
use payments::policy::Context;
use provider::HttpProvider;
use store::postgres::PgStore;

/// Selects where the result of a provider look-up is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EvidenceStorage {
    /// Stores the result in the database, and writes the look-up's start and outcome to the audit
    /// log.
    Database,
    /// Keeps the result in memory until the program ends.
    Memory,
}

/// The outcome of an action, and the result of its provider look-up if it made one.
pub type Executed = (Outcome, Option<Evidence>);

/// Runs actions against one database and its providers, on behalf of one operator.
#[derive(Clone, Copy)]
pub struct Executor<'a> {
    pub store: &'a PgStore,
    pub providers: &'a [Arc<HttpProvider>],
    pub context: &'a Context,
}

impl<'a> Executor<'a> {
    /// Carries out a change that has passed all safety checks. `storage` is used only if the action
    /// is a provider look-up.
    pub async fn execute(self, armed: Armed, storage: EvidenceStorage) -> Executed {
        let sent = if armed.change() == &Change::LookUp {
            Box::pin(self.look_up(armed, storage)).await
        } else if armed.change().claim().is_some() {
            Box::pin(self.confirm_and_act(armed)).await
        } else {
            Ok((self.store.act(armed).await, None))
        };
        sent.unwrap_or_else(|why| (not_sent(&why.to_string()), None))
    }

    /// Asks the provider once more, and applies the change only if the response still supports it.
    /// A refund or a late charge can arrive between the operator's look-up and the confirmation.
    async fn confirm_and_act(self, armed: Armed) -> Result<Executed, NotAsked> {
        let final_check = self.source(&armed).await?.answer().await;
        if armed.is_confirmed_by(&final_check) {
            let command = armed.pending_command();
            let outcome = self.store.act(armed).await;
            if let (Outcome::Done { .. }, Some(command)) = (&outcome, command) {
                Box::pin(self.run_command(command)).await;
            }
            return Ok((outcome, None));
        }
        // If the evidence cannot be stored, the caller keeps it in memory.
        let look_up = armed.into_look_up(self.context);
        if let Ok(intent) = self.store.begin_lookup(&look_up).await {
            self.store.keep(look_up, intent, &final_check).await;
        }
        let why = format!(
            "the final check with {} did not confirm your look-up.",
            final_check.provider
        );
        Ok((not_sent(&why), Some(final_check)))
    }

    /// Runs the command configured in `[finish]`, and writes its start and its result to the audit
    /// log. The caller reads the result from there.
    async fn run_command(self, command: PendingCommand) {
        if let Err(why) = self.store.start_command(&command).await {
            return tracing::warn!("the command in [finish] was not started: {why}");
        }
        let end = run_process(&command).await;
        if let Err(why) = self.store.end_command(command, &end).await {
            tracing::warn!(
                "the result of the command in [finish] could not be written to the audit log \
                 ({why}): {}",
                end.as_str()
            );
        }
    }

    async fn look_up(self, armed: Armed, storage: EvidenceStorage) -> Result<Executed, NotAsked> {
        let source = self.source(&armed).await?;
        match storage {
            EvidenceStorage::Memory => {
                let evidence = source.answer().await;
                let outcome = Outcome::Done {
                    log: None,
                    detail: Some(evidence.outcome.word().to_owned()),
                };
                Ok((outcome, Some(evidence)))
            }
            EvidenceStorage::Database => {
                let intent = self.store.begin_lookup(&armed).await;
                let intent = intent.map_err(NotAsked::IntentNotLogged)?;
                let evidence = source.answer().await;
                let outcome = self.store.keep(armed, intent, &evidence).await;
                Ok((outcome, Some(evidence)))
            }
        }
    }

    async fn source(self, armed: &Armed) -> Result<Source<'a>, NotAsked> {
        let facts = self.store.record_facts(&armed.id()).await?;
        let detail = facts.ok_or(NotAsked::NoRecord)?.detail;
        Source::find(self.store, self.providers, &self.context.operator, detail).await
    }
}

/// Builds the "Nothing was sent" outcome for an action that never reached the database.
pub fn not_sent(why: &str) -> Outcome {
    Outcome::Refused {
        why: format!("Nothing was sent: {why}"),
    }
}

/// Finds the database's copy of a look-up that was just made. Returns `None` if it was not stored.
pub fn stored_copy(after: &RecordFacts, made: &Evidence) -> Option<Evidence> {
    let same = |stored: &&Evidence| {
        // The database rounds to microseconds.
        let apart = stored.started_at.signed_duration_since(made.started_at);
        stored.id.is_some()
            && stored.operator == made.operator
            && apart.num_milliseconds() == 0
            && stored.outcome.word() == made.outcome.word()
    };
    after.evidence.iter().find(same).cloned()
}
