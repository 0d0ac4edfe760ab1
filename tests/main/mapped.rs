//! Schemas that no team wrote for this console: each is described by a few lines, and its numbers are right.

mod application;
mod decisions;
mod holds;
mod logs_and_events;
mod mistakes;
mod orders;
mod others;
mod records;
mod rule_defaults;
mod service;
mod settlement;
mod triage_answers;
mod waiting;
mod writes;

use std::sync::Arc;

use engine::service_store::ServiceStore;
use monitor::alarm::Level;
use monitor::snapshot::{OperatorAttentionLevel, Signal, Snapshot};
use payments::ids::RecordId;
use payments::money::Money;
use reconcile::rule::{RuleCheckCoverage, RuleState};
use triage::search_term::SearchTerm;

use crate::support::acting::described;
use crate::support::command::Place;
use crate::support::model::alarms::{assess, line};
use crate::support::store::{Ground, Tables, audited, checked};

/// A database with these tables, and the console on it with this description.
async fn opened(tables: &str, described: &str) -> (Ground, ServiceStore) {
    let mut ground = Ground::new(Tables::Plain).await;
    ground
        .run("CREATE SCHEMA shop; SET search_path = shop")
        .await;
    ground.run(tables).await;
    ground.run("GRANT USAGE ON SCHEMA shop TO PUBLIC; GRANT SELECT ON ALL TABLES IN SCHEMA shop TO PUBLIC").await;
    let mut options = ground.options();
    options.mapping = Some(Arc::new(self::described(described)));
    (ground, ServiceStore::new(options))
}

fn alarms(snapshot: &Snapshot) -> String {
    assess(snapshot)
        .alarms
        .iter()
        .map(|alarm| format!("{} {}", alarm.what, alarm.next))
        .collect::<Vec<_>>()
        .join("\n")
}

fn unknown(snapshot: &Snapshot) -> (u64, String) {
    let pulse = snapshot.signal_count(Signal::Unknown).unwrap();
    (pulse.count.lower_bound(), pulse.money.to_string())
}

const TRANSFERS: &str = "
    CREATE TYPE state AS ENUM ('SENT', 'SETTLED', 'BOUNCED');
    CREATE TABLE transfers (id uuid PRIMARY KEY, invoice bigint NOT NULL, idem text UNIQUE, total numeric(12, 2) NOT NULL, ccy char(3) NOT NULL,
      state state NOT NULL, bank_ref text, made timestamp NOT NULL);
    INSERT INTO transfers
    SELECT ('00000000-0000-0000-0000-' || lpad(g::text, 12, '0'))::uuid, g, 'k' || g, 10.5, 'EUR',
      (CASE WHEN g <= 3 THEN 'SENT' WHEN g = 4 THEN 'BOUNCED' ELSE 'SETTLED' END)::state,
      'b' || g, (now() AT TIME ZONE 'Asia/Jakarta') - interval '1 hour' * (g - 1)
    FROM generate_series(1, 100) g";

const TRANSFERS_DESCRIBED: &str = r#"
    [schemas.bank.tables.payments]
    from = "shop.transfers"
    id = "id"
    order_id = "invoice"
    amount = "total"
    currency = "ccy"
    status = "state"
    open = ["SENT"]
    succeeded = ["SETTLED"]
    failed = ["BOUNCED"]
    provider_ref = "bank_ref"
    created_at = "made"
    time_zone = "Asia/Jakarta"
    [schemas.bank.tables.idempotency_keys]
    from = "@payments"
    key = "idem"
"#;

