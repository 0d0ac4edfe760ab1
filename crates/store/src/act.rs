//! Runs guarded calls: logs the intent in its own transaction, makes one call, and reads the
//! result.
//!
//! A call that was sent and got no response has the outcome `Unknown`. It is verified later through
//! its intent, and is never repeated. If the server reports an error, the call's
//! transaction was rolled back and nothing changed.

pub(super) mod call;
pub(super) mod cut_off;
mod many;
pub(super) mod shared;
pub(super) mod write_session;

use serde::Serialize;
use serde_json::{Value, json};

use crate::postgres::PgStore;
use crate::sql::reading::{ReadOnlyConnection, SqlParameter};
use call::{GuardedCallError, GuardedCallOutcome, GuardedCallResponse, call_guarded_function};
use guard::acknowledgement::Acknowledgement;
use guard::approval::ApprovalAction;
use guard::log::{LogEntry, Outcome, RefusedActionEvent};
use guard::plan::{Armed, GuardedCallArguments, PendingExternalCommand};
use mapping::named_query::NamedQuery;
use monitor::document::Document;
use monitor::store_error::StoreError;
use payments::application::FinishCommandOutcome;
use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome};
use payments::ids::{LogId, Operator};
pub(super) use write_session::open_write_session;

impl PgStore {
    /// Carries out one change that has passed the guard, as a batch of one.
    pub async fn execute_guarded_change(&self, armed: Armed) -> Outcome {
        outcome_of_single_call_batch(self.execute_guarded_changes(vec![armed]).await)
    }

    /// Sends a single approval action to the database: a new approval request, a decision on one, or its withdrawal. It
    /// is sent as a batch of one.
    pub async fn submit_approval_action(&self, consent: ApprovalAction) -> Outcome {
        outcome_of_single_call_batch(self.submit_approval_actions(vec![consent]).await)
    }

    /// Writes to the audit log that an operator has acknowledged findings. The outcome is done only if each is.
    pub async fn acknowledge(&self, acknowledgements: Vec<Acknowledgement>) -> Outcome {
        let calls = acknowledgements
            .iter()
            .map(|checked| ("do_acknowledge".to_owned(), checked.database_command()));
        let mut outcomes = self
            .log_intents_and_run_guarded_calls(calls.collect())
            .await;
        match outcomes
            .iter()
            .position(|outcome| !matches!(outcome, Outcome::Done { .. }))
        {
            Some(failed) => outcomes.swap_remove(failed),
            None => outcome_of_single_call_batch(outcomes),
        }
    }

    /// Tells the polls and live reconciliation that something may have changed.
    fn notify_watchers_of_write(&self) {
        crate::lock_ignoring_poison(&self.shared_state).has_written = true;
        self.writes.send_replace(());
    }

    /// Writes the intent of a provider lookup to the audit log, before the provider is asked.
    pub async fn log_provider_lookup_intent(&self, armed: &Armed) -> Result<LogId, StoreError> {
        let mut line = open_write_session(self).await?;
        let answer = call_guarded_function(
            self,
            &mut line,
            "do_intent",
            json!(armed.database_command()),
        )
        .await;
        let begun = intent_id_from_response(self, armed.database_command(), answer);
        self.give_back(line).await;
        begun.map_err(|outcome| StoreError::CannotAnswer {
            why: match outcome {
                Outcome::Refused { why }
                | Outcome::Conflict { why }
                | Outcome::Unknown { why, .. } => why,
                Outcome::Done { .. } => {
                    "The start of the action could not be written to the audit log.".to_owned()
                }
            },
        })
    }

    /// Stores the result of a provider lookup, together with the outcome of its intent in the audit log.
    pub async fn store_lookup_result(
        &self,
        armed: Armed,
        intent: LogId,
        evidence: &Evidence,
    ) -> Outcome {
        let mut line = match open_write_session(self).await {
            Ok(line) => line,
            Err(why) => {
                self.record_interrupted_call(armed.database_command());
                return Outcome::Refused {
                    why: format!("{why}. The provider's response is kept for this session only."),
                };
            }
        };
        let command = CommandWithAuditIntent {
            intent,
            evidence: Some(evidence_to_json(evidence)),
            arguments: armed.database_command(),
        };
        let answer = call_guarded_function(self, &mut line, "do_evidence", json!(command)).await;
        let (outcome, state) = interpret_guarded_call_response(self, &command, answer);
        if state == AuditIntentState::Open {
            close_intent_as_not_done(self, &mut line, &command).await;
        }
        self.give_back(line).await;
        outcome
    }

