//! The evidence and weights for every role of a mapping. To recognise a new kind of schema, add a
//! line or change a weight here.

use super::catalogue::Kind;
use super::evidence::{Fact, Role};
use super::lexicon::Sense as S;

const ANY_ID: &[(Kind, i32)] = &[(Kind::Text, 0), (Kind::Uuid, 0), (Kind::Whole, 0)];
const TIMES: &[(Kind, i32)] = &[(Kind::Instant, 1), (Kind::LocalTime, 1)];
const DOCUMENTS: &[(Kind, i32)] = &[(Kind::Json, 2), (Kind::Text, 0), (Kind::Bytes, 0)];

/// What most roles have in common.
const ROLE: Role = Role {
    name: "",
    kinds: &[],
    words: &[],
    other: -2,
    facts: &[],
    sure: 5,
    ask: None,
};

pub const ID: Role = Role {
    name: "id",
    kinds: ANY_ID,
    words: &[(3, &[S::Id]), (0, &[S::Key, S::Payment, S::Movement])],
    facts: &[
        (Fact::Primary, 10),
        (Fact::InPrimary, 4),
        (Fact::Unique, 2),
        (Fact::Required, 1),
    ],
    sure: 8,
    ask: Some(5),
    ..ROLE
};

pub const AMOUNT: Role = Role {
    name: "amount",
    kinds: &[(Kind::Decimal, 2), (Kind::Whole, 0)],
    words: &[
        (8, &[S::Amount]),
        (4, &[S::Total]),
        (3, &[S::Price, S::Minor]),
        (0, &[S::Payment, S::Movement, S::Request]),
        (-4, &[S::Net]),
        (
            -9,
            &[
                S::Refund,
                S::Fee,
                S::Balance,
                S::Id,
                S::Count,
                S::Attempt,
                S::Version,
            ],
        ),
    ],
    facts: &[
        (Fact::Only, 2),
        (Fact::Required, 1),
        (Fact::Positive, 2),
        (Fact::Primary, -9),
    ],
    sure: 7,
    ask: Some(5),
    ..ROLE
};

pub const CURRENCY: Role = Role {
    name: "currency",
    kinds: &[
        (Kind::Text, 0),
        (Kind::Enum, 0),
        (Kind::Uuid, -2),
        (Kind::Whole, -3),
    ],
    words: &[
        (7, &[S::Currency]),
        (0, &[S::Amount, S::Code, S::Id, S::Payment, S::Movement]),
    ],
    facts: &[(Fact::LikeCurrency, 3), (Fact::Required, 0)],
    sure: 6,
    ask: Some(5),
    ..ROLE
};

pub const STATUS: Role = Role {
    name: "status",
    kinds: &[(Kind::Text, 0), (Kind::Enum, 1), (Kind::Whole, -1)],
    words: &[
        (7, &[S::Status]),
        (1, &[S::Payment, S::Movement]),
        (-1, &[S::Order]),
        (-3, &[S::Provider]),
        (-9, &[S::Reason, S::ResponseCode, S::Log]),
    ],
    facts: &[(Fact::StateWords, 4), (Fact::Required, 1)],
    sure: 6,
    ask: Some(5),
    ..ROLE
};

pub const CREATED: Role = Role {
    name: "created_at",
    kinds: TIMES,
    words: &[
        (8, &[S::Created]),
        (7, &[S::Received]),
        (4, &[S::Request]),
        (2, &[S::Sent]),
        (1, &[S::Processed, S::At]),
        (0, &[S::Payment, S::Movement]),
        (-9, &[S::Updated, S::Until]),
    ],
    facts: &[
        (Fact::Only, 3),
        (Fact::DefaultsToNow, 4),
        (Fact::Required, 1),
    ],
    sure: 7,
    ask: Some(4),
    ..ROLE
};

pub const UPDATED: Role = Role {
    name: "updated_at",
    kinds: TIMES,
    words: &[
        (8, &[S::Updated]),
        (0, &[S::At]),
        (-9, &[S::Created, S::Attempt, S::Until]),
    ],
    ..ROLE
};

pub const PROVIDER: Role = Role {
    name: "provider",
    kinds: &[
        (Kind::Text, 0),
        (Kind::Enum, 1),
        (Kind::Uuid, 0),
        (Kind::Whole, 0),
    ],
    words: &[
        (7, &[S::Provider]),
        (6, &[S::ProviderId]),
        (0, &[S::Name, S::Code, S::Type, S::Payment]),
        (
            -9,
            &[
                S::Reference,
                S::External,
                S::Id,
                S::RequestId,
                S::Movement,
                S::Account,
            ],
        ),
    ],
    facts: &[
        (Fact::Unique, -9),
        (Fact::InUnique, -1),
        (Fact::RefersTo(S::Provider), 3),
    ],
    ask: Some(4),
    ..ROLE
};

