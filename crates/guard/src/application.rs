//! The application's own step as it applies to a record that was just read.

use crate::record_history::RecordWithHistory;
use payments::application::FinishViaAppInstruction;
use payments::recovery::RecoveryStep;
use payments::resume::{NamedStep, ResumeKind};

impl RecordWithHistory {
    /// Returns the step that the application has to take, given the recovery table's `step` for this record.
    ///
    /// While a decision waits, its step is still named after the lookup has become too old for a new plan.
    pub fn instruction_for_application(
        &self,
        step: &RecoveryStep,
        requested: Option<NamedStep>,
    ) -> Option<FinishViaAppInstruction> {
        if matches!(step, RecoveryStep::LookUpFirst { .. }) {
            self.instruction_for_pending_resume()
        } else {
            step.instruction(&self.detail, requested)
        }
    }

    /// Returns the instruction that tells the team's application how to carry out the pending resume decision.
    pub(crate) fn instruction_for_pending_resume(&self) -> Option<FinishViaAppInstruction> {
        let decision = self.resume_request_awaiting_service()?;
        let mut instruction = if decision.action == ResumeKind::Adopt {
            let decided = decision.provider_ref.as_ref()?;
            let mut charges = self.newest_provider_look_up()?.charges().iter();
            let charge = charges.find(|charge| charge.is_known_by_id(decided))?;
            FinishViaAppInstruction::for_recording_charge(&self.detail, charge, None)?
        } else {
            FinishViaAppInstruction::for_failing_payment(&self.detail)?
        };
        // The command runs with the plan that stored the decision, and never again.
        instruction.command = None;
        (!instruction.sentences.is_empty()).then_some(instruction)
    }
}
