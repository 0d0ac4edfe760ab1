//! The approval requests on the Log screen: pending ones first, then those of the last hour.

use crate::data::ConsoleData;
use crate::ui::widgets::rows::styled_span;
use crate::ui::widgets::table::Column;
use crate::ui::{Line, Span, StyleRole};
use guard::action::action_label;
use guard::approval::{ApprovalRequest, ApprovalState};
use monitor::approvals::group_plan_summary;
use monitor::snapshot::Snapshot;
use payments::ids::ApprovalId;
use payments::time::{Now, Seconds, age, format_duration, format_time_of_day};

/// The time for which a closed approval request stays on the screen.
const CLOSED_APPROVAL_DISPLAY_TIME: Seconds = Seconds(3_600);
/// The maximum number of closed approval requests shown. The audit log below them has them all.
const MAX_CLOSED_APPROVALS_SHOWN: usize = 4;

pub const APPROVAL_COLUMNS: &[Column] = &[
    Column::for_text("STATE", 9, 0),
    Column::for_text("ACTION", 12, 2).with_max_width(21),
    Column::for_ids("PAYMENTS", 16, 1).with_max_width(40),
    Column::for_numbers("AMOUNT", 11, 0).with_max_width(16),
    Column::for_text("ASKED BY", 8, 1).with_max_width(14),
    Column::for_text("AGE", 6, 4),
    Column::for_text("EXPIRES", 9, 0),
    Column::for_text("TICKET", 9, 5).with_max_width(12),
];

/// Returns the ids of the approval requests to show, those that expire soonest first.
pub fn sorted_approval_request_ids(snapshot: &Snapshot) -> Vec<ApprovalId> {
    let Some(all) = snapshot.approvals.value() else {
        return Vec::new();
    };
    let mut waiting: Vec<&ApprovalRequest> = all
        .iter()
        .filter(|one| one.state == ApprovalState::Waiting)
        .collect();
    waiting.sort_by_key(|one| (one.expires_at, one.number));
    let recent = |one: &&ApprovalRequest| {
        one.state != ApprovalState::Waiting
            && age(one.decided_at.unwrap_or(one.at), snapshot.db_now) < CLOSED_APPROVAL_DISPLAY_TIME
    };
    let mut over: Vec<&ApprovalRequest> = all.iter().filter(recent).collect();
    over.sort_by_key(|one| std::cmp::Reverse((one.decided_at.unwrap_or(one.at), one.number)));
    waiting
        .into_iter()
        .chain(over.into_iter().take(MAX_CLOSED_APPROVALS_SHOWN))
        .map(|one| one.number)
        .collect()
}

pub fn find_approval_request(data: &ConsoleData, number: ApprovalId) -> Option<&ApprovalRequest> {
    data.snapshot()?
        .approvals
        .value()?
        .iter()
        .find(|one| one.number == number)
}

pub fn approval_request_cells(
    data: &ConsoleData,
    request: &ApprovalRequest,
    now: Now,
) -> Vec<Span> {
    let own = request.is_from_current_operator(&data.setup.context);
    let (sign, role) = match request.state {
        ApprovalState::Waiting if !own => (" !", StyleRole::Caution),
        ApprovalState::Approved if own => (" !", StyleRole::Caution),
        ApprovalState::Waiting => (" i", StyleRole::Info),
        ApprovalState::Approved
        | ApprovalState::Refused
        | ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed
        | ApprovalState::Used => ("  ", StyleRole::Normal),
    };
    let until = match request.state {
        ApprovalState::Waiting => format_time_of_day(request.expires_at),
        ApprovalState::Approved => request
            .act_until
            .map_or_else(|| "?".to_owned(), format_time_of_day),
        ApprovalState::Refused
        | ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed
        | ApprovalState::Used => "-".to_owned(),
    };
    let (action, payments, money) = if let Some(plan) = group_plan_summary(request) {
        let (count, money) = plan.planned_count_and_amount();
        ("resume", format!("{count} payments"), money.to_string())
    } else {
        let money = request.money.as_ref().map(ToString::to_string);
        let money = money.unwrap_or_else(|| "?".to_owned());
        (
            action_label(&request.action),
            data.payment_display_label(&request.id),
            money,
        )
    };
    vec![
        styled_span(role, sign),
        styled_span(role, request.state.as_str()),
        styled_span(StyleRole::Normal, action),
        styled_span(StyleRole::Normal, payments),
        styled_span(StyleRole::Normal, money),
        styled_span(
            StyleRole::Normal,
            if own {
                "you".to_owned()
            } else {
                request.operator.to_string()
            },
        ),
        styled_span(
            StyleRole::Normal,
            format_duration(age(request.at, data.database_time_for_ages(now))),
        ),
        styled_span(StyleRole::Normal, until),
        styled_span(
            StyleRole::Normal,
            request.ticket.clone().unwrap_or_else(|| "-".to_owned()),
        ),
    ]
}

/// Returns the details of the approval request under the cursor.
pub fn approval_request_detail_lines(request: &ApprovalRequest) -> Vec<Line> {
    vec![
        Line::new(StyleRole::Dim, " state: ").append_plain(format!("{}.", request.outcome_text())),
        Line::new(StyleRole::Dim, " reason: ").append_plain(request.reason.clone()),
        Line::plain(" ")
            .append_styled(StyleRole::Key, "Enter")
            .append_plain(if request.state == ApprovalState::Waiting {
                " opens the request, to approve or refuse it."
            } else {
                " opens the request."
            }),
    ]
}
