//! Counts the payment service's HTTP responses in the background, from the access log or Prometheus
//! server configured in `[responses]`.

mod command;
mod file;
mod report;

use std::path::PathBuf;
use std::time::Duration;

use payments::time::{self, Instant, Seconds};
use pgconnect::Variable;
use responses::Counts;
use responses::follow::FollowError;
use responses::prometheus::{Prometheus, Query, QueryError};
use responses::tally::{LogOptions, NoCounts};
use secrecy::SecretString;
use tokio::sync::watch;

use super::clock;

pub use command::CommandError;
pub use report::{Report, describe};

/// The default time to wait for the first counts of HTTP responses. It is below the ten seconds after
/// which monitoring systems usually give up.
pub const DEFAULT_TIMEOUT: Seconds = Seconds(8);

/// The pause between two Prometheus queries, and between two runs of a log command that exits.
const ASK_EVERY: Duration = Duration::from_secs(15);

/// Response counts are treated as stale when their age exceeds the configured timeout by this much.
const STALE_AFTER: Seconds = Seconds(30);

/// The settings of the `[responses]` configuration section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResponsesConfig {
    pub source: Source,
    pub timeout: Seconds,
}

/// The log file, log command or Prometheus server from which HTTP responses are counted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    File {
        path: PathBuf,
        options: LogOptions,
    },
    Command {
        program: String,
        arguments: Vec<String>,
        options: LogOptions,
    },
    Prometheus {
        query: Query,
        /// The environment variable that holds a bearer token.
        token_variable: Option<String>,
    },
}

impl Source {
    /// Returns the source's name for use in messages. A command's arguments are left out, because
    /// they may contain secrets.
    pub fn name(&self) -> String {
        match self {
            Self::File { path, .. } => format!("the log {}", path.display()),
            Self::Command { program, .. } => format!("the log command {program}"),
            Self::Prometheus { query, .. } => format!("Prometheus at {}", query.address),
        }
    }
}

/// The reason why no response counts are available. Each message is printed after the name of the
/// log or server.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    #[error(transparent)]
    File(#[from] FollowError),
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Lines(#[from] NoCounts),
    #[error(transparent)]
    Prometheus(#[from] QueryError),
    #[error("is still being read")]
    Starting,
    #[error(
        "could not be read to its end within {}. Raise `timeout` in [responses], or reduce \
         the amount of data to read",
        time::spoken(*.0)
    )]
    Slow(Seconds),
    #[error("was last read to its end {} ago", time::spoken(*.0))]
    Stalled(Seconds),
}

/// The response counts from one read of the log or of Prometheus, or the error.
struct Reading {
    at: Instant,
    result: Result<Counts, SourceError>,
}

/// Sends response counts from the background reader to its [`ResponseFeed`]. The reader stops when
/// the feed is dropped.
struct Publisher {
    name: String,
    sender: watch::Sender<Option<Reading>>,
}

impl Publisher {
    fn publish(&self, result: Result<Counts, impl Into<SourceError>>) {
        self.sender.send_replace(Some(Reading {
            at: clock::now().0,
            result: result.map_err(Into::into),
        }));
    }

    /// Runs the `reader` future until it ends or the [`ResponseFeed`] is dropped.
    async fn while_needed(&self, reader: impl Future<Output = ()>) {
        tokio::select! {
            () = self.sender.closed() => {}
            () = reader => {}
        }
    }
}

/// Provides the latest HTTP response counts, which are read in the background. Dropping it stops
/// the reader and any log command.
pub struct ResponseFeed {
    name: String,
    timeout: Seconds,
    started: Instant,
    latest: watch::Receiver<Option<Reading>>,
}

impl ResponseFeed {
    pub fn start(config: &ResponsesConfig, variable: Variable<'_>) -> Self {
        let (sender, latest) = watch::channel(None);
        let name = config.source.name();
        let publisher = Publisher {
            name: name.clone(),
            sender,
        };
        let timeout = Duration::from_secs(config.timeout.0);
        match config.source.clone() {
            Source::File { path, options } => {
                // A thread of its own, because a read from a network file system can hang.
                std::thread::spawn(move || file::follow(&path, options, &publisher));
            }
            Source::Command {
                program,
                arguments,
                options,
            } => {
                let command = command::LogCommand {
                    program,
                    arguments,
                    options,
                    timeout,
                };
                tokio::spawn(async move {
                    publisher.while_needed(command.follow(&publisher)).await;
                });
            }
            Source::Prometheus {
                query,
                token_variable,
            } => {
                let server = read_token(token_variable, variable)
                    .and_then(|token| Prometheus::new(query, token, timeout));
                tokio::spawn(async move {
                    publisher
                        .while_needed(poll_prometheus(server, &publisher))
                        .await;
                });
            }
        }
        Self {
            name,
            timeout: config.timeout,
            started: clock::now().0,
            latest,
        }
    }

    /// Waits until the first response counts arrive or the configured timeout passes.
    pub async fn wait_for_first(&self) {
        // The extra second lets a reader report its own, more precise reason for timing out.
        let timeout = Duration::from_secs(self.timeout.0.saturating_add(1));
        let mut latest = self.latest.clone();
        clock::within(timeout, latest.wait_for(Option::is_some)).await;
    }

    /// Returns the newest response counts, or the reason why there are none.
    pub fn report(&self) -> Report {
        let now = clock::now().0;
        let not_known = |error: &SourceError| Report::NotKnown(format!("{} {error}", self.name));
        let latest = self.latest.borrow();
        let Some(reading) = latest.as_ref() else {
            return not_known(&if time::age(self.started, now) < self.timeout {
                SourceError::Starting
            } else {
                SourceError::Slow(self.timeout)
            });
        };
        let age = time::age(reading.at, now);
        match &reading.result {
            Err(error) => not_known(error),
            Ok(_) if age.0 > STALE_AFTER.0.saturating_add(self.timeout.0) => {
                not_known(&SourceError::Stalled(age))
            }
            Ok(counts) => Report::Known(Box::new(counts.clone())),
        }
    }
}

fn read_token(
    name: Option<String>,
    variable: Variable<'_>,
) -> Result<Option<SecretString>, QueryError> {
    let Some(name) = name else {
        return Ok(None);
    };
    match variable(&name).as_deref().map(str::trim) {
        None | Some("") => Err(QueryError::TokenMissing(name)),
        Some(token) => Ok(Some(token.into())),
    }
}

async fn poll_prometheus(server: Result<Prometheus, QueryError>, publisher: &Publisher) {
    let server = match server {
        Ok(server) => server,
        Err(error) => return publisher.publish(Err(error)),
    };
    loop {
        publisher.publish(server.counts(&publisher.name, clock::now().0).await);
        clock::pause(ASK_EVERY).await;
    }
}
