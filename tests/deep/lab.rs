//! The throw-away world: the correct service answers as the domain says, flawed ones do not, and stories repeat.

mod answers;
mod checkouts;
mod contract;
mod flavours;
mod flaws;
mod live_reconciliation;
mod port;
mod provider;
mod recovery;
mod recovery_workers;
mod reports;
mod settlement;
mod shop;
mod stripe;
mod town;
mod verify;
mod webhooks;
mod worlds;
