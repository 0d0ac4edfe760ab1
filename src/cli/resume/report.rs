//! Prints plans and results, as text and as JSON.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::progress::MAX_PAYMENTS_PRINTED_SINGLY;
use crate::cli::out::{ExitCode, Out};
use crate::shell::report::money_json;
use config::settings::Settings;
use guard::approval::ApprovalRequirement;
use guard::plan::PlanAssumptions;
use guard::saved_plan::{
    ApprovalReview, ChargedLeftOut, LeftOut, PlanEffects, PlanId, PlanStepReport, PlanStepResult,
    PlanStepStatus, PlanSummary, ProposedRecoveryStep, Subtotal, WebhookNotes,
};
use payments::application::{ChargeEvents, FinishViaAppInstruction, RecordedPaidState};
use payments::ids::RecordId;
use payments::next_step::ResumeKind;
use payments::text::glyphs::Charset;
use payments::text::safe_truncated_text;
use payments::text::wide::wrap_to_width;
use payments::time::{self, Instant, Seconds};

/// The width at which the indented explanation of a recovery step is wrapped.
const EXPLANATION_WRAP_WIDTH: usize = 76;

/// Explains the released name `adopt`. Text output that shows the name prints this once.
pub const MARK_AS_PAID_EXPLANATION: &str =
    "adopt: mark the payment as paid, using the charge that the provider already has.";

/// Whether a resume plan was saved, and if not, why.
pub enum PlanSaveOutcome {
    Plan {
        id: PlanId,
        expires_at: Instant,
    },
    /// No plan was saved, because no recovery step would change anything.
    Nothing,
    /// Recovery steps were planned, but they cannot be carried out here. The text gives the reason.
    Impossible(String),
}

/// Whether each record's payment and order were recorded as paid when `--watch` ended. A record that could not be read
/// is missing.
pub type PaidStateByRecord = BTreeMap<RecordId, RecordedPaidState>;

pub fn plan_json(
    proposals: &[ProposedRecoveryStep],
    saved: &PlanSaveOutcome,
    watched: &PaidStateByRecord,
) -> Value {
    let (id, expires_at, why_no_plan) = match saved {
        PlanSaveOutcome::Plan { id, expires_at } => (Some(id.to_string()), Some(expires_at), None),
        PlanSaveOutcome::Nothing => (None, None, None),
        PlanSaveOutcome::Impossible(why) => (None, None, Some(why)),
    };
    let summary = PlanSummary::from_proposals(proposals);
    let step = |proposal: &ProposedRecoveryStep| {
        let record = &proposal.record;
        let money = record.money.as_ref();
        json!({
            "scope": record.id.scope,
            "key": record.id.key,
            "step": proposal.step.in_plan().as_str(),
            "correction": proposal.step.correction(),
            "planned": id.is_some() && proposal.planned.is_some(),
            "needs_approval": proposal.approval != ApprovalRequirement::No,
            "payment": record.payment,
            "order": record.order,
            "order_code": proposal.order_code,
            "provider_ref": proposal.charge,
            "amount_minor": money.map(|money| money.minor),
            "currency": money.map(|money| money.currency.code()),
            "detail": proposal.why,
            "writes": proposal.assumptions.as_ref().map_or(&[][..], |step| &step.writes),
            "warning": proposal.assumptions.as_ref().and_then(|step| step.warning.as_ref()),
            "unwanted_events": proposal.unwanted_retry.as_ref().map_or(&[][..], |retry| &retry.events),
            "retry": proposal.retry,
            "application_step": proposal.instruction.as_ref().map(application_instruction_json),
            "recorded": watched.get(&record.id).map(|agreement| agreement.is_recorded_as_paid()),
        })
    };
    json!({
        "plan": id,
        "expires_at": expires_at,
        "why_no_plan": why_no_plan,
        "totals": plan_subtotals_json(&summary.planned),
    "exceptions": plan_subtotals_json(&summary.excluded_subtotals_by_step()),
    "steps": proposals.iter().map(step).collect::<Vec<_>>(),
    })
}

fn plan_subtotals_json(subtotals: &[Subtotal]) -> Value {
    let subtotal = |one: &Subtotal| json!({ "step": one.step, "count": one.count, "money": money_json(&one.money) });
    subtotals.iter().map(subtotal).collect()
}

