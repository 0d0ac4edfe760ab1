//! Draws the pages of a review.

use super::ReviewDialog;
use crate::data::ConsoleData;
use crate::dialog::plan_text::{approval_reason_lines, effects_line, step_lines, subtotal_lines};
use crate::dialog::setup_notes;
use crate::dialog::steps::step_name::{PHRASE, REASON, REQUEST, RESULT};
use crate::dialog::steps::{DialogPhase, DialogWizardState, Outline, labelled_row};
use crate::effect::ReviewSubject;
use crate::ui::{Line, StyleRole, document_lines};
use document::{Text, plan};
use guard::approval::{ApprovalRequest, ApprovalState};
use guard::saved_plan::{ApprovalReview, ApprovalVerdict, PlanStepStatus};
use payments::record::Record;
use payments::resume::ResumeKind;
use payments::time::{Now, format_time_of_day};

impl ReviewDialog {
    pub(in crate::dialog) fn outline(&self, data: &ConsoleData) -> Outline {
        let (verb, step_names): (_, &[&str]) = match self.verdict {
            ApprovalVerdict::Approve => ("Approve", &[REQUEST, PHRASE, RESULT]),
            ApprovalVerdict::Refuse => ("Refuse", &[REQUEST, REASON, RESULT]),
            ApprovalVerdict::Withdraw => ("Withdraw", &[REQUEST, REASON, RESULT]),
        };
        let title = match &self.subject {
            ReviewSubject::Plan(id) => format!("{verb} plan {id}"),
            ReviewSubject::Request(id, number) => {
                format!("{verb} {number} · {}", data.payment_display_label(id))
            }
        };
        Outline {
            title,
            frame: StyleRole::Dialog,
            step_names,
        }
    }

