//! The evidence and weights for every role of a mapping. To recognise a new kind of schema, add a
//! line or change a weight here.

use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::scoring::{ColumnProperty, ColumnScoringRules};
use crate::sample::catalogue::ColumnTypeKind;

const ID_TYPE_SCORES: &[(ColumnTypeKind, i32)] = &[
    (ColumnTypeKind::Text, 0),
    (ColumnTypeKind::Uuid, 0),
    (ColumnTypeKind::Whole, 0),
];
const TIMESTAMP_TYPE_SCORES: &[(ColumnTypeKind, i32)] =
    &[(ColumnTypeKind::Instant, 1), (ColumnTypeKind::LocalTime, 1)];
const RESPONSE_BODY_TYPE_SCORES: &[(ColumnTypeKind, i32)] = &[
    (ColumnTypeKind::Json, 2),
    (ColumnTypeKind::Text, 0),
    (ColumnTypeKind::Bytes, 0),
];

/// The default rules for scoring a column, which most mapped fields share.
const DEFAULT_SCORING_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "",
    kinds: &[],
    words: &[],
    other: -2,
    facts: &[],
    sure: 5,
    ask: None,
};

pub const ID_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "id",
    kinds: ID_TYPE_SCORES,
    words: &[(3, &[S::Id]), (0, &[S::Key, S::Payment, S::Movement])],
    facts: &[
        (ColumnProperty::Primary, 10),
        (ColumnProperty::InPrimary, 4),
        (ColumnProperty::Unique, 2),
        (ColumnProperty::Required, 1),
    ],
    sure: 8,
    ask: Some(5),
    ..DEFAULT_SCORING_RULES
};

pub const AMOUNT_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "amount",
    kinds: &[(ColumnTypeKind::Decimal, 2), (ColumnTypeKind::Whole, 0)],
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
        (ColumnProperty::Only, 2),
        (ColumnProperty::Required, 1),
        (ColumnProperty::Positive, 2),
        (ColumnProperty::Primary, -9),
    ],
    sure: 7,
    ask: Some(5),
    ..DEFAULT_SCORING_RULES
};

pub const CURRENCY_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "currency",
    kinds: &[
        (ColumnTypeKind::Text, 0),
        (ColumnTypeKind::Enum, 0),
        (ColumnTypeKind::Uuid, -2),
        (ColumnTypeKind::Whole, -3),
    ],
    words: &[
        (7, &[S::Currency]),
        (0, &[S::Amount, S::Code, S::Id, S::Payment, S::Movement]),
    ],
    facts: &[
        (ColumnProperty::LikeCurrency, 3),
        (ColumnProperty::Required, 0),
    ],
    sure: 6,
    ask: Some(5),
    ..DEFAULT_SCORING_RULES
};

pub const STATUS_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "status",
    kinds: &[
        (ColumnTypeKind::Text, 0),
        (ColumnTypeKind::Enum, 1),
        (ColumnTypeKind::Whole, -1),
    ],
    words: &[
        (7, &[S::Status]),
        (1, &[S::Payment, S::Movement]),
        (-1, &[S::Order]),
        (-3, &[S::Provider]),
        (-9, &[S::Reason, S::ResponseCode, S::Log]),
    ],
    facts: &[
        (ColumnProperty::StateWords, 4),
        (ColumnProperty::Required, 1),
    ],
    sure: 6,
    ask: Some(5),
    ..DEFAULT_SCORING_RULES
};

pub const CREATED_AT_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "created_at",
    kinds: TIMESTAMP_TYPE_SCORES,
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
        (ColumnProperty::Only, 3),
        (ColumnProperty::DefaultsToNow, 4),
        (ColumnProperty::Required, 1),
    ],
    sure: 7,
    ask: Some(4),
    ..DEFAULT_SCORING_RULES
};

pub const UPDATED_AT_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "updated_at",
    kinds: TIMESTAMP_TYPE_SCORES,
    words: &[
        (8, &[S::Updated]),
        (0, &[S::At]),
        (-9, &[S::Created, S::Attempt, S::Until]),
    ],
    ..DEFAULT_SCORING_RULES
};

