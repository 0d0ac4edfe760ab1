//! The command line that `:` opens.

use console::navigation::{ConsolePage, ScreenId};

use crate::support::assertions::shows;
use crate::support::console::Console;
use crate::support::samples::incident;

#[test]
fn the_command_line_opens_screens_and_records_and_nothing_else() {
    let mut console = Console::showing(incident());
    console.keys(":invariants<Enter>");
    assert_eq!(console.model.place, ConsolePage::Screen(ScreenId::RULES));
    console.keys(":open shop-eu ord-88213-7Q4K91<Enter>");
    shows(&console, "We asked acme-psp");
    console.keys(":resume shop-eu ord-88213-7Q4K91<Enter>");
    shows(&console, "There is no command :resume.");
    console.keys(":find ord_88213<Enter>");
    shows(&console, "No record matches ord_88213.");
    console.keys(":open shop-eu none<Enter>");
    shows(&console, "there is no record with this scope and key");
    assert_eq!(console.acts, 0);
}

#[test]
fn the_command_line_completes_and_remembers() {
    let mut console = Console::unconfigured();
    console
        .keys(":o")
        .shows("Tab: overview open")
        .keys("<BS>st<Tab><Enter>")
        .shows("[2 Stuck");
    console
        .keys(":rules<Enter>:<Up>")
        .shows(":rules_")
        .keys("<Up><Up>")
        .shows(":stuck_");
    console
        .keys("<Down><Down>")
        .shows(":_")
        .keys("<Up><Up><Enter>")
        .shows("[2 Stuck");
}
