//! Plans, applies and approves the resumes of a group of payments, for the console and for
//! `unstuck resume`.
//!
//! Each job is a value whose `next_batch` does a part of the work, so that the caller can show
//! progress and stop between two batches.

mod applying;
mod approving;
mod canary;
mod planning;
mod watcher;

use crate::ask_provider::Basis;

pub use applying::{Applying, SMALL_PLAN, WAIT_AFTER_COMMAND};
pub use approving::Approving;
pub use planning::Planning;

/// The number of payments that are changed or approved together.
pub const BATCH: usize = 100;

/// Returns what the look-ups of a plan with this many steps may rest on when it is approved or run.
fn fresh_basis(steps: usize) -> Basis {
    if steps <= applying::SMALL_PLAN {
        Basis::Fresh
    } else {
        Basis::FreshInBulk
    }
}
