//! Every provider's columns, and what happens to files on their way.

use settlement::error::BadReport;
use settlement::format::{SETTLEMENT_REPORT_FORMATS, SettlementReportFormat};
use settlement::line::{Line, PartialChargeKind};
use settlement::options::Options;
use settlement::report::{SettlementReportFile, SettlementReportTotals};

fn form(name: &str) -> &'static SettlementReportFormat {
    SETTLEMENT_REPORT_FORMATS
        .iter()
        .find(|format| format.name == name)
        .expect("a form")
}

fn loaded(
    name: &str,
    text: impl AsRef<[u8]>,
) -> Result<(Vec<Line>, SettlementReportTotals), BadReport> {
    loaded_with(name, text, &Options::default())
}

pub fn loaded_with(
    name: &str,
    text: impl AsRef<[u8]>,
    options: &Options,
) -> Result<(Vec<Line>, SettlementReportTotals), BadReport> {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("report.csv");
    std::fs::write(&file, text).expect("a file");
    let mut lines = Vec::new();
    let summary =
        SettlementReportFile::open(&file, form(name), options)?.read_lines(&mut |_, line| {
            lines.push(line);
            Ok(())
        })?;
    Ok((lines, summary))
}

fn reported(lines: &[Line]) -> Vec<String> {
    let each = lines.iter().map(|line| {
        format!(
            "{} {} {}",
            line.kind.as_str(),
            line.reference.as_deref().unwrap_or("-"),
            line.money
        )
    });
    each.collect()
}

#[test]
fn stripe_is_read_by_the_names_of_its_columns() {
    let text = "\u{feff}balance_transaction_id,created_utc,available_on_utc,currency,gross,fee,net,reporting_category,source_id,automatic_payout_id,charge_id,payment_intent_id,payment_metadata[order_id]\r\n\
        txn_1,2026-03-01 10:00:00,2026-03-03,eur,\"1,128.40\",3.00,1125.40,charge,ch_1,po_1,ch_1,pi_1,A1\r\n\
        txn_2,2026-03-01 11:00:00,2026-03-03,jpy,500,0,500,charge,ch_2,po_1,,pi_2,\"A\n2\"\r\n\
        txn_3,2026-03-02 11:00:00,2026-03-03,eur,-28.40,0,-28.40,refund,re_1,po_1,ch_1,pi_1,A1\r\n\
        txn_4,2026-03-02 12:00:00,2026-03-03,eur,-1097.00,0,-1097.00,payout,po_1,po_1,,,\r\n";
    let (lines, summary) = loaded("stripe", text).expect("a report");
    assert_eq!(
        reported(&lines),
        [
            "charge ch_1 EUR 1,128.40",
            "charge ch_2 JPY 500",
            "refund ch_1 EUR -28.40",
            "other po_1 EUR -1,097.00"
        ]
    );
    assert_eq!(
        (lines[1].order.as_deref(), summary.lines, summary.stated),
        (Some("A\n2"), 4, None)
    );
    let turned = "gross;currency;reporting_category;created_utc;balance_transaction_id;source_id\n5,00;eur;charge;2026-03-01 10:00:00;txn_1;ch_1\n";
    assert_eq!(
        reported(&loaded("stripe", turned).expect("a report").0),
        ["charge ch_1 EUR 5.00"]
    );
}

