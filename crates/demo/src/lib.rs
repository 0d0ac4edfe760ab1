//! The demo that the console is practised and tested on: a temporary PostgreSQL cluster, a payment
//! service, a provider and incidents.
//!
//! It creates everything that a demo or a test needs besides the console, and removes it
//! afterwards. It must not depend on the console's screens, actions or configuration. It never
//! reads `UNSTUCK_DATABASE_URL`, and it is the only crate that may contain DELETE statements.
//!
//! Start with [`world::DemoEnvironment::start`]. Most tests need only [`cluster`].

pub mod carrier;
mod client;
mod clock;
pub mod cluster;
mod error;
mod http;
pub mod incident;
mod locked;
mod names;
pub mod policy;
pub mod provider;
pub mod service;
mod sign;
pub mod sql;
pub mod system;
mod task;
pub mod traffic;
pub mod verify;
pub mod world;

pub use error::LabError;
