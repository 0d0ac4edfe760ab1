//! A customer pays at one provider and then switches the method, so that the order's only row names another.

use serde_json::{Value, json};

use crate::support::command::Place;
use crate::support::http::FULL_SPEED;
use crate::support::keyed_service::{KeyedService, RETRIED, SENT};
use crate::support::stripe::{Fault, Stripe, intent, seconds_ago, with_fields};

/// Returns the service, and a second provider at which none of its rows says that it was charged.
pub(crate) async fn with_second_provider(finish: &str) -> (KeyedService, Stripe) {
    let service = KeyedService::start(finish).await;
    let wallet = Stripe::start().await;
    let file = service.place.path().join("unstuck.toml");
    let mapped = "provider_ref = \"stripe_id\"\n";
    let text = std::fs::read_to_string(&file).unwrap();
    let text = text.replace(mapped, &format!("{mapped}provider = 'gateway'\n"));
    let section = format!(
        "[providers.wallet]\nadapter = 'stripe'\nbase_url = '{}'\n{FULL_SPEED}\nsecret_env = 'UNSTUCK_STRIPE_KEY'\n\
         links = {{ order = 'metadata.order_id', payment = 'metadata.payment_id' }}\n",
        wallet.url()
    );
    std::fs::write(file, text + &section).unwrap();
    service
        .sql("ALTER TABLE payments ADD gateway text DEFAULT 'stripe'")
        .await;
    service.install_again();
    (service, wallet)
}

fn charge(wallet: &Stripe, name: &str) {
    let ids = json!({"payment_id": format!("pay_{name}"), "order_id": format!("ord_{name}")});
    let fields = json!({"created": seconds_ago(2_400), "metadata": ids});
    let id = format!("wallet_{name}");
    wallet.add(with_fields(intent(&id, 2_500, "succeeded"), &fields));
}

fn verdict(place: &Place, order: &str) -> Value {
    place.run(&["triage", order, "--lookup", "--json"]).json()["verdict"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_counts_the_charge_at_the_other_provider() {
    let (service, wallet) = with_second_provider(RETRIED).await;
    service.strand(&["open"], SENT).await;
    charge(&wallet, "open");
    charge(&wallet, "old1");
    assert_eq!(verdict(&service.place, "ord_open"), "paid_not_recorded");
    assert_eq!(verdict(&service.place, "ord_old1"), "charged_twice");
    assert_eq!(verdict(&service.place, "ord_old2"), "charged_once");

    wallet.set_fault(Some(Fault::Forbidden("/v1/")));
    assert_eq!(verdict(&service.place.copy(), "ord_old3"), "not_known");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_at_the_other_provider_stops_a_retry_and_a_none() {
    let (service, wallet) = with_second_provider(RETRIED).await;
    service.strand(&["charged", "unsent"], SENT).await;
    charge(&wallet, "charged");

    let plan = service.plan("hand_back");
    service.approve(&plan);
    service.apply(&plan);
    assert_eq!(service.take_retried(), ["unsent"]);

    let file = service.place.path().join("stated.csv");
    std::fs::write(file, "payment,charge\npay_charged,none\n").unwrap();
    for words in [
        &["resume", "--stated", "stated.csv"],
        &["resume", "--all", "--act"],
    ] {
        let planned = service.json(words);
        let step = &planned["steps"][0];
        assert_eq!(step["step"], "refuse", "{planned:#}");
        assert!(step.to_string().contains("pi_wallet_charged"), "{step:#}");
    }
}
