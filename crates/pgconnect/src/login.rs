//! Connects to each host in turn, with and without encryption, until a session matches the
//! settings.

use std::time::Duration;

use secrecy::ExposeSecret as _;
use sqlx::postgres::{PgConnectOptions, PgSslMode};
use sqlx::{ConnectOptions as _, Connection as _, Executor as _, PgConnection, Row as _};
use tokio::task::JoinHandle;

use super::password::{self, Password, PasswordSource};
use crate::encryption::SslMode;
use crate::failure::{ConnectAttempt, ConnectFailure, combine_connection_errors};
use crate::place::{ServerEndpoint, ServerTransport};
use crate::{
    ConnectError, ConnectionPoolingMode, PgConnectionSettings, TargetSessionAttrs, tunnel,
};
use failpoint::step;

/// The query that inspects every new connection, sent as one message so that a pooler cannot split it. The source of
/// `application_name` is `client` only on a direct connection, because a pooler sets that name after start-up, or not
/// at all.
const SESSION_PROBE_QUERY: &str = "SELECT pg_catalog.pg_is_in_recovery() AS standby, \
    pg_catalog.current_setting('transaction_read_only') = 'on' AS read_only, \
    EXISTS (SELECT 1 FROM pg_catalog.pg_settings WHERE name = 'application_name' AND source = 'client') AS direct, \
    pg_catalog.pg_backend_pid() AS pid";

/// An open database connection and what is known about its server and pooler.
pub struct DatabaseSession {
    pub connection: PgConnection,
    pub pooling: ConnectionPoolingMode,
    /// The database role that the session runs as. A connection pooler may replace it with another role.
    pub role: String,
    /// The process id of the server's backend, unless a connection pooler substitutes another. It is needed to cancel
    /// the connection's first statement.
    pub pid: i32,
    /// The background task that relays the traffic of an encrypted connection.
    carrying: Option<JoinHandle<()>>,
    standby: bool,
    read_only: bool,
}

impl DatabaseSession {
    /// Closes the connection, and ignores any error.
    pub async fn close(self) {
        let closing = async {
            self.connection.close().await.ok();
            self.carrying?.await.ok()
        };
        step(
            "close",
            "",
            tokio::time::timeout(Duration::from_secs(1), closing),
        )
        .await
        .ok();
    }

    fn matches_session_attrs(&self, wanted: TargetSessionAttrs) -> bool {
        let writes = !self.standby && !self.read_only;
        match wanted {
            TargetSessionAttrs::Any => true,
            TargetSessionAttrs::ReadWrite => writes,
            TargetSessionAttrs::ReadOnly => !writes,
            TargetSessionAttrs::Primary => !self.standby,
            TargetSessionAttrs::Standby | TargetSessionAttrs::PreferStandby => self.standby,
        }
    }
}

/// Whether the connection to a server is encrypted.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TransportSecurity {
    Plain,
    Encrypted,
}

impl PgConnectionSettings {
    /// Opens a database session. `within` is the time limit for one server, unless the connection string sets its own.
    pub async fn open_session(
        &self,
        application: &str,
        within: Duration,
    ) -> Result<DatabaseSession, ConnectError> {
        let command = match &self.passwords {
            PasswordSource::Command(command) => {
                let text = command
                    .run("password_command")
                    .await
                    .map_err(|why| ConnectError::Unreachable { why })?;
                Some(Password {
                    text: Some(text),
                    source: "password_command".to_owned(),
                })
            }
            PasswordSource::Given(..) | PasswordSource::File(_) => None,
        };
        // Two servers are tried in the time of one.
        let share = if self.places.len() > 1 {
            within.div_f32(2.0)
        } else {
            within
        };
        let within = self.connect_timeout.unwrap_or(share);
        let otherwise =
            (self.wanted == TargetSessionAttrs::PreferStandby).then_some(TargetSessionAttrs::Any);
        let mut failures = Vec::new();
        for wanted in std::iter::once(self.wanted).chain(otherwise) {
            for place in &self.places {
                let target = self.prepare_connect_attempt(place, command.as_ref(), within);
                match self.connect_to_server(place, application, &target).await {
                    Ok(session) if session.matches_session_attrs(wanted) => return Ok(session),
                    Ok(session) => {
                        failures.push(ConnectFailure::NotWanted(wanted).to_database_error(&target));
                        session.close().await;
                    }
                    // As in psql, the next server is not tried after one has refused the login.
                    Err(failure) if failure.would_fail_on_every_server() => {
                        return Err(failure.to_database_error(&target));
                    }
                    Err(failure) => failures.push(failure.to_database_error(&target)),
                }
            }
        }
        Err(combine_connection_errors(failures))
    }

    fn prepare_connect_attempt(
        &self,
        place: &ServerEndpoint,
        command: Option<&Password>,
        within: Duration,
    ) -> ConnectAttempt {
        let options = self.common_connect_options("");
        let user = options.get_username().to_owned();
        let database = options.get_database().unwrap_or(&user).to_owned();
        let password = match (&self.passwords, command) {
            (_, Some(password)) => password.clone(),
            (PasswordSource::Given(text, source), None) => Password {
                text: Some(text.clone()),
                source: source.to_string(),
            },
            (PasswordSource::File(file), None) => {
                password::read_password_from_file(file.as_deref(), place, &user, &database)
            }
            (PasswordSource::Command(_), None) => Password {
                text: None,
                source: "password_command".to_owned(),
            },
        };
        ConnectAttempt {
            place: place.to_string(),
            user,
            database,
            password,
            within,
            ssl_origin: self.encryption.origin,
        }
    }

