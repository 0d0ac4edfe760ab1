//! Runs the guarded calls of one or more records in a few round trips. Every change is sent here.
//!
//! Each record gets its own log rows, locks and checks. Only the messages are shared, unless `shared` applies.

use guard::action::GuardedChange;
use guard::approval::ApprovalAction;
use guard::log::Outcome;
use guard::plan::{Armed, GuardedCallArguments};
use monitor::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::{EvidenceId, LogId};
use serde::Serialize;
use serde_json::{Value, json};

use super::call::{
    GuardedCallError, GuardedCallOutcome, GuardedCallResponse, call_guarded_functions,
};
use super::{
    AuditIntentState, CommandWithAuditIntent, approval_function_name, close_intent_as_not_done,
    evidence_to_json, intent_id_from_response, interpret_guarded_call_response, open_write_session,
    refusal_reason_or_default, shared,
};
use crate::postgres::PgStore;

/// A provider lookup to be stored. It is written to the audit log as a single event, without a preceding intent entry.
#[derive(Serialize)]
struct LookupResultToStore<'a> {
    evidence: Value,
    #[serde(flatten)]
    arguments: &'a GuardedCallArguments,
}

impl PgStore {
    /// Carries out changes that have passed the guard, and returns the outcomes in the same order.
    pub async fn execute_guarded_changes(&self, all: Vec<Armed>) -> Vec<Outcome> {
        if let Some(why) = batch_refusal_reason(&all) {
            return vec![
                Outcome::Refused {
                    why: why.to_owned()
                };
                all.len()
            ];
        }
        let calls = all.iter().map(|armed| {
            (
                format!("do_{}", armed.authorised_change().as_str()),
                armed.database_command(),
            )
        });
        self.log_intents_and_run_guarded_calls(calls.collect())
            .await
    }

    /// Makes or decides several requests for approval, and returns the outcomes in the same order.
    pub async fn submit_approval_actions(&self, all: Vec<ApprovalAction>) -> Vec<Outcome> {
        let calls = all.iter().map(|action| {
            (
                approval_function_name(action).to_owned(),
                action.database_command(),
            )
        });
        self.log_intents_and_run_guarded_calls(calls.collect())
            .await
    }

    /// Stores the results of provider lookups. Returns for each its id, or why it was not stored.
    pub async fn store_lookup_results(
        &self,
        all: Vec<(Armed, &Evidence)>,
    ) -> Result<Vec<Result<EvidenceId, String>>, StoreError> {
        let mut line = open_write_session(self).await?;
        let calls = all.iter().map(|(armed, evidence)| {
            let look_up = LookupResultToStore {
                evidence: evidence_to_json(evidence),
                arguments: armed.database_command(),
            };
            ("do_evidence".to_owned(), json!(look_up))
        });
        let answers = call_guarded_functions(self, &mut line, calls.collect()).await;
        self.give_back(line).await;
        let result = |answer| match answer {
            Ok(GuardedCallResponse {
                word: GuardedCallOutcome::Done,
                read_back,
                ..
            }) => read_back
                .and_then(|stored| stored.get("evidence_id")?.as_i64())
                .map(EvidenceId)
                .ok_or_else(|| "The database did not name the stored lookup.".to_owned()),
            Ok(GuardedCallResponse { why, .. }) => Err(refusal_reason_or_default(why)),
            Err(
                GuardedCallError::Nothing(why)
                | GuardedCallError::Conflict(why)
                | GuardedCallError::Lost(why),
            ) => Err(why),
        };
        Ok(answers.into_iter().map(result).collect())
    }