pub const PROVIDER_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "provider",
    kinds: &[
        (ColumnTypeKind::Text, 0),
        (ColumnTypeKind::Enum, 1),
        (ColumnTypeKind::Uuid, 0),
        (ColumnTypeKind::Whole, 0),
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
        (ColumnProperty::Unique, -9),
        (ColumnProperty::InUnique, -1),
        (ColumnProperty::RefersTo(S::Provider), 3),
    ],
    ask: Some(4),
    ..DEFAULT_SCORING_RULES
};

pub const PROVIDER_REF_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "provider_ref",
    kinds: &[
        (ColumnTypeKind::Text, 0),
        (ColumnTypeKind::Uuid, -1),
        (ColumnTypeKind::Whole, -2),
    ],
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
        (ColumnProperty::Unique, 3),
        (ColumnProperty::InUnique, 2),
        (ColumnProperty::Optional, 1),
        (ColumnProperty::NotOurs, 1),
        (ColumnProperty::Primary, -9),
        (ColumnProperty::RefersElsewhere, -9),
        (ColumnProperty::RefersTo(S::Provider), -9),
        (ColumnProperty::StateWords, -9),
    ],
    sure: 7,
    ask: Some(5),
};

pub const ORDER_ID_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "order_id",
    kinds: ID_TYPE_SCORES,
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
        (ColumnProperty::Primary, -9),
        (ColumnProperty::RefersTo(S::Order), 2),
        (ColumnProperty::Unique, 1),
        (ColumnProperty::InUnique, 1),
        (ColumnProperty::RefersElsewhere, 3),
        (ColumnProperty::Required, 1),
        (ColumnProperty::StateWords, -9),
    ],
    sure: 7,
    ask: Some(4),
};

pub const CUSTOMER_ID_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "customer_id",
    kinds: ID_TYPE_SCORES,
    words: &[
        (7, &[S::Customer]),
        (1, &[S::Id]),
        (0, &[S::Reference]),
        (-4, &[S::External]),
        // The provider's customer serves where the shop has none of its own.
        (-2, &[S::Provider]),
        (-9, &[S::Name]),
    ],
    facts: &[(ColumnProperty::RefersTo(S::Customer), 3)],
    sure: 6,
    ..DEFAULT_SCORING_RULES
};

pub const IDEMPOTENCY_KEY_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "key",
    kinds: &[
        (ColumnTypeKind::Text, 0),
        (ColumnTypeKind::Uuid, 0),
        (ColumnTypeKind::Bytes, 0),
    ],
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
        (ColumnProperty::Primary, 4),
        (ColumnProperty::Unique, 3),
        (ColumnProperty::InPrimary, 2),
        (ColumnProperty::InUnique, 2),
        (ColumnProperty::Required, 0),
    ],
    sure: 7,
    ask: Some(5),
    ..DEFAULT_SCORING_RULES
};

/// The rules that find an idempotency record's status column. A numeric column does not fit, because in that table it
/// holds an HTTP status code.
pub const IDEMPOTENCY_STATUS_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "status",
    kinds: &[
        (ColumnTypeKind::Text, 0),
        (ColumnTypeKind::Enum, 1),
        (ColumnTypeKind::Bool, 0),
    ],
    words: &[
        (7, &[S::Status]),
        (6, &[S::Processed]),
        (0, &[S::Request]),
        (-9, &[S::Reason, S::Response, S::ResponseCode, S::Step]),
    ],
    facts: &[
        (ColumnProperty::StateWords, 3),
        (ColumnProperty::Required, 0),
    ],
    sure: 6,
    ask: Some(5),
    ..DEFAULT_SCORING_RULES
};

pub const FINGERPRINT_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "fingerprint",
    kinds: &[
        (ColumnTypeKind::Text, 0),
        (ColumnTypeKind::Bytes, 0),
        (ColumnTypeKind::Json, 2),
    ],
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
        (ColumnProperty::Primary, -9),
        (ColumnProperty::InUnique, -9),
        (ColumnProperty::InPrimary, -9),
    ],
    sure: 6,
    ..DEFAULT_SCORING_RULES
};

pub const RESPONSE_CODE_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "response_code",
    kinds: &[(ColumnTypeKind::Whole, 0)],
    words: &[
        (7, &[S::ResponseCode]),
        (5, &[S::Status]),
        (3, &[S::Code]),
        (2, &[S::Response]),
    ],
    ..DEFAULT_SCORING_RULES
};

