//! Schema `unstuck` over the years: upgraded from 0.1, and taken out again. Roles belong to a server, so each test has its own.

use demo::sql;
use guard::action::RequestedAction;
use guard::log::Outcome;
use payments::ids::RecordId;
use serde_json::json;
use sqlx::ConnectOptions as _;

use crate::support::acting::{act, found_paid};
use crate::support::cluster::own;
use crate::support::command::Place;
use crate::support::people::{Person, charge};
use crate::support::store::{Ground, Tables};

const APPLY: [&str; 6] = [
    "install",
    "--apply",
    "--environment",
    "demo",
    "--kind",
    "demo",
];

#[tokio::test]
async fn a_schema_of_0_1_is_upgraded_and_its_chain_goes_on() {
    let cluster = own().await;
    let mut ground = Ground::on_cluster(&cluster, Tables::Plain).await;
    // The witness puts its triggers on the tables that exist, so it is installed after the upgrade.
    ground.run("DROP SCHEMA proof CASCADE").await;
    ground
        .run(include_str!("../fixtures/install-0.1.sql"))
        .await;
    ground
        .run("SELECT unstuck.set_environment('demo', 'demo')")
        .await;
    ground
        .run(&format!("GRANT unstuck_operator TO {}", ground.login.name))
        .await;
    let mut lee = Person::new(&mut ground, "lee", &["unstuck_operator"]).await;
    let mut seen = charge("succeeded");
    seen[0]["ref"] = json!("ch_found");
    lee.look_up("found", seen).await;
    let chain = "SELECT string_agg(hash::text, ' ' ORDER BY id) FROM unstuck.action_log";
    let before = ground.text(chain).await;
    assert_eq!(
        before.split(' ').count(),
        3,
        "the name, an intent and its outcome"
    );

    let owner = ground.database.admin_options().to_url_lossy();
    let place = Place::new()
        .with("UNSTUCK_INSTALL_DATABASE_URL", owner.as_str())
        .with("UNSTUCK_DATABASE_URL", &ground.url());
    let upgraded = place.run(&APPLY);
    assert_eq!(upgraded.code, 0, "{upgraded:?}");
    crate::support::database_watch::witness::install(&mut ground.admin).await;
    let (store, id) = (ground.store(), RecordId::new("acme", "k-102"));
    assert_eq!(
        store.installed_schema_differences().await.unwrap(),
        Vec::<String>::new()
    );
    assert_eq!(
        found_paid(&store, &id).await.evidence.len(),
        2,
        "the old lookup is still there"
    );
    let outcome = act(&store, &id, RequestedAction::Resume).await;
    std::assert_matches!(outcome, Outcome::Done { .. });
    assert!(ground.text(chain).await.starts_with(&format!("{before} ")));
    let verified = place.run(&["audit", "verify"]);
    assert_eq!(verified.code, 0, "{verified:?}");
}

#[tokio::test]
async fn what_uninstall_prints_takes_out_all_of_one_database_and_nothing_of_another() {
    let cluster = own().await;
    let mut first = Ground::on_cluster(&cluster, Tables::Installed).await;
    let roles = "SELECT count(*) FROM pg_roles WHERE rolname LIKE 'unstuck%' AND NOT rolcanlogin";
    first.run("CREATE ROLE shop LOGIN CREATEROLE").await;
    first.run("CREATE DATABASE shop OWNER shop").await;
    let owner = cluster.admin_options().username("shop").database("shop");
    let mut shop = owner.connect().await.unwrap();
    sql::execute_script(
        &mut shop,
        include_str!("../../queries/reference/schema.sql"),
    )
    .await
    .unwrap();
    sql::execute_script(&mut shop, include_str!("../fixtures/clean.sql"))
        .await
        .unwrap();
    let state = "SELECT (SELECT string_agg(p::text, '' ORDER BY id) FROM payments p) || string_agg(nspname, ' ' ORDER BY oid) FROM pg_namespace";
    let before: String = sqlx::query_scalar(state)
        .fetch_one(&mut shop)
        .await
        .unwrap();
    let place = Place::new().with(
        "UNSTUCK_INSTALL_DATABASE_URL",
        owner.to_url_lossy().as_str(),
    );
    assert!(
        place
            .run(&["install", "--print"])
            .output
            .contains("unstuck_operator_shop")
    );
    let installed = place.run(&APPLY);
    assert_eq!(
        (installed.code, first.number(roles).await),
        (0, 12),
        "{installed:?}"
    );

    let script = place.run(&["uninstall", "--print"]).output;
    sql::execute_script(&mut shop, &script).await.unwrap();
    assert_eq!(
        sqlx::query_scalar::<_, String>(state)
            .fetch_one(&mut shop)
            .await
            .unwrap(),
        before
    );
    assert_eq!(first.number(roles).await, 6);
    assert_eq!(first.store().connect().await.unwrap().read_only, None);
    first.run(&script).await;
    assert_eq!(first.number(roles).await, 0);
}
