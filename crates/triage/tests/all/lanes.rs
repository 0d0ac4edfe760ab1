//! The lanes say what the rows say: in the order in which it happened, and not known where it is not known.

use payments::evidence::ChargeStatusClass;
use payments::ids::{Key, PaymentId, ProviderRef, Scope};
use payments::payment::PaymentStatus;
use payments::time::Instant;
use triage::bundle::{Bundle, ChargeRow, PaymentRow};
use triage::case::{IdempotencyKeyRecord, LoggedApiRequest, SettlementLine, SupportCase, Webhook};
use triage::lanes::*;

fn at(second: i64) -> Option<Instant> {
    Instant::from_timestamp(1_775_034_000 + second, 0)
}

fn used(key: &str, second: i64) -> LoggedApiRequest {
    LoggedApiRequest {
        at: at(second),
        scope: Some(Scope::new("shop")),
        key: Some(Key::new(key)),
        ..LoggedApiRequest::default()
    }
}

fn record(key: &str) -> IdempotencyKeyRecord {
    IdempotencyKeyRecord {
        scope: Some(Scope::new("shop")),
        key: Some(Key::new(key)),
        created_at: at(0),
        ..IdempotencyKeyRecord::default()
    }
}

fn reported(case: &SupportCase) -> Vec<String> {
    CaseTimeline::from_case(case)
        .entries
        .iter()
        .map(|entry| format!("{}: {}", entry.lane.as_str(), entry.what))
        .collect()
}

#[test]
fn what_happened_in_one_moment_is_reported_as_one_thing_follows_another() {
    let hook = Webhook {
        kind: Some("charge.paid".to_owned()),
        at: at(0),
        times_applied: Some(2),
        ..Webhook::default()
    };
    let payment = |status| PaymentRow {
        created_at: at(0),
        status: Some(status),
        ..PaymentRow::default()
    };
    let case = SupportCase::from(Bundle {
        requests: Some(vec![LoggedApiRequest {
            status: Some(201),
            ..used("k-1", 0)
        }]),
        records: Some(vec![IdempotencyKeyRecord {
            status: Some("done".to_owned()),
            ..record("k-1")
        }]),
        payments: Some(vec![payment(PaymentStatus::Succeeded)]),
        webhooks: Some(vec![hook]),
        settlements: Some(vec![SettlementLine {
            at: at(0),
            ..SettlementLine::default()
        }]),
        ..Bundle::default()
    });
    let expected = [
        "client: request",
        "API: responded 201",
        "record: record stored",
        "record: payment created",
        "record: payment is SUCCEEDED",
        "webhook: charge.paid received",
        "webhook: charge.paid applied 2 times",
        "settlement: line settled",
    ];
    assert_eq!(reported(&case), expected);
}

#[test]
fn the_order_of_the_rows_does_not_matter() {
    let names = ["c", "a", "b"];
    let payments: Vec<PaymentRow> = names
        .map(|id| PaymentRow {
            id: Some(PaymentId::new(id)),
            created_at: at(0),
            ..PaymentRow::default()
        })
        .into();
    let mut turned = payments.clone();
    turned.reverse();
    let of = |payments| {
        CaseTimeline::from_case(&SupportCase::from(Bundle {
            payments: Some(payments),
            ..Bundle::default()
        }))
    };
    assert_eq!(of(payments), of(turned));
}

#[test]
fn what_a_row_does_not_say_is_not_known() {
    let case = SupportCase::from(Bundle {
        requests: Some(vec![used("k-1", 0)]),
        records: Some(vec![record("k-1")]),
        ..Bundle::default()
    });
    let reported = reported(&case);
    assert!(
        reported.contains(&"API: response not known".to_owned()),
        "{reported:?}"
    );
    assert!(
        reported.contains(&"record: record status not known".to_owned()),
        "{reported:?}"
    );
    assert!(
        !CaseTimeline::from_case(&case)
            .gaps
            .iter()
            .any(|(lane, _)| *lane == TimelineLane::Api)
    );
}

#[test]
fn a_used_key_without_a_record_is_a_gap_only_where_we_have_the_records() {
    let with = |records| {
        SupportCase::from(Bundle {
            requests: Some(vec![used("k-1", 0), used("k-2", 9)]),
            records,
            ..Bundle::default()
        })
    };
    let lost = |case: &SupportCase| {
        let lanes = CaseTimeline::from_case(case);
        let lost = lanes
            .entries
            .iter()
            .filter(|entry| entry.what == "no record of this key");
        lost.filter_map(|entry| entry.reference.clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(lost(&with(Some(vec![record("k-1")]))), ["shop/k-2"]);
    assert_eq!(lost(&with(None)), Vec::<String>::new());
}

#[test]
fn a_charge_tells_what_was_taken_not_what_was_asked_for() {
    let charge = |class, captured| ChargeRow {
        provider_ref: Some(ProviderRef::new("ch_1")),
        class: Some(class),
        amount: Some(5_000),
        captured,
        currency: Some("EUR".to_owned()),
        ..ChargeRow::default()
    };
    for (class, captured, stated) in [
        (
            ChargeStatusClass::Succeeded,
            Some(3_200),
            "provider: charge CAPTURED EUR 32.00 of EUR 50.00",
        ),
        (
            ChargeStatusClass::Succeeded,
            Some(5_000),
            "provider: charge CAPTURED EUR 50.00",
        ),
        (
            ChargeStatusClass::Succeeded,
            None,
            "provider: charge CAPTURED EUR 50.00",
        ),
        (
            ChargeStatusClass::Authorised,
            Some(0),
            "provider: charge AUTHORISED ONLY EUR 50.00",
        ),
    ] {
        assert_eq!(
            reported(&SupportCase::from(Bundle {
                charges: Some(vec![charge(class, captured)]),
                ..Bundle::default()
            })),
            [stated]
        );
    }
}

#[test]
fn a_charge_before_our_request_stands_before_it_and_nothing_is_lost_of_many() {
    let charge = ChargeRow {
        created_at: at(-3),
        ..ChargeRow::default()
    };
    let requests = (0..500).map(|second| used("k-1", second)).collect();
    let lanes = CaseTimeline::from_case(&SupportCase::from(Bundle {
        charges: Some(vec![charge]),
        requests: Some(requests),
        ..Bundle::default()
    }));
    assert_eq!(
        (
            lanes.entries.len(),
            lanes.entries.first().map(|entry| entry.lane)
        ),
        (1_001, Some(TimelineLane::Provider))
    );
    assert_eq!(
        lanes
            .entries
            .get(1)
            .and_then(|entry| lanes.format_time_since_start(entry))
            .as_deref(),
        Some("+3.0s")
    );
}
