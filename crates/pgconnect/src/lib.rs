//! Connection settings: everything that `psql` accepts, parsed by libpq's rules.
//!
//! `postgres://…` and `key=value` strings, the service file, the password file and the PG…
//! variables become one [`PgConnectionSettings`]. sqlx is given one server at a time.

mod certificate;
mod command;
mod encryption;
mod failure;
mod login;
mod parameters;
mod password;
mod place;
mod service;
mod text;
mod tunnel;

use std::path::PathBuf;
use std::time::Duration;

use secrecy::{ExposeSecret as _, SecretString};

pub use command::{MAX_SECRET_BYTES, PASSWORD_COMMAND_TIMEOUT, SecretCommand};
pub use failure::ConnectError;
pub use login::{DatabaseSession, open_session_with_options};

use encryption::SslSettings;
use parameters::ConnectionParameters;
use password::PasswordSource;
use place::{ServerEndpoint, ServerTransport};

/// A function that reads one environment variable.
pub type EnvVarReader<'v> = &'v dyn Fn(&str) -> Option<String>;

/// The kind of connection pooling between this program and the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ConnectionPoolingMode {
    /// The connection is assumed to be direct, unless a connection pooler is detected. Statements are prepared once and
    /// reused.
    #[default]
    Session,
    /// A connection pooler is in transaction mode. Each transaction may get a different server connection, so no
    /// session state survives between transactions.
    Transaction,
}

/// The reason why a connection string cannot be used. The message never quotes a value, because any value may be part
/// of a password.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ConnectionStringError(String);

impl ConnectionStringError {
    fn new(text: &str) -> Self {
        Self(text.to_owned())
    }
}

/// libpq's `target_session_attrs`: which of several servers will do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, strum::EnumString, strum::VariantNames)]
#[strum(serialize_all = "kebab-case")]
enum TargetSessionAttrs {
    #[default]
    Any,
    ReadWrite,
    ReadOnly,
    Primary,
    Standby,
    PreferStandby,
}

impl TargetSessionAttrs {
    /// Describes a database server that was skipped because it does not match `target_session_attrs`.
    fn describe_mismatched_server(self) -> &'static str {
        match self {
            Self::ReadWrite => "read-only",
            Self::ReadOnly => "writable",
            Self::Primary => "a standby",
            Self::Any | Self::Standby | Self::PreferStandby => "the primary",
        }
    }
}

const SHARED_PARAMETERS: [&str; 8] = [
    "hostaddr",
    "sslmode",
    "sslrootcert",
    "sslcert",
    "sslkey",
    "sslnegotiation",
    "channel_binding",
    "target_session_attrs",
];

/// A parsed connection string: the servers, the login and the connection's settings. It never prints the password.
#[derive(Debug, Clone)]
pub struct PgConnectionSettings {
    places: Vec<ServerEndpoint>,
    user: Option<String>,
    database: Option<String>,
    passwords: PasswordSource,
    encryption: SslSettings,
    /// The written parameters that another login needs to reach these servers as safely.
    shared_parameters: Vec<(&'static str, String)>,
    wanted: TargetSessionAttrs,
    /// The time limit for connecting to one server.
    connect_timeout: Option<Duration>,
    /// The PostgreSQL settings that are applied to every session.
    settings: Vec<(String, String)>,
}

impl PgConnectionSettings {
    /// Returns a label that names the servers and the database, without any secret.
    pub fn servers_and_database_label(&self) -> String {
        let places: Vec<String> = self.places.iter().map(ToString::to_string).collect();
        let database = self.database.as_ref().or(self.user.as_ref());
        format!(
            "{}/{}",
            places.join(","),
            database.map_or("", String::as_str)
        )
    }

    /// Returns a connection string for the same servers and database with another user, and without any secret.
    pub fn connection_string_for_user(&self, user: &str) -> String {
        let list = |part: fn(&ServerEndpoint) -> String| {
            self.places.iter().map(part).collect::<Vec<_>>().join(",")
        };
        let database = self.database.as_ref().or(self.user.as_ref());
        let pairs = [
            (
                "host",
                list(|place| match &place.way {
                    ServerTransport::Socket(folder) => folder.clone(),
                    ServerTransport::Tcp(_) => place.host.clone(),
                }),
            ),
            ("port", list(|place| place.port.to_string())),
            ("dbname", database.cloned().unwrap_or_default()),
            ("user", user.to_owned()),
        ];
        let pair = |(key, value): (&str, String)| {
            if value.is_empty() || value.contains([' ', '\'', '\\']) {
                format!(
                    "{key}='{}'",
                    value.replace('\\', "\\\\").replace('\'', "\\'")
                )
            } else {
                format!("{key}={value}")
            }
        };
        let pairs = pairs
            .into_iter()
            .chain(self.shared_parameters.iter().cloned());
        pairs.map(pair).collect::<Vec<_>>().join(" ")
    }

