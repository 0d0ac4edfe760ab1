//! Prints plans and results, as text and as JSON.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::cli::out::{ExitCode, Out};
use crate::cli::settings::Settings;
use engine::session::Stopped;
use guard::approval::Need;
use guard::log::Outcome;
use guard::saved_plan::{Completion, PlanId, Proposal};
use payments::application::{Agreement, Instruction};
use payments::ids::{ApprovalId, RecordId};
use payments::money::Totals;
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
        "steps": proposals.iter().map(step).collect::<Vec<_>>(),
    })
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
        time::words(limit)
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
    for proposal in proposals {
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
    out.line("");
    if proposals.iter().any(|proposal| proposal.step == ADOPT) {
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
            print_totals(proposals, out);
            let until = time::clock(*expires_at);
            out.line(&format!(
                "No payment was changed. To apply the plan, run this before {until}:"
            ));
            out.line(&format!(
                "  unstuck resume --apply {id} --act --reason TEXT --ticket TICKET"
            ));
        }
    }
}

/// Prints the number and the sum of the planned steps of each kind.
fn print_totals(proposals: &[Proposal], out: &mut Out<'_>) {
    let mut kinds: BTreeMap<&str, (usize, Totals)> = BTreeMap::new();
    for proposal in proposals.iter().filter(|one| one.planned.is_some()) {
        let (count, totals) = kinds.entry(proposal.step).or_default();
        *count += 1;
        if let Some(money) = &proposal.record.money {
            totals.add(money);
        }
    }
    for (step, (count, totals)) in kinds {
        let sums: Vec<String> = totals.iter().map(|sum| sum.to_string()).collect();
        out.line(format!("  {count} {step}  {}", sums.join(", ")).trim_end());
    }
}

/// How one step of `--apply` or `--approve` ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    Done,
    WaitingForService,
    Approved,
    AwaitingApproval,
    /// Nothing was changed, because the row changed or the guard refused.
    Skipped,
    /// The team's command was not started, failed or timed out.
    CommandFailed,
    /// The database reported the change as done, but the rows say something else.
    Contradicted,
    NotKnown,
    NotAttempted,
}

impl Status {
    fn as_str(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::WaitingForService => "waiting_for_service",
            Self::Approved => "approved",
            Self::AwaitingApproval => "awaiting_approval",
            Self::Skipped => "skipped",
            Self::CommandFailed => "command_failed",
            Self::Contradicted => "contradicted",
            Self::NotKnown => "not_known",
            Self::NotAttempted => "not_attempted",
        }
    }

    fn label(self) -> &'static str {
        match self {
            Self::WaitingForService => "waiting for your service",
            Self::AwaitingApproval => "awaiting approval",
            Self::CommandFailed => "COMMAND FAILED",
            Self::Contradicted => "CONTRADICTED",
            Self::NotKnown => "NOT KNOWN",
            Self::NotAttempted => "not attempted",
            Self::Done | Self::Approved | Self::Skipped => self.as_str(),
        }
    }

    fn exit_code(self) -> ExitCode {
        match self {
            Self::Done | Self::WaitingForService | Self::Approved => ExitCode::Ok,
            Self::AwaitingApproval
            | Self::Skipped
            | Self::CommandFailed
            | Self::Contradicted
            | Self::NotAttempted => ExitCode::Finding,
            Self::NotKnown => ExitCode::NotKnown,
        }
    }
}

pub struct StepResult {
    pub status: Status,
    pub detail: String,
    request: Option<ApprovalId>,
}

impl StepResult {
    pub fn new(status: Status, detail: impl Into<String>) -> Self {
        Self {
            status,
            detail: detail.into(),
            request: None,
        }
    }

    pub fn stopped(why: &Stopped) -> Self {
        let status = match why {
            Stopped::Store(_) => Status::NotKnown,
            Stopped::Refused(_) | Stopped::NoRecord(_) | Stopped::LookUp(_) => Status::Skipped,
        };
        Self::new(status, why.to_string())
    }

