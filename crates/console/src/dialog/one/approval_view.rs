//! Draws the approval steps: a plan's approval state, the request, and what to do next.

use super::SingleRecordDialog;
use super::view::{describe_plan, plan_expiry_line};
use crate::dialog::second::{ApprovalReview, DialogApprovalState, PlanDialogOperatorChoice};
use crate::dialog::steps::labelled_row;
use crate::texts::NEEDS_APPROVAL_NOTICE;
use crate::ui::{Line, StyleRole};
use guard::approval::{ApprovalProgress, ApprovalRequest, ApprovalRequirement, ApprovalState};
use guard::plan::OperatorInput;
use guard::plan::{Plan, StepRefusal};
use payments::policy::OperatorContext;
use payments::record::Record;
use payments::time::{Now, format_time_of_day};

fn indented_line(text: impl AsRef<str>) -> Line {
    Line::plain(format!("   {}", text.as_ref()))
}

/// Returns the lines that show the approval state of the operator's own plan. The dialog shows them first, above the
/// plan.
pub fn approval_status_lines(standing: &ApprovalProgress) -> Vec<Line> {
    let mut lines = match standing {
        ApprovalProgress::NotNeeded => return Vec::new(),
        ApprovalProgress::ToAsk { why, last } => {
            let mut lines = vec![
                Line::new(StyleRole::Caution, format!(" ! {NEEDS_APPROVAL_NOTICE} "))
                    .append_plain(why.clone()),
            ];
            if let Some(last) = last {
                lines.push(indented_line(format!(
                    "Previous request {}: {}. {}",
                    last.number,
                    last.outcome_text(),
                    last.advice_for_requester()
                )));
            }
            lines
        }
        ApprovalProgress::Waits(request) => {
            let mut lines = vec![
                Line::new(StyleRole::Info, " i ").append_plain(format!(
                    "{} {}.",
                    request.number,
                    request.outcome_text()
                )),
                indented_line(format!(
                    "The approver types :approve {} or opens tab 8. {}",
                    request.plan_hash.short_plan_hash(),
                    request.advice_for_requester()
                )),
            ];
            lines.push(match request.break_glass_from {
                Some(from) => Line::plain("   ")
                    .append_styled(StyleRole::Key, "b")
                    .append_plain(format!(
                        "  from {}: act without approval in an incident. This is logged in red.",
                        format_time_of_day(from)
                    )),
                None => indented_line(
                    "Break-glass is not available, so this plan must wait for approval.",
                ),
            });
            lines.push(
                Line::plain("   ")
                    .append_styled(StyleRole::Key, "w")
                    .append_plain("  opens the request, where you can withdraw it."),
            );
            lines
        }
        ApprovalProgress::Approved(request) => {
            vec![Line::new(StyleRole::Good, "ok ").append_plain(format!(
                "{} {}.",
                request.number,
                request.outcome_text()
            ))]
        }
    };
    lines.push(Line::empty());
    lines
}

/// Returns the lines below the operator's own plan: the effect of Enter, and the expiry.
pub fn plan_footer_lines(plan: &Plan, standing: &ApprovalProgress, now: Now) -> Vec<Line> {
    match standing {
        ApprovalProgress::NotNeeded | ApprovalProgress::Approved(_) => {
            vec![plan_expiry_line(plan, now)]
        }
        ApprovalProgress::ToAsk { .. } => vec![
            Line::new(StyleRole::Key, "Enter")
                .append_plain(" asks for your reason, then for approval. Asking changes nothing."),
            plan_expiry_line(plan, now),
        ],
        ApprovalProgress::Waits(_) => {
            vec![
                Line::new(StyleRole::Key, "Enter")
                    .append_plain(" closes this page. The plan keeps waiting for approval."),
            ]
        }
    }
}

/// Returns the lines about the operator's newest approval request for the record, which are shown beside a refused
/// plan.
pub fn last_approval_request_lines(second: &DialogApprovalState) -> Vec<Line> {
    match second {
        DialogApprovalState::Last(request) => vec![
            Line::empty(),
            Line::new(StyleRole::Info, " i ").append_plain(format!(
                "{}: {}.",
                request.number,
                request.outcome_text()
            )),
            indented_line(request.advice_for_requester()),
        ],
        DialogApprovalState::Nobody
        | DialogApprovalState::Own(_)
        | DialogApprovalState::Reading(_) => Vec::new(),
    }
}

