//! A real Citus: a coordinator and two workers that ask for passwords.

mod writes;

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use demo::cluster::Cluster;
use demo::sql;
use engine::service_store::ServiceStore;
use guard::action::RequestedAction;
use guard::log::Outcome;
use mapping::{Mapping, library};
use monitor::snapshot::Signal;
use payments::ids::RecordId;
use sqlx::postgres::PgConnectOptions;
use sqlx::{AssertSqlSafe, ConnectOptions as _, PgConnection};
use store::options::StoreOptions;
use store::schema::install;
use triage::search_term::SearchTerm;

use crate::support::acting::{act, arm, described, found_paid};
use crate::support::cluster::{options, shared};
use crate::support::command::Place;
use crate::support::store::{demo, policy};

const PASSWORD: &str = "only-for-this-test";

struct Citus {
    coordinator: Cluster,
    workers: [Cluster; 2],
    admin: PgConnection,
    mapping: Option<Arc<Mapping>>,
}

impl Citus {
    /// Starts three servers that have loaded Citus. They are plain servers until `join` is called.
    async fn start() -> Self {
        let mut plain = shared().await.admin_options().connect().await.unwrap();
        let available = "SELECT count(*) FROM pg_available_extensions WHERE name = 'citus'";
        assert_eq!(
            value(&mut plain, available).await,
            "1",
            "Citus is not installed"
        );
        let mut options = options();
        for (name, value) in [
            ("shared_preload_libraries", "citus"),
            ("max_prepared_transactions", "50"),
            ("citus.enable_statistics_collection", "off"),
            ("citus.local_hostname", "127.0.0.1"),
            ("citus.shard_count", "4"),
        ] {
            options.settings.push((name.to_owned(), value.to_owned()));
        }
        let coordinator = Cluster::start(options.clone()).await.unwrap();
        let workers = [
            Cluster::start(options.clone()).await.unwrap(),
            Cluster::start(options).await.unwrap(),
        ];
        let admin = coordinator.admin_options().connect().await.unwrap();
        Self {
            coordinator,
            workers,
            admin,
            mapping: None,
        }
    }

    async fn join(&mut self) {
        let extension =
            format!("ALTER ROLE postgres PASSWORD '{PASSWORD}'; CREATE EXTENSION citus");
        let mut worker_ports = Vec::new();
        for worker in &self.workers {
            let mut admin = worker.admin_options().connect().await.unwrap();
            sql::execute_script(&mut admin, &extension).await.unwrap();
            worker_ports.push(worker.tcp_port_and_password().unwrap().0);
        }
        self.run(&extension).await;
        self.let_in("postgres").await;
        let own_port = self.coordinator.tcp_port_and_password().unwrap().0;
        self.run(&format!(
            "SELECT citus_set_coordinator_host('127.0.0.1', {own_port})"
        ))
        .await;
        for port in worker_ports {
            self.run(&format!("SELECT citus_add_node('127.0.0.1', {port})"))
                .await;
        }
    }

    /// Gives a role a password, and tells the coordinator to use it on every node.
    async fn let_in(&mut self, role: &str) {
        self.run(&format!(
            "ALTER ROLE {role} PASSWORD '{PASSWORD}';
             INSERT INTO pg_dist_authinfo VALUES (0, '{role}', 'password={PASSWORD}')"
        ))
        .await;
    }

    async fn run(&mut self, script: &str) {
        sql::execute_script(&mut self.admin, script)
            .await
            .unwrap_or_else(|error| panic!("{script}: {error}"));
    }

    async fn install(&self) {
        let owner = StoreOptions::new(self.coordinator.admin_options());
        let script = install::generate_install_script(self.mapping.as_deref(), &owner).await;
        install::execute_install_script(&owner, &script.unwrap(), &demo())
            .await
            .unwrap();
    }

    fn login(&self, role: &str) -> PgConnectOptions {
        self.coordinator.admin_options().username(role)
    }

