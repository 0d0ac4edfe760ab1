//! Connection settings: everything that `psql` accepts, parsed by libpq's rules.
//!
//! `postgres://…` and `key=value` strings, the service file, the password file and the PG…
//! variables become one [`Address`]. sqlx is given one server at a time.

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

pub use command::{PASSWORD_COMMAND_TIMEOUT, PasswordCommand};
pub use login::{Session, open};

use encryption::Encryption;
use parameters::Parameters;
use password::Passwords;
use place::{Place, Way};

/// Reads one variable of the environment.
pub type Variable<'v> = &'v dyn Fn(&str) -> Option<String>;

/// The kind of connection pooling between this program and the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Pooling {
    /// A direct connection, unless a pooler is detected. Statements are prepared once and kept.
    #[default]
    Session,
    /// A pooler that may hand out a server connection per transaction: nothing is kept between them.
    Transaction,
}

/// Why an address cannot be used. No text of it holds a value: any of them may be a piece of a password.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct AddressError(String);

impl AddressError {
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
    /// Describes a server that was skipped because it does not match.
    fn missed(self) -> &'static str {
        match self {
            Self::ReadWrite => "read-only",
            Self::ReadOnly => "writable",
            Self::Primary => "a standby",
            Self::Any | Self::Standby | Self::PreferStandby => "the primary",
        }
    }
}

/// Servers, a login, and what is asked of the connection. Prints no password.
#[derive(Debug, Clone)]
pub struct Address {
    places: Vec<Place>,
    user: Option<String>,
    database: Option<String>,
    passwords: Passwords,
    encryption: Encryption,
    wanted: TargetSessionAttrs,
    /// For one server.
    connect_timeout: Option<Duration>,
    /// Server settings for every session.
    settings: Vec<(String, String)>,
}

impl Address {
    /// Names the servers and the database, without any secret.
    pub fn identity(&self) -> String {
        let places: Vec<String> = self.places.iter().map(ToString::to_string).collect();
        let database = self.database.as_ref().or(self.user.as_ref());
        format!(
            "{}/{}",
            places.join(","),
            database.map_or("", String::as_str)
        )
    }

    /// Returns a connection string for the same servers and database with another user, and without any secret.
    pub fn for_user(&self, user: &str) -> String {
        let list =
            |part: fn(&Place) -> String| self.places.iter().map(part).collect::<Vec<_>>().join(",");
        let database = self.database.as_ref().or(self.user.as_ref());
        let pairs = [
            (
                "host",
                list(|place| match &place.way {
                    Way::Socket(folder) => folder.clone(),
                    Way::Tcp(_) => place.host.clone(),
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
        pairs.map(pair).join(" ")
    }

    /// Reads an address; what it leaves open comes from the service file and the PG… variables. `None`: all of it.
    ///
    /// # Errors
    /// What cannot be read, or asks for something this console cannot do.
    pub fn read(text: Option<&SecretString>, variable: Variable<'_>) -> Result<Self, AddressError> {
        let pairs = text::read(text.map_or("", |text| text.expose_secret()))?;
        let parameters = Parameters::gather(pairs, variable)?;
        let seconds = parameters
            .text("connect_timeout")
            .map(|text| text.trim().parse::<i64>());
        let seconds = seconds
            .transpose()
            .map_err(|_| AddressError::new("connect_timeout must be a whole number of seconds"))?;
        Ok(Self {
            places: Place::all(&parameters)?,
            user: parameters.text("user").map(str::to_owned),
            database: parameters.text("dbname").map(str::to_owned),
            passwords: Passwords::new(&parameters, variable),
            encryption: Encryption::new(&parameters, variable)?,
            wanted: parameters.word("target_session_attrs")?.unwrap_or_default(),
            connect_timeout: seconds
                .and_then(|s| u64::try_from(s).ok())
                .filter(|s| *s > 0)
                .map(Duration::from_secs),
            settings: settings(parameters.text("options").unwrap_or_default())?,
        })
    }

    /// Takes the password from a command, whatever else is known.
    #[must_use]
    pub fn with_password_command(mut self, command: PasswordCommand) -> Self {
        self.passwords = Passwords::Command(command);
        self
    }

    /// The first variable that says where a database is: with one of them `psql` needs no address.
    pub fn in_environment(variable: Variable<'_>) -> Option<&'static str> {
        parameters::PLACES
            .into_iter()
            .find(|name| variable(name).is_some_and(|value| !value.trim().is_empty()))
    }
}

fn home(variable: Variable<'_>) -> Option<PathBuf> {
    variable("HOME")
        .filter(|home| !home.is_empty())
        .map(PathBuf::from)
}

/// `-c name=value` and `--name=value`, as `options` and `PGOPTIONS` hold them.
fn settings(text: &str) -> Result<Vec<(String, String)>, AddressError> {
    let words = text::words(text);
    let mut words = words.iter().map(String::as_str);
    let mut settings = Vec::new();
    while let Some(word) = words.next() {
        let setting = match word.strip_prefix("--").or_else(|| word.strip_prefix("-c")) {
            Some("") => words.next(),
            other => other,
        };
        let (name, value) = setting.and_then(|setting| setting.split_once('=')).ok_or_else(|| {
            AddressError::new("options may only contain settings of the form -c name=value. Write \\ before a \
             space in a value")
        })?;
        settings.push((name.replace('-', "_"), value.to_owned()));
    }
    Ok(settings)
}

#[cfg(test)]
mod tests;
