//! A provider's report held against the books by the real binary: what it finds, once, and nothing half loaded.

use std::fmt::Write as _;
use std::fs;

use demo::incident;
use demo::world::{DemoEnvironment, DemoEnvironmentOptions};
use serde_json::{Value, json};
use sqlx::{ConnectOptions as _, Row as _};
use tempfile::TempDir;

use crate::support::cluster::shared;
use crate::support::database_watch::LogGuard;
use crate::support::launch::binary;

/// Returns the messages without the lines of progress, which only a slow machine prints.
fn without_progress(stderr: &[u8]) -> String {
    String::from_utf8_lossy(stderr)
        .split_inclusive('\n')
        .filter(|line| !line.ends_with(" …\n"))
        .collect()
}

struct Office {
    demo: DemoEnvironment,
    folder: TempDir,
    _log: LogGuard,
}

impl Office {
    async fn open() -> Self {
        let cluster = shared().await;
        let log = LogGuard::over(cluster);
        let story = incident::find_incident_by_name("orphan-charges").unwrap();
        let demo = DemoEnvironment::start_on_cluster(
            cluster,
            DemoEnvironmentOptions::without_traffic(Some(story)),
        )
        .await
        .unwrap();
        demo.wait_until_incident_set_up().await.unwrap();
        let folder = tempfile::tempdir().unwrap();
        fs::write(
            folder.path().join("unstuck.toml"),
            "[environments.demo]\nkind = \"demo\"\n",
        )
        .unwrap();
        Self {
            demo,
            folder,
            _log: log,
        }
    }

    async fn load(&self, file: &str) -> (i32, Value, String) {
        let mut command = tokio::process::Command::new(binary());
        command.args([
            "reconcile",
            "--provider",
            "generic",
            "--name",
            "labpay",
            "--json",
            file,
        ]);
        command
            .current_dir(self.folder.path())
            .env_clear()
            .env("USER", "dana");
        command.env("UNSTUCK_DATABASE_URL", self.demo.operator_database_url());
        let ran = command.output().await.unwrap();
        let output = serde_json::from_slice(&ran.stdout).unwrap_or(Value::Null);
        (
            ran.status.code().unwrap(),
            output,
            without_progress(&ran.stderr),
        )
    }

    async fn number(&self, sql: &'static str) -> i64 {
        let mut connection = self.demo.admin_connect_options().connect().await.unwrap();
        sqlx::query_scalar(sql)
            .fetch_one(&mut connection)
            .await
            .unwrap()
    }