    fn store(&self) -> ServiceStore {
        let mut options = StoreOptions::new(self.login("console"));
        options.policy = policy();
        options.environment = Some(demo());
        options.mapping.clone_from(&self.mapping);
        options.poll_within = Duration::from_mins(1);
        options.read_within = Duration::from_mins(1);
        ServiceStore::new(options)
    }
}

/// The one value of a query, as text.
async fn value(connection: &mut PgConnection, query: &str) -> String {
    sqlx::query_scalar(AssertSqlSafe(format!("SELECT ({query})::text")))
        .fetch_one(connection)
        .await
        .unwrap_or_else(|error| panic!("{query}: {error}"))
}

async fn record_of(store: &ServiceStore, text: &str) -> RecordId {
    let found = store
        .search_payments(&SearchTerm::Id(text.to_owned()))
        .await;
    found.unwrap().remove(0).id
}

/// A value as text, without what differs between two readings of the same rows: row versions, and the time of the reading.
fn comparable(value: &impl Debug) -> String {
    let changing = regex::Regex::new(r"[0-9a-f]{64}|\d{4}-\d\d-\d\dT[\d:.]+Z").unwrap();
    changing
        .replace_all(&format!("{value:#?}"), "")
        .into_owned()
}

/// What the console shows of the demo's tables, by name.
async fn shown(store: &ServiceStore) -> Vec<(String, String)> {
    store.connect().await.unwrap();
    let snapshot = crate::support::store::audited(store).await;
    assert_eq!(snapshot.failed_queries(), []);
    let mut shown = vec![
        ("stuck".to_owned(), comparable(&snapshot.stuck)),
        ("unknown".to_owned(), comparable(&snapshot.unknown)),
    ];
    for signal in [
        Signal::Stuck,
        Signal::Unknown,
        Signal::Outbox,
        Signal::Webhooks,
    ] {
        shown.push((
            format!("{signal:?}"),
            comparable(&snapshot.signal_count(signal)),
        ));
    }
    for report in &snapshot.rules {
        let orders: Vec<_> = report
            .violations()
            .iter()
            .map(|breach| &breach.order)
            .collect();
        assert!(!orders.is_empty(), "{report:?}");
        shown.push((report.rule.id.clone(), comparable(&orders)));
    }
    for payment in ["P-100", "P-102", "P-104"] {
        let id = record_of(store, payment).await;
        let facts = store.load_record_with_history(&id).await.unwrap().unwrap();
        shown.push((payment.to_owned(), comparable(&facts.detail.record)));
        shown.push((
            format!("timeline of {payment}"),
            comparable(&facts.timeline),
        ));
        shown.push((
            format!("case of {payment}"),
            comparable(&store.load_support_case(&id).await.unwrap()),
        ));
    }
    shown
}

#[tokio::test]
#[ignore = "needs the Citus extension"]
async fn the_demo_s_tables_show_what_they_showed_on_one_server() {
    let mut citus = Citus::start().await;
    citus
        .run(library::sql_file_text("reference/schema.sql").unwrap())
        .await;
    citus.run(include_str!("../fixtures/clean.sql")).await;
    for number in (1..=16).chain([20]) {
        let folder = env!("CARGO_MANIFEST_DIR");
        let file = format!("{folder}/tests/fixtures/violations/i{number:02}.sql");
        citus.run(&std::fs::read_to_string(file).unwrap()).await;
    }
    // The worker of this record would become stuck between the two readings on a slow machine.
    citus
        .run("UPDATE idempotency_keys SET locked_until = now() + interval '1 hour' WHERE key = 'k-103'")
        .await;
    // This event would become late between them, so it is late in both.
    citus
        .run("UPDATE outbox SET created_at = now() - interval '2 minutes' WHERE type = 'payment.receipt'")
        .await;
    citus.install().await;
    citus
        .run("CREATE ROLE console LOGIN IN ROLE unstuck_operator")
        .await;
    let on_one_server = Box::pin(shown(&citus.store())).await;

    citus.join().await;
    for statement in include_str!("../fixtures/citus/distribute.sql").lines() {
        citus.run(statement).await;
    }
    citus.install().await;
    // A worker does not know a role that is older than the cluster.
    citus
        .run("DROP ROLE console; CREATE ROLE console LOGIN IN ROLE unstuck_operator")
        .await;
    citus.let_in("console").await;
    let store = citus.store();
    for (before, now) in on_one_server.iter().zip(Box::pin(shown(&store)).await) {
        assert_eq!(*before, now);
    }
    assert_eq!(store.installed_schema_differences().await.unwrap(), [""; 0]);
}

