//! Every incident is named by the console: its sentence, its signals or its invariants, on a real demo and with
//! the console's own login. On an ordinary day it says nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use demo::incident::{ActualChargeOutcome, ResolutionCheckResult, SimulatedIncidentRecords};
use demo::world::DemoEnvironment;
use engine::service_store::ServiceStore;
use monitor::alarm::{self, AlarmAssessment, AlarmThresholds, Level};
use monitor::snapshot::{Signal, Snapshot};
use payments::ids::RecordId;
use reconcile::rule::RuleState;
use sqlx::{ConnectOptions, Connection};
use store::options::StoreOptions;
use unstuck::demo::demo_policy;

/// Longer than any rule waits for its turn on a busy machine.
const LIMIT: Duration = Duration::from_mins(3);

/// A demo and a console's store on it.
struct Console<'w> {
    demo: &'w DemoEnvironment,
    story: SimulatedIncidentRecords,
    store: ServiceStore,
}

impl<'w> Console<'w> {
    async fn at(demo: &'w DemoEnvironment) -> Self {
        let story = demo.wait_until_incident_set_up().await.unwrap();
        let mut options = StoreOptions::new(demo.operator_connect_options());
        options.policy = demo_policy();
        options.poll_within = Duration::from_secs(20);
        options.read_within = Duration::from_secs(20);
        let store = ServiceStore::new(options);
        let facts = store.connect().await.unwrap();
        assert_eq!(facts.off, Vec::new());
        Self { demo, story, store }
    }

    /// One picture, with the results of the rules.
    async fn look(&self) -> (Snapshot, AlarmAssessment) {
        let snapshot = Box::pin(crate::support::store::checked(&self.store)).await;
        let assessment = alarm::compute_alarms_for_snapshot(&snapshot, &AlarmThresholds::new());
        (snapshot, assessment)
    }