pub const RESPONSE_BODY_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "response_body",
    kinds: RESPONSE_BODY_TYPE_SCORES,
    words: &[
        (6, &[S::Response]),
        (5, &[S::Body]),
        (0, &[S::Code]),
        (-9, &[S::Request, S::Hash, S::ResponseCode, S::Type]),
    ],
    ..DEFAULT_SCORING_RULES
};

pub const LEASE_UNTIL_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "lease_until",
    kinds: TIMESTAMP_TYPE_SCORES,
    words: &[(5, &[S::Lock]), (3, &[S::Until]), (0, &[S::At])],
    sure: 9,
    ..DEFAULT_SCORING_RULES
};

/// The rules that find the column with the time until which an idempotency record's response is replayed.
pub const EXPIRES_AT_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "expires_at",
    kinds: TIMESTAMP_TYPE_SCORES,
    words: &[
        (7, &[S::Until]),
        (0, &[S::At, S::Key, S::Response]),
        (-9, &[S::Lock]),
    ],
    sure: 7,
    ..DEFAULT_SCORING_RULES
};

pub const LOCKED_AT_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "locked_at",
    kinds: TIMESTAMP_TYPE_SCORES,
    words: &[(6, &[S::Lock]), (1, &[S::At]), (-9, &[S::Until])],
    sure: 7,
    ..DEFAULT_SCORING_RULES
};

/// The rules that find the column naming the worker that holds the lease, such as `locked_by`, `lease_owner` or
/// `worker_id`.
pub const LEASE_HOLDER_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "lease_holder",
    kinds: &[(ColumnTypeKind::Text, 0), (ColumnTypeKind::Uuid, 0)],
    words: &[(6, &[S::Lock, S::Worker]), (0, &[S::Id, S::Name])],
    facts: &[
        (ColumnProperty::InPrimary, -9),
        (ColumnProperty::InUnique, -9),
    ],
    ..DEFAULT_SCORING_RULES
};

pub const ATTEMPT_COUNT_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "attempt",
    kinds: &[(ColumnTypeKind::Whole, 0)],
    words: &[(7, &[S::Attempt]), (0, &[S::Count, S::Id])],
    sure: 7,
    ..DEFAULT_SCORING_RULES
};

pub const RECOVERY_POINT_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "recovery_point",
    kinds: &[(ColumnTypeKind::Text, 0), (ColumnTypeKind::Enum, 0)],
    words: &[(5, &[S::Step]), (-9, &[S::Id])],
    ..DEFAULT_SCORING_RULES
};

/// The `payment_id` column of an idempotency record, which says which payment the record is about.
pub const PAYMENT_ID_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "payment_id",
    kinds: ID_TYPE_SCORES,
    words: &[
        (6, &[S::Payment, S::Movement]),
        (1, &[S::Id]),
        (-9, &[S::Provider, S::ProviderId, S::External]),
    ],
    facts: &[
        (ColumnProperty::RefersTo(S::Payment), 3),
        (ColumnProperty::RefersTo(S::Movement), 3),
    ],
    sure: 6,
    ..DEFAULT_SCORING_RULES
};

/// The scoring rules for guessing which column of an idempotency record holds the `order_id`.
pub const IDEMPOTENCY_ORDER_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    ask: None,
    ..ORDER_ID_COLUMN_RULES
};

/// The column of an idempotency record that holds the provider's id of the charge.
pub const IDEMPOTENCY_CHARGE_ID_RULES: ColumnScoringRules = ColumnScoringRules {
    ask: None,
    ..PROVIDER_REF_COLUMN_RULES
};

/// The column that says whose idempotency key it is, for a table in which no unique index shows that.
pub const KEY_SCOPE_COLUMN_RULES: ColumnScoringRules = ColumnScoringRules {
    name: "scope",
    kinds: ID_TYPE_SCORES,
    words: &[
        (6, &[S::Tenant, S::Customer]),
        (5, &[S::Account]),
        (0, &[S::Id]),
        (-9, &[S::Name]),
    ],
    facts: &[
        (ColumnProperty::Required, 1),
        (ColumnProperty::Primary, -9),
        (ColumnProperty::Unique, -9),
    ],
    sure: 99,
    ask: Some(6),
    ..DEFAULT_SCORING_RULES
};
