//! PgBouncer is noticed without a setting, is outlived, and what others keep on its connections stays.

use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use demo::cluster::Cluster;
use engine::service_store::ServiceStore;
use guard::action::RequestedAction;
use guard::log::{Outcome, RefusedActionEvent};
use guard::record_history::RecordWithHistory;
use monitor::snapshot::Signal;
use nix::sys::signal::Signal::{SIGUSR1, SIGUSR2};
use payments::ids::{Operator, RecordId};
use pgconnect::PgConnectionSettings;
use secrecy::SecretString;
use sqlx::postgres::{PgConnectOptions, PgSslMode};
use sqlx::{ConnectOptions as _, Connection as _, Executor as _, Row as _};
use store::options::StoreOptions;
use store::watch::background::BackgroundWorkOutcome;

use super::standby::until;
use crate::support::acting::{act, arm, found_paid};
use crate::support::cluster;
use crate::support::command::Place;
use crate::support::store::{Ground, Tables, demo, policy};

/// A running PgBouncer; it ends with this value.
struct Pooler {
    process: Child,
    command: Command,
    port: u16,
}

impl Pooler {
    /// Before a cluster, with one server connection for each role.
    fn start(cluster: &Cluster, user: &str, mode: &str) -> Self {
        let sockets = cluster.directory().expect("a cluster of our own").join("s");
        let port = std::net::TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap()
            .port();
        let users = sockets.join("users.txt");
        std::fs::write(&users, format!("\"{user}\" \"\"\n")).unwrap();
        let settings = format!(
            "[databases]\n* = host={} port={}\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\n\
             unix_socket_dir =\nauth_type = trust\nauth_file = {}\npool_mode = {mode}\ndefault_pool_size = 1\n\
             server_reset_query =\n",
            sockets.display(),
            cluster.tcp_port_and_password().unwrap().0,
            users.display()
        );
        let file = sockets.join("pgbouncer.ini");
        std::fs::write(&file, settings).unwrap();
        let owner = std::fs::metadata(&sockets).unwrap();
        let program = ["/usr/sbin/pgbouncer", "/usr/bin/pgbouncer"]
            .into_iter()
            .find(|path| Path::new(path).exists());
        let program = program
            .expect("this test needs PgBouncer: apt-get install pgbouncer (.ci/deep does it)");
        let mut command = Command::new(program);
        command
            .arg(&file)
            .current_dir(&sockets)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        if std::fs::metadata("/proc/self").unwrap().uid() != owner.uid() {
            command.uid(owner.uid()).gid(owner.gid());
        }
        Self {
            process: command.spawn().unwrap(),
            command,
            port,
        }
    }

