//! Tabs 2 and 3, Stuck and Unknown: the waiting records, their causes and their next steps.
//!
//! ```text
//!  !! 9 STUCK   EUR 1,086.70   their lease expired more than 5 min ago
//!      6  acme-psp answered late or not at all
//!      3  no answer of acme-psp is stored                      f shows one group
//!     SCOPE    KEY        AGE     STUCK AT         AMOUNT      TRY  NEXT
//! > !! shop-eu  …7Q4K-91   21m23s  provider_called  EUR 128.40    3  lookup
//! ```
//!
//! Each row is a record id, and its cells are looked up by that id. A row can therefore never show
//! one record and act on another.

use std::collections::HashSet;

use ratatui::layout::Rect;

use super::record;
use crate::keys::keymap::RowCommand;
use crate::list::Cursor;
use crate::list::{ListState, Reading};
use crate::out::{MarkChange, Open, Out};
use crate::place::Focus;
use crate::place::ScreenId;
use crate::sheet::Sheet;
use crate::tab::{Name, Screen};
use crate::ui::layout::{LayoutSize, bottom, left, top};
use crate::ui::widgets::panel::wrapped;
use crate::ui::widgets::rows::{self, not_known, sentence};
use crate::ui::widgets::table::{self, Table};
use crate::ui::{Canvas, Line, Role};
use crate::world::World;
use crate::world::open_payments::Selection;
use monitor::snapshot::{Signal, Snapshot};
use payments::answer::Answer;
use payments::ids::RecordId;
use payments::money::Count;
use payments::record::Record;
use payments::text::wide::{Keep, cut};
use payments::time::{Now, spoken};

mod columns;
mod filter;
mod marking;
mod sorting;

pub use filter::{is_syntax, matches};
pub use marking::change;
use sorting::compare;
pub use sorting::{Order, Sort};

/// The maximum number of groups shown above the rows.
const GROUPS: usize = 4;
/// The width of the preview pane.
const PREVIEW: u16 = 46;

const STUCK: Name = Name {
    id: ScreenId::STUCK,
    titles: ["Stuck", "Stuck"],
    word: "stuck",
    says: "Stuck: idempotency records that block customers' retries",
    queries: &["get_stuck"],
};

const UNKNOWN: Name = Name {
    id: ScreenId::UNKNOWN,
    titles: ["Unknown", "Unkn"],
    word: "unknown",
    says: "Unknown: payments with unknown outcome, which may have been charged",
    queries: &["get_unknown"],
};

/// The records that a list shows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Which {
    #[default]
    Stuck,
    Unknown,
}

/// State of one list.
#[derive(Debug, Clone, Default)]
pub struct RecordsScreenState {
    pub which: Which,
    pub list: ListState<RecordId>,
    /// The filter that rows must match.
    pub filter: String,
    /// The sort key.
    pub sort: Sort,
    pub order: Order,
    /// Only the payments of this line of the Overview.
    pub selection: Option<Selection>,
}

impl RecordsScreenState {
    pub fn unknown() -> Self {
        Self {
            which: Which::Unknown,
            ..Self::default()
        }
    }

    fn answer<'w>(&self, snapshot: &'w Snapshot) -> &'w Answer<Vec<Record>> {
        match self.which {
            Which::Stuck => &snapshot.stuck,
            Which::Unknown => &snapshot.unknown,
        }
    }

    fn records<'w>(&self, world: &'w World) -> &'w [Record] {
        world
            .snapshot()
            .and_then(|snapshot| self.answer(snapshot).value())
            .map_or(&[], Vec::as_slice)
    }

    /// Whether any row matches a filter.
    pub fn leaves_any(&self, world: &World, filter: &str) -> bool {
        self.records(world)
            .iter()
            .any(|record| matches(world, record, filter))
    }

    /// Returns the records to show. A selection may include payments that put no money at risk,
    /// which no list has.
    fn unfiltered<'w>(&self, world: &'w World) -> Vec<&'w Record> {
        match &self.selection {
            Some(selection) => world.selected(selection),
            None => self.records(world).iter().collect(),
        }
    }

    /// Groups the records of this list by their state, or by their cause until one has a state.
    fn groups(&self, world: &World) -> Vec<(Selection, usize)> {
        let here: HashSet<&RecordId> = self.records(world).iter().map(|one| &one.id).collect();
        let states = world.split().shares.into_keys();
        let mut all: Vec<Selection> = states.map(Selection::State).collect();
        if all.is_empty() {
            let causes = world.causes().iter();
            all.extend(causes.map(|group| Selection::Cause(group.why.clone())));
        } else {
            all.push(Selection::Unasked);
        }
        all.extend(self.selection.clone().filter(|own| !all.contains(own)));
        let count = |selection: Selection| {
            let selected = world.selected(&selection);
            let is_shown = self.selection.as_ref() == Some(&selection)
                || selected.iter().any(|record| here.contains(&record.id));
            is_shown.then_some((selection, selected.len()))
        };
        all.into_iter().filter_map(count).collect()
    }
}

