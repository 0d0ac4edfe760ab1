//! The roles that the columns of each relation may fill. `docs/mapping.md` explains them.

use super::Kind::{
    self, Amount, Duration, Filter, Id, Link, Number, Points, ProviderKey, Scope, Serial, Setting,
    State, Text, Time, Words, Zone,
};
use super::Relation;

/// Name, kind, and whether it must be filled.
type Role = (&'static str, Kind, bool);
type Roles = &'static [Role];

impl Relation {
    pub fn roles(self) -> Roles {
        match self {
            Self::Payments => PAYMENTS,
            Self::IdempotencyKeys => IDEMPOTENCY_KEYS,
            Self::Orders => ORDERS,
            Self::Attempts => ATTEMPTS,
            Self::Transitions => TRANSITIONS,
            Self::Refunds => REFUNDS,
            Self::Outbox => OUTBOX,
            Self::ApiRequests => API_REQUESTS,
            Self::ProviderCalls => PROVIDER_CALLS,
            Self::WebhookEvents => WEBHOOK_EVENTS,
            Self::SagaSteps => SAGA_STEPS,
            Self::SettlementLines => SETTLEMENT_LINES,
            Self::ServiceEvents => SERVICE_EVENTS,
        }
    }
}

const AMOUNT_UNIT: Role = ("amount_unit", Setting(&["minor", "major"]), false);
const TIME_ZONE: Role = ("time_zone", Zone, false);
const ONLY: Role = ("only", Filter, false);

const PAYMENTS: Roles = &[
    ("id", Id, true),
    ("record", Link, false),
    ("order_id", Id, false),
    ("order_paid", Setting(&["once", "several"]), false),
    ("amount", Amount, false),
    AMOUNT_UNIT,
    ("currency", Text, false),
    ("status", Text, false),
    ("created", State, false),
    ("open", State, false),
    ("unknown", State, false),
    ("succeeded", State, false),
    ("refunded", State, false),
    ("failed", State, false),
    ("not_named", Words, false),
    ("failure_reason", Text, false),
    ("provider", Text, false),
    ("provider_account", Text, false),
    ("provider_ref", Id, false),
    ("provider_key", ProviderKey, false),
    ("reference", Id, false),
    ("lease_until", Time, false),
    ("locked_at", Time, false),
    ("lease", Duration, false),
    ("lease_holder", Text, false),
    ("attempt", Number, false),
    ("customer_id", Id, false),
    ("email", Text, false),
    ("card_last4", Text, false),
    ("created_at", Time, true),
    ("updated_at", Time, false),
    TIME_ZONE,
    ONLY,
];

const IDEMPOTENCY_KEYS: Roles = &[
    ("id", Id, false),
    ("scope", Scope, false),
    ("key", Id, true),
    ("status", Text, false),
    ("in_progress", State, false),
    ("unknown", State, false),
    ("done", State, false),
    ("failed", State, false),
    ("not_named", Words, false),
    ("lease_until", Time, false),
    ("locked_at", Time, false),
    ("lease", Duration, false),
    ("lease_holder", Text, false),
    ("attempt", Number, false),
    ("recovery_point", Text, false),
    ("points", Points, false),
    ("provider", Text, false),
    ("provider_key", ProviderKey, false),
    ("provider_ref", Id, false),
    ("fingerprint", Text, false),
    ("response_code", Number, false),
    ("response_body", Text, false),
    ("order_id", Id, false),
    ("payment_id", Id, false),
    ("amount", Amount, false),
    AMOUNT_UNIT,
    ("currency", Text, false),
    ("expires_at", Time, false),
    ("kept_for", Duration, false),
    ("created_at", Time, true),
    ("updated_at", Time, false),
    TIME_ZONE,
    ONLY,
];

const ORDERS: Roles = &[
    ("id", Id, true),
    ("code", Id, false),
    ("other_id", Id, false),
    ("cart_id", Id, false),
    ("currency", Text, false),
    ("email", Text, false),
    ("status", Text, false),
    ("paid", State, false),
    ("cancelled", State, false),
    ("attempt", Number, false),
    ("created_at", Time, false),
    TIME_ZONE,
    ONLY,
];

const ATTEMPTS: Roles = &[
    ("id", Id, false),
    ("scope", Scope, false),
    ("key", Id, true),
    ("attempt", Number, false),
    ("worker", Text, false),
    ("lease_until", Time, false),
    ("started_at", Time, true),
    ("outcome", Text, false),
    TIME_ZONE,
    ONLY,
];

const TRANSITIONS: Roles = &[
    ("id", Id, false),
    ("payment_id", Id, true),
    ("from_status", Text, false),
    ("to_status", Text, true),
    ("at", Time, true),
    ("actor", Text, false),
    ("reason", Text, false),
    TIME_ZONE,
    ONLY,
];

const REFUNDS: Roles = &[
    ("id", Id, true),
    ("payment_id", Id, true),
    ("amount", Amount, false),
    AMOUNT_UNIT,
    ("currency", Text, false),
    ("status", Text, false),
    ("provider_ref", Id, false),
    ("created_at", Time, true),
    TIME_ZONE,
    ONLY,
];

const OUTBOX: Roles = &[
    ("id", Id, true),
    ("payment_id", Id, false),
    ("type", Text, false),
    ("succeeded", State, false),
    ("created_at", Time, true),
    ("published_at", Time, false),
    ("unsent", State, true),
    TIME_ZONE,
    ONLY,
];

const API_REQUESTS: Roles = &[
    ("id", Serial, true),
    ("at", Time, true),
    ("status", Serial, true),
    ("replayed", State, false),
    ("scope", Scope, false),
    ("route", Text, false),
    ("key", Id, false),
    ("method", Text, false),
    ("order_id", Id, false),
    ("amount", Amount, false),
    AMOUNT_UNIT,
    ("currency", Text, false),
    ("fingerprint", Text, false),
    ("answered_scope", Text, false),
    ("answered_payment", Text, false),
    ("pod", Text, false),
    ("duration_ms", Number, false),
    TIME_ZONE,
    ONLY,
];

const PROVIDER_CALLS: Roles = &[
    ("id", Id, false),
    ("provider", Text, true),
    ("at", Time, true),
    ("finished_at", Time, false),
    ("status", Text, false),
    ("timed_out", State, true),
    ("failed", State, false),
    ("succeeded", State, false),
    ("declined", State, false),
    ("purpose", Text, false),
    ("charge", State, false),
    ("scope", Scope, false),
    ("key", Id, false),
    ("payment_id", Id, false),
    ("provider_key", Text, false),
    ("provider_ref", Id, false),
    ("timeout_ms", Number, false),
    ("http_status", Number, false),
    ("pod", Text, false),
    TIME_ZONE,
    ONLY,
];

const WEBHOOK_EVENTS: Roles = &[
    ("id", Id, true),
    ("event_id", Id, true),
    ("provider", Text, false),
    ("type", Text, true),
    ("provider_ref", Id, true),
    ("status", Text, false),
    ("verified", State, true),
    ("received_at", Time, true),
    ("applied_at", Time, true),
    ("captured_minor", Number, false),
    ("currency", Text, false),
    TIME_ZONE,
    ONLY,
];

const SAGA_STEPS: Roles = &[
    ("saga_id", Id, true),
    ("position", Number, true),
    ("step", Text, true),
    ("pivot", State, true),
    ("status", Text, false),
    ("done", State, true),
    ("compensated", State, false),
    ("order_id", Id, false),
    ("updated_at", Time, true),
    TIME_ZONE,
    ONLY,
];

const SETTLEMENT_LINES: Roles = &[
    ("id", Id, true),
    ("provider", Text, false),
    ("report", Text, false),
    ("provider_ref", Id, true),
    ("type", Text, true),
    ("amount", Amount, true),
    AMOUNT_UNIT,
    ("currency", Text, true),
    ("at", Time, true),
    ("imported_at", Time, true),
    TIME_ZONE,
    ONLY,
];

const SERVICE_EVENTS: Roles = &[
    ("id", Id, false),
    ("at", Time, true),
    ("kind", Text, true),
    ("what", Text, true),
    ("who", Text, false),
    ("next_at", Time, false),
    TIME_ZONE,
    ONLY,
];