    async fn wait_until_open(&self) {
        let address = ("127.0.0.1", self.port);
        while tokio::net::TcpStream::connect(address).await.is_err() {
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
    }

    fn store(&self, ground: &Ground) -> ServiceStore {
        let (user, name) = (&ground.login.name, ground.database.name());
        let address =
            SecretString::from(format!("postgres://{user}@127.0.0.1:{}/{name}", self.port));
        let mut options = StoreOptions::from_address(
            PgConnectionSettings::parse_with_environment(Some(&address), &|_| None).unwrap(),
        );
        options.policy = policy();
        options.environment = Some(demo());
        ServiceStore::new(options)
    }

    fn signal(&self, signal: nix::sys::signal::Signal) {
        nix::sys::signal::kill(
            nix::unistd::Pid::from_raw(self.process.id().try_into().unwrap()),
            signal,
        )
        .unwrap();
    }
}

impl Drop for Pooler {
    fn drop(&mut self) {
        self.process.kill().ok();
        self.process.wait().ok();
    }
}

#[tokio::test]
async fn a_pooler_in_transaction_mode_is_served_and_others_keep_their_statements() {
    let cluster = cluster::own().await;
    let ground = Ground::on_cluster(&cluster, Tables::Installed).await;
    let (user, name) = (&ground.login.name, ground.database.name());
    let pooler = Pooler::start(&cluster, user, "transaction");
    let theirs = PgConnectOptions::new_without_pgpass()
        .host("127.0.0.1")
        .port(pooler.port)
        .username(user);
    let theirs = theirs
        .database(name)
        .ssl_mode(PgSslMode::Disable)
        .extra_float_digits(None)
        .application_name("theirs");
    let mut other = loop {
        match theirs.connect().await {
            Ok(connection) => break connection,
            Err(sqlx::Error::Io(_)) => {
                tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            }
            Err(why) => panic!("{why}"),
        }
    };
    other
        .execute("PREPARE sqlx_s_2 AS SELECT 41 + 1")
        .await
        .unwrap();

    let store = pooler.store(&ground);
    for _ in 0..3 {
        let snapshot = store.poll().await.unwrap();
        assert_eq!(
            snapshot
                .signal_count(Signal::Stuck)
                .map(|pulse| pulse.count.lower_bound()),
            Some(2)
        );
        while store.run_next_background_task().await.unwrap() != BackgroundWorkOutcome::Idle {}
    }
    assert_eq!(store.cached_server_info().unwrap().off, Vec::new());
    assert_eq!(store.cached_server_info().unwrap().read_only, None);
    let ids = ["k-106", "missing", "k-102"].map(|key| RecordId::new("acme", key));
    let records = Box::pin(store.load_records_with_history(&ids)).await;
    let id_of = |record: Option<RecordWithHistory>| Some(record?.detail.record.id);
    let found: Vec<_> = records.unwrap().into_iter().map(id_of).collect();
    assert_eq!(found, [Some(ids[0].clone()), None, Some(ids[2].clone())]);
    let event = RefusedActionEvent {
        operator: Operator::new("kim"),
        environment: "demo".to_owned(),
        what: "typed: rm".to_owned(),
        target: None,
    };
    store
        .log_refused_command(&event)
        .await
        .expect("a guarded call");

    let row = other.fetch_one("EXECUTE sqlx_s_2").await.unwrap();
    assert_eq!(
        row.get::<i32, _>(0),
        42,
        "the only server connection still has their statement"
    );
    let row = other
        .fetch_one("SELECT count(*) FROM pg_prepared_statements")
        .await
        .unwrap();
    assert_eq!(row.get::<i64, _>(0), 1, "and none of ours");
    other.close().await.unwrap();
}

#[tokio::test]
async fn a_pooler_with_one_connection_is_paused_and_restarted() {
    let cluster = cluster::own().await;
    for mode in ["transaction", "session"] {
        let ground = Ground::on_cluster(&cluster, Tables::Installed).await;
        let (user, name) = (&ground.login.name, ground.database.name());
        let mut pooler = Pooler::start(&cluster, user, mode);
        let address = SecretString::from(format!(
            "postgres://{user}@127.0.0.1:{}/{name}",
            pooler.port
        ));
        let store = ServiceStore::new(StoreOptions::from_address(
            PgConnectionSettings::parse_with_environment(Some(&address), &|_| None).unwrap(),
        ));
        let back = || {
            until(&store, |seen| {
                seen.signal_count(Signal::Stuck)
                    .is_some_and(|pulse| pulse.count.lower_bound() == 2)
            })
        };
        back().await;
        // The record is read in both modes. An action needs a connection of its own, and the session keeps the only one.
        match (
            mode,
            act(
                &store,
                &RecordId::new("acme", "k-102"),
                RequestedAction::Note,
            )
            .await,
        ) {
            ("transaction", Outcome::Done { .. }) => {}
            ("session", Outcome::Refused { why })
                if why.contains("pooler") && why.contains("Nothing was sent") => {}
            other => panic!("{other:?}"),
        }

        // A pause lets sessions go on, and holds transactions back.
        pooler.signal(SIGUSR1);
        if mode == "transaction" {
            while store.poll().await.is_ok() {}
            let why = store.poll().await.unwrap_err().to_string();
            assert!(why.contains("pooler is paused"), "{why}");
        } else {
            back().await;
        }
        pooler.signal(SIGUSR2);
        back().await;

        pooler.process.kill().unwrap();
        pooler.process.wait().unwrap();
        assert!(
            store
                .poll()
                .await
                .unwrap_err()
                .to_string()
                .contains("the connection was lost")
        );
        assert!(
            store
                .poll()
                .await
                .unwrap_err()
                .to_string()
                .contains("nothing is listening")
        );
        pooler.process = pooler.command.spawn().unwrap();
        back().await;
    }
}

#[tokio::test]
async fn a_batch_goes_through_a_pooler_in_one_message_and_an_error_stops_only_its_own_payment() {
    let cluster = cluster::own().await;
    let mut ground = Ground::on_cluster(&cluster, Tables::Installed).await;
    // The commit of the third payment fails. So does that of the first, unless it shares its message.
    ground
        .run(
            "INSERT INTO idempotency_keys (scope, key, fingerprint, status, recovery_point, locked_until, order_id, provider, provider_key, provider_ref, created_at)
             SELECT scope, 'k-' || n, fingerprint, status, recovery_point, locked_until, 'O-' || n, provider, 'pay:acme:k-' || n, 'ch_' || n, created_at
             FROM idempotency_keys, generate_series(201, 204) n WHERE key = 'k-106';
             INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, created_at)
             SELECT 'P-' || n, 'O-' || n, scope, 'k-' || n, provider, status, n, currency, created_at
             FROM payments, generate_series(201, 204) n WHERE key = 'k-106';
             CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE division_by_zero; END';
             CREATE CONSTRAINT TRIGGER fail AFTER UPDATE ON payments INITIALLY DEFERRED FOR EACH ROW
               WHEN (NEW.id = 'P-203' OR (NEW.id = 'P-201' AND current_query() !~ 'do_adopt.*do_adopt')) EXECUTE FUNCTION fail()",
        )
        .await;
    let pooler = Pooler::start(&cluster, &ground.login.name, "transaction");
    pooler.wait_until_open().await;
    let store = pooler.store(&ground);
    let mut changes = Vec::new();
    for number in 201..=204 {
        let record = found_paid(&store, &RecordId::new("acme", format!("k-{number}"))).await;
        changes.push(arm(RequestedAction::Resume, &record).0);
    }