fn application_instruction_json(instruction: &FinishViaAppInstruction) -> Value {
    let event = instruction.event.as_ref();
    let first_line = instruction
        .command
        .as_ref()
        .and_then(|command| command.lines().into_iter().next());
    let command = first_line.map(|line| [vec![line.program], line.arguments].concat());
    json!({
        "text": instruction.text_including_command(),
        "event": event.and_then(|event| event.likeliest_id()),
        "events": event.map(ChargeEvents::ids_to_send).unwrap_or_default(),
        "event_type": event.map(|event| &event.kind),
        "command": command,
    })
}

pub fn print_waiting_notice(limit: Seconds, out: &mut Out<'_>) {
    out.print_line("");
    out.print_line(&format!(
        "Waiting up to {} for your service to update the payments.",
        time::format_duration(limit)
    ));
}

pub fn print_watch_results(watched: &PaidStateByRecord, out: &mut Out<'_>) {
    for (id, agreement) in watched {
        let status = if agreement.is_recorded_as_paid() {
            PlanStepStatus::Done
        } else {
            PlanStepStatus::WaitingForService
        };
        out.print_line(&format!("{id}  {}", status.label()));
        print_indented(agreement.describe(), out);
    }
}

pub fn print_plan(
    proposals: &[ProposedRecoveryStep],
    left_out: &LeftOut,
    saved: &PlanSaveOutcome,
    settings: &Settings,
    out: &mut Out<'_>,
) {
    if proposals.is_empty() {
        return;
    }
    let is_large = proposals.len() > MAX_PAYMENTS_PRINTED_SINGLY;
    for proposal in proposals.iter().filter(|_| !is_large) {
        let record = &proposal.record;
        let mut head = vec![
            format!("{:<9}", proposal.step.in_plan().as_str()),
            record.id.to_string(),
        ];
        head.extend(record.money.as_ref().map(ToString::to_string));
        let order = record.order.as_ref().map(ToString::to_string);
        let order = proposal.order_code.clone().or(order);
        head.extend(order.map(|order| format!("order {order}")));
        out.print_line(&head.join("  "));
        print_indented(&proposal.why, out);
        for line in proposal.assumptions.iter().flat_map(effect_lines) {
            print_indented(&line, out);
        }
        if let Some(step) = &proposal.instruction
            && !step.sentences.is_empty()
        {
            let text = step.sentences.join(" ");
            print_indented(&format!("{}: {text}", step.heading()), out);
        }
        if let (ApprovalRequirement::Yes(why), Some(_)) = (&proposal.approval, &proposal.planned) {
            print_indented(&format!("Needs approval. {why}"), out);
        }
    }
    let mut summary = PlanSummary::from_proposals(proposals);
    summary.left_out = left_out.clone();
    let webhooks = WebhookNotes::of(proposals);
    if is_large {
        out.print_line(&format!(
            "{} payments were looked up. Add --json to list each one.",
            proposals.len()
        ));
        print_payments_left_out_of_plan(&summary, out);
        print_list("Events to send again:", &webhooks.by_hand, out);
    } else {
        // Each payment was printed with its own reason.
        let counts = PlanSummary {
            left_out: left_out.clone(),
            ..PlanSummary::default()
        };
        print_payments_left_out_of_plan(&counts, out);
    }
    print_list(WebhookNotes::UNWANTED_HEADING, &webhooks.unwanted, out);
    out.print_line("");
    if !is_large && proposals.iter().any(|proposal| proposal.step.marks_paid()) {
        out.print_line(MARK_AS_PAID_EXPLANATION);
    }
    match saved {
        PlanSaveOutcome::Nothing => {
            out.print_line("No plan: none of these steps can be carried out now.");
        }
        PlanSaveOutcome::Impossible(why) => {
            out.print_line(&format!("No plan. {why}"));
            if proposals.iter().any(|one| one.instruction.is_some()) {
                out.print_line(
                    "You can carry out the step in your application without a plan, but it \
                     will not be in the audit log.",
                );
                out.print_line(
                    "With --watch 5m, this command waits until your database shows the \
                     payment and its order as paid.",
                );
            }
        }
        PlanSaveOutcome::Plan { id, expires_at } => {
            out.print_line(&format!("Plan {id} for {}:", settings.environment_name()));
            print_totals(&summary.planned, out);
            if let Some(resends) = &summary.resends {
                out.print_line(resends);
            }
            for retry in &summary.retries {
                out.print_line(&format!("Afterwards, the client's retry {retry}."));
            }
            if is_large {
                print_effects(&summary.effects, out);
                print_list("Corrections:", &summary.corrections, out);
                if let Some(step) = &summary.application_step {
                    out.print_line(&format!(
                        "Each payment needs your application's step, as for {step}"
                    ));
                }
                if let Some(command) = &summary.command {
                    out.print_line(&format!(
                        "Your command runs for each payment, starting with: {command}"
                    ));
                }
                if summary.needing_approval > 0 {
                    out.print_line(&format!(
                        "{} of them need approval, which is given once for all.",
                        summary.needing_approval
                    ));
                }
            }
            let until = time::format_time_dated_unless_today(*expires_at, engine::clock::now().0);
            out.print_line(&format!(
                "No payment was changed. To apply the plan, run this before {until}:"
            ));
            out.print_line(&format!(
                "  unstuck resume --apply {id} --act --reason TEXT --ticket TICKET"
            ));
        }
    }
}

