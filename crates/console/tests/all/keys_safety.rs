//! No single key changes anything, and pasted text and the delete keys of other programs are caught.

use console::dialog::Dialog;
use console::dialog::steps::DialogPhase;
use console::texts::READ_ONLY_NOTICE;
use console::{Msg, WriteMode, update};
use controls::key::{Chord, Key, all_key_chords};
use payments::time::Now;

use crate::support::console::Console;
use crate::support::samples::incident;

/// Every place a key can be pressed in: keys that lead there from the start.
const PLACES: &[&str] = &[
    "", "2", "3", "4", "5", "5<Enter>", "6", "8", "2<Enter>", "2a", "2<Del>", "?", "2/", ":",
    "2an", "2ao", "2 ", "2 a", "2 ar", "2ar", "7", "7/", "2v",
];

#[test]
fn no_key_changes_anything() {
    for place in PLACES {
        for key in all_key_chords() {
            let console = Console::after(place, key);
            assert_eq!(console.acts, 0, "{place:?} {key}: {:?}", console.effects);
            // Asking the provider only reads: l and L do it at once, and so do Enter on the menu's first entry and opening a ticket.
            let asks = ['l', 'L'].map(Chord::from_char).contains(&key);
            let asked = asks || (place.ends_with('a') && key == Key::Enter.into());
            assert!(
                console.lookups <= usize::from(asked),
                "{place:?} {key}: {} lookups",
                console.lookups
            );
        }
    }
}

#[test]
fn the_delete_habits_open_the_card_and_nothing_is_sent() {
    let habits = [
        Chord::without_modifier(Key::Delete),
        Chord::from_char('D'),
        Chord::from_char('x'),
        Chord::ctrl('k'),
    ];
    for place in ["", "2", "3", "4", "5", "6", "8", "2<Enter>", "2a", "2 a"] {
        for habit in habits {
            let mut console = Console::at(place);
            // A page that is on view is read again now and then.
            let sent = |console: &Console| {
                console
                    .effects
                    .iter()
                    .filter(|effect| !effect.starts_with("Open") && !effect.starts_with("Ticket"))
                    .count()
            };
            let before = sent(&console);
            console.key(habit);
            assert!(
                matches!(console.model.dialog, Some(Dialog::NoDelete(_))),
                "{place:?} {habit}"
            );
            assert_eq!(sent(&console), before, "{place:?} {habit}");
            console.key(Key::Esc.into());
            assert!(console.model.dialog.is_none());
            console.key(habit);
            assert!(
                console.model.dialog.is_none(),
                "the second time one line is enough"
            );
            let notice = console
                .model
                .notice
                .as_ref()
                .map_or_default(|n| n.text.clone());
            assert!(notice.contains("Press Del again"), "{notice}");
            console.key(habit);
            std::assert_matches!(console.model.dialog, Some(Dialog::NoDelete(_)));
            assert_eq!(console.model.delete_presses, 3);
        }
    }
}

#[test]
fn typed_delete_commands_open_the_card_and_are_written_down() {
    for command in [
        "delete", "rm", "drop", "purge", "kill", "truncate", "DELETE",
    ] {
        let mut console = Console::at("2");
        console.keys(&format!(":{command} 7Q4K91<Enter>"));
        assert!(
            matches!(console.model.dialog, Some(Dialog::NoDelete(_))),
            "{command}"
        );
        let refused: Vec<&String> = console
            .effects
            .iter()
            .filter(|e| e.starts_with("Refused"))
            .collect();
        assert_eq!(refused.len(), 1, "{command}");
        assert!(
            refused[0].contains(&format!(":{command} 7Q4K91")),
            "{refused:?}"
        );
        assert_eq!(console.acts, 0);
    }
}

#[test]
fn d_twice_describes_and_backspace_does_nothing_in_lists() {
    let mut console = Console::at("2");
    console.keys("dd");
    assert!(console.model.dialog.is_none());
    std::assert_matches!(
        console.model.place,
        console::navigation::ConsolePage::Purchase(..)
    );
    let mut console = Console::at("2");
    let before = console.model.place.clone();
    console.keys("<BS>");
    assert_eq!(console.model.place, before);
}

