//! The result page, which shows each planned change beside its verification.

use crate::dialog::steps::FinishedAction;
use crate::sides::{PlannedEffectExpectation, planned_and_verified_effect_lines};
use crate::ui::{Line, StyleRole};
use guard::log::Outcome;
use guard::plan_line::PlanEffectVerification;
use payments::environment::Environment;

pub fn result_page_lines(
    title: &str,
    finished: &FinishedAction,
    environment: &Environment,
    width: usize,
) -> Vec<Line> {
    let mut lines = vec![result_headline(title, finished)];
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
    lines.push(Line::empty());
    let closing = format!(
        "{}: writing is off again. It was enabled only for this action.",
        environment.banner_text()
    );
    lines.push(Line::new(StyleRole::Dim, closing));
    if let Outcome::Done {
        detail: Some(detail),
        ..
    } = &finished.outcome
    {
        // This is informational. The verification decides whether the change happened.
        lines.push(Line::new(
            StyleRole::Dim,
            format!("The database reported: {detail}"),
        ));
    }
    lines
}

fn result_headline(what: &str, finished: &FinishedAction) -> Line {
    let was_rejected = finished
        .read_back
        .iter()
        .any(|(_, message)| matches!(message, PlanEffectVerification::No(_)));
    let word = finished.outcome.as_str();
    let line = match &finished.outcome {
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
