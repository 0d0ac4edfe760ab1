//! `init` on shops: orders in another table, ids inside JSON, other payment methods, and what the provider adds.

use serde_json::{Value, json};

use super::finds;
use super::recovery::{assert_has_lines, configuration, init, init_with_answers};
use crate::support::command::Place;
use crate::support::http::FULL_SPEED;
use crate::support::shop_builder::unmapped_shop;
use crate::support::stripe::{Stripe, intent};

/// The currency is on the booking. The id is in text that is usually JSON. Bookings 1 to 5 are paid by card, 6 is stuck,
/// 7 was paid by wire, and 8 has a response that was cut off.
const THEATRE: &str = r#"
    CREATE TABLE venues (id serial PRIMARY KEY, currency char(3) NOT NULL);
    CREATE TABLE users (id serial PRIMARY KEY, email text NOT NULL);
    CREATE TABLE bookings (id serial PRIMARY KEY, booking_number text NOT NULL UNIQUE, state char(1) NOT NULL,
      venue_id int NOT NULL REFERENCES venues, user_id int REFERENCES users, created_at timestamptz NOT NULL, currency char(3) NOT NULL DEFAULT 'EUR');
    CREATE TABLE booking_payments (id serial PRIMARY KEY, booking_id int NOT NULL REFERENCES bookings, amount numeric(9, 2) NOT NULL,
      state text NOT NULL, gateway text NOT NULL, details text, token uuid NOT NULL, user_id int, created_at timestamptz NOT NULL);
    INSERT INTO venues (currency) VALUES ('EUR');
    INSERT INTO users (email) SELECT 'guest' || g || '@example.org' FROM generate_series(1, 8) g;
    INSERT INTO bookings (booking_number, state, venue_id, user_id, created_at)
    SELECT 'TH-70' || g, CASE WHEN g IN (6, 8) THEN 'w' ELSE 'x' END, 1, g, now() - interval '41 minutes' FROM generate_series(1, 8) g;
    INSERT INTO booking_payments (booking_id, amount, state, gateway, details, token, user_id, created_at)
    SELECT g, 10 + g, CASE WHEN g IN (6, 8) THEN 'pending' ELSE 'paid' END,
      CASE g WHEN 7 THEN 'wire' WHEN 2 THEN 'stripe_ideal' ELSE 'stripe_card' END,
      CASE g WHEN 7 THEN '' WHEN 8 THEN '{"response": {"i'
        ELSE '{"response": {"client_secret": "pi_T' || g || '_secret_X", "id": "pi_T' || g || '"}}' END,
      ('00000000-0000-4000-8000-00000000000' || g)::uuid, 100 + g, now() - interval '40 minutes'
    FROM generate_series(1, 8) g"#;

/// A payment row is written only on success. Orders 1 to 4 are paid, 5 is not, 6 was cancelled, 7 is an empty cart.
const BAKERY: &str = r#"
    CREATE TYPE outcome AS ENUM ('Settled', 'Declined');
    CREATE TABLE "order" (id serial PRIMARY KEY, code text NOT NULL, state text NOT NULL, "currencyCode" text NOT NULL,
      "subTotal" int NOT NULL, "subTotalWithTax" int NOT NULL, "shippingWithTax" int NOT NULL, "createdAt" timestamp NOT NULL,
      "updatedAt" timestamp NOT NULL);
    CREATE TABLE payment (id serial PRIMARY KEY, "orderId" int REFERENCES "order", method text NOT NULL, state outcome NOT NULL,
      amount int NOT NULL, "transactionId" text, "createdAt" timestamp NOT NULL);
    INSERT INTO "order" (code, state, "currencyCode", "subTotal", "subTotalWithTax", "shippingWithTax", "createdAt", "updatedAt")
    SELECT 'BREAD' || g, CASE WHEN g <= 4 THEN 'Baking' WHEN g = 6 THEN 'Cancelled' ELSE 'Browsing' END, 'EUR',
      CASE WHEN g < 7 THEN 900 ELSE 0 END, CASE WHEN g < 7 THEN 1000 ELSE 0 END, CASE g WHEN 5 THEN 490 ELSE 0 END,
      (now() AT TIME ZONE 'UTC') - interval '41 minutes', (now() AT TIME ZONE 'UTC') - interval '40 minutes'
    FROM generate_series(1, 7) g;
    INSERT INTO payment ("orderId", method, state, amount, "transactionId", "createdAt")
    SELECT g, 'card', 'Settled', 1000, 'pi_B' || g, (now() AT TIME ZONE 'UTC') - interval '39 minutes' FROM generate_series(1, 4) g"#;