    /// Gives each of these intent rows of the audit log the outcome "not done", unless it has received an outcome in
    /// the meantime.
    pub(crate) async fn close_open_audit_intents(
        &self,
        intents: &[LogId],
    ) -> Result<(), StoreError> {
        let mut line = open_write_session(self).await?;
        let reason = "checked afterwards: the change did not reach the database";
        let calls = intents.iter().map(|intent| {
            (
                "do_close".to_owned(),
                json!({ "intent": intent, "reason": reason }),
            )
        });
        let answers = call_guarded_functions(self, &mut line, calls.collect()).await;
        self.give_back(line).await;
        answers
            .into_iter()
            .try_for_each(|answer| Ok(answer.map(drop)?))
    }

    /// Writes the intent of each guarded call to the audit log, and then makes the calls whose intent was logged.
    pub(super) async fn log_intents_and_run_guarded_calls(
        &self,
        calls: Vec<(String, &GuardedCallArguments)>,
    ) -> Vec<Outcome> {
        if calls.is_empty() {
            return Vec::new();
        }
        let mut line = match open_write_session(self).await {
            Ok(line) => line,
            Err(why) => {
                return vec![
                    Outcome::Refused {
                        why: format!("{why}. Nothing was sent.")
                    };
                    calls.len()
                ];
            }
        };
        let intents = calls
            .iter()
            .map(|(_, arguments)| ("do_intent".to_owned(), json!(arguments)));
        let logged = call_guarded_functions(self, &mut line, intents.collect()).await;
        let mut is_lost = logged
            .iter()
            .any(|answer| matches!(answer, Err(GuardedCallError::Lost(_))));
        let mut begun = Vec::new();
        let mut changes = Vec::new();
        for ((function, arguments), answer) in calls.into_iter().zip(logged) {
            let follows = intent_id_from_response(self, arguments, answer).map(|intent| {
                CommandWithAuditIntent {
                    intent,
                    evidence: None,
                    arguments,
                }
            });
            changes.extend(
                follows
                    .iter()
                    .map(|follows| (function.clone(), json!(follows))),
            );
            begun.push(follows);
        }
        let answers = if is_lost {
            // A change that is sent on a broken connection would have an unknown outcome.
            let why = "The connection was lost before the change was sent.";
            changes
                .iter()
                .map(|_| Err(GuardedCallError::Nothing(why.to_owned())))
                .collect()
        } else if self.scans_for_charges() && shared::are_resumes(&changes) {
            Box::pin(shared::resume_together(self, &mut line, changes)).await
        } else {
            call_guarded_functions(self, &mut line, changes).await
        };
        let mut answers = answers.into_iter();
        let mut outcomes = Vec::with_capacity(begun.len());
        let mut open = Vec::new();
        for follows in begun {
            outcomes.push(match follows {
                Ok(follows) => {
                    let missing = || {
                        Err(GuardedCallError::Lost(
                            "The database sent no response.".to_owned(),
                        ))
                    };
                    let answer = answers.next().unwrap_or_else(missing);
                    let (outcome, state) = interpret_guarded_call_response(self, &follows, answer);
                    is_lost |= state == AuditIntentState::InDoubt;
                    open.extend((state == AuditIntentState::Open).then_some(follows));
                    outcome
                }
                Err(outcome) => outcome,
            });
        }
        for follows in &open {
            if is_lost {
                self.record_interrupted_call(follows.arguments);
            } else {
                close_intent_as_not_done(self, &mut line, follows).await;
            }
        }
        self.give_back(line).await;
        self.notify_watchers_of_write();
        outcomes
    }
}

/// Returns the reason why these changes must not be sent as one batch.
fn batch_refusal_reason(all: &[Armed]) -> Option<&'static str> {
    match all {
        // A lookup is stored as evidence, and a withdrawal is sent as an approval action.
        [only] => matches!(
            only.authorised_change(),
            GuardedChange::LookUp | GuardedChange::Withdraw { .. }
        )
        .then_some("This action does not change the database. Nothing was sent."),
        several => several
            .iter()
            .any(|armed| !armed.authorised_change().can_be_batched())
            .then_some(
                "A batch can only mark payments as paid, failed, reversed or not charged. Nothing was sent.",
            ),
    }
}
