//! The parts of a plan, as its operator and its approver read them in the console and from `unstuck resume`.

use crate::{Count, Document, Text, Tone};
use guard::payment_state::PaymentState;
use guard::plan::PlanAssumptions;
use guard::saved_plan::{
    ApprovalReview, ChargedLeftOut, PlanEffects, PlanStepStatus, PlanSummary, Subtotal,
    WebhookNotes,
};
use payments::next_step::StepInPlan;
use payments::resume::ResumeKind;

/// A summary names this many items of a list that grows with the plan.
const MAX_ITEMS_IN_SUMMARY: usize = 3;

pub fn add_steps(page: &mut Document, steps: &[Subtotal], hint: &Text) {
    for subtotal in steps {
        page.add_count(Count {
            count: subtotal.count,
            label: step_label(&subtotal.step),
            money: subtotal.money_text(),
            hint: hint.clone(),
        });
    }
}

pub fn step_label(step: &StepInPlan) -> Text {
    let tone = match step {
        StepInPlan::Resume(ResumeKind::Adopt) => Tone::Good,
        StepInPlan::Resume(_) | StepInPlan::Nothing => Tone::Plain,
        StepInPlan::Refuse | StepInPlan::Wait => Tone::Caution,
        StepInPlan::Unrecognised(_) => Tone::Unknown,
    };
    Text::strong(tone, step.label())
}

/// Adds what has to be read before the steps of a plan that charges customers.
pub fn add_retry_preface(page: &mut Document, effects: &PlanEffects) {
    if let Some(warning) = &effects.unknown_payers {
        page.add_paragraph(Text::toned(Tone::Critical, warning));
    }
    if let Some(ages) = &effects.ages {
        page.add_paragraph(ages);
    }
}

/// Adds what the run still has to check, and what follows from the steps outside the database.
pub fn add_consequences(page: &mut Document, plan: &PlanSummary) {
    if plan.checked_by_run > 0 {
        page.add_remark(format!(
            "For {} of the payments, a second charge or a recent refund is not ruled out yet, because only the \
             provider's search was asked. The run checks each of them, and leaves out any that has one.",
            plan.checked_by_run
        ));
    }
    if let Some(resends) = &plan.resends {
        page.add_remark(resends);
    }
    for retry in &plan.retries {
        page.add_remark(format!("Afterwards, the client's retry {retry}."));
    }
}

/// Adds what the steps write and run, and their warnings.
pub fn add_effects(page: &mut Document, plan: &PlanSummary) {
    page.add_note("Writes", &plan.effects.writes);
    let warnings = plan.effects.warning.iter();
    page.add_note(
        "Warning",
        warnings.map(|warning| Text::toned(Tone::Caution, warning)),
    );
    page.add_note("Corrections", &plan.corrections);
    page.add_note("Stated, not proven", &plan.effects.statements);
    if let Some(step) = &plan.application_step {
        page.add_remark(format!(
            "Each payment needs your application's step, as for {step}"
        ));
    }
    if let Some(command) = &plan.command {
        let sentence = Text::from("Your command runs for each payment, starting with: ");
        page.add_remark(sentence + Text::command(command));
    }
    if let Some(sentence) = unusual_values_sentence(&plan.effects.unusual_values) {
        page.add_remark(Text::toned(Tone::Caution, sentence));
    }
}

/// Lists every value, because a single one is enough to do harm.
pub fn unusual_values_sentence(values: &[String]) -> Option<String> {
    if values.is_empty() {
        return None;
    }
    let quoted: Vec<String> = values.iter().map(|value| format!("{value:?}")).collect();
    Some(format!(
        "Check that your command passes none of these values to a shell: {}.",
        quoted.join(", ")
    ))
}

/// Adds the effects of the requests that wait for an approver, as the database has stored them.
pub fn add_requested_effects(page: &mut Document, review: &ApprovalReview) {
    let requested = PlanSummary {
        effects: review.effects(),
        corrections: review.corrections(),
        command: review.first_planned_command(),
        ..PlanSummary::default()
    };
    add_effects(page, &requested);
}

/// Returns the sentences with one step's statement, its writes and its warning.
pub fn effect_sentences(step: &PlanAssumptions) -> impl Iterator<Item = String> {
    let writes = step
        .writes_text()
        .map(|writes| format!("Writes: {writes}."));
    let warning = step.warning.as_ref().map(|text| format!("Warning: {text}"));
    let values = unusual_values_sentence(&step.unusual_values);
    let statement = step
        .statement
        .as_ref()
        .map(|text| format!("Stated: {text}"));
    [statement, writes, warning, values].into_iter().flatten()
}