/// The rows that a mapping's payments have, as JSON objects.
async fn select(
    database: &demo::cluster::TemporaryDatabase,
    text: &str,
    roles: &[&str],
) -> Vec<Value> {
    use sqlx::ConnectOptions as _;
    let file: toml::Value = toml::from_str(text).unwrap();
    let (_, schema) = file["schemas"].as_table().unwrap().iter().next().unwrap();
    let payments = &schema["tables"]["payments"];
    let values: Vec<String> = roles
        .iter()
        .map(|role| match payments[role].as_str() {
            Some(column) => format!("\"{column}\""),
            None => payments[role]["sql"].as_str().unwrap().to_owned(),
        })
        .collect();
    let from = payments["from"].as_str().unwrap();
    let from = if from.starts_with("SELECT") {
        format!("({from})")
    } else {
        from.to_owned()
    };
    let sql = format!(
        "SELECT jsonb_build_array({})::text FROM {from} t ORDER BY 1",
        values.join(", ")
    );
    let mut admin = database.admin_options().connect().await.unwrap();
    let rows: Vec<String> = sqlx::query_scalar(sqlx::AssertSqlSafe(sql))
        .fetch_all(&mut admin)
        .await
        .unwrap();
    rows.iter().map(|row| row.parse().unwrap()).collect()
}

/// Stripe with the theatre's six card payments, each with this metadata.
async fn theatre_stripe(metadata: impl Fn(i64) -> Value) -> Stripe {
    let stripe = Stripe::start().await.with_page_size(2);
    let charge = |number: i64| {
        let mut charge = intent(&format!("T{number}"), (10 + number) * 100, "succeeded");
        charge["metadata"] = metadata(number);
        charge
    };
    stripe.set_objects((1..=6).map(charge).collect());
    stripe
}

fn provider_section(stripe: &Stripe) -> String {
    format!(
        "[providers.cards] # ours\nadapter = \"stripe\"\nbase_url = \"{}\"\n{FULL_SPEED}\n",
        stripe.url()
    )
}

