//! How old the data on screen is, and what stale, paused or lost data turns off.

use console::data::latest_poll::{DataFreshness, LatestPoll};
use console::msg::Msg;
use console::texts::DATABASE_LOST_BANNER;
use monitor::store_error::StoreError;
use payments::time::{Now, Seconds};

use crate::support::assertions::{shows, shows_not};
use crate::support::console::Console;
use crate::support::samples::{incident, noon};

const EVERY: Seconds = Seconds(2);

fn at(seconds: u64) -> Now {
    Now(Seconds(seconds).after(noon()))
}

fn refused() -> StoreError {
    StoreError::Unreachable {
        why: "connection refused".into(),
    }
}

#[test]
fn freshness_goes_by_polls_and_then_by_seconds() {
    let mut latest_poll = LatestPoll::default();
    assert_eq!(latest_poll.freshness(EVERY, at(0)), DataFreshness::Waiting);
    latest_poll.record_success(1, incident().into(), at(0));
    assert_eq!(
        latest_poll.freshness(EVERY, at(4)),
        DataFreshness::Fresh(Seconds(4))
    );
    assert_eq!(
        latest_poll.freshness(EVERY, at(5)),
        DataFreshness::Ageing(Seconds(5))
    );
    assert_eq!(
        latest_poll.freshness(EVERY, at(15)),
        DataFreshness::Ageing(Seconds(15))
    );
    assert_eq!(
        latest_poll.freshness(EVERY, at(16)),
        DataFreshness::Stale(Seconds(16))
    );
    assert!(latest_poll.actions_disabled_reason(EVERY, at(15)).is_none());
    assert!(latest_poll.actions_disabled_reason(EVERY, at(16)).is_some());
}

#[test]
fn two_failed_polls_in_a_row_are_lost_and_one_good_one_is_not() {
    let mut latest_poll = LatestPoll::default();
    latest_poll.record_success(1, incident().into(), at(0));
    latest_poll.record_failure(2, refused(), None, at(2));
    assert_eq!(
        latest_poll.freshness(EVERY, at(2)),
        DataFreshness::Fresh(Seconds(2))
    );
    latest_poll.record_failure(3, refused(), None, at(4));
    assert_eq!(
        latest_poll.freshness(EVERY, at(4)),
        DataFreshness::Lost(Some(Seconds(4)))
    );
    assert_eq!(latest_poll.failing_since(), Some(at(2)));
    for generation in 4..20 {
        latest_poll.record_failure(generation, refused(), None, at(generation));
    }
    assert_eq!(latest_poll.errors.len(), 4, "the last four are enough");
    latest_poll.record_success(20, incident().into(), at(60));
    assert_eq!(
        latest_poll.freshness(EVERY, at(61)),
        DataFreshness::Fresh(Seconds(1))
    );
    assert_eq!(latest_poll.consecutive_failures(), 0);
}

#[test]
fn a_database_that_never_answered_is_lost_without_an_age() {
    let mut latest_poll = LatestPoll::default();
    latest_poll.record_failure(1, refused(), None, at(0));
    latest_poll.record_failure(2, refused(), None, at(2));
    assert_eq!(
        latest_poll.freshness(EVERY, at(3)),
        DataFreshness::Lost(None)
    );
    assert_eq!(latest_poll.as_of_time_label(), "never");
}

#[test]
fn the_database_clock_runs_on_between_polls() {
    let mut latest_poll = LatestPoll::default();
    let mut snapshot = incident();
    snapshot.db_now = Seconds(100).after(noon());
    latest_poll.record_success(1, snapshot.into(), at(0));
    assert_eq!(
        latest_poll.estimated_database_time(at(3)),
        Seconds(103).after(noon())
    );
}

#[test]
fn a_lost_database_keeps_the_snapshot_and_says_how_old_it_is() {
    let mut console = Console::showing(incident());
    console.wait(2);
    console.fail();
    assert!(
        !matches!(
            console.model.data.data_freshness(console.now),
            DataFreshness::Lost(_)
        ),
        "one failed poll is not lost yet"
    );
    console.wait(2);
    console.fail();
    shows(&console, &format!("XX {DATABASE_LOST_BANNER}"));
    shows(&console, "as of 14:03:27Z");
    shows(&console, "9 payments stuck");
    shows_not(&console, "in the last");
    shows(&console, "connection refused");
    shows(&console, "next try in 4s");
    shows(&console, "r reconnect now");
    console.keys("2a");
    shows(
        &console,
        "Actions are off: the database does not respond. Nothing is queued.",
    );
    console.keys("r");
    assert_eq!(console.effects.last().map(String::as_str), Some("PollNow"));
    console.wait(3_600);
    shows(&console, DATABASE_LOST_BANNER);
    console.poll(incident());
    shows(&console, "The database is reachable again");
    shows_not(&console, "XX");
    console.keys("1");
    shows(&console, "5 new in the last 10 min");
}

#[test]
fn a_stale_snapshot_turns_actions_off() {
    let mut console = Console::showing(incident());
    console.keys("2");
    console.wait(16);
    shows(&console, "data STALE");
    shows(&console, "as of 14:03:27Z");
}

#[test]
fn an_older_poll_never_replaces_a_newer_one() {
    let mut console = Console::showing(incident());
    console.poll(incident());
    let late = console::msg::SnapshotPollResult {
        generation: 1,
        result: Ok(std::sync::Arc::new(crate::support::samples::healthy())),
        next_try: None,
    };
    console.send(Msg::Polled(late));
    shows(&console, "9 payments stuck");
}

#[test]
fn pausing_holds_the_snapshot_and_turns_actions_off() {
    let mut console = Console::showing(incident());
    console.keys("2p");
    console.poll(crate::support::samples::healthy());
    shows(&console, "PAUSED");
    shows(&console, "9 records stuck");
    console.keys("a");
    shows(&console, "Actions are off while the display is paused.");
    console.keys("p");
    shows(&console, "ok 0 records stuck");
}

#[test]
fn a_console_with_data_does_not_say_that_it_is_not_connected() {
    let mut console = Console::blank("dark", console::WriteMode::On);
    console.shows("connecting");
    console.poll(crate::support::samples::healthy());
    console.shows_not("connecting").shows_not("not connected");
}