pub const PROVIDER_REF: Role = Role {
    name: "provider_ref",
    kinds: &[(Kind::Text, 0), (Kind::Uuid, -1), (Kind::Whole, -2)],
    words: &[
        (8, &[S::ProviderRef]),
        (4, &[S::ProviderId, S::Reference]),
        (3, &[S::Provider, S::External, S::Movement]),
        (2, &[S::Id, S::Payment]),
        (1, &[S::Key]),
        (0, &[S::Basket]),
        (-2, &[S::Order]),
        (-4, &[S::Code, S::Tenant]),
        (
            -9,
            &[
                S::Customer,
                S::Account,
                S::Method,
                S::Card,
                S::Event,
                S::Idempotency,
            ],
        ),
        (
            -9,
            &[
                S::Status,
                S::Response,
                S::ResponseCode,
                S::Reason,
                S::Name,
                S::Refund,
            ],
        ),
    ],
    other: -1,
    facts: &[
        (Fact::Unique, 3),
        (Fact::InUnique, 2),
        (Fact::Optional, 1),
        (Fact::NotOurs, 1),
        (Fact::Primary, -9),
        (Fact::RefersElsewhere, -9),
        (Fact::RefersTo(S::Provider), -9),
        (Fact::StateWords, -9),
    ],
    sure: 7,
    ask: Some(5),
};

pub const ORDER: Role = Role {
    name: "order_id",
    kinds: ANY_ID,
    words: &[
        (8, &[S::Order]),
        (6, &[S::Basket]),
        (3, &[S::Reference, S::External]),
        (1, &[S::Subscription, S::Id]),
        (0, &[S::Request, S::Payment]),
        (-6, &[S::Tenant]),
        (
            -9,
            &[
                S::Customer,
                S::Account,
                S::Provider,
                S::ProviderId,
                S::Method,
            ],
        ),
        (-9, &[S::Card, S::Idempotency, S::Type, S::Status, S::Name]),
    ],
    other: -1,
    facts: &[
        (Fact::Primary, -9),
        (Fact::RefersTo(S::Order), 2),
        (Fact::Unique, 1),
        (Fact::InUnique, 1),
        (Fact::RefersElsewhere, 3),
        (Fact::Required, 1),
        (Fact::StateWords, -9),
    ],
    sure: 7,
    ask: Some(4),
};

pub const CUSTOMER: Role = Role {
    name: "customer_id",
    kinds: ANY_ID,
    words: &[
        (7, &[S::Customer]),
        (1, &[S::Id]),
        (0, &[S::Reference]),
        (-4, &[S::External]),
        (-9, &[S::Provider, S::Name]),
    ],
    facts: &[(Fact::RefersTo(S::Customer), 3)],
    sure: 6,
    ..ROLE
};

pub const KEY: Role = Role {
    name: "key",
    kinds: &[(Kind::Text, 0), (Kind::Uuid, 0), (Kind::Bytes, 0)],
    words: &[
        (12, &[S::Idempotency]),
        (6, &[S::Key, S::RequestId]),
        (2, &[S::Event]),
        (1, &[S::Request, S::Id]),
        (-1, &[S::Hash]),
        (-6, &[S::Customer, S::Tenant]),
        (-9, &[S::Body, S::ApiKey]),
    ],
    facts: &[
        (Fact::Primary, 4),
        (Fact::Unique, 3),
        (Fact::InPrimary, 2),
        (Fact::InUnique, 2),
        (Fact::Required, 0),
    ],
    sure: 7,
    ask: Some(5),
    ..ROLE
};

/// The state of a record; a number is an HTTP status there.
pub const RECORD_STATUS: Role = Role {
    name: "status",
    kinds: &[(Kind::Text, 0), (Kind::Enum, 1), (Kind::Bool, 0)],
    words: &[
        (7, &[S::Status]),
        (6, &[S::Processed]),
        (0, &[S::Request]),
        (-9, &[S::Reason, S::Response, S::ResponseCode, S::Step]),
    ],
    facts: &[(Fact::StateWords, 3), (Fact::Required, 0)],
    sure: 6,
    ask: Some(5),
    ..ROLE
};

