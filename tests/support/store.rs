//! A database with the service's tables, and a store over it: what the tests of the store stand on.

use demo::cluster::{Cluster, TemporaryDatabase};
use demo::sql;
use engine::service_store::ServiceStore;
use engine::watch::rule_checker::{RuleChecker, RunKind};
use mapping::library;
use monitor::snapshot::Snapshot;
use payments::environment::{Environment, EnvironmentKind};
use payments::policy::{Policy, RuleParameters};
use payments::time::Seconds;
use sqlx::{ConnectOptions as _, Connection, PgConnection};
use store::options::StoreOptions;
use store::schema::install;
use store::watch::background::BackgroundWorkOutcome;
use tokio::sync::OnceCell;

use super::cluster::{prepared, shared};
use super::database_watch::{LogGuard, witness};

/// What a database is given before the test.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Tables {
    /// The reference tables and schema `unstuck`.
    Installed,
    /// The reference tables alone.
    Plain,
}

impl Tables {
    /// Where the database that others are copied from is kept.
    fn template(self) -> &'static OnceCell<TemporaryDatabase> {
        static INSTALLED: OnceCell<TemporaryDatabase> = OnceCell::const_new();
        static PLAIN: OnceCell<TemporaryDatabase> = OnceCell::const_new();
        match self {
            Self::Installed => &INSTALLED,
            Self::Plain => &PLAIN,
        }
    }

    /// Creates the tables, and schema `unstuck` where it is wanted.
    async fn create(self, database: &TemporaryDatabase) {
        let schema = library::sql_file_text("reference/schema.sql").expect("a schema");
        let mut admin = PgConnection::connect_with(&database.admin_options())
            .await
            .expect("a connection");
        sql::execute_script(&mut admin, schema)
            .await
            .expect("the tables");
        // PostgreSQL 14 grants this by default, and the console reports it as an excess privilege.
        sql::execute_script(&mut admin, "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
            .await
            .expect("the default privileges of PostgreSQL 15");
        admin.close().await.expect("a goodbye");
        if self == Self::Installed {
            install_unstuck(database).await;
        }
    }
}

/// Installs schema `unstuck` beside the reference tables.
pub async fn install_unstuck(database: &TemporaryDatabase) {
    let script = install::install_script_for_schema(&mapping::built_in::reference_schema());
    let owner = StoreOptions::new(database.admin_options());
    install::execute_install_script(&owner, &script, &demo())
        .await
        .expect("the installation");
}

/// A database of this test's own, a superuser's connection to it, and how the console logs in.
pub struct Ground {
    pub database: TemporaryDatabase,
    pub admin: PgConnection,
    pub login: demo::cluster::DatabaseLogin,
    _log: LogGuard,
}

impl Drop for Ground {
    /// Every test of the store ends with what the console did in its database being looked at.
    fn drop(&mut self) {
        if !std::thread::panicking() {
            witness::look(&self.database.admin_options());
        }
    }
}

impl Ground {
    /// On the shared cluster, with `tests/fixtures/clean.sql` in it.
    pub async fn new(tables: Tables) -> Self {
        Self::on_cluster(shared().await, tables).await
    }

    pub async fn on_cluster(cluster: &Cluster, tables: Tables) -> Self {
        let prepare = async |database: &TemporaryDatabase| tables.create(database).await;
        let mut database = prepared(cluster, tables.template(), "a store test", prepare).await;
        let mut admin = PgConnection::connect_with(&database.admin_options())
            .await
            .expect("a connection");
        // Not in the template: its times hang on now().
        sql::execute_script(&mut admin, include_str!("../fixtures/clean.sql"))
            .await
            .expect("the fixture");
        let groups: &[&str] = if tables == Tables::Installed {
            &["unstuck_operator"]
        } else {
            &[]
        };
        let login = database
            .create_login("console", groups)
            .await
            .expect("a login");
        if tables != Tables::Installed {
            let grant = format!(
                "GRANT SELECT ON ALL TABLES IN SCHEMA public TO {}",
                sql::quote_identifier(&login.name)
            );
            sql::execute_script(&mut admin, &grant)
                .await
                .expect("the grant");
        }
        witness::install(&mut admin).await;
        Self {
            database,
            admin,
            login,
            _log: LogGuard::over(cluster),
        }
    }

    pub async fn major_version(&mut self) -> i64 {
        self.number("SELECT current_setting('server_version_num')::bigint / 10000")
            .await
    }

    /// Runs a statement as the superuser.
    pub async fn run(&mut self, script: &str) {
        sql::execute_script(&mut self.admin, script)
            .await
            .unwrap_or_else(|error| panic!("{script}: {error}"));
    }

