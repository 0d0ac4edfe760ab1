//! The roles that the columns of each relation may fill. `docs/reference/mapping.md` explains them.

use super::ColumnRoleKind::{
    self, Amount, Duration, Filter, Id, Link, Number, Points, ProviderKey, Scope, Serial, Setting,
    State, Text, Time, Words, Zone,
};
use super::Relation;

/// A column role's name, its kind, and whether the table mapping must set it.
type ColumnRoleDefinition = (&'static str, ColumnRoleKind, bool);
type ColumnRoleDefinitions = &'static [ColumnRoleDefinition];

impl Relation {
    pub fn column_roles(self) -> ColumnRoleDefinitions {
        match self {
            Self::Payments => PAYMENT_COLUMN_ROLES,
            Self::IdempotencyKeys => IDEMPOTENCY_KEY_COLUMN_ROLES,
            Self::Orders => ORDER_COLUMN_ROLES,
            Self::Attempts => ATTEMPT_COLUMN_ROLES,
            Self::Transitions => STATUS_TRANSITION_COLUMN_ROLES,
            Self::Refunds => REFUND_COLUMN_ROLES,
            Self::Outbox => OUTBOX_COLUMN_ROLES,
            Self::ApiRequests => API_REQUEST_COLUMN_ROLES,
            Self::ProviderCalls => PROVIDER_CALL_COLUMN_ROLES,
            Self::WebhookEvents => WEBHOOK_EVENT_COLUMN_ROLES,
            Self::SagaSteps => SAGA_STEP_COLUMN_ROLES,
            Self::SettlementLines => SETTLEMENT_LINE_COLUMN_ROLES,
            Self::ServiceEvents => SERVICE_EVENT_COLUMN_ROLES,
        }
    }
}

const AMOUNT_UNIT_SETTING: ColumnRoleDefinition =
    ("amount_unit", Setting(&["minor", "major"]), false);
const TIME_ZONE_SETTING: ColumnRoleDefinition = ("time_zone", Zone, false);
const ROW_FILTER_SETTING: ColumnRoleDefinition = ("only", Filter, false);

const PAYMENT_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true),
    ("record", Link, false),
    ("order_id", Id, false),
    ("order_paid", Setting(&["once", "several"]), false),
    ("amount", Amount, false),
    AMOUNT_UNIT_SETTING,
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
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const IDEMPOTENCY_KEY_COLUMN_ROLES: ColumnRoleDefinitions = &[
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
    ("last_error", Text, false),
    ("order_id", Id, false),
    ("payment_id", Id, false),
    ("customer_id", Id, false),
    ("email", Text, false),
    ("amount", Amount, false),
    AMOUNT_UNIT_SETTING,
    ("currency", Text, false),
    ("expires_at", Time, false),
    ("kept_for", Duration, false),
    ("created_at", Time, true),
    ("updated_at", Time, false),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const ORDER_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true),
    ("code", Id, false),
    ("other_id", Id, false),
    ("cart_id", Id, false),
    ("currency", Text, false),
    ("customer_id", Id, false),
    ("email", Text, false),
    ("status", Text, false),
    ("paid", State, false),
    ("waiting", State, false),
    ("cancelled", State, false),
    ("total", Amount, false),
    AMOUNT_UNIT_SETTING,
    ("attempt", Number, false),
    ("created_at", Time, false),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const ATTEMPT_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, false),
    ("scope", Scope, false),
    ("key", Id, true),
    ("attempt", Number, false),
    ("worker", Text, false),
    ("lease_until", Time, false),
    ("started_at", Time, true),
    ("outcome", Text, false),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const STATUS_TRANSITION_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, false),
    ("payment_id", Id, true),
    ("from_status", Text, false),
    ("to_status", Text, true),
    ("at", Time, true),
    ("actor", Text, false),
    ("reason", Text, false),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const REFUND_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true),
    ("payment_id", Id, true),
    ("amount", Amount, false),
    AMOUNT_UNIT_SETTING,
    ("currency", Text, false),
    ("status", Text, false),
    ("pending", State, false),
    ("succeeded", State, false),
    ("failed", State, false),
    ("provider_ref", Id, false),
    ("created_at", Time, true),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const OUTBOX_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true),
    ("payment_id", Id, false),
    ("type", Text, false),
    ("succeeded", State, false),
    ("created_at", Time, true),
    ("published_at", Time, false),
    ("unsent", State, true),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const API_REQUEST_COLUMN_ROLES: ColumnRoleDefinitions = &[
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
    AMOUNT_UNIT_SETTING,
    ("currency", Text, false),
    ("fingerprint", Text, false),
    ("answered_scope", Text, false),
    ("answered_payment", Text, false),
    ("pod", Text, false),
    ("duration_ms", Number, false),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const PROVIDER_CALL_COLUMN_ROLES: ColumnRoleDefinitions = &[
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
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const WEBHOOK_EVENT_COLUMN_ROLES: ColumnRoleDefinitions = &[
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
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const SAGA_STEP_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("saga_id", Id, true),
    ("position", Number, true),
    ("step", Text, true),
    ("pivot", State, true),
    ("status", Text, false),
    ("done", State, true),
    ("compensated", State, false),
    ("order_id", Id, false),
    ("updated_at", Time, true),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const SETTLEMENT_LINE_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true),
    ("provider", Text, false),
    ("report", Text, false),
    ("provider_ref", Id, true),
    ("type", Text, true),
    ("amount", Amount, true),
    AMOUNT_UNIT_SETTING,
    ("currency", Text, true),
    ("at", Time, true),
    ("imported_at", Time, true),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

const SERVICE_EVENT_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, false),
    ("at", Time, true),
    ("kind", Text, true),
    ("what", Text, true),
    ("who", Text, false),
    ("next_at", Time, false),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];
