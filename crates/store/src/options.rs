//! The settings of a store: its address, timeouts and policy values.

use std::sync::Arc;
use std::time::Duration;

use sqlx::postgres::PgConnectOptions;

use mapping::Mapping;
use mapping::own_rules::RuleSettings;
use monitor::store_error::StoreError;
use payments::environment::Environment;
use payments::policy::Policy;
use pgconnect::{Address, Pooling, Session};

/// What every console connection calls itself.
pub const APPLICATION: &str = "unstuck";

/// What the one connection that applies an install script calls itself.
pub const INSTALLER: &str = "unstuck-install";

/// The kind of program that uses a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lifetime {
    /// It runs for hours, and keeps few idle connections.
    Console,
    /// It ends soon, and opens as few connections as it can.
    Command,
}

#[derive(Clone)]
pub(super) enum Server {
    Address(Arc<Address>),
    /// Options that somebody made for the driver.
    Options(Box<PgConnectOptions>),
}

/// The settings of a store. The default timeouts suit a poll every two seconds.
#[derive(Clone)]
pub struct StoreOptions {
    pub(super) server: Server,
    /// What is known of a pooler before it is noticed.
    pub pooling: Pooling,
    pub lifetime: Lifetime,
    /// The team's policy values, which are passed to rules and signals.
    pub policy: Policy,
    /// The configured environment. Changes are refused if the database records a different one.
    pub environment: Option<Environment>,
    /// The mapping that the configuration gives. Without one, the database must have the tables of a built-in mapping.
    pub mapping: Option<Arc<Mapping>>,
    /// The team's own rules, and those that it switched off.
    pub rules: RuleSettings,
    /// The timeout for opening one connection.
    pub connect_within: Duration,
    pub poll_within: Duration,
    /// The timeout for re-reading one record, or for a search.
    pub read_within: Duration,
    /// The timeout for one full audit of one rule.
    pub audit_within: Duration,
    /// How long the console waits for a guarded call before it says Unknown. It never cancels one.
    pub act_within: Duration,
    /// The number of rows that a list has at first.
    pub page: i64,
    /// The number of rows up to which the lists of records grow, if the database is quick enough.
    pub longest_page: i64,
    /// How far back the first poll reads a table of responses, in whole minutes.
    pub rates_back: payments::time::Seconds,
    /// The time after which a finished audit is repeated when nothing was found.
    pub audit_every: Duration,
    /// The delay before the database is inspected again, after an inspection was cut short or a
    /// statement stopped matching the tables. It is six times as long while the mismatch persists.
    pub look_again: Duration,
}

impl StoreOptions {
    pub fn new(server: PgConnectOptions) -> Self {
        Self::with(Server::Options(Box::new(server)))
    }

    /// Creates options for any address that `psql` accepts.
    pub fn at(address: Address) -> Self {
        Self::with(Server::Address(Arc::new(address)))
    }

    /// Opens a session that calls itself `application`.
    pub(super) async fn open(&self, application: &str) -> Result<Session, StoreError> {
        match &self.server {
            // Boxed: everything that ever connects would carry its size.
            Server::Address(address) => {
                Box::pin(address.open(application, self.connect_within)).await
            }
            Server::Options(options) => {
                Box::pin(pgconnect::open(options, application, self.connect_within)).await
            }
        }
    }

    fn with(server: Server) -> Self {
        Self {
            server,
            pooling: Pooling::default(),
            lifetime: Lifetime::Console,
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
            rates_back: crate::poll::rates::TAIL,
            audit_every: Duration::from_mins(10),
            look_again: Duration::from_secs(10),
        }
    }
}

impl std::fmt::Debug for StoreOptions {
    /// Without the server: its options hold the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StoreOptions")
            .field("pooling", &self.pooling)
            .finish_non_exhaustive()
    }
}
