//! Draws a whole frame: band, tabs, banner, screen, dialog, notice and footer.
//!
//! Drawing is pure. The same model at the same time gives the same frame.

use ratatui::Frame;
use ratatui::layout::Rect;

use crate::dialog::plan::PlanDialog;
use crate::drill::coach::{Position, hint};
use crate::keys::keymap::{self, AppCommand, Command, RowCommand, TicketCommand};
use crate::model::{Model, Typing};
use crate::place::{Place, ScreenId};
use crate::screen::record;
use crate::texts::DATABASE_LOST;
use crate::ui::layout::{LayoutSize, Page, bottom, inset, top};
use crate::ui::widgets::band::{self, Band};
use crate::ui::widgets::footer;
use crate::ui::widgets::panel::wrapped;
use crate::ui::widgets::tabs::{self, Here, Tab};
use crate::ui::{Canvas, Line, Role};
use crate::update::line::completions;
use crate::world::Acting;
use crate::world::latest_poll::Freshness;
use monitor::store_error::StoreError;
use payments::environment::EnvironmentKind;
use payments::text::wide::{Keep, cut};
use payments::time::{Now, clock, format_duration, spoken};

pub fn view(model: &Model, frame: &mut Frame<'_>, now: Now) {
    let (area, world) = (frame.area(), &model.world);
    let mut canvas = Canvas::new(frame.buffer_mut(), &model.world.setup.look);
    canvas.tint(area, Role::Normal);
    let mut page = Page::for_area(area);
    let coach = coach(model, &mut page, &canvas, now);
    let freshness = model.world.freshness(now);
    band::draw(&mut canvas, page.band, &band_of(model, freshness, now));
    where_we_are(model, &mut canvas, page.tabs);
    rule(model, &mut canvas, page.rule, freshness, now);
    if model.plan().is_none() {
        let mut body = page.body;
        if freshness.is_old() && model.world.latest_poll.snapshot().is_some() {
            let (head, rest) = top(body, 1);
            let as_of = Line::new(
                Role::Stale,
                format!(" as of {} ", model.world.latest_poll.as_of()),
            );
            canvas.line(
                head,
                &as_of.then("  Numbers and ages are from that time. The trend is not known."),
            );
            body = rest;
        }
        canvas.lay_over(freshness.is_old().then_some(Role::Old));
        match &model.place {
            Place::Screen(id) => {
                model
                    .screens
                    .get(*id)
                    .into_iter()
                    .for_each(|screen| screen.view(world, &mut canvas, body, now));
            }
            Place::Record(id, _) => {
                let record = record::Page {
                    world,
                    id,
                    answer: model.screens.answer.triage(),
                    now,
                };
                model.screens.record.view(record, &mut canvas, body);
            }
            Place::Ticket(..) => model.screens.answer.view(world, &mut canvas, body),
        }
        canvas.lay_over(None);
    }
    if model.dialog.is_some() && page.room < LayoutSize::Preview {
        // In a narrow window, fragments of the screen around the dialog would only distract.
        canvas.clear(page.body, Role::Normal);
    }
    if let Some(dialog) = &model.dialog {
        dialog.view(world, &mut canvas, inset(page.body), now);
    }
    if let Some((place, rows)) = coach {
        canvas.lines(place, &rows);
    }
    notice(model, &mut canvas, page.notice, freshness, now);
    footer::draw(
        &mut canvas,
        page.footer,
        &keymap::footer(&model.scopes(now), |command| is_offered(model, command)),
    );
}

/// Whether the footer shows a key. Keys that only work on other screens are hidden.
fn is_offered(model: &Model, command: Command) -> bool {
    let only_on: [(Command, &[ScreenId]); 5] = [
        (
            Command::Row(RowCommand::FinishAll),
            &[ScreenId::STUCK, ScreenId::UNKNOWN, ScreenId::OVERVIEW],
        ),
        (
            Command::Row(RowCommand::Mark),
            &[ScreenId::STUCK, ScreenId::UNKNOWN],
        ),
        (
            Command::Row(RowCommand::Sort),
            &[ScreenId::STUCK, ScreenId::UNKNOWN, ScreenId::SETTLEMENT],
        ),
        (
            Command::Row(RowCommand::LookUpAll),
            &[ScreenId::STUCK, ScreenId::UNKNOWN, ScreenId::OVERVIEW],
        ),
        (
            Command::App(AppCommand::Filter),
            &[ScreenId::STUCK, ScreenId::UNKNOWN, ScreenId::TICKET],
        ),
    ];
    let is_idle = match model.place {
        Place::Screen(ScreenId::OVERVIEW)
            if matches!(
                command,
                Command::App(AppCommand::Actions | AppCommand::Sql | AppCommand::Pause)
                    | Command::Ticket(TicketCommand::Export)
            ) =>
        {
            true
        }
        // Letters start the search there.
        Place::Screen(ScreenId::TICKET)
            if matches!(
                command,
                Command::App(
                    AppCommand::Quit | AppCommand::Pause | AppCommand::Copy | AppCommand::Sql
                )
            ) =>
        {
            model.is_browsing()
        }
        Place::Screen(here) => only_on
            .iter()
            .any(|(only, screens)| *only == command && !screens.contains(&here)),
        Place::Ticket(..) => !model.screens.answer.offers(&model.world, command),
        Place::Record(..) => false,
    };
    model.world.setup.team.seat.allows(command) && !(is_idle && model.is_browsing())
}

