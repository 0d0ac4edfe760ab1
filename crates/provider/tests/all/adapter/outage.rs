//! A provider that is down is left alone, and is asked again later.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use payments::evidence::{Evidence, LookupOutcome};
use provider::{AttemptPeriodListing, HttpProvider};

use super::server::{Server, json};
use super::{charge, found, lab, limits, only_ref, open, unreachable};

/// Looks up twelve payments, one after the other, and returns the last result.
async fn twelfth_lookup(provider: &HttpProvider) -> Evidence {
    for _ in 1..12 {
        provider.lookup(&only_ref()).await;
    }
    provider.lookup(&only_ref()).await
}

#[tokio::test]
async fn only_statuses_that_concern_every_request_stop_the_requests() {
    for (status, sent) in [
        (500, 10),
        (503, 10),
        (429, 10),
        (401, 10),
        (403, 12),
        (404, 12),
    ] {
        let server = Server::start(move |_| json(status, "{}")).await;
        unreachable(
            &twelfth_lookup(&open(lab(), &server)).await,
            &status.to_string(),
        );
        assert_eq!(server.seen().len(), sent, "{status}");
    }
}

#[tokio::test]
async fn timeouts_and_refused_connections_stop_them_too() {
    let slow = Server::slow(Duration::from_mins(1), |_| json(200, "{}")).await;
    unreachable(
        &twelfth_lookup(&open(lab(), &slow)).await,
        "in a row failed (timeout",
    );

    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let adapter = lab().with_base_address(format!("http://{}", closed.local_addr().unwrap()));
    let provider = HttpProvider::open(adapter, &|_| None, limits()).unwrap();
    unreachable(
        &twelfth_lookup(&provider).await,
        "in a row failed (no connection",
    );
}

#[tokio::test]
async fn all_lookups_are_answered_after_the_pause() {
    let status = Arc::new(AtomicU16::new(500));
    let shared = Arc::clone(&status);
    let server =
        Server::start(move |_| json(shared.load(Ordering::SeqCst), charge("ch_1", "succeeded")))
            .await;
    let provider = open(lab(), &server);
    let held_back = twelfth_lookup(&provider).await.outcome;
    let LookupOutcome::Unreachable {
        retry_after_s: Some(pause),
        ..
    } = held_back
    else {
        panic!("{held_back:?}")
    };
    status.store(200, Ordering::SeqCst);
    tokio::time::sleep(Duration::from_secs(pause)).await;
    let queries = vec![only_ref(); 5];
    let (replies, _) = provider
        .lookup_many(&queries, AttemptPeriodListing::Skip)
        .await;
    for reply in replies {
        assert_eq!(found(&reply.evidence).len(), 1);
    }
    assert_eq!(provider.outage(), None);
}
