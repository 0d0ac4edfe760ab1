//! One short run of each simulation of shops with a known truth. The other tiers run more seeds and providers.

use crate::support::simulator::aftermath::play_aftermaths;
use crate::support::simulator::judge_shops;
use crate::support::simulator::obeying::obey_until_the_incident_ends;
use crate::support::simulator::shop::{Provider, Shop};

#[tokio::test(flavor = "multi_thread")]
async fn no_answer_about_a_simulated_shop_is_false() {
    judge_shops([Shop::draw(0)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn obeying_the_product_ends_an_incident_at_stripe() {
    obey_until_the_incident_ends(Shop::with_every_story(Provider::Stripe, 2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn late_events_in_any_order_do_no_harm() {
    play_aftermaths(0..1).await;
}
