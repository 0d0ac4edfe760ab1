//! Turns connection failures into messages: what happened, the server's own message, and what to
//! do.

use std::io::{self, ErrorKind};
use std::time::Duration;

use sqlx::postgres::PgConnectOptions;

use super::TargetSessionAttrs;
use super::encryption::SslModeOrigin;
use super::password::Password;

/// Why no session could be opened. No text holds a password.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConnectError {
    #[error("no connection to the database: {why}")]
    Unreachable { why: String },
    #[error("the database reported an error: {meaning} (SQLSTATE {sqlstate})")]
    Refused { sqlstate: String, meaning: String },
}

#[derive(Debug)]
pub(super) enum ConnectFailure {
    Unreachable(io::Error),
    TimedOut,
    /// SSL was requested, but the server does not support it.
    NotEncrypted,
    Handshake(io::Error),
    /// A file that the connection string names cannot be used.
    Settings(String),
    /// The error that the server or the driver reported for the login.
    Login(sqlx::Error),
    /// The login succeeded, but the server does not match `target_session_attrs`.
    NotWanted(TargetSessionAttrs),
}

/// The details of one connection attempt. They supply the password, and are used in error messages.
#[derive(Debug)]
pub(super) struct ConnectAttempt {
    pub(super) place: String,
    pub(super) user: String,
    pub(super) database: String,
    pub(super) password: Password,
    pub(super) within: Duration,
    pub(super) ssl_origin: SslModeOrigin,
}

impl ConnectAttempt {
    /// Describes a connection attempt with options that the caller has already built.
    pub(super) fn from_connect_options(options: &PgConnectOptions, within: Duration) -> Self {
        let user = options.get_username().to_owned();
        let place = match options.get_socket() {
            Some(folder) => format!("{}/.s.PGSQL.{}", folder.display(), options.get_port()),
            None => format!("{} port {}", options.get_host(), options.get_port()),
        };
        Self {
            place,
            database: options.get_database().unwrap_or(&user).to_owned(),
            user,
            password: Password {
                text: None,
                source: "the address".to_owned(),
            },
            within,
            ssl_origin: SslModeOrigin::Libpq,
        }
    }
}

impl From<sqlx::Error> for ConnectFailure {
    fn from(error: sqlx::Error) -> Self {
        if let sqlx::Error::Io(why) = error {
            Self::Unreachable(why)
        } else {
            Self::Login(error)
        }
    }
}

impl ConnectFailure {
    fn sqlstate_and_message(&self) -> Option<(String, &str)> {
        let Self::Login(error) = self else {
            return None;
        };
        let reported = error.as_database_error()?;
        Some((
            reported.code().unwrap_or_default().into_owned(),
            reported.message(),
        ))
    }

    /// Returns true if the same server may accept the connection once encryption is switched on or off.
    pub(super) fn is_encryption_related(&self) -> bool {
        matches!(self, Self::NotEncrypted | Self::Handshake(_))
            || self
                .sqlstate_and_message()
                .is_some_and(|(code, _)| code == "28000")
    }

    /// Whether connecting to the next database server would fail in the same way.
    pub(super) fn would_fail_on_every_server(&self) -> bool {
        matches!(self, Self::Settings(_))
            || self.sqlstate_and_message().is_some_and(|(code, _)| {
                ["28", "3D", "42"].contains(&code.get(..2).unwrap_or_default())
            })
    }

    pub(super) fn to_database_error(&self, target: &ConnectAttempt) -> ConnectError {
        let ConnectAttempt { place, within, .. } = target;
        tracing::warn!(place, failure = ?self, "could not connect");
        let why = match self {
            Self::Unreachable(why) => describe_unreachable_server(why, place),
            Self::TimedOut => format!(
                "{place} did not respond within {} s. Check the address, the firewall and \
                 the VPN, and whether a pooler is paused or has no free connection",
                within.as_secs_f32().ceil()
            ),
            Self::NotEncrypted if target.ssl_origin == SslModeOrigin::RemoteHost => format!(
                "{place} does not support SSL, which a database on another machine needs by \
                 default. Turn on ssl on the server. If you trust the network, add \
                 sslmode=disable to the address instead (or export PGSSLMODE=disable)"
            ),
            Self::Handshake(why) if target.ssl_origin == SslModeOrigin::RemoteHost => format!(
                "{place}: {}. A database on another machine is verified by default. To trust \
                 your host's root certificate, add sslrootcert=FILE to the address (or export \
                 PGSSLROOTCERT=FILE). To encrypt without verifying the server, add \
                 sslmode=require (or export PGSSLMODE=require)",
                describe_handshake_failure(why)
            ),
            Self::NotEncrypted => format!(
                "{place} does not support SSL, but sslmode requires it. Turn on ssl on the \
                 server, or set sslmode=disable if you trust the network"
            ),
            Self::Handshake(why) => format!("{place}: {}", describe_handshake_failure(why)),
            Self::Settings(why) => why.clone(),
            Self::NotWanted(wanted) => format!(
                "{place} is {}, which target_session_attrs does not allow",
                wanted.describe_mismatched_server()
            ),
            Self::Login(error) => return explain_login_error(error, target),
        };
        ConnectError::Unreachable { why }
    }
}

