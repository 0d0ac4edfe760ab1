//! The throw-away PostgreSQL goes away on every way out, comes back after a kill, and is only ever ours.

use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use demo::cluster::{
    Cluster, ClusterError, ClusterOptions, PostgresBinarySearch, PostgresServerSource, is_bundled,
};
use sqlx::ConnectOptions;

use crate::support::cluster::{number, options, own};
use crate::support::{PATIENCE, now};

fn server_runs_on(directory: &Path) -> bool {
    let data = directory.join("data").display().to_string();
    std::fs::read_dir("/proc")
        .into_iter()
        .flatten()
        .filter_map(Result::ok)
        .any(|entry| {
            std::fs::read(entry.path().join("cmdline"))
                .is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(&data))
        })
}

#[tokio::test]
async fn dropping_it_stops_the_server_and_removes_the_directory() {
    let cluster = own().await;
    let directory = cluster.directory().unwrap();
    assert_eq!(number(&cluster.admin_options()).await, 42);
    assert!(server_runs_on(&directory));
    drop(cluster);
    assert!(!directory.exists());
    assert!(!server_runs_on(&directory));
}

#[tokio::test]
async fn a_dead_parent_is_cleaned_up_after_by_the_supervisor() {
    let cluster = own().await;
    let directory = cluster.directory().unwrap();
    cluster.freeze_server().await.unwrap(); // a frozen server must go, too
    tokio::task::spawn_blocking(|| cluster.simulate_parent_process_crash())
        .await
        .unwrap()
        .unwrap();
    assert!(!directory.exists());
    assert!(!server_runs_on(&directory));
}

#[tokio::test]
async fn it_comes_back_after_a_kill_with_what_was_acknowledged() {
    let cluster = own().await;
    let database = cluster.create_database("killed").await.unwrap();
    let mut before = database.admin_options().connect().await.unwrap();
    sqlx::query("CREATE TABLE kept (id int)")
        .execute(&mut before)
        .await
        .unwrap();
    cluster.kill_with_sigkill().unwrap();
    let begun = now();
    while sqlx::query("SELECT 1").execute(&mut before).await.is_ok() {
        // The process behind this connection notices the end of its server a moment later.
        assert!(
            begun.elapsed() < PATIENCE,
            "a connection outlives the server"
        );
    }
    cluster.restart().await.unwrap();
    let mut after = database.admin_options().connect().await.unwrap();
    sqlx::query("SELECT id FROM kept")
        .execute(&mut after)
        .await
        .unwrap();
    cluster.freeze_server().await.unwrap();
    let frozen = sqlx::query("SELECT 1").execute(&mut after);
    assert!(
        tokio::time::timeout(std::time::Duration::from_millis(200), frozen)
            .await
            .is_err()
    );
    cluster.unfreeze_server().unwrap();
    assert_eq!(number(&database.admin_options()).await, 42);
}

#[tokio::test]
#[cfg_attr(
    not(all(
        feature = "bundled-postgres",
        target_arch = "x86_64",
        target_os = "linux",
        target_env = "gnu"
    )),
    ignore = "needs the bundled PostgreSQL"
)]
async fn with_the_systems_programs_hidden_the_bundled_server_runs_and_says_so() {
    assert!(is_bundled());
    let hidden = ClusterOptions {
        programs: PostgresBinarySearch::Hidden,
        server_url: None,
        ..options()
    };
    let cluster = Cluster::start(hidden).await.unwrap();
    assert_eq!(
        number(
            &cluster
                .create_database("bundled")
                .await
                .unwrap()
                .admin_options()
        )
        .await,
        42
    );
    std::assert_matches!(
        cluster.server_source(),
        PostgresServerSource::Bundled { .. }
    );
    assert!(
        cluster
            .server_source()
            .to_string()
            .ends_with("(bundled, no server timeouts)")
    );
    assert!(!cluster.server_source().supports_server_timeouts());
}

