//! Hundreds of seeded shops with a known truth. `UNSTUCK_SEED` is the first seed, and `UNSTUCK_SEED_COUNT` their number.

use crate::support::simulator::aftermath::play_aftermaths;
use crate::support::simulator::judge_shops;
use crate::support::simulator::shop::Shop;
use crate::support::team::setting;

#[tokio::test(flavor = "multi_thread")]
async fn no_answer_about_hundreds_of_simulated_shops_is_false() {
    let first = setting("UNSTUCK_SEED", 1_000);
    judge_shops((first..first + setting("UNSTUCK_SEED_COUNT", 200)).map(Shop::draw)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn late_events_do_no_harm_in_a_hundred_shops() {
    let first = setting("UNSTUCK_SEED", 0);
    play_aftermaths(first..first + setting("UNSTUCK_SEED_COUNT", 100)).await;
}
