//! The provider's charges choose the table and its columns, whatever the names suggest.

use serde_json::{Value, json};
use sqlx::ConnectOptions as _;

use super::comparison::assert_shows;
use super::recovery::{assert_has_lines, configuration, init, init_with_answers};
use super::shapes::Shop;
use crate::support::stripe::{intent, seconds_ago, with_fields};

/// Twelve purchases of twelve hours, each with its number, its charge's id, its amount in cents and its time.
const MADE: &str =
    "CREATE TEMP VIEW made AS SELECT n, 'pi_C' || n AS charge, 1000 + 7 * n AS cents,
    now() - interval '1 hour' * (13 - n) AS at FROM generate_series(1, 12) n";

const PAYMENTS: &str =
    "CREATE TABLE payments (id int PRIMARY KEY, status text NOT NULL, amount_cents int NOT NULL,
      currency text NOT NULL, stripe_id text, created_at timestamptz NOT NULL);
    INSERT INTO payments SELECT n, 'paid', cents, 'EUR', charge, at FROM made";

const LEDGER: &str = "CREATE TABLE account_entries (id int PRIMARY KEY, delta int NOT NULL, note text NOT NULL, booked timestamptz NOT NULL);
    INSERT INTO account_entries SELECT n, cents, charge, at FROM made";

/// `fields` gives what each purchase's charge has besides its amount and time.
async fn shop_with(tables: &str, fields: impl Fn(i64) -> Value) -> Shop {
    let shop = Shop::without_charges(&format!("{MADE}; {tables}")).await;
    for number in 1..=12 {
        let mut charge = intent(&format!("C{number}"), 1000 + 7 * number, "succeeded");
        charge["created"] = json!(seconds_ago((13 - number) * 3_600));
        charge["metadata"] = json!({});
        for (name, value) in fields(number).as_object().unwrap() {
            charge[name] = value.clone();
            if charge["latest_charge"].is_object() {
                charge["latest_charge"][name] = value.clone();
            }
        }
        shop.stripe.add(charge);
    }
    shop
}

