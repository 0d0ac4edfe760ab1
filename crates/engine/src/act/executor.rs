//! Carries out actions that have passed the safety checks of the `guard` crate. Before a payment is
//! resumed, the provider is checked one last time.
//!
//! Every change of a record goes through `OperatorSession::execute_validated_changes`: that of the dialog for one payment,
//! a plan's canary, and each of its batches.

use std::collections::{BTreeMap, HashSet};
use std::mem::discriminant;

use super::finish_command::{CommandEnvironment, run_command_with_timeout};
use super::session::OperatorSession;
use super::statement::Answer;
use crate::lookup::LookupPurpose;
use crate::lookup::{LookupError, LookupRequest, has_adapter, look_up_payments};
use futures_util::future::join_all;
use guard::log::Outcome;
use guard::plan::{Armed, PendingExternalCommand};
use guard::record_history::RecordWithHistory;
use payments::application::ResumeCommand;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use store::RecordUse;
use tokio::sync::Mutex;

/// Selects where the result of a provider lookup is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LookupStorage {
    /// Stores the result in the database, and writes the lookup's start and outcome to the audit
    /// log.
    Database,
    /// The lookup's result is kept only in memory, until the program ends.
    Memory,
}

impl LookupStorage {
    /// A lookup that is stored in the database can authorise a change, so it never uses saved evidence.
    pub(crate) fn purpose_for_one_page(self) -> LookupPurpose {
        match self {
            Self::Database => LookupPurpose::Proof,
            Self::Memory => LookupPurpose::Ticket,
        }
    }

    pub(crate) fn purpose_for_plan(self) -> LookupPurpose {
        match self {
            Self::Database => LookupPurpose::Run,
            Self::Memory => LookupPurpose::Plan,
        }
    }
}

/// The outcome of an action on a payment, and the result of its provider lookup if it made one.
#[derive(Debug)]
pub(crate) struct ExecutionResult {
    pub outcome: Outcome,
    pub evidence: Option<Evidence>,
}

impl From<Outcome> for ExecutionResult {
    fn from(outcome: Outcome) -> Self {
        Self {
            outcome,
            evidence: None,
        }
    }
}

impl ExecutionResult {
    fn with_evidence(outcome: Outcome, evidence: Evidence) -> Self {
        Self {
            outcome,
            evidence: Some(evidence),
        }
    }
}

/// Why the final check keeps a change from being sent.
enum Objection {
    NoAnswer(LookupError),
    /// The provider now says something else than in the lookup that authorised the change.
    Contradiction(Box<Evidence>),
}

/// Selects which provider lookup serves as the last check before a resume.
#[derive(Debug, Clone, Copy)]
pub(crate) enum FinalProviderCheck {
    /// A separate provider lookup is made just before the resume, because a refund or a late charge can arrive after
    /// the lookup that authorised it.
    Separate(LookupPurpose),
    /// The provider lookup that was just made and stored for this batch of payments is reused as the last check before
    /// the resume.
    StoredLookup,
}

impl OperatorSession {
    /// Carries out changes that have passed the guard, and returns their results in the same order.
    pub(crate) async fn execute_validated_changes(
        &self,
        changes: Vec<Armed>,
        check: FinalProviderCheck,
    ) -> Vec<ExecutionResult> {
        let mut objections = Box::pin(self.objections_to(&changes, check)).await;
        let mut confirmed = Vec::new();
        let mut objected = Vec::new();
        for (position, armed) in changes.into_iter().enumerate() {
            match objections.remove(&position) {
                None => confirmed.push(armed),
                Some(objection) => objected.push((position, armed, objection)),
            }
        }
        // The confirmed changes go first, so that nothing delays them after their final check.
        let outcomes = Box::pin(self.send_changes_to_database(confirmed)).await;
        let mut results: Vec<ExecutionResult> = outcomes.into_iter().map(Into::into).collect();
        for (position, armed, objection) in objected {
            let result = match objection {
                Objection::NoAnswer(why) => not_sent_outcome(&why.to_string()).into(),
                Objection::Contradiction(evidence) => {
                    Box::pin(self.abandon_unconfirmed_change(armed, *evidence)).await
                }
            };
            results.insert(position.min(results.len()), result);
        }
        results
    }

