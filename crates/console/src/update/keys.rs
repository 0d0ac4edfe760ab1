//! Filters and routes key presses. The input line comes first, then the dialog, the screen and the
//! console.

use super::pending_tab::PendingTab;
use super::{command, line, look_up};
use crate::dialog::menu::Menu;
use crate::dialog::{Dialog, reader};
use crate::effect::Effect;
use crate::keys::input::Verdict;
use crate::keys::key::Chord;
use crate::keys::keymap::{self, AppCommand, Command, RowCommand, Scope, TicketCommand};
use crate::list::Reading;
use crate::model::{Leave, Model, Typing};
use crate::out::{Go, Open, Out};
use crate::place::{Focus, Place, ScreenId};
use crate::screen::{overview, record};
use crate::texts::TYPED_TOO_FAST;
use guard::action::Request;
use payments::time::Now;

pub fn press(model: &mut Model, chord: Chord, now: Now) -> Out {
    if model.starts_search(chord, now) {
        model.open_find_box();
        model.pending_tab = PendingTab::of(model, chord, now);
    }
    let (scopes, chord) = (model.scopes(now), model.shipped(chord));
    let is_typing = scopes.iter().any(|scope| scope.takes_text());
    match model.input.judge(chord, now) {
        Verdict::TooSoonAfterFocus => {
            model.pending_tab = None;
            return Out::none();
        }
        Verdict::Burst(_) if scopes.contains(&Scope::Phrase) => {
            line::edit(model, |phrase| phrase.set(""));
            return Out::caution(
                format!("{TYPED_TOO_FAST}, so the phrase was cleared. Type it again."),
                now,
            );
        }
        Verdict::Burst(count) if !is_typing => {
            let out = Out::caution(
                format!(
                    "Ignored {count} keys that arrived very quickly and looked like pasted text."
                ),
                now,
            );
            // Cancel a look-up that the first keys of the burst started by accident.
            model.world.look_up.take_if(|one| one.unsent.is_some());
            return out;
        }
        Verdict::Counts | Verdict::Burst(_) => {}
    }
    let Some(asked) =
        keymap::lookup(&scopes, chord).filter(|asked| model.world.setup.team.seat.allows(*asked))
    else {
        line::edit(model, |field| _ = field.key(chord));
        return Out::none();
    };
    if asked != Command::App(AppCommand::Interrupt) && model.leave == Leave::AskedOnce {
        model.leave = Leave::No;
    }
    match (asked, &mut model.dialog) {
        _ if model.line.is_some() => line::on_command(model, asked, now),
        (_, Some(dialog)) => dialog.on_command(&model.world, asked, now),
        (Command::Go, None) => {
            Go::Into(ScreenId(chord.typed().unwrap_or_default()), Focus::Whole).into()
        }
        (Command::Ticket(asked), None) => ticket(model, asked, now),
        (Command::Row(asked), None) => {
            on_screen(model, asked, now).unwrap_or_else(|| rows(model, asked, now))
        }
        (Command::App(asked), None) => app(model, asked, now),
        (Command::Guard(_) | Command::Replay(_) | Command::Ask(_), None) => Out::none(),
    }
}

fn on_screen(model: &mut Model, asked: RowCommand, now: Now) -> Option<Out> {
    let Model {
        world,
        screens,
        place,
        ..
    } = model;
    match place {
        Place::Record(id, _) => screens.record.on_command(
            record::Page {
                world,
                id,
                answer: screens.answer.triage(),
                now,
            },
            asked,
        ),
        Place::Ticket(id, from) => screens.answer.on_command(world, (id, *from), asked, now),
        Place::Screen(id) => {
            let screen = screens.get_mut(*id)?;
            let own = screen.on_command(world, asked, now);
            match (own, asked) {
                (None, RowCommand::Move(motion)) => screen
                    .cursor()
                    .map(|list| list.go(motion, world.page_rows()))
                    .map(|()| Out::none()),
                (None, RowCommand::Enter) => Some(Out::record_or(
                    screen.target(world),
                    *id,
                    "No single record is under the cursor.",
                    now,
                )),
                (own, _) => own,
            }
        }
    }
}

