//! The dialog that looks up several payments. The engine makes the look-ups of a group plan, and
//! this dialog collects the responses. No payment is changed.

use super::steps::{Phase, Steps, Wish};
use crate::effect::{Effect, GroupTask};
use crate::keys::keymap::{Command, GuardCommand, RowCommand};
use crate::msg::{GroupMsg, LookUpReport};
use crate::out::{Open, Out, Start};
use crate::world::World;
use guard::action::Request;
use guard::plan::Refused;
use guard::saved_plan::Progress;
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::RecordId;
use payments::money::Money;
use payments::time::Now;

mod view;

/// The maximum number of payments in one run. The console has to keep each record to show its result.
pub const MOST_LOOK_UPS: usize = 400;

#[derive(Debug)]
pub struct GroupLookUp {
    ids: Vec<RecordId>,
    /// The number of payments beyond [`MOST_LOOK_UPS`].
    left_out: usize,
    progress: Progress,
    rows: Vec<LookUpRow>,
    /// The reason why the run ended early.
    failure: Option<String>,
}

#[derive(Debug)]
struct LookUpRow {
    id: RecordId,
    money: Option<Money>,
    /// The provider's response, or the reason why there is none.
    response: Result<Evidence, String>,
}

impl LookUpRow {
    fn new(LookUpReport { id, result }: LookUpReport, world: &World) -> Self {
        let response = result.and_then(|(_, evidence)| match &evidence.outcome {
            LookupOutcome::Unreachable { why, .. } => {
                Err(format!("{}: {why}", evidence.outcome.as_str()))
            }
            LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => Ok(evidence),
        });
        Self {
            money: money_of(world, &id),
            id,
            response,
        }
    }
}

fn money_of(world: &World, id: &RecordId) -> Option<Money> {
    world.record(id)?.money.clone()
}

impl GroupLookUp {
    pub fn new(mut ids: Vec<RecordId>) -> Self {
        let left_out = ids.len().saturating_sub(MOST_LOOK_UPS);
        ids.truncate(MOST_LOOK_UPS);
        Self {
            progress: Progress::start(ids.len()),
            ids,
            left_out,
            rows: Vec::new(),
            failure: None,
        }
    }

    /// Shows the payments, or starts at once if no confirmation is needed.
    pub fn open(&self, steps: &mut Steps, world: &World, now: Now) -> Out {
        match steps.start {
            Start::AtOnce => self.start(steps, world, now),
            Start::Confirmed => {
                steps.go(Phase::Plan);
                Out::none()
            }
        }
    }

    pub(super) fn start(&self, steps: &mut Steps, world: &World, now: Now) -> Out {
        if let Some(why) = world.why_not(Request::LookUp, now) {
            steps.refuse(Refused::new(why, "Nothing was sent."));
            return Out::none();
        }
        steps.go(Phase::Acting);
        Effect::Group(steps.run, GroupTask::LookUp(self.ids.clone())).into()
    }

    /// Handles the keys that are specific to this dialog. Returns `None` for other keys.
    pub(super) fn on_command(
        &self,
        steps: &mut Steps,
        world: &World,
        command: Command,
    ) -> Option<Out> {
        Some(match command {
            Command::Row(RowCommand::Back) if steps.is_over() => {
                Out::from(Effect::PollNow).closing()
            }
            Command::Row(RowCommand::Back)
                if steps.phase == Phase::Acting && steps.wish == Wish::GoOn =>
            {
                steps.wish = Wish::Stop;
                Effect::Group(steps.run, GroupTask::Stop).into()
            }
            Command::Guard(GuardCommand::Again) => {
                let known = self.ids.iter().filter(|id| world.record(id).is_some());
                Open::LookUp(known.cloned().collect(), Start::Confirmed).into()
            }
            _ => return None,
        })
    }

    pub(super) fn on_answer(&mut self, steps: &mut Steps, world: &World, msg: GroupMsg) -> Out {
        match msg {
            GroupMsg::LookedUp(progress, reports) => {
                self.progress = progress;
                self.rows.extend(
                    reports
                        .into_iter()
                        .map(|report| LookUpRow::new(report, world)),
                );
                return Out::none();
            }
            GroupMsg::Batch(..) | GroupMsg::Planned(..) | GroupMsg::Requests(_) => {
                return Out::none();
            }
            GroupMsg::Failed(why) => self.failure = Some(why),
            GroupMsg::Ended => {}
        }
        steps.go(Phase::Result);
        Effect::PollNow.into()
    }
}
