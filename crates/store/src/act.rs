//! Runs guarded calls: logs the intent in its own transaction, makes one call, and reads the
//! result.
//!
//! A call that was sent and got no response has the outcome `Unknown`. It is verified later through
//! its intent, and is never repeated or cancelled. If the server reports an error, the call's
//! transaction was rolled back and nothing changed.

pub(super) mod call;
pub(super) mod cut_off;
mod many;

use serde::Serialize;
use serde_json::{Value, json};

use super::postgres::PgStore;
use super::reading::{self, Given};
use call::{Answered, CallOutcome, Failed, call};
use guard::acknowledgement::Acknowledgement;
use guard::approval::ApprovalAction;
use guard::log::{LogEntry, Outcome, RefusedEvent};
use guard::plan::{Armed, Command, PendingCommand};
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::application::CommandEnd;
use payments::evidence::{Absence, Evidence, LookupOutcome};
use payments::ids::LogId;
use pgconnect::Session;

impl PgStore {
    /// Carries out an armed change, as a batch of one.
    pub async fn act(&self, armed: Armed) -> Outcome {
        only(self.act_on_many(vec![armed]).await)
    }

    /// Makes, decides or withdraws a request for approval, as a batch of one.
    pub async fn consent(&self, consent: ApprovalAction) -> Outcome {
        only(self.consent_to_many(vec![consent]).await)
    }

    /// Logs that an operator has acknowledged a finding.
    pub async fn acknowledge(&self, acknowledgement: Acknowledgement) -> Outcome {
        let call = ("do_acknowledge".to_owned(), acknowledgement.order());
        only(self.carry_out(vec![call]).await)
    }

    /// Tells the polls and live reconciliation that something may have changed.
    fn note_write(&self) {
        crate::locked(&self.shared_state).has_written = true;
        self.writes.send_replace(());
    }

    /// Writes the intent of a look-up, before the provider is asked.
    pub async fn begin_lookup(&self, armed: &Armed) -> Result<LogId, StoreError> {
        let mut line = ready(self).await?;
        let answer = call(self, &mut line, "do_intent", json!(armed.order())).await;
        let begun = intent_of(self, armed.order(), answer);
        line.close().await;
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

    /// Stores the result of a look-up, together with the outcome of its intent.
    pub async fn keep(&self, armed: Armed, intent: LogId, evidence: &Evidence) -> Outcome {
        let mut line = match ready(self).await {
            Ok(line) => line,
            Err(why) => {
                self.note_cut_off(armed.order());
                return Outcome::Refused {
                    why: format!("{why}. The provider's response is kept for this session only."),
                };
            }
        };
        let order = Follows {
            intent,
            evidence: Some(stored(evidence)),
            order: armed.order(),
        };
        let answer = call(self, &mut line, "do_evidence", json!(order)).await;
        let (outcome, state) = outcome_of_call(self, &order, answer);
        match state {
            // The connection is unusable, and the call that was sent on it must not be cancelled.
            IntentState::InDoubt => return outcome,
            IntentState::Open => close(self, &mut line, &order).await,
            IntentState::Ended => {}
        }
        line.close().await;
        outcome
    }

    /// Returns the result of an intent whose outcome is Unknown. Closes it as "not done" if the
    /// change can no longer happen.
    pub async fn read_back(&self, intent: LogId) -> Result<Option<LogEntry>, StoreError> {
        if let Some(entry) = outcome_of(self, intent).await? {
            return Ok(Some(entry));
        }
        let mut line = ready(self).await?;
        let order = json!({ "intent": intent, "reason": "checked afterwards: the change did not reach the database" });
        let closed = call(self, &mut line, "do_close", order).await;
        line.close().await;
        closed?;
        outcome_of(self, intent).await
    }

    /// Logs that the team's command is about to start. It may be started only if this succeeds, which it does once per decision.
    pub async fn start_command(&self, command: &PendingCommand) -> Result<(), StoreError> {
        let line = command.line().to_string();
        self.log_command(command, "started", &line).await
    }

    /// Logs how the team's command ended.
    pub async fn end_command(
        &self,
        command: PendingCommand,
        end: &CommandEnd,
    ) -> Result<(), StoreError> {
        self.log_command(&command, end.as_str(), &end.to_string())
            .await
    }

    async fn log_command(
        &self,
        command: &PendingCommand,
        result: &str,
        why: &str,
    ) -> Result<(), StoreError> {
        let mut line = ready(self).await?;
        let report = CommandReport {
            result,
            why,
            order: command.order(),
        };
        let answer = call(self, &mut line, "do_command", json!(report)).await;
        line.close().await;
        let Answered { word, why, .. } = answer?;
        if word == CallOutcome::Done {
            Ok(())
        } else {
            Err(StoreError::CannotAnswer { why: sentence(why) })
        }
    }

    /// Logs that something was refused in the console, such as a typed removal command.
    pub async fn refused(&self, event: &RefusedEvent) -> Result<(), StoreError> {
        let mut line = ready(self).await?;
        let order = json!({
            "action": "refused command",
            "environment": event.environment,
            "operator": event.operator,
            "why": event.what,
            "scope": event.target.as_ref().map(|id| &id.scope),
            "key": event.target.as_ref().map(|id| &id.key),
        });
        let answer = call(self, &mut line, "do_refusal", order).await;
        line.close().await;
        match answer? {
            Answered {
                word: CallOutcome::Done,
                ..
            } => Ok(()),
            Answered { why, .. } => Err(StoreError::CannotAnswer { why: sentence(why) }),
        }
    }
}

/// Returns the outcome of a batch of one.
fn only(mut outcomes: Vec<Outcome>) -> Outcome {
    outcomes.pop().unwrap_or_else(|| Outcome::Unknown {
        why: "The database sent no response.".to_owned(),
        intent: None,
    })
}

fn function_of(consent: &ApprovalAction) -> &'static str {
    match consent.order().action {
        "ask" => "do_ask",
        "withdraw" => "do_withdraw",
        "dispute" => "do_dispute",
        _ => "do_decide",
    }
}

