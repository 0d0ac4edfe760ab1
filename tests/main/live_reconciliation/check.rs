//! `check`, `findings` and `acknowledge` as the real binary.

use serde_json::{Value, json};
use sqlx::ConnectOptions as _;

use super::{HOUR, MAPPING, Shop};
use crate::support::command::{Place, Ran};
use crate::support::stripe::Fault;

pub(super) const ACKNOWLEDGE: [&str; 4] = [
    "--reason",
    "paid back in cash at the door",
    "--ticket",
    "INC-7",
];

impl Shop {
    pub(super) fn machine(&self, policy: &str) -> Place {
        let configuration = format!(
            "[environments.shop]\nkind = 'staging'\n[policy]\n{policy}\n[providers.stripe]\nbase_url = '{}'\n{MAPPING}",
            self.stripe.url()
        );
        Place::new()
            .file("unstuck.toml", &configuration)
            .with("UNSTUCK_DATABASE_URL", &self.ground.url())
            .with("UNSTUCK_STRIPE_KEY", "rk_test_1")
    }

    /// Installs schema `unstuck`, and returns a machine with an operator's login.
    pub(super) async fn operators_machine(&mut self) -> Place {
        self.operators_machine_with("").await
    }

    /// `tables` has further tables of the configuration.
    pub(super) async fn operators_machine_with(&mut self, tables: &str) -> Place {
        let owner = self.ground.database.admin_options().to_url_lossy();
        let installer = self
            .machine(tables)
            .with("UNSTUCK_INSTALL_DATABASE_URL", owner.as_str());
        let words = [
            "install",
            "--apply",
            "--kind",
            "staging",
            "--environment",
            "shop",
        ];
        let installed = installer.run(&words);
        assert_eq!(installed.code, 0, "{installed:?}");
        let role = "SELECT replace(pg_get_userbyid(proowner)::text, 'definer', 'operator') FROM pg_proc WHERE proname = 'do_acknowledge'";
        let role = self.ground.text(role).await;
        let database = &mut self.ground.database;
        let login = database.create_login("dana", &[&role]).await.unwrap();
        let url = database.login_options(&login).to_url_lossy();
        self.machine(tables)
            .with("UNSTUCK_DATABASE_URL", url.as_str())
    }
}

#[track_caller]
pub(super) fn run(place: &Place, words: &[&str], code: i32) -> Ran {
    let ran = tokio::task::block_in_place(|| place.run(words));
    assert_eq!(ran.code, code, "{ran:?}");
    ran
}

