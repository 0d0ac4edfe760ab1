//! The approval requests on the Log screen: pending ones first, then those of the last hour.

use crate::ui::widgets::rows::span;
use crate::ui::widgets::table::Column;
use crate::ui::{Line, Role, Span};
use crate::world::World;
use guard::action::step_label;
use guard::approval::{ApprovalRequest, ApprovalState};
use monitor::approvals::whole_plan;
use monitor::snapshot::Snapshot;
use payments::ids::ApprovalId;
use payments::time::{Now, Seconds, age, clock, format_duration};

/// The time for which a closed request stays on the screen.
const RECENT: Seconds = Seconds(3_600);
/// The maximum number of closed requests shown. The audit log below has all of them.
const MOST_OVER: usize = 4;

pub const COLUMNS: &[Column] = &[
    Column::text("STATE", 9, 0),
    Column::text("ACTION", 12, 2).up_to(21),
    Column::ids("PAYMENTS", 16, 1).up_to(40),
    Column::numbers("AMOUNT", 11, 0).up_to(16),
    Column::text("ASKED BY", 8, 1).up_to(14),
    Column::text("AGE", 6, 4),
    Column::text("EXPIRES", 9, 0),
    Column::text("TICKET", 9, 5).up_to(12),
];

/// Returns the requests to show, those that expire soonest first.
pub fn order(snapshot: &Snapshot) -> Vec<ApprovalId> {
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
            && age(one.decided_at.unwrap_or(one.at), snapshot.db_now) < RECENT
    };
    let mut over: Vec<&ApprovalRequest> = all.iter().filter(recent).collect();
    over.sort_by_key(|one| std::cmp::Reverse((one.decided_at.unwrap_or(one.at), one.number)));
    waiting
        .into_iter()
        .chain(over.into_iter().take(MOST_OVER))
        .map(|one| one.number)
        .collect()
}

pub fn request(world: &World, number: ApprovalId) -> Option<&ApprovalRequest> {
    world
        .snapshot()?
        .approvals
        .value()?
        .iter()
        .find(|one| one.number == number)
}

pub fn cells(world: &World, request: &ApprovalRequest, now: Now) -> Vec<Span> {
    let own = request.is_of(&world.setup.context);
    let (sign, role) = match request.state {
        ApprovalState::Waiting if !own => (" !", Role::Caution),
        ApprovalState::Approved if own => (" !", Role::Caution),
        ApprovalState::Waiting => (" i", Role::Info),
        ApprovalState::Approved
        | ApprovalState::Refused
        | ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed
        | ApprovalState::Used => ("  ", Role::Normal),
    };
    let until = match request.state {
        ApprovalState::Waiting => clock(request.expires_at),
        ApprovalState::Approved => request.act_until.map_or_else(|| "?".to_owned(), clock),
        ApprovalState::Refused
        | ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed
        | ApprovalState::Used => "-".to_owned(),
    };
    let (action, payments, money) = if let Some(plan) = whole_plan(request) {
        let (count, money) = plan.total();
        ("resume", format!("{count} payments"), money.to_string())
    } else {
        let money = request.money.as_ref().map(ToString::to_string);
        let money = money.unwrap_or_else(|| "?".to_owned());
        (
            step_label(&request.action),
            world.name_of(&request.id),
            money,
        )
    };
    vec![
        span(role, sign),
        span(role, request.state.as_str()),
        span(Role::Normal, action),
        span(Role::Normal, payments),
        span(Role::Normal, money),
        span(
            Role::Normal,
            if own {
                "you".to_owned()
            } else {
                request.operator.to_string()
            },
        ),
        span(
            Role::Normal,
            format_duration(age(request.at, world.db_now(now))),
        ),
        span(Role::Normal, until),
        span(
            Role::Normal,
            request.ticket.clone().unwrap_or_else(|| "-".to_owned()),
        ),
    ]
}

/// Returns the details of the request under the cursor.
pub fn detail_lines(request: &ApprovalRequest) -> Vec<Line> {
    vec![
        Line::new(Role::Dim, " state: ").then(format!("{}.", request.outcome_text())),
        Line::new(Role::Dim, " reason: ").then(request.reason.clone()),
        Line::plain(" ")
            .and(Role::Key, "Enter")
            .then(if request.state == ApprovalState::Waiting {
                " opens the request, to approve or refuse it."
            } else {
                " opens the request."
            }),
    ]
}
