//! One throw-away cluster for the whole test binary, a fresh marked database per test.
//!
//! `cargo test` runs all tests in one process: one server, started by the first test that asks. Under
//! `cargo nextest` every test is a process and starts its own (1.5 s each): correct, but slower, which
//! is why the README's test command is plain `cargo test`.
//! The static is never dropped; the cluster's supervising child takes the server away when we exit.

use std::ops::{Deref, DerefMut};

use demo::cluster::{
    Cluster, ClusterOptions, StatementLogging, SynchronousCommit, TemporaryDatabase,
};
use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};
use tokio::sync::OnceCell;

use super::database_watch::LogGuard;

static SHARED: OnceCell<Cluster> = OnceCell::const_new();

/// The cluster all tests share: every statement logged, acknowledged commits survive `kill -9`.
/// Tests that kill, freeze or stop a server start their own with [`own`].
pub async fn shared() -> &'static Cluster {
    SHARED.get_or_init(own).await
}

/// A cluster for one test alone.
pub async fn own() -> Cluster {
    Cluster::start(options())
        .await
        .expect("a throw-away PostgreSQL")
}

/// What the tests ask of a cluster.
pub fn options() -> ClusterOptions {
    ClusterOptions {
        // The tests read the log of their server, connect to its port and kill it, so they always start their own.
        server_url: None,
        log_statements: StatementLogging::All,
        synchronous_commit: SynchronousCommit::On,
        settings: vec![
            ("max_connections".to_owned(), "300".to_owned()),
            // Says where one session ends and the next of the same process number begins.
            ("log_connections".to_owned(), "on".to_owned()),
        ],
        ..ClusterOptions::from_env()
    }
}

/// A database whose server's statement log is checked when it is dropped, so that no test can forget the check.
pub struct WatchedDatabase {
    database: TemporaryDatabase,
    _log: LogGuard,
}

impl Deref for WatchedDatabase {
    type Target = TemporaryDatabase;

    fn deref(&self) -> &TemporaryDatabase {
        &self.database
    }
}

impl DerefMut for WatchedDatabase {
    fn deref_mut(&mut self) -> &mut TemporaryDatabase {
        &mut self.database
    }
}

/// An empty database of this test's own, removed when dropped.
pub async fn fresh_database(test: &str) -> WatchedDatabase {
    let cluster = shared().await;
    let database = cluster.create_database(test).await;
    WatchedDatabase {
        database: database.expect("a database of our own"),
        _log: LogGuard::over(cluster),
    }
}

/// A database with what `prepare` puts into it. On the shared server it is prepared once and copied from then on.
///
/// `prepare` must leave no connection open: the server refuses to copy a database that somebody uses.
pub async fn prepared(
    cluster: &Cluster,
    template: &OnceCell<TemporaryDatabase>,
    purpose: &str,
    prepare: impl AsyncFn(&TemporaryDatabase),
) -> TemporaryDatabase {
    let make = async |purpose: &str| {
        let database = cluster
            .create_database(purpose)
            .await
            .expect("a database of our own");
        prepare(&database).await;
        database
    };
    // A template is never dropped: it may only stand on a server that goes away with us.
    let is_shared = SHARED
        .get()
        .is_some_and(|shared| std::ptr::eq(shared, cluster));
    if !is_shared {
        return make(purpose).await;
    }
    let template = template.get_or_init(|| make("a template")).await;
    cluster
        .copy_database(template, purpose)
        .await
        .expect("a copy of the template")
}

/// Connects and asks for 42.
pub async fn number(options: &PgConnectOptions) -> i32 {
    let mut connection = options.connect().await.expect("connect");
    let number = sqlx::query_scalar("SELECT 41 + 1")
        .fetch_one(&mut connection)
        .await
        .expect("a query");
    connection.close().await.expect("close");
    number
}
