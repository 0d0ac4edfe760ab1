//! The result page, which shows each planned change beside its verification.

use crate::dialog::second::PlanGoal;
use crate::dialog::steps::Finished;
use crate::sides::{Meant, sides};
use crate::ui::{Line, Role};
use guard::action::Request;
use guard::log::Outcome;
use guard::plan::promised_command;
use guard::plan_line::{PlanLine, ReadBack};
use payments::environment::Environment;

pub fn lines(
    (way, request): (PlanGoal, Request),
    title: &str,
    finished: &Finished,
    promises: &[PlanLine],
    environment: &Environment,
    width: usize,
) -> Vec<Line> {
    let what = match way {
        PlanGoal::Act => title,
        PlanGoal::BreakGlass => "Resume without approval (break-glass)",
        PlanGoal::Ask => "Approval requested",
        PlanGoal::Approve => "Approved",
        PlanGoal::Refuse => "Refused",
        PlanGoal::TakeBack => "Withdrawn",
    };
    let mut lines = vec![headline(what, finished, promises)];
    if let Some(more) = consequence(&finished.outcome) {
        lines.push(Line::plain(format!("   {more}")));
    }
    lines.extend(finished.log_line());
    lines.push(Line::empty());
    let done = matches!(finished.outcome, Outcome::Done { .. });
    let meant = if done { Meant::Done } else { Meant::NotDone };
    lines.extend(sides("PLANNED", &finished.read_back, meant, width));
    if let Some(trouble) = &finished.trouble {
        lines.push(Line::new(Role::Unknown, format!(" ? {trouble}")));
    }
    if let Some(evidence) = &finished.evidence {
        let kept = if evidence.id.is_some() {
            "stored"
        } else {
            "NOT STORED: kept for this session only"
        };
        lines.push(Line::new(
            Role::Dim,
            format!(
                "   Response from {}: {} ({kept})",
                evidence.provider,
                evidence.outcome.as_str()
            ),
        ));
    }
    lines.push(Line::empty());
    let closing = match (way, request) {
        (PlanGoal::Act | PlanGoal::BreakGlass, _) => {
            format!(
                "{}: writing is off again. It was enabled only for this action.",
                environment.kind.band()
            )
        }
        _ => "Nothing was charged, and nothing about the payment was changed.".to_owned(),
    };
    lines.push(Line::new(Role::Dim, closing));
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
        lines.push(Line::new(Role::Dim, format!("{who} reported: {detail}")));
    }
    lines
}

fn headline(what: &str, finished: &Finished, promises: &[PlanLine]) -> Line {
    let was_rejected = finished
        .read_back
        .iter()
        .any(|(_, message)| matches!(message, ReadBack::No(_)));
    let runs_command = promised_command(promises).is_some();
    let word = finished.outcome.as_str();
    let line = match &finished.outcome {
        Outcome::Done { .. } if was_rejected && runs_command => {
            return Line::new(
                Role::Critical,
                "!! The decision was stored, but a step failed. ",
            )
            .then("Read the lines below. The command is not run again without a new plan.");
        }
        Outcome::Done { .. } if was_rejected => {
            return Line::new(
                Role::Critical,
                format!("!! {word}, but the record does not confirm it. "),
            )
            .then(
                "Do not repeat the action. Read the lines below, then escalate (press a, then h).",
            );
        }
        Outcome::Done { log, .. } => {
            let log = log.map_or_else(
                || "not stored in the audit log".to_owned(),
                |id| format!("log {id}"),
            );
            Line::new(Role::Good, format!("ok {word}  ")).then(format!("{what}: {log}."))
        }
        Outcome::Refused { .. } | Outcome::Conflict { .. } => {
            Line::new(Role::Caution, format!(" ! {word}  "))
        }
        Outcome::Unknown { .. } => Line::new(Role::Unknown, format!(" ? {word}  ")),
    };
    match &finished.outcome {
        Outcome::Done { .. } => line,
        Outcome::Refused { why } | Outcome::Conflict { why } | Outcome::Unknown { why, .. } => {
            line.then(why.clone())
        }
    }
}

fn consequence(outcome: &Outcome) -> Option<&'static str> {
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
