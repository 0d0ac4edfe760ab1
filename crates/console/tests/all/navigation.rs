//! Moving between screens and records.

use console::ConsoleData;
use console::navigation::{ConsolePage, ScreenId};
use console::tab::{Screen, ScreenInfo};
use console::ui::{Canvas, Line};
use payments::answer::DatabaseQueryOutcome;
use payments::ids::RecordId;
use payments::record::RecoveryPoint;
use payments::time::Now;
use ratatui::layout::Rect;

use crate::support::assertions::shows;
use crate::support::console::Console;
use crate::support::samples::{incident, noon, stuck_records};

#[test]
fn next_and_previous_walk_the_list_that_was_read() {
    let mut console = Console::showing(incident());
    console.keys("2<Enter>JJ");
    shows(&console, "3 of 9");
    console.keys("K");
    shows(&console, "2 of 9");
    console.keys("<Esc>");
    assert_eq!(
        console.model.selected_record_id(),
        Some(RecordId::new("shop-eu", "ord-88219-2MZ017"))
    );
}

#[test]
fn fifty_newer_records_leave_the_cursor_where_it_was() {
    let mut console = Console::at("2jj");
    let on = console.model.selected_record_id();
    let mut snapshot = incident();
    let mut records: Vec<_> = (0..50)
        .map(|i| {
            crate::support::samples::record(
                "shop-eu",
                &format!("new-{i}"),
                "ord_1",
                100,
                5_000 + i,
                RecoveryPoint::ProviderCalled,
            )
        })
        .collect();
    records.extend(stuck_records());
    snapshot.stuck = DatabaseQueryOutcome::known(records, noon()).into();
    console.poll(snapshot);
    assert_eq!(
        console.model.selected_record_id(),
        on,
        "50 older and newer ones came in"
    );
    assert_eq!(
        console
            .model
            .screens
            .record_list(console::navigation::ScreenId::STUCK_PAYMENTS)
            .unwrap()
            .list
            .hidden_new_row_count(),
        50
    );
    console.keys("al");
    assert!(
        console
            .effects
            .iter()
            .any(|e| e.contains("LookUp") && e.contains(on.as_ref().unwrap().key.as_str())),
        "{:?}",
        console.effects
    );
    let mut console = Console::at("2jj");
    console.keys("R");
    assert_eq!(
        console.model.selected_record_id(),
        on,
        "R sorts, the cursor stays on its record"
    );
}

#[test]
fn a_new_screen_needs_a_name_a_view_and_one_line() {
    #[derive(Debug)]
    struct Payouts;

    impl Screen for Payouts {
        fn name(&self) -> ScreenInfo {
            ScreenInfo {
                id: ScreenId('9'),
                title: "Payouts",
                word: "payouts",
                says: "What was paid out",
                queries: &[],
            }
        }

        fn view(&self, _: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, _: Now) {
            canvas.draw_line(area, &Line::plain("Nothing was paid out."));
        }
    }

    let mut console = Console::unconfigured();
    assert_eq!(
        console.keys("9").model.place,
        ConsolePage::Screen(ScreenId::OVERVIEW)
    );
    console.model.screens.tabs.push(Box::new(Payouts));
    console
        .shows("9 Payouts")
        .keys("9")
        .shows("Nothing was paid out.")
        .keys("1:pay<Tab><Enter>")
        .shows("[9 Payouts]");
    console.keys("?/paid out").shows("9 :payouts");
}
