//! Checks that the first change of a run violates no rule.
//!
//! Reading a change back shows only that it did what `[finish]` says. The rules show what that
//! section has left out, such as an outbox event, before it is left out for every other payment.

use std::collections::BTreeSet;

use guard::saved_plan::SavedPlanStep;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::rule::{RuleMetadata, RuleViolation};
use store::contradictions::ContradictedChange;

use crate::session::{OperatorSession, RecordProcessingError};

/// The ids of the consistency rules that the first payment of a resume run satisfied before it was changed. It holds
/// `None` if the database could not be reached.
pub(super) struct RulesSatisfiedBeforeChange(Option<BTreeSet<String>>);

/// The result of comparing the consistency rules before and after the first change of a resume run.
pub(super) enum CanaryCheck {
    Passed,
    /// The first rule that is no longer satisfied, and a description of its violation.
    Violated {
        rule: String,
        why: String,
    },
    /// The database connection was lost while the rules were checked before or after the trial change, so that change
    /// proves nothing.
    Interrupted,
}

type RuleResults = Vec<(RuleMetadata, Vec<RuleViolation>)>;

impl RulesSatisfiedBeforeChange {
    pub async fn read_before_change(session: &OperatorSession, id: &RecordId) -> Self {
        Self(check_rules(session, id).await.map(|results| {
            let satisfied = results
                .into_iter()
                .filter(|(_, violations)| violations.is_empty());
            satisfied.map(|(rule, _)| rule.id).collect()
        }))
    }

    pub async fn recheck_after_change(
        self,
        session: &OperatorSession,
        id: &RecordId,
    ) -> CanaryCheck {
        let Some((satisfied, results)) = self.0.zip(check_rules(session, id).await) else {
            return CanaryCheck::Interrupted;
        };
        let violation = results.into_iter().find_map(|(rule, violations)| {
            let violation = violations.first().filter(|_| satisfied.contains(&rule.id))?;
            let why = format!(
                "The change was made, but it violates rule {} ({}): {}. Correct this payment. Before you go on, \
                 complete [finish] and run unstuck install again, or turn the rule off in [rules].",
                rule.id,
                rule.sentence.trim_end_matches('.'),
                violation.detail.trim_end_matches('.')
            );
            Some(CanaryCheck::Violated { rule: rule.id, why })
        });
        violation.unwrap_or(CanaryCheck::Passed)
    }
}

/// Returns why a plan must not run at all, given the contradictions of earlier runs.
///
/// A plan whose own step was contradicted never continues. Any other plan waits while the same
/// `[finish]` would make the same kind of change, and the earlier payment still violates its rule.
pub(super) async fn blocking_reason_from_earlier_runs(
    session: &OperatorSession,
    steps: &[SavedPlanStep],
    earlier: &[ContradictedChange],
) -> Option<String> {
    for one in earlier {
        let id = RecordId {
            scope: one.scope.clone(),
            key: one.key.clone(),
        };
        if steps.iter().any(|step| step.hash == one.plan_hash) {
            return Some(format!(
                "The result for {id} contradicted this plan, so the plan cannot be continued. Correct the cause, and make a new plan."
            ));
        }
        let is_alike = |step: &SavedPlanStep| step.step == one.step && step.mapping == one.mapping;
        let Some(rule) = one.rule.as_ref().filter(|_| steps.iter().any(is_alike)) else {
            continue;
        };
        let results = check_rules(session, &id).await.unwrap_or_default();
        if results
            .iter()
            .any(|(checked, violations)| checked.id == *rule && !violations.is_empty())
        {
            return Some(format!(
                "The same [finish] made {id} violate rule {rule}, which it still does. Complete [finish] and run unstuck install \
                 --apply, or correct that payment, or turn the rule off in [rules]. Then make a new plan."
            ));
        }
    }
    None
}

/// Checks the consistency rules for one payment, and returns `None` if the database could not be reached. Rules that
/// fail or time out have no result, because they would do the same for every other payment.
async fn check_rules(session: &OperatorSession, id: &RecordId) -> Option<RuleResults> {
    match query_rule_violations(session, id).await {
        Err(RecordProcessingError::Store(StoreError::Unreachable { .. })) => None,
        results => Some(results.unwrap_or_default()),
    }
}

async fn query_rule_violations(
    session: &OperatorSession,
    id: &RecordId,
) -> Result<RuleResults, RecordProcessingError> {
    let history = session.read_record(id).await?;
    let record = &history.detail.record;
    // A rule finds rows by the time of their last change, or of their creation where none is stored.
    let times = [record.created_at, record.changed_at, history.at];
    Ok(session.store.check_rules_for_record(record, &times).await?)
}
