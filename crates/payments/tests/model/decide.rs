//! The product's own `next_step`, asked once for every situation the model can be in.

use chrono::DateTime;
use payments::evidence::{self, AbsenceCertainty, ChargeAmounts, LookupOutcome, ObservedCharge};
use payments::ids::{
    Attempt, EvidenceId, Holder, Key, Operator, OrderId, PaymentId, ProviderKey, ProviderName,
    ProviderRef, RecordId, Scope, Version,
};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::policy::{Policy, ProviderGuarantees};
use payments::record::{self, RecordDetail, RecordStatus, RecoveryPoint};
use payments::recovery::{Case, RecoveryStep};
use payments::resume::NamedStep;
use payments::terms::{MappingTerms, OperatorHoldKind, ResumeExecutor};
use payments::time::{Instant, Seconds};

use super::fence::Fence;
use super::state::{KeyAge, LookUpResult, Point};

/// The model's tick: longer than settle time, skew and gap, so that one of it is "long enough" for each.
pub const TICK: u64 = 100;
/// How many values [`SnapshotWithAlarms::quiet`] can have.
const QUIET: u8 = Fence::WorkerLife.longest_quiet() + 1;
const OWN: [&str; 2] = ["ch_1", "ch_2"];

/// A step, without its words.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    LookUp,
    Wait,
    /// `own`: the charge is one made for this payment.
    Adopt {
        own: bool,
    },
    Fail,
    LetRetry,
    NotCharged,
    Nothing,
    Refuse(u8),
}

/// The lease, seen by the one who decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Held {
    Over,
    ByMe,
    ByAnother,
}

/// Everything `next_step` is told.
#[derive(Debug, Clone, Copy)]
pub struct Situation {
    pub point: Point,
    pub held: Held,
    pub quiet: u8,
    pub latest: LookUpResult,
    pub before: LookUpResult,
    pub key: KeyAge,
    /// Another payment of the order succeeded.
    pub others: bool,
}

const POINTS: [Point; 5] = [
    Point::Created,
    Point::Called,
    Point::Charged,
    Point::Succeeded,
    Point::Failed,
];
const HELD: [Held; 3] = [Held::Over, Held::ByMe, Held::ByAnother];
const KEYS: [KeyAge; 4] = [
    KeyAge::Fresh,
    KeyAge::Closing,
    KeyAge::Forgotten,
    KeyAge::LongForgotten,
];
const BEFORE: [LookUpResult; 3] = [
    LookUpResult::None,
    LookUpResult::Nothing,
    LookUpResult::MaybeNothing,
];
const SEEN: [LookUpResult; 12] = [
    LookUpResult::None,
    LookUpResult::NoResponse,
    LookUpResult::Nothing,
    LookUpResult::MaybeNothing,
    LookUpResult::Yes,
    LookUpResult::No,
    LookUpResult::Pending,
    LookUpResult::Open,
    LookUpResult::YesAndPending,
    LookUpResult::TwoYes,
    LookUpResult::OthersOnly,
    LookUpResult::YesAndOthers,
];

/// Every answer, by situation.
#[derive(Debug)]
pub struct Table(Vec<Next>);

impl Table {
    pub fn ask(fence: Fence) -> Self {
        let mut answers = Vec::new();
        for point in POINTS {
            for held in HELD {
                for quiet in 0..QUIET {
                    for latest in SEEN {
                        for before in BEFORE {
                            for key in KEYS {
                                for others in [false, true] {
                                    let situation = Situation {
                                        point,
                                        held,
                                        quiet,
                                        latest,
                                        before,
                                        key,
                                        others,
                                    };
                                    assert_eq!(index(situation), answers.len());
                                    answers.push(ask(
                                        &detail(fence, situation),
                                        &stored(situation),
                                        None,
                                    ));
                                }
                            }
                        }
                    }
                }
            }
        }
        Self(answers)
    }

    pub fn next(&self, situation: Situation) -> Next {
        self.0[index(situation)]
    }
}

fn place<T: PartialEq>(list: &[T], one: &T) -> usize {
    list.iter()
        .position(|listed| listed == one)
        .expect("listed above")
}

fn index(s: Situation) -> usize {
    let mut index = place(&POINTS, &s.point);
    index = index * HELD.len() + place(&HELD, &s.held);
    index = index * usize::from(QUIET) + usize::from(s.quiet);
    index = index * SEEN.len() + place(&SEEN, &s.latest);
    index = index * BEFORE.len() + place(&BEFORE, &s.before);
    index = index * KEYS.len() + place(&KEYS, &s.key);
    index * 2 + usize::from(s.others)
}

fn now() -> Instant {
    DateTime::from_timestamp(1_796_000_000, 0).expect("a moment")
}