/// Opens a new connection, provided that changes are allowed in this database.
pub(super) async fn ready(store: &PgStore) -> Result<Session, StoreError> {
    let bound = store.bound().await?;
    if let Some(why) = &bound.facts.read_only {
        return Err(StoreError::CannotAnswer {
            why: why.trim_end_matches('.').to_owned(),
        });
    }
    reading::open(&store.options).await
}

/// Returns the id of an intent, or the outcome of an action whose intent was not logged.
fn intent_of(
    store: &PgStore,
    order: &Command,
    answer: Result<Answered, Failed>,
) -> Result<LogId, Outcome> {
    let refused = |why: String| Outcome::Refused { why };
    match answer {
        Ok(Answered {
            word: CallOutcome::Done,
            log: Some(intent),
            ..
        }) => Ok(intent),
        Ok(Answered {
            word: CallOutcome::Conflict,
            why,
            ..
        }) => Err(Outcome::Conflict { why: sentence(why) }),
        Ok(Answered { why, .. }) => Err(refused(sentence(why))),
        Err(Failed::Conflict(why)) => Err(Outcome::Conflict {
            why: format!("{why} Nothing was changed."),
        }),
        Err(Failed::Nothing(why)) => Err(refused(format!("{why} Nothing was changed."))),
        Err(Failed::Lost(why)) => {
            store.note_cut_off(order);
            Err(refused(format!(
                "{why} The connection was lost before the change was sent, so nothing was \
                 changed."
            )))
        }
    }
}

/// The state in which a call has left its intent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum IntentState {
    /// The call has logged its outcome.
    Ended,
    /// The call changed nothing and logged no outcome.
    Open,
    /// The connection was lost.
    InDoubt,
}

