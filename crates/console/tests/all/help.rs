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
        .shows("The keys that matter")
        .keys("/zzz")
        .shows("No line matches");
}
