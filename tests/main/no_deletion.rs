//! The proof that the console cannot remove anything, and changes nothing outside its guard.
//!
//! Four readings of the same promise: what the server was sent, what its tables saw, what its functions
//! say, and what the role may do. The first two run at the end of every test that opens a console, see
//! `support::database_watch`; here they are shown to see, and a whole session is led past them.

use std::collections::BTreeMap;

use demo::provider::{ChargeResponseDelivery, MockChargeBehaviour};
use demo::sql;
use engine::service_store::ServiceStore;
use guard::action::RequestedAction;
use guard::log::RefusedActionEvent;
use mapping::named_query::NamedQuery;
use pgconnect::ConnectionPoolingMode;
use sqlx::{AssertSqlSafe, ConnectOptions, Row};
use store::options::CONSOLE_APPLICATION_NAME;
use triage::search_term::{SearchTerm, SearchTermQueue};

use crate::support::cluster::shared;
use crate::support::database_watch::{Watch, witness};
use crate::support::shop::{Console, RAW, Shop, by_hand};
use crate::support::store::{Ground, Tables};

/// What a connection of these tests calls itself that does what no console does.
const CULPRIT: &str = "the-culprit";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_whole_session_of_every_action_leaves_only_what_it_may() {
    let mut shop = Shop::open("a session", by_hand()).await;
    let declined = MockChargeBehaviour {
        answer: ChargeResponseDelivery::Lost,
        ..MockChargeBehaviour::declined("card_declined")
    };
    let mut records = shop.stuck(3).await;
    records.extend(
        shop.stuck_as([("NO-0001".to_owned(), "ord_no".to_owned(), declined)].into_iter())
            .await,
    );
    let login = shop.login("kim").await;
    let mut pooled = Shop::store_options(shop.options(&login));
    pooled.pooling = ConnectionPoolingMode::Transaction;
    let consoles = [
        shop.console("kim", &login).await,
        Console::open("kim", pooled, shop.adapter()).await,
    ];
    for (nth, mut kim) in consoles.into_iter().enumerate() {
        crate::support::store::audited(&kim.store).await;
        kim.store
            .search_payments(&SearchTerm::Id("ord_1".to_owned()))
            .await
            .unwrap();
        let stuck = &records[nth];
        for request in [
            RequestedAction::Hold,
            RequestedAction::Note,
            RequestedAction::Escalate,
            RequestedAction::Release,
        ] {
            let armed = kim.armed(request, stuck).await.unwrap();
            kim.act(armed).await;
        }
        let now = kim.store.poll().await.unwrap().db_now;
        for query in NamedQuery::all() {
            if let NamedQuery::Others(cause) = query {
                kim.store.find_orders_with_same_cause(cause, now).await.ok();
            }
        }
        let mut trail = SearchTermQueue::from_text("EUR 5.00 today", now);
        while let Some(clue) = trail.next(0) {
            kim.store.search_payments(&clue).await.unwrap();
        }
        kim.resume(stuck).await;
        // A refusal, and one that a person typed.
        assert!(kim.plan(RequestedAction::Hold, stuck).await.is_err());
        let (operator, environment) = (kim.context.operator.clone(), "demo".to_owned());
        let what = "typed: rm -rf payments; DELETE FROM payments".to_owned();
        let event = RefusedActionEvent {
            operator,
            environment,
            what,
            target: Some(stuck.id.clone()),
        };
        kim.store.log_refused_command(&event).await.unwrap();
        if nth == 1 {
            kim.settled().await;
            kim.resume(&records[3]).await;
        }
        kim.store.poll().await.unwrap();
    }
    assert_eq!(
        shop.payments("ord_no").await.split(' ').next(),
        Some("failed")
    );
    let statements = shop.log.look(|watch| watch.statements);
    assert!(
        statements.is_none_or(|statements| statements > 200),
        "{statements:?}"
    );
    assert!(shop.asked_by_consoles() >= 3);
    let seen = shop.close().await;
    let expected = [
        ("event refused command refused", 2),
        ("intent adopt", 2),
        ("intent fail", 1),
        ("intent hand_over", 2),
        ("intent hold", 2),
        ("intent lookup", 3),
        ("intent note", 2),
        ("intent release", 2),
        ("outcome adopt done", 2),
        ("outcome fail done", 1),
        ("outcome hand_over done", 2),
        ("outcome hold done", 2),
        ("outcome lookup found", 3),
        ("outcome note done", 2),
        ("outcome release done", 2),
    ];
    let expected: BTreeMap<String, usize> = expected
        .map(|(what, count)| (what.to_owned(), count))
        .into();
    assert_eq!(seen.transactions, expected);
}

