//! The dialog for one plan that covers many payments: making and running it, or approving it.
//!
//! The engine does the work in batches. This dialog shows the totals, takes the confirmation and
//! collects the results.

use std::collections::BTreeMap;

use super::form::{FieldName, TICKET};
use super::steps::{Phase, Steps, Wish, plan_again};
use crate::effect::{Effect, GroupTask};
use crate::keys::keymap::{AppCommand, Command, GuardCommand, RowCommand};
use crate::msg::GroupMsg;
use crate::out::{MarkChange, Open, Out};
use crate::world::World;
use guard::action::Request;
use guard::plan::{Phrase, Refused};
use guard::saved_plan::{PlanId, Progress, Review, Ruling, SavedPlan, Status, StepReport, Verdict};
use payments::ids::RecordId;
use payments::time::Now;

mod view;

#[derive(Debug)]
pub struct Group {
    job: Job,
    /// The confirmation phrase, if there is anything to confirm.
    phrase: Option<Phrase>,
    progress: Progress,
    results: Vec<StepReport>,
    /// The reason why the run ended before every step had a result.
    failure: Option<String>,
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
        }
    }

    pub(super) fn is_review(&self) -> bool {
        matches!(self.job, Job::Decide { .. })
    }

    pub(super) fn phrase(&self) -> Option<&Phrase> {
        self.phrase.as_ref()
    }

    pub(super) fn is_expired(&self, now: Now) -> bool {
        !self.awaits_approval()
            && matches!(&self.job, Job::Finish { plan: Some(plan), .. } if plan.is_expired(now))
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
            // Planning a large group again can take longer than its approval lasts.
            (Command::Guard(GuardCommand::Again), Phase::Result) if self.awaits_approval() => {
                steps.go(Phase::Phrase);
                Out::none()
            }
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
            (
                Command::Guard(GuardCommand::TakeBack | GuardCommand::BreakGlass)
                | Command::App(AppCommand::Actions),
                _,
            ) => Out::info(
                "That key applies to a single record. Close this plan, open the record and press a.",
                now,
            ),
            (Command::Guard(GuardCommand::ReadBack), _) => Out::info(
                "Press n for a new plan. It reads every payment again and repeats nothing.",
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
        let own = Ruling::precheck(first, &world.setup.context)
            .err()
            .map(|refused| refused.to_string());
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
                    Ok(task) => {
                        self.results.clear();
                        self.failure = None;
                        steps.wish = Wish::GoOn;
                        steps.go(Phase::Acting);
                        return Effect::Group(steps.run, task).into();
                    }
                    Err(refused) => steps.refuse(refused),
                }
            }
            _ => {}
        }
        Out::none()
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
                self.progress = Progress::start(plan.steps().len());
                let confirmed = SavedPlan::clone(plan).confirm_by_phrase(words, context, now)?;
                Ok(GroupTask::Apply(Box::new(confirmed)))
            }
            Job::Decide {
                review: Some(review),
                verdict,
                ..
            } => {
                self.progress = Progress::start(review.requests.len());
                let ruling = review.clone().decide(*verdict, &words, context)?;
                Ok(GroupTask::Decide(Box::new(ruling)))
            }
            _ => Err(plan_again("There is no plan.")),
        }
    }

    /// Handles a response. One that does not belong to the current step is ignored.
    pub(super) fn on_answer(&mut self, steps: &mut Steps, world: &World, msg: GroupMsg) -> Out {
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
            (GroupMsg::Requests(read), Phase::Preparing, Job::Decide { review, .. }) => {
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
            (GroupMsg::Ended, Phase::Acting, _) => steps.go(Phase::Result),
            _ => {}
        }
        Out::none()
    }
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
