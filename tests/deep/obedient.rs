//! An operator who does only what the console says ends the incidents of every example service and of simulated shops.

use crate::support::example_services::{EXAMPLES, example};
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
