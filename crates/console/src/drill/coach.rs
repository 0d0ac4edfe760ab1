//! The coach: the next useful step with its keys, in one row of 80 columns.

use super::{shows_trouble, stuck};
use crate::place::{Place, ScreenId};
use crate::world::World;
use crate::world::lesson::Job;
use payments::ids::RecordId;
use payments::recovery::Step;
use payments::time::Now;

/// Returns `None` without a drill.
pub fn hint(world: &World, place: &Place, now: Now) -> Option<String> {
    let lesson = world.setup.practice.lesson.as_ref()?;
    let left = stuck(world).unwrap_or_default().len();
    let is_list = |screen| matches!(screen, ScreenId::STUCK | ScreenId::UNKNOWN);
    let is_there =
        place.screen() == lesson.shown_on || (is_list(place.screen()) && is_list(lesson.shown_on));
    Some(match (lesson.job, place.record()) {
        (Job::Finish, Some(id)) => about_record(world, id, now).to_owned(),
        _ if !shows_trouble(world) => {
            "No alarm now. Watch 1 Overview; q ends with the debrief.".to_owned()
        }
        _ if !is_there => format!(
            "Something is wrong. Read the first sentence, then press {}.",
            lesson.shown_on.0
        ),
        (Job::Understand, _) => {
            "Whom does it harm, and what stops it? q ends with the debrief.".to_owned()
        }
        (Job::Finish, None) if left == 0 => {
            "No record is stuck now. q ends with the debrief.".to_owned()
        }
        (Job::Finish, None) => {
            format!("{left} stuck, the oldest on top. Enter opens it; L asks about all.")
        }
    })
}

fn about_record(world: &World, id: &RecordId, now: Now) -> &'static str {
    let hand_backs = &world.hand_backs;
    if hand_backs.is_expected(id)
        || hand_backs
            .get(id)
            .is_some_and(|seen| seen.request.state.is_open())
    {
        return "The service may charge now, once. Do not charge by hand.";
    }
    match world.step(id, now) {
        None | Some(Step::LookUpFirst { .. }) => {
            "Was this customer charged? l asks the provider: it only reads."
        }
        Some(Step::Adopt { .. }) => {
            "The provider took the money. a r finishes it, with no new charge."
        }
        Some(Step::FinishAsFailed { .. }) => {
            "The provider's own no is evidence. a r finishes it as failed."
        }
        Some(Step::HandBack | Step::FinishAsNotCharged | Step::FinishAsReversed { .. }) => {
            "This needs a second person: a r asks, :second makes you one."
        }
        Some(Step::Wait { .. }) => "Nothing is certain yet. J goes on; l asks again later.",
        Some(Step::Refuse(_)) => "Not yours to finish: NEXT says why. a h escalates it.",
        Some(Step::NothingToDo) => "This one is finished. Esc goes back to the list.",
    }
}
