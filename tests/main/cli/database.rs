//! `unstuck install` on a real database.

use demo::sql;
use engine::service_store::ServiceStore;
use sqlx::ConnectOptions as _;
use store::options::StoreOptions;

use crate::support::cluster::{self, fresh_database};
use crate::support::command::Place;
use crate::support::database_watch::LogGuard;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn install_needs_an_administrator_and_is_whole_or_nothing() {
    let database = fresh_database("cli_install").await;
    let url = database.admin_options().to_url_lossy().to_string();
    let place = Place::new().with("UNSTUCK_INSTALL_DATABASE_URL", &url);
    let apply = [
        "install",
        "--apply",
        "--environment",
        "eu-1",
        "--kind",
        "staging",
    ];
    let empty = place.run(&apply);
    assert_eq!(
        empty.code, 1,
        "a database without the service's tables refuses: {empty:?}"
    );
    assert!(
        empty.complained.contains("nothing was changed"),
        "{empty:?}"
    );

    let mut admin = database.admin_options().connect().await.unwrap();
    schema(&mut admin).await;
    let done = place.run(&apply);
    assert_eq!(done.code, 0, "{done:?}");
    assert!(
        done.output.contains("this database is eu-1 (STAGING)"),
        "{done:?}"
    );
    assert_eq!(place.run(&apply).code, 0, "applying again changes nothing");
    let again = place.run(&["install", "--apply"]);
    assert!(again.output.contains("is eu-1 (STAGING)"), "{again:?}");
    let other = place.run(&["install", "--apply", "--environment", "prod"]);
    assert!(
        other.code == 3 && other.complained.contains("--kind"),
        "{other:?}"
    );
    let named: String = sqlx::query_scalar("SELECT name FROM unstuck.environment")
        .fetch_one(&mut admin)
        .await
        .unwrap();
    assert_eq!(named, "eu-1");
}

/// Roles belong to the server, and from version 16 only their creator may manage them. This test
/// therefore has a server of its own.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_owner_of_a_database_installs_without_a_superuser() {
    let cluster = cluster::own().await;
    let _log = LogGuard::over(&cluster);
    let mut database = cluster.create_database("cli_owner").await.unwrap();
    let owner = database.create_login("owner", &[]).await.unwrap();
    let mut admin = database.admin_options().connect().await.unwrap();
    let (name, role) = (
        sql::quote_identifier(database.name()),
        sql::quote_identifier(&owner.name),
    );
    sql::execute_script(
        &mut admin,
        &format!("ALTER ROLE {role} CREATEROLE; ALTER DATABASE {name} OWNER TO {role}"),
    )
    .await
    .unwrap();
    let mut owned = database.login_options(&owner).connect().await.unwrap();
    schema(&mut owned).await;
    let url = database.login_options(&owner).to_url_lossy().to_string();
    let place = Place::new().with("UNSTUCK_INSTALL_DATABASE_URL", &url);
    let install = [
        "install",
        "--apply",
        "--environment",
        "eu-1",
        "--kind",
        "production",
    ];
    for _ in 0..2 {
        let done = place.run(&install);
        assert_eq!(done.code, 0, "{done:?}");
    }
    // The owner keeps no membership that lets it use our roles. From version 16, the server gives
    // the creator of a role a membership that only allows administering it.
    let left = "SELECT count(*) FROM pg_auth_members m WHERE m.member = $1::regrole AND m.roleid::regrole::text LIKE 'unstuck%' \
        AND NOT to_jsonb(m) @> jsonb_build_object('inherit_option', false, 'set_option', false)";
    let left: i64 = sqlx::query_scalar(left)
        .bind(&role)
        .fetch_one(&mut admin)
        .await
        .unwrap();
    assert_eq!(left, 0);
    let makes = "SELECT count(*) FROM pg_roles r WHERE r.rolname LIKE 'unstuck_%' AND r.rolname NOT LIKE 'unstuck_lab%' AND (r.rolcanlogin OR has_schema_privilege(r.oid, 'unstuck', 'CREATE'))";
    assert_eq!(
        sqlx::query_scalar::<_, i64>(makes)
            .fetch_one(&mut admin)
            .await
            .unwrap(),
        0
    );
    // The schema is what this version installs, whatever its roles are called.
    let store = ServiceStore::new(StoreOptions::new(database.admin_options()));
    assert_eq!(
        store.installed_schema_differences().await.unwrap(),
        Vec::<String>::new()
    );
    // Its limits are the owner's to set.
    sql::execute_script(&mut owned, "SELECT unstuck.set_limit('settle_s', 60)")
        .await
        .unwrap();
    sql::execute_script(&mut owned, "SELECT unstuck.do_note('{}')")
        .await
        .unwrap_err();
    drop(owned);
    sql::execute_script(
        &mut admin,
        &format!("REASSIGN OWNED BY {role} TO CURRENT_USER; DROP OWNED BY {role}"),
    )
    .await
    .unwrap();
    // From version 16 that also revoked the memberships that the owner had granted.
    let url = database.admin_options().to_url_lossy().to_string();
    let place = Place::new().with("UNSTUCK_INSTALL_DATABASE_URL", &url);
    let done = place.run(&install);
    assert_eq!(done.code, 0, "{done:?}");
    let reads = "SELECT has_table_privilege('unstuck_operator', 'unstuck.action_log', 'SELECT')";
    let reads: bool = sqlx::query_scalar(reads)
        .fetch_one(&mut admin)
        .await
        .unwrap();
    assert!(reads);
}

async fn schema(admin: &mut sqlx::PgConnection) {
    let tables = include_str!("../../../queries/reference/schema.sql");
    sqlx::raw_sql(tables).execute(admin).await.unwrap();
}
