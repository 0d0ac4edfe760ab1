//! The protocol on a schema without an attempt counter, where a former owner can write to an open record.
//!
//! A person's action is fenced by the row version. The result is protected from late workers either by the status
//! check in their writes or by waiting for `worker_life`. Each of the three is also taken away once.
//!
//! The model assumes that the rows show when the last lease ended, and that no worker calls the provider more than a
//! settle time after that.

use super::fence::Fence;
use super::labels::DEEDS;
use super::protocol::{FENCE, OVERWRITTEN, Protocol, Twist};
use super::state::Broken;
use super::{can_end_everywhere, explored, shortest_in};

/// Checks the safety properties in every state, and that every record can still be finished.
fn assert_holds(fence: Fence) {
    let model = Protocol::SMALL.fenced_by(fence);
    let graph = explored(model, 50_000);
    if graph.states.iter().any(|state| state.broken.is_some()) {
        // The checker is slower, but it prints the trace.
        super::holds_everywhere(model);
    }
    assert_eq!(graph.states.iter().find_map(|state| state.broken), None);
    can_end_everywhere(&graph);
    for (deed, times) in DEEDS.iter().zip(graph.deeds) {
        let needs_hold = deed.contains("hold");
        assert!(times > 0 || needs_hold, "never seen: {deed}");
    }
}

#[track_caller]
fn assert_in_order(lines: &[String], phrases: &[&str]) {
    let mut rest = lines.iter();
    for phrase in phrases {
        assert!(
            rest.any(|line| line.contains(phrase)),
            "{phrase}: {lines:?}"
        );
    }
}

#[test]
fn the_row_version_and_a_status_check_keep_every_promise() {
    assert_holds(Fence::Status);
}

#[test]
fn the_row_version_and_the_wait_for_worker_life_keep_every_promise() {
    assert_holds(Fence::WorkerLife);
}

#[test]
fn without_the_status_check_a_late_worker_overwrites_an_adopt() {
    let model = Protocol::with(Twist::NoFence).fenced_by(Fence::Status);
    let (lines, last) = shortest_in(model, OVERWRITTEN);
    assert_eq!(last.broken, Some(Broken::ResumeOverwritten));
    assert_in_order(&lines, &["the lease ends", "Adopt: done", "pod"]);
}

#[test]
fn a_worker_that_outlives_worker_life_overwrites_an_adopt() {
    let model = Protocol::with(Twist::WorkerLifeTooShort).fenced_by(Fence::WorkerLife);
    let (lines, last) = shortest_in(model, OVERWRITTEN);
    assert_eq!(last.broken, Some(Broken::ResumeOverwritten));
    assert_in_order(&lines, &["a settle time passes", ": done", "pod"]);
}

#[test]
fn without_xmin_a_lock_that_was_taken_and_freed_goes_unnoticed() {
    let model = Protocol::with(Twist::VersionWithoutXmin).fenced_by(Fence::Status);
    let (lines, last) = shortest_in(model, FENCE);
    assert_eq!(last.broken, Some(Broken::FormerOwnerWrote));
    let story = [
        "plans: Adopt",
        "takes the expired lease",
        "sets locked_at to NULL",
        "done, on a record that others have taken",
    ];
    assert_in_order(&lines, &story);
}