    /// Looks until every word stands in an alarm, and says what the alarms were then.
    async fn named(&self, words: &[&str]) -> (Snapshot, Vec<String>) {
        let mut alarms = Vec::new();
        let look = async {
            loop {
                let (snapshot, assessment) = self.look().await;
                let line = alarm::check_command_status_line(&assessment, snapshot.db_now);
                alarms = assessment
                    .alarms
                    .into_iter()
                    .map(|alarm| alarm.what)
                    .collect();
                if words
                    .iter()
                    .all(|word| alarms.iter().any(|alarm| alarm.contains(word)))
                {
                    println!("{}: {line}", self.demo.options().incident.unwrap().name);
                    return snapshot;
                }
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
        };
        let snapshot = tokio::time::timeout(LIMIT, look).await;
        let snapshot = snapshot
            .unwrap_or_else(|_| panic!("{words:?} is not what the console says: {alarms:#?}"));
        (snapshot, alarms)
    }

    /// The orders of the story whose truth is one of these.
    fn orders(&self, truths: &[ActualChargeOutcome]) -> BTreeSet<String> {
        let records = self
            .story
            .records
            .iter()
            .filter(|record| truths.contains(&record.truth));
        records.map(|record| record.order.clone()).collect()
    }

    /// Gives the second charge of every order back, as somebody would at the provider.
    async fn refund_the_doubles(&self) {
        let client = reqwest::Client::builder().no_proxy().build().unwrap();
        for record in &self.story.records {
            for charge in self
                .demo
                .provider_control()
                .list_order_charges(&record.order)
                .iter()
                .skip(1)
            {
                let url = format!("{}/v1/refunds", self.demo.provider_url());
                let body = serde_json::json!({"charge": charge.id});
                assert!(
                    client
                        .post(url)
                        .json(&body)
                        .send()
                        .await
                        .unwrap()
                        .status()
                        .is_success()
                );
            }
        }
    }

    /// What is not true yet of what should be in the end.
    async fn not_yet(&self) -> Vec<String> {
        let endings = self.demo.check_resolution_conditions().await.unwrap();
        let open = endings
            .into_iter()
            .filter(|(_, ended)| *ended == ResolutionCheckResult::NotYet);
        open.map(|(ending, _)| format!("{ending:?}")).collect()
    }

    /// The record under which an order was paid.
    async fn record_of(&self, order: &str) -> RecordId {
        let mut connection = self.demo.admin_connect_options().connect().await.unwrap();
        let (scope, key): (String, String) = sqlx::query_as(
            "SELECT scope, key FROM payments WHERE order_id = $1 AND status = 'succeeded'",
        )
        .bind(order)
        .fetch_one(&mut connection)
        .await
        .unwrap();
        connection.close().await.unwrap();
        RecordId::new(scope, key)
    }

    /// A record's timeline as the console's own login reads it.
    async fn timeline(&self, id: &RecordId) -> Vec<String> {
        let record_facts = self
            .store
            .load_record_with_history(id)
            .await
            .unwrap()
            .expect("it is there");
        let entries = record_facts
            .timeline
            .value()
            .cloned()
            .expect("the timeline is known");
        entries
            .into_iter()
            .map(|entry| format!("{} {}", entry.what, entry.detail.unwrap_or_default()))
            .collect()
    }

    async fn number(&self, sql: &'static str) -> i64 {
        let mut connection = self.demo.admin_connect_options().connect().await.unwrap();
        let number = sqlx::query_scalar(sql)
            .fetch_one(&mut connection)
            .await
            .unwrap();
        connection.close().await.unwrap();
        number
    }
}

/// The orders a rule names.
fn breached(snapshot: &Snapshot, rule: &str) -> BTreeSet<String> {
    let report = snapshot
        .rules
        .iter()
        .find(|report| report.rule.id == rule)
        .unwrap();
    match &report.state {
        RuleState::Violated { breaches, .. } => breaches
            .iter()
            .filter_map(|breach| breach.order.as_ref())
            .map(ToString::to_string)
            .collect(),
        RuleState::Holds { .. } | RuleState::NotKnown { .. } | RuleState::Off { .. } => {
            BTreeSet::new()
        }
    }
}

fn count(snapshot: &Snapshot, signal: Signal) -> u64 {
    snapshot.signal_count(signal).unwrap().count.lower_bound()
}

pub async fn an_ordinary_day_raises_nothing(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let mut looks = 0;
    let refused = "SELECT count(*) FROM api_requests WHERE status = 422";
    while looks < 12 || console.number(refused).await == 0 {
        let (snapshot, assessment) = console.look().await;
        assert_eq!(assessment.level, Level::Ok, "{:#?}", assessment.alarms);
        assert!(snapshot.rates.value().is_some() && snapshot.signals.value().is_some());
        looks += 1;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert!(
        console
            .number("SELECT count(*) FROM payments WHERE status = 'succeeded'")
            .await
            > 20,
        "with traffic"
    );
    assert_eq!(console.not_yet().await, Vec::<String>::new());
}

pub async fn payload_reuse_is_a_wave_of_422_and_says_whose(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let (snapshot, alarms) = console.named(&["24 requests refused"]).await;
    let means = alarm::compute_alarms_for_snapshot(&snapshot, &AlarmThresholds::new())
        .alarms
        .remove(0)
        .consequence
        .as_ref()
        .unwrap()
        .to_string();
    assert!(
        means.starts_with("One key of partner-fit was refused repeatedly."),
        "{means}"
    );
    assert_eq!(alarms.len(), 1, "nothing else is wrong: {alarms:?}");
    assert_eq!(
        count(&snapshot, Signal::Stuck) + count(&snapshot, Signal::Unknown),
        0
    );
    assert_eq!(
        console.not_yet().await,
        Vec::<String>::new(),
        "there is nothing to repair"
    );
}

pub async fn cron_deletes_keys_is_a_lost_record_and_a_second_charge(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let (snapshot, _) = console
        .named(&["4 payments have lost their records", "pending too long"])
        .await;
    assert_eq!(
        breached(&snapshot, "I5"),
        console.orders(&[
            ActualChargeOutcome::ChargedTwice,
            ActualChargeOutcome::Charged
        ])
    );
    let report = snapshot
        .rules
        .iter()
        .find(|report| report.rule.id == "I5")
        .unwrap();
    let RuleState::Violated { breaches, .. } = &report.state else {
        panic!("{report:?}")
    };
    let again = breaches
        .iter()
        .filter(|breach| breach.detail.contains("a retry made another payment"))
        .count();
    assert_eq!(
        again,
        console.orders(&[ActualChargeOutcome::ChargedTwice]).len(),
        "{breaches:#?}"
    );
    let cron = snapshot
        .changes
        .value()
        .unwrap()
        .iter()
        .filter(|change| change.what.contains("removed"))
        .count();
    assert!(cron > 0, "what changed names the cron");
    assert_eq!(console.not_yet().await, ["OneChargeEach", "RecordsKept"]);
}

pub async fn refunds_do_not_restore_deleted_records(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    console.refund_the_doubles().await;
    // What was removed does not come back: that is the point.
    assert_eq!(console.not_yet().await, ["RecordsKept"]);
}

pub async fn key_per_attempt_is_an_order_with_several_keys(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let (snapshot, _) = console
        .named(&[
            "4 orders were sent with several keys",
            "4 payments with unknown outcome",
        ])
        .await;
    assert_eq!(
        breached(&snapshot, "I9"),
        console.orders(&[ActualChargeOutcome::ChargedTwice])
    );
    assert!(
        console
            .not_yet()
            .await
            .contains(&"OneChargeEach".to_owned())
    );
}

pub async fn timeout_as_failed_is_a_failure_that_nobody_reported(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let (snapshot, alarms) = console
        .named(&[
            "4 payments were marked failed",
            "3 orders were sent with several keys",
        ])
        .await;
    assert_eq!(
        breached(&snapshot, "I14"),
        console.orders(&[
            ActualChargeOutcome::ChargedTwice,
            ActualChargeOutcome::Charged
        ])
    );
    assert!(
        alarms[0].contains("were marked failed"),
        "the worst comes first: {alarms:?}"
    );
    assert_eq!(console.not_yet().await, ["OneChargeEach", "DatabaseAgrees"]);
}

pub async fn refunds_do_not_correct_a_failed_payment(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    console.refund_the_doubles().await;
    assert_eq!(
        console.not_yet().await,
        ["DatabaseAgrees"],
        "the one that was charged and told that it failed"
    );
}

pub async fn a_global_key_is_an_answer_from_another_scope(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let (snapshot, alarms) = console
        .named(&["3 requests got another client's response"])
        .await;
    assert_eq!(
        breached(&snapshot, "I8"),
        console.orders(&[ActualChargeOutcome::Charged])
    );
    assert_eq!(alarms.len(), 1, "nothing else is wrong: {alarms:?}");
}

pub async fn a_tight_fingerprint_is_honest_retries_refused(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let words = [
        "3 keys were refused although",
        "2 orders were paid more than once",
        "2 orders were sent with several keys",
    ];
    let (snapshot, _) = console.named(&words).await;
    assert_eq!(
        breached(&snapshot, "I15"),
        console.orders(&[
            ActualChargeOutcome::ChargedTwice,
            ActualChargeOutcome::Charged
        ])
    );
    assert_eq!(
        breached(&snapshot, "I1"),
        console.orders(&[ActualChargeOutcome::ChargedTwice])
    );
}

pub async fn a_short_lease_is_named_with_the_workers_it_put_on_one_charge(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let (snapshot, _) = console
        .named(&["3 leases were shorter", "3 records stuck"])
        .await;
    assert_eq!(
        breached(&snapshot, "I7"),
        console.orders(&[ActualChargeOutcome::Charged])
    );
    for order in console.orders(&[ActualChargeOutcome::Charged]) {
        assert_eq!(
            console
                .demo
                .provider_control()
                .count_succeeded_or_open_charges(&order),
            1,
            "the provider key kept it to one"
        );
    }
    assert!(console.not_yet().await.contains(&"NothingStuck".to_owned()));
}

pub async fn an_expired_key_is_a_lost_record_and_an_order_paid_twice(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let (snapshot, _) = console
        .named(&["lost their records", "2 orders were paid more than once"])
        .await;
    assert_eq!(
        breached(&snapshot, "I1"),
        console.orders(&[ActualChargeOutcome::ChargedTwice])
    );
    assert!(breached(&snapshot, "I5").is_superset(&console.orders(&[
        ActualChargeOutcome::ChargedTwice,
        ActualChargeOutcome::Charged
    ])));
    assert_eq!(console.not_yet().await, ["OneChargeEach"]);
}

pub async fn refunds_end_the_incident(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    console.refund_the_doubles().await;
    assert_eq!(console.not_yet().await, Vec::<String>::new());
}

pub async fn a_lost_webhook_is_unknown_payments_and_no_event(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let (snapshot, _) = console
        .named(&["4 records stuck", "4 payments with unknown outcome"])
        .await;
    assert_eq!(count(&snapshot, Signal::Webhooks), 0, "none waits");
    assert_eq!(
        console.number("SELECT count(*) FROM webhook_events").await,
        0,
        "none came"
    );
    assert!(
        console
            .not_yet()
            .await
            .contains(&"DatabaseAgrees".to_owned())
    );
}

pub async fn orphan_charges_are_named_by_ref_and_amount(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let (snapshot, alarms) = console
        .named(&["3 charges in the settlement reports"])
        .await;
    let report = snapshot
        .rules
        .iter()
        .find(|report| report.rule.id == "I12")
        .unwrap();
    let RuleState::Violated { breaches, .. } = &report.state else {
        panic!("{report:?}")
    };
    let named: BTreeSet<String> = breaches
        .iter()
        .filter_map(|b| b.reference.clone())
        .collect();
    let orders = console.orders(&[ActualChargeOutcome::Charged]);
    let charges = orders
        .iter()
        .flat_map(|order| console.demo.provider_control().list_order_charges(order))
        .map(|charge| charge.id);
    assert_eq!(named, charges.collect());
    assert!(
        breaches
            .iter()
            .all(|breach| breach.detail.starts_with("orphan") && breach.money.is_some())
    );
    assert_eq!(alarms.len(), 1, "{alarms:?}");
    assert_eq!(console.not_yet().await, ["NoOrphan"]);
}

pub async fn a_carrier_that_is_down_is_a_saga_past_its_pivot(demo: &DemoEnvironment) {
    let console = Box::pin(Console::at(demo)).await;
    let (snapshot, alarms) = console.named(&["4 paid orders have stalled"]).await;
    assert_eq!(
        breached(&snapshot, "I13"),
        console.orders(&[ActualChargeOutcome::Charged])
    );
    assert_eq!(alarms.len(), 1, "the payments are fine: {alarms:?}");
    assert_eq!(console.not_yet().await, ["Shipped"]);
    let report = snapshot
        .rules
        .iter()
        .find(|report| report.rule.id == "I13")
        .unwrap();
    let breach = report.violations().first().unwrap();
    let id = console
        .record_of(breach.order.as_ref().unwrap().as_str())
        .await;
    let reported = console.timeline(&id).await;
    let steps = [
        "checkout step 1 reserve done",
        "checkout step 2 capture done",
        "checkout step 3 ship",
    ];
    for step in steps {
        assert!(
            reported.iter().any(|line| line.starts_with(step)),
            "{step}: {reported:#?}"
        );
    }
    assert!(
        reported
            .iter()
            .any(|line| line.contains("never rolled back")),
        "{reported:#?}"
    );
    assert!(
        reported
            .iter()
            .any(|line| line.starts_with("event payment.succeeded written")),
        "{reported:#?}"
    );
    assert!(
        reported
            .iter()
            .any(|line| line.starts_with("sent PUT /checkouts without a key")),
        "{reported:#?}"
    );
    console
        .demo
        .carrier_control()
        .unwrap()
        .set_availability(demo::provider::EndpointAvailability::Up);
    let shipped = async {
        while !console.not_yet().await.is_empty() {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::time::timeout(LIMIT, shipped)
        .await
        .expect("the service ships by itself");
}
