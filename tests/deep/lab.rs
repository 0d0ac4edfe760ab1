//! The throw-away demo: the correct service answers as the domain says, flawed ones do not, and stories repeat.

mod answers;
mod checkouts;
mod contract;
mod environment;
mod flaws;
mod limited_providers;
mod live_reconciliation;
#[path = "../../examples/recoverer/recoverer.rs"]
mod port;
mod provider;
mod recovery;
mod recovery_workers;
mod reports;
mod settlement;
mod shop;
mod shop_with_jobs;
mod stripe;
mod verify;
mod webhooks;
