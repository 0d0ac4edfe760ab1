//! What several integration tests share.

pub mod acquirer;
pub mod acting;
pub mod barrier;
pub mod closed_port;
pub mod cluster;
pub mod command;
mod compiled_files;
pub mod database_watch;
pub mod decisions;
pub mod demo;
pub mod emulator;
pub mod example_services;
pub mod generic_provider;
pub mod http;
pub mod keyed_service;
pub mod keys;
pub mod kill;
pub mod launch;
#[path = "../crates/console/tests/all/support.rs"]
pub mod model;
pub mod obedient;
pub mod orders;
pub mod people;
pub mod pty;
pub mod retry_approval;
pub mod shop;
pub mod shop_builder;
pub mod simulator;
pub mod source;
pub mod staging;
pub mod store;
pub mod stripe;
pub mod team;
pub mod tenant_shop;
pub mod terminal;
pub mod view;
pub mod webhook_shop;
pub mod wire;

use std::time::{Duration, Instant};

/// How long a test waits for something that has to happen. Generous on purpose: the machines that
/// run this are slow and shared, and no test asserts that anything was quick.
pub const PATIENCE: Duration = Duration::from_secs(90);

/// The one clock of the tests, for waiting only.
#[expect(
    clippy::disallowed_methods,
    reason = "waiting for a real process needs a real clock"
)]
pub fn now() -> Instant {
    Instant::now()
}