#[track_caller]
pub(super) fn check(place: &Place, code: i32) -> Value {
    serde_json::from_str(&run(place, &["check", "--json"], code).output).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_debit_raises_an_alarm_once_its_plan_asks_for_a_person() {
    let mut shop = Shop::open().await;
    for (order, ago) in [(10, 50 * HOUR), (11, HOUR)] {
        shop.row(order, &format!("pi_{order}"), "open", ago).await;
        shop.pay(&order.to_string(), Some(order), ago);
        shop.stripe.set_processing(&order.to_string());
    }
    let place = shop.machine("last_send_after = '1m'");
    let text = std::fs::read_to_string(place.path().join("unstuck.toml")).unwrap();
    let limited = text.replace(
        "[providers.stripe]",
        "[providers.stripe]\nescalate_after = '2d'",
    );
    let place = place.file("unstuck.toml", &limited);

    let checked = check(&place, 2);
    assert_eq!(checked["not_at_risk"]["processing"], 1);
    assert_eq!(checked["at_risk"]["money"][0]["minor"], 500);
    let plan = run(&place, &["resume", "--all"], 1).output;
    assert!(plan.contains("1 need a person, 1 must wait"), "{plan}");
}

#[tokio::test(flavor = "multi_thread")]
async fn abandoned_payments_have_their_own_count_and_no_alarm() {
    let mut shop = Shop::open().await;
    shop.row(10, "pi_10", "open", HOUR).await;
    shop.start_checkout("10", Some(10), HOUR);
    shop.row(11, "", "open", HOUR).await;
    shop.pay("11", Some(11), HOUR);
    shop.stripe.decline("11");
    shop.row(12, "", "open", 200 * HOUR).await;
    shop.row(13, "pi_13", "open", HOUR).await;
    shop.pay("13", Some(13), HOUR);
    shop.stripe.set_processing("13");
    shop.row(14, "", "open", HOUR).await;
    shop.set(14, "method = 'banktransfer'").await;
    let place = shop.machine("");
    let first = check(&place, 0);
    assert_eq!(
        first["not_at_risk"],
        json!({"abandoned": 3, "abandoned_money": [{"currency": "EUR", "minor": 1500}], "processing": 1, "offline": 1, "acknowledged": 0, "unproven": 0})
    );
    assert_eq!(first["at_risk"]["money"], json!([]));
    assert!(
        first["line"]
            .as_str()
            .unwrap()
            .contains("stripe: last 72 h compared")
    );

    shop.stripe.take_requests();
    let metrics = run(&place, &["check", "--format", "prometheus"], 0).output;
    assert!(metrics.contains("unstuck_open_not_at_risk{kind=\"abandoned\"} 3"));
    assert!(metrics.contains("unstuck_signal_rows{signal=\"unknown\"} 0"));
    assert_eq!(shop.stripe.take_requests(), 0, "the first run is continued");

    // Without a provider's response they count as before.
    shop.stripe.set_fault(Some(Fault::Outage));
    let blind = check(&shop.machine(""), 2);
    assert_eq!(blind["not_at_risk"], Value::Null);
    assert_eq!(blind["at_risk"]["money"][0]["minor"], 2_500);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_payment_that_may_have_money_is_not_abandoned() {
    let mut shop = Shop::open().await;
    // It was paid before the window.
    shop.row(10, "", "open", 200 * HOUR).await;
    shop.pay("10", Some(10), 150 * HOUR);
    // An old charge without any id may be its own.
    shop.row(11, "", "open", 400 * HOUR).await;
    shop.pay("unnamed", None, 400 * HOUR);
    shop.row(12, "pi_of_another_account", "open", HOUR).await;
    shop.row(13, "", "open", HOUR).await;
    shop.set(13, "method = 'adyen'").await;
    shop.row(14, "", "open", HOUR).await;
    let answer = check(&shop.machine(""), 2);
    assert_eq!(answer["not_at_risk"]["abandoned"], 1);
    assert_eq!(answer["at_risk"]["money"][0]["minor"], 2_000);
    let findings = answer["live_reconciliation"][0]["findings"]
        .as_array()
        .unwrap();
    let charges: Vec<&Value> = findings.iter().map(|one| &one["charge"]).collect();
    assert_eq!(charges, ["pi_10"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_calibration_or_key_nothing_is_ok() {
    let shop = Shop::open().await;
    shop.stripe.set_objects(Vec::new());
    let place = shop.machine("");
    let answer = check(&place, 3);
    assert_eq!(
        answer["live_reconciliation"][0]["calibration"]["state"],
        "failed"
    );
    assert_eq!(answer["live_reconciliation"][0]["to"], Value::Null);
    let without_key = run(&place.with("UNSTUCK_STRIPE_KEY", ""), &["check"], 3);
    assert!(
        without_key.output.contains("UNSTUCK_STRIPE_KEY"),
        "{without_key:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_leaves_out_the_charges_of_other_applications() {
    let mut shop = Shop::open().await;
    // Its order id is in use in our shop too.
    shop.pay("other", None, HOUR);
    let metadata = json!({"metadata": {"order_id": "ord-1", "app": "billing-eu"}});
    shop.stripe.change_both("other", &metadata);
    let place = shop.machine("");
    check(&place, 2);
    let path = place.path().join("unstuck.toml");
    let filter = "[policy]\ncompare_except = { 'metadata.app' = ['pos', 'billing*'] }";
    let filtered = std::fs::read_to_string(&path)
        .unwrap()
        .replace("[policy]", filter);
    std::fs::write(path, filtered).unwrap();
    check(&place, 0);

    // A charge that a row stores is compared, whatever the filter says.
    shop.set(1, "cents = 1").await;
    let answer = check(
        &shop.machine("compare_only = { 'metadata.app' = 'shop' }"),
        2,
    );
    assert_eq!(answer["live_reconciliation"][0]["open"], 1);
    let why = answer["live_reconciliation"][0]["why"].as_str().unwrap();
    assert!(why.contains("Correct `compare_only`"), "{why}");
    let wrong = run(
        &shop.machine("compare_only = { metadata.app = 'shop' }"),
        &["check"],
        3,
    );
    assert!(wrong.complained.contains("in quotes"), "{wrong:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_file_is_private_and_a_damaged_one_is_replaced() {
    use std::os::unix::fs::PermissionsExt as _;

    let shop = Shop::open().await;
    let place = shop.machine("");
    check(&place, 0);
    let files = std::fs::read_dir(place.path().join(".local/state/unstuck/live")).unwrap();
    let file = files
        .map(|entry| entry.unwrap().path())
        .find(|path| path.is_file())
        .unwrap();
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o077, 0);
    let stored = std::fs::read_to_string(&file).unwrap();
    assert!(
        !stored.contains("rk_test_1") && !stored.contains("pi_1"),
        "{stored}"
    );

    shop.pay("lost", None, HOUR);
    std::fs::write(&file, "{").unwrap();
    check(&place, 2);
    shop.stripe.take_requests();
    check(&place.with("UNSTUCK_STRIPE_KEY", "rk_test_2"), 2);
    assert!(shop.stripe.take_requests() > 0, "another key starts anew");

    let homeless = run(&shop.machine("").with("HOME", ""), &["check"], 2);
    assert!(
        homeless.output.contains("Set XDG_STATE_HOME"),
        "{homeless:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acknowledged_finding_leaves_the_alarm_until_it_gets_worse() {
    let mut shop = Shop::open().await;
    shop.stripe.refund("1", 100);
    let words = [&["acknowledge", "pi_1", "--act"], &ACKNOWLEDGE[..]].concat();
    let not_installed = run(&shop.machine(""), &words, 1);
    assert!(
        not_installed.complained.contains("unstuck install"),
        "{not_installed:?}"
    );

    let place = shop.operators_machine().await;
    check(&place, 1);
    assert!(
        run(&place, &["findings"], 1)
            .output
            .contains("P4 stripe pi_1")
    );
    assert!(
        !place.path().join(".local").exists(),
        "the database has the state"
    );
    run(
        &place,
        &[&["acknowledge", "pi_1"], &ACKNOWLEDGE[..]].concat(),
        1,
    );
    run(
        &place,
        &[&["acknowledge", "pi_2", "--act"], &ACKNOWLEDGE[..]].concat(),
        1,
    );
    run(
        &place,
        &[
            "acknowledge",
            "pi_1",
            "--act",
            "--reason",
            "ok",
            "--ticket",
            "INC-7",
        ],
        1,
    );
    assert_eq!(
        check(&place, 1)["live_reconciliation"][0]["acknowledged"],
        0
    );

    run(&place, &words, 0);
    assert_eq!(
        check(&place, 0)["live_reconciliation"][0]["acknowledged"],
        1
    );
    run(&place, &["findings"], 0);
    run(&place, &["audit", "verify"], 0);
    let logged = "SELECT concat_ws('|', operator, reason, ticket, detail) FROM unstuck.action_log WHERE action = 'acknowledge' AND result = 'done'";
    let logged = shop.ground.text(logged).await;
    assert!(
        logged.starts_with("dana|paid back in cash at the door|INC-7|stripe pi_1"),
        "{logged}"
    );

    shop.stripe.refund("1", 500);
    let due = "UPDATE unstuck.live_state SET state = jsonb_set(state, '{round_at}', to_jsonb(now() - interval '1 hour'))";
    shop.ground.run(due).await;
    check(&place, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_mismatch_of_a_settlement_report_counts_until_it_is_acknowledged() {
    let mut shop = Shop::open().await;
    let report = "ref,type,amount,currency,at\npi_old,charge,5.00,EUR,2020-01-05T10:00:00Z\n";
    let place = shop.operators_machine().await.file("report.csv", report);
    run(
        &place,
        &[
            "reconcile",
            "--provider",
            "generic",
            "--name",
            "stripe",
            "report.csv",
        ],
        1,
    );
    assert_eq!(check(&place, 2)["alarms"][0]["key"], "shop/settlement");
    run(
        &place,
        &[&["acknowledge", "rb_1", "--act"], &ACKNOWLEDGE[..]].concat(),
        0,
    );
    check(&place, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_key_can_come_from_a_file_or_a_command() {
    let shop = Shop::open().await;
    let machine = |setting: &str| {
        let place = shop
            .machine("")
            .with("UNSTUCK_STRIPE_KEY", "")
            .file("key", "rk_test_1\n");
        let configuration = std::fs::read_to_string(place.path().join("unstuck.toml")).unwrap();
        place.file(
            "unstuck.toml",
            &configuration.replace("base_url", &format!("{setting}\nbase_url")),
        )
    };
    check(&machine("secret_file = 'key'"), 0);
    check(&machine("secret_command = '/bin/cat key'"), 0);
    check(
        &machine("secret_file = 'none'").with("UNSTUCK_STRIPE_KEY", "rk_test_1"),
        0,
    );
    for (setting, expected) in [
        ("secret_file = 'none'", "none cannot be read"),
        ("secret_file = 'large'", "larger than 64 KiB"),
        ("secret_command = '/bin/false'", "secret_command failed"),
        (
            "secret_command = '/usr/bin/yes'",
            "printed more than 64 KiB",
        ),
        (
            "secret_file = 'key'\nsecret_command = '/bin/true'",
            "not both",
        ),
    ] {
        let place = machine(setting).file("large", &"k".repeat(70_000));
        let ran = run(&place, &["check"], 3);
        assert!(format!("{ran:?}").contains(expected), "{ran:?}");
    }
    let strong = run(
        &machine("secret_file = 'key'").file("key", "sk_live_12345"),
        &["check"],
        3,
    );
    assert!(
        strong.output.contains("read-only key") && !strong.output.contains("12345"),
        "{strong:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pasted_message_stays_out_of_every_export() {
    let shop = Shop::open().await;
    let place = shop.machine("");
    let message = "My order ord-3 was charged twice. Erika Beispiel, Lindenweg 3";
    for form in ["--json", "--md", "--svg"] {
        let file = format!("case{form}.json");
        let ran = place.run(&["triage", message, "--lookup", form, "--export", &file]);
        let bundle = std::fs::read_to_string(place.path().join(file)).unwrap();
        for text in [&ran.output, &bundle] {
            assert!(text.contains("ord-3"), "{text}");
            assert!(
                !text.contains("Erika") && !text.contains("Lindenweg"),
                "{text}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_orders_second_charge_is_refunded_only_where_the_mapping_says_that_it_is_paid_once() {
    let shop = Shop::open().await;
    shop.pay("extra", Some(3), 300);
    let stated = shop.machine("");
    let text = std::fs::read_to_string(stated.path().join("unstuck.toml")).unwrap();
    let unstated = text.replace("order_paid = \"once\"\n", "");
    let unstated = stated.copy().file("unstuck.toml", &unstated);
    let words = ["triage", "ord-3", "--lookup", "--json"];

    let ticket = unstated.run(&words).json();
    assert_eq!(ticket["give_back"], json!([]));
    assert!(ticket.to_string().contains("write order_paid"), "{ticket}");
    assert_ne!(stated.run(&words).json()["give_back"], json!([]));
}
