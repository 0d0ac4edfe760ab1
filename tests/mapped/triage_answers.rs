//! `unstuck triage --lookup` on a shop with orders, guests and bank transfers, against a provider in Stripe's shape.

use serde_json::{Value, json};

use super::opened;
use crate::support::command::Place;
use crate::support::store::Ground;
use crate::support::stripe::{Stripe, intent};

const TABLES: &str = "
    CREATE TABLE orders (id int PRIMARY KEY, code text, email text);
    CREATE TABLE payments (id int PRIMARY KEY, order_id int, method text, cents int, state text, intent text,
      created timestamptz DEFAULT now() - interval '2400 seconds');
    INSERT INTO orders VALUES (1, 'KQ7A', 'a@example.org'), (2, 'KQ7B', 'A@example.org'), (3, 'KQ7C', 'c@example.org'),
      (4, 'KQ7D', 'd@example.org'), (5, 'KQ7E', 'e@example.org'), (6, 'KQ7F', 'f@example.org');
    INSERT INTO payments VALUES (11, 1, 'stripe', 2000, 'paid', 'pi_card'), (12, 2, 'stripe', 2000, 'failed', 'pi_debit'),
      (13, 3, 'stripe', 2000, 'paid', 'pi_other'), (14, 4, 'banktransfer', 2000, 'paid', NULL),
      (15, 5, 'stripe', 3500, 'failed', NULL), (16, 6, 'stripe', 2000, 'paid', 'pi_third')";

const MAPPING: &str = r#"
    [schemas.shop.tables.payments]
    from = "shop.payments"
    id = "id"
    order_id = "order_id"
    order_paid = "once"
    amount = "cents"
    currency = { value = "EUR" }
    status = "state"
    open = ["pending"]
    succeeded = ["paid"]
    failed = ["failed"]
    provider = "method"
    provider_ref = "intent"
    created_at = "created"
    [schemas.shop.tables.orders]
    from = "shop.orders"
    id = "id"
    code = "code"
    email = "email"
"#;

fn paid(name: &str, amount: i64, metadata: Value) -> Value {
    let mut intent = intent(name, amount, "succeeded");
    intent["metadata"] = metadata;
    intent
}

async fn shop() -> (Ground, Stripe, Place) {
    let (ground, _) = opened(TABLES, MAPPING).await;
    let stripe = Stripe::start().await.with_page_size(2);
    let intents = vec![
        paid("card", 2_000, json!({"code": "KQ7A"})),
        paid("debit", 2_000, json!({"code": "KQ7B"})),
        paid("other", 2_000, json!({"code": "KQ7C"})),
        paid("third", 2_000, json!({"code": "KQ7F"})),
        paid("unstored", 3_500, json!({"code": "KQ7E"})),
        paid("stray", 900, json!({})),
    ];
    stripe.set_objects(intents);
    let config = format!(
        "[environments.staging]\nkind = \"staging\"\n{MAPPING}\n[providers.stripe]\nbase_url = \"{}\"\n",
        stripe.url()
    );
    let place = Place::new()
        .with("UNSTUCK_DATABASE_URL", &ground.url())
        .with("UNSTUCK_STRIPE_KEY", "rk_test_1")
        .file("unstuck.toml", &config);
    (ground, stripe, place)
}

#[track_caller]
fn ask(place: &Place, what: &str, verdict: &str, next: &str, reason: &str) -> Value {
    let ran = place.run(&["triage", what, "--lookup", "--json"]);
    let answer: Value =
        serde_json::from_str(&ran.output).unwrap_or_else(|why| panic!("{why}: {ran:?}"));
    assert_eq!(
        (&answer["verdict"], &answer["next"]),
        (&json!(verdict), &json!(next)),
        "{answer:#}"
    );
    assert!(answer["because"].to_string().contains(reason), "{answer:#}");
    answer
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_names_its_order_the_guests_other_order_and_a_bank_transfer() {
    let (_ground, _stripe, place) = shop().await;
    let once = ask(&place, "KQ7C", "charged_once", "tell_customer", "pi_other");
    assert_eq!(
        (&once["order"], &once["order_code"]),
        (&json!("3"), &json!("KQ7C"))
    );
    assert_eq!(
        once["lookup"],
        json!({"outcome": "found", "counts_as_proof": false})
    );
    let page = place.run(&["triage", "pi_other"]).output;
    assert!(page.contains("KQ7C"), "{page}");

    ask(&place, "KQ7A", "charged_once", "hand_over", "order KQ7B");
    ask(
        &place,
        "KQ7D",
        "not_known",
        "hand_over",
        "method banktransfer",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_id_that_only_the_provider_knows_is_answered() {
    let (_ground, stripe, place) = shop().await;
    let message = "see https://dashboard.stripe.com/payments/pi_unstored please";
    let linked = ask(
        &place,
        message,
        "paid_not_recorded",
        "hand_over",
        "pi_unstored",
    );
    assert_eq!(linked["order_code"], "KQ7E");

    let stray = ask(&place, "pi_stray", "not_known", "hand_over", "EUR 9.00");
    assert_eq!(stray["unattributed"], json!(["pi_stray"]));
    ask(
        &place,
        "pi_nowhere",
        "not_known",
        "hand_over",
        "Nothing was found",
    );

    stripe.take_requests();
    assert_eq!(place.run(&["triage", "pi_stray"]).code, 1);
    assert_eq!(
        stripe.take_requests(),
        0,
        "without --lookup nobody is asked"
    );
}
