//! Runs the queries of the rules. The engine chooses their periods, and keeps their results.

use std::collections::BTreeMap;
use std::time::Duration;

use mapping::profile::PreparedRule;
use monitor::store_error::StoreError;
use reconcile::RuleCheck;
use reconcile::rule::RuleViolation;

use crate::connect::QueryTransaction;
use crate::options::StoreClientKind;
use crate::poll::rules::why_rule_cannot_run;
use crate::postgres::PgStore;
use crate::rows::Field;
use crate::sql::reading::{
    PrefetchRequests, ReadOnlyConnection, SqlParameter, StatementRequest, TransactionAfterPrefetch,
};

const ENFORCING_INDEX_SQL: &str = include_str!("enforcing_index.sql");

/// The result of one statement.
#[derive(Debug)]
pub struct Answer<T> {
    pub rows: Result<Vec<T>, StoreError>,
    /// The server's time, which is zero for a statement that has failed.
    pub took: Duration,
}

impl PgStore {
    /// Returns the rules that fit the tables and have their settings. There are none before the first inspection.
    pub fn runnable_rules(&self) -> Vec<PreparedRule> {
        let Some((_, bound)) = self.cached_database_inspection() else {
            return Vec::new();
        };
        let mut rules = bound.profile.rules.clone();
        rules.retain(|file| why_rule_cannot_run(file, &self.options.policy.rules).is_none());
        rules
    }

    /// Returns the name of the unique index that makes a violation impossible, by the id of each rule that has one.
    pub async fn enforcing_indexes(&self, rules: &[PreparedRule]) -> BTreeMap<String, String> {
        let (mut ids, mut requests) = (Vec::new(), Vec::new());
        for file in rules {
            let Some(proof) = file.proof.clone() else {
                continue;
            };
            let given = [
                SqlParameter::Text(proof.table),
                SqlParameter::Texts(proof.columns),
                SqlParameter::Text(proof.only),
            ];
            ids.push(file.rule.id.clone());
            requests.push(StatementRequest::catalogue_query(
                ENFORCING_INDEX_SQL,
                &given,
            ));
        }
        let answers = self.fetch_each::<String>(&requests).await;
        (ids.into_iter().zip(answers))
            .filter_map(|(id, answer)| Some((id, answer.rows.ok()?.pop()?)))
            .collect()
    }

    /// Runs those checks together whose rule is among `rules`, and returns each with its violations.
    pub async fn check_rules(
        &self,
        rules: &[PreparedRule],
        checks: Vec<RuleCheck>,
    ) -> Vec<(RuleCheck, Answer<RuleViolation>)> {
        let (mut sent, mut requests) = (Vec::new(), Vec::new());
        for check in checks {
            let Some(file) = rules.iter().find(|file| file.rule.id == check.rule) else {
                continue;
            };
            let given = [
                SqlParameter::At(check.period.from),
                SqlParameter::At(check.period.to),
                SqlParameter::json(&self.options.policy.rules),
            ];
            requests.push(StatementRequest::fetch_rows(&file.checked, &given));
            sent.push(check);
        }
        let answers = self.fetch_each(&requests).await;
        sent.into_iter().zip(answers).collect()
    }

    /// Returns one answer for each request. A console uses its background connection, so that no key press waits.
    async fn fetch_each<T: Field>(&self, requests: &[StatementRequest]) -> Vec<Answer<T>> {
        const WHAT: &str = "checking the rules";
        if requests.is_empty() {
            return Vec::new();
        }
        let time = self.options.audit_within;
        let then = TransactionAfterPrefetch::Commit;
        let answers = if self.options.lifetime == StoreClientKind::Console {
            let work = async |asking: &mut QueryTransaction<'_>| {
                asking.prefetch(requests.to_vec(), then).await;
                Ok(collect_answers(asking.reading, requests).await)
            };
            Box::pin(self.run_background_queries_within(time, WHAT, work)).await
        } else {
            let ahead = PrefetchRequests::new(requests.to_vec(), then).by_key(self.working_set());
            let work = async |reading: &mut ReadOnlyConnection| {
                Ok(collect_answers(reading, requests).await)
            };
            Box::pin(self.read_interactive_with_prefetch(time, WHAT, ahead, work)).await
        };
        answers.unwrap_or_else(|error| {
            let failed = |_| Answer {
                rows: Err(error.clone()),
                took: Duration::ZERO,
            };
            requests.iter().map(failed).collect()
        })
    }
}

async fn collect_answers<T: Field>(
    reading: &mut ReadOnlyConnection,
    requests: &[StatementRequest],
) -> Vec<Answer<T>> {
    let mut answers = Vec::new();
    for request in requests {
        let before = reading.spent;
        let rows = reading.fetch(request).await;
        let took = reading.spent.saturating_sub(before);
        answers.push(Answer { rows, took });
    }
    answers
}
