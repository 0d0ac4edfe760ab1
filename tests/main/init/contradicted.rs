//! A line that the values contradict is never written, however conventional its name is.

use super::recovery::{assert_has_lines, init};
use super::shapes::{ORDERS, Shop};

async fn draft(changes: &str) -> String {
    init(&Shop::start(changes).await.place)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_status_whose_rows_have_no_charge_is_not_paid() {
    for status in ["completed", "delivered"] {
        let text = draft(&format!(
            "INSERT INTO payments SELECT 10 + id, '{status}', amount, currency, NULL, created_at, created_at FROM payments WHERE id <= 4"
        )).await;
        assert_has_lines(
            &text,
            &format!("succeeded = [\"succeeded\"]\nnot_named = [\"{status}\"]"),
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_postal_state_is_no_status() {
    for column in ["address_state", "state"] {
        let text = draft(&format!(
            "DELETE FROM payments WHERE id > 6; ALTER TABLE payments DROP status, ADD {column} text;
             UPDATE payments SET {column} = (ARRAY['CA', 'OK', 'NY'])[id % 3 + 1]"
        ))
        .await;
        assert!(!text.contains("\nstatus ="), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_statuses_that_differ_about_a_payment_are_a_question() {
    let text = draft("ALTER TABLE payments ADD payment_status text; UPDATE payments SET payment_status = CASE WHEN id <= 7 THEN 'paid' ELSE 'unpaid' END").await;
    assert!(
        !text.contains("\nstatus =") && !text.contains("\nsucceeded ="),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_counter_is_no_order_number_and_an_error_no_provider() {
    let text = draft(&format!(
        "{ORDERS}; ALTER TABLE orders ADD number int NOT NULL DEFAULT 0; ALTER TABLE payments ADD provider_error_code text;
         UPDATE payments SET provider_error_code = 'StripeConnectionError' WHERE id = 8"
    )).await;
    assert!(
        !text.contains("\ncode =") && !text.contains("\nprovider ="),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_table_with_most_charges_beats_the_one_with_the_conventional_name() {
    let text = draft("CREATE TABLE tills AS SELECT * FROM payments; ALTER TABLE tills ADD PRIMARY KEY (id); DELETE FROM payments WHERE id > 3").await;
    assert_has_lines(&text, "from = \"public.tills\"");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_row_with_a_negative_amount_is_no_payment() {
    let text = draft("INSERT INTO payments SELECT 9, status, -4, currency, stripe_id, updated_at, updated_at FROM payments WHERE id = 3").await;
    assert_has_lines(&text, "only = { where = \"(amount < 0) IS NOT TRUE\" }");
}
