//! The dialog for one plan that covers many payments: making and running it, or approving it.
//!
//! The engine does the work in batches. This dialog shows the totals, takes the confirmation and
//! collects the results.

use std::collections::BTreeMap;

use super::form::{FieldName, TICKET};
use super::steps::{Phase, Steps, Wish, plan_again};
use crate::effect::{Effect, GroupTask};
use crate::keys::keymap::{AppCommand, Command, GuardCommand, RowCommand, TicketCommand};
use crate::msg::GroupMsg;
use crate::out::{MarkChange, Open, Out};
use crate::world::World;
use guard::action::Request;
use guard::approval::ApprovalRequest;
use guard::plan::{OperatorInput, Phrase, Refused};
use guard::saved_plan::{PlanId, Progress, Review, Ruling, SavedPlan, Status, StepReport, Verdict};
use payments::ids::RecordId;
use payments::time::{Instant, Now, Seconds};

mod awaiting;
mod view;

use awaiting::{Awaiting, Turn};

#[derive(Debug)]
pub struct Group {
    job: Job,
    /// The confirmation phrase, if there is anything to confirm.
    phrase: Option<Phrase>,
    progress: Progress,
    results: Vec<StepReport>,
    /// The reason why the run ended before every step had a result.
    failure: Option<String>,
    /// Present once the operator has confirmed the plan.
    awaiting: Option<Awaiting>,
}

#[derive(Debug)]
enum Job {
    Finish {
        ids: Vec<RecordId>,
        plan: Option<Box<SavedPlan>>,
        /// A sentence for each payment that could not be read or looked up.
        gaps: Vec<String>,
    },
    Decide {
        id: PlanId,
        review: Option<Review>,
        verdict: Verdict,
    },
}

impl Group {
    pub fn planning(ids: Vec<RecordId>) -> Self {
        let all = ids.len();
        Self::new(
            Job::Finish {
                ids,
                plan: None,
                gaps: Vec::new(),
            },
            all,
        )
    }

    pub fn reviewing(id: PlanId) -> Self {
        Self::new(
            Job::Decide {
                id,
                review: None,
                verdict: Verdict::Approve,
            },
            0,
        )
    }

    fn new(job: Job, all: usize) -> Self {
        Self {
            job,
            phrase: None,
            progress: Progress::start(all),
            results: Vec::new(),
            failure: None,
            awaiting: None,
        }
    }

    pub(super) fn is_review(&self) -> bool {
        matches!(self.job, Job::Decide { .. })
    }

    pub(super) fn phrase(&self) -> Option<&Phrase> {
        self.phrase.as_ref()
    }

    pub(super) fn is_expired(&self, now: Now) -> bool {
        self.plan().is_some_and(|plan| plan.is_expired(now))
    }

    fn plan(&self) -> Option<&SavedPlan> {
        match &self.job {
            Job::Finish { plan, .. } => plan.as_deref(),
            Job::Decide { .. } => None,
        }
    }

    pub(super) fn needs_approval(&self) -> bool {
        self.plan()
            .is_some_and(|plan| plan.summary().needing_approval > 0)
    }

    /// Whether the run that is under way only stores requests for approval.
    pub(super) fn is_requesting(&self) -> bool {
        let all_need_it = |plan: &SavedPlan| plan.summary().needing_approval == plan.steps().len();
        let is_first_run = self.awaiting.as_ref().is_some_and(|one| !one.has_started());
        is_first_run && self.plan().is_some_and(all_need_it)
    }

    /// Whether the last run of this operator's plan has left requests for an approver.
    fn awaits_approval(&self) -> bool {
        !self.is_review()
            && self
                .results
                .iter()
                .any(|report| report.result.status == Status::AwaitingApproval)
    }

    /// Returns the number of steps with each result so far.
    pub fn counts(&self) -> BTreeMap<Status, usize> {
        let mut counts = BTreeMap::new();
        for report in &self.results {
            *counts.entry(report.result.status).or_default() += 1;
        }
        counts
    }

    /// Returns the number of steps with each result, as a sentence.
    pub fn summary(&self) -> String {
        let counts = self.counts().into_iter();
        let mut parts: Vec<String> = counts
            .map(|(status, count)| format!("{count} {}", status.label()))
            .collect();
        match self.progress.all.saturating_sub(self.results.len()) {
            0 => {}
            rest => parts.push(format!("{rest} without a result")),
        }
        format!("{}.", parts.join(", "))
    }

