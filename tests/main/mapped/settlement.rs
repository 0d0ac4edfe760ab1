//! A settlement report is compared with a team's own payments table.

use std::fmt::Write as _;

use super::service::Service;

#[tokio::test(flavor = "multi_thread")]
async fn a_report_shows_a_different_amount_and_a_charge_without_a_payment() {
    let mut service = Service::start().await;
    service.pay("k-1", "b-1", "ch_1").await;
    service.pay("k-2", "b-2", "ch_2").await;
    let hour_ago = r#"SELECT to_char((now() - interval '1 hour') AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')"#;
    let at = service.ground.text(hour_ago).await;
    let mut report = "ref,type,amount,currency,at\n".to_owned();
    for (charge, amount) in [("ch_1", "25.00"), ("ch_2", "24.00"), ("ch_9", "7.00")] {
        writeln!(report, "{charge},charge,{amount},EUR,{at}").unwrap();
    }
    std::fs::write(service.place.path().join("payout.csv"), report).unwrap();

    let load = [
        "reconcile",
        "--provider",
        "generic",
        "--name",
        "lab",
        "payout.csv",
    ];
    let ran = service.place.run(&load);
    assert_eq!(ran.code, 1, "{ran:?}");
    for expected in ["3 lines, 3 compared, 2 breaks", "1  amount", "1  orphan"] {
        assert!(ran.output.contains(expected), "{ran:?}");
    }
    let orphan = service.json(&["triage", "ch_9"]);
    assert_eq!(orphan["verdict"], "paid_not_recorded", "{orphan}");
}
