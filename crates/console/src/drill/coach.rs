//! The coach: it repeats the Overview's next step, leads to the key of that step, and ends the drill with the report.

use super::{Drill, IncidentProgress, OpenEscalation};
use crate::data::ConsoleData;
use crate::data::lesson::Escalation;
use crate::dialog::acknowledge::{has_leak, leftover_violations, rowless_finding};
use crate::model::Model;
use crate::msg::ReportStatus;
use crate::navigation::{ConsolePage, ScreenId};
use crate::screen::overview::OverviewLinkTarget;
use crate::screen::overview::next_step::{SuggestedAction, suggest_next_action};
use monitor::incident::Incident;
use monitor::plans::{OpenPlan, open_plans};
use payments::ids::RecordId;
use payments::next_step::NextStep;
use payments::recovery::RecoveryStep;
use payments::resume::ResumeKind;
use payments::time::{Now, time_until};

const APPROVER_HINT: &str = "The demo has a simulated approver.";
const UNFOLDING_HINT: &str = "Wait, and watch the Overview. The incident is still unfolding.";

/// Returns the learner's next step, in a sentence that begins with its key if it has one.
pub(crate) fn coach_hint(drill: &Drill, model: &Model, now: Now) -> String {
    let data = &model.data;
    if data.look_up.is_some() || model.files_in_progress > 0 {
        return "Wait for the provider's response.".to_owned();
    }
    if let Some(open) = OpenEscalation::of(data) {
        return escalate(drill, model, open);
    }
    let list = data.checklist();
    let step = suggest_next_action(data, &list);
    let opens = step.as_ref().and_then(|step| step.item.as_ref());
    match &model.place {
        ConsolePage::Screen(ScreenId::OVERVIEW) => on_overview(drill, data, &list, step.as_ref()),
        ConsolePage::Purchase(id, _) if opens == Some(&OverviewLinkTarget::Payment(id.clone())) => {
            if model.screens.purchase.is_asking() {
                "Wait for the provider's response.".to_owned()
            } else {
                decide(data, id, now)
            }
        }
        ConsolePage::Purchase(..) | ConsolePage::Screen(_) => {
            "Press 1 for the Overview and its next step.".to_owned()
        }
    }
}

/// Leads to the rows of the fault and to their escalation, and then has the learner wait for the other team.
fn escalate(drill: &Drill, model: &Model, open: OpenEscalation) -> String {
    let Escalation { screen, team } = match open {
        OpenEscalation::NotMade(escalation) => escalation,
        OpenEscalation::BeingMended(Escalation { team, .. }) => {
            return format!(
                "Wait while {team} mends the fault. Write the report when the alarm has ended."
            );
        }
    };
    if drill.visible.is_none() {
        return UNFOLDING_HINT.to_owned();
    }
    if model.place.underlying_screen_id() != screen {
        let key = screen.0;
        return format!("Press {key} for the rows behind the alarm. Only {team} can mend this.");
    }
    match model.selected_record_id() {
        Some(_) => format!("Press a, then h, to escalate it to {team}."),
        None => "Press Enter to select a row that violates the rule.".to_owned(),
    }
}

fn on_overview(
    drill: &Drill,
    data: &ConsoleData,
    list: &Incident,
    step: Option<&SuggestedAction>,
) -> String {
    let mut plans = data.snapshot().into_iter().flat_map(open_plans);
    let opens_refunds = step.is_some_and(
        |step| matches!(step.item, Some(OverviewLinkTarget::Line(key)) if key.step == NextStep::Refund),
    );
    match step.and_then(|step| Some((step.key?, &step.what))) {
        _ if opens_refunds && (list.to_refund().iter()).all(|id| drill.refunded.contains(id)) => {
            "Wait until the console has read your refunds at the provider.".to_owned()
        }
        Some((key @ "F", what)) if needs_approver(list) => {
            format!("Press {key} to {what}. {APPROVER_HINT}")
        }
        Some((key, what)) => format!("Press {key} to {what}."),
        None if opens_refunds => {
            "Press Enter for the refund list, where this demo lets you make the refunds.".to_owned()
        }
        None if plans.any(|plan| matches!(plan, OpenPlan::Waiting(_))) => {
            "Wait for the approval. Type :second for the approver's console.".to_owned()
        }
        None if list.unescalated() > 0 => {
            "Wait, and watch the checklist. The rest is not final yet.".to_owned()
        }
        None if !list.lines.is_empty() => {
            "Wait for the colleague to whom you have escalated the rest, or end the drill with q."
                .to_owned()
        }
        None => match step {
            // The alarm is one that another team has to answer, so its advice goes with the drill's own next step.
            Some(step) if step.item.is_some() && data.report.is_none() => {
                format!("{} {}", conclude(drill, data), step.what)
            }
            Some(_) | None => conclude(drill, data).to_owned(),
        },
    }
}

/// Whether the next plan has a step that needs an approver. Corrections follow when no other step is left.
fn needs_approver(list: &Incident) -> bool {
    list.count(|step| step == NextStep::Resume(ResumeKind::Reverse)) > 0
        || list.count(|step| matches!(step, NextStep::Resume(_))) == 0
}

/// Returns the hint for an empty checklist.
fn conclude(drill: &Drill, data: &ConsoleData) -> &'static str {
    match (drill.progress, data.report) {
        (IncidentProgress::Unfolding | IncidentProgress::Played(_), _) => UNFOLDING_HINT,
        _ if has_leak(&leftover_violations(data)) => {
            "Type :acknowledge once you have escalated the data leak, and name who has taken it on."
        }
        _ if !leftover_violations(data).is_empty() => {
            "Type :acknowledge to log why the rows that still violate a rule need nothing more."
        }
        _ if drill.is_closed(data) => "Press q for the debrief. The report says Closed.",
        (_, Some((ReportStatus::Open, _))) => {
            "Press e to write the report again. The last one did not close the incident."
        }
        (_, Some((ReportStatus::Closed, _)) | None) => {
            "Press e to write the incident report. No payment needs you."
        }
    }
}

/// Returns the hint on the page of the payment that the Overview asks the learner to decide on.
fn decide(data: &ConsoleData, id: &RecordId, now: Now) -> String {
    if rowless_finding(data, id).is_some() {
        return "Type :acknowledge to log where this charge belongs, because no payment row can \
                record it."
            .to_owned();
    }
    match data.next_recovery_step(id, now) {
        None => "Wait for the payment's details.".to_owned(),
        Some(RecoveryStep::LookUpFirst { .. } | RecoveryStep::NothingToDo) => {
            "Press l to ask the provider.".to_owned()
        }
        Some(RecoveryStep::Wait { look_again, .. }) => {
            match time_until(look_again, data.database_time_for_ages(now)).0 {
                0 => "Press l to ask again. One lookup is no proof.".to_owned(),
                seconds => format!("Wait {seconds} s before the next lookup."),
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
        ) => format!("Press a, then r, to ask an approver. {APPROVER_HINT}"),
        Some(RecoveryStep::Refuse(_))
            if let Some((desk, record)) = data.desk().zip(data.newest_known_record(id))
                && desk.is_leased_to_another(record) =>
        {
            "Wait until the worker's lease has expired.".to_owned()
        }
        Some(RecoveryStep::Refuse(_)) => {
            "Press a, then h, to escalate it. Next says why it cannot be resumed.".to_owned()
        }
    }
}