fn ago(seconds: u64) -> Instant {
    Seconds(seconds).before(now())
}

pub fn ask(
    detail: &RecordDetail,
    lookups: &[evidence::Evidence],
    requested: Option<NamedStep>,
) -> Next {
    let policy = Policy {
        evidence_freshness: Seconds(50),
        not_found_gap: Seconds(80),
        not_found_gap_max: Seconds(150),
        key_margin: Seconds(3_000),
        skew: Seconds(20),
        ..Policy::default()
    };
    let terms = ProviderGuarantees {
        key_retention: Some(Seconds(10_000)),
        settle: Seconds(50),
        escalate_after: None,
    };
    let me = Holder::new("operator:dana");
    let decision = Case {
        detail,
        lookups,
        reported: &[],
        requested,
        caller: &me,
        policy: &policy,
        guarantees: terms,
        now: now(),
    }
    .decide();
    match decision.step {
        RecoveryStep::Adopt { charge } => Next::Adopt {
            own: OWN.contains(&charge.provider_ref.as_str()),
        },
        RecoveryStep::FinishAsFailed { .. } => Next::Fail,
        RecoveryStep::LetRetry => Next::LetRetry,
        RecoveryStep::FinishAsNotCharged => Next::NotCharged,
        RecoveryStep::NothingToDo => Next::Nothing,
        RecoveryStep::LookUpFirst { .. } => Next::LookUp,
        RecoveryStep::Wait { .. } => Next::Wait,
        RecoveryStep::Refuse(_)
        | RecoveryStep::FinishAsReversed { .. }
        | RecoveryStep::Correct { .. } => Next::Refuse(decision.row.number()),
    }
}

pub fn detail(fence: Fence, s: Situation) -> RecordDetail {
    // Lookups are made a second ago and a tick before that; whatever they follow is a second older.
    let last_sent = ago(u64::from(s.quiet) * TICK + 2);
    let (until, holder) = match s.held {
        Held::Over => (last_sent, "pod-a"),
        Held::ByMe => (Seconds(60).after(now()), "operator:dana"),
        Held::ByAnother => (Seconds(60).after(now()), "pod-a"),
    };
    let first_use = match s.key {
        KeyAge::Fresh => 1_000,
        KeyAge::Closing => 8_000,
        KeyAge::Forgotten => 10_010,
        KeyAge::LongForgotten => 10_200,
    };
    let (status, payment, point) = match s.point {
        Point::Created => (
            RecordStatus::Processing,
            PaymentStatus::Created,
            RecoveryPoint::Created,
        ),
        Point::Called => (
            RecordStatus::Processing,
            PaymentStatus::Unknown,
            RecoveryPoint::ProviderCalled,
        ),
        Point::Charged => (
            RecordStatus::Processing,
            PaymentStatus::Pending,
            RecoveryPoint::Charged,
        ),
        Point::Succeeded => (
            RecordStatus::Done,
            PaymentStatus::Succeeded,
            RecoveryPoint::Done,
        ),
        Point::Failed => (
            RecordStatus::Done,
            PaymentStatus::Failed,
            RecoveryPoint::Done,
        ),
    };
    let has_attempt = fence == Fence::Attempt;
    let knows_ref = matches!(s.point, Point::Charged | Point::Succeeded);
    RecordDetail {
        mapping: operation_terms(fence, until),
        rows: record::RowFacts::default(),
        record: record::Record {
            id: RecordId::new("shop-eu", "7Q4K-91ab"),
            order: Some(OrderId::new("ord_88213")),
            payment: Some(PaymentId::new("pay_5521")),
            status,
            payment_status: Some(payment),
            recovery_point: Some(point),
            lease: record::Lease {
                until: Some(until),
                holder: has_attempt.then(|| Holder::new(holder)),
            },
            attempt: has_attempt.then_some(Attempt(2)),
            provider: Some(ProviderName::new("acme")),
            provider_ref: knows_ref.then(|| ProviderRef::new(OWN[0])),
            money: Some(Money::new(12_840, "EUR")),
            first_key_use: Some(ago(first_use)),
            service_error: None,
            created_at: ago(first_use),
            changed_at: if has_attempt {
                last_sent
            } else {
                ago(first_use)
            },
            owner: None,
            version: Version::new("9f".repeat(32)),
        },
        fingerprint: None,
        response_code: None,
        provider_key: Some(ProviderKey::new("pay:shop-eu:7Q4K-91ab")),
        last_attempt_at: has_attempt.then_some(last_sent),
        siblings: s.others.then(sibling).into_iter().collect(),
        ref_owner: None,
    }
}

