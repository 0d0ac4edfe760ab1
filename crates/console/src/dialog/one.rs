//! The plan dialog for one record. It shows the operator's own plan or an approval request.

use super::form::{Asked, FieldName, REASON, TICKET};
use super::second::{self, PlanGoal, Second};
use super::steps::{Finished, Phase, Steps, plan_again};
use crate::effect::Effect;
use crate::keys::keymap::{AppCommand, Command, GuardCommand, RowCommand};
use crate::msg::Acted;
use crate::out::{Open, Out};
use crate::world::World;
use guard::action::{ConfirmLevel, Request};
use guard::approval::{ApprovalProgress, ApprovalState, newest_of};
use guard::log::Outcome;
use guard::plan::{Phrase, Plan, Refused, draw};
use guard::plan_line::{PlanLine, ReadBack};
use guard::record_facts::RecordFacts;
use payments::ids::{ApprovalId, RecordId, ResumeId};
use payments::policy::Context;
use payments::time::{Now, Seconds, age};

mod approval_view;
mod result;
mod view;

/// The interval at which an approval request on screen is reread.
const REREAD_AFTER: Seconds = Seconds(5);

type Facts = Result<Box<RecordFacts>, Refused>;

/// Identifies a retry request that was made: the record's newest one after `after`.
#[derive(Debug, Clone, Copy)]
pub struct RetryRequested {
    pub after: Option<ResumeId>,
}

#[derive(Debug)]
pub struct One {
    pub id: RecordId,
    /// The approval request that is shown, or `None` for the operator's own plan.
    pub(super) answers: Option<ApprovalId>,
    way: PlanGoal,
    pub(super) second: Second,
    /// The plan, until it is armed.
    pub(super) plan: Option<Plan>,
    /// The planned changes, kept for the result page.
    promises: Vec<PlanLine>,
    pub(super) finished: Option<Finished>,
}

impl One {
    pub fn new(id: RecordId, answers: Option<ApprovalId>) -> Self {
        Self {
            id,
            answers,
            way: PlanGoal::Act,
            second: Second::Nobody,
            plan: None,
            promises: vec![],
            finished: None,
        }
    }

    /// The retry or decision that was left to the service, if the plan promised one and had this outcome.
    pub fn requested_retry(&self, outcome: &Outcome) -> Option<RetryRequested> {
        self.promises
            .iter()
            .find_map(|promise| match (promise, outcome) {
                (
                    PlanLine::RetryRequested { newest } | PlanLine::Decided { newest, .. },
                    Outcome::Done { .. },
                ) => Some(RetryRequested { after: *newest }),
                _ => None,
            })
    }

    /// Returns the record whose retry request the result page tracks.
    pub fn followed(&self) -> Option<&RecordId> {
        self.requested_retry(&self.finished.as_ref()?.outcome)
            .map(|_| &self.id)
    }

    pub(super) fn phrase(&self) -> Option<&Phrase> {
        self.plan
            .as_ref()
            .map(Plan::phrase)
            .or_else(|| self.second.phrase())
    }

    /// Whether this dialog can change a payment. Requesting, giving or awaiting approval cannot.
    pub(super) fn writes(&self, steps: &Steps) -> bool {
        let waits = steps.phase == Phase::Plan && self.second.way_on() != Some(PlanGoal::Act);
        matches!(self.way, PlanGoal::Act | PlanGoal::BreakGlass) && !waits
    }

    fn level(&self) -> ConfirmLevel {
        self.plan
            .as_ref()
            .map_or(ConfirmLevel::Phrase, |plan| plan.change().ladder())
    }

    /// Goes to the first step towards a goal.
    fn head_for(&mut self, steps: &mut Steps, way: PlanGoal) {
        const INCIDENT: Asked = (
            FieldName::Incident,
            "Incident that cannot wait for approval:",
        );
        self.way = way;
        steps.ask(match (way, steps.request, self.level()) {
            (PlanGoal::Approve, ..) => &[],
            (PlanGoal::BreakGlass, ..) => &[INCIDENT, REASON, TICKET],
            (PlanGoal::Refuse, ..) => &[(
                FieldName::Remark,
                "Reason for refusing (optional; the requester sees it):",
            )],
            (PlanGoal::TakeBack, ..) => {
                &[(FieldName::Remark, "Reason for withdrawing (optional):")]
            }
            (_, Request::Escalate, _) => &[
                (
                    FieldName::Owner,
                    "Escalate to (leave empty to let anyone claim it):",
                ),
                REASON,
            ],
            (_, Request::Note, _) => &[(FieldName::Reason, "Note (what you saw):")],
            (.., ConfirmLevel::Phrase) => &[REASON, TICKET],
            (.., ConfirmLevel::Reason | ConfirmLevel::PlanLine) => &[REASON],
        });
        if way == PlanGoal::Approve {
            steps.go(Phase::Phrase);
        }
    }

