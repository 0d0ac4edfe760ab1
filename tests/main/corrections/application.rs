//! Corrections that the application carries out, and that a recoverer never sees.

use super::{Shop, TURNED_ON, of_steps};
use crate::support::people::Person;

const RECORDS_AS_PAID: &str =
    "UPDATE shop.payments SET status = 'paid', intent = 'pi_a' WHERE id = 'pay_a';
    UPDATE shop.orders SET status = 'paid' WHERE id = 'ord_a'";

async fn with_step() -> Shop {
    let finish = format!("{TURNED_ON}\nstep = 'Confirm {{ref}} on order {{order}}.'");
    Box::pin(Shop::finishing_with(&finish)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_step_is_named_and_the_decision_ends_when_the_failure_is_no_longer_replayed() {
    let mut shop = with_step().await;
    shop.wrongly_failed("a").await;
    let planned = shop.plan_one("a");
    let step = &planned["steps"][0]["application_step"]["text"];
    assert_eq!(step, "Confirm pi_a on order ord_a.", "{planned}");
    let plan = shop.approved(&planned);
    assert_eq!(
        of_steps(&shop.apply(&plan), "result"),
        ["waiting_for_service"]
    );
    assert_eq!(shop.rows("a").await, "failed | unpaid | done 402 |");
    assert_eq!(of_steps(&shop.plan_one("a"), "step"), ["wait"]);

    shop.ground.run(RECORDS_AS_PAID).await;
    assert_eq!(
        of_steps(&shop.apply(&plan), "result"),
        ["waiting_for_service"]
    );
    let replays = "UPDATE shop.requests SET code = 201 WHERE key = 'a'";
    shop.ground.run(replays).await;
    assert_eq!(of_steps(&shop.apply(&plan), "result"), ["done"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_runs_once_and_only_after_the_approval() {
    let command =
        r#"command = ["/bin/sh", "-c", "echo $0 $1 >> runs; exit 1", "{order}", "{ref}"]"#;
    let mut shop = Box::pin(Shop::finishing_with(&format!("{TURNED_ON}\n{command}"))).await;
    shop.wrongly_failed("a").await;
    let plan = shop.approved(&shop.plan_one("a"));
    let runs = shop.operator.path().join("runs");
    assert!(!runs.exists());
    for _ in 0..2 {
        assert_eq!(of_steps(&shop.apply(&plan), "result"), ["command_failed"]);
        assert_eq!(std::fs::read_to_string(&runs).unwrap(), "ord_a pi_a\n");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recoverer_can_neither_see_nor_claim_nor_close_a_correction() {
    let mut shop = with_step().await;
    shop.wrongly_failed("a").await;
    shop.charged("b", "paid", "unpaid").await;
    shop.refunded("c").await;
    let applied = shop.apply(&shop.approved(&shop.plan_all()));
    assert_eq!(of_steps(&applied, "result"), ["waiting_for_service"; 3]);
    shop.charged("d", "pending", "unpaid").await;
    shop.apply(&super::id_of(&shop.plan_one("d")));

    let mut recoverer = Person::new(&mut shop.ground, "recoverer", &["unstuck_recoverer"]).await;
    let seen = "SELECT concat_ws(' | ',
        (SELECT string_agg(d.key, ' ') FROM unstuck.recoverer_open() d),
        (SELECT string_agg(d.payment_id, ' ') FROM unstuck.recoverer_decisions() d),
        (SELECT string_agg((unstuck.recoverer_take(n, 'w')).outcome, ' ' ORDER BY n) FROM generate_series(1, 4) n),
        (SELECT string_agg((unstuck.recoverer_close(n, 'w', 'refused', '')).outcome, ' ') FROM generate_series(1, 3) n))";
    let seen: String = sqlx::query_scalar(seen)
        .fetch_one(&mut recoverer.line)
        .await
        .unwrap();
    assert_eq!(
        seen,
        "d | pay_d | refused refused refused taken | refused refused refused"
    );
    let open =
        "SELECT count(*) FROM unstuck.decision WHERE correction IS NOT NULL AND state = 'open'";
    assert_eq!(shop.ground.number(open).await, 3);
}
