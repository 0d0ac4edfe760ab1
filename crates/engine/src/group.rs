//! Plans, applies and approves the resumes of a group of payments, for the console and for
//! `unstuck resume`.
//!
//! Each job is a value whose `next_batch` does a part of the work, so that the caller can show
//! progress and stop between two batches.

mod applying;
mod approving;
mod canary;
mod left_out;
mod planning;
mod watcher;

use crate::ask_provider::EvidenceFreshness;

pub use applying::{
    ApplyPlanJob, MAX_RESENDS_WITHOUT_EFFECT, SMALL_PLAN_MAX_STEPS, WAIT_AFTER_COMMAND,
    WAIT_FOR_HANDLER,
};
pub use approving::BulkApprovalJob;
pub use planning::{BulkProposals, PlanningJob};

/// The number of payments of a bulk plan that are resumed or approved in one batch.
pub const BATCH_SIZE: usize = 100;

/// Returns how fresh the provider lookups must be when a resume plan for this many payments is approved or run.
fn freshness_for_plan_size(steps: usize) -> EvidenceFreshness {
    if steps <= applying::SMALL_PLAN_MAX_STEPS {
        EvidenceFreshness::Fresh
    } else {
        EvidenceFreshness::FreshInBulk
    }
}
