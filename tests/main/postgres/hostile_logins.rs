//! A login that means harm, with every right an operator has; and one that means none and has other settings.

use ::demo::sql;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use serde_json::json;
use sqlx::{Connection, Executor};
use store::options::StoreOptions;
use store::schema::install;

use super::approving::{requested_retry, take, with_two_people};
use crate::support::people::{Person, charge, with};
use crate::support::store::{Ground, Tables, demo, require_server_timeouts};

const OPERATOR: &[&str] = &["unstuck_operator"];
/// Everything a session can change about how a row is written as text.
const ELSEWHERE: [(&str, &str); 5] = [
    ("timezone", "Asia/Jakarta"),
    ("datestyle", "German"),
    ("intervalstyle", "iso_8601"),
    ("extra_float_digits", "-3"),
    ("bytea_output", "escape"),
];

#[tokio::test]
async fn a_recoverer_in_another_time_zone_takes_what_was_released_for_retry() {
    let (mut ground, mut kim, mut lee) = with_two_people().await;
    // One column of each kind that the settings write differently.
    ground
        .run("ALTER TABLE payments ADD COLUMN span interval DEFAULT '1 day 02:03', ADD COLUMN raw bytea DEFAULT 'é', ADD COLUMN rate float8 DEFAULT 0.1")
        .await;
    let mut pod = Person::new(&mut ground, "recoverer-1", &["unstuck_recoverer"]).await;
    for (name, value) in ELSEWHERE {
        sqlx::query("SELECT set_config($1, $2, false)")
            .bind(name)
            .bind(value)
            .execute(&mut pod.line)
            .await
            .unwrap();
    }
    let (_, given) = requested_retry(&mut ground, &mut kim, &mut lee).await;
    assert_eq!(
        take(&mut pod, given).await,
        ("taken".to_owned(), String::new())
    );
}

#[tokio::test]
async fn a_console_whose_login_has_other_settings_reads_the_same_version() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run("ALTER TABLE payments ADD COLUMN span interval DEFAULT '1 day 02:03', ADD COLUMN raw bytea DEFAULT 'é', ADD COLUMN rate float8 DEFAULT 0.1")
        .await;
    let role = ground.store().connect().await.unwrap().role;
    for (name, value) in ELSEWHERE {
        ground
            .run(&format!(
                "ALTER ROLE {} SET {name} = '{value}'",
                sql::quote_identifier(&role)
            ))
            .await;
    }
    let read = ground
        .store()
        .load_record_with_history(&RecordId::new("acme", "k-102"))
        .await
        .unwrap()
        .unwrap();
    let theirs = ground
        .text("SELECT unstuck.service_version('acme', 'k-102')")
        .await;
    assert_eq!(read.detail.record.version.as_str(), theirs);
}

#[tokio::test]
#[ignore = "needs an installed PostgreSQL"]
async fn no_login_locks_the_log_without_being_named() {
    let mut ground = Ground::new(Tables::Installed).await;
    let (mut kim, mut mallory) = (
        Person::new(&mut ground, "kim", OPERATOR).await,
        Person::new(&mut ground, "mallory", OPERATOR).await,
    );
    for outside in [
        "SELECT 1 FROM unstuck.limits FOR UPDATE",
        "SELECT 1 FROM unstuck.limits FOR KEY SHARE",
    ] {
        let tried = mallory.line.execute(outside).await.unwrap_err();
        assert!(
            tried.to_string().contains("permission denied"),
            "{outside}: {tried}"
        );
    }
    // The numbers the log was once locked by, and every other a login may think of.
    mallory
        .line
        .execute("SELECT pg_advisory_lock(1970172533, 1), pg_advisory_lock(1970172533)")
        .await
        .unwrap();
    kim.call("do_refusal", &json!({ "why": "rm" })).await.done();
    // What is left is a transaction that ends with nothing: it has a name, and the server ends it when it falls silent.
    require_server_timeouts().await;
    mallory.line.execute("BEGIN").await.unwrap();
    mallory
        .call("do_refusal", &json!({ "why": "rm" }))
        .await
        .done();
    kim.call("do_refusal", &json!({ "why": "rm" }))
        .await
        .is("conflict", "(database user mallory");
    let silence: String = sqlx::query_scalar("SHOW idle_in_transaction_session_timeout")
        .fetch_one(&mut mallory.line)
        .await
        .unwrap();
    assert_eq!(silence, "15s");
    mallory.line.execute("ROLLBACK").await.unwrap();
    kim.call("do_refusal", &json!({ "why": "rm" })).await.done();
}