    /// Returns the audit log entry with the outcome of an action that was logged as started (an intent) and whose
    /// outcome was unknown. If the change can no longer happen, the action is first logged as "not done".
    pub async fn resolve_unknown_outcome(
        &self,
        intent: LogId,
    ) -> Result<Option<LogEntry>, StoreError> {
        if let Some(entry) = read_logged_action_outcome(self, intent).await? {
            return Ok(Some(entry));
        }
        let mut line = open_write_session(self).await?;
        let arguments = json!({ "intent": intent, "reason": "checked afterwards: the change did not reach the database" });
        let closed = call_guarded_function(self, &mut line, "do_close", arguments).await;
        self.give_back(line).await;
        closed?;
        read_logged_action_outcome(self, intent).await
    }

    /// Logs that the team's `[finish]` command is about to start. The command may be started only if this succeeds,
    /// which it does once per resume decision.
    pub async fn log_finish_command_start(
        &self,
        command: &PendingExternalCommand,
    ) -> Result<(), StoreError> {
        let line = command.command_line().to_string();
        self.audit_external_command_event(command, "started", &line)
            .await
    }

    /// Writes to the audit log how the team's `[finish]` command ended.
    pub async fn log_external_command_result(
        &self,
        command: PendingExternalCommand,
        end: &FinishCommandOutcome,
    ) -> Result<(), StoreError> {
        self.audit_external_command_event(&command, end.as_str(), &end.to_string())
            .await
    }

    async fn audit_external_command_event(
        &self,
        command: &PendingExternalCommand,
        result: &str,
        why: &str,
    ) -> Result<(), StoreError> {
        let mut line = open_write_session(self).await?;
        let report = FinishCommandLogEvent {
            result,
            why,
            arguments: command.database_command(),
        };
        let answer = call_guarded_function(self, &mut line, "do_command", json!(report)).await;
        self.give_back(line).await;
        let GuardedCallResponse { word, why, .. } = answer?;
        if word == GuardedCallOutcome::Done {
            Ok(())
        } else {
            Err(StoreError::CannotAnswer {
                why: refusal_reason_or_default(why),
            })
        }
    }

    /// Logs that something was refused in the console, such as a typed removal command.
    pub async fn log_refused_command(&self, event: &RefusedActionEvent) -> Result<(), StoreError> {
        let arguments = json!({
            "action": "refused command",
            "environment": event.environment,
            "operator": event.operator,
            "why": event.what,
            "scope": event.target.as_ref().map(|id| &id.scope),
            "key": event.target.as_ref().map(|id| &id.key),
        });
        self.log_event("do_refusal", arguments).await
    }

    /// Logs that an operator has written a refund sheet or a report.
    pub async fn log_document(
        &self,
        operator: &Operator,
        document: &Document,
    ) -> Result<(), StoreError> {
        let arguments =
            json!({ "operator": operator, "why": document.describe(), "document": document });
        self.log_event("do_document", arguments).await?;
        crate::lock_ignoring_poison(&self.shared_state).has_written = true;
        Ok(())
    }

    async fn log_event(&self, function: &str, arguments: Value) -> Result<(), StoreError> {
        let mut line = open_write_session(self).await?;
        let answer = call_guarded_function(self, &mut line, function, arguments).await;
        self.give_back(line).await;
        match answer? {
            GuardedCallResponse {
                word: GuardedCallOutcome::Done,
                ..
            } => Ok(()),
            GuardedCallResponse { why, .. } => Err(StoreError::CannotAnswer {
                why: refusal_reason_or_default(why),
            }),
        }
    }
}

