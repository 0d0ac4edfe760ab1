//! Connects to each host in turn, with and without encryption, until a session matches the
//! settings.

use std::time::Duration;

use secrecy::ExposeSecret as _;
use sqlx::postgres::{PgConnectOptions, PgSslMode};
use sqlx::{ConnectOptions as _, Connection as _, Executor as _, PgConnection, Row as _};
use tokio::task::JoinHandle;

use super::encryption::SslMode;
use super::failure::{Failure, Target, all};
use super::password::{self, Password, Passwords};
use super::place::{Place, Way};
use super::tunnel;
use super::{Address, TargetSessionAttrs};
use crate::Pooling;
use monitor::store_error::StoreError;
use payments::fault::step;

/// Sent once on every new connection, as one message, so that a pooler cannot split it. Only a
/// server that received our start-up message directly reports `client`: a pooler sets the
/// application name afterwards, or not at all.
const GREETING: &str = "SELECT pg_catalog.pg_is_in_recovery() AS standby, \
    pg_catalog.current_setting('transaction_read_only') = 'on' AS read_only, \
    EXISTS (SELECT 1 FROM pg_catalog.pg_settings WHERE name = 'application_name' AND source = 'client') AS direct, \
    pg_catalog.pg_backend_pid() AS pid";

/// An open connection and what is known about it.
pub struct Session {
    pub connection: PgConnection,
    pub pooling: Pooling,
    /// Who we are there, unless a pooler changes it.
    pub role: String,
    /// The server process, unless a pooler changes it. It is needed to cancel the first statement.
    pub pid: i32,
    /// The task that carries an encrypted connection.
    carrying: Option<JoinHandle<()>>,
    standby: bool,
    read_only: bool,
}

impl Session {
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

    fn is(&self, wanted: TargetSessionAttrs) -> bool {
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

/// How a server is reached.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wire {
    Plain,
    Encrypted,
}

impl Address {
    /// Opens a session; `within` is the time for one server, unless the address says otherwise.
    pub async fn open(&self, application: &str, within: Duration) -> Result<Session, StoreError> {
        let command = match &self.passwords {
            Passwords::Command(command) => {
                let text = command
                    .run()
                    .await
                    .map_err(|why| StoreError::Unreachable { why })?;
                Some(Password {
                    text: Some(text),
                    source: "password_command".to_owned(),
                })
            }
            Passwords::Given(..) | Passwords::File(_) => None,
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
                let target = self.target(place, command.as_ref(), within);
                match self.enter(place, application, &target).await {
                    Ok(session) if session.is(wanted) => return Ok(session),
                    Ok(session) => {
                        failures.push(Failure::NotWanted(wanted).for_people(&target));
                        session.close().await;
                    }
                    // As in psql, the next server is not tried after one has refused the login.
                    Err(failure) if failure.is_final() => return Err(failure.for_people(&target)),
                    Err(failure) => failures.push(failure.for_people(&target)),
                }
            }
        }
        Err(all(failures))
    }

    fn target(&self, place: &Place, command: Option<&Password>, within: Duration) -> Target {
        let options = self.options("");
        let user = options.get_username().to_owned();
        let database = options.get_database().unwrap_or(&user).to_owned();
        let password = match (&self.passwords, command) {
            (_, Some(password)) => password.clone(),
            (Passwords::Given(text, source), None) => Password {
                text: Some(text.clone()),
                source: source.to_string(),
            },
            (Passwords::File(file), None) => {
                password::from_file(file.as_deref(), place, &user, &database)
            }
            (Passwords::Command(_), None) => Password {
                text: None,
                source: "password_command".to_owned(),
            },
        };
        Target {
            place: place.to_string(),
            user,
            database,
            password,
            within,
        }
    }

    /// Tries one server, in the order that `sslmode` asks for.
    async fn enter(
        &self,
        place: &Place,
        application: &str,
        target: &Target,
    ) -> Result<Session, Failure> {
        let wires: &[Wire] = match (&place.way, self.encryption.mode) {
            (Way::Socket(_), _) | (Way::Tcp(_), SslMode::Disable) => &[Wire::Plain],
            (Way::Tcp(_), SslMode::Allow) => &[Wire::Plain, Wire::Encrypted],
            (Way::Tcp(_), SslMode::Prefer) => &[Wire::Encrypted, Wire::Plain],
            (Way::Tcp(_), SslMode::Require | SslMode::VerifyCa | SslMode::VerifyFull) => {
                &[Wire::Encrypted]
            }
        };
        let trying = async {
            let mut last = Failure::TimedOut;
            for wire in wires {
                match self.attempt(place, *wire, application, target).await {
                    Err(failure) if failure.is_about_encryption() => last = failure,
                    other => return other,
                }
            }
            Err(last)
        };
        tokio::time::timeout(target.within, trying)
            .await
            .unwrap_or(Err(Failure::TimedOut))
    }

    async fn attempt(
        &self,
        place: &Place,
        wire: Wire,
        application: &str,
        target: &Target,
    ) -> Result<Session, Failure> {
        // Without this the driver takes the process's own PGPASSWORD.
        let password = target
            .password
            .text
            .as_ref()
            .map_or("", |text| text.expose_secret());
        let options = self
            .options(application)
            .password(password)
            .port(place.port);
        let (options, carrying) = match (&place.way, wire) {
            (Way::Socket(folder), _) => {
                let hidden = folder.strip_prefix('@').map(|name| format!("\0{name}"));
                (options.socket(hidden.as_ref().unwrap_or(folder)), None)
            }
            (Way::Tcp(address), Wire::Plain) => (options.host(address), None),
            (Way::Tcp(address), Wire::Encrypted) => {
                let tunnel =
                    tunnel::open(address, &place.host, place.port, &self.encryption).await?;
                (options.socket(tunnel.folder), Some(tunnel.carrying))
            }
        };
        greet(&options, carrying).await
    }

    /// What is the same for every server.
    fn options(&self, application: &str) -> PgConnectOptions {
        let mut options =
            usual(PgConnectOptions::new_without_pgpass(), application).ssl_mode(PgSslMode::Disable);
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

/// Values come in binary, so float digits need no start-up option: some poolers refuse it.
fn usual(options: PgConnectOptions, application: &str) -> PgConnectOptions {
    options
        .application_name(application)
        .statement_cache_capacity(200)
        .extra_float_digits(None)
        // A batch contains its values, which must not reach the log file.
        .disable_statement_logging()
}

/// Opens a session with options that somebody else made.
pub async fn open(
    options: &PgConnectOptions,
    application: &str,
    within: Duration,
) -> Result<Session, StoreError> {
    let options = usual(options.clone(), application);
    let opening = tokio::time::timeout(within, greet(&options, None)).await;
    opening
        .unwrap_or(Err(Failure::TimedOut))
        .map_err(|failure| failure.for_people(&Target::given(&options, within)))
}

async fn greet(
    options: &PgConnectOptions,
    carrying: Option<JoinHandle<()>>,
) -> Result<Session, Failure> {
    let mut connection = PgConnection::connect_with(options).await?;
    let row = connection.fetch_one(GREETING).await?;
    let flag = |name| row.try_get::<bool, _>(name);
    Ok(Session {
        pooling: if flag("direct")? {
            Pooling::Session
        } else {
            Pooling::Transaction
        },
        role: options.get_username().to_owned(),
        pid: row.try_get("pid")?,
        standby: flag("standby")?,
        read_only: flag("read_only")?,
        connection,
        carrying,
    })
}
