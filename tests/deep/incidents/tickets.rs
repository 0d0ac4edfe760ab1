//! A support question about every incident: the real binary finds the order, asks the provider, and says what the
//! provider itself counts, and why.

use std::fs;
use std::time::Duration;

use demo::incident::{ActualChargeOutcome, IncidentAffectedPayment};
use demo::provider::ChargeStatus;
use demo::world::DemoEnvironment;
use engine::service_store::ServiceStore;
use mapping::named_query::NamedQuery;
use serde_json::Value;
use sqlx::ConnectOptions as _;
use store::options::StoreOptions;
use tempfile::TempDir;
use unstuck::demo::demo_policy;

use crate::support::launch::binary;

/// A support agent's terminal on a demo with a staged incident.
struct Terminal<'w> {
    demo: &'w DemoEnvironment,
    records: Vec<IncidentAffectedPayment>,
    folder: TempDir,
}

impl<'w> Terminal<'w> {
    async fn at(demo: &'w DemoEnvironment) -> Self {
        let records = demo.wait_until_incident_set_up().await.unwrap().records;
        let folder = tempfile::tempdir().unwrap();
        let config = format!(
            "[environments.demo]\nkind = \"demo\"\n[providers.labpay]\nfile = \"lab.toml\"\nbase_url = \"{}\"\n\
             [policy.rules]\nretention = \"24h\"\n",
            demo.provider_url()
        );
        fs::write(folder.path().join("unstuck.toml"), config).unwrap();
        let adapter = include_str!("../../../crates/provider/src/adapters/lab.toml");
        fs::write(folder.path().join("lab.toml"), adapter).unwrap();
        Self {
            demo,
            records,
            folder,
        }
    }

    /// What support is told about one thing a customer gave.
    async fn asked(&self, words: &[&str]) -> (i32, Value) {
        let mut command = tokio::process::Command::new(binary());
        command
            .arg("triage")
            .args(words)
            .current_dir(self.folder.path())
            .env_clear();
        command
            .env("UNSTUCK_DATABASE_URL", self.demo.operator_database_url())
            .env("USER", "dana");
        let ran = command.output().await.unwrap();
        let output = String::from_utf8_lossy(&ran.stdout).into_owned();
        let complained = String::from_utf8_lossy(&ran.stderr).into_owned();
        let code = ran.status.code().unwrap();
        (
            code,
            serde_json::from_str(&output)
                .unwrap_or_else(|_| Value::String(format!("{output}{complained}"))),
        )
    }

    /// The charges of an order that the provider itself counts.
    fn counted(&self, order: &str) -> Vec<String> {
        let charges = self
            .demo
            .provider_control()
            .list_order_charges(order)
            .into_iter();
        let mut all: Vec<String> = charges
            .filter(|charge| charge.status == ChargeStatus::Succeeded)
            .map(|charge| charge.id)
            .collect();
        all.sort();
        all
    }

    /// Every record of the story is answered with the charges that the provider counts; gives the verdicts.
    async fn answers(
        &self,
        wanted: impl Fn(&IncidentAffectedPayment, usize) -> (&'static str, Option<&'static str>),
    ) {
        assert!(!self.records.is_empty());
        for record in &self.records {
            let (_, output) = self
                .asked(&[
                    &record.order,
                    "--scope",
                    &record.scope,
                    "--lookup",
                    "--json",
                ])
                .await;
            let counted = self.counted(&record.order);
            let reported: Vec<&str> = output["charges"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str)
                .collect();
            assert_eq!(reported, counted, "{record:?}: {output:#}");
            let (verdict, cause) = wanted(record, counted.len());
            assert_eq!(
                (output["verdict"].as_str(), output["cause"].as_str()),
                (Some(verdict), cause),
                "{record:?}: {output:#}"
            );
            if verdict == "charged_twice" {
                assert!(
                    counted.len() > 1 && output["story"].is_string(),
                    "{output:#}"
                );
            }
        }
    }