    /// Handles the keys that are specific to a group. Returns `None` for other keys.
    pub(super) fn on_command(
        &mut self,
        steps: &mut Steps,
        world: &World,
        command: Command,
        now: Now,
    ) -> Option<Out> {
        let stop = Effect::Group(steps.run, GroupTask::Stop);
        Some(match (command, &steps.phase) {
            (Command::Row(RowCommand::Back), Phase::Preparing) => {
                Out::info("Cancelled. No payment was changed.", now)
                    .closing()
                    .and([stop])
            }
            (Command::Row(RowCommand::Back), Phase::Acting) if steps.wish == Wish::GoOn => {
                steps.wish = Wish::Stop;
                stop.into()
            }
            (Command::Row(RowCommand::Back), _) if steps.is_over() => {
                Out::from(Effect::PollNow).closing()
            }
            (Command::Row(RowCommand::Back), Phase::Awaiting) => self.withdraw(steps, world, now),
            (Command::App(AppCommand::Quit), Phase::Awaiting) => Out::info(
                "The request stays open. Once it is approved, press F on tab 1 to run the plan.",
                now,
            )
            .closing(),
            (Command::App(AppCommand::Copy), Phase::Awaiting) => {
                Effect::Copy(self.message_for_approver(world)?).into()
            }
            (Command::Ticket(TicketCommand::Export), _) => Open::Report.into(),
            (Command::Guard(GuardCommand::Again), _) => match &self.job {
                Job::Finish { ids, .. } => {
                    let open = ids
                        .iter()
                        .filter(|id| world.latest_poll.record(id).is_some());
                    Open::Group(open.cloned().collect()).into()
                }
                Job::Decide { id, .. } => Open::GroupApproval(id.clone()).into(),
            },
            (Command::Guard(GuardCommand::Approve), Phase::Plan) => {
                self.begin_decision(Verdict::Approve, steps, world, now)
            }
            (Command::Guard(GuardCommand::Refuse), Phase::Plan) => {
                self.begin_decision(Verdict::Refuse, steps, world, now)
            }
            (Command::Guard(GuardCommand::PreviousField), Phase::Phrase) if self.is_review() => {
                steps.go(Phase::Plan);
                Out::none()
            }
            (Command::Guard(GuardCommand::TakeBack), Phase::Plan) if self.is_review() => {
                self.begin_decision(Verdict::Withdraw, steps, world, now)
            }
            (Command::Guard(GuardCommand::TakeBack | GuardCommand::BreakGlass), _) => Out::info(
                "That key applies to a single payment. Close this plan, open the payment and press a.",
                now,
            ),
            _ => return None,
        })
    }

    fn begin_decision(
        &mut self,
        chosen: Verdict,
        steps: &mut Steps,
        world: &World,
        now: Now,
    ) -> Out {
        let Job::Decide {
            review: Some(review),
            verdict,
            ..
        } = &mut self.job
        else {
            return Out::none();
        };
        let Some(first) = review.waiting().next() else {
            return Out::info("No request of this plan is waiting for approval.", now);
        };
        if is_being_sent(review, world.db_now(now)) {
            return Out::info("Its author is still sending this plan. Wait a moment.", now);
        }
        let context = &world.setup.context;
        let own = match chosen {
            Verdict::Approve | Verdict::Refuse => Ruling::precheck(first, context)
                .err()
                .map(|refused| refused.to_string()),
            Verdict::Withdraw => (!first.is_of(context))
                .then(|| format!("Only {} can withdraw this request.", first.operator)),
        };
        if let Some(why) = world.why_not(Request::Resume, now).or(own) {
            return Out::caution(why, now);
        }
        *verdict = chosen;
        match chosen {
            Verdict::Approve => {
                // Text that was typed for a refusal must not be logged with the approval.
                steps.form.ask(&[]);
                steps.go(Phase::Phrase);
            }
            Verdict::Refuse => steps.ask(&[(FieldName::Remark, "Why do you refuse? (optional)")]),
            Verdict::Withdraw => {
                steps.ask(&[(FieldName::Remark, "Why do you withdraw it? (optional)")]);
            }
        }
        Out::none()
    }