/// Returns the only outcome of a batch that had one guarded call.
fn outcome_of_single_call_batch(mut outcomes: Vec<Outcome>) -> Outcome {
    outcomes.pop().unwrap_or_else(|| Outcome::Unknown {
        why: "The database sent no response.".to_owned(),
        intent: None,
    })
}

fn approval_function_name(consent: &ApprovalAction) -> &'static str {
    match consent.database_command().action {
        "ask" => "do_ask",
        "withdraw" => "do_withdraw",
        "dispute" => "do_dispute",
        _ => "do_decide",
    }
}

/// Returns the audit log id of the intent that was just written, or the action's outcome if its intent was not logged.
fn intent_id_from_response(
    store: &PgStore,
    arguments: &GuardedCallArguments,
    answer: Result<GuardedCallResponse, GuardedCallError>,
) -> Result<LogId, Outcome> {
    let refused = |why: String| Outcome::Refused { why };
    match answer {
        Ok(GuardedCallResponse {
            word: GuardedCallOutcome::Done,
            log: Some(intent),
            ..
        }) => Ok(intent),
        Ok(GuardedCallResponse {
            word: GuardedCallOutcome::Conflict,
            why,
            ..
        }) => Err(Outcome::Conflict {
            why: refusal_reason_or_default(why),
        }),
        Ok(GuardedCallResponse { why, .. }) => Err(refused(refusal_reason_or_default(why))),
        Err(GuardedCallError::Conflict(why)) => Err(Outcome::Conflict {
            why: format!("{why} Nothing was changed."),
        }),
        Err(GuardedCallError::Nothing(why)) => Err(refused(format!("{why} Nothing was changed."))),
        Err(GuardedCallError::Lost(why)) => {
            store.record_interrupted_call(arguments);
            Err(refused(format!(
                "{why} The connection was lost before the change was sent, so nothing was \
                 changed."
            )))
        }
    }
}

/// The state in which a guarded call has left its intent entry in the audit log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AuditIntentState {
    /// The guarded call has written its outcome to the audit log.
    Ended,
    /// The intent entry has no outcome yet, because the guarded database call changed nothing and wrote none to the
    /// audit log.
    Open,
    /// The connection was lost, so the outcome of the guarded call is not known.
    InDoubt,
}

fn interpret_guarded_call_response(
    store: &PgStore,
    command: &CommandWithAuditIntent<'_>,
    answer: Result<GuardedCallResponse, GuardedCallError>,
) -> (Outcome, AuditIntentState) {
    match answer {
        // What the function read back stays in the log: the console reads the record back on its own.
        Ok(GuardedCallResponse {
            word: GuardedCallOutcome::Done,
            why,
            log,
            ..
        }) => (Outcome::Done { log, detail: why }, AuditIntentState::Ended),
        Ok(GuardedCallResponse {
            word: GuardedCallOutcome::Refused,
            why,
            ..
        }) => (
            Outcome::Refused {
                why: refusal_reason_or_default(why),
            },
            AuditIntentState::Ended,
        ),
        Ok(GuardedCallResponse {
            word: GuardedCallOutcome::Conflict,
            why,
            log,
            ..
        }) => (
            Outcome::Conflict {
                why: refusal_reason_or_default(why),
            },
            log.map_or(AuditIntentState::Open, |_| AuditIntentState::Ended),
        ),
        Err(GuardedCallError::Conflict(why)) => (
            Outcome::Conflict {
                why: format!("{why} Nothing was changed."),
            },
            AuditIntentState::Open,
        ),
        Err(GuardedCallError::Nothing(why)) => (
            Outcome::Refused {
                why: format!("{why} Nothing was changed."),
            },
            AuditIntentState::Open,
        ),
        Err(GuardedCallError::Lost(why)) => {
            store.record_interrupted_call(command.arguments);
            let why = format!("{why} The change may or may not have been made.");
            (
                Outcome::Unknown {
                    why,
                    intent: Some(command.intent),
                },
                AuditIntentState::InDoubt,
            )
        }
    }
}