#[tokio::test]
async fn a_payments_table_alone_shows_what_is_open_and_how_much() {
    let (mut ground, store) = opened(TRANSFERS, TRANSFERS_DESCRIBED).await;
    let snapshot = checked(&store).await;
    // The one of this minute is not late yet.
    assert_eq!(unknown(&snapshot), (2, "EUR 21.00".to_owned()));
    assert!(
        line(&snapshot).contains("At risk EUR 21.00"),
        "{}",
        line(&snapshot)
    );
    assert_eq!(snapshot.unknown.value().unwrap().len(), 3);
    ground
        .run("UPDATE shop.transfers SET state = 'SETTLED' WHERE state = 'SENT'")
        .await;
    let calm = checked(&store).await;
    assert_eq!(assess(&calm).level, Level::Ok, "{:?}", assess(&calm).alarms);
}

#[tokio::test]
async fn any_id_finds_its_payment_and_the_other_payments_of_its_order() {
    let (mut ground, store) = opened(TRANSFERS, TRANSFERS_DESCRIBED).await;
    ground
        .run("UPDATE shop.transfers SET invoice = 7 WHERE invoice = 8")
        .await;
    for id in ["00000000-0000-0000-0000-000000000007", "k7", "b7"] {
        let found = store
            .search_payments(&SearchTerm::Id(id.to_owned()))
            .await
            .unwrap();
        assert_eq!(found.len(), 1, "{id}");
        assert_eq!(found[0].money, Some(Money::new(1_050, "EUR")), "{id}");
    }
    assert_eq!(
        store
            .search_payments(&SearchTerm::Id("7".to_owned()))
            .await
            .unwrap()
            .len(),
        2,
        "by the order"
    );
    assert_eq!(
        store
            .search_payments(&SearchTerm::Id("not a uuid".to_owned()))
            .await
            .unwrap()
            .len(),
        0
    );
    let id = RecordId::new("payment", "00000000-0000-0000-0000-000000000007");
    let facts = store.load_record_with_history(&id).await.unwrap().unwrap();
    assert_eq!(facts.detail.siblings.len(), 1);
    let case = store.load_support_case(&id).await.unwrap().unwrap();
    assert_eq!(case.payments.unwrap().len(), 2);
    let snapshot = audited(&store).await;
    assert!(
        alarms(&snapshot).contains("rule I1 "),
        "an order paid twice: {}",
        alarms(&snapshot)
    );
}

#[tokio::test]
async fn a_word_that_no_state_names_is_not_known() {
    let (mut ground, store) = opened(TRANSFERS, TRANSFERS_DESCRIBED).await;
    ground
        .run("ALTER TYPE shop.state ADD VALUE 'ON_HOLD'")
        .await;
    ground
        .run("UPDATE shop.transfers SET state = 'ON_HOLD', made = now() AT TIME ZONE 'Asia/Jakarta' WHERE invoice < 4")
        .await;
    let snapshot = checked(&store).await;
    assert_eq!(
        assess(&snapshot).level,
        Level::NotKnown,
        "{:?}",
        assess(&snapshot).alarms
    );
}

#[tokio::test]
async fn a_state_may_be_a_condition_and_an_order_may_be_paid_several_times() {
    let tables = "
        CREATE TABLE charge (id serial PRIMARY KEY, subscription int, cents int, captured_at timestamptz, canceled_at timestamptz, created timestamptz);
        INSERT INTO charge (subscription, cents, captured_at, created) SELECT 1, 999, now(), now() - interval '30 days' * g FROM generate_series(1, 12) g;
        INSERT INTO charge (subscription, cents, created) VALUES (2, 500, now() - interval '2 days')";
    let described = r#"
        [schemas.shop.tables.payments]
        from = "shop.charge"
        id = "id"
        order_id = "subscription"
        order_paid = "several"
        amount = "cents"
        currency = { value = "USD" }
        open = { where = "captured_at IS NULL AND canceled_at IS NULL" }
        succeeded = { where = "captured_at IS NOT NULL" }
        failed = { where = "canceled_at IS NOT NULL" }
        created_at = "created"
    "#;
    let (_ground, store) = opened(tables, described).await;
    let snapshot = audited(&store).await;
    assert_eq!(unknown(&snapshot), (1, "USD 5.00".to_owned()));
    assert!(
        !alarms(&snapshot).contains("rule I1 "),
        "renewals are no double charge: {}",
        alarms(&snapshot)
    );
}