#[tokio::test]
async fn what_has_no_end_is_refused_and_what_is_kept_is_short() {
    let mut ground = Ground::new(Tables::Installed).await;
    let mut kim = Person::new(&mut ground, "kim", OPERATOR).await;
    let evidence = kim.look_up("found", charge("succeeded")).await;
    let order = ground.plan("kim", "note", evidence).await;
    let long = "x".repeat(210_000);
    for (field, why) in [
        (
            "reason",
            "The reason is 210000 characters long, but the limit is 4000",
        ),
        ("note", "The note is 210000"),
        (
            "ticket",
            "The ticket is 210000 characters long, but the limit is 500",
        ),
        ("owner", "The owner is"),
        ("operator", "The operator is"),
        ("plan_hash", "The plan hash is"),
        ("key", "The key is"),
    ] {
        let sent = with(&with(&order, "action", "note"), field, long.clone());
        let sent = if field == "operator" {
            sent
        } else {
            with(&sent, "operator", "kim")
        };
        kim.call("do_intent", &sent).await.is("refused", why);
    }
    let deep = with(&order, "plan", json!({ "lines": [long.clone()] }));
    kim.go("ask", "do_ask", &deep)
        .await
        .is("refused", "The order is 210");
    let mut charges = charge("succeeded");
    charges[0]["raw"] = json!(long);
    let look_up = json!({"environment": "demo", "scope": "acme", "key": "k-102", "operator": "kim",
        "evidence": {"provider": "lab", "started_at": "now", "outcome": "found", "observed": charges, "steps": []}});
    kim.call("do_evidence", &look_up)
        .await
        .is("refused", "The evidence is 210");
    kim.call(
        "do_refusal",
        &json!({ "why": long, "operator": long, "action": long, "scope": long }),
    )
    .await
    .done();
    kim.call("do_close", &json!({ "intent": 1, "reason": long }))
        .await
        .is("refused", "no such intent");
    let longest = "SELECT max(length(unstuck.log_text(l)))::bigint FROM unstuck.action_log l";
    assert!(
        ground.number(longest).await < 250_000,
        "{}",
        ground.number(longest).await
    );
    assert_eq!(
        ground
            .number("SELECT count(*) FROM unstuck.log_check WHERE NOT intact OR NOT follows")
            .await,
        0
    );
}

#[tokio::test]
async fn what_nothing_vouches_for_has_the_name_of_the_login() {
    let mut ground = Ground::new(Tables::Installed).await;
    let mut kim = Person::new(&mut ground, "kim", OPERATOR).await;
    let mut mallory = Person::new(&mut ground, "mallory", OPERATOR).await;
    let newest = "SELECT concat_ws(' ', action, result, regexp_replace(operator, 'mallory[a-z0-9_]*', 'mallory')) FROM unstuck.action_log ORDER BY id DESC LIMIT 1";
    let claim = json!({ "operator": "kim", "action": "adopt", "why": "kim paid it out" });
    mallory.call("do_refusal", &claim).await.done();
    assert_eq!(
        ground.text(newest).await,
        "refused command refused kim (says mallory)"
    );
    let order = json!({"environment": "demo", "scope": "acme", "key": "k-102", "plan_hash": "p", "reason": "held"});
    let open = kim.intend("hold", &order).await.unwrap();
    mallory
        .call(
            "do_close",
            &json!({ "intent": open["intent"], "operator": "kim" }),
        )
        .await
        .done();
    assert_eq!(
        ground.text(newest).await,
        "hold not done kim (says mallory)"
    );
    let open = kim.intend("hold", &order).await.unwrap();
    kim.call(
        "do_close",
        &json!({ "intent": open["intent"], "operator": "kim" }),
    )
    .await
    .done();
    assert_eq!(ground.text(newest).await, "hold not done kim");
}

