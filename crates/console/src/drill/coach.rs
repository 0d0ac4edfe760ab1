//! The coach: the next step with its key. On the Overview it repeats the step that stands there.

use super::{Drill, IncidentProgress, SupportVerdictViewState, has_visible_alarm};
use crate::place::{ConsolePage, ScreenId};
use crate::screen::overview::next_step::{SuggestedAction, suggest_next_action};
use crate::world::ConsoleData;
use crate::world::lesson::DrillGoal;
use payments::ids::RecordId;
use payments::record::Record;
use payments::recovery::RecoveryStep;
use payments::time::{Now, Seconds, time_until};

/// The longest time that the drill's coach asks the learner to wait before looking up a payment again.
const MAX_SUGGESTED_LOOKUP_WAIT: Seconds = Seconds(30);

const GO_TO_OVERVIEW_HINT: &str = "Press 1 for the Overview and its next step.";
const WAIT_FOR_INCIDENT_HINT: &str =
    "Wait, and watch the Overview. The incident is still unfolding.";
const GO_BACK_HINT: &str = "There is nothing more to do here. Press Esc to go back.";

/// The page that the drill's learner is on, and the payment under the cursor.
#[derive(Debug, Clone, Copy)]
pub struct LearnerPageAndCursor<'a> {
    pub place: &'a ConsolePage,
    pub target: Option<&'a RecordId>,
}

/// Returns the coach's hint for the learner's next step, or `None` if there is no lesson.
pub fn coach_hint(
    drill: &Drill,
    world: &ConsoleData,
    here: LearnerPageAndCursor<'_>,
    now: Now,
) -> Option<String> {
    let job = world.setup.practice.lesson.as_ref()?.job;
    if world.look_up.is_some() {
        return Some("Wait for the provider's response.".to_owned());
    }
    Some(match here.place {
        ConsolePage::Purchase(id, _) => hint_for_open_payment(world, id, now),
        ConsolePage::Screen(screen)
            if has_actionable_payment(drill, world) && *screen != ScreenId::OVERVIEW =>
        {
            GO_TO_OVERVIEW_HINT.to_owned()
        }
        ConsolePage::Screen(_) if has_actionable_payment(drill, world) => {
            next_step_hint(suggest_next_action(world, &world.checklist())?)
        }
        ConsolePage::Screen(_) if !matches!(drill.progress, IncidentProgress::FullyShown(_)) => {
            WAIT_FOR_INCIDENT_HINT.to_owned()
        }
        ConsolePage::Screen(_) if job == DrillGoal::Finish => {
            hint_after_resuming(drill, world).to_owned()
        }
        ConsolePage::Screen(screen) => {
            hint_for_investigating_alarm(drill, world, *screen, here.target)
        }
    })
}

/// Whether a payment of the drill can be looked up, resumed or decided on. Payments that get stuck after the first
/// look-up do not count, because in some incidents new ones never stop arriving.
fn has_actionable_payment(drill: &Drill, world: &ConsoleData) -> bool {
    // The provider may have finished a pending payment while the incident unfolded.
    let needs_look_up = |record: &Record| {
        world
            .payment_state_and_recovery_step(record)
            .is_none_or(|known| {
                known.is_next_step_wait() && drill.became_fully_shown_after(known.at)
            })
    };
    let is_due = |record: &&Record| {
        !world.is_escalated_or_awaiting_action(&record.id)
            && (needs_look_up(record)
                || world.is_bulk_resumable(record)
                || world.needs_manual_attention(record)
                || has_lease_that_ends_soon(world, record))
    };
    let has_alarm = world
        .snapshot_with_alarms()
        .is_some_and(|(_, all)| all.waiting.is_some());
    let mut own = world
        .unresolved_records()
        .into_iter()
        .filter(|one| drill.began_before_learners_first_lookup(one));
    has_alarm && own.any(|record| is_due(&record))
}

fn next_step_hint(step: SuggestedAction) -> String {
    match step.key.or(step.item.map(|_| "Enter")) {
        Some(key) if step.key.is_some() => format!("Press {key} to {}.", step.what),
        Some(key) => format!("Press {key} to see it. {}", step.what),
        None => format!("Now {}.", step.what),
    }
}

fn hint_after_resuming(drill: &Drill, world: &ConsoleData) -> &'static str {
    if drill.first_look_up.is_none() {
        "Wait, and watch the Overview. The incident is about to show."
    } else if world
        .unresolved_records()
        .iter()
        .any(|one| !drill.began_before_learners_first_lookup(one))
    {
        "More get stuck until the cause under WHY is fixed. Press q for the debrief."
    } else {
        "You have done all that can be done here. Press q for the debrief."
    }
}