fn outcome_of_call(
    store: &PgStore,
    order: &Follows<'_>,
    answer: Result<Answered, Failed>,
) -> (Outcome, IntentState) {
    match answer {
        // What the function read back stays in the log: the console reads the record back on its own.
        Ok(Answered {
            word: CallOutcome::Done,
            why,
            log,
            ..
        }) => (Outcome::Done { log, detail: why }, IntentState::Ended),
        Ok(Answered {
            word: CallOutcome::Refused,
            why,
            ..
        }) => (Outcome::Refused { why: sentence(why) }, IntentState::Ended),
        Ok(Answered {
            word: CallOutcome::Conflict,
            why,
            log,
            ..
        }) => (
            Outcome::Conflict { why: sentence(why) },
            log.map_or(IntentState::Open, |_| IntentState::Ended),
        ),
        Err(Failed::Conflict(why)) => (
            Outcome::Conflict {
                why: format!("{why} Nothing was changed."),
            },
            IntentState::Open,
        ),
        Err(Failed::Nothing(why)) => (
            Outcome::Refused {
                why: format!("{why} Nothing was changed."),
            },
            IntentState::Open,
        ),
        Err(Failed::Lost(why)) => {
            store.note_cut_off(order.order);
            let why = format!("{why} The change may or may not have been made.");
            (
                Outcome::Unknown {
                    why,
                    intent: Some(order.intent),
                },
                IntentState::InDoubt,
            )
        }
    }
}

/// Gives an intent its outcome "not done". When that fails it stays open, and is read back later.
async fn close(store: &PgStore, line: &mut Session, order: &Follows<'_>) {
    let (intent, who) = (order.intent, &order.order.operator);
    let closing = json!({ "intent": intent, "operator": who, "reason": "the server reported an error: nothing was changed" });
    if !matches!(
        call(store, line, "do_close", closing).await,
        Ok(Answered {
            word: CallOutcome::Done,
            ..
        })
    ) {
        store.note_cut_off(order.order);
    }
}

async fn outcome_of(store: &PgStore, intent: LogId) -> Result<Option<LogEntry>, StoreError> {
    Ok(store
        .ask(NamedQuery::Outcome, &[Given::Int(intent.0)])
        .await?
        .0
        .into_iter()
        .next())
}

/// An order after its intent was written.
#[derive(Serialize)]
struct Follows<'a> {
    intent: LogId,
    #[serde(skip_serializing_if = "Option::is_none")]
    evidence: Option<Value>,
    #[serde(flatten)]
    order: &'a Command,
}

/// The start or the end of the team's command, with the order that stored its decision.
#[derive(Serialize)]
struct CommandReport<'a> {
    result: &'a str,
    why: &'a str,
    #[serde(flatten)]
    order: &'a Command,
}

/// Evidence as the database keeps it.
fn stored(evidence: &Evidence) -> Value {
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
        "definitive": absence == Some(Absence::Consistent),
        "why": why,
        "observed": observed,
        "steps": evidence.steps,
    })
}

fn sentence(why: Option<String>) -> String {
    why.unwrap_or_else(|| "The database gave no reason.".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use payments::evidence::LookupStep;
    use payments::ids::{Operator, ProviderName};

    fn evidence(outcome: LookupOutcome) -> Evidence {
        Evidence {
            id: None,
            operator: Operator::new("kim"),
            provider: ProviderName::new("lab"),
            started_at: chrono::DateTime::UNIX_EPOCH,
            outcome,
            disputed: None,
            steps: vec![LookupStep {
                asked: "GET /charges".to_owned(),
                answered: "200".to_owned(),
                body_sha256: None,
                retry_after_s: None,
                request_id: None,
                calibration: None,
                order_search: None,
            }],
        }
    }

    #[test]
    fn evidence_is_stored_in_the_words_of_the_contract() {
        let absent = LookupOutcome::NotFound {
            absence: Absence::Consistent,
            why: "no such object".to_owned(),
        };
        let stored_absent = stored(&evidence(absent));
        assert_eq!(stored_absent["outcome"], "not_found");
        assert_eq!(stored_absent["definitive"], true);
        let timed_out = LookupOutcome::Unreachable {
            why: "503".to_owned(),
            retry_after_s: Some(3),
        };
        let stored_silent = stored(&evidence(timed_out));
        assert_eq!(
            (&stored_silent["outcome"], &stored_silent["definitive"]),
            (&json!("unreachable"), &json!(false))
        );
        assert_eq!(stored_silent["steps"][0]["asked"], "GET /charges");
    }
}
