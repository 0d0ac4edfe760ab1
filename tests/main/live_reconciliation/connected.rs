//! A platform's connected accounts, also those that no recent row names.

use std::sync::Arc;
use std::time::Duration;

use engine::account::ProviderAccountContext;
use engine::clock;
use engine::live::{Reconciler, ReconciliationRunMode};
use engine::lookup::LookupPurpose;
use engine::lookup::ask_provider::{ProviderRole, ask_provider_about_payments};
use engine::service_store::ServiceStore;
use payments::ids::{Operator, RecordId};
use payments::query::ProviderLookUpQuery;
use payments::time::Seconds;
use reconcile::{LiveReconciliationStatus, LiveReconciliationSummary, ReconciliationBlindSpot};
use serde_json::{Value, json};

use super::check::{check, run};
use super::{HOUR, MAPPING, Shop, findings, found, reconciler, setup, update};
use crate::support::acting::described;
use crate::support::stripe::{Fault, seconds_ago};

const NONE: [&str; 0] = [];
const HAS_NONE: &str = "connected_accounts = \"none\"";

impl Shop {
    async fn platform(accounts: usize) -> Self {
        let shop = Self::open().await;
        for number in 1..=accounts {
            shop.stripe.connect(&format!("acct_{number}"));
        }
        shop
    }

    fn pay_on(&self, account: &str, name: &str, order: Option<u32>, ago: i64) {
        self.pay(name, order, ago);
        self.stripe.change_both(name, &json!({"account": account}));
    }

    fn unmapped_store(&self) -> Arc<ServiceStore> {
        let mut options = self.ground.options();
        let mapping = MAPPING.replace("provider_account = \"account\"\n", "");
        options.mapping = Some(Arc::new(described(&mapping)));
        Arc::new(ServiceStore::new(options))
    }

    fn unmapped_reconciler(&self) -> Reconciler {
        reconciler(
            &self.stripe,
            vec![("shop".to_owned(), self.unmapped_store())],
        )
    }
}

#[track_caller]
fn why_not_known(summary: &LiveReconciliationSummary) -> &str {
    let LiveReconciliationStatus::NotKnown { why } = &summary.status else {
        panic!("{:?}", summary.status);
    };
    why
}

async fn one_run(reconciler: &mut Reconciler, later: u64) -> LiveReconciliationSummary {
    let now = Seconds(later).after(clock::now().0);
    let mut summaries = reconciler.reconcile_if_due_and_summarise(now).await;
    summaries.remove(0)
}

#[tokio::test]
async fn the_lost_sale_of_a_quiet_seller_is_found_with_and_without_a_mapped_account() {
    let shop = Shop::platform(3).await;
    for mut reconciler in [shop.reconciler(), shop.unmapped_reconciler()] {
        assert_eq!(found(&mut reconciler, 0).await, NONE);
    }
    let mut earlier = shop.reconciler();
    found(&mut earlier, 0).await;
    shop.stripe.connect("acct_new");
    shop.pay_on("acct_new", "lost", None, HOUR);
    for mut reconciler in [shop.reconciler(), shop.unmapped_reconciler(), earlier] {
        for later in [400, 800] {
            assert_eq!(
                found(&mut reconciler, later).await,
                ["pi_lost not_recorded"]
            );
        }
    }
}

#[tokio::test]
async fn the_own_account_of_a_platform_is_compared_without_a_row() {
    let mut shop = Shop::platform(1).await;
    shop.ground.run("UPDATE pays SET account = 'acct_1'").await;
    for order in 1..=5 {
        let account = json!({"account": "acct_1"});
        shop.stripe.change_both(&order.to_string(), &account);
    }
    shop.pay("lost", None, HOUR);
    assert_eq!(
        found(&mut shop.reconciler(), 0).await,
        ["pi_lost not_recorded"]
    );
}

