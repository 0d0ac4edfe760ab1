//! Fails one request of a run, with all its repeats, while a customer has just paid for the second time.
//! `UNSTUCK_REQUEST_STRIDE=1` fails each request in turn.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Response};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::check::ACKNOWLEDGE;
use super::resuming::{FINISH, plan};
use super::{HOUR, Shop};
use crate::support::command::Place;
use crate::support::http::FULL_SPEED;
use crate::support::stripe::Stripe;
use crate::support::team::setting;

#[derive(Debug, Clone, Copy)]
enum Failure {
    ServerError,
    CutPage,
    EmptyPage,
    Timeout,
}

#[derive(Default)]
struct Script {
    /// The number of requests that pass before one fails.
    planned: Option<(usize, Failure)>,
    failing: Option<(Uri, Failure)>,
}

impl Script {
    fn failure_of(&mut self, request: &Uri) -> Option<Failure> {
        match self.planned.take() {
            Some((0, failure)) => self.failing = Some((request.clone(), failure)),
            Some((before, failure)) => self.planned = Some((before - 1, failure)),
            None => {}
        }
        let (failing, failure) = self.failing.as_ref()?;
        (failing == request).then_some(*failure)
    }
}

async fn forward(stripe: String, script: Arc<Mutex<Script>>, request: Uri) -> Response {
    let failure = script.lock().unwrap().failure_of(&request);
    let client = reqwest::Client::builder().no_proxy().tls_certs_only([]);
    let answer = client.build().unwrap().get(format!("{stripe}{request}"));
    let answer = answer.send().await.unwrap();
    let (status, mut body) = (answer.status(), answer.text().await.unwrap());
    match failure {
        Some(Failure::ServerError) => {
            let at_once = [(header::RETRY_AFTER, "0")];
            return (StatusCode::INTERNAL_SERVER_ERROR, at_once).into_response();
        }
        Some(Failure::CutPage) => body.truncate(body.len() / 2),
        Some(Failure::EmptyPage) => {
            body = json!({"object": "list", "data": [], "has_more": true}).to_string();
        }
        Some(Failure::Timeout) => tokio::time::sleep(Duration::from_secs(5)).await,
        None => {}
    }
    (status, body).into_response()
}

/// Returns a machine whose requests to Stripe follow the script.
async fn machine_behind_proxy(shop: &mut Shop, script: &Arc<Mutex<Script>>) -> Place {
    let (stripe, script) = (shop.stripe.url().to_owned(), Arc::clone(script));
    let handler = move |request: Uri| forward(stripe.clone(), Arc::clone(&script), request);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(axum::serve(listener, Router::new().fallback(handler)).into_future());

    let place = shop.operators_machine_with(FINISH).await;
    let text = std::fs::read_to_string(place.path().join("unstuck.toml")).unwrap();
    let direct = format!("'{}'", shop.stripe.url());
    let proxied = format!("'http://{address}'\ntimeout = '3s'\n{FULL_SPEED}");
    place.file("unstuck.toml", &text.replace(&direct, &proxied))
}

/// Replaces the shop's sales with those of a new outage, and forgets what has been compared.
async fn begin_outage(shop: &mut Shop, stuck: std::ops::Range<u32>) {
    shop.stripe.set_objects(Vec::new());
    let forget = "TRUNCATE pays, unstuck.live_state, unstuck.live_item, unstuck.live_position RESTART IDENTITY";
    shop.ground.run(forget).await;
    for order in 1..6 {
        let stored = format!("pi_{order}");
        shop.charge_row(order, &stored, "paid", 2 * HOUR).await;
    }
    for order in stuck {
        let ago = HOUR + i64::from(order % 100);
        shop.charge_row(order, "", "open", ago).await;
    }
}

async fn fail_requests_in_turn(payments: u32) {
    let mut shop = Shop::empty(Stripe::start().await.with_search_lag(HOUR / 2)).await;
    let script = Arc::new(Mutex::new(Script::default()));
    let machine = machine_behind_proxy(&mut shop, &script).await;
    let stride = usize::try_from(setting("UNSTUCK_REQUEST_STRIDE", 23)).unwrap();
    let failures = [
        Failure::ServerError,
        Failure::CutPage,
        Failure::EmptyPage,
        Failure::Timeout,
    ];
    let (mut first_order, mut tried) = (1_000_000, 0);
    for (offset, failure) in failures.into_iter().enumerate() {
        for nth in (offset * stride / failures.len()..).step_by(stride) {
            first_order += 100;
            begin_outage(&mut shop, first_order..first_order + payments).await;
            let place = machine.copy();
            let planned: Value = plan(&place, 0);
            let twice = first_order + payments / 2;
            shop.pay("again", Some(twice), 0);

            let id = planned["plan"].as_str().unwrap();
            let words = [&["resume", "--apply", id, "--act"], &ACKNOWLEDGE[..]].concat();
            script.lock().unwrap().planned = Some((nth, failure));
            let first = place.run(&words);
            let has_failed = std::mem::take(&mut *script.lock().unwrap()).failing;
            let second = place.run(&words);
            assert_eq!(
                shop.open_orders().await,
                format!("ord-{twice}"),
                "{has_failed:?} {first:?} {second:?}"
            );
            if has_failed.is_none() {
                break;
            }
            tried += 1;
        }
    }
    assert!(tried >= 2, "only {tried} requests failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_failure_hides_the_second_charge_of_one_payment() {
    fail_requests_in_turn(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_failure_hides_a_second_charge_in_a_small_plan() {
    fail_requests_in_turn(9).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_failure_hides_a_second_charge_in_a_large_plan() {
    fail_requests_in_turn(40).await;
}
