//! The roles that the columns of each relation may fill.

use super::Kind::{self, Amount, Id, Number, Scope, Setting, State, Text, Time, Words, Zone};
use super::Relation;

/// Name, kind, and whether it must be filled.
type Roles = &'static [(&'static str, Kind, bool)];

impl Relation {
    pub fn roles(self) -> Roles {
        match self {
            Self::Payments => PAYMENTS,
            Self::IdempotencyKeys => IDEMPOTENCY_KEYS,
            Self::Outbox => OUTBOX,
            Self::ApiRequests => API_REQUESTS,
            Self::ProviderCalls => PROVIDER_CALLS,
            Self::WebhookEvents => WEBHOOK_EVENTS,
        }
    }
}

const PAYMENTS: Roles = &[
    ("id", Id, true),
    ("order_id", Id, false),
    ("order_paid", Setting(&["once", "several"]), false),
    ("amount", Amount, false),
    ("amount_unit", Setting(&["minor", "major"]), false),
    ("currency", Text, false),
    ("status", Text, false),
    ("created", State, false),
    ("open", State, false),
    ("unknown", State, false),
    ("succeeded", State, false),
    ("refunded", State, false),
    ("failed", State, false),
    ("not_named", Words, false),
    ("provider", Text, false),
    ("provider_ref", Id, false),
    ("provider_key", Text, false),
    ("customer_id", Id, false),
    ("email", Text, false),
    ("card_last4", Text, false),
    ("created_at", Time, true),
    ("updated_at", Time, false),
    ("time_zone", Zone, false),
];

const IDEMPOTENCY_KEYS: Roles = &[
    ("scope", Scope, false),
    ("key", Id, true),
    ("status", Text, false),
    ("in_progress", State, false),
    ("done", State, false),
    ("failed", State, false),
    ("not_named", Words, false),
    ("lease_until", Time, false),
    ("locked_at", Time, false),
    ("attempt", Number, false),
    ("recovery_point", Text, false),
    ("fingerprint", Text, false),
    ("response_code", Number, false),
    ("response_body", Text, false),
    ("order_id", Id, false),
    ("payment_id", Id, false),
    ("created_at", Time, true),
    ("updated_at", Time, false),
    ("time_zone", Zone, false),
];

const OUTBOX: Roles = &[
    ("id", Id, true),
    ("payment_id", Id, false),
    ("created_at", Time, true),
    ("unsent", State, true),
    ("time_zone", Zone, false),
];

const API_REQUESTS: Roles = &[
    ("id", Id, true),
    ("at", Time, true),
    ("status", Id, true),
    ("replayed", State, false),
    ("scope", Text, false),
    ("route", Text, false),
    ("key", Text, false),
    ("time_zone", Zone, false),
];

const PROVIDER_CALLS: Roles = &[
    ("provider", Text, true),
    ("at", Time, true),
    ("finished_at", Time, false),
    ("status", Text, false),
    ("timed_out", State, true),
    ("failed", State, false),
    ("time_zone", Zone, false),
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
    ("time_zone", Zone, false),
];
