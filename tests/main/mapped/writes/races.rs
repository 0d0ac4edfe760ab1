//! The service changes the order or the record while a resume already waits for their locks.

use std::process::Stdio;
use std::time::Duration;

use sqlx::ConnectOptions as _;

use super::{RENEWS, Service, apply_arguments, crash, mapping, orders, payments, plan_all, shop};
use crate::support::command::Ran;
use crate::support::{PATIENCE, now};

const WAITING: &str = "SELECT count(*) FROM pg_locks l WHERE NOT l.granted AND l.pid IN (SELECT pid FROM pg_locks WHERE database = \
    (SELECT oid FROM pg_database WHERE datname = current_database()))";

/// Applies a plan while the service holds the order's lock. The service commits `change` once the resume waits for that lock.
async fn race(service: &mut Service, change: &str) -> Ran {
    let plan = plan_all(service);
    let mut worker = service
        .ground
        .database
        .admin_options()
        .connect()
        .await
        .unwrap();
    let lock = "BEGIN; SELECT 1 FROM shop.baskets WHERE id = 'b-1' FOR UPDATE";
    demo::sql::execute_script(&mut worker, lock).await.unwrap();
    let applying = service
        .place
        .command(&apply_arguments(&plan))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let deadline = now() + PATIENCE;
    while service.ground.number(WAITING).await == 0 {
        assert!(now() < deadline, "the resume never waited for the order");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    demo::sql::execute_script(&mut worker, &format!("{change}; COMMIT"))
        .await
        .unwrap();
    let ran = Ran::from(applying.wait_with_output().unwrap());
    assert_eq!(ran.code, 1, "{ran:?}");
    ran
}

const OTHER_CARD: &str = "INSERT INTO shop.charges (tenant, token, basket, cents, currency, state, psp_id, made) \
    VALUES ('acme', 'k-9', 'b-1', 2500, 'EUR', 'paid', 'ch_9', now())";

#[tokio::test(flavor = "multi_thread")]
async fn the_order_is_cancelled_under_its_lock() {
    let mut service = Box::pin(shop("", &mapping(), 1)).await;
    race(
        &mut service,
        "UPDATE shop.baskets SET state = 'cancelled' WHERE id = 'b-1'",
    )
    .await;
    assert_eq!(orders(&mut service).await, "cancelled 1");
    assert_eq!(payments(&mut service).await, "new");
}

#[tokio::test(flavor = "multi_thread")]
async fn another_card_pays_under_the_lock_of_the_order() {
    let mut service = Box::pin(shop("", &mapping(), 1)).await;
    let ran = race(&mut service, OTHER_CARD).await;
    assert!(ran.output.contains("already paid"), "{ran:?}");
    assert_eq!(payments(&mut service).await, "new paid");
}

#[tokio::test(flavor = "multi_thread")]
async fn another_card_pays_while_a_decline_waits_for_the_order() {
    let mut service = Box::pin(shop("", &mapping(), 0)).await;
    crash(&mut service, 1).await;
    service.provider.decline("ch_1", "k-1", 2500);
    race(&mut service, OTHER_CARD).await;
    assert_eq!(orders(&mut service).await, "open 1");
}

/// Only the check after the writes can see this, because the plan leaves the expiry to the table's trigger.
#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_would_end_expired_is_rolled_back() {
    let trigger = "CREATE FUNCTION age() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.expires = now(); RETURN NEW; END $$;
        CREATE TRIGGER age BEFORE UPDATE ON requests FOR EACH ROW EXECUTE FUNCTION age()";
    let mut service = Box::pin(shop(trigger, &mapping().replace(RENEWS, ""), 1)).await;
    let ran = race(&mut service, "SELECT 1").await;
    assert!(ran.output.contains("expired"), "{ran:?}");
    assert_eq!(orders(&mut service).await, "open 1");
    assert_eq!(payments(&mut service).await, "new");
}
