//! Plans, applies and approves the resumes of a group of payments, for the console and for
//! `unstuck resume`.
//!
//! Each job is a value whose `next_batch` does a part of the work, so that the caller can show
//! progress and stop between two batches.

mod applying;
mod approving;
mod backlog;
mod canary;
mod left_out;
mod lookups;
mod planning;

use crate::lookup::mode::{EvidenceFreshness, LookupMode, LookupPurpose};
use payments::resume::ResumeKind;

pub use applying::{
    ApplyPlanJob, MAX_WITHOUT_EFFECT, WAIT_AFTER_COMMAND, WAIT_FOR_HANDLER, WAIT_FOR_QUEUE,
};
pub use approving::BulkApprovalJob;
pub use backlog::{BacklogJob, BacklogNotes, Comparison, MAX_ABANDONED_TO_ASK_ABOUT, Need};
pub use guard::saved_plan::SMALL_PLAN_MAX_STEPS;
pub(crate) use lookups::LookupJob;
pub use planning::{BulkProposals, PlanningJob, ProofPause};

/// The number of payments of a bulk plan that are resumed or approved in one batch.
pub const BATCH_SIZE: usize = 100;

/// Returns how fresh the provider lookups must be when a plan with these steps is approved or run.
fn lookup_mode_for_steps(
    mut steps: impl ExactSizeIterator<Item = ResumeKind>,
) -> LookupMode<'static> {
    if steps.len() > SMALL_PLAN_MAX_STEPS && steps.all(ResumeKind::records_a_charge) {
        LookupMode::new(EvidenceFreshness::Fresh, LookupPurpose::LargePlan)
    } else {
        LookupMode::FRESH
    }
}
