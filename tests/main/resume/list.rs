//! `unstuck list`.

use super::{Shop, by_key};

#[tokio::test(flavor = "multi_thread")]
async fn the_lists_leave_out_young_payments_and_live_leases() {
    let mut shop = Shop::open().await;
    let stuck = shop.place.run(&["list", "stuck", "--json"]);
    assert_eq!(stuck.code, 0, "{stuck:?}");
    assert_eq!(
        by_key(&stuck, "rows", "payment"),
        ["k-102 P-102", "k-106 P-106"]
    );
    let unknown = |shop: &Shop| {
        let ran = shop.place.run(&["list", "unknown", "--json"]);
        by_key(&ran, "rows", "order")
    };
    assert_eq!(unknown(&shop), ["k-102 O-102", "k-106 O-106"]);

    // A worker takes the unknown payment, and the worker of the young one dies.
    shop.ground
        .run(
            "UPDATE idempotency_keys SET locked_until = now() + interval '1 hour' WHERE key = 'k-102';
             UPDATE idempotency_keys SET locked_until = now() - interval '1 s' WHERE key = 'k-103'",
        )
        .await;
    assert_eq!(unknown(&shop), ["k-106 O-106"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_step_follows_a_stored_look_up() {
    let shop = Shop::open().await;
    shop.plan(&["acme", "k-106", "--act"]);
    let listed = shop.place.run(&["list", "stuck", "--json"]);
    assert_eq!(
        by_key(&listed, "rows", "next"),
        ["k-102 lookup", "k-106 adopt"]
    );
    let text = shop.place.run(&["list", "stuck"]).output;
    let line = text.lines().find(|line| line.contains("k-106")).unwrap();
    assert!(
        line.contains("EUR 88.00") && line.ends_with("adopt"),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_goes_beyond_the_consoles_first_page() {
    let mut shop = Shop::open().await;
    shop.ground
        .run(
            "INSERT INTO idempotency_keys (scope, key, fingerprint, status, locked_until, created_at)
             SELECT 'acme', 'many-' || n, '', 'processing', now() - interval '1 hour', now() - interval '2 hours'
             FROM generate_series(1, 300) n",
        )
        .await;
    let listed = shop.place.run(&["list", "stuck", "--json"]).json();
    let rows = listed["rows"].as_array().unwrap();
    assert_eq!(rows.len(), 302);
    assert_eq!(rows[0].get("payment"), Some(&serde_json::Value::Null));
}