impl Screen for RecordsScreenState {
    fn name(&self) -> Name {
        if self.which == Which::Stuck {
            STUCK
        } else {
            UNKNOWN
        }
    }

    /// Without idempotency records, the list of open payments is the list of stuck ones.
    fn titles(&self, world: &World) -> [&'static str; 2] {
        match self.which {
            _ if world.has_records() => self.name().titles,
            Which::Stuck => ["Records"; 2],
            Which::Unknown => STUCK.titles,
        }
    }

    fn count(&self, world: &World) -> (String, Role) {
        count(
            world,
            if self.which == Which::Stuck {
                Signal::Stuck
            } else {
                Signal::Unknown
            },
        )
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn target(&self, _: &World) -> Option<RecordId> {
        self.list.cursor().cloned()
    }

    fn sheet(&self, world: &World, now: Now) -> Option<Sheet> {
        Some(columns::sheet(
            self.name().word,
            world,
            self.list.order(),
            now,
        ))
    }

    fn sync(&mut self, world: &World, reading: Reading) {
        let is_read = |snapshot| self.answer(snapshot).value().is_some();
        if !world.snapshot().is_some_and(is_read) {
            return;
        }
        let mut kept = self.unfiltered(world);
        kept.retain(|record| matches(world, record, &self.filter));
        kept.sort_by(|a, b| compare(self.sort, a, b));
        if self.order == Order::Reversed {
            kept.reverse();
        }
        self.list
            .sync(kept.into_iter().map(|r| r.id.clone()).collect(), reading);
    }

    fn focus(&mut self, world: &World, focus: Focus) {
        match focus {
            Focus::Whole if self.selection.is_some() => self.selection = None,
            Focus::Payments(selection) => self.selection = Some(selection),
            Focus::Filter(filter) => self.filter = filter,
            Focus::Record(id) => return self.list.select(&id),
            Focus::Whole | Focus::Rule(_) => return,
        }
        self.sync(world, Reading::No);
        // The operator hid the row, so no notice is needed.
        self.list.take_gone();
    }

    fn on_command(&mut self, world: &World, command: RowCommand, _: Now) -> Option<Out> {
        match command {
            RowCommand::Sort => self.sort = self.sort.next(),
            RowCommand::Reverse => self.order = self.order.other(),
            RowCommand::Only => {
                let groups = self.groups(world);
                let here = groups
                    .iter()
                    .position(|(one, _)| Some(one) == self.selection.as_ref());
                self.selection = groups
                    .into_iter()
                    .nth(here.map_or(0, |here| here + 1))
                    .map(|(one, _)| one);
            }
            RowCommand::Back if self.selection.is_some() => self.selection = None,
            RowCommand::Mark => {
                return Some(Out {
                    mark: self.target(world).map(MarkChange::Toggle),
                    ..Out::none()
                });
            }
            RowCommand::Unmark => {
                return Some(Out {
                    mark: Some(MarkChange::Clear),
                    ..Out::none()
                });
            }
            RowCommand::FinishAll => return Some(Open::Group(self.list.order().to_vec()).into()),
            RowCommand::LookUpAll => {
                let shown = self.list.order().iter().filter_map(|id| world.record(id));
                return Some(Open::LookUp(world.to_look_up(shown)).into());
            }
            _ => return None,
        }
        self.sync(world, Reading::No);
        self.list.take_gone();
        Some(Out::none())
    }

    fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let Some(snapshot) = world.snapshot() else {
            canvas.line(
                area,
                &not_known("this list", "no data from the database yet"),
            );
            return;
        };
        let answer = self.answer(snapshot);
        let mut lines = vec![self.head(world, snapshot)];
        if answer.value().is_some() {
            lines.extend(self.group_lines(world));
            lines.push(self.order_line(world, snapshot));
        }
        lines.extend(marking::line(world, self));
        lines.extend(rows::arrived(self.list.arrived(), "record", "records"));
        let rest = sentence(canvas, area, &lines);
        if let Some(why) = answer.why_not() {
            let lines = wrapped(
                &[not_known("this list", why)],
                usize::from(area.width),
                canvas,
            );
            canvas.lines(rest, &lines);
            return;
        }
        if self.list.order().is_empty() {
            let text = match self.unfiltered(world).len() {
                0 if self.selection.is_some() => {
                    " No payment is left in this group. Press Esc for all."
                }
                0 if !snapshot.warnings.is_empty() => {
                    " ? No records are visible, but there may be some."
                }
                0 => "ok No records.",
                _ => {
                    " ! The filter hides every record. Press / to change it, or Esc for all \
                 groups."
                }
            };
            canvas.line(rest, &Line::plain(text));
            return;
        }
        self.rows(world, canvas, rest, now);
    }
}

