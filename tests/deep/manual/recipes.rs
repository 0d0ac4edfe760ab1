//! Runs the scripts and the SQL of the guides as they stand there, on a shop with a stuck payment.

use std::path::Path;

use demo::sql;
use sqlx::ConnectOptions as _;

use crate::support::cluster::{WatchedDatabase, fresh_database};
use crate::support::launch::binary;
use crate::support::source::fenced_blocks;
use crate::support::tenant_shop::{Sale, TABLES, TenantShop};

const STUCK: Sale = Sale {
    tenant: 2,
    number: 13,
};

async fn open_shop(test: &str) -> (TenantShop, WatchedDatabase) {
    let mut database = fresh_database(test).await;
    let operator = database.create_login("ops", &["pg_read_all_data"]).await;
    let owner = database.admin_options();
    let mut admin = owner.connect().await.unwrap();
    sql::execute_script(&mut admin, TABLES).await.unwrap();
    let mut shop = TenantShop::open(owner, &database.login_options(&operator.unwrap())).await;
    shop.charge(STUCK, 7_200).await;
    shop.set_up().await;
    // An event that has waited for hours would keep the report open.
    shop.run_sql("UPDATE outbox SET published_at = created_at")
        .await;
    (shop, database)
}

fn block<'p>(page: &'p str, language: &str, containing: &str) -> &'p str {
    let mut blocks = fenced_blocks(page, language).into_iter();
    blocks.find(|text| text.contains(containing)).unwrap()
}

fn run_script(shop: &TenantShop, script: &str) {
    let path = format!("{}:/usr/bin:/bin", binary().parent().unwrap().display());
    let mut bash = shop
        .place
        .command_of(Path::new("/bin/bash"), &["-e", "-c", script]);
    let ran = tokio::task::block_in_place(|| bash.env("PATH", path).output().unwrap());
    let report = std::fs::read_to_string(shop.place.path().join("incident.md"));
    assert!(ran.status.success(), "{script}\n{ran:?}\n{report:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_script_resumes_a_payment_and_the_report_says_closed() {
    let (mut shop, _database) = open_shop("the guides' scripts").await;

    let resuming = include_str!("../../../docs/guides/resume.md");
    run_script(&shop, block(resuming, "sh", "plan="));
    assert_eq!(shop.state_of(STUCK).await, "succeeded paid 1");

    let reporting = include_str!("../../../docs/guides/report.md");
    run_script(&shop, block(reporting, "sh", "unstuck report"));
    let read = |name| std::fs::read_to_string(shop.place.path().join(name)).unwrap();
    assert!(read("incident.md").contains("Closed"));
    assert!(read("mailing.csv").contains("3Nx13t2@example.com"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_grants_of_the_set_up_give_each_person_their_role() {
    let (mut shop, mut database) = open_shop("the guides' grants").await;
    // The tests share a server, on which each database has roles of its own.
    let operator = "SELECT replace(proowner::regrole::text, 'definer', 'ROLE') FROM pg_proc WHERE proname = 'do_adopt'";
    let own_role = shop.value(operator).await;
    let setting_up = include_str!("../../../docs/start/setup.md");
    let mut script = block(setting_up, "sql", "GRANT").to_owned();
    let mut checks = Vec::new();
    for (role, person) in [
        ("operator", "ops"),
        ("approver", "lead"),
        ("reader", "support"),
    ] {
        let login = database.create_login(role, &[]).await.unwrap();
        let user = database.login_options(&login).get_username().to_owned();
        let own_role = own_role.replace("ROLE", role);
        script = script.replace(
            &format!("unstuck_{role} TO {person}"),
            &format!("{own_role} TO {user}"),
        );
        checks.push(format!("pg_has_role('{user}', '{own_role}', 'member')"));
    }

    shop.run_sql(&script).await;
    assert_eq!(shop.value(&checks.join(" AND ")).await, "true");
    let limit = "SELECT amount FROM unstuck.approval_limit WHERE currency = 'EUR'";
    assert_eq!(shop.value(limit).await, "30000");
}
