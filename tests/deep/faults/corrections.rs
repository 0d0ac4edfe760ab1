//! Kills an approved run of corrections at every await, and then applies the same plan again.

use std::collections::BTreeSet;

use guard::saved_plan::PlanStepStatus;

use super::DAY;
use super::actions::Action;
use super::fixture::{Fixture, OwnSchema};
use super::group::{GET_STRIDE, statuses};
use super::plan::Depth;
use super::play::Point;
use super::round::{Disturbed, Fault, Rounds, TRIES};
use super::worker::Order;
use crate::support::shop::Stuck;

const OPERATOR: &str = "kim";

const ORDERS: &str = "CREATE TABLE orders (id text PRIMARY KEY, status text NOT NULL)";

/// What the service writes when it finishes record `$1` with a failure, and with the charge `$2`.
const FAILS: &str = "WITH record AS (UPDATE idempotency_keys SET status = 'done', recovery_point = 'done', response_code = 402, response_body = '{}' WHERE key = $1),
    history AS (INSERT INTO payment_transitions (payment_id, from_status, to_status, at, actor) VALUES ('pay_' || $1, 'unknown', 'failed', now(), 'pod-a'))
    UPDATE payments SET status = 'failed', failure_reason = 'timeout' WHERE key = $1 AND $2 <> ''";
const SUCCEEDS: &str = "WITH record AS (UPDATE idempotency_keys SET status = 'done', recovery_point = 'done', response_code = 201, response_body = '{}' WHERE key = $1),
    history AS (INSERT INTO payment_transitions (payment_id, from_status, to_status, at, actor) VALUES ('pay_' || $1, 'unknown', 'succeeded', now(), 'pod-a'))
    UPDATE payments SET status = 'succeeded', provider_ref = $2 WHERE key = $1";

/// Each payment has a customer of its own, so that none looks like another one's second purchase.
const WAITS: &str = "WITH customer AS (UPDATE payments SET customer_id = 'cus_' || $1 WHERE key = $1) INSERT INTO orders VALUES ('ord_' || $1, 'unpaid')";

/// The rows that the service has finished, and the step that corrects them. The second failure runs in a batch.
const PAYMENTS: [(Option<&str>, Action); 4] = [
    (Some(FAILS), Action::Adopt),
    (Some(FAILS), Action::Adopt),
    (Some(SUCCEEDS), Action::Adopt),
    (None, Action::Reverse),
];

/// The demo's mapping, with orders and with corrections turned on.
fn mapping() -> String {
    let text = include_str!("../../../queries/reference/mapping.toml")
        .replace("[schemas.reference.finish]\n", "[schemas.reference.finish]\ncorrections = true\n")
        .replace(
            "[schemas.reference.finish.adopt]\n",
            "[schemas.reference.finish.adopt]\norders = { status = 'paid' }\n",
        )
        .replacen(
            "insert.transitions = [\n",
            "insert.transitions = [\n{ '@from' = ['failed'], payment_id = '{payment}', from_status = 'failed', to_status = 'succeeded', at = '{now}', actor = '{actor}' },\n",
            1,
        )
        .replace("captured_minor = \"captured_minor\"\ncurrency = \"currency\"\n", "");
    let orders = "[schemas.reference.tables.orders]\nfrom = 'orders'\nid = 'id'\nstatus = 'status'\npaid = ['paid']";
    format!("{text}\n{orders}").replace("schemas.reference", "schemas.shop")
}

/// Makes the payments, and the order that applies their approved plan.
async fn approved_plan(fixture: &mut Fixture) -> (Vec<Stuck>, Order) {
    let mut payments = Vec::new();
    for (finish, _) in PAYMENTS {
        let stuck = fixture.record(Action::LookUp).await;
        let key = stuck.id.key.as_str();
        let charge = fixture
            .provider_control()
            .list_order_charges(&stuck.order)
            .remove(0)
            .id;
        fixture.run(WAITS, key).await;
        if let Some(finish) = finish {
            let finishing = sqlx::query(finish).bind(key).bind(&charge);
            finishing.execute(&mut fixture.admin).await.unwrap();
        } else {
            fixture.provider_control().refund(&charge);
        }
        payments.push(stuck);
    }
    let order = fixture.plan(&payments).await;
    Box::pin(fixture.approve(&order)).await;
    (payments, order)
}

/// Checks that every payment and order was written once.
async fn judge(rounds: &mut Rounds, payments: &[Stuck], round: &str) {
    let paid_order = "SELECT count(*) FROM orders WHERE id = 'ord_' || $1 AND status = 'paid'";
    for (stuck, (_, action)) in payments.iter().zip(PAYMENTS) {
        rounds.judge(action, stuck, round).await;
        let paid = rounds
            .fixture
            .number(paid_order, stuck.id.key.as_str())
            .await;
        assert_eq!(paid, i64::from(action == Action::Adopt), "{round}");
    }
}

async fn discover(rounds: &mut Rounds) -> Vec<Point> {
    let (payments, order) = approved_plan(&mut rounds.fixture).await;
    let mut player = rounds.player(OPERATOR).await;
    let (ended, points) = player.watched(&order).await;
    rounds.keep(OPERATOR, player);
    assert_eq!(statuses(&ended), [PlanStepStatus::Done; 4], "{ended:?}");
    judge(rounds, &payments, "no fault").await;
    points
}

/// Plays one round, and returns whether its point was reached.
async fn play(rounds: &mut Rounds, point: &Point) -> bool {
    let (payments, order) = approved_plan(&mut rounds.fixture).await;
    let round = format!("killed at {point}");
    let disturbed = rounds
        .disturb(&order, Action::Adopt, &payments[0], point, Fault::Kill)
        .await;
    let mut player = rounds.player(OPERATOR).await;
    let ended = player.complete(&order).await;
    rounds.keep(OPERATOR, player);
    assert_eq!(
        statuses(&ended),
        [PlanStepStatus::Done; 4],
        "{round}: {ended:?}"
    );
    judge(rounds, &payments, &round).await;
    !matches!(disturbed, Disturbed::Missed)
}

/// By default a guarded call is killed at each of its moments, and any other await before it begins.
fn is_chosen(point: &Point) -> bool {
    let is_sampled = !point.name.starts_with("GET") || point.nth % GET_STRIDE == 1;
    Depth::asked() == Depth::Deep
        || point.name.starts_with("call ")
        || (point.moment == "before" && is_sampled)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn at_every_await_of_a_run_of_corrections() {
    let own = OwnSchema {
        tables: ORDERS,
        mapping: mapping(),
    };
    let fixture = Box::pin(Fixture::open_with("faults: corrections", DAY, Some(own)))
        .await
        .unwrap();
    let mut rounds = Rounds::new(fixture);
    // Some awaits occur only in a console's first run, or after a pause.
    let first: BTreeSet<Point> = Box::pin(discover(&mut rounds)).await.into_iter().collect();
    let mut points = Box::pin(discover(&mut rounds)).await;
    points.retain(|point| {
        first.contains(point)
            && !["alive", "turn"].contains(&point.name.as_str())
            && is_chosen(point)
    });
    'points: for point in points {
        for _ in 0..TRIES {
            if Box::pin(play(&mut rounds, &point)).await {
                rounds.count(Fault::Kill);
                continue 'points;
            }
        }
        rounds.missed.push(point.to_string());
    }
    Box::pin(rounds.finish()).await;
}