    /// Shows new connections the extension and the setting that Citus is known by. No table is distributed by it.
    pub async fn pose_as_citus(&mut self) {
        let name = sql::quote_identifier(self.database.name());
        self.run("INSERT INTO pg_extension VALUES (4000000000, 'citus', 10, 11, false, '12.1-1')")
            .await;
        self.run(
            "SET allow_system_table_mods = on;
             CREATE TABLE pg_catalog.pg_dist_partition (
               logicalrelid regclass, repmodel \"char\", partmethod \"char\", partkey text, colocationid int);
             CREATE TABLE pg_catalog.pg_dist_node (groupid int, noderole text);
             CREATE FUNCTION pg_catalog.column_to_column_name(regclass, text) RETURNS text RETURN $2;
             GRANT SELECT ON pg_catalog.pg_dist_partition, pg_catalog.pg_dist_node TO PUBLIC",
        )
        .await;
        self.run(&format!(
            "ALTER DATABASE {name} SET citus.version = '12.1.6'"
        ))
        .await;
    }

    /// One text as the superuser sees it.
    pub async fn text(&mut self, query: &'static str) -> String {
        sqlx::query_scalar(query)
            .fetch_one(&mut self.admin)
            .await
            .expect("one text")
    }

    /// One number as the superuser sees it.
    pub async fn number(&mut self, query: &'static str) -> i64 {
        sqlx::query_scalar(query)
            .fetch_one(&mut self.admin)
            .await
            .expect("one number")
    }

    /// Another superuser's connection, for locks that are held meanwhile.
    pub async fn other(&self) -> PgConnection {
        PgConnection::connect_with(&self.database.admin_options())
            .await
            .expect("a connection")
    }

    /// What the console logs in with. The patience is wide: these machines are slow and shared.
    pub fn options(&self) -> StoreOptions {
        let mut options = StoreOptions::new(self.database.login_options(&self.login));
        options.policy = policy();
        options.environment = Some(demo());
        options.poll_within = std::time::Duration::from_secs(20);
        options.read_within = std::time::Duration::from_secs(20);
        options
    }

    pub fn store(&self) -> ServiceStore {
        ServiceStore::new(self.options())
    }

    /// The console's login as an address, for the real binary.
    pub fn url(&self) -> String {
        self.database
            .login_options(&self.login)
            .to_url_lossy()
            .to_string()
    }

    /// The console's login in the hands of a person with a client of their own.
    pub async fn in_psql(&self) -> PgConnection {
        self.in_psql_as(&self.login).await
    }

    /// Another login in the same hands.
    pub async fn in_psql_as(&self, login: &demo::cluster::DatabaseLogin) -> PgConnection {
        let options = self.database.login_options(login).application_name("psql");
        PgConnection::connect_with(&options)
            .await
            .expect("a connection")
    }
}

/// Polls once the background work is done, and adds what a first run of the rules finds.
async fn with_rules(store: &ServiceStore, kind: RunKind) -> Snapshot {
    store.poll().await.expect("a poll");
    while store.run_next_background_task().await.expect("a step") != BackgroundWorkOutcome::Idle {}
    let mut snapshot = store.poll().await.expect("a poll");
    let checker = RuleChecker::default();
    Box::pin(checker.run(store, &snapshot, kind)).await;
    checker.add_to_snapshot(store, &mut snapshot);
    snapshot
}

/// The snapshot of a console whose rules have read their window.
pub async fn checked(store: &ServiceStore) -> Snapshot {
    with_rules(store, RunKind::Console).await
}

/// The snapshot once every rule has read all rows.
pub async fn audited(store: &ServiceStore) -> Snapshot {
    with_rules(store, RunKind::Audit).await
}

/// Where the tests are.
pub fn demo() -> Environment {
    Environment {
        name: "demo".to_owned(),
        kind: EnvironmentKind::Demo,
    }
}

/// The policy that `clean.sql` is clean under.
pub fn policy() -> Policy {
    Policy {
        stuck_after: Seconds(300),
        rules: RuleParameters {
            retention_s: Some(86_400),
            retry_window_s: Some(600),
            provider_timeout_s: Some(10),
            outbox_limit_s: Some(60),
            saga_limit_s: Some(300),
            grace_s: Some(0),
        },
        ..Policy::default()
    }
}

/// Fails the test on the bundled server, whose timeouts never fire.
pub async fn require_server_timeouts() {
    assert!(
        shared().await.server_source().supports_server_timeouts(),
        "this test needs an installed PostgreSQL"
    );
}