/// Returns the lines with one step's writes and its warning.
pub fn effect_lines(step: &PlanAssumptions) -> impl Iterator<Item = String> {
    let writes = step
        .writes_text()
        .map(|writes| format!("Writes: {writes}."));
    writes.into_iter().chain(
        step.warning
            .iter()
            .map(|warning| format!("Warning: {warning}")),
    )
}

fn print_effects(effects: &PlanEffects, out: &mut Out<'_>) {
    print_list("Writes:", &effects.writes, out);
    if let Some(warning) = &effects.warning {
        out.print_line("Warning:");
        print_indented(warning, out);
    }
}

pub fn print_charged_left_out(left_out: &[ChargedLeftOut], out: &mut Out<'_>) {
    if !left_out.is_empty() {
        out.print_line("Left out:");
    }
    for group in left_out {
        print_indented(&group.sentence(), out);
    }
}

pub fn left_out_json(left_out: &[ChargedLeftOut]) -> Value {
    left_out
        .iter()
        .map(|group| json!({ "reason": group.reason, "count": group.count, "money": money_json(&group.money) }))
        .collect()
}

fn print_totals(subtotals: &[Subtotal], out: &mut Out<'_>) {
    for subtotal in subtotals {
        out.print_line(subtotal.table_row().trim_end());
    }
}

fn print_list(heading: &str, items: &[String], out: &mut Out<'_>) {
    if !items.is_empty() {
        out.print_line(heading);
    }
    for item in items {
        print_indented(item, out);
    }
}

fn print_payments_left_out_of_plan(summary: &PlanSummary, out: &mut Out<'_>) {
    let rows = summary.rows_left_out();
    if !rows.is_empty() {
        out.print_line("Not part of the plan:");
    }
    for row in rows {
        out.print_line(row.trim_end());
    }
    let examples = summary
        .exceptions
        .iter()
        .flat_map(|group| group.examples.clone());
    let reasons: Vec<String> = summary
        .left_out
        .charged
        .iter()
        .map(ChargedLeftOut::sentence)
        .chain(examples)
        .collect();
    print_list("Why some are left out:", &reasons, out);
}

/// Prints the resume plan that an approver has to decide on, including the totals and the excluded payments that the
/// plan's author saw.
pub fn print_approval_review(review: &ApprovalReview, out: &mut Out<'_>) {
    if let Some(stated) = review.requester_summary() {
        out.print_line("The whole plan, as its author saw it:");
        print_totals(&stated.planned, out);
        print_payments_left_out_of_plan(stated, out);
    }
    if review.waiting_requests().next().is_some() {
        out.print_line("Waiting for approval:");
        print_totals(&review.subtotals(), out);
    }
    print_effects(&review.effects(), out);
    print_list("Corrections:", &review.corrections(), out);
    for reason in review.reasons_for_approval() {
        out.print_line(&safe_truncated_text(&reason));
    }
    if let Some(command) = review.first_planned_command() {
        out.print_line(&format!(
            "A command runs for each payment, starting with: {command}"
        ));
    }
    out.print_line("");
}

fn exit_code_for_step_status(status: PlanStepStatus) -> ExitCode {
    match status {
        PlanStepStatus::Done
        | PlanStepStatus::WaitingForService
        | PlanStepStatus::Approved
        | PlanStepStatus::Refused
        | PlanStepStatus::Withdrawn => ExitCode::Ok,
        PlanStepStatus::AwaitingApproval
        | PlanStepStatus::Skipped
        | PlanStepStatus::CommandFailed
        | PlanStepStatus::Contradicted
        | PlanStepStatus::NotAttempted => ExitCode::Finding,
        PlanStepStatus::NotKnown => ExitCode::NotKnown,
    }
}

