//! The coach: the next step with its key. On the Overview it repeats the step that stands there.

use super::{Drill, Verdict, shows_trouble};
use crate::place::{Place, ScreenId};
use crate::screen::overview::next_step::{NextStep, next_step};
use crate::world::World;
use crate::world::lesson::Job;
use payments::ids::RecordId;
use payments::record::Record;
use payments::recovery::Step;
use payments::time::{Now, Seconds, until};

/// The longest time that the coach asks the learner to wait for one payment.
const PATIENCE: Seconds = Seconds(30);

const TO_OVERVIEW: &str = "Press 1 for the Overview and its next step.";
const GO_BACK: &str = "There is nothing more to do here. Press Esc to go back.";

/// Where the learner is, and the payment under the cursor.
#[derive(Debug, Clone, Copy)]
pub struct Position<'a> {
    pub place: &'a Place,
    pub target: Option<&'a RecordId>,
}

/// Returns `None` without a lesson.
pub fn hint(drill: &Drill, world: &World, here: Position<'_>, now: Now) -> Option<String> {
    let job = world.setup.practice.lesson.as_ref()?.job;
    if world.look_up.is_some() {
        return Some("Wait for the provider's response.".to_owned());
    }
    Some(match here.place {
        Place::Record(id, _) => about_payment(world, id, now),
        Place::Ticket(..) => {
            "Read the verdict: it says what this customer needs. Press Esc to go back.".to_owned()
        }
        Place::Screen(screen) if has_work(drill, world) && *screen != ScreenId::OVERVIEW => {
            TO_OVERVIEW.to_owned()
        }
        Place::Screen(_) if has_work(drill, world) => repeat(next_step(world, &world.split())?),
        Place::Screen(_) if job == Job::Finish => after_resuming(drill, world).to_owned(),
        Place::Screen(screen) => diagnose(drill, world, *screen, here.target),
    })
}

/// Whether a payment of the drill can be looked up, resumed or decided on. Those that get stuck after
/// the first look-up do not count, because in some incidents they never stop.
fn has_work(drill: &Drill, world: &World) -> bool {
    let is_due = |record: &&Record| {
        !world.is_taken_up(&record.id)
            && (world.state_of(record).is_none()
                || world.is_finishable(record)
                || world.needs_person(record))
    };
    let has_alarm = world
        .assessed()
        .is_some_and(|(_, all)| all.waiting.is_some());
    let mut own = world
        .waiting()
        .into_iter()
        .filter(|one| drill.includes(one));
    has_alarm && own.any(|record| is_due(&record))
}

fn repeat(step: NextStep) -> String {
    match step.key.or(step.item.map(|_| "Enter")) {
        Some(key) if step.key.is_some() => format!("Press {key} to {}.", step.what),
        Some(key) => format!("Press {key} to see it. {}", step.what),
        None => format!("Now {}.", step.what),
    }
}

fn after_resuming(drill: &Drill, world: &World) -> &'static str {
    if drill.first_look_up.is_none() {
        "Wait, and watch the Overview. The incident is about to show."
    } else if world.waiting().iter().any(|one| !drill.includes(one)) {
        "More get stuck until the cause under WHY is fixed. Press q for the debrief."
    } else {
        "You have done all that can be done here. Press q for the debrief."
    }
}

/// Leads from an alarm to its rows, and from there to one customer's verdict.
fn diagnose(drill: &Drill, world: &World, screen: ScreenId, target: Option<&RecordId>) -> String {
    let step = next_step(world, &world.split()).filter(|step| step.key.is_none());
    match (screen, step) {
        _ if drill.verdict == Verdict::Seen => END.to_owned(),
        _ if !shows_trouble(world) => "No alarm now. Watch tab 1, or end with q.".to_owned(),
        (ScreenId::OVERVIEW, Some(step)) if step.item.is_some() => repeat(step),
        (ScreenId::OVERVIEW, _) => END.to_owned(),
        _ if target.is_some() => "Press v to see what this did to one customer.".to_owned(),
        _ => END.to_owned(),
    }
}

const END: &str = "The cause has to be fixed in the service. Press q for the debrief.";

fn about_payment(world: &World, id: &RecordId, now: Now) -> String {
    let retry = world.retry_requests.get(id);
    if world.retry_requests.is_expected(id) || retry.is_some_and(|one| one.request.state.is_open())
    {
        return "Your service may now charge once. Press Esc to go back.".to_owned();
    }
    if world.is_taken_up(id) {
        return "It waits for somebody else (:second is the approver). Press Esc to go back."
            .to_owned();
    }
    let advice = match world.step(id, now) {
        None => "Wait for the payment's details.",
        Some(Step::LookUpFirst { .. }) => "Was this customer charged? Press l to ask the provider.",
        Some(Step::Adopt { .. }) => "Already charged. Press a, then r, to mark it as paid.",
        Some(Step::FinishAsFailed { .. }) => "Declined. Press a, then r, to mark it as failed.",
        Some(Step::LetRetry | Step::FinishAsNotCharged | Step::FinishAsReversed { .. }) => {
            "This step needs an approver. Press a, then r, to ask for one."
        }
        Some(Step::Wait { look_again, .. }) => {
            return after(until(look_again, world.db_now(now)), world, id);
        }
        Some(Step::Refuse(_)) => ESCALATE,
        Some(Step::NothingToDo) => GO_BACK,
    };
    advice.to_owned()
}

const ESCALATE: &str = "It cannot be resumed now (see NEXT). Press a, then h, to escalate.";

/// Returns the advice for a payment that has to be looked up again after this time.
fn after(wait: Seconds, world: &World, id: &RecordId) -> String {
    let needs_person = world.record(id).is_some_and(|one| world.needs_person(one));
    match wait {
        _ if !needs_person => GO_BACK.to_owned(),
        Seconds(0) => "One empty look-up proves nothing. Press l to ask again.".to_owned(),
        wait if wait <= PATIENCE => format!("Wait {} s before the next look-up.", wait.0),
        _ => ESCALATE.to_owned(),
    }
}