    /// The report that the service's own books would make, and the charges nobody asked for.
    async fn report(&self) -> (String, usize, usize) {
        let mut connection = self.demo.admin_connect_options().connect().await.unwrap();
        let paid = "SELECT provider_ref, order_id, amount, currency FROM payments WHERE status = 'succeeded' AND provider_ref IS NOT NULL ORDER BY created_at";
        let rows = sqlx::query(paid).fetch_all(&mut connection).await.unwrap();
        let mut text = "ref,order,type,amount_minor,currency,at\n".to_owned();
        for row in &rows {
            let (of, order): (String, String) = (row.get(0), row.get(1));
            let (amount, currency): (i64, String) = (row.get(2), row.get(3));
            writeln!(text, "{of},{order},charge,{amount},{currency},2026-01-01").unwrap();
        }
        let story = self.demo.wait_until_incident_set_up().await.unwrap();
        let mut orphans = 0;
        for record in &story.records {
            for charge in self
                .demo
                .provider_control()
                .list_order_charges(&record.order)
            {
                writeln!(
                    text,
                    "{},{},charge,{},{},2026-01-01",
                    charge.id, record.order, charge.amount, charge.currency
                )
                .unwrap();
                orphans += 1;
            }
        }
        (text, rows.len(), orphans)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_report_is_loaded_once_and_names_what_no_payment_of_ours_has() {
    let office = Box::pin(Office::open()).await;
    let (text, ours, orphans) = office.report().await;
    assert!(orphans > 0);
    fs::write(office.folder.path().join("march.csv"), &text).unwrap();
    let (code, output, why) = office.load("march.csv").await;
    assert_eq!(code, 1, "{why}");
    assert_eq!(output["lines"], ours + orphans, "{output}");
    assert_eq!(output["matched"], ours, "{output}");
    assert_eq!(output["breaks"]["orphan"], orphans, "{output}");
    assert_eq!(output["stated"], Value::Null, "{output}");
    let rows = office
        .number("SELECT count(*) FROM unstuck.settlement_row")
        .await;

    // The same file is the same report, whatever it is called.
    fs::write(office.folder.path().join("again.csv"), &text).unwrap();
    let (_, again, why) = office.load("again.csv").await;
    assert_eq!(
        (again["breaks"].clone(), again["lines"].clone()),
        (output["breaks"].clone(), output["lines"].clone())
    );
    assert!(why.contains("was loaded before"), "{why}");
    assert_eq!(
        office
            .number("SELECT count(*) FROM unstuck.settlement_row")
            .await,
        rows
    );

    // A charge that a second report has again, on another day.
    let twice = text.lines().take(2).collect::<Vec<_>>().join("\n") + "\n";
    let twice = twice.replace("2026-01-01", "2026-01-02");
    fs::write(office.folder.path().join("twice.csv"), twice).unwrap();
    let (code, output, why) = office.load("twice.csv").await;
    assert_eq!(
        (code, &output["breaks"]["duplicate"]),
        (1, &Value::from(1)),
        "{output} {why}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_cut_off_or_contradicts_itself_is_seen_by_nobody() {
    let office = Box::pin(Office::open()).await;
    let (text, ..) = office.report().await;
    let long = text
        .lines()
        .cycle()
        .skip(1)
        .filter(|line| !line.starts_with("ref,"))
        .take(2_500);
    let long: Vec<String> = long
        .enumerate()
        .map(|(nth, line)| format!("{nth}{line}"))
        .collect();
    let head = text.lines().next().unwrap();
    let cut = format!("{head}\n{}\nlast,ord", long.join("\n"));
    fs::write(office.folder.path().join("cut.csv"), cut).unwrap();
    let (code, output, why) = office.load("cut.csv").await;
    assert_eq!((code, output), (1, Value::Null), "{why}");
    assert!(
        why.contains("ends in the middle") && why.contains("Nothing from this file was loaded"),
        "{why}"
    );
    assert!(
        office
            .number("SELECT count(*) FROM unstuck.settlement_row")
            .await
            >= 2_000,
        "batches were staged"
    );
    for seen in [
        "SELECT count(*) FROM unstuck.settlement_report",
        "SELECT count(*) FROM unstuck.settlement_break",
    ] {
        assert_eq!(office.number(seen).await, 0, "{seen}");
    }
    // The whole file afterwards is right, whatever lies there from before.
    let whole = format!("{head}\n{}\n,,total,7,EUR,\n", long.join("\n"));
    fs::write(office.folder.path().join("whole.csv"), &whole).unwrap();
    let (code, _, why) = office.load("whole.csv").await;
    assert!(code == 1 && why.contains("the difference is"), "{why}");
    let whole = whole.replace(",,total,7,EUR,\n", "");
    fs::write(office.folder.path().join("whole.csv"), whole).unwrap();
    let (code, output, why) = office.load("whole.csv").await;
    assert_eq!((code, output["lines"].as_u64()), (1, Some(2_500)), "{why}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_load_that_is_killed_is_seen_by_nobody_and_can_be_done_again() {
    let office = Box::pin(Office::open()).await;
    let (text, ours, _) = office.report().await;
    let head = text.lines().next().unwrap();
    let mut file = format!("{head}\n");
    for nth in 0..60_000 {
        writeln!(file, "none{nth},,charge,100,EUR,2026-01-01").unwrap();
    }
    fs::write(office.folder.path().join("long.csv"), &file).unwrap();
    let mut command = tokio::process::Command::new(binary());
    command.args([
        "reconcile",
        "--provider",
        "generic",
        "--name",
        "labpay",
        "long.csv",
    ]);
    command
        .current_dir(office.folder.path())
        .env_clear()
        .env("USER", "dana");
    command.env("UNSTUCK_DATABASE_URL", office.demo.operator_database_url());
    command
        .stdout(std::process::Stdio::null())
        .stderr(std::process::Stdio::null());
    let mut child = command.spawn().unwrap();
    while office
        .number("SELECT count(*) FROM unstuck.settlement_row")
        .await
        == 0
    {
        assert!(
            child.try_wait().unwrap().is_none(),
            "it ended before anything was staged"
        );
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
    child.kill().await.unwrap();
    for seen in [
        "SELECT count(*) FROM unstuck.settlement_report",
        "SELECT count(*) FROM unstuck.settlement_break",
    ] {
        assert_eq!(office.number(seen).await, 0, "{seen}");
    }
    fs::write(office.folder.path().join("whole.csv"), &text).unwrap();
    let (_, output, why) = office.load("whole.csv").await;
    assert_eq!(
        output["matched"].as_u64(),
        u64::try_from(ours).ok(),
        "{output} {why}"
    );
    assert_eq!(
        office
            .number("SELECT count(*) FROM unstuck.settlement_report")
            .await,
        1
    );
}

/// What a report says of a charge is evidence in the support case of its order.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_loaded_report_is_a_source_of_the_case() {
    let office = Box::pin(Office::open()).await;
    let (text, ..) = office.report().await;
    let paid: Vec<&str> = text.lines().nth(1).unwrap().split(',').collect();
    let (charge, order, amount, currency) = (paid[0], paid[1], paid[3], paid[4]);
    // The service has imported the charge itself; the refund stands in the loaded report alone.
    let refund = format!("{charge},{order},refund,-{amount},{currency},2026-01-02\n");
    fs::write(
        office.folder.path().join("refund.csv"),
        format!("{text}{refund}"),
    )
    .unwrap();
    let (_, output, why) = office.load("refund.csv").await;
    assert!(output["lines"].is_u64(), "{why}");
    let mut command = tokio::process::Command::new(binary());
    command
        .args(["triage", charge, "--json", "--export", "case.json"])
        .current_dir(office.folder.path());
    command
        .env_clear()
        .env("USER", "dana")
        .env("UNSTUCK_DATABASE_URL", office.demo.operator_database_url());
    let ran = command.output().await.unwrap();
    let bundle = fs::read_to_string(office.folder.path().join("case.json"));
    let bundle = bundle.unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&ran.stderr)));
    let case: Value = serde_json::from_str(&bundle).unwrap();
    let lines: Vec<(&str, i64)> = case["settlement"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|line| line["ref"] == charge)
        .map(|line| {
            (
                line["type"].as_str().unwrap(),
                line["amount"].as_i64().unwrap(),
            )
        })
        .collect();
    let minor: i64 = amount.parse().unwrap();
    assert_eq!(
        lines.iter().filter(|(kind, _)| *kind == "charge").count(),
        1,
        "{lines:?}"
    );
    assert!(lines.contains(&("refund", -minor)), "{lines:?}");
}

/// Books that have these payments as well, one made a day: provider, order, status, minor units, ref.
async fn our_rows(payments: &[(&str, &str, &str, i64, &str)]) -> Office {
    let office = Box::pin(Office::open()).await;
    let mut connection = office.demo.admin_connect_options().connect().await.unwrap();
    for (nth, (provider, order, status, amount, of)) in (0_i32..).zip(payments) {
        let row = "INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, provider_ref, created_at)
             VALUES ('pay_' || $1::int4::text, $2, 'shop', 'k_' || $1::int4::text, $3, $4, $5, 'EUR', $6, '2026-12-14 10:00Z'::timestamptz + $1::int4 * interval '1 day')";
        let row = sqlx::query(row)
            .bind(nth)
            .bind(order)
            .bind(provider)
            .bind(status)
            .bind(amount)
            .bind(of);
        row.execute(&mut connection).await.unwrap();
    }
    office
}

impl Office {
    fn run(&self, words: &[&str]) -> std::process::Output {
        let mut command = std::process::Command::new(binary());
        command
            .args(words)
            .current_dir(self.folder.path())
            .env_clear()
            .env("USER", "dana");
        command
            .env("UNSTUCK_DATABASE_URL", self.demo.operator_database_url())
            .output()
            .unwrap()
    }
}

/// Exit code, lines, matched lines and breaks of a report in a provider's own form.
fn load(office: &Office, form: &str, text: &str) -> (i32, Value, String) {
    fs::write(office.folder.path().join("report.csv"), text).unwrap();
    let ran = office.run(&["reconcile", "--provider", form, "--json", "report.csv"]);
    let output: Value = serde_json::from_slice(&ran.stdout).unwrap_or(Value::Null);
    let reported = if output.is_null() {
        output
    } else {
        json!([output["lines"], output["matched"], output["breaks"]])
    };
    (
        ran.status.code().unwrap(),
        reported,
        without_progress(&ran.stderr),
    )
}

const STRIPE: &str = "balance_transaction_id,created,currency,gross,fee,net,reporting_category,source_id,charge_id,payment_intent_id,payment_metadata[order_id]\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_movement_in_two_reports_that_overlap_is_one() {
    let paid = [
        ("stripe", "ord_r1", "succeeded", 2_000, "ch_a1"),
        ("stripe", "ord_r2", "succeeded", 3_000, "ch_a2"),
        ("stripe", "ord_r3", "succeeded", 4_000, "ch_a3"),
    ];
    let office = our_rows(&paid).await;
    for text in [
        include_str!("../../fixtures/reports/stripe-monday-tuesday.csv"),
        include_str!("../../fixtures/reports/stripe-tuesday-wednesday.csv"),
    ] {
        assert_eq!(
            load(&office, "stripe", text),
            (0, json!([2, 2, {}]), String::new())
        );
    }
    // The same charge by another movement is taken twice.
    let again =
        format!("{STRIPE}txn_b1,2026-12-16,eur,20.00,0,20.00,charge,ch_a1,ch_a1,pi_a1,ord_r1\n");
    assert_eq!(
        load(&office, "stripe", &again).1,
        json!([1, 0, {"duplicate": 1}])
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_batch_that_is_not_what_was_paid_out_is_refused() {
    let paid = [
        ("adyen", "ord_1", "succeeded", 2_000, "8800000000000001"),
        // The service stored the id of the capture.
        ("adyen", "ord_2", "succeeded", 3_000, "8800000000000012"),
    ];
    let office = our_rows(&paid).await;
    let (code, reported, why) = load(
        &office,
        "adyen",
        include_str!("../../fixtures/reports/adyen-batch-line-missing.csv"),
    );
    assert_eq!((code, reported), (1, Value::Null));
    assert!(
        why.contains("batch 77 Shop_NL adds up to EUR -29.70")
            && why.contains("Nothing from this file was loaded"),
        "{why}"
    );
    assert_eq!(
        office
            .number("SELECT count(*) FROM unstuck.settlement_report")
            .await,
        0
    );
    let whole = include_str!("../../fixtures/reports/adyen-batch.csv");
    assert_eq!(
        load(&office, "adyen", whole),
        (0, json!([5, 5, {}]), String::new())
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_captured_in_part_or_came_back_from_the_bank_is_no_mismatch() {
    let paid = [
        ("stripe", "o1", "succeeded", 10_000, "ch_1"),
        ("stripe", "o2", "succeeded", 6_000, "pi_2"),
        ("stripe", "o3", "failed", 5_000, "py_3"),
        ("stripe", "o4", "succeeded", 5_000, "py_4"),
    ];
    let office = our_rows(&paid).await;
    let mut text = STRIPE.to_owned();
    for (nth, id, category, amount) in [
        (1, "ch_1", "charge", 100),
        (1, "ch_1", "partial_capture_reversal", -40),
        (2, "ch_2", "charge", 100),
        (2, "ch_2", "partial_capture_reversal", -40),
        (3, "py_3", "charge", 50),
        (3, "py_3", "charge_failure", -50),
        (4, "py_4", "charge", 50),
        (4, "py_4", "charge_failure", -50),
        (5, "tr_5", "transfer", -7),
        (6, "tu_6", "topup", 7),
    ] {
        let charge = if nth < 5 { id } else { "" };
        writeln!(
            text,
            "txn_{id}_{category},2026-12-15,eur,{amount},0,{amount},{category},{id},{charge},pi_{nth},o{nth}"
        )
        .unwrap();
    }
    // Only the one that our books call paid, and the bank returned.
    assert_eq!(
        load(&office, "stripe", &text).1,
        json!([10, 9, {"amount": 1}])
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stripes_default_download_is_read_and_what_it_does_not_name_is_not_compared() {
    let office = our_rows(&[("stripe", "#1041", "succeeded", 2_000, "ch_1")]).await;
    let (code, reported, why) = load(
        &office,
        "stripe",
        include_str!("../../fixtures/reports/stripe-default-columns.csv"),
    );
    assert_eq!((code, reported), (1, json!([4, 3, {}])));
    assert!(
        why.contains("NOT KNOWN whether 1 of its charges") && why.contains("charge_id"),
        "{why}"
    );
}

/// A charge that no row of ours carries is found by each of its ids and by its order, and judged.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_charge_that_only_a_report_shows_is_found() {
    let office = our_rows(&[("stripe", "1001", "succeeded", 2_000, "pi_1")]).await;
    let charge = |nth: u32, order: &str| {
        format!(
            "txn_{nth},2026-12-14 10:00:00,eur,20.00,0,20.00,charge,ch_{nth},ch_{nth},pi_{nth},{order}\n"
        )
    };
    let text = format!(
        "{STRIPE}{}{}{}",
        charge(1, "#1001"),
        charge(2, "#1001"),
        charge(9, "ord_9")
    );
    assert_eq!(
        load(&office, "stripe", &text).1,
        json!([3, 1, {"orphan": 2}])
    );
    let reported = |what: &str| {
        let ran = office.run(&["triage", what, "--json"]);
        let output: Value =
            serde_json::from_slice(&ran.stdout).unwrap_or_else(|_| panic!("{what}: {ran:?}"));
        (output["verdict"].clone(), output["charges"].clone())
    };
    for what in ["ch_9", "pi_9", "ord_9"] {
        assert_eq!(
            reported(what),
            (json!("paid_not_recorded"), json!(["ch_9"])),
            "{what}"
        );
    }
    for what in ["ch_2", "pi_2", "1001", "#1001"] {
        assert_eq!(
            reported(what),
            (json!("charged_twice"), json!(["ch_2", "pi_1"])),
            "{what}"
        );
    }
}
