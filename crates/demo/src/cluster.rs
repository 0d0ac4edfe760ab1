//! A temporary PostgreSQL server that starts in seconds and is always removed afterwards.
//!
//! It uses the server in `UNSTUCK_LAB_SERVER_URL`, else the system's programs, else the bundled
//! archive. It never reads `UNSTUCK_DATABASE_URL` or a `PG…` variable that says where to connect.
//! It is removed on [`Drop`], by a supervisor process if we are killed, or at the next start.
//!
//! ```no_run
//! # async fn example() -> Result<(), demo::cluster::ClusterError> {
//! use demo::cluster::{Cluster, ClusterOptions};
//! let cluster = Cluster::start(ClusterOptions::from_env()).await?;
//! let database = cluster.create_database("an example").await?;
//! println!("{} at {}", cluster.server_source(), database.name());
//! # Ok(()) }
//! ```

mod account;
mod bundled;
mod clean_up;
mod database;
mod error;
mod find;
mod launch;
mod options;
mod running;
mod server;
mod supervise;
mod workdir;

use std::path::PathBuf;

use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};

pub use bundled::is_bundled;
pub use database::{DatabaseLogin, TemporaryDatabase};
pub use error::ClusterError;
pub use find::PostgresBinarySearch;
pub use options::{ClusterOptions, PostgresServerSource, StatementLogging, SynchronousCommit};

use running::RunningCluster;

/// A PostgreSQL server on which temporary databases are created.
#[derive(Debug)]
pub struct Cluster {
    source: PostgresServerSource,
    maintenance: PgConnectOptions,
    running: Option<RunningCluster>,
}

impl Cluster {
    /// Finds or starts a server and waits until a connection succeeds.
    ///
    /// # Errors
    /// [`ClusterError::NoServer`] if PostgreSQL is not found. Its message is meant for the user.
    pub async fn start(options: ClusterOptions) -> Result<Self, ClusterError> {
        if let Some(url) = &options.server_url {
            return Self::use_existing_server(options::parse_server_url(url)?).await;
        }
        let (source, running) = RunningCluster::start(options).await?;
        Ok(Self {
            source,
            maintenance: running.admin_connect_options(),
            running: Some(running),
        })
    }

    async fn use_existing_server(maintenance: PgConnectOptions) -> Result<Self, ClusterError> {
        let mut connection = maintenance.connect().await?;
        let version: String = sqlx::query_scalar("SELECT current_setting('server_version')")
            .fetch_one(&mut connection)
            .await?;
        connection.close().await?;
        Ok(Self {
            source: PostgresServerSource::Server {
                version: options::first_word(&version),
            },
            maintenance,
            running: None,
        })
    }

    /// Returns where the PostgreSQL server comes from. It prints as, for example, "PostgreSQL 15.18 (system)".
    pub fn server_source(&self) -> &PostgresServerSource {
        &self.source
    }

    /// Returns the superuser's connection options for the maintenance database. Use them only to
    /// create databases.
    pub fn admin_options(&self) -> PgConnectOptions {
        self.maintenance.clone()
    }

    /// Creates an empty database with a marker that shows that this process owns it. `purpose` only goes into the
    /// database's comment.
    pub async fn create_database(&self, purpose: &str) -> Result<TemporaryDatabase, ClusterError> {
        TemporaryDatabase::create(&self.maintenance, purpose, None).await
    }

    /// Copies `template`, which must have no open connections, and marks the copy. Logins and
    /// privileges on the database itself are not copied.
    ///
    /// # Errors
    /// Returns the server's error, for instance if the template has an open connection.
    pub async fn copy_database(
        &self,
        template: &TemporaryDatabase,
        purpose: &str,
    ) -> Result<TemporaryDatabase, ClusterError> {
        TemporaryDatabase::create(&self.maintenance, purpose, Some(template)).await
    }

    /// The loopback port and the password of the superuser, for clients that cannot use the socket.
    pub fn tcp_port_and_password(&self) -> Option<(u16, String)> {
        self.running
            .as_ref()
            .map(RunningCluster::tcp_port_and_password)
    }

    /// Returns the cluster's directory, if this process started the server.
    pub fn directory(&self) -> Option<PathBuf> {
        self.running
            .as_ref()
            .map(|running| running.directory().to_owned())
    }

    /// Returns the path of the server's log file. With [`StatementLogging::All`] it has every top-level statement, each on
    /// a line of the form `TIME pid=… user=… db=… app=… LOG:  …`.
    pub fn statement_log_path(&self) -> Result<PathBuf, ClusterError> {
        Ok(self.server_started_by_us()?.log_path())
    }

    /// Kills the server with SIGKILL. Connections are cut and uncommitted work is lost.
    pub fn kill_with_sigkill(&self) -> Result<(), ClusterError> {
        self.server_started_by_us()?.server().kill_with_sigkill();
        Ok(())
    }

    /// Starts the server again on the same port, socket and data, and waits until it answers.
    ///
    /// # Errors
    /// [`ClusterError::DidNotStart`] with the end of its log.
    pub async fn restart(&self) -> Result<(), ClusterError> {
        self.server_started_by_us()?.restart().await
    }

    /// Freezes the server and all its backends with SIGSTOP. Connections stay open but get no
    /// response.
    pub async fn freeze_server(&self) -> Result<(), ClusterError> {
        self.server_started_by_us()?.freeze_server().await
    }

    /// Unfreezes the server after [`Cluster::freeze_server`].
    pub fn unfreeze_server(&self) -> Result<(), ClusterError> {
        self.server_started_by_us()?.server().unfreeze();
        Ok(())
    }

    /// Simulates this process being killed: closes the supervisor's pipe without stopping anything,
    /// and waits for the supervisor to clean up.
    pub fn simulate_parent_process_crash(mut self) -> Result<(), ClusterError> {
        self.running
            .take()
            .ok_or(ClusterError::NotOurs)?
            .simulate_parent_process_crash();
        Ok(())
    }

    fn server_started_by_us(&self) -> Result<&RunningCluster, ClusterError> {
        self.running.as_ref().ok_or(ClusterError::NotOurs)
    }
}
