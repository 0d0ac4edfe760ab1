//! Tab 6, Settlement: the breaks between the provider's reports and our database.
//!
//! ```text
//!    KIND       COUNT             MONEY  OLDEST  MEANING
//! !! orphan         2        EUR 143.90   9m02s  only in the report: likely stuck
//!    ID     KIND     OURS        THEIRS    DIFFER   AGE    OWNER
//! !! rb_71  orphan      -     EUR 75.00  EUR 75.00  9m02s  -
//! ```
//!
//! A break is a difference to check, and not always an error. The screen never changes a payment.
//! Actions are available only through the menu, for a break whose record is known.

use std::collections::BTreeMap;

use ratatui::layout::Rect;

use super::records::Order;
use crate::keys::keymap::RowCommand;
use crate::list::Cursor;
use crate::list::{ListState, Reading};
use crate::out::Out;
use crate::place::{ScreenId, TimeFormat};
use crate::sheet::Sheet;
use crate::tab::{Name, Screen};
use crate::ui::layout::{bottom, left, top};
use crate::ui::widgets::panel::{panel, wrapped};
use crate::ui::widgets::rows::{self, sentence, span};
use crate::ui::widgets::table::{Column, Form};
use crate::ui::{Canvas, Line, Role, Span};
use crate::world::World;
use guard::acknowledgement::Subject;
use monitor::snapshot::Snapshot;
use payments::answer::Answer;
use payments::ids::RecordId;
use payments::settlement::{Break, BreakKind, Reconciliation, Report};
use payments::text::safe_value;
use payments::time::{Instant, Now, age, format_duration, since};

mod files;
mod head;
mod summary;
mod weigh;

pub use weigh::Sort;

const NAME: Name = Name {
    id: ScreenId::SETTLEMENT,
    titles: ["Settlement", "Settled"],
    word: "reconciliation",
    says: "Settlement: differences between provider reports and our database",
    queries: &["get_reports", "get_breaks"],
};

/// Breaks by their numbers, and how they are shown.
#[derive(Debug, Clone, Default)]
pub struct SettlementScreenState {
    pub list: ListState<i64>,
    /// The kind that is shown, or `None` for all kinds.
    pub kind: Option<BreakKind>,
    /// The sort key.
    pub sort: Sort,
    pub order: Order,
}

