//! A Checkout Session, its invoice, their payment intent and its charge are judged as one payment.

use serde_json::{Value, json};

use super::check::{ACKNOWLEDGE, check, run};
use super::resuming::FINISH;
use super::{HOUR, Shop, found, order_intent};
use crate::support::stripe::{intent, seconds_ago, with_fields};

fn wrapper(id: &str, order: u32, fields: &Value) -> Value {
    let metadata = json!({"order_id": format!("ord-{order}")});
    with_fields(
        json!({"id": id, "currency": "eur", "livemode": false, "created": seconds_ago(HOUR), "metadata": metadata}),
        fields,
    )
}

impl Shop {
    /// Adds the session `cs_NAME` for EUR 5.00, whose customer has paid `total`.
    fn pay_through_session(&self, name: &str, order: u32, total: i64) {
        let fields = json!({"created": seconds_ago(HOUR - 10), "metadata": {"order_id": format!("ord-{order}")}});
        self.stripe
            .add(with_fields(intent(name, total, "succeeded"), &fields));
        let session = json!({"status": "complete", "payment_intent": format!("pi_{name}"), "amount_subtotal": 500, "amount_total": total});
        self.stripe
            .add(wrapper(&format!("cs_{name}"), order, &session));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_hold_has_no_money_although_its_charge_looks_unchanged() {
    let mut shop = Shop::open().await;
    shop.row(7, "pi_7", "paid", HOUR).await;
    shop.stripe
        .add(order_intent("7", "requires_capture", Some(7), HOUR));
    shop.stripe.change("pi_7", &json!({"status": "canceled"}));
    assert_eq!(found(&mut shop.reconciler(), 0).await, ["pi_7 not_charged"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invoice_that_was_paid_by_transfer_agrees_with_a_paid_row_and_never_fails_an_open_one() {
    let mut shop = Shop::open().await;
    shop.row(7, "in_7", "paid", HOUR).await;
    shop.stripe.add(with_fields(
        order_intent("7", "canceled", None, HOUR),
        &json!({"invoice": "in_7"}),
    ));
    shop.stripe.add(wrapper(
        "in_7",
        7,
        &json!({"status": "paid", "amount_due": 500, "payment_intent": "pi_7"}),
    ));
    let place = shop.machine("last_send_after = '1m'");
    check(&place, 0);
    let ticket = place.run(&["triage", "ord-7", "--lookup"]).output;
    assert!(ticket.contains("Check your bank account"), "{ticket}");

    shop.set(7, "state = 'open'").await;
    let plan = run(&place, &["resume", "--all"], 1).output;
    assert!(
        plan.starts_with("No plan") && plan.contains("settled without a charge"),
        "{plan}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_total_agrees_with_its_subtotal_and_two_discounted_charges_are_no_parts() {
    let mut shop = Shop::open().await;
    for (order, total) in [(7, 595), (8, 250)] {
        shop.row(order, &format!("cs_{order}"), "paid", 200).await;
        shop.pay_through_session(&order.to_string(), order, total);
    }
    assert!(found(&mut shop.reconciler(), 0).await.is_empty());
    shop.pay_through_session("8b", 8, 250);
    assert_eq!(
        found(&mut shop.reconciler(), 0).await,
        ["pi_8b charged_twice"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_is_marked_as_paid_with_a_charge_that_includes_tax() {
    let mut shop = Shop::open().await;
    shop.row(7, "cs_7", "open", HOUR).await;
    shop.pay_through_session("7", 7, 595);
    let place = shop.operators_machine_with(FINISH).await;
    let plan: Value =
        serde_json::from_str(&run(&place, &["resume", "--all", "--json"], 0).output).unwrap();
    run(
        &place,
        &[
            &["resume", "--apply", plan["plan"].as_str().unwrap(), "--act"],
            &ACKNOWLEDGE[..],
        ]
        .concat(),
        0,
    );
    assert_eq!(
        shop.ground
            .text("SELECT state FROM pays WHERE cart = 'ord-7'")
            .await,
        "paid"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_debit_that_bounces_after_the_window_is_found_through_its_event() {
    let mut shop = Shop::open().await;
    shop.sell(7, 100 * HOUR).await;
    shop.stripe.decline("7");
    let event = json!({
        "id": "evt_7", "type": "payment_intent.payment_failed", "created": seconds_ago(600),
        "data": {"object": {"id": "pi_7", "latest_charge": "py_7"}},
    });
    shop.stripe.add(event);
    assert_eq!(found(&mut shop.reconciler(), 0).await, ["pi_7 not_charged"]);
}
