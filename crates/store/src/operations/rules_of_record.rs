//! Checks the rules against one record, so that a run can see what its first change has caused.

use std::collections::BTreeSet;
use std::sync::Arc;

use mapping::statement::Checked;
use monitor::store_error::StoreError;
use payments::query::TimeWindow;
use payments::record::Record;
use payments::time::{Instant, Seconds};
use reconcile::rule::{LOOK_ALIKE_RULE_ID, PAYMENT_VS_ORDER_RULE_IDS, RuleMetadata, RuleViolation};
use serde_json::json;

use crate::poll::rules::why_rule_cannot_run;
use crate::postgres::PgStore;
use crate::sql::reading::{
    PrefetchRequests, ReadOnlyConnection, SqlParameter, StatementRequest, TransactionAfterPrefetch,
};
use crate::sql::working_set::{OperationKeys, WorkingSet, find_keys};

/// The approximate time within which all rows of one payment operation are assumed to be written.
const MAX_GAP_BETWEEN_OPERATION_WRITES: Seconds = Seconds(2);

impl PgStore {
    /// Checks the rows that were written around `times`, and returns each rule with its violations
    /// that name this record. A rule that could not be checked is left out.
    pub async fn check_rules_for_record(
        &self,
        record: &Record,
        times: &[Instant],
    ) -> Result<Vec<(RuleMetadata, Vec<RuleViolation>)>, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let policy = &self.options.policy.rules;
        // A rule may leave out old rows whose events can have been pruned. These rows were just finished.
        let mut values = json!(policy);
        if let Some(values) = values.as_object_mut() {
            values.insert("just_finished".to_owned(), json!(true));
        }
        let values = SqlParameter::json(&values);
        let periods = periods_around(times);
        let mut checks: Vec<(&RuleMetadata, Vec<StatementRequest>)> = Vec::new();
        for file in bound
            .profile
            .rules
            .iter()
            .filter(|file| why_rule_cannot_run(file, policy).is_none())
            // The application may update the order some time after the payment.
            .filter(|file| !PAYMENT_VS_ORDER_RULE_IDS.contains(&file.rule.id.as_str()))
            // It is about the whole shop, and recording a charge makes no second one.
            .filter(|file| file.rule.id != LOOK_ALIKE_RULE_ID)
        {
            let requests = periods.iter().map(|period| {
                let given = [
                    SqlParameter::At(period.from),
                    SqlParameter::At(period.to),
                    values.clone(),
                ];
                StatementRequest::fetch_rows(&file.checked, &given)
            });
            checks.push((&file.rule, requests.collect()));
        }
        // All requests are prefetched in one round trip, and `work` then takes the results rule by rule.
        let prefetched: Vec<StatementRequest> = checks
            .iter()
            .flat_map(|(_, requests)| requests.clone())
            .collect();
        let work = async |reading: &mut ReadOnlyConnection| {
            let mut results = Vec::new();
            for (rule, requests) in checks {
                if let Ok(mut violations) = fetch_all_violations(reading, &requests).await {
                    violations.retain(|violation| violation.refers_to_record(record));
                    results.push((rule.clone(), violations));
                }
            }
            Ok(results)
        };
        let mut prefetch = PrefetchRequests::new(prefetched, TransactionAfterPrefetch::Commit);
        // Where no index finds a rule's rows, it reads this operation's rows by key instead of the whole table.
        if let Some(statement) = &bound.profile.keys.operation {
            let keys = Box::pin(self.keys_of(record, statement)).await?;
            prefetch = prefetch.by_key(Some(Arc::new(WorkingSet::Operation(keys))));
        }
        self.read_interactive_with_prefetch(
            self.options.read_within,
            "checking the rules",
            prefetch,
            work,
        )
        .await
    }

    async fn keys_of(
        &self,
        record: &Record,
        statement: &Checked,
    ) -> Result<OperationKeys, StoreError> {
        let payment = record.payment.as_ref().map(ToString::to_string);
        let given = [
            SqlParameter::Text(record.id.scope.as_str().to_owned()),
            SqlParameter::Text(record.id.key.as_str().to_owned()),
            payment.map_or(SqlParameter::Null, SqlParameter::Text),
        ];
        let work =
            async |reading: &mut ReadOnlyConnection| find_keys(reading, statement, &given).await;
        self.run_interactive_read(self.options.read_within, "checking the rules", work)
            .await
    }
}

/// Returns the periods in which rows were written together with those of `times`. Overlapping ones are joined.
fn periods_around(times: &[Instant]) -> Vec<TimeWindow> {
    let mut periods: Vec<TimeWindow> = Vec::new();
    for at in times.iter().collect::<BTreeSet<_>>() {
        let from = MAX_GAP_BETWEEN_OPERATION_WRITES.before(*at);
        let to = MAX_GAP_BETWEEN_OPERATION_WRITES.after(*at);
        match periods.last_mut() {
            Some(last) if from <= last.to => last.to = to,
            Some(_) | None => periods.push(TimeWindow { from, to }),
        }
    }
    periods
}

async fn fetch_all_violations(
    reading: &mut ReadOnlyConnection,
    requests: &[StatementRequest],
) -> Result<Vec<RuleViolation>, StoreError> {
    let mut all = Vec::new();
    for request in requests {
        all.extend(reading.fetch::<RuleViolation>(request).await?);
    }
    Ok(all)
}