/// Collects and prints the results of a resume plan's steps. Text is printed as each step ends, and JSON when all have
/// ended.
pub struct ResumeResultPrinter {
    json: Option<Vec<Value>>,
    /// The resume plan's totals and left-out payments that an approver is shown, as JSON.
    review: Option<Value>,
    /// The total number of recovery steps in this run. If there are many, the text output shows only the steps that
    /// need attention.
    all: usize,
    counts: BTreeMap<PlanStepStatus, usize>,
    advice: Option<String>,
    /// Whether `--watch` or a resend has waited for the recovery steps that were left to the payment service.
    has_waited: bool,
    /// Whether a printed step is named `adopt`, so that the text has to explain the name.
    has_adopt: bool,
}

impl ResumeResultPrinter {
    pub fn new(json: bool, all: usize) -> Self {
        Self {
            json: json.then(Vec::new),
            review: None,
            all,
            counts: BTreeMap::new(),
            advice: None,
            has_waited: false,
            has_adopt: false,
        }
    }

    pub fn add_approval_review(&mut self, review: &ApprovalReview) {
        let stated = review.requester_summary().cloned().unwrap_or_default();
        self.review = Some(json!({
            "waiting": plan_subtotals_json(&review.subtotals()),
            "totals": plan_subtotals_json(&stated.planned),
            "exceptions": plan_subtotals_json(&stated.exceptions),
            "charged_left_out": left_out_json(&stated.left_out.charged),
        }));
    }

    pub fn push(&mut self, report: PlanStepReport, out: &mut Out<'_>) {
        let PlanStepReport {
            id,
            step,
            result:
                PlanStepResult {
                    status,
                    detail,
                    request,
                },
        } = report;
        let count = self.counts.entry(status).or_default();
        *count += 1;
        if let Some(steps) = &mut self.json {
            steps.push(json!({
            "scope": id.scope,
            "key": id.key,
            "step": step,
            "result": status.as_str(),
            "request": request.map(|number| number.to_string()),
            "detail": detail,
            }));
        } else if self.all <= MAX_PAYMENTS_PRINTED_SINGLY
            || status.needs_attention()
            || (status == PlanStepStatus::NotAttempted && *count == 1)
        {
            self.has_adopt |= step.parse() == Ok(ResumeKind::Adopt);
            out.print_line(&format!("{step:<9}  {id}  {}", status.label()));
            for line in detail.lines() {
                print_indented(line, out);
            }
        }
    }

    pub fn count_waiting_as_failure(&mut self) {
        self.has_waited = true;
    }

    pub fn begin_waiting_for_service(&mut self, limit: Seconds, out: &mut Out<'_>) {
        self.has_waited = true;
        if self.json.is_none() {
            print_waiting_notice(limit, out);
        }
    }

    /// Replaces the result of a recovery step that was waiting for the payment service.
    pub fn replace_waiting_result(&mut self, report: PlanStepReport, out: &mut Out<'_>) {
        if let Some(count) = self.counts.get_mut(&PlanStepStatus::WaitingForService) {
            *count = count.saturating_sub(1);
        }
        self.counts.retain(|_, count| *count > 0);
        if let Some(steps) = &mut self.json {
            let (scope, key) = (json!(report.id.scope), json!(report.id.key));
            steps.retain(|old| old.get("scope") != Some(&scope) || old.get("key") != Some(&key));
        }
        self.push(report, out);
    }

    /// Sets the closing advice that tells the operator what to do next.
    pub fn set_advice(&mut self, advice: String) {
        self.advice = Some(advice);
    }

    pub fn print_summary_and_get_exit_code(self, plan: &str, out: &mut Out<'_>) -> ExitCode {
        if let Some(steps) = self.json {
            out.print_json(&json!({ "plan": plan, "steps": steps, "next": self.advice, "review": self.review }));
        } else {
            let counts: Vec<String> = self
                .counts
                .iter()
                .map(|(status, count)| format!("{count} {}", status.label()))
                .collect();
            out.print_line("");
            if self.has_adopt {
                out.print_line(MARK_AS_PAID_EXPLANATION);
            }
            out.print_line(&format!("{plan}: {}.", counts.join(", ")));
            out.print_lines(&self.advice.unwrap_or_default());
        }
        let codes = self.counts.keys().map(|status| {
            if *status == PlanStepStatus::WaitingForService && self.has_waited {
                ExitCode::Finding
            } else {
                exit_code_for_step_status(*status)
            }
        });
        codes
            .max_by_key(|code| code.number())
            .unwrap_or(ExitCode::Ok)
    }
}

fn print_indented(text: &str, out: &mut Out<'_>) {
    for line in wrap_to_width(
        &safe_truncated_text(text),
        EXPLANATION_WRAP_WIDTH,
        Charset::Unicode,
    ) {
        out.print_line(&format!("    {line}"));
    }
}
