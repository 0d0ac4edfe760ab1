//! Checks the rules against one record, so that a run can see what its first change has caused.

use monitor::store_error::StoreError;
use payments::record::Record;
use payments::rule::{Breach, ORDER_RULES, Rule};
use payments::time::{Instant, Seconds};
use serde_json::json;

use super::unanswerable;
use crate::postgres::PgStore;
use crate::reading::{Ahead, Given, Reading, Request, Then};

/// The rows of one operation are written within about this time of each other.
const MARGIN: Seconds = Seconds(2);

impl PgStore {
    /// Checks the rows that were written around `times`, and returns each rule with its violations
    /// that name this record. A rule that could not be checked is left out.
    pub async fn check_rules_for(
        &self,
        record: &Record,
        times: &[Instant],
    ) -> Result<Vec<(Rule, Vec<Breach>)>, StoreError> {
        let bound = self.bound().await?;
        let policy = &self.options.policy.rules;
        // A rule may leave out old rows whose events can have been pruned. These rows were just finished.
        let mut values = json!(policy);
        if let Some(values) = values.as_object_mut() {
            values.insert("just_finished".to_owned(), json!(true));
        }
        let values = Given::json(&values);
        let mut checks: Vec<(&Rule, Vec<Request>)> = Vec::new();
        for file in bound
            .profile
            .rules
            .iter()
            .filter(|file| unanswerable(file, policy).is_none())
            // The application may update the order some time after the payment.
            .filter(|file| !ORDER_RULES.contains(&file.rule.id.as_str()))
        {
            let around = |at: &Instant| {
                let given = [
                    Given::At(MARGIN.before(*at)),
                    Given::At(MARGIN.after(*at)),
                    values.clone(),
                ];
                Request::rows(&file.checked, &given)
            };
            let mut requests: Vec<Request> = times.iter().map(around).collect();
            requests.dedup();
            checks.push((&file.rule, requests));
        }
        let requests: Vec<Request> = checks
            .iter()
            .flat_map(|(_, requests)| requests.clone())
            .collect();
        let work = async |reading: &mut Reading| {
            let mut results = Vec::new();
            for (rule, requests) in checks {
                if let Ok(mut violations) = fetch_all(reading, &requests).await {
                    violations.retain(|violation| violation.names(record));
                    results.push((rule.clone(), violations));
                }
            }
            Ok(results)
        };
        let ahead = Ahead::new(requests, Then::Commit);
        self.read_interactive_with(self.options.read_within, "checking the rules", ahead, work)
            .await
    }
}

async fn fetch_all(reading: &mut Reading, requests: &[Request]) -> Result<Vec<Breach>, StoreError> {
    let mut all = Vec::new();
    for request in requests {
        all.extend(reading.fetch::<Breach>(request).await?);
    }
    Ok(all)
}
