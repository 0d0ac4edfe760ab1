//! Two payments that got stuck at a provider in Stripe's shape, from the first lookup to their end. The service sends
//! its charges to one address, the consoles ask at another.

use demo::service::{DEMO_PROVIDER_NAME, DemoPaymentService, RecoveryWorkerMode, ServiceOptions};
use guard::action::{GuardedChange, RequestedAction};
use guard::log::Outcome;
use payments::ids::ProviderRef;
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use reqwest::Url;
use serde_json::Value;
use sqlx::PgPool;
use sqlx::postgres::PgPoolOptions;

use super::contract::finish;
use super::port::{Seen, Yours, serve};
use crate::support::retry_approval::{TwoConsoles, brisk_service, never_arrived};
use crate::support::shop::{Shop, Stuck};
use crate::support::stripe::{Card, Stripe, intent};

/// A team's own code: it charges payment intents, and finds them again in the list, which has them at once.
struct StripeShop {
    db: PgPool,
    intents: String,
    client: reqwest::Client,
}

impl StripeShop {
    async fn open(shop: &mut Shop, stripe: &Stripe) -> Self {
        let login = DemoPaymentService::create_recovery_worker_login(&mut shop.database)
            .await
            .unwrap()
            .application_name("shop");
        let db = PgPoolOptions::new()
            .max_connections(3)
            .connect_with(login)
            .await
            .unwrap();
        let client = reqwest::Client::builder().no_proxy().build().unwrap();
        Self {
            db,
            intents: format!("{}/v1/payment_intents", stripe.service_url()),
            client,
        }
    }

    /// The key the record was given for the provider: the same on every attempt.
    async fn provider_key(&self, scope: &str, key: &str) -> String {
        let stored = "SELECT provider_key FROM idempotency_keys WHERE scope = $1 AND key = $2";
        sqlx::query_scalar(stored)
            .bind(scope)
            .bind(key)
            .fetch_one(&self.db)
            .await
            .unwrap()
    }

    async fn cancel(&self, intent: &str) {
        let answer = self
            .client
            .post(format!("{}/{intent}/cancel", self.intents))
            .send()
            .await
            .unwrap();
        assert_eq!(answer.json::<Value>().await.unwrap()["status"], "canceled");
    }
}

fn seen(intent: &Value) -> Seen {
    let name = intent["id"].as_str().unwrap().to_owned();
    match intent["status"].as_str().unwrap() {
        "succeeded" => Seen::Charged(name),
        "canceled" => Seen::Declined(
            intent["last_payment_error"]["code"]
                .as_str()
                .unwrap_or("canceled")
                .to_owned(),
        ),
        other => Seen::NotCertain(format!("{name} is {other}")),
    }
}

impl Yours for StripeShop {
    async fn look_up(&self, scope: &str, key: &str) -> Seen {
        let wanted = self.provider_key(scope, key).await;
        let mut page = String::new();
        loop {
            let asked = self.client.get(format!("{}?limit=100{page}", self.intents));
            let list: Value = asked.send().await.unwrap().json().await.unwrap();
            let intents = list["data"].as_array().unwrap();
            if let Some(ours) = intents
                .iter()
                .find(|one| one["metadata"]["idempotency_key"] == wanted.as_str())
            {
                return seen(ours);
            }
            match intents.last().filter(|_| list["has_more"] == true) {
                Some(last) => page = format!("&starting_after={}", last["id"].as_str().unwrap()),
                None => return Seen::Absent,
            }
        }
    }

    async fn charge(&self, scope: &str, key: &str) -> Seen {
        let provider_key = self.provider_key(scope, key).await;
        let payment = "SELECT id, order_id, amount, lower(currency) FROM payments WHERE scope = $1 AND key = $2";
        let (payment, order, amount, currency): (String, String, i64, String) =
            sqlx::query_as(payment)
                .bind(scope)
                .bind(key)
                .fetch_one(&self.db)
                .await
                .unwrap();
        let mut form = Url::parse("http://form/").unwrap();
        form.query_pairs_mut()
            .append_pair("amount", &amount.to_string())
            .append_pair("currency", &currency)
            .append_pair("confirm", "true")
            .append_pair("metadata[payment_id]", &payment)
            .append_pair("metadata[order_id]", &order)
            .append_pair("metadata[idempotency_key]", &provider_key);
        let sent = self
            .client
            .post(&self.intents)
            .header("idempotency-key", provider_key);
        let sent = sent.header("content-type", "application/x-www-form-urlencoded");
        let answer: Value = sent
            .body(form.query().unwrap().to_owned())
            .send()
            .await
            .unwrap()
            .json()
            .await
            .unwrap();
        seen(answer.pointer("/error/payment_intent").unwrap_or(&answer))
    }

    async fn finish(&self, scope: &str, key: &str, attempt: i64, how: &Seen) -> bool {
        finish(&self.db, scope, key, attempt, how).await
    }
}

