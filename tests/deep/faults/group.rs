//! Injects a fault at every await of a group plan's run, and then applies the same plan again.

use std::collections::BTreeSet;

use guard::saved_plan::{PlanStepResult, PlanStepStatus};

use super::DAY;
use super::actions::Action;
use super::fixture::Fixture;
use super::pipe::Way;
use super::plan::Depth;
use super::play::{Next, Player, Point};
use super::round::{Disturbed, Fault, Rounds, TRIES};
use super::worker::{Ended, Order};
use crate::support::shop::Stuck;

const OPERATOR: &str = "kim";

/// A canary and a batch of two.
const PAYMENTS: usize = 3;

/// All requests to the provider repeat the same two awaits, so by default one in this many gets a fault.
pub const GET_STRIDE: usize = 6;

/// The calls that carry several payments in one message, and their numbers among those of that name.
const BATCHED_CALLS: [(&str, usize); 3] = [
    ("call do_evidence", 1),
    ("call do_intent", 2),
    ("call do_adopt", 2),
];

async fn open(purpose: &str) -> Option<Rounds> {
    Box::pin(Fixture::open(purpose, DAY)).await.map(Rounds::new)
}

pub fn statuses(ended: &Ended) -> Vec<PlanStepStatus> {
    let Ended::Applied(results) = ended else {
        panic!("{ended:?}")
    };
    results.iter().map(|result| result.status).collect()
}

/// Returns the points of a run without faults.
async fn discover(rounds: &mut Rounds) -> Vec<Point> {
    let (_, order) = rounds.fixture.group(PAYMENTS).await;
    let mut player = rounds.player(OPERATOR).await;
    let (ended, points) = player.watched(&order).await;
    rounds.keep(OPERATOR, player);
    assert_eq!(
        statuses(&ended),
        [PlanStepStatus::Done; PAYMENTS],
        "{ended:?}"
    );
    points
}

/// Chooses the faults. By default each await gets one, and a guarded call gets one at each moment.
fn schedule(points: &[Point], depth: Depth) -> Vec<(Point, Fault)> {
    let mut chosen = Vec::new();
    let is_sampled = |point: &Point| {
        depth == Depth::Deep || !point.name.starts_with("GET") || point.nth % GET_STRIDE == 1
    };
    let awaits = points
        .iter()
        .filter(|point| point.moment == "before" && is_sampled(point));
    for (place, start) in awaits.enumerate() {
        let moments: Vec<&Point> = points
            .iter()
            .filter(|point| (&point.name, point.nth) == (&start.name, start.nth))
            .collect();
        let outage = if start.name.starts_with("GET") {
            Fault::Provider
        } else {
            Fault::Away
        };
        let faults = [Fault::Kill, Fault::Cut, outage];
        for (turn, &point) in moments.iter().enumerate() {
            if depth == Depth::Deep {
                chosen.extend(faults.map(|fault| (point.clone(), fault)));
            } else if start.name.starts_with("call ")
                || turn == place / faults.len() % moments.len()
            {
                chosen.push((point.clone(), faults[(place + turn) % faults.len()]));
            }
        }
    }
    for (name, nth) in BATCHED_CALLS {
        assert!(
            points
                .iter()
                .any(|point| point.name == name && point.nth == nth),
            "{name} #{nth} is missing: {points:?}"
        );
        let point = Point {
            moment: "under-way".to_owned(),
            name: name.to_owned(),
            nth,
        };
        if name.ends_with(Action::Adopt.function()) {
            chosen.push((point.clone(), Fault::Late));
        }
        chosen.push((point, Fault::AnswerLost));
    }
    chosen
}

/// Checks that each result of an interrupted run is true, unless it says that it is not known.
async fn assert_truthful(
    fixture: &mut Fixture,
    payments: &[Stuck],
    results: &[PlanStepResult],
    round: &str,
) {
    for (place, stuck) in payments.iter().enumerate() {
        let changes = fixture.facts(Action::Adopt, stuck).await.effect;
        let status = results
            .get(place)
            .map_or(PlanStepStatus::NotAttempted, |result| result.status);
        let is_true = matches!(
            (status, changes),
            (PlanStepStatus::Done, 1)
                | (PlanStepStatus::Skipped | PlanStepStatus::NotAttempted, 0)
                | (PlanStepStatus::NotKnown, 0 | 1)
        );
        assert!(
            is_true,
            "{round}: payment {place} has {changes} changes, but {results:?}"
        );
        if place > 0
            && results
                .first()
                .is_some_and(|canary| canary.status.stops_plan_execution())
        {
            assert_eq!(changes, 0, "{round}: the run went on after {results:?}");
        }
    }
}