#[test]
fn stripe_is_read_as_it_is_downloaded_whatever_the_zone_and_the_year() {
    let default = "balance_transaction_id,created,available_on,currency,gross,fee,net,reporting_category,description\n\
        txn_1,2026-12-16 10:02:11,2026-12-18 00:00:00,eur,20.00,0.55,19.45,charge,Order 1041\n\
        txn_2,2026-12-16 12:00:00,2026-12-18 00:00:00,eur,-20.00,0.00,-20.00,refund,Refund for order #1041.\n\
        txn_3,2026-12-17 00:00:00,2026-12-17 00:00:00,eur,-43.52,0.00,-43.52,payout,STRIPE PAYOUT\n";
    let (lines, _) = loaded("stripe", default).expect("a report");
    assert_eq!(
        reported(&lines),
        [
            "charge - EUR 20.00",
            "refund - EUR -20.00",
            "other - EUR -43.52"
        ]
    );
    assert_eq!(
        (lines[0].order.as_deref(), lines[1].order.as_deref()),
        (Some("1041"), Some("#1041"))
    );
    assert_eq!(lines[0].movement.as_deref(), Some("txn_1"));
    assert_eq!(
        lines[0].at.expect("a time").to_rfc3339(),
        "2026-12-16T10:02:11+00:00"
    );
    let older = "id,Type,Source,Amount,Fee,Net,Currency,Created (UTC),Description\r\n\
        txn_1,charge,ch_1,\"1.119,00\",\"1,92\",\"1.117,08\",eur,2026-10-01 10:00,Order A7\r\n\
        txn_2,payment_failure_refund,py_2,\"-5,00\",\"0,00\",\"-5,00\",eur,2026-10-01 10:00,\r\n";
    let (lines, _) = loaded("stripe", older).expect("a report");
    assert_eq!(
        reported(&lines),
        ["charge ch_1 EUR 1,119.00", "refund py_2 EUR -5.00"]
    );
    assert_eq!(lines[1].part, Some(PartialChargeKind::Undone));
    // The payout is in euros, and the customer paid in pounds.
    let facing = "balance_transaction_id,created_utc,currency,gross,fee,net,reporting_category,payment_intent_id,charge_id,customer_facing_amount,customer_facing_currency,payment_metadata[orderNumber]\n\
        txn_1,2026-03-01 10:00:00,eur,23.10,1.00,22.10,charge,pi_1,ch_1,20.00,gbp,77\n";
    let (lines, _) = loaded("stripe", facing).expect("a report");
    assert_eq!(reported(&lines), ["charge ch_1 GBP 20.00"]);
    assert_eq!(
        (lines[0].aliases.as_slice(), lines[0].order.as_deref()),
        (["pi_1".to_owned()].as_slice(), Some("77"))
    );
    let wrong = loaded("stripe", facing.replace("22.10", "22.00"))
        .expect_err("the figures differ")
        .to_string();
    assert_eq!(
        wrong,
        "line 2: gross minus fee is EUR 22.10, but the column net has 22.00"
    );
}

#[test]
fn a_payout_of_stripe_is_what_its_lines_add_up_to() {
    let head = "automatic_payout_id,balance_transaction_id,created,currency,gross,fee,net,reporting_category,source_id\n";
    let charges = "po_1,txn_1,2026-03-01,eur,20.00,0.50,19.50,charge,ch_1\npo_1,txn_2,2026-03-01,eur,10.00,0.50,9.50,charge,ch_2\n";
    for payout in ["po_1", ""] {
        let payout = format!("{payout},txn_3,2026-03-02,eur,-29.00,0,-29.00,payout,po_1\n");
        assert!(loaded("stripe", format!("{head}{charges}{payout}")).is_ok());
        let one = charges.lines().next().expect("a line");
        let why = loaded("stripe", format!("{head}{one}\n{payout}"))
            .expect_err("a line is missing")
            .to_string();
        assert!(
            why.starts_with(
                "payout po_1 adds up to EUR -9.50 with its payout, but should add up to 0"
            ),
            "{why}"
        );
    }
    // One that failed comes back, and is in the next one if in any.
    let failed = "po_1,txn_3,2026-03-02,eur,-29.00,0,-29.00,payout,po_1\npo_1,txn_4,2026-03-03,eur,29.00,0,29.00,payout_reversal,po_1\n\
        po_2,txn_4,2026-03-03,eur,29.00,0,29.00,payout_reversal,po_1\npo_2,txn_5,2026-03-04,eur,-29.00,0,-29.00,payout,po_2\n";
    assert!(loaded("stripe", format!("{head}{charges}{failed}")).is_ok());
    // A history of the balance has payouts of what came before it, and does not say of what.
    let manual = format!(
        "{head},txn_1,2026-03-01,eur,20.00,0.50,19.50,charge,ch_1\n,txn_3,2026-03-02,eur,-29.00,0,-29.00,payout,po_1\n"
    );
    assert!(loaded("stripe", manual).is_ok());
}