fn describe_unreachable_server(why: &io::Error, place: &str) -> String {
    let text = why.to_string();
    let words = text.split(" (os error").next().unwrap_or_default();
    if let Some(words) = words.strip_prefix("failed to lookup address information: ") {
        return format!(
            "cannot resolve the host name of {place} ({words}). Check the spelling, DNS and \
             the VPN"
        );
    }
    let kind = why.kind();
    if kind == ErrorKind::ConnectionRefused {
        format!(
            "nothing is listening at {place} ({words}). Check that the server is running and \
             that the port is correct"
        )
    } else if kind == ErrorKind::NotFound {
        format!(
            "the socket {place} does not exist, so no local server is running on that port. \
             For a remote server, set the host in the address or in PGHOST"
        )
    } else if kind == ErrorKind::PermissionDenied {
        format!("this operating system user may not connect to {place} ({words})")
    } else if kind == ErrorKind::UnexpectedEof {
        format!("{place} closed the connection. Check that PostgreSQL is listening there")
    } else {
        format!("{place} cannot be reached ({words})")
    }
}

/// Describes a failed TLS handshake, with the message of our certificate check if there is one.
fn describe_handshake_failure(why: &io::Error) -> String {
    use rustls::Error;
    match why
        .get_ref()
        .and_then(|inner| inner.downcast_ref::<Error>())
    {
        Some(Error::General(sentence)) => sentence.clone(),
        Some(error) => format!("the SSL handshake failed ({error})"),
        None => format!("the SSL handshake failed ({why})"),
    }
}

fn explain_login_error(error: &sqlx::Error, target: &ConnectAttempt) -> ConnectError {
    let place = &target.place;
    let Some(reported) = error.as_database_error() else {
        return ConnectError::Unreachable {
            why: format!(
                "{place} sent an unexpected response ({error}). Check that PostgreSQL is \
                 listening there"
            ),
        };
    };
    let (code, words) = (
        reported.code().unwrap_or_default().into_owned(),
        reported.message(),
    );
    let busy =
        code.starts_with("53") || code.starts_with("57") || words.contains("no more connections");
    let meaning = format!("{words}{}", advice_for_refused_login(&code, words, target));
    if busy {
        return ConnectError::Unreachable {
            why: format!("{place}: {meaning}"),
        };
    }
    ConnectError::Refused {
        sqlstate: code,
        meaning,
    }
}

/// Returns advice for a refused login. Poolers use their own error codes, so the message text is
/// checked too.
fn advice_for_refused_login(code: &str, words: &str, target: &ConnectAttempt) -> String {
    let ConnectAttempt {
        user,
        database,
        password,
        ..
    } = target;
    let says = |part: &str| words.contains(part);
    if says("pg_hba.conf") {
        format!(
            ". Ask an administrator to add this line to pg_hba.conf: host {database} {user} \
             {}/32 scram-sha-256",
            words.split('"').nth(1).unwrap_or("ADDRESS")
        )
    } else if says("Peer authentication") || says("Ident authentication") {
        format!(
            ". The socket accepts this role only from the operating system user {user}. Use \
             host=localhost with a password, or set PGUSER to your own role"
        )
    } else if says("client certificate") {
        ". Set sslcert=FILE and sslkey=FILE to your client certificate and its key".to_owned()
    } else if code == "28P01" || says("password authentication failed") {
        let source = &password.source;
        match password.text {
            Some(_) => format!(
                ". The password comes from {source}. Correct it there, and check the user \
                 name"
            ),
            None => format!(". No password was given. Put it in {source}"),
        }
    } else if code == "28000" || says("no such user") {
        ". Set the user name in the address or in PGUSER".to_owned()
    } else if code == "3D000" || says("no such database") {
        ". Set the database name in the address or in PGDATABASE".to_owned()
    } else if code == "42501" {
        format!(". Ask an administrator to run: GRANT CONNECT ON DATABASE {database} TO {user}")
    } else if code == "53300" || says("no more connections") {
        ". No connection is free. Close unused sessions, or raise the connection limit".to_owned()
    } else if says("unsupported startup parameter") {
        ". Remove the options from the address, or make the pooler ignore them \
         (ignore_startup_parameters)"
            .to_owned()
    } else {
        String::new()
    }
}

pub(super) fn combine_connection_errors(mut failures: Vec<ConnectError>) -> ConnectError {
    if failures.len() == 1
        && let Some(only) = failures.pop()
    {
        return only;
    }
    let each = failures.iter().map(|failure| {
        if let ConnectError::Unreachable { why } = failure {
            why.clone()
        } else {
            failure.to_string()
        }
    });
    ConnectError::Unreachable {
        why: each.collect::<Vec<_>>().join("; "),
    }
}