    /// Connects to one database server, with and without SSL in the order that `sslmode` asks for.
    async fn connect_to_server(
        &self,
        place: &ServerEndpoint,
        application: &str,
        target: &ConnectAttempt,
    ) -> Result<DatabaseSession, ConnectFailure> {
        let wires: &[TransportSecurity] = match (&place.way, self.encryption.mode) {
            (ServerTransport::Socket(_), _) | (ServerTransport::Tcp(_), SslMode::Disable) => {
                &[TransportSecurity::Plain]
            }
            (ServerTransport::Tcp(_), SslMode::Allow) => {
                &[TransportSecurity::Plain, TransportSecurity::Encrypted]
            }
            (ServerTransport::Tcp(_), SslMode::Prefer) => {
                &[TransportSecurity::Encrypted, TransportSecurity::Plain]
            }
            (
                ServerTransport::Tcp(_),
                SslMode::Require | SslMode::VerifyCa | SslMode::VerifyFull,
            ) => &[TransportSecurity::Encrypted],
        };
        let trying = async {
            let mut last = ConnectFailure::TimedOut;
            for wire in wires {
                match self
                    .try_connect_once(place, *wire, application, target)
                    .await
                {
                    Err(failure) if failure.is_encryption_related() => last = failure,
                    other => return other,
                }
            }
            Err(last)
        };
        tokio::time::timeout(target.within, trying)
            .await
            .unwrap_or(Err(ConnectFailure::TimedOut))
    }

    async fn try_connect_once(
        &self,
        place: &ServerEndpoint,
        wire: TransportSecurity,
        application: &str,
        target: &ConnectAttempt,
    ) -> Result<DatabaseSession, ConnectFailure> {
        // Without this the driver takes the process's own PGPASSWORD.
        let password = target
            .password
            .text
            .as_ref()
            .map_or("", |text| text.expose_secret());
        let options = self
            .common_connect_options(application)
            .password(password)
            .port(place.port);
        let (options, carrying) = match (&place.way, wire) {
            (ServerTransport::Socket(folder), _) => {
                let hidden = folder.strip_prefix('@').map(|name| format!("\0{name}"));
                (options.socket(hidden.as_ref().unwrap_or(folder)), None)
            }
            (ServerTransport::Tcp(address), TransportSecurity::Plain) => {
                return connect_over_tcp(options.host(address)).await;
            }
            (ServerTransport::Tcp(address), TransportSecurity::Encrypted) => {
                let tunnel =
                    tunnel::open_ssl_tunnel(address, &place.host, place.port, &self.encryption)
                        .await?;
                (options.socket(tunnel.folder), Some(tunnel.carrying))
            }
        };
        connect_and_probe_session(&options, carrying).await
    }

    /// Builds the connection options that are the same for every server in the connection string.
    fn common_connect_options(&self, application: &str) -> PgConnectOptions {
        let mut options =
            apply_standard_connect_options(PgConnectOptions::new_without_pgpass(), application)
                .ssl_mode(PgSslMode::Disable);
        if let Some(user) = &self.user {
            options = options.username(user);
        }
        if let Some(database) = &self.database {
            options = options.database(database);
        }
        if self.settings.is_empty() {
            options
        } else {
            options.options(self.settings.iter().cloned())
        }
    }
}

/// Applies the options that every connection uses. The start-up option for float digits is left out, because values
/// arrive in binary and some poolers refuse it.
fn apply_standard_connect_options(
    options: PgConnectOptions,
    application: &str,
) -> PgConnectOptions {
    options
        .application_name(application)
        .statement_cache_capacity(200)
        .extra_float_digits(None)
        // A batch contains its values, which must not reach the log file.
        .disable_statement_logging()
}

/// Opens a session with connection options that the caller has already built.
pub async fn open_session_with_options(
    options: &PgConnectOptions,
    application: &str,
    within: Duration,
) -> Result<DatabaseSession, ConnectError> {
    let options = apply_standard_connect_options(options.clone(), application);
    let opening = tokio::time::timeout(within, connect_and_probe_session(&options, None)).await;
    opening
        .unwrap_or(Err(ConnectFailure::TimedOut))
        .map_err(|failure| {
            failure.to_database_error(&ConnectAttempt::from_connect_options(&options, within))
        })
}

/// Tries each IP address of the options' host in turn. The driver is always told the address, because it would
/// otherwise prefer the process's own PGHOSTADDR to the host.
async fn connect_over_tcp(options: PgConnectOptions) -> Result<DatabaseSession, ConnectFailure> {
    let addresses = tokio::net::lookup_host((options.get_host(), options.get_port()))
        .await
        .map_err(ConnectFailure::Unreachable)?;
    let mut last = std::io::ErrorKind::AddrNotAvailable.into();
    for address in addresses {
        match connect_and_probe_session(&options.clone().hostaddr(address.ip()), None).await {
            Err(ConnectFailure::Unreachable(why)) => last = why,
            other => return other,
        }
    }
    Err(ConnectFailure::Unreachable(last))
}

async fn connect_and_probe_session(
    options: &PgConnectOptions,
    carrying: Option<JoinHandle<()>>,
) -> Result<DatabaseSession, ConnectFailure> {
    let mut connection = PgConnection::connect_with(options).await?;
    let row = connection.fetch_one(SESSION_PROBE_QUERY).await?;
    let flag = |name| row.try_get::<bool, _>(name);
    Ok(DatabaseSession {
        pooling: if flag("direct")? {
            ConnectionPoolingMode::Session
        } else {
            ConnectionPoolingMode::Transaction
        },
        role: options.get_username().to_owned(),
        pid: row.try_get("pid")?,
        standby: flag("standby")?,
        read_only: flag("read_only")?,
        connection,
        carrying,
    })
}