#[tokio::test]
async fn a_transfer_and_a_sellers_own_business_are_no_sales_but_a_debit_is() {
    let mut shop = Shop::platform(2).await;
    shop.sell(10, HOUR).await;
    shop.set(10, "account = 'acct_1'").await;
    shop.stripe.change_both("10", &json!({"account": "acct_1"}));
    let add = |id: &str, account: &str, transfer: Value, application: Value| {
        shop.stripe.add(json!({
            "id": id, "object": "charge", "account": account, "created": seconds_ago(HOUR), "livemode": false,
            "status": "succeeded", "captured": true, "amount": 450, "amount_captured": 450, "amount_refunded": 0,
            "currency": "eur", "metadata": {}, "source_transfer": transfer, "application": application,
        }));
    };
    add("py_busy", "acct_1", json!("tr_1"), json!("ca_1"));
    add("py_quiet", "acct_2", json!("tr_2"), json!("ca_1"));
    add("ch_own", "acct_2", Value::Null, Value::Null);
    assert_eq!(found(&mut shop.reconciler(), 0).await, NONE);
    add("py_debit", "acct_2", Value::Null, json!("ca_1"));
    assert_eq!(
        found(&mut shop.reconciler(), 0).await,
        ["py_debit not_recorded"]
    );
}

#[tokio::test]
async fn a_refund_of_a_quiet_sellers_old_sale_is_found() {
    let mut shop = Shop::platform(1).await;
    shop.sell(10, 20 * 24 * HOUR).await;
    shop.set(10, "account = 'acct_1'").await;
    shop.stripe.change_both("10", &json!({"account": "acct_1"}));
    shop.stripe.refund("10", 500);
    shop.stripe
        .change("re_10_500", &json!({"created": seconds_ago(HOUR)}));
    assert_eq!(found(&mut shop.reconciler(), 0).await, ["pi_10 refunded"]);
}

