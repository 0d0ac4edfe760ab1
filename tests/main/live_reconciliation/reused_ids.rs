//! After a failover, new customers get the serial ids that the charges of lost rows carry.

use serde_json::{Value, json};

use super::{HOUR, Shop, order_intent, start_stripe};
use crate::support::command::Place;
use crate::support::stripe::with_fields;

/// Returns a shop in which the open order 506 and the paid order 507 each have a charge from ten minutes before their
/// payment. Its ordinary rows are created `row_delay` seconds after their charges.
async fn shop_with_older_charges(row_delay: i64) -> Shop {
    let mut shop = Shop::empty(start_stripe().await).await;
    for order in [501, 502, 503, 504, 507] {
        shop.row(order, &format!("pi_{order}"), "paid", HOUR).await;
        charge(&shop, &order.to_string(), order, HOUR + row_delay);
    }
    shop.row(506, "", "open", HOUR).await;
    for order in [506, 507] {
        charge(&shop, &format!("old{order}"), order, HOUR + 600);
    }
    shop.ground
        .run("UPDATE pays SET cart = substr(cart, 5)")
        .await;
    shop
}

fn charge(shop: &Shop, name: &str, order: u32, ago: i64) {
    let fields = json!({"metadata": {"order_id": order.to_string()}});
    shop.stripe.add(with_fields(
        order_intent(name, "succeeded", None, ago),
        &fields,
    ));
}

#[track_caller]
fn answer(place: &Place, words: &[&str]) -> Value {
    let ran = place.run(&[words, &["--json"]].concat());
    ran.json()
}

#[track_caller]
fn assert_charges_count(place: &Place) {
    let findings = answer(place, &["findings"]).to_string();
    assert!(findings.contains("charged_twice"), "{findings}");
    let plan = answer(place, &["resume", "payment", "6"]);
    assert_eq!(plan["steps"][0]["step"], "adopt", "{plan}");
    let ticket = answer(place, &["triage", "507", "--lookup"]);
    assert_eq!(ticket["verdict"], "charged_twice", "{ticket}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_charge_neither_pays_an_order_nor_is_its_second() {
    let shop = shop_with_older_charges(0).await;
    let place = shop.machine("");
    let findings = answer(&place, &["findings"]).to_string();
    assert!(
        findings.contains("failover") && !findings.contains("charged_twice"),
        "{findings}"
    );
    assert_eq!(answer(&place, &["check"])["not_at_risk"]["abandoned"], 0);
    let plan = answer(&place, &["resume", "payment", "6"]);
    assert_eq!(plan["steps"][0]["step"], "refuse", "{plan}");
    assert!(plan.to_string().contains("failover"), "{plan}");
    for asked in ["506", "507", "pi_old507"] {
        let ticket = answer(&place, &["triage", asked, "--lookup"]);
        assert_eq!(ticket["verdict"], "not_known", "{ticket}");
        assert!(ticket.to_string().contains("failover"), "{ticket}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn it_counts_in_a_shop_that_writes_its_rows_after_the_charge() {
    let shop = shop_with_older_charges(60).await;
    assert_charges_count(&shop.machine(""));
}

#[tokio::test(flavor = "multi_thread")]
async fn it_counts_if_the_order_itself_is_older_still() {
    let mut shop = shop_with_older_charges(0).await;
    let carts = "CREATE TABLE carts AS SELECT cart AS id, made - interval '15 minutes' AS made FROM pays; GRANT SELECT ON carts TO PUBLIC";
    shop.ground.run(carts).await;
    let orders =
        "[schemas.shop.tables.orders]\nfrom = 'public.carts'\nid = 'id'\ncreated_at = 'made'";
    assert_charges_count(&shop.machine(orders));
}
