//! A streaming standby says how old its data is, that it was promoted, and that its clock jumped.

use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use demo::cluster::{Cluster, PostgresServerSource};
use demo::world::{DemoEnvironment, DemoEnvironmentOptions};
use engine::service_store::ServiceStore;
use engine::watch::rule_checker::{RuleChecker, RunKind};
use guard::action::RequestedAction;
use guard::log::Outcome;
use monitor::alarm::{self, AlarmThresholds, Level};
use monitor::snapshot::{Signal, Snapshot};
use payments::cause::DoubleChargeCause;
use payments::ids::RecordId;
use payments::time::{Seconds, age};
use pgconnect::PgConnectionSettings;
use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection, PgConnection};
use store::options::StoreOptions;

use crate::support::acting::{act, described};
use crate::support::cluster;
use crate::support::command::{Place, Ran};
use crate::support::keys::Key;
use crate::support::launch::Launch;
use crate::support::store::{Ground, Tables};
use crate::support::team::Team;
use crate::support::terminal::step;

/// The data warning of a standby that is behind its primary.
const LAGGING: &str = "this standby shows the primary's data";

/// A streaming copy of a cluster; it ends with this value, its files with the cluster.
struct Standby {
    programs: PathBuf,
    data: PathBuf,
    port: u16,
    variables: Vec<(&'static str, PathBuf)>,
}

impl Standby {
    fn from_cluster(cluster: &Cluster, variables: Vec<(&'static str, PathBuf)>) -> Option<Self> {
        let PostgresServerSource::System { path, .. } = cluster.server_source() else {
            return None;
        };
        // `initdb` may be a link; the other programs stand where it points to.
        let programs = std::fs::canonicalize(path.join("initdb"))
            .ok()?
            .parent()?
            .to_owned();
        let sockets = cluster.directory()?.join("s");
        let port = std::net::TcpListener::bind("127.0.0.1:0")
            .ok()?
            .local_addr()
            .ok()?
            .port();
        let standby = Self {
            programs,
            data: sockets.join("standby"),
            port,
            variables,
        };
        let primary = cluster.tcp_port_and_password()?.0.to_string();
        let sockets_text = sockets.display().to_string();
        standby.run(
            "pg_basebackup",
            &sockets,
            &[
                "-h",
                &sockets_text,
                "-p",
                &primary,
                "-U",
                "postgres",
                "-R",
                "-c",
                "fast",
                "-N",
            ],
        );
        let settings = format!(
            "-p {port} -k {sockets_text} -c listen_addresses='' -c max_connections=300 -c fsync=off"
        );
        standby.run(
            "pg_ctl",
            &sockets,
            &["start", "-w", "-l", "/dev/null", "-o", &settings],
        );
        Some(standby)
    }

    /// Runs a program as the owner of the primary's files.
    fn run(&self, program: &str, sockets: &Path, words: &[&str]) {
        let owner = std::fs::metadata(sockets).unwrap();
        let mut command = Command::new(self.programs.join(program));
        command
            .arg("-D")
            .arg(&self.data)
            .args(words)
            .env_clear()
            .current_dir(sockets)
            .stdin(Stdio::null());
        if std::fs::metadata("/proc/self").unwrap().uid() != owner.uid() {
            command.uid(owner.uid()).gid(owner.gid());
        }
        command.envs(self.variables.clone());
        let ran = command.stdout(Stdio::null()).status().unwrap();
        assert!(ran.success(), "{program}: {ran}");
    }

    fn reach(&self, options: PgConnectOptions) -> PgConnectOptions {
        options.port(self.port)
    }
}

impl Drop for Standby {
    fn drop(&mut self) {
        let sockets = self.data.parent().unwrap().to_owned();
        self.run("pg_ctl", &sockets, &["stop", "-m", "immediate"]);
    }
}

/// The variables of a program whose wall clock is off by what a file says.
fn clock_by(offset: &Path) -> Vec<(&'static str, PathBuf)> {
    let library = PathBuf::from(format!(
        "/usr/lib/{}-linux-gnu/faketime/libfaketime.so.1",
        std::env::consts::ARCH
    ));
    assert!(
        library.exists(),
        "this test needs libfaketime: apt-get install libfaketime (.ci/deep does it)"
    );
    vec![
        ("LD_PRELOAD", library),
        ("FAKETIME_TIMESTAMP_FILE", offset.into()),
        ("FAKETIME_NO_CACHE", "1".into()),
    ]
}

async fn run_sql(server: &mut PgConnection, what: &'static str) {
    sqlx::query(what).execute(server).await.unwrap();
}

/// Polls until there is a picture, and it is as wanted.
pub async fn until(store: &ServiceStore, wanted: impl Fn(&Snapshot) -> bool) -> Snapshot {
    for _ in 0..600 {
        if let Some(snapshot) = store.poll().await.ok().filter(&wanted) {
            return snapshot;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    panic!("{:?}", store.poll().await)
}

#[tokio::test]
async fn a_standby_says_how_old_it_is_and_after_its_promotion_waits_for_a_payment() {
    let primary = cluster::own().await;
    let mut ground = Ground::on_cluster(&primary, Tables::Installed).await;
    let standby = Standby::from_cluster(&primary, Vec::new()).expect("the system's PostgreSQL");
    let login = standby.reach(PgConnectOptions::from_str(&ground.url()).unwrap());
    let mut options = StoreOptions::new(login);
    options.environment = ground.options().environment;
    let store = ServiceStore::new(options);
    store.connect().await.unwrap();
    let mut server = standby
        .reach(ground.database.admin_options())
        .connect()
        .await
        .unwrap();

    // Nothing is written, and that is no delay, however long it lasts.
    until(&store, |snapshot| {
        snapshot.warnings.is_empty() && snapshot.behind == Seconds(0)
    })
    .await;

    let (host, port) = (standby.data.parent().unwrap().display(), standby.port);
    let address = format!(
        "host={host} port={port} user={} dbname={}",
        ground.login.name,
        ground.database.name()
    );
    let place = Place::new().with("UNSTUCK_DATABASE_URL", &address);
    let queries = [
        &["show", "acme", "k-100"][..],
        &["show", "acme", "new"],
        &["triage", "O-100"],
        &["triage", "new"],
    ];
    let ask = || queries.map(|words| place.run(words));
    let tells_delay = |ran: &Ran| {
        [&ran.output, &ran.complained]
            .iter()
            .any(|text| text.contains("NOT KNOWN: this standby"))
    };
    assert!(!ask().iter().any(tells_delay));

    let mut console = Launch::unstuck(&[])
        .env("UNSTUCK_DATABASE_URL", &address)
        .size(200, 50)
        .start();
    console.wait_for(r"data \d s old");

    let before = Seconds(1).before(
        until(&store, |snapshot| snapshot.behind == Seconds(0))
            .await
            .db_now,
    );
    run_sql(&mut server, "SELECT pg_wal_replay_pause()").await;
    ground.run("UPDATE payments SET updated_at = now()").await;
    let late = until(&store, |snapshot| !snapshot.warnings.is_empty()).await;
    assert!(
        Seconds(10) < late.behind && late.behind <= age(before, late.db_now),
        "{:?}",
        late.behind
    );
    console.wait_for(LAGGING);
    assert!(
        late.warnings[0].what.contains(LAGGING),
        "{:?}",
        late.warnings
    );
    for ran in ask() {
        assert!(ran.code == 3 && tells_delay(&ran), "{ran:?}");
    }
    let others = store
        .find_orders_with_same_cause(DoubleChargeCause::GlobalKey, late.db_now)
        .await
        .unwrap_err()
        .to_string();
    assert!(
        others.contains("NOT KNOWN: this standby"),
        "no list and no refund sheet is made of old rows: {others}"
    );
    run_sql(&mut server, "SELECT pg_wal_replay_resume()").await;
    until(&store, |snapshot| snapshot.warnings.is_empty()).await;

    run_sql(&mut server, "SELECT pg_promote()").await;
    let promoted = until(&store, |snapshot| !snapshot.warnings.is_empty()).await;
    assert!(
        promoted.warnings[0]
            .what
            .contains("this standby was promoted at"),
        "{:?}",
        promoted.warnings
    );
    assert!(
        alarm::compute_alarms_for_snapshot(&promoted, &AlarmThresholds::new()).level
            >= Level::NotKnown
    );
    console.wait_for("this standby was promoted at");
    for _ in 0..3 {
        assert!(
            !store.poll().await.unwrap().warnings.is_empty(),
            "nobody writes here yet"
        );
    }
    let pay = "INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency)
        SELECT id, id, 'acme', id, 'stripe', 'created', 500, 'EUR' FROM md5(random()::text) AS id";
    run_sql(&mut server, pay).await;
    let back = crate::support::store::checked(&store).await;
    assert_eq!((back.behind, back.warnings), (Seconds(0), Vec::new()));
    // The console polls at its own pace, and the service goes on.
    for tries in 0.. {
        if !console.screen().contains("promoted") {
            break;
        }
        assert!(tries < 120, "{}", console.screen());
        run_sql(&mut server, pay).await;
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    console.wait_for(r"data \d s old");
    until(&store, |_| store.cached_server_info().is_none()).await;
    let outcome = act(
        &store,
        &RecordId::new("acme", "k-102"),
        RequestedAction::Note,
    )
    .await;
    std::assert_matches!(outcome, Outcome::Done { .. });
    server.close().await.unwrap();
}

#[tokio::test]
async fn after_a_failover_the_console_finds_the_new_primary_and_acts_there() {
    let primary = cluster::own().await;
    let ground = Ground::on_cluster(&primary, Tables::Installed).await;
    let standby = Standby::from_cluster(&primary, Vec::new()).expect("the system's PostgreSQL");
    let (host, port) = (
        standby.data.parent().unwrap().display(),
        primary.tcp_port_and_password().unwrap().0,
    );
    let (user, name, other) = (&ground.login.name, ground.database.name(), standby.port);
    let both = format!(
        "host={host},{host} port={port},{other} user={user} dbname={name} target_session_attrs=primary"
    );
    let store = ServiceStore::new(StoreOptions::from_address(
        PgConnectionSettings::parse_with_environment(Some(&both.into()), &|_| None).unwrap(),
    ));
    let counted = |seen: &Snapshot| {
        seen.signal_count(Signal::Stuck)
            .is_some_and(|pulse| pulse.count.lower_bound() == 2)
    };
    until(&store, counted).await;
    primary.kill_with_sigkill().unwrap();
    while store.poll().await.is_ok() {}
    let why = store.poll().await.unwrap_err().to_string();
    assert!(why.contains("is a standby"), "{why}");
    run_sql(
        &mut standby
            .reach(ground.database.admin_options())
            .connect()
            .await
            .unwrap(),
        "SELECT pg_promote()",
    )
    .await;
    let back = until(&store, counted).await;
    assert_eq!((back.behind, back.warnings), (Seconds(0), Vec::new()));
    let outcome = act(
        &store,
        &RecordId::new("acme", "k-102"),
        RequestedAction::Note,
    )
    .await;
    std::assert_matches!(outcome, Outcome::Done { .. });
}

#[tokio::test]
async fn a_clock_that_jumps_is_reported_and_hides_no_breach() {
    let primary = cluster::own().await;
    let ground = Ground::on_cluster(&primary, Tables::Installed).await;
    let offset = primary.directory().unwrap().join("s/offset");
    let set = |to: &str| std::fs::write(&offset, to).unwrap();
    set("+0");
    let copy = Standby::from_cluster(&primary, clock_by(&offset)).expect("the system's PostgreSQL");
    let mut server = copy
        .reach(ground.database.admin_options())
        .connect()
        .await
        .unwrap();
    run_sql(&mut server, "SELECT pg_promote()").await;
    let mut options = StoreOptions::new(copy.reach(ground.database.login_options(&ground.login)));
    options.poll_within = Duration::from_secs(20);
    let store = ServiceStore::new(options);
    // The first connection to a server that has just been promoted may be lost.
    assert_eq!(until(&store, |_| true).await.warnings, []);
    set("+2h");
    let checker = RuleChecker::default();
    let mut ahead = store.poll().await.unwrap();
    Box::pin(checker.run(&store, &ahead, RunKind::Console)).await;
    let ahead = ahead.warnings.remove(0).what;
    assert!(
        ahead.contains("the database's clock jumped") && ahead.contains("ahead"),
        "{ahead}"
    );
    set("+0");
    demo::sql::execute_script(&mut server, include_str!("../fixtures/violations/i01.sql"))
        .await
        .unwrap();
    let mut back = store.poll().await.unwrap();
    Box::pin(checker.run(&store, &back, RunKind::Console)).await;
    checker.add_to_snapshot(&store, &mut back);
    assert!(
        back.warnings[0].what.ends_with("back."),
        "{:?}",
        back.warnings
    );
    assert_eq!(
        back.rules[0].violations().len(),
        1,
        "it was written before the time that windows had read to"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn when_the_clock_of_this_machine_jumps_the_console_goes_on_and_compares_no_wrong_hour() {
    let demo = Box::pin(DemoEnvironment::start_on_cluster(
        cluster::shared().await,
        DemoEnvironmentOptions::without_traffic(None),
    ))
    .await
    .unwrap();
    // With a charge of the last minutes, the charges are compared every minute.
    demo.provider_control().refund(
        &demo
            .provider_control()
            .create_orphan_charge("ord_1", 100, "EUR")
            .id,
    );
    let team = Team::for_demo(&demo).await;
    let offset = team.folder.path().join("offset");
    std::fs::write(&offset, "+0").unwrap();
    let launch = team.console(&[]).env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    let mut console = clock_by(&offset)
        .into_iter()
        .fold(launch, |launch, (name, value)| launch.env(name, value))
        .start();
    console.wait_for(r"charges at \S+ match our payments");
    console.press(Key::Char('1'));
    std::fs::write(&offset, "-2h").unwrap();
    console.wait_for_within(
        r"clocks[\s│]+of[\s│]+this[\s│]+machine[\s│]+and",
        Duration::from_mins(7),
    );
    for digit in "2345683452".chars() {
        console.press(Key::Char(digit));
        step(&mut console, &format!(r"\[{digit} "));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_scan_gives_way_to_a_migration_that_the_standby_replays() {
    const MAPPING: &str = r#"
        [schemas.shop.tables.payments]
        from = "public.pays"
        id = "id"
        amount = "cents"
        currency = { value = "EUR" }
        status = "state"
        open = ["open"]
        succeeded = ["paid"]
        failed = ["failed"]
        created_at = "made"
    "#;
    let primary = cluster::own().await;
    let mut ground = Ground::on_cluster(&primary, Tables::Plain).await;
    ground
        .run(
            "CREATE TABLE pays (id int PRIMARY KEY, cents bigint, state text, made timestamptz);
             INSERT INTO pays SELECT n, 900, 'failed', now() - interval '7 days' FROM generate_series(1, 40000) n;
             CREATE TABLE brake (seconds int); GRANT SELECT ON pays, brake TO PUBLIC;
             CREATE FUNCTION slowly(id int) RETURNS boolean STABLE COST 1 LANGUAGE plpgsql AS
               'BEGIN IF id = 20000 THEN PERFORM pg_sleep(seconds) FROM public.brake; END IF; RETURN true; END';
             ALTER TABLE pays ENABLE ROW LEVEL SECURITY; CREATE POLICY slow ON pays USING (slowly(id)); ANALYZE",
        )
        .await;
    let standby = Standby::from_cluster(&primary, Vec::new()).expect("the system's PostgreSQL");
    let login = standby.reach(PgConnectOptions::from_str(&ground.url()).unwrap());
    let mut options = StoreOptions::new(login);
    options.mapping = Some(Arc::new(described(MAPPING)));
    let store = Arc::new(ServiceStore::new(options));
    store.poll().await.unwrap();
    let admin = standby.reach(ground.database.admin_options());
    let mut server = admin.connect().await.unwrap();
    let mut wait_for = async |query: &'static str| {
        let exists = || sqlx::query_scalar::<_, bool>(query);
        while !exists().fetch_one(&mut server).await.unwrap() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    ground.run("INSERT INTO brake VALUES (600)").await;
    wait_for("SELECT EXISTS (SELECT FROM brake)").await;

    let background = Arc::clone(&store);
    let scanning = tokio::spawn(async move { background.run_next_background_task().await });
    let sleeping = "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep')";
    tokio::time::timeout(Duration::from_mins(2), wait_for(sleeping))
        .await
        .expect("a scan");
    ground
        .run("ALTER TABLE pays ADD note text, DISABLE ROW LEVEL SECURITY")
        .await;
    scanning.await.unwrap().unwrap();

    let snapshot = store.poll().await.unwrap();
    let why = snapshot.signals.not_known_reason().unwrap();
    assert!(
        why.contains("another session waited to lock the table"),
        "{why}"
    );
}
