//! Filters and routes key presses. The input line comes first, then the dialog, the screen and the
//! console.

use super::pending_tab::PendingTabSwitch;
use super::{command, line, lookup};
use crate::dialog::menu::ActionMenu;
use crate::dialog::{Dialog, reader};
use crate::effect::Effect;
use crate::keys::input::KeyPressFilterResult;
use crate::list::KeepRowsInPlace;
use crate::model::{LineInputPurpose, Model, QuitState};
use crate::navigation::{ConsolePage, ScreenFocusTarget, ScreenId};
use crate::requests::{DialogToOpen, NavigationRequest, UiRequests};
use crate::screen::{overview, record};
use crate::texts::TYPED_TOO_FAST_NOTICE;
use crate::ui::widgets::tabs::TabSign;
use controls::key::Chord;
use controls::keymap::{
    self, AppCommand, Command, KeyBindingScope, RowCommand, SupportCaseCommand,
};
use guard::action::RequestedAction;
use payments::time::Now;

pub fn handle_key_press(model: &mut Model, chord: Chord, now: Now) -> UiRequests {
    if model.key_starts_ticket_search(chord, now) {
        model.open_search_box();
        model.pending_tab = PendingTabSwitch::from_digit_key(model, chord, now);
    }
    let (scopes, chord) = (
        model.active_key_scopes(now),
        model.translate_custom_key(chord),
    );
    let is_typing = scopes.iter().any(|scope| scope.accepts_text_input());
    match model.input.classify_key_press(chord, now) {
        KeyPressFilterResult::TooSoonAfterFocus => {
            model.pending_tab = None;
            return UiRequests::none();
        }
        KeyPressFilterResult::Burst(_) if scopes.contains(&KeyBindingScope::Phrase) => {
            line::edit_focused_field(model, |phrase| phrase.set_text(""));
            return UiRequests::show_caution_notice(
                format!("{TYPED_TOO_FAST_NOTICE}, so the phrase was cleared. Type it again."),
                now,
            );
        }
        KeyPressFilterResult::Burst(count) if !is_typing => {
            let out = UiRequests::show_caution_notice(
                format!(
                    "Ignored {count} keys that arrived very quickly and looked like pasted text."
                ),
                now,
            );
            // Cancel a lookup that the first keys of the burst started by accident.
            model.data.look_up.take_if(|one| one.unsent.is_some());
            return out;
        }
        KeyPressFilterResult::Counts | KeyPressFilterResult::Burst(_) => {}
    }
    let Some(asked) = keymap::command_for_key(&scopes, chord)
        .filter(|asked| model.data.setup.team.seat.allows_command(*asked))
    else {
        line::edit_focused_field(model, |field| _ = field.handle_key(chord));
        return UiRequests::none();
    };
    if asked != Command::App(AppCommand::Interrupt) && model.leave == QuitState::AskedOnce {
        model.leave = QuitState::No;
    }
    match (asked, &mut model.dialog) {
        _ if model.line.is_some() => line::handle_input_line_command(model, asked, now),
        (_, Some(dialog)) => dialog.on_command(&model.data, asked, now),
        (Command::Go, None) => NavigationRequest::Into(
            ScreenId(chord.typed_char().unwrap_or_default()),
            ScreenFocusTarget::Whole,
        )
        .into(),
        (Command::Ticket(asked), None) => handle_support_ticket_command(model, asked, now),
        (Command::Row(asked), None) => dispatch_command_to_screen(model, asked, now)
            .unwrap_or_else(|| handle_row_command_ignored_by_screen(model, asked, now)),
        (Command::App(asked), None) => handle_app_command(model, asked, now),
        (
            Command::Guard(_)
            | Command::Replay(_)
            | Command::Ask(_)
            | Command::StateCharge
            | Command::StateNoCharge,
            None,
        ) => UiRequests::none(),
    }
}

