//! The shipped Stripe adapter against a server that answers in Stripe's shape.

use std::time::Duration;

use axum::body::Body;
use axum::http::Response;
use chrono::DateTime;
use serde_json::{Value, json};

use super::server::{Server, json as answer};
use super::{found, limits, unreachable, without_ref};
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge,
};
use payments::ids::{OrderId, PaymentId, ProviderKey, ProviderRef, RecordId};
use payments::money::Money;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use provider::{HttpProvider, ProviderRequestLimits, built_in_adapter};

/// When the payment of [`record`] was first and last sent, in unix seconds.
const SENT: (i64, i64) = (1_764_511_200, 1_764_511_800);

/// What is odd about an account.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Api {
    Usual,
    /// Not every country has the search.
    NoSearch,
    /// The index has not seen the last change.
    SearchBehind,
    OldVersion,
    /// Everything but a lookup by id.
    ListsDown,
}

/// Record `name`, whose provider call never came back.
fn record(name: &str) -> ProviderLookUpQuery {
    let at = |seconds| DateTime::from_timestamp(seconds, 0).unwrap();
    ProviderLookUpQuery {
        id: RecordId::new("shop", name),
        provider_key: Some(ProviderKey::new(format!("pay:shop:{name}"))),
        payment: Some(PaymentId::new(format!("pay_{name}"))),
        order: Some(OrderId::new(format!("ord_{name}"))),
        money: Some(Money::new(2000, "EUR")),
        window: Some(TimeWindow {
            from: at(SENT.0),
            to: at(SENT.1),
        }),
        ..without_ref()
    }
}

/// The payment intent of record `name`.
fn intent(name: &str, status: &str) -> Value {
    let taken = if status == "succeeded" { 2000 } else { 0 };
    let charged = ["succeeded", "requires_capture"].contains(&status);
    json!({
        "id": format!("pi_{name}"), "amount": 2000, "amount_received": taken, "currency": "eur",
        "created": SENT.0 + 5, "livemode": false, "status": status,
        "metadata": {
            "payment_id": format!("pay_{name}"), "order_id": format!("ord_{name}"),
            "idempotency_key": format!("pay:shop:{name}"),
        },
        "latest_charge": charged.then(|| json!({
            "id": format!("ch_{name}"), "amount_refunded": 0, "disputed": false, "refunds": { "data": [] },
        })),
    })
}

/// The same with some fields changed, by their JSON pointers.
fn but(mut intent: Value, changes: &[(&str, Value)]) -> Value {
    for (at, value) in changes {
        *intent.pointer_mut(at).unwrap() = value.clone();
    }
    intent
}

fn error(status: u16, code: &str, message: &str) -> Response<Body> {
    answer(
        status,
        json!({ "error": { "code": code, "message": message } }).to_string(),
    )
}

/// The value of a parameter.
fn parameter<'t>(target: &'t str, name: &str) -> Option<&'t str> {
    target
        .split(['?', '&'])
        .find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
}

fn respond(theirs: &[Value], api: Api, page: usize, target: &str) -> Response<Body> {
    if api == Api::OldVersion {
        return error(400, "", "This property cannot be expanded (latest_charge).");
    }
    let path = target.split('?').next().unwrap();
    if path == "/v1/payment_intents/search" {
        let query = parameter(target, "query")
            .unwrap()
            .replace("%22", "\"")
            .replace("%3A", ":");
        let mut hits: Vec<Value> = theirs
            .iter()
            .filter(|one| {
                one["metadata"]
                    .as_object()
                    .unwrap()
                    .values()
                    .any(|id| query.contains(&format!(":{id}")))
            })
            .cloned()
            .collect();
        return match api {
            Api::NoSearch => error(400, "", "Search is not available for your account."),
            Api::ListsDown => error(500, "", ""),
            Api::SearchBehind => {
                let before = [
                    ("/status", json!("processing")),
                    ("/latest_charge", Value::Null),
                ];
                hits = hits.into_iter().map(|hit| but(hit, &before)).collect();
                answer(200, json!({ "data": hits, "has_more": false }).to_string())
            }
            Api::Usual | Api::OldVersion => {
                answer(200, json!({ "data": hits, "has_more": false }).to_string())
            }
        };
    }
    if path == "/v1/charges" || path == "/v1/disputes" {
        return match api {
            Api::ListsDown => error(500, "", ""),
            Api::Usual | Api::NoSearch | Api::SearchBehind | Api::OldVersion => {
                answer(200, json!({ "data": [], "has_more": false }).to_string())
            }
        };
    }
    if path == "/v1/payment_intents" {
        if api == Api::ListsDown {
            return error(500, "", "");
        }
        let after = parameter(target, "starting_after");
        let start = after.map_or(0, |id| {
            theirs.iter().position(|one| one["id"] == id).unwrap() + 1
        });
        let rest = &theirs[start..];
        let data = &rest[..page.min(rest.len())];
        return answer(
            200,
            json!({ "data": data, "has_more": rest.len() > data.len() }).to_string(),
        );
    }
    match theirs
        .iter()
        .find(|one| path.strip_prefix("/v1/payment_intents/") == one["id"].as_str())
    {
        Some(one) => answer(200, one.to_string()),
        None => error(404, "resource_missing", "No such payment_intent"),
    }
}

