//! A run of retries that is killed, and then continued.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::support::keyed_service::{KeyedService, RETRIED, SENT};
use crate::support::kill::kill_at_pause;

/// Much of a turn is waiting, so several services take turns.
const SERVICES: usize = 3;

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_is_killed_at_any_await_starts_no_command_twice() {
    let next_pause = AtomicUsize::new(0);
    let runtime = tokio::runtime::Handle::current();
    let kills: Vec<String> = std::thread::scope(|scope| {
        let threads =
            [(); SERVICES].map(|()| scope.spawn(|| runtime.block_on(kill_runs(&next_pause))));
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap())
            .collect()
    });
    for name in ["do_hand_back", "do_command", " command"] {
        assert!(
            kills.iter().any(|pause| pause.contains(name)),
            "{name}: {kills:?}"
        );
    }
}

/// Kills runs until one ends before its pause, and returns the pauses.
async fn kill_runs(next_pause: &AtomicUsize) -> Vec<String> {
    let service = KeyedService::start(RETRIED).await;
    let mut kills = Vec::new();
    loop {
        let kill_at = next_pause.fetch_add(1, Ordering::SeqCst);
        let keys = [format!("a{kill_at}"), format!("b{kill_at}")];
        service.strand(&[&keys[0], &keys[1]], SENT).await;
        let plan = service.plan("hand_back");
        service.approve(&plan);
        let Some(pause) = kill_at_pause(service.apply_command(&plan), kill_at)
            .get(kill_at)
            .cloned()
        else {
            assert_eq!(service.take_retried(), keys);
            return kills;
        };
        let continued = service.apply(&plan);
        let retried = service.take_retried();
        // The record at which the run was killed may be left with a decision whose command never ran.
        assert!(
            retried == keys || retried.len() == 1,
            "{pause}: {retried:?} {continued:?}"
        );
        service
            .sql(
                "UPDATE requests SET state = 'finished', code = 402 WHERE state = 'running';
            UPDATE payments SET status = 'failed' WHERE status = 'pending'",
            )
            .await;
        kills.push(pause);
    }
}
