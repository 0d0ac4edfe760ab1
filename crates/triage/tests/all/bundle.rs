//! Evidence bundles: a whole case in one file, TOML or JSON. They come from anywhere, so they may hold anything.

use proptest::prelude::*;
use triage::bundle::*;
use triage::case::SupportCase;

fn case(text: &str) -> SupportCase {
    parse_evidence_bundle(text).expect("a case").case
}

#[test]
fn both_forms_and_both_ways_to_write_a_time_are_read() {
    let toml = "now = 2026-03-02T10:00:00Z\n[[charge]]\nref = \"ch_1\"\ncreated_at = 2026-03-02 11:00:12+02:00\n";
    let quoted = "\u{feff}now = \"2026-03-02T10:00:00Z\"\n[[charge]]\nref = \"ch_1\"\ncreated_at = \"2026-03-02T09:00:12Z\"\n";
    let json = r#" {"now": "2026-03-02T10:00:00Z", "charge": [{"ref": "ch_1", "created_at": "2026-03-02T09:00:12Z"}]}"#;
    let [toml, quoted, json] = [toml, quoted, json].map(case);
    assert_eq!(toml, quoted);
    assert_eq!(toml, json);
    assert_eq!(case(&case_to_masked_json(&json).expect("json")), json);
    assert!(parse_evidence_bundle("[[request]]\nkey = \"k\"\n").is_ok());
    assert!(
        parse_evidence_bundle("[ [ request ] ]\n").is_err()
            && parse_evidence_bundle("charge = []\n").is_ok()
    );
}

#[test]
fn what_is_wrong_is_named() {
    let reported = |text: &str| {
        parse_evidence_bundle(text)
            .expect_err("no case")
            .to_string()
    };
    assert!(reported("").contains("empty"));
    assert!(reported("about = \"x\"").contains("empty"));
    let wrong = reported("[[charge]]\nref = \"a\"\namount = \"many\"\n");
    assert!(wrong.contains("[[charge]] row 1, field amount"), "{wrong}");
    assert!(reported("now = 2026-03-02T10:00:00\n[[charge]]\n").contains("a time with its zone"));
    assert!(reported("now = 2026-03-02\n[[charge]]\n").contains("a time with its zone"));
    for nan in ["nan", "-nan", "inf", "-inf"] {
        assert!(
            reported(&format!("[[charge]]\namount = {nan}\n")).contains("is not a number"),
            "{nan}"
        );
    }
    assert!(reported(r#"{"charge": [{"amount": NaN}]}"#).contains("not valid TOML or JSON"));
    assert!(reported("[{}]").contains("the whole document"));
    assert!(reported("{}").contains("empty"));
    assert!(
        reported(r#"{"charge": [{"ref": "a"}], "charge": []}"#)
            .contains("\"charge\" appears twice")
    );
    assert!(reported("charge = []\n[[charge]]\n").contains("not valid TOML or JSON"));
    let deep = "[".repeat(100_000);
    for start in ["", "{\"charge\": ", "charge = ", "{\"unknown\": "] {
        assert!(
            reported(&format!("{start}{deep}")).contains("not valid TOML or JSON"),
            "{start}"
        );
    }
    assert!(
        reported("[[charge]]\namount = 99999999999999999999\n").contains("not valid TOML or JSON")
    );
    let many = "[[charge]]\n".repeat(MAX_ROWS_PER_TABLE + 1);
    assert!(reported(&many).contains("field charge: 10001 rows"));
    assert!(
        reported(&"[[charge]]\n".repeat(MAX_EVIDENCE_BUNDLE_VALUES))
            .contains("more than 1000000 values")
    );
    let line = format!("about = {}", "x".repeat(1_000_000));
    assert!(reported(&line).len() < 4_000, "a mistake is shown in short");
}

#[test]
fn dates_at_both_ends_of_time_are_read() {
    let text = "[[charge]]\nref = \"a\"\ncreated_at = \"9999-12-31T23:59:59Z\"\n[[charge]]\nref = \"b\"\ncreated_at = \"-9999-01-01T00:00:00Z\"\n";
    let case = case(text);
    let _ = triage::verdict::decide_support_case_verdict(&case);
    let _ = triage::page::svg::render_timeline_svg(
        &triage::lanes::CaseTimeline::from_case(&case),
        "t",
        "s",
    );
}

proptest! {
    #[test]
    fn no_text_is_a_crash(text in ".{0,400}") {
        let _ = parse_evidence_bundle(&text);
    }

    #[test]
    fn no_damage_to_a_bundle_is_a_crash(at in 0_usize..2_000, with in any::<char>()) {
        let whole = include_str!("../../../../tests/fixtures/triage/own/leak-without-a-charge.toml");
        let damaged: String = whole.chars().enumerate().map(|(nth, c)| if nth == at { with } else { c }).collect();
        if let Ok(read) = parse_evidence_bundle(&damaged) {
            let _ = triage::verdict::decide_support_case_verdict(&read.case);
        }
    }
}
