//! Remembers the results that contradicted their plans, so that no later run repeats the mistake.

use serde_json::json;

use crate::act::call::{CallOutcome, call};
use crate::act::ready;
use crate::postgres::PgStore;
use crate::rows;
use guard::saved_plan::SavedStep;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::{Key, PlanHash, Scope};

/// A change that the database reported as done, and whose rows then showed something else.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Contradiction {
    pub scope: Scope,
    pub key: Key,
    pub plan_hash: PlanHash,
    pub detail: String,
    /// The name of the change, such as `adopt`.
    pub step: String,
    /// The rule that the change violated, if that is how it was noticed.
    pub rule: Option<String>,
    /// The hash of the functions that were installed then.
    pub mapping: Option<String>,
}

rows! { Contradiction { scope, key, plan_hash, detail, step, rule, mapping } }

impl PgStore {
    /// Returns the contradictions of the last 30 days, newest first.
    pub async fn contradictions(&self) -> Result<Vec<Contradiction>, StoreError> {
        Ok(self.ask(NamedQuery::Contradictions, &[]).await?.0)
    }

    /// Writes to the audit log that the result of a step contradicted it.
    pub async fn log_contradiction(
        &self,
        step: &SavedStep,
        why: &str,
        rule: Option<&str>,
    ) -> Result<(), StoreError> {
        let mut line = ready(self).await?;
        let report = json!({ "scope": step.id.scope, "key": step.id.key, "plan_hash": step.hash, "why": why, "rule": rule });
        let answer = call(self, &mut line, "do_contradiction", report).await;
        line.close().await;
        let answer = answer?;
        if answer.word == CallOutcome::Done {
            return Ok(());
        }
        Err(StoreError::CannotAnswer {
            why: answer.why.unwrap_or_default(),
        })
    }
}
