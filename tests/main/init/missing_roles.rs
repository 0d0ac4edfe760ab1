//! What a row lacks is taken from its charge or from a linked table.

use serde_json::json;

use super::comparison::{assert_shows, findings, payments, week_of_sales};
use super::recovery::{assert_has_lines, configuration, init, init_with_answers};
use super::shapes::Shop;
use crate::support::stripe::{Fault, seconds_ago};

/// Only the basket has a time.
const BASKETS: &str = "; CREATE TABLE wibs AS SELECT id, created_at AS wob FROM payments; ALTER TABLE wibs ADD PRIMARY KEY (id);
    ALTER TABLE payments DROP created_at, ADD wib int REFERENCES wibs; UPDATE payments SET wib = id";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sums_have_the_charges_money_where_the_rows_have_none() {
    for column in ["amount_cents", "currency"] {
        let shop = week_of_sales(&format!(
            "{}; ALTER TABLE payments DROP {column}",
            payments("'paid'")
        ))
        .await;
        let text = init(&shop.place);
        if column == "currency" {
            shop.edit(
                text.lines()
                    .find(|line| line.starts_with("currency"))
                    .unwrap(),
                "",
            );
        }
        let risk = &shop.place.run(&["check", "--json"]).json()["at_risk"];
        assert_eq!(
            risk["money"],
            json!([{ "currency": "EUR", "minor": 1217 + 1224 }])
        );
        assert_eq!(risk["unknown_amounts"], 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_currency_is_not_taken_from_a_row_that_is_linked_days_later() {
    let payouts = "; CREATE TABLE payouts (id int PRIMARY KEY, currency text); INSERT INTO payouts VALUES (1, 'EUR');
        ALTER TABLE payments DROP currency, ADD payout_id int REFERENCES payouts; UPDATE payments SET payout_id = 1 WHERE id < 12";
    let shop = week_of_sales(&(payments("'paid'") + payouts)).await;
    assert_has_lines(&init(&shop.place), "currency = { value = \"EUR\" }");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_linked_time_that_agrees_with_the_charges_is_taken() {
    let shop = week_of_sales(&(payments("'paid'") + BASKETS)).await;
    assert!(init(&shop.place).contains("SELECT r.wob FROM public.wibs"));
    assert_eq!(findings(&shop), json!({ "not_recorded": 2 }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_charges_a_person_is_offered_the_linked_time() {
    let shop = week_of_sales(&(payments("'paid'") + BASKETS)).await;
    shop.stripe.set_objects(Vec::new());
    let ran = init_with_answers(&shop.place, &["1", ""]);
    assert_shows(&ran, "1 wibs.wob set in 32 of 32 rows");
    assert!(configuration(&shop.place).contains("SELECT r.wob FROM public.wibs"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_order_column_that_is_never_set_links_nothing() {
    let orders = "; CREATE TABLE orders (id int PRIMARY KEY, status text, created_at timestamptz);
        INSERT INTO orders SELECT id, 'paid', created_at FROM payments; ALTER TABLE payments ADD order_id int REFERENCES orders";
    let shop = week_of_sales(&(payments("'paid'") + orders)).await;
    assert!(!init(&shop.place).contains("\norder_id ="));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_status_whose_charges_were_all_refunded_is_no_failure() {
    let shop = week_of_sales(&payments(
        "CASE WHEN n % 10 = 3 THEN 'void' ELSE 'paid' END",
    ))
    .await;
    for number in [3, 13, 23] {
        shop.stripe
            .refund(&format!("Sale{number}"), 1000 + 7 * number);
    }
    assert_has_lines(&init(&shop.place), "refunded = [\"void\"]");
}

#[track_caller]
fn found_by(shop: &Shop, text: &str) -> String {
    let ran = shop.place.run(&["triage", text, "--lookup", "--json"]);
    ran.output + &ran.complained
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_is_found_on_a_listed_charge_or_a_guests_session() {
    let shop = week_of_sales(&payments("'paid'")).await;
    init(&shop.place);
    let listed = found_by(&shop, "payer32@example.org");
    assert!(listed.contains("\"payment\":\"32\""), "{listed}");

    // This sale is older than the compared period, so only its session leads to it.
    let old = found_by(&shop, "Payer2@example.org");
    assert!(old.contains("only the charges of the last"), "{old}");
    shop.stripe.add(json!({
        "id": "cs_Sale2", "object": "checkout.session", "created": seconds_ago(29 * 5 * 3_600), "livemode": false,
        "status": "complete", "payment_status": "paid", "amount_total": 1014, "currency": "eur", "payment_intent": "pi_Sale2",
        "customer_details": { "email": "Payer2@example.org" },
    }));
    let guest = found_by(&shop, "Payer2@example.org");
    assert!(guest.contains("\"payment\":\"2\""), "{guest}");

    shop.stripe
        .set_fault(Some(Fault::Failing("checkout/sessions")));
    let failed = found_by(&shop, "Payer2@example.org");
    assert!(failed.contains("Sessions could not be read"), "{failed}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn support_is_told_where_no_address_can_be_searched() {
    let shop = week_of_sales(&payments("'paid'")).await;
    std::fs::remove_file(shop.place.path().join("unstuck.toml")).unwrap();
    init(&shop.place);
    let ran = shop.place.run(&["triage", "payer32@example.org"]);
    let said = ran.output + &ran.complained;
    assert!(said.contains("No address can be searched here"), "{said}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_value_by_which_charges_name_a_payment_is_searched() {
    let tokens =
        "; ALTER TABLE payments ADD wub text; UPDATE payments SET wub = 'WUB-' || 700 + id";
    let shop = week_of_sales(&(payments("'paid'") + tokens)).await;
    for number in 1..=32 {
        let metadata = json!({ "metadata": { "wub": format!("WUB-{}", 700 + number) } });
        shop.stripe.change(&format!("pi_Sale{number}"), &metadata);
    }
    assert_has_lines(&init(&shop.place), "reference = \"wub\"");
    assert_eq!(shop.verdict("WUB-732"), "paid_not_recorded");
}
