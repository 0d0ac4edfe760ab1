//! A team's own SQL and `fail_command`: right ones finish the payment, and a slip in them changes nothing.

use super::{
    Service, apply, assert_refused, crash, mapping, of_steps, orders, payments, plan_all, shop,
};

/// The triggers run with their caller's rights, and name their tables without a schema.
const LEDGER: &str = "
    CREATE TABLE accounts (owner text PRIMARY KEY, cents bigint NOT NULL DEFAULT 0);
    CREATE TABLE lines (charge int NOT NULL, owner text NOT NULL REFERENCES accounts, cents bigint NOT NULL);
    INSERT INTO accounts (owner) VALUES ('acme'), ('other'), ('bank');
    CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS
      $$ BEGIN INSERT INTO events (charge, topic) VALUES (NEW.charge, 'booked'); RETURN NULL; END $$;
    CREATE TRIGGER announce AFTER INSERT ON lines FOR EACH ROW WHEN (NEW.cents > 0) EXECUTE FUNCTION announce();
    CREATE FUNCTION balance() RETURNS trigger LANGUAGE plpgsql AS
      $$ BEGIN IF (SELECT sum(cents) FROM lines) <> 0 THEN RAISE 'a secret of %', NEW.owner; END IF; RETURN NULL; END $$;
    CREATE CONSTRAINT TRIGGER balance AFTER INSERT ON lines DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION balance();
    CREATE TABLE holds AS SELECT 1 AS id;
    CREATE FUNCTION free_holds() RETURNS void LANGUAGE sql SECURITY DEFINER AS 'DELETE FROM shop.holds';
    CREATE FUNCTION drop_holds() RETURNS void LANGUAGE sql SECURITY DEFINER AS 'TRUNCATE shop.holds';
    CREATE FUNCTION pay_all() RETURNS void LANGUAGE sql AS $$ UPDATE shop.charges SET state = 'paid' WHERE state = 'new' $$;
    CREATE FUNCTION freeze_account() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE insufficient_privilege USING MESSAGE = 'a secret'; END $$;
    CREATE TABLE limits AS SELECT 1 AS id;
    ALTER TABLE limits ENABLE ROW LEVEL SECURITY;
    REVOKE EXECUTE ON FUNCTION free_holds, drop_holds FROM PUBLIC;";

const PAID: [&str; 6] = [
    "UPDATE charges SET state = 'paid', psp_id = {ref} WHERE id = {payment}",
    "UPDATE requests SET phase = 'over', code = 201, expires = {now} + interval '1 day' WHERE tenant = {scope} AND token = {key}",
    "UPDATE baskets SET state = 'paid' WHERE id = {order} AND {ends_order}",
    "INSERT INTO lines VALUES ({payment}, {payment.tenant}, {amount})",
    "INSERT INTO lines VALUES ({payment}, 'bank', -{amount})",
    "UPDATE accounts SET cents = cents + {amount} WHERE owner = {payment.tenant}",
];

const FAILED: [&str; 3] = [
    "UPDATE charges SET state = 'declined' WHERE id = {payment}",
    "UPDATE requests SET phase = 'over', code = 402, expires = {now} + interval '1 day' WHERE tenant = {scope} AND token = {key}",
    "UPDATE baskets SET state = 'payment_failed' WHERE id = {order} AND {ends_order}",
];

const RECORD_ROW: &str = r#"idempotency_keys = { phase = "over", code = 201, expires = { sql = "{now} + interval '1 day'" } }"#;

fn section(step: &str, statements: &[impl AsRef<str>]) -> String {
    let lines: Vec<&str> = statements.iter().map(AsRef::as_ref).collect();
    format!(
        "[schemas.till.finish.{step}]\nsql = '''\n{};\n'''\n",
        lines.join(";\n")
    )
}

/// `steps` follows the keys of `[finish]`.
fn finished_by(steps: &str) -> String {
    let rows = mapping();
    let (tables, _) = rows.split_once("[schemas.till.finish.adopt]").unwrap();
    format!("{tables}\n{steps}")
}

fn right_sql() -> String {
    finished_by(&(section("adopt", &PAID) + &section("fail", &FAILED)))
}

async fn all_rows(service: &mut Service) -> String {
    let tables = [
        "requests", "charges", "baskets", "events", "accounts", "lines", "holds",
    ];
    let each = tables.map(|table| {
        format!("(SELECT string_agg(t::text, ' ' ORDER BY t::text) FROM shop.{table} t)")
    });
    let query = format!("SELECT concat_ws(E'\\n', {})", each.join(", "));
    service.ground.text(query.leak()).await
}

