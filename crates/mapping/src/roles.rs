//! The roles that the columns of each relation may fill. `docs/reference/mapping.md` is generated from them.

use super::ColumnRoleKind::{
    self, Amount, Duration, Filter, Id, Link, Number, Points, ProviderKey, Scope, Serial, Setting,
    State, Text, Time, Words, Zone,
};
use super::Relation;

/// A column role's name, its kind, whether the table mapping must set it, and its description in the manual.
type ColumnRoleDefinition = (&'static str, ColumnRoleKind, bool, &'static str);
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

const AMOUNT_UNIT_SETTING: ColumnRoleDefinition = (
    "amount_unit",
    Setting(&["minor", "major"]),
    false,
    "Whether the amount is in minor units (1250) or in major units (12.50). Default: `minor` for integer columns, \
     otherwise `major`.",
);
const TIME_ZONE_SETTING: ColumnRoleDefinition = (
    "time_zone",
    Zone,
    false,
    "The zone of timestamps that have none, such as `Europe/Berlin`.",
);
const ROW_FILTER_SETTING: ColumnRoleDefinition = (
    "only",
    Filter,
    false,
    "A condition that rows must meet. All other rows are ignored.",
);

#[rustfmt::skip] // a table reads best in rows
const PAYMENT_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true, "The payment's id."),
    ("record", Link, false, "The link to the payment's idempotency record."),
    ("order_id", Id, false, "The order or invoice that the payment pays."),
    ("order_paid", Setting(&["once", "several"]), false, "How often an order is paid. Use `several` for renewals, deposits and \
        split tender. A refund of an order's second charge is named only if `once` is written."),
    ("amount", Amount, false, "The amount of money."),
    AMOUNT_UNIT_SETTING,
    ("currency", Text, false, "The ISO 4217 code of the currency. Without it, the order's currency is used."),
    ("status", Text, false, "The column whose values the states list."),
    ("created", State, false, "The payment has not been sent to the provider yet."),
    ("open", State, false, "The payment was sent and is not finished."),
    ("unknown", State, false, "The payment was sent, and the call had no result."),
    ("succeeded", State, false, "The payment was charged."),
    ("refunded", State, false, "The payment was charged and then refunded."),
    ("failed", State, false, "The payment failed for good."),
    ("not_named", Words, false, "Status values that `unstuck init` could not assign to a state. Nothing is reported as OK while \
        the list has entries."),
    ("failure_reason", Text, false, "The reason why the payment failed. On an open payment it is shown as the service's error, \
        and payments are grouped by it to name the cause of an incident."),
    ("provider", Text, false, "The name of a `[providers.NAME]`. It is not needed when the environment has one provider."),
    ("provider_account", Text, false, "The account at the provider that holds the charge, such as a connected account of Stripe \
        Connect."),
    ("provider_ref", Id, false, "The provider's id of the charge."),
    ("provider_key", ProviderKey, false, "The idempotency key that your service sends to the provider."),
    ("reference", Id, false, "The value by which your application names the payment to the provider, if that is not `id`."),
    ("lease_until", Time, false, "The end of the worker's lease. NULL means that the lease is free."),
    ("locked_at", Time, false, "The start of the worker's lease, as an alternative to `lease_until`. NULL means that the lease \
        is free."),
    ("lease", Duration, false, "The duration of a lease that starts at `locked_at`. Without it, actions assume 15 minutes and \
        `[finish]` is rejected."),
    ("lease_holder", Text, false, "The name of the worker that holds the lease."),
    ("attempt", Number, false, "A counter that goes up whenever the lease is taken. A resume and an operator's hold raise it \
        too."),
    ("customer_id", Id, false, "The customer's id, for support searches."),
    ("email", Text, false, "The customer's e-mail address, for support searches. Index `lower()` of it."),
    ("card_last4", Text, false, "The last four digits of the card, for support searches such as `card 4242`."),
    ("created_at", Time, true, "When the row was inserted."),
    ("updated_at", Time, false, "When the row last changed. Without it, rules notice a change to an old row only in `check \
        --audit`."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const IDEMPOTENCY_KEY_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, false, "The record's own id, for a link by id."),
    ("scope", Scope, false, "The tenant or user within which the key is unique. If it is not mapped, write the word `key` where \
        a command expects the scope."),
    ("key", Id, true, "The client's idempotency key."),
    ("status", Text, false, "The column whose values the states list."),
    ("in_progress", State, false, "The request has not finished."),
    ("unknown", State, false, "The request has not finished, and the call to the provider had no result."),
    ("done", State, false, "The response is stored, for a success or a decline."),
    ("failed", State, false, "The request failed for good, so the record is neither stuck nor resumed. If a retry may still \
        continue the request, or the provider may have charged, use `unknown` instead."),
    ("not_named", Words, false, "Status values that `unstuck init` could not assign to a state. Nothing is reported as OK while \
        the list has entries."),
    ("lease_until", Time, false, "The end of the worker's lease. NULL means that the lease is free."),
    ("locked_at", Time, false, "The start of the worker's lease, as an alternative to `lease_until`. NULL means that the lease \
        is free."),
    ("lease", Duration, false, "The duration of a lease that starts at `locked_at`. Without it, actions assume 15 minutes and \
        `[finish]` is rejected."),
    ("lease_holder", Text, false, "The name of the worker that holds the lease."),
    ("attempt", Number, false, "A counter that goes up whenever the lease is taken. A resume and an operator's hold raise it \
        too."),
    ("recovery_point", Text, false, "The column that says how far the request got."),
    ("points", Points, false, "The meaning of the values of `recovery_point`. A record at `charged` is never retried or marked \
        as not charged."),
    ("provider", Text, false, "The name of a `[providers.NAME]`. It is not needed when the environment has one provider."),
    ("provider_key", ProviderKey, false, "The idempotency key that your service sends to the provider."),
    ("provider_ref", Id, false, "The provider's id of the charge."),
    ("fingerprint", Text, false, "The hash of the request."),
    ("response_code", Number, false, "The HTTP status of the stored response, which a retry gets."),
    ("response_body", Text, false, "The body of the stored response."),
    ("last_error", Text, false, "The error of the last attempt. It is shown with a stuck record, and records are grouped by it \
        to name the cause of an incident."),
    ("order_id", Id, false, "The order that was to be paid. Map it if the payment row is inserted last."),
    ("payment_id", Id, false, "The id of the record's payment, for a link by payment id."),
    ("customer_id", Id, false, "The customer's id, by which unstuck finds the payer's other purchases before it lets the service \
        retry. It may be the column of `scope`."),
    ("email", Text, false, "The customer's e-mail address, for the same purpose."),
    ("amount", Amount, false, "The amount that was to be paid. Map it if the payment row is inserted last."),
    AMOUNT_UNIT_SETTING,
    ("currency", Text, false, "The ISO 4217 code of the currency."),
    ("expires_at", Time, false, "The end of the time in which a finished record is replayed. It may be the column of \
        `lease_until`. A resume must leave it in the future."),
    ("kept_for", Duration, false, "The time after which your service removes records. An older payment without a record is then \
        normal, and can be resumed alone."),
    ("created_at", Time, true, "When the row was inserted."),
    ("updated_at", Time, false, "When the row last changed."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const ORDER_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true, "The order's id, as `order_id` of the payments holds it."),
    ("code", Id, false, "The order number that customers quote."),
    ("other_id", Id, false, "Another id of the order, for support searches."),
    ("cart_id", Id, false, "The cart or checkout that the order came from, for support searches."),
    ("currency", Text, false, "The ISO 4217 code of the currency."),
    ("customer_id", Id, false, "The customer's id, by which a repeated purchase is found."),
    ("email", Text, false, "The customer's e-mail address, for support searches. Index `lower()` of it."),
    ("status", Text, false, "The column whose values the states list."),
    ("paid", State, false, "The order is paid. A decision that waits for your service stays open until the order has this \
        state."),
    ("waiting", State, false, "The order only waits for its payment, so a correction may mark it as paid. Common statuses such \
        as `new`, `pending`, `unpaid` and `awaiting_payment` are recognised without being listed."),
    ("cancelled", State, false, "The order is cancelled, so a resume never marks it as paid. Common statuses such as `cancelled` \
        and `void` are recognised without being listed."),
    ("total", Amount, false, "What the order costs, however it is paid. Payments that add up to it are no double charge, and a \
        resume never marks the order as paid with less money than this."),
    AMOUNT_UNIT_SETTING,
    ("attempt", Number, false, "A version counter, which a resume raises when it writes the order."),
    ("created_at", Time, false, "When the order, or its cart, was created. The search for its charges starts an hour before \
        that, or before its first payment if this is not mapped."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const ATTEMPT_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, false, "The row's own id."),
    ("scope", Scope, false, "The scope of the record that the row belongs to."),
    ("key", Id, true, "The idempotency key of the record that the row belongs to."),
    ("attempt", Number, false, "The number of the attempt."),
    ("worker", Text, false, "The name of the worker."),
    ("lease_until", Time, false, "The end of the lease that this attempt took."),
    ("started_at", Time, true, "When the attempt started."),
    ("outcome", Text, false, "How the attempt ended."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const STATUS_TRANSITION_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, false, "The row's own id."),
    ("payment_id", Id, true, "The id of the payment that the row belongs to."),
    ("from_status", Text, false, "The payment's status before the change."),
    ("to_status", Text, true, "The payment's status after the change."),
    ("at", Time, true, "When the status changed."),
    ("actor", Text, false, "The worker or person that changed the status."),
    ("reason", Text, false, "The reason for the change."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const REFUND_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true, "The row's own id."),
    ("payment_id", Id, true, "The id of the payment that the row belongs to."),
    ("amount", Amount, false, "The refunded amount."),
    AMOUNT_UNIT_SETTING,
    ("currency", Text, false, "The ISO 4217 code of the currency."),
    ("status", Text, false, "The status of the refund."),
    ("pending", State, false, "The refunds that your service has recorded and that are not final yet. This state is used only if \
        `succeeded` is mapped too."),
    ("succeeded", State, false, "The refunds that were made. If this state is mapped, only these refunds and the pending ones \
        count as recorded in your database."),
    ("failed", State, false, "The refunds that failed or were cancelled. If neither this state nor `succeeded` is mapped, such \
        refunds are recognised by the usual names of their status."),
    ("provider_ref", Id, false, "The provider's id of the refund."),
    ("created_at", Time, true, "When the row was inserted."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const OUTBOX_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true, "The row's own id."),
    ("payment_id", Id, false, "The id of the payment that the row belongs to."),
    ("type", Text, false, "The type of the event."),
    ("succeeded", State, false, "The event announces a successful payment. Write it as a condition."),
    ("created_at", Time, true, "When the row was inserted."),
    ("published_at", Time, false, "When the event was published."),
    ("unsent", State, true, "The event has not been published yet. Write it as a condition."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const API_REQUEST_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Serial, true, "A number that grows with each row."),
    ("at", Time, true, "When the response was sent."),
    ("status", Serial, true, "The HTTP status as a number."),
    ("replayed", State, false, "The response was a replay of a stored one. Write it as a condition."),
    ("scope", Scope, false, "The scope of the request's idempotency key."),
    ("route", Text, false, "The path or route of the request."),
    ("key", Id, false, "The request's idempotency key."),
    ("method", Text, false, "The HTTP method."),
    ("order_id", Id, false, "The order that the request named."),
    ("amount", Amount, false, "The amount that the request named."),
    AMOUNT_UNIT_SETTING,
    ("currency", Text, false, "The ISO 4217 code of the currency."),
    ("fingerprint", Text, false, "The hash of the request."),
    ("answered_scope", Text, false, "The scope of the record whose response was returned."),
    ("answered_payment", Text, false, "The id of the payment that was returned."),
    ("pod", Text, false, "The instance of your service that handled the request."),
    ("duration_ms", Number, false, "The duration of the request in milliseconds."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const PROVIDER_CALL_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, false, "The row's own id."),
    ("provider", Text, true, "The name of the provider that was called."),
    ("at", Time, true, "When the call was sent."),
    ("finished_at", Time, false, "When the call ended."),
    ("status", Text, false, "The column whose values the states list."),
    ("timed_out", State, true, "The call timed out."),
    ("failed", State, false, "The call ended with an error."),
    ("succeeded", State, false, "The call succeeded."),
    ("declined", State, false, "The provider declined the charge."),
    ("purpose", Text, false, "The purpose of the call, such as a charge or a lookup."),
    ("charge", State, false, "The call may charge the customer. Default: every call."),
    ("scope", Scope, false, "The scope of the record that the row belongs to."),
    ("key", Id, false, "The idempotency key of the record that the row belongs to."),
    ("payment_id", Id, false, "The id of the payment that the row belongs to."),
    ("provider_key", Text, false, "The idempotency key that was sent with the call."),
    ("provider_ref", Id, false, "The provider's id of the charge."),
    ("timeout_ms", Number, false, "The timeout of the call in milliseconds."),
    ("http_status", Number, false, "The HTTP status of the provider's response."),
    ("pod", Text, false, "The instance of your service that made the call."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const WEBHOOK_EVENT_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true, "The row's own id."),
    ("event_id", Id, true, "The provider's id of the event, which is the same in each delivery."),
    ("provider", Text, false, "The provider that sent the event. Map it if the table holds events of several providers."),
    ("type", Text, true, "The type of the event."),
    ("provider_ref", Id, true, "The provider's id of the charge."),
    ("status", Text, false, "The column whose values the states list."),
    ("verified", State, true, "The event's signature was verified. Write `{ where = \"true\" }` if you store only verified \
        events."),
    ("received_at", Time, true, "When the event was received."),
    ("applied_at", Time, true, "When your service applied the event. NULL means that it has not."),
    ("captured_minor", Number, false, "The amount that a capture event reports, as an integer in minor units."),
    ("currency", Text, false, "The ISO 4217 code of the currency."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const SAGA_STEP_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("saga_id", Id, true, "The id of the saga."),
    ("position", Number, true, "The position of the step within its saga."),
    ("step", Text, true, "The name of the step."),
    ("pivot", State, true, "The step is the saga's pivot, after which the saga must not be compensated."),
    ("status", Text, false, "The column whose values the states list."),
    ("done", State, true, "The step is done."),
    ("compensated", State, false, "The step was compensated."),
    ("order_id", Id, false, "The id of the order."),
    ("updated_at", Time, true, "When the row last changed."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const SETTLEMENT_LINE_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, true, "The row's own id."),
    ("provider", Text, false, "The name of a `[providers.NAME]`. It is not needed when the environment has one provider."),
    ("report", Text, false, "The name of the report that has the line."),
    ("provider_ref", Id, true, "The provider's id of the charge."),
    ("type", Text, true, "The kind of line: `charge`, `refund`, `chargeback` or `fee`."),
    ("amount", Amount, true, "The amount of money."),
    AMOUNT_UNIT_SETTING,
    ("currency", Text, true, "The ISO 4217 code of the currency."),
    ("at", Time, true, "When the money moved."),
    ("imported_at", Time, true, "When the line was imported."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];

#[rustfmt::skip] // a table reads best in rows
const SERVICE_EVENT_COLUMN_ROLES: ColumnRoleDefinitions = &[
    ("id", Id, false, "The row's own id."),
    ("at", Time, true, "When the event happened."),
    ("kind", Text, true, "The kind of event: `deploy`, `config`, `sweeper` or `recoverer`."),
    ("what", Text, true, "A short description of the event."),
    ("who", Text, false, "The person or job that caused the event."),
    ("next_at", Time, false, "When the job runs next."),
    TIME_ZONE_SETTING,
    ROW_FILTER_SETTING,
];
