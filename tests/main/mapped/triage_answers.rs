//! `unstuck triage --lookup` on a shop with orders, guests and bank transfers, against a provider in Stripe's shape.

use serde_json::{Value, json};

use super::opened;
use crate::support::command::Place;
use crate::support::http::FULL_SPEED;
use crate::support::store::Ground;
use crate::support::stripe::{Fault, Stripe, intent};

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
        "[environments.staging]\nkind = \"staging\"\n{MAPPING}\n[providers.stripe]\nbase_url = \"{}\"\n{FULL_SPEED}\n",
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

    ask(&place, "KQ7A", "two_orders", "hand_over", "order KQ7B");
    ask(
        &place,
        "KQ7D",
        "not_known",
        "hand_over",
        "method banktransfer",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_paid_or_shipped_is_never_called_not_charged() {
    let (mut ground, _stripe, place) = shop().await;
    let path = place.path().join("unstuck.toml");
    let config = std::fs::read_to_string(&path).unwrap();
    let states = "code = \"code\"\nstatus = 'status'\npaid = ['paid']";
    std::fs::write(path, config.replace("code = \"code\"", states)).unwrap();
    let orders = "ALTER TABLE shop.orders ADD status text DEFAULT 'paid';
        INSERT INTO shop.orders VALUES (7, 'LEFT', NULL, 'pending'), (8, 'CASH', NULL, 'paid'), (9, 'SENT', NULL, 'shipped'),
          (10, 'BOOKED', NULL, 'pending');
        INSERT INTO shop.payments
        SELECT 100 + id, id, 'stripe', 700 + id, CASE code WHEN 'BOOKED' THEN 'paid' ELSE 'pending' END, NULL, now() - interval '3 hours'
        FROM shop.orders WHERE id >= 7";
    ground.run(orders).await;
    let left = place.run(&["triage", "LEFT", "--lookup", "--json"]).json();
    assert_eq!(left["verdict"], "not_charged", "{left:#}");
    for order in ["CASH", "SENT"] {
        ask(&place, order, "not_known", "hand_over", "such as in cash");
    }
    let contradiction = "the provider has no charge for it";
    ask(&place, "BOOKED", "not_known", "hand_over", contradiction);

    place.run(&["triage", "SENT", "--lookup", "--export", "case.json"]);
    let exported = place
        .run(&["triage", "--from", "case.json", "--json"])
        .json();
    assert_eq!(exported["verdict"], "not_known", "{exported:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_returning_guests_address_also_finds_the_order_whose_row_lacks_it() {
    let (mut ground, stripe, place) = shop().await;
    ground
        .run("UPDATE shop.orders SET email = NULL WHERE code = 'KQ7E'")
        .await;
    stripe.change_both("unstored", &json!({"receipt_email": "c@example.org"}));
    let found = place
        .run(&["triage", "c@example.org", "--lookup", "--json"])
        .output;
    assert!(found.contains("KQ7C") && found.contains("KQ7E"), "{found}");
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

#[tokio::test(flavor = "multi_thread")]
async fn an_orders_number_wins_over_row_ids_and_lists_carry_it() {
    let (mut ground, _stripe, place) = shop().await;
    ground
        .run("UPDATE shop.orders SET code = '11' WHERE id = 4; UPDATE shop.payments SET state = 'pending' WHERE id = 15")
        .await;
    let json =
        |words: &[&str]| -> Value { serde_json::from_str(&place.run(words).output).unwrap() };
    for text in ["11", "my order is # 11"] {
        let answer = json(&["triage", text, "--json"]);
        assert_eq!(answer["order"], "4", "{answer:#}");
    }
    let chosen = json(&["triage", "11", "--scope", "payment", "--json"]);
    assert_eq!(chosen["order_code"], "KQ7A", "{chosen:#}");
    let by_row_id = json(&["triage", "order 3 was charged twice", "--json"]);
    assert_eq!(
        by_row_id["candidates"][0]["matched"], "word",
        "{by_row_id:#}"
    );
    let by_amount = json(&["triage", "card ending 4242, 35.00 EUR", "--json"]);
    assert_eq!(by_amount["unused_terms"], json!(["4242"]), "{by_amount:#}");
    assert_eq!(by_amount["candidates"][0]["order_code"], "KQ7E");
    assert_eq!(
        json(&["list", "unknown", "--json"])["rows"][0]["order_code"],
        "KQ7E"
    );
    let page = place.run(&["triage", "KQ7A"]).output;
    let (_, customer) = page.split_once("All payments of this customer").unwrap();
    assert!(customer.contains("KQ7B"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_number_is_found_without_its_prefix_and_with_other_separators() {
    let (mut ground, _stripe, place) = shop().await;
    ground
        .run(
            "UPDATE shop.orders SET code = 'R' || (101435 + id);
             UPDATE shop.payments SET id = 101438 WHERE id = 16",
        )
        .await;
    for text in [
        "#101438",
        "R-101438",
        "r 101 438",
        "my order r 101 438 was charged twice",
    ] {
        let answer = ask(&place, text, "charged_once", "tell_customer", "pi_other");
        assert_eq!(answer["order_code"], "R101438", "{text}");
        assert_eq!(answer["unused_terms"], json!([]), "{text}");
    }
    ask(
        &place,
        "S-101438",
        "not_known",
        "hand_over",
        "Nothing was found",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_email_address_gives_a_script_its_candidates() {
    let (_ground, _stripe, place) = shop().await;
    let answer = ask(
        &place,
        "C@example.org",
        "not_known",
        "hand_over",
        "candidate",
    );
    assert!(!answer.to_string().contains("example.org"), "{answer:#}");
    ask(
        &place,
        "a@example.org",
        "not_known",
        "hand_over",
        "2 candidates",
    );
}

/// Returns the first command that a list of candidates prints, as arguments.
fn printed_command(list: &str) -> Vec<&str> {
    let (_, line) = list.split_once("  unstuck ").expect(list);
    line.split("   ").next().unwrap().split(' ').collect()
}

/// Returns what a person in a terminal sees for this search.
fn on_screen(place: &Place, what: &str) -> String {
    let launch = place.in_terminal(&["triage", what, "--verbose"]);
    let mut pty = launch.size(200, 100).start();
    tokio::task::block_in_place(|| pty.wait_exit());
    pty.screen()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_with_one_order_is_answered_in_a_terminal_and_listed_for_a_script() {
    let (mut ground, _stripe, place) = shop().await;
    ground
        .run("INSERT INTO shop.payments VALUES (17, 3, 'stripe', 2000, 'failed', NULL, now() - interval '41 minutes')")
        .await;
    let answered = on_screen(&place, "c@example.org");
    assert!(answered.contains("pi_other"), "{answered}");

    let piped = place.run(&["triage", "c@example.org", "--lookup"]);
    assert_eq!(piped.code, 1, "{piped:?}");

    let listed = place.run(&["triage", "c@example.org", "--lookup", "--json"]);
    let answer: Value = listed.json();
    assert_eq!(
        (listed.code, answer["candidates"].as_array().unwrap().len()),
        (1, 2)
    );
    assert!(
        listed.complained.contains("1 candidate found"),
        "{listed:?}"
    );
    assert!(listed.complained.contains("failed, paid"), "{listed:?}");
    assert_eq!(
        printed_command(&listed.complained),
        ["triage", "KQ7C", "--lookup"]
    );

    let other_amount = place.run(&["triage", "c@example.org paid EUR 35.00", "--lookup"]);
    assert_eq!(other_amount.code, 1, "{other_amount:?}");
    assert_eq!(printed_command(&other_amount.complained)[1], "KQ7C");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_of_an_uncertain_payment_number_gives_its_answer() {
    let (mut ground, _stripe, place) = shop().await;
    ground
        .run("UPDATE shop.payments SET order_id = NULL WHERE id = 13")
        .await;
    let listed = place.run(&["triage", "13", "--lookup"]);
    let command = [printed_command(&listed.complained), vec!["--json"]].concat();
    let answer: Value = place.run(&command).json();
    assert_eq!(answer["charges"], json!(["pi_other"]), "{answer:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_that_only_the_provider_has_leads_to_its_order() {
    let (_ground, stripe, place) = shop().await;
    let created = stripe.object("pi_other")["created"].clone();
    for (id, email) in [
        ("cus_eve", "Eve+shop@Example.net"),
        ("cus_steve", "steve+shop@example.net"),
    ] {
        stripe.add(json!({"id": id, "email": email, "created": created}));
    }
    stripe.change("pi_unstored", &json!({"customer": "cus_eve"}));
    stripe.change("pi_stray", &json!({"customer": "cus_steve"}));

    let answered = on_screen(&place, "eve+shop@example.net");
    assert!(
        answered.contains("KQ7E") && answered.contains("pi_unstored"),
        "{answered}"
    );
    assert!(!answered.contains("pi_stray"), "{answered}");

    stripe.set_fault(Some(Fault::NoSearch));
    let untied = place.run(&["triage", "steve+shop@example.net", "--lookup"]);
    assert_eq!(untied.code, 1, "{untied:?}");
    assert!(
        untied
            .complained
            .contains("The charge pi_stray of EUR 9.00"),
        "{untied:?}"
    );

    stripe.set_fault(Some(Fault::Forbidden("customers")));
    let forbidden = place.run(&["triage", "eve+shop@example.net", "--lookup"]);
    assert_eq!(forbidden.code, 1, "{forbidden:?}");
    assert!(
        forbidden
            .complained
            .contains("the key may not read customers"),
        "{forbidden:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_without_a_payment_row_is_named_and_wins_over_a_row_id() {
    let (mut ground, _stripe, place) = shop().await;
    ground
        .run("INSERT INTO shop.orders VALUES (7, 'KQ7G', 'g@example.org'), (8, '13', 'c@example.org')")
        .await;
    for text in ["KQ7G", "my order kq7g is unpaid", "g@example.org"] {
        let ran = place.run(&["triage", text]);
        assert_eq!(ran.code, 1, "{ran:?}");
        assert!(
            ran.complained.contains("Order KQ7G has no payment"),
            "{ran:?}"
        );
    }
    let collision = place.run(&["triage", "13", "--json"]);
    let answer: Value = collision.json();
    assert_eq!(
        (collision.code, &answer["verdict"]),
        (1, &json!("not_known"))
    );
    let returning = place.run(&["triage", "c@example.org", "--lookup"]);
    for ran in [collision, returning] {
        assert!(
            format!("{ran:?}").contains("Order 13 has no payment"),
            "{ran:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn four_bare_digits_are_a_card_before_they_are_a_row_id() {
    let (mut ground, _stripe, place) = shop().await;
    ground
        .run(
            "ALTER TABLE shop.payments ADD last4 text; UPDATE shop.payments SET last4 = '4242' WHERE id = 13;
             UPDATE shop.payments SET id = 4242 WHERE id = 16",
        )
        .await;
    let config = place.path().join("unstuck.toml");
    let text = std::fs::read_to_string(&config).unwrap();
    std::fs::write(
        config,
        text.replace("provider_ref =", "card_last4 = \"last4\"\nprovider_ref ="),
    )
    .unwrap();
    let listed = on_screen(&place, "4242");
    assert!(listed.contains("2 candidates"), "{listed}");
    assert!(listed.find("KQ7C") < listed.find("KQ7F"), "{listed}");
    let piped = place.run(&["triage", "4242", "--lookup"]);
    assert!(
        piped.code == 0 && piped.output.contains("KQ7F"),
        "{piped:?}"
    );
    let script: Value = place.run(&["triage", "4242", "--json"]).json();
    assert_eq!(script["order_code"], "KQ7F", "{script:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_reply_names_the_parts_that_add_up_to_the_total() {
    let (mut ground, stripe, place) = shop().await;
    ground
        .run(
            "ALTER TABLE shop.orders ADD total int DEFAULT 2000; UPDATE shop.orders SET total = 2900 WHERE id = 3;
             INSERT INTO shop.payments VALUES (17, 3, 'stripe', 900, 'paid', 'pi_stray')",
        )
        .await;
    stripe.change("pi_stray", &json!({"metadata": {"code": "KQ7C"}}));
    let config = place.path().join("unstuck.toml");
    let text = std::fs::read_to_string(&config).unwrap();
    std::fs::write(
        config,
        text.replace("code = \"code\"", "code = \"code\"\ntotal = \"total\""),
    )
    .unwrap();
    let answer = ask(&place, "KQ7C", "charged_once", "tell_customer", "pi_stray");
    let reply = answer["customer_text"].as_str().unwrap();
    for words in [
        "paid in parts, together EUR 29.00 (",
        "EUR 20.00",
        "EUR 9.00",
    ] {
        assert!(reply.contains(words), "{reply}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_reply_names_the_day_in_the_shops_zone() {
    let (mut ground, _stripe, place) = shop().await;
    ground
        .run("DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET timezone = %L', current_database(), 'Pacific/Kiritimati'); END $$")
        .await;
    let answer = ask(&place, "KQ7C", "charged_once", "tell_customer", "pi_other");
    let reply = answer["customer_text"].as_str().unwrap();
    assert!(reply.contains("(Pacific/Kiritimati)"), "{reply}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lapsed_hold_names_its_placed_order_and_is_escalated() {
    let (mut ground, stripe, place) = shop().await;
    ground
        .run("UPDATE shop.payments SET state = 'authorized', intent = 'pi_lapsed' WHERE id = 15")
        .await;
    let config = place.path().join("unstuck.toml");
    let text = std::fs::read_to_string(&config).unwrap();
    std::fs::write(config, text.replace("[\"pending\"]", "[\"authorized\"]")).unwrap();
    let mut lapsed = intent("lapsed", 3_500, "canceled");
    lapsed["metadata"] = json!({"code": "KQ7E"});
    stripe.set_objects(vec![
        paid("card", 2_000, json!({"code": "KQ7A"})),
        paid("other", 2_000, json!({"code": "KQ7C"})),
        paid("third", 2_000, json!({"code": "KQ7F"})),
        lapsed,
    ]);
    let reason = "The hold for order KQ7E has lapsed";
    ask(&place, "KQ7E", "not_charged", "hand_over", reason);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_starts_at_the_incident_and_has_its_declines_deploys_and_customers() {
    let (mut ground, stripe, place) = shop().await;
    ground
        .run(
            "UPDATE shop.payments SET state = 'pending', intent = NULL WHERE id IN (12, 15);
             UPDATE shop.payments SET created = now() - interval '10 hours' WHERE id = 16",
        )
        .await;
    let mut old = paid("third", 1_999, json!({"code": "KQ7F"}));
    old["created"] = json!(old["created"].as_i64().unwrap() - 9 * 3_600);
    let mut declined = intent("debit", 2_000, "canceled");
    declined["metadata"] = json!({"code": "KQ7B"});
    stripe.set_objects(vec![
        paid("card", 2_000, json!({"code": "KQ7A"})),
        paid("other", 2_000, json!({"code": "KQ7C"})),
        paid("unstored", 3_500, json!({"code": "KQ7E"})),
        declined,
        old,
    ]);
    let deployed: chrono::DateTime<chrono::Utc> =
        sqlx::query_scalar("SELECT now() - interval '50 minutes'")
            .fetch_one(&mut ground.admin)
            .await
            .unwrap();
    let config = place.path().join("unstuck.toml");
    let changes = format!(
        "[changes]\ncommand = \"echo {} deploy shop 2.1\"\n",
        deployed.to_rfc3339()
    );
    std::fs::write(
        &config,
        std::fs::read_to_string(&config).unwrap() + &changes,
    )
    .unwrap();

    let ran = place.run(&["report", "--json", "--customers", "mail.csv"]);
    let report: Value = ran.json();
    let began: chrono::DateTime<chrono::Utc> =
        serde_json::from_value(report["began_at"].clone()).unwrap();
    assert!(began > deployed, "{report:#}");
    assert_eq!(report["changes"][0]["what"], "shop 2.1", "{report:#}");
    let payments = report["payments"].as_array().unwrap().iter();
    let mut orders: Vec<&str> = payments
        .filter_map(|one| one["order_code"].as_str())
        .collect();
    orders.sort_unstable();
    assert_eq!(orders, ["KQ7B", "KQ7E", "KQ7F"], "{report:#}");
    assert!(!ran.output.contains("example.org"));
    let mailing = std::fs::read_to_string(place.path().join("mail.csv")).unwrap();
    assert!(
        mailing.contains(r#""e@example.org","","KQ7E","35.00""#),
        "{mailing}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_leaves_out_a_bank_debit_that_is_still_processing() {
    let (mut ground, stripe, place) = shop().await;
    ground
        .run(
            "UPDATE shop.payments SET state = 'pending' WHERE id IN (12, 15);
             UPDATE shop.payments SET intent = 'pi_unstored' WHERE id = 15",
        )
        .await;
    let mut debit = intent("debit", 2_000, "processing");
    debit["metadata"] = json!({"code": "KQ7B"});
    stripe.set_objects(vec![
        paid("card", 2_000, json!({"code": "KQ7A"})),
        paid("other", 2_000, json!({"code": "KQ7C"})),
        paid("third", 2_000, json!({"code": "KQ7F"})),
        paid("unstored", 3_500, json!({"code": "KQ7E"})),
        debit,
    ]);

    let ran = place.run(&["report", "--json"]);
    let report: Value = ran.json();
    let payments = report["payments"].as_array().unwrap().iter();
    let orders: Vec<&Value> = payments.map(|one| &one["order_code"]).collect();
    assert_eq!(orders, [&json!("KQ7E")], "{report:#}");
    assert!(
        ran.output.contains("no final result at the provider yet"),
        "{report:#}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_with_capitals_is_not_called_unused() {
    let (mut ground, _stripe, place) = shop().await;
    ground
        .run("UPDATE shop.orders SET email = 'cleo3@example.org' WHERE id = 3")
        .await;
    let answer: Value =
        serde_json::from_str(&place.run(&["triage", "Cleo3@Example.org", "--json"]).output)
            .unwrap();
    assert!(answer.to_string().contains("KQ7C"), "{answer:#}");
    assert_eq!(answer["unused_terms"], json!([]), "{answer:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_is_unused_only_if_the_order_has_another() {
    let (_ground, _stripe, place) = shop().await;
    for (address, unused) in [("c@example.org", 0), ("z@example.org", 1)] {
        let text = format!("pi_other {address}");
        let answer = place.run(&["triage", &text, "--json"]).json();
        assert!(answer.to_string().contains("KQ7C"), "{answer:#}");
        let terms = answer["unused_terms"].as_array().unwrap();
        assert_eq!(terms.len(), unused, "{answer:#}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn show_and_resume_take_an_order_number_and_never_a_row_id_in_its_place() {
    let (mut ground, _stripe, place) = shop().await;
    ground.run("INSERT INTO shop.payments VALUES (17, 5, 'stripe', 3500, 'pending', NULL), (18, 3, 'stripe', 2000, 'failed', NULL)").await;
    let json = |words: &[&str]| -> Value {
        let ran = place.run(words);
        ran.json()
    };
    assert_eq!(json(&["show", "KQ7A", "--json"])["record"]["payment"], "11");
    assert_eq!(
        json(&["resume", "KQ7E", "--json"])["steps"][0]["payment"],
        "17"
    );
    for (words, refusal) in [
        (["resume", "KQ7C"], "payment 13, payment 18"),
        (["resume", "17"], "No payment has the order number 17"),
        (["show", "5"], "No payment has the order number 5"),
        (["list", "stuck"], "unstuck list unknown"),
    ] {
        let ran = format!("{:?}", place.run(&words));
        assert!(ran.contains(refusal), "{ran}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_finding_names_its_order_by_its_number() {
    let (_ground, _stripe, place) = shop().await;
    let ran = place.run(&["findings"]);
    let line = ran.output.lines().find(|line| line.contains("pi_debit"));
    assert!(
        line.is_some_and(|line| line.ends_with(". Order KQ7B.")),
        "{ran:?}"
    );
}