/// Returns the warning that is shown above the form for acting without approval (break-glass).
pub fn break_glass_warning_lines(one: &SingleRecordDialog) -> Vec<Line> {
    let (
        PlanDialogOperatorChoice::BreakGlass,
        DialogApprovalState::Own(ApprovalProgress::Waits(request)),
    ) = (one.way, &one.second)
    else {
        return Vec::new();
    };
    vec![
        Line::new(StyleRole::Critical, "!! BREAK GLASS  Nobody approved this.").append_plain(
            " You are about to mark the payment as paid, based only on your own look-up.",
        ),
        Line::new(
            StyleRole::Critical,
            format!(
                "   The audit log permanently shows, in red, your name, the incident, and \
                 that {} was not decided.",
                request.number
            ),
        ),
        Line::empty(),
    ]
}

/// Shows exactly what is sent to the approver.
pub fn approval_request_preview_lines(
    input: &OperatorInput,
    plan: &Plan,
    context: &OperatorContext,
    now: Now,
) -> Vec<Line> {
    let short = plan.hash().short_plan_hash();
    let (reason, ticket) = (input.reason.trim(), input.ticket.trim());
    vec![
        Line::new(StyleRole::Heading, "NOTHING IS CHANGED.").append_plain(format!(
            " The approver receives all of plan {short}, exactly as you read it, with"
        )),
        labelled_row("YOUR REASON", reason),
        labelled_row("YOUR TICKET", ticket),
        labelled_row(
            "WHO CAN APPROVE",
            format!(
                "an approver with their own database user; never {} or database user {}",
                context.operator, context.role
            ),
        ),
        labelled_row(
            "WHAT THEY DO",
            "read the plan, look up the payment themselves, and approve or refuse",
        ),
        labelled_row(
            "TIME LIMIT",
            "the approver has 30 minutes to decide, unless your database sets another limit",
        ),
        labelled_row(
            "AFTER APPROVAL",
            "look the payment up again and act within 2 minutes (the default limit)",
        ),
        Line::empty(),
        Line::new(StyleRole::Key, "Enter")
            .append_plain(" sends the request, after rereading the record. Esc cancels."),
        plan_expiry_line(plan, now),
    ]
}

/// Shows an approval request: the requester, the reason, the available decisions and the whole
/// plan.
pub fn approval_request_lines(answering: &ApprovalReview, context: &OperatorContext) -> Vec<Line> {
    let request = &answering.request;
    let mut lines = vec![
        Line::new(
            approval_state_style_role(request.state),
            approval_state_marker(request.state),
        )
        .append_styled(
            approval_state_style_role(request.state),
            format!(
                "{} {}. ",
                request.number,
                request.state.as_str().to_uppercase()
            ),
        )
        .append_plain(format!(
            "{}: {}.",
            action_and_amount_text(request),
            request.outcome_text()
        )),
        labelled_row(
            "ASKED BY",
            format!(
                "{} (database user {})",
                request.operator, request.session_user
            ),
        ),
        labelled_row("REASON", request.reason.clone()),
        labelled_row(
            "TICKET",
            request.ticket.clone().unwrap_or_else(|| "none".to_owned()),
        ),
    ];
    if request.state == ApprovalState::Waiting {
        lines.push(labelled_row("YOUR LOOK-UP", answering.looked_up.clone()));
        lines.extend(approve_or_refuse_key_lines(answering, context));
    } else {
        lines.push(indented_line(
            if request.is_from_current_operator(context) {
                request.advice_for_requester()
            } else {
                "This request can no longer be approved or refused."
            },
        ));
    }
    lines.push(Line::empty());
    match &request.plan {
        None => lines.push(
            Line::new(StyleRole::Unknown, " ? NOT KNOWN")
                .append_plain("  The plan cannot be read, so it cannot be approved."),
        ),
        Some(plan) => {
            lines.extend(describe_plan(&plan.hash, &plan.promises, &plan.wording));
            if let ApprovalRequirement::Yes(why) = &plan.need {
                lines.push(labelled_row("WHY IT NEEDS APPROVAL", why.clone()));
            }
            lines.extend(record_summary_lines(&plan.record));
        }
    }
    lines.push(labelled_row("PLAN HASH", request.plan_hash.to_string()));
    lines
}

