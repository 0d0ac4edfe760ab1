//! Checks rules against the rows of given periods, for the violations that are remembered between runs.

use mapping::profile::RowsCheckedPerRuleRun;
use monitor::store_error::StoreError;
use payments::query::TimeWindow;
use payments::time::Instant;
use reconcile::rule::RuleViolation;
use reconcile::{FoundViolation, RuleCheck};

use super::{RowChangeTimeRange, statement_for_rule_check, why_rule_cannot_run};
use crate::lock_ignoring_poison;
use crate::postgres::PgStore;
use crate::sql::reading::{
    PrefetchRequests, ReadOnlyConnection, StatementRequest, TransactionAfterPrefetch,
};

impl PgStore {
    /// Returns the ids of the rules that can run here, and of which a poll checks only the newest rows.
    pub fn rules_checked_by_period(&self) -> Vec<String> {
        let Some((_, bound)) = self.cached_database_inspection() else {
            return Vec::new();
        };
        let rules = bound.profile.rules.iter();
        rules
            .filter(|file| file.coverage == RowsCheckedPerRuleRun::Window)
            .filter(|file| why_rule_cannot_run(file, &self.options.policy.rules).is_none())
            .map(|file| file.rule.id.clone())
            .collect()
    }

    /// Has the first poll go on where an earlier run has ended, so that each rule runs only once.
    pub fn continue_rule_checks(&self, position: Option<Instant>) {
        lock_ignoring_poison(&self.shared_state).rules.position = position;
    }

    /// Returns the period whose changes the polls have checked against a rule.
    pub fn polled_period(&self, rule: &str) -> Option<TimeWindow> {
        lock_ignoring_poison(&self.shared_state)
            .rules
            .entries
            .get(rule)?
            .polled
    }

    /// Returns what the polls and the background work of this store have found.
    pub fn polled_violations(&self) -> Vec<FoundViolation> {
        let shared = lock_ignoring_poison(&self.shared_state);
        let entries = shared.rules.entries.iter();
        entries
            .flat_map(|(rule, entry)| entry.found_violations(rule))
            .collect()
    }

    /// Has the background work check these periods first. Until then the rule does not hold.
    pub fn queue_rule_checks(&self, rule: &str, periods: &[TimeWindow]) {
        let mut shared = lock_ignoring_poison(&self.shared_state);
        let entry = shared.rules.entries.entry(rule.to_owned()).or_default();
        entry
            .remembered
            .extend(periods.iter().map(|period| RowChangeTimeRange {
                since: period.from,
                until: period.to,
            }));
    }

    pub fn has_queued_checks(&self, rule: &str) -> bool {
        let shared = lock_ignoring_poison(&self.shared_state);
        shared
            .rules
            .entries
            .get(rule)
            .is_some_and(|entry| !entry.remembered.is_empty())
    }

    /// Runs the checks together, and returns one result for each. A rule that is off finds nothing.
    pub async fn check_rules(
        &self,
        checks: &[RuleCheck],
    ) -> Result<Vec<Result<Vec<RuleViolation>, StoreError>>, StoreError> {
        if checks.is_empty() {
            return Ok(Vec::new());
        }
        let bound = self.get_or_inspect_database().await?;
        let policy = &self.options.policy.rules;
        let mut requests: Vec<Option<StatementRequest>> = Vec::new();
        for RuleCheck { rule, period } in checks {
            let range = RowChangeTimeRange {
                since: period.from,
                until: period.to,
            };
            let file = bound
                .profile
                .rules
                .iter()
                .find(|file| file.rule.id == *rule);
            requests.push(file.map(|file| statement_for_rule_check(file, range, policy)));
        }
        let ahead = PrefetchRequests::new(
            requests.iter().flatten().cloned(),
            TransactionAfterPrefetch::Commit,
        )
        .by_key(self.working_set());
        let work = async |reading: &mut ReadOnlyConnection| {
            let mut results = Vec::new();
            for request in &requests {
                results.push(match request {
                    Some(request) => reading.fetch::<RuleViolation>(request).await,
                    None => Ok(Vec::new()),
                });
            }
            Ok(results)
        };
        self.read_interactive_with_prefetch(
            self.options.audit_within,
            "checking the rules",
            ahead,
            work,
        )
        .await
    }
}
