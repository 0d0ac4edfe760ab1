//! What the steps of a plan do. Its operator and its approver read the same words.

use super::stated;
use crate::{Count, Document, Text, Tone};
use guard::plan::{PlanAssumptions, PlannedWrite, planned_external_command};
use guard::plan_line::PlanLine;
use guard::saved_plan::{PlanEffects, PlanSummary, Subtotal};
use payments::money::Money;
use payments::next_step::StepInPlan;
use payments::resume::ResumeKind;

pub const NEEDS_APPROVAL_NOTICE: &str = "NEEDS APPROVAL";

const NO_CHARGE: &str = "unstuck charges and refunds nothing, and a resume cannot be undone.";

const SQL_LIMITS: &str = "It is rolled back unless it finishes this payment and changes no other. Inside your functions and triggers, \
    only deletions and the tables of records, payments and orders are guarded.";

pub fn add_totals(page: &mut Document, totals: &[Subtotal]) {
    for total in totals {
        add_total(page, total.count, &total.step, total.money_text());
    }
}

pub(super) fn add_one_total(page: &mut Document, step: &StepInPlan, money: Option<&Money>) {
    let money = money.map_or_default(ToString::to_string);
    add_total(page, 1, step, money);
}

fn add_total(page: &mut Document, count: usize, step: &StepInPlan, money: String) {
    let tone = match step {
        StepInPlan::Resume(_) | StepInPlan::Nothing => Tone::Plain,
        StepInPlan::Refuse | StepInPlan::Wait => Tone::Caution,
        StepInPlan::Unrecognised(_) => Tone::Unknown,
    };
    page.add_count(Count {
        count,
        label: Text::strong(tone, step.label()),
        money,
        ..Count::default()
    });
}

/// `count` of the plan's steps cannot run before an approver has decided.
pub(super) fn add_need_for_approval(page: &mut Document, plan: &PlanSummary, count: usize) {
    let share = match plan.planned_count_and_amount() {
        _ if count == 0 => return,
        (all, _) if all == count => String::new(),
        (all, _) => format!(" for {count} of {all}"),
    };
    let notice = Text::toned(Tone::Caution, format!("{NEEDS_APPROVAL_NOTICE}{share}."));
    page.add_remark(notice + format!(" {}", plan.reasons_for_approval.join(" ")));
}

/// Names the effects of one step in one sentence.
pub fn in_one_line(promises: &[PlanLine]) -> String {
    let effects: Vec<String> = promises.iter().map(PlanLine::description).collect();
    effects.join("; ")
}

/// Lists the effects of one step in order, with what it relies on and guarantees. A `kind` is that of a resume.
pub fn add_step(
    page: &mut Document,
    kind: Option<ResumeKind>,
    promises: &[PlanLine],
    wording: &PlanAssumptions,
) {
    for (promise, nth) in promises.iter().zip(1..) {
        page.add_item(format!("{nth:>5}. "), promise.description());
    }
    add_effects(page, wording);
    // A stored plan keeps its released words, which name a lookup by its id.
    let relies_on = wording.relies_on.join(" · ").replace(" ev_", " lookup ");
    page.details(|page| page.add_note("Relies on", [relies_on]));
    let runs_team_code = planned_external_command(promises).is_some()
        || promises.contains(&PlanLine::ApplicationMayRefund);
    if kind.is_some_and(ResumeKind::records_a_charge) && !runs_team_code {
        return page.add_remark(Text::faint(NO_CHARGE));
    }
    page.details(|page| {
        page.add_note("No undo", [&wording.cannot_undo]);
        page.add_note("Limits", [&wording.will_not]);
        page.add_note("If it fails", [&wording.if_it_fails]);
    });
}