const ADYEN: &str = "Company Account,Merchant Account,Psp Reference,Merchant Reference,Payment Method,Creation Date,TimeZone,Type,Modification Reference,Gross Currency,Gross Debit (GC),Gross Credit (GC),Exchange Rate,Net Currency,Net Debit (NC),Net Credit (NC),Batch Number\n";

#[test]
fn adyen_has_debit_and_credit_and_blank_lines_above() {
    let text = format!(
        "\n\n,,\n{ADYEN}S,NL,8815,A1,mc,2026-03-01 11:00:00,CET,Settled,8816,EUR,,128.40,1,EUR,,128.00,7\n\
        S,NL,8815,A1,mc,2026-03-02 11:00:00,CET,Refunded,8817,EUR,28.40,,1,EUR,28.40,,7\n\
        S,NL,,,,2026-03-02 11:00:00,CET,MerchantPayout,TX1,,,,,EUR,99.60,,7\n"
    );
    let (lines, _) = loaded("adyen", &text).expect("a report");
    assert_eq!(
        reported(&lines),
        [
            "charge 8815 EUR 128.40",
            "refund 8815 EUR -28.40",
            "other - EUR -99.60"
        ]
    );
    assert_eq!(
        lines[0].at.expect("a time").to_rfc3339(),
        "2026-03-01T10:00:00+00:00"
    );
    assert_eq!(
        (lines[0].aliases.as_slice(), lines[1].aliases.len()),
        (["8816".to_owned()].as_slice(), 0)
    );
    assert_eq!(lines[1].movement.as_deref(), Some("8817 Refunded 7"));
}

#[test]
fn a_batch_of_adyen_adds_up_to_nothing_with_its_payout() {
    let line = |account: &str, net: &str, batch: u32| {
        format!(
            "S,{account},88,A1,mc,2026-03-01 11:00:00,CET,Settled,89,KWD,,{net},1,KWD,,{net},{batch}\n"
        )
    };
    let payout = |account: &str, net: &str, batch: u32| {
        format!("S,{account},,,,2026-03-02,CET,MerchantPayout,TX,,,,,KWD,{net},,{batch}\n")
    };
    let good = format!(
        "{ADYEN}{}{}{}{}",
        line("NL", "1.250", 7),
        line("DE", "2.000", 7),
        payout("NL", "1.250", 7),
        payout("DE", "2.000", 7)
    );
    assert_eq!(
        reported(&loaded("adyen", &good).expect("a report").0)[0],
        "charge 88 KWD 1.250"
    );
    let lacks = format!(
        "{ADYEN}{}{}{}",
        line("NL", "1.250", 7),
        payout("NL", "1.250", 7),
        payout("DE", "2.000", 7)
    );
    let why = loaded("adyen", lacks)
        .expect_err("a line is missing")
        .to_string();
    assert!(why.starts_with("batch 7 DE adds up to KWD -2.000"), "{why}");
}

#[test]
fn a_report_of_the_wrong_kind_is_named_with_the_one_that_is_needed() {
    let output = |form: &str, text: &str| loaded(form, text).expect_err("refused").to_string();
    let activity = "\u{feff}\"Date\",\"Time\",\"TimeZone\",\"Name\",\"Type\",\"Status\",\"Currency\",\"Gross\",\"Fee\",\"Net\",\"Transaction ID\"\r\n";
    let german = "\"Datum\",\"Uhrzeit\",\"Zeitzone\",\"Name\",\"Typ\",\"Status\",\"Währung\",\"Brutto\",\"Gebühr\",\"Netto\"\n";
    let detail = "RH,X\nCH,Transaction ID,Transaction Event Code,Transaction  Debit or Credit,Gross Transaction Amount,Gross Transaction Currency,Transactional Status\n";
    let accounting = "Company Account,Merchant Account,Psp Reference,Merchant Reference,Payment Method,Booking Date,TimeZone,Main Currency,Main Amount,Record Type,Payment Currency,Received (PC)\n";
    for (form, text, what, needed) in [
        (
            "paypal",
            activity,
            "PayPal's activity download",
            "settlement report (STL)",
        ),
        (
            "paypal",
            german,
            "PayPal's activity download",
            "settlement report (STL)",
        ),
        (
            "generic",
            activity,
            "PayPal's activity download",
            "settlement report (STL)",
        ),
        (
            "paypal",
            detail,
            "transaction detail report (TRR)",
            "settlement report (STL)",
        ),
        (
            "adyen",
            accounting,
            "Adyen's payment accounting report",
            "settlement details report",
        ),
        (
            "stripe",
            "id,Created date (UTC),Amount,Amount Refunded,Currency,Captured,Status\n",
            "Stripe's export of payments",
            "itemised",
        ),
        (
            "stripe",
            "reporting_category,currency,count,gross,fee,net\n",
            "a summary of Stripe",
            "itemised",
        ),
        ("stripe", ADYEN, "a report of adyen", "--provider adyen"),
        (
            "adyen",
            "RH,2026/03/02 00:00:00 +0000,X,Y,010\n",
            "a report of paypal",
            "--provider paypal",
        ),
    ] {
        let why = output(form, text);
        assert!(why.contains(what) && why.contains(needed), "{form}: {why}");
    }
}