    /// Makes the final check of those changes that rest on a lookup. Returns what speaks against them, by position.
    async fn objections_to(
        &self,
        changes: &[Armed],
        check: FinalProviderCheck,
    ) -> BTreeMap<usize, Objection> {
        let mut objections = BTreeMap::new();
        let FinalProviderCheck::Separate(purpose) = check else {
            return objections;
        };
        let mut to_check = Vec::new();
        let mut ids = Vec::new();
        for (position, armed) in changes.iter().enumerate() {
            let change = armed.authorised_change();
            if change.affected_payment_and_evidence().is_some() {
                to_check.push((position, armed));
                ids.push(armed.record_id());
            }
        }
        let responses = Box::pin(self.run_final_provider_check(&ids, purpose)).await;
        for ((position, armed), response) in to_check.into_iter().zip(responses) {
            let objection = match response {
                Ok(evidence) if armed.matches_final_provider_look_up(&evidence) => continue,
                Ok(evidence) => Objection::Contradiction(Box::new(evidence)),
                Err(why) => Objection::NoAnswer(why),
            };
            objections.insert(position, objection);
        }
        objections
    }

    /// Reads these payments again and looks them up at the provider, without storing the results.
    async fn run_final_provider_check(
        &self,
        ids: &[RecordId],
        purpose: LookupPurpose,
    ) -> Vec<Result<Evidence, LookupError>> {
        let mut records = match self.store.load_records(ids, RecordUse::OwnRows).await {
            Ok(records) => records,
            Err(error) => return ids.iter().map(|_| Err(error.clone().into())).collect(),
        };
        let requests = records
            .iter_mut()
            .flatten()
            .map(|history| {
                LookupRequest::for_idempotency_record(&self.store, history, &self.context.operator)
            })
            .collect();
        let mut responses = look_up_payments(&self.store, &self.providers, requests, purpose).await;
        let answers = records.iter().flatten().zip(&mut responses);
        let answers = answers.map(|(record, evidence)| Answer { record, evidence });
        Box::pin(self.add_statements(answers.collect())).await;
        let mut responses = responses.into_iter();
        let mut results = Vec::with_capacity(ids.len());
        for record in records {
            let response = if record.is_some() {
                responses.next()
            } else {
                None
            };
            results.push(response.unwrap_or(Err(LookupError::NoRecord)));
        }
        results
    }

    /// Sends payment changes to the database, and runs the team's configured command for each resume decision that was
    /// stored.
    async fn send_changes_to_database(&self, changes: Vec<Armed>) -> Vec<Outcome> {
        let commands: Vec<_> = changes
            .iter()
            .map(Armed::pending_external_command)
            .collect();
        let outcomes = self.store.execute_guarded_changes(changes).await;
        // The commands run side by side, and take turns on one connection to the audit log.
        let log = Mutex::new(());
        let mut runs = Vec::new();
        for (outcome, command) in outcomes.iter().zip(commands) {
            if let (Outcome::Done { .. }, Some(command)) = (outcome, command) {
                runs.push(self.run_configured_resume_command(command, &log));
            }
        }
        join_all(runs).await;
        outcomes
    }

    /// Gives up a payment change, and stores the final provider lookup that did not confirm it.
    async fn abandon_unconfirmed_change(
        &self,
        armed: Armed,
        final_check: Evidence,
    ) -> ExecutionResult {
        // If the evidence cannot be stored, the caller keeps it in memory.
        let lookup = armed.into_look_up_only_action(&self.context);
        if let Ok(intent) = self.store.log_provider_lookup_intent(&lookup).await {
            self.store
                .store_lookup_result(lookup, intent, &final_check)
                .await;
        }
        let why = match final_check.failure() {
            Some(why) => format!(
                "the final check was incomplete: {}.",
                why.trim_end_matches('.')
            ),
            None => format!(
                "the final check with {} did not confirm your lookup.",
                final_check.provider
            ),
        };
        ExecutionResult::with_evidence(not_sent_outcome(&why), final_check)
    }