#[test]
fn a_paste_outside_a_field_is_one_notice_and_nothing_else() {
    for place in PLACES
        .iter()
        .filter(|p| !matches!(**p, "2/" | ":" | "7" | "7/"))
    {
        let mut console = Console::at(place);
        // On the page of a purchase, a paste searches for the next customer.
        if console.model.place.has_support_search_box() && console.model.dialog.is_none() {
            continue;
        }
        let (at, effects) = (console.model.place.clone(), console.effects.len());
        console.send(Msg::Paste("al\n".chars().cycle().take(2000).collect()));
        assert_eq!(
            (&console.model.place, console.effects.len()),
            (&at, effects),
            "{place:?}"
        );
        let notice = console.model.notice.as_ref().map(|n| n.text.clone());
        assert_eq!(
            notice.as_deref(),
            Some("Ignored pasted text of 2000 characters."),
            "{place:?}"
        );
    }
}

#[test]
fn a_paste_without_brackets_is_swallowed_as_a_burst() {
    let mut console = Console::at("2");
    let start = console.now.0;
    for (i, c) in (0..).zip("al\nar\nsome text about a payment\n".repeat(20).chars()) {
        let chord = if c == '\n' {
            Key::Enter.into()
        } else {
            Chord::from_char(c)
        };
        console.now = Now(start + chrono::TimeDelta::milliseconds(i));
        console.send(Msg::Key(chord));
        console.settle_reads();
    }
    assert_eq!(console.acts, 0, "{:?}", console.effects);
    let notice = console
        .model
        .notice
        .as_ref()
        .map_or_default(|n| n.text.clone());
    assert!(
        notice.starts_with("Ignored ") && notice.ends_with("looked like pasted text."),
        "{notice}"
    );
}

#[test]
fn letters_right_after_focus_do_nothing() {
    let mut console = Console::at("2");
    let effects = update(&mut console.model, Msg::Focus, console.now);
    assert!(effects.is_empty());
    let now = Now(console.now.0 + chrono::TimeDelta::milliseconds(100));
    update(&mut console.model, Msg::Key(Chord::from_char('a')), now);
    assert!(console.model.dialog.is_none());
}

#[test]
fn a_confirm_step_cannot_be_answered_before_it_was_seen() {
    let mut console = Console::at("2");
    console.keys("ao");
    // The plan is drawn; Enter comes 100 ms later, queued on a slow line.
    let drawn = console.now;
    update(&mut console.model, Msg::Drawn, drawn);
    let soon = Now(drawn.0 + chrono::TimeDelta::milliseconds(100));
    let effects = update(&mut console.model, Msg::Key(Key::Enter.into()), soon);
    let phase = |console: &Console| {
        console
            .model
            .plan_dialog_if_open()
            .unwrap()
            .steps
            .phase
            .clone()
    };
    assert!(effects.is_empty(), "{effects:?}");
    assert_eq!(phase(&console), DialogPhase::Plan);
    let later = Now(drawn.0 + chrono::TimeDelta::milliseconds(900));
    update(&mut console.model, Msg::Key(Key::Enter.into()), later);
    assert_eq!(phase(&console), DialogPhase::Reason);
}

#[test]
fn without_act_only_look_ups_can_be_planned() {
    for (letter, planned) in [
        ("l", true),
        ("r", false),
        ("o", false),
        ("n", false),
        ("h", false),
    ] {
        let mut console = Console::with(incident(), "dark", WriteMode::Off);
        console.keys(&format!("2a{letter}"));
        assert!(console.model.plan_dialog_if_open().is_none(), "{letter}");
        assert_eq!(console.lookups, usize::from(planned), "{letter}");
        if !planned {
            let notice = console
                .model
                .notice
                .as_ref()
                .map_or_default(|n| n.text.clone());
            assert!(notice.contains(READ_ONLY_NOTICE), "{notice}");
        }
    }
}
