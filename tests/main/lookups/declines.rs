//! A declined payment intent, with and without `confirms = "server"`.

use serde_json::json;

use super::{Shop, charges};

#[tokio::test(flavor = "multi_thread")]
async fn a_decline_is_final_only_if_nobody_can_confirm_the_intent_again() {
    let mut shop = Shop::open().await;
    let declined = |status: &str, invoice: Option<&str>| json!({"status": status, "invoice": invoice, "last_payment_error": {"code": "card_declined"}});
    let intents = [
        declined("requires_payment_method", None),
        declined("requires_action", None),
        declined("requires_payment_method", Some("in_3")),
        declined("requires_payment_method", None),
        json!({"status": "requires_payment_method"}),
    ];
    for (number, intent) in (1..).zip(&intents) {
        let (id, minutes_ago) = (format!("pi_{number}"), 3_000 * i64::from(number));
        shop.add_row(number, "new", &id, minutes_ago).await;
        shop.add_object(&id, minutes_ago, intent);
    }
    shop.add_object(
        "cs_4",
        12_000,
        &json!({"status": "open", "payment_intent": "pi_4"}),
    );

    assert_eq!(charges(&shop.look_up(1).await), ["pi_1 Open"]);

    let provider = std::sync::Arc::new(shop.stripe.configured("stripe", "confirms = 'server'"));
    for (number, class) in (1..).zip(["Failed", "Open", "Open", "Open", "Open"]) {
        let evidence = shop.look_up_at(&provider, number).await;
        assert_eq!(charges(&evidence), [format!("pi_{number} {class}")]);
    }
}
