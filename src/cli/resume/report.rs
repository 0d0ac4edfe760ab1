//! Prints plans and results, as text and as JSON.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::progress::FEW;
use crate::cli::out::{ExitCode, Out};
use crate::shell::report::money_json;
use config::settings::Settings;
use guard::approval::Need;
use guard::saved_plan::{
    PlanId, Proposal, Review, Status, StepReport, StepResult, Subtotal, Summary,
};
use payments::application::{Agreement, Instruction};
use payments::ids::RecordId;
use payments::text::glyphs::Charset;
use payments::text::safe_value;
use payments::text::wide::wrap;
use payments::time::{self, Instant, Seconds};

/// The width at which the indented explanation of a step is wrapped.
const WIDTH: usize = 76;

/// The released name of the step that marks a payment as paid.
pub const ADOPT: &str = "adopt";

/// Explains [`ADOPT`]. Text output that shows the name prints this once.
pub const ADOPT_EXPLAINED: &str =
    "adopt: mark the payment as paid, using the charge that the provider already has.";

/// Whether planning produced a plan.
pub enum Saved {
    Plan {
        id: PlanId,
        expires_at: Instant,
    },
    /// No step changes anything.
    Nothing,
    /// There are steps, but they cannot be carried out here, for this reason.
    Impossible(String),
}

/// The state of each record's rows when `--watch` ended. A record that could not be read is
/// missing.
pub type Watched = BTreeMap<RecordId, Agreement>;

pub fn plan_json(proposals: &[Proposal], saved: &Saved, watched: &Watched) -> Value {
    let (id, expires_at, why_no_plan) = match saved {
        Saved::Plan { id, expires_at } => (Some(id.to_string()), Some(expires_at), None),
        Saved::Nothing => (None, None, None),
        Saved::Impossible(why) => (None, None, Some(why)),
    };
    let summary = Summary::of(proposals);
    let step = |proposal: &Proposal| {
        let record = &proposal.record;
        let money = record.money.as_ref();
        json!({
            "scope": record.id.scope,
            "key": record.id.key,
            "step": proposal.step,
            "planned": id.is_some() && proposal.planned.is_some(),
            "needs_approval": proposal.approval != Need::No,
            "payment": record.payment,
            "order": record.order,
            "order_code": proposal.order_code,
            "provider_ref": proposal.charge,
            "amount_minor": money.map(|money| money.minor),
            "currency": money.map(|money| money.currency.code()),
            "detail": proposal.why,
            "application_step": proposal.instruction.as_ref().map(instruction_json),
            "recorded": watched.get(&record.id).map(|agreement| agreement.holds()),
        })
    };
    json!({
        "plan": id,
        "expires_at": expires_at,
        "why_no_plan": why_no_plan,
        "totals": totals_json(&summary.planned),
    "exceptions": totals_json(&summary.exceptions_by_step()),
    "steps": proposals.iter().map(step).collect::<Vec<_>>(),
    })
}

fn totals_json(subtotals: &[Subtotal]) -> Value {
    let subtotal = |one: &Subtotal| json!({ "step": one.step, "count": one.count, "money": money_json(&one.money) });
    subtotals.iter().map(subtotal).collect()
}

fn instruction_json(instruction: &Instruction) -> Value {
    let event = instruction.event.as_ref();
    let command = instruction.command.as_ref().map(|command| {
        let words = std::iter::once(&command.program).chain(&command.arguments);
        words.collect::<Vec<_>>()
    });
    json!({
        "text": instruction.text(),
        "event": event.and_then(|event| event.found_id()),
        "event_type": event.map(|event| &event.kind),
        "command": command,
    })
}

pub fn print_watching(limit: Seconds, out: &mut Out<'_>) {
    out.line("");
    out.line(&format!(
        "Waiting up to {} for your service to update the payments.",
        time::format_duration(limit)
    ));
}

pub fn print_watched(watched: &Watched, out: &mut Out<'_>) {
    for (id, agreement) in watched {
        let status = if agreement.holds() {
            Status::Done
        } else {
            Status::WaitingForService
        };
        out.line(&format!("{id}  {}", status.label()));
        print_indented(agreement.sentence(), out);
    }
}

