//! The plan dialog for several records. The operator confirms one list. Each record is then reread,
//! armed, sent and verified.
//!
//! [`BulkArmed`] decides when a record may be armed. Each read and each action has its own run
//! number, so that a response is never attributed to the wrong record.

use super::form::{FieldName, TICKET};
use super::steps::{Finished, Phase, Steps, Wish, plan_again};
use crate::effect::Effect;
use crate::keys::keymap::{Command, GuardCommand, RowCommand};
use crate::msg::Acted;
use crate::out::{MarkChange, Open, Out, Start};
use crate::world::World;
use guard::action::Change;
use guard::log::Outcome;
use guard::plan::{
    Baseline, BulkArmed, BulkPlan, BulkRequest, LeftOut, Marked, Plan, Progress, Refused,
};
use guard::record_facts::RecordFacts;
use payments::ids::{RecordId, Target};
use payments::money::Money;
use payments::record::Record;
use payments::time::{Instant, Now};

mod progress;
mod view;

type Facts = Result<Box<RecordFacts>, Refused>;

#[derive(Debug)]
pub struct Many {
    request: BulkRequest,
    /// The selected records. `read` holds those that have been read so far.
    targets: Vec<Target>,
    read: Vec<Marked>,
    /// The plan for the list, until it is started.
    pub plan: Option<BulkPlan>,
    armed: Option<BulkArmed>,
    pub entries: Vec<Entry>,
    /// Selected records that were excluded from the plan.
    pub left_out: Vec<LeftOut>,
    /// The earliest time at which the next record may be sent.
    pub turn: Option<Instant>,
}

/// One record of the list.
#[derive(Debug)]
pub struct Entry {
    pub id: RecordId,
    money: Option<Money>,
    /// A short description of the planned change.
    asked: String,
    /// The result, or why nothing was sent; `None` before either is known.
    pub end: Option<Result<Finished, Refused>>,
}

impl Many {
    pub fn new(request: BulkRequest, targets: Vec<Target>) -> Self {
        Self {
            request,
            targets,
            read: vec![],
            plan: None,
            armed: None,
            entries: vec![],
            left_out: vec![],
            turn: None,
        }
    }

    pub(super) fn plans(&self) -> &[Plan] {
        self.plan.as_ref().map_or(&[], BulkPlan::plans)
    }

    pub fn progress(&self) -> Option<Progress> {
        self.armed.as_ref().map(BulkArmed::progress)
    }

