//! Data that could mislead is never called good: row security, numeric amounts, and rows from the future.

use monitor::alarm::Level;
use monitor::snapshot::Signal;
use payments::money::Money;

use crate::support::command::Place;
use crate::support::model::alarms::{assess, line};
use crate::support::store::{Ground, Tables, checked};

#[tokio::test]
async fn rows_that_row_security_hides_are_not_none() {
    let mut ground = Ground::new(Tables::Installed).await;
    let store = ground.store();
    assert_eq!(store.poll().await.unwrap().warnings, []);
    ground
        .run("ALTER TABLE idempotency_keys ENABLE ROW LEVEL SECURITY")
        .await;
    let snapshot = store.poll().await.unwrap();
    assert_eq!(
        snapshot
            .signal_count(Signal::Stuck)
            .unwrap()
            .count
            .lower_bound(),
        0,
        "none is seen, and two are there"
    );
    let warning = &snapshot.warnings.first().unwrap().what;
    assert!(
        warning.contains("row security hides rows of idempotency_keys"),
        "{warning}"
    );
    assert!(assess(&snapshot).level >= Level::NotKnown);
    ground
        .run("ALTER TABLE idempotency_keys DISABLE ROW LEVEL SECURITY")
        .await;
    assert_eq!(store.poll().await.unwrap().warnings, []);
}

#[tokio::test]
async fn numeric_amounts_are_whole_units_wherever_they_are_shown() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run(
            "ALTER TABLE payments ALTER amount TYPE numeric(12, 2) USING amount / 100.0;
             UPDATE payments SET amount = 9999.99 WHERE key = 'k-102';
             UPDATE payments SET amount = 500, currency = 'JPY' WHERE key = 'k-106'",
        )
        .await;
    let store = ground.store();
    let facts = store.connect().await.unwrap();
    assert_eq!(facts.off, []);
    // The functions were installed for amounts in minor units.
    assert!(facts.read_only.unwrap().contains("install --apply"));
    let snapshot = store.poll().await.unwrap();
    assert!(
        line(&snapshot).contains("At risk EUR 9,999.99 + JPY 500"),
        "{}",
        line(&snapshot)
    );
    let record = snapshot
        .stuck
        .value()
        .unwrap()
        .iter()
        .find(|record| record.id.key.as_str() == "k-102")
        .unwrap();
    assert_eq!(record.money, Some(Money::new(999_999, "EUR")));
    let record_facts = store
        .load_record_with_history(&record.id)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(record_facts.detail.record.money, record.money);
    assert_eq!(record_facts.detail.record.version, record.version);
    let case = store.load_support_case(&record.id).await.unwrap().unwrap();
    assert!(format!("{case:?}").contains("999999"), "{case:?}");
    // What is no whole number of cents is not rounded: it is not known.
    ground
        .run("ALTER TABLE payments ALTER amount TYPE numeric; UPDATE payments SET amount = 0.005 WHERE key = 'k-102'")
        .await;
    let odd = ground.store().poll().await.unwrap();
    assert!(
        line(&odd).contains("At risk JPY 500 and 1 of unknown amount"),
        "{}",
        line(&odd)
    );
}

#[tokio::test]
async fn a_row_from_the_future_is_not_known() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground
        .run("UPDATE payments SET status = 'succeeded' WHERE status IN ('unknown', 'pending')")
        .await;
    ground
        .run("UPDATE payments SET status = 'pending', created_at = now() + interval '1 day' WHERE id = 'P-103'")
        .await;
    let snapshot = checked(&ground.store()).await;
    assert_eq!(
        snapshot
            .signal_count(Signal::Pending)
            .unwrap()
            .count
            .lower_bound(),
        0,
        "it is never long pending"
    );
    let output = assess(&snapshot)
        .alarms
        .into_iter()
        .find(|alarm| alarm.rule.as_deref() == Some("I16"))
        .unwrap();
    assert_eq!(output.level, Level::NotKnown);
    assert!(
        output.what.contains("could not be checked"),
        "{}",
        output.what
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_during_which_the_server_warns_is_not_known() {
    let mut ground = Ground::new(Tables::Plain).await;
    let tables = "CREATE TABLE shard (id int PRIMARY KEY, state text, made timestamptz);
        INSERT INTO shard VALUES (1, 'paid', now() - interval '1 hour'), (2, 'open', now() - interval '1 hour');
        CREATE TABLE message (level text); INSERT INTO message VALUES ('notice');
        CREATE FUNCTION is_readable(id int) RETURNS boolean STABLE LANGUAGE plpgsql AS $$ BEGIN
          IF id = 2 AND (SELECT level FROM message) = 'warning' THEN RAISE WARNING 'Erika is unreadable'; END IF;
          RAISE NOTICE 'reading';
          RETURN id <> 2;
        END $$;
        CREATE VIEW pays AS SELECT * FROM shard WHERE is_readable(id);
        GRANT SELECT ON pays, message TO PUBLIC";
    ground.run(tables).await;
    let quiet_role = format!(
        "ALTER ROLE {} SET client_min_messages = error",
        ground.login.name
    );
    ground.run(&quiet_role).await;
    let machine = |pooling: &str| {
        let config = format!(
            "[environments.demo]\nkind = 'demo'\npooling = '{pooling}'\n[schemas.shop.tables.payments]\nfrom = 'pays'\n\
             id = 'id'\nstatus = 'state'\nopen = ['open']\nsucceeded = ['paid']\ncreated_at = 'made'\n"
        );
        let place = Place::new().file("unstuck.toml", &config);
        place.with("UNSTUCK_DATABASE_URL", &ground.url())
    };
    let machines = [machine("session"), machine("transaction")];
    let noticed = machines[0].run(&["check"]);
    assert_eq!(noticed.code, 0, "{noticed:?}");

    ground.run("UPDATE message SET level = 'warning'").await;
    for machine in machines {
        let warned = machine.run(&["check"]);
        assert_eq!(warned.code, 3, "{warned:?}");
        assert!(warned.output.contains("sent a warning"), "{warned:?}");
        assert!(!warned.output.contains("Erika"), "{warned:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_warning_that_a_session_gives_only_once_costs_no_answer() {
    let mut ground = Ground::new(Tables::Plain).await;
    let tables = "CREATE TABLE kept (id text PRIMARY KEY, state text, made timestamptz);
        INSERT INTO kept VALUES ('pay_1234', 'paid', now() - interval '1 hour');
        CREATE FUNCTION warns_once(id text) RETURNS boolean STABLE LANGUAGE plpgsql AS $$ BEGIN
          IF current_setting('session.has_warned', true) IS DISTINCT FROM 'yes' THEN RAISE WARNING 'version mismatch'; END IF;
          RETURN set_config('session.has_warned', 'yes', false) IS NOT NULL;
        END $$;
        CREATE VIEW pays AS SELECT * FROM kept WHERE warns_once(id);
        GRANT SELECT ON pays TO PUBLIC";
    ground.run(tables).await;
    let config = "[environments.demo]\nkind = 'demo'\n[schemas.shop.tables.payments]\nfrom = 'pays'\n\
        id = 'id'\nstatus = 'state'\nopen = ['open']\nsucceeded = ['paid']\ncreated_at = 'made'\n";
    let place = Place::new().file("unstuck.toml", config);
    let ticket =
        (place.with("UNSTUCK_DATABASE_URL", &ground.url())).run(&["triage", "pay_1234", "--json"]);
    assert!(ticket.json()["verdict"].is_string(), "{ticket:?}");
    assert!(
        !format!("{ticket:?}").contains("sent a warning"),
        "{ticket:?}"
    );
}