async fn account(theirs: Vec<Value>, api: Api) -> Server {
    Server::start(move |target| respond(&theirs, api, 100, target)).await
}

fn open(server: &Server, limits: ProviderRequestLimits) -> HttpProvider {
    let adapter = built_in_adapter("stripe")
        .unwrap()
        .with_base_address(server.address());
    HttpProvider::open(adapter, &|_| Some("rk_test_1".to_owned()), limits).unwrap()
}

async fn ask(theirs: Vec<Value>, api: Api, query: &ProviderLookUpQuery) -> Evidence {
    open(&account(theirs, api).await, limits())
        .lookup(query)
        .await
}

/// The only charge that was found, and which questions stayed open.
fn one(evidence: &Evidence) -> (&ObservedCharge, Option<&str>) {
    match &evidence.outcome {
        LookupOutcome::Found {
            observed,
            unanswered,
            ..
        } if observed.len() == 1 => (&observed[0], unanswered.as_deref()),
        other @ (LookupOutcome::Found { .. }
        | LookupOutcome::NotFound { .. }
        | LookupOutcome::Unreachable { .. }) => {
            panic!("{other:?}")
        }
    }
}

#[track_caller]
fn absent(evidence: &Evidence, proven: AbsenceCertainty) -> &str {
    match &evidence.outcome {
        LookupOutcome::NotFound { absence, why } => {
            assert_eq!(*absence, proven, "{why}");
            why
        }
        other @ (LookupOutcome::Found { .. } | LookupOutcome::Unreachable { .. }) => {
            panic!("{other:?}")
        }
    }
}

#[tokio::test]
async fn a_payment_that_was_never_sent_is_proven_absent() {
    let others = vec![intent("b", "succeeded"), intent("c", "canceled")];
    for api in [Api::Usual, Api::NoSearch] {
        absent(
            &ask(others.clone(), api, &record("a")).await,
            AbsenceCertainty::Consistent,
        );
    }
    let server = account(others, Api::Usual).await;
    open(&server, limits()).lookup(&record("a")).await;
    let seen = server.seen();
    assert_eq!(seen[0].headers["stripe-version"], "2024-06-20");
    let targets: Vec<&str> = seen.iter().map(|seen| seen.target.as_str()).collect();
    assert_eq!(
        targets,
        [
            // Five minutes for the clocks on both sides, and two until a charge appears.
            "/v1/payment_intents?created[gte]=1764510900&created[lte]=1764512220&limit=100&expand[]=data.latest_charge.refunds",
            "/v1/charges?created[gte]=1764510900&created[lte]=1764512220&limit=100&expand[]=data.refunds&expand[]=data.payment_intent",
            "/v1/payment_intents/search?query=metadata%5B%22order_id%22%5D%3A%22ord_a%22&limit=100&expand[]=data.latest_charge.refunds",
        ]
    );
}

#[tokio::test]
async fn a_decline_is_reported_at_once() {
    let declined = ask(
        vec![intent("a", "requires_payment_method")],
        Api::SearchBehind,
        &record("a"),
    )
    .await;
    assert_eq!(
        (one(&declined).0.class, one(&declined).1),
        (ChargeStatusClass::Open, None)
    );
    let cancelled = ask(
        vec![intent("a", "canceled")],
        Api::SearchBehind,
        &record("a"),
    )
    .await;
    assert_eq!(one(&cancelled).0.class, ChargeStatusClass::Failed);
}

