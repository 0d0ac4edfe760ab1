//! Tab 4, Conflicts: 409 (key in use) and 422 (key reused with other content), by client, route and key.
//!
//! ```text
//!    SCOPE    ROUTE           KEY       409  422  LAST     LIKELY
//!  ! shop-eu  POST /payments  …7Q4K-91   44    0  13:41Z   retries of a stuck record
//! ```

use ratatui::layout::Rect;

use crate::list::Cursor;
use crate::list::{ListState, Reading};
use crate::place::{ScreenId, TimeFormat};
use crate::sheet::Sheet;
use crate::tab::{Name, Screen};
use crate::ui::widgets::rows::{self, not_known, sentence, span};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, Role, Span};
use crate::world::World;
use monitor::snapshot::{Offender, Snapshot};
use payments::answer::Answer;
use payments::ids::{Key, RecordId, Scope};
use payments::rates::Origin;
use payments::rule::{Breach, RuleReport};
use payments::time::{Now, Seconds, age, format_duration, since};

const NAME: Name = Name {
    id: ScreenId::CONFLICTS,
    titles: ["Conflicts", "409/422"],
    word: "conflicts",
    says: "Conflicts: 409 (key in use) and 422 (key reused with other content)",
    queries: &["get_offenders", "get_rates"],
};

/// The rule that an honest retry is never refused; its file is in `queries/*/rules`.
const HONEST_RETRY: &str = "I15";

/// The identity of a row.
pub type Id = (Scope, String, Option<Key>);

#[derive(Debug, Clone, Default)]
pub struct ConflictsScreenState {
    pub list: ListState<Id>,
}

fn id_of(offender: &Offender) -> Id {
    (
        offender.scope.clone(),
        offender.route.clone(),
        offender.key.clone(),
    )
}

const COLUMNS: &[Column] = &[
    Column::ids("SCOPE", 8, 1).up_to(18),
    Column::text("ROUTE", 14, 4).up_to(22),
    Column::ids("KEY", 12, 0).up_to(24),
    Column::numbers("409", 4, 1),
    Column::numbers("422", 4, 1),
    Column::text("LAST", 7, 3),
    Column::text("LIKELY", 32, 2),
];

impl Screen for ConflictsScreenState {
    fn name(&self) -> Name {
        NAME
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn count(&self, world: &World) -> (String, Role) {
        let is_off = world
            .snapshot()
            .is_some_and(|snapshot| matches!(snapshot.offenders, Answer::Off { .. }));
        (if is_off { "-" } else { "" }.to_owned(), Role::Dim)
    }

    fn target(&self, _: &World) -> Option<RecordId> {
        let (scope, _, key) = self.list.cursor()?;
        Some(RecordId {
            scope: scope.clone(),
            key: key.clone()?,
        })
    }

    fn sync(&mut self, world: &World, reading: Reading) {
        let Some(offenders) = world
            .snapshot()
            .and_then(|snapshot| snapshot.offenders.value())
        else {
            return;
        };
        let mut sorted: Vec<&Offender> = offenders.iter().collect();
        // Rows with 422 come first, then the highest counts.
        sorted.sort_by_key(|o| {
            std::cmp::Reverse((o.mismatches > 0, o.conflicts.saturating_add(o.mismatches)))
        });
        self.list
            .sync(sorted.into_iter().map(id_of).collect(), reading);
    }

    fn sheet(&self, world: &World, now: Now) -> Option<Sheet> {
        let all = world.snapshot()?.offenders.value()?.iter();
        Some(Sheet::from_table(
            "conflicts",
            COLUMNS,
            all.map(|one| cells(world, one, now)),
        ))
    }

    fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let Some(snapshot) = world.snapshot() else {
            canvas.line(
                area,
                &not_known("conflicts", "no data from the database yet"),
            );
            return;
        };
        if let Answer::Off { why } = &snapshot.rates {
            sentence(canvas, area, &how_to_turn_on(why));
            return;
        }
        let at = world.db_now(now);
        let mut lines = vec![match snapshot.rates.value() {
            None => not_known("the rates", snapshot.rates.why_not().unwrap_or_default()),
            Some(rates) => {
                let sum = rates.over(Seconds(300), at);
                let share = |part: u64| {
                    sum.share(part)
                        .map_or_else(|| "none".into(), |s| format!("{}.{}%", s / 10, s % 10))
                };
                Line::plain(format!(
                    " Last 5 min: {} responses · 409: {} ({}) · 422: {} ({})",
                    sum.requests,
                    sum.conflict,
                    share(sum.conflict),
                    sum.mismatch,
                    share(sum.mismatch)
                ))
            }
        }];
        lines.extend(origin(snapshot).map(origin_line));
        lines.push(match ours(snapshot).count() {
            0 => Line::new(
                Role::Dim,
                " 409 = a retry while the key is in use. 422 = a client reused a key with \
                 other content.",
            ),
            _ => Line::new(
                Role::Caution,
                " ! OUR bug: an identical retry was refused with 422 (rule I15 is VIOLATED, \
                 see tab 5).",
            )
            .then(" 409 = a retry while the key is in use."),
        });
        let state = &self.list;
        lines.extend(rows::arrived(state.arrived(), "row", "rows"));
        let rest = sentence(canvas, area, &lines);
        let Some(offenders) = snapshot.offenders.value() else {
            rows::instead(
                canvas,
                rest,
                "which clients cause them",
                snapshot.offenders.why_not(),
            );
            return;
        };
        if state.order().is_empty() {
            canvas.line(
                rest,
                &Line::plain("ok No client got 409 or 422 in this time window."),
            );
            return;
        }
        let offender = |id: &Id| {
            offenders
                .iter()
                .find(|o| &id_of(o) == id)
                .map(|o| cells(world, o, now))
        };
        rows::draw(
            canvas,
            rest,
            COLUMNS,
            (state.order(), state.position()),
            offender,
        );
    }
}