    /// Handles the keys that are specific to one record. Returns `None` for other keys.
    pub(super) fn on_command(
        &mut self,
        steps: &mut Steps,
        world: &World,
        command: Command,
        now: Now,
    ) -> Option<Out> {
        let id = self.id.clone();
        Some(match (command, self.answers) {
            (Command::Row(RowCommand::Back), Some(_)) if steps.phase == Phase::Plan => {
                Open::Nothing.into()
            }
            (Command::Row(RowCommand::Back), Some(_)) if steps.is_over() => {
                Out::from(Effect::Open(id)).closing()
            }
            (Command::Row(RowCommand::Back), None) if steps.is_over() => {
                Out::from(Open::Before(id.clone())).and([Effect::Open(id)])
            }
            (Command::Guard(GuardCommand::Again), Some(number)) => {
                Open::Approval(id, number).into()
            }
            (Command::Guard(GuardCommand::Again), None) => Open::Plan(steps.request, id).into(),
            (Command::Guard(GuardCommand::PreviousField), _) if self.way == PlanGoal::Approve => {
                steps.go(Phase::Plan);
                Out::none()
            }
            (Command::Row(RowCommand::LookUp), Some(_)) => Open::LookUp(vec![id]).into(),
            (Command::App(AppCommand::Actions), _) => Open::Menu(id).into(),
            (Command::Guard(turn), _)
                if steps.phase == Phase::Plan && steps.on_screen.can_be_answered(now) =>
            {
                self.turn(steps, world, turn, now)
            }
            _ => return None,
        })
    }

    /// Handles a key that switches to another goal. It opens a page and sends nothing.
    fn turn(&mut self, steps: &mut Steps, world: &World, command: GuardCommand, now: Now) -> Out {
        let to = match (&self.second, command, &self.plan) {
            (Second::Own(ApprovalProgress::Waits(request)), GuardCommand::TakeBack, _) => {
                return Open::Approval(self.id.clone(), request.number).into();
            }
            (
                Second::Own(ApprovalProgress::Waits(request)),
                GuardCommand::BreakGlass,
                Some(plan),
            ) => plan
                .may_break_glass(request, world.latest_poll.db_now(now))
                .map(|()| PlanGoal::BreakGlass),
            (Second::Reading(can), GuardCommand::Approve, _) => {
                can.yes.clone().map(|_| PlanGoal::Approve)
            }
            (Second::Reading(can), GuardCommand::Refuse, _) => {
                can.no.clone().map_or(Ok(PlanGoal::Refuse), Err)
            }
            (Second::Reading(can), GuardCommand::TakeBack, _) => {
                can.back.clone().map_or(Ok(PlanGoal::TakeBack), Err)
            }
            _ => Err(Refused::new(
                "This plan has no pending approval request.",
                "Press Enter for the next step.",
            )),
        };
        match (to, world.why_not(Request::Resume, now)) {
            (Err(refused), _) => return Out::caution(refused.to_string(), now),
            (Ok(_), Some(why)) => return Out::caution(why, now),
            (Ok(way), None) => self.head_for(steps, way),
        }
        Out::none()
    }

    /// Advances from a step that the operator completed.
    pub(super) fn next(&mut self, steps: &mut Steps, world: &World, now: Now) -> Out {
        let context = &world.setup.context;
        if steps.phase == Phase::Reason
            && !steps
                .form
                .is_accepted(self.accepts(steps, context), context)
        {
            return Out::none();
        }
        match (&steps.phase, self.way, self.level()) {
            (Phase::Plan, _, ConfirmLevel::Reason | ConfirmLevel::Phrase) => {
                match self.second.way_on() {
                    Some(way) => self.head_for(steps, way),
                    None => {
                        return Out::info(
                            "This plan is waiting for approval (see tab 8). Nothing was sent.",
                            now,
                        )
                        .closing();
                    }
                }
            }
            (Phase::Reason, PlanGoal::Ask, _) => steps.go(Phase::Send),
            (Phase::Reason, PlanGoal::Act | PlanGoal::BreakGlass, ConfirmLevel::Phrase) => {
                steps.go(Phase::Phrase);
            }
            _ if steps.on_screen.can_be_answered(now) => return self.check(steps, world, now),
            _ => {}
        }
        Out::none()
    }

    fn accepts(&self, steps: &Steps, Context { policy, .. }: &Context) -> Result<(), Refused> {
        let input = steps.form.operator_input();
        if self.way == PlanGoal::BreakGlass && !policy.ticket_pattern.accepts(input.incident.trim())
        {
            return Err(Refused::new(
                "That is not a valid incident or ticket id.",
                "Type an id such as INC-2291.",
            ));
        }
        // Refusing or withdrawing a request has no plan, and so needs no reason.
        self.plan
            .iter()
            .try_for_each(|plan| plan.accepts_reason(&input, policy))
    }

    /// Rereads the record. This is the last step before anything is sent.
    fn check(&self, steps: &mut Steps, world: &World, now: Now) -> Out {
        if let Some(why) = world.why_not(steps.request, now) {
            return Out::caution(why, now);
        }
        steps.go(Phase::Checking);
        Effect::Check(steps.run, self.id.clone()).into()
    }

