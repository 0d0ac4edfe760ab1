//! Checks that the first change of a run violates no rule.
//!
//! Reading a change back shows only that it did what `[finish]` says. The rules show what that
//! section has left out, such as an outbox event, before it is left out for every other payment.

use std::collections::BTreeSet;

use payments::ids::RecordId;
use payments::rule::{Breach, Rule};

use crate::session::Session;

/// The ids of the rules that the canary satisfied before it was changed.
pub(super) struct SatisfiedRules(BTreeSet<String>);

impl SatisfiedRules {
    pub async fn read(session: &Session, id: &RecordId) -> Self {
        let results = check(session, id).await.unwrap_or_default().into_iter();
        let satisfied = results.filter(|(_, violations)| violations.is_empty());
        Self(satisfied.map(|(rule, _)| rule.id).collect())
    }

    /// Checks the rules again, and describes the first one that is no longer satisfied.
    pub async fn new_violation(&self, session: &Session, id: &RecordId) -> Option<String> {
        let mut results = check(session, id).await?.into_iter();
        results.find_map(|(rule, violations)| {
            let violation = violations.first().filter(|_| self.0.contains(&rule.id))?;
            Some(format!(
                "The change was made, but it violates rule {} ({}): {}. Correct this payment. Before you go on, \
                 complete [finish] and run unstuck install again, or turn the rule off in [rules].",
                rule.id,
                rule.sentence.trim_end_matches('.'),
                violation.detail.trim_end_matches('.')
            ))
        })
    }
}

async fn check(session: &Session, id: &RecordId) -> Option<Vec<(Rule, Vec<Breach>)>> {
    let facts = session.read(id).await.ok()?;
    let record = &facts.detail.record;
    // A rule finds rows by the time of their last change, or of their creation where none is stored.
    let times = [record.created_at, record.changed_at, facts.at];
    session.store.check_rules_for(record, &times).await.ok()
}