pub fn print_plan(proposals: &[Proposal], saved: &Saved, settings: &Settings, out: &mut Out<'_>) {
    if proposals.is_empty() {
        out.line("There is nothing to resume.");
        return;
    }
    let is_large = proposals.len() > FEW;
    for proposal in proposals.iter().filter(|_| !is_large) {
        let record = &proposal.record;
        let mut head = vec![format!("{:<9}", proposal.step), record.id.to_string()];
        head.extend(record.money.as_ref().map(ToString::to_string));
        let order = record.order.as_ref().map(ToString::to_string);
        let order = proposal.order_code.clone().or(order);
        head.extend(order.map(|order| format!("order {order}")));
        out.line(&head.join("  "));
        print_indented(&proposal.why, out);
        if let Some(step) = &proposal.instruction
            && !step.sentences.is_empty()
        {
            let text = step.sentences.join(" ");
            print_indented(&format!("{}: {text}", step.heading()), out);
        }
        if let (Need::Yes(why), Some(_)) = (&proposal.approval, &proposal.planned) {
            print_indented(&format!("Needs approval. {why}"), out);
        }
    }
    let summary = Summary::of(proposals);
    if is_large {
        out.line(&format!(
            "{} payments were looked up. Add --json to list each one.",
            proposals.len()
        ));
        print_exceptions(&summary, out);
    }
    out.line("");
    if !is_large && proposals.iter().any(|proposal| proposal.step == ADOPT) {
        out.line(ADOPT_EXPLAINED);
    }
    match saved {
        Saved::Nothing => out.line("No plan: none of these steps can be carried out now."),
        Saved::Impossible(why) => {
            out.line(&format!("No plan. {why}"));
            if proposals.iter().any(|one| one.instruction.is_some()) {
                out.line(
                    "You can carry out the step in your application without a plan, but it \
                     will not be in the audit log.",
                );
                out.line(
                    "With --watch 5m, this command waits until your database shows the \
                     payment and its order as paid.",
                );
            }
        }
        Saved::Plan { id, expires_at } => {
            out.line(&format!("Plan {id} for {}:", settings.name()));
            print_totals(&summary.planned, out);
            if is_large {
                if let Some(command) = &summary.command {
                    out.line(&format!(
                        "Your command runs for each payment, starting with: {command}"
                    ));
                }
                if summary.needing_approval > 0 {
                    out.line(&format!(
                        "{} of them need approval, which is given once for all.",
                        summary.needing_approval
                    ));
                }
            }
            let until = time::dated(*expires_at, engine::clock::now().0);
            out.line(&format!(
                "No payment was changed. To apply the plan, run this before {until}:"
            ));
            out.line(&format!(
                "  unstuck resume --apply {id} --act --reason TEXT --ticket TICKET"
            ));
        }
    }
}

fn print_totals(subtotals: &[Subtotal], out: &mut Out<'_>) {
    for subtotal in subtotals {
        out.line(subtotal.row().trim_end());
    }
}

fn print_exceptions(summary: &Summary, out: &mut Out<'_>) {
    if !summary.exceptions.is_empty() {
        out.line("Not part of the plan:");
    }
    for subtotal in &summary.exceptions {
        out.line(subtotal.row().trim_end());
        for example in &subtotal.examples {
            print_indented(example, out);
        }
    }
}

/// Prints what an approver decides on, and the totals and exceptions that the plan's author saw.
pub fn print_review(review: &Review, out: &mut Out<'_>) {
    if let Some(stated) = review.stated() {
        out.line("The whole plan, as its author saw it:");
        print_totals(&stated.planned, out);
        print_exceptions(stated, out);
    }
    if review.waiting().next().is_some() {
        out.line("Waiting for approval:");
        print_totals(&review.subtotals(), out);
    }
    if let Some(command) = review.command() {
        out.line(&format!(
            "A command runs for each payment, starting with: {command}"
        ));
    }
    out.line("");
}

