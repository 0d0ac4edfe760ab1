//! Draws the steps of a plan for one record.

use super::{SingleRecordDialog, approval_view as second, result};
use crate::decision;
use crate::dialog::second::{DialogApprovalState, PlanDialogOperatorChoice};
use crate::dialog::setup_notes;
use crate::dialog::steps::{
    DialogPhase, DialogWizardState, FinishedAction, StopRequest, labelled_row,
};
use crate::retry_text;
use crate::texts::{NOTHING_SENT_NOTICE, WILL_NOT_HAPPEN_HEADING};
use crate::ui::{Line, StyleRole};
use crate::world::{ApproverConsoleAvailability, ConsoleData};
use guard::action::RequestedAction;
use guard::approval::{ApprovalProgress, ApprovalRequest, newest_own_approval_request};
use guard::log::Outcome;
use guard::plan::{Plan, PlanAssumptions};
use guard::plan_line::PlanLine;
use payments::ids::PlanHash;
use payments::policy::OperatorContext;
use payments::time::{Now, format_duration, time_until};

impl SingleRecordDialog {
    /// Returns the dialog's title, the style of its frame, and the names of its steps.
    pub fn title_and_step_names(
        &self,
        world: &ConsoleData,
        request: RequestedAction,
    ) -> (String, StyleRole, &'static [&'static str]) {
        let asks = matches!(
            self.second,
            DialogApprovalState::Own(ApprovalProgress::ToAsk { .. } | ApprovalProgress::Waits(_))
        );
        let names: &[&str] = match (self.way, request) {
            (PlanDialogOperatorChoice::Approve, _) => &["Request", "Type to confirm", "Result"],
            (PlanDialogOperatorChoice::Refuse, _) => &["Request", "Refuse", "Result"],
            (PlanDialogOperatorChoice::TakeBack, _) => &["Request", "Withdraw", "Result"],
            (PlanDialogOperatorChoice::BreakGlass, _) => {
                &["Plan", "Break glass", "Type to confirm", "Result"]
            }
            _ if self.answers.is_some() => &["Request", "Decide", "Result"],
            (_, RequestedAction::Note | RequestedAction::Escalate | RequestedAction::Withdraw) => {
                &["Plan", "Reason", "Result"]
            }
            _ if asks => &["Plan", "Reason", "Ask for approval", "Result"],
            _ => &["Plan", "Reason", "Type to confirm", "Result"],
        };
        let (what, frame) = match (self.way, self.answers) {
            (PlanDialogOperatorChoice::Ask, _) => {
                ("Request approval".to_owned(), StyleRole::Dialog)
            }
            (PlanDialogOperatorChoice::BreakGlass, _) => {
                ("BREAK GLASS: resume".to_owned(), StyleRole::Critical)
            }
            (_, Some(number)) => (format!("Request {number}"), StyleRole::Dialog),
            (_, None) => (
                decision::operator_action_title(world, &self.id, request).to_owned(),
                StyleRole::Dialog,
            ),
        };
        (
            format!("{what} · {}", world.payment_display_label(&self.id)),
            frame,
            names,
        )
    }

    pub fn current_page_lines(
        &self,
        steps: &DialogWizardState,
        world: &ConsoleData,
        width: usize,
        now: Now,
    ) -> Vec<Line> {
        let context = &world.setup.context;
        match (&steps.phase, &self.second, &self.plan) {
            (DialogPhase::Preparing, ..) => {
                vec![Line::plain(format!(
                    "Reading the record. {NOTHING_SENT_NOTICE}."
                ))]
            }
            (DialogPhase::Plan, DialogApprovalState::Reading(answering), _) => {
                second::approval_request_lines(answering, context)
            }
            (DialogPhase::Plan, DialogApprovalState::Own(progress), Some(plan)) => {
                let mut own_step =
                    if decision::plan_leaves_resume_to_service(plan.planned_effects()) {
                        decision::application_instruction_lines(world, &self.id, now)
                    } else {
                        Vec::new()
                    };
                if plan.request() == RequestedAction::Resume {
                    own_step.extend(setup_notes::client_retry_line(world, plan, now));
                    own_step.extend(setup_notes::configuration_caveat_lines(world));
                }
                let mut lines = plan_lines(plan, progress, own_step, now);
                if decision::plan_leaves_resume_to_service(plan.planned_effects()) {
                    lines.extend(decision::enable_direct_writes_hint_line(world, &self.id));
                }
                lines
            }
            (DialogPhase::Send, _, Some(plan)) => second::approval_request_preview_lines(
                &steps.form.operator_input(),
                plan,
                context,
                now,
            ),
            (DialogPhase::Reason | DialogPhase::Phrase, ..) => self.form_lines(steps, context, now),
            (DialogPhase::Checking, ..) => vec![
                Line::plain(
                    "Rereading the record to check that nothing the plan relies on has \
                     changed.",
                ),
                Line::new(
                    StyleRole::Dim,
                    format!("{NOTHING_SENT_NOTICE} yet. Esc cancels."),
                ),
            ],
            (DialogPhase::Acting, ..) if steps.wish == StopRequest::Leave => vec![
                Line::new(StyleRole::Write, " SENT ")
                    .append_styled(StyleRole::Caution, "  no response yet."),
                Line::plain(
                    "If you quit now, you will not see the result, but the audit log (tab 8) \
                     will have it.",
                ),
                Line::plain("Press Esc to stay, or Q to quit anyway."),
            ],
            (DialogPhase::Acting, ..) => vec![
                Line::new(StyleRole::Write, " SENT "),
                Line::plain("Waiting for the response and verification. It is too late to cancel."),
            ],
            (DialogPhase::Refused(_), ..) => second::last_approval_request_lines(&self.second),
            _ => self
                .finished
                .iter()
                .flat_map(|end| self.result_page_lines(steps.request, end, world, width, now))
                .collect(),
        }
    }

    fn form_lines(
        &self,
        steps: &DialogWizardState,
        context: &OperatorContext,
        now: Now,
    ) -> Vec<Line> {
        let mut lines = second::break_glass_warning_lines(self);
        lines.extend(match (&self.plan, self.second.approval_request()) {
            (Some(plan), _) if self.way == PlanDialogOperatorChoice::BreakGlass => {
                vec![plan_expiry_line(plan, now), Line::empty()]
            }
            (Some(plan), _) => plan_summary_lines(plan, now),
            (None, request) => request
                .map(approval_request_summary_lines)
                .unwrap_or_default(),
        });
        if let Some(phrase) = self
            .confirmation_phrase()
            .filter(|_| steps.phase == DialogPhase::Phrase)
        {
            let (verb, does) = if self.way == PlanDialogOperatorChoice::Approve {
                ("approve", "approves")
            } else {
                ("run", "runs")
            };
            let asks = format!(
                "To {verb} the plan, type the environment, scope, key's end and any amount:"
            );
            lines.extend(steps.confirmation_prompt_lines(
                &asks,
                (
                    phrase,
                    confirmation_phrase_line(phrase.display_text(), self),
                ),
                does,
                now,
            ));
            return lines;
        }
        lines.extend(steps.form.lines(context));
        let does = if self.way == PlanDialogOperatorChoice::Refuse {
            " refuses the request."
        } else {
            " withdraws the request."
        };
        lines.extend(self.answers.map(|_| {
            Line::new(StyleRole::Key, "Enter")
                .append_plain(does)
                .append_plain(" There is no further confirmation.")
        }));
        lines
    }

    /// Returns the result and the next steps. The state of a retry request comes right below the
    /// headline.
    fn result_page_lines(
        &self,
        request: RequestedAction,
        finished: &FinishedAction,
        world: &ConsoleData,
        width: usize,
        now: Now,
    ) -> Vec<Line> {
        let context = &world.setup.context;
        let is_stored = decision::plan_leaves_resume_to_service(&self.promises);
        let title = if is_stored {
            "The decision is stored"
        } else {
            decision::operator_action_title(world, &self.id, request)
        };
        let mut lines = result::result_page_lines(
            (self.way, request),
            title,
            finished,
            &self.promises,
            &context.environment,
            width,
        );
        if let Some(made) = self.submitted_retry_request(&finished.outcome) {
            lines.splice(
                1..1,
                retry_text::new_retry_request_lines(world, &self.id, made.after, width, now),
            );
        }
        if matches!(finished.outcome, Outcome::Done { .. }) {
            let asked = world
                .records
                .get(&self.id)
                .and_then(|facts| newest_own_approval_request(facts, context));
            lines.extend(second::approval_next_step_lines(self.way, asked));
            if self.way == PlanDialogOperatorChoice::Ask
                && matches!(world.setup.second, ApproverConsoleAvailability::Free(_))
            {
                lines.push(Line::new(StyleRole::Info, " i ").append_plain(
                    "Practising alone? Type :second to open the approver's console.",
                ));
            }
        }
        lines
    }
}