impl RecordsScreenState {
    /// Draws the rows, with a preview of the selected record beside or below them.
    fn rows(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let room = canvas.room();
        let (list, preview) = if room.has_preview() {
            left(area, area.width.saturating_sub(PREVIEW))
        } else {
            (area, Rect::default())
        };
        let (rows, below) = bottom(
            list,
            if room == LayoutSize::One && list.height > 12 {
                5
            } else {
                0
            },
        );
        let ids = self.list.order();
        let (columns, cells) = columns::for_list(world, ids);
        let what = Table {
            columns: &columns,
            rows: ids.len(),
            selected: self.list.position(),
        };
        let row = |index: usize| {
            ids.get(index)
                .map(|id| columns::row(world, id, &cells, now))
                .unwrap_or_default()
        };
        let hidden = if rows.width < 76 {
            table::cards(canvas, rows, what, row)
        } else {
            table::draw(canvas, rows, what, row)
        };
        let Some(id) = self.list.cursor() else { return };
        if room.has_preview() {
            let (_, inside) = left(preview, 1);
            let lines = wrapped(
                &record::preview_lines(world, id, now),
                usize::from(inside.width),
                canvas,
            );
            canvas.lines(inside, &lines);
        } else {
            under(world, id, hidden, canvas, below, now);
        }
    }

    fn head(&self, world: &World, snapshot: &Snapshot) -> Line {
        let pulse = |signal| snapshot.signal_count(signal);
        let (signal, state) = match self.which {
            Which::Stuck => (Signal::Stuck, "STUCK"),
            Which::Unknown if !world.has_records() => (Signal::Unknown, "STUCK"),
            Which::Unknown => (Signal::Unknown, "WITH UNKNOWN OUTCOME"),
        };
        let limit = spoken(world.setup.context.policy.stuck_after);
        let more = match self.which {
            Which::Stuck => format!("their lease expired more than {limit} ago"),
            Which::Unknown => {
                match pulse(Signal::Pending).filter(|pending| pending.count.least() > 0) {
                    Some(pending) => format!(
                        "money may have moved; {} more are pending too long",
                        pending.count
                    ),
                    None if !world.has_records() => format!("open for more than {limit}"),
                    None => "money may have moved".to_owned(),
                }
            }
        };
        match pulse(signal) {
            None => Line::new(Role::BadgeUnknown, " ? NOT KNOWN ").then(format!(
                "   the number of payments {}",
                state.to_lowercase()
            )),
            Some(p) if p.count.least() == 0 => match snapshot.warnings.first() {
                Some(warning) => Line::new(Role::Unknown, format!(" ? {}", warning.what)),
                None => Line::new(
                    Role::Good,
                    format!("ok   No payments {}.", state.to_lowercase()),
                ),
            },
            Some(p) => {
                let money = if p.money.is_empty() {
                    "amount not known".to_owned()
                } else {
                    p.money.to_string()
                };
                Line::new(Role::BadgeCritical, format!(" !! {} {state} ", p.count))
                    .and(Role::Heading, format!("   {money}"))
                    .and(Role::Dim, format!("   {more}"))
            }
        }
    }

    /// Returns one line for each group, or only that of the selected one.
    fn group_lines(&self, world: &World) -> Vec<Line> {
        let groups = self.groups(world).into_iter();
        let shown = groups.filter(|(one, _)| self.selection.as_ref().is_none_or(|own| own == one));
        let role = self
            .selection
            .as_ref()
            .map_or(Role::Normal, |_| Role::Selected);
        let mut lines: Vec<Line> = shown
            .take(GROUPS)
            .map(|(selection, count)| {
                Line::new(Role::Heading, format!(" {count:>5}  ")).and(role, selection.label())
            })
            .collect();
        if let Some(last) = lines.pop() {
            let hint = if self.selection.is_some() {
                "next group, Esc all"
            } else {
                "shows one group"
            };
            lines.push(last.and(Role::Key, "   f ").and(Role::Dim, hint));
        }
        lines
    }

