//! Draws a whole frame: band, tabs, banner, screen, dialog, notice and footer.
//!
//! Drawing is pure. The same model at the same time gives the same frame.

use ratatui::Frame;
use ratatui::layout::Rect;

use crate::data::latest_poll::DataFreshness;
use crate::data::{ApproverConsoleAvailability, ConsoleData, WriteMode};
use crate::dialog::Dialog;
use crate::dialog::plan::PlanDialog;
use crate::drill::coach::coach_hint;
use crate::model::{LineInputPurpose, Model};
use crate::navigation::{ConsolePage, ScreenId};
use crate::texts::DATABASE_LOST_BANNER;
use crate::ui::layout::{LayoutSize, ScreenAreas, inset_horizontally, split_bottom, split_top};
use crate::ui::regions::Regions;
use crate::ui::widgets::band::{self, StatusBar};
use crate::ui::widgets::footer;
use crate::ui::widgets::panel::wrap_lines;
use crate::ui::widgets::tabs::{self, Tab};
use crate::ui::{Canvas, Line, StyleRole};
use crate::update::line::input_line_completions;
use controls::keymap::KeyHint;
use controls::keymap::{self, AppCommand, Command, RowCommand};
use monitor::store_error::StoreError;
use payments::environment::EnvironmentKind;
use payments::next_step::NextStep;
use payments::time::{Now, format_duration, format_duration_for_prose, format_time_of_day};
use safetext::wide::{EndKeptOnTruncation, truncate_to_width};

pub fn draw_frame(model: &Model, frame: &mut Frame<'_>, now: Now) {
    draw_with_regions(model, frame, now);
}

/// Draws a frame, and returns what it shows where.
pub(crate) fn draw_with_regions(model: &Model, frame: &mut Frame<'_>, now: Now) -> Regions {
    let (area, data) = (frame.area(), &model.data);
    let mut canvas = Canvas::new(frame.buffer_mut(), &model.data.setup.look);
    canvas.restyle_area(area, StyleRole::Normal);
    let mut page = ScreenAreas::for_area(area);
    let freshness = model.data.data_freshness(now);
    if !freshness.is_outdated() {
        // There is no banner to show.
        page.body = page.rule.union(page.body);
    }
    let coach = lay_out_coaching_hint(model, &mut page, &canvas, now);
    band::draw_status_bar(
        &mut canvas,
        page.band,
        &build_status_bar(model, freshness, now),
    );
    draw_tabs_or_breadcrumb(model, &mut canvas, page.tabs);
    draw_stale_data_banner(model, &mut canvas, page.rule, freshness, now);
    if model.plan_dialog_if_open().is_none() {
        let mut body = page.body;
        if freshness.is_outdated() && model.data.latest_poll.snapshot().is_some() {
            let (head, rest) = split_top(body, 1);
            let as_of = Line::new(
                StyleRole::Stale,
                format!(" as of {} ", model.data.latest_poll.as_of_time_label()),
            );
            canvas.draw_line(
                head,
                &as_of
                    .append_plain("  Numbers and ages are from that time. The trend is not known."),
            );
            body = rest;
        }
        canvas.set_overlay_style(freshness.is_outdated().then_some(StyleRole::Old));
        match &model.place {
            ConsolePage::Screen(id) => {
                model
                    .screens
                    .get(*id)
                    .into_iter()
                    .for_each(|screen| screen.view(data, &mut canvas, body, now));
            }
            ConsolePage::Purchase(id, _) => {
                model
                    .screens
                    .purchase
                    .draw(data, id, &mut canvas, body, now);
            }
        }
        canvas.set_overlay_style(None);
    }
    let is_table = matches!(model.dialog, Some(Dialog::Statement(_)));
    if is_table || (model.dialog.is_some() && page.room < LayoutSize::Preview) {
        // Around a dialog that takes most of the window, fragments of the screen would only distract.
        canvas.clear(page.body, StyleRole::Normal);
        canvas.regions = Regions::default();
    }
    if let Some(dialog) = &model.dialog {
        dialog.draw(data, &mut canvas, inset_horizontally(page.body), now);
    }
    if let Some((place, rows)) = coach {
        canvas.draw_lines(place, &rows);
    }
    draw_notice_or_input_line(model, &mut canvas, page.notice, freshness, now);
    footer::draw_key_hints(&mut canvas, page.footer, &key_hints(model, now));
    canvas.regions
}

fn key_hints(model: &Model, now: Now) -> Vec<KeyHint> {
    let mut hints = keymap::footer_hints(&model.active_key_scopes(now), |command| {
        is_shown_in_footer(model, command)
    });
    if model.place == ConsolePage::Screen(ScreenId::OVERVIEW) && model.has_no_dialog_or_prompt() {
        for hint in &mut hints {
            hint.does = match hint.key.as_str() {
                "/" => "search",
                "e" => "report",
                _ => hint.does,
            };
        }
    }
    hints
}