fn plan_lines(
    plan: &Plan,
    standing: &ApprovalProgress,
    own_step: Vec<Line>,
    now: Now,
) -> Vec<Line> {
    let mut lines = second::approval_status_lines(standing);
    lines.extend(describe_plan(
        plan.hash(),
        plan.planned_effects(),
        plan.assumptions_and_guarantees(),
    ));
    lines.extend(own_step);
    lines.push(Line::empty());
    lines.extend(second::plan_footer_lines(plan, standing, now));
    lines
}

/// Describes a plan: what will happen, what will not, and what it relies on.
pub fn describe_plan(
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
    for (place, promise) in promises.iter().enumerate() {
        lines.push(Line::plain(format!(
            " {}  {}",
            place.saturating_add(1),
            promise.description()
        )));
    }
    lines.push(Line::empty());
    lines.push(labelled_row(WILL_NOT_HAPPEN_HEADING, &wording.will_not));
    lines.push(labelled_row("RELIES ON", wording.relies_on.join(" · ")));
    lines.push(labelled_row("CANNOT BE UNDONE", &wording.cannot_undo));
    lines.push(labelled_row("IF A STEP FAILS", &wording.if_it_fails));
    lines
}

/// Summarises the approval request, for display above the approver's form.
fn approval_request_summary_lines(request: &ApprovalRequest) -> Vec<Line> {
    let money = request
        .money
        .as_ref()
        .map_or_else(|| "an unknown amount".to_owned(), ToString::to_string);
    let asked: Vec<String> = request
        .plan
        .iter()
        .flat_map(|plan| plan.promises.iter().map(PlanLine::description))
        .collect();
    vec![
        Line::new(StyleRole::Dim, format!("{} ", request.number)).append_plain(format!(
            "{} requests: {} {money}, record {}.",
            request.operator, request.action, request.id
        )),
        Line::new(
            StyleRole::Dim,
            format!("plan {}: ", request.plan_hash.short_plan_hash()),
        )
        .append_plain(asked.join("; ")),
        Line::empty(),
    ]
}