    let outcomes = store.execute_guarded_changes(changes).await;
    std::assert_matches!(
        outcomes[..],
        [
            Outcome::Done { .. },
            Outcome::Done { .. },
            Outcome::Refused { .. },
            Outcome::Done { .. }
        ]
    );
    let paid = "SELECT string_agg(id, ' ' ORDER BY id) FROM payments WHERE id LIKE 'P-20_' AND status = 'succeeded'";
    assert_eq!(ground.text(paid).await, "P-201 P-202 P-204");
    let open_intents = "SELECT count(*) FROM unstuck.action_log i WHERE i.entry = 'intent' \
        AND NOT EXISTS (SELECT 1 FROM unstuck.action_log o WHERE o.intent_id = i.id)";
    assert_eq!(ground.number(open_intents).await, 0);
}

#[tokio::test]
async fn install_works_twice_through_a_pooler_in_transaction_mode() {
    let cluster = cluster::own().await;
    let mut ground = Ground::on_cluster(&cluster, Tables::Installed).await;
    let user = ground.login.name.clone();
    ground
        .run(&format!(
            "ALTER ROLE {} SUPERUSER",
            demo::sql::quote_identifier(&user)
        ))
        .await;
    let pooler = Pooler::start(&cluster, &user, "transaction");
    pooler.wait_until_open().await;
    let address = format!(
        "postgres://{user}@127.0.0.1:{}/{}",
        pooler.port,
        ground.database.name()
    );
    let place = Place::new().with("UNSTUCK_INSTALL_DATABASE_URL", &address);
    for _ in 0..2 {
        let ran = place.run(&["install", "--apply"]);
        assert_eq!(ran.code, 0, "{ran:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_teams_sql_is_installed_and_guarded_through_a_pooler() {
    use crate::support::generic_provider::{ChargeRequest, ChargeStatus, Provider};
    let cluster = cluster::own().await;
    let mut ground = Ground::on_cluster(&cluster, Tables::Plain).await;
    let (user, provider) = (ground.login.name.clone(), Provider::start().await);
    let quoted = demo::sql::quote_identifier(&user);
    // The third customer's account is missing from the credit, which has to stop that payment alone.
    let tables = format!(
        "ALTER ROLE {quoted} SUPERUSER; CREATE SCHEMA wallet; ALTER ROLE {quoted} SET search_path = wallet; SET search_path = wallet; {}
         INSERT INTO accounts (owner) SELECT 'c-' || n FROM generate_series(1, 4) n;
         INSERT INTO payments SELECT n, 'c-' || n, 'k-' || n, 100 * n, 'EUR', 'pending', NULL, now() - interval '1 hour' FROM generate_series(1, 4) n;",
        include_str!("../../examples/ledger/schema.sql")
    );
    ground.run(&tables).await;
    for n in 1..=4 {
        let request = ChargeRequest {
            idempotency_key: format!("k-{n}"),
            amount: 100 * n,
            order_id: None,
        };
        provider.add(&format!("ch_{n}"), request, ChargeStatus::Succeeded, 60);
    }
    let pooler = Pooler::start(&cluster, &user, "transaction");
    pooler.wait_until_open().await;
    let address = format!(
        "postgres://{user}@127.0.0.1:{}/{}",
        pooler.port,
        ground.database.name()
    );
    let configuration = include_str!("../../examples/ledger/unstuck.toml")
        .replace("PROVIDER_URL", provider.address())
        .replace(
            "WHERE owner = {payment.customer}",
            "WHERE owner = {payment.customer} AND owner <> 'c-3'",
        );
    let place = Place::new()
        .with("UNSTUCK_INSTALL_DATABASE_URL", &address)
        .with("UNSTUCK_DATABASE_URL", &address)
        .with("UNSTUCK_PROVIDER_KEY", "test_1")
        .file("unstuck.toml", &configuration);
    let installed = place.run(&[
        "install",
        "--apply",
        "--environment",
        "staging",
        "--kind",
        "staging",
    ]);
    assert_eq!(installed.code, 0, "{installed:?}");

    let planned = place.run(&["resume", "--all", "--json"]).json();
    let plan = planned["plan"]
        .as_str()
        .unwrap_or_else(|| panic!("{planned}"));
    let applied = place.run(&[
        "resume",
        "--apply",
        plan,
        "--act",
        "--reason",
        "The workers were killed",
        "--ticket",
        "INC-1",
    ]);
    let credits = "SELECT string_agg(cents::text, ' ' ORDER BY owner) FROM wallet.accounts WHERE owner <> 'bank'";
    assert_eq!(ground.text(credits).await, "100 200 0 400", "{applied:?}");
}
