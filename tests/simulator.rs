//! Seeded shops with a known truth, judged through the binary, PostgreSQL and HTTP. `.ci/release`
//! runs hundreds more.

use crate::support::simulator::judge_shops;

#[tokio::test(flavor = "multi_thread")]
async fn no_answer_about_a_simulated_shop_is_false() {
    judge_shops(0..8).await;
}