    /// Returns the result for a call that the database did not report as done.
    pub fn unless_done(outcome: Outcome) -> Option<Self> {
        match outcome {
            Outcome::Done { .. } => None,
            Outcome::Refused { why } | Outcome::Conflict { why } => {
                Some(Self::new(Status::Skipped, why))
            }
            Outcome::Unknown { why, .. } => Some(Self::new(
                Status::NotKnown,
                format!("{why} To find the outcome, run unstuck audit read-back."),
            )),
        }
    }

    /// Marks the result as that of an earlier run.
    #[must_use]
    pub fn repeated(self) -> Self {
        Self {
            detail: format!("This was done before and is not repeated. {}", self.detail),
            ..self
        }
    }

    #[must_use]
    pub fn of_request(self, request: ApprovalId) -> Self {
        Self {
            request: Some(request),
            ..self
        }
    }
}

impl From<Completion> for StepResult {
    fn from(completion: Completion) -> Self {
        let reported = "The database reported the change as done, but";
        match completion {
            Completion::Done(rows) => Self::new(Status::Done, format!("Verified: {rows}.")),
            Completion::WaitingForService(detail) => Self::new(Status::WaitingForService, detail),
            Completion::CommandFailed(detail) => Self::new(Status::CommandFailed, detail),
            Completion::Contradicted(rows) => Self::new(
                Status::Contradicted,
                format!("{reported} the rows show otherwise: {rows}."),
            ),
            Completion::NotKnown(why) => Self::new(
                Status::NotKnown,
                format!("{reported} it could not be verified: {why}"),
            ),
        }
    }
}

/// Collects the results of a run. Text is printed as each step ends, and JSON when the run does.
pub struct Results {
    json: Option<Vec<Value>>,
    counts: BTreeMap<Status, usize>,
    advice: Option<String>,
    /// Whether `--watch` has waited for the steps that were left to the service.
    has_watched: bool,
    /// Whether a step is named [`ADOPT`], so that the text has to explain the name.
    has_adopt: bool,
}

impl Results {
    pub fn new(json: bool) -> Self {
        Self {
            json: json.then(Vec::new),
            counts: BTreeMap::new(),
            advice: None,
            has_watched: false,
            has_adopt: false,
        }
    }

    pub fn push(&mut self, id: &RecordId, step: &str, result: StepResult, out: &mut Out<'_>) {
        let StepResult {
            status,
            detail,
            request,
        } = result;
        *self.counts.entry(status).or_default() += 1;
        self.has_adopt |= step == ADOPT;
        if let Some(steps) = &mut self.json {
            steps.push(json!({
                "scope": id.scope,
                "key": id.key,
                "step": step,
                "result": status.as_str(),
                "request": request.map(|number| number.to_string()),
                "detail": detail,
            }));
        } else {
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
    pub fn replace_waiting(
        &mut self,
        id: &RecordId,
        step: &str,
        result: StepResult,
        out: &mut Out<'_>,
    ) {
        if let Some(count) = self.counts.get_mut(&Status::WaitingForService) {
            *count = count.saturating_sub(1);
        }
        self.counts.retain(|_, count| *count > 0);
        if let Some(steps) = &mut self.json {
            let (scope, key) = (json!(id.scope), json!(id.key));
            steps.retain(|old| old.get("scope") != Some(&scope) || old.get("key") != Some(&key));
        }
        self.push(id, step, result, out);
    }

    /// Whether a step ended in a way that a person must look at before any other step runs.
    pub fn must_stop(&self) -> bool {
        self.counts.contains_key(&Status::Contradicted)
            || self.counts.contains_key(&Status::CommandFailed)
            || self.counts.contains_key(&Status::NotKnown)
    }

    /// Sets what the reader should do next.
    pub fn advise(&mut self, advice: String) {
        self.advice = Some(advice);
    }

    pub fn finish(self, plan: &str, out: &mut Out<'_>) -> ExitCode {
        if let Some(steps) = self.json {
            out.json(&json!({ "plan": plan, "steps": steps, "next": self.advice }));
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
                status.exit_code()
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
