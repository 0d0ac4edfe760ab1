//! Hundreds of seeded shops with a known truth.

use crate::support::simulator::judge_shops;
use crate::support::simulator::shop::Shop;

#[tokio::test(flavor = "multi_thread")]
async fn no_answer_about_hundreds_of_simulated_shops_is_false() {
    judge_shops((1_000..1_200).map(Shop::draw)).await;
}