#[test]
fn money_sent_is_no_charge_and_a_refund_belongs_to_its_charge() {
    let text = "CH,Transaction ID,Invoice ID,PayPal Reference ID,PayPal Reference ID Type,Transaction Event Code,Transaction Initiation Date,Transaction  Debit or Credit,Gross Transaction Amount,Gross Transaction Currency\n\
        SB,1A,A1,O1,ODR,T0006,2026/03/01 10:00:00 +0000,CR,12840,EUR\nSB,2A,,,,T0001,2026/03/01 10:00:00 +0000,DR,5000,EUR\n\
        SB,3A,A1,1A,TXN,T1107,2026/03/01 11:00:00 +0000,DR,2840,EUR\nSB,4A,,1A,TXN,T1110,2026/03/01 11:00:00 +0000,DR,100,EUR\nFF,4\n";
    let (lines, _) = loaded("paypal", text).expect("a report");
    assert_eq!(
        reported(&lines),
        [
            "charge 1A EUR 128.40",
            "other 2A EUR -50.00",
            "refund 1A EUR -28.40",
            "other 4A EUR -1.00"
        ]
    );
    assert_eq!(
        (lines[0].aliases.as_slice(), lines[2].movement.as_deref()),
        (["O1".to_owned()].as_slice(), Some("3A"))
    );
}

#[test]
fn paypal_has_records_of_several_types_and_counts_them() {
    let text = |count: u32| {
        format!(
            "RH,2026/03/02 00:00:00 +0000,X,Y,010\nFH,1\nSH,2026/03/01 00:00:00 +0000,2026/03/01 23:59:59 +0000,ACC\n\
        CH,Transaction ID,Invoice ID,Transaction Event Code,Transaction Initiation Date,Transaction Debit or Credit,Gross Transaction Amount,Gross Transaction Currency,Custom Field\n\
        SB,5TY,A1,T0006,2026/03/01 10:00:00 +0000,CR,12840,EUR,\nSB,6TY,A1,T1107,2026/03/01 11:00:00 +0000,DR,2840,EUR,\nSF,EUR,0\nSC,2\nRF,EUR\nRC,{count}\nFF,1\n"
        )
    };
    let (lines, _) = loaded("paypal", text(2)).expect("a report");
    assert_eq!(
        reported(&lines),
        ["charge 5TY EUR 128.40", "refund 6TY EUR -28.40"]
    );
    let why = loaded("paypal", text(3))
        .expect_err("a line is missing")
        .to_string();
    assert_eq!(why, "the report has 2 lines, but its footer states 3");
}

