//! Sends requests within the provider's limits, with its credentials.

pub(crate) mod breaker;
pub(crate) mod credentials;
pub(crate) mod fixed;
pub(crate) mod get_only;
pub(crate) mod rate_limit;
pub(crate) mod reply;
pub(crate) mod setup_error;