pub(super) fn dispatch_command_to_screen(
    model: &mut Model,
    asked: RowCommand,
    now: Now,
) -> Option<UiRequests> {
    let Model {
        data,
        screens,
        place,
        ..
    } = model;
    match place {
        ConsolePage::Purchase(id, from) => {
            screens.purchase.on_command(data, (id, *from), asked, now)
        }
        ConsolePage::Screen(id) => {
            let screen = screens.get_mut(*id)?;
            let own = screen.on_command(data, asked, now);
            match (own, asked) {
                (None, RowCommand::Move(motion)) => screen
                    .cursor()
                    .map(|list| list.go(motion, data.rows_per_page()))
                    .map(|()| UiRequests::none()),
                (None, RowCommand::Enter) => Some(UiRequests::open_record_or_explain(
                    screen.target(data),
                    *id,
                    "No single record is under the cursor.",
                    now,
                )),
                (own, _) => own,
            }
        }
    }
}

/// Handles a key command for list rows that the current screen did not handle.
fn handle_row_command_ignored_by_screen(
    model: &mut Model,
    asked: RowCommand,
    now: Now,
) -> UiRequests {
    let message = match asked {
        RowCommand::Back
            if model.place == ConsolePage::Screen(ScreenId::OVERVIEW)
                && model.data.proof.is_some() =>
        {
            model.data.proof = None;
            "The countdown is cancelled. Its first lookups still count for the next plan."
        }
        RowCommand::Back => {
            return lookup::stop_bulk_look_up(model)
                .unwrap_or_else(|| close_record_page(model, now));
        }
        RowCommand::LookUp if let Some(id) = model.selected_record_id() => {
            return DialogToOpen::Plan(RequestedAction::LookUp, id).into();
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
        | RowCommand::OtherPanel
        | RowCommand::Raw => {
            return UiRequests::none();
        }
    };
    UiRequests::info_notice(message, now)
}

/// Handles Esc by closing the open record page and returning to the screen from which it was opened. It does nothing if
/// no record is open.
fn close_record_page(model: &mut Model, now: Now) -> UiRequests {
    let Some(id) = model.place.id_of_open_record() else {
        return UiRequests::none();
    };
    let from = model.place.underlying_screen_id();
    let came_from = |last: &ConsolePage| {
        last.underlying_screen_id() == from
            && last.id_of_open_record().is_none_or(|other| other == id)
    };
    if model.past.back.last().is_some_and(came_from) {
        navigate_history(model, AppCommand::HistoryBack, now)
    } else {
        model.show_screen_or_record(ConsolePage::Screen(from))
    }
}

fn navigate_history(model: &mut Model, asked: AppCommand, now: Now) -> UiRequests {
    let past = &mut model.past;
    let to = if asked == AppCommand::HistoryForward {
        past.forward.pop()
    } else {
        past.back.pop()
    };
    let Some(to) = to else {
        return UiRequests::info_notice("The history of screens goes no further.", now);
    };
    let left = if asked == AppCommand::HistoryBack {
        &mut past.forward
    } else {
        &mut past.back
    };
    left.push(model.place.clone());
    model.show_screen_or_record(to)
}

fn handle_support_ticket_command(
    model: &mut Model,
    asked: SupportCaseCommand,
    now: Now,
) -> UiRequests {
    match (asked, &model.place) {
        (SupportCaseCommand::Verdict, place) => match model.selected_record_id() {
            Some(id) => {
                UiRequests::navigate_to(ConsolePage::Purchase(id, place.underlying_screen_id()))
            }
            None => UiRequests::info_notice(
                "No record is selected. Use tab 7 to search by the customer's details.",
                now,
            ),
        },
        (SupportCaseCommand::Export, ConsolePage::Screen(ScreenId::OVERVIEW)) => {
            DialogToOpen::Report.into()
        }
        (SupportCaseCommand::Export, ConsolePage::Screen(id)) => {
            match model
                .screens
                .get(*id)
                .and_then(|screen| screen.sheet(&model.data, now))
            {
                Some(sheet) if !sheet.rows.is_empty() => {
                    Effect::Export(sheet.export_files(now)).into()
                }
                Some(_) | None => UiRequests::info_notice("There are no rows to export here.", now),
            }
        }
        _ => model
            .screens
            .purchase
            .on_ticket_command(&model.data, asked, now),
    }
}

fn handle_app_command(model: &mut Model, asked: AppCommand, now: Now) -> UiRequests {
    match asked {
        AppCommand::Quit if model.place.id_of_open_record().is_some() => {
            close_record_page(model, now)
        }
        AppCommand::Interrupt if model.leave != QuitState::AskedOnce => {
            model.leave = QuitState::AskedOnce;
            UiRequests::info_notice("Press Ctrl-c again to quit.", now)
        }
        AppCommand::Quit | AppCommand::Interrupt => Effect::Quit.into(),
        AppCommand::Help => command::run_prompt_command(model, "help", now),
        AppCommand::CommandLine => line::open_input_line(model, LineInputPurpose::Command(0), ""),
        AppCommand::Filter if model.place.has_support_search_box() => DialogToOpen::FindBox.into(),
        AppCommand::Filter => match model
            .screens
            .get(model.place.underlying_screen_id())
            .and_then(|screen| screen.filter().map(str::to_owned))
        {
            Some(before) => {
                line::open_input_line(model, LineInputPurpose::Filter(before.clone()), &before)
            }
            None => UiRequests::info_notice(
                "This screen has no filter. Tabs 2, 3 and 8 have one, and on tab 6 the f key \
                 shows one kind of break.",
                now,
            ),
        },
        AppCommand::Resort => {
            model.refresh_visible_screen(KeepRowsInPlace::No);
            let scanned_at = model
                .data
                .snapshot()
                .and_then(|snapshot| snapshot.scanned_at);
            let read = if scanned_at.is_some() {
                Effect::ScanNow
            } else {
                Effect::PollNow
            };
            UiRequests::from(read).with_effects(model.load_support_case_effect())
        }
        AppCommand::Pause => {
            model.data.latest_poll.toggle_pause(now);
            let paused = model.data.latest_poll.is_paused().then_some(
                "The display is paused and actions are off. Press p to return to live data.",
            );
            model
                .refresh_visible_screen(KeepRowsInPlace::Yes)
                .or(paused)
                .map_or_else(UiRequests::none, |message| {
                    UiRequests::info_notice(message, now)
                })
        }
        AppCommand::Copy
            if matches!(model.place, ConsolePage::Purchase(..))
                && let Some(why) = model.screens.purchase.why_no_customer_reply() =>
        {
            UiRequests::show_caution_notice(why, now)
        }
        AppCommand::Copy => text_to_copy(model, now).map_or_else(
            || UiRequests::info_notice("There is nothing to copy yet.", now),
            |text| Effect::Copy(text).into(),
        ),
        AppCommand::CopyLink => copy_dashboard_links(model, now),
        AppCommand::Sql => {
            let (title, queries): (_, &[&str]) = match (
                &model.place,
                model.screens.get(model.place.underlying_screen_id()),
            ) {
                (ConsolePage::Screen(ScreenId::STUCK_PAYMENTS), Some(screen))
                    if !model.data.has_idempotency_table() =>
                {
                    (screen.name().title, &["get_unknown"])
                }
                (ConsolePage::Screen(_), Some(screen)) => {
                    (screen.name().title, screen.name().queries)
                }
                _ => (
                    "the purchase",
                    &["get_case", "get_record", "get_evidence", "get_timeline"],
                ),
            };
            model.open_text_dialog(reader::sql_queries_page(&model.data, title, queries))
        }
        AppCommand::TimeFormat => {
            model.data.zone = model.data.zone.toggled();
            UiRequests::none()
        }
        AppCommand::HistoryBack | AppCommand::HistoryForward | AppCommand::LastView => {
            navigate_history(model, asked, now)
        }
        AppCommand::PreviousTab => go_to_neighbouring_tab(model, -1),
        AppCommand::NextTab => go_to_neighbouring_tab(model, 1),
        AppCommand::Redraw => Effect::Redraw.into(),
        AppCommand::Reconnect => UiRequests::info_notice("Reconnecting to the database now.", now)
            .with_effects([Effect::PollNow]),
        AppCommand::Actions => open_action_menu(model, now),
        AppCommand::NoDelete => DialogToOpen::NoDelete.into(),
        AppCommand::Complete => UiRequests::none(),
    }
}

/// Goes to a neighbour among the tabs that the bar shows. The page of a purchase has no bar.
fn go_to_neighbouring_tab(model: &Model, step: isize) -> UiRequests {
    let ConsolePage::Screen(here) = model.place else {
        return UiRequests::none();
    };
    let shown: Vec<ScreenId> = (model.screens.tabs.iter())
        .filter(|screen| screen.name().id == here || screen.sign(&model.data) != TabSign::Unused)
        .map(|screen| screen.name().id)
        .collect();
    let place = shown.iter().position(|id| *id == here);
    let neighbour = place.and_then(|place| shown.get(place.checked_add_signed(step)?));
    neighbour.map_or_else(UiRequests::none, |id| {
        NavigationRequest::Into(*id, ScreenFocusTarget::Whole).into()
    })
}

/// Opens the action menu for the selected record, or for the marked records on a list that has
/// marks.
fn open_action_menu(model: &mut Model, now: Now) -> UiRequests {
    let is_list = model.place.id_of_open_record().is_none()
        && model
            .screens
            .record_list(model.place.underlying_screen_id())
            .is_some();
    match (
        model
            .data
            .action_blocked_reason(RequestedAction::LookUp, now),
        model.selected_record_id(),
    ) {
        (Some(why), _) => UiRequests::show_caution_notice(why, now),
        (None, _) if is_list && !model.data.marks.is_empty() => {
            model.dialog = Some(Dialog::Menu(ActionMenu { id: None, at: 0 }));
            UiRequests::none()
        }
        (None, Some(id)) => DialogToOpen::Menu(id).into(),
        (None, None) => {
            UiRequests::info_notice("Select a record first. Tabs 2 and 3 list the records.", now)
        }
    }
}

fn copy_dashboard_links(model: &Model, now: Now) -> UiRequests {
    let of_record = |id| crate::dashboard::record_dashboard_links(&model.data, &id);
    let links = match &model.place {
        ConsolePage::Purchase(..) => model.screens.purchase.dashboard_links(),
        ConsolePage::Screen(_) => model.selected_record_id().map_or_default(of_record),
    };
    let own: Vec<String> = (model.place.id_of_open_record().into_iter())
        .flat_map(|id| record::configured_links_for_record(&model.data, id))
        .map(|(name, link)| format!("{name} {link}"))
        .collect();
    let links: Vec<&str> = links
        .into_iter()
        .chain(own.iter().map(String::as_str))
        .collect();
    let none = "There is no link to copy. A charge gets one when it is looked up, if its adapter has \
        a `dashboard` address.";
    crate::dashboard::links_clipboard_text(&links).map_or_else(
        || UiRequests::info_notice(none, now),
        |text| Effect::Copy(text).into(),
    )
}

/// Returns the text that the `y` key copies: that of the open page or the selected row, or else the summary of the
/// Overview screen.
fn text_to_copy(
    Model {
        data,
        screens,
        place,
        ..
    }: &Model,
    now: Now,
) -> Option<String> {
    let sentence = || {
        format!(
            "{}\n{}",
            data.setup.context.environment,
            overview::summary_clipboard_text(data, now)
        )
    };
    match place {
        ConsolePage::Purchase(..) => screens.purchase.clipboard_text(data),
        ConsolePage::Screen(id) => screens
            .get(*id)?
            .copied(data)
            .or_else(|| (*id != ScreenId::SUPPORT_TICKET).then(sentence)),
    }
}