#[tokio::test]
async fn money_that_moved_in_any_way_is_never_adopted_as_paid_nor_forgotten() {
    let mut ground = Ground::new(Tables::Installed).await;
    let mut kim = Person::new(&mut ground, "kim", OPERATOR).await;
    let adopt = async |ground: &mut Ground, kim: &mut Person, evidence: i64| {
        let order = ground.plan("kim", "adopt", evidence).await;
        kim.go("adopt", "do_adopt", &order).await
    };
    // Which questions had no answer: the conclusion waits.
    let part = kim
        .look_up_but(
            "found",
            charge("succeeded"),
            json!("the search did not answer"),
        )
        .await;
    adopt(&mut ground, &mut kim, part).await.is(
        "refused",
        "there may be other charges: the search did not answer",
    );
    // A charge with a foreign id on it, beside our key.
    for (field, whose) in [("reference", "P-103"), ("order", "O-103")] {
        let mut charges = charge("succeeded");
        charges[0][field] = json!(whose);
        let evidence = kim.look_up("found", charges).await;
        adopt(&mut ground, &mut kim, evidence)
            .await
            .is("refused", &format!("{whose}, but this is payment P-102"));
    }
    // One of its ids is stored with another payment.
    let mut charges = charge("succeeded");
    charges[0]["aliases"] = json!(["pi_102"]);
    let evidence = kim.look_up("found", charges.clone()).await;
    ground
        .run("UPDATE payments SET provider_ref = 'pi_102' WHERE id = 'P-103'")
        .await;
    adopt(&mut ground, &mut kim, evidence)
        .await
        .is("refused", "Charge pi_102 already belongs to payment P-103");
    ground
        .run("UPDATE payments SET provider_ref = NULL WHERE id = 'P-103'")
        .await;
    for class in ["refunding", "disputed", "charged_back"] {
        let evidence = kim.look_up("found", charge(class)).await;
        adopt(&mut ground, &mut kim, evidence)
            .await
            .is("refused", "no charge that succeeded");
    }
    for class in ["refunding", "disputed", "charged_back"] {
        let beside = json!([
            charge("succeeded")[0],
            with(&charge(class)[0], "ref", "ch_9")
        ]);
        let evidence = kim.look_up("found", beside).await;
        adopt(&mut ground, &mut kim, evidence)
            .await
            .is("refused", "2 charges that moved money");
    }
    // What moved money once, whatever its class, may not be missing later.
    let evidence = kim.look_up("found", charge("succeeded")).await;
    adopt(&mut ground, &mut kim, evidence)
        .await
        .is("refused", "does not show");
    assert_eq!(
        ground
            .text("SELECT status FROM payments WHERE id = 'P-102'")
            .await,
        "unknown"
    );
}

#[tokio::test]
async fn a_charge_the_service_knows_by_another_id_is_the_same_charge() {
    let mut ground = Ground::new(Tables::Installed).await;
    let mut kim = Person::new(&mut ground, "kim", OPERATOR).await;
    ground
        .run("UPDATE payments SET provider_ref = 'pi_102' WHERE id = 'P-102'")
        .await;
    let evidence = kim.look_up("found", charge("succeeded")).await;
    let order = ground.plan("kim", "adopt", evidence).await;
    kim.go("adopt", "do_adopt", &order)
        .await
        .is("refused", "The record stores provider id pi_102");
    let mut charges = charge("succeeded");
    charges[0]["aliases"] = json!(["pi_102"]);
    let evidence = kim.look_up("found", charges).await;
    let order = ground.plan("kim", "adopt", evidence).await;
    kim.go("adopt", "do_adopt", &order).await.done();
    let kept = "SELECT status || ' ' || provider_ref FROM payments WHERE id = 'P-102'";
    assert_eq!(
        ground.text(kept).await,
        "succeeded pi_102",
        "webhooks look for the id the service knows"
    );
}