    /// Runs the command configured in `[finish]`, and writes its start and its result to the audit
    /// log. The caller reads the result from there.
    async fn run_configured_resume_command(
        &self,
        command: PendingExternalCommand,
        log: &Mutex<()>,
    ) {
        let turn = log.lock().await;
        if self.is_interrupted() {
            return;
        }
        if let Err(why) = self.store.log_finish_command_start(&command).await {
            return tracing::warn!("the command in [finish] was not started: {why}");
        }
        drop(turn);
        let end = match command.command_line() {
            ResumeCommand::Resend(resend) => {
                failpoint::step("resend", "", self.resend_events(resend)).await
            }
            ResumeCommand::Team(line) => {
                let environment = CommandEnvironment {
                    name: &self.context.environment.name,
                    hidden: Vec::new(),
                };
                let running =
                    run_command_with_timeout(line, &environment, self.wait_for_interrupt());
                match failpoint::step("command", "", running).await {
                    Ok(exit) => exit.into(),
                    Err(outcome) => outcome,
                }
            }
        };
        let _turn = log.lock().await;
        if let Err(why) = self.store.log_external_command_result(command, &end).await {
            tracing::warn!(
                "the result of the command in [finish] could not be written to the audit log \
                 ({why}): {}",
                end.as_str()
            );
        }
    }

    /// Carries out a provider lookup that has passed the safety checks. If it is stored, the audit log gets an intent
    /// and an outcome.
    pub(crate) async fn execute_lookup(
        &self,
        armed: Armed,
        storage: LookupStorage,
    ) -> ExecutionResult {
        let executed = Box::pin(self.try_lookup(armed, storage)).await;
        executed.unwrap_or_else(|why| not_sent_outcome(&why.to_string()).into())
    }

    async fn try_lookup(
        &self,
        armed: Armed,
        storage: LookupStorage,
    ) -> Result<ExecutionResult, LookupError> {
        let record = self
            .store
            .load_record_with_history(&armed.record_id())
            .await?;
        let mut record = record.ok_or(LookupError::NoRecord)?;
        let asks_provider = has_adapter(&self.providers, record.detail.record.provider.as_ref());
        let asking = async {
            let operator = &self.context.operator;
            let request = LookupRequest::for_idempotency_record(&self.store, &mut record, operator);
            let purpose = storage.purpose_for_one_page();
            let mut results =
                look_up_payments(&self.store, &self.providers, vec![request], purpose).await;
            let mut result = results.pop().unwrap_or(Err(LookupError::NoRecord));
            let (record, evidence) = (&record, &mut result);
            Box::pin(self.add_statements(vec![Answer { record, evidence }])).await;
            result
        };
        let logging = async {
            self.store
                .log_provider_lookup_intent(&armed)
                .await
                .map_err(LookupError::IntentNotLogged)
        };
        let (intent, evidence) = match storage {
            LookupStorage::Memory => {
                let evidence = asking.await?;
                let detail = Some(evidence.label().to_owned());
                let outcome = Outcome::Done { log: None, detail };
                return Ok(ExecutionResult::with_evidence(outcome, evidence));
            }
            LookupStorage::Database if asks_provider => (logging.await?, asking.await?),
            // The reports may not contain the payment, and then there is no lookup to log.
            LookupStorage::Database => {
                let evidence = asking.await?;
                (logging.await?, evidence)
            }
        };
        let outcome = self
            .store
            .store_lookup_result(armed, intent, &evidence)
            .await;
        Ok(ExecutionResult::with_evidence(outcome, evidence))
    }
}

/// Builds the "Nothing was sent" outcome for an action that never reached the database.
pub(crate) fn not_sent_outcome(why: &str) -> Outcome {
    Outcome::Refused {
        why: format!("Nothing was sent: {why}"),
    }
}

/// Finds the database's copy of a provider lookup that was just made. Returns `None` if it was not stored.
pub(crate) fn find_stored_lookup(after: &RecordWithHistory, made: &Evidence) -> Option<Evidence> {
    let statuses = |lookup: &Evidence| -> HashSet<_> {
        let charges = lookup.outcome.charges_relevant_to_recovery();
        charges.iter().map(|charge| charge.class).collect()
    };
    let same = |stored: &&Evidence| {
        // The database rounds to microseconds.
        let apart = stored.started_at.signed_duration_since(made.started_at);
        stored.id.is_some()
            && stored.operator == made.operator
            && apart.num_milliseconds() == 0
            && discriminant(&stored.outcome) == discriminant(&made.outcome)
            && statuses(stored) == statuses(made)
    };
    after.evidence.iter().find(same).cloned()
}
