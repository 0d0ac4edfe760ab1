//! Where the responses are counted.

use std::path::PathBuf;

use payments::time::Seconds;

use crate::prometheus::PrometheusQuery;
use crate::tally::LogOptions;

/// The default time to wait for the first counts of HTTP responses. It is below the ten seconds after
/// which monitoring systems usually give up.
pub const DEFAULT_TIMEOUT: Seconds = Seconds(8);

/// The settings of the `[responses]` configuration section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResponseCountsConfig {
    pub source: ResponseCountSource,
    pub timeout: Seconds,
}

/// The log file, log command or Prometheus server from which HTTP responses are counted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ResponseCountSource {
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
        query: PrometheusQuery,
        /// The environment variable that holds a bearer token.
        token_variable: Option<String>,
    },
}

impl ResponseCountSource {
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
