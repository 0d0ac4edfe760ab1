//! A run of retries that is killed, and then continued.

use std::collections::BTreeSet;

use crate::support::keyed_service::{KeyedService, RETRIED, SENT};
use crate::support::kill::kill_at_pause;

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_is_killed_at_any_await_starts_no_command_twice() {
    let service = KeyedService::start(RETRIED).await;
    let mut kills = BTreeSet::new();
    for kill_at in 0.. {
        let keys = [format!("a{kill_at}"), format!("b{kill_at}")];
        service.strand(&[&keys[0], &keys[1]], SENT).await;
        let plan = service.plan("hand_back");
        service.approve(&plan);
        let Some(pause) = kill_at_pause(service.apply_command(&plan), kill_at)
            .get(kill_at)
            .cloned()
        else {
            assert_eq!(service.take_retried(), keys);
            break;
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
        kills.insert(pause);
    }
    for name in ["do_hand_back", "do_command", " command"] {
        assert!(
            kills.iter().any(|pause| pause.contains(name)),
            "{name}: {kills:?}"
        );
    }
}