/// Returns the coach's rows and their area, which is taken from the body. A narrow window needs two
/// rows.
fn coach(
    model: &Model,
    page: &mut Page,
    canvas: &Canvas<'_>,
    now: Now,
) -> Option<(Rect, Vec<Line>)> {
    // A dialog explains its own keys.
    let drill = model.drill.as_ref().filter(|_| model.dialog.is_none())?;
    let target = model.target();
    let here = Position {
        place: &model.place,
        target: target.as_ref(),
    };
    let line = Line::new(Role::Info, format!(" COACH {}  ", drill.clock(now))).then(hint(
        drill,
        &model.world,
        here,
        now,
    )?);
    let mut rows = wrapped(&[line], usize::from(page.body.width), canvas);
    rows.truncate(2);
    let (body, place) = bottom(
        page.body,
        u16::try_from(rows.len())
            .unwrap_or(1)
            .min(page.body.height / 3),
    );
    page.body = body;
    Some((place, rows))
}

pub fn band_role(kind: EnvironmentKind) -> Role {
    match kind {
        EnvironmentKind::Production => Role::BandProduction,
        EnvironmentKind::Staging => Role::BandStaging,
        EnvironmentKind::Development => Role::BandDevelopment,
        EnvironmentKind::Demo => Role::BandDemo,
    }
}

pub fn data_age(freshness: Freshness) -> (String, Role) {
    match freshness {
        Freshness::Waiting => ("data NOT KNOWN".to_owned(), Role::Unknown),
        Freshness::Fresh(old) => (format!("data {} old", spoken(old)), Role::Dim),
        Freshness::Ageing(old) => (format!("data {} old", spoken(old)), Role::Caution),
        Freshness::Stale(old) => (format!("data STALE {}", format_duration(old)), Role::Stale),
        Freshness::Lost(Some(old)) => (format!("data STALE {}", format_duration(old)), Role::Lost),
        Freshness::Lost(None) => ("data NOT KNOWN".to_owned(), Role::Lost),
        Freshness::Paused(old) => (format!("PAUSED {}", format_duration(old)), Role::Stale),
    }
}

fn band_of(model: &Model, freshness: Freshness, now: Now) -> Band {
    let (environment, age) = (&model.world.setup.context.environment, data_age(freshness));
    let writes = model.plan().is_some_and(PlanDialog::writes);
    let mode = (
        if writes { "WRITE (this plan only)" } else { "" }.to_owned(),
        Role::Write,
    );
    let mut extra = vec![model.world.setup.context.operator.to_string()];
    let read_only = model
        .world
        .facts
        .as_ref()
        .is_some_and(|facts| facts.read_only.is_some());
    if read_only || model.world.setup.acting == Acting::Off {
        extra.push("read-only".into());
    }
    Band {
        environment: (environment.badge(), band_role(environment.kind)),
        database: model
            .world
            .facts
            .as_ref()
            .map_or_else(|| "not connected".to_owned(), |f| f.database.clone()),
        mode,
        extra,
        age,
        clock: clock(now.0),
    }
}

fn where_we_are(model: &Model, canvas: &mut Canvas<'_>, area: Rect) {
    match &model.place {
        Place::Record(id, from) | Place::Ticket(id, from) => {
            let from_title = model
                .screens
                .get(*from)
                .map_or("", |screen| screen.titles(&model.world)[0]);
            let order = model
                .screens
                .list(*from)
                .map_or(&[][..], |list| list.list.order());
            let mut right = Line::empty();
            let walks = matches!(model.place, Place::Record(..));
            if let Some(place) = order.iter().position(|other| other == id).filter(|_| walks) {
                let text = format!("{} of {}  ", place.saturating_add(1), order.len());
                right = Line::new(Role::Dim, text)
                    .and(Role::Key, "J/K")
                    .then(" next ");
            }
            let what = match &model.place {
                Place::Ticket(..) => "charged twice? > ",
                Place::Record(..) | Place::Screen(_) => "",
            };
            let lead = format!(" {from_title} > {what}");
            let taken = lead.len() + right.width(canvas.charset()) + 4;
            let room = usize::from(area.width).saturating_sub(taken);
            let name = match &model.place {
                Place::Ticket(..) => model.screens.answer.title(id),
                Place::Record(..) | Place::Screen(_) => model.world.name_of(id),
            };
            let name = cut(&name, room, Keep::End, canvas.charset());
            canvas.line(
                area,
                &Line::new(Role::Dim, lead).and(Role::Selected, format!(" {name} ")),
            );
            canvas.line_right(area, &right);
        }
        Place::Screen(here) => {
            let goes = model.world.setup.team.seat.allows(Command::Go);
            let shown = model
                .screens
                .tabs
                .iter()
                .filter(|screen| goes || screen.name().id == *here);
            let row = shown.map(|screen| {
                let ((count, role), name) = (screen.count(&model.world), screen.name());
                let here = if name.id == *here {
                    Here::Yes
                } else {
                    Here::No
                };
                Tab {
                    digit: name.id.0,
                    titles: screen.titles(&model.world),
                    count,
                    role,
                    here,
                }
            });
            let row: Vec<Tab> = row.collect();
            tabs::draw(canvas, area, &row);
        }
    }
}