impl Screen for SettlementScreenState {
    fn name(&self) -> Name {
        NAME
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn target(&self, world: &World) -> Option<RecordId> {
        under_cursor(world, self)?.record.clone()
    }

    fn finding(&self, world: &World) -> Option<Subject> {
        under_cursor(world, self).map(Subject::from)
    }

    fn copied(&self, world: &World) -> Option<String> {
        let one = under_cursor(world, self)?;
        Some(safe_value(&summary::copied(one, report_of(known(world)?, one))).into_owned())
    }

    fn sheet(&self, world: &World, _: Now) -> Option<Sheet> {
        let all = known(world)?;
        let by_number: BTreeMap<i64, &Break> =
            all.breaks.iter().map(|one| (one.number, one)).collect();
        Some(files::breaks(
            all,
            self.list
                .order()
                .iter()
                .filter_map(|number| by_number.get(number).copied()),
        ))
    }

    fn count(&self, world: &World) -> (String, Role) {
        match world
            .snapshot()
            .map(|snapshot| (&snapshot.reconciliation, old_breaks(snapshot)))
        {
            Some((Answer::Known { value, .. }, _)) if value.reports.is_empty() => {
                (String::new(), Role::Normal)
            }
            Some((Answer::Known { value, .. }, Some((1.., _)))) => (value.count(), Role::Caution),
            Some((Answer::Known { value, .. }, _)) => (value.count(), Role::Normal),
            Some((Answer::Off { .. }, _)) => ("-".into(), Role::Dim),
            Some((Answer::NotKnown { .. }, _)) | None => ("?".into(), Role::Unknown),
        }
    }

    fn on_command(&mut self, world: &World, command: RowCommand, now: Now) -> Option<Out> {
        match command {
            RowCommand::Enter if self.list.cursor().is_some() => {
                let none = "No record is known for this break. Press y to copy its details, so that you \
                 can ask the provider.";
                return Some(Out::record_or(self.target(world), NAME.id, none, now));
            }
            RowCommand::Sort => self.sort = self.sort.next(),
            RowCommand::Reverse => self.order = self.order.other(),
            RowCommand::Only => {
                self.kind = known(world).and_then(|all| weigh::next_kind(self.kind, &all.breaks));
            }
            _ => return None,
        }
        self.sync(world, Reading::No);
        Some(Out::none())
    }

    fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let Some(all) = known(world) else {
            let why = world
                .snapshot()
                .map_or(Some("no data from the database yet"), |seen| {
                    seen.reconciliation.why_not()
                });
            return rows::instead(canvas, area, "settlement breaks", why);
        };
        if all.reports.is_empty() {
            sentence(canvas, area, &head::no_report());
            return;
        }
        let rest = sentence(
            canvas,
            area,
            &head::lines(world, all, self, canvas.charset(), now),
        );
        let (rest, dictum) = bottom(rest, u16::from(rest.height > 4));
        canvas.line(dictum, &Line::new(Role::Dim, QUESTION));
        if canvas.room().has_preview() {
            let (list, beside) = left(rest, rest.width.saturating_sub(46));
            breaks(world, self, all, canvas, list, now);
            beside_breaks(world, self, all, canvas, beside, now);
        } else {
            breaks(world, self, all, canvas, rest, now);
        }
    }

    fn sync(&mut self, world: &World, reading: Reading) {
        let Some(all) = known(world) else { return };
        // Reset the filter when its last break is settled, or an empty list would hide the other
        // kinds.
        if !all.breaks.iter().any(|one| Some(one.kind) == self.kind) {
            self.kind = None;
        }
        let mut shown: Vec<&Break> = all
            .breaks
            .iter()
            .filter(|one| self.kind.is_none_or(|kind| one.kind == kind))
            .collect();
        shown.sort_by(|a, b| weigh::compare(self.sort, a, b));
        if self.order == Order::Reversed {
            shown.reverse();
        }
        self.list
            .sync(shown.into_iter().map(|one| one.number).collect(), reading);
    }
}

fn known(world: &World) -> Option<&Reconciliation> {
    world.snapshot()?.reconciliation.value()
}

fn under_cursor<'a>(world: &'a World, state: &SettlementScreenState) -> Option<&'a Break> {
    let number = state.list.cursor()?;
    known(world)?
        .breaks
        .iter()
        .find(|one| one.number == *number)
}

fn report_of<'a>(all: &'a Reconciliation, one: &Break) -> Option<&'a Report> {
    all.reports.iter().find(|report| report.hash == one.report)
}

/// Returns the number of breaks older than a day and the time of the oldest, or `None` if not
/// known.
pub fn old_breaks(snapshot: &Snapshot) -> Option<(usize, Option<Instant>)> {
    let all = snapshot.reconciliation.value()?;
    let old = all
        .breaks
        .iter()
        .map(weigh::since_of)
        .filter(|when| age(*when, snapshot.db_now) > weigh::OLD);
    Some((old.clone().count(), old.min()))
}

const COLUMNS: &[Column] = &[
    Column::text("ID", 6, 0).up_to(10),
    Column::text("KIND", 9, 1),
    Column::numbers("OURS", 12, 1).up_to(22),
    Column::numbers("THEIRS", 12, 1).up_to(22),
    Column::numbers("DIFFER BY", 11, 3).up_to(22),
    Column::text("AGE", 6, 2).up_to(16),
    Column::text("OWNER", 6, 2).up_to(16),
    Column::ids("PROVIDER ID", 12, 4).up_to(28),
];