/// The credit of the customer, and the numbers of lines and events.
async fn books(service: &mut Service) -> String {
    let books = "SELECT concat_ws(' ', (SELECT sum(cents) FROM shop.accounts), (SELECT count(*) FROM shop.lines), (SELECT count(*) FROM shop.events))";
    service.ground.text(books).await
}

/// Another card has paid the order.
async fn decline_for_paid_order(service: &mut Service, n: usize) {
    decline(service, n).await;
    service.crash("k-9", &format!("b-{n}")).await;
    service.record_as_paid("k-9", "ch_9").await;
    service.provider.charge("ch_9", "k-9", 2500);
    service
        .ground
        .run(&format!(
            "UPDATE shop.baskets SET state = 'paid' WHERE id = 'b-{n}'"
        ))
        .await;
}

async fn decline(service: &mut Service, n: usize) {
    crash(service, n).await;
    service
        .provider
        .decline(&format!("ch_{n}"), &format!("k-{n}"), 2500);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sql_books_a_ledger_with_the_services_own_triggers_and_the_plan_shows_it() {
    let mut service = shop(LEDGER, &right_sql(), 2).await;
    decline(&mut service, 3).await;
    let shown = service.place.run(&["resume", "--all"]).output;
    assert!(
        shown.contains("INSERT INTO lines") && shown.contains("2 × run your SQL"),
        "{shown}"
    );

    let printed = apply(&service, &plan_all(&service), &["done"; 3]);
    assert!(
        printed.contains(
            "rows written: accounts 1, baskets 1, charges 1, events 1, lines 2, requests 1"
        ),
        "{printed}"
    );
    assert_eq!(payments(&mut service).await, "paid paid declined");
    assert_eq!(
        orders(&mut service).await,
        "paid 1, paid 1, payment_failed 1"
    );
    assert_eq!(books(&mut service).await, "5000 4 2");
    let verified = service.place.run(&["audit", "verify"]);
    let mut hashes = service.store.installed_object_hashes().await.unwrap();
    hashes.retain(|name, _| name.contains("team_") || name.contains("service_own_rows"));
    assert_eq!(
        verified.code, 0,
        "installed_optional.txt needs {hashes:?}: {verified:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_role_of_the_sql_can_delete_nothing_and_loses_its_rights_with_the_sql() {
    const RIGHTS: &str = "SELECT concat_ws(' ', bool_or(has_table_privilege('unstuck_sql', c.oid, 'UPDATE')), \
        bool_or(has_table_privilege('unstuck_sql', c.oid, 'DELETE, TRUNCATE')), has_schema_privilege('unstuck_sql', 'unstuck', 'USAGE, CREATE')) \
        FROM pg_class c WHERE c.relkind = 'r' AND c.relnamespace::regnamespace::text IN ('shop', 'unstuck')";
    let mut service = shop(LEDGER, &right_sql(), 1).await;
    assert_eq!(service.ground.text(RIGHTS).await, "t f f");

    service
        .ground
        .run("GRANT DELETE ON shop.holds TO unstuck_sql")
        .await;
    let verified = service.place.run(&["audit", "verify"]);
    assert!(
        verified.code == 1 && verified.output.contains("DELETE shop.holds"),
        "{verified:?}"
    );

    assert_eq!(service.install(&mapping()).code, 0);
    assert_eq!(service.ground.text(RIGHTS).await, "f f f");
    apply(&service, &plan_all(&service), &["done"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn install_names_the_statement_that_the_server_cannot_plan() {
    let service = shop(LEDGER, &right_sql(), 0).await;
    let wrong = service.install(&right_sql().replace("cents = cents +", "cent = cents +"));
    assert!(
        wrong.code == 1 && wrong.complained.contains("statement 6 of [finish.adopt]"),
        "{wrong:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sql_does_not_run_where_an_operator_can_put_objects_on_its_search_path() {
    let mut service = shop(LEDGER, &right_sql(), 1).await;
    service
        .ground
        .run("GRANT CREATE ON SCHEMA shop TO PUBLIC")
        .await;
    let printed = apply(&service, &plan_all(&service), &["skipped"]);
    assert!(
        printed.contains("create objects in schema shop"),
        "{printed}"
    );
    assert!(
        service
            .install(&right_sql())
            .complained
            .contains("REVOKE CREATE ON SCHEMA shop")
    );
}

/// Each slip replaces a text in one statement, and has the words of its refusal. An empty text removes the statement.
const SLIPS: &[(usize, &str, &str, &str)] = &[
    (0, " WHERE id = {payment}", "", "A WHERE is too wide"),
    (0, "id = {payment}", "state = 'new'", "A WHERE is too wide"),
    (
        0,
        "id = {payment}",
        "id = {payment} + 1",
        "A WHERE is too wide",
    ),
    (0, "'paid'", "'declined'", "the payment failed"),
    (
        0,
        "{ref}",
        "'{ref}'",
        "another id than that of their charge",
    ),
    (0, "psp_id", "cents = 1, psp_id", "another amount"),
    (0, "", "", "the payment pending"),
    (1, " AND token = {key}", "", "A WHERE is too wide"),
    (1, "201", "402", "replay a failure"),
    (1, "", "", "the record would be open"),
    (2, "id = {order} AND ", "", "A WHERE is too wide"),
    (2, "'paid'", "'cancelled'", "given up"),
    (2, "", "", "would not be paid"),
    (4, "-{amount}", "{amount}", "deferred constraints"),
    (4, "", "", "deferred constraints"),
    (
        5,
        " WHERE owner = {payment.tenant}",
        "",
        "wrote 3 rows of shop.accounts",
    ),
    (
        5,
        "{payment.tenant}",
        "{payment.basket}",
        "wrote 0 rows of shop.accounts",
    ),
    (
        5,
        "UPDATE accounts SET cents = cents + {amount} WHERE owner = {payment.tenant}",
        "WITH u AS (UPDATE accounts SET cents = 1) SELECT 1",
        "wrote 3 rows",
    ),
    (
        5,
        "UPDATE",
        "SELECT pay_all(); UPDATE",
        "A WHERE is too wide",
    ),
    (
        5,
        "UPDATE",
        "SELECT free_holds(); UPDATE",
        "deleted from shop.holds",
    ),
    (5, "UPDATE", "SELECT drop_holds(); UPDATE", "truncated"),
    (
        5,
        "UPDATE",
        "SELECT freeze_account(); UPDATE",
        "SQLSTATE 42501",
    ),
    (
        5,
        "UPDATE",
        "SELECT FROM limits FOR UPDATE; UPDATE",
        "row security",
    ),
    (
        5,
        "UPDATE",
        "WITH u AS (UPDATE accounts SET cents = 1 WHERE false) UPDATE",
        "wrote 0 rows",
    ),
    (
        5,
        "UPDATE",
        "INSERT INTO requests (tenant, token, phase, made) VALUES ('x', 'x', 'over', now()); UPDATE",
        "a further row",
    ),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_slip_alone_or_with_another_leaves_a_row_wrong() {
    let mut service = shop(LEDGER, &right_sql(), 2).await;
    let before = all_rows(&mut service).await;
    let seed = fastrand::u64(..);
    println!("seed {seed}");
    let mut dice = fastrand::Rng::with_seed(seed);
    let singles = SLIPS.iter().map(|slip| vec![slip]);
    let pairs: Vec<Vec<_>> = (0..4).map(|_| dice.choose_multiple(SLIPS, 2)).collect();
    for chosen in singles.chain(pairs) {
        let mut statements = PAID.map(str::to_owned);
        for (nth, from, to, _) in &chosen {
            statements[*nth] = match *from {
                "" => String::new(),
                from => statements[*nth].replace(from, to),
            };
        }
        // The first slip in a statement may take away the text that the second would replace.
        if chosen.len() == 2 && chosen[0].0 == chosen[1].0 {
            continue;
        }
        let installed = service.install(&finished_by(&section("adopt", &statements)));
        assert_eq!(installed.code, 0, "{statements:?}: {installed:?}");
        let result = service.resume("k-1").to_string();
        assert_eq!(
            all_rows(&mut service).await,
            before,
            "{statements:?}: {result}"
        );
        assert!(!result.contains("secret"), "{result}");
        if let [(.., words)] = chosen.as_slice() {
            assert!(result.contains(words), "{statements:?}: {result}");
        }
    }
    assert_eq!(service.install(&right_sql()).code, 0);
    apply(&service, &plan_all(&service), &["done"; 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn swapped_steps_are_rolled_back() {
    let swapped = finished_by(&(section("adopt", &FAILED) + &section("fail", &PAID)));
    let mut service = shop(LEDGER, &swapped, 1).await;
    decline(&mut service, 2).await;
    let before = all_rows(&mut service).await;
    for key in ["k-1", "k-2"] {
        assert_eq!(service.resume(key)["result"], "skipped");
    }
    assert_eq!(all_rows(&mut service).await, before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_payment_that_is_paid_already_is_not_booked_again() {
    let mut service = shop(LEDGER, &right_sql(), 1).await;
    let died_late = "UPDATE shop.charges SET state = 'paid', psp_id = 'ch_1' WHERE token = 'k-1'; UPDATE shop.baskets SET state = 'paid'";
    service.ground.run(died_late).await;
    assert_refused(&service, "k-1", "Add idempotency_keys");

    let with_row =
        right_sql().replace("finish.adopt]\n", &format!("finish.adopt]\n{RECORD_ROW}\n"));
    assert_eq!(service.install(&with_row).code, 0);
    assert_eq!(service.resume("k-1")["result"], "done");
    assert_eq!(books(&mut service).await, "0 0 0");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_attempt_leaves_a_paid_order_alone() {
    let careless = right_sql().replace(
        "'payment_failed' WHERE id = {order} AND {ends_order}",
        "'payment_failed' WHERE id = {order}",
    );
    let mut service = shop(LEDGER, &careless, 0).await;
    decline_for_paid_order(&mut service, 1).await;
    let before = all_rows(&mut service).await;
    let shown = service.place.run(&["resume", "acme", "k-1"]).output;
    assert!(shown.contains("{ends_order}"), "{shown}");
    assert!(
        service
            .resume("k-1")
            .to_string()
            .contains("order b-1 would change")
    );
    assert_eq!(all_rows(&mut service).await, before);

    assert_eq!(service.install(&right_sql()).code, 0);
    assert_eq!(service.resume("k-1")["result"], "done");
    assert_eq!(
        service
            .ground
            .text("SELECT state FROM shop.baskets WHERE id = 'b-1'")
            .await,
        "paid"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_payment_may_move_to_another_partition_and_no_other_row_with_it() {
    let partitioned = format!(
        "ALTER TABLE charges RENAME TO plain;
         CREATE TABLE charges (LIKE plain INCLUDING DEFAULTS) PARTITION BY LIST (state);
         CREATE TABLE open_charges PARTITION OF charges FOR VALUES IN ('new');
         CREATE TABLE ended_charges PARTITION OF charges DEFAULT; {LEDGER}"
    );
    let too_wide = right_sql().replace("UPDATE accounts", "SELECT pay_all(); UPDATE accounts");
    let mut service = shop(&partitioned, &too_wide, 2).await;
    assert_eq!(service.resume("k-1")["result"], "skipped");
    assert_eq!(service.install(&right_sql()).code, 0);
    apply(&service, &plan_all(&service), &["done"; 2]);
    assert_eq!(books(&mut service).await, "5000 4 2");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sql_that_forgets_the_tenant_does_not_finish_another_tenants_record() {
    let forgetful = right_sql().replace("tenant = {scope} AND ", "");
    let mut service = shop(LEDGER, &forgetful, 1).await;
    let same_key = "INSERT INTO shop.requests (tenant, token, phase, code, made) VALUES ('other', 'k-1', 'over', 402, now())";
    service.ground.run(same_key).await;
    assert!(
        service
            .resume("k-1")
            .to_string()
            .contains("updated 2 rows of shop.requests")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sql_gives_up_a_row_that_the_service_has_locked() {
    use sqlx::ConnectOptions as _;
    let service = shop(LEDGER, &right_sql(), 1).await;
    let mut live = service
        .ground
        .database
        .admin_options()
        .connect()
        .await
        .unwrap();
    demo::sql::execute_script(&mut live, "BEGIN; SELECT FROM shop.accounts FOR UPDATE")
        .await
        .unwrap();
    assert_eq!(service.resume("k-1")["result"], "skipped");
    demo::sql::execute_script(&mut live, "COMMIT")
        .await
        .unwrap();
    assert_eq!(service.resume("k-1")["result"], "done");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fail_command_runs_once_and_is_told_whether_it_ends_the_order() {
    let command = r#"fail_command = ["sh", "-c", 'echo "$@" >> calls; exit 1', "sh", "{key}", "{ends_order}"]"#;
    let mut service = shop("", &finished_by(command), 0).await;
    decline(&mut service, 1).await;
    decline_for_paid_order(&mut service, 2).await;
    for key in ["k-1", "k-2"] {
        let planned = service.json(&["resume", "acme", key]);
        assert_eq!(of_steps(&planned, "step"), ["fail"], "{planned}");
        assert_eq!(service.resume(key)["result"], "command_failed");
    }
    let calls = std::fs::read_to_string(service.place.path().join("calls")).unwrap();
    assert_eq!(calls, "k-1 true\nk-2 false\n");
    let decisions = "SELECT string_agg(state || ' by ' || worker, ', ') FROM unstuck.decision";
    assert_eq!(
        service.ground.text(decisions).await,
        "refused by your command, refused by your command"
    );
}
