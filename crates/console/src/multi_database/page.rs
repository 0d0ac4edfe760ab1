//! The summary page for all databases: a headline, their shared causes, and one row for each
//! database.

use ratatui::Frame;

use crate::data::ConsoleData;
use crate::model::Model;
use crate::screen::style_for_alarm_level;
use crate::ui::layout::ScreenAreas;
use crate::ui::regions::Regions;
use crate::ui::widgets::footer;
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::{self, styled_span};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, Span, StyleRole};
use crate::view::{data_age_label, environment_label_style};
use controls::keymap::{self, KeyBindingScope};
use monitor::alarm::{AlarmAssessment, Level};
use monitor::cause::RecordsWithSameCause;
use monitor::combined::{self, DatabaseStatus};
use monitor::store_error::StoreError;
use payments::time::{Now, format_time_of_day};

const DATABASE_COLUMNS: &[Column] = &[
    Column::for_text("DATABASE", 8, 0).with_max_width(32),
    Column::for_text("KIND", 4, 1).with_max_width(9),
    Column::for_text("DATA", 8, 0).with_max_width(16),
    Column::for_text("STATUS", 30, 1).with_max_width(160),
];

/// The current state of one database, as a row of the summary page shows it. If the database's snapshot is stale, its
/// state counts as not known.
struct DatabaseSummaryRow<'w> {
    data: &'w ConsoleData,
    assessment: Option<&'w AlarmAssessment>,
    causes: &'w [RecordsWithSameCause],
}

fn alarm_assessment_if_fresh(data: &ConsoleData, now: Now) -> Option<&AlarmAssessment> {
    data.snapshot_with_alarms()
        .filter(|_| !data.data_freshness(now).is_outdated())
        .map(|(_, assessment)| assessment)
}

impl<'w> DatabaseSummaryRow<'w> {
    fn new(data: &'w ConsoleData, now: Now) -> Self {
        let assessment = alarm_assessment_if_fresh(data, now);
        Self {
            data,
            causes: if assessment.is_some_and(|all| all.waiting.is_some()) {
                data.payments_grouped_by_cause()
            } else {
                &[]
            },
            assessment,
        }
    }

    fn status(&self) -> DatabaseStatus<'_> {
        DatabaseStatus {
            name: &self.data.setup.context.environment.name,
            assessment: self.assessment,
            causes: self.causes,
        }
    }

    fn table_cells(&self, now: Now) -> Vec<Span> {
        let (data, part) = (self.data, self.status());
        let failed = data
            .latest_poll
            .errors
            .back()
            .filter(|_| data.latest_poll.consecutive_failures() > 0);
        let what = match (&self.assessment, failed) {
            (Some(all), _) => match all.alarms_to_show().as_slice() {
                [] => all.all_clear.clone(),
                [one] => format!("{}  {}", one.what, one.money),
                [worst, more @ ..] => {
                    format!("{} (+{} more)  {}", worst.what, more.len(), worst.money)
                }
            },
            (None, Some(failed)) if let StoreError::Unreachable { why } = &failed.why => {
                format!("NOT KNOWN: {why}")
            }
            (None, Some(failed)) => format!("NOT KNOWN: {}", failed.why),
            (None, None) => format!(
                "NOT KNOWN. Last seen: {}",
                data.latest_poll.as_of_time_label()
            ),
        };
        let (role, kind, (age, age_role)) = (
            style_for_alarm_level(part.level()),
            data.setup.context.environment.kind,
            data_age_label(data, data.data_freshness(now)),
        );
        let name = [
            styled_span(role, part.level().line_marker()),
            styled_span(StyleRole::Heading, part.name),
            styled_span(StyleRole::Dim, kind.banner_label()),
        ];
        let age_role = if age_role == StyleRole::Dim {
            age_role
        } else {
            StyleRole::Caution
        };
        name.into_iter()
            .chain([
                styled_span(age_role, age.trim_start_matches("data ")),
                styled_span(role, what),
            ])
            .collect()
    }
}

