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
            "No alarm now. Watch tab 1, or press q to end with a debrief.".to_owned()
        }
        _ if !is_there => format!(
            "Something is wrong. Read the first sentence, then press {}.",
            lesson.shown_on.0
        ),
        (Job::Understand, _) => {
            "Who is affected, and what would stop it? Press q for the debrief.".to_owned()
        }
        (Job::Finish, None) if left == 0 => {
            "No record is stuck now. Press q to end with a debrief.".to_owned()
        }
        (Job::Finish, None) => {
            format!("{left} stuck, oldest first. Enter opens one; L looks up all.")
        }
    })
}

fn about_record(world: &World, id: &RecordId, now: Now) -> &'static str {
    let retry_requests = &world.retry_requests;
    if retry_requests.is_expected(id)
        || retry_requests
            .get(id)
            .is_some_and(|seen| seen.request.state.is_open())
    {
        return "Your service may now charge once. Do not charge by hand.";
    }
    match world.step(id, now) {
        None | Some(Step::LookUpFirst { .. }) => {
            "Was this customer charged? Press l for a read-only look-up."
        }
        Some(Step::Adopt { .. }) => {
            "Already charged. Press a, then r, to mark as paid. No new charge."
        }
        Some(Step::FinishAsFailed { .. }) => {
            "The provider declined it. Press a, then r, to mark it as failed."
        }
        Some(Step::LetRetry | Step::FinishAsNotCharged | Step::FinishAsReversed { .. }) => {
            "Press a, then r, to request approval. Approve it with :second."
        }
        Some(Step::Wait { .. }) => {
            "Not final yet, so look it up later. Press J for the next record."
        }
        Some(Step::Refuse(_)) => {
            "You cannot finish this payment (see NEXT). Press a, then h, to escalate."
        }
        Some(Step::NothingToDo) => "This record is finished. Press Esc to return to the list.",
    }
}