/// Explains why the screen is empty, and names the configuration that fills it.
fn how_to_turn_on(why: &str) -> [Line; 3] {
    [
        Line::plain(" The rates of 409 and 422 are off."),
        Line::plain(
            " To turn them on, add [responses] with file = \"PATH\" of your access log to \
             unstuck.toml. A command or [responses.prometheus] works too.",
        ),
        Line::new(Role::Dim, format!(" No mapped table provides them: {why}")),
    ]
}

fn origin(snapshot: &Snapshot) -> Option<&Origin> {
    snapshot.rates.value()?.origin.as_ref()
}

/// Names the source of the counts, and says how many lines of a log could not be parsed.
fn origin_line(origin: &Origin) -> Line {
    let Some(lines) = origin.lines else {
        return Line::new(Role::Dim, format!(" From {}.", origin.name));
    };
    let role = if lines.unparsed == 0 {
        Role::Dim
    } else {
        Role::Caution
    };
    let classified = format!(
        " From {}. Lines of the last hour: {} counted, {} filtered out, {} without a status, ",
        origin.name, lines.counted, lines.filtered, lines.other
    );
    Line::new(Role::Dim, classified).and(role, format!("{} not parsed.", lines.unparsed))
}

/// Returns the identical retries that were refused. Their 422 is not the client's bug.
fn ours(snapshot: &Snapshot) -> impl Iterator<Item = &Breach> {
    snapshot
        .rules
        .iter()
        .filter(|report| report.rule.id == HONEST_RETRY)
        .flat_map(RuleReport::breaches)
}

fn cells(world: &World, offender: &Offender, now: Now) -> Vec<Span> {
    let record = offender.key.clone().map(|key| RecordId {
        scope: offender.scope.clone(),
        key,
    });
    let stuck = record
        .as_ref()
        .is_some_and(|id| world.latest_poll.record(id).is_some());
    let ours = world.snapshot().is_some_and(|snapshot| {
        ours(snapshot).any(|breach| {
            let named = breach.scope.as_ref() == Some(&offender.scope);
            named && (offender.key.is_none() || breach.key == offender.key)
        })
    });
    // Without a key, a retry cannot be matched to a stuck record, so it cannot be called normal.
    let lacks_key = offender.key.is_none() && world.snapshot().and_then(origin).is_some();
    let (sign, role, likely) = match (offender.mismatches, ours, stuck) {
        (1.., true, _) => (" !", Role::Caution, "OUR bug (I15): identical retry"),
        (1.., false, _) => (" !", Role::Caution, "client bug: key reused"),
        (0, _, true) => (" !", Role::Caution, "retries of a stuck record"),
        (0, _, false) if lacks_key => ("  ", Role::Dim, "not known: no key in the data"),
        (0, _, false) => ("  ", Role::Normal, "normal retries"),
    };
    let last = match world.zone {
        TimeFormat::Ages => format_duration(age(offender.last_at, world.db_now(now))),
        TimeFormat::Utc => since(offender.last_at, world.db_now(now)),
    };
    vec![
        span(role, sign),
        span(Role::Normal, offender.scope.to_string()),
        span(Role::Normal, offender.route.clone()),
        span(
            Role::Normal,
            offender
                .key
                .as_ref()
                .map_or_else(|| "(several)".to_owned(), ToString::to_string),
        ),
        span(Role::Normal, offender.conflicts.to_string()),
        span(Role::Normal, offender.mismatches.to_string()),
        span(Role::Normal, last),
        span(role, likely),
    ]
}
