//! The errors of the temporary PostgreSQL server, worded for the user of `unstuck demo`.

use std::path::PathBuf;

/// An error in finding, starting or using the temporary server.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// No PostgreSQL programs were found.
    #[error(
        "no PostgreSQL server was found (looked for `initdb` and `postgres` in {looked}). \
         Install one with: {install}"
    )]
    NoServer {
        /// The places that were searched for PostgreSQL, as text for the error message.
        looked: String,
        /// The command that installs PostgreSQL on this system.
        install: String,
    },
    /// PostgreSQL refuses to run as root, and there is no other account to run it under.
    #[error(
        "PostgreSQL cannot run as root, and this system has no user `postgres` or `nobody` \
         to run it as. Run unstuck as an ordinary user"
    )]
    NobodyToRunAs,
    /// `initdb` or `postgres` exited, or the server never accepted a connection.
    #[error("PostgreSQL from {program} did not start: {detail}")]
    DidNotStart {
        /// The program that was started.
        program: PathBuf,
        /// The last lines of the program's output.
        detail: String,
    },
    /// The bundled PostgreSQL archive could not be unpacked.
    #[error("the bundled PostgreSQL could not be unpacked: {0}")]
    Unpack(#[source] std::io::Error),
    /// An operating system call failed.
    #[error("cannot {doing}: {source}")]
    Io {
        /// The operation that failed, as an infinitive such as "find a free port".
        doing: &'static str,
        source: std::io::Error,
    },
    /// `UNSTUCK_LAB_SERVER_URL` is not usable.
    #[error("UNSTUCK_LAB_SERVER_URL: {0}")]
    ServerUrl(String),
    /// This process began to exit while the server was starting.
    #[error("the temporary PostgreSQL server was interrupted while starting")]
    Interrupted,
    /// The database lacks the marker that shows that this process created it.
    #[error(
        "refusing to use database \"{0}\", because the demo only uses databases that this \
         process created"
    )]
    ForeignDatabase(String),
    /// The demo did not start this PostgreSQL server, so it refuses to kill, freeze or restart it.
    #[error("the demo did not start this PostgreSQL server, so it will not stop it")]
    NotOurs,
    /// The server answered with an error.
    #[error("the temporary PostgreSQL server failed: {0}")]
    Database(#[from] sqlx::Error),
}

impl ClusterError {
    pub(super) fn wrap_io_error(doing: &'static str) -> impl FnOnce(std::io::Error) -> Self {
        move |source| Self::Io { doing, source }
    }
}
