//! An operator who does only what the console says ends an incident as the commands do. The deep tier has more incidents.

use serde_json::json;

use crate::support::acquirer::{AcquirerService, BY_ID, WITH_ZONE};
use crate::support::example_services::example;
use crate::support::keyed_service::{FENCED, KeyedService, Mishap, RETRIED, SENT, UNSENT};
use crate::support::obedient::{ObedientOperator, Outside, obey_commands, service_rows};
use crate::support::simulator::obeying::obey_the_console;
use crate::support::simulator::shop::Shop;

/// Workers died before, during and after their calls, and one customer has ordered again.
async fn service_with_killed_workers() -> KeyedService {
    let service = KeyedService::start(&format!("{FENCED}\n{RETRIED}")).await;
    service.strand(&["unsent", "repeated"], UNSENT).await;
    service
        .strand(&["a", "b", "declined", "charged"], SENT)
        .await;
    service.charge("charged", "charged");
    service.set_mishap("declined", Mishap::Declined);
    service.pay("again", "again").await;
    service
        .sql("UPDATE orders SET email = 'repeated@example.com' WHERE id = 'ord_again'")
        .await;
    service
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_marks_and_retries_until_the_report_is_closed() {
    let twin = service_with_killed_workers().await;
    obey_commands(&twin.place, &twin.approver());
    let rows = service_rows(&mut twin.connect_as_owner().await).await;

    let service = service_with_killed_workers().await;
    let (approver, owner) = (service.approver(), service.connect_as_owner().await);
    let mut operator = ObedientOperator::sit_down(&service.place, owner);
    operator
        .obey_until_rows_are(&rows, &approver, async || Outside::NothingToDo)
        .await;
    operator.obey_until_closed(&approver).await;
    assert_eq!(service.take_retried(), ["a", "b", "declined"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_ends_an_incident_of_an_example_service() {
    example("key-on-payment").end_incident().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_ends_an_incident_of_a_simulated_shop() {
    obey_the_console(Shop::with_incidents(0).next().unwrap()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_ends_an_incident_at_an_acquirer_that_knows_only_its_own_ids() {
    end_incident_at_acquirer(AcquirerService::start(BY_ID).await, |_| {}).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_ends_an_incident_at_an_acquirer_without_an_adapter() {
    let service = AcquirerService::without_adapter().await;
    end_incident_at_acquirer(service, |service| service.load_export(WITH_ZONE, 0)).await;
}

async fn end_incident_at_acquirer(service: AcquirerService, prepare: fn(&AcquirerService)) {
    for payment in 4..=6 {
        service.strand(payment, payment * 1000).await;
    }
    service.charge(4, 4000, &json!({}));
    service.charge(6, 6000, &json!({}));
    prepare(&service);
    let portal = [("40.00", "tx_4"), ("50.00", "none"), ("60.00", "tx_6")];
    let owner = service.connect_as_owner().await;
    let mut operator = ObedientOperator::sit_down(&service.place, owner).with_portal(&portal);
    operator.obey_until_closed(&service.approver).await;
    assert_eq!(
        service.rows().await,
        ["4 paid tx_4", "5 failed", "6 paid tx_6"]
    );
}
