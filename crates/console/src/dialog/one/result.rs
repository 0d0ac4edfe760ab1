//! The result page, which shows each planned change beside its verification.

use crate::dialog::second::PlanDialogOperatorChoice;
use crate::dialog::steps::FinishedAction;
use crate::sides::{PlannedEffectExpectation, planned_and_verified_effect_lines};
use crate::ui::{Line, StyleRole};
use guard::action::RequestedAction;
use guard::log::Outcome;
use guard::plan::planned_external_command;
use guard::plan_line::{PlanEffectVerification, PlanLine};
use payments::environment::Environment;

pub fn result_page_lines(
    (way, request): (PlanDialogOperatorChoice, RequestedAction),
    title: &str,
    finished: &FinishedAction,
    promises: &[PlanLine],
    environment: &Environment,
    width: usize,
) -> Vec<Line> {
    let what = match way {
        PlanDialogOperatorChoice::Act => title,
        PlanDialogOperatorChoice::BreakGlass => "Resume without approval (break-glass)",
        PlanDialogOperatorChoice::Ask => "Approval requested",
        PlanDialogOperatorChoice::Approve => "Approved",
        PlanDialogOperatorChoice::Refuse => "Refused",
        PlanDialogOperatorChoice::TakeBack => "Withdrawn",
    };
    let mut lines = vec![result_headline(what, finished, promises)];
    if let Some(more) = advice_for_action_outcome(&finished.outcome) {
        lines.push(Line::plain(format!("   {more}")));
    }
    lines.extend(finished.audit_log_line());
    lines.push(Line::empty());
    let done = matches!(finished.outcome, Outcome::Done { .. });
    let meant = if done {
        PlannedEffectExpectation::Done
    } else {
        PlannedEffectExpectation::NotDone
    };
    lines.extend(planned_and_verified_effect_lines(
        "PLANNED",
        &finished.read_back,
        meant,
        width,
    ));
    if let Some(trouble) = &finished.trouble {
        lines.push(Line::new(StyleRole::Unknown, format!(" ? {trouble}")));
    }
    if let Some(evidence) = &finished.evidence {
        let kept = if evidence.id.is_some() {
            "stored"
        } else {
            "NOT STORED: kept for this session only"
        };
        lines.push(Line::new(
            StyleRole::Dim,
            format!(
                "   Response from {}: {} ({kept})",
                evidence.provider,
                evidence.outcome.as_str()
            ),
        ));
    }
    lines.push(Line::empty());
    let closing = match (way, request) {
        (PlanDialogOperatorChoice::Act | PlanDialogOperatorChoice::BreakGlass, _) => {
            format!(
                "{}: writing is off again. It was enabled only for this action.",
                environment.kind.banner_label()
            )
        }
        _ => "Nothing was charged, and nothing about the payment was changed.".to_owned(),
    };
    lines.push(Line::new(StyleRole::Dim, closing));
    if let Outcome::Done {
        detail: Some(detail),
        ..
    } = &finished.outcome
    {
        // This is informational. The verification decides whether the change happened.
        let who = finished
            .evidence
            .as_ref()
            .map_or("The database", |evidence| evidence.provider.as_str());
        lines.push(Line::new(
            StyleRole::Dim,
            format!("{who} reported: {detail}"),
        ));
    }
    lines
}

fn result_headline(what: &str, finished: &FinishedAction, promises: &[PlanLine]) -> Line {
    let was_rejected = finished
        .read_back
        .iter()
        .any(|(_, message)| matches!(message, PlanEffectVerification::No(_)));
    let runs_command = planned_external_command(promises).is_some();
    let word = finished.outcome.as_str();
    let line = match &finished.outcome {
        Outcome::Done { .. } if was_rejected && runs_command => {
            return Line::new(
                StyleRole::Critical,
                "!! The decision was stored, but a step failed. ",
            )
            .append_plain(
                "Read the lines below. The command is not run again without a new plan.",
            );
        }
        Outcome::Done { .. } if was_rejected => {
            return Line::new(
                StyleRole::Critical,
                format!("!! {word}, but the record does not confirm it. "),
            )
            .append_plain(
                "Do not repeat the action. Read the lines below, then escalate (press a, then h).",
            );
        }
        Outcome::Done { log, .. } => {
            let log = log.map_or_else(
                || "not stored in the audit log".to_owned(),
                |id| format!("log {id}"),
            );
            Line::new(StyleRole::Good, format!("ok {word}  "))
                .append_plain(format!("{what}: {log}."))
        }
        Outcome::Refused { .. } | Outcome::Conflict { .. } => {
            Line::new(StyleRole::Caution, format!(" ! {word}  "))
        }
        Outcome::Unknown { .. } => Line::new(StyleRole::Unknown, format!(" ? {word}  ")),
    };
    match &finished.outcome {
        Outcome::Done { .. } => line,
        Outcome::Refused { why } | Outcome::Conflict { why } | Outcome::Unknown { why, .. } => {
            line.append_plain(why.clone())
        }
    }
}

fn advice_for_action_outcome(outcome: &Outcome) -> Option<&'static str> {
    match outcome {
        Outcome::Done { .. } => None,
        Outcome::Refused { .. } => Some("Nothing was changed. Press n for a new plan."),
        Outcome::Conflict { .. } => {
            Some("Someone else acted first, so this plan changed nothing. Press n for a new plan.")
        }
        Outcome::Unknown { .. } => Some(
            "The action may or may not have happened. Do NOT repeat it. Press r to check the \
             audit log.",
        ),
    }
}