/// Handles the row commands that the screen did not handle.
fn rows(model: &mut Model, asked: RowCommand, now: Now) -> Out {
    let message = match asked {
        RowCommand::Back => return look_up::stop(model).unwrap_or_else(|| back(model, now)),
        RowCommand::LookUp if let Some(id) = model.target() => {
            return Open::Plan(Request::LookUp, id).into();
        }
        RowCommand::LookUp => {
            "Select a payment before you press l, or press L to look up all payments."
        }
        RowCommand::LookUpAll => {
            "The L key looks up all payments on tab 1, 2 or 3. Go to one of those tabs first."
        }
        RowCommand::FinishAll => {
            "The F key resumes all payments on tab 1, 2 or 3. Go to one of those tabs first."
        }
        RowCommand::Sort | RowCommand::Reverse => "This screen cannot be sorted.",
        RowCommand::Mark | RowCommand::Unmark => "Records can be marked only on tabs 2 and 3.",
        RowCommand::Only => "This screen has no groups. Tabs 2, 3 and 6 do.",
        RowCommand::Move(_)
        | RowCommand::Enter
        | RowCommand::Next
        | RowCommand::Previous
        | RowCommand::Raw => {
            return Out::none();
        }
    };
    Out::info(message, now)
}

/// Esc: a record closes to where it was opened from; at the top level nothing happens.
fn back(model: &mut Model, now: Now) -> Out {
    let Some(id) = model.place.record() else {
        return Out::none();
    };
    let from = model.place.screen();
    let came_from =
        |last: &Place| last.screen() == from && last.record().is_none_or(|other| other == id);
    if model.past.back.last().is_some_and(came_from) {
        history(model, AppCommand::HistoryBack, now)
    } else {
        model.arrive(Place::Screen(from))
    }
}

fn history(model: &mut Model, asked: AppCommand, now: Now) -> Out {
    let past = &mut model.past;
    let to = if asked == AppCommand::HistoryForward {
        past.forward.pop()
    } else {
        past.back.pop()
    };
    let Some(to) = to else {
        return Out::info("The history of screens goes no further.", now);
    };
    let left = if asked == AppCommand::HistoryBack {
        &mut past.forward
    } else {
        &mut past.back
    };
    left.push(model.place.clone());
    model.arrive(to)
}

fn ticket(model: &mut Model, asked: TicketCommand, now: Now) -> Out {
    match (asked, &model.place) {
        (TicketCommand::Verdict, place) => match model.target() {
            Some(id) => Out::to(Place::Ticket(id, place.screen())),
            None => Out::info(
                "No record is selected. Use tab 7 to search by the customer's details.",
                now,
            ),
        },
        (TicketCommand::Export, Place::Screen(ScreenId::OVERVIEW)) => {
            overview::report(&model.world, now)
        }
        (TicketCommand::Export, Place::Screen(id)) => {
            match model
                .screens
                .get(*id)
                .and_then(|screen| screen.sheet(&model.world, now))
            {
                Some(sheet) if !sheet.rows.is_empty() => Effect::Export(sheet.files(now)).into(),
                Some(_) | None => Out::info("There are no rows to export here.", now),
            }
        }
        _ => model
            .screens
            .answer
            .on_ticket_command(&model.world, asked, now),
    }
}