/// A service whose recoverer is the shop's, a provider where others pay at the same time, and one stuck record: the
/// pod's own call got lost before anybody took it.
async fn opened(name: &str) -> (Shop, Stripe, StripeShop, TwoConsoles, Stuck) {
    let down = ServiceOptions {
        recoverer: RecoveryWorkerMode::Down {
            why: "the shop's is in its place",
        },
        ..brisk_service()
    };
    let mut shop = Shop::open("a provider like Stripe", down).await;
    let stripe = Stripe::start().await.with_page_size(2);
    let mut others: Vec<Value> = ["x", "y", "z"]
        .into_iter()
        .map(|other| intent(other, 4_250, "succeeded"))
        .collect();
    for other in &mut others {
        other["created"] = engine::clock::now().0.timestamp().into();
    }
    stripe.set_objects(others);
    let stripe_shop = StripeShop::open(&mut shop, &stripe).await;
    let two = Box::pin(TwoConsoles::asking(&mut shop, |_| {
        stripe.adapter(DEMO_PROVIDER_NAME)
    }))
    .await;
    let stuck = shop.stuck_as(std::iter::once((
        format!("{name}-ABCD"),
        format!("ord_{name}"),
        never_arrived(),
    )));
    let stuck = stuck.await.remove(0);
    (shop, stripe, stripe_shop, two, stuck)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_never_sent_is_released_for_retry_and_charged_once() {
    let (shop, stripe, stripe_shop, mut two, stuck) = opened("never").await;
    two.retry_request(&stuck).await;
    assert_eq!(stripe.take_service_writes(), [], "nobody has charged yet");
    // A recoverer that starts twice, and a client that asks again, change nothing any more.
    for _ in 0..2 {
        serve(&stripe_shop.db, "shop-1", 3.0, &stripe_shop)
            .await
            .unwrap();
    }
    assert_eq!(shop.pay(0, &stuck).await, Some(201));

    let [charge] = <[Value; 1]>::try_from(stripe.intents_of(&stuck.order)).expect("one charge");
    assert_eq!(
        (&charge["status"], &charge["amount_received"]),
        (&"succeeded".into(), &4_250.into())
    );
    let posted = stripe.take_service_writes();
    assert_eq!(posted.len(), 1, "{posted:?}");
    assert_eq!(
        posted[0].header("idempotency-key"),
        Some("pay:shop-eu:never-ABCD"),
        "the record's own key"
    );

    let read = two.kim.read(&stuck).await;
    let record = &read.detail.record;
    assert_eq!(
        (&record.status, &record.payment_status),
        (&RecordStatus::Done, &Some(PaymentStatus::Succeeded))
    );
    assert_eq!(
        record.provider_ref,
        charge["id"].as_str().map(ProviderRef::new)
    );
    two.kim.look_up(&stuck).await;
    shop.until(
        "SELECT count(*) FROM idempotency_keys WHERE locked_until < clock_timestamp()",
        1,
    )
    .await;
    let over = two
        .kim
        .plan(RequestedAction::Resume, &stuck)
        .await
        .expect_err("there is nothing left to do");
    assert!(
        over.to_string().contains("There is nothing to do."),
        "{over}"
    );
    assert!(stripe.take_requests() > 5);
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_declined_is_cancelled_by_the_service_and_finished_as_failed() {
    let (shop, stripe, stripe_shop, mut two, stuck) = opened("declined").await;
    stripe.set_card(Card::Declined);
    let (scope, key) = (stuck.id.scope.as_str(), stuck.id.key.as_str());
    assert!(
        matches!(stripe_shop.charge(scope, key).await, Seen::NotCertain(_)),
        "the customer may still try another card"
    );
    let declined = stripe.intents_of(&stuck.order)[0]["id"]
        .as_str()
        .unwrap()
        .to_owned();

    two.kim.look_up(&stuck).await;
    let first = two
        .kim
        .plan(RequestedAction::Resume, &stuck)
        .await
        .expect_err("the customer may still pay")
        .to_string();
    assert!(
        first.contains(&format!("Have the payment service cancel {declined}")),
        "{first}"
    );
    stripe_shop.cancel(&declined).await;

    two.kim.look_up(&stuck).await;
    let plan = two
        .kim
        .plan(RequestedAction::Resume, &stuck)
        .await
        .unwrap_or_else(|no| panic!("{no}"));
    assert!(
        matches!(plan.planned_change(), GuardedChange::Fail { .. }),
        "{:?}",
        plan.planned_change()
    );
    let armed = two
        .kim
        .arm(plan, &stuck)
        .await
        .unwrap_or_else(|no| panic!("{no}"));
    let done = two.kim.act(armed).await.outcome;
    std::assert_matches!(done, Outcome::Done { .. });

    let read = two.kim.read(&stuck).await;
    let record = &read.detail.record;
    assert_eq!(
        (&record.status, &record.payment_status),
        (&RecordStatus::Done, &Some(PaymentStatus::Failed))
    );
    let reason = shop
        .text("SELECT failure_reason FROM payments WHERE order_id = 'ord_declined'")
        .await;
    assert!(
        reason.contains("card_declined"),
        "the provider's reason, not only its word: {reason}"
    );
    // The client's retry gets the final no, and nobody charges again.
    assert_eq!(
        shop.reported(0, &stuck)
            .await
            .map(|reported| (reported.code, reported.fresh)),
        Some((402, false))
    );
    let taken: i64 = stripe
        .intents_of(&stuck.order)
        .iter()
        .map(|one| one["amount_received"].as_i64().unwrap())
        .sum();
    assert_eq!(
        (taken, stripe.take_service_writes().len()),
        (0, 2),
        "one charge was tried, and cancelled"
    );
    assert!(stripe.take_requests() > 1);
    shop.close().await;
}