fn exit_code(status: Status) -> ExitCode {
    match status {
        Status::Done
        | Status::WaitingForService
        | Status::Approved
        | Status::Refused
        | Status::Withdrawn => ExitCode::Ok,
        Status::AwaitingApproval
        | Status::Skipped
        | Status::CommandFailed
        | Status::Contradicted
        | Status::NotAttempted => ExitCode::Finding,
        Status::NotKnown => ExitCode::NotKnown,
    }
}

/// Collects the results of a run. Text is printed as each step ends, and JSON when the run does.
pub struct Results {
    json: Option<Vec<Value>>,
    /// The totals and exceptions that an approver is shown.
    review: Option<Value>,
    /// The number of steps. In a large run, the text shows only those that need attention.
    all: usize,
    counts: BTreeMap<Status, usize>,
    advice: Option<String>,
    /// Whether `--watch` has waited for the steps that were left to the service.
    has_watched: bool,
    /// Whether a printed step is named [`ADOPT`], so that the text has to explain the name.
    has_adopt: bool,
}

impl Results {
    pub fn new(json: bool, all: usize) -> Self {
        Self {
            json: json.then(Vec::new),
            review: None,
            all,
            counts: BTreeMap::new(),
            advice: None,
            has_watched: false,
            has_adopt: false,
        }
    }

    pub fn add_review(&mut self, review: &Review) {
        let stated = review.stated().cloned().unwrap_or_default();
        self.review = Some(
            json!({ "waiting": totals_json(&review.subtotals()), "totals": totals_json(&stated.planned), "exceptions": totals_json(&stated.exceptions) }),
        );
    }

    pub fn push(&mut self, report: StepReport, out: &mut Out<'_>) {
        let StepReport {
            id,
            step,
            result:
                StepResult {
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
        } else if self.all <= FEW
            || status.needs_attention()
            || (status == Status::NotAttempted && *count == 1)
        {
            self.has_adopt |= step == ADOPT;
            out.line(&format!("{step:<9}  {id}  {}", status.label()));
            for line in detail.lines() {
                print_indented(line, out);
            }
        }
    }

    pub fn start_watching(&mut self, limit: Seconds, out: &mut Out<'_>) {
        self.has_watched = true;
        if self.json.is_none() {
            print_watching(limit, out);
        }
    }

    /// Replaces the result of a step that was waiting for the service.
    pub fn replace_waiting(&mut self, report: StepReport, out: &mut Out<'_>) {
        if let Some(count) = self.counts.get_mut(&Status::WaitingForService) {
            *count = count.saturating_sub(1);
        }
        self.counts.retain(|_, count| *count > 0);
        if let Some(steps) = &mut self.json {
            let (scope, key) = (json!(report.id.scope), json!(report.id.key));
            steps.retain(|old| old.get("scope") != Some(&scope) || old.get("key") != Some(&key));
        }
        self.push(report, out);
    }

    /// Sets what the reader should do next.
    pub fn advise(&mut self, advice: String) {
        self.advice = Some(advice);
    }

    pub fn finish(self, plan: &str, out: &mut Out<'_>) -> ExitCode {
        if let Some(steps) = self.json {
            out.json(&json!({ "plan": plan, "steps": steps, "next": self.advice, "review": self.review }));
        } else {
            let counts: Vec<String> = self
                .counts
                .iter()
                .map(|(status, count)| format!("{count} {}", status.label()))
                .collect();
            out.line("");
            if self.has_adopt {
                out.line(ADOPT_EXPLAINED);
            }
            out.line(&format!("{plan}: {}.", counts.join(", ")));
            out.block(&self.advice.unwrap_or_default());
        }
        let codes = self.counts.keys().map(|status| {
            if *status == Status::WaitingForService && self.has_watched {
                ExitCode::Finding
            } else {
                exit_code(*status)
            }
        });
        codes
            .max_by_key(|code| code.number())
            .unwrap_or(ExitCode::Ok)
    }
}

fn print_indented(text: &str, out: &mut Out<'_>) {
    for line in wrap(&safe_value(text), WIDTH, Charset::Unicode) {
        out.line(&format!("    {line}"));
    }
}
