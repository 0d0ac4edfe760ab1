//! Plans, applies and approves the resumes of a group of payments, for the console and for
//! `unstuck resume`.
//!
//! Each job is a value whose `next_batch` does a part of the work, so that the caller can show
//! progress and stop between two batches.

mod applying;
mod approving;
mod backlog;
mod canary;
mod lookups;
mod planning;
mod rest;

use crate::lookup::LookupPurpose;
use payments::resume::ResumeKind;

pub use applying::{
    ApplyPlanJob, MAX_WITHOUT_EFFECT, WAIT_AFTER_COMMAND, WAIT_FOR_HANDLER, WAIT_FOR_QUEUE,
};
pub use approving::BulkApprovalJob;
pub use backlog::{BacklogJob, BacklogNotes, Comparison, MAX_ABANDONED_TO_ASK_ABOUT, Need};
pub(crate) use lookups::LookupJob;
pub use planning::{BulkProposals, PlanningJob, ProofPause};

/// The number of payments of a bulk plan that are resumed in one batch.
pub const BATCH_SIZE: usize = 100;

/// Returns how the payments of a plan with these steps are looked up when it is approved or run.
fn purpose_of_steps(mut steps: impl Iterator<Item = ResumeKind>) -> LookupPurpose {
    if steps.any(ResumeKind::records_a_charge) {
        LookupPurpose::Run
    } else {
        LookupPurpose::Proof
    }
}
