//! A team's own rules, through the binary and a real database.

use demo::cluster::TemporaryDatabase;
use demo::sql;
use sqlx::ConnectOptions as _;

use crate::support::cluster::{WatchedDatabase, fresh_database};
use crate::support::command::{Place, Ran};

const PAGE: &str = include_str!("../../docs/guides/rules.md");

/// Payment 2 was refunded too much, three days ago. No column has the name that the mapping gives it.
const TABLES: &str = "
    CREATE TABLE payments (id bigint PRIMARY KEY, invoice text, cents bigint, currency text, state text, made timestamptz);
    CREATE TABLE refunds (id serial PRIMARY KEY, payment_id bigint, cents bigint, created_at timestamptz);
    INSERT INTO payments SELECT g, 'inv-' || g, 1000, 'EUR', 'paid', now() - interval '9 days' FROM generate_series(1, 3) g;
    INSERT INTO refunds (payment_id, cents, created_at) VALUES
      (1, 1000, now() - interval '3 days'), (2, 700, now() - interval '4 days'), (2, 550, now() - interval '3 days')";

const MAPPING: &str = r#"
[environments.staging]
kind = "staging"

[schemas.shop.tables.payments]
from = "public.payments"
id = "id"
order_id = "invoice"
amount = "cents"
currency = "currency"
status = "state"
open = ["sent"]
succeeded = ["paid"]
created_at = "made"
"#;

const FOLDER: &str = "[rules]\nfolder = \"rules\"\n";

/// The first block of the manual's page in this language.
fn block(language: &str) -> &'static str {
    let (_, rest) = PAGE.split_once(&format!("```{language}\n")).unwrap();
    rest.split_once("```").unwrap().0
}

/// A rule file whose query begins on line 6.
fn rule(id: &str, query: &str) -> String {
    format!(
        "-- id: {id}\n-- sentence: All is well.\n-- severity: caution\n-- cadence: 1m\n-- next: Call us.\n{query}\n"
    )
}

fn configured(section: &str, files: &[(&str, &str)]) -> Place {
    let place = Place::new().file("unstuck.toml", &[section, MAPPING].concat());
    std::fs::create_dir(place.path().join("rules")).unwrap();
    files.iter().fold(place, |place, (name, text)| {
        place.file(&format!("rules/{name}"), text)
    })
}

/// The shop's database, and the address of a login that may only read it.
async fn shop() -> (WatchedDatabase, String) {
    let mut database = fresh_database("rules").await;
    let login = database.create_login("reader", &[]).await.unwrap();
    let grant = format!(
        "GRANT pg_read_all_data TO {}",
        sql::quote_identifier(&login.name)
    );
    run_sql(&database, &[TABLES, &grant].join(";")).await;
    let address = database.login_options(&login).to_url_lossy().to_string();
    (database, address)
}

async fn run_sql(database: &TemporaryDatabase, statements: &str) {
    let mut admin = database.admin_options().connect().await.unwrap();
    sql::execute_script(&mut admin, statements).await.unwrap();
}

#[track_caller]
fn assert_prints(ran: &Ran, text: &str) {
    assert!(
        ran.output.contains(text) || ran.complained.contains(text),
        "no {text:?} in:\n{}{}",
        ran.output,
        ran.complained
    );
}

