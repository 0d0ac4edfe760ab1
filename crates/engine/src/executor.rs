//! Carries out actions that have passed the safety checks of the `guard` crate. Before a payment is
//! resumed, the provider is checked one last time.
//!
//! Every change of a record goes through `Session::execute`: that of the dialog for one payment,
//! a plan's canary, and each of its batches.

use super::finish_command::run_process;
use super::look_up::{LookUpRequest, NotAsked, has_adapter, look_up};
use super::session::Session;
use crate::ask_provider::Basis;
use guard::log::Outcome;
use guard::plan::{Armed, PendingCommand};
use guard::record_facts::RecordFacts;
use payments::evidence::Evidence;
use payments::ids::RecordId;

/// Selects where the result of a provider look-up is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EvidenceStorage {
    /// Stores the result in the database, and writes the look-up's start and outcome to the audit
    /// log.
    Database,
    /// Keeps the result in memory until the program ends.
    Memory,
}

impl EvidenceStorage {
    /// A stored look-up can authorise a change, so it never rests on saved evidence.
    pub(crate) fn basis(self) -> Basis {
        match self {
            Self::Database => Basis::Fresh,
            Self::Memory => Basis::Saved,
        }
    }
}

/// The outcome of an action, and the result of its provider look-up if it made one.
pub type Executed = (Outcome, Option<Evidence>);

/// Selects the look-up that is the last one before a resume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FinalCheck {
    /// The provider is asked once more. A refund or a late charge can arrive after the look-up that
    /// the change was armed with.
    Separate(Basis),
    /// The look-up that was stored for this batch a moment ago serves as the final check.
    StoredLookUp,
}

impl Session {
    /// Carries out changes that have passed all safety checks, and returns their results in the same
    /// order.
    pub(crate) async fn execute(&self, changes: Vec<Armed>, check: FinalCheck) -> Vec<Executed> {
        let (to_check, mut to_send): (Vec<_>, Vec<_>) =
            changes.into_iter().enumerate().partition(|(_, armed)| {
                check != FinalCheck::StoredLookUp && armed.change().claim().is_some()
            });
        let ids: Vec<RecordId> = to_check.iter().map(|(_, armed)| armed.id()).collect();
        let basis = match check {
            FinalCheck::Separate(basis) => basis,
            FinalCheck::StoredLookUp => Basis::Fresh,
        };
        let responses = Box::pin(self.final_check(&ids, basis)).await;
        let mut results = Vec::new();
        let mut contradicted = Vec::new();
        for ((position, armed), response) in to_check.into_iter().zip(responses) {
            match response {
                Ok(evidence) if armed.is_confirmed_by(&evidence) => to_send.push((position, armed)),
                Ok(evidence) => contradicted.push((position, armed, evidence)),
                Err(why) => results.push((position, (not_sent(&why.to_string()), None))),
            }
        }
        // The confirmed changes go first, so that nothing delays them after their final check.
        let (positions, to_send): (Vec<usize>, Vec<Armed>) = to_send.into_iter().unzip();
        let outcomes = Box::pin(self.send(to_send)).await;
        for (position, outcome) in positions.into_iter().zip(outcomes) {
            results.push((position, (outcome, None)));
        }
        for (position, armed, evidence) in contradicted {
            results.push((position, Box::pin(self.abandon(armed, evidence)).await));
        }
        results.sort_by_key(|(position, _)| *position);
        results.into_iter().map(|(_, result)| result).collect()
    }

    /// Reads these records and looks them up, without storing the results.
    async fn final_check(&self, ids: &[RecordId], basis: Basis) -> Vec<Result<Evidence, NotAsked>> {
        let mut records = match self.store.facts_of(ids).await {
            Ok(records) => records,
            Err(error) => return ids.iter().map(|_| Err(error.clone().into())).collect(),
        };
        let requests = records
            .iter_mut()
            .flatten()
            .map(|facts| LookUpRequest::for_record(&self.store, facts, &self.context.operator))
            .collect();
        let mut responses = look_up(&self.store, &self.providers, requests, basis)
            .await
            .into_iter();
        let response = |record: Option<RecordFacts>| {
            record
                .and_then(|_| responses.next())
                .unwrap_or(Err(NotAsked::NoRecord))
        };
        records.into_iter().map(response).collect()
    }

