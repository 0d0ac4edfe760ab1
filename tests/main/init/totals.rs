//! `init` maps what the checks of a resume read: the order's total and state, and the reason of a failure.

use super::found;

/// Ten paid orders, of which the first three were paid in two halves. Totals are in euros, and payments in cents.
const SHOP: &str = "
    CREATE TABLE orders (id int PRIMARY KEY, status text, total numeric(9, 2), created_at timestamptz DEFAULT now());
    CREATE TABLE payments (id serial PRIMARY KEY, order_id int REFERENCES orders, status text DEFAULT 'paid', amount_cents bigint,
      currency text DEFAULT 'EUR', decline_code text, created_at timestamptz DEFAULT now());
    INSERT INTO orders SELECT g, 'paid', 20 + g FROM generate_series(1, 10) g;
    INSERT INTO payments (order_id, amount_cents) SELECT id, total * CASE WHEN id <= 3 THEN 50 ELSE 100 END FROM orders;
    INSERT INTO payments (order_id, amount_cents) SELECT id, total * 50 FROM orders WHERE id <= 3";

#[tokio::test]
async fn a_total_is_mapped_only_if_nearly_all_paid_orders_prove_it() {
    for (differing, expected) in [(1, Some(("total", "major"))), (2, None)] {
        let tables =
            format!("{SHOP}; UPDATE orders SET total = total + 5 WHERE id > 10 - {differing}");
        let mapping = Box::pin(found(&tables))
            .await
            .table_mapping_for_config_file(None);
        let orders = mapping.orders.unwrap();
        assert_eq!(
            orders.column("total").zip(orders.column("amount_unit")),
            expected
        );
        assert_eq!(
            mapping.payments.unwrap().column("failure_reason"),
            Some("decline_code")
        );
    }
}

#[tokio::test]
async fn the_payment_status_of_an_order_says_whether_it_is_paid() {
    let tables = format!(
        "{SHOP}; CREATE TYPE stage AS ENUM ('pending', 'shipped', 'completed', 'cancelled');
        ALTER TABLE orders ALTER status TYPE stage USING 'completed', ADD payment_status text NOT NULL DEFAULT 'paid';
        INSERT INTO orders SELECT g, 'pending', 20, now(), 'unpaid' FROM generate_series(11, 14) g"
    );
    let found = Box::pin(found(&tables)).await;
    let orders = found.table_mapping_for_config_file(None).orders.unwrap();
    assert_eq!(orders.column("status"), Some("payment_status"));
}
