//! Carries out a saved plan, and prints the result of its steps.

use std::time::Duration;

use super::plan_files::PlanFiles;
use super::results::ResumeResultPrinter;
use super::{ResumeArgs, progress, watch};
use crate::cli::out::{CommandResult, Failure, Out};
use crate::shell::signals::TerminationSignals;
use config::settings::Settings;
use console::data::WriteMode;
use engine::act::session::OperatorSession;
use engine::clock;
use engine::group::ApplyPlanJob;
use guard::plan::{OperatorInput, count_alphanumerics, planned_external_command};
use guard::saved_plan::{ConfirmedPlan, PlanId, PlanStepStatus};
use payments::policy::Policy;
use pgconnect::EnvVarReader;

/// The time that an interrupted `resume --apply` gets to log the end of its command and to print its results.
const SHUTDOWN_GRACE_PERIOD: Duration = Duration::from_secs(3);

pub async fn apply_saved_resume_plan(
    id: &PlanId,
    args: &ResumeArgs,
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    if settings.acting == WriteMode::Off {
        return Err(Failure::problem_or_refusal(
            "Nothing was changed: --apply needs --act.",
        ));
    }
    let input = OperatorInput {
        reason: args.reason.clone().unwrap_or_default(),
        ticket: args.ticket.clone().unwrap_or_default(),
        ..OperatorInput::default()
    };
    validate_reason_and_ticket(&input, &settings.policy)?;
    let plan = PlanFiles::locate(variable)?.load_saved_plan(id)?;
    let session = super::open_session(settings, variable, out).await?;
    let plan = plan.confirm_by_id(
        id.clone(),
        input,
        &session.plan_origin(),
        &session.context,
        clock::now(),
    );
    let plan = plan.map_err(|refused| Failure::problem_or_refusal(refused.to_string()))?;
    if let Some(why) = session.resume_unavailable_reason() {
        return Err(Failure::problem_or_refusal(format!(
            "Nothing was changed. {why}"
        )));
    }
    if let Err(warning) = session.store.ensure_all_rows_visible().await {
        return Err(Failure::with_not_known_exit_code(format!(
            "Nothing was changed. {warning}"
        )));
    }
    let work = Box::pin(apply_confirmed_plan(&session, &plan, args, out));
    if plan
        .steps()
        .iter()
        .all(|step| planned_external_command(&step.promises).is_none())
    {
        return work.await;
    }
    // The command has a process group of its own, so the terminal's Ctrl-C does not reach it.
    let mut ending = TerminationSignals::listen()
        .map_err(|why| Failure::with_not_known_exit_code(format!("Nothing was changed: {why}")))?;
    let interrupted = async {
        ending.recv().await;
        session.interrupt();
        clock::sleep_for(SHUTDOWN_GRACE_PERIOD).await;
    };
    tokio::select! {
        result = work => result,
        () = interrupted => Err(Failure::with_not_known_exit_code("The run was interrupted. Run this command again to see its results and to continue.")),
    }
}

async fn apply_confirmed_plan(
    session: &OperatorSession,
    plan: &ConfirmedPlan,
    args: &ResumeArgs,
    out: &mut Out<'_>,
) -> CommandResult {
    let id = plan.id();
    let mut run = ApplyPlanJob::start(session, plan)
        .await
        .map_err(Failure::for_undetermined_result)?
        .waiting_for_handler(Duration::from_secs(args.watch.unwrap_or_default().0));
    let elapsed = clock::stopwatch();
    let mut results = ResumeResultPrinter::new(args.json, plan.steps().len());
    let mut advance = progress::start_progress_bar("Applying", plan.steps().len(), out);
    let mut statuses = Vec::new();
    while let Some(batch) = engine::act::worker::as_action(Box::pin(run.next_batch())).await {
        let count = batch.len();
        for report in batch {
            statuses.push(report.result.status);
            results.push(report, out);
        }
        advance(count, out);
    }
    let steps = plan.steps().iter().zip(&statuses);
    let waiting: Vec<_> = steps
        .filter(|(_, status)| **status == PlanStepStatus::WaitingForService)
        .map(|(step, _)| step)
        .collect();
    if waiting
        .iter()
        .any(|step| step.resends_webhook() || step.retries_by_command())
    {
        results.count_waiting_as_failure();
    }
    if let Some(mut limit) = args.watch
        && !waiting.is_empty()
    {
        if waiting.iter().all(|step| step.resends_webhook()) {
            // The run has waited for these itself.
            limit.0 = limit.0.saturating_sub(elapsed().as_secs()).max(1);
        }
        results.begin_waiting_for_service(limit, out);
        let ids: Vec<_> = waiting.iter().map(|step| &step.id).collect();
        watch::poll_records_until_done(session, &ids, limit, watch::has_no_pending_resume_decision)
            .await;
        for report in run.reread_step_results(&waiting).await {
            results.replace_waiting_result(report, out);
        }
    }
    if let Some(objection) = run.blocking_reason() {
        results.set_advice(objection.to_owned());
    } else if statuses.contains(&PlanStepStatus::Contradicted) {
        results.set_advice("A result contradicted the plan, so the plan cannot be continued. Correct the cause, and make a new plan.".to_owned());
    } else if statuses.contains(&PlanStepStatus::AwaitingApproval) {
        results.set_advice(format!("Ask an approver to run: unstuck resume --approve {id} --act\nThen run this command again."));
    } else if statuses.contains(&PlanStepStatus::NotAttempted) {
        results.set_advice("The run stopped early. When the cause is resolved, run this command again to continue.".to_owned());
    }
    Ok(results.print_summary_and_get_exit_code(&id.to_string(), out))
}

/// Rejects a `--reason` or `--ticket` that the resume's safety checks would refuse, before anything is stored.
fn validate_reason_and_ticket(input: &OperatorInput, policy: &Policy) -> Result<(), Failure> {
    if count_alphanumerics(&input.reason) < policy.reason_min {
        return Err(Failure::problem_or_refusal(format!(
            "Nothing was changed: --reason needs at least {} letters. Describe what you \
             observed.",
            policy.reason_min
        )));
    }
    if !policy.ticket_pattern.accepts(input.ticket.trim()) {
        return Err(Failure::problem_or_refusal(format!(
            "Nothing was changed: --ticket must match {} (ticket_pattern in [policy]).",
            String::from(policy.ticket_pattern.clone())
        )));
    }
    Ok(())
}