fn approve_or_refuse_key_lines(answering: &ApprovalReview, context: &OperatorContext) -> Vec<Line> {
    let request = &answering.request;
    let off = |line: Line, refused: &StepRefusal| {
        line.append_styled(StyleRole::Caution, "  off: ")
            .append_plain(refused.to_string())
    };
    let key = |key: &str, does: &str| {
        Line::new(StyleRole::Key, format!("{key}  "))
            .append_styled(StyleRole::Heading, does.to_owned())
    };
    let yes = key("A", "approve");
    let no = key("R", "refuse");
    if let (Err(yes), Some(no)) = (&answering.yes, &answering.no)
        && yes == no
    {
        let mut lines = vec![off(key("A R", "approve, refuse"), no)];
        if request.is_from_current_operator(context) && answering.back.is_none() {
            lines.push(key("w", "withdraw").append_plain("  then press Enter"));
        }
        return lines;
    }
    vec![
        match &answering.yes {
            Ok(_) => yes.append_plain("  then type the confirmation phrase"),
            Err(refused) => off(yes, refused),
        },
        match &answering.no {
            None => no.append_plain("   then press Enter; a reason is optional"),
            Some(refused) => off(no, refused),
        },
    ]
}

fn record_summary_lines(record: &Record) -> Vec<Line> {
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
                "{}, stuck at {}, attempt {}, version {}",
                record.status,
                or(record.recovery_point.as_ref().map(ToString::to_string)),
                or(record.attempt.map(|attempt| attempt.0.to_string())),
                record.version.short_version_hash()
            ),
        ),
    ]
}

/// Describes the action of an approval request, with the amount that the database has for it.
fn action_and_amount_text(request: &ApprovalRequest) -> String {
    match &request.money {
        Some(money) => format!("{} {money}", request.action),
        None => format!("{}, amount not known", request.action),
    }
}

fn approval_state_marker(state: ApprovalState) -> &'static str {
    match state {
        ApprovalState::Waiting => " i ",
        ApprovalState::Approved | ApprovalState::Used => "ok ",
        ApprovalState::Refused
        | ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed => " ! ",
    }
}

fn approval_state_style_role(state: ApprovalState) -> StyleRole {
    match state {
        ApprovalState::Waiting => StyleRole::Info,
        ApprovalState::Approved | ApprovalState::Used => StyleRole::Good,
        ApprovalState::Refused
        | ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed => StyleRole::Caution,
    }
}

/// Returns the next steps after an approval request was made or decided.
pub fn approval_next_step_lines(
    way: PlanDialogOperatorChoice,
    asked: Option<&ApprovalRequest>,
) -> Vec<Line> {
    let lines: Vec<String> = match way {
        PlanDialogOperatorChoice::Ask => {
            let number = asked.map_or_else(
                || "the request".to_owned(),
                |request| request.number.to_string(),
            );
            let hash = asked.map_or_else(
                || "HASH".to_owned(),
                |request| request.plan_hash.short_plan_hash(),
            );
            vec![
                format!(
                    "Ask an approver to type :approve {hash} in their console, or to open \
                 {number} on tab 8."
                ),
                "You can do other work meanwhile. Tab 8 lists the request, and a notice \
                 reports the decision."
                    .to_owned(),
                "Then look up again (press l) and resume (a, then r). The approval \
                 applies if the look-up's result is the same."
                    .to_owned(),
            ]
        }
        PlanDialogOperatorChoice::Approve => {
            vec![
                "Your approval changed nothing yet. The requester must look the payment up \
                 again and run the plan."
                    .to_owned(),
            ]
        }
        PlanDialogOperatorChoice::Refuse => {
            vec!["The plan cannot be run now. The requester is notified.".to_owned()]
        }
        PlanDialogOperatorChoice::TakeBack => {
            vec!["The request can no longer be approved. You can make a new one.".to_owned()]
        }
        PlanDialogOperatorChoice::Act | PlanDialogOperatorChoice::BreakGlass => Vec::new(),
    };
    lines.iter().map(indented_line).collect()
}
