//! Checks that the first change of a run violates no rule.
//!
//! Reading a change back shows only that it did what `[finish]` says. The rules show what that
//! section has left out, such as an outbox event, before it is left out for every other payment.

use std::collections::BTreeSet;

use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::rule::{Breach, Rule};

use crate::session::{Session, Stopped};

/// The ids of the rules that the canary satisfied before it was changed, or `None` if the database
/// could not be reached.
pub(super) struct SatisfiedRules(Option<BTreeSet<String>>);

/// The result of comparing the rules before and after a canary.
pub(super) enum RuleCheck {
    Passed,
    /// A description of the first rule that is no longer satisfied.
    Violated(String),
    /// The connection was lost during one of the two checks, so this canary proves nothing.
    Interrupted,
}

type RuleResults = Vec<(Rule, Vec<Breach>)>;

impl SatisfiedRules {
    pub async fn read(session: &Session, id: &RecordId) -> Self {
        Self(check(session, id).await.map(|results| {
            let satisfied = results
                .into_iter()
                .filter(|(_, violations)| violations.is_empty());
            satisfied.map(|(rule, _)| rule.id).collect()
        }))
    }

    pub async fn check_again(self, session: &Session, id: &RecordId) -> RuleCheck {
        let Some((satisfied, results)) = self.0.zip(check(session, id).await) else {
            return RuleCheck::Interrupted;
        };
        let violation = results.into_iter().find_map(|(rule, violations)| {
            let violation = violations.first().filter(|_| satisfied.contains(&rule.id))?;
            Some(format!(
                "The change was made, but it violates rule {} ({}): {}. Correct this payment. Before you go on, \
                 complete [finish] and run unstuck install again, or turn the rule off in [rules].",
                rule.id,
                rule.sentence.trim_end_matches('.'),
                violation.detail.trim_end_matches('.')
            ))
        });
        violation.map_or(RuleCheck::Passed, RuleCheck::Violated)
    }
}

/// Returns `None` if the database could not be reached. Rules that fail or time out have no result,
/// because they would do the same for every other canary.
async fn check(session: &Session, id: &RecordId) -> Option<RuleResults> {
    match query_rules(session, id).await {
        Err(Stopped::Store(StoreError::Unreachable { .. })) => None,
        results => Some(results.unwrap_or_default()),
    }
}

async fn query_rules(session: &Session, id: &RecordId) -> Result<RuleResults, Stopped> {
    let facts = session.read(id).await?;
    let record = &facts.detail.record;
    // A rule finds rows by the time of their last change, or of their creation where none is stored.
    let times = [record.created_at, record.changed_at, facts.at];
    Ok(session.store.check_rules_for(record, &times).await?)
}
