//! Checks the rules about money against the rows of given periods, for the violations that `check` remembers.

use monitor::store_error::StoreError;
use payments::live::MoneyRule;
use payments::query::TimeWindow;
use payments::rule::RuleViolation;

use super::{RowChangeTimeRange, statement_for_rule_check, why_rule_cannot_run};
use crate::postgres::PgStore;
use crate::reading::{
    PrefetchRequests, ReadOnlyConnection, StatementRequest, TransactionAfterPrefetch,
};

impl PgStore {
    /// Returns the violations among the rows that changed in these periods, each with the id of its rule.
    pub async fn check_money_rules(
        &self,
        periods: &[TimeWindow],
    ) -> Result<Vec<(String, RuleViolation)>, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let policy = &self.options.policy.rules;
        let mut checks: Vec<(&str, StatementRequest)> = Vec::new();
        for file in &bound.profile.rules {
            if MoneyRule::with_id(&file.rule.id).is_some()
                && why_rule_cannot_run(file, policy).is_none()
            {
                checks.extend(periods.iter().map(|period| {
                    let range = RowChangeTimeRange {
                        since: period.from,
                        until: period.to,
                    };
                    (
                        file.rule.id.as_str(),
                        statement_for_rule_check(file, range, policy),
                    )
                }));
            }
        }
        if checks.is_empty() {
            return Ok(Vec::new());
        }
        let requests = checks.iter().map(|(_, request)| request.clone());
        let ahead = PrefetchRequests::new(requests, TransactionAfterPrefetch::Commit);
        let work = async |reading: &mut ReadOnlyConnection| {
            let mut found = Vec::new();
            for (rule, request) in &checks {
                let violations = reading.fetch::<RuleViolation>(request).await?;
                found.extend(violations.into_iter().map(|one| ((*rule).to_owned(), one)));
            }
            Ok(found)
        };
        self.read_interactive_with_prefetch(
            self.options.read_within,
            "checking the rules",
            ahead,
            work,
        )
        .await
    }
}
