//! Reports as people save them. An ordinary file gives the lines of the clean one, and an ambiguous
//! or damaged one is refused with its line and cause.

use std::fmt::Write as _;
use std::io::{Cursor, Write as _};

use payments::money::Money;
use proptest::prelude::*;
use settlement::amount::DecimalMark;
use settlement::line::{Line, LineKind};
use settlement::options::{LongNumericIdPolicy, Options, TextEncoding};
use settlement::time::{DateOrder, parse_zone_offset};
use zip::write::SimpleFileOptions;

use crate::report::loaded_with;
use crate::values::{NOTATIONS, seeded, written};

const CLEAN: &str = "ref,type,amount,currency,at,order,note\n\
    tr_1,charge,12.05,EUR,2026-11-03 09:00:00,S-1,Cable\n\
    tr_2,charge,1234.56,EUR,2026-11-17 15:00:00,S-2,Desk\n";

const ADYEN: &str = "Psp Reference,Creation Date,TimeZone,Type,Modification Reference,Gross Currency,\
    Gross Debit (GC),Gross Credit (GC),Net Currency,Net Debit (NC),Net Credit (NC)\n\
    1815302345678901,2026-11-17 09:00:00,CET,Settled,7715302345678902,EUR,,12.05,EUR,,12.05\n\
    ,2026-11-17 20:30:00,CET,MerchantPayout,TX1,,,,EUR,12.05,\n";

#[track_caller]
fn lines(format: &str, file: impl AsRef<[u8]>) -> Vec<Line> {
    loaded_with(format, file, &Options::default()).unwrap().0
}

#[track_caller]
fn refusal(format: &str, file: impl AsRef<[u8]>) -> String {
    loaded_with(format, file, &Options::default())
        .unwrap_err()
        .to_string()
}

fn utf_16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packer.write_all(bytes).unwrap();
    packer.finish().unwrap()
}