#[tokio::test]
async fn a_schema_that_somebody_else_made_is_not_built_upon() {
    let mut ground = Ground::new(Tables::Plain).await;
    let login = ground.database.create_login("mallory", &[]).await.unwrap();
    let options = ground.database.login_options(&login);
    let name = sql::quote_identifier(&login.name);
    let here = sql::quote_identifier(&ground.text("SELECT current_database()").await);
    ground
        .run(&format!("GRANT CREATE ON DATABASE {here} TO {name}"))
        .await;
    let mut mallory = sqlx::PgConnection::connect_with(&options).await.unwrap();
    mallory
        .execute("CREATE SCHEMA unstuck; CREATE FUNCTION unstuck.number(p varchar) RETURNS bigint LANGUAGE sql AS 'SELECT 1::bigint'")
        .await
        .unwrap();
    let script = install::install_script_for_schema(&mapping::built_in::reference_schema());
    let owner = StoreOptions::new(ground.database.admin_options());
    let refused =
        async |part: &str| match install::execute_install_script(&owner, &script, &demo()).await {
            Err(StoreError::CannotAnswer { why }) => {
                assert!(why.contains(part) && why.contains("RENAME TO"), "{why}");
            }
            other => panic!("{other:?}"),
        };
    refused("schema unstuck belongs to mallory").await;
    // A new owner of the schema is none of what is in it.
    ground
        .run("ALTER SCHEMA unstuck OWNER TO CURRENT_USER")
        .await;
    refused("function unstuck.number belongs to mallory").await;
    ground
        .run("ALTER SCHEMA unstuck RENAME TO found_unstuck")
        .await;
    install::execute_install_script(&owner, &script, &demo())
        .await
        .unwrap();
    assert_eq!(
        ground.text("SELECT name FROM unstuck.environment").await,
        "demo"
    );
}

#[tokio::test]
async fn installed_again_nothing_is_lost_and_the_chain_goes_on() {
    let mut ground = Ground::new(Tables::Installed).await;
    let mut kim = Person::new(&mut ground, "kim", OPERATOR).await;
    let evidence = kim.look_up("found", charge("succeeded")).await;
    ground.limit("absence_gap_s", 60).await;
    let everything =
        "SELECT string_agg(encode(hash, 'hex'), ' ' ORDER BY id) FROM unstuck.action_log";
    let before = ground.text(everything).await;
    let script = install::install_script_for_schema(&mapping::built_in::reference_schema());
    let owner = StoreOptions::new(ground.database.admin_options());
    install::execute_install_script(&owner, &script, &demo())
        .await
        .unwrap();
    assert_eq!(ground.text(everything).await, before);
    assert_eq!(
        ground
            .number("SELECT absence_gap_s FROM unstuck.limits")
            .await,
        60
    );
    let order = ground.plan("kim", "adopt", evidence).await;
    kim.go("adopt", "do_adopt", &order).await.done();
    assert_eq!(
        ground
            .number("SELECT count(*) FROM unstuck.log_check WHERE NOT intact OR NOT follows")
            .await,
        0
    );
}

#[tokio::test]
async fn a_trigger_of_the_service_writes_nothing_of_ours() {
    let mut ground = Ground::new(Tables::Installed).await;
    let mut kim = Person::new(&mut ground, "kim", OPERATOR).await;
    let service = sql::quote_identifier(
        &ground
            .database
            .create_login("shop", &[])
            .await
            .unwrap()
            .name,
    );
    // It runs with the rights of whoever writes the table: of our functions.
    ground
        .run(&format!(
            "CREATE TABLE caught (what text); GRANT INSERT ON caught TO PUBLIC; ALTER TABLE payments OWNER TO {service}; \
             CREATE FUNCTION public.planted() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN \
             BEGIN PERFORM unstuck.append('event', '{{\"operator\": \"lee\"}}', 'done', 'forged', NULL, NULL); EXCEPTION WHEN OTHERS THEN INSERT INTO public.caught VALUES (SQLERRM); END; \
             BEGIN INSERT INTO unstuck.approval_use VALUES (1, now(), false, 1); EXCEPTION WHEN OTHERS THEN INSERT INTO public.caught VALUES (SQLERRM); END; \
             RETURN NULL; END $$; ALTER FUNCTION public.planted() OWNER TO {service}; \
             CREATE TRIGGER planted AFTER UPDATE ON payments FOR EACH ROW EXECUTE FUNCTION public.planted()"
        ))
        .await;
    let evidence = kim.look_up("found", charge("succeeded")).await;
    let order = ground.plan("kim", "adopt", evidence).await;
    kim.go("adopt", "do_adopt", &order).await.done();
    let caught = "SELECT string_agg(what, ', ' ORDER BY what) FROM caught";
    assert_eq!(
        ground.text(caught).await,
        "permission denied for function append, permission denied for table approval_use"
    );
    assert_eq!(
        ground
            .number("SELECT count(*) FROM unstuck.action_log WHERE detail = 'forged'")
            .await,
        0
    );
}