pub const FINGERPRINT: Role = Role {
    name: "fingerprint",
    kinds: &[(Kind::Text, 0), (Kind::Bytes, 0), (Kind::Json, 2)],
    words: &[
        (6, &[S::Fingerprint]),
        (4, &[S::Hash, S::Request]),
        (3, &[S::Body]),
        (
            -9,
            &[
                S::Response,
                S::Idempotency,
                S::Key,
                S::Reason,
                S::RequestId,
                S::Type,
                S::Method,
                S::Name,
            ],
        ),
    ],
    facts: &[
        (Fact::Primary, -9),
        (Fact::InUnique, -9),
        (Fact::InPrimary, -9),
    ],
    sure: 6,
    ..ROLE
};

pub const RESPONSE_CODE: Role = Role {
    name: "response_code",
    kinds: &[(Kind::Whole, 0)],
    words: &[
        (7, &[S::ResponseCode]),
        (5, &[S::Status]),
        (3, &[S::Code]),
        (2, &[S::Response]),
    ],
    ..ROLE
};

pub const RESPONSE_BODY: Role = Role {
    name: "response_body",
    kinds: DOCUMENTS,
    words: &[
        (6, &[S::Response]),
        (5, &[S::Body]),
        (0, &[S::Code]),
        (-9, &[S::Request, S::Hash, S::ResponseCode, S::Type]),
    ],
    ..ROLE
};

pub const LEASE_UNTIL: Role = Role {
    name: "lease_until",
    kinds: TIMES,
    words: &[(5, &[S::Lock]), (3, &[S::Until]), (0, &[S::At])],
    sure: 9,
    ..ROLE
};

/// The end of the time in which a record's response is replayed.
pub const EXPIRY: Role = Role {
    name: "expires_at",
    kinds: TIMES,
    words: &[
        (7, &[S::Until]),
        (0, &[S::At, S::Key, S::Response]),
        (-9, &[S::Lock]),
    ],
    sure: 7,
    ..ROLE
};

pub const LOCKED_AT: Role = Role {
    name: "locked_at",
    kinds: TIMES,
    words: &[(6, &[S::Lock]), (1, &[S::At]), (-9, &[S::Until])],
    sure: 7,
    ..ROLE
};

/// The worker that holds the lease: `locked_by`, `lease_owner`, `worker_id`.
pub const LEASE_HOLDER: Role = Role {
    name: "lease_holder",
    kinds: &[(Kind::Text, 0), (Kind::Uuid, 0)],
    words: &[(6, &[S::Lock, S::Worker]), (0, &[S::Id, S::Name])],
    facts: &[(Fact::InPrimary, -9), (Fact::InUnique, -9)],
    ..ROLE
};

pub const ATTEMPT: Role = Role {
    name: "attempt",
    kinds: &[(Kind::Whole, 0)],
    words: &[(7, &[S::Attempt]), (0, &[S::Count, S::Id])],
    sure: 7,
    ..ROLE
};

pub const RECOVERY_POINT: Role = Role {
    name: "recovery_point",
    kinds: &[(Kind::Text, 0), (Kind::Enum, 0)],
    words: &[(5, &[S::Step]), (-9, &[S::Id])],
    ..ROLE
};

/// `payment_id` beside a key: which payment the record is about.
pub const PAYMENT: Role = Role {
    name: "payment_id",
    kinds: ANY_ID,
    words: &[
        (6, &[S::Payment, S::Movement]),
        (1, &[S::Id]),
        (-9, &[S::Provider, S::ProviderId, S::External]),
    ],
    facts: &[
        (Fact::RefersTo(S::Payment), 3),
        (Fact::RefersTo(S::Movement), 3),
    ],
    sure: 6,
    ..ROLE
};

/// `order_id` beside a key.
pub const ORDER_OF_RECORD: Role = Role { ask: None, ..ORDER };

/// The provider's id of the charge beside a key.
pub const PROVIDER_REF_OF_RECORD: Role = Role {
    ask: None,
    ..PROVIDER_REF
};

/// Whose keys they are, where no index tells.
pub const SCOPE: Role = Role {
    name: "scope",
    kinds: ANY_ID,
    words: &[
        (6, &[S::Tenant, S::Customer]),
        (5, &[S::Account]),
        (0, &[S::Id]),
        (-9, &[S::Name]),
    ],
    facts: &[(Fact::Required, 1), (Fact::Primary, -9), (Fact::Unique, -9)],
    sure: 99,
    ask: Some(6),
    ..ROLE
};