#[tokio::test]
async fn a_server_of_somebody_is_worked_on_only_in_databases_of_our_own() {
    let host = own().await;
    let (port, password) = host.tcp_port_and_password().unwrap();
    let url = format!("postgres://postgres:{password}@127.0.0.1:{port}/postgres?sslmode=disable");
    let guest = Cluster::start(ClusterOptions {
        server_url: Some(url),
        ..ClusterOptions::default()
    })
    .await
    .unwrap();
    std::assert_matches!(guest.server_source(), PostgresServerSource::Server { .. });
    std::assert_matches!(guest.kill_with_sigkill(), Err(ClusterError::NotOurs));
    let mut database = guest.create_database("guest").await.unwrap();
    let login = database
        .create_login("guest", &["pg_read_all_data"])
        .await
        .unwrap();
    assert_eq!(number(&database.login_options(&login)).await, 42);
    let mut watcher = host.admin_options().connect().await.unwrap();
    let left = "SELECT count(*) FROM (SELECT datname::text AS name FROM pg_database UNION ALL SELECT rolname::text FROM pg_roles) AS all_names WHERE name LIKE 'unstuck_lab_%' OR name LIKE 'guest_%'";
    assert_eq!(
        sqlx::query_scalar::<_, i64>(left)
            .fetch_one(&mut watcher)
            .await
            .unwrap(),
        2
    );
    drop(database);
    assert_eq!(
        sqlx::query_scalar::<_, i64>(left)
            .fetch_one(&mut watcher)
            .await
            .unwrap(),
        0
    );
}

#[tokio::test]
#[ignore = "a process that other tests start"]
async fn a_cluster_is_held_open_when_another_test_asks() {
    let cluster = own().await;
    let directory = cluster.directory().unwrap_or_default();
    println!("\nheld at {}", directory.display());
    tokio::time::sleep(Duration::from_mins(10)).await;
}

/// A process of its own with a cluster, and the cluster's directory.
fn holder() -> (Child, PathBuf) {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args([
            "--ignored",
            "--exact",
            "--nocapture",
            "deep::cluster::a_cluster_is_held_open_when_another_test_asks",
        ])
        .env_remove("UNSTUCK_LAB_SERVER_URL")
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let directory = lines
        .map_while(Result::ok)
        .find_map(|line| line.strip_prefix("held at ").map(PathBuf::from))
        .unwrap();
    (child, directory)
}

async fn until(what: &str, holds: impl Fn() -> bool) {
    let wait = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    assert!(
        tokio::time::timeout(Duration::from_mins(1), wait)
            .await
            .is_ok(),
        "{what}"
    );
}

#[tokio::test]
async fn kill_9_of_the_process_leaves_nothing_behind() {
    let (mut child, directory) = holder();
    assert!(directory.is_dir() && server_runs_on(&directory));
    child.kill().unwrap();
    child.wait().unwrap();
    until("the directory goes", || !directory.exists()).await;
    until("the server goes", || !server_runs_on(&directory)).await;
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_next_start_cleans_up_what_a_killed_supervisor_could_not() {
    let (mut child, directory) = holder();
    let supervisors: Vec<i32> = std::fs::read_dir("/proc")
        .unwrap()
        .filter_map(Result::ok)
        .filter_map(|entry| {
            let line = std::fs::read(entry.path().join("cmdline")).ok()?;
            let line = String::from_utf8_lossy(&line).into_owned();
            let watches = line.contains("unstuck-lab-supervisor")
                && line.contains(&directory.display().to_string());
            watches.then(|| entry.file_name().to_str()?.parse().ok())?
        })
        .collect();
    assert_eq!(supervisors.len(), 1);
    nix::sys::signal::kill(
        nix::unistd::Pid::from_raw(supervisors[0]),
        nix::sys::signal::Signal::SIGKILL,
    )
    .unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    drop(own().await);
    // Another test's start may be the one that sweeps.
    until("the directory goes", || !directory.exists()).await;
    until("the server goes", || !server_runs_on(&directory)).await;
}

#[tokio::test]
async fn the_consoles_database_url_is_never_touched() {
    let canary = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    canary.set_nonblocking(true).unwrap();
    let port = canary.local_addr().unwrap().port().to_string();
    let tests = [
        "deep::cluster::dropping_it_stops_the_server_and_removes_the_directory",
        "deep::lab::environment::the_consoles_login_may_read_and_not_write",
    ];
    let ran = Command::new(std::env::current_exe().unwrap())
        .arg("--exact")
        .args(tests)
        .env(
            "UNSTUCK_DATABASE_URL",
            format!("postgres://somebody@127.0.0.1:{port}/production"),
        )
        .env(
            "DATABASE_URL",
            format!("postgres://somebody@127.0.0.1:{port}/production"),
        )
        .envs([
            ("PGHOST", "127.0.0.1"),
            ("PGUSER", "somebody"),
            ("PGDATABASE", "production"),
            ("PGPORT", port.as_str()),
        ])
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&ran.stdout);
    assert!(
        ran.status.success() && output.contains(" 2 passed"),
        "{output}"
    );
    assert_eq!(
        canary.accept().unwrap_err().kind(),
        std::io::ErrorKind::WouldBlock,
        "somebody connected"
    );
}