/// Returns what the mapping of a schema with this fence says about the operation.
fn operation_terms(fence: Fence, lease_until: Instant) -> MappingTerms {
    let mut terms = MappingTerms::default();
    if fence == Fence::Attempt {
        return terms;
    }
    for finisher in [&mut terms.adopt, &mut terms.fail] {
        if let ResumeExecutor::Function(writes) = finisher {
            writes.raises_attempt = false;
        }
    }
    terms.hold = OperatorHoldKind::Advisory {
        worker_lease: Some(lease_until),
    };
    terms.worker_life = (fence == Fence::WorkerLife).then_some(Seconds(TICK));
    terms
}

fn stored(s: Situation) -> Vec<evidence::Evidence> {
    let nothing = |absence| LookupOutcome::NotFound {
        absence,
        why: "no such charge".to_owned(),
    };
    let found = |observed| LookupOutcome::Found {
        observed,
        unanswered: None,
        others: AbsenceCertainty::Consistent,
    };
    let outcome = |seen| match seen {
        LookUpResult::None => None,
        LookUpResult::NoResponse => Some(LookupOutcome::Unreachable {
            why: "time-out".to_owned(),
            retry_after_s: None,
        }),
        LookUpResult::Nothing => Some(nothing(AbsenceCertainty::Consistent)),
        LookUpResult::MaybeNothing => Some(nothing(AbsenceCertainty::MayHaveMissed)),
        LookUpResult::Yes => Some(found(vec![own(0, evidence::ChargeStatusClass::Succeeded)])),
        LookUpResult::No => Some(found(vec![own(0, evidence::ChargeStatusClass::Failed)])),
        LookUpResult::Pending => Some(found(vec![own(0, evidence::ChargeStatusClass::Pending)])),
        LookUpResult::Open => Some(found(vec![own(0, evidence::ChargeStatusClass::Open)])),
        LookUpResult::YesAndPending => Some(found(vec![
            own(0, evidence::ChargeStatusClass::Succeeded),
            own(1, evidence::ChargeStatusClass::Pending),
        ])),
        LookUpResult::TwoYes => Some(found(vec![
            own(0, evidence::ChargeStatusClass::Succeeded),
            own(1, evidence::ChargeStatusClass::Succeeded),
        ])),
        LookUpResult::OthersOnly => Some(found(vec![others()])),
        LookUpResult::YesAndOthers => Some(found(vec![
            own(0, evidence::ChargeStatusClass::Succeeded),
            others(),
        ])),
    };
    let before = outcome(s.before).map(|outcome| asked(TICK + 1, outcome));
    before
        .into_iter()
        .chain(outcome(s.latest).map(|outcome| asked(1, outcome)))
        .collect()
}

pub fn asked(seconds: u64, outcome: LookupOutcome) -> evidence::Evidence {
    evidence::Evidence {
        id: Some(EvidenceId(i64::try_from(1_000 - seconds).expect("small"))),
        operator: Operator::new("dana"),
        provider: ProviderName::new("acme"),
        started_at: ago(seconds),
        outcome,
        steps: Vec::new(),
        disputed: None,
    }
}

pub fn own(number: usize, class: evidence::ChargeStatusClass) -> ObservedCharge {
    ObservedCharge {
        provider_ref: ProviderRef::new(OWN[number]),
        aliases: Vec::new(),
        reference: Some(PaymentId::new("pay_5521")),
        order: Some(OrderId::new("ord_88213")),
        provider_key: Some(ProviderKey::new("pay:shop-eu:7Q4K-91ab")),
        class,
        raw: class.display_label().to_lowercase(),
        money: ChargeAmounts {
            amount: 12_840,
            captured: Some(if class == evidence::ChargeStatusClass::Succeeded {
                12_840
            } else {
                0
            }),
            refunded: Some(0),
            currency: "EUR".to_owned(),
        },
        created_at: None,
        mode: None,
        details: payments::evidence::ChargeDetails::default(),
    }
}

/// The other payment of the order: it paid.
pub fn sibling() -> record::SiblingPayment {
    record::SiblingPayment {
        payment: PaymentId::new("pay_other"),
        status: PaymentStatus::Succeeded,
        money: Some(Money::new(12_840, "EUR")),
        provider_ref: Some(ProviderRef::new("ch_other")),
        scope: Scope::new("shop-eu"),
        key: Key::new("other"),
    }
}

/// Its charge, of the same amount.
fn others() -> ObservedCharge {
    ObservedCharge {
        provider_ref: ProviderRef::new("ch_other"),
        reference: Some(PaymentId::new("pay_other")),
        provider_key: Some(ProviderKey::new("pay:shop-eu:other")),
        ..own(0, evidence::ChargeStatusClass::Succeeded)
    }
}
