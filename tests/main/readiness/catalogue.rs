//! What the catalogue shows after a migration.

use super::Shop;

fn trigger(name: &str, when: &str, body: &str) -> String {
    format!(
        "CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {body}; RETURN NEW; END $$;
         CREATE TRIGGER {name} {when} EXECUTE FUNCTION {name}();"
    )
}

const ON_UPDATE: &str = "AFTER UPDATE ON payments FOR EACH ROW";
const KEEP_HISTORY: &str = "INSERT INTO history VALUES (NEW.id)";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_statement_that_a_warning_names_ends_it() {
    let shop = Shop::installed().await;
    let helper = "CREATE FUNCTION note(id int) RETURNS void LANGUAGE sql AS 'INSERT INTO history VALUES (id)';";
    let secure = |table| {
        format!(
            "ALTER TABLE {table} ENABLE ROW LEVEL SECURITY; CREATE POLICY staff ON {table} FOR SELECT USING (true)"
        )
    };
    for (migration, words) in [
        (
            trigger("plain", ON_UPDATE, KEEP_HISTORY),
            "uses history, which is not on the search path",
        ),
        (
            trigger(
                "qualified",
                &format!("{ON_UPDATE} WHEN (NEW.status = 'succeeded')"),
                "INSERT INTO public.\"history\" VALUES (1)",
            ),
            "lacks a privilege",
        ),
        (
            helper.to_owned() + &trigger("nested", ON_UPDATE, "PERFORM public.note(NEW.id)"),
            "the trigger nested on payments uses history",
        ),
        (
            trigger(
                "casts",
                "BEFORE INSERT ON outbox FOR EACH ROW",
                "PERFORM 'open'::payment_status",
            ),
            "uses payment_status",
        ),
        (
            trigger("counts", ON_UPDATE, "PERFORM nextval('outbox_id_seq')"),
            "uses outbox_id_seq",
        ),
        (secure("payments"), "row security on payments"),
        (secure("outbox"), "row security on outbox"),
        (
            "CREATE FUNCTION is_admin() RETURNS bool SECURITY DEFINER RETURN false".to_owned(),
            "is_admin()",
        ),
    ] {
        shop.run(&migration).await;
        let next = shop.warns("resume_refused", words);
        let (_, statement) = next.split_once("run: ").unwrap();
        shop.run(statement.split(". ").next().unwrap().trim_end_matches('.'))
            .await;
    }
    shop.is_quiet();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn row_security_on_a_table_that_a_trigger_writes_is_named() {
    let shop = Shop::installed().await;
    shop.run(&trigger(
        "keep",
        ON_UPDATE,
        "INSERT INTO public.history VALUES (NEW.id)",
    ))
    .await;
    shop.run("GRANT INSERT ON history TO PUBLIC").await;
    shop.is_quiet();
    shop.run(
        "ALTER TABLE history ENABLE ROW LEVEL SECURITY;
         CREATE POLICY tenant ON history USING (payment_id::text = current_setting('app.payment', true))",
    )
    .await;
    let next = shop.warns("resume_refused", "writes history, where row security");
    let (_, statement) = next.split_once("run: ").unwrap();
    shop.run(statement.split(". ").next().unwrap().trim_end_matches('.'))
        .await;
    shop.is_quiet();

    // The table's owner is exempt, unless row security is forced.
    shop.run(
        "DROP POLICY unstuck_functions ON history;
         GRANT CREATE ON SCHEMA public TO pg_monitor;
         ALTER TABLE history OWNER TO pg_monitor; ALTER FUNCTION keep() OWNER TO pg_monitor;
         REVOKE CREATE ON SCHEMA public FROM pg_monitor;
         ALTER FUNCTION keep() SECURITY DEFINER SET search_path = public, pg_temp; REVOKE EXECUTE ON FUNCTION keep() FROM PUBLIC",
    )
    .await;
    shop.is_quiet();
    shop.run("ALTER TABLE history FORCE ROW LEVEL SECURITY")
        .await;
    shop.warns("resume_refused", "limits the role pg_monitor");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn columns_and_constraints_that_reject_the_writes_are_named() {
    let shop = Shop::installed().await;
    shop.run("CREATE FUNCTION count_history() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM history'").await;
    for (migration, words, undo) in [
        (
            "outbox ADD number bigint DEFAULT count_history()",
            "the default of outbox.number uses history",
            "outbox DROP number",
        ),
        (
            "outbox ADD tenant text; ALTER TABLE outbox ALTER tenant SET DEFAULT current_setting('app.tenant')",
            "the setting app.tenant",
            "outbox DROP tenant",
        ),
        (
            "payments RENAME paid_at TO captured_at",
            "no column paid_at",
            "payments RENAME captured_at TO paid_at",
        ),
        (
            "outbox ADD version int NOT NULL DEFAULT 1; ALTER TABLE outbox ALTER version DROP DEFAULT",
            "needs a value for version",
            "outbox DROP version",
        ),
        (
            "outbox ADD CONSTRAINT known CHECK (topic IN ('a', 'b')) NOT VALID",
            "constraint known",
            "outbox DROP CONSTRAINT known",
        ),
        (
            "payments ADD receipt text, ADD CONSTRAINT proven CHECK (status <> 'succeeded' OR receipt IS NOT NULL) NOT VALID",
            "constraint proven",
            "payments DROP receipt",
        ),
    ] {
        shop.run(&format!("ALTER TABLE {migration}")).await;
        shop.warns("resume_refused", words);
        shop.run(&format!("ALTER TABLE {undo}")).await;
    }
    shop.is_quiet();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rebuilt_table_needs_a_new_install() {
    let shop = Shop::installed().await;
    shop.make_monitor_an_operator().await;
    shop.run("ALTER TABLE outbox RENAME TO old; CREATE TABLE outbox (LIKE old INCLUDING ALL); TRUNCATE old").await;
    shop.warns("resume_refused", "INSERT on outbox");
    let doctor = shop.monitor.run(&["doctor"]).output;
    assert!(
        doctor.contains("INSERT on outbox") && !doctor.contains("actions: possible"),
        "{doctor}"
    );
    shop.install();
    shop.is_quiet();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn harmless_migrations_raise_nothing() {
    let shop = Shop::installed().await;
    let migrations = [
        "ALTER TABLE payments ADD note text, ALTER amount TYPE bigint, ADD CHECK ((status = 'succeeded') = (paid_at IS NOT NULL));
         ALTER TABLE outbox ADD tries int NOT NULL DEFAULT 0 CHECK (tries IS NOT NULL); CREATE TABLE articles (id int);".to_owned(),
        trigger("notifies", ON_UPDATE, "-- not INSERT INTO history\nPERFORM pg_notify('paid', 'from history ' || lower(NEW.charge))"),
        trigger("reads", ON_UPDATE, "PERFORM 1 FROM public.orders"),
        trigger("on_insert", "AFTER INSERT ON payments FOR EACH ROW", KEEP_HISTORY),
        trigger("on_note", "AFTER UPDATE OF note ON payments FOR EACH ROW", KEEP_HISTORY),
        trigger("on_failure", &format!("{ON_UPDATE} WHEN (NEW.status IN ('failed', 'open') OR OLD.note IS DISTINCT FROM NEW.note)"), KEEP_HISTORY),
        trigger("disabled", ON_UPDATE, KEEP_HISTORY) + "ALTER TABLE payments DISABLE TRIGGER disabled",
    ];
    shop.run(&migrations.concat()).await;
    shop.run(
        "DO $$ BEGIN IF current_setting('server_version_num')::int >= 180000 THEN
           EXECUTE 'ALTER TABLE outbox ADD CHECK (topic = ''a'') NOT ENFORCED';
         END IF; END $$",
    )
    .await;
    shop.run("ALTER TYPE payment_status ADD VALUE 'authorising'")
        .await;
    assert!(!shop.is_quiet().contains("[finish]"));
    let doctor = shop.monitor.run(&["doctor"]).output;
    assert!(doctor.contains("can be authorising"), "{doctor}");
}