fn summary_header_lines(all: &[DatabaseSummaryRow<'_>]) -> Vec<Line> {
    let parts: Vec<DatabaseStatus<'_>> = all.iter().map(DatabaseSummaryRow::status).collect();
    let (level, sentence) = combined::summarise_databases(&parts);
    let badge = Line::plain(" ").append_styled(
        style_for_alarm_level(level).badge_variant(),
        format!(" {} {} ", level.line_marker(), level.as_str()),
    );
    let causes = combined::summarise_causes_across_databases(&parts)
        .into_iter()
        .zip([" WHY  ", "      ", "      "]);
    let causes = causes.map(|(why, label)| Line::new(StyleRole::Heading, label).append_plain(why));
    [
        badge
            .append_plain("  ")
            .append_styled(StyleRole::Heading, sentence),
        Line::empty(),
    ]
    .into_iter()
    .chain(causes)
    .collect()
}

/// Returns the summary page of all databases as text, for copying.
pub fn summary_page_text(consoles: &[Model], now: Now) -> String {
    let all: Vec<DatabaseSummaryRow<'_>> = consoles
        .iter()
        .map(|console| DatabaseSummaryRow::new(&console.data, now))
        .collect();
    let row = |one: &DatabaseSummaryRow<'_>| {
        one.table_cells(now)
            .into_iter()
            .fold(Line::empty(), |line, cell| {
                line.append_plain(cell.text).append_plain("  ")
            })
    };
    Line::join_as_plain_text(&[summary_header_lines(&all), all.iter().map(row).collect()].concat())
}

pub fn draw_summary_page(
    consoles: &[Model],
    at: usize,
    frame: &mut Frame<'_>,
    now: Now,
) -> Regions {
    let all: Vec<DatabaseSummaryRow<'_>> = consoles
        .iter()
        .map(|console| DatabaseSummaryRow::new(&console.data, now))
        .collect();
    let Some(setup) = all.get(at).map(|one| &one.data.setup) else {
        return Regions::default();
    };
    let page = ScreenAreas::for_area(frame.area());
    let canvas = &mut Canvas::new(frame.buffer_mut(), &setup.look);
    let band = Line::new(
        environment_label_style(setup.context.environment.kind),
        format!(" {} DATABASES ", all.len()),
    );
    canvas.draw_line(
        page.band,
        &band.append_styled(StyleRole::Dim, format!("   {}", setup.context.operator)),
    );
    canvas.draw_right_aligned(
        page.band,
        &Line::new(StyleRole::Dim, format!("{} ", format_time_of_day(now.0))),
    );
    let rest = rows::draw_screen_summary(
        canvas,
        page.tabs.union(page.notice),
        &Panel::new("Summary"),
        &summary_header_lines(&all),
    );
    let rest = Panel::new("Databases").draw_for_rows(canvas, rest);
    rows::draw_list_rows(canvas, rest, DATABASE_COLUMNS, (&all, Some(at)), |one| {
        Some(one.table_cells(now))
    });
    footer::draw_key_hints(
        canvas,
        page.footer,
        &keymap::footer_hints(&[KeyBindingScope::Fleet], |_| true),
    );
    std::mem::take(&mut canvas.regions)
}

/// Draws the hint for the key that returns to the summary page, with the worst alarm level among the other databases.
pub fn draw_other_databases_hint(
    consoles: &[Model],
    shown: &Model,
    frame: &mut Frame<'_>,
    now: Now,
) {
    let others = consoles.iter().filter(|other| !std::ptr::eq(*other, shown));
    let worst = others
        .map(|other| {
            alarm_assessment_if_fresh(&other.data, now).map_or(Level::NotKnown, |all| all.level)
        })
        .max()
        .unwrap_or(Level::Ok);
    let line = Line::new(
        style_for_alarm_level(worst),
        format!(" {} other databases ", worst.line_marker()),
    )
    .append_styled(StyleRole::Key, "0 ");
    let page = ScreenAreas::for_area(frame.area());
    // Do not cover a notice or what is being typed.
    let is_taken =
        shown.notice.is_some() || shown.data.look_up.is_some() || shown.files_in_progress > 0;
    let place = if is_taken { page.footer } else { page.notice };
    Canvas::new(frame.buffer_mut(), &shown.data.setup.look).draw_right_aligned(place, &line);
}
