//! What the console allows a support agent.

use controls::key::{Chord, all_key_chords};
use controls::team::{ConsoleUserRole, TeamSettings};

use crate::support::console::Console;

#[test]
fn no_key_takes_support_from_the_ticket_writes_a_file_or_plans_a_change() {
    for before in [
        "",
        "/ord_88213<Enter>",
        "/ord_88213<Enter>w",
        "/ord_88213<Enter>la",
        "/ord_88213<Enter>aj",
        "/ord_88213<Enter><Del>",
    ] {
        for key in all_key_chords() {
            let mut console = Console::for_team(
                TeamSettings {
                    seat: ConsoleUserRole::Support,
                    ..TeamSettings::default()
                },
                "dark",
            );
            console.keys("<Esc>").keys(before).key(key);
            console.settle();
            assert!(
                console.model.place.has_support_search_box(),
                "{before} {key}"
            );
            assert!(
                console
                    .effects
                    .iter()
                    .all(|effect| !effect.contains("Export") && !effect.contains("Refunds")),
                "{before} {key}"
            );
            let planned = console
                .model
                .plan_dialog_if_open()
                .map(|plan| plan.steps.request.title());
            assert!(
                matches!(
                    planned,
                    None | Some("Provider lookup" | "Add a note" | "Escalate to a person")
                ),
                "{before} {key}"
            );
            assert!(key != Chord::from_char(':') || console.model.line.is_none());
        }
    }
}
