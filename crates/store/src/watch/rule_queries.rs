//! Runs the queries of the rules. The engine chooses their periods, and keeps their results.

use std::collections::BTreeMap;
use std::time::Duration;

use mapping::profile::{PreparedRule, QueryProfile};
use monitor::store_error::StoreError;
use payments::policy::RuleParameters;
use reconcile::RuleCheck;
use reconcile::rule::{RuleReport, RuleState, RuleViolation};

use crate::inspect::connect::QueryTransaction;
use crate::options::StoreClientKind;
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

/// Returns the rules as a poll leaves them: each is off or NOT KNOWN, until the engine has added its result.
pub(crate) fn unchecked_reports(
    profile: &QueryProfile,
    policy: &RuleParameters,
) -> Vec<RuleReport> {
    let on = profile.rules.iter().map(|file| RuleReport {
        rule: file.rule.clone(),
        state: RuleState::NotKnown {
            why: why_rule_cannot_run(file, policy).unwrap_or_else(|| "not checked yet".to_owned()),
        },
    });
    let off = profile.rules_off.iter().map(|(rule, why)| RuleReport {
        rule: rule.clone(),
        state: RuleState::Off { why: why.clone() },
    });
    let mut reports: Vec<RuleReport> = on.chain(off).collect();
    // Built-in rules come before the team's own, and I2 before I10.
    reports.sort_by_cached_key(|report| {
        let id = report.rule.id.clone();
        (!id.starts_with('I'), id.chars().next(), id.len(), id)
    });
    reports
}

/// Returns why a rule cannot be checked at all: its file does not fit the tables, or the policy lacks a value.
pub(crate) fn why_rule_cannot_run(file: &PreparedRule, policy: &RuleParameters) -> Option<String> {
    if let Some(unfit) = &file.unfit {
        return Some(unfit.to_string());
    }
    match file.missing_settings(policy).as_slice() {
        [] => None,
        [key] => Some(format!("{key} is not set in [policy.rules]")),
        keys => Some(format!("{} are not set in [policy.rules]", keys.join(", "))),
    }
}
