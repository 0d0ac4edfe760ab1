//! A plan, as its operator reads it in the console and from `unstuck resume`.

pub mod approval;
mod left_out;
pub mod result;
pub mod stated;
pub mod steps;

use std::fmt::Display;

use crate::{Document, INDENT, Text, Tone};
use guard::approval::ApprovalState;
use guard::plan_line::PlanLine;
use guard::saved_plan::{DraftPlan, PlanEffects, ProposedRecoveryStep, WebhookNotes};
use payments::ids::RecordId;

/// The details describe each payment of a plan, or of its result, if there are at most this many.
pub const MAX_PAYMENTS_DESCRIBED: usize = 25;

/// A summary names this many items of a list that grows with the plan.
const MAX_ITEMS_IN_SUMMARY: usize = 3;

/// Further problems are only counted.
const MAX_PROBLEMS_LISTED: usize = 50;

pub fn add_plan(page: &mut Document, title: Text, draft: &DraftPlan) {
    let summary = draft.plan.summary();
    add_standing(page, draft);
    add_retry_preface(page, &summary.effects);
    page.add_title(title);
    if summary.planned.is_empty() {
        let verdict = "None of these payments has a step that can be carried out now.";
        page.add_paragraph(Text::signed(Tone::Caution, verdict));
    }
    steps::add_totals(page, &summary.planned);
    steps::add_need_for_approval(page, summary, draft.standing.unapproved());
    page.details(|page| add_recovery_points(page, draft));
    let left_out: usize = summary.exceptions.iter().map(|group| group.count).sum();
    if left_out > 0 && !summary.planned.is_empty() {
        page.details(|page| page.add_note("Left out", [format!("{left_out} more. See below.")]));
    }
    if !draft.gaps.is_empty() {
        let count = draft.gaps.len();
        let doubt = format!("{count} could not be read or looked up. See below.");
        page.add_note("NOT KNOWN", [Text::toned(Tone::Unknown, doubt)]);
    }
    if let Some((step, wording)) = draft.plan.only_step().zip(draft.assumptions.as_ref()) {
        steps::add_step(page, Some(step.step), &step.promises, wording);
    } else if !summary.planned.is_empty() {
        let promises = draft.plan.steps().iter().flat_map(|step| &step.promises);
        steps::add_group(page, summary, promises);
    }
    steps::add_consequences(page, summary);
    // A step that finishes the record says in that line what the client's retry gets.
    let last_effect = draft.plan.only_step().and_then(|step| step.promises.last());
    if !matches!(last_effect, Some(PlanLine::RecordDone { .. })) {
        for retry in &summary.retries {
            page.add_remark(format!("Afterwards, the client's retry {retry}."));
        }
    }
    left_out::add(page, summary);
    add_events(page, &draft.webhooks);
    let gaps = draft.gaps.iter().map(|gap| Text::toned(Tone::Unknown, gap));
    add_problems(page, gaps.collect());
}

/// Says what has become of the operator's earlier requests for these steps.
fn add_standing(page: &mut Document, draft: &DraftPlan) {
    let (standing, all) = (&draft.standing, draft.plan.steps().len());
    let Some(request) = &standing.request else {
        return;
    };
    let (sign, count) = match request.state {
        ApprovalState::Approved => (Text::signed(Tone::Good, "APPROVED. "), standing.approved),
        ApprovalState::Waiting => (Text::signed(Tone::Info, "WAITING. "), standing.waiting),
        ApprovalState::Used
        | ApprovalState::Refused
        | ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed => (Text::signed(Tone::Caution, ""), 0),
    };
    let subject = match count {
        0 => format!("Previous request {}:", request.number),
        _ if count == all => "This plan is".to_owned(),
        _ => format!("{count} of {all} payments:"),
    };
    page.add_paragraph(sign + format!("{subject} {}.", request.outcome_text()));
    page.add_blank_line();
}

/// Adds what has to be read before the steps of a plan that charges customers.
fn add_retry_preface(page: &mut Document, effects: &PlanEffects) {
    if let Some(warning) = &effects.unknown_payers {
        page.add_paragraph(Text::toned(Tone::Critical, warning));
    }
    if let Some(ages) = &effects.ages {
        page.add_paragraph(ages);
        page.add_blank_line();
    }
}

fn add_recovery_points(page: &mut Document, draft: &DraftPlan) {
    let name = |(point, count): (&String, &usize)| match draft.plan.only_step() {
        Some(_) => point.clone(),
        None => format!("{point} ({count})"),
    };
    let points: Vec<String> = draft.recovery_points.iter().map(name).collect();
    if !points.is_empty() {
        page.add_note("From", [format!("recovery point {}", points.join(", "))]);
    }
}

fn add_events(page: &mut Document, webhooks: &WebhookNotes) {
    if !webhooks.by_hand.is_empty() {
        page.add_heading("Events to send again");
        add_long_list(page, &webhooks.by_hand);
    }
    if !webhooks.unwanted.is_empty() {
        page.add_paragraph(Text::toned(Tone::Caution, WebhookNotes::UNWANTED_HEADING));
        add_long_list(page, &webhooks.unwanted);
    }
}

/// Says what the step of one payment does, or why it has none.
pub fn add_payment(page: &mut Document, proposal: &ProposedRecoveryStep) {
    page.add_section(Text::strong(Tone::Plain, name_of(proposal)));
    let money = proposal.record.money.as_ref();
    steps::add_one_total(page, &proposal.step.in_plan(), money);
    page.add_remark(&proposal.why);
    if let Some(wording) = &proposal.assumptions {
        steps::add_effects(page, wording);
    }
    if let Some(step) = &proposal.instruction
        && !step.sentences.is_empty()
    {
        page.add_note(step.heading(), [step.sentences.join(" ")]);
    }
}

pub fn name_of(proposal: &ProposedRecoveryStep) -> String {
    let order_id = proposal.record.order.as_ref().map(ToString::to_string);
    payment_name(
        &proposal.record.id,
        proposal.order_code.clone().or(order_id),
    )
}

fn payment_name(id: &RecordId, order: Option<impl Display>) -> String {
    match order {
        Some(order) => format!("{id}, order {order}"),
        None => id.to_string(),
    }
}

/// Adds indented items, of which a summary names only the first.
pub fn add_long_list(page: &mut Document, items: &[String]) {
    let (first, rest) = items.split_at(items.len().min(MAX_ITEMS_IN_SUMMARY));
    let add_all = |page: &mut Document, items: &[String]| {
        for item in items {
            page.add_item("    ", item);
        }
    };
    add_all(page, first);
    page.details(|page| add_all(page, rest));
    if !rest.is_empty() {
        page.add_verbose_hint(&format!("for {} more", rest.len()));
    }
}

fn add_problems(page: &mut Document, problems: Vec<Text>) {
    let rest = problems.len().saturating_sub(MAX_PROBLEMS_LISTED);
    for problem in problems.into_iter().take(MAX_PROBLEMS_LISTED) {
        page.add_item(INDENT, problem);
    }
    if rest > 0 {
        page.add_item(INDENT, Text::faint(format!("and {rest} more")));
    }
}
