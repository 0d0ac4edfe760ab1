//! What `init` finds by the values of rows, where names and constraints say nothing.

use super::recovery::{assert_has_lines, init};
use crate::support::shop_builder::unmapped_shop;

fn shop(orders: &str, payments: &str, rows: &str) -> String {
    format!(
        "CREATE TABLE orders ({orders}, status text NOT NULL DEFAULT 'paid', total_cents int NOT NULL);
        CREATE TABLE payments ({payments}, amount_cents int NOT NULL, id serial PRIMARY KEY, status text NOT NULL DEFAULT 'succeeded',
          currency text NOT NULL DEFAULT 'EUR', psp_reference text, created_at timestamptz NOT NULL DEFAULT now());
        {rows}"
    )
}

async fn written(tables: &str) -> String {
    let (_database, place) = unmapped_shop(tables).await;
    init(&place)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_composite_key_is_followed_and_numbers_per_tenant_keep_their_tenant() {
    let tables = |number: &str| {
        let rows = format!(
            "INSERT INTO orders (shop_id, id, total_cents) SELECT g % 2, {number}, 100 * g FROM generate_series(1, 6) g;
            INSERT INTO payments SELECT shop_id, id, total_cents FROM orders;
            ALTER TABLE payments ADD FOREIGN KEY (shop_id, sale_id) REFERENCES orders"
        );
        shop(
            "shop_id int, id int, PRIMARY KEY (shop_id, id)",
            "shop_id int NOT NULL, sale_id int NOT NULL",
            &rows,
        )
    };
    assert_has_lines(
        &written(&tables("g")).await,
        "order_id = \"sale_id\"\nfrom = \"public.orders\"",
    );
    assert_has_lines(
        &written(&tables("g / 2")).await,
        r#"
        order_id = { sql = "t.shop_id || ':' || t.sale_id" }
        id = { sql = "t.shop_id || ':' || t.id" }"#,
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_their_link_and_their_times_are_found_without_a_known_name() {
    let rows = "CREATE TABLE wibs (tag text PRIMARY KEY, outcome int, stuff text, begun timestamptz NOT NULL);
        INSERT INTO payments SELECT md5(g::text), 100 FROM generate_series(1, 6) g;
        INSERT INTO wibs SELECT wob, 201, '{\"ok\": true}', created_at FROM payments";
    assert_has_lines(
        &written(&shop("id int PRIMARY KEY", "wob text NOT NULL", rows)).await,
        r#"
        record = { key = "wob" }
        response_code = "outcome"
        response_body = "stuff"
        created_at = "begun""#,
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_draft_without_a_required_role_is_written_beside_the_configuration() {
    let timeless = "CREATE TABLE payments (id serial PRIMARY KEY, amount_cents int, currency text, status text, psp_reference text)";
    let (_database, place) = unmapped_shop(timeless).await;
    let ran = place.run(&["init", "--yes"]);
    assert!(
        ran.code == 1 && ran.complained.contains("unstuck.draft.toml"),
        "{ran:?}"
    );
    let draft = std::fs::read_to_string(place.path().join("unstuck.draft.toml")).unwrap();
    assert_has_lines(&draft, "amount = \"amount_cents\"\n# created_at = \"\"");
    assert!(!place.path().join("unstuck.toml").exists());
}