/// Whether the footer shows the key hint for this command. Keys that only work on other screens are hidden.
fn is_shown_in_footer(model: &Model, command: Command) -> bool {
    let only_on: [(Command, &[ScreenId]); 6] = [
        (Command::Row(RowCommand::OtherPanel), &[ScreenId::OVERVIEW]),
        (
            Command::Row(RowCommand::FinishAll),
            &[
                ScreenId::STUCK_PAYMENTS,
                ScreenId::UNKNOWN_OUTCOME,
                ScreenId::OVERVIEW,
            ],
        ),
        (
            Command::Row(RowCommand::Mark),
            &[ScreenId::STUCK_PAYMENTS, ScreenId::UNKNOWN_OUTCOME],
        ),
        (
            Command::Row(RowCommand::Sort),
            &[
                ScreenId::STUCK_PAYMENTS,
                ScreenId::UNKNOWN_OUTCOME,
                ScreenId::SETTLEMENT,
            ],
        ),
        (
            Command::Row(RowCommand::LookUpAll),
            &[
                ScreenId::STUCK_PAYMENTS,
                ScreenId::UNKNOWN_OUTCOME,
                ScreenId::OVERVIEW,
            ],
        ),
        (
            Command::App(AppCommand::Filter),
            &[
                ScreenId::STUCK_PAYMENTS,
                ScreenId::UNKNOWN_OUTCOME,
                ScreenId::SUPPORT_TICKET,
                ScreenId::OVERVIEW,
                ScreenId::AUDIT_LOG,
            ],
        ),
    ];
    let is_idle = match model.place {
        ConsolePage::Screen(ScreenId::OVERVIEW)
            if matches!(
                command,
                Command::App(AppCommand::Actions) | Command::Row(RowCommand::LookUpAll)
            ) =>
        {
            true
        }
        ConsolePage::Screen(ScreenId::OVERVIEW)
            if command == Command::Row(RowCommand::FinishAll) =>
        {
            model.data.unresolved_records().is_empty()
                && model.data.checklist().count(NextStep::fits_bulk_plan) == 0
        }
        // Letters start the search there.
        ConsolePage::Screen(ScreenId::SUPPORT_TICKET)
            if command == Command::App(AppCommand::Quit) =>
        {
            model.has_no_dialog_or_prompt()
        }
        ConsolePage::Screen(here) => only_on
            .iter()
            .any(|(only, screens)| *only == command && !screens.contains(&here)),
        ConsolePage::Purchase(..) => !model
            .screens
            .purchase
            .shows_command_in_footer(&model.data, command),
    };
    model.data.setup.team.seat.allows_command(command)
        && !(is_idle && model.has_no_dialog_or_prompt())
}

/// Returns the lines of the coaching hint of a practice drill, and their area, which is taken from the page's body. A
/// narrow window needs two lines.
fn lay_out_coaching_hint(
    model: &Model,
    page: &mut ScreenAreas,
    canvas: &Canvas<'_>,
    now: Now,
) -> Option<(Rect, Vec<Line>)> {
    // A dialog explains its own keys.
    let drill = model.drill.as_ref().filter(|_| model.dialog.is_none())?;
    let line = Line::new(
        StyleRole::Info,
        format!(" COACH {}  ", drill.timer_text(now)),
    )
    .append_plain(coach_hint(drill, model, now));
    let mut rows = wrap_lines(&[line], usize::from(page.body.width), canvas);
    rows.truncate(2);
    let notice = notice_rows(model, canvas, page.notice, now);
    let (body, place) = split_bottom(
        split_bottom(page.body, rows_above(&notice, page.notice)).0,
        u16::try_from(rows.len())
            .unwrap_or(1)
            .min(page.body.height / 3),
    );
    page.body = body;
    Some((place, rows))
}

pub(crate) fn environment_label_style(kind: EnvironmentKind) -> StyleRole {
    match kind {
        EnvironmentKind::Production => StyleRole::BandProduction,
        EnvironmentKind::Staging => StyleRole::BandStaging,
        EnvironmentKind::Development => StyleRole::BandDevelopment,
        EnvironmentKind::Demo => StyleRole::BandDemo,
    }
}

