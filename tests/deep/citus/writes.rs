//! `[finish]` on co-located tables: from `init` to a replayed retry, after an upgrade, and with servers that are killed.

use std::collections::BTreeSet;
use std::process::Stdio;
use std::time::Duration;

use demo::sql;
use serde_json::Value;
use sqlx::{ConnectOptions as _, PgConnection};

use super::{Citus, value};
use crate::support::tenant_shop::{Sale, TABLES, TenantShop};

const HOUR: i64 = 3_600;

const DISTRIBUTION: &str = "SELECT create_distributed_table(name, 'tenant_id') \
    FROM unnest(ARRAY['orders', 'idempotency_keys', 'payments', 'outbox']) AS name";

const STUCK: Sale = Sale {
    tenant: 2,
    number: 13,
};

/// Starts a cluster with the shop's tables. Its operator can read them, and nothing more.
async fn open_shop() -> (Citus, TenantShop) {
    let mut citus = Citus::start().await;
    citus.join().await;
    citus.run(TABLES).await;
    citus.run(DISTRIBUTION).await;
    citus
        .run("CREATE ROLE console LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO console")
        .await;
    citus.let_in("console").await;
    let shop = TenantShop::open(citus.coordinator.admin_options(), &citus.login("console")).await;
    (citus, shop)
}

