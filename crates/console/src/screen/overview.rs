//! Tab 1, Overview: what is wrong, its trend, since when, why, and what to do.
//!
//! ```text
//!  !! 6 PAYMENTS STUCK   Customers may have been charged.
//!     EUR 362.80 · JPY 25,200      since 06:02:19Z (37 s)      6 of them in the last minute
//!  AT LABPAY
//!    4 charged but not recorded   EUR 362.80
//!    2 declined                   JPY 25,200
//!  WHY
//!  > 6 payments   pod-b was killed after calling labpay
//!  DO   F  resume 6: mark 4 as paid, 2 as failed
//! ```

use ratatui::layout::Rect;

use crate::effect::Effect;
use crate::keys::keymap::RowCommand;
use crate::list::Cursor;
use crate::list::{ListState, Reading};
use crate::out::{Go, Open, Out};
use crate::place::ScreenId;
use crate::place::{Focus, Place};
use crate::tab::{Name, Screen};
use crate::ui::layout::{inset, left, top};
use crate::ui::widgets::table;
use crate::ui::{Canvas, Line, Role};
use crate::world::World;
use crate::world::latest_poll::Freshness;
use crate::world::open_payments::Selection;
use axis::Axis;
use monitor::alarm::Level;
use payments::ids::{ApprovalId, RecordId};
use payments::query::Window;
use payments::time::{Now, Seconds};

mod axis;
mod charts;
mod lost;
pub mod next_step;
mod signals;
mod story;

const NAME: Name = Name {
    id: ScreenId::OVERVIEW,
    titles: ["Overview", "Overview"],
    word: "overview",
    says: "Overview: what is wrong, since when, why, and what to do",
    queries: &[
        "get_pulse",
        "get_rates",
        "get_providers",
        "get_recoverer",
        "get_changes",
        "get_approvals",
    ],
};

/// The target that Enter opens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item {
    Payments(Selection),
    Payment(RecordId),
    Approval(RecordId, ApprovalId),
    /// The rows that violate a rule.
    Rule(String),
    Screen(ScreenId),
}

/// A line and the item that it opens.
#[derive(Debug, Clone, Default)]
struct Row {
    line: Line,
    item: Option<Item>,
}

#[derive(Debug, Clone, Default)]
pub struct OverviewScreenState {
    pub list: ListState<Item>,
    /// The item on which the cursor stands until the operator moves it.
    suggested: Option<Item>,
}

/// The minimum width at which the charts are shown beside the signals.
const WIDE: u16 = 100;
/// The width of the signals table.
const SIGNALS: u16 = 50;

impl Screen for OverviewScreenState {
    fn name(&self) -> Name {
        NAME
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn sync(&mut self, world: &World, _: Reading) {
        // A cursor that was never moved follows the next step, or else stays on the worst item.
        let was_moved = self.list.cursor() != self.suggested.as_ref();
        let items = story::items(world);
        let next = next_step::next_step(world, &world.split()).and_then(|step| step.item);
        self.suggested = next.or_else(|| items.first().cloned());
        let is_kept = was_moved && self.list.cursor().is_some_and(|one| items.contains(one));
        self.list.sync(items, Reading::No);
        if let Some(item) = self.suggested.as_ref().filter(|_| !is_kept) {
            self.list.select(item);
        }
    }

    fn focus(&mut self, world: &World, _: Focus) {
        *self = Self::default();
        self.sync(world, Reading::No);
    }

    fn on_command(&mut self, world: &World, command: RowCommand, now: Now) -> Option<Out> {
        Some(match (command, self.list.cursor().cloned()) {
            (RowCommand::Enter, Some(Item::Payments(selection))) => {
                Go::Into(list_of(world, &selection), Focus::Payments(selection)).into()
            }
            (RowCommand::Enter, Some(Item::Payment(id))) => {
                Out::to(Place::Record(id, ScreenId::OVERVIEW))
            }
            (RowCommand::Enter, Some(Item::Approval(id, number))) => {
                Open::Approval(id, number).into()
            }
            (RowCommand::Enter, Some(Item::Rule(id))) => {
                Go::Into(ScreenId::RULES, Focus::Rule(id)).into()
            }
            (RowCommand::Enter, Some(Item::Screen(id))) => Go::Into(id, Focus::Whole).into(),
            (RowCommand::Enter, None) => Out::info(
                "There is nothing to open here. Press 2 to 8 for the other tabs.",
                now,
            ),
            (RowCommand::LookUpAll, _) => match world.snapshot().map(|_| world.waiting())? {
                waiting if waiting.is_empty() => Out::info("No payment needs a look-up.", now),
                waiting => Open::LookUp(world.to_look_up(waiting.into_iter())).into(),
            },
            (RowCommand::FinishAll, _) => Open::Group(world.to_resume()).into(),
            _ => return None,
        })
    }

    fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let rows = story::rows(world, usize::from(area.width), now);
        let is_lost = matches!(world.freshness(now), Freshness::Lost(_));
        let Some((snapshot, assessment)) = world.assessed().filter(|_| !is_lost) else {
            let taken = self.story(
                rows,
                canvas,
                top(area, area.height.saturating_sub(6).max(area.height / 2)).0,
            );
            return lost::connection(world, canvas, top(area, taken + 1).1, now);
        };
        let (rest, at) = (
            top(area, self.story(rows, canvas, area)).1,
            world.db_now(now),
        );
        let axis = Axis::for_incident(assessment.shown().first().and_then(|alarm| alarm.since), at);
        let rest = inset(top(rest, u16::from(rest.height > 8)).1);
        // Without records or responses, the signals would only repeat the summary.
        let has_signals =
            world.has_records() || snapshot.rates.value().is_some() || assessment.waiting.is_none();
        if area.width >= WIDE && rest.height > 8 {
            let signals = if has_signals { SIGNALS } else { 0 };
            let (left, right) = left(rest, rest.width.saturating_sub(signals));
            let role = if assessment.level == Level::Ok {
                Role::Dim
            } else {
                Role::Caution
            };
            if charts::has_data(world, snapshot) {
                charts::view(world, snapshot, (axis, role), canvas, left);
                signals::view(world, snapshot, axis, canvas, right);
            } else if has_signals {
                signals::view(world, snapshot, axis, canvas, rest);
            }
        } else if rest.height > 2 && has_signals {
            signals::view(world, snapshot, axis, canvas, rest);
        }
    }
}

