//! Draws a shop from a seed, builds its database and its provider, and compares the answers of the
//! binary with what really happened.

mod gateway;
mod shop;
mod tables;

use std::ops::Range;

use serde_json::Value;
use tokio::runtime::Handle;
use tokio::task::{JoinHandle, spawn_blocking};

use super::command::Place;
use super::store::{Ground, Tables};
use gateway::Gateway;
use shop::{Order, Shop, Story, Weather};

/// NOT KNOWN is never false, so a share of the answers has to be the right one.
const LEAST_RIGHT_PERCENT: usize = 95;

/// A shop mostly waits for the provider's rate limit, so a long run is shared between threads.
const SHOPS_PER_THREAD: usize = 25;

#[derive(Debug, Default)]
struct Score {
    right: usize,
    unhelpful: Vec<String>,
    false_answers: Vec<String>,
}

pub async fn judge_shops(seeds: Range<u64>) {
    let seeds: Vec<u64> = seeds.collect();
    let threads: Vec<_> = seeds.chunks(SHOPS_PER_THREAD).map(start_judging).collect();
    let mut score = Score::default();
    for thread in threads {
        let part = thread.await.unwrap();
        score.right += part.right;
        score.unhelpful.extend(part.unhelpful);
        score.false_answers.extend(part.false_answers);
    }
    println!(
        "{} answers are right, {} unhelpful and {} false",
        score.right,
        score.unhelpful.len(),
        score.false_answers.len()
    );
    assert_eq!(score.false_answers, Vec::<String>::new());
    let asked = score.right + score.unhelpful.len();
    assert!(
        score.right * 100 >= asked * LEAST_RIGHT_PERCENT,
        "{score:#?}"
    );
}

fn start_judging(seeds: &[u64]) -> JoinHandle<Score> {
    let seeds = seeds.to_vec();
    spawn_blocking(move || {
        let mut score = Score::default();
        for seed in seeds {
            Handle::current().block_on(judge_shop(&Shop::draw(seed), &mut score));
        }
        score
    })
}

async fn judge_shop(shop: &Shop, score: &mut Score) {
    let mut ground = Ground::new(Tables::Plain).await;
    ground.run(&tables::script(shop)).await;
    let gateway = Gateway::start(shop).await;
    let configuration = format!("{}\n{}", gateway.section(), tables::mapping(shop));
    let place = Place::new()
        .with("UNSTUCK_DATABASE_URL", &ground.url())
        .with("KEY", gateway.key())
        .file("unstuck.toml", &configuration);
    // Tickets must be true with and without the evidence that `check` saves.
    if shop.checks_first {
        judge_check(shop, &place, score);
    }
    for order in shop.orders.iter().skip(shop::USUAL_ORDERS - 1) {
        judge_ticket(shop, order, &place, score);
    }
    judge_check(shop, &place, score);
}

fn judge_check(shop: &Shop, place: &Place, score: &mut Score) {
    let ran = place.run(&["check"]);
    let worst = shop
        .orders
        .iter()
        .map(|order| order.story.exit_code())
        .max();
    let said = format!("{}: check: {}{}", shop.name(), ran.output, ran.complained);
    match (shop.weather, ran.code) {
        (Weather::Outage, 0) => score.false_answers.push(said),
        (Weather::Outage, _) => score.right += 1,
        (Weather::Fine | Weather::NoSearch, code) if Some(code) == worst => score.right += 1,
        (Weather::Fine | Weather::NoSearch, 3) => score.unhelpful.push(said),
        (Weather::Fine | Weather::NoSearch, _) => score.false_answers.push(said),
    }
}

fn judge_ticket(shop: &Shop, order: &Order, place: &Place, score: &mut Score) {
    let ran = place.run(&["triage", &order.code(), "--lookup", "--json"]);
    let answer: Value = serde_json::from_str(&ran.output).unwrap_or_else(|_| panic!("{ran:?}"));
    let verdict = answer["verdict"].as_str().unwrap();
    let said = format!(
        "{}: {} {:?}: {verdict}, {}: {}",
        shop.name(),
        order.code(),
        order.story,
        answer["next"],
        answer["because"]
    );
    let is_all_clear = answer["next"] == "tell_customer";
    let is_false = match verdict {
        "charged_once" => order.standing_charges() != 1,
        "not_charged" => order.standing_charges() != 0,
        "charged_twice" => order.standing_charges() < 2,
        "paid_not_recorded" => order.standing_charges() == 0,
        _ => false,
    };
    let needs_a_person = order.story.exit_code() != 0
        && !matches!(order.story, Story::HoldExpiring | Story::HoldLapsed);
    let is_unfounded = shop.weather == Weather::Outage && answer["confidence"] == "high";
    if is_false || (is_all_clear && (needs_a_person || is_unfounded)) {
        score.false_answers.push(said);
    } else if shop.weather == Weather::Outage || order.story.verdicts().contains(&verdict) {
        score.right += 1;
    } else {
        score.unhelpful.push(said);
    }
}