    /// Who else, as the orders that `--others` names; every one of the story's that was charged twice is among them.
    async fn others(&self, cause: &str) -> Vec<String> {
        let twice = self
            .records
            .iter()
            .filter(|record| self.counted(&record.order).len() > 1);
        let mut wanted: Vec<&str> = twice.map(|record| record.order.as_str()).collect();
        let first = wanted.first().copied().expect("somebody was charged twice");
        let record = self
            .records
            .iter()
            .find(|record| record.order == first)
            .unwrap();
        let (code, output) = self
            .asked(&[
                first,
                "--scope",
                &record.scope,
                "--lookup",
                "--others",
                "--json",
            ])
            .await;
        assert_eq!(
            (code, output["cause"].as_str()),
            (0, Some(cause)),
            "{output:#}"
        );
        let found = output["others"].as_array().unwrap();
        let mut orders: Vec<String> = found
            .iter()
            .filter_map(|other| other["order"].as_str().map(ToOwned::to_owned))
            .collect();
        orders.sort();
        orders.dedup();
        wanted.retain(|order| !orders.iter().any(|known| known == order));
        assert!(wanted.is_empty(), "{wanted:?} are missing: {output:#}");
        assert!(
            output["at_risk"]
                .as_object()
                .is_some_and(|sums| !sums.is_empty()),
            "{output:#}"
        );
        orders
    }
}

/// Twice with this cause where the provider counts two; what is left where it counts one or none.
fn twice(
    cause: &'static str,
    once: &'static str,
) -> impl Fn(&IncidentAffectedPayment, usize) -> (&'static str, Option<&'static str>) {
    move |_, charges| match charges {
        0 => ("not_charged", None),
        1 => (once, None),
        _ => ("charged_twice", Some(cause)),
    }
}

pub async fn keys_that_a_cron_removed(demo: &DemoEnvironment) {
    let terminal = Box::pin(Terminal::at(demo)).await;
    Box::pin(
        terminal.answers(|record, charges| match (record.truth, charges) {
            (ActualChargeOutcome::ChargedTwice, 2) => ("charged_twice", Some("record_deleted")),
            // Its client did not try again: one charge, and books that lost the record of it.
            (ActualChargeOutcome::Charged, 1) => ("paid_not_recorded", None),
            other => panic!("{other:?}"),
        }),
    )
    .await;
    // The one whose client did not come back yet, too: its next retry would be the second charge.
    assert_eq!(
        terminal.others("record_deleted").await.len(),
        terminal.records.len()
    );
}

pub async fn a_new_key_for_every_attempt(demo: &DemoEnvironment) {
    let terminal = Box::pin(Terminal::at(demo)).await;
    Box::pin(terminal.answers(twice("new_key_per_attempt", "charged_once"))).await;
    terminal.others("new_key_per_attempt").await;
}

pub async fn a_time_out_that_was_taken_for_a_failure(demo: &DemoEnvironment) {
    let terminal = Box::pin(Terminal::at(demo)).await;
    Box::pin(terminal.answers(twice("timeout_marked_failed", "paid_not_recorded"))).await;
    assert_eq!(
        terminal.others("timeout_marked_failed").await.len(),
        terminal.records.len()
    );
}

pub async fn keys_that_expired_too_early(demo: &DemoEnvironment) {
    let terminal = Box::pin(Terminal::at(demo)).await;
    Box::pin(terminal.answers(twice("key_expired", "charged_once"))).await;
    terminal.others("key_expired").await;
}

pub async fn honest_retries_that_were_refused(demo: &DemoEnvironment) {
    let terminal = Box::pin(Terminal::at(demo)).await;
    Box::pin(terminal.answers(twice("new_key_per_attempt", "charged_once"))).await;
}

pub async fn an_answer_that_reached_another_tenant(demo: &DemoEnvironment) {
    let terminal = Box::pin(Terminal::at(demo)).await;
    assert!(!terminal.records.is_empty());
    for record in &terminal.records {
        let (code, output) = terminal.asked(&[&record.order, "--lookup", "--json"]).await;
        assert_eq!(
            (code, output["cause"].as_str()),
            (1, Some("global_key")),
            "{record:?}: {output:#}"
        );
        assert_eq!(
            (output["verdict"].as_str(), output["next"].as_str()),
            (Some("charged_once"), Some("hand_over"))
        );
    }
}

