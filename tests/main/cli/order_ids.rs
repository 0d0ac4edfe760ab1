//! `unstuck triage` finds an order however its id was typed.

use serde_json::Value;

use crate::support::command::Place;
use crate::support::store::{Ground, Tables};

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_answered_in_any_case_and_another_id_is_only_offered() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run(
            "INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, provider_ref)
             VALUES ('pay_a', 'ord_88213', 'shop', 'a', 'lab', 'succeeded', 100, 'EUR', 'ch_3PqRsT'),
                    ('pay_b', '#1041', 'shop', 'b', 'lab', 'succeeded', 100, 'EUR', 'ch_b')",
        )
        .await;
    let place = Place::new().with("UNSTUCK_DATABASE_URL", &ground.url());
    for (typed, order) in [
        ("ORD_88213", "ord_88213"),
        ("1041.", "#1041"),
        ("my order #1041, please", "#1041"),
    ] {
        let ran = place.run(&["triage", typed, "--json"]);
        let answer: Value = serde_json::from_str(&ran.output).unwrap();
        assert_eq!(answer["order"], order, "{typed}: {ran:?}");
    }
    let offered = place.run(&["triage", "ch_3pqrst"]);
    assert!(
        offered.complained.contains("1 candidate") && offered.complained.contains("ord_88213"),
        "{offered:?}"
    );
}
