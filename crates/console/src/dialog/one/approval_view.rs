//! Draws the approval steps: a plan's approval state, the request, and what to do next.

use super::One;
use super::view::{describe_plan, expiry};
use crate::dialog::second::{Answering, PlanGoal, Second};
use crate::dialog::steps::row;
use crate::texts::NEEDS_APPROVAL;
use crate::ui::{Line, Role};
use guard::approval::{ApprovalProgress, ApprovalRequest, ApprovalState, Need};
use guard::plan::OperatorInput;
use guard::plan::{Plan, Refused};
use payments::policy::Context;
use payments::record::Record;
use payments::time::{Now, clock};

fn indented(text: impl AsRef<str>) -> Line {
    Line::plain(format!("   {}", text.as_ref()))
}

/// Returns the approval state of the operator's own plan. It is shown first, above the plan.
pub fn standing_lines(standing: &ApprovalProgress) -> Vec<Line> {
    let mut lines = match standing {
        ApprovalProgress::NotNeeded => return Vec::new(),
        ApprovalProgress::ToAsk { why, last } => {
            let mut lines =
                vec![Line::new(Role::Caution, format!(" ! {NEEDS_APPROVAL} ")).then(why.clone())];
            if let Some(last) = last {
                lines.push(indented(format!(
                    "Previous request {}: {}. {}",
                    last.number,
                    last.outcome_text(),
                    last.next_step_text()
                )));
            }
            lines
        }
        ApprovalProgress::Waits(request) => {
            let mut lines = vec![
                Line::new(Role::Info, " i ").then(format!(
                    "{} {}.",
                    request.number,
                    request.outcome_text()
                )),
                indented(format!(
                    "The approver types :approve {} or opens tab 8. {}",
                    request.plan_hash.short(),
                    request.next_step_text()
                )),
            ];
            lines.push(match request.break_glass_from {
                Some(from) => Line::plain("   ").and(Role::Key, "b").then(format!(
                    "  from {}: act without approval in an incident. This is logged in red.",
                    clock(from)
                )),
                None => {
                    indented("Break-glass is not available, so this plan must wait for approval.")
                }
            });
            lines.push(
                Line::plain("   ")
                    .and(Role::Key, "w")
                    .then("  opens the request, where you can withdraw it."),
            );
            lines
        }
        ApprovalProgress::Approved(request) => {
            vec![Line::new(Role::Good, "ok ").then(format!(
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
pub fn onward_lines(plan: &Plan, standing: &ApprovalProgress, now: Now) -> Vec<Line> {
    match standing {
        ApprovalProgress::NotNeeded | ApprovalProgress::Approved(_) => vec![expiry(plan, now)],
        ApprovalProgress::ToAsk { .. } => vec![
            Line::new(Role::Key, "Enter")
                .then(" asks for your reason, then for approval. Asking changes nothing."),
            expiry(plan, now),
        ],
        ApprovalProgress::Waits(_) => {
            vec![
                Line::new(Role::Key, "Enter")
                    .then(" closes this page. The plan keeps waiting for approval."),
            ]
        }
    }
}

/// Returns the operator's newest request for the record, shown beside a refused plan.
pub fn last_lines(second: &Second) -> Vec<Line> {
    match second {
        Second::Last(request) => vec![
            Line::empty(),
            Line::new(Role::Info, " i ").then(format!(
                "{}: {}.",
                request.number,
                request.outcome_text()
            )),
            indented(request.next_step_text()),
        ],
        Second::Nobody | Second::Own(_) | Second::Reading(_) => Vec::new(),
    }
}

/// Returns the warning above the break-glass steps.
pub fn glass_lines(one: &One) -> Vec<Line> {
    let (PlanGoal::BreakGlass, Second::Own(ApprovalProgress::Waits(request))) =
        (one.way, &one.second)
    else {
        return Vec::new();
    };
    vec![
        Line::new(Role::Critical, "!! BREAK GLASS  Nobody approved this.")
            .then(" You are about to mark the payment as paid, based only on your own look-up."),
        Line::new(
            Role::Critical,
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
pub fn send_lines(input: &OperatorInput, plan: &Plan, context: &Context, now: Now) -> Vec<Line> {
    let short = plan.hash().short();
    let (reason, ticket) = (input.reason.trim(), input.ticket.trim());
    vec![
        Line::new(Role::Heading, "NOTHING IS CHANGED.").then(format!(
            " The approver receives all of plan {short}, exactly as you read it, with"
        )),
        row("YOUR REASON", reason),
        row("YOUR TICKET", ticket),
        row(
            "WHO CAN APPROVE",
            format!(
                "an approver with their own database user; never {} or database user {}",
                context.operator, context.role
            ),
        ),
        row(
            "WHAT THEY DO",
            "read the plan, look up the payment themselves, and approve or refuse",
        ),
        row(
            "TIME LIMIT",
            "the approver has 30 minutes to decide, unless your database sets another limit",
        ),
        row(
            "AFTER APPROVAL",
            "look the payment up again and act within 2 minutes (the default limit)",
        ),
        Line::empty(),
        Line::new(Role::Key, "Enter")
            .then(" sends the request, after rereading the record. Esc cancels."),
        expiry(plan, now),
    ]
}

/// Shows an approval request: the requester, the reason, the available decisions and the whole
/// plan.
pub fn request_lines(answering: &Answering, context: &Context) -> Vec<Line> {
    let request = &answering.request;
    let mut lines = vec![
        Line::new(role_of(request.state), sign_of(request.state))
            .and(
                role_of(request.state),
                format!(
                    "{} {}. ",
                    request.number,
                    request.state.as_str().to_uppercase()
                ),
            )
            .then(format!("{}: {}.", what_of(request), request.outcome_text())),
        row(
            "ASKED BY",
            format!(
                "{} (database user {})",
                request.operator, request.session_user
            ),
        ),
        row("REASON", request.reason.clone()),
        row(
            "TICKET",
            request.ticket.clone().unwrap_or_else(|| "none".to_owned()),
        ),
    ];
    if request.state == ApprovalState::Waiting {
        lines.push(row("YOUR LOOK-UP", answering.looked_up.clone()));
        lines.extend(answers(answering, context));
    } else {
        lines.push(indented(if request.is_of(context) {
            request.next_step_text()
        } else {
            "This request can no longer be approved or refused."
        }));
    }
    lines.push(Line::empty());
    match &request.plan {
        None => lines.push(
            Line::new(Role::Unknown, " ? NOT KNOWN")
                .then("  The plan cannot be read, so it cannot be approved."),
        ),
        Some(plan) => {
            lines.extend(describe_plan(&plan.hash, &plan.promises, &plan.wording));
            if let Need::Yes(why) = &plan.need {
                lines.push(row("WHY IT NEEDS APPROVAL", why.clone()));
            }
            lines.extend(record_lines(&plan.record));
        }
    }
    lines.push(row("PLAN HASH", request.plan_hash.to_string()));
    lines
}

fn answers(answering: &Answering, context: &Context) -> Vec<Line> {
    let request = &answering.request;
    let off = |line: Line, refused: &Refused| {
        line.and(Role::Caution, "  off: ").then(refused.to_string())
    };
    let key = |key: &str, does: &str| {
        Line::new(Role::Key, format!("{key}  ")).and(Role::Heading, does.to_owned())
    };
    let yes = key("A", "approve");
    let no = key("R", "refuse");
    if let (Err(yes), Some(no)) = (&answering.yes, &answering.no)
        && yes == no
    {
        let mut lines = vec![off(key("A R", "approve, refuse"), no)];
        if request.is_of(context) && answering.back.is_none() {
            lines.push(key("w", "withdraw").then("  then press Enter"));
        }
        return lines;
    }
    vec![
        match &answering.yes {
            Ok(_) => yes.then("  then type the confirmation phrase"),
            Err(refused) => off(yes, refused),
        },
        match &answering.no {
            None => no.then("   then press Enter; a reason is optional"),
            Some(refused) => off(no, refused),
        },
    ]
}

fn record_lines(record: &Record) -> Vec<Line> {
    let or = |text: Option<String>| text.unwrap_or_else(|| "not known".to_owned());
    vec![
        row("RECORD", record.id.to_string()),
        row("AMOUNT", or(record.money.as_ref().map(ToString::to_string))),
        row(
            "PAYMENT",
            format!(
                "{} ({}), order {}",
                or(record.payment.as_ref().map(ToString::to_string)),
                or(record.payment_status.as_ref().map(ToString::to_string)),
                or(record.order.as_ref().map(ToString::to_string))
            ),
        ),
        row(
            "STATE WHEN REQUESTED",
            format!(
                "{}, stuck at {}, attempt {}, version {}",
                record.status,
                or(record.recovery_point.as_ref().map(ToString::to_string)),
                or(record.attempt.map(|attempt| attempt.0.to_string())),
                record.version.short()
            ),
        ),
    ]
}

/// Describes the action and the amount that the database has for it.
fn what_of(request: &ApprovalRequest) -> String {
    match &request.money {
        Some(money) => format!("{} {money}", request.action),
        None => format!("{}, amount not known", request.action),
    }
}

fn sign_of(state: ApprovalState) -> &'static str {
    match state {
        ApprovalState::Waiting => " i ",
        ApprovalState::Approved | ApprovalState::Used => "ok ",
        ApprovalState::Refused
        | ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed => " ! ",
    }
}

fn role_of(state: ApprovalState) -> Role {
    match state {
        ApprovalState::Waiting => Role::Info,
        ApprovalState::Approved | ApprovalState::Used => Role::Good,
        ApprovalState::Refused
        | ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed => Role::Caution,
    }
}

/// Returns the next steps after an approval request was made or decided.
pub fn next_lines(way: PlanGoal, asked: Option<&ApprovalRequest>) -> Vec<Line> {
    let lines: Vec<String> = match way {
        PlanGoal::Ask => {
            let number = asked.map_or_else(
                || "the request".to_owned(),
                |request| request.number.to_string(),
            );
            let hash = asked.map_or_else(|| "HASH".to_owned(), |request| request.plan_hash.short());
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
        PlanGoal::Approve => {
            vec![
                "Your approval changed nothing yet. The requester must look the payment up \
                 again and run the plan."
                    .to_owned(),
            ]
        }
        PlanGoal::Refuse => {
            vec!["The plan cannot be run now. The requester is notified.".to_owned()]
        }
        PlanGoal::TakeBack => {
            vec!["The request can no longer be approved. You can make a new one.".to_owned()]
        }
        PlanGoal::Act | PlanGoal::BreakGlass => Vec::new(),
    };
    lines.iter().map(indented).collect()
}
