//! The parts of a plan that its operator and its approver both read.

use std::collections::BTreeMap;

use super::steps::labelled_row;
use crate::texts::{NEEDS_APPROVAL_NOTICE, WILL_NOT_HAPPEN_HEADING};
use crate::ui::{Line, StyleRole, document_lines};
use document::{Text, plan};
use guard::plan::{PlanAssumptions, planned_external_command};
use guard::plan_line::PlanLine;
use guard::saved_plan::Subtotal;
use payments::ids::PlanHash;
use payments::resume::ResumeKind;

/// The maximum number of problems that are listed. Further problems are only counted.
const MAX_PROBLEMS_LISTED: usize = 50;

/// Lists the effects of one step in order, with what it relies on and what it guarantees.
pub(super) fn step_lines(
    step: Option<ResumeKind>,
    hash: &PlanHash,
    promises: &[PlanLine],
    wording: &PlanAssumptions,
) -> Vec<Line> {
    let mut lines = vec![
        Line::new(StyleRole::Heading, "WHAT WILL HAPPEN, IN ORDER").append_styled(
            StyleRole::Dim,
            format!("    plan {}", hash.short_plan_hash()),
        ),
    ];
    let effects = promises.iter().zip(1..);
    lines.extend(
        effects.map(|(promise, nth)| Line::plain(format!(" {nth}  {}", promise.description()))),
    );
    lines.push(Line::empty());
    lines.extend(
        wording
            .statement
            .as_ref()
            .map(|text| labelled_row("STATED", text)),
    );
    lines.extend(
        wording
            .writes_text()
            .map(|writes| labelled_row("WRITES", writes)),
    );
    let values = document::plan::unusual_values_sentence(&wording.unusual_values);
    let warnings = wording.warning.iter().chain(&values);
    lines.extend(warnings.map(|warning| Line::new(StyleRole::Caution, format!(" ! {warning}"))));
    // A stored plan keeps its released words, which name a lookup by its id.
    let in_words = |fact: &String| match fact.strip_prefix("ev_") {
        Some(rest) => format!("lookup {rest}"),
        None => fact.clone(),
    };
    let relies_on: Vec<String> = wording.relies_on.iter().map(in_words).collect();
    lines.push(labelled_row("RELIES ON", relies_on.join(" · ")));
    let runs_team_code = planned_external_command(promises).is_some()
        || promises.contains(&PlanLine::ApplicationMayRefund);
    if step.is_some_and(ResumeKind::records_a_charge) && !runs_team_code {
        lines.push(no_charge_line());
    } else {
        lines.extend([
            labelled_row(WILL_NOT_HAPPEN_HEADING, &wording.will_not),
            labelled_row("CANNOT BE UNDONE", &wording.cannot_undo),
            labelled_row("IF A STEP FAILS", &wording.if_it_fails),
        ]);
    }
    lines
}

/// Returns the one guarantee of a plan that cannot charge.
pub(super) fn no_charge_line() -> Line {
    Line::new(
        StyleRole::Dim,
        "unstuck charges and refunds nothing, and a resume cannot be undone.",
    )
}

/// Names the effects of one step in one line, for the top of a form.
pub(super) fn effects_line(hash: &PlanHash, promises: &[PlanLine]) -> Line {
    let effects: Vec<String> = promises.iter().map(PlanLine::description).collect();
    Line::new(StyleRole::Dim, format!("plan {}: ", hash.short_plan_hash()))
        .append_plain(effects.join("; "))
}

pub(super) fn subtotal_lines(subtotals: &[Subtotal]) -> Vec<Line> {
    document_lines(|page| plan::add_steps(page, subtotals, &Text::default()))
}

/// Returns one line for each sentence, up to `MAX_PROBLEMS_LISTED`, and then a line that counts the rest.
pub(super) fn truncated_list_lines(sentences: &[String], role: StyleRole) -> Vec<Line> {
    let mut lines: Vec<Line> = sentences
        .iter()
        .take(MAX_PROBLEMS_LISTED)
        .map(|sentence| Line::new(role, format!("   {sentence}")))
        .collect();
    if sentences.len() > MAX_PROBLEMS_LISTED {
        lines.push(Line::new(
            StyleRole::Dim,
            format!("   and {} more", sentences.len() - MAX_PROBLEMS_LISTED),
        ));
    }
    lines
}

/// Says from which recovery points the steps resume, and how many from each if there are several steps.
pub(super) fn recovery_point_line(points: &BTreeMap<String, usize>) -> Option<Line> {
    let named: Vec<String> = match points.values().sum() {
        0_usize => return None,
        1 => points.keys().cloned().collect(),
        _ => points
            .iter()
            .map(|(point, count)| format!("{point} ({count})"))
            .collect(),
    };
    Some(labelled_row("FROM RECOVERY POINT", named.join(", ")))
}

pub(super) fn approval_reason_lines(reasons: &[String]) -> impl Iterator<Item = Line> {
    reasons
        .iter()
        .map(|why| labelled_row(NEEDS_APPROVAL_NOTICE, why))
}
