//! A running temporary server: finds the programs, then initialises, starts and restarts it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};

use super::account::ServerOsAccount;
use super::error::ClusterError;
use super::find::PostgresBinarySearch;
use super::launch::PostgresLauncher;
use super::options::{ClusterOptions, PostgresServerSource};
use super::server::PostgresServerProcess;
use super::workdir::ClusterTempDir;
use super::{bundled, clean_up, database, find, options};
use crate::clock;

/// How long a server may take to accept its first connection.
const SERVER_START_TIMEOUT: Duration = Duration::from_mins(1);
/// The number of attempts to start. A free port may be taken before the server binds it.
const MAX_START_ATTEMPTS: u32 = 5;
/// The number of attempts to restart. After a kill, the old backends must exit before a new server
/// can start, which takes a while on a busy machine.
const MAX_RESTART_ATTEMPTS: u32 = 100;

#[derive(Debug)]
pub(super) struct RunningCluster {
    server: PostgresServerProcess,
    launcher: PostgresLauncher,
    password: String,
    // Declared last, so that the directory is removed after the server has stopped.
    directory: ClusterTempDir,
}

impl RunningCluster {
    pub(super) async fn start(
        options: ClusterOptions,
    ) -> Result<(PostgresServerSource, Self), ClusterError> {
        // initdb, unpacking and removing stale directories all block, so keep them off the threads
        // that draw and poll.
        let prepared = tokio::task::spawn_blocking(move || initialise_cluster(&options)).await;
        let (source, running) = prepared.map_err(|_| ClusterError::Interrupted)??;
        running
            .launch_postgres_with_retries(MAX_START_ATTEMPTS)
            .await?;
        Ok((source, running))
    }

    pub(super) fn admin_connect_options(&self) -> PgConnectOptions {
        options::local_connect_options(
            &self.directory.socket_dir(),
            self.launcher.port,
            &self.password,
        )
    }

    pub(super) fn tcp_port_and_password(&self) -> (u16, String) {
        (self.launcher.port, self.password.clone())
    }

    pub(super) fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub(super) fn log_path(&self) -> PathBuf {
        self.directory.log_path()
    }

    pub(super) fn server(&self) -> &PostgresServerProcess {
        &self.server
    }

    /// Restarts the server, and retries if it exits before it is ready.
    pub(super) async fn restart(&self) -> Result<(), ClusterError> {
        self.server.stop();
        self.launch_postgres_with_retries(MAX_RESTART_ATTEMPTS)
            .await
    }

    async fn launch_postgres_with_retries(&self, tries: u32) -> Result<(), ClusterError> {
        for _ in 0..tries {
            self.server
                .set_child_process(self.launcher.spawn_postgres(&self.directory)?);
            if self.wait_until_ready().await? {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
        Err(self.launcher.startup_error(&self.directory.log_path()))
    }

    /// Waits until a connection to the server succeeds. Returns false if the server exits first.
    async fn wait_until_ready(&self) -> Result<bool, ClusterError> {
        let maintenance = self.admin_connect_options();
        let deadline = clock::monotonic_now() + SERVER_START_TIMEOUT;
        while clock::monotonic_now() < deadline {
            if !self.server.is_alive() {
                return Ok(false);
            }
            if let Ok(Ok(connection)) =
                tokio::time::timeout(Duration::from_secs(2), maintenance.connect()).await
            {
                connection.close().await.ok();
                return Ok(true);
            }
            tokio::time::sleep(Duration::from_millis(25)).await;
        }
        Err(self.launcher.startup_error(&self.directory.log_path()))
    }

    /// Freezes the PostgreSQL server and its current backend processes with SIGSTOP.
    pub(super) async fn freeze_server(&self) -> Result<(), ClusterError> {
        let mut connection = self.admin_connect_options().connect().await?;
        let backends: Vec<i32> = sqlx::query_scalar(
            "SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid() ORDER BY pid LIMIT 1000",
        )
        .fetch_all(&mut connection)
        .await?;
        connection.close().await?;
        self.server.freeze(&backends)
    }

    /// Leaves the clean-up to the supervisor, as if this process had died. The supervisor stops the
    /// server, and this process reaps it.
    pub(super) fn simulate_parent_process_crash(self) {
        let Self {
            server, directory, ..
        } = self;
        directory.leave_cleanup_to_supervisor();
        server.reap();
    }
}

fn initialise_cluster(
    options: &ClusterOptions,
) -> Result<(PostgresServerSource, RunningCluster), ClusterError> {
    clean_up::remove_stale_clusters();
    let account = ServerOsAccount::choose_non_root()?;
    match initialise_cluster_as_os_user(account, options) {
        // The system's programs can fail where the bundled ones work, for instance with "could not
        // look up effective user ID" in a container.
        Err(refused @ ClusterError::DidNotStart { .. })
            if options.programs == PostgresBinarySearch::Search && bundled::is_bundled() =>
        {
            let hidden = ClusterOptions {
                programs: PostgresBinarySearch::Hidden,
                ..options.clone()
            };
            initialise_cluster_as_os_user(account, &hidden).map_err(|_| refused)
        }
        prepared => prepared,
    }
}

fn initialise_cluster_as_os_user(
    account: ServerOsAccount,
    options: &ClusterOptions,
) -> Result<(PostgresServerSource, RunningCluster), ClusterError> {
    let directory = ClusterTempDir::create(account)?;
    let (source, programs) = choose_postgres_binaries(options, account, directory.path())?;
    let launcher = PostgresLauncher::new(account, programs, options)?;
    let password = database::random_alphanumeric(24);
    launcher.initdb(&directory, &password)?;
    let server = PostgresServerProcess::new(
        directory.data_dir().join("postmaster.pid"),
        directory.frozen_pids_path(),
    );
    Ok((
        source,
        RunningCluster {
            server,
            launcher,
            password,
            directory,
        },
    ))
}

fn choose_postgres_binaries(
    options: &ClusterOptions,
    account: ServerOsAccount,
    directory: &Path,
) -> Result<(PostgresServerSource, PathBuf), ClusterError> {
    if let Some((path, version)) = options.programs.find_installation(account) {
        return Ok((
            PostgresServerSource::System {
                version,
                path: path.clone(),
            },
            path,
        ));
    }
    if let Some(programs) = bundled::unpack(directory)?
        && let Some(version) = find::probe_postgres_version(&programs, account)
    {
        return Ok((PostgresServerSource::Bundled { version }, programs));
    }
    let carried = if bundled::is_bundled() {
        "the bundled server, which does not run on this machine"
    } else {
        "this build has no bundled server"
    };
    let looked = format!("{}; {carried}", options.programs.describe_searched_places());
    Err(ClusterError::NoServer {
        looked,
        install: find::postgres_install_command(),
    })
}
