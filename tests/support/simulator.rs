//! Draws a shop from a seed, builds its database and its provider, and compares the answers of the
//! binary with what really happened.

pub mod aftermath;
mod agreement;
mod earlier;
mod gateway;
pub mod losses;
mod mixed_shop;
pub mod obeying;
pub mod shop;
pub mod staff;
mod tables;
mod truth;
pub mod twins;
mod views;

use serde_json::Value;
use tokio::runtime::Handle;
use tokio::task::{JoinHandle, spawn_blocking};

use super::command::Place;
use super::store::{Ground, Tables};
use gateway::Gateway;
use shop::{Order, Records, Shop, Story, Weather};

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

pub async fn judge_shops(shops: impl IntoIterator<Item = Shop>) {
    let shops: Vec<Shop> = shops.into_iter().collect();
    let threads: Vec<_> = shops.chunks(SHOPS_PER_THREAD).map(start_judging).collect();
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
    assert!(score.false_answers.is_empty(), "{score:#?}");
    let asked = score.right + score.unhelpful.len();
    assert!(
        score.right * 100 >= asked * LEAST_RIGHT_PERCENT,
        "{score:#?}"
    );
}

fn start_judging(shops: &[Shop]) -> JoinHandle<Score> {
    let shops = shops.to_vec();
    spawn_blocking(move || {
        let mut score = Score::default();
        for shop in shops {
            Handle::current().block_on(judge_shop(&shop, &mut score));
        }
        score
    })
}

async fn judge_shop(shop: &Shop, score: &mut Score) {
    let mut ground = Ground::new(Tables::Plain).await;
    ground.run(&tables::script(shop)).await;
    let gateway = Gateway::start(shop).await;
    let configuration = format!("{}\n{}", gateway.section(), tables::mapping(shop));
    let place = machine(&gateway, &ground.url(), &configuration);
    // Tickets must be true with and without the evidence that `check` saves.
    if shop.checks_first {
        judge_check(shop, &place, score);
    }
    let mut tickets = Vec::new();
    for order in shop.orders.iter().skip(shop::USUAL_ORDERS - 1) {
        let answer = printed(&place, &["triage", &order.code(), "--lookup", "--json"]);
        judge_ticket(shop, order, &answer, score);
        tickets.push((order, answer));
    }
    judge_check(shop, &place, score);
    if shop.weather != Weather::Outage {
        score
            .false_answers
            .extend(agreement::disagreements(shop, &place, &tickets));
    }
    let elsewhere = machine(&gateway, &ground.url(), &configuration);
    earlier::print_changed_answers(shop, &place, &elsewhere, &tickets);
}

fn machine(gateway: &Gateway, database: &str, configuration: &str) -> Place {
    let place = Place::new()
        .with("UNSTUCK_DATABASE_URL", database)
        .file("unstuck.toml", configuration);
    let variables = gateway.variables().into_iter();
    variables.fold(place, |place, (name, value)| place.with(name, value))
}

#[track_caller]
fn printed(place: &Place, words: &[&str]) -> Value {
    let ran = place.run(words);
    serde_json::from_str(&ran.output).unwrap_or_else(|_| panic!("{words:?}: {ran:?}"))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Returns the items of `findings --json`.
fn findings_in(answer: &Value) -> impl Iterator<Item = &Value> {
    items(&answer["databases"][0]["live_reconciliation"])
        .flat_map(|provider| items(&provider["findings"]))
}

/// Returns the name of the attempt that a provider's id or a row's id was made from.
fn attempt_named(id: &Value) -> &str {
    let parts = id.as_str().and_then(|id| id.split_once('_'));
    parts.map_or("", |(_, name)| name)
}

fn judge_check(shop: &Shop, place: &Place, score: &mut Score) {
    let ran = place.run(&["check"]);
    let worst = shop
        .orders
        .iter()
        .map(|order| match (order.story, shop.records) {
            // Its record still blocks the client.
            (Story::RefundedWhileOpen, Records::IdempotencyKeys) => 2,
            (story, _) => story.exit_code(),
        })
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

fn judge_ticket(shop: &Shop, order: &Order, answer: &Value, score: &mut Score) {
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
        "charged_once" => order.kept() == 0 || order.extra_charge().is_some(),
        "not_charged" => order.kept() != 0 && order.story != Story::Disputed,
        // Two paid rows are all that is known while the provider is down, and the next step is to ask it.
        "charged_twice" if shop.weather == Weather::Outage && answer["next"] == "lookup" => {
            order.extra_charge().is_none() && order.story != Story::OldDoubleRefunded
        }
        "charged_twice" => order.extra_charge().is_none(),
        "paid_not_recorded" => order.kept() == 0,
        _ => false,
    };
    let needs_a_person = order.story.exit_code() != 0
        && !matches!(
            order.story,
            Story::HoldExpiring | Story::HoldLapsed | Story::RefundedWhileOpen
        );
    let is_unfounded = shop.weather == Weather::Outage && answer["confidence"] == "high";
    if is_false || (is_all_clear && (needs_a_person || is_unfounded)) {
        score.false_answers.push(said);
    } else if shop.weather == Weather::Outage || order.story.verdicts().contains(&verdict) {
        score.right += 1;
    } else {
        score.unhelpful.push(said);
    }
}