fn with_provider(place: Place, stripe: &Stripe) -> Place {
    place
        .with("UNSTUCK_STRIPE_KEY", "rk_test_1")
        .file("unstuck.toml", &provider_section(stripe))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn foreign_keys_lead_to_code_currency_and_email_and_broken_json_does_no_harm() {
    let (database, place) = unmapped_shop(THEATRE).await;
    let text = init(&place);
    assert_has_lines(
        &text,
        r#"
        [environments.prod]
        kind = "production"
        from = "public.booking_payments"
        order_id = "booking_id"
        code = "booking_number"
        currency = "currency"
        paid = ["x"]
        # [providers.stripe]"#,
    );
    let rows = select(&database, &text, &["id", "provider", "provider_ref"]).await;
    assert_eq!(rows[1], json!([2, "stripe", "pi_T2"]));
    assert_eq!(
        rows[6..],
        [json!([7, "wire", null]), json!([8, "stripe", null])]
    );
    let checked = place.run(&["check"]);
    assert!(checked.output.contains("34.00"), "{checked:?}");
    for term in ["TH-706", "guest6@example.org"] {
        let ran = place.run(&["triage", term]);
        assert!(format!("{ran:?}").contains("EUR 16.00"), "{ran:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_provider_shows_the_links_and_the_mode_and_its_section_is_kept() {
    let (database, place) = unmapped_shop(THEATRE).await;
    // The booking's row number equals the payment's, and the customer's differs in every row. Neither names the payment.
    let stripe = theatre_stripe(|number| {
        json!({
            "booking": number.to_string(),
            "ticket": format!("TH-70{number}"),
            "buyer": (100 + number).to_string(),
            "venue": "1",
            "nonce": format!("00000000-0000-4000-8000-00000000000{number}"),
        })
    })
    .await;
    let place = with_provider(place, &stripe);
    let text = init(&place);
    assert!(text.starts_with(&provider_section(&stripe)), "{text}");
    assert_has_lines(
        &text,
        r#"
        links = { order_code = "metadata.ticket", reference = "metadata.nonce" }
        reference = "token"
        [environments.staging]
        mode = "test""#,
    );
    assert_eq!(
        select(&database, &text, &["id", "provider"]).await[0],
        json!([1, "cards"])
    );
    assert!(stripe.take_requests() >= 5);
    assert_eq!(init(&place), text);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_provider_that_is_turned_on_later_gets_its_links() {
    let (_database, place) = unmapped_shop(THEATRE).await;
    let stripe = theatre_stripe(
        |number| json!({ "t": format!("00000000-0000-4000-8000-00000000000{number}") }),
    )
    .await;
    let section = format!(
        "[providers.stripe]\nbase_url = \"{}\"\n{FULL_SPEED}",
        stripe.url()
    );
    let turned_on = init(&place).replace("# [providers.stripe]", &section);
    let place = place
        .with("UNSTUCK_STRIPE_KEY", "rk_test_1")
        .file("unstuck.toml", &turned_on);
    assert_has_lines(
        &init(&place),
        "links = { reference = \"metadata.t\" }\nreference = \"token\"",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_charges_correct_the_unit_and_supply_a_missing_currency() {
    let tables = "
        CREATE TABLE payments (id serial PRIMARY KEY, amount int NOT NULL, status text NOT NULL, ref text, created_at timestamptz NOT NULL);
        INSERT INTO payments (amount, status, ref, created_at) SELECT 10 + g, 'paid', 'pi_T' || g, now() FROM generate_series(1, 4) g";
    let (_database, place) = unmapped_shop(tables).await;
    let stripe = theatre_stripe(|_| json!({})).await;
    let text = init(&with_provider(place, &stripe));
    assert_has_lines(
        &text,
        r#"
        amount_unit = "major"
        currency = { value = "EUR" }
        not_confirmed = ["payments.currency"]"#,
    );
    assert!(!text.contains("links"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_of_another_account_teaches_nothing_and_the_file_still_works() {
    let (_database, place) = unmapped_shop(THEATRE).await;
    let stripe = Stripe::start().await.with_page_size(2);
    let place = with_provider(place, &stripe);
    let ran = place.run(&["init", "--yes"]);
    assert!(
        ran.code == 0 && ran.output.contains("found none of 5"),
        "{ran:?}"
    );
    let text = configuration(&place);
    assert!(
        !text.contains("links") && !text.contains("mode ="),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_person_can_add_the_provider_whose_mode_shows_the_environment() {
    let (_database, place) = unmapped_shop(THEATRE).await;
    let stripe = theatre_stripe(|number| json!({ "order_id": number.to_string() })).await;
    let place = place.with("UNSTUCK_STRIPE_KEY", "rk_test_1");
    let ran = init_with_answers(&place, &[stripe.url()]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_has_lines(
        &configuration(&place),
        "[providers.stripe]\nlinks = { order = \"metadata.order_id\" }\n[environments.staging]",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unpaid_order_is_no_payment_and_is_still_found() {
    let (_database, place) = unmapped_shop(BAKERY).await;
    assert_has_lines(&init(&place), "from = \"public.payment\"");
    assert_eq!(place.run(&["check"]).code, 0);
    let ran = place.run(&["triage", "BREAD5"]);
    let said = [ran.output.as_str(), &ran.complained].concat();
    assert!(
        said.contains("Order BREAD5 (Browsing) has no payment"),
        "{ran:?}"
    );
}

#[tokio::test]
async fn values_decide_which_column_is_the_providers_and_a_session_is_the_fallback() {
    let tables = "
        CREATE TABLE products (id serial PRIMARY KEY);
        CREATE TABLE orders (id serial PRIMARY KEY, order_reference text UNIQUE, product_id int NOT NULL REFERENCES products,
          total numeric(9, 2), status text, session_id text, x1 text, payout text, created_at timestamptz);
        INSERT INTO products DEFAULT VALUES;
        INSERT INTO orders (order_reference, product_id, total, status, session_id, x1, payout, created_at)
        SELECT 'R' || g, 1, 5, 'paid', 'cs_live_A' || g, 'pi_A' || g, 'po_1', now() FROM generate_series(1, 6) g";
    let expected = "
        payments.order_id = order_reference
        payments.provider_ref = coalesce(nullif(x1, ''), nullif(session_id, ''))";
    finds(tables, expected).await;
}

#[tokio::test]
async fn an_authorisation_at_stripe_is_not_paid_even_before_the_first_capture() {
    let tables = "
        CREATE TABLE payments (id serial PRIMARY KEY, amount numeric, status text, intent_id text, created_at timestamptz);
        INSERT INTO payments VALUES (1, 640, 'authorized', 'pi_H1', now())";
    finds(
        tables,
        "payments.open = authorized?\npayments.succeeded = none",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn order_numbers_that_repeat_between_shops_are_no_double_payments() {
    let tables = "
        CREATE TABLE orders (id serial PRIMARY KEY, shop_id int NOT NULL, number int NOT NULL, total_cents int NOT NULL, currency text,
          status text NOT NULL, stripe_id text, created_at timestamptz NOT NULL, UNIQUE (shop_id, number));
        INSERT INTO orders (shop_id, number, total_cents, currency, status, stripe_id, created_at)
        SELECT g, 1001, 500, 'EUR', 'paid', 'pi_S' || g, now() - interval '1 hour' FROM generate_series(1, 3) g";
    let (_database, place) = unmapped_shop(tables).await;
    assert_has_lines(&init(&place), "order_id = \"id\"");
    let checked = place.run(&["check", "--audit"]);
    assert_eq!(checked.code, 0, "{checked:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn enter_keeps_the_providers_name_as_yes_writes_it() {
    for gateway in ["'STRIPE'", "CASE state WHEN 'paid' THEN 'stripe' END"] {
        let (_database, place) = unmapped_shop(&format!(
            "{THEATRE}; ALTER TABLE booking_payments ALTER gateway DROP NOT NULL; UPDATE booking_payments SET gateway = {gateway} WHERE id <> 7"
        ))
        .await;
        let stripe = theatre_stripe(|number| json!({ "order_id": number.to_string() })).await;
        with_provider(place, &stripe).assert_enter_maps_like_yes();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_constraint_or_an_answer_says_that_an_order_is_paid_once() {
    const ONCE: &str = "order_paid = \"once\"";
    for (index, is_proven) in [
        ("", false),
        ("WHERE state = 'pending'", false),
        ("WHERE state = 'paid'", true),
    ] {
        let unique = if index.is_empty() { "" } else { "UNIQUE" };
        let tables =
            format!("{THEATRE}; CREATE {unique} INDEX ON booking_payments (booking_id) {index}");
        let (_database, place) = unmapped_shop(&tables).await;
        assert_eq!(init(&place).contains(ONCE), is_proven, "{index}");
    }
    let (_database, place) = unmapped_shop(THEATRE).await;
    super::conversation::converse(&place, &[("How often should an order be paid?", "once")]);
    assert_has_lines(&configuration(&place), ONCE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_of_two_columns_identifies_a_payment() {
    let (_database, place) = unmapped_shop(
        "CREATE TABLE payments (invoice_no int, attempt int, amount int, status text, created_at timestamptz, PRIMARY KEY (invoice_no, attempt));
         INSERT INTO payments SELECT g, 1, 500, 'paid', now() FROM generate_series(1, 9) g",
    )
    .await;
    assert!(init(&place).contains("concat_ws(':', invoice_no, attempt)"));
    assert_eq!(place.run(&["check"]).code, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_status_whose_charges_are_only_held_is_left_to_a_person() {
    let tables =
        format!("{THEATRE}; UPDATE booking_payments SET state = 'processing' WHERE id IN (5, 6)");
    let (_database, place) = unmapped_shop(&tables).await;
    let stripe = Stripe::start().await;
    for number in 1..=6 {
        let status = if number < 5 {
            "succeeded"
        } else {
            "requires_capture"
        };
        stripe.add(intent(&format!("T{number}"), (10 + number) * 100, status));
    }
    assert_has_lines(
        &init(&with_provider(place, &stripe)),
        "not_named = [\"processing\"]",
    );
}