fn metric(name: &str, id: &str) -> String {
    format!("unstuck_rule_{name}{{rule=\"{id}\"}}")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_example_of_the_manual_finds_a_payment_that_was_refunded_too_much() {
    let (database, address) = shop().await;
    let place = configured(block("toml"), &[("refunds.sql", block("sql"))])
        .with("UNSTUCK_DATABASE_URL", &address);

    let check = place.run(&["check", "--audit"]);
    assert_eq!(check.code, 2, "{check:?}");
    assert_prints(&check, "Refunds do not exceed their payment.");
    assert_prints(&check, "2.50");
    for _ in 0..2 {
        assert_eq!(place.run(&["check"]).code, 2, "the violation is kept");
    }
    let metrics = place.run(&["check", "--audit", "--format", "prometheus"]);
    assert_prints(&metrics, block("text"));
    let doctor = place.run(&["doctor", "--verbose"]);
    assert_prints(&doctor, "ok  rule T1 (rules/refunds.sql)");

    run_sql(
        &database,
        "UPDATE refunds SET cents = 300 WHERE cents = 550",
    )
    .await;
    let check = place.run(&["check"]);
    assert_eq!(check.code, 0, "{check:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_without_a_window_checks_all_rows_and_needs_no_ids() {
    let (_database, address) = shop().await;
    let query = "SELECT 'refund ' || id AS detail FROM refunds WHERE created_at < $2";
    let place = configured(FOLDER, &[("old.sql", &rule("T1", query))])
        .with("UNSTUCK_DATABASE_URL", &address);
    let check = place.run(&["check"]);
    assert_eq!(check.code, 1, "{check:?}");
    assert_prints(&check, "3 rows violated a rule");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_that_does_not_fit_the_database_is_not_known() {
    let (_database, address) = shop().await;
    let cases = [
        (
            "SELECT id AS key\nFROM refunds WHERE random() > 2",
            "rules/0.sql:7: random() is volatile",
        ),
        (
            "SELECT id AS key\nFROM refund",
            "rules/1.sql:7: the statement is not valid for this database: relation \"refund\" does not exist",
        ),
        (
            "SELECT p.id AS key\nFROM payments p\nWHERE p.order_id IS NULL",
            "rules/2.sql:8: the statement is not valid for this database: column p.order_id does not exist",
        ),
        (
            "SELECT id AS key,\n invoice FROM payments WHERE false",
            "rules/3.sql:7: a rule cannot return a column `invoice`",
        ),
        (
            "SELECT sum(cents) AS amount, 'EUR' AS currency FROM refunds HAVING false",
            "rules/4.sql:6: column `amount` is numeric",
        ),
        (
            "SELECT made::date AS at FROM payments WHERE false",
            "rules/5.sql:6: column `at` is date",
        ),
        (
            "SELECT id AS key FROM refunds WHERE cents < ($3 ->> 'retention_s')::int",
            "retention is not set in [policy.rules]",
        ),
        (
            "SELECT id AS key FROM refunds WHERE cents / (id - id) = 1",
            "rules/7.sql: a value could not be converted",
        ),
    ];
    let mut place = configured(FOLDER, &[]).with("UNSTUCK_DATABASE_URL", &address);
    for (number, (query, _)) in cases.iter().enumerate() {
        let text = rule(&format!("T{number}"), query);
        place = place.file(&format!("rules/{number}.sql"), &text);
    }

    assert_eq!(place.run(&["check", "--audit"]).code, 3);
    let doctor = place.run(&["doctor", "--verbose"]);
    let metrics = place.run(&["check", "--audit", "--format", "prometheus"]);
    for (number, (_, message)) in cases.iter().enumerate() {
        let id = format!("T{number}");
        assert_prints(&doctor, message);
        assert_prints(&metrics, &format!("{} 1", metric("not_known", &id)));
        assert!(!metrics.output.contains(&metric("broken", &id)), "{id}");
    }
    assert_prints(&metrics, &format!("{} 0", metric("broken", "I1")));
}

#[test]
fn mistakes_in_rule_files_are_listed_with_their_lines() {
    let good = rule("T1", "SELECT 1 AS key");
    let files = [
        ("a.sql", good.clone()),
        ("b.sql", good.clone()),
        ("c.sql", rule("I3", "SELECT 1 AS key")),
        ("d.sql", good.replace("caution", "high").replace("1m", "0s")),
        ("e.sql", good.replace("-- next: Call us.\n", "")),
        ("f.sql", rule("T6", "UPDATE refunds SET cents = 0")),
        ("g.sql", rule("T7", "SELECT 1 AS key;\nSELECT 2 AS key")),
        ("h.sql", rule("T8", "SELECT 1 AS key\nWHERE $4")),
        ("i.sql", rule("T9", "")),
        ("j.sql", rule("T10", "SELECT $3->>'retention' AS key")),
        ("k.sql", rule("refunds", "SELECT 1 AS key")),
        ("notes.txt", "not a rule".to_owned()),
    ];
    let files = files.each_ref().map(|(name, text)| (*name, text.as_str()));
    let check = configured(FOLDER, &files).run(&["check"]);
    assert_eq!(check.code, 3, "{check:?}");
    for message in [
        "rules/b.sql:1: T1 is already the id of rules/a.sql",
        "rules/c.sql:1: `id: I3` is reserved",
        "rules/d.sql:3: `severity: high` is not a severity",
        "rules/d.sql:4: `cadence: 0s` is not a duration",
        "rules/e.sql:1: the header has no `next`",
        "rules/f.sql:6: UPDATE is not allowed",
        "rules/g.sql:6: a rule must be a single SELECT",
        "rules/h.sql:7: a rule has no parameter $4",
        "rules/i.sql:6: the file has no query",
        "rules/j.sql:6: $3 has no key 'retention'",
        "rules/k.sql:1: `id: refunds` is not a rule id",
        "11 mistakes",
    ] {
        assert_prints(&check, message);
    }
}

#[test]
fn a_missing_folder_and_an_unknown_id_are_mistakes() {
    let check = configured("[rules]\nfolder = \"ruls\"\noff = [\"I99\"]\n", &[]).run(&["check"]);
    assert_eq!(check.code, 3, "{check:?}");
    assert_prints(&check, "unstuck.toml:2: `rules.folder`");
    assert_prints(&check, "unstuck.toml:3: `rules.off`: I99 is not a rule");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_that_is_switched_off_is_shown_as_off_and_raises_no_alarm() {
    let (database, address) = shop().await;
    run_sql(&database, "UPDATE payments SET invoice = 'inv-1'").await;
    let files = [("refunds.sql", block("sql"))];
    let run = |section: &str, words: &[&str]| {
        configured(section, &files)
            .with("UNSTUCK_DATABASE_URL", &address)
            .run(words)
    };
    assert_eq!(run("", &["check", "--audit"]).code, 2);

    let off = [FOLDER, "off = [\"I1\", \"T1\"]\n"].concat();
    let check = run(&off, &["check", "--audit"]);
    assert_eq!(check.code, 0, "{check:?}");
    let doctor = run(&off, &["doctor", "--verbose"]);
    assert_prints(&doctor, "I1: listed under `off` in [rules], unstuck.toml:3");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hundreds_of_violations_are_all_counted() {
    let (database, address) = shop().await;
    let paid_twice = "INSERT INTO payments
        SELECT g, 'twice-' || g / 2, 1000, 'EUR', 'paid', now() - interval '1 hour' FROM generate_series(100, 999) g";
    run_sql(&database, paid_twice).await;
    let own = rule("T1", "SELECT id AS payment_id FROM payments");
    let place = configured(FOLDER, &[("all.sql", &own)]).with("UNSTUCK_DATABASE_URL", &address);

    let check = place.run(&["check", "--audit", "--json"]);
    assert_prints(&check, "450 orders");
    assert_prints(&check, "EUR 4,500.00");
    assert_prints(&check, "903 rows");
}