    /// Sends changes to the database, and runs the team's command for each decision that was stored.
    async fn send(&self, changes: Vec<Armed>) -> Vec<Outcome> {
        let commands: Vec<_> = changes.iter().map(Armed::pending_command).collect();
        let outcomes = self.store.act_on_many(changes).await;
        for (outcome, command) in outcomes.iter().zip(commands) {
            if let (Outcome::Done { .. }, Some(command)) = (outcome, command) {
                Box::pin(self.run_command(command)).await;
            }
        }
        outcomes
    }

    /// Gives up a change, and stores the final check that did not confirm it.
    async fn abandon(&self, armed: Armed, final_check: Evidence) -> Executed {
        // If the evidence cannot be stored, the caller keeps it in memory.
        let look_up = armed.into_look_up(&self.context);
        if let Ok(intent) = self.store.begin_lookup(&look_up).await {
            self.store.keep(look_up, intent, &final_check).await;
        }
        let why = format!(
            "the final check with {} did not confirm your look-up.",
            final_check.provider
        );
        (not_sent(&why), Some(final_check))
    }

    /// Runs the command configured in `[finish]`, and writes its start and its result to the audit
    /// log. The caller reads the result from there.
    async fn run_command(&self, command: PendingCommand) {
        if self.is_interrupted() {
            return;
        }
        if let Err(why) = self.store.start_command(&command).await {
            return tracing::warn!("the command in [finish] was not started: {why}");
        }
        let end = run_process(&command, self.interruption()).await;
        if let Err(why) = self.store.end_command(command, &end).await {
            tracing::warn!(
                "the result of the command in [finish] could not be written to the audit log \
                 ({why}): {}",
                end.as_str()
            );
        }
    }

    /// Carries out an armed look-up. If it is stored, the audit log gets an intent and an outcome.
    pub(crate) async fn execute_look_up(&self, armed: Armed, storage: EvidenceStorage) -> Executed {
        let executed = Box::pin(self.try_look_up(armed, storage)).await;
        executed.unwrap_or_else(|why| (not_sent(&why.to_string()), None))
    }

    async fn try_look_up(
        &self,
        armed: Armed,
        storage: EvidenceStorage,
    ) -> Result<Executed, NotAsked> {
        let facts = self.store.record_facts(&armed.id()).await?;
        let mut facts = facts.ok_or(NotAsked::NoRecord)?;
        let request = LookUpRequest::for_record(&self.store, &mut facts, &self.context.operator);
        let asks_provider = has_adapter(&self.providers, request.provider.as_ref());
        let asking = async {
            let basis = storage.basis();
            let mut results = look_up(&self.store, &self.providers, vec![request], basis).await;
            results.pop().unwrap_or(Err(NotAsked::NoRecord))
        };
        let logging = async {
            self.store
                .begin_lookup(&armed)
                .await
                .map_err(NotAsked::IntentNotLogged)
        };
        let (intent, evidence) = match storage {
            EvidenceStorage::Memory => {
                let evidence = asking.await?;
                let detail = Some(evidence.outcome.as_str().to_owned());
                return Ok((Outcome::Done { log: None, detail }, Some(evidence)));
            }
            EvidenceStorage::Database if asks_provider => (logging.await?, asking.await?),
            // The reports may not contain the payment, and then there is no look-up to log.
            EvidenceStorage::Database => {
                let evidence = asking.await?;
                (logging.await?, evidence)
            }
        };
        let outcome = self.store.keep(armed, intent, &evidence).await;
        Ok((outcome, Some(evidence)))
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
            && stored.outcome.as_str() == made.outcome.as_str()
    };
    after.evidence.iter().find(same).cloned()
}
