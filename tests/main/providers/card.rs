//! A resume stores the card and the id of the charge, which only the provider knows.

use serde_json::json;

use super::gateway::MADE;
use super::resume::MAPPING;
use super::{apply, open_shop, plan};
use crate::support::http::{MockServer, Request, Response};

const FINISH: &str = r#"
    [schemas.shop.finish]
    late_worker = "guarded"
    adopt.payments = { status = "paid", charge = "{ref}", card = "{card_brand} {card_last4}", capture = "{charge_id}" }
"#;

fn stripe(request: &Request) -> Response {
    let card = json!({"brand": "visa", "last4": "4242", "fingerprint": "f1"});
    let intent = json!({
        "id": "pi_1", "object": "payment_intent", "status": "succeeded", "amount": 1990, "amount_received": 1990,
        "currency": "usd", "livemode": false, "created": 1_764_532_800, "metadata": {},
        "latest_charge": {"id": "ch_1", "amount_refunded": 0, "payment_method_details": {"card": card}},
    });
    if request.path == "/v1/payment_intents/pi_1" {
        (200, intent)
    } else if request.path == "/v1/charges"
        && request.query.get("created[gte]") <= Some("1764532800")
        && request.query.get("created[lte]") >= Some("1764532800")
    {
        let charge = json!({
            "id": "ch_1", "object": "charge", "status": "succeeded", "amount": 1990, "amount_captured": 1990, "captured": true,
            "currency": "usd", "livemode": false, "created": 1_764_532_800, "metadata": {}, "payment_intent": "pi_1",
        });
        (200, json!({"data": [charge], "has_more": false}))
    } else {
        (200, json!({"data": [], "has_more": false}))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resume_writes_the_card_and_the_charge_behind_an_intent() {
    let gateway = MockServer::start(stripe).await;
    let rows = format!(
        "INSERT INTO shop.payments VALUES ('s1', 'US-1', 'stripe', 'unknown', 1990, 'USD', 'pi_1', '{MADE}');
         ALTER TABLE shop.payments ADD card text, ADD capture text"
    );
    let providers = format!("[providers.stripe]\nbase_url = '{}'", gateway.url());
    let mut shop = Box::pin(open_shop(&rows, &format!("{MAPPING}{FINISH}"), &providers)).await;
    let place = shop.machine_of("kim", "unstuck_operator").await;
    let place = place.with("UNSTUCK_STRIPE_KEY", "rk_test_1");
    let (step, id) = plan(&place, "s1");
    assert_eq!(step, "adopt");
    apply(&place, &id, "done");
    let written = "SELECT concat_ws(', ', charge, card, capture) FROM shop.payments";
    assert_eq!(shop.ground.text(written).await, "pi_1, visa 4242, ch_1");
}
