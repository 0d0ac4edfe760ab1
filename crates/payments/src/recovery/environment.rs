//! Runs the recovery table for an operator's environment. Tickets and plans both decide here, so that a ticket advises no
//! resume that a plan would refuse.

use super::{Decision, RecoveryStep, next_step};
use crate::environment::{EnvironmentKind, LiveOrTestMode};
use crate::evidence::Evidence;
use crate::evidence::reported::ReportedChargeChange;
use crate::ids::Holder;
use crate::policy::OperatorContext;
use crate::record::RecordDetail;
use crate::refusal::{ChargeMismatch, StepRefusal};
use crate::time::Instant;

/// Decides as [`next_step`] does, with the policy and the providers of the operator's environment.
pub fn next_step_in_environment(
    detail: &RecordDetail,
    evidence: &[Evidence],
    reported: &[ReportedChargeChange],
    caller: &Holder,
    context: &OperatorContext,
    now: Instant,
) -> Decision {
    let guarantees = context.provider_guarantees_for_record(&detail.record);
    let mut decision = next_step(
        detail,
        evidence,
        reported,
        caller,
        &context.policy,
        &guarantees,
        now,
    );
    if let Err(refusal) = check_charge_mode(&decision.step, detail, context) {
        decision.step = RecoveryStep::Refuse(refusal);
    }
    decision
}

/// Refuses a charge in the wrong mode, which the database rejects whatever the policy says.
fn check_charge_mode(
    step: &RecoveryStep,
    detail: &RecordDetail,
    context: &OperatorContext,
) -> Result<(), StepRefusal> {
    let (RecoveryStep::Adopt { charge }
    | RecoveryStep::FinishAsFailed { charge, .. }
    | RecoveryStep::FinishAsReversed { charge }
    | RecoveryStep::Correct { charge, .. }) = step
    else {
        return Ok(());
    };
    let is_wrong = if context.environment.kind == EnvironmentKind::Production {
        charge.mode == Some(LiveOrTestMode::Test)
    } else {
        charge.mode == Some(LiveOrTestMode::Live)
            && detail.terms.staging_charges.allows_only_test_charges()
    };
    if !is_wrong {
        return Ok(());
    }
    Err(StepRefusal::new(
        format!(
            "The provider responded in the wrong mode (test or live) for {}.",
            context.environment.banner_text()
        ),
        "Production needs a live key, and other environments need a test key. Check \
         the API key and `kind`. For a copy of production, see staging_charges in [finish].",
    )
    .with_mismatch(ChargeMismatch::Mode))
}