    /// Advances from a step that the operator completed.
    pub(super) fn next(&mut self, steps: &mut Steps, world: &World, now: Now) -> Out {
        let context = &world.setup.context;
        match (&steps.phase, &self.job) {
            _ if self.phrase.is_none() => return Open::Nothing.into(),
            (Phase::Plan, Job::Finish { .. }) => steps.ask(&[
                (
                    FieldName::Reason,
                    "Reason for all payments (what you saw, not what you do):",
                ),
                TICKET,
            ]),
            (Phase::Reason, Job::Finish { .. }) => {
                let verdict =
                    SavedPlan::accepts_reason(&steps.form.operator_input(), &context.policy);
                if steps.form.is_accepted(verdict, context) {
                    steps.go(Phase::Phrase);
                }
            }
            (Phase::Reason | Phase::Phrase, _) if steps.on_screen.can_be_answered(now) => {
                match self.confirm(steps, world, now) {
                    Ok(task) => return self.start(steps, task),
                    Err(refused) => steps.refuse(refused),
                }
            }
            _ => {}
        }
        Out::none()
    }

    fn start(&mut self, steps: &mut Steps, task: GroupTask) -> Out {
        self.progress = Progress::start(match &task {
            GroupTask::Decide(ruling) => ruling.requests().len(),
            _ => self.plan().map_or(0, |plan| plan.steps().len()),
        });
        self.results.clear();
        self.failure = None;
        steps.wish = Wish::GoOn;
        steps.go(Phase::Acting);
        Effect::Group(steps.run, task).into()
    }

    fn confirm(&mut self, steps: &Steps, world: &World, now: Now) -> Result<GroupTask, Refused> {
        if let Some(why) = world.why_not(Request::Resume, now) {
            return Err(Refused::new(why, "Nothing was sent."));
        }
        let (words, context) = (steps.form.operator_input(), &world.setup.context);
        match &self.job {
            Job::Finish {
                plan: Some(plan), ..
            } => {
                let confirmed =
                    SavedPlan::clone(plan).confirm_by_phrase(words.clone(), context, now)?;
                self.awaiting = Some(Awaiting::new(confirmed.id().clone(), words));
                Ok(GroupTask::Apply(Box::new(confirmed)))
            }
            Job::Decide {
                review: Some(review),
                verdict,
                ..
            } => {
                let ruling = review.clone().decide(*verdict, &words, context)?;
                Ok(GroupTask::Decide(Box::new(ruling)))
            }
            _ => Err(plan_again("There is no plan.")),
        }
    }

    /// Withdraws the requests that are still waiting.
    fn withdraw(&mut self, steps: &mut Steps, world: &World, now: Now) -> Out {
        let Some(review) = self.awaiting.as_ref().and_then(|one| one.review.clone()) else {
            return Out::info("The requests are still being read. Press Esc again.", now);
        };
        let no_reason = OperatorInput::default();
        match review.decide(Verdict::Withdraw, &no_reason, &world.setup.context) {
            Ok(ruling) => {
                self.awaiting = None;
                self.start(steps, GroupTask::Decide(Box::new(ruling)))
            }
            Err(refused) => Out::caution(refused.to_string(), now),
        }
    }

    /// Follows the approval of a confirmed plan, and starts its run.
    pub(super) fn on_poll(&mut self, steps: &mut Steps, world: &World, now: Now) -> Out {
        if let (Phase::Plan, Job::Decide { id, review, .. }) = (&steps.phase, &self.job)
            && review
                .as_ref()
                .is_some_and(|one| is_being_sent(one, world.db_now(now)))
        {
            return Effect::Group(steps.run, GroupTask::Review(id.clone())).into();
        }
        let (
            Phase::Awaiting,
            Some(awaiting),
            Job::Finish {
                plan: Some(plan), ..
            },
        ) = (&steps.phase, &mut self.awaiting, &self.job)
        else {
            return Out::none();
        };
        match awaiting.turn(world.latest_poll.db_now(now)) {
            Turn::Run if world.why_not(Request::Resume, now).is_none() => {
                let (plan, input) = (SavedPlan::clone(plan), awaiting.input.clone());
                awaiting.note_start();
                match plan.confirm_by_phrase(input, &world.setup.context, now) {
                    Ok(confirmed) => {
                        return self.start(steps, GroupTask::Apply(Box::new(confirmed)));
                    }
                    Err(refused) => steps.refuse(refused),
                }
            }
            Turn::End(why) => steps.refuse(Refused::new(why, "Talk to the approver.")),
            Turn::Run | Turn::Wait => return self.read_requests(steps, world),
        }
        Out::none()
    }