#[tokio::test]
async fn a_table_of_keys_alone_shows_the_stuck_ones_and_can_be_good() {
    let tables = "
        CREATE TABLE requests (who uuid, token varchar(80), answer jsonb, taken timestamptz NOT NULL, PRIMARY KEY (who, token));
        INSERT INTO requests SELECT '00000000-0000-4000-8000-000000000001', 'k-' || g, CASE WHEN g > 2 THEN '{}'::jsonb END, now() - interval '1 hour' * g
        FROM generate_series(0, 9) g";
    let described = r#"
        [schemas.api.tables.idempotency_keys]
        from = "shop.requests"
        scope = "who"
        key = "token"
        in_progress = { where = "answer IS NULL" }
        done = { where = "answer IS NOT NULL" }
        created_at = "taken"
    "#;
    let (mut ground, store) = opened(tables, described).await;
    let snapshot = checked(&store).await;
    assert_eq!(
        snapshot
            .signal_count(Signal::Stuck)
            .unwrap()
            .count
            .lower_bound(),
        2,
        "one of the three is young"
    );
    let stuck = snapshot.stuck.value().unwrap();
    let facts = store
        .load_record_with_history(&stuck[0].id)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(facts.detail.record.version, stuck[0].version);
    assert!(snapshot.signals_off[&Signal::Unknown].contains("no table of payments is mapped"));
    assert!(
        !assess(&snapshot)
            .waiting
            .unwrap()
            .consequence
            .as_ref()
            .unwrap()
            .to_string()
            .contains("older")
    );
    ground
        .run("UPDATE shop.requests SET taken = taken - interval '3 days' WHERE token = 'k-2'")
        .await;
    assert!(
        assess(&checked(&store).await)
            .waiting
            .unwrap()
            .consequence
            .as_ref()
            .unwrap()
            .to_string()
            .ends_with("Some are older than a day.")
    );
    ground.run("UPDATE shop.requests SET answer = '{}'").await;
    let calm = checked(&store).await;
    assert_eq!(assess(&calm).level, Level::Ok, "{:?}", assess(&calm).alarms);
}