fn cells(world: &World, one: &Break, now: Now) -> Vec<Span> {
    let at = world.db_now(now);
    let (sign, role) = summary::sign_of(one.kind);
    let when = weigh::since_of(one);
    let when = match world.zone {
        TimeFormat::Ages => format_duration(age(when, at)),
        TimeFormat::Utc => since(when, at),
    };
    let differ = weigh::difference(one).map_or_else(|| "-".to_owned(), |money| money.to_string());
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    vec![
        span(role, sign),
        span(Role::Normal, format!("rb_{}", one.number)),
        span(role, one.kind.as_str()),
        span(Role::Normal, summary::side(one.ours.as_ref())),
        span(Role::Normal, summary::side(one.theirs.as_ref())),
        span(Role::Normal, differ),
        span(Role::Normal, when),
        span(
            Role::Normal,
            or_dash(one.owner.as_ref().map(ToString::to_string)),
        ),
        span(
            Role::Normal,
            or_dash(one.provider_ref.as_ref().map(ToString::to_string)),
        ),
    ]
}

/// The reminder that is always shown at the bottom of this screen.
const QUESTION: &str =
    " A break is a difference to check, not always an error. This tab only reads.";

/// Kinds, ages and the list; in a small window also a line about the break under the cursor.
fn breaks(
    world: &World,
    state: &SettlementScreenState,
    all: &Reconciliation,
    canvas: &mut Canvas<'_>,
    area: Rect,
    now: Now,
) {
    let at = world.db_now(now);
    let rest = if area.height >= 13 && rows::form(area) == Form::Rows {
        let (kinds, rest) = top(area, 6);
        head::kinds(canvas, kinds, all, state.kind, at);
        rest
    } else {
        let (line, rest) = top(area, u16::from(area.height > 5));
        canvas.line(line, &head::kinds_line(all));
        rest
    };
    let (ages, rest) = top(rest, u16::from(rest.height > 5));
    canvas.line(ages, &head::ages_line(all, at));
    let (_, rest) = top(rest, u16::from(rest.height > 7));
    let (list, under) = bottom(
        rest,
        u16::from(!canvas.room().has_preview() && rest.height > 3),
    );
    if all.breaks.is_empty() {
        canvas.line(list, &head::nothing_open(all));
        return;
    }
    let row = |number: &i64| {
        all.breaks
            .iter()
            .find(|one| one.number == *number)
            .map(|one| cells(world, one, now))
    };
    rows::draw(
        canvas,
        list,
        COLUMNS,
        (state.list.order(), state.list.position()),
        row,
    );
    if let Some(one) = under_cursor(world, state) {
        canvas.line(under, &summary::short_line(one));
    }
}

/// The height reserved for the reports below the details of a break.
const REPORTS_HEIGHT: u16 = 9;

/// Draws the selected break's details and the reports, in windows of 120 columns or more.
fn beside_breaks(
    world: &World,
    state: &SettlementScreenState,
    all: &Reconciliation,
    canvas: &mut Canvas<'_>,
    area: Rect,
    now: Now,
) {
    let at = world.db_now(now);
    let mut below = area;
    if let Some(one) = under_cursor(world, state) {
        let lines = summary::detail_lines(one, report_of(all, one), at);
        let lines = wrapped(&lines, usize::from(area.width.saturating_sub(4)), canvas);
        let wanted = u16::try_from(lines.len())
            .unwrap_or(u16::MAX)
            .saturating_add(2);
        let most = if area.height > 24 {
            area.height.saturating_sub(REPORTS_HEIGHT)
        } else {
            area.height
        };
        let (place, rest) = top(area, wanted.min(most));
        let inside = panel(canvas, place, "BREAK");
        canvas.lines(inside, &lines);
        below = rest;
    }
    if below.height > 4 {
        let inside = panel(canvas, below, "REPORTS");
        let lines = wrapped(&head::reports(all, at), usize::from(inside.width), canvas);
        canvas.lines(inside, &lines);
    }
}
