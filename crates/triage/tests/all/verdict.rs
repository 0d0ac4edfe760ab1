//! Every case of `tests/fixtures/triage` comes out as its `[expect]` says.

#![expect(clippy::disallowed_methods, reason = "the cases are files")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use payments::cause::DoubleChargeCause;
use payments::ids::ProviderRef;
use payments::next_step::NextStep;
use serde::Deserialize;
use triage::bundle::{Bundle, ChargeRow, PaymentRow};
use triage::next::SupportNextStep;
use triage::verdict::*;

/// The answer a case is expected to have; what is absent is not asked.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Expect {
    verdict: DoubleChargeVerdict,
    cause: Option<DoubleChargeCause>,
    note: Option<ChargedOnceNote>,
    charges: Option<Vec<ProviderRef>>,
    next: Option<SupportNextStep>,
    confidence: Option<Confidence>,
}

#[derive(Debug, Deserialize)]
struct Expectation {
    #[serde(flatten)]
    case: Bundle,
    expect: Expect,
}

fn judge(bundle: &Bundle) -> SupportCaseVerdict {
    decide_support_case_verdict(&bundle.clone().into())
}

fn files() -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/triage");
    let mut all: Vec<PathBuf> = ["shared", "own"]
        .iter()
        .flat_map(|folder| std::fs::read_dir(root.join(folder)).expect("a folder of cases"))
        .map(|entry| entry.expect("an entry").path())
        .collect();
    all.sort();
    all
}

