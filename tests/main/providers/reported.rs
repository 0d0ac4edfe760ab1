//! An acquirer that knows only its own ids, and whose export has our payment's id in its order column.

use std::fmt::Write as _;

use serde_json::json;

use super::{apply, open_shop, payment_rows, plan, triage};
use crate::support::http::{MockServer, Request, Response};
use crate::support::stripe::seconds_ago;

const ADAPTER: &str = r#"
    name = "acquirer"
    amounts = "minor"
    currency = "EUR"
    not_found = { status = 404, pointer = "/error", value = "not_found" }
    status = { succeeded = ["APPROVED"], reversed = ["REFUNDED"] }
    fields = { ref = "/id", status = "/state", amount = "/cents", reference = "/ours", created = "/time" }
    [[lookup]]
    name = "by id"
    match = "ref"
    path = "/charges/{provider_ref}"
    answer = "one"
    consistency = "strong"
"#;

const MAPPING: &str = r#"
    [schemas.shop.tables.payments]
    from = "shop.payments"
    id = "id"
    order_id = "order_id"
    provider = "provider"
    amount = "amount"
    amount_unit = "minor"
    currency = "currency"
    status = "status"
    open = ["pending"]
    succeeded = ["paid"]
    failed = ["failed"]
    provider_ref = "charge"
    created_at = "created_at"
"#;

/// Each payment `pay_NAME` has the line `tx_NAME`, and its name says why that line must not finish it.
const REFUSED: [&str; 7] = [
    "refunded", "cheaper", "unknown", "anothers", "older", "twice", "stored",
];

fn respond(request: &Request) -> Response {
    let id = request.path.trim_start_matches("/charges/");
    let mut charge =
        json!({"id": id, "state": "APPROVED", "cents": 2000, "time": seconds_ago(7_100)});
    match id {
        "tx_unknown" => return (404, json!({"error": "not_found"})),
        "tx_refunded" => charge["state"] = json!("REFUNDED"),
        "tx_cheaper" => charge["cents"] = json!(1900),
        "tx_anothers" => charge["ours"] = json!("pay_paid"),
        "tx_older" => charge["time"] = json!(seconds_ago(90_000)),
        _ => {}
    }
    (200, charge)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_line_that_names_the_payment_ties_its_charge_and_the_provider_has_the_last_word() {
    let acquirer = MockServer::start(respond).await;
    let adapter = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&adapter, ADAPTER).unwrap();
    let provider = format!(
        "[providers.acquirer]\nfile = '{}'\nbase_url = '{}'",
        adapter.path().display(),
        acquirer.url()
    );
    let mut rows = "INSERT INTO shop.payments VALUES
        ('pay_paid', 'ord_paid', 'acquirer', 'paid', 2000, 'EUR', 'tx_stored', now() - interval '2 hours')"
        .to_owned();
    let mut export = "ref,type,amount,currency,at,order\n".to_owned();
    let at = chrono::DateTime::from_timestamp(seconds_ago(7_100), 0)
        .unwrap()
        .to_rfc3339();
    for name in REFUSED.iter().chain(&["good"]) {
        let row = format!("'pay_{name}', 'ord_{name}', 'acquirer', 'pending', 2000, 'EUR', NULL");
        write!(rows, ", ({row}, now() - interval '2 hours')").unwrap();
        writeln!(export, "tx_{name},charge,20.00,EUR,{at},pay_{name}").unwrap();
    }
    writeln!(export, "tx_second,charge,20.00,EUR,{at},pay_twice").unwrap();
    let mut shop = Box::pin(open_shop(&rows, MAPPING, &provider)).await;
    let operator = shop.machine_of("kim", "unstuck_operator").await;
    let operator = operator.file("export.csv", &export);
    let approver = shop.machine_of("sam", "unstuck_approver").await;
    assert_ne!(plan(&operator, "pay_good").0, "adopt");

    let loaded = operator.run(&[
        "reconcile",
        "--provider",
        "generic",
        "--name",
        "acquirer",
        "export.csv",
    ]);
    assert_eq!(loaded.code, 1, "{loaded:?}");
    for name in REFUSED {
        assert_ne!(plan(&operator, &format!("pay_{name}")).0, "adopt", "{name}");
    }
    let answer = triage(&operator, "ord_good", "en");
    assert_eq!(answer["verdict"], "paid_not_recorded", "{answer}");
    let planned = operator.run(&["resume", "--all", "--json"]).json();
    let id = planned["plan"]
        .as_str()
        .unwrap_or_else(|| panic!("{planned}"));
    apply(&operator, id, "awaiting_approval");
    let ran = approver.run(&["resume", "--approve", id, "--act", "--json"]);
    assert_eq!(ran.json()["steps"][0]["result"], "approved", "{ran:?}");
    apply(&operator, id, "done");
    let rows = payment_rows(&mut shop).await;
    assert!(rows.contains("pay_good paid tx_good"), "{rows}");
    assert_eq!(rows.matches(" pending").count(), REFUSED.len(), "{rows}");
}