    /// Reads the requests again if the audit log has grown, because each decision is logged.
    fn read_requests(&mut self, steps: &Steps, world: &World) -> Out {
        let (Some(awaiting), Some(snapshot)) = (&mut self.awaiting, world.snapshot()) else {
            return Out::none();
        };
        let newest = snapshot.log.value().and_then(|log| log.first());
        let newest = newest.map(|entry| entry.id);
        // An earlier plan for the same payments may have made the requests.
        let is_awaited = |request: &&ApprovalRequest| {
            let mut results = self.results.iter();
            results.any(|report| report.result.request == Some(request.number))
        };
        let mut listed = snapshot.approvals.value().into_iter().flatten();
        if let Some(id) = listed
            .find(is_awaited)
            .and_then(|one| PlanId::in_reason(&one.reason))
        {
            awaiting.id = id;
        }
        if std::mem::replace(&mut awaiting.read_at, newest) == newest && awaiting.review.is_some() {
            return Out::none();
        }
        Effect::Group(steps.run, GroupTask::Review(awaiting.id.clone())).into()
    }

    /// Handles a response. One that does not belong to the current step is ignored.
    pub(super) fn on_answer(
        &mut self,
        steps: &mut Steps,
        world: &World,
        msg: GroupMsg,
        now: Now,
    ) -> Out {
        let context = &world.setup.context;
        match (msg, &steps.phase, &mut self.job) {
            (GroupMsg::Batch(progress, _), Phase::Preparing, _) => self.progress = progress,
            (
                GroupMsg::Planned(made, missing),
                Phase::Preparing,
                Job::Finish { plan, gaps, .. },
            ) => {
                self.phrase = (!made.steps().is_empty()).then(|| made.phrase(context));
                (*plan, *gaps) = (Some(made), missing);
                steps.go(Phase::Plan);
            }
            (
                GroupMsg::Requests(read),
                Phase::Preparing | Phase::Plan,
                Job::Decide { review, .. },
            ) => {
                self.phrase = read.waiting().next().map(|_| read.phrase(context));
                *review = Some(read);
                steps.go(Phase::Plan);
            }
            (GroupMsg::Failed(why), Phase::Preparing, _) => steps.refuse(plan_again(why)),
            (GroupMsg::Batch(progress, results), Phase::Acting, _) => {
                self.progress = progress;
                let mark = Some(MarkChange::Remove(resumed(&results)));
                self.results.extend(results);
                return Out {
                    mark,
                    ..Effect::PollNow.into()
                };
            }
            (GroupMsg::Failed(why), Phase::Acting, _) => {
                self.failure = Some(why);
                steps.go(Phase::Result);
            }
            (GroupMsg::Sent(count), Phase::Acting, _) => {
                self.progress.done = self.results.len() + count;
            }
            (GroupMsg::Ended, Phase::Acting, _) => return self.end_run(steps, world),
            (GroupMsg::Requests(read), Phase::Awaiting, _) => {
                if let Some(awaiting) = &mut self.awaiting {
                    awaiting.review = Some(read);
                }
                return self.on_poll(steps, world, now);
            }
            (GroupMsg::Failed(why), Phase::Awaiting, _) => {
                if let Some(awaiting) = &mut self.awaiting {
                    awaiting.read_at = None;
                }
                return Out::caution(why, now);
            }
            _ => {}
        }
        Out::none()
    }

    /// Shows the result, unless the run has left requests for an approver and nothing went wrong.
    fn end_run(&mut self, steps: &mut Steps, world: &World) -> Out {
        let counts = self.counts();
        let has_stopped = steps.wish != Wish::GoOn
            || counts
                .keys()
                .any(|status| status.stops_the_run() || *status == Status::NotAttempted);
        if self.awaiting.is_none() || !self.awaits_approval() || has_stopped {
            steps.go(Phase::Result);
            return Out::none();
        }
        steps.go(Phase::Awaiting);
        self.read_requests(steps, world)
    }
}

/// Whether more requests of a plan are about to arrive.
fn is_being_sent(review: &Review, now: Instant) -> bool {
    const LONGEST_BATCH: Seconds = Seconds(30);
    let newest = review.requests.iter().map(|one| one.at).max();
    review.missing().is_some() && newest.is_some_and(|at| LONGEST_BATCH.after(at) > now)
}

/// Returns the payments whose step was carried out.
fn resumed(results: &[StepReport]) -> Vec<RecordId> {
    results
        .iter()
        .filter(|report| {
            matches!(
                report.result.status,
                Status::Done | Status::WaitingForService
            )
        })
        .map(|report| report.id.clone())
        .collect()
}