fn app(model: &mut Model, asked: AppCommand, now: Now) -> Out {
    match asked {
        AppCommand::Quit if model.place.record().is_some() => back(model, now),
        AppCommand::Interrupt if model.leave != Leave::AskedOnce => {
            model.leave = Leave::AskedOnce;
            Out::info("Press Ctrl-c again to quit.", now)
        }
        AppCommand::Quit | AppCommand::Interrupt => Effect::Quit.into(),
        AppCommand::Help => command::run(model, "help", now),
        AppCommand::CommandLine => line::open(model, Typing::Command(0), ""),
        AppCommand::Filter if model.place.takes_search_text() => Open::FindBox.into(),
        AppCommand::Filter => match model
            .screens
            .list(model.place.screen())
            .map(|list| list.filter.clone())
        {
            Some(before) => line::open(model, Typing::Filter(before.clone()), &before),
            None => Out::info(
                "This screen has no filter. Tabs 2 and 3 have one, and on tab 6 the f key \
                 shows one kind of break.",
                now,
            ),
        },
        AppCommand::Resort => {
            model.sync(Reading::No);
            Out::from(Effect::PollNow).and(model.read_case())
        }
        AppCommand::Pause => {
            model.world.latest_poll.toggle_pause(now);
            let paused = model.world.latest_poll.is_paused().then_some(
                "The display is paused and actions are off. Press p to return to live data.",
            );
            model
                .sync(Reading::Yes)
                .or(paused)
                .map_or_else(Out::none, |message| Out::info(message, now))
        }
        AppCommand::Copy
            if matches!(model.place, Place::Ticket(..))
                && let Some(why) = model.screens.answer.why_no_reply() =>
        {
            Out::caution(why, now)
        }
        AppCommand::Copy => copied(model, now).map_or_else(
            || Out::info("There is nothing to copy yet.", now),
            |text| Effect::Copy(text).into(),
        ),
        AppCommand::CopyLink => copy_link(model, now),
        AppCommand::Sql => {
            let (title, queries): (_, &[&str]) =
                match (&model.place, model.screens.get(model.place.screen())) {
                    (Place::Screen(_), Some(screen)) => {
                        (screen.name().titles[0], screen.name().queries)
                    }
                    (Place::Ticket(..), _) => ("the answer", &["get_case", "get_evidence"]),
                    _ => (
                        "the record",
                        &["get_record", "get_evidence", "get_timeline"],
                    ),
                };
            model.read(reader::sql(&model.world, title, queries))
        }
        AppCommand::TimeFormat => {
            model.world.zone = model.world.zone.other();
            Out::none()
        }
        AppCommand::HistoryBack | AppCommand::HistoryForward | AppCommand::LastView => {
            history(model, asked, now)
        }
        AppCommand::Redraw => Effect::Redraw.into(),
        AppCommand::Reconnect => {
            Out::info("Reconnecting to the database now.", now).and([Effect::PollNow])
        }
        AppCommand::Actions => actions(model, now),
        AppCommand::NoDelete => Open::NoDelete.into(),
        AppCommand::Complete => Out::none(),
    }
}

/// Opens the action menu for the selected record, or for the marked records on a list that has
/// marks.
fn actions(model: &mut Model, now: Now) -> Out {
    let is_list =
        model.place.record().is_none() && model.screens.list(model.place.screen()).is_some();
    model.reading = None;
    match (model.world.why_not(Request::LookUp, now), model.target()) {
        (Some(why), _) => Out::caution(why, now),
        (None, _) if is_list && !model.world.marks.is_empty() => {
            model.dialog = Some(Dialog::Menu(Menu { id: None, at: 0 }));
            Out::none()
        }
        (None, Some(id)) => Open::Menu(id).into(),
        (None, None) => Out::info("Select a record first. Tabs 2 and 3 list the records.", now),
    }
}

fn copy_link(model: &Model, now: Now) -> Out {
    let of_record = |id| crate::dashboard::of_record(&model.world, &id);
    let links = match &model.place {
        Place::Ticket(..) => model.screens.answer.dashboard_links(),
        Place::Record(..) | Place::Screen(_) => model.target().map(of_record).unwrap_or_default(),
    };
    let none = "There is no link to copy. A charge gets one when it is looked up, if its adapter has \
        a `dashboard` address.";
    crate::dashboard::copied(&links)
        .map_or_else(|| Out::info(none, now), |text| Effect::Copy(text).into())
}

/// Returns the text that `y` copies: that of the page or row, or else the Overview's summary.
fn copied(
    Model {
        world,
        screens,
        place,
        ..
    }: &Model,
    now: Now,
) -> Option<String> {
    let sentence = || {
        format!(
            "{}\n{}",
            world.setup.context.environment,
            overview::sentence(world, now)
        )
    };
    match place {
        Place::Record(id, _) => Some(record::copied(world, id)),
        Place::Ticket(..) => screens.answer.copied(world),
        Place::Screen(id) => screens
            .get(*id)?
            .copied(world)
            .or_else(|| (!place.takes_search_text()).then(sentence)),
    }
}