/// Returns the next hint of a training drill. The hints lead the learner from an alarm to the affected payments, and
/// then to the page that says whether a customer was charged twice.
fn hint_for_investigating_alarm(
    drill: &Drill,
    world: &ConsoleData,
    screen: ScreenId,
    target: Option<&RecordId>,
) -> String {
    let step = suggest_next_action(world, &world.checklist()).filter(|step| step.key.is_none());
    match (screen, step) {
        _ if drill.verdict == SupportVerdictViewState::Seen => END_OF_DRILL_HINT.to_owned(),
        _ if !has_visible_alarm(world) => "No alarm now. Watch tab 1, or end with q.".to_owned(),
        (ScreenId::OVERVIEW, Some(step)) if step.item.is_some() => next_step_hint(step),
        (ScreenId::OVERVIEW, _) => END_OF_DRILL_HINT.to_owned(),
        _ if target.is_some() => "Press v to see what this did to one customer.".to_owned(),
        _ => END_OF_DRILL_HINT.to_owned(),
    }
}

const END_OF_DRILL_HINT: &str =
    "The cause has to be fixed in the service. Press q for the debrief.";

fn hint_for_open_payment(world: &ConsoleData, id: &RecordId, now: Now) -> String {
    let retry = world.retry_requests.newest_for_record(id);
    if world.retry_requests.has_unconfirmed_request(id)
        || retry.is_some_and(|one| one.request.state.is_open())
    {
        return "Your service may now charge once. Press Esc to go back.".to_owned();
    }
    if world.is_escalated_or_awaiting_action(id) {
        return "It waits for somebody else (:second is the approver). Press Esc to go back."
            .to_owned();
    }
    let advice = match world.next_recovery_step(id, now) {
        None => "Wait for the payment's details.",
        Some(RecoveryStep::LookUpFirst { .. }) => {
            "Was this customer charged? Press l to ask the provider."
        }
        Some(RecoveryStep::Adopt { .. }) => "Already charged. Press a, then r, to mark it as paid.",
        Some(RecoveryStep::FinishAsFailed { .. }) => {
            "Declined. Press a, then r, to mark it as failed."
        }
        Some(
            RecoveryStep::LetRetry
            | RecoveryStep::Correct { .. }
            | RecoveryStep::FinishAsNotCharged
            | RecoveryStep::FinishAsReversed { .. },
        ) => "This step needs an approver. Press a, then r, to ask for one.",
        Some(RecoveryStep::Wait { look_again, .. }) => {
            return repeat_lookup_hint(
                time_until(look_again, world.database_time_for_ages(now)),
                world,
                id,
            );
        }
        Some(RecoveryStep::Refuse(_))
            if world
                .newest_known_record(id)
                .is_some_and(|record| has_lease_that_ends_soon(world, record)) =>
        {
            "A worker still holds the lease on this payment. Wait until it expires."
        }
        Some(RecoveryStep::Refuse(_)) => ESCALATE_HINT,
        Some(RecoveryStep::NothingToDo) => GO_BACK_HINT,
    };
    advice.to_owned()
}

fn has_lease_that_ends_soon(world: &ConsoleData, record: &Record) -> bool {
    world.snapshot().is_some_and(|snapshot| {
        let soon = MAX_SUGGESTED_LOOKUP_WAIT.after(snapshot.db_now);
        record.lease.is_live(snapshot.db_now) && !record.lease.is_live(soon)
    })
}

const ESCALATE_HINT: &str = "It cannot be resumed now (see NEXT). Press a, then h, to escalate.";

/// Returns the advice for a payment that has to be looked up again after `wait`.
fn repeat_lookup_hint(wait: Seconds, world: &ConsoleData, id: &RecordId) -> String {
    let needs_person = world
        .newest_known_record(id)
        .is_some_and(|one| world.needs_manual_attention(one));
    match wait {
        _ if !needs_person => GO_BACK_HINT.to_owned(),
        Seconds(0) => "One empty look-up proves nothing. Press l to ask again.".to_owned(),
        wait if wait <= MAX_SUGGESTED_LOOKUP_WAIT => {
            format!("Wait {} s before the next look-up.", wait.0)
        }
        _ => ESCALATE_HINT.to_owned(),
    }
}
