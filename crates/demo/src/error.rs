//! The demo's errors, worded for the user who started it.

use super::cluster::ClusterError;

/// A part of the demo is missing or has failed.
#[derive(Debug, thiserror::Error)]
pub enum LabError {
    /// The temporary PostgreSQL server is unavailable, or does not belong to the demo.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The demo's database returned an error.
    #[error("the demo's database failed: {0}")]
    Database(#[from] sqlx::Error),
    /// An HTTP request between parts of the demo failed.
    #[error("an HTTP request inside the demo failed: {0}")]
    Http(#[from] reqwest::Error),
    /// A listener or a runtime could not be created.
    #[error("the demo cannot listen on a loopback port: {0}")]
    Listen(#[from] std::io::Error),
    /// While a demo incident was being set up, one of its steps did not have the expected result.
    #[error("the demo could not set up the incident: {0}")]
    Story(String),
    /// There is no incident of that name.
    #[error("there is no incident \"{0}\". Choose one of: {1}")]
    NoSuchIncident(String, String),
}