pub(crate) fn data_age_label(data: &ConsoleData, freshness: DataFreshness) -> (String, StyleRole) {
    let scan_age = data
        .snapshot()
        .and_then(|snapshot| Some(payments::time::age(snapshot.scanned_at?, snapshot.db_now)));
    match freshness {
        // A poll finds no new rows then, so its own age would promise too much.
        DataFreshness::Fresh(old) if let Some(scan) = scan_age => (
            format!(
                "scan {} old",
                format_duration_for_prose(payments::time::Seconds(scan.0 + old.0))
            ),
            StyleRole::Dim,
        ),
        DataFreshness::Waiting => ("no data yet".to_owned(), StyleRole::Unknown),
        DataFreshness::Fresh(old) => (
            format!("data {} old", format_duration_for_prose(old)),
            StyleRole::Dim,
        ),
        DataFreshness::Ageing(old) => (
            format!("data {} old", format_duration_for_prose(old)),
            StyleRole::Caution,
        ),
        DataFreshness::Stale(old) => (
            format!("data STALE {}", format_duration(old)),
            StyleRole::Stale,
        ),
        DataFreshness::Lost(Some(old)) => (
            format!("data STALE {}", format_duration(old)),
            StyleRole::Lost,
        ),
        DataFreshness::Lost(None) => ("data NOT KNOWN".to_owned(), StyleRole::Lost),
        DataFreshness::Paused(old) => {
            (format!("PAUSED {}", format_duration(old)), StyleRole::Stale)
        }
    }
}

fn build_status_bar(model: &Model, freshness: DataFreshness, now: Now) -> StatusBar {
    let (environment, age) = (
        &model.data.setup.context.environment,
        data_age_label(&model.data, freshness),
    );
    let writes = model
        .plan_dialog_if_open()
        .is_some_and(PlanDialog::is_change_in_progress);
    let mode = (
        if writes { "WRITE (this plan only)" } else { "" }.to_owned(),
        StyleRole::Write,
    );
    let mut extra = vec![model.data.setup.context.operator.to_string()];
    let read_only = model
        .data
        .server
        .as_ref()
        .is_some_and(|server| server.read_only.is_some());
    if read_only || model.data.setup.acting == WriteMode::Off {
        extra.push("read-only".into());
    }
    StatusBar {
        environment: (
            environment.banner_text(),
            environment_label_style(environment.kind),
        ),
        database: database_label(&model.data, freshness).to_owned(),
        mode,
        extra,
        age,
        clock: format_time_of_day(now.0),
    }
}

fn database_label(data: &ConsoleData, freshness: DataFreshness) -> &str {
    match (&data.server, freshness) {
        // The demo's database has a random name.
        (Some(_), _) if data.setup.second != ApproverConsoleAvailability::None => "",
        (Some(server), _) => &server.database,
        (None, DataFreshness::Waiting) => "connecting",
        (None, DataFreshness::Lost(_)) => "not connected",
        // The server's details are read after the first poll.
        (None, _) => "",
    }
}

fn draw_tabs_or_breadcrumb(model: &Model, canvas: &mut Canvas<'_>, area: Rect) {
    match &model.place {
        ConsolePage::Purchase(id, from) => {
            let from_title = model
                .screens
                .get(*from)
                .map_or("", |screen| screen.name().title);
            let order = model
                .screens
                .record_list(*from)
                .map_or(&[][..], |list| list.list.row_order());
            let mut right = Line::empty();
            if let Some(place) = order.iter().position(|other| other == id) {
                let text = format!("{} of {}  ", place.saturating_add(1), order.len());
                right = Line::new(StyleRole::Dim, text)
                    .append_styled(StyleRole::Key, "J/K")
                    .append_plain(" next ");
            }
            let lead = format!(" {from_title} > ");
            let taken = lead.len() + right.width(canvas.charset()) + 4;
            let room = usize::from(area.width).saturating_sub(taken);
            let name = model.screens.purchase.title(&model.data, id);
            let name = truncate_to_width(&name, room, EndKeptOnTruncation::End, canvas.charset());
            canvas.draw_line(
                area,
                &Line::new(StyleRole::Dim, lead)
                    .append_styled(StyleRole::Selected, format!(" {name} ")),
            );
            canvas.draw_right_aligned(area, &right);
        }
        ConsolePage::Screen(here) => {
            let goes = model.data.setup.team.seat.allows_command(Command::Go);
            let shown = model
                .screens
                .tabs
                .iter()
                .filter(|screen| goes || screen.name().id == *here);
            let row: Vec<Tab> = shown
                .map(|screen| Tab {
                    digit: screen.name().id.0,
                    title: screen.name().title,
                    sign: screen.sign(&model.data),
                })
                .collect();
            tabs::draw_tab_bar(canvas, area, &row, here.0);
        }
    }
}