fn rule(model: &Model, canvas: &mut Canvas<'_>, area: Rect, freshness: Freshness, now: Now) {
    match freshness {
        Freshness::Lost(_) => {
            canvas.clear(area, Role::Lost);
            canvas.line(area, &Line::new(Role::Lost, lost_banner(model, now)));
        }
        Freshness::Stale(_) | Freshness::Paused(_) => {
            canvas.clear(area, Role::Stale);
            let why = model
                .world
                .latest_poll
                .why_no_action(model.world.setup.poll_every, now)
                .unwrap_or_default();
            canvas.line(area, &Line::new(Role::Stale, format!(" {why}")));
        }
        Freshness::Waiting | Freshness::Fresh(_) | Freshness::Ageing(_) => {}
    }
}

fn lost_banner(model: &Model, now: Now) -> String {
    // The database responds, but its tables are not mapped.
    if let Some(StoreError::CannotAnswer { .. }) =
        model.world.latest_poll.errors.back().map(|last| &last.why)
    {
        return "XX CONNECTED, BUT THE TABLES DO NOT MATCH THE MAPPING. Nothing is known. XX"
            .to_owned();
    }
    let since = model
        .world
        .latest_poll
        .lost_since()
        .map_or_else(String::new, |since| {
            format!(
                " {} ago",
                format_duration(payments::time::age(since.0, now.0))
            )
        });
    let seen = if model.world.latest_poll.snapshot().is_some() {
        format!("Numbers are as of {}.", model.world.latest_poll.as_of())
    } else {
        "No data has been read yet.".to_owned()
    };
    format!("XX {DATABASE_LOST}{since}. {seen} Actions are off. XX")
}

fn notice(model: &Model, canvas: &mut Canvas<'_>, area: Rect, freshness: Freshness, now: Now) {
    // Search text is typed in the box at the top of its own screen.
    if let Some(line) = model
        .line
        .as_ref()
        .filter(|line| !matches!(line.typing, Typing::Find))
    {
        let names = completions(model, line).join(" ");
        let (sign, hint) = match line.typing {
            Typing::Filter(_) => (
                "/",
                format!("word field:value amount>100 age>1h !not {names}"),
            ),
            Typing::Command(_) | Typing::Find if names.is_empty() => (":", names),
            Typing::Command(_) | Typing::Find => (":", format!("Tab: {names}")),
        };
        let shown = Line::new(Role::Key, sign)
            .and(Role::Field, line.field.shown())
            .and(Role::Dim, format!("   {hint}"));
        canvas.line(area, &shown);
        return;
    }
    if let Some(notice) = model.notice.as_ref().filter(|n| n.is_current(now)) {
        let sign = if notice.role == Role::Caution {
            " ! "
        } else {
            " i "
        };
        let text = Line::new(notice.role, format!("{sign}{}", notice.text));
        let rows = wrapped(&[text], usize::from(area.width), canvas);
        // A long notice also uses up to three rows above.
        let needed = u16::try_from(rows.len().saturating_sub(1)).unwrap_or(u16::MAX);
        let more = needed.min(3).min(area.y.saturating_sub(3));
        let place = Rect {
            y: area.y.saturating_sub(more),
            height: area.height.saturating_add(more),
            ..area
        };
        canvas.clear(place, Role::Normal);
        canvas.lines(place, &rows);
        return;
    }
    if model.files_in_progress > 0 {
        let text = " i Looking the payments up, and then writing the files.";
        canvas.line(area, &Line::new(Role::Info, text));
        return;
    }
    if let Some(look_up) = &model.world.look_up {
        canvas.line(
            area,
            &Line::new(Role::Info, format!(" i {}", look_up.status())),
        );
        return;
    }
    // A small window has no row for the banner, so show it here.
    if matches!(freshness, Freshness::Lost(_)) && canvas.area().height < 12 {
        canvas.line(area, &Line::new(Role::Lost, lost_banner(model, now)));
    }
}
