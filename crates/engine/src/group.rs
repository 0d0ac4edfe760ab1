//! Plans, applies and approves the resumes of a group of payments, for the console and for
//! `unstuck resume`.
//!
//! Each job is a value whose `next_batch` does a part of the work, so that the caller can show
//! progress and stop between two batches.

mod applying;
mod approving;
mod canary;
mod planning;

pub use applying::{Applying, SMALL_PLAN, WAIT_AFTER_COMMAND};
pub use approving::Approving;
pub use planning::Planning;

/// The number of payments that are changed or approved together.
pub const BATCH: usize = 100;
