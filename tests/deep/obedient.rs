//! An operator who does only what the console says ends the incidents of every example service and of simulated shops.

use crate::support::example_services::{EXAMPLES, example};
use crate::support::keyed_service::{FENCED, KeyedService, UNSENT};
use crate::support::obedient::ObedientOperator;
use crate::support::simulator::obeying::obey_the_console;
use crate::support::simulator::shop::{Provider, Shop};
use crate::support::team::setting;

macro_rules! example_tests {
    ($($name:ident),*) => {$(
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            example(&stringify!($name).replace('_', "-")).end_incident().await;
        }
    )*};
}

example_tests!(
    recovery_point,
    with_attempt,
    tenant_keys,
    started_resolved,
    payment_at_finish,
    one_table,
    key_on_payment,
    drf_idempotency,
    steadykey
);

#[test]
fn every_example_configuration_has_a_service() {
    let folders = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/examples")).unwrap();
    let mut configured: Vec<String> = folders
        .map(Result::unwrap)
        .filter(|folder| folder.path().join("unstuck.toml").exists())
        .map(|folder| folder.file_name().into_string().unwrap())
        .collect();
    let mut played = EXAMPLES.map(|example| example.name);
    configured.sort();
    played.sort_unstable();
    assert_eq!(configured, played);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_with_every_story() {
    obey_the_console(Shop::with_every_story(Provider::Stripe, 2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn records_that_are_too_young_for_a_proof_are_counted_down() {
    let service = KeyedService::start(FENCED).await;
    let path = service.place.path().join("unstuck.toml");
    let configuration = std::fs::read_to_string(&path).unwrap();
    // With Stripe's two minutes, a charge may appear until 40 seconds after these records count as stuck.
    let configuration = configuration.replace("[policy]", "[policy]\nskew = '3m 40s'");
    std::fs::write(path, configuration).unwrap();
    service.strand(&["a", "b"], UNSENT).await;
    service
        .sql("UPDATE requests SET leased_until = now() - interval '5 min' WHERE state = 'running'")
        .await;

    let owner = service.connect_as_owner().await;
    let mut operator = ObedientOperator::sit_down(&service.place, owner);
    operator.obey_until_closed(&service.approver()).await;
    let failed = "SELECT key FROM payments WHERE status = 'failed' ORDER BY key";
    assert_eq!(service.texts(failed).await, ["a", "b"]);
}

/// An incident mostly waits for the console, so the seeds are shared between tests that run side by side.
const SHARES: usize = 5;

/// `UNSTUCK_SEED` is the first seed, and `UNSTUCK_SEED_COUNT` the number of incidents.
async fn obey_share_of_shops(share: usize) {
    let count = usize::try_from(setting("UNSTUCK_SEED_COUNT", 50)).unwrap();
    let shops = Shop::with_incidents(setting("UNSTUCK_SEED", 0)).take(count);
    for shop in shops.skip(share).step_by(SHARES) {
        Box::pin(obey_the_console(shop)).await;
    }
}

macro_rules! share_tests {
    ($($name:ident = $share:literal),*) => {$(
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            obey_share_of_shops($share).await;
        }
    )*};
}

share_tests!(
    shops_0 = 0,
    shops_1 = 1,
    shops_2 = 2,
    shops_3 = 3,
    shops_4 = 4
);
