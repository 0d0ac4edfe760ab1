//! Remembers the results that contradicted their plans, so that no later run repeats the mistake.

use payments::resume::ResumeKind;
use serde_json::json;

use crate::act::call::{GuardedCallOutcome, call_guarded_function};
use crate::act::open_write_session;
use crate::postgres::PgStore;
use crate::rows;
use guard::saved_plan::SavedPlanStep;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::{Key, PlanHash, Scope};

/// A change to a payment that the database reported as done, although the rows that were read afterwards contradicted
/// its plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContradictedChange {
    pub scope: Scope,
    pub key: Key,
    pub plan_hash: PlanHash,
    pub detail: String,
    /// The name of the recovery step that made the change, such as `adopt` (mark as paid).
    pub step: ResumeKind,
    /// The consistency rule that the change violated, if a rule check is what revealed the problem.
    pub rule: Option<String>,
    /// The hash of the SQL functions that were installed in the database when the change was made.
    pub mapping: Option<String>,
}

rows! { ContradictedChange { scope, key, plan_hash, detail, step, rule, mapping } }

impl PgStore {
    /// Returns the changes of the last 30 days whose result contradicted their plan, newest first.
    pub async fn recent_changes_contradicting_plan(
        &self,
    ) -> Result<Vec<ContradictedChange>, StoreError> {
        Ok(self
            .run_interactive_query(NamedQuery::Contradictions, &[])
            .await?
            .0)
    }

    /// Writes to the audit log that the result of a planned change contradicted the plan.
    pub async fn log_contradicted_change(
        &self,
        step: &SavedPlanStep,
        why: &str,
        rule: Option<&str>,
    ) -> Result<(), StoreError> {
        let mut line = open_write_session(self).await?;
        let report = json!({ "scope": step.id.scope, "key": step.id.key, "plan_hash": step.hash, "why": why, "rule": rule });
        let answer = call_guarded_function(self, &mut line, "do_contradiction", report).await;
        self.give_back(line).await;
        let answer = answer?;
        if answer.word == GuardedCallOutcome::Done {
            return Ok(());
        }
        Err(StoreError::CannotAnswer {
            why: answer.why.unwrap_or_default(),
        })
    }
}
