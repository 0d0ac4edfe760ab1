//! What `init` turns on, and where the result of a rehearsal is shown.

use serde_json::Value;
use sqlx::ConnectOptions as _;

use super::{MAPPING, Shop, rehearse};
use crate::main::init::conversation::{TURN_ON, set_up_resuming};
use crate::main::init::own_way::{HOW, with_editor};
use crate::main::init::recovery::{assert_has_lines, configuration};

fn plan(shop: &Shop) -> Value {
    let ran = shop.place.run(&["resume", "key", "request-8", "--json"]);
    serde_json::from_str(&ran.output).unwrap_or_else(|_| panic!("{ran:?}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn init_learns_everything_that_the_service_writes() {
    let shop = Shop::start("").await;
    shop.configure("");
    let ran = shop.place.run(&["init", "--yes", "--finish"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_has_lines(
        &configuration(&shop.place),
        r#"
        provider_key = { template = "pay:acme:{key}" }
        lease_until = "expires_at"
        expires_at = "expires_at"
        card_last4 = "card_last4"
        worker_life = "30m"
        payments = { status = "succeeded", charge_id = "{ref}", lock_version = { sql = "lock_version + 1" } }
        orders = { status = "paid", paid_on = "{now}" }
        insert.outbox = { payment_id = "{payment}", event_type = "payment.succeeded" }"#,
    );
    assert_eq!(plan(&shop)["rehearsal"]["state"], "agreed");
    assert_eq!(plan(&shop)["steps"][0]["retry"], "stored_response");
    let (code, report) = rehearse(&shop.place);
    assert_eq!(
        (code, &report["steps"]["fail"]["rows_compared"]),
        (0, &1.into()),
        "{report}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_provider_key_is_tried_unless_a_known_charge_shows_it() {
    let without_ids = "UPDATE idempotency_records SET key = 'pay:acme:' || key, response_body = '';
        UPDATE payments SET idempotency_key = 'pay:acme:' || idempotency_key;
        ALTER TABLE payments DROP charge_id";
    let shop = Shop::start(without_ids).await;
    shop.configure("");
    let ran = shop.place.run(&["init", "--yes"]);
    let text = configuration(&shop.place);
    assert!(text.contains("\n# provider_key ="), "{ran:?}\n{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_step_with_a_value_that_no_rule_gives_stays_off() {
    let receipts = "ALTER TABLE payments ADD receipt text; UPDATE payments SET receipt = md5(id::text) WHERE status = 'succeeded'";
    let shop = Shop::start(receipts).await;
    shop.configure("");
    let ran = shop.place.run(&["init", "--yes", "--finish"]);
    assert_eq!(ran.code, 1, "{ran:?}");
    let text = configuration(&shop.place);
    assert!(
        text.lines()
            .all(|line| line.starts_with('#') || !line.contains(".finish")),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_person_turns_finish_on_or_calls_a_worker_guarded() {
    let shop = Shop::start("").await;
    shop.configure("");
    let ran = set_up_resuming(&shop.place, &[]);
    for condition in ["Answer yes only if", "deleted rows, e-mails"] {
        assert!(ran.output.contains(condition), "{ran:?}");
    }
    assert!(!configuration(&shop.place).contains("finish"));

    let ran = set_up_resuming(
        &shop.place,
        &[
            TURN_ON,
            ("How long can a worker", "soon"),
            ("its unit", "guarded"),
        ],
    );
    let text = configuration(&shop.place);
    assert_has_lines(&text, "late_worker = \"guarded\"");
    assert!(text.contains("finish.adopt]"), "{ran:?}\n{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_result_is_outdated_by_a_changed_setting_and_not_by_a_comment() {
    let shop = Shop::start("").await;
    let state = |text: &str| {
        shop.configure(text);
        plan(&shop)["rehearsal"]["state"].clone()
    };
    assert_eq!(state(MAPPING), "never_run");
    let before = shop.place.run(&["doctor"]).code;
    rehearse(&shop.place);
    assert_eq!(state(&format!("# ours\n{MAPPING}")), "agreed");
    assert_eq!(state(&format!("settle = '3m'\n{MAPPING}")), "outdated");
    assert_eq!(state(&MAPPING.replace("pay:acme", "pay")), "outdated");
    let wrong = MAPPING.replace("= 201", "= 200");
    assert_eq!(state(&wrong), "outdated");
    rehearse(&shop.place);
    assert_eq!(state(&wrong), "differs");

    let doctor = shop.place.run(&["doctor"]);
    assert!(doctor.output.contains("rehearsal: 1 of 7"), "{doctor:?}");
    assert_eq!(doctor.code, before);
    let script = shop.place.run(&["install", "--print"]);
    assert!(
        script.code == 0 && script.complained.contains("1 of 7"),
        "{script:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unmapped_store_of_keys_is_named_until_it_is_ignored() {
    let tables =
        "CREATE TABLE api_cache (cache_key text PRIMARY KEY, value text, expires timestamptz);
        CREATE TABLE sessions (session_key text PRIMARY KEY, data text, expires timestamptz)";
    let shop = Shop::start(tables).await;
    shop.configure(MAPPING);
    assert_eq!(
        plan(&shop)["unmapped_key_stores"],
        serde_json::json!(["public.api_cache"])
    );
    assert!(
        shop.place
            .run(&["doctor"])
            .output
            .contains("public.api_cache")
    );
    shop.configure(&format!(
        "[schemas.shop]\nignored_tables = ['api_cache']\n{MAPPING}"
    ));
    assert_eq!(plan(&shop)["unmapped_key_stores"], serde_json::json!([]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_login_that_could_read_before_the_install_still_can() {
    let mut shop = Shop::start("").await;
    shop.configure(MAPPING);
    let login = shop.database.create_login("support", &[]).await.unwrap();
    let owner = shop.database.admin_options();
    let grant = format!(
        "GRANT SELECT ON ALL TABLES IN SCHEMA public, unstuck_lab TO {0}; GRANT USAGE ON SCHEMA unstuck_lab TO {0}",
        demo::sql::quote_identifier(&login.name)
    );
    demo::sql::execute_script(&mut owner.connect().await.unwrap(), &grant)
        .await
        .unwrap();
    let place = shop
        .place
        .with(
            "UNSTUCK_DATABASE_URL",
            shop.database.login_options(&login).to_url_lossy().as_str(),
        )
        .with(
            "UNSTUCK_INSTALL_DATABASE_URL",
            owner.to_url_lossy().as_str(),
        );
    let installed = place.run(&[
        "install",
        "--apply",
        "--kind",
        "staging",
        "--environment",
        "staging",
    ]);
    assert_eq!(installed.code, 0, "{installed:?}");
    let ran = place.run(&["triage", "108", "--lookup", "--json"]);
    let answer: Value = serde_json::from_str(&ran.output).unwrap();
    assert_eq!(answer["verdict"], "paid_not_recorded", "{ran:?}");
    assert_eq!(rehearse(&place).0, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shared_key_is_the_link_although_both_rows_store_the_charge() {
    let renamed = "ALTER TABLE idempotency_records ADD charge_id text;
        UPDATE idempotency_records SET charge_id = p.charge_id FROM payments p WHERE p.idempotency_key = key;
        ALTER TABLE idempotency_records RENAME key TO request_key;
        ALTER TABLE payments RENAME idempotency_key TO request_key";
    let shop = Shop::start(renamed).await;
    shop.configure("");
    shop.place.run(&["init", "--yes"]);
    assert_has_lines(
        &configuration(&shop.place),
        r#"record = { key = "request_key" }"#,
    );
}

const PREFIXED: &str = "UPDATE idempotency_records SET key = 'POST:/payments:' || key";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn init_learns_the_prefix_of_the_stored_keys_and_warns_about_expired_ones() {
    let shop = Shop::start(PREFIXED).await;
    shop.configure("");
    let ran = shop.place.run(&["init", "--yes", "--finish"]);
    assert_has_lines(
        &configuration(&shop.place),
        r#"record = { key = { sql = "'POST:/payments:' || idempotency_key" } }"#,
    );
    assert!(ran.output.contains("have expired (2 of"), "{ran:?}");
    let (_, report) = rehearse(&shop.place);
    assert!(!super::columns(&report).contains(&"record"), "{report}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_that_matches_no_row_is_named_with_its_line() {
    let shop = Shop::start(PREFIXED).await;
    shop.configure(MAPPING);
    let text = configuration(&shop.place);
    let line = text.lines().position(|line| line.starts_with("record ="));
    let place = format!("unstuck.toml:{}", line.unwrap() + 1);
    for command in [&["rehearse"][..], &["doctor"], &["init", "--yes"]] {
        let ran = shop.place.run(command);
        assert!(ran.output.contains(&place), "{command:?}: {ran:?}");
    }
    assert_ne!(rehearse(&shop.place).0, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_value_that_no_rule_gives_is_left_to_a_person_in_the_editor() {
    let hashes = "ALTER TABLE idempotency_records ADD fingerprint text NOT NULL DEFAULT '';
        UPDATE idempotency_records SET fingerprint = md5(key) WHERE status = 'completed'";
    let shop = Shop::start(hashes).await;
    shop.configure("");
    let ran = shop.place.run(&["init", "--yes", "--finish"]);
    assert!(ran.output.contains("fingerprint"), "{ran:?}");
    assert!(!configuration(&shop.place).contains("finish"));

    let editing = with_editor(
        &shop.place,
        r#"sed -i 's/^UPDATE .*records SET /&fingerprint = md5(key), /' "$1""#,
    );
    set_up_resuming(&editing, &[(HOW, "sql")]);
    let written = configuration(&editing);
    for part in ["fingerprint = md5(key)", "response_code = 201"] {
        assert!(written.contains(part), "{written}");
    }
    assert_eq!(rehearse(&editing).0, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_currency_in_lower_case_stays_so_in_the_response() {
    let lower = "UPDATE payments SET currency = 'eur';
        UPDATE idempotency_records SET response_headers = response_headers || '{\"currency\": \"eur\"}' WHERE status = 'completed'";
    let shop = Shop::start(lower).await;
    shop.configure("");
    let ran = shop.place.run(&["init", "--yes", "--finish"]);
    let text = configuration(&shop.place);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(text.contains("currency = \"{currency_lower}\""), "{text}");
}

/// The response repeats the payment's time.
const COPIED_TIME: &str = r#"
    UPDATE payments SET created_at = date_trunc('second', created_at) + interval '1.234567 seconds';
    UPDATE idempotency_records SET
      response_body = CASE WHEN p.status = 'pending' THEN '' ELSE json_build_object('charge', p.charge_id,
        'created_at', to_char(p.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'))::text END
    FROM payments p WHERE p.idempotency_key = key"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn init_keeps_a_time_that_the_response_copies() {
    let shop = Shop::start(COPIED_TIME).await;
    shop.configure("");
    let ran = shop.place.run(&["init", "--yes", "--finish"]);
    let text = configuration(&shop.place);
    assert_eq!(ran.code, 0, "{ran:?}\n{text}");
    assert_eq!(plan(&shop)["steps"][0]["step"], "adopt");

    let wrong = text.replace("{payment.created_at}", "{now}");
    assert_ne!(wrong, text);
    std::fs::write(shop.place.path().join("unstuck.toml"), wrong).unwrap();
    let (code, report) = rehearse(&shop.place);
    assert_eq!(code, 1, "{report}");
    assert!(super::columns(&report).contains(&"response_body"));
}

/// Returns a shop whose first paid payments got another status an hour after their charge.
async fn shop_with_later_status(status: &str, payments: u8) -> Shop {
    let shop = Shop::start(&format!(
        "ALTER TABLE payments ADD updated_at timestamptz;
        UPDATE payments SET updated_at = created_at + interval '2 s';
        UPDATE payments SET status = '{status}', updated_at = created_at + interval '1 hour' WHERE id <= {payments}"
    ))
    .await;
    shop.provider.backdate(120);
    shop.configure("");
    shop
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_later_status_of_the_payments_is_neither_learned_nor_accepted() {
    const FIRST: &str = "\npayments = { status = \"succeeded\"";
    for later in ["shipped", "settled"] {
        let shop = shop_with_later_status(later, 4).await;
        let ran = shop.place.run(&["init", "--yes", "--finish"]);
        let text = configuration(&shop.place);
        assert!(text.contains(FIRST), "{ran:?}\n{text}");

        let wrong = text.replace(FIRST, &FIRST.replace("succeeded", later));
        std::fs::write(shop.place.path().join("unstuck.toml"), wrong).unwrap();
        let (code, report) = rehearse(&shop.place);
        assert_eq!(
            (code, super::columns(&report)),
            (1, vec!["status"]),
            "{report}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn finish_stays_off_if_every_paid_payment_has_shipped() {
    let shop = shop_with_later_status("shipped", 6).await;
    let ran = shop.place.run(&["init", "--yes", "--finish"]);
    assert_eq!(ran.code, 1, "{ran:?}");
    assert!(!configuration(&shop.place).contains("\npayments = {"));
}
