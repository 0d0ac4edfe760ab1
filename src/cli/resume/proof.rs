//! What `resume --step` says while it proves that records have no charge.

use std::time::Duration;

use crate::cli::out::{Failure, Out};
use config::settings::Settings;
use console::data::WriteMode;
use engine::act::session::OperatorSession;
use engine::clock;
use engine::group::{PlanningJob, ProofPause};
use guard::saved_plan::PlanSummary;
use payments::time::{Seconds, format_duration};

/// Fails unless the lookups of a proof can be stored and its plan could be applied.
pub fn check_can_store(settings: &Settings, session: &OperatorSession) -> Result<(), Failure> {
    if settings.acting == WriteMode::Off {
        return Err(Failure::problem_or_refusal(
            "--step needs --act, because it stores the two lookups that prove that nothing was charged. Planning changes no payment.",
        ));
    }
    match session.resume_unavailable_reason() {
        Some(why) => Err(Failure::problem_or_refusal(format!("No plan. {why}"))),
        None => Ok(()),
    }
}

/// Says what the plan will leave out, and counts down to the next lookups.
pub async fn count_down(pause: ProofPause, planning: &PlanningJob<'_>, out: &mut Out<'_>) {
    let left_out: Vec<_> = planning.left_out().cloned().collect();
    for group in PlanSummary::from_proposals(&left_out).exceptions {
        if let Some(example) = group.examples.first() {
            out.print_error(&format!(
                "{} will be left out, such as {example}",
                group.count
            ));
        }
    }
    for left in (1..=pause.length.0).rev() {
        if left == pause.length.0 || Out::is_stderr_terminal() {
            out.print_progress(&format!(
                "{} without a charge so far. The confirming lookup follows in {}.",
                pause.records,
                format_duration(Seconds(left))
            ));
        }
        clock::sleep_for(Duration::from_secs(1)).await;
    }
}