fn draw_stale_data_banner(
    model: &Model,
    canvas: &mut Canvas<'_>,
    area: Rect,
    freshness: DataFreshness,
    now: Now,
) {
    match freshness {
        DataFreshness::Lost(_) => {
            canvas.clear(area, StyleRole::Lost);
            canvas.draw_line(
                area,
                &Line::new(StyleRole::Lost, database_lost_banner_text(model, now)),
            );
        }
        DataFreshness::Stale(_) | DataFreshness::Paused(_) => {
            canvas.clear(area, StyleRole::Stale);
            let why = model
                .data
                .latest_poll
                .actions_disabled_reason(model.data.setup.poll_every, now)
                .unwrap_or_default();
            canvas.draw_line(area, &Line::new(StyleRole::Stale, format!(" {why}")));
        }
        DataFreshness::Waiting | DataFreshness::Fresh(_) | DataFreshness::Ageing(_) => {}
    }
}

fn database_lost_banner_text(model: &Model, now: Now) -> String {
    // The database responds, but its tables are not mapped.
    if let Some(StoreError::CannotAnswer { .. }) =
        model.data.latest_poll.errors.back().map(|last| &last.why)
    {
        return "XX CONNECTED, BUT THE TABLES DO NOT MATCH THE MAPPING. Nothing is known. XX"
            .to_owned();
    }
    let since = model
        .data
        .latest_poll
        .failing_since()
        .map_or_else(String::new, |since| {
            format!(
                " {} ago",
                format_duration(payments::time::age(since.0, now.0))
            )
        });
    let seen = if model.data.latest_poll.snapshot().is_some() {
        format!(
            "Numbers are as of {}.",
            model.data.latest_poll.as_of_time_label()
        )
    } else {
        "No data has been read yet.".to_owned()
    };
    format!("XX {DATABASE_LOST_BANNER}{since}. {seen} Actions are off. XX")
}

/// Returns the visible notice, wrapped to the width of `area`.
fn notice_rows(model: &Model, canvas: &Canvas<'_>, area: Rect, now: Now) -> Vec<Line> {
    let Some(notice) = model.notice.as_ref().filter(|one| one.is_visible(now)) else {
        return Vec::new();
    };
    let sign = if notice.role == StyleRole::Caution {
        " ! "
    } else {
        " i "
    };
    let text = Line::new(notice.role, format!("{sign}{}", notice.text));
    wrap_lines(&[text], usize::from(area.width), canvas)
}

/// Returns how many rows above its own `area` a long notice uses, which is at most three.
fn rows_above(notice: &[Line], area: Rect) -> u16 {
    let needed = u16::try_from(notice.len().saturating_sub(1)).unwrap_or(u16::MAX);
    needed.min(3).min(area.y.saturating_sub(3))
}

fn draw_notice_or_input_line(
    model: &Model,
    canvas: &mut Canvas<'_>,
    area: Rect,
    freshness: DataFreshness,
    now: Now,
) {
    // Search text is typed in the box at the top of its own screen.
    if let Some(line) = model
        .line
        .as_ref()
        .filter(|line| !matches!(line.typing, LineInputPurpose::Find))
    {
        let names = input_line_completions(model, line).join(" ");
        let (sign, hint) = match line.typing {
            LineInputPurpose::Filter(_)
                if model.place == ConsolePage::Screen(ScreenId::AUDIT_LOG) =>
            {
                (
                    "/",
                    "words of a name, action, target, result, ticket or reason".to_owned(),
                )
            }
            LineInputPurpose::Filter(_) => (
                "/",
                format!("word field:value amount>100 age>1h !not {names}"),
            ),
            LineInputPurpose::Command(_) | LineInputPurpose::Find if names.is_empty() => {
                (":", names)
            }
            LineInputPurpose::Command(_) | LineInputPurpose::Find => (":", format!("Tab: {names}")),
        };
        let shown = Line::new(StyleRole::Key, sign)
            .append_styled(StyleRole::Field, line.field.text_with_cursor())
            .append_styled(StyleRole::Dim, format!("   {hint}"));
        canvas.draw_line(area, &shown);
        return;
    }
    if let rows @ [_, ..] = notice_rows(model, canvas, area, now).as_slice() {
        let more = rows_above(rows, area);
        let place = Rect {
            y: area.y.saturating_sub(more),
            height: area.height.saturating_add(more),
            ..area
        };
        canvas.clear(place, StyleRole::Normal);
        canvas.draw_lines(place, rows);
        return;
    }
    if model.files_in_progress > 0 {
        let text = " i Looking the payments up, and then writing the files.";
        canvas.draw_line(area, &Line::new(StyleRole::Info, text));
        return;
    }
    if let Some(look_up) = &model.data.look_up {
        canvas.draw_line(
            area,
            &Line::new(StyleRole::Info, format!(" i {}", look_up.status_line())),
        );
        return;
    }
    // A small window has no row for the banner, so show it here.
    if matches!(freshness, DataFreshness::Lost(_)) && canvas.area().height < 12 {
        canvas.draw_line(
            area,
            &Line::new(StyleRole::Lost, database_lost_banner_text(model, now)),
        );
    }
}