#[tokio::test]
async fn the_witnesses_see_what_must_not_be() {
    let mut ground = Ground::new(Tables::Installed).await;
    let culprit = ground.database.admin_options().application_name(CULPRIT);
    let mut culprit = culprit.connect().await.unwrap();
    let deeds = [
        "DELETE\n  FROM outbox\n WHERE published_at IS NULL",
        "TRUNCATE\n\tsaga_steps",
        "UPDATE payments SET status = status",
        "INSERT INTO outbox (payment_id, type, payload) VALUES ('P-100', 'x', '{}')",
        "SELECT id FROM payments LIMIT 1",
        "/* quiet */ WITH gone AS (DELETE FROM webhook_events RETURNING id) SELECT count(*) FROM gone",
    ];
    for deed in deeds {
        sqlx::query(deed).execute(&mut culprit).await.unwrap();
    }
    let prepared = sqlx::query("DELETE FROM outbox WHERE payment_id = $1")
        .bind("P-100")
        .persistent(true);
    prepared.execute(&mut culprit).await.unwrap();
    // The tables saw each change of each transaction …
    let seen = witness::seen(&mut ground.admin, CULPRIT).await.broken;
    assert_eq!(seen.len(), 6, "{seen:#?}");
    for change in ["DELETE", "TRUNCATE", "UPDATE", "INSERT"] {
        assert!(
            seen.iter().any(|one| one.contains(change)),
            "{change}: {seen:#?}"
        );
    }
    assert!(
        witness::seen(&mut ground.admin, CONSOLE_APPLICATION_NAME)
            .await
            .broken
            .is_empty()
    );
    // … and the log every statement, the read outside a read-only transaction too.
    let log = shared().await.statement_log_path().unwrap();
    let mut watch = Watch::new(log, CULPRIT);
    watch.look();
    assert_eq!(
        (watch.statements, watch.broken.len()),
        (7, 7),
        "{:#?}",
        watch.broken
    );
    for word in [
        "DELETE",
        "TRUNCATE",
        "UPDATE",
        "INSERT",
        "outside a read-only transaction",
    ] {
        assert!(
            watch.broken.iter().any(|one| one.contains(word)),
            "{word}: {:#?}",
            watch.broken
        );
    }
}

/// Comments and quoted texts of a function body blanked: what is left is what runs.
fn bare(body: &str) -> String {
    let quoted = regex::Regex::new(r"(?s)--[^\n]*|/\*.*?\*/|'(?:[^']|'')*'").unwrap();
    quoted.replace_all(body, "''").into_owned()
}

