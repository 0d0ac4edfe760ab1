//! `unstuck reconcile` on a real database: what it says was compared, copies, and withdrawals.

use serde_json::{Value, json};

use crate::support::command::{Place, Ran};
use crate::support::store::{Ground, Tables};

const PAYMENTS: &str = "INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, provider_ref, created_at)
    SELECT 'pay_' || n, 'S-' || n, 'shop', 'key_' || n, 'generic', 'succeeded', n * 1000, 'EUR', 'tr_' || n,
      '2020-11-17 09:00:30Z'::timestamptz + (n - 1) * interval '1 hour'
    FROM generate_series(1, 2) n";

const REPORT: &str = "ref,type,amount,currency,at,order\n\
    tr_1,charge,10.00,EUR,2020-11-17 09:00:30,S-1\n\
    tr_2,charge,20.00,EUR,2020-11-17 10:00:30,S-2\n\
    tr_2,fee,-0.50,EUR,2020-11-17 10:00:30,S-2\n";

async fn shop() -> (Ground, Place) {
    let mut ground = Ground::new(Tables::Installed).await;
    ground.run(PAYMENTS).await;
    let place = Place::new().with("UNSTUCK_DATABASE_URL", &ground.url());
    (ground, place)
}

fn load(place: &Place, file: &str, text: &str) -> (Ran, Value) {
    std::fs::write(place.path().join(file), text).unwrap();
    let ran = place.run(&["reconcile", "--provider", "generic", "--json", file]);
    let result = ran.json();
    (ran, result)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_result_says_what_was_not_compared() {
    let (_ground, place) = shop().await;
    let (ran, result) = load(&place, "a.csv", REPORT);
    assert_eq!(
        (ran.code, &result["compared"], &result["skipped"]),
        (0, &json!(2), &json!({"fee": 1}))
    );
    let text = place
        .run(&["reconcile", "--provider", "generic", "a.csv"])
        .output;
    assert!(
        text.contains("3 lines, 2 compared") && text.contains("not compared: 1 of type fee"),
        "{text}"
    );

    let (ran, result) = load(
        &place,
        "b.csv",
        "ref,type,amount,currency\ntr_8,charge,0,EUR\n",
    );
    assert_eq!(
        (ran.code, &result["breaks"], &result["without_time"]),
        (1, &json!({}), &json!(1))
    );
    assert!(
        ran.complained.contains("its period is not known"),
        "{ran:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_with_only_a_header_is_no_all_clear() {
    let (_ground, place) = shop().await;
    let (ran, result) = load(&place, "empty.csv", "ref,type,amount,currency,at,order\n");
    assert_eq!((ran.code, &result["compared"]), (1, &json!(0)), "{ran:?}");
    assert!(ran.complained.contains("NOT KNOWN"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_without_times_of_day_covers_its_whole_last_day() {
    let (_ground, place) = shop().await;
    let (_, result) = load(
        &place,
        "a.csv",
        "ref,type,amount,currency,at\ntr_1,charge,10,EUR,2020-11-17\n",
    );
    assert_eq!(result["breaks"], json!({"missing": 1}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_that_was_saved_again_has_no_duplicates() {
    let (_ground, place) = shop().await;
    load(&place, "a.csv", REPORT);
    let copy = REPORT
        .replace(',', ";")
        .replace(":30;", ";")
        .replace("2020-11-17", "17.11.2020");
    let (ran, result) = load(&place, "copy.csv", &copy);
    assert_eq!((ran.code, &result["breaks"]), (0, &json!({})), "{ran:?}");
    let (_, result) = load(&place, "later.csv", &REPORT.replace("-17", "-18"));
    assert_eq!(result["breaks"], json!({"duplicate": 2}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_withdrawn_report_counts_nowhere_and_nothing_is_removed() {
    let (mut ground, place) = shop().await;
    let wrong = format!("{REPORT}tr_9,charge,20.00,EUR,2020-11-17 10:00:40,S-2\n");
    let (_, result) = load(&place, "wrong.csv", &wrong);
    assert_eq!(result["breaks"], json!({"orphan": 1}));
    let knows_the_charge = || {
        place
            .run(&["triage", "S-2", "--json"])
            .output
            .contains("tr_9")
    };
    let has_a_break = || place.run(&["findings", "--json"]).output.contains("tr_9");
    assert!(knows_the_charge() && has_a_break());

    let withdraw = |report: &str, more: &[&str]| {
        place.run(
            &[
                &[
                    "reconcile",
                    "--withdraw",
                    report,
                    "--reason",
                    "another shop's report",
                ],
                more,
            ]
            .concat(),
        )
    };
    assert!(
        withdraw("wrong.csv", &[])
            .complained
            .contains("needs --act")
    );
    assert!(
        withdraw("other.csv", &["--act"])
            .complained
            .contains("No such report")
    );
    assert_eq!(withdraw("wrong.csv", &["--act"]).code, 0);
    assert_eq!(
        withdraw("wrong.csv", &["--act"]).code,
        1,
        "it is withdrawn only once"
    );

    assert!(!knows_the_charge() && !has_a_break());
    assert!(
        place
            .run(&["triage", "tr_9"])
            .complained
            .contains("Nothing was found")
    );
    assert_eq!(
        ground
            .number("SELECT count(*) FROM unstuck.settlement_row")
            .await,
        4
    );
    let log = place.run(&["audit", "export"]);
    assert!(
        log.code == 0 && log.output.contains("another shop's report"),
        "{log:?}"
    );

    let (ran, result) = load(&place, "wrong.csv", &wrong);
    assert!(
        !ran.complained.contains("loaded before") && has_a_break(),
        "{ran:?}"
    );
    let hash = result["hash"].as_str().unwrap();
    let renamed = place.run(&[
        "reconcile",
        "--provider",
        "generic",
        "--name",
        "bank",
        "wrong.csv",
    ]);
    assert!(
        renamed
            .complained
            .contains("also loaded under the name generic"),
        "{renamed:?}"
    );
    assert!(
        withdraw(hash, &["--act"])
            .complained
            .contains("Several reports match")
    );
    assert_eq!(withdraw(hash, &["--act", "--name", "bank"]).code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn hundreds_of_breaks_are_all_counted() {
    let (_ground, place) = shop().await;
    let orphans: Vec<_> = (0..350)
        .map(|n| format!("other_{n},charge,1.00,EUR,2020-11-17 09:30:00,T-{n}\n"))
        .collect();
    load(&place, "a.csv", &[REPORT, &orphans.concat()].concat());
    let check = place.run(&["check", "--json"]);
    assert!(
        check.output.contains("350 settlement breaks are open"),
        "{check:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn findings_say_whether_the_list_of_breaks_is_truncated() {
    for (count, is_truncated) in [(3, false), (10_050, true)] {
        let (_ground, place) = shop().await;
        let orphans: Vec<_> = (0..count)
            .map(|n| format!("other_{n},charge,1.00,EUR,2020-11-17 09:30:00,T-{n}\n"))
            .collect();
        load(&place, "a.csv", &[REPORT, &orphans.concat()].concat());
        let findings = place.run(&["findings", "--json"]);
        let json: serde_json::Value = serde_json::from_str(&findings.output).unwrap();
        assert_eq!(
            json["databases"][0]["settlement_mismatches_truncated"], is_truncated,
            "{count} breaks: {}",
            findings.complained
        );
    }
}