async fn set_up(citus: &mut Citus, shop: &mut TenantShop) {
    shop.set_up().await;
    citus.let_in("unstuck_books").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the Citus extension"]
async fn a_service_goes_from_init_to_a_replayed_retry() {
    let (mut citus, mut shop) = open_shop().await;
    let neighbour = Sale { tenant: 3, ..STUCK };
    shop.charge(STUCK, 2 * HOUR).await;
    shop.charge(neighbour, 2 * HOUR - 60).await;
    set_up(&mut citus, &mut shop).await;
    let rehearsal: Value =
        serde_json::from_str(&shop.run(&["rehearse", "--json"], 0).output).unwrap();
    assert_eq!(
        (&rehearsal["tried"], &rehearsal["agreed"]),
        (&36.into(), &36.into())
    );
    assert_eq!(shop.retry(STUCK).await, None);

    let plan = shop.plan_all();
    shop.run(&TenantShop::apply_arguments(&plan), 0);
    for sale in [STUCK, neighbour] {
        assert_eq!(shop.state_of(sale).await, "succeeded paid 1");
        assert_eq!(shop.retry(sale).await, Some(TenantShop::response_to(sale)));
    }
    shop.run(&["audit", "verify"], 0);
    shop.run_sql("UPDATE outbox SET published_at = created_at")
        .await;
    let check = shop.run(&["check"], 0).output;
    assert!(check.starts_with("OK"), "{check}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the Citus extension"]
async fn a_payment_that_was_marked_as_failed_is_corrected() {
    let (mut citus, mut shop) = open_shop().await;
    shop.charge(STUCK, 2 * HOUR).await;
    set_up(&mut citus, &mut shop).await;
    let settings = shop
        .settings()
        .replacen(".finish]\n", ".finish]\ncorrections = true\n", 1);
    std::fs::write(shop.place.path().join("unstuck.toml"), settings).unwrap();
    shop.install(&[]);
    let row = STUCK.row_condition();
    shop.run_sql(&format!(
        "UPDATE payments SET status = 'failed', failure_reason = 'timeout' WHERE {row};
         UPDATE idempotency_keys SET status = 'done', locked_until = NULL, response_code = 504 WHERE key = '{}'",
        STUCK.key()
    ))
    .await;
    citus
        .run("CREATE ROLE approver LOGIN IN ROLE unstuck_approver")
        .await;
    citus.let_in("approver").await;

    let plan = shop.plan_all();
    let apply = TenantShop::apply_arguments(&plan);
    shop.run(&apply, 1);
    let approval = tokio::task::block_in_place(|| {
        shop.place
            .command(&[
                "resume",
                "--approve",
                plan["plan"].as_str().unwrap(),
                "--act",
            ])
            .env(
                "UNSTUCK_DATABASE_URL",
                citus.login("approver").to_url_lossy().as_str(),
            )
            .env("USER", "lee")
            .output()
    });
    assert!(approval.as_ref().unwrap().status.success(), "{approval:?}");
    shop.run(&apply, 0);
    assert_eq!(shop.state_of(STUCK).await, "succeeded paid 1");
    assert_eq!(
        shop.retry(STUCK).await,
        Some(TenantShop::response_to(STUCK))
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the Citus extension"]
async fn a_row_that_the_service_has_locked_is_skipped() {
    let (mut citus, mut shop) = open_shop().await;
    shop.charge(STUCK, 2 * HOUR).await;
    set_up(&mut citus, &mut shop).await;
    let plan = shop.plan_all();
    let row = STUCK.row_condition();
    citus
        .run(&format!(
            "BEGIN; SELECT 1 FROM payments WHERE {row} FOR UPDATE"
        ))
        .await;

    let result = shop.run(&TenantShop::apply_arguments(&plan), 1).output;
    assert!(result.contains("has locked this record"), "{result}");
    assert_eq!(shop.state_of(STUCK).await, "pending pending 0");
}

/// The number of paid payments, paid orders, finished records and events of the incident, and of its changes in the audit log.
const PROGRESS: &str = "SELECT concat_ws(' ',
    (SELECT count(*) FROM payments WHERE id > 12 AND status = 'succeeded'),
    (SELECT count(*) FROM orders WHERE id > 512 AND status = 'paid'),
    (SELECT count(*) - 36 FROM idempotency_keys WHERE status = 'done'),
    (SELECT count(*) FROM outbox WHERE payment_id > 12),
    (SELECT count(*) FROM unstuck.action_log WHERE action = 'adopt' AND entry = 'outcome' AND result = 'done'))";

#[derive(Debug, Clone, Copy)]
enum Victim {
    Coordinator,
    Worker,
}

async fn wait_until_true(connection: &mut PgConnection, condition: &str) {
    let waiting = async {
        while value(connection, condition).await != "true" {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let ended = tokio::time::timeout(Duration::from_mins(20), waiting).await;
    ended.unwrap_or_else(|_| panic!("never true: {condition}"));
}

/// Kills a server at the worst moment: a worker has made its part of a change durable, and the coordinator has not.
/// The worker is held there by a synchronous standby that does not exist.
async fn kill_during_commit(citus: &mut Citus, victim: Victim) {
    let mut worker = citus.workers[0].admin_options().connect().await.unwrap();
    for statement in [
        "ALTER SYSTEM SET synchronous_standby_names = 'nobody'",
        "SELECT pg_reload_conf()",
    ] {
        sql::execute_script(&mut worker, statement).await.unwrap();
    }
    let is_held = "SELECT count(*) > 0 FROM pg_stat_activity WHERE usename = 'unstuck_books' AND wait_event = 'SyncRep'";
    wait_until_true(&mut worker, is_held).await;
    sql::execute_script(&mut worker, "ALTER SYSTEM RESET synchronous_standby_names")
        .await
        .unwrap();
    match victim {
        Victim::Coordinator => {
            citus.coordinator.kill_with_sigkill().unwrap();
            sql::execute_script(&mut worker, "SELECT pg_reload_conf()")
                .await
                .unwrap();
        }
        Victim::Worker => citus.workers[0].kill_with_sigkill().unwrap(),
    }
}

async fn restart(citus: &mut Citus, victim: Victim) {
    match victim {
        Victim::Coordinator => citus.coordinator.restart().await.unwrap(),
        Victim::Worker => citus.workers[0].restart().await.unwrap(),
    }
    citus.admin = citus.coordinator.admin_options().connect().await.unwrap();
    // Citus does this by itself within a minute.
    citus.run("SELECT recover_prepared_transactions()").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the Citus extension"]
async fn rows_and_audit_log_agree_after_servers_are_killed_during_a_run() {
    let (mut citus, mut shop) = open_shop().await;
    for nth in 0..400 {
        let sale = Sale {
            tenant: 1 + nth % 8,
            number: 13 + nth / 8,
        };
        shop.charge(sale, 2 * HOUR - nth).await;
        // Among 400 stuck payments, `init` would leave the mapping undecided.
        if nth == 0 {
            set_up(&mut citus, &mut shop).await;
        }
    }
    let plan = shop.plan_all();
    let apply = TenantShop::apply_arguments(&plan);

    for (victim, changes) in [(Victim::Coordinator, 40), (Victim::Worker, 150)] {
        let mut command = tokio::process::Command::from(shop.place.command(&apply));
        let run = command.stdout(Stdio::null()).stderr(Stdio::null());
        let mut run = run.kill_on_drop(true).spawn().unwrap();
        let has_begun = format!("SELECT count(*) >= {changes} FROM unstuck.decision");
        wait_until_true(&mut citus.admin, &has_begun).await;
        kill_during_commit(&mut citus, victim).await;
        assert!(!run.wait().await.unwrap().success());
        restart(&mut citus, victim).await;
        shop.reconnect().await;

        let progress = shop.value(PROGRESS).await;
        let counts: BTreeSet<u32> = progress
            .split(' ')
            .map(|count| count.parse().unwrap())
            .collect();
        assert!(
            counts.len() == 1 && counts.iter().all(|count| (changes..400).contains(count)),
            "{victim:?}: {progress}"
        );
    }

    shop.run(&apply, 0);
    assert_eq!(shop.value(PROGRESS).await, "400 400 400 400 400");
    shop.run(&["audit", "verify"], 0);
}