    pub(in crate::dialog) fn page(
        &self,
        steps: &DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> Vec<Line> {
        match (&steps.phase, &self.review, &self.phrase) {
            (DialogPhase::Preparing, ..) => vec![Line::plain("Reading the approval requests.")],
            (DialogPhase::Plan, Some(review), _) => self.request_page(review, data, now),
            (DialogPhase::Reason, Some(review), _) => {
                let verb = if self.verdict == ApprovalVerdict::Refuse {
                    "refuses"
                } else {
                    "withdraws"
                };
                let enter = Line::new(StyleRole::Key, "Enter").append_plain(format!(
                    " {verb} the request. There is no further confirmation."
                ));
                [
                    totals_lines(review),
                    steps.form.lines(&data.setup.context),
                    vec![enter],
                ]
                .concat()
            }
            (DialogPhase::Phrase, Some(review), Some(phrase)) => [
                totals_lines(review),
                steps
                    .confirmation_prompt_lines(phrase, "approves", now)
                    .into(),
            ]
            .concat(),
            (DialogPhase::Acting, ..) => {
                let banner = match self.verdict {
                    ApprovalVerdict::Approve => "APPROVING",
                    ApprovalVerdict::Refuse => "REFUSING",
                    ApprovalVerdict::Withdraw => "WITHDRAWING",
                };
                self.batches.progress_page(banner, steps.wish)
            }
            (DialogPhase::Result, ..) => {
                let mut lines = vec![self.batches.headline()];
                lines.extend(self.batches.result_lines(data));
                if self.batches.has(PlanStepStatus::Approved) {
                    let next = " i Nothing has changed yet. The plan runs in its author's console.";
                    lines.push(Line::new(StyleRole::Info, next));
                }
                lines
            }
            _ => Vec::new(),
        }
    }

    fn request_page(&self, review: &ApprovalReview, data: &ConsoleData, now: Now) -> Vec<Line> {
        let Some(first) = review.requests.first() else {
            return vec![Line::plain(
                "There is no such approval request from the last day.",
            )];
        };
        let ticket = first.ticket.as_deref().unwrap_or("none");
        let mut lines = document_lines(|page| plan::add_retry_preface(page, &review.effects()));
        lines.extend([
            labelled_row(
                "REQUESTED BY",
                format!(
                    "{} (database role {}), ticket {ticket}",
                    first.operator, first.session_user
                ),
            ),
            labelled_row("REASON", first.own_words()),
        ]);
        lines.extend(approval_reason_lines(&review.reasons_for_approval()));
        lines.extend(self.state_lines(first, data, now));
        lines.push(Line::empty());
        if let Some(missing) = self.unsent() {
            let text = format!(" ! {missing} payments of this plan have no request yet.");
            lines.push(Line::new(StyleRole::Caution, text));
        }
        if let Some(request) = review.only_request() {
            lines.extend(subtotal_lines(&review.subtotals()));
            lines.extend(request_lines(request));
        } else if self.waiting().next().is_some() {
            lines.extend(many_request_lines(review));
        }
        if let Some(stated) = review.requester_summary() {
            lines.extend(document_lines(|page| {
                if stated.planned != review.subtotals() {
                    page.add_heading("The whole plan, as its author saw it");
                    plan::add_steps(page, &stated.planned, &Text::default());
                }
                plan::add_left_out(page, stated);
                plan::add_reasons_left_out(page, stated);
            }));
        }
        lines.extend(setup_notes::configuration_caveat_lines(
            data,
            &review.subtotals(),
        ));
        lines
    }

    /// Says what became of the requests, or what this operator can do about those that wait.
    fn state_lines(&self, first: &ApprovalRequest, data: &ConsoleData, now: Now) -> Vec<Line> {
        let is_own = first.is_from_current_operator(&data.setup.context);
        let Some(waiting) = self.waiting().next() else {
            let advice = if is_own && first.state != ApprovalState::Approved {
                first.advice_for_requester()
            } else {
                "It can no longer be approved or refused."
            };
            return vec![labelled_row(
                "STATE",
                format!("{}. {advice}", first.outcome_text()),
            )];
        };
        let mut lines = Vec::new();
        if is_own || self.only_request().is_some() {
            lines.push(labelled_row("STATE", waiting.outcome_text()));
        }
        if is_own {
            lines.push(
                Line::plain("You cannot approve or refuse your own plan. ")
                    .append_styled(StyleRole::Key, "w")
                    .append_plain(" withdraws it."),
            );
            return lines;
        }
        lines.extend(
            self.only_request()
                .map(|one| labelled_row("YOUR LOOKUP", own_look_up(one, data))),
        );
        if let Err(refused) = self.check(ApprovalVerdict::Approve, data, now)
            && data.look_up.is_none()
        {
            lines.push(
                Line::new(StyleRole::Caution, " ! It cannot be approved. ")
                    .append_plain(refused.to_string()),
            );
        }
        lines
    }
}

/// Returns the lines above a form that say what is being decided.
fn totals_lines(review: &ApprovalReview) -> Vec<Line> {
    let mut lines = subtotal_lines(&review.subtotals());
    let plan = review.only_request().and_then(|one| one.plan.as_ref());
    lines.extend(plan.map(|plan| effects_line(&plan.hash, &plan.promises)));
    lines.push(Line::empty());
    lines
}

fn many_request_lines(review: &ApprovalReview) -> Vec<Line> {
    let mut lines = vec![
        Line::new(StyleRole::Heading, "WHAT WILL HAPPEN").append_styled(
            StyleRole::Dim,
            "   approving reads each charge at the provider again",
        ),
    ];
    lines.extend(subtotal_lines(&review.subtotals()));
    lines.extend(document_lines(|page| {
        plan::add_requested_effects(page, review);
    }));
    if review.subtotals().len() == 1 {
        return lines;
    }
    // A step without a charge has a plan to itself, but any request can name a plan in its reason.
    for request in review.waiting_requests().filter(|request| {
        !request
            .action
            .parse()
            .is_ok_and(ResumeKind::records_a_charge)
    }) {
        let warning = format!(
            "!! {} does not belong in a plan with other steps.",
            request.number
        );
        lines.push(Line::new(StyleRole::Critical, warning));
        lines.extend(request_lines(request));
    }
    lines
}

/// Shows the whole plan of one request, and the record as it was when the request was made.
fn request_lines(request: &ApprovalRequest) -> Vec<Line> {
    let mut lines = match &request.plan {
        None => vec![
            Line::new(StyleRole::Unknown, " ? NOT KNOWN")
                .append_plain("  The plan cannot be read, so it cannot be approved."),
        ],
        Some(plan) => [
            step_lines(
                request.action.parse().ok(),
                &plan.hash,
                &plan.promises,
                &plan.wording,
            ),
            record_lines(&plan.record),
        ]
        .concat(),
    };
    lines.push(labelled_row("PLAN HASH", request.plan_hash.to_string()));
    lines
}

fn own_look_up(request: &ApprovalRequest, data: &ConsoleData) -> String {
    let looked_up = data
        .records
        .get(&request.id)
        .into_iter()
        .flat_map(|record| &record.evidence);
    match looked_up.max_by_key(|one| (one.started_at, one.id)) {
        _ if data.look_up.is_some() => "asking the provider".to_owned(),
        Some(own) if own.operator == data.setup.context.operator => format!(
            "{} at {}{}",
            own.outcome.as_str(),
            format_time_of_day(own.started_at),
            if own.id.is_some() { "" } else { ", not stored" }
        ),
        Some(_) | None => "none yet".to_owned(),
    }
}

fn record_lines(record: &Record) -> Vec<Line> {
    let or = |text: Option<String>| text.unwrap_or_else(|| "not known".to_owned());
    vec![
        labelled_row("RECORD", record.id.to_string()),
        labelled_row("AMOUNT", or(record.money.as_ref().map(ToString::to_string))),
        labelled_row(
            "PAYMENT",
            format!(
                "{} ({}), order {}",
                or(record.payment.as_ref().map(ToString::to_string)),
                or(record.payment_status.as_ref().map(ToString::to_string)),
                or(record.order.as_ref().map(ToString::to_string))
            ),
        ),
        labelled_row(
            "STATE WHEN REQUESTED",
            format!(
                "{}, recovery point {}, attempt {}, version {}",
                record.status,
                or(record.recovery_point.as_ref().map(ToString::to_string)),
                or(record.attempt.map(|attempt| attempt.0.to_string())),
                record.version.short_version_hash()
            ),
        ),
    ]
}