async fn plain_shop(tables: &str) -> Shop {
    shop_with(tables, |_| json!({})).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_ledger_that_holds_the_charges_beats_an_empty_table_with_better_names() {
    let invoices = "CREATE TABLE invoice_payments (id int PRIMARY KEY, status text, amount numeric, currency text, stripe_id text, created_at timestamptz)";
    let shop = plain_shop(&format!("{invoices}; {LEDGER}")).await;
    let ran = shop.place.run(&["init", "--yes"]);
    assert!(
        ran.output.contains("account_entries") && ran.output.contains("holds 12 of the charges"),
        "{ran:?}"
    );
    assert_has_lines(
        &configuration(&shop.place),
        "amount = \"delta\"\nprovider_ref = \"note\"\ncreated_at = \"booked\"",
    );
    assert_eq!(shop.verdict("pi_C4"), "charged_once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_that_calls_its_settled_history_unpaid_gives_way_to_the_next() {
    let shop = plain_shop(&format!(
        "{PAYMENTS}; UPDATE payments SET status = 'created'; {LEDGER}"
    ))
    .await;
    let ran = shop.place.run(&["init", "--yes"]);
    assert!(
        ran.output
            .contains("public.payments holds charges, but calls 3 of its 3 oldest ones unpaid."),
        "{ran:?}"
    );
    assert_has_lines(
        &configuration(&shop.place),
        "from = \"public.account_entries\"",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_incident_that_has_most_of_the_charges_does_not_change_what_paid_is() {
    let incident = "UPDATE payments SET status = CASE WHEN id <= 3 THEN 'k2' ELSE 'k1' END";
    let shop = plain_shop(&format!("{PAYMENTS}; {incident}")).await;
    assert_has_lines(
        &init(&shop.place),
        "succeeded = [\"k2\"]\nnot_named = [\"k1\"]",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_status_whose_payments_of_one_day_were_all_charged_stays_open() {
    let pending = "UPDATE payments SET status = 'pending' WHERE id > 2";
    let shop = plain_shop(&format!("{PAYMENTS}; {pending}")).await;
    assert_shows(
        &shop.place.run(&["init", "--yes"]),
        "pending 10 open ? 10 paid\n1 with the status pending: 3",
    );
    assert_has_lines(&configuration(&shop.place), "open = [\"pending\"]");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_with_several_rows_for_a_charge_is_not_the_payments() {
    let log = "CREATE TABLE payments (id serial PRIMARY KEY, status text, amount_cents int, currency text, stripe_id text, created_at timestamptz);
        INSERT INTO payments (status, amount_cents, currency, stripe_id, created_at)
        SELECT word, cents, 'EUR', charge, at FROM made, unnest(ARRAY['created', 'succeeded']) word";
    let shop = plain_shop(&format!("{log}; {LEDGER}")).await;
    assert_has_lines(&init(&shop.place), "from = \"public.account_entries\"");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_tables_that_fit_are_a_question() {
    let shop = plain_shop(&format!(
        "{LEDGER}; CREATE TABLE card_book AS SELECT * FROM account_entries; ALTER TABLE card_book ADD PRIMARY KEY (id)"
    ))
    .await;
    let ran = init_with_answers(&shop.place, &["1", "account_entries", "", ""]);
    assert!(
        ran.output.contains("Which table holds the payments?"),
        "{ran:?}"
    );
    assert_eq!(
        ran.output.matches("holds 12 of the listed charges").count(),
        2,
        "{ran:?}"
    );
    assert_has_lines(
        &configuration(&shop.place),
        "from = \"public.account_entries\"",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_database_without_a_row_for_each_charge_cannot_be_served() {
    let members = "CREATE TABLE billing_members (id int PRIMARY KEY, status text, amount int, created_at timestamptz);
        INSERT INTO billing_members SELECT n, 'active', 20, at FROM made";
    let shop = plain_shop(members).await;
    let before = configuration(&shop.place);
    let ran = shop.place.run(&["init", "--yes"]);
    assert!(
        ran.code == 1 && ran.complained.contains("none has a row for each of 12"),
        "{ran:?}"
    );
    assert_eq!(configuration(&shop.place), before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mirror_of_the_provider_has_its_amount_and_status_in_a_document() {
    let mirror = "CREATE TABLE mirror_paymentintent (id text PRIMARY KEY, created timestamptz NOT NULL, data jsonb NOT NULL);
        INSERT INTO mirror_paymentintent SELECT charge, at, jsonb_build_object('amount', cents, 'currency', 'eur',
          'status', CASE WHEN n < 12 THEN 'succeeded' ELSE 'requires_payment_method' END) FROM made";
    let shop = plain_shop(mirror).await;
    assert_has_lines(
        &init(&shop.place),
        "amount = { sql = \"(data ->> 'amount')::numeric\" }\nstatus = { sql = \"data ->> 'status'\" }",
    );
    assert_eq!(shop.verdict("pi_C4"), "charged_once");
    assert_eq!(shop.verdict("pi_C12"), "paid_not_recorded");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_composite_type_gives_the_amount_and_the_currency() {
    let tables = format!(
        "{PAYMENTS}; CREATE TYPE price AS (amount numeric, currency text); ALTER TABLE payments ADD amount price;
        UPDATE payments SET amount = (amount_cents / 100.0, currency), status = CASE WHEN id = 12 THEN 'pending' ELSE status END;
        ALTER TABLE payments DROP amount_cents, DROP currency"
    );
    let shop = plain_shop(&tables).await;
    assert_has_lines(
        &init(&shop.place),
        "currency = { sql = \"to_jsonb(amount) ->> 'currency'\" }",
    );
    let ran = shop.place.run(&["check"]);
    assert!(ran.output.contains("At risk EUR 10.84"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_description_is_a_link_and_a_customer_or_a_contradicted_field_is_none() {
    let tables = format!("{PAYMENTS}; ALTER TABLE payments ADD slip text, ADD batch text, ADD holder text;
        UPDATE payments SET slip = 'S/' || 400 + id, batch = 'B/' || 400 + id, holder = 'H/' || 400 + id");
    let shop = shop_with(&tables, |number| {
        let batch = if number == 1 { 999 } else { 400 + number };
        json!({
            "description": format!("S/{}", 400 + number),
            "metadata": {"batch": format!("B/{batch}"), "customer": format!("H/{}", 400 + number)},
        })
    })
    .await;
    assert_has_lines(
        &init(&shop.place),
        "links = { reference = \"description\" }\nreference = \"slip\"",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_buyer_varies_as_the_providers_customer_does() {
    let tables = format!("{PAYMENTS}; ALTER TABLE payments ADD email text DEFAULT 'studio@example.org', ADD contact text;
        UPDATE payments SET contact = 'c' || id || '@example.org'");
    let shop = shop_with(
        &tables,
        |number| json!({"customer": format!("cus_C{number}")}),
    )
    .await;
    assert!(!init(&shop.place).contains("\nemail = "));
    let shop = shop_with(
        &tables,
        |number| json!({"receipt_email": format!("C{number}@example.org")}),
    )
    .await;
    assert_has_lines(&init(&shop.place), "email = \"contact\"");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_timeout_is_reported_as_one_and_not_as_a_missing_table() {
    let shop = plain_shop(LEDGER).await;
    let mut migration = shop.database.admin_options().connect().await.unwrap();
    demo::sql::execute_script(&mut migration, "BEGIN; LOCK account_entries")
        .await
        .unwrap();
    let ran = shop.place.run(&["init", "--yes"]);
    assert!(
        ran.code == 3 && ran.complained.contains("timed out"),
        "{ran:?}"
    );
}

const ORDERS: &str = "CREATE TABLE orders (id int PRIMARY KEY, invoice_number text UNIQUE, status text NOT NULL, created_at timestamptz NOT NULL);
    INSERT INTO orders SELECT 700 + n, 'KITE-' || n, 'paid', at FROM made;
    ALTER TABLE payments ADD order_id int REFERENCES orders;
    UPDATE payments SET order_id = 700 + id";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_customer_of_an_order_is_the_column_that_follows_returning_payers() {
    let columns = "ALTER TABLE orders ADD shop_id int, ADD basket_id int, ADD patron_id int;
        UPDATE orders SET shop_id = 1, basket_id = id + 50, patron_id = (id - 700) % 4";
    let customer = |number: i64| json!({ "customer": format!("cus_P{}", number % 4) });
    let shop = shop_with(&format!("{PAYMENTS}; {ORDERS}; {columns}"), customer).await;
    assert_has_lines(&init(&shop.place), "customer_id = \"patron_id\"");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_two_fields_that_name_the_order_the_link_is_the_one_that_more_charges_have() {
    let fields = |number: i64| {
        let order = (700 + number).to_string();
        // The newest charge was made in another way, and has no row.
        json!({ "metadata": if number == 12 {
            json!({ "app_invoice_id": "711" })
        } else {
            json!({ "app_invoice_id": order, "app_payable_id": order })
        }})
    };
    let tables = format!(
        "{PAYMENTS}; {ORDERS}; DELETE FROM payments WHERE id = 12; DELETE FROM orders WHERE id = 712"
    );
    let shop = shop_with(&tables, fields).await;
    assert_has_lines(
        &init(&shop.place),
        "links = { order = \"metadata.app_invoice_id\" }",
    );
}

/// Returns a shop whose charges have both the order's id and its number. After `init`, somebody makes a charge by hand, which
/// has only these fields.
async fn shop_with_a_charge_by_hand(fields_by_hand: Value, minutes_ago: i64) -> Shop {
    let fields = |number: i64| {
        let metadata = json!({ "order_id": (700 + number).to_string() });
        json!({ "metadata": metadata, "description": format!("KITE-{number}"), "customer": format!("cus_{number}") })
    };
    let shop = shop_with(&format!("{PAYMENTS}; {ORDERS}"), fields).await;
    init(&shop.place);
    let by_hand =
        json!({ "metadata": {}, "customer": "cus_B", "created": seconds_ago(60 * minutes_ago) });
    shop.stripe.add(intent("hand", 1_077, "succeeded"));
    shop.stripe
        .change_both("hand", &with_fields(by_hand, &fields_by_hand));
    shop
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_field_that_names_the_order_is_a_link() {
    let shop = shop_with_a_charge_by_hand(json!({ "metadata": { "order_id": "711" } }), 115).await;
    let text = configuration(&shop.place);
    assert_has_lines(
        &text,
        "links = { order_code = \"description\" }\nfurther_links = { \"metadata.order_id\" = \"order\" }",
    );
    assert_eq!(shop.verdict("pi_C11"), "charged_twice", "{text}");
    assert_eq!(shop.verdict("pi_C10"), "charged_once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_text_in_the_field_of_a_link_does_not_hide_a_further_link() {
    for minutes_ago in [115, 30] {
        let fields = json!({ "metadata": { "order_id": "711" }, "description": "Taken by phone" });
        let shop = shop_with_a_charge_by_hand(fields, minutes_ago).await;
        assert_eq!(shop.verdict("pi_C11"), "charged_twice", "{minutes_ago}");
        let findings = shop.place.run(&["findings", "--json"]).output;
        assert!(findings.contains("\"charged_twice\""), "{findings}");
        assert_eq!(shop.verdict("pi_C10"), "charged_once");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_orders_number_in_a_further_link_finds_a_second_charge_at_any_time() {
    let shop = shop_with_a_charge_by_hand(json!({ "description": "KITE-3" }), 30).await;
    let text = configuration(&shop.place);
    let links = text.lines().filter(|line| !line.contains("links = {"));
    let links = links.collect::<Vec<_>>().join("\n").replace(
        "[providers.stripe]",
        "[providers.stripe]\nlinks = { order = 'metadata.order_id' }\nfurther_links = { description = 'order_code' }",
    );
    shop.edit(&text, &links);
    let findings = shop.place.run(&["findings", "--json"]).json();
    let found = findings["databases"][0]["live_reconciliation"][0]["findings"]
        .as_array()
        .unwrap();
    assert!(!found.is_empty(), "{findings:#}");
    assert!(
        found.iter().all(|finding| finding["order"] == "703"),
        "{findings:#}"
    );
    assert_eq!(shop.verdict("pi_C3"), "charged_twice");
    assert_eq!(shop.verdict("pi_C11"), "charged_once");

    shop.edit(
        "description = 'order_code'",
        "metadata.number = 'order_code'",
    );
    let ran = shop.place.run(&["findings"]);
    assert!(
        ran.complained.contains("Put a name with a dot in quotes"),
        "{ran:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_payers_charge_that_has_the_order_outside_its_link_leaves_the_ticket_open() {
    let fields = |number: i64| {
        if number == 12 {
            let metadata = json!({ "payable": "711" });
            return json!({ "metadata": metadata, "customer": "cus_B", "amount": 1077, "amount_received": 1077, "amount_captured": 1077 });
        }
        json!({ "metadata": { "order_id": (700 + number).to_string() }, "customer": "cus_A" })
    };
    let tables = format!(
        "{PAYMENTS}; {ORDERS}; DELETE FROM payments WHERE id = 12; DELETE FROM orders WHERE id = 712"
    );
    let shop = shop_with(&tables, fields).await;
    init(&shop.place);
    assert_eq!(shop.verdict("pi_C10"), "charged_once");
    assert_eq!(shop.verdict("pi_C11"), "not_known");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_column_and_an_empty_table_of_keys_give_way_to_what_the_rows_hold() {
    let tables = format!(
        "{PAYMENTS}; CREATE TABLE invoices (id int PRIMARY KEY);
        CREATE TABLE idempotency_keys (key uuid PRIMARY KEY, action text, created timestamptz);
        ALTER TABLE payments ADD invoice_id int REFERENCES invoices, ADD metadata jsonb;
        UPDATE payments SET metadata = jsonb_build_object('order_id', 'SO-' || 700 + id)"
    );
    let order = |number: i64| json!({ "metadata": { "order_id": format!("SO-{}", 700 + number) } });
    let shop = shop_with(&tables, order).await;
    let text = init(&shop.place);
    assert_has_lines(&text, "order_id = { sql = \"metadata ->> 'order_id'\" }");
    assert!(!text.contains("tables.idempotency_keys]"), "{text}");
    assert_eq!(shop.verdict("SO-704"), "charged_once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_open_checkout_does_not_hide_a_charge_that_is_not_recorded() {
    let fields = |number: i64| {
        if number == 12 {
            let metadata = json!({ "order_id": "711" });
            return json!({ "metadata": metadata, "status": "requires_payment_method", "amount_received": 0, "created": seconds_ago(60), "latest_charge": null });
        }
        json!({ "metadata": { "order_id": (700 + number).to_string() } })
    };
    let tables = format!(
        "{PAYMENTS}; {ORDERS}; UPDATE payments SET status = 'pending', order_id = 711 WHERE id > 10;
        UPDATE payments SET created_at = now() - interval '1 minute' WHERE id = 12;
        UPDATE orders SET status = 'pending' WHERE id = 711; DELETE FROM orders WHERE id = 712"
    );
    let shop = shop_with(&tables, fields).await;
    init(&shop.place);
    assert_eq!(shop.verdict("pi_C11"), "paid_not_recorded");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rehearsal_does_not_list_the_weeks_since_its_oldest_payments() {
    const DAY: i64 = 86_400;
    // A description cannot be searched, so only a list would rule out a second charge.
    let fields = |number: i64| {
        let ago = (13 - number) * 3_600 + if number <= 4 { 20 * DAY } else { 0 };
        json!({ "description": (880_000 + number).to_string(), "created": seconds_ago(ago) })
    };
    let older = "UPDATE payments SET created_at = created_at - interval '20 days' WHERE id <= 4;
        UPDATE payments SET id = id + 880000";
    let shop = shop_with(&format!("{PAYMENTS}; {older}"), fields).await;
    assert_has_lines(&init(&shop.place), "links = { payment = \"description\" }");
    let rehearse = || {
        shop.stripe.take_requests();
        let report = shop.place.run(&["rehearse", "--json"]).json();
        assert_eq!(report["agreed"], 12, "{report:#}");
        shop.stripe.take_requests()
    };
    let quiet = rehearse();
    for number in 0..1_000 {
        let fields = json!({ "metadata": {}, "created": seconds_ago(5 * DAY + 600 * number) });
        let between = intent(&format!("other{number}"), 300, "succeeded");
        shop.stripe.add(with_fields(between, &fields));
    }
    let busy = rehearse();
    // The comparison's sample reads a little of those charges. All of them would take ten pages.
    assert!(busy <= quiet + 4, "{busy} requests after {quiet}");
}