impl OverviewScreenState {
    /// Draws the summary and returns its height. If it does not fit, it drops its empty rows and
    /// then scrolls with the cursor.
    fn story(&self, mut rows: Vec<Row>, canvas: &mut Canvas<'_>, area: Rect) -> u16 {
        let is_on = |row: &Row| row.item.is_some() && row.item.as_ref() == self.list.cursor();
        let room = usize::from(area.height);
        if rows.len() > room {
            rows.retain(|row| !row.line.plain_text().is_empty());
        }
        if rows.len() > room && self.list.position() > Some(0) {
            let below = rows
                .iter()
                .rposition(is_on)
                .map_or(0, |last| (last + 4).saturating_sub(room));
            rows.drain(..below.min(rows.len() - room));
        }
        if rows.len() > room {
            let more = rows.drain(room.saturating_sub(1)..).len();
            rows.push(Row {
                line: Line::new(Role::Dim, format!("   {more} more rows below")),
                item: None,
            });
        }
        let (first, hint) = (
            rows.iter().position(is_on),
            Line::new(Role::Key, " Enter").and(Role::Dim, " shows them "),
        );
        for (at, (place, row)) in area.rows().zip(rows.iter().enumerate()) {
            if is_on(row) {
                canvas.tint(at, Role::Selected);
            }
            canvas.line(
                at,
                &table::mark(first == Some(place)).join(row.line.clone()),
            );
            if first == Some(place)
                && matches!(
                    row.item,
                    Some(Item::Payments(_) | Item::Rule(_) | Item::Screen(_))
                )
                && !row.line.plain_text().contains("Enter")
                && row.line.width(canvas.charset()) + 22 < usize::from(area.width)
            {
                canvas.line_right(at, &hint);
            }
        }
        u16::try_from(rows.len()).unwrap_or(area.height)
    }
}

/// Returns the list that shows these payments.
fn list_of(world: &World, selection: &Selection) -> ScreenId {
    let selected = world.selected(selection);
    let stuck = world.snapshot().and_then(|snapshot| snapshot.stuck.value());
    let is_stuck = stuck.is_some_and(|stuck| stuck.iter().any(|record| selected.contains(&record)));
    if is_stuck {
        ScreenId::STUCK
    } else {
        ScreenId::UNKNOWN
    }
}

/// Returns the summary as text, for copying.
pub fn sentence(world: &World, now: Now) -> String {
    let rows = story::rows(world, usize::MAX, now);
    let words: Vec<String> = rows
        .iter()
        .map(|row| row.line.plain_text().trim().to_owned())
        .filter(|row| !row.is_empty())
        .collect();
    words.join("\n")
}

/// Requests the incident report for the last day, or from the oldest payment that still waits.
pub fn report(world: &World, now: Now) -> Out {
    let Some(snapshot) = world.snapshot() else {
        return Out::info("There is no data to report on yet.", now);
    };
    let to = world.db_now(now);
    let waiting = world.waiting().into_iter().map(|record| record.created_at);
    let from = waiting.fold(Seconds(86_400).before(to), Ord::min);
    Out::info(
        "Writing the incident report. Each affected payment is looked up first.",
        now,
    )
    .and([Effect::Report(
        Window { from, to },
        Box::new(snapshot.clone()),
    )])
}

pub fn level_role(level: Level) -> Role {
    match level {
        Level::Critical => Role::Critical,
        Level::Caution => Role::Caution,
        Level::NotKnown => Role::Unknown,
        Level::Ok => Role::Good,
    }
}
