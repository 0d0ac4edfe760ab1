//! The real binary against a running payment service that is not the demo's, with the configurations of `examples/`.
//!
//! Workers stop at barriers, and the operator is stopped by the provider or by a database lock, so every race runs in one
//! known order. Time passes by moving the stored timestamps back.

mod group;
mod operator;
mod payment_first;
mod payment_last;
mod races;
mod resume;
mod schema;
mod service;
mod shop;
mod stored_decisions;
mod worker_life;

use chrono::{DateTime, Utc};

#[expect(
    clippy::disallowed_methods,
    reason = "the service stamps its records with the real time"
)]
fn wall_clock() -> DateTime<Utc> {
    Utc::now()
}
