//! Privileges that differ between PostgreSQL versions, and the advice that comes with them.

use demo::sql;
use engine::service_store::ServiceStore;
use sqlx::ConnectOptions as _;
use store::options::StoreOptions;

use crate::support::cluster;
use crate::support::command::{Place, Ran};
use crate::support::store::{Ground, Tables};

fn console(ground: &Ground) -> Place {
    Place::new().with("UNSTUCK_DATABASE_URL", &ground.url())
}

fn install(address: &str) -> Ran {
    let place = Place::new().with("UNSTUCK_INSTALL_DATABASE_URL", address);
    place.run(&[
        "install",
        "--apply",
        "--environment",
        "demo",
        "--kind",
        "demo",
    ])
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_names_privileges_beyond_reading_and_how_to_lose_them() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground.run("GRANT CREATE ON SCHEMA public TO PUBLIC").await;
    let output = console(&ground).run(&["doctor", "--verbose"]).output;
    assert!(
        output.contains("REVOKE CREATE ON SCHEMA public FROM PUBLIC"),
        "{output}"
    );
    assert!(!output.contains("connect as a role"), "{output}");
    if ground.major_version().await >= 17 {
        ground.run("GRANT MAINTAIN ON payments TO PUBLIC").await;
        let output = console(&ground).run(&["doctor", "--verbose"]).output;
        assert!(output.contains("MAINTAIN on public.payments"), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hidden_transaction_is_not_reported_as_none() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground.run("BEGIN; SELECT txid_current()").await;
    let output = console(&ground)
        .run(&["check", "--format", "prometheus"])
        .output;
    ground.run("ROLLBACK").await;
    assert!(
        output.contains("signal=\"stuck\"") && !output.contains("signal=\"xmin\"} 0"),
        "{output}"
    );
}

/// Roles belong to the server, so this test has one of its own.
#[tokio::test(flavor = "multi_thread")]
async fn an_owner_can_take_over_a_superusers_install_in_a_second_database() {
    let cluster = cluster::own().await;
    let _first = Ground::on_cluster(&cluster, Tables::Installed).await;
    let mut ground = Ground::on_cluster(&cluster, Tables::Plain).await;
    let installed = install(ground.database.admin_options().to_url_lossy().as_str());
    let role = installed
        .output
        .split("GRANT ")
        .nth(1)
        .unwrap()
        .split(' ')
        .next()
        .unwrap();
    assert!(role.starts_with("unstuck_operator_"), "{installed:?}");
    let output = console(&ground).run(&["doctor", "--verbose"]).output;
    assert!(
        output.contains(&format!("GRANT {role} TO")) && !output.contains("unstuck_operator "),
        "{output}"
    );

    let owner = ground.database.create_login("owner", &[]).await.unwrap();
    let (database, name) = (
        sql::quote_identifier(ground.database.name()),
        sql::quote_identifier(&owner.name),
    );
    ground
        .run(&format!(
            "ALTER ROLE {name} CREATEROLE; ALTER DATABASE {database} OWNER TO {name};
             DO $$ DECLARE t text; BEGIN
               FOR t IN SELECT tablename FROM pg_tables WHERE schemaname = 'public' LOOP
                 EXECUTE format('ALTER TABLE %I OWNER TO {name}', t);
               END LOOP;
             END $$"
        ))
        .await;
    let address = ground
        .database
        .login_options(&owner)
        .to_url_lossy()
        .to_string();
    let refused = install(&address);
    assert!(
        refused.complained.contains("\"Changing the owner\""),
        "{refused:?}"
    );

    let manual = include_str!("../../../docs/start/upgrading.md");
    let statements = manual
        .split("## Changing the owner")
        .nth(1)
        .unwrap()
        .split("```")
        .nth(1)
        .unwrap();
    ground
        .run(
            &statements
                .trim_start_matches("sql")
                .replace("payments_owner", &owner.name),
        )
        .await;
    if ground.major_version().await >= 16 {
        let refused = install(&address).complained;
        ground.run(refused.split("to run: ").nth(1).unwrap()).await;
    }
    let done = install(&address);
    assert_eq!(done.code, 0, "{done:?}");
    let store = ServiceStore::new(StoreOptions::new(ground.database.admin_options()));
    assert_eq!(
        store.installed_schema_differences().await.unwrap(),
        Vec::<String>::new()
    );
}
