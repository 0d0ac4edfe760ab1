//! The store against a real PostgreSQL that is locked, cut off, frozen and fought over.

mod acting;
mod approving;
mod certificates;
mod connecting;
mod disputed;
mod forged;
mod hostile;
pub mod installed;
mod polling;
mod reported;
mod search;
mod upgrading;
