//! The summary page for all databases: a headline, their shared causes, and one row for each
//! database.

use ratatui::Frame;

use crate::keys::keymap::{self, Scope};
use crate::model::Model;
use crate::screen::overview::level_role;
use crate::ui::layout::Page;
use crate::ui::widgets::footer;
use crate::ui::widgets::rows::{self, span};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, Role, Span};
use crate::view::{band_role, data_age};
use crate::world::World;
use monitor::alarm::{Assessment, Level};
use monitor::cause::Group;
use monitor::combined::{self, DatabaseStatus};
use monitor::store_error::UNREACHABLE;
use payments::time::{Now, clock};

const COLUMNS: &[Column] = &[
    Column::text("DATABASE", 8, 0).up_to(32),
    Column::text("KIND", 4, 1).up_to(9),
    Column::text("DATA", 8, 0).up_to(16),
    Column::text("STATUS", 30, 1).up_to(160),
];

/// The current state of a database. A stale snapshot counts as not known.
struct ObservedDatabase<'w> {
    world: &'w World,
    assessment: Option<&'w Assessment>,
    causes: &'w [Group],
}

fn assess(world: &World, now: Now) -> Option<&Assessment> {
    world
        .assessed()
        .filter(|_| !world.freshness(now).is_old())
        .map(|(_, assessment)| assessment)
}

impl<'w> ObservedDatabase<'w> {
    fn new(world: &'w World, now: Now) -> Self {
        let assessment = assess(world, now);
        Self {
            world,
            causes: if assessment.is_some_and(|all| all.waiting.is_some()) {
                world.causes()
            } else {
                &[]
            },
            assessment,
        }
    }

    fn status(&self) -> DatabaseStatus<'_> {
        DatabaseStatus {
            name: &self.world.setup.context.environment.name,
            assessment: self.assessment,
            causes: self.causes,
        }
    }

    fn cells(&self, now: Now) -> Vec<Span> {
        let (world, part) = (self.world, self.status());
        let failed = world
            .latest_poll
            .errors
            .back()
            .filter(|_| world.latest_poll.failures() > 0);
        let what = match (&self.assessment, failed) {
            (Some(all), _) => match all.shown().as_slice() {
                [] => all.all_clear.clone(),
                [one] => format!("{}  {}", one.what, one.money),
                [worst, more @ ..] => {
                    format!("{} (+{} more)  {}", worst.what, more.len(), worst.money)
                }
            },
            (None, Some(failed)) => format!("NOT KNOWN: {}", failed.why).replace(UNREACHABLE, ""),
            (None, None) => format!("NOT KNOWN. Last seen: {}", world.latest_poll.as_of()),
        };
        let (role, kind, (age, age_role)) = (
            level_role(part.level()),
            world.setup.context.environment.kind,
            data_age(world.freshness(now)),
        );
        let name = [
            span(role, part.level().sign()),
            span(Role::Heading, part.name),
            span(Role::Dim, kind.band()),
        ];
        let age_role = if age_role == Role::Dim {
            age_role
        } else {
            Role::Caution
        };
        name.into_iter()
            .chain([
                span(age_role, age.trim_start_matches("data ")),
                span(role, what),
            ])
            .collect()
    }
}

fn head(all: &[ObservedDatabase<'_>]) -> Vec<Line> {
    let parts: Vec<DatabaseStatus<'_>> = all.iter().map(ObservedDatabase::status).collect();
    let (level, sentence) = combined::sentence(&parts);
    let badge = Line::plain(" ").and(
        level_role(level).badge(),
        format!(" {} {} ", level.sign(), level.as_str()),
    );
    let causes = combined::causes(&parts)
        .into_iter()
        .zip([" WHY  ", "      ", "      "]);
    let causes = causes.map(|(why, label)| Line::new(Role::Heading, label).then(why));
    [badge.then("  ").and(Role::Heading, sentence), Line::empty()]
        .into_iter()
        .chain(causes)
        .collect()
}

/// Returns the page as text, for copying.
pub fn text(consoles: &[Model], now: Now) -> String {
    let all: Vec<ObservedDatabase<'_>> = consoles
        .iter()
        .map(|console| ObservedDatabase::new(&console.world, now))
        .collect();
    let row = |one: &ObservedDatabase<'_>| {
        one.cells(now)
            .into_iter()
            .fold(Line::empty(), |line, cell| line.then(cell.text).then("  "))
    };
    Line::text(&[head(&all), all.iter().map(row).collect()].concat())
}

pub fn view(consoles: &[Model], at: usize, frame: &mut Frame<'_>, now: Now) {
    let all: Vec<ObservedDatabase<'_>> = consoles
        .iter()
        .map(|console| ObservedDatabase::new(&console.world, now))
        .collect();
    let Some(setup) = all.get(at).map(|one| &one.world.setup) else {
        return;
    };
    let page = Page::for_area(frame.area());
    let canvas = &mut Canvas::new(frame.buffer_mut(), &setup.look);
    let band = Line::new(
        band_role(setup.context.environment.kind),
        format!(" {} DATABASES ", all.len()),
    );
    canvas.line(
        page.band,
        &band.and(Role::Dim, format!("   {}", setup.context.operator)),
    );
    canvas.line_right(
        page.band,
        &Line::new(Role::Dim, format!("{} ", clock(now.0))),
    );
    let rest = rows::sentence(canvas, page.rule.union(page.notice), &head(&all));
    rows::draw(canvas, rest, COLUMNS, (&all, Some(at)), |one| {
        Some(one.cells(now))
    });
    footer::draw(
        canvas,
        page.footer,
        &keymap::footer(&[Scope::Fleet], |_| true),
    );
}

/// Draws the key that returns to the summary page, with the worst level among the other databases.
pub fn way_back(consoles: &[Model], shown: &Model, frame: &mut Frame<'_>, now: Now) {
    let others = consoles.iter().filter(|other| !std::ptr::eq(*other, shown));
    let worst = others
        .map(|other| assess(&other.world, now).map_or(Level::NotKnown, |all| all.level))
        .max()
        .unwrap_or(Level::Ok);
    let line = Line::new(
        level_role(worst),
        format!(" {} other databases ", worst.sign()),
    )
    .and(Role::Key, "0 ");
    let page = Page::for_area(frame.area());
    // Do not cover the banner about stale data.
    let place = if shown.world.freshness(now).is_old() {
        page.footer
    } else {
        page.rule
    };
    Canvas::new(frame.buffer_mut(), &shown.world.setup.look).line_right(place, &line);
}
