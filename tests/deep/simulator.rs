//! Seeded shops with a known truth, judged through the binary, PostgreSQL and HTTP. `.ci/release`
//! runs hundreds more.

use crate::support::simulator::aftermath::play_aftermaths;
use crate::support::simulator::judge_shops;
use crate::support::simulator::losses::lose_each_source;
use crate::support::simulator::obeying::{
    compare_views_at_every_moment, obey_until_the_incident_ends,
};
use crate::support::simulator::shop::{Provider, Shop, Story};
use crate::support::simulator::twins::play_twins;
use crate::support::team::setting;

#[tokio::test(flavor = "multi_thread")]
async fn no_answer_about_a_simulated_shop_is_false() {
    judge_shops((0..6).map(Shop::draw)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_answers_agree_in_a_shop_with_every_story() {
    judge_shops([Shop::with_every_story(Provider::Stripe, 1)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn obeying_the_product_ends_an_incident_at_mollie() {
    obey_until_the_incident_ends(Shop::with_every_story(Provider::Mollie, 3)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn obeying_the_product_ends_an_incident_at_razorpay() {
    obey_until_the_incident_ends(Shop::with_every_story(Provider::Razorpay, 4)).await;
}

/// `UNSTUCK_SEED` is the first seed, and `UNSTUCK_SEED_COUNT` their number.
#[tokio::test(flavor = "multi_thread")]
async fn all_views_agree_at_every_moment_of_an_incident() {
    let first = setting("UNSTUCK_SEED", 0);
    let seeds = first..first + setting("UNSTUCK_SEED_COUNT", 2);
    let providers = [Provider::Stripe, Provider::Mollie, Provider::Razorpay];
    for (seed, provider) in seeds.zip(providers.into_iter().cycle()) {
        compare_views_at_every_moment(Shop::with_every_story(provider, seed)).await;
    }
}

/// This shop has a hold on a placed order that was made while other payments went wrong.
#[tokio::test(flavor = "multi_thread")]
async fn a_healthy_hold_during_an_incident_does_not_keep_its_report_open() {
    judge_shops([Shop::draw(1_064)]).await;
}

/// `UNSTUCK_SEED` is the first seed, and `UNSTUCK_SEED_COUNT` their number.
#[tokio::test(flavor = "multi_thread")]
async fn late_events_in_any_order_do_no_harm() {
    let first = setting("UNSTUCK_SEED", 0);
    play_aftermaths(first..first + setting("UNSTUCK_SEED_COUNT", 3)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn twins_with_and_without_rows_get_one_set_of_numbers() {
    let first = setting("UNSTUCK_SEED", 0);
    play_twins(first..first + setting("UNSTUCK_SEED_COUNT", 3)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_lost_source_gives_a_false_all_clear_or_refund() {
    let first = setting("UNSTUCK_SEED", 0);
    let seeds = first..first + setting("UNSTUCK_SEED_COUNT", 3);
    lose_each_source(seeds.map(Shop::with_one_trouble)).await;
}

/// Only a connected account or the newest hour of the list shows these charges.
#[tokio::test(flavor = "multi_thread")]
async fn no_lost_source_hides_a_sellers_charge_or_a_new_second_one() {
    let stories = [
        Story::LostWebhook,
        Story::PaidByLink,
        Story::PaidAgainJustNow,
    ];
    lose_each_source(stories.map(|story| Shop::with_story(Provider::Stripe, story, 0))).await;
}