pub async fn a_slow_provider_charges_nobody_twice(demo: &DemoEnvironment) {
    let terminal = Box::pin(Terminal::at(demo)).await;
    assert!(!terminal.records.is_empty());
    for record in &terminal.records {
        let (code, output) = terminal.asked(&[&record.order, "--lookup", "--json"]).await;
        assert_ne!(output["verdict"], "charged_twice", "{output:#}");
        let reported: Vec<&str> = output["charges"]
            .as_array()
            .unwrap()
            .iter()
            .filter_map(Value::as_str)
            .collect();
        assert_eq!(
            reported,
            terminal.counted(&record.order),
            "{code} {output:#}"
        );
    }
}

/// On a day with retries, refusals and declined cards nobody was charged twice, and no cause finds anybody.
pub async fn an_ordinary_day_charges_nobody_twice(demo: &DemoEnvironment) {
    let terminal = Box::pin(Terminal::at(demo)).await;
    let mut admin = terminal
        .demo
        .admin_connect_options()
        .connect()
        .await
        .unwrap();
    // Some of each kind: paid at once, paid after a retry, declined.
    let some = "SELECT order_id, scope FROM (
        SELECT DISTINCT ON (p.status, r.status, r.replayed) p.order_id, p.scope
        FROM payments p JOIN api_requests r ON r.scope = p.scope AND r.key = p.key
        WHERE p.status IN ('succeeded', 'failed')
        ORDER BY p.status, r.status, r.replayed, p.created_at) x";
    let mut orders: Vec<(String, String)> = Vec::new();
    while orders.len() < 5 {
        tokio::time::sleep(Duration::from_millis(500)).await;
        orders = sqlx::query_as(some).fetch_all(&mut admin).await.unwrap();
    }
    for (order, scope) in &orders {
        let (_, output) = terminal
            .asked(&[order, "--scope", scope, "--lookup", "--json"])
            .await;
        let wanted = match terminal.counted(order).len() {
            0 => "not_charged",
            1 => "charged_once",
            more => panic!("{order}: the provider counts {more}"),
        };
        assert_eq!(output["verdict"], wanted, "{order}: {output:#}");
    }
    let mut options = StoreOptions::new(terminal.demo.operator_connect_options());
    options.policy = demo_policy();
    let store = ServiceStore::new(options);
    let since = store.poll().await.unwrap().db_now - Duration::from_hours(1);
    for query in NamedQuery::all() {
        if let NamedQuery::Others(cause) = query {
            assert_eq!(
                store
                    .find_orders_with_same_cause(cause, since)
                    .await
                    .unwrap(),
                Vec::new(),
                "{cause:?}"
            );
        }
    }
}

/// Before anybody asked the provider nothing is promised, and what cannot be found says so.
pub async fn without_a_look_up_nobody_is_told_that_all_is_well(demo: &DemoEnvironment) {
    let terminal = Box::pin(Terminal::at(demo)).await;
    let record = terminal
        .records
        .iter()
        .find(|record| record.truth == ActualChargeOutcome::Charged)
        .unwrap();
    let (code, before) = terminal.asked(&[&record.order, "--json"]).await;
    assert_eq!(
        (code, before["verdict"].as_str(), before["next"].as_str()),
        (3, Some("in_doubt"), Some("lookup")),
        "{before:#}"
    );
    let (code, after) = terminal
        .asked(&[&record.order, "--lookup", "--json", "--export", "case.json"])
        .await;
    assert_eq!(
        (code, after["verdict"].as_str(), after["next"].as_str()),
        (1, Some("paid_not_recorded"), Some("resume")),
        "{after:#}"
    );
    let (_, again) = terminal.asked(&["--from", "case.json", "--json"]).await;
    assert_eq!(after, again, "the bundle says the same on any machine");
    let (code, none) = terminal.asked(&["no-such-order"]).await;
    assert!(
        code == 1 && none.as_str().unwrap().contains("Nothing was found"),
        "{none}"
    );
}