    pub(super) fn prepared(
        &mut self,
        steps: &mut Steps,
        world: &World,
        facts: Facts,
        now: Now,
    ) -> Out {
        match facts.and_then(|facts| self.draw_up(steps, &facts, world, now)) {
            Err(refused) => steps.refuse(refused),
            // A request that is reread keeps its scroll position.
            Ok(()) if self.answers.is_some() && steps.phase == Phase::Plan => {}
            Ok(()) => steps.go(Phase::Plan),
        }
        Out::none()
    }

    fn draw_up(
        &mut self,
        steps: &mut Steps,
        facts: &RecordFacts,
        world: &World,
        now: Now,
    ) -> Result<(), Refused> {
        let context = &world.setup.context;
        if let Some(number) = self.answers {
            self.second = Second::Reading(Box::new(second::reading(number, facts, context)?));
            return Ok(());
        }
        if let Some(last) = newest_of(facts, context).filter(|_| steps.request == Request::Resume) {
            self.second = Second::Last(Box::new(last.clone()));
        }
        let plan = draw(steps.request, facts, context, now)?;
        let progress = plan.standing(facts, context);
        if let ApprovalProgress::Approved(request) = &progress {
            // Prefill the approved reason and ticket. They can still be edited.
            steps.form.set(FieldName::Reason, &request.reason);
            steps.form.set(
                FieldName::Ticket,
                request.ticket.as_deref().unwrap_or_default(),
            );
        }
        (self.promises, self.second, self.plan) =
            (plan.promises().to_vec(), Second::Own(progress), Some(plan));
        Ok(())
    }

    pub(super) fn checked(
        &mut self,
        steps: &mut Steps,
        world: &World,
        facts: Facts,
        now: Now,
    ) -> Out {
        let armed = facts.and_then(|facts| self.arm(steps, &facts, &world.setup.context, now));
        steps.go(armed
            .as_ref()
            .map_or_else(|refused| Phase::Refused(refused.clone()), |_| Phase::Acting));
        Out::none().and(armed)
    }

    /// Runs the final check on freshly read facts. The plan is consumed whether or not it passes.
    fn arm(
        &mut self,
        steps: &Steps,
        facts: &RecordFacts,
        context: &Context,
        now: Now,
    ) -> Result<Effect, Refused> {
        let input = &steps.form.operator_input();
        let action = match (self.answers, self.plan.take()) {
            (Some(number), _) => {
                let (action, promises) = second::answer(self.way, number, facts, input, context)?;
                self.promises = promises;
                action
            }
            (None, None) => return Err(plan_again("There is no plan.")),
            (None, Some(plan)) if self.way == PlanGoal::Ask => {
                self.promises = plan.request_effects(facts);
                plan.ask(facts, input, context, now)?
            }
            (None, Some(plan)) if steps.request == Request::Withdraw => {
                plan.take_back(facts, input, context, now)?
            }
            (None, Some(plan)) => {
                return Ok(Effect::Act(
                    steps.run,
                    Box::new(plan.arm(facts, input, context, now)?),
                ));
            }
        };
        Ok(Effect::ApprovalAction(steps.run, Box::new(action)))
    }

    pub(super) fn acted(&mut self, steps: &mut Steps, acted: Acted) -> Out {
        let describe = |promise: &PlanLine| match &acted.after {
            Ok(Some(after)) => promise.read_back(after),
            Ok(None) | Err(_) => ReadBack::NotKnown("not verified".to_owned()),
        };
        let read_back = self
            .promises
            .iter()
            .map(|promise| (promise.asked(), describe(promise)))
            .collect();
        steps.go(Phase::Result);
        Out::from(Effect::PollNow).and(
            self.finished
                .insert(Finished::new(acted, read_back))
                .ask_log(steps.run),
        )
    }

    /// Stops the dialog if the request was decided in the meantime, and refreshes a request that is
    /// on screen.
    pub(super) fn on_poll(&self, steps: &mut Steps, world: &World, now: Now) -> Out {
        let waited = self
            .second
            .request()
            .filter(|request| request.state == ApprovalState::Waiting);
        let Some(number) = waited.map(|request| request.number) else {
            return Out::none();
        };
        let mut listed = world
            .snapshot()
            .and_then(|snapshot| snapshot.approvals.value())
            .into_iter()
            .flatten();
        let answered =
            listed.find(|one| one.number == number && one.state != ApprovalState::Waiting);
        let is_old = world
            .records
            .get(&self.id)
            .is_none_or(|read| age(read.at, world.db_now(now)) > REREAD_AFTER);
        match (&steps.phase, answered) {
            (Phase::Plan, _) if answered.is_some() || (is_old && self.answers.is_some()) => {
                Effect::Prepare(steps.run, self.id.clone()).into()
            }
            (Phase::Reason | Phase::Phrase, Some(answered)) => {
                let why = format!("{number}: {}.", answered.outcome_text());
                steps.refuse(Refused::new(
                    why.clone(),
                    "Nothing was sent. Press n to reload the request.",
                ));
                Out::caution(why, now)
            }
            _ => Out::none(),
        }
    }
}
