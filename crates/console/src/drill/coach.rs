//! The coach: it repeats the Overview's next step, leads to the key of that step, and ends the drill with the report.

use super::{Drill, IncidentProgress};
use crate::model::Model;
use crate::msg::ReportStatus;
use crate::place::{ConsolePage, ScreenId};
use crate::screen::overview::OverviewLinkTarget;
use crate::screen::overview::next_step::{SuggestedAction, suggest_next_action};
use crate::world::ConsoleData;
use crate::world::checklist::{Checklist, Exit, Mark};
use monitor::plans::{OpenPlan, open_plans};
use payments::ids::RecordId;
use payments::recovery::RecoveryStep;
use payments::time::{Now, time_until};

const OPEN_APPROVER_HINT: &str = "Type :second for the approver's console.";

/// Returns the learner's next step, in a sentence that begins with its key if it has one.
pub fn coach_hint(drill: &Drill, model: &Model, now: Now) -> String {
    let world = &model.world;
    if world.look_up.is_some() || model.files_in_progress > 0 {
        return "Wait for the provider's response.".to_owned();
    }
    let list = world.checklist();
    let step = suggest_next_action(world, &list);
    let opens = step.as_ref().and_then(|step| step.item.as_ref());
    match &model.place {
        ConsolePage::Screen(ScreenId::OVERVIEW) => on_overview(drill, world, &list, step.as_ref()),
        ConsolePage::Purchase(id, _) if opens == Some(&OverviewLinkTarget::Payment(id.clone())) => {
            if model.screens.purchase.is_asking() {
                "Wait for the provider's response.".to_owned()
            } else {
                decide(world, id, now)
            }
        }
        ConsolePage::Screen(screen) if has_unowned_charge_selected(model, *screen) => {
            "Type :acknowledge to log where this charge belongs, because no payment row can \
             record it."
                .to_owned()
        }
        ConsolePage::Purchase(..) | ConsolePage::Screen(_) => {
            "Press 1 for the Overview and its next step.".to_owned()
        }
    }
}

fn on_overview(
    drill: &Drill,
    world: &ConsoleData,
    list: &Checklist,
    step: Option<&SuggestedAction>,
) -> String {
    let mut plans = world.snapshot().into_iter().flat_map(open_plans);
    let opens_refunds = step.is_some_and(
        |step| matches!(step.item, Some(OverviewLinkTarget::Line(key)) if key.exit == Exit::Refund),
    );
    match step.and_then(|step| Some((step.key?, &step.what))) {
        _ if opens_refunds && (list.to_refund().iter()).all(|id| drill.refunded.contains(id)) => {
            "Wait until the console has read your refunds at the provider.".to_owned()
        }
        Some((key @ "F", what)) if needs_approver(list) => {
            format!("Press {key} to {what}. {OPEN_APPROVER_HINT}")
        }
        Some((key, what)) => format!("Press {key} to {what}."),
        None if opens_refunds => {
            "Press Enter for the refund list, where this demo lets you make the refunds.".to_owned()
        }
        None if plans.any(|plan| matches!(plan, OpenPlan::Waiting(_))) => {
            format!("Wait for the approval. {OPEN_APPROVER_HINT}")
        }
        None if list.count(|exit| exit != Exit::Escalated) > 0 => {
            "Wait, and watch the checklist. The rest is not final yet.".to_owned()
        }
        None if !list.lines.is_empty() => {
            "Wait for the colleague to whom you have escalated the rest, or end the drill with q."
                .to_owned()
        }
        None => conclude(drill, world).to_owned(),
    }
}

/// Whether the next plan has a step that needs an approver. Corrections follow when no other step is left.
fn needs_approver(list: &Checklist) -> bool {
    list.count(|exit| exit == Exit::Resume(Mark::Reversed)) > 0
        || list.count(|exit| matches!(exit, Exit::Resume(_))) == 0
}

/// Returns the hint for an empty checklist.
fn conclude(drill: &Drill, world: &ConsoleData) -> &'static str {
    match (drill.progress, world.report) {
        (IncidentProgress::Unfolding | IncidentProgress::Played(_), _) => {
            "Wait, and watch the Overview. The incident is still unfolding."
        }
        _ if drill.is_closed(world) => "Press q for the debrief. The report says Closed.",
        (_, Some((ReportStatus::Open | ReportStatus::Failed, _))) => {
            "Press e to write the report again. The last one did not close the incident."
        }
        (_, Some((ReportStatus::Closed, _)) | None) => {
            "Press e to write the incident report. No payment needs you."
        }
    }
}

/// Returns the hint on the page of the payment that the Overview asks the learner to decide on.
fn decide(world: &ConsoleData, id: &RecordId, now: Now) -> String {
    match world.next_recovery_step(id, now) {
        None => "Wait for the payment's details.".to_owned(),
        Some(RecoveryStep::LookUpFirst { .. } | RecoveryStep::NothingToDo) => {
            "Press l to ask the provider.".to_owned()
        }
        Some(RecoveryStep::Wait { look_again, .. }) => {
            match time_until(look_again, world.database_time_for_ages(now)).0 {
                0 => "Press l to ask again. One look-up is no proof.".to_owned(),
                seconds => format!("Wait {seconds} s before the next look-up."),
            }
        }
        Some(RecoveryStep::Adopt { .. } | RecoveryStep::FinishAsFailed { .. }) => {
            "Press a, then r, to resume it.".to_owned()
        }
        Some(
            RecoveryStep::LetRetry
            | RecoveryStep::Correct { .. }
            | RecoveryStep::FinishAsNotCharged
            | RecoveryStep::FinishAsReversed { .. },
        ) => format!("Press a, then r, to ask an approver. {OPEN_APPROVER_HINT}"),
        Some(RecoveryStep::Refuse(_))
            if (world.newest_known_record(id))
                .is_some_and(|one| world.is_leased_to_another(one)) =>
        {
            "Wait until the worker's lease has expired.".to_owned()
        }
        Some(RecoveryStep::Refuse(_)) => {
            "Press a, then h, to escalate it. NEXT says why it cannot be resumed.".to_owned()
        }
    }
}

/// Whether the cursor is on a finding about a charge that has no payment row.
fn has_unowned_charge_selected(model: &Model, screen: ScreenId) -> bool {
    let world = &model.world;
    let selected = (model.screens.get(screen)).and_then(|screen| screen.finding(world));
    let summaries = world.snapshot().into_iter().flat_map(|all| &all.live);
    let mut unowned = (summaries.flat_map(|one| &one.findings)).filter(|one| one.record.is_none());
    selected.is_some_and(|selected| unowned.any(|one| one.acknowledgement_key() == selected.key))
}