/// Adds one step's statement, its writes and its warnings.
pub(super) fn add_effects(page: &mut Document, step: &PlanAssumptions) {
    stated::add_table(page, step.stated.as_deref().cloned().as_slice());
    let writes = step.writes.iter().map(ToString::to_string);
    page.add_note(
        "Writes",
        writes.reduce(|all, next| format!("{all}; {next}")),
    );
    add_sql(page, step.writes.iter().filter_map(PlannedWrite::sql));
    add_warnings(page, step.warning.clone(), &step.unusual_values);
}

/// Sums up what several steps write and run. `promises` are the effects of all of them.
pub(super) fn add_group<'p>(
    page: &mut Document,
    plan: &PlanSummary,
    mut promises: impl Iterator<Item = &'p PlanLine>,
) {
    let effects = &plan.effects;
    if let Some(command) = &plan.command {
        let sentence = Text::from("Your command runs for each payment, starting with: ");
        page.add_remark(sentence + Text::command(command));
    }
    let risk = promises.find(|line| may_move_money(line));
    let risk = risk.map(PlanLine::description);
    let moves_no_money = risk.is_none() && plan.command.is_none();
    let warnings = effects.warning.iter().cloned().chain(risk);
    add_warnings(page, warnings, &effects.unusual_values);
    page.add_note("Corrections", &plan.corrections);
    stated::add_table(page, &effects.stated);
    page.add_note("Writes", &effects.writes);
    add_sql(page, effects.sql.iter().map(String::as_str));
    if moves_no_money {
        page.add_remark(Text::faint(NO_CHARGE));
    }
}

fn add_sql<'t>(page: &mut Document, texts: impl Iterator<Item = &'t str>) {
    for text in texts {
        page.add_note(
            "Your SQL",
            text.lines()
                .map(str::trim_end)
                .filter(|line| !line.is_empty()),
        );
        page.add_remark(Text::faint(SQL_LIMITS));
    }
}

/// Whether the team's own code may charge or refund because of this effect.
fn may_move_money(effect: &PlanLine) -> bool {
    matches!(
        effect,
        PlanLine::RetryRequested { .. }
            | PlanLine::RetryByCommand { .. }
            | PlanLine::ApplicationMayRefund
    )
}

fn add_warnings(page: &mut Document, all: impl IntoIterator<Item = String>, values: &[String]) {
    let all = all.into_iter().chain(unusual_values_sentence(values));
    page.add_note("Warning", all.map(|text| Text::toned(Tone::Caution, text)));
}

/// Lists every value, because a single one is enough to do harm.
fn unusual_values_sentence(values: &[String]) -> Option<String> {
    if values.is_empty() {
        return None;
    }
    let quoted: Vec<String> = values.iter().map(|value| format!("{value:?}")).collect();
    Some(format!(
        "Check that your command passes none of these values to a shell: {}.",
        quoted.join(", ")
    ))
}

/// Returns everything that a page would warn of for this step, in one text.
pub fn all_warnings(step: &PlanAssumptions) -> Option<String> {
    let payer = PlanEffects::of(std::iter::once(step)).unknown_payers;
    let values = unusual_values_sentence(&step.unusual_values);
    let warnings = [payer, step.warning.clone(), values].into_iter().flatten();
    warnings.reduce(|all, next| format!("{all} {next}"))
}

/// Adds what the run still has to check, and what follows from the steps outside the database.
pub(super) fn add_consequences(page: &mut Document, plan: &PlanSummary) {
    if let Some(step) = &plan.application_step {
        // A step beside a command is its alternative, so that nobody finishes the payment twice.
        let name = match (&plan.command, &plan.resends) {
            (Some(_), _) => "OR MANUALLY",
            (None, Some(_)) => "AFTERWARDS",
            (None, None) => "YOUR STEP",
        };
        let step = match plan.planned_count_and_amount() {
            (1, _) => step.clone(),
            _ => format!("For each payment, as for {step}"),
        };
        page.add_note(name, [step]);
    }
    if let Some(resends) = &plan.resends {
        page.add_remark(resends);
    }
}