#[test]
fn every_case_comes_out_right() {
    let files = files();
    let mut wrong = Vec::new();
    for file in &files {
        let name = file
            .file_name()
            .expect("a name")
            .to_string_lossy()
            .into_owned();
        let text = std::fs::read_to_string(file).expect("a case");
        let reported: Expectation =
            toml::from_str(&text).unwrap_or_else(|why| panic!("{name}: {why}"));
        let is = judge(&reported.case);
        let expect = reported.expect;
        let asked = (
            expect.verdict,
            expect.cause,
            expect.note,
            expect.charges.unwrap_or_else(|| is.charges.clone()),
            expect.next.unwrap_or(is.next.into()),
            expect.confidence.unwrap_or(is.confidence),
        );
        let came = (
            is.verdict,
            is.cause,
            is.note,
            is.charges.clone(),
            SupportNextStep::from(is.next),
            is.confidence,
        );
        if asked != came {
            wrong.push(format!(
                "{name}: wanted {asked:?}\n  but {came:?}\n  {:#?}",
                is.because
            ));
        }
        assert!(!is.because.is_empty(), "{name} says nothing");
        if is.verdict == DoubleChargeVerdict::ChargedTwice
            && is.cause != Some(DoubleChargeCause::Unknown)
        {
            assert!(is.story.is_some(), "{name} tells no story");
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(files.len() >= 25, "{} cases", files.len());
}

fn reported(name: &str) -> Bundle {
    let file = files()
        .into_iter()
        .find(|file| file.ends_with(name))
        .expect("a case of that name");
    let reported: Expectation =
        toml::from_str(&std::fs::read_to_string(file).expect("a case")).expect("a case");
    reported.case
}

/// What is cut away never makes an answer surer, and without the provider nothing is sure.
#[test]
fn a_source_less_is_never_more_certain() {
    for file in files() {
        let reported: Expectation =
            toml::from_str(&std::fs::read_to_string(&file).expect("a case")).expect("a case");
        let whole = judge(&reported.case);
        let without = [
            Bundle {
                charges: None,
                ..reported.case.clone()
            },
            Bundle {
                payments: None,
                ..reported.case.clone()
            },
            Bundle {
                charges: None,
                payments: None,
                ..reported.case.clone()
            },
        ];
        for less in without {
            let is = judge(&less);
            assert_ne!(
                is.confidence,
                Confidence::High,
                "{}: {is:?}",
                file.display()
            );
            assert!(
                is.confidence >= whole.confidence || is.confidence == Confidence::Medium,
                "{}",
                file.display()
            );
        }
        let blind = judge(&Bundle {
            charges: None,
            settlements: None,
            webhooks: None,
            ..reported.case
        });
        assert!(
            !matches!(
                blind.verdict,
                DoubleChargeVerdict::ChargedOnce | DoubleChargeVerdict::TwoOrders
            ),
            "{}: nobody asked the provider: {blind:?}",
            file.display()
        );
    }
}

fn turn<T>(rows: &mut Option<Vec<T>>) {
    if let Some(rows) = rows {
        rows.reverse();
    }
}

#[test]
fn the_order_of_the_rows_does_not_matter() {
    for file in files() {
        let reported: Expectation =
            toml::from_str(&std::fs::read_to_string(&file).expect("a case")).expect("a case");
        let is = judge(&reported.case);
        let mut turned = reported.case;
        turn(&mut turned.charges);
        turn(&mut turned.payments);
        turn(&mut turned.requests);
        turn(&mut turned.records);
        turn(&mut turned.webhooks);
        turn(&mut turned.settlements);
        turn(&mut turned.transitions);
        let then = judge(&turned);
        let file = file.display();
        assert_eq!(
            (is.verdict, is.cause, is.note, is.charges),
            (then.verdict, then.cause, then.note, then.charges),
            "{file}"
        );
    }
}

/// Low confidence is somebody else's to answer, whatever the verdict.
#[test]
fn what_is_not_certain_is_escalated() {
    for file in files() {
        let reported: Expectation =
            toml::from_str(&std::fs::read_to_string(&file).expect("a case")).expect("a case");
        let is = judge(&reported.case);
        assert!(
            is.confidence != Confidence::Low || is.next == NextStep::Escalate,
            "{}: {is:?}",
            file.display()
        );
        assert!(
            is.verdict != DoubleChargeVerdict::ChargedTwice || is.charges.len() >= 2,
            "{}: {is:?}",
            file.display()
        );
        assert!(
            is.cause.is_none()
                || is.verdict == DoubleChargeVerdict::ChargedTwice
                || is.cause == Some(DoubleChargeCause::GlobalKey)
        );
    }
}

#[test]
fn five_hundred_purchases_of_one_customer_are_five_hundred() {
    let mut case = reported("yen-twice.toml");
    let (payments, charges) = (
        case.payments.take().expect("payments"),
        case.charges.take().expect("charges"),
    );
    let (mut paid, mut taken) = (Vec::new(), Vec::new());
    for nth in 0..500 {
        let (mut payment, mut charge) = (payments[0].clone(), charges[0].clone());
        payment.id = Some(payments::ids::PaymentId::new(format!("p-{nth}")));
        payment.order = Some(payments::ids::OrderId::new(format!("O-{nth}")));
        payment.key = Some(payments::ids::Key::new(format!("k-{nth}")));
        payment.provider_ref = Some(ProviderRef::new(format!("ch-{nth}")));
        charge.provider_ref.clone_from(&payment.provider_ref);
        charge.reference = Some(format!("O-{nth}"));
        charge.provider_key = None;
        paid.push(payment);
        taken.push(charge);
    }
    let once = Bundle {
        payments: Some(paid),
        charges: Some(taken),
        asked: Some("customer c-1".to_owned()),
        ..case
    };
    let is = judge(&once);
    assert_eq!(
        (is.verdict, is.charges.len()),
        (DoubleChargeVerdict::TwoOrders, 500)
    );
    assert!(
        is.because.len() <= 30,
        "nobody reads {} sentences",
        is.because.len()
    );
    // And one more charge on one of them is found among them all.
    let mut twice = once;
    let extra = ChargeRow {
        provider_ref: Some(ProviderRef::new("ch-x")),
        ..twice.charges.as_ref().expect("charges")[321].clone()
    };
    twice.charges.as_mut().expect("charges").push(extra);
    let is = judge(&twice);
    assert_eq!(
        (is.verdict, is.cause),
        (
            DoubleChargeVerdict::ChargedTwice,
            Some(DoubleChargeCause::ChargeWithoutPayment)
        )
    );
    assert_eq!(
        is.charges,
        [ProviderRef::new("ch-321"), ProviderRef::new("ch-x")]
    );
    assert_eq!(is.too_much.to_string(), "JPY 50,000");
}

/// Twenty thousand rows about one order, and about as many orders, are sorted and not walked for one another:
/// a walk would take minutes. No time is measured; a suite that hangs is what this is for.
#[test]
fn twenty_thousand_rows_are_sorted_and_not_walked() {
    let case = reported("yen-twice.toml");
    let (payment, charge) = (
        case.payments.clone().expect("payments")[0].clone(),
        case.charges.clone().expect("charges")[0].clone(),
    );
    for one_order in [Some("O1"), None] {
        let order = |nth: usize| one_order.map_or_else(|| format!("O-{nth}"), str::to_owned);
        let payments: Vec<_> = (0..20_000)
            .map(|nth| PaymentRow {
                id: Some(payments::ids::PaymentId::new(format!("p-{nth}"))),
                order: Some(payments::ids::OrderId::new(order(nth))),
                key: Some(payments::ids::Key::new(format!("k-{nth}"))),
                provider_ref: (nth % 2 == 0).then(|| ProviderRef::new(format!("ch-{nth}"))),
                ..payment.clone()
            })
            .collect();
        let charges: Vec<_> = (0..20_000)
            .map(|nth| ChargeRow {
                provider_ref: Some(ProviderRef::new(format!("ch-{nth}"))),
                reference: Some(order(nth)),
                provider_key: (nth % 3 == 0)
                    .then(|| payments::ids::ProviderKey::new(format!("pay:shop:k-{nth}"))),
                ..charge.clone()
            })
            .collect();
        let is = judge(&Bundle {
            asked: None,
            payments: Some(payments),
            charges: Some(charges),
            ..case.clone()
        });
        let expected = if one_order.is_some() {
            DoubleChargeVerdict::ChargedTwice
        } else {
            DoubleChargeVerdict::TwoOrders
        };
        assert_eq!((is.verdict, is.charges.len()), (expected, 20_000));
        assert!(is.because.len() <= 30);
    }
}

mod any {
    use proptest::prelude::*;

    use super::*;
    use payments::evidence::ChargeStatusClass;
    use payments::ids::{Key, OrderId, PaymentId, ProviderKey, Scope};
    use payments::payment::PaymentStatus;
    use payments::time::Instant;
    use triage::case::{
        IdempotencyKeyRecord, LoggedApiRequest, PaymentStatusChange, SettlementLine, Webhook,
    };

    fn few(what: &'static str) -> impl Strategy<Value = Option<String>> {
        proptest::option::of((0..3_u8).prop_map(move |nth| format!("{what}{nth}")))
    }

    fn amount() -> impl Strategy<Value = Option<i64>> {
        prop_oneof![
            Just(None),
            Just(Some(5_000)),
            Just(Some(0)),
            any::<i64>().prop_map(Some)
        ]
    }

    fn instant() -> impl Strategy<Value = Option<Instant>> {
        prop_oneof![
            Just(None),
            (0..200_000_i64).prop_map(|s| Instant::from_timestamp(1_775_000_000 + s, 0)),
            Just(Some(Instant::MIN_UTC)),
            Just(Some(Instant::MAX_UTC)),
        ]
    }

    fn charge() -> impl Strategy<Value = ChargeRow> {
        let class = prop_oneof![
            Just(ChargeStatusClass::Succeeded),
            Just(ChargeStatusClass::Succeeded),
            Just(ChargeStatusClass::Authorised),
            Just(ChargeStatusClass::Pending),
            Just(ChargeStatusClass::Failed),
            Just(ChargeStatusClass::Reversed),
            Just(ChargeStatusClass::Unrecognised)
        ];
        (
            few("ch"),
            few("o"),
            few("k"),
            proptest::option::of(class),
            amount(),
            amount(),
            amount(),
            instant(),
        )
            .prop_map(
                |(name, reference, key, class, amount, captured, refunded, created_at)| ChargeRow {
                    provider_ref: name.map(ProviderRef::new),
                    reference,
                    provider_key: key.map(ProviderKey::new),
                    class,
                    amount,
                    captured,
                    refunded,
                    currency: Some("EUR".to_owned()),
                    created_at,
                    ..ChargeRow::default()
                },
            )
    }

    fn payment() -> impl Strategy<Value = PaymentRow> {
        let status = prop_oneof![
            Just(PaymentStatus::Succeeded),
            Just(PaymentStatus::Failed),
            Just(PaymentStatus::Unknown),
            Just(PaymentStatus::Unrecognised("x".to_owned()))
        ];
        (
            few("p"),
            few("o"),
            few("s"),
            few("k"),
            proptest::option::of(status),
            amount(),
            few("ch"),
            instant(),
        )
            .prop_map(
                |(id, order, scope, key, status, amount, name, created_at)| PaymentRow {
                    id: id.map(PaymentId::new),
                    order: order.map(OrderId::new),
                    scope: scope.map(Scope::new),
                    key: key.map(Key::new),
                    status,
                    amount,
                    currency: Some("EUR".to_owned()),
                    provider_ref: name.map(ProviderRef::new),
                    created_at,
                    ..PaymentRow::default()
                },
            )
    }

    fn request() -> impl Strategy<Value = LoggedApiRequest> {
        (
            few("s"),
            few("k"),
            few("o"),
            instant(),
            any::<Option<u16>>(),
            any::<Option<bool>>(),
            few("s"),
        )
            .prop_map(|(scope, key, order, at, status, replayed, answered)| {
                LoggedApiRequest {
                    scope: scope.map(Scope::new),
                    key: key.map(Key::new),
                    order: order.map(OrderId::new),
                    at,
                    status,
                    replayed,
                    answered_scope: answered.map(Scope::new),
                    ..LoggedApiRequest::default()
                }
            })
    }

    fn record() -> impl Strategy<Value = IdempotencyKeyRecord> {
        (
            few("s"),
            few("k"),
            few("done"),
            any::<Option<u32>>(),
            few("ch"),
            instant(),
        )
            .prop_map(|(scope, key, status, attempt, name, created_at)| {
                IdempotencyKeyRecord {
                    scope: scope.map(Scope::new),
                    key: key.map(Key::new),
                    status: status.map(|status| status.replace('0', "")),
                    attempt,
                    response_code: Some(201),
                    provider_ref: name.map(ProviderRef::new),
                    created_at,
                    ..IdempotencyKeyRecord::default()
                }
            })
    }

    fn rows<T: std::fmt::Debug>(
        one: impl Strategy<Value = T>,
    ) -> impl Strategy<Value = Option<Vec<T>>> {
        proptest::option::of(proptest::collection::vec(one, 0..6))
    }

    fn case() -> impl Strategy<Value = Bundle> {
        let reported =
            (few("ch"), few("ev"), amount(), instant()).prop_map(|(name, event, amount, at)| {
                (
                    Webhook {
                        event,
                        kind: Some("charge.succeeded".to_owned()),
                        provider_ref: name.clone().map(ProviderRef::new),
                        at,
                        ..Webhook::default()
                    },
                    SettlementLine {
                        provider_ref: name.map(ProviderRef::new),
                        kind: Some(if at.is_some() { "charge" } else { "refund" }.to_owned()),
                        amount,
                        currency: Some("EUR".to_owned()),
                        at,
                        ..SettlementLine::default()
                    },
                )
            });
        let changed = (few("p"), instant()).prop_map(|(payment, at)| PaymentStatusChange {
            payment: payment.map(PaymentId::new),
            to: Some(PaymentStatus::Failed),
            at,
            ..PaymentStatusChange::default()
        });
        (
            rows(charge()),
            rows(payment()),
            rows(request()),
            rows(record()),
            rows(reported),
            rows(changed),
        )
            .prop_map(
                |(charges, payments, requests, records, reported, transitions)| {
                    let (webhooks, settlements) = match reported {
                        Some(reported) => {
                            let (hooks, lines): (Vec<_>, Vec<_>) = reported.into_iter().unzip();
                            (Some(hooks), Some(lines))
                        }
                        None => (None, None),
                    };
                    Bundle {
                        requests,
                        records,
                        payments,
                        transitions,
                        charges,
                        webhooks,
                        settlements,
                        ..Bundle::default()
                    }
                },
            )
    }

    fn reversed(mut case: Bundle) -> Bundle {
        turn(&mut case.charges);
        turn(&mut case.payments);
        turn(&mut case.requests);
        turn(&mut case.records);
        turn(&mut case.webhooks);
        turn(&mut case.settlements);
        turn(&mut case.transitions);
        case
    }

    proptest! {
        #[test]
        fn the_order_of_any_rows_does_not_matter(case in case()) {
            let (is, then) = (judge(&case), judge(&reversed(case)));
            prop_assert_eq!(
                (is.verdict, is.cause, is.note, is.charges, is.next, is.confidence, is.too_much),
                (then.verdict, then.cause, then.note, then.charges, then.next, then.confidence, then.too_much)
            );
        }

        #[test]
        fn any_evidence_is_judged_with_care(case in case()) {
            let is = judge(&case);
            prop_assert!(is.confidence != Confidence::Low || is.next == NextStep::Escalate);
            prop_assert!(is.verdict != DoubleChargeVerdict::ChargedTwice || is.charges.len() >= 2);
            prop_assert!(is.verdict != DoubleChargeVerdict::ChargedOnce || !is.charges.is_empty(), "{:?}", is);
            prop_assert!(is.verdict != DoubleChargeVerdict::ChargedOnce || is.charges.len() == 1 || is.confidence > Confidence::High);
            let named: BTreeSet<_> = is.charges.iter().collect();
            prop_assert!(named.len() == is.charges.len(), "a charge is one charge: {:?}", is);
            prop_assert!(is.verdict != DoubleChargeVerdict::NotCharged || is.charges.is_empty());
            prop_assert!(case.charges.is_some() || is.confidence != Confidence::High);
            prop_assert!(case.charges.is_some() || is.verdict != DoubleChargeVerdict::NotCharged);
            prop_assert!(is.cause.is_some() == (is.verdict == DoubleChargeVerdict::ChargedTwice) || is.cause == Some(DoubleChargeCause::GlobalKey));
        }
    }
}