/// Closes an intent in the audit log with the outcome "not done". If that fails, the intent stays open and is verified
/// later.
async fn close_intent_as_not_done(
    store: &PgStore,
    line: &mut ReadOnlyConnection,
    command: &CommandWithAuditIntent<'_>,
) {
    let (intent, who) = (command.intent, &command.arguments.operator);
    let closing = json!({ "intent": intent, "operator": who, "reason": "the server reported an error: nothing was changed" });
    if !matches!(
        call_guarded_function(store, line, "do_close", closing).await,
        Ok(GuardedCallResponse {
            word: GuardedCallOutcome::Done,
            ..
        })
    ) {
        store.record_interrupted_call(command.arguments);
    }
}

async fn read_logged_action_outcome(
    store: &PgStore,
    intent: LogId,
) -> Result<Option<LogEntry>, StoreError> {
    Ok(store
        .run_interactive_query(NamedQuery::Outcome, &[SqlParameter::Int(intent.0)])
        .await?
        .0
        .into_iter()
        .next())
}

/// The arguments of a guarded database call, together with the id of the audit log entry that recorded the intent to
/// make it.
#[derive(Serialize)]
struct CommandWithAuditIntent<'a> {
    intent: LogId,
    #[serde(skip_serializing_if = "Option::is_none")]
    evidence: Option<Value>,
    #[serde(flatten)]
    arguments: &'a GuardedCallArguments,
}

/// An audit log event for the start or the end of the team's external command. `arguments` are those of the
/// database call that stored the resume decision.
#[derive(Serialize)]
struct FinishCommandLogEvent<'a> {
    result: &'a str,
    why: &'a str,
    #[serde(flatten)]
    arguments: &'a GuardedCallArguments,
}

/// Converts the result of a provider lookup to the JSON form that the database stores.
fn evidence_to_json(evidence: &Evidence) -> Value {
    let evidence = evidence.abridged();
    let (outcome, absence, why, observed) = match &evidence.outcome {
        LookupOutcome::Found {
            observed,
            unanswered,
            others,
        } => ("found", Some(*others), unanswered.as_ref(), json!(observed)),
        LookupOutcome::NotFound { absence, why } => {
            ("not_found", Some(*absence), Some(why), json!([]))
        }
        LookupOutcome::Unreachable { why, .. } => ("unreachable", None, Some(why), json!([])),
    };
    json!({
        "provider": evidence.provider,
        "started_at": evidence.started_at,
        "outcome": outcome,
        "definitive": absence == Some(AbsenceCertainty::Consistent),
        "why": why,
        "observed": observed,
        "steps": evidence.steps,
    })
}

fn refusal_reason_or_default(why: Option<String>) -> String {
    why.unwrap_or_else(|| "The database gave no reason.".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use payments::evidence::{LookupSubject, LookupTraceEntry};
    use payments::ids::{Operator, ProviderName};

    fn sample_look_up_with_outcome(outcome: LookupOutcome) -> Evidence {
        Evidence {
            id: None,
            operator: Operator::new("kim"),
            provider: ProviderName::new("lab"),
            started_at: chrono::DateTime::UNIX_EPOCH,
            outcome,
            disputed: None,
            steps: vec![LookupTraceEntry {
                asked: LookupSubject::described("GET /charges"),
                answered: "200".to_owned(),
                ..LookupTraceEntry::default()
            }],
        }
    }

    #[test]
    fn look_up_json_uses_the_fields_the_database_expects() {
        let absent = LookupOutcome::NotFound {
            absence: AbsenceCertainty::Consistent,
            why: "no such object".to_owned(),
        };
        let stored_absent = evidence_to_json(&sample_look_up_with_outcome(absent));
        assert_eq!(stored_absent["outcome"], "not_found");
        assert_eq!(stored_absent["definitive"], true);
        let timed_out = LookupOutcome::Unreachable {
            why: "503".to_owned(),
            retry_after_s: Some(3),
        };
        let stored_silent = evidence_to_json(&sample_look_up_with_outcome(timed_out));
        assert_eq!(
            (&stored_silent["outcome"], &stored_silent["definitive"]),
            (&json!("unreachable"), &json!(false))
        );
        assert_eq!(stored_silent["steps"][0]["asked"], "GET /charges");
    }
}
