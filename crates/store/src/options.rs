//! The settings of a store: its address, timeouts and policy values.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use sqlx::postgres::PgConnectOptions;

use mapping::Mapping;
use mapping::own_rules::RuleSettings;
use monitor::store_error::StoreError;
use payments::environment::Environment;
use payments::policy::Policy;
use payments::time::Seconds;
use pgconnect::{ConnectError, ConnectionPoolingMode, DatabaseSession, PgConnectionSettings};

/// How far back the first poll counts HTTP requests. A background task counts the rest of the last hour.
pub(crate) const INITIAL_REQUEST_RATE_LOOKBACK: Seconds = Seconds(120);

/// The application name of every console connection.
pub const CONSOLE_APPLICATION_NAME: &str = "unstuck";

/// The application name of the connection that applies an install script.
pub const INSTALLER_APPLICATION_NAME: &str = "unstuck-install";

/// The kind of program that uses the PostgreSQL store: the console or a short-lived command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreClientKind {
    /// The interactive console, which runs for hours and keeps few idle connections.
    Console,
    /// The store is used by a short-lived CLI command, which opens as few database connections as it can.
    Command,
    /// `install`, which connects as the owner. It is no operator, but may store open items.
    Installer,
}

/// When the store finds out that a named query does not fit the tables. Its caller gets the same error either way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QueryCheck {
    /// The server plans every query during the inspection, which lists those that fail.
    OnConnecting,
    /// Only the rules are planned beforehand, so that one which does not fit disturbs no poll and no audit.
    RulesOnConnecting,
    /// A query or a rule fails when it is run. Planning all of them takes longer than most commands need for their own work.
    OnUse,
}

/// When the store finds out whether this login may make changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessCheck {
    OnConnecting,
    /// The check waits for the first write. A command that only reads payments never pays for it.
    OnUse,
}

#[derive(Clone)]
pub(super) enum ConnectionTarget {
    Address(Arc<PgConnectionSettings>),
    /// Connection options for the driver that the caller has already built.
    Options(Box<PgConnectOptions>),
}

/// The settings of a store. The default timeouts suit a poll every two seconds.
#[derive(Clone)]
pub struct StoreOptions {
    pub(super) server: ConnectionTarget,
    /// The pooling mode that is assumed before a connection pooler is detected.
    pub pooling: ConnectionPoolingMode,
    pub lifetime: StoreClientKind,
    pub query_check: QueryCheck,
    pub access_check: AccessCheck,
    /// The team's policy values, which are passed to the queries for rules and health signals.
    pub policy: Policy,
    /// The configured environment. Changes are refused if the database records a different one.
    pub environment: Option<Environment>,
    /// The table mapping from the configuration. Without one, the database must have the tables of a built-in mapping.
    pub mapping: Option<Arc<Mapping>>,
    /// The team's custom rules, and the built-in rules that the team has switched off.
    pub rules: RuleSettings,
    /// The timeout for opening one connection.
    pub connect_within: Duration,
    pub poll_within: Duration,
    /// The timeout for re-reading one record, or for a search.
    pub read_within: Duration,
    /// The timeout for checking rules, and for other reads of many rows.
    pub audit_within: Duration,
    /// How long the console waits for a guarded call before it reports the outcome as Unknown. It never cancels the
    /// call.
    pub act_within: Duration,
    /// The initial maximum number of rows that a poll reads for a list of records.
    pub page: i64,
    /// The maximum number of rows that a poll reads for a list of records. The lists grow to this length only if the
    /// database answers quickly enough.
    pub longest_page: i64,
    /// How far back the first poll reads the service's table of HTTP responses, in whole minutes.
    pub rates_back: payments::time::Seconds,
    /// The delay before the database schema is inspected again, after an inspection was cut short or a query no longer
    /// matched the tables. The delay is six times as long while the mismatch persists.
    pub look_again: Duration,
    /// The directory of the charges to keep that this user could not share.
    pub(super) own_choices: OnceLock<PathBuf>,
}

impl StoreOptions {
    pub fn new(server: PgConnectOptions) -> Self {
        Self::with_default_settings(ConnectionTarget::Options(Box::new(server)))
    }

    /// Creates options for any address that `psql` accepts.
    pub fn from_address(address: PgConnectionSettings) -> Self {
        Self::with_default_settings(ConnectionTarget::Address(Arc::new(address)))
    }

    /// Opens a session with `application` as its application name.
    pub(super) async fn open_session(
        &self,
        application: &str,
    ) -> Result<DatabaseSession, StoreError> {
        let opened = match &self.server {
            // Boxed: everything that ever connects would carry its size.
            ConnectionTarget::Address(address) => {
                Box::pin(address.open_session(application, self.connect_within)).await
            }
            ConnectionTarget::Options(options) => {
                Box::pin(pgconnect::open_session_with_options(
                    options,
                    application,
                    self.connect_within,
                ))
                .await
            }
        };
        opened.map_err(|error| match error {
            ConnectError::Unreachable { why } => StoreError::Unreachable { why },
            ConnectError::Refused { sqlstate, meaning } => {
                StoreError::Database { sqlstate, meaning }
            }
        })
    }

    fn with_default_settings(server: ConnectionTarget) -> Self {
        Self {
            server,
            pooling: ConnectionPoolingMode::default(),
            lifetime: StoreClientKind::Console,
            query_check: QueryCheck::OnConnecting,
            access_check: AccessCheck::OnConnecting,
            policy: Policy::default(),
            environment: None,
            mapping: None,
            rules: RuleSettings::default(),
            connect_within: Duration::from_secs(5),
            poll_within: Duration::from_millis(1_500),
            read_within: Duration::from_secs(3),
            audit_within: Duration::from_secs(30),
            act_within: Duration::from_secs(15),
            page: 200,
            longest_page: 10_000,
            rates_back: INITIAL_REQUEST_RATE_LOOKBACK,
            look_again: Duration::from_secs(10),
            own_choices: OnceLock::new(),
        }
    }
}

impl std::fmt::Debug for StoreOptions {
    /// Formats the options without the server, because its connection options hold the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StoreOptions")
            .field("pooling", &self.pooling)
            .finish_non_exhaustive()
    }
}
