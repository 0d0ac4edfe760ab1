//! The provider changes its word between the lookup and the phrase, which no lock of the database can see.

use demo::provider::{DefaultProviderBehaviour, EndpointAvailability, MockChargeBehaviour};
use guard::action::RequestedAction;

use super::requested_retry::opened;
use super::{every_intent_ended, is_done, is_no, paid_once};
use crate::support::shop::{Shop, by_hand};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_the_provider_no_longer_says_is_not_written() {
    let mut shop = Shop::open("a last look", by_hand()).await;
    let (records, login) = (shop.stuck(3).await, shop.login("kim").await);
    let mut kim = shop.console("kim", &login).await;
    for (stuck, received) in
        records
            .iter()
            .zip(["REVERSED", "SEVERAL CHARGES", "PROVIDER DID NOT ANSWER"])
    {
        shop.provider_control()
            .set_mock_charge_behaviour(&stuck.order, MockChargeBehaviour::default());
        let armed = kim.ready(stuck).await;
        match received {
            "REVERSED" => drop(
                shop.provider_control()
                    .refund(&shop.provider_control().list_order_charges(&stuck.order)[0].id),
            ),
            "SEVERAL CHARGES" => shop.charge_with("another key", stuck).await,
            _ => shop
                .provider_control()
                .set_default_behaviour(DefaultProviderBehaviour {
                    reading: EndpointAvailability::Unavailable,
                    ..DefaultProviderBehaviour::default()
                }),
        }
        let outcome = kim.act(armed).await.outcome;
        assert!(is_no(&outcome), "{received}: {outcome:?}");
        assert_eq!(shop.payments(&stuck.order).await, "unknown -");
        // The new answer is stored: nobody plans on the old one again.
        assert_eq!(
            kim.read(stuck)
                .await
                .newest_provider_look_up()
                .unwrap()
                .outcome
                .as_str(),
            received
        );
        kim.plan(RequestedAction::Resume, stuck).await.unwrap_err();
    }
    shop.provider_control()
        .set_default_behaviour(DefaultProviderBehaviour::default());
    assert!(is_done(&kim.resume(&records[2]).await));
    paid_once(&shop, &records[2]).await;
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_charge_that_arrives_after_the_approval_stops_the_retry() {
    let (shop, mut two, records) = opened("a last look at nothing", &["late"]).await;
    let armed = two.approved(&[&records[0]]).await.remove(0);
    shop.charge_directly(&records[0]).await;
    assert!(is_no(&two.kim.act(armed).await.outcome));
    assert_eq!(two.kim.read(&records[0]).await.resumes, []);
    assert!(is_done(&two.kim.resume(&records[0]).await));
    paid_once(&shop, &records[0]).await;
    shop.close().await;
}
