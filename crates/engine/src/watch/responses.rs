//! Counts the payment service's HTTP responses in the background, from the access log or Prometheus
//! server configured in `[responses]`.

mod command;
mod file;
mod report;

use std::time::Duration;

use payments::time::{self, Instant, Seconds};
use pgconnect::EnvVarReader;
use responses::HttpResponseCounts;
use responses::follow::LogFollowError;
use responses::prometheus::{PrometheusClient, QueryError};
use responses::source::{ResponseCountSource, ResponseCountsConfig};
use responses::tally::UnusableLogError;
use secrecy::SecretString;
use tokio::sync::watch;

use crate::clock;

pub use command::CommandError;
pub use report::{ResponseCountsReport, describe_recent_counts};

/// The pause between two Prometheus queries, and between two runs of a log command that exits.
const SOURCE_POLL_INTERVAL: Duration = Duration::from_secs(15);

/// Response counts are treated as stale when their age exceeds the configured timeout by this much.
const STALE_COUNTS_GRACE_PERIOD: Seconds = Seconds(30);

/// The reason why no response counts are available. Each message is printed after the name of the
/// log or server.
#[derive(Debug, thiserror::Error)]
pub enum ResponseCountError {
    #[error(transparent)]
    File(#[from] LogFollowError),
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Lines(#[from] UnusableLogError),
    #[error(transparent)]
    Prometheus(#[from] QueryError),
    #[error("is still being read")]
    Starting,
    #[error(
        "could not be read to its end within {}. Raise `timeout` in [responses], or reduce \
         the amount of data to read",
        time::format_duration_for_prose(*.0)
    )]
    Slow(Seconds),
    #[error("was last read to its end {} ago", time::format_duration_for_prose(*.0))]
    Stalled(Seconds),
}

/// The response counts from one read of the log or of Prometheus, or the error.
struct ResponseCountReading {
    at: Instant,
    result: Result<HttpResponseCounts, ResponseCountError>,
}

/// Sends response counts from the background reader to its [`HttpResponseCountFeed`]. The reader stops when
/// the feed is dropped.
struct ResponseCountPublisher {
    name: String,
    sender: watch::Sender<Option<ResponseCountReading>>,
}

impl ResponseCountPublisher {
    fn publish(&self, result: Result<HttpResponseCounts, impl Into<ResponseCountError>>) {
        self.sender.send_replace(Some(ResponseCountReading {
            at: clock::now().0,
            result: result.map_err(Into::into),
        }));
    }

    /// Runs the `reader` future until it ends or the [`HttpResponseCountFeed`] is dropped.
    async fn run_until_feed_dropped(&self, reader: impl Future<Output = ()>) {
        tokio::select! {
            () = self.sender.closed() => {}
            () = reader => {}
        }
    }
}

/// Provides the latest HTTP response counts, which are read in the background. Dropping it stops
/// the reader and any log command.
pub struct HttpResponseCountFeed {
    name: String,
    timeout: Seconds,
    started: Instant,
    latest: watch::Receiver<Option<ResponseCountReading>>,
}

impl HttpResponseCountFeed {
    pub fn start(config: &ResponseCountsConfig, variable: EnvVarReader<'_>) -> Self {
        let (sender, latest) = watch::channel(None);
        let name = config.source.name();
        let publisher = ResponseCountPublisher {
            name: name.clone(),
            sender,
        };
        let timeout = Duration::from_secs(config.timeout.0);
        match config.source.clone() {
            ResponseCountSource::File { path, options } => {
                // A thread of its own, because a read from a network file system can hang.
                std::thread::spawn(move || file::follow_log_file(&path, options, &publisher));
            }
            ResponseCountSource::Command {
                program,
                arguments,
                options,
            } => {
                let command = command::AccessLogCommand {
                    program,
                    arguments,
                    options,
                    timeout,
                };
                tokio::spawn(async move {
                    publisher
                        .run_until_feed_dropped(command.run_repeatedly(&publisher))
                        .await;
                });
            }
            ResponseCountSource::Prometheus {
                query,
                token_variable,
            } => {
                let server = read_bearer_token(token_variable, variable)
                    .and_then(|token| PrometheusClient::new(query, token, timeout));
                tokio::spawn(async move {
                    publisher
                        .run_until_feed_dropped(poll_prometheus(server, &publisher))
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
    pub async fn wait_for_first_counts(&self) {
        // The extra second lets a reader report its own, more precise reason for timing out.
        let timeout = Duration::from_secs(self.timeout.0.saturating_add(1));
        let mut latest = self.latest.clone();
        clock::with_timeout(timeout, latest.wait_for(Option::is_some)).await;
    }

    /// Whether the first read is under way and not overdue.
    pub(crate) fn is_starting(&self) -> bool {
        self.latest.borrow().is_none() && time::age(self.started, clock::now().0) < self.timeout
    }

    /// Returns the newest response counts, or the reason why there are none.
    pub fn latest_counts(&self) -> ResponseCountsReport {
        let now = clock::now().0;
        let not_known = |error: &ResponseCountError| {
            ResponseCountsReport::NotKnown(format!("{} {error}", self.name))
        };
        let latest = self.latest.borrow();
        let Some(reading) = latest.as_ref() else {
            return not_known(&if time::age(self.started, now) < self.timeout {
                ResponseCountError::Starting
            } else {
                ResponseCountError::Slow(self.timeout)
            });
        };
        let age = time::age(reading.at, now);
        match &reading.result {
            Err(error) => not_known(error),
            Ok(_) if age.0 > STALE_COUNTS_GRACE_PERIOD.0.saturating_add(self.timeout.0) => {
                not_known(&ResponseCountError::Stalled(age))
            }
            Ok(counts) => ResponseCountsReport::Known(Box::new(counts.clone())),
        }
    }
}

fn read_bearer_token(
    name: Option<String>,
    variable: EnvVarReader<'_>,
) -> Result<Option<SecretString>, QueryError> {
    let Some(name) = name else {
        return Ok(None);
    };
    match variable(&name).as_deref().map(str::trim) {
        None | Some("") => Err(QueryError::TokenMissing(name)),
        Some(token) => Ok(Some(token.into())),
    }
}

async fn poll_prometheus(
    server: Result<PrometheusClient, QueryError>,
    publisher: &ResponseCountPublisher,
) {
    let server = match server {
        Ok(server) => server,
        Err(error) => return publisher.publish(Err(error)),
    };
    loop {
        publisher.publish(
            server
                .query_response_counts(&publisher.name, clock::now().0)
                .await,
        );
        clock::sleep_for(SOURCE_POLL_INTERVAL).await;
    }
}
