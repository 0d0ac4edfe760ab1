//! Starts the operator's look-ups and takes their results. They update the pages and open no dialog.

use crate::effect::{Effect, GroupTask, Run};
use crate::model::Model;
use crate::msg::{GroupMsg, LookUpReport};
use crate::out::Out;
use crate::texts::LOOKED_UP;
use crate::world::look_up::{MOST_AT_ONCE, RunningLookUp};
use guard::action::Request;
use guard::payment_state::PaymentState;
use payments::evidence::LookupOutcome;
use payments::ids::RecordId;
use payments::record::RecordStatus;
use payments::time::Now;

pub fn start(model: &mut Model, ids: Vec<RecordId>, now: Now) -> Out {
    if let Some(why) = model.world.why_no_plan(Request::LookUp, now) {
        return Out::caution(why, now);
    }
    if ids.is_empty() {
        return Out::info("There are no payments to look up here.", now);
    }
    model.notice = None;
    model.world.look_up = Some(RunningLookUp::new(model.last_run.advance(), ids, now));
    Out::none()
}

/// Sends the look-up once it is due.
pub fn send(model: &mut Model, now: Now) -> Option<Effect> {
    let look_up = model.world.look_up.as_mut()?;
    let ids = look_up.unsent.take_if(|_| look_up.starts_at <= now.0)?;
    Some(Effect::Group(look_up.run, GroupTask::LookUp(ids)))
}

/// Stops a look-up of several payments after its current batch.
pub fn stop(model: &Model) -> Option<Out> {
    let look_up = model.world.look_up.as_ref()?;
    (look_up.progress.all > 1).then(|| Effect::Group(look_up.run, GroupTask::Stop).into())
}

pub fn is_run(model: &Model, run: Run) -> bool {
    model
        .world
        .look_up
        .as_ref()
        .is_some_and(|one| one.run == run)
}

/// Takes a message of the running look-up. Its records are already part of the world.
pub fn on_answer(model: &mut Model, msg: GroupMsg, now: Now) -> Out {
    let failure = match (msg, &mut model.world.look_up) {
        (GroupMsg::LookedUp(progress, reports), Some(look_up)) => {
            look_up.progress = progress;
            look_up.responses.extend(reports.into_iter().map(response));
            return Out::none();
        }
        (GroupMsg::Failed(why), _) => Some(why),
        _ => None,
    };
    let Some(look_up) = model.world.look_up.take() else {
        return Out::none();
    };
    let reread = model.in_plan(|plan, _| plan.reread_request());
    result(&look_up, failure, now)
        .and([Effect::PollNow])
        .and(reread)
}

fn response(report: LookUpReport) -> Result<String, String> {
    let (facts, evidence) = report.result?;
    let word = evidence.outcome.as_str();
    match &evidence.outcome {
        LookupOutcome::Unreachable { why, .. } => Err(format!("{word}: {why}")),
        LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => {
            let is_open = facts.detail.record.status != RecordStatus::Done;
            let state = PaymentState::of(&facts).filter(|_| is_open);
            Ok(state.map_or(word, PaymentState::label).to_owned())
        }
    }
}

fn result(look_up: &RunningLookUp, failure: Option<String>, now: Now) -> Out {
    let all = look_up.progress.all + look_up.left_out;
    let answered = look_up.responses.iter().flatten().count();
    let mut problems = look_up.responses.iter().filter_map(|one| one.clone().err());
    let problem = problems.next().or(failure).or_else(|| {
        (look_up.left_out > 0).then(|| format!("One look-up takes {MOST_AT_ONCE}. Press L again."))
    });
    match (look_up.responses.as_slice(), problem) {
        ([Ok(response)], None) if all == 1 => Out::info(format!("{LOOKED_UP}: {response}."), now),
        (_, Some(why)) if all == 1 => Out::caution(why, now),
        (_, None) => Out::info(format!("{LOOKED_UP} {answered} of {all}."), now),
        (_, Some(why)) => Out::caution(format!("{LOOKED_UP} {answered} of {all}. {why}"), now),
    }
}
