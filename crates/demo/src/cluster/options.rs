//! The options of a temporary cluster, and the description of its source.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use sqlx::postgres::{PgConnectOptions, PgSslMode};

use super::error::ClusterError;
use super::find::PostgresBinarySearch;

/// Whether an acknowledged commit must survive `kill -9`. Crash, fault and race tests should use
/// [`SynchronousCommit::On`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SynchronousCommit {
    /// Commits are faster, but the latest ones may be lost if the server crashes.
    #[default]
    Off,
    On,
}

/// Whether the server logs every statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum StatementLogging {
    /// The server logs only warnings and errors.
    #[default]
    Off,
    /// Every statement is logged, with its pid, user, database and application name.
    All,
}

/// The options of a temporary server. The default reads no environment variables.
#[derive(Debug, Clone, Default)]
pub struct ClusterOptions {
    /// The URL of an existing PostgreSQL server on which to create databases, instead of starting one.
    pub server_url: Option<String>,
    /// Which of the PostgreSQL programs that are installed on this system may be used.
    pub programs: PostgresBinarySearch,
    /// Whether an acknowledged commit must survive a crash of the server. See [`SynchronousCommit`].
    pub synchronous_commit: SynchronousCommit,
    /// Whether the server logs every statement. See [`StatementLogging`].
    pub log_statements: StatementLogging,
    /// Additional server settings, which override the demo's defaults.
    pub settings: Vec<(String, String)>,
}

impl ClusterOptions {
    /// Returns the default options, adjusted by `UNSTUCK_LAB_SERVER_URL` and `UNSTUCK_POSTGRES_BIN`. No other
    /// environment variable is read.
    pub fn from_env() -> Self {
        let server_url = std::env::var("UNSTUCK_LAB_SERVER_URL")
            .ok()
            .filter(|url| !url.is_empty());
        Self {
            server_url,
            programs: PostgresBinarySearch::from_env(),
            ..Self::default()
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PostgresServerSource {
    /// The PostgreSQL programs that are installed on this system.
    System {
        /// The version that `postgres --version` prints.
        version: String,
        /// The directory that contains the PostgreSQL programs.
        path: PathBuf,
    },
    /// The server bundled in this binary, which supports everything except server timeouts.
    Bundled {
        /// The version that `postgres --version` prints.
        version: String,
    },
    /// A server named by `UNSTUCK_LAB_SERVER_URL`.
    Server {
        /// The version that the server reports.
        version: String,
    },
}

impl PostgresServerSource {
    /// Whether `statement_timeout`, `lock_timeout` and deadlock detection fire on this server.
    pub fn supports_server_timeouts(&self) -> bool {
        match self {
            Self::System { .. } | Self::Server { .. } => true,
            Self::Bundled { .. } => false,
        }
    }
}

impl fmt::Display for PostgresServerSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::System { version, .. } => write!(formatter, "PostgreSQL {version} (system)"),
            Self::Bundled { version } => write!(
                formatter,
                "PostgreSQL {version} (bundled, no server timeouts)"
            ),
            Self::Server { version } => {
                write!(formatter, "PostgreSQL {version} (UNSTUCK_LAB_SERVER_URL)")
            }
        }
    }
}

/// Returns the connection options for the demo's own server. They are all explicit, so that no
/// `PG…` variable affects the connection.
pub(super) fn local_connect_options(
    socket_dir: &std::path::Path,
    port: u16,
    password: &str,
) -> PgConnectOptions {
    PgConnectOptions::new_without_pgpass()
        .host("127.0.0.1")
        .port(port)
        .socket(socket_dir)
        .username("postgres")
        .password(password)
        .database("postgres")
        .ssl_mode(PgSslMode::Disable)
        .application_name("unstuck-lab")
}

/// Parses `UNSTUCK_LAB_SERVER_URL` into connection options for the maintenance database. The URL
/// must name a host and a user. They would otherwise come from `PG…` variables, which may point to
/// production.
pub(super) fn parse_server_url(url: &str) -> Result<PgConnectOptions, ClusterError> {
    let refuse = |why: &str| ClusterError::ServerUrl(why.to_owned());
    let rest = url
        .strip_prefix("postgres://")
        .or_else(|| url.strip_prefix("postgresql://"))
        .ok_or_else(|| refuse("must begin with postgres://"))?;
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    let (user, host) = authority.rsplit_once('@').unwrap_or_default();
    if user.is_empty() || host.is_empty() {
        return Err(refuse(
            "must name a user and a host: postgres://USER@HOST/postgres",
        ));
    }
    // sqlx would connect to PGHOSTADDR instead of the URL's host.
    if std::env::var_os("PGHOSTADDR").is_some_and(|address| !address.is_empty()) {
        return Err(refuse("cannot be used while PGHOSTADDR is set"));
    }
    // The parser's own message would quote the URL, password included.
    let options = PgConnectOptions::from_str(url).map_err(|_| refuse("is not a PostgreSQL URL"))?;
    let named = rest
        .split('?')
        .next()
        .and_then(|head| head.split_once('/'))
        .is_some_and(|(_, name)| !name.is_empty());
    let options = if named {
        options
    } else {
        options.database("postgres")
    };
    let has_port = host
        .rsplit(']')
        .next()
        .is_some_and(|tail| tail.contains(':'))
        || url.contains("port=");
    let options = if has_port {
        options
    } else {
        options.port(5432)
    };
    Ok(options.application_name("unstuck-lab"))
}

pub(super) fn first_word(text: &str) -> String {
    text.split_whitespace()
        .next()
        .unwrap_or_default()
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_url_requires_user_and_host() {
        assert!(parse_server_url("postgres://lab@localhost").is_ok());
        assert!(parse_server_url("postgres://lab@%2Frun%2Fpostgresql/postgres").is_ok());
        for vague in [
            "postgres:///x",
            "postgres://localhost/x",
            "postgres://lab@/x",
            "mysql://a@b",
        ] {
            assert!(parse_server_url(vague).is_err(), "{vague}");
        }
        assert_eq!(
            parse_server_url("postgres://lab@localhost")
                .unwrap()
                .get_port(),
            5432
        );
        assert_eq!(
            parse_server_url("postgres://lab@[::1]:5433/x")
                .unwrap()
                .get_port(),
            5433
        );
        let error = parse_server_url("postgres://lab:s3cret@host:port/x")
            .unwrap_err()
            .to_string();
        assert!(!error.contains("s3cret"), "{error}");
    }

    #[test]
    fn bundled_server_label_names_its_limitation() {
        assert_eq!(
            PostgresServerSource::Bundled {
                version: "17.5".to_owned()
            }
            .to_string(),
            "PostgreSQL 17.5 (bundled, no server timeouts)"
        );
    }
}