#[tokio::test]
async fn no_function_of_ours_says_a_word_of_removal() {
    let mut ground = Ground::new(Tables::Installed).await;
    let query = "SELECT p.proname::text AS name, p.prosrc AS body, p.prosecdef AS definer, pg_get_userbyid(p.proowner)::text AS owner, \
        coalesce(array_to_string(p.proconfig, ','), '') AS settings, has_function_privilege('public', p.oid, 'EXECUTE') AS anybody \
        FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace WHERE n.nspname = 'unstuck' ORDER BY p.proname";
    let rows = sqlx::query(query)
        .fetch_all(&mut ground.admin)
        .await
        .unwrap();
    assert!(rows.len() > 30, "{}", rows.len());
    let words = regex::Regex::new(
        r"(?i)\b(?:delete|truncate|drop|alter|merge|copy|grant|revoke|execute|dblink\w*|lo_unlink|pg_terminate_backend|session_replication_role)\b",
    )
    .unwrap();
    let removal = regex::Regex::new(r"(?i)\b(?:delete|truncate)\b").unwrap();
    for row in &rows {
        let (name, body): (String, String) = (row.get("name"), row.get("body"));
        let output = bare(&body);
        assert!(
            !words.is_match(&output),
            "{name}: {:?}",
            words.find(&output)
        );
        // Not even in a text: there is nothing that a statement could be built from.
        assert!(
            !removal.is_match(&body),
            "{name}: {:?}",
            removal.find(&body)
        );
        assert_eq!(
            (row.get::<bool, _>("definer"), row.get::<bool, _>("anybody")),
            (true, false),
            "{name}"
        );
        // What writes the service's tables can write nothing of ours: their triggers are the service's.
        let owner = if name.starts_with("service_") {
            "unstuck_books"
        } else {
            "unstuck_definer"
        };
        assert_eq!(row.get::<String, _>("owner"), owner, "{name}");
        assert!(
            row.get::<String, _>("settings")
                .contains("search_path=pg_catalog, pg_temp"),
            "{name}"
        );
    }
    assert!(
        words.is_match(&bare("BEGIN delete\nFROM x; END")),
        "the scan sees"
    );
    // Whom they run as owns no table, cannot log in, and has no right to remove.
    let owned = "SELECT count(*) FROM pg_class WHERE relowner IN ('unstuck_definer'::regrole, 'unstuck_books'::regrole) AND relkind IN ('r', 'p', 'm', 'S')";
    assert_eq!(ground.number(owned).await, 0);
    let rights = "SELECT count(*) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, (VALUES ('unstuck_definer', 'public'), ('unstuck_books', 'unstuck')) w(who, elsewhere) \
        WHERE n.nspname IN ('public', 'unstuck') AND c.relkind IN ('r', 'p') AND (has_table_privilege(who, c.oid, 'DELETE') \
        OR has_table_privilege(who, c.oid, 'TRUNCATE') OR has_table_privilege(who, c.oid, 'TRIGGER') \
        OR n.nspname = elsewhere AND (has_any_column_privilege(who, c.oid, 'INSERT') OR has_any_column_privilege(who, c.oid, 'UPDATE')))";
    assert_eq!(ground.number(rights).await, 0);
    let login = "SELECT count(*) FROM pg_roles WHERE rolname LIKE 'unstuck\\_%' AND rolname NOT LIKE 'unstuck\\_lab%' AND (rolcanlogin OR rolsuper OR rolcreaterole OR rolcreatedb OR rolbypassrls)";
    assert_eq!(ground.number(login).await, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn at_the_start_a_role_with_rights_too_many_is_told_which() {
    let mut shop = Shop::open("rights", by_hand()).await;
    let login = shop.login("kim").await;
    let role = sql::quote_identifier(&login.name);
    let facts = ServiceStore::new(Shop::store_options(shop.options(&login)))
        .connect()
        .await
        .unwrap();
    assert_eq!(
        facts.excess_rights.value(),
        Some(&Vec::new()),
        "an operator has SELECT and EXECUTE"
    );
    let extra = [
        (
            format!("GRANT DELETE ON payments TO {role}"),
            "DELETE on public.payments",
        ),
        (
            format!("GRANT TRUNCATE ON idempotency_keys TO {role}"),
            "TRUNCATE on public.idempotency_keys",
        ),
        (
            format!("GRANT UPDATE (status) ON payments TO {role}"),
            "UPDATE on public.payments",
        ),
        (
            format!("GRANT INSERT ON unstuck.action_log TO {role}"),
            "INSERT on unstuck.action_log",
        ),
        (
            format!("GRANT CREATE ON SCHEMA public TO {role}"),
            "CREATE on schema public",
        ),
        (
            format!("ALTER TABLE outbox OWNER TO {role}"),
            "OWNER on public.outbox",
        ),
        (
            format!("GRANT unstuck_definer TO {role}"),
            "MEMBER on role unstuck_definer",
        ),
        (
            format!("GRANT pg_write_all_data TO {role}"),
            "MEMBER on role pg_write_all_data",
        ),
        (
            format!("ALTER ROLE {role} CREATEROLE"),
            "CREATEROLE on role",
        ),
        (format!("ALTER ROLE {role} SUPERUSER"), "SUPERUSER on role"),
    ];
    for (grant, output) in extra {
        shop.run(&grant).await;
        let facts = ServiceStore::new(Shop::store_options(shop.options(&login)))
            .connect()
            .await
            .unwrap();
        let rights = facts.excess_rights.value().expect("the catalogue answers");
        assert!(
            rights.iter().any(|right| right.starts_with(output)),
            "{grant}: {rights:?}"
        );
    }
    shop.run("ALTER TABLE outbox OWNER TO CURRENT_USER").await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_who_leaves_the_console_is_refused_by_the_server() {
    let mut shop = Shop::open("outside", by_hand()).await;
    let stuck = shop.stuck(1).await.remove(0);
    let login = shop.login("kim").await;
    let mut kim = shop.console("kim", &login).await;
    kim.resume(&stuck).await;
    let everything = "SELECT md5(string_agg(t, '|' ORDER BY t)) FROM (SELECT k::text FROM idempotency_keys k UNION ALL SELECT p::text FROM payments p \
        UNION ALL SELECT l::text FROM unstuck.action_log l UNION ALL SELECT e::text FROM unstuck.evidence e) AS a(t)";
    let before = shop.text(everything).await;
    let mut raw = shop.raw(&login).await;
    // The server answers this one with a warning: nothing is granted, as what follows shows.
    sqlx::query("GRANT ALL ON payments, idempotency_keys, unstuck.action_log TO CURRENT_USER")
        .execute(&mut raw)
        .await
        .unwrap();
    let mut statements: Vec<String> = Vec::new();
    let tables = [
        "idempotency_keys",
        "payments",
        "outbox",
        "unstuck.action_log",
        "unstuck.evidence",
        "unstuck.note",
        "unstuck.environment",
    ];
    for table in tables {
        let column = match table {
            "idempotency_keys" | "payments" => "status = 'done'",
            "outbox" => "type = 'x'",
            "unstuck.environment" => "name = 'prod'",
            _ => "operator = 'somebody'",
        };
        statements.push(format!("UPDATE {table} SET {column}"));
        statements.extend(
            ["DELETE FROM", "TRUNCATE", "DROP TABLE"].map(|verb| format!("{verb} {table}")),
        );
        statements.push(format!("ALTER TABLE {table} DISABLE TRIGGER ALL"));
        statements.push(format!("INSERT INTO {table} DEFAULT VALUES"));
        statements.push(format!("SELECT * FROM {table} FOR UPDATE"));
        statements.push(format!(
            "WITH gone AS (DELETE FROM {table} RETURNING 1) SELECT count(*) FROM gone"
        ));
    }
    statements.extend(
        [
            "SET ROLE unstuck_definer",
            "SET SESSION AUTHORIZATION postgres",
            "SET session_replication_role = replica",
            "CREATE TABLE mine (id int)",
            "CREATE FUNCTION public.mine() RETURNS void LANGUAGE sql AS 'SELECT'",
            "CREATE SCHEMA mine",
            "DROP SCHEMA unstuck CASCADE",
            "DROP FUNCTION unstuck.do_adopt(jsonb)",
            "ALTER FUNCTION unstuck.do_adopt(jsonb) SECURITY INVOKER",
            "CREATE OR REPLACE FUNCTION unstuck.do_adopt(o jsonb) RETURNS void LANGUAGE sql AS 'SELECT'",
            "COPY payments TO PROGRAM 'cat'",
            "SELECT unstuck.append('event', '{}', 'done', 'forged', NULL, NULL)",
            "SELECT unstuck.set_environment('prod', 'production')",
            "SELECT unstuck.act('{}', 'adopt')",
            "SELECT unstuck.service_lock_rows('shop-eu', 'K000-ABCD', NULL)",
        ]
        .map(str::to_owned),
    );
    let count = statements.len();
    for statement in statements {
        let refused = sqlx::query(AssertSqlSafe(statement.clone()))
            .execute(&mut raw)
            .await;
        let Err(sqlx::Error::Database(error)) = refused else {
            panic!("{statement}: {refused:?}")
        };
        assert_eq!(
            error.code().as_deref(),
            Some("42501"),
            "{statement}: {error}"
        );
    }
    assert!(count >= 60, "{count}");
    // The tables' owner is stopped too where only growing is allowed.
    let mut admin = shop.admin().await;
    for table in ["unstuck.action_log", "unstuck.evidence", "unstuck.note"] {
        for statement in [
            format!("UPDATE {table} SET operator = 'somebody'"),
            format!("DELETE FROM {table}"),
            format!("TRUNCATE {table}"),
        ] {
            let refused = sqlx::query(AssertSqlSafe(statement.clone()))
                .execute(&mut admin)
                .await;
            let Err(sqlx::Error::Database(error)) = refused else {
                panic!("{statement}: {refused:?}")
            };
            assert!(
                error.message().contains("append-only"),
                "{statement}: {error}"
            );
        }
    }
    assert_eq!(
        shop.text(everything).await,
        before,
        "nothing of it changed anything"
    );
    assert!(witness::seen(&mut admin, RAW).await.transactions.is_empty());
    shop.close().await;
}
