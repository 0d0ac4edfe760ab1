//! A second `init` reviews the file, and merges no guesses into it.

use super::conversation::{REVIEW, TURN_ON, converse, set_up_resuming};
use super::recovery::{assert_has_lines, configuration, init};
use super::shapes::{ORDERS, Shop};

/// Neither the names nor the charges show that these are orders.
const WIBS: &str = "
    CREATE TABLE wibs (id int PRIMARY KEY, paid boolean NOT NULL);
    INSERT INTO wibs SELECT 40 + id, id <= 6 FROM payments;
    ALTER TABLE payments ADD wob int; UPDATE payments SET wob = 40 + id";

const QUESTION: &str = "Which table holds the orders";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_orders_are_asked_for_once() {
    let shop = Shop::start(WIBS).await;
    init(&shop.place);
    let ran = converse(
        &shop.place,
        &[(REVIEW, "4"), (QUESTION, "wibs"), ("Set up resuming", "no")],
    );
    assert!(
        ran.output.contains("wibs by wob  8 of 8 payments"),
        "{ran:?}"
    );
    assert_eq!(ran.output.matches(QUESTION).count(), 1, "{ran:?}");
    let ran = set_up_resuming(&shop.place, &[TURN_ON]);
    assert!(!ran.output.contains(QUESTION), "{ran:?}");
    assert_has_lines(
        &configuration(&shop.place),
        "order_id = \"wob\"\norders = { paid = true }",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_table_stays_removed() {
    let shop = Shop::start(&format!("{ORDERS}; CREATE TABLE idempotency_keys (key text PRIMARY KEY, response_code int, created_at timestamptz)")).await;
    let text = init(&shop.place);
    for heading in ["tables.orders]", "tables.idempotency_keys]"] {
        shop.edit(
            text.split("\n\n")
                .find(|section| section.contains(heading))
                .unwrap(),
            "",
        );
        assert!(!init(&shop.place).contains(heading));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_second_run_could_guess_stays_out_of_the_file() {
    let shop = Shop::start("ALTER TABLE payments DROP currency").await;
    let text = init(&shop.place);
    shop.execute(&format!(
        "ALTER TABLE payments ADD currency text NOT NULL DEFAULT 'EUR', ADD user_id int; {ORDERS}"
    ))
    .await;
    assert_eq!(init(&shop.place), text);
}