#[tokio::test]
async fn a_decline_counts_only_when_nothing_else_can_have_paid() {
    // Declined, tried again as another payment of the order, and that one was never sent.
    let before = |status| {
        but(
            intent("b", status),
            &[("/metadata/order_id", json!("ord_a"))],
        )
    };
    let evidence = ask(vec![before("canceled")], Api::Usual, &record("a")).await;
    assert!(
        absent(&evidence, AbsenceCertainty::Consistent)
            .contains("pi_b was declined and belongs to another payment")
    );
    for alive in ["succeeded", "processing", "requires_payment_method"] {
        assert_eq!(
            one(&ask(vec![before(alive)], Api::Usual, &record("a")).await)
                .0
                .provider_ref
                .as_str(),
            "pi_b"
        );
    }
    // Searches alone may miss the charge that paid.
    let unproven = ProviderLookUpQuery {
        window: None,
        ..record("a")
    };
    let evidence = ask(vec![intent("a", "canceled")], Api::Usual, &unproven).await;
    let LookupOutcome::Found { others, .. } = &evidence.outcome else {
        panic!("{evidence:?}")
    };
    assert_eq!(*others, AbsenceCertainty::MayHaveMissed);
    assert_eq!(
        one(&ask(vec![intent("a", "succeeded")], Api::Usual, &unproven).await).1,
        None
    );
}

#[tokio::test]
async fn what_was_found_stays_when_another_query_has_no_answer() {
    let stored = ProviderLookUpQuery {
        provider_ref: Some(ProviderRef::new("pi_a")),
        ..record("a")
    };
    let paid = || vec![intent("a", "succeeded")];
    for api in [Api::Usual, Api::NoSearch, Api::SearchBehind] {
        let evidence = ask(paid(), api, &stored).await;
        assert_eq!(
            (one(&evidence).0.class, one(&evidence).1),
            (ChargeStatusClass::Succeeded, None),
            "the list knows them all"
        );
    }
    let evidence = ask(paid(), Api::ListsDown, &stored).await;
    let (hit, unanswered) = one(&evidence);
    assert_eq!(hit.class, ChargeStatusClass::Succeeded);
    assert_eq!(
        unanswered,
        Some(
            "intents by time, charges by time, by order, by reference, by key: 500: the provider had a server error"
        )
    );
    // Without the list, a search that is not there leaves others possible.
    let evidence = ask(
        paid(),
        Api::NoSearch,
        &ProviderLookUpQuery {
            window: None,
            ..stored
        },
    )
    .await;
    assert!(
        one(&evidence)
            .1
            .unwrap()
            .contains("400: the provider rejects the request"),
        "{evidence:?}"
    );
    unreachable(&ask(Vec::new(), Api::ListsDown, &record("a")).await, "500");
}

#[tokio::test]
async fn the_providers_own_sentence_is_shown() {
    let evidence = ask(
        vec![intent("a", "succeeded")],
        Api::OldVersion,
        &record("a"),
    )
    .await;
    unreachable(&evidence, "400: the provider rejects the request");
    let endless = "x".repeat(5000);
    for (message, shown) in [
        (
            "Invalid API Key provided: rk_test_1",
            "Invalid API Key provided: <secret>",
        ),
        (
            "Ask ada@example.com\r\n\u{1b}[2J about rk_live_abcdefgh123.",
            "Ask <e-mail",
        ),
        (endless.as_str(), "xxx"),
    ] {
        let message = message.to_owned();
        let server = Server::start(move |_| error(401, "", &message)).await;
        let provider = open(&server, limits());
        let evidence = provider.lookup(&record("a")).await;
        unreachable(&evidence, "401: the provider rejected the credentials");
        assert!(!format!("{evidence:?}").contains(shown), "{evidence:?}");
        let message = provider.last_error_message().unwrap();
        assert!(message.contains(shown) && message.len() < endless.len());
    }
}