    /// Returns a sentence if a server on another machine is reached without full verification.
    pub fn transport_warning(&self) -> Option<String> {
        let remote = self.places.iter().find(|place| place.is_remote())?;
        let weakness = self.encryption.weakness()?;
        Some(format!("the connection to {remote} {weakness}"))
    }

    /// Reads an address; what it leaves open comes from the service file and the PG… variables. `None`: all of it.
    ///
    /// # Errors
    /// What cannot be read, or asks for something this console cannot do.
    pub fn parse_with_environment(
        text: Option<&SecretString>,
        variable: EnvVarReader<'_>,
    ) -> Result<Self, ConnectionStringError> {
        let pairs = text::parse_connection_string(text.map_or("", |text| text.expose_secret()))?;
        let parameters = ConnectionParameters::collect_from_all_sources(pairs, variable)?;
        let seconds = parameters
            .value_of("connect_timeout")
            .map(|text| text.trim().parse::<i64>());
        let seconds = seconds.transpose().map_err(|_| {
            ConnectionStringError::new("connect_timeout must be a whole number of seconds")
        })?;
        let places = ServerEndpoint::list_from_parameters(&parameters)?;
        Ok(Self {
            user: parameters.value_of("user").map(str::to_owned),
            database: parameters.value_of("dbname").map(str::to_owned),
            passwords: PasswordSource::new(&parameters, variable),
            encryption: SslSettings::new(&parameters, &places, variable)?,
            shared_parameters: SHARED_PARAMETERS
                .into_iter()
                .filter_map(|key| Some((key, parameters.value_of(key)?.to_owned())))
                .collect(),
            places,
            wanted: parameters
                .parse_enum_value("target_session_attrs")?
                .unwrap_or_default(),
            connect_timeout: seconds
                .and_then(|s| u64::try_from(s).ok())
                .filter(|s| *s > 0)
                .map(Duration::from_secs),
            settings: parse_server_options(parameters.value_of("options").unwrap_or_default())?,
        })
    }

    /// Takes the password from a command, in preference to every other source.
    #[must_use]
    pub fn with_password_command(mut self, command: SecretCommand) -> Self {
        self.passwords = PasswordSource::Command(command);
        self
    }

    /// Returns the name of the first environment variable that is set and says where a database is. With such a
    /// variable, `psql` needs no connection string.
    pub fn find_pg_location_env_var(variable: EnvVarReader<'_>) -> Option<&'static str> {
        parameters::DATABASE_LOCATION_ENV_VARS
            .into_iter()
            .find(|name| variable(name).is_some_and(|value| !value.trim().is_empty()))
    }
}

fn home_directory(variable: EnvVarReader<'_>) -> Option<PathBuf> {
    variable("HOME")
        .filter(|home| !home.is_empty())
        .map(PathBuf::from)
}

/// Parses server settings of the forms `-c name=value` and `--name=value`, as they appear in `options` and `PGOPTIONS`.
fn parse_server_options(text: &str) -> Result<Vec<(String, String)>, ConnectionStringError> {
    let words = text::split_escaped_words(text);
    let mut words = words.iter().map(String::as_str);
    let mut settings = Vec::new();
    while let Some(word) = words.next() {
        let setting = match word.strip_prefix("--").or_else(|| word.strip_prefix("-c")) {
            Some("") => words.next(),
            other => other,
        };
        let (name, value) = setting.and_then(|setting| setting.split_once('=')).ok_or_else(|| {
            ConnectionStringError::new("options may only contain settings of the form -c name=value. Write \\ before a \
             space in a value")
        })?;
        settings.push((name.replace('-', "_"), value.to_owned()));
    }
    Ok(settings)
}

#[cfg(test)]
mod tests;
