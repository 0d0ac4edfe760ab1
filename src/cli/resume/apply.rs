//! Carries out a saved plan, and prints the result of its steps.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;

use super::plan_files::PlanFiles;
use super::results::{Run, print_waiting_notice};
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
        .map_err(|why| Failure::with_not_known_exit_code(format!("Nothing was changed: {why}")))?
        .waiting_for_handler(Duration::from_secs(args.watch.unwrap_or_default().0));
    let elapsed = clock::stopwatch();
    let mut results = Run::default();
    let mut advance = progress::start_progress_bar("Applying", plan.steps().len(), out);
    while let Some(batch) = engine::act::worker::as_action(Box::pin(run.next_batch())).await {
        advance(batch.len(), out);
        results.reports.extend(batch);
    }
    let reports = results.reports.iter();
    let statuses: Vec<_> = reports.map(|report| report.result.status).collect();
    let steps = plan.steps().iter().zip(&statuses);
    let waiting: Vec<_> = steps
        .filter(|(_, status)| **status == PlanStepStatus::WaitingForService)
        .map(|(step, _)| step)
        .collect();
    results.has_waited = waiting
        .iter()
        .any(|step| step.resends_webhook() || step.retries_by_command());
    if let Some(mut limit) = args.watch
        && !waiting.is_empty()
    {
        if waiting.iter().all(|step| step.resends_webhook()) {
            // The run has waited for these itself.
            limit.0 = limit.0.saturating_sub(elapsed().as_secs()).max(1);
        }
        results.has_waited = true;
        if !args.json {
            out.print(&results.page());
            print_waiting_notice(limit, out);
        }
        let ids: Vec<_> = waiting.iter().map(|step| &step.id).collect();
        watch::poll_records_until_done(session, &ids, limit, watch::has_no_pending_resume_decision)
            .await;
        let reread = run.reread_step_results(&waiting).await.into_iter();
        let mut reread: BTreeMap<_, _> = reread.map(|report| (report.id, report.result)).collect();
        for report in &mut results.reports {
            if let Some(result) = reread.remove(&report.id) {
                report.result = result;
            }
        }
    }
    results.advice = match run.blocking_reason() {
        Some(objection) => Some(objection.to_owned()),
        None => advice_after(&statuses, id),
    };
    if args.json {
        out.print_json(&results.to_json(&id.to_string(), &Value::Null));
    } else {
        out.print(&results.page());
    }
    Ok(results.exit_code())
}

fn advice_after(statuses: &[PlanStepStatus], id: &PlanId) -> Option<String> {
    if statuses.contains(&PlanStepStatus::Contradicted) {
        Some("A result contradicted the plan, so the plan cannot be continued. Correct the cause, and make a new plan.".to_owned())
    } else if statuses.contains(&PlanStepStatus::AwaitingApproval) {
        Some(format!(
            "Ask an approver to review it with: unstuck resume --approve {id}\nThen run this command again."
        ))
    } else if statuses.contains(&PlanStepStatus::NotAttempted) {
        Some("When the cause is resolved, run this command again to continue.".to_owned())
    } else {
        None
    }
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