/// Plays one round, and returns whether its point was reached.
async fn play(rounds: &mut Rounds, point: &Point, fault: Fault) -> bool {
    let (payments, order) = rounds.fixture.group(PAYMENTS).await;
    let round = format!("{fault:?} at {point}");
    let disturbed = rounds
        .disturb(&order, Action::Adopt, &payments[1], point, fault)
        .await;
    if let Disturbed::Ended(Ended::Applied(results)) = &disturbed {
        assert_truthful(&mut rounds.fixture, &payments, results, &round).await;
    }
    let mut player = rounds.player(OPERATOR).await;
    let ended = player.complete(&order).await;
    rounds.keep(OPERATOR, player);
    assert_eq!(
        statuses(&ended),
        [PlanStepStatus::Done; PAYMENTS],
        "{round}: {ended:?}"
    );
    for stuck in &payments {
        rounds.judge(Action::Adopt, stuck, &round).await;
    }
    !matches!(disturbed, Disturbed::Missed)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn at_every_await_of_a_group_plan() {
    let mut rounds = open("faults: group").await.unwrap();
    // Some awaits occur only in a console's first run, or after a pause.
    let first: BTreeSet<Point> = discover(&mut rounds).await.into_iter().collect();
    let mut points = discover(&mut rounds).await;
    points
        .retain(|point| first.contains(point) && !["alive", "turn"].contains(&point.name.as_str()));
    'schedule: for (point, fault) in schedule(&points, Depth::asked()) {
        println!("{fault:?} at {point}");
        for _ in 0..TRIES {
            if Box::pin(play(&mut rounds, &point, fault)).await {
                rounds.count(fault);
                continue 'schedule;
            }
        }
        rounds.missed.push(format!("{fault:?} at {point}"));
    }
    Box::pin(rounds.finish()).await;
}

/// Lets a run continue until it waits at this moment of an await whose name has this prefix.
async fn advance_to(player: &mut Player, moment: &str, name: &str) {
    loop {
        match player.next().await {
            Next::At(point) if point.moment == moment && point.name.starts_with(name) => return,
            Next::At(_) => player.go().await,
            Next::Ended(ended) => panic!("the run ended without {moment} {name}: {ended:?}"),
        }
    }
}

/// Starts a run, and pauses it when its canary has been changed.
async fn pause_after_canary(rounds: &mut Rounds, order: &Order) -> Player {
    let mut player = rounds.player(OPERATOR).await;
    player.record(order).await;
    advance_to(&mut player, "after", "call do_adopt").await;
    player
}

async fn run_to_end(mut player: Player) -> Vec<PlanStepStatus> {
    loop {
        player.run().await;
        if let Next::Ended(ended) = player.next().await {
            return statuses(&ended);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_canary_whose_rules_could_not_be_checked_does_not_release_the_batch() {
    let mut rounds = open("faults: canary").await.unwrap();
    let (_, order) = rounds.fixture.group(PAYMENTS).await;
    let mut player = pause_after_canary(&mut rounds, &order).await;
    player.go().await;
    // The canary is read back. The database is then away for one attempt to reconnect.
    advance_to(&mut player, "after", "ask").await;
    player.database.set(Way::Closed);
    player.database.cut();
    player.database.until_drained().await;
    player.go().await;
    advance_to(&mut player, "after", "connect").await;
    player.database.set(Way::Open);
    assert_eq!(run_to_end(player).await, [PlanStepStatus::Done; PAYMENTS]);
    let entries =
        "SELECT string_agg(entry, ' ' ORDER BY id) FROM unstuck.action_log WHERE action = 'adopt'";
    assert_eq!(
        rounds.fixture.shop.text(entries).await,
        ["intent outcome"; PAYMENTS].join(" ")
    );
    Box::pin(rounds.finish()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_final_check_of_a_small_plan_sees_a_refund_after_the_stored_look_up() {
    let mut rounds = open("faults: late refund").await.unwrap();
    let (payments, order) = rounds.fixture.group(PAYMENTS).await;
    let player = pause_after_canary(&mut rounds, &order).await;
    let provider = rounds.fixture.provider_control();
    provider.refund(&provider.list_order_charges(&payments[1].order)[0].id);
    assert_eq!(
        run_to_end(player).await,
        [
            PlanStepStatus::Done,
            PlanStepStatus::Skipped,
            PlanStepStatus::Done
        ]
    );
    assert_eq!(
        rounds
            .fixture
            .facts(Action::Adopt, &payments[1])
            .await
            .effect,
        0
    );
    Box::pin(rounds.finish()).await;
}
