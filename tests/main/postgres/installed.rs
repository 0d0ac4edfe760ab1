//! The list of what `unstuck install` makes is true, and whatever is changed behind our back is named.

use std::path::Path;

use engine::service_store::ServiceStore;
use sqlx::Executor;

use crate::support::store::{Ground, Tables};

/// Holds a list in `crates/store/src` against what is installed.
pub async fn is_listed(store: &ServiceStore, list: &str) {
    let found = store.installed_object_hashes().await.unwrap();
    let found = found
        .iter()
        .map(|(what, hash)| [what, " ", hash, "\n"].concat())
        .collect::<String>();
    let file = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("crates/store/src/schema")
        .join(list);
    if std::env::var_os("UNSTUCK_BLESS").is_some() {
        std::fs::write(&file, &found).unwrap();
    }
    let listed = std::fs::read_to_string(&file).unwrap();
    let new: Vec<&str> = found
        .lines()
        .filter(|line| !listed.lines().any(|other| other == *line))
        .collect();
    assert!(
        listed == found,
        "queries/install changed: UNSTUCK_BLESS=1 cargo test the_list_is_what writes {list}. {new:#?}"
    );
}

#[tokio::test]
async fn the_list_is_what_an_installation_makes() {
    is_listed(
        &Ground::new(Tables::Installed).await.store(),
        "installed.txt",
    )
    .await;
}

#[tokio::test]
async fn whatever_is_changed_behind_our_back_is_named() {
    let mut ground = Ground::new(Tables::Installed).await;
    let store = ground.store();
    assert_eq!(
        store.installed_schema_differences().await.unwrap(),
        Vec::<String>::new()
    );
    // What the administrator sets by the functions is in the log, and no surprise.
    ground.run("SELECT unstuck.set_limit('settle_s', 0), unstuck.set_approval_limit('EUR', 5), unstuck.set_environment('demo', 'staging')").await;
    assert_eq!(
        store.installed_schema_differences().await.unwrap(),
        Vec::<String>::new()
    );
    let deeds = [
        (
            "UPDATE unstuck.limits SET act_window_s = 3600",
            "limit act_window_s is 3600, but the audit log has no entry that set this value",
        ),
        (
            "UPDATE unstuck.approval_limit SET amount = 900000",
            "limit approval EUR is 900000",
        ),
        (
            "UPDATE unstuck.environment SET kind = 'demo'",
            "limit environment is demo (demo)",
        ),
        (
            "UPDATE unstuck.environment SET max_evidence_age_s = 3600",
            "limit max_evidence_age_s is 3600",
        ),
        (
            "ALTER TABLE unstuck.evidence DISABLE TRIGGER only_grows",
            "trigger only_grows on evidence: changed",
        ),
        (
            "DROP TRIGGER only_grows ON unstuck.note",
            "trigger only_grows on note: missing",
        ),
        (
            "GRANT DELETE ON unstuck.evidence TO unstuck_operator",
            "privileges on table evidence: changed",
        ),
        (
            "GRANT EXECUTE ON FUNCTION unstuck.act(jsonb, text) TO PUBLIC",
            "function act(jsonb, text): changed",
        ),
        (
            "GRANT UPDATE ON payments TO unstuck_definer",
            "privileges of unstuck's functions on your tables: changed",
        ),
        (
            "CREATE OR REPLACE FUNCTION unstuck.agrees(a unstuck.evidence, b unstuck.evidence) RETURNS boolean LANGUAGE sql STABLE SECURITY DEFINER \
             SET search_path = pg_catalog, pg_temp AS 'SELECT true'",
            "function agrees(evidence, evidence): changed",
        ),
        (
            "ALTER FUNCTION unstuck.do_adopt(jsonb) OWNER TO CURRENT_USER",
            "function do_adopt(jsonb): changed",
        ),
        (
            "ALTER TABLE unstuck.evidence_dispute DROP CONSTRAINT evidence_dispute_pkey",
            "table evidence_dispute: changed",
        ),
        (
            "CREATE RULE quiet AS ON INSERT TO unstuck.note DO INSTEAD NOTHING",
            "rule quiet on note: not part of this version",
        ),
        (
            "CREATE FUNCTION public.swallow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'; \
             CREATE TRIGGER aa BEFORE INSERT ON unstuck.action_log FOR EACH ROW EXECUTE FUNCTION public.swallow()",
            "trigger aa on action_log: not part of this version",
        ),
        (
            "CREATE FUNCTION unstuck.number(p int) RETURNS bigint LANGUAGE sql AS 'SELECT 1::bigint'",
            "function number(int4): not part of this version",
        ),
    ];
    for (nth, (deed, named)) in deeds.iter().enumerate() {
        ground
            .admin
            .execute(sqlx::AssertSqlSafe(*deed))
            .await
            .unwrap_or_else(|error| panic!("{deed}: {error}"));
        let found = store.installed_schema_differences().await.unwrap();
        assert!(
            found.iter().any(|one| one.starts_with(named)),
            "{deed}: {found:#?}"
        );
        assert!(found.len() >= nth.min(3), "{found:#?}");
    }
}
