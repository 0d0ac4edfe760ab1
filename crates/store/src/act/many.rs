//! Runs the guarded calls of one or more records in a few round trips. Every change is sent here.
//!
//! Each record gets its own log rows, locks, checks and transactions. Only the messages are shared.

use guard::action::Change;
use guard::approval::ApprovalAction;
use guard::log::Outcome;
use guard::plan::{Armed, Command};
use monitor::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::LogId;
use serde::Serialize;
use serde_json::{Value, json};

use super::call::{Answered, CallOutcome, Failed, call_many};
use super::{
    Follows, IntentState, close, function_of, intent_of, outcome_of_call, ready, sentence, stored,
};
use crate::postgres::PgStore;

/// A look-up that is stored without an intent. It is logged as one event.
#[derive(Serialize)]
struct LookUp<'a> {
    evidence: Value,
    #[serde(flatten)]
    order: &'a Command,
}

impl PgStore {
    /// Carries out armed changes, and returns the outcomes in the same order.
    pub async fn act_on_many(&self, all: Vec<Armed>) -> Vec<Outcome> {
        if let Some(why) = why_not_sent(&all) {
            return vec![
                Outcome::Refused {
                    why: why.to_owned()
                };
                all.len()
            ];
        }
        let calls = all
            .iter()
            .map(|armed| (format!("do_{}", armed.change().as_str()), armed.order()));
        self.carry_out(calls.collect()).await
    }

    /// Makes or decides several requests for approval, and returns the outcomes in the same order.
    pub async fn consent_to_many(&self, all: Vec<ApprovalAction>) -> Vec<Outcome> {
        let calls = all
            .iter()
            .map(|one| (function_of(one).to_owned(), one.order()));
        self.carry_out(calls.collect()).await
    }

    /// Stores the results of look-ups. Returns for each whether it was stored, or why not.
    pub async fn keep_many(
        &self,
        all: Vec<(Armed, &Evidence)>,
    ) -> Result<Vec<Result<(), String>>, StoreError> {
        let mut line = ready(self).await?;
        let calls = all.iter().map(|(armed, evidence)| {
            let look_up = LookUp {
                evidence: stored(evidence),
                order: armed.order(),
            };
            ("do_evidence".to_owned(), json!(look_up))
        });
        let answers = call_many(self, &mut line, calls.collect()).await;
        line.close().await;
        let result = |answer| match answer {
            Ok(Answered {
                word: CallOutcome::Done,
                ..
            }) => Ok(()),
            Ok(Answered { why, .. }) => Err(sentence(why)),
            Err(Failed::Nothing(why) | Failed::Conflict(why) | Failed::Lost(why)) => Err(why),
        };
        Ok(answers.into_iter().map(result).collect())
    }

    /// Closes intents as "not done", unless they have an outcome by now.
    pub(crate) async fn close_intents(&self, intents: &[LogId]) -> Result<(), StoreError> {
        let mut line = ready(self).await?;
        let reason = "checked afterwards: the change did not reach the database";
        let calls = intents.iter().map(|intent| {
            (
                "do_close".to_owned(),
                json!({ "intent": intent, "reason": reason }),
            )
        });
        let answers = call_many(self, &mut line, calls.collect()).await;
        line.close().await;
        answers
            .into_iter()
            .try_for_each(|answer| Ok(answer.map(drop)?))
    }

    /// Logs all intents, and then makes the calls whose intent was logged.
    pub(super) async fn carry_out(&self, calls: Vec<(String, &Command)>) -> Vec<Outcome> {
        if calls.is_empty() {
            return Vec::new();
        }
        let mut line = match ready(self).await {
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
            .map(|(_, order)| ("do_intent".to_owned(), json!(order)));
        let logged = call_many(self, &mut line, intents.collect()).await;
        let mut is_lost = logged
            .iter()
            .any(|answer| matches!(answer, Err(Failed::Lost(_))));
        let mut begun = Vec::new();
        let mut changes = Vec::new();
        for ((function, order), answer) in calls.into_iter().zip(logged) {
            let follows = intent_of(self, order, answer).map(|intent| Follows {
                intent,
                evidence: None,
                order,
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
                .map(|_| Err(Failed::Nothing(why.to_owned())))
                .collect()
        } else {
            call_many(self, &mut line, changes).await
        };
        let mut answers = answers.into_iter();
        let mut outcomes = Vec::with_capacity(begun.len());
        let mut open = Vec::new();
        for follows in begun {
            outcomes.push(match follows {
                Ok(follows) => {
                    let missing = || Err(Failed::Lost("The database sent no response.".to_owned()));
                    let answer = answers.next().unwrap_or_else(missing);
                    let (outcome, state) = outcome_of_call(self, &follows, answer);
                    is_lost |= state == IntentState::InDoubt;
                    open.extend((state == IntentState::Open).then_some(follows));
                    outcome
                }
                Err(outcome) => outcome,
            });
        }
        if is_lost {
            for follows in &open {
                self.note_cut_off(follows.order);
            }
        } else {
            for follows in &open {
                close(self, &mut line, follows).await;
            }
            line.close().await;
        }
        self.note_write();
        outcomes
    }
}

/// Returns the reason why these changes must not be sent as one batch.
fn why_not_sent(all: &[Armed]) -> Option<&'static str> {
    match all {
        // A look-up is stored as evidence, and a withdrawal is sent as an approval action.
        [only] => matches!(only.change(), Change::LookUp | Change::Withdraw { .. })
            .then_some("This action does not change the database. Nothing was sent."),
        several => several
            .iter()
            .any(|armed| !armed.change().can_be_batched())
            .then_some(
                "A batch can only mark payments as paid, failed or reversed. Nothing was sent.",
            ),
    }
}