#[test]
fn the_foot_of_a_paypal_section_states_totals_that_must_agree() {
    let head = "RH,2026/03/02 00:00:00 +0000,X,Y,010\nFH,1\nSH,2026/03/01 00:00:00 +0000,2026/03/01 23:59:59 +0000,ACC\n\
        CH,Transaction ID,Invoice ID,Transaction Event Code,Transaction Initiation Date,Transaction Debit or Credit,Gross Transaction Amount,Gross Transaction Currency\n\
        SB,5TY,A1,T0006,2026/03/01 10:00:00 +0000,CR,12840,EUR\nSB,6TY,A1,T1107,2026/03/01 11:00:00 +0000,DR,2840,EUR\n\
        SB,7TY,A2,T0006,2026/03/01 12:00:00 +0000,CR,500,JPY\n";
    let foot = |euro: &str| {
        format!("{head}SF,EUR,{euro},0,0,CR,0,CR,0\nSF,JPY,500,0,0,0,CR,0,CR,0\nSC,3\nRC,3\nFF,1\n")
    };
    let (_, summary) = loaded("paypal", foot("12840,2840")).expect("a report");
    assert_eq!(
        summary.stated.map(|stated| stated.to_string()).as_deref(),
        Some("EUR 100.00 + JPY 500")
    );
    let why = loaded("paypal", foot("12840,2740"))
        .expect_err("they differ")
        .to_string();
    assert_eq!(
        why,
        "the EUR lines add up to EUR 100.00, but the report states a total of EUR 101.00: the difference is EUR -1.00"
    );
    let none = loaded("paypal", format!("{head}SF,USD,0,0,0,0\nSC,3\nFF,3\n"))
        .expect("a section without lines");
    assert!(none.1.stated.is_some());
    for wrong in ["-12840,2840", "12840,x"] {
        assert!(loaded("paypal", foot(wrong)).is_err(), "{wrong}");
    }
}

#[test]
fn a_generic_report_states_totals_that_must_agree() {
    let head = "ref,type,amount,currency,at\n";
    let ok = format!("{head}a,charge,5.00,EUR,2026-03-01\nb,fee,-0.50,EUR,\n,total,4.50,EUR,\n");
    let (_, summary) = loaded("generic", &ok).expect("a report");
    assert_eq!(
        summary.stated.map(|stated| stated.to_string()).as_deref(),
        Some("EUR 4.50")
    );
    let wrong = loaded("generic", ok.replace("4.50", "5.00"))
        .expect_err("it differs")
        .to_string();
    assert_eq!(
        wrong,
        "the EUR lines add up to EUR 4.50, but the report states a total of EUR 5.00: the difference is EUR -0.50"
    );
    let minor = format!(
        "{}KW,charge,1250,KWD,2026-03-01\n",
        head.replace("amount", "amount_minor")
    );
    assert_eq!(
        reported(&loaded("generic", &minor).expect("a report").0),
        ["charge KW KWD 1.250"]
    );
}

#[test]
fn a_damaged_report_is_refused_with_its_line() {
    let head = "ref,type,amount,currency,at\n";
    let output = |text: &str| loaded("generic", text).expect_err("refused").to_string();
    assert!(output("").contains("no header row"));
    assert!(output("ref,amount\n").contains("the column \"type\" is missing"));
    assert!(
        output(&format!("{head}a,charge,5.00,EUR,2026-03-01\nb,charge,4.0"))
            .contains("line 3: the file ends in the middle")
    );
    assert!(
        output(&format!("{head}a,charge,5.00,EUR,2026-03-01\nb,cha"))
            .contains("line 3: the file ends in the middle")
    );
    assert!(output(&format!("{head}a,charge\nb,charge,4.00,EUR,\n")).contains("line 2"));
    assert!(
        output(&format!("{head}a,charge,five,EUR,\n"))
            .contains("line 2: \"five\" is not an amount of EUR")
    );
    assert!(
        output(&format!("{head}a,charge,5.00,EUR,soon\n"))
            .contains("line 2: \"soon\" is not a time")
    );
    assert!(
        output(&format!(
            "{head}a,charge,\"5.00,EUR,{}\n",
            "x".repeat(80_000)
        ))
        .contains("quote")
    );
    assert!(
        loaded(
            "generic",
            b"ref,type,amount,currency,at\n\xff\xfe,charge,5,EUR,\n"
        )
        .expect_err("refused")
        .to_string()
        .contains("UTF-8")
    );
    let whole = format!("{head}a,charge,5.00,EUR,2026-03-01");
    assert_eq!(
        loaded("generic", &whole)
            .expect("a last line needs no line end")
            .1
            .lines,
        1
    );
}
