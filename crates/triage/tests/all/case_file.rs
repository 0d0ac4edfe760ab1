//! The tables of the document are those of the case, and what is wrong is named.

use payments::ids::{OrderId, PaymentId, ProviderName, ProviderRef, RecordId, Scope};
use payments::next_step::NextStep;
use payments::terms::PaymentsAllowedPerOrder;
use payments::time::Instant;
use serde_json::{Value, json};
use triage::bundle::*;
use triage::case::{
    ChargeWarning, IdempotencyKeyRecord, LoggedApiRequest, PaymentStatusChange,
    RecommendedRecoveryStep, SettlementLine, SupportCase, Webhook,
};

#[test]
fn a_case_comes_back_whole_from_its_document() {
    let request = LoggedApiRequest {
        answered_scope: Some(Scope::new("s")),
        answered_payment: Some(PaymentId::new("p")),
        ..LoggedApiRequest::default()
    };
    let case = SupportCase::from(Bundle {
        requests: Some(vec![request]),
        records: Some(vec![IdempotencyKeyRecord::default()]),
        payments: Some(vec![PaymentRow {
            provider: Some(ProviderName::new("lab")),
            ..PaymentRow::default()
        }]),
        transitions: Some(vec![PaymentStatusChange::default()]),
        charges: Some(vec![ChargeRow {
            aliases: vec![ProviderRef::new("ch_1")],
            order: Some(OrderId::new("O1")),
            asked_at: Some(Instant::MIN_UTC),
            warning: Some(ChargeWarning::Other("it names payment pay_9".to_owned())),
            ..ChargeRow::default()
        }]),
        webhooks: Some(vec![Webhook::default()]),
        settlements: Some(vec![SettlementLine {
            aliases: vec![ProviderRef::new("ch_1")],
            order: Some(OrderId::new("O1")),
            movement: Some("txn_1".to_owned()),
            ..SettlementLine::default()
        }]),
        steps: vec![RecommendedRecoveryStep {
            next: Some(NextStep::Wait),
            ..RecommendedRecoveryStep::default()
        }],
        order_paid: Some(PaymentsAllowedPerOrder::Once),
        found: vec![RecordId::new("shop", "k-1")],
        retention_s: Some(5_400),
        not_asked: vec![RecordId::new("shop", "k-1")],
        cut: vec!["requests: only the newest 500".to_owned()],
        ..Bundle::default()
    });
    let again = parse_support_case_document(
        serde_json::from_str(&case_to_masked_json(&case).unwrap()).unwrap(),
    )
    .unwrap();
    assert_eq!((again.case, again.passed_over), (case, Vec::new()));
}

#[test]
fn what_is_wrong_is_named_with_table_row_and_field() {
    let reported = |document: Value| {
        parse_support_case_document(document)
            .unwrap_err()
            .to_string()
    };
    for (document, words) in [
        (
            json!([{}]),
            "the whole document: expected an object with named tables",
        ),
        (
            json!({"charge": 7}),
            "field charge: invalid type: integer `7`, expected a sequence",
        ),
        (
            json!({"charge": {"ref": "a"}}),
            "field charge: invalid type: map, expected a sequence",
        ),
        (
            json!({"charge": [{}, 5]}),
            "[[charge]] row 2: invalid type: integer `5`",
        ),
        (
            json!({"charge": [{}, {"amount": "EUR 5"}]}),
            "[[charge]] row 2, field amount: invalid type: string \"EUR 5\"",
        ),
        (
            json!({"charge": [{"amount": 1.5}]}),
            "[[charge]] row 1, field amount: invalid type: floating point `1.5`",
        ),
        (
            json!({"charge": [{"amount": u64::MAX}]}),
            "invalid value: integer `18446744073709551615`",
        ),
        (
            json!({"charge": [{"ref": 5}]}),
            "[[charge]] row 1, field ref: invalid type: integer `5`, expected a string",
        ),
        (
            json!({"request": [{"status": 70_000}]}),
            "[[request]] row 1, field status: invalid value: integer `70000`",
        ),
        (
            json!({"request": [{"replayed": "yes"}]}),
            "expected a boolean",
        ),
        (
            json!({"record": [{"attempt": -1}]}),
            "field attempt: invalid value: integer `-1`",
        ),
        (
            json!({"now": "2026-03-02T09:00:00", "charge": []}),
            "field now: ",
        ),
        (
            json!({"charge": [{"created_at": "x".repeat(90)}]}),
            "field created_at: ",
        ),
        (
            json!({"asked": "x".repeat(MAX_TEXT_BYTES + 1), "charge": []}),
            "field asked: the text is 16385 bytes long",
        ),
        (
            json!({"payment": vec![json!({}); MAX_ROWS_PER_TABLE + 1]}),
            "field payment: 10001 rows",
        ),
        (
            json!({"charge": [{"aliases": vec!["a"; 21]}]}),
            "[[charge]] row 1, field aliases: 21 rows",
        ),
        (
            json!({"about": "x", "charges": []}),
            "empty: it has no evidence table",
        ),
        (
            json!({"about": "x", "charges": []}),
            "the whole document has charges, which is not a known name",
        ),
        (json!({"charge": null}), "is empty"),
        (
            json!({"charge": [], "not_asked": [{"scope": "s"}]}),
            "[[not_asked]] row 1: missing field `key`",
        ),
        (json!({"charge": [], "cut": "all"}), "field cut: "),
    ] {
        let reported = reported(document);
        assert!(reported.contains(words), "{words}\n{reported}");
    }
}

#[test]
fn a_name_nobody_knows_is_reported_and_decides_nothing() {
    let read = parse_support_case_document(
        json!({"charge": [{"ref": "a", "ammount": 5}], "expect": {"verdict": "x"}, "Payment": []}),
    );
    let read = read.unwrap();
    assert_eq!(read.passed_over.len(), 2, "{:?}", read.passed_over);
    assert!(
        read.passed_over[1].contains("[[charge]] row 1 has ammount"),
        "{:?}",
        read.passed_over
    );
    assert_eq!(
        read.case.payments, None,
        "a misspelt source is one we do not have"
    );
    let many: serde_json::Map<String, Value> = (0..500)
        .map(|nth| (format!("x{nth}"), Value::Null))
        .collect();
    let read = parse_support_case_document(json!({"charge": [many]})).unwrap();
    assert_eq!(read.passed_over.len(), 21);
    assert!(
        read.passed_over[20].contains("480 more"),
        "{:?}",
        read.passed_over
    );
}

#[test]
fn a_lease_for_ever_comes_back_from_its_file() {
    let for_ever = IdempotencyKeyRecord {
        locked_until: Some(Instant::MAX_UTC),
        created_at: Some(Instant::MIN_UTC),
        ..IdempotencyKeyRecord::default()
    };
    let case = SupportCase::from(Bundle {
        records: Some(vec![for_ever]),
        ..Bundle::default()
    });
    let again = parse_support_case_document(
        serde_json::from_str(&case_to_masked_json(&case).unwrap()).unwrap(),
    )
    .unwrap()
    .case;
    assert_eq!(again, case);
}
