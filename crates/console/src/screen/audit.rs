//! Tab 8, Log: the approval requests and the append-only audit log.
//!
//! ```text
//!    STATE    ACTION        PAYMENTS          AMOUNT      ASKED BY  EXPIRES
//!  ! waiting  mark as paid  shop-eu/…7Q4K-91  EUR 128.40  kim       14:33:27Z
//!    TIME       WHO    WHAT          TARGET            RESULT
//!    14:03:41Z  dana   mark as paid  shop-eu/…7Q4K-91  done
//! ```

use ratatui::layout::Rect;

use crate::keys::keymap::Motion;
use crate::keys::keymap::RowCommand;
use crate::list::Cursor;
use crate::list::{ListState, Reading};
use crate::out::{Open, Out};
use crate::place::{Focus, ScreenId};
use crate::retry_text;
use crate::sheet::Sheet;
use crate::tab::{Name, Screen};
use crate::ui::layout::{bottom, top};
use crate::ui::widgets::panel::wrapped;
use crate::ui::widgets::rows::{self, not_known, sentence};
use crate::ui::widgets::table::Form;
use crate::ui::{Canvas, Line, Role};
use crate::world::World;
use monitor::approvals::waiting;
use monitor::snapshot::Snapshot;
use payments::ids::{ApprovalId, LogId, RecordId};
use payments::time::{Now, age, format_duration};

mod asked;
mod entries;

const NAME: Name = Name {
    id: ScreenId::LOG,
    titles: ["Log", "Log"],
    word: "audit",
    says: "Log: approval requests, and who did or tried what",
    queries: &[
        "get_approvals",
        "get_requests",
        "get_log",
        "get_handed_over",
    ],
};

/// One line of the screen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Row {
    /// A request for approval.
    Asked(ApprovalId),
    /// An entry of the audit log.
    Logged(LogId),
}

/// Requests, entries and the cursor.
#[derive(Debug, Clone, Default)]
pub struct AuditScreenState {
    /// Requests first, then entries.
    pub list: ListState<Row>,
}

