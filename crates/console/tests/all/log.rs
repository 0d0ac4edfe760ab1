//! The Log reads older pages on demand, has one row for each plan, and can be filtered.

use console::Msg;
use console::effect::PanelRequest;
use console::msg::PanelResponse;
use guard::log::LogEntry;
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::{LogId, RecordId};

use crate::support::approval;
use crate::support::console::Console;
use crate::support::rendered::{draw, words};
use crate::support::samples::{healthy, log, noon};
use crate::window::Window;

/// Returns an entry of a plan of 1,645 payments, each with an intent and an outcome. The seventh was refused.
fn entry(id: i64) -> LogEntry {
    let is_outcome = id % 2 == 0;
    LogEntry {
        id: LogId(id),
        entry: if is_outcome { "outcome" } else { "intent" }.into(),
        action: "adopt".into(),
        target: Some(RecordId::new("payment", ((id + 1) / 2).to_string())),
        reason: Some("the webhook was down [plan 0123456789abcdef]".into()),
        result: is_outcome.then(|| if id == 14 { "refused" } else { "done" }.into()),
        detail: None,
        intent: is_outcome.then_some(LogId(id - 1)),
        ..log().remove(0)
    }
}

fn console() -> Console {
    let newest = (3_241..=3_290).rev().map(entry).collect();
    let mut console = Console::showing(Snapshot {
        log: DatabaseQueryOutcome::known(newest, noon()),
        ..healthy()
    });
    console.keys("8");
    console
}

#[test]
fn a_long_plan_is_read_in_pages_and_is_one_row() {
    let mut window = Window::new(console(), 120, 36);
    window.shows("the newest 50 of 3290 entries");
    for (first, last) in [(1_241, 3_240), (1, 1_240)] {
        let ids = LogId(first)..=LogId(last);
        assert_eq!(window.read(), Some(PanelRequest::LogPage(ids.clone())));
        window.send(Msg::Panel(PanelResponse::LogPage(
            ids,
            Ok((first..=last).map(entry).collect()),
        )));
    }
    assert_eq!(window.read(), None);
    window
        .shows("3290 in all")
        .shows("1645 payments")
        .shows("1 refused, 1644 done");
    assert_eq!(window.text().matches("mark as paid").count(), 1);
}

#[test]
fn a_row_opens_and_a_filter_finds_one_entry_of_a_plan() {
    let mut console = console();
    console.send(Msg::Panel(PanelResponse::LogPage(
        LogId(1)..=LogId(3_240),
        Ok((1..=3_240).map(entry).collect()),
    )));
    console
        .keys("<Enter>")
        .shows("payment/1644")
        .keys("<Esc>")
        .shows("1645 payments");
    console
        .keys("/REFUSED<Enter>")
        .shows("payment/7")
        .shows_not("1645 payments");
}

#[test]
fn a_payment_that_was_looked_up_twice_counts_once() {
    let lookup = |id, payment: &str, result: &str| LogEntry {
        action: "lookup".into(),
        target: Some(RecordId::new("payment", payment)),
        reason: None,
        result: Some(result.into()),
        intent: None,
        id: LogId(id),
        ..entry(2)
    };
    let newest_first = vec![
        lookup(3, "1", "found"),
        lookup(2, "2", "found"),
        lookup(1, "1", "not_found"),
    ];
    let mut console = Console::showing(Snapshot {
        log: DatabaseQueryOutcome::known(newest_first, noon()),
        ..healthy()
    });
    console
        .keys("8")
        .shows("2 payments")
        .shows("2 found")
        .shows_not("1 not_found");
}

#[test]
fn a_small_window_shows_many_actions_beside_a_request_and_counts_the_others() {
    let note = |id| LogEntry {
        id: LogId(id),
        action: "note".into(),
        intent: None,
        ..log().remove(0)
    };
    let requests = approval::asked("dark").approvals();
    let mut console = Console::showing(Snapshot {
        log: DatabaseQueryOutcome::known((1..=42).rev().map(note).collect(), noon()),
        approvals: DatabaseQueryOutcome::known(requests, noon()),
        ..healthy()
    });
    console.keys("8j");
    let text = words(&draw(&console.model, 80, 24, console.now));
    assert!(text.contains("Approval requests"), "{text}");
    assert_eq!(text.matches(" note ").count(), 5, "{text}");
    assert!(text.contains(" 37 more below "), "{text}");
}
