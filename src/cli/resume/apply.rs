//! Carries out a saved plan, one step at a time: look up, plan again, compare, arm, act, verify.

use super::ResumeArgs;
use super::plan_files::PlanFiles;
use super::report::{Results, Status, StepResult};
use super::watch;
use crate::cli::out::{CommandResult, Failure, Out};
use crate::cli::settings::Settings;
use console::world::Acting;
use engine::clock;
use engine::executor::EvidenceStorage;
use engine::session::{Session, Stopped};
use guard::action::Request;
use guard::approval::{ApprovalProgress, ApprovalRequest, ApprovalState};
use guard::log::Outcome;
use guard::plan::{Plan, Refused, Words, draw, letters, promised_command};
use guard::record_facts::RecordFacts;
use guard::saved_plan::{Completion, PlanId, SavedStep};
use payments::ids::LogId;
use payments::policy::Policy;
use payments::time::{self, Instant, Seconds};
use store::address::Variable;

/// The most requests of one plan that wait for approval. A record is read with the newest 200 requests of all
/// records, and approvals lapse after two minutes, so more than these could not all be used.
const MOST_REQUESTS: usize = 50;

/// How long a step waits after its command, which may only have asked for a webhook to be sent.
const WAIT_AFTER_COMMAND: Seconds = Seconds(10);

const PLAN_AGAIN: &str = "Nothing was changed. Make a new plan.";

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
    let words = Words {
        reason: args.reason.clone().unwrap_or_default(),
        ticket: args.ticket.clone().unwrap_or_default(),
        ..Words::default()
    };
    check_words(&words, &settings.policy)?;
    let files = PlanFiles::locate(variable)?;
    let plan = files.load(id)?;
    let applied = files.applied(id)?;
    let expired_at = plan.is_expired(clock::now()).then(|| plan.expires_at());
    let session = super::open_session(settings, variable, out).await?;
    plan.check_origin(&session.origin())
        .map_err(|refused| Failure::finding(refused.to_string()))?;
    if let Some(why) = session.why_no_resume() {
        return Err(Failure::finding(format!("Nothing was changed. {why}")));
    }
    let mut run = Run {
        id,
        session: &session,
        files: &files,
        words,
        expired_at,
        requests: 0,
    };
    let mut results = Results::new(args.json);
    let mut waiting = Vec::new();
    for step in plan.steps() {
        let result = if results.must_stop() {
            let why = "An earlier step did not end as planned, so the run stopped.";
            StepResult::new(Status::NotAttempted, why)
        } else if applied.contains(&step.hash) {
            run.read_back(step).await.repeated()
        } else {
            let result = Box::pin(run.apply(step)).await;
            result.unwrap_or_else(|stopped| StepResult::stopped(&stopped))
        };
        run.requests += usize::from(result.status == Status::AwaitingApproval);
        if result.status == Status::WaitingForService {
            waiting.push(step);
        }
        results.push(&step.id, &step.step, result, out);
    }
    if let Some(limit) = args.watch.filter(|_| !waiting.is_empty()) {
        results.start_watching(limit, out);
        let ids: Vec<_> = waiting.iter().map(|step| &step.id).collect();
        watch::until(&session, &ids, limit, watch::has_no_waiting_decision).await;
        for step in waiting {
            let result = run.read_back(step).await;
            results.replace_waiting(&step.id, &step.step, result, out);
        }
    }
    if run.requests > 0 {
        results.advise(format!(
            "Ask an approver to run: unstuck resume --approve {id} --act\nThen run this \
             command again."
        ));
    }
    Ok(results.finish(&id.to_string(), out))
}

/// Rejects a reason or ticket that the guard would refuse, before anything is stored.
fn check_words(words: &Words, policy: &Policy) -> Result<(), Failure> {
    if letters(&words.reason) < policy.reason_min {
        return Err(Failure::finding(format!(
            "Nothing was changed: --reason needs at least {} letters. Describe what you \
             observed.",
            policy.reason_min
        )));
    }
    if !policy.ticket_pattern.accepts(words.ticket.trim()) {
        return Err(Failure::finding(format!(
            "Nothing was changed: --ticket must match {} (ticket_pattern in [policy]).",
            String::from(policy.ticket_pattern.clone())
        )));
    }
    Ok(())
}

struct Run<'a> {
    id: &'a PlanId,
    session: &'a Session,
    files: &'a PlanFiles,
    words: Words,
    /// Set if the plan had expired when the run started. Only steps with a request for approval go on then.
    expired_at: Option<Instant>,
    /// The number of steps so far that wait for approval.
    requests: usize,
}

