//! The panel of what has happened lately: changes to the service, and what operators have done.

use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::{Line, StyleRole};
use monitor::approvals::describe_requested_action;
use monitor::cause;
use monitor::snapshot::Snapshot;
use payments::time::{Instant, format_hh_mm_dated_unless_today};

struct Event {
    at: Instant,
    what: Line,
}

impl Event {
    fn by(operator: &str, at: Instant, what: &str) -> Self {
        Self {
            at,
            what: Line::new(StyleRole::Info, operator).append_plain(format!(" {what}")),
        }
    }
}

/// Returns one line for each event, newest first.
pub fn lines(snapshot: &Snapshot) -> Vec<Line> {
    let mut lines = Vec::new();
    lines.extend(
        snapshot
            .log
            .not_known_reason()
            .map(|why| data_unavailable_line("the audit log", why)),
    );
    lines.extend(
        snapshot
            .changes
            .not_known_reason()
            .map(|why| data_unavailable_line("the changes", why)),
    );
    let mut events = events(snapshot);
    events.sort_by_key(|event| std::cmp::Reverse(event.at));
    for event in events {
        let at = format_hh_mm_dated_unless_today(event.at, snapshot.db_now);
        lines.push(Line::new(StyleRole::Dim, format!("{at} ")).append_line(event.what));
    }
    lines
}

fn events(snapshot: &Snapshot) -> Vec<Event> {
    let mut events = Vec::new();
    for change in cause::non_routine_change_events(snapshot) {
        let what =
            Line::new(StyleRole::Dim, format!("{} ", change.kind)).append_plain(&change.what);
        events.push(Event {
            at: change.at,
            what,
        });
    }
    for work in snapshot.work_done() {
        events.extend(
            work.describe()
                .map(|what| Event::by(&work.operator, work.last_at, &what)),
        );
    }
    for logged in snapshot.details.work.documents(snapshot.db_now) {
        events.push(Event::by(
            &logged.operator,
            logged.at,
            &logged.document.describe(),
        ));
    }
    for request in snapshot.approvals.value().into_iter().flatten() {
        let what = format!("asked to {}", describe_requested_action(request));
        events.push(Event::by(request.operator.as_str(), request.at, &what));
    }
    events
}
