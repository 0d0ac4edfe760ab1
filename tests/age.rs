//! How old the picture is: fresh, ageing, STALE, LOST; and which rows a filter keeps.

use console::screen::records::record_matches_filter;
use console::world::latest_poll::{DataFreshness, LatestPoll};
use monitor::store_error::StoreError;
use payments::time::{Now, Seconds};

use crate::support::scenario::{incident, noon, stuck_records};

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
fn a_filter_keeps_rows_that_have_every_word() {
    let record = stuck_records().remove(0);
    for kept in [
        "",
        "7q4k",
        "shop-eu ord_88213",
        "provider:acme",
        "at:provider_called",
        "amount:128.40",
        "!beta",
        "status:unknown",
    ] {
        assert!(
            record_matches_filter(
                &crate::support::console::Console::at("").model.world,
                &record,
                kept
            ),
            "{kept}"
        );
    }
    for hidden in [
        "beta",
        "provider:beta",
        "!acme",
        "at:charged",
        "7q4k 2mz0",
        "!status:unknown",
    ] {
        assert!(
            !record_matches_filter(
                &crate::support::console::Console::at("").model.world,
                &record,
                hidden
            ),
            "{hidden}"
        );
    }
}
