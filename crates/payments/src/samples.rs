//! Sample records, charges and lookups for tests, based on one ordinary stuck record.

use chrono::DateTime;

use crate::environment::{Environment, EnvironmentKind, LiveOrTestMode};
use crate::evidence::{
    AbsenceCertainty, ChargeAmounts, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge,
};
use crate::ids::{
    Attempt, EvidenceId, Holder, Key, Operator, OrderId, PaymentId, ProviderKey, ProviderName,
    ProviderRef, RecordId, Scope, Version,
};
use crate::money::Money;
use crate::payment::PaymentStatus;
use crate::policy::{OperatorContext, Policy, ProviderGuarantees};
use crate::record::{Lease, Record, RecordDetail, RecordStatus, RecoveryPoint, SiblingPayment};
use crate::time::{Instant, Seconds};

pub mod any;

/// Returns the fixed current time of all test samples.
pub fn sample_now() -> Instant {
    DateTime::from_timestamp(1_796_000_000, 0).unwrap_or_default()
}

/// Returns the time that is `seconds` seconds before [`sample_now`].
pub fn seconds_before_sample_now(seconds: u64) -> Instant {
    Seconds(seconds).before(sample_now())
}

/// Returns a sample idempotency record whose worker died twenty minutes ago, after the provider was called.
pub fn stuck_record_detail() -> RecordDetail {
    RecordDetail {
        mapping: crate::terms::MappingTerms::default(),
        rows: crate::record::RowFacts::default(),
        record: Record {
            id: RecordId::new("shop-eu", "7Q4K-91ab"),
            order: Some(OrderId::new("ord_88213")),
            payment: Some(PaymentId::new("pay_5521")),
            status: RecordStatus::Processing,
            payment_status: Some(PaymentStatus::Unknown),
            recovery_point: Some(RecoveryPoint::ProviderCalled),
            lease: Lease {
                until: Some(seconds_before_sample_now(1_200)),
                holder: Some(Holder::new("pod-a")),
            },
            attempt: Some(Attempt(1)),
            provider: Some(ProviderName::new("acme")),
            provider_ref: None,
            money: Some(Money::new(12_840, "EUR")),
            first_key_use: Some(seconds_before_sample_now(1_260)),
            service_error: None,
            created_at: seconds_before_sample_now(1_260),
            changed_at: seconds_before_sample_now(1_250),
            owner: None,
            version: Version::new("9f".repeat(32)),
        },
        fingerprint: None,
        response_code: None,
        provider_key: Some(ProviderKey::new("pay:shop-eu:7Q4K-91ab")),
        last_attempt_at: Some(seconds_before_sample_now(1_250)),
        siblings: Vec::new(),
        ref_owner: None,
    }
}

/// A charge that carries the sample record's provider key.
pub fn charge_of_sample_payment(provider_ref: &str, class: ChargeStatusClass) -> ObservedCharge {
    let took = match class {
        ChargeStatusClass::Succeeded
        | ChargeStatusClass::Reversed
        | ChargeStatusClass::Refunding
        | ChargeStatusClass::Disputed
        | ChargeStatusClass::ChargedBack => 12_840,
        ChargeStatusClass::Authorised
        | ChargeStatusClass::Pending
        | ChargeStatusClass::Open
        | ChargeStatusClass::Failed
        | ChargeStatusClass::Settled
        | ChargeStatusClass::Unrecognised => 0,
    };
    ObservedCharge {
        provider_ref: ProviderRef::new(provider_ref),
        aliases: Vec::new(),
        reference: Some(PaymentId::new("pay_5521")),
        order: Some(OrderId::new("ord_88213")),
        provider_key: Some(ProviderKey::new("pay:shop-eu:7Q4K-91ab")),
        class,
        raw: class.display_label().to_lowercase(),
        money: ChargeAmounts {
            amount: 12_840,
            captured: Some(took),
            refunded: Some(if class == ChargeStatusClass::Reversed {
                12_840
            } else {
                0
            }),
            currency: "EUR".to_owned(),
        },
        created_at: Some(seconds_before_sample_now(1_250)),
        mode: Some(LiveOrTestMode::Live),
        details: crate::evidence::ChargeDetails::default(),
    }
}

/// Returns a charge of the sample order that carries the payment id and provider key of another payment.
pub fn charge_matching_order_only(provider_ref: &str, class: ChargeStatusClass) -> ObservedCharge {
    ObservedCharge {
        reference: Some(PaymentId::new("pay_other")),
        provider_key: Some(ProviderKey::new("pay:shop-eu:other")),
        ..charge_of_sample_payment(provider_ref, class)
    }
}

/// Returns a sample provider lookup with the given outcome that started `seconds` seconds ago.
pub fn sample_lookup_with_outcome(seconds: u64, outcome: LookupOutcome) -> Evidence {
    Evidence {
        id: Some(EvidenceId(1_000_000_i64.saturating_sub_unsigned(seconds))),
        operator: Operator::new("dana"),
        provider: ProviderName::new("acme"),
        started_at: seconds_before_sample_now(seconds),
        outcome,
        steps: Vec::new(),
        disputed: None,
    }
}

/// Returns a sample provider lookup that found the given charges.
pub fn sample_lookup_with_charges(seconds: u64, observed: Vec<ObservedCharge>) -> Evidence {
    sample_lookup_with_outcome(
        seconds,
        LookupOutcome::Found {
            observed,
            unanswered: None,
            others: AbsenceCertainty::Consistent,
        },
    )
}

/// Returns a sample provider lookup that found no charge and could not have missed one.
pub fn empty_lookup(seconds: u64) -> Evidence {
    sample_lookup_with_outcome(
        seconds,
        LookupOutcome::NotFound {
            absence: AbsenceCertainty::Consistent,
            why: "empty list".to_owned(),
        },
    )
}

/// Returns the guarantees of a sample provider that remembers idempotency keys for a day.
pub fn sample_provider_guarantees() -> ProviderGuarantees {
    ProviderGuarantees {
        key_retention: Some(Seconds(86_400)),
        settle: Seconds(60),
        escalate_after: None,
    }
}

/// The context of the operator `dana` in the environment `prod`.
pub fn sample_operator_context() -> OperatorContext {
    OperatorContext {
        environment: Environment {
            name: "prod".to_owned(),
            kind: EnvironmentKind::Production,
        },
        operator: Operator::new("dana"),
        role: "ops_dana".to_owned(),
        policy: Policy {
            approval_limits: [Money::new(1_000_000, "EUR")].into_iter().collect(),
            ..Policy::default()
        },
        terms: [(ProviderName::new("acme"), sample_provider_guarantees())]
            .into_iter()
            .collect(),
    }
}

/// Another payment of the sample order, paid with this charge.
pub fn paid_sibling_payment(payment: &str, charge: &str) -> SiblingPayment {
    SiblingPayment {
        payment: PaymentId::new(payment),
        status: PaymentStatus::Succeeded,
        money: Some(Money::new(12_840, "EUR")),
        provider_ref: Some(ProviderRef::new(charge)),
        scope: Scope::new("shop-eu"),
        key: Key::new("other"),
    }
}

/// Returns the charge with the id of another order, and with everything else unchanged.
pub fn with_different_order_id(charge: ObservedCharge) -> ObservedCharge {
    ObservedCharge {
        order: Some(OrderId::new("ord_1")),
        ..charge
    }
}