    /// Returns the record that is in progress or comes next.
    pub(super) fn current(&self) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.end.is_none())
    }

    /// Handles the keys that are specific to several records. Returns `None` for other keys.
    pub(super) fn on_command(
        &mut self,
        steps: &mut Steps,
        world: &World,
        command: Command,
        now: Now,
    ) -> Option<Out> {
        Some(match (command, &steps.phase) {
            (Command::Row(RowCommand::Back), _) if steps.is_over() => {
                Out::from(Effect::PollNow).closing()
            }
            (Command::Row(RowCommand::Back), _)
                if self.armed.is_some() && steps.wish == Wish::GoOn =>
            {
                steps.wish = Wish::Stop;
                if steps.phase == Phase::Checking {
                    steps.phase = Phase::Pausing;
                }
                self.tick(steps, world, now)
            }
            (Command::Guard(GuardCommand::Again), _) => {
                let newest = |old: &Target| world.record(&old.id).map(Record::target);
                let targets = match self.request {
                    BulkRequest::LookUp => self.targets.iter().filter_map(newest).collect(),
                    BulkRequest::Adopt => world.marks.targets(),
                };
                Open::PlanMany(self.request, targets, Start::Confirmed).into()
            }
            (Command::Guard(GuardCommand::TakeBack | GuardCommand::BreakGlass), _) => Out::info(
                "That key applies to a single record's plan. Close this plan, open the \
                 record and press a.",
                now,
            ),
            _ => return None,
        })
    }

    /// Handles a record that was read, then reads the next one or builds the plan.
    pub(super) fn prepared(
        &mut self,
        steps: &mut Steps,
        world: &World,
        read: Facts,
        now: Now,
    ) -> Out {
        self.read
            .extend(self.targets.get(self.read.len()).map(|target| Marked {
                target: target.clone(),
                read,
            }));
        if let Some(next) = self.targets.get(self.read.len()) {
            return Effect::Prepare(steps.run.advance(), next.id.clone()).into();
        }
        let plan = BulkPlan::draw(
            self.request,
            std::mem::take(&mut self.read),
            &world.setup.context,
            now,
        );
        self.entries = plan.plans().iter().map(entry).collect();
        self.left_out = plan.left_out().to_vec();
        self.plan = Some(plan);
        steps.go(Phase::Plan);
        let goes_on = steps.start == Start::AtOnce && !self.entries.is_empty();
        if goes_on {
            self.begin(steps, world, now)
        } else {
            Out::none()
        }
    }

    /// Advances from a step that the operator completed.
    pub(super) fn next(&mut self, steps: &mut Steps, world: &World, now: Now) -> Out {
        let context = &world.setup.context;
        let Some(plan) = self.plan.as_ref().filter(|_| !self.entries.is_empty()) else {
            return Open::Nothing.into();
        };
        match (&steps.phase, self.request) {
            (Phase::Plan, BulkRequest::Adopt) => {
                steps.ask(&[
                    (
                        FieldName::Reason,
                        "Reason for all records (what you saw, not what you do):",
                    ),
                    TICKET,
                ]);
            }
            (Phase::Reason, _) => {
                if steps
                    .form
                    .is_accepted(plan.accepts_reason(&steps.form.words(), context), context)
                {
                    steps.go(Phase::Phrase);
                }
            }
            _ => return self.begin(steps, world, now),
        }
        Out::none()
    }

    fn begin(&mut self, steps: &mut Steps, world: &World, now: Now) -> Out {
        let rules = world
            .snapshot()
            .map(|snapshot| Baseline::from_rules(&snapshot.rules))
            .unwrap_or_default();
        let started = match (world.why_not(steps.request, now), self.plan.take()) {
            (Some(why), _) => Err(Refused::new(why, "Nothing was sent.")),
            (None, Some(plan)) => plan.start(&steps.form.words(), &world.setup.context, rules, now),
            (None, None) => Err(plan_again("There is no plan.")),
        };
        steps.go(started.as_ref().map_or_else(
            |refused| Phase::Refused(refused.clone()),
            |_| Phase::Pausing,
        ));
        self.armed = started.ok();
        self.tick(steps, world, now)
    }

    /// Rereads the next record when it is due, or ends the run.
    pub(super) fn tick(&mut self, steps: &mut Steps, world: &World, now: Now) -> Out {
        let (Phase::Pausing, Some(armed)) = (&steps.phase, &mut self.armed) else {
            return Out::none();
        };
        let stopped = (steps.wish != Wish::GoOn).then(|| "You stopped the run.".to_owned());
        if let Some(why) = stopped.or_else(|| world.why_not(steps.request, now)) {
            armed.stop(Refused::new(
                why,
                "Nothing was sent for the remaining records. They stay marked.",
            ));
        }
        match armed.progress() {
            Progress::Next(id) if Some(now.0) >= self.turn => {
                steps.phase = Phase::Checking;
                Effect::Check(steps.run.advance(), id).into()
            }
            Progress::Next(_) | Progress::Canary | Progress::Sent => Out::none(),
            Progress::Finished | Progress::Stopped(_) => {
                steps.go(Phase::Result);
                Effect::PollNow.into()
            }
        }
    }

    /// Handles a record that was reread: arms and sends it, or records the refusal.
    pub(super) fn checked(
        &mut self,
        steps: &mut Steps,
        world: &World,
        facts: Facts,
        now: Now,
    ) -> Out {
        steps.phase = Phase::Pausing;
        // A poll may have stopped the run while the record was read.
        if let Some(armed) = self
            .armed
            .as_mut()
            .filter(|armed| matches!(armed.progress(), Progress::Next(_)))
        {
            let facts = facts.inspect_err(|why| armed.stop(why.clone()));
            match facts.and_then(|facts| armed.arm_next(&facts, &world.setup.context, now)) {
                Ok(change) => {
                    (steps.phase, self.turn) =
                        (Phase::Acting, now.0.checked_add_signed(self.request.pace()));
                    return Effect::Act(steps.run, Box::new(change)).into();
                }
                Err(why) => self.end_current(Err(why)),
            }
        }
        self.tick(steps, world, now)
    }

    fn end_current(&mut self, end: Result<Finished, Refused>) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.end.is_none()) {
            entry.end = Some(end);
        }
    }

    pub(super) fn acted(
        &mut self,
        steps: &mut Steps,
        world: &World,
        acted: Acted,
        now: Now,
    ) -> Out {
        let Some(armed) = &mut self.armed else {
            return Out::none();
        };
        let after = acted.after.as_ref().ok().and_then(Option::as_ref);
        let read_back = armed.ended(&acted.outcome, after, acted.evidence.as_ref());
        let finished = Finished::new(acted, read_back);
        let mut out = Out::none().and(finished.ask_log(steps.run));
        if self.request == BulkRequest::Adopt && matches!(finished.outcome, Outcome::Done { .. }) {
            out.mark = self
                .current()
                .map(|entry| MarkChange::Remove(entry.id.clone()));
            out.effects.push(Effect::PollNow);
        }
        self.end_current(Ok(finished));
        steps.phase = Phase::Pausing;
        out.and(self.tick(steps, world, now).effects)
    }

    /// Stops the run if a rule is newly violated. After the canary, the run continues once the
    /// rules have been checked again.
    pub(super) fn on_poll(&mut self, steps: &mut Steps, world: &World, now: Now) -> Out {
        if let (Some(armed), Some(snapshot), false) =
            (&mut self.armed, world.snapshot(), steps.is_over())
        {
            armed.see_rules(&snapshot.rules, snapshot.db_now);
        }
        self.tick(steps, world, now)
    }
}

fn entry(plan: &Plan) -> Entry {
    let record = plan.record();
    let asked = match plan.change() {
        Change::Adopt { provider_ref, .. } => format!("mark as paid: {provider_ref}"),
        _ => format!(
            "ask {}",
            record
                .provider
                .as_ref()
                .map_or("the provider", |name| name.as_str())
        ),
    };
    Entry {
        id: record.id.clone(),
        money: record.money.clone(),
        asked,
        end: None,
    }
}