#[tokio::test]
async fn a_key_that_may_not_list_accounts_is_not_known_and_hides_no_finding() {
    let shop = Shop::platform(1).await;
    shop.stripe.set_fault(Some(Fault::Forbidden("/accounts")));
    shop.pay("lost", None, HOUR);
    for mut reconciler in [shop.reconciler(), shop.unmapped_reconciler()] {
        let summary = update(&mut reconciler, 0).await.remove(0);
        assert!(why_not_known(&summary).contains("Let the key read accounts"));
        assert!(why_not_known(&summary).contains(HAS_NONE));
        assert_eq!(findings(&summary), ["pi_lost not_recorded"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_list_of_accounts_only_a_declaration_supports_not_charged() {
    let mut shop = Shop::open().await;
    shop.row(77, "", "open", 5 * HOUR).await;
    let place = shop.machine("");
    let ticket = ["triage", "ord-77", "--lookup", "--json"];
    let verdict = |code| {
        let answer: Value = serde_json::from_str(&run(&place, &ticket, code).output).unwrap();
        answer["verdict"].clone()
    };
    assert_eq!(verdict(0), "not_charged");

    shop.stripe.set_fault(Some(Fault::Forbidden("/accounts")));
    assert_ne!(verdict(3), "not_charged");

    let file = place.path().join("unstuck.toml");
    let section = "[providers.stripe]";
    let config = std::fs::read_to_string(&file).unwrap();
    let declared = config.replace(section, &format!("{section}\n{HAS_NONE}"));
    std::fs::write(&file, declared).unwrap();
    assert_eq!(verdict(0), "not_charged");
}

#[tokio::test]
async fn an_ordinary_shop_asks_for_accounts_once_an_hour_unless_that_fails() {
    let shop = Shop::open().await;
    let mut reconciler = shop.unmapped_reconciler();
    shop.stripe.set_fault(Some(Fault::Failing("/accounts")));
    let summary = one_run(&mut reconciler, 0).await;
    assert!(why_not_known(&summary).contains("could not be listed"));
    shop.stripe.set_fault(None);
    assert_eq!(found(&mut reconciler, 100).await, NONE);
    for (later, requests) in [(500, 0), (900, 0), (4_000, 1)] {
        shop.stripe.take_requests();
        found(&mut reconciler, later).await;
        assert_eq!(shop.stripe.take_requests_to("/v1/accounts"), requests);
    }
}

#[tokio::test]
async fn an_account_that_fails_is_not_known_until_it_answers_and_hides_no_other() {
    let shop = Shop::platform(3).await;
    shop.pay_on("acct_3", "lost", None, HOUR);
    shop.stripe.set_fault(Some(Fault::NoAccess("acct_2")));
    let mut reconciler = shop.reconciler();
    let summary = one_run(&mut reconciler, 0).await;
    assert!(why_not_known(&summary).contains("account acct_2: 403"));
    assert_eq!(findings(&summary), ["pi_lost not_recorded"]);
    shop.stripe.set_fault(None);
    assert_eq!(found(&mut reconciler, 100).await, ["pi_lost not_recorded"]);
}

#[tokio::test]
async fn a_platform_is_compared_over_several_runs() {
    let shop = Shop::platform(120).await;
    shop.pay_on("acct_99", "lost", None, HOUR);
    let limit = Duration::from_millis(300);
    let mut reconciler = shop.unmapped_reconciler().with_round_time_limit(limit);
    let mut runs = 0;
    let summary = loop {
        runs += 1;
        assert!(runs < 200);
        let summary = one_run(&mut reconciler, runs).await;
        if summary.status == LiveReconciliationStatus::Compared {
            break summary;
        }
    };
    assert_eq!(findings(&summary), ["pi_lost not_recorded"]);
    let lists = shop.stripe.take_requests_to("/v1/charges");
    let lists = u64::try_from(lists).unwrap();
    assert!((120..170 + 8 * runs).contains(&lists), "{lists}");
}

#[tokio::test]
async fn turns_stay_within_the_allowance_and_find_a_sale_without_a_fee() {
    let shop = Shop::platform(10).await;
    let mut reconciler = shop.reconciler();
    assert_eq!(found(&mut reconciler, 0).await, NONE);
    shop.stripe.take_requests();
    let mut last = one_run(&mut reconciler, 1_800).await;
    assert_eq!(last.status, LiveReconciliationStatus::Compared);
    std::assert_matches!(
        last.not_covered[..],
        [ReconciliationBlindSpot::QuietAccounts { count: 10, .. }]
    );

    shop.pay_on("acct_7", "lost", None, 0);
    for half_hours in 2..=24 {
        last = one_run(&mut reconciler, half_hours * 1_800).await;
    }
    assert_eq!(findings(&last), ["pi_lost not_recorded"]);
    let reads_in_a_month = shop.stripe.take_requests_on_connected_accounts() * 60;
    assert!(reads_in_a_month < 10_000, "{reads_in_a_month}");
}

#[tokio::test]
async fn an_application_fee_has_its_seller_read_before_the_turn() {
    let mut shop = Shop::platform(10).await;
    shop.sell(10, 5 * HOUR).await;
    shop.set(10, "account = 'acct_1'").await;
    shop.stripe.change_both("10", &json!({"account": "acct_1"}));
    let mut reconciler = shop.reconciler();
    assert_eq!(found(&mut reconciler, 0).await, NONE);
    for (account, name) in [("acct_1", "resting"), ("acct_9", "quiet")] {
        shop.pay_on(account, name, None, 0);
        let fee =
            json!({"id": format!("fee_{name}"), "account": account, "created": seconds_ago(0)});
        shop.stripe.add(fee);
    }
    let mut lost = found(&mut reconciler, 1_800).await;
    lost.sort();
    assert_eq!(lost, ["pi_quiet not_recorded", "pi_resting not_recorded"]);

    shop.stripe
        .set_fault(Some(Fault::Forbidden("/application_fees")));
    let summary = one_run(&mut reconciler, 2_400).await;
    assert!(why_not_known(&summary).contains("application fees cannot be listed"));
}

#[tokio::test]
async fn a_lookup_of_a_row_without_an_account_reads_every_account_up_to_now() {
    for mode in [LookupPurpose::Proof, LookupPurpose::Ticket] {
        let mut shop = Shop::platform(45).await;
        shop.row(77, "", "open", 5 * HOUR).await;
        let store = shop.store();
        let databases = vec![("shop".to_owned(), Arc::clone(&store))];
        let context = ProviderAccountContext::new(setup(&shop.stripe, databases));
        let mut reconciler = Reconciler::new(Arc::clone(&context), ReconciliationRunMode::Once);
        assert_eq!(found(&mut reconciler, 0).await, NONE);
        // The customer paid hours after the attempt, and no earlier listing has the charge.
        shop.pay_on("acct_7", "late", Some(77), 300);

        let id = RecordId::new("payment", "6");
        let record = store.load_record_with_history(&id).await.unwrap().unwrap();
        let query =
            ProviderLookUpQuery::for_idempotency_record(&record.detail, Operator::new("kim"));
        let lookups =
            ask_provider_about_payments(&store, &context, &[query], mode, ProviderRole::Named)
                .await;
        let charges = lookups[0].charges().iter();
        let ids: Vec<&str> = charges.map(|charge| charge.provider_ref.as_str()).collect();
        assert_eq!(ids, ["pi_late"], "{lookups:?}");
    }
}

#[tokio::test]
async fn an_audit_gives_every_account_its_turn() {
    let shop = Shop::platform(20).await;
    let databases = vec![("shop".to_owned(), shop.store())];
    let context = ProviderAccountContext::new(setup(&shop.stripe, databases));
    let mut plain = Reconciler::new(Arc::clone(&context), ReconciliationRunMode::Once);
    assert_eq!(found(&mut plain, 0).await, NONE);
    shop.pay_on("acct_9", "lost", None, HOUR);
    let mut audit = Reconciler::new(context, ReconciliationRunMode::UntilComplete);
    assert_eq!(found(&mut audit, 400).await, ["pi_lost not_recorded"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_finds_a_charge_on_a_quiet_account_or_says_that_it_cannot() {
    let shop = Shop::platform(2).await;
    shop.pay_on("acct_2", "3LostOnAQuietAccount01", Some(77), HOUR);
    let payer = json!({"receipt_email": "ada@example.org"});
    shop.stripe.change_both("3LostOnAQuietAccount01", &payer);
    for what in ["pi_3LostOnAQuietAccount01", "ord-77", "ada@example.org"] {
        let ran = run(
            &shop.machine(""),
            &["triage", what, "--lookup", "--json"],
            1,
        );
        let answer: Value = serde_json::from_str(&ran.output).unwrap();
        assert_eq!(answer["verdict"], "paid_not_recorded", "{what}");
    }
    shop.stripe.set_fault(Some(Fault::NoAccess("acct_2")));
    for what in ["pi_3LostOnAQuietAccount01", "ord-77", "ada@example.org"] {
        let ran = run(&shop.machine(""), &["triage", what, "--lookup"], 3);
        assert!(format!("{ran:?}").contains("403"), "{ran:?}");
    }
    check(&shop.machine(""), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sales_of_other_accounts_raise_no_doubt_about_a_sellers_list() {
    let mut shop = Shop::platform(2).await;
    shop.stripe.set_fault(Some(Fault::NoSearch));
    for (order, account) in [(10, "acct_1"), (11, "acct_2")] {
        shop.sell(order, 2 * HOUR - i64::from(order)).await;
        shop.set(order, &format!("account = '{account}'")).await;
        shop.stripe
            .change_both(&order.to_string(), &json!({"account": account}));
    }
    let ran = run(
        &shop.machine(""),
        &["triage", "ord-10", "--lookup", "--json"],
        0,
    );
    let answer: Value = serde_json::from_str(&ran.output).unwrap();
    assert_eq!(answer["verdict"], "charged_once");
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_says_what_the_key_may_not_read() {
    let shop = Shop::platform(1).await;
    for (path, line) in [
        ("/v1/customers", "may not read customers"),
        ("/v1/accounts", "cannot list connected accounts"),
        ("/v1/application_fees", "cannot list application fees"),
    ] {
        shop.stripe.set_fault(Some(Fault::Forbidden(path)));
        let place = shop.machine("");
        let output = tokio::task::block_in_place(|| place.run(&["doctor", "--verbose"])).output;
        assert!(output.contains(line), "{output}");
        let mut lines = output.lines().filter(|line| line.contains(path));
        assert!(lines.all(|line| line.starts_with("--")), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_does_not_know_the_undelivered_events_of_connected_accounts() {
    for accounts in [0, 1] {
        let shop = Shop::platform(accounts).await;
        let place = shop.machine_for(&format!("{MAPPING}[schemas.shop.finish]\nresend = 'we_1'"));
        // The mock has no such endpoint, which keeps the report open.
        let report = run(&place, &["report"], 1).output;
        let limit = "undelivered events of connected accounts are NOT KNOWN";
        assert_eq!(report.contains(limit), accounts > 0, "{report}");
    }
}