impl Screen for AuditScreenState {
    fn name(&self) -> Name {
        NAME
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    /// Moves the cursor to the newest row, because an old position would hide what happened since.
    fn focus(&mut self, _: &World, _: Focus) {
        self.list.go(Motion::First, 1);
    }

    fn sheet(&self, world: &World, _: Now) -> Option<Sheet> {
        Some(Sheet::from_table(
            "log",
            entries::COLUMNS,
            world.snapshot()?.log.value()?.iter().map(entries::cells),
        ))
    }

    fn target(&self, world: &World) -> Option<RecordId> {
        match *self.list.cursor()? {
            Row::Asked(number) => Some(asked::request(world, number)?.id.clone()),
            Row::Logged(id) => entries::entry(world, id)?.target.clone(),
        }
    }

    /// Returns the number of plans that wait for approval.
    fn count(&self, world: &World) -> (String, Role) {
        let waits = world
            .snapshot()
            .and_then(waiting)
            .map_or(0, |waiting| waiting.len());
        if waits == 0 {
            (String::new(), Role::Normal)
        } else {
            (waits.to_string(), Role::Caution)
        }
    }

    fn sync(&mut self, world: &World, reading: Reading) {
        let Some(snapshot) = world.snapshot() else {
            return;
        };
        let requests = asked::order(snapshot).into_iter().map(Row::Asked);
        let log = snapshot.log.value().into_iter().flatten();
        // Show new requests and the operator's own entries at once, because someone is waiting for
        // them.
        let own = log
            .clone()
            .filter(|entry| entry.operator.as_ref() == Some(&world.setup.context.operator));
        let mut awaited = requests
            .clone()
            .chain(own.map(|entry| Row::Logged(entry.id)));
        let reading = if awaited.all(|row| self.list.order().contains(&row)) {
            reading
        } else {
            Reading::No
        };
        self.list.sync(
            requests
                .chain(log.map(|entry| Row::Logged(entry.id)))
                .collect(),
            reading,
        );
    }

    fn on_command(&mut self, world: &World, command: RowCommand, _: Now) -> Option<Out> {
        let (RowCommand::Enter, Row::Asked(number)) = (command, self.list.cursor()?) else {
            return None;
        };
        Some(Open::Approval(self.target(world)?, *number).into())
    }

    fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let Some(snapshot) = world.snapshot() else {
            canvas.line(
                area,
                &not_known("the audit log", "no data from the database yet"),
            );
            return;
        };
        let state = &self.list;
        let mut lines = vec![
            Line::plain(
                " Audit log: append-only, newest first. Times are from the database's clock.",
            ),
            escalated(world, snapshot, now),
        ];
        lines.extend(retry_text::list_lines(world, now));
        if let Some(why) = snapshot.approvals.unanswered() {
            lines.push(not_known("pending approval requests", why));
        }
        lines.extend(rows::arrived(state.arrived(), "entry", "entries"));
        let rest = sentence(canvas, area, &lines);
        let requests: Vec<Row> = state
            .order()
            .iter()
            .copied()
            .filter(|row| matches!(row, Row::Asked(_)))
            .collect();
        let log: Vec<Row> = state
            .order()
            .iter()
            .copied()
            .filter(|row| matches!(row, Row::Logged(_)))
            .collect();
        let (body, detail) = bottom(rest, if rest.height > 10 { 6 } else { 0 });
        let (first, second) = top(
            body,
            room_for(requests.len(), body.height, rows::form(area)),
        );
        let at = state.position();
        let request = |row: &Row| match row {
            Row::Asked(number) => {
                asked::request(world, *number).map(|one| asked::cells(world, one, now))
            }
            Row::Logged(_) => None,
        };
        if !requests.is_empty() {
            let inside = top(first, first.height.saturating_sub(1)).0;
            rows::draw(
                canvas,
                inside,
                asked::COLUMNS,
                (&requests, at.filter(|at| *at < requests.len())),
                request,
            );
        }
        if snapshot.log.value().is_none() {
            rows::instead(canvas, second, "the audit log", snapshot.log.why_not());
        } else if log.is_empty() {
            canvas.line(
                second,
                &Line::plain("   The audit log has no actions or refusals yet."),
            );
        } else {
            let entry = |row: &Row| match row {
                Row::Logged(id) => entries::entry(world, *id).map(|one| entries::shown(world, one)),
                Row::Asked(_) => None,
            };
            let selected = at.and_then(|at| at.checked_sub(requests.len()));
            let columns = entries::COLUMNS.get(1..).unwrap_or_default();
            rows::draw(canvas, second, columns, (&log, selected), entry);
        }
        let message = match state.cursor() {
            Some(Row::Asked(number)) => asked::request(world, *number).map(asked::detail_lines),
            Some(Row::Logged(id)) => entries::entry(world, *id).map(entries::detail_lines),
            None => None,
        };
        if let Some(message) = message {
            let mut lines = vec![Line::empty()];
            lines.extend(wrapped(&message, usize::from(detail.width), canvas));
            canvas.lines(detail, &lines);
        }
    }
}

/// Returns the height for the requests, their header and a gap, up to half of the space.
fn room_for(requests: usize, height: u16, form: Form) -> u16 {
    if requests == 0 {
        return 0;
    }
    let rows = u16::try_from(requests).unwrap_or(u16::MAX);
    let wanted = match form {
        Form::Rows => rows.saturating_add(2),
        Form::Cards => rows.saturating_mul(2).saturating_add(1),
    };
    wanted.min((height / 2).max(4))
}

fn escalated(world: &World, snapshot: &Snapshot, now: Now) -> Line {
    match snapshot.escalated.value() {
        None => not_known(
            "what was escalated",
            snapshot.escalated.why_not().unwrap_or_default(),
        ),
        Some(list) if list.is_empty() => Line::new(Role::Dim, " No escalation is waiting."),
        Some(list) => {
            let oldest = list.iter().map(|h| h.at).min();
            let oldest = oldest.map_or_else(String::new, |at| {
                format!(", oldest {}", format_duration(age(at, world.db_now(now))))
            });
            let first = list.first().map_or_else(String::new, |h| {
                let owner = h
                    .owner
                    .as_ref()
                    .map_or_else(|| "anyone".into(), ToString::to_string);
                format!(
                    " {} from {} to {owner}: {}",
                    world.name_of(&h.id),
                    h.by,
                    h.note
                )
            });
            Line::new(
                Role::Caution,
                format!(" ! {} escalated and not claimed{oldest}.", list.len()),
            )
            .then(first)
        }
    }
}