/// A team's tables, distributed by tenant but not co-located. They are larger than what the console lets Citus copy to one server.
async fn with_a_team_s_tables() -> Citus {
    let mut citus = Citus::start().await;
    citus.join().await;
    citus.run(include_str!("../fixtures/citus/team.sql")).await;
    citus.mapping = Some(Arc::new(described(TEAM)));
    citus.install().await;
    citus
        .run(
            "CREATE ROLE console LOGIN IN ROLE unstuck_operator; CREATE ROLE service LOGIN IN ROLE unstuck_recoverer;
             GRANT SELECT, UPDATE ON requests, charges TO service; ALTER ROLE service SET timezone = 'Asia/Tokyo'",
        )
        .await;
    citus.let_in("console").await;
    citus.let_in("service").await;
    citus
}

const TEAM: &str = include_str!("../fixtures/citus/team.toml");

/// What the service writes when it finishes a request.
fn finish(key: &str) -> String {
    format!(
        "UPDATE requests SET state = 'done', charge_ref = 'ch_{key}' WHERE tenant = 'acme' AND token = '{key}';
         UPDATE charges SET state = 'paid' WHERE tenant = 'acme' AND token = '{key}'"
    )
}

async fn decide(store: &ServiceStore, order: &str) {
    let id = record_of(store, order).await;
    found_paid(store, &id).await;
    let outcome = act(store, &id, RequestedAction::Resume).await;
    std::assert_matches!(outcome, Outcome::Done { .. });
}

async fn take(service: &mut PgConnection, key: &str) -> String {
    let take = format!(
        "SELECT concat_ws(': ', t.outcome, t.why) FROM unstuck.recoverer_open() d, unstuck.recoverer_take(d.id, 'pod-1') t WHERE d.key = '{key}'"
    );
    value(service, &take).await
}

