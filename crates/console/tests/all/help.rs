//! The help page.

use crate::support::console::Console;

#[test]
fn the_help_is_searched() {
    let mut console = Console::unconfigured();
    console
        .keys("?/break-glass")
        .shows("Action: plan")
        .shows("Break-glass: start to mark as paid")
        .shows_not("Everywhere");
    console
        .keys("<Enter><Esc>")
        .shows("Everywhere")
        .keys("/zzz")
        .shows("No line matches");
}

#[test]
fn the_first_page_of_the_help_fits_a_small_window_and_leads_to_all_keys() {
    let mut console = Console::unconfigured();
    console.send(console::Msg::Resized(80, 24));
    console
        .keys("?")
        .shows("The keys that matter")
        .shows("List all keys and commands")
        .shows_not("more line")
        .keys("?")
        .shows("Everywhere")
        .keys("?");
    assert!(console.model.dialog.is_none());
}