/// Returns everything that a page would warn of for this step, in one text.
pub fn all_warnings(step: &PlanAssumptions) -> Option<String> {
    let payer = PlanEffects::of(std::iter::once(step)).unknown_payers;
    let values = unusual_values_sentence(&step.unusual_values);
    let warnings = [payer, step.warning.clone(), values].into_iter().flatten();
    warnings.reduce(|all, next| format!("{all} {next}"))
}

/// Counts what is left out, by its state. A plan of an earlier release, or of one named payment, has only its
/// exceptions.
pub fn add_left_out(page: &mut Document, plan: &PlanSummary) {
    let purchases = &plan.left_out.purchases;
    if purchases.is_empty() && plan.exceptions.is_empty() {
        return;
    }
    page.add_heading("Not part of the plan");
    let mut add = |count, state: &str, money, unpaid| {
        let exception = plan.exceptions.iter().find(|group| group.label() == state);
        let step = if state == PaymentState::ChargedTwice.label() {
            Some("refund one charge")
        } else if unpaid == count {
            Some("unpaid, not at risk")
        } else {
            exception.map(Subtotal::step_label)
        };
        let is_charged = [PaymentState::Charged, PaymentState::ChargedTwice]
            .map(PaymentState::label)
            .contains(&state);
        let tone = if is_charged {
            Tone::Critical
        } else {
            Tone::Plain
        };
        page.add_count(Count {
            count,
            label: Text::toned(tone, state),
            money,
            hint: step.filter(|step| *step != state).unwrap_or("").into(),
        });
    };
    for line in purchases {
        add(
            line.count,
            &line.state,
            line.money.to_string(),
            line.unpaid_checkouts,
        );
    }
    if purchases.is_empty() {
        for group in &plan.exceptions {
            add(group.count, group.label(), group.money_text(), 0);
        }
    }
    let (planned, _) = plan.planned_count_and_amount();
    if let Some(all) = plan.left_out.needing_attention
        && all > planned
        && planned > 0
    {
        let unpaid = match purchases.iter().map(|line| line.unpaid_checkouts).sum() {
            0_usize => String::new(),
            1 => "; 1 unpaid checkout does not".to_owned(),
            count => format!("; {count} unpaid checkouts do not"),
        };
        page.add_remark(format!("In all, {all} purchases need attention{unpaid}."));
    }
}

/// Says why charged payments are left out. The examples are details, unless nothing else explains an empty plan.
pub fn add_reasons_left_out(page: &mut Document, plan: &PlanSummary) {
    let reasons = || plan.left_out.charged.iter().map(ChargedLeftOut::sentence);
    let examples = plan
        .exceptions
        .iter()
        .map(|group| group.examples.iter().cloned());
    page.details(|page| {
        let all = reasons().chain(examples.clone().flatten());
        page.add_note("Why some are left out", all);
    });
    let per_group = usize::from(plan.planned.is_empty());
    let first = examples.flat_map(|group| group.take(per_group));
    let brief = reasons().map(|reason| first_sentence(&reason));
    page.summary(|page| page.add_note("Why", brief.chain(first)));
}

fn first_sentence(text: &str) -> String {
    text.split_inclusive(". ").take(1).collect()
}

pub fn add_events_to_send(page: &mut Document, webhooks: &WebhookNotes) {
    if !webhooks.by_hand.is_empty() {
        page.add_heading("Events to send again");
        add_long_list(page, &webhooks.by_hand);
    }
}

pub fn add_unwanted_events(page: &mut Document, webhooks: &WebhookNotes) {
    if !webhooks.unwanted.is_empty() {
        page.add_paragraph(Text::toned(Tone::Caution, WebhookNotes::UNWANTED_HEADING));
        add_long_list(page, &webhooks.unwanted);
    }
}

/// Adds indented items, of which a summary names the first and counts the rest.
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
        let more = Text::faint(format!("and {} more, with --verbose", rest.len()));
        page.summary(|page| page.add_item("    ", more));
    }
}

pub fn status_label(status: PlanStepStatus) -> Text {
    let tone = match status {
        PlanStepStatus::Done | PlanStepStatus::Approved => Tone::Good,
        PlanStepStatus::WaitingForService
        | PlanStepStatus::AwaitingApproval
        | PlanStepStatus::Refused
        | PlanStepStatus::Withdrawn => Tone::Plain,
        PlanStepStatus::Skipped | PlanStepStatus::StillOpen | PlanStepStatus::NotAttempted => {
            Tone::Caution
        }
        PlanStepStatus::CommandFailed | PlanStepStatus::Contradicted => Tone::Critical,
        PlanStepStatus::NotKnown => Tone::Unknown,
    };
    Text::toned(tone, status.label())
}