impl Run<'_> {
    async fn apply(&self, step: &SavedStep) -> Result<StepResult, Stopped> {
        let context = &self.session.context;
        if let Some(order) = &step.named_order {
            self.session.store.name_order(&step.id, order.clone());
        }
        let before = self.session.read(&step.id).await?;
        check_version(step, &before)?;
        let request = before
            .approvals
            .iter()
            .filter(|request| request.plan_hash == step.hash && request.is_of(context))
            .max_by_key(|request| request.number);
        match request {
            Some(request) if request.state == ApprovalState::Waiting => {
                return Ok(awaiting(request));
            }
            Some(request) if request.state == ApprovalState::Approved => {}
            // A script that runs --apply in a loop must not ask again for what an approver refused.
            Some(request) if self.id.is_tag_of(&request.reason) => {
                let why = format!("Request {}: {}.", request.number, request.outcome_text());
                return Err(Refused::new(why, PLAN_AGAIN).into());
            }
            Some(_) | None => self.check_not_expired()?,
        }
        let (facts, _) = self
            .session
            .look_up(&before, EvidenceStorage::Database)
            .await?;
        check_version(step, &facts)?;
        let plan = draw(Request::Resume, &facts, context, clock::now())?;
        if *plan.hash() != step.hash || plan.record().order != step.order {
            let why = "The provider was asked again, and its response no longer leads to the planned \
             step, so the step was skipped.";
            return Err(Refused::new(why, PLAN_AGAIN).into());
        }
        match plan.standing(&facts, context) {
            ApprovalProgress::Approved(_) => self.act(step, plan, &facts).await,
            ApprovalProgress::NotNeeded => {
                self.check_not_expired()?;
                self.act(step, plan, &facts).await
            }
            ApprovalProgress::Waits(request) => Ok(awaiting(&request)),
            ApprovalProgress::ToAsk { .. } => self.ask(step, plan, &facts).await,
        }
    }

    fn check_not_expired(&self) -> Result<(), Refused> {
        self.expired_at.map_or(Ok(()), |at| {
            let why = format!("The plan expired at {}.", time::stamp(at));
            Err(Refused::new(why, PLAN_AGAIN))
        })
    }

    /// Stores the request for approval.
    async fn ask(
        &self,
        step: &SavedStep,
        plan: Plan,
        facts: &RecordFacts,
    ) -> Result<StepResult, Stopped> {
        self.check_not_expired()?;
        if self.requests >= MOST_REQUESTS {
            let why =
                format!("{MOST_REQUESTS} steps of this plan are already waiting for approval.");
            return Err(Refused::new(
                why,
                "Make a new plan when those approval requests have been handled.",
            )
            .into());
        }
        let context = &self.session.context;
        let words = Words {
            reason: self.id.tag(&self.words.reason),
            ..self.words.clone()
        };
        let action = plan.ask(facts, &words, context, clock::now())?;
        if let Some(failed) = StepResult::unless_done(self.session.store.consent(action).await) {
            return Ok(failed);
        }
        let after = self.session.read(&step.id).await?;
        let stored = after
            .approvals
            .iter()
            .filter(|request| request.plan_hash == step.hash)
            .max_by_key(|request| request.number);
        Ok(stored.map_or_else(
            || {
                StepResult::new(
                    Status::NotKnown,
                    "The approval request was sent, but could not be found in the database \
             afterwards.",
                )
            },
            awaiting,
        ))
    }

    async fn act(
        &self,
        step: &SavedStep,
        plan: Plan,
        facts: &RecordFacts,
    ) -> Result<StepResult, Stopped> {
        // The operator typed the plan's id, which covers this step's hash. That takes the place of the phrase.
        let words = Words {
            phrase: plan.phrase().shown().to_owned(),
            ..self.words.clone()
        };
        let armed = plan.arm(facts, &words, &self.session.context, clock::now())?;
        let executor = self.session.executor();
        let (mut outcome, _) = executor.execute(armed, EvidenceStorage::Database).await;
        if let Outcome::Unknown {
            intent: Some(intent),
            ..
        } = outcome
        {
            outcome = self.outcome_in_log(intent).await.unwrap_or(outcome);
        }
        if let Some(failed) = StepResult::unless_done(outcome) {
            return Ok(failed);
        }
        let journal = self.files.mark_applied(self.id, &step.hash);
        let mut result = self.read_back(step).await;
        if result.status == Status::WaitingForService && promised_command(&step.promises).is_some()
        {
            let is_over = watch::has_no_waiting_decision;
            watch::until(self.session, &[&step.id], WAIT_AFTER_COMMAND, is_over).await;
            result = self.read_back(step).await;
        }
        if let Err(why) = journal {
            result.detail = format!(
                "{} (This step could not be saved in the plan's local journal: {why}.)",
                result.detail
            );
        }
        Ok(result)
    }

    /// Finds out what became of a call whose response was lost. The call is never repeated.
    async fn outcome_in_log(&self, intent: LogId) -> Option<Outcome> {
        let entry = self.session.store.read_back(intent).await.ok()??;
        Some(if entry.result.as_deref() == Some("done") {
            Outcome::Done {
                log: Some(entry.id),
                detail: entry.detail,
            }
        } else {
            Outcome::Refused {
                why: format!(
                    "The connection was lost, and audit log entry {} shows that nothing was \
                 changed.",
                    entry.id
                ),
            }
        })
    }

    async fn read_back(&self, step: &SavedStep) -> StepResult {
        let completion = match self.session.read(&step.id).await {
            Ok(after) => Completion::of(&step.promises, &after),
            Err(why) => Completion::NotKnown(why.to_string()),
        };
        completion.into()
    }
}

fn check_version(step: &SavedStep, facts: &RecordFacts) -> Result<(), Refused> {
    let record = &facts.detail.record;
    if record.version == step.version {
        return Ok(());
    }
    let why = format!(
        "The record changed after the plan was made (its status is {}).",
        record.status
    );
    Err(Refused::new(why, PLAN_AGAIN))
}

fn awaiting(request: &ApprovalRequest) -> StepResult {
    let detail = format!("Request {}: {}.", request.number, request.outcome_text());
    StepResult::new(Status::AwaitingApproval, detail).of_request(request.number)
}