#[tokio::test]
async fn money_has_more_ends_than_paid() {
    let refund = |status: &str| json!([{ "status": "succeeded" }, { "status": status }]);
    for (changes, class, captured, refunded) in [
        (vec![], ChargeStatusClass::Succeeded, 2000, 0),
        (
            vec![("/latest_charge/disputed", json!(true))],
            ChargeStatusClass::Disputed,
            2000,
            0,
        ),
        (
            vec![("/latest_charge/amount_refunded", json!(500))],
            ChargeStatusClass::Succeeded,
            2000,
            500,
        ),
        (
            vec![("/latest_charge/amount_refunded", json!(2000))],
            ChargeStatusClass::Reversed,
            2000,
            2000,
        ),
        (
            vec![
                ("/latest_charge/amount_refunded", json!(2000)),
                ("/latest_charge/refunds/data", refund("pending")),
            ],
            ChargeStatusClass::Refunding,
            2000,
            2000,
        ),
        (
            vec![("/latest_charge/refunds/data", refund("failed"))],
            ChargeStatusClass::Succeeded,
            2000,
            0,
        ),
        // The 1300 that were never taken count as refunded; nobody was given them.
        (
            vec![
                ("/amount_received", json!(700)),
                ("/latest_charge/amount_refunded", json!(1300)),
            ],
            ChargeStatusClass::Succeeded,
            700,
            0,
        ),
        (
            vec![
                ("/amount_received", json!(700)),
                ("/latest_charge/amount_refunded", json!(2000)),
            ],
            ChargeStatusClass::Reversed,
            700,
            700,
        ),
    ] {
        let evidence = ask(
            vec![but(intent("a", "succeeded"), &changes)],
            Api::Usual,
            &record("a"),
        )
        .await;
        let hit = one(&evidence).0;
        assert_eq!(
            (hit.class, hit.money.captured, hit.money.refunded),
            (class, Some(captured), Some(refunded))
        );
        assert_eq!(hit.aliases, [ProviderRef::new("ch_a")]);
    }
}

#[tokio::test]
async fn a_charge_that_may_be_ours_is_never_proof_that_there_is_none() {
    let nameless = |changes: &[(&str, Value)]| {
        but(
            but(intent("x", "succeeded"), &[("/metadata", json!({}))]),
            changes,
        )
    };
    let evidence = ask(vec![nameless(&[])], Api::Usual, &record("a")).await;
    let hit = one(&evidence).0;
    assert_eq!(
        (hit.provider_ref.as_str(), &hit.reference, &hit.order),
        ("pi_x", &None, &None)
    );
    // Another amount or currency is another purchase.
    for other in [("/amount", json!(2001)), ("/currency", json!("usd"))] {
        absent(
            &ask(vec![nameless(&[other])], Api::Usual, &record("a")).await,
            AbsenceCertainty::Consistent,
        );
    }
    // Ids of another kind than ours name nobody: the same order may be written in two ways.
    for metadata in [
        json!({ "order_id": "#1001" }),
        json!({ "payment_id": "77" }),
        json!({ "idempotency_key": "k9" }),
    ] {
        let odd = nameless(&[("/metadata", metadata)]);
        assert_eq!(
            one(&ask(vec![odd], Api::Usual, &record("a")).await)
                .0
                .provider_ref
                .as_str(),
            "pi_x"
        );
    }
    // Once its own charge paid, a nameless one is listed and decides nothing. After a decline it may be how the customer paid.
    let both = |status| vec![intent("a", status), nameless(&[])];
    let evidence = ask(both("succeeded"), Api::Usual, &record("a")).await;
    assert!(found(&evidence)[1].is_matched_only_by_amount_and_time());
    assert_eq!(
        evidence.charges_for_recovery_decision(),
        [&found(&evidence)[0]]
    );
    assert_eq!(
        found(&ask(both("canceled"), Api::Usual, &record("a")).await).len(),
        2
    );
}

#[tokio::test]
async fn one_odd_charge_spoils_a_list_only_if_it_may_be_ours() {
    let odd = |name: &str| {
        but(
            intent(name, "succeeded"),
            &[("/amount_received", json!("many"))],
        )
    };
    absent(
        &ask(vec![odd("b")], Api::Usual, &record("a")).await,
        AbsenceCertainty::Consistent,
    );
    unreachable(
        &ask(vec![odd("a")], Api::NoSearch, &record("a")).await,
        "by time: an amount is not a plain number",
    );
    let nameless = but(odd("b"), &[("/metadata", json!({}))]);
    unreachable(
        &ask(vec![nameless.clone()], Api::NoSearch, &record("a")).await,
        "by time",
    );
    absent(
        &ask(
            vec![but(nameless, &[("/amount", json!(5))])],
            Api::NoSearch,
            &record("a"),
        )
        .await,
        AbsenceCertainty::Consistent,
    );
}

#[tokio::test]
async fn a_list_of_another_time_is_not_trusted() {
    let early = but(
        intent("b", "succeeded"),
        &[("/created", json!(SENT.0 - 90_000))],
    );
    let evidence = ask(vec![early], Api::Usual, &record("a")).await;
    assert!(
        absent(&evidence, AbsenceCertainty::MayHaveMissed)
            .contains("by time: the provider returned unrelated charges")
    );
    let evidence = ask(
        Vec::new(),
        Api::Usual,
        &ProviderLookUpQuery {
            window: None,
            ..record("a")
        },
    )
    .await;
    assert!(
        absent(&evidence, AbsenceCertainty::MayHaveMissed)
            .contains("the time of the charge request is not known")
    );
}

