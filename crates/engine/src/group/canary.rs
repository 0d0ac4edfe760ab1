//! Checks that the first change of a run violates no rule.
//!
//! Reading a change back shows only that it did what `[finish]` says. The rules show what that
//! section has left out, such as an outbox event, before it is left out for every other payment.
//!
//! The check does not cover a step that the service or the team's command carries out. A violation keeps other plans with
//! the same kind of step waiting for at most 30 days.

use std::collections::BTreeSet;

use guard::saved_plan::SavedPlanStep;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::Instant;
use reconcile::rule::{RuleMetadata, RuleViolation};
use store::RecordUse;
use store::audit::contradictions::ContradictedChange;

use crate::act::session::OperatorSession;

/// The consistency rules that the first payment of a run satisfied before it was changed.
pub(super) struct RulesSatisfiedBeforeChange {
    /// `None` if the database could not be reached.
    ids: Option<BTreeSet<String>>,
}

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
    pub async fn read_before_change(
        session: &OperatorSession,
        record: &Record,
        at: Instant,
    ) -> Self {
        let ids = check_rules(session, record, at).await.map(|results| {
            let satisfied = results
                .into_iter()
                .filter(|(_, violations)| violations.is_empty());
            satisfied.map(|(rule, _)| rule.id).collect()
        });
        Self { ids }
    }

    pub async fn recheck_after_change(
        self,
        session: &OperatorSession,
        record: &Record,
        at: Instant,
    ) -> CanaryCheck {
        let Some((satisfied, results)) = self.ids.zip(check_rules(session, record, at).await)
        else {
            return CanaryCheck::Interrupted;
        };
        for (rule, violations) in results {
            if satisfied.contains(&rule.id)
                && let Some(violation) = violations.first()
            {
                let why = format!(
                    "The change was made, but it violates rule {} ({}): {}. Correct this payment. Before you go on, \
                     complete [finish] and run unstuck install again, or turn the rule off in [rules].",
                    rule.id,
                    rule.sentence.trim_end_matches('.'),
                    violation.detail.trim_end_matches('.')
                );
                return CanaryCheck::Violated { rule: rule.id, why };
            }
        }
        CanaryCheck::Passed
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
    for change in earlier {
        let id = RecordId {
            scope: change.scope.clone(),
            key: change.key.clone(),
        };
        if steps.iter().any(|step| step.hash == change.plan_hash) {
            return Some(format!(
                "The result for {id} contradicted this plan, so the plan cannot be continued. Correct the cause, and make a new plan."
            ));
        }
        let is_alike =
            |step: &SavedPlanStep| step.step == change.step && step.mapping == change.mapping;
        if !steps.iter().any(is_alike) {
            continue;
        }
        let Some(rule) = &change.rule else { continue };
        let ids = std::slice::from_ref(&id);
        let Some(Ok(read)) = session
            .read_records_for(ids, RecordUse::OwnRows)
            .await
            .pop()
        else {
            continue;
        };
        let results = check_rules(session, &read.detail.record, read.at).await;
        let results = results.unwrap_or_default();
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
async fn check_rules(
    session: &OperatorSession,
    record: &Record,
    read_at: Instant,
) -> Option<RuleResults> {
    // A rule finds rows by the time of their last change, or of their creation where none is stored.
    let times = [record.created_at, record.changed_at, read_at];
    match session.store.check_rules_for_record(record, &times).await {
        Err(StoreError::Unreachable { .. }) => None,
        results => Some(results.unwrap_or_default()),
    }
}
