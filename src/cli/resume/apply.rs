//! Carries out a saved plan, and prints the result of its steps.

use std::time::Duration;

use super::plan_files::PlanFiles;
use super::report::Results;
use super::{ResumeArgs, progress, watch};
use crate::cli::out::{CommandResult, Failure, Out};
use crate::shell::signals::Ending;
use config::settings::Settings;
use console::world::Acting;
use engine::clock;
use engine::group::Applying;
use engine::session::Session;
use guard::plan::{OperatorInput, letters, promised_command};
use guard::saved_plan::{Confirmed, PlanId, Status};
use payments::policy::Policy;
use pgconnect::Variable;

/// The time that an interrupted run gets to log the end of its command and to print its results.
const TIME_TO_STOP: Duration = Duration::from_secs(3);

pub async fn run(
    id: &PlanId,
    args: &ResumeArgs,
    settings: &Settings,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    if settings.acting == Acting::Off {
        return Err(Failure::finding(
            "Nothing was changed: --apply needs --act.",
        ));
    }
    let input = OperatorInput {
        reason: args.reason.clone().unwrap_or_default(),
        ticket: args.ticket.clone().unwrap_or_default(),
        ..OperatorInput::default()
    };
    check_operator_input(&input, &settings.policy)?;
    let plan = PlanFiles::locate(variable)?.load(id)?;
    let session = super::open_session(settings, variable, out).await?;
    let plan = plan.confirm_by_id(
        id.clone(),
        input,
        &session.origin(),
        &session.context,
        clock::now(),
    );
    let plan = plan.map_err(|refused| Failure::finding(refused.to_string()))?;
    if let Some(why) = session.why_no_resume() {
        return Err(Failure::finding(format!("Nothing was changed. {why}")));
    }
    if let Err(warning) = session.store.sees_all_rows().await {
        return Err(Failure::not_known(format!(
            "Nothing was changed. {warning}"
        )));
    }
    let work = Box::pin(carry_out(&session, &plan, args, out));
    if plan
        .steps()
        .iter()
        .all(|step| promised_command(&step.promises).is_none())
    {
        return work.await;
    }
    // The command has a process group of its own, so the terminal's Ctrl-C does not reach it.
    let mut ending = Ending::listen()
        .map_err(|why| Failure::not_known(format!("Nothing was changed: {why}")))?;
    let interrupted = async {
        ending.recv().await;
        session.interrupt();
        clock::pause(TIME_TO_STOP).await;
    };
    tokio::select! {
        result = work => result,
        () = interrupted => Err(Failure::not_known("The run was interrupted. Run this command again to see its results and to continue.")),
    }
}

async fn carry_out(
    session: &Session,
    plan: &Confirmed,
    args: &ResumeArgs,
    out: &mut Out<'_>,
) -> CommandResult {
    let id = plan.id();
    let mut run = Applying::start(session, plan)
        .await
        .map_err(Failure::no_answer)?;
    let mut results = Results::new(args.json, plan.steps().len());
    let mut advance = progress::bar("Applying", plan.steps().len(), out);
    let mut statuses = Vec::new();
    while let Some(batch) = Box::pin(run.next_batch()).await {
        let count = batch.len();
        for report in batch {
            statuses.push(report.result.status);
            results.push(report, out);
        }
        advance(count, out);
    }
    let steps = plan.steps().iter().zip(&statuses);
    let waiting: Vec<_> = steps
        .filter(|(_, status)| **status == Status::WaitingForService)
        .map(|(step, _)| step)
        .collect();
    if let Some(limit) = args.watch.filter(|_| !waiting.is_empty()) {
        results.start_watching(limit, out);
        let ids: Vec<_> = waiting.iter().map(|step| &step.id).collect();
        watch::until(session, &ids, limit, watch::has_no_waiting_decision).await;
        for report in run.read_back(&waiting).await {
            results.replace_waiting(report, out);
        }
    }
    if let Some(objection) = run.objection() {
        results.advise(objection.to_owned());
    } else if statuses.contains(&Status::Contradicted) {
        results.advise("A result contradicted the plan, so the plan cannot be continued. Correct the cause, and make a new plan.".to_owned());
    } else if statuses.contains(&Status::AwaitingApproval) {
        results.advise(format!("Ask an approver to run: unstuck resume --approve {id} --act\nThen run this command again."));
    } else if statuses.contains(&Status::NotAttempted) {
        results.advise("The run stopped early. When the cause is resolved, run this command again to continue.".to_owned());
    }
    Ok(results.finish(&id.to_string(), out))
}

/// Rejects a reason or ticket that the guard would refuse, before anything is stored.
fn check_operator_input(input: &OperatorInput, policy: &Policy) -> Result<(), Failure> {
    if letters(&input.reason) < policy.reason_min {
        return Err(Failure::finding(format!(
            "Nothing was changed: --reason needs at least {} letters. Describe what you \
             observed.",
            policy.reason_min
        )));
    }
    if !policy.ticket_pattern.accepts(input.ticket.trim()) {
        return Err(Failure::finding(format!(
            "Nothing was changed: --ticket must match {} (ticket_pattern in [policy]).",
            String::from(policy.ticket_pattern.clone())
        )));
    }
    Ok(())
}