fn zip(files: &[(impl AsRef<str>, impl AsRef<[u8]>)]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in files {
        archive
            .start_file(name.as_ref(), SimpleFileOptions::default())
            .unwrap();
        archive.write_all(content.as_ref()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

/// Builds a workbook from CSV texts. A cell that parses as a number is one, and one after `@` is a date.
fn workbook(sheets: &[&str]) -> Vec<u8> {
    let cell = |text: &str| match text.strip_prefix('@') {
        Some(serial) => format!(r#"<c s="1"><v>{serial}</v></c>"#),
        None if text.parse::<f64>().is_ok() => format!("<c><v>{text}</v></c>"),
        None => format!(r#"<c t="inlineStr"><is><t>{text}</t></is></c>"#),
    };
    let kind = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let (mut names, mut links, mut files) = (String::new(), String::new(), Vec::new());
    for (nth, sheet) in (1..).zip(sheets) {
        let mut rows = String::new();
        for line in sheet.lines() {
            write!(
                rows,
                "<row>{}</row>",
                line.split(',').map(cell).collect::<String>()
            )
            .unwrap();
        }
        write!(
            names,
            r#"<sheet name="S{nth}" sheetId="{nth}" r:id="r{nth}"/>"#
        )
        .unwrap();
        write!(
            links,
            r#"<Relationship Id="r{nth}" Type="{kind}/worksheet" Target="worksheets/{nth}.xml"/>"#
        )
        .unwrap();
        files.push((
            format!("xl/worksheets/{nth}.xml"),
            format!("<worksheet><sheetData>{rows}</sheetData></worksheet>"),
        ));
    }
    let styles =
        r#"<styleSheet><cellXfs><xf numFmtId="0"/><xf numFmtId="22"/></cellXfs></styleSheet>"#;
    let root =
        format!(r#"<Relationship Id="r" Type="{kind}/officeDocument" Target="xl/workbook.xml"/>"#);
    files.extend([
        (
            "_rels/.rels".to_owned(),
            format!("<Relationships>{root}</Relationships>"),
        ),
        (
            "xl/workbook.xml".to_owned(),
            format!(r#"<workbook xmlns:r="{kind}"><sheets>{names}</sheets></workbook>"#),
        ),
        (
            "xl/_rels/workbook.xml.rels".to_owned(),
            format!("<Relationships>{links}</Relationships>"),
        ),
        ("xl/styles.xml".to_owned(), styles.to_owned()),
    ]);
    zip(&files)
}

#[test]
fn an_ordinary_file_gives_the_lines_of_the_clean_one() {
    let clean = lines("generic", CLEAN);
    assert_eq!(clean[1].money, Money::new(123_456, "EUR"));
    let german = CLEAN
        .replace(',', ";")
        .replace("12.05", "12,05 €")
        .replace("1234.56", "1.234,56 €");
    let sheet = CLEAN
        .replace("12.05", "12.049999999999999")
        .replace("2026-11-03 09:00:00", "@46329.375")
        .replace("2026-11-17 15:00:00", "@46343.625");
    let files: Vec<(&str, Vec<u8>)> = vec![
        ("CRLF", CLEAN.replace('\n', "\r\n").into()),
        ("CR", CLEAN.replace('\n', "\r").into()),
        ("no last line end", CLEAN.trim_end().into()),
        (
            "capitals",
            CLEAN
                .replace("ref,type", "REF ,Type")
                .replace("charge", "Charge")
                .into(),
        ),
        (
            "spaces and quotes",
            CLEAN.replace(",Cable", ", \"Cable, \"\"long\"\"\" ").into(),
        ),
        (
            "protected ids",
            CLEAN
                .replace("S-1", "=\"S-1\"")
                .replace("S-2", "'S-2")
                .into(),
        ),
        (
            "title",
            format!("\"Payouts; November\"\n,,\n{CLEAN}").into(),
        ),
        (
            "sum and remark",
            format!("{CLEAN}Total,,1246.61,,,,\n\nExported by Ada\n").into(),
        ),
        (
            "sum without label",
            format!("{CLEAN},,1246.61,,,,\n").into(),
        ),
        (
            "repeated header",
            CLEAN
                .replace("tr_2", "ref,type,amount,currency,at,order,note\ntr_2")
                .into(),
        ),
        (
            "trailing delimiter",
            CLEAN
                .replace("Cable", "Cable,")
                .replace("Desk", "Desk,")
                .into(),
        ),
        (
            "US dates",
            CLEAN
                .replace("2026-11-03", "11/3/26")
                .replace("2026-11-17", "11/17/26")
                .into(),
        ),
        (
            "separate time",
            CLEAN
                .replace(",at,", ",date,time,")
                .replace(' ', ",")
                .into(),
        ),
        ("sep line", format!("sep=;\n{german}").into()),
        (
            "Windows-1252",
            encoding_rs::WINDOWS_1252
                .encode(&german.replace(" €", "").replace("Desk", "Café"))
                .0
                .into(),
        ),
        (
            "UTF-16",
            utf_16(
                &format!("\u{feff}{}", CLEAN.replace(',', "\t")),
                u16::to_le_bytes,
            ),
        ),
        ("gzip", gzip(CLEAN.as_bytes())),
        ("zip", zip(&[("__MACOSX/._a.csv", "x"), ("a.csv", CLEAN)])),
        ("workbook", workbook(&["Notes", &sheet])),
    ];
    for (name, file) in files {
        let read = loaded_with("generic", file, &Options::default());
        assert_eq!(
            read.unwrap_or_else(|why| panic!("{name}: {why}")).0,
            clean,
            "{name}"
        );
    }
}

#[test]
fn a_number_cell_is_never_ambiguous() {
    let sheet = "ref,type,amount,currency\ntr_1,charge,1.125,KWD";
    assert_eq!(
        lines("generic", workbook(&[sheet]))[0].money,
        Money::new(1_125, "KWD")
    );
}

#[test]
fn a_damaged_file_is_refused_with_its_line_and_cause() {
    let packed = gzip(CLEAN.as_bytes());
    let files: Vec<(Vec<u8>, &str)> = vec![
        (
            CLEAN.replace("1234.56", "n/a").replace('\n', "\r\n").into(),
            "line 3: \"n/a\"",
        ),
        (
            CLEAN
                .replace("Cable", "\"Ca\nble\"")
                .replace("1234.56", "?")
                .into(),
            "line 4: \"?\"",
        ),
        (CLEAN.replace("Cable", "\"Cable").into(), "line 2: a quote"),
        (
            CLEAN
                .replace("Cable", "\"Cable")
                .replace("Desk", "\"Desk")
                .into(),
            "line 2: a quote",
        ),
        (
            CLEAN
                .replace("Cable", "\"Cable")
                .replace("Desk", "Desk 5\"")
                .into(),
            "line 2: a quote",
        ),
        (
            CLEAN.replace("Desk", "Desk, oak").into(),
            "line 3: the line has 8 fields",
        ),
        (
            "ref,type,currency,amount,note\ntr_1,charge,EUR,12,05,\n".into(),
            "line 2: the line has 6 fields",
        ),
        (CLEAN.replace("tr_2", "lost line\ntr_2").into(), "line 3:"),
        (
            CLEAN.replace("12.05", "-12.05").into(),
            "line 2: the charge is negative",
        ),
        (
            CLEAN.replace("S-2", "1.04E+11").into(),
            "line 3: a spreadsheet",
        ),
        (
            format!("{CLEAN}Total,,1300.00,,,,\n").into(),
            "line 4: this row states a total",
        ),
        (
            CLEAN.replace("note", "Amount").into(),
            "line 1: two columns",
        ),
        (
            format!("{CLEAN}{}", "x".repeat(70_000)).into(),
            "line 4: the line is longer",
        ),
        (
            format!("\"{}\"", CLEAN.replace('\n', "\"\n\"")).into(),
            "in one cell",
        ),
        (
            "Transaction ID,Settlement Amount,Currency ISO Code\n".into(),
            "Braintree",
        ),
        (packed[..packed.len() - 9].into(), "archive is damaged"),
        (
            zip(&[("a.csv", CLEAN), ("b.csv", CLEAN)]),
            "contains 2 files",
        ),
        (
            workbook(&["ref,type,currency,amount\ntr_1,charge,EUR,12,5"]),
            "line 2: the row has more cells",
        ),
        (workbook(&[CLEAN, CLEAN]), "the sheets S1, S2"),
        (b"\xd0\xcf\x11\xe0\xa1\xb1".into(), "(.xls)"),
        ("<!DOCTYPE html>".into(), "login page"),
        (
            "ref,type,currency,amount\ntr_1,charge,EUR,\"12".into(),
            "line 2: a quote",
        ),
        (utf_16(CLEAN, u16::to_be_bytes), "--encoding utf-16"),
        (
            CLEAN
                .replace('\n', "\r\n\r\n")
                .replace("1234.56", "n/a")
                .into(),
            "line 5: \"n/a\"",
        ),
    ];
    for (file, cause) in files {
        let why = refusal("generic", file);
        assert!(why.contains(cause), "{cause}: {why}");
    }
}

#[test]
fn an_option_answers_what_a_refusal_asks() {
    let none = Options::default;
    let russian = CLEAN.replace("S-1", "Заказ-1");
    let cases: Vec<(&str, Vec<u8>, &str, Options, &str)> = vec![
        (
            "generic",
            CLEAN.replace("2026-11-03", "03/11/2026").into(),
            "--dates",
            Options {
                date_order: Some(DateOrder::DayMonthYear),
                ..none()
            },
            CLEAN,
        ),
        (
            "generic",
            "ref;type;amount;currency\ntr_1;charge;12,050;EUR\n".into(),
            "--decimal",
            Options {
                decimal_mark: Some(DecimalMark::Comma),
                ..none()
            },
            "ref,type,amount,currency\ntr_1,charge,12.05,EUR\n",
        ),
        (
            "generic",
            encoding_rs::WINDOWS_1251.encode(&russian).0.into(),
            "--encoding",
            Options {
                encoding: TextEncoding::from_label("windows-1251"),
                ..none()
            },
            &russian,
        ),
        (
            "generic",
            encoding_rs::WINDOWS_1252
                .encode(&CLEAN.replace("12.05", "12.05 €"))
                .0
                .into(),
            "--encoding",
            Options {
                encoding: TextEncoding::from_label("windows-1252"),
                ..none()
            },
            CLEAN,
        ),
        (
            "adyen",
            ADYEN.replace("CET", "CST").into(),
            "--time-zone",
            Options {
                zone: parse_zone_offset("+1"),
                ..none()
            },
            ADYEN,
        ),
        (
            "adyen",
            ADYEN.replace("CET", "").into(),
            "--time-zone",
            Options {
                zone: parse_zone_offset("+1"),
                ..none()
            },
            ADYEN,
        ),
    ];
    for (format, file, flag, options, clean) in cases {
        let why = refusal(format, &file);
        assert!(why.starts_with("line 2: ") && why.contains(flag), "{why}");
        assert_eq!(
            loaded_with(format, &file, &options).unwrap().0,
            lines(format, clean),
            "{flag}"
        );
    }
}

#[test]
fn a_type_is_known_in_any_case_or_refused() {
    assert_eq!(
        lines("adyen", ADYEN.replace("Settled", "SETTLED")),
        lines("adyen", ADYEN)
    );
    let external = lines(
        "adyen",
        ADYEN.replace("Settled", "SettledExternallyWithInfo"),
    );
    assert_eq!(external[0].kind, LineKind::Charge);
    let unknown = ADYEN.replace("MerchantPayout", "Sweep");
    assert!(refusal("adyen", &unknown).starts_with("line 3: the type \"Sweep\" is not known"));
    let declared = Options {
        other_types: vec!["sweep".to_owned()],
        ..Options::default()
    };
    assert_eq!(
        loaded_with("adyen", &unknown, &declared).unwrap().0[1].kind,
        LineKind::Other
    );
}

#[test]
fn ids_that_a_spreadsheet_took_for_numbers_are_refused() {
    let rounded = ADYEN.replace("8901", "8900").replace("8902", "8900");
    for (file, cause) in [
        (rounded.clone(), "rounded"),
        (
            ADYEN.replace("1815302345678901", "1.82E+15"),
            "digits are lost",
        ),
        (ADYEN.replace("8901", "8901.0"), "as a number"),
    ] {
        let why = refusal("adyen", file);
        assert!(why.starts_with("line 2: ") && why.contains(cause), "{why}");
    }
    assert_eq!(
        lines("adyen", ADYEN.replace("8901", "8900")).len(),
        2,
        "one zero is chance"
    );
    let trusted = Options {
        long_ids: LongNumericIdPolicy::Trusted,
        ..Options::default()
    };
    assert!(loaded_with("adyen", rounded, &trusted).is_ok());
}

#[test]
fn a_paypal_report_needs_its_footer() {
    let body = "RH,X\nCH,Transaction ID,Transaction Event Code,Transaction Debit or Credit,\
        Gross Transaction Amount,Gross Transaction Currency\nSB,5TY,T0006,CR,1205,EUR\n";
    assert!(refusal("paypal", body).starts_with("line 3: the report ends here without its footer"));
    assert!(refusal("paypal", format!("{body}SF,EUR,1205,0\nSC,1\n")).contains("footer"));
    assert_eq!(
        lines("paypal", format!("{body}RC,1\nFF,1"))[0].money,
        Money::new(1_205, "EUR")
    );
}

#[test]
fn stripes_export_of_one_payout_names_its_charges() {
    let export = "Type,ID,Created,Amount,Currency,Converted Amount,Fees,Net,Converted Currency,Order Id (metadata)\n\
        Charge,ch_1,2026-11-17 09:00,20.00,gbp,23.10,0.50,22.60,eur,S-1\n";
    let line = lines("stripe", export).remove(0);
    assert_eq!(
        (line.reference.as_deref(), line.order.as_deref()),
        (Some("ch_1"), Some("S-1"))
    );
    assert_eq!(
        (line.money, line.movement),
        (Money::new(2_000, "GBP"), None)
    );
}

proptest! {
    #![proptest_config(seeded(300))]

    #[test]
    fn a_report_is_read_right_however_it_is_saved(
        rows in prop::collection::vec((1_i64..1_000_000_000, "[a-zé \";\n]{0,4}"), 1..6),
        delimiter in prop::sample::select(vec![",", ";", "\t", "|"]),
        end in prop::sample::select(vec!["\n", "\r\n", "\r"]),
        (thousands, mark) in prop::sample::select(NOTATIONS),
        pack in prop::sample::select(vec!["none", "UTF-16", "gzip"]),
    ) {
        let mut text = ["ref", "type", "amount", "currency", "note"].join(delimiter);
        let mut amounts = Vec::new();
        for (nth, (minor, note)) in rows.iter().enumerate() {
            let money = Money::new(*minor, "EUR");
            let amount = format!("\"{}\"", written(&money, thousands, mark));
            let note = format!("\"{}\"", note.replace('"', "\"\""));
            text += end;
            text += &[&format!("tr_{nth}"), "charge", &amount, "EUR", &note].join(delimiter);
            amounts.push(money);
        }
        let file = match pack {
            "UTF-16" => utf_16(&format!("\u{feff}{text}"), u16::to_le_bytes),
            "gzip" => gzip(text.as_bytes()),
            _ => text.into_bytes(),
        };
        let read: Vec<Money> = lines("generic", file).into_iter().map(|line| line.money).collect();
        prop_assert_eq!(read, amounts);
    }

    #[test]
    fn a_stray_byte_never_hides_a_line(
        at in CLEAN.find("tr_1").unwrap()..CLEAN.len(),
        byte in prop_oneof![prop::sample::select(b"\",;\r\n\0 ".to_vec()), any::<u8>()],
    ) {
        let mut file = CLEAN.as_bytes().to_vec();
        file.insert(at, byte);
        if let Ok((read, _)) = loaded_with("generic", file, &Options::default()) {
            prop_assert_eq!(read.len(), 2);
        }
    }
}

#[test]
fn a_paypal_report_is_read_with_its_columns_in_any_order() {
    let report = "RH,X,,,,\nCH,Transaction ID,Transaction Event Code,Transaction Debit or Credit,\
        Gross Transaction Amount,Gross Transaction Currency\nSB,5TY,T0006,CR,1205,EUR\nRC,1,,,,\nFF,1,,,,\n";
    let reverse = |line: &str| line.rsplit(',').collect::<Vec<_>>().join(",");
    let reversed = report.lines().map(reverse).collect::<Vec<_>>().join("\n") + "\n";
    assert_eq!(lines("paypal", &reversed), lines("paypal", report));
    assert!(refusal("paypal", reversed.replace("1,RC", "2,RC")).contains("its footer states 2"));
}

#[test]
fn a_generic_report_takes_other_types() {
    let report = CLEAN.replace("tr_2,charge", "tr_2,payout");
    assert!(refusal("generic", &report).contains("--other-type \"payout\""));
    let declared = Options {
        other_types: vec!["Payout".to_owned()],
        ..Options::default()
    };
    let (lines, _) = loaded_with("generic", &report, &declared).unwrap();
    assert_eq!(lines[1].kind, LineKind::Other);
}

#[test]
fn too_many_title_rows_are_refused_by_naming_the_limit() {
    let with_titles = |count| "A title\n".repeat(count) + CLEAN;
    assert_eq!(lines("generic", with_titles(50)).len(), 2);
    let why = refusal("generic", with_titles(51));
    assert!(
        why.starts_with("line 52: ") && why.contains("more than 50 title rows"),
        "{why}"
    );
}

#[test]
fn a_report_that_a_spreadsheet_has_padded_or_formatted_gives_the_lines_of_the_clean_one() {
    let report = |padding: &str, remark: &str, no_fee: &str| {
        format!(
            "balance_transaction_id,created_utc,currency,gross,fee,net,reporting_category,source_id,charge_id{padding}\n\
             txn_1,2026-12-02 14:05:00,eur,1250,19,1231,charge,ch_1,ch_1{padding}\n\
             txn_2,2026-12-03 09:00:00,eur,300,4,296,charge,ch_2,ch_2{padding}{remark}\n\
             txn_3,2026-12-15 16:30:00,eur,-45,{no_fee},-45,refund,re_3,ch_2{padding}\n"
        )
    };
    let clean = lines("stripe", report("", "", "0"));
    for saved in [
        report(",,", "", "0"),
        report(",", "checked", "0"),
        report("", "", " -   "),
    ] {
        assert_eq!(lines("stripe", &saved), clean, "{saved}");
    }
    let split = report(",", "", "0").replace("300,4,296", "300,50,4,296");
    assert!(refusal("stripe", split).contains("line 3"));
}