#[tokio::test]
async fn a_list_is_read_to_its_end_or_proves_nothing() {
    let limits = ProviderRequestLimits {
        pages: 50,
        whole: Duration::from_mins(1),
        ..limits()
    };
    let many = |count: usize| -> Vec<Value> {
        (0..count)
            .map(|n| intent(&format!("o{n}"), "succeeded"))
            .collect()
    };
    let ask = async |theirs: Vec<Value>| {
        let server = Server::start(move |target| respond(&theirs, Api::Usual, 2, target)).await;
        let evidence = open(&server, limits).lookup(&record("a")).await;
        (
            evidence,
            server
                .seen()
                .iter()
                .filter(|seen| seen.target.contains("intents?created"))
                .count(),
        )
    };
    // Eight more requests try to read the period in slices, which this mock does not filter by.
    let (evidence, pages) = ask(many(100)).await;
    assert_eq!(pages, 50 + 8);
    absent(&evidence, AbsenceCertainty::Consistent);
    let (evidence, pages) = ask(many(101)).await;
    assert_eq!(pages, 50 + 8);
    assert!(
        absent(&evidence, AbsenceCertainty::MayHaveMissed).contains("none on the first 50 pages")
    );
    let mut last = many(99);
    last.push(intent("a", "succeeded"));
    assert_eq!(one(&ask(last).await.0).0.provider_ref.as_str(), "pi_a");
}

#[tokio::test]
async fn one_list_answers_many_records() {
    let theirs = vec![
        intent("a", "succeeded"),
        intent("b", "canceled"),
        intent("x", "succeeded"),
    ];
    let server = account(theirs, Api::NoSearch).await;
    let records = [record("a"), record("b"), record("c")];
    let (all, _) = open(&server, limits())
        .lookup_many(&records, provider::AttemptPeriodListing::List)
        .await;
    let all: Vec<_> = all.into_iter().map(|reply| reply.evidence).collect();
    let lists = server
        .seen()
        .iter()
        .filter(|seen| seen.target.contains("intents?created"))
        .count();
    assert_eq!((all.len(), lists), (3, 1));
    assert_eq!(
        (one(&all[0]).0.class, one(&all[1]).0.class),
        (ChargeStatusClass::Succeeded, ChargeStatusClass::Failed)
    );
    absent(&all[2], AbsenceCertainty::Consistent);
    for evidence in &all {
        assert!(
            evidence.steps[0].asked.to_string().contains("created[gte]"),
            "each shows what it rests on"
        );
    }
    assert_eq!(
        all[1].started_at, all[2].started_at,
        "each is as old as its list"
    );
}

#[tokio::test]
async fn a_stored_charge_id_finds_its_payment_intent() {
    let stored = ProviderLookUpQuery {
        provider_ref: Some(ProviderRef::new("ch_a")),
        ..record("a")
    };
    let evidence = ask(vec![intent("a", "succeeded")], Api::NoSearch, &stored).await;
    assert_eq!(
        (one(&evidence).0.provider_ref.as_str(), one(&evidence).1),
        ("pi_a", None)
    );
}

#[tokio::test]
async fn amounts_are_counted_as_stripe_counts() {
    for (currency, theirs, ours) in [
        ("isk", 50_000, 500),
        ("ugx", 50_000, 500),
        ("jpy", 500, 500),
        ("mga", 500, 50_000),
    ] {
        let changes = [
            ("/amount", json!(theirs)),
            ("/amount_received", json!(theirs)),
            ("/currency", json!(currency)),
        ];
        let evidence = ask(
            vec![but(intent("a", "succeeded"), &changes)],
            Api::Usual,
            &record("a"),
        )
        .await;
        assert_eq!(one(&evidence).0.money(), Money::new(ours, currency));
    }
    let dinar = [
        ("/amount", json!(5120)),
        ("/amount_received", json!(5120)),
        ("/currency", json!("kwd")),
    ];
    let evidence = ask(
        vec![but(intent("a", "succeeded"), &dinar)],
        Api::Usual,
        &record("a"),
    )
    .await;
    assert_eq!(one(&evidence).0.money().to_string(), "KWD 5.120");
}
