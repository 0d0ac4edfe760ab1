//! Which records a console keeps in memory.

use monitor::snapshot::Snapshot;

use crate::support::console::Console;
use crate::support::samples::{healthy, incident};

#[test]
fn a_console_that_stays_open_forgets_what_ended_and_keeps_what_waits() {
    let mut console = Console::at("2<Enter><Esc>j<Enter>");
    console.settle_reads();
    let on_view = console.model.place.id_of_open_record().unwrap().clone();
    assert_eq!(console.model.data.records.len(), 2);
    let later = |console: &mut Console, snapshot: Snapshot| {
        console.wait(120);
        console.poll(Snapshot {
            db_now: console.now.0,
            ..snapshot
        });
        console.model.data.records.len()
    };
    assert_eq!(later(&mut console, healthy()), 2, "{on_view} is on view");
    console.keys("<Esc>");
    assert_eq!(later(&mut console, incident()), 2, "they wait");
    assert_eq!(later(&mut console, healthy()), 0);
}