#[tokio::test]
#[ignore = "needs the Citus extension"]
async fn a_decision_is_stored_taken_and_closed() {
    let mut citus = with_a_team_s_tables().await;
    let store = citus.store();
    let snapshot = store.poll().await.unwrap();
    assert_eq!(snapshot.stuck.value().unwrap().len(), 5);
    assert_eq!(
        snapshot
            .signal_count(Signal::Stuck)
            .unwrap()
            .count
            .lower_bound(),
        5
    );

    // The owner of the functions has no password yet.
    let first = record_of(&store, "order-a").await;
    let refused = format!("{:?}", act(&store, &first, RequestedAction::Note).await);
    assert!(
        refused.contains("pg_dist_authinfo") && refused.contains("unstuck_books"),
        "{refused}"
    );
    citus.let_in("unstuck_books").await;
    citus.install().await;
    let store = citus.store();
    let noted = act(&store, &first, RequestedAction::Note).await;
    std::assert_matches!(noted, Outcome::Done { .. });

    // Though the mapping has [finish], the rows are left to the service.
    decide(&store, "order-a").await;
    let unfinished = "SELECT count(*) FROM charges WHERE state = 'pending'";
    assert_eq!(value(&mut citus.admin, unfinished).await, "5");
    let mut service = citus.login("service").connect().await.unwrap();
    let lock = "BEGIN; SELECT 1 FROM requests WHERE tenant = 'acme' AND token = 'a' FOR UPDATE";
    sql::execute_script(&mut service, lock).await.unwrap();
    assert_eq!(take(&mut service, "a").await, "taken");
    sql::execute_script(&mut service, &finish("a"))
        .await
        .unwrap();
    let close = "SELECT concat_ws(': ', c.outcome, c.why) FROM unstuck.recoverer_close(1, 'pod-1', 'finished', 'paid') c";
    let too_early = value(&mut service, close).await;
    assert!(
        too_early.starts_with("conflict") && too_early.contains("Commit"),
        "{too_early}"
    );
    sql::execute_script(&mut service, "COMMIT").await.unwrap();
    assert_eq!(value(&mut service, close).await, "done");

    // A write that changes no value still makes a decision out of date.
    decide(&store, "order-b").await;
    citus
        .run("UPDATE requests SET state = state WHERE token = 'b'")
        .await;
    let stale = take(&mut service, "b").await;
    assert!(
        stale.starts_with("refused") && stale.contains("row changed after the decision"),
        "{stale}"
    );

    // A decision closes when the rows agree with it, whoever wrote them.
    decide(&store, "order-c").await;
    citus.run(&finish("c")).await;
    let open = "SELECT string_agg(key, ',') FROM unstuck.recoverer_open()";
    assert_eq!(value(&mut service, open).await, "b");
    act(&store, &first, RequestedAction::Note).await;
    let state = "SELECT state FROM unstuck.decision WHERE key = 'c'";
    assert_eq!(value(&mut citus.admin, state).await, "finished");

    // A lease that is taken between plan and apply stops the decision.
    let id = record_of(&store, "order-d").await;
    let (armed, _) = arm(RequestedAction::Resume, &found_paid(&store, &id).await);
    citus
        .run("UPDATE requests SET lease_end = now() + interval '1 hour' WHERE token = 'd'")
        .await;
    let outcome = store.execute_guarded_change(armed).await;
    std::assert_matches!(outcome, Outcome::Conflict { .. });
    let live = "SELECT c.why FROM unstuck.target_of('acme', 'd', NULL) t, \
        unstuck.check_record(jsonb_build_object('version', t.version), t) c";
    assert!(
        value(&mut citus.admin, live)
            .await
            .contains("holds the lease")
    );

    // Another tenant's shard has a payment of this order.
    let id = record_of(&store, "order-e").await;
    let (armed, _) = arm(RequestedAction::Resume, &found_paid(&store, &id).await);
    citus
        .run("UPDATE charges SET order_no = 'order-e' WHERE id = 1000")
        .await;
    let outcome = store.execute_guarded_change(armed).await;
    std::assert_matches!(&outcome, Outcome::Refused { why } if why.contains("already paid"));
    assert_eq!(
        value(&mut citus.admin, "SELECT count(*) FROM unstuck.decision").await,
        "3"
    );
    assert_eq!(store.installed_schema_differences().await.unwrap(), [""; 0]);

    // Without a worker nothing is counted.
    citus.workers[0].kill_with_sigkill().unwrap();
    let away = store.poll().await.unwrap();
    assert!(
        away.signals
            .not_known_reason()
            .unwrap()
            .contains("tables is unreachable"),
        "{away:?}"
    );
}

#[tokio::test]
#[ignore = "needs the Citus extension"]
async fn doctor_and_init_see_the_shards() {
    let mut citus = with_a_team_s_tables().await;
    let url = citus.login("console").to_url_lossy().to_string();
    let place = Place::new()
        .with("UNSTUCK_DATABASE_URL", &url)
        .file("unstuck.toml", TEAM);
    let output = place.run(&["doctor", "--verbose"]).output;
    assert!(
        output.contains("table requests is not co-located with charges"),
        "{output}"
    );

    let by_order = "CREATE INDEX CONCURRENTLY ON charges (\"order_no\")";
    let lacks_it = async |store: ServiceStore| {
        let missing = store.missing_indexes().await.unwrap();
        missing.iter().any(|index| index.definition == by_order)
    };
    assert!(lacks_it(citus.store()).await);
    citus.run(by_order).await;
    assert!(!lacks_it(citus.store()).await);

    let store = citus.store();
    let mut inspector = discover::DatabaseInspector::open(&store).await.unwrap();
    let found = inspector.discover().await;
    let charges = found.tables.iter().find(|table| table.name == "charges");
    assert_eq!(charges.unwrap().rows.to_string(), "10005");
}
