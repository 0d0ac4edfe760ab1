//! Shops whose primary keys begin with the tenant, and whose tenants use the same ids.

use demo::sql;
use serde_json::Value;
use sqlx::ConnectOptions as _;

use crate::support::cluster::{WatchedDatabase, fresh_database};
use crate::support::tenant_shop::{Sale, TABLES, TenantShop};

const HOUR: i64 = 3_600;

const FIRST: Sale = Sale {
    tenant: 1,
    number: 13,
};
const SECOND: Sale = Sale {
    tenant: 2,
    number: 13,
};
const THIRD: Sale = Sale {
    tenant: 3,
    number: 13,
};

async fn open_shop(test: &str) -> (TenantShop, WatchedDatabase) {
    let mut database = fresh_database(test).await;
    let operator = database
        .create_login("operator", &["pg_read_all_data"])
        .await
        .unwrap();
    let owner = database.admin_options();
    let mut admin = owner.connect().await.unwrap();
    sql::execute_script(&mut admin, TABLES).await.unwrap();
    let operator = database.login_options(&operator);
    (TenantShop::open(owner, &operator).await, database)
}

/// The first tenant's payment 13 is paid, and those of the two others are stuck.
async fn with_two_stuck(shop: &mut TenantShop) {
    shop.charge(FIRST, 2 * HOUR).await;
    shop.finish(FIRST, 2 * HOUR - 3).await;
    shop.charge(SECOND, 2 * HOUR - 60).await;
    shop.charge(THIRD, 2 * HOUR - 120).await;
}

fn planned_keys(plan: &Value) -> Vec<&str> {
    let steps = plan["steps"].as_array().unwrap().iter();
    steps
        .filter(|step| step["step"] == "adopt")
        .map(|step| step["key"].as_str().unwrap())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_tenant_s_payment_is_resumed_in_its_own_rows() {
    let (mut shop, _database) = open_shop("tenants with one id").await;
    with_two_stuck(&mut shop).await;
    shop.set_up().await;

    let findings = shop.run(&["findings", "--json"], 1).output;
    assert!(!findings.contains("charged_twice"), "{findings}");
    let ticket = shop.run(&["triage", &FIRST.key(), "--lookup", "--json"], 0);
    let ticket: Value = serde_json::from_str(&ticket.output).unwrap();
    assert_eq!(ticket["verdict"], "charged_once", "{ticket:#}");

    let report = shop.run(&["report", "--customers", "list.csv"], 1).output;
    assert!(report.contains("2 purchases needed attention"), "{report}");
    let list = std::fs::read_to_string(shop.place.path().join("list.csv")).unwrap();
    assert_eq!(list.lines().count(), 1 + 2, "{list}");

    let plan = shop.plan_all();
    assert_eq!(planned_keys(&plan), [SECOND.key(), THIRD.key()], "{plan:#}");
    shop.run(&TenantShop::apply_arguments(&plan), 0);
    for sale in [FIRST, SECOND, THIRD] {
        assert_eq!(shop.state_of(sale).await, "succeeded paid 1");
        assert_eq!(shop.retry(sale).await, Some(TenantShop::response_to(sale)));
    }
    shop.run(&["findings"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_that_fits_two_tenants_is_given_to_neither() {
    let (mut shop, _database) = open_shop("a charge of either tenant").await;
    with_two_stuck(&mut shop).await;
    shop.set_up().await;
    shop.stripe.decline(&THIRD.intent_name());
    shop.run_sql("UPDATE payments SET stripe_payment_intent_id = NULL WHERE status = 'pending'")
        .await;

    let plan = shop.plan_all();
    assert_eq!(planned_keys(&plan), [""; 0], "{plan:#}");
    let check = shop.run(&["check"], 2).output;
    assert!(check.starts_with("CRITICAL"), "{check}");
}

#[tokio::test(flavor = "multi_thread")]
async fn payments_without_records_are_named_with_their_tenant() {
    let (mut shop, _database) = open_shop("tenants without records").await;
    with_two_stuck(&mut shop).await;
    let alone = Sale {
        tenant: 2,
        number: 14,
    };
    shop.charge(alone, HOUR).await;
    shop.run_sql("DROP TABLE idempotency_keys; ALTER TABLE payments DROP idempotency_key")
        .await;
    shop.set_up().await;

    let plan = shop.plan_all();
    assert_eq!(planned_keys(&plan), ["2/13", "3/13", "14"], "{plan:#}");
    shop.run(&TenantShop::apply_arguments(&plan), 0);
    for sale in [FIRST, SECOND, THIRD, alone] {
        assert_eq!(shop.state_of(sale).await, "succeeded paid 1");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn many_tenants_with_the_same_numbers_are_resumed_together() {
    let (mut shop, _database) = open_shop("many tenants").await;
    let sales: Vec<Sale> = (0..24)
        .map(|nth| Sale {
            tenant: 1 + nth % 8,
            number: 13 + nth / 8,
        })
        .collect();
    for (sale, nth) in sales.iter().zip(0..) {
        shop.charge(*sale, 2 * HOUR - nth).await;
    }
    shop.set_up().await;

    let plan = shop.plan_all();
    assert_eq!(planned_keys(&plan).len(), sales.len(), "{plan:#}");
    shop.run(&TenantShop::apply_arguments(&plan), 0);
    for sale in sales {
        assert_eq!(shop.retry(sale).await, Some(TenantShop::response_to(sale)));
    }
}
