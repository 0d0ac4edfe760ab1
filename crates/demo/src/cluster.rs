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
//! println!("{} at {}", cluster.source(), database.name());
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
pub use database::{LabDatabase, Login};
pub use error::ClusterError;
pub use find::SystemPrograms;
pub use options::{ClusterOptions, ServerSource, StatementLog, SynchronousCommit};

use running::Running;

/// A server for temporary databases.
#[derive(Debug)]
pub struct Cluster {
    source: ServerSource,
    maintenance: PgConnectOptions,
    running: Option<Running>,
}

impl Cluster {
    /// Finds or starts a server and waits until a connection succeeds.
    ///
    /// # Errors
    /// [`ClusterError::NoServer`] if PostgreSQL is not found. Its message is meant for the user.
    pub async fn start(options: ClusterOptions) -> Result<Self, ClusterError> {
        if let Some(url) = &options.server_url {
            return Self::on_server(options::parse_server_url(url)?).await;
        }
        let (source, running) = Running::start(options).await?;
        Ok(Self {
            source,
            maintenance: running.maintenance(),
            running: Some(running),
        })
    }

    async fn on_server(maintenance: PgConnectOptions) -> Result<Self, ClusterError> {
        let mut connection = maintenance.connect().await?;
        let version: String = sqlx::query_scalar("SELECT current_setting('server_version')")
            .fetch_one(&mut connection)
            .await?;
        connection.close().await?;
        Ok(Self {
            source: ServerSource::Server {
                version: options::first_word(&version),
            },
            maintenance,
            running: None,
        })
    }

    /// Where the server comes from; prints as "PostgreSQL 15.18 (system)".
    pub fn source(&self) -> &ServerSource {
        &self.source
    }

    /// Returns the superuser's connection options for the maintenance database. Use them only to
    /// create databases.
    pub fn admin_options(&self) -> PgConnectOptions {
        self.maintenance.clone()
    }

    /// Creates an empty database with this process's marker. `purpose` only goes into the
    /// database's comment.
    pub async fn create_database(&self, purpose: &str) -> Result<LabDatabase, ClusterError> {
        LabDatabase::create(&self.maintenance, purpose, None).await
    }

    /// Copies `template`, which must have no open connections, and marks the copy. Logins and
    /// privileges on the database itself are not copied.
    ///
    /// # Errors
    /// Returns the server's error, for instance if the template has an open connection.
    pub async fn copy_database(
        &self,
        template: &LabDatabase,
        purpose: &str,
    ) -> Result<LabDatabase, ClusterError> {
        LabDatabase::create(&self.maintenance, purpose, Some(template)).await
    }

    /// The loopback port and the password of the superuser, for clients that cannot use the socket.
    pub fn loopback(&self) -> Option<(u16, String)> {
        self.running.as_ref().map(Running::loopback)
    }

    /// Returns the cluster's directory, if this process started the server.
    pub fn directory(&self) -> Option<PathBuf> {
        self.running
            .as_ref()
            .map(|running| running.directory().to_owned())
    }

    /// The file the server writes to; with [`StatementLog::All`] every top-level statement, each line
    /// `TIME pid=… user=… db=… app=… LOG:  …`.
    pub fn statement_log(&self) -> Result<PathBuf, ClusterError> {
        Ok(self.ours()?.log())
    }

    /// Kills the server with SIGKILL. Connections are cut and uncommitted work is lost.
    pub fn kill9(&self) -> Result<(), ClusterError> {
        self.ours()?.server().kill9();
        Ok(())
    }

    /// Starts the server again on the same port, socket and data, and waits until it answers.
    ///
    /// # Errors
    /// [`ClusterError::DidNotStart`] with the end of its log.
    pub async fn restart(&self) -> Result<(), ClusterError> {
        self.ours()?.restart().await
    }

    /// Freezes the server and all its backends with SIGSTOP. Connections stay open but get no
    /// response.
    pub async fn pause(&self) -> Result<(), ClusterError> {
        self.ours()?.pause().await
    }

    /// Ends [`Cluster::pause`].
    pub fn resume(&self) -> Result<(), ClusterError> {
        self.ours()?.server().thaw();
        Ok(())
    }

    /// Simulates this process being killed: closes the supervisor's pipe without stopping anything,
    /// and waits for the supervisor to clean up.
    pub fn abandon(mut self) -> Result<(), ClusterError> {
        self.running.take().ok_or(ClusterError::NotOurs)?.abandon();
        Ok(())
    }

    fn ours(&self) -> Result<&Running, ClusterError> {
        self.running.as_ref().ok_or(ClusterError::NotOurs)
    }
}
