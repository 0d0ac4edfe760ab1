//! Databases of the throw-away PostgreSQL: fresh, marked, only ever ours.

use demo::cluster::ClusterError;
use sqlx::{ConnectOptions, Connection};

use crate::support::cluster::{fresh_database, number, shared};

#[tokio::test]
async fn a_database_is_fresh_marked_and_logged() {
    let database = fresh_database("logged").await;
    assert!(database.name().starts_with("unstuck_lab_"));
    let mut inside = database
        .admin_options()
        .application_name("the-test")
        .connect()
        .await
        .unwrap();
    database.verify_ownership_marker(&mut inside).await.unwrap();
    sqlx::query("SELECT 'written down'")
        .execute(&mut inside)
        .await
        .unwrap();
    if let Ok(log) = shared().await.statement_log_path() {
        let text = std::fs::read_to_string(log).unwrap();
        let line = text
            .lines()
            .find(|line| line.contains("SELECT 'written down'"))
            .unwrap();
        assert!(
            line.contains("app=the-test")
                && line.contains("user=postgres")
                && line.contains("pid="),
            "{line}"
        );
    }
}

#[tokio::test]
async fn a_database_we_did_not_make_is_refused() {
    let ours = fresh_database("ours").await;
    let other = fresh_database("other").await;
    let mut wrong = other.admin_options().connect().await.unwrap();
    let refused = ours.verify_ownership_marker(&mut wrong).await.unwrap_err();
    std::assert_matches!(refused, ClusterError::ForeignDatabase(name) if name == other.name());
    let mut unmarked = shared().await.admin_options().connect().await.unwrap();
    std::assert_matches!(
        ours.verify_ownership_marker(&mut unmarked).await,
        Err(ClusterError::ForeignDatabase(_))
    );
}

#[tokio::test]
async fn a_copy_has_what_its_template_has_and_a_marker_of_its_own() {
    let template = fresh_database("a template").await;
    let mut inside = template.admin_options().connect().await.unwrap();
    sqlx::query("CREATE TABLE kept AS SELECT 7 AS id")
        .execute(&mut inside)
        .await
        .unwrap();
    inside.close().await.unwrap();
    let copy = shared()
        .await
        .copy_database(&template, "a copy")
        .await
        .unwrap();
    let mut inside = copy.admin_options().connect().await.unwrap();
    assert_eq!(
        sqlx::query_scalar::<_, i32>("SELECT id FROM kept")
            .fetch_one(&mut inside)
            .await
            .unwrap(),
        7
    );
    copy.verify_ownership_marker(&mut inside).await.unwrap();
    std::assert_matches!(
        template.verify_ownership_marker(&mut inside).await,
        Err(ClusterError::ForeignDatabase(_))
    );
}

#[tokio::test]
async fn the_loopback_port_wants_the_password() {
    let cluster = shared().await;
    let (port, password) = cluster.tcp_port_and_password().unwrap();
    let over_tcp = sqlx::postgres::PgConnectOptions::new_without_pgpass()
        .host("127.0.0.1")
        .port(port)
        .username("postgres")
        .database("postgres")
        .ssl_mode(sqlx::postgres::PgSslMode::Disable);
    assert!(over_tcp.clone().password("guess").connect().await.is_err());
    assert_eq!(number(&over_tcp.password(&password)).await, 42);
}