pub fn plan_expiry_line(plan: &Plan, now: Now) -> Line {
    let left = time_until(plan.expires_at(), now.0);
    let line = Line::plain(format!("Plan expires in {}. ", format_duration(left)));
    line.append_styled(
        StyleRole::Dim,
        "If the record changes, the plan is refused.",
    )
}

/// Returns the short summary of a plan (its hash, effects and expiry) that the dialog shows above its input form.
fn plan_summary_lines(plan: &Plan, now: Now) -> Vec<Line> {
    let asked: Vec<String> = plan
        .planned_effects()
        .iter()
        .map(guard::plan_line::PlanLine::description)
        .collect();
    vec![
        Line::new(
            StyleRole::Dim,
            format!("plan {}: ", plan.hash().short_plan_hash()),
        )
        .append_plain(asked.join("; ")),
        plan_expiry_line(plan, now),
        Line::empty(),
    ]
}

/// Returns the confirmation phrase with the end of the idempotency key highlighted, because that part needs the most
/// care.
fn confirmation_phrase_line(wanted: &str, one: &SingleRecordDialog) -> Line {
    let hash = one.plan.as_ref().map(Plan::hash).or_else(|| {
        one.second
            .approval_request()
            .map(|request| &request.plan_hash)
    });
    let tail = one
        .id
        .key
        .confirmation_suffix()
        .or_else(|| hash.map(PlanHash::short_plan_hash))
        .unwrap_or_default();
    let needle = format!(" {tail}");
    match wanted.rsplit_once(&needle) {
        Some((before, after)) => Line::new(StyleRole::Phrase, format!("   {before} "))
            .append_styled(StyleRole::Read, tail)
            .append_styled(StyleRole::Phrase, after.to_owned()),
        None => Line::new(StyleRole::Phrase, format!("   {wanted}")),
    }
}