    /// Describes the filter, the sort order and the number of rows.
    fn order_line(&self, world: &World, snapshot: &Snapshot) -> Line {
        let glyphs = world.setup.look.glyphs;
        let arrow = if self.order == Order::Pressing {
            glyphs.order.0
        } else {
            glyphs.order.1
        };
        let filter = if self.filter.is_empty() {
            "none"
        } else {
            &self.filter
        };
        let total = self.unfiltered(world).len();
        // A poll returns one page of records, so say if there are more.
        let page = match self.all(snapshot).filter(|_| self.selection.is_none()) {
            Some(all) if usize::try_from(all.least()).is_ok_and(|all| all > total) => {
                format!(" (oldest of {all})")
            }
            Some(_) | None => String::new(),
        };
        if let Some(term) = filter::not_understood(world, &self.filter) {
            return Line::new(
                Role::Caution,
                format!(" ! Invalid filter term {term}. Examples: amount>1000.50 age>1h try>2"),
            );
        }
        let shown = self.list.order().len();
        Line::new(Role::Dim, " Filter: ")
            .then(filter)
            .and(Role::Dim, "   Sort: ")
            .then(format!("{} {arrow}", self.sort.as_str()))
            .and(
                Role::Dim,
                format!("   {shown} of {total}{page}, rows stay in place"),
            )
    }

    /// Returns the total number of records, if it is known.
    fn all(&self, snapshot: &Snapshot) -> Option<Count> {
        let count = |signal| snapshot.signal_count(signal).map(|pulse| pulse.count);
        match self.which {
            Which::Stuck => count(Signal::Stuck),
            Which::Unknown => match (count(Signal::Unknown)?, count(Signal::Pending)) {
                (Count::Exactly(unknown), Some(Count::Exactly(pending))) => {
                    Some(Count::Exactly(unknown.saturating_add(pending)))
                }
                (unknown, pending) => {
                    let least = pending
                        .map_or(0, Count::least)
                        .saturating_add(unknown.least());
                    Some(Count::MoreThan(least.saturating_sub(1)))
                }
            },
        }
    }
}

/// The maximum width of a record's id in front of a sentence.
const NAME_WIDTH: usize = 48;

/// Draws the lines below the list at 80x24: the selected record's state and the note about
/// deleting.
fn under(
    world: &World,
    id: &RecordId,
    hidden: usize,
    canvas: &mut Canvas<'_>,
    area: Rect,
    now: Now,
) {
    let (_, area) = top(area, 1);
    let mut lines = Vec::new();
    if let Some(record) = world.record(id) {
        let (sentence, _) = record::sentence_of(world, record, now);
        let name = cut(&world.name_of(id), NAME_WIDTH, Keep::End, canvas.charset());
        lines.push(Line::plain(format!(" {name}: ")).then(sentence));
    }
    let mut wrapped = wrapped(&lines, usize::from(area.width), canvas);
    wrapped.truncate(2);
    if hidden > 0 {
        wrapped.push(Line::new(
            Role::Dim,
            format!(" {hidden} more below (G = last)."),
        ));
    }
    wrapped.push(Line::new(
        Role::Dim,
        " Records are never deleted here. Press Del to see why, and what to do instead.",
    ));
    canvas.lines(area, &wrapped);
}

/// The number on a tab: `?` when it is not known.
fn count(world: &World, signal: Signal) -> (String, Role) {
    let Some(snapshot) = world.snapshot() else {
        return ("?".into(), Role::Unknown);
    };
    match snapshot.signal_count(signal) {
        None if snapshot.signals_off.contains_key(&signal) => ("-".into(), Role::Dim),
        None => ("?".into(), Role::Unknown),
        // A count of zero is not trusted while rows may be hidden or stale.
        Some(pulse) if pulse.count.least() == 0 && !snapshot.warnings.is_empty() => {
            ("?".into(), Role::Unknown)
        }
        Some(pulse) if pulse.count.least() == 0 => ("0".into(), Role::Normal),
        Some(pulse) => {
            let level = monitor::alarm::level_of(pulse, &world.setup.normals);
            (pulse.count.short(), super::overview::level_role(level))
        }
    }
}