#[tokio::test]
async fn a_column_that_is_not_there_is_named_with_its_line() {
    let described = TRANSFERS_DESCRIBED.replace(r#"amount = "total""#, r#"amount = "totl""#);
    let (_ground, store) = opened(TRANSFERS, &described).await;
    let output = store.connect().await.unwrap_err().to_string();
    assert!(
        output.contains("unstuck.toml:6")
            && output.contains("totl")
            && output.contains("are id, invoice"),
        "{output}"
    );
}

#[tokio::test]
async fn a_description_can_not_change_anything() {
    for evil in [
        "true); DELETE FROM shop.transfers; --",
        "\"pg_sleep\"(10) IS NULL",
        "id IN (SELECT pg_catalog.lo_create(1))",
        "shop.evil() IS NULL",
    ] {
        let described = TRANSFERS_DESCRIBED.replace(
            r#"open = ["SENT"]"#,
            &format!("open = {{ where = {} }}", serde_json::json!(evil)),
        );
        let function = "CREATE FUNCTION evil() RETURNS int LANGUAGE sql AS 'SELECT 1';";
        let (_ground, store) = opened(&format!("{function}{TRANSFERS}"), &described).await;
        let output = store.connect().await.unwrap_err().to_string();
        assert!(
            output.contains(
                "unstuck.toml:9: open in [schemas.bank.tables.payments], at line 1, column"
            ),
            "{output}"
        );
        assert!(
            output.contains("; is not supported") || output.contains("is volatile"),
            "{output}"
        );
    }
}

/// The gate refuses what the catalogue calls volatile: so everything that acts must be called so.
#[tokio::test]
async fn the_server_calls_every_function_volatile_that_acts_waits_or_reaches_out() {
    let mut ground = Ground::new(Tables::Installed).await;
    let others = "SELECT coalesce(string_agg(DISTINCT f.proname::text, ' '), '') FROM pg_proc f WHERE f.provolatile <> 'v' AND \
        (f.pronamespace = 'unstuck'::regnamespace AND f.proname LIKE 'do\\_%' OR f.proname ~ '^(lo_(unlink|import|export|create|put|from_bytea)|\
        set_config|(next|set|last|curr)val|pg_(terminate_backend|cancel_backend|sleep.*|.*advisory.*|read_.*file|ls_.*|stat_file|notify|\
        reload_conf|rotate_logfile|switch_wal|create_restore_point|promote|logical_emit_message|replication_origin_create|export_snapshot|\
        stat_reset.*|drop_replication_slot|log_backend_memory_contexts)|query_to_xml.*|ts_stat|setseed|random|clock_timestamp|\
        brin_summarize.*|gin_clean_pending_list)$')";
    assert_eq!(ground.text(others).await, "");
}

#[tokio::test]
async fn an_open_payment_from_the_future_or_without_a_time_is_never_good() {
    for made in ["now() + interval '1 day'", "NULL"] {
        let (mut ground, store) = opened(
            &TRANSFERS.replace("timestamp NOT NULL", "timestamp"),
            TRANSFERS_DESCRIBED,
        )
        .await;
        ground
            .run(&format!(
                "UPDATE shop.transfers SET made = {made} WHERE state = 'SENT'"
            ))
            .await;
        let snapshot = checked(&store).await;
        assert_eq!(assess(&snapshot).level, Level::NotKnown, "{made}");
        assert_eq!(
            snapshot
                .rules
                .iter()
                .find(|report| report.rule.id == "I16")
                .unwrap()
                .violations()
                .len(),
            3
        );
    }
}

#[tokio::test]
async fn only_an_index_that_refuses_every_breach_proves_a_rule() {
    for (index, proves) in [
        ("(invoice) WHERE state = 'SETTLED'", "I1"),
        ("(invoice)", "I1"),
        ("(bank_ref) WHERE bank_ref IS NOT NULL", "I4"),
        ("(invoice) WHERE state = 'SENT'", ""),
        ("(invoice) WHERE state = 'SETTLED' AND total > 5", ""),
        ("(invoice, bank_ref)", ""),
        ("(invoice); CREATE TABLE older () INHERITS (transfers)", ""),
    ] {
        let tables = format!("{TRANSFERS}; CREATE UNIQUE INDEX ON transfers {index}");
        let (_ground, store) = opened(&tables, TRANSFERS_DESCRIBED).await;
        let mut rules = checked(&store).await.rules;
        rules.retain(|report| {
            matches!(
                report.state,
                RuleState::Holds {
                    reach: RuleCheckCoverage::Index(_),
                    ..
                }
            )
        });
        assert_eq!(
            rules
                .into_iter()
                .map(|report| report.rule.id)
                .collect::<String>(),
            proves,
            "{index}"
        );
    }
}

#[tokio::test]
async fn card_digits_and_an_e_mail_address_give_candidates() {
    let (mut ground, _) = opened(TRANSFERS, TRANSFERS_DESCRIBED).await;
    ground
        .run("ALTER TABLE shop.transfers ADD mail text, ADD tail text")
        .await;
    ground
        .run("UPDATE shop.transfers SET mail = 'Ada@Example.org', tail = '4242' WHERE invoice = 7")
        .await;
    ground
        .run("UPDATE shop.transfers SET invoice = 4242 WHERE invoice = 9")
        .await;
    let described = TRANSFERS_DESCRIBED.replace(
        "time_zone",
        "email = \"mail\"\ncard_last4 = \"tail\"\ntime_zone",
    );
    let place = Place::new()
        .with("UNSTUCK_DATABASE_URL", &ground.url())
        .file("unstuck.toml", &described);
    let reported = |text: &str| {
        let ran = place.run(&["triage", text]);
        ran.output + &ran.complained
    };
    for (text, by) in [
        ("ada@example.org", "e-mail"),
        ("Charged twice! Regards, Ada <ADA@example.org>.", "e-mail"),
        ("my card ending in 4242, EUR 10.50", "last four digits"),
        ("card number 4242", "last four digits"),
        ("**** **** **** 4242", "last four digits"),
        ("xxxx-4242", "last four digits"),
    ] {
        let reported = reported(text);
        assert!(
            reported.contains("1 candidate found")
                && reported.contains("order 7,")
                && reported.contains(by),
            "{text}: {reported}"
        );
    }
    assert!(
        reported("card 4242, EUR 99.00").contains("Nothing was found"),
        "another amount is somebody else's"
    );
    let named = reported("order 4242, from ada@example.org");
    assert!(
        named.contains("4242")
            && !named.contains("candidate")
            && !named.contains("Nothing was found"),
        "{named}"
    );
}

#[tokio::test]
async fn a_distant_database_has_short_lists_and_whole_counts_until_somebody_opens_it() {
    let (_ground, store) = opened(&TRANSFERS.replace("g <= 3", "true"), TRANSFERS_DESCRIBED).await;
    for (attention, listed) in [
        (OperatorAttentionLevel::Distant, 50),
        (OperatorAttentionLevel::Close, 100),
    ] {
        store.set_user_attention_level(attention);
        let snapshot = checked(&store).await;
        assert_eq!(
            (
                unknown(&snapshot).0,
                snapshot.unknown.value().unwrap().len()
            ),
            (99, listed)
        );
    }
}

#[tokio::test]
async fn a_case_says_that_a_payment_without_an_id_cannot_be_read() {
    let tables = "CREATE TABLE payments (id text, order_id text, state text, made timestamptz);
        INSERT INTO payments VALUES ('pay_1', 'A1', 'paid', now()), (NULL, 'A1', 'paid', now())";
    let described = r#"
        [schemas.shop.tables.payments]
        from = "shop.payments"
        id = "id"
        order_id = "order_id"
        status = "state"
        succeeded = ["paid"]
        created_at = "made"
    "#;
    let (_ground, store) = opened(tables, described).await;
    let id = RecordId::new("payment", "pay_1");
    let case = store.load_support_case(&id).await.unwrap().unwrap();
    assert_eq!(case.payments.unwrap().len(), 1);
    assert!(
        case.cut
            .concat()
            .contains("a row of payment cannot be read"),
        "{:?}",
        case.cut
    );
}

#[tokio::test]
async fn a_ticket_has_the_right_amount_where_no_payment_is_ever_open_and_a_key_alone_is_not_known()
{
    let keys = "from = \"shop.transfers\"\ncreated_at = \"made\"";
    let described = TRANSFERS_DESCRIBED
        .replace(r#"open = ["SENT"]"#, "")
        .replace(r#"from = "@payments""#, keys);
    let (ground, store) = opened(TRANSFERS, &described).await;
    let case = store
        .load_support_case(&RecordId::new(
            "payment",
            "00000000-0000-0000-0000-000000000007",
        ))
        .await
        .unwrap()
        .unwrap();
    assert_eq!(case.payments.unwrap()[0].money().unwrap().minor, 1_050);
    let place = Place::new()
        .with("UNSTUCK_DATABASE_URL", &ground.url())
        .file("unstuck.toml", &described);
    let ran = place.run(&["triage", "k7"]);
    assert!(
        ran.code == 3 && ran.output.contains("? NOT KNOWN  The available data"),
        "{ran:?}"
    );
}
