//! The screen of 409 and 422 responses.

use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;

use crate::support::console::Console;
use crate::support::samples::healthy;

#[test]
fn without_a_source_the_screen_names_the_key_that_turns_it_on() {
    let snapshot = Snapshot {
        rates: DatabaseQueryOutcome::disabled_for_schema("no table is mapped"),
        offenders: DatabaseQueryOutcome::disabled_for_schema("no table is mapped"),
        ..healthy()
    };
    Console::showing(snapshot)
        .keys("4")
        .shows("add [responses] with file = \"PATH\"");
}
