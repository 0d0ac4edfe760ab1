//! The description of each relation and role of a mapping.

use mapping::Relation;

/// The column roles of a mapped table, each with its description.
type ColumnRoleDescriptions = &'static [(&'static str, &'static str)];

pub(super) fn describe_mapped_table(relation: Relation) -> &'static str {
    match relation {
        Relation::IdempotencyKeys => {
            "One row for each idempotency record, which is what your service stores for one key."
        }
        Relation::Payments => "One row for each payment or payment attempt.",
        Relation::Orders => "One row for each order or invoice that payments pay.",
        Relation::Attempts => "One row for each time that a worker took the lease of a record.",
        Relation::Transitions => "One row for each change of a payment's status.",
        Relation::Refunds => "One row for each refund.",
        Relation::Outbox => "One row for each event that your service has to publish.",
        Relation::ApiRequests => "One row for each response of your service.",
        Relation::ProviderCalls => "One row for each call to a provider.",
        Relation::WebhookEvents => "One row for each delivery of a provider's event.",
        Relation::SagaSteps => "One row for each step of a saga.",
        Relation::SettlementLines => {
            "One row for each line of a settlement report that you import yourself."
        }
        Relation::ServiceEvents => "One row for each deploy, or run of a background job.",
    }
}

/// Returns the description of a column role in a table mapping, or an empty string if the role has none. A test reports
/// missing descriptions.
pub(super) fn describe_column_role(relation: Relation, role: &str) -> &'static str {
    let own = match relation {
        Relation::IdempotencyKeys => IDEMPOTENCY_KEY_COLUMN_ROLES,
        Relation::Payments => PAYMENT_COLUMN_ROLES,
        Relation::Orders => ORDER_COLUMN_ROLES,
        Relation::Attempts => ATTEMPT_COLUMN_ROLES,
        Relation::Transitions => STATUS_CHANGE_COLUMN_ROLES,
        Relation::Refunds => REFUND_COLUMN_ROLES,
        Relation::Outbox => OUTBOX_COLUMN_ROLES,
        Relation::ApiRequests => API_REQUEST_COLUMN_ROLES,
        Relation::ProviderCalls => PROVIDER_CALL_COLUMN_ROLES,
        Relation::WebhookEvents => WEBHOOK_EVENT_COLUMN_ROLES,
        Relation::SagaSteps => SAGA_STEP_COLUMN_ROLES,
        Relation::SettlementLines => SETTLEMENT_LINE_COLUMN_ROLES,
        Relation::ServiceEvents => SERVICE_EVENT_COLUMN_ROLES,
    };
    let found = own
        .iter()
        .chain(COMMON_COLUMN_ROLES)
        .find(|(name, _)| *name == role);
    found.map_or("", |(_, description)| description)
}

/// The descriptions of column roles that several mapped tables share. They apply unless a table has its own description
/// of the role.
const COMMON_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("id", "The row's own id."),
    ("scope", "The scope of the record that the row belongs to."),
    (
        "key",
        "The idempotency key of the record that the row belongs to.",
    ),
    (
        "payment_id",
        "The id of the payment that the row belongs to.",
    ),
    ("order_id", "The id of the order."),
    ("amount", "The amount of money."),
    (
        "amount_unit",
        "Whether `amount` is in minor units (1250) or in major units (12.50).",
    ),
    ("currency", "The ISO 4217 code of the currency."),
    ("status", "The column whose values the states list."),
    (
        "not_named",
        "Status values that `unstuck init` could not assign to a state. Nothing is \
         reported as OK while the list has entries.",
    ),
    (
        "lease_until",
        "The end of the worker's lease. NULL means that the lease is free.",
    ),
    (
        "locked_at",
        "The start of the worker's lease, as an alternative to `lease_until`. NULL \
         means that the lease is free.",
    ),
    (
        "lease",
        "The duration of a lease that starts at `locked_at`. Without it, actions assume \
         15 minutes and `[finish]` is rejected.",
    ),
    (
        "lease_holder",
        "The name of the worker that holds the lease.",
    ),
    (
        "attempt",
        "A counter that goes up whenever the lease is taken. A resume and a hold raise \
         it too.",
    ),
    (
        "provider",
        "The name of a `[providers.NAME]`. It is not needed when the environment has \
         one provider.",
    ),
    (
        "provider_key",
        "The idempotency key that your service sends to the provider.",
    ),
    ("provider_ref", "The provider's id of the charge."),
    ("fingerprint", "The hash of the request."),
    (
        "email",
        "The customer's e-mail address, for support searches. Index `lower()` of it.",
    ),
    ("pod", "The instance of your service that handled it."),
    ("created_at", "When the row was inserted."),
    ("updated_at", "When the row last changed."),
    (
        "time_zone",
        "The zone of timestamps that have none, such as `Europe/Berlin`.",
    ),
    (
        "only",
        "A condition that rows must meet. All other rows are ignored.",
    ),
];

const IDEMPOTENCY_KEY_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("id", "The record's own id, for a link by id."),
    (
        "scope",
        "The tenant or user within which the key is unique. Without it, commands take \
         the word `key` as the scope.",
    ),
    ("key", "The client's idempotency key."),
    ("in_progress", "The request has not finished."),
    (
        "unknown",
        "The request has not finished, and the call to the provider had no result.",
    ),
    (
        "done",
        "The response is stored, for a success or a decline.",
    ),
    (
        "failed",
        "The request failed for good, so the record is neither stuck nor resumed. If a \
         retry may still take it, or the provider may have charged, use `unknown` \
         instead.",
    ),
    (
        "recovery_point",
        "The column that says how far the request got.",
    ),
    (
        "points",
        "The meaning of the values of `recovery_point`. A record at `charged` is never \
         retried or marked as not charged.",
    ),
    (
        "response_code",
        "The HTTP status of the stored response, which a retry gets.",
    ),
    ("response_body", "The body of the stored response."),
    (
        "order_id",
        "The order that was to be paid. Map it if the payment row is inserted last.",
    ),
    (
        "payment_id",
        "The id of the record's payment, for a link by payment id.",
    ),
    (
        "amount",
        "The amount that was to be paid. Map it if the payment row is inserted last.",
    ),
    (
        "expires_at",
        "The end of the time in which a finished record is replayed. It may be the column of \
         `lease_until`. A resume must leave it in the future.",
    ),
    (
        "kept_for",
        "The time after which your service removes records. An older payment without a \
         record is then normal, and can be resumed alone.",
    ),
];

const PAYMENT_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("id", "The payment's id."),
    ("record", "The link to the payment's idempotency record."),
    ("order_id", "The order or invoice that the payment pays."),
    (
        "order_paid",
        "How often an order is paid. Use `several` for renewals, deposits and split \
         tender.",
    ),
    (
        "currency",
        "The ISO 4217 code of the currency. Without it, the order's currency is used.",
    ),
    (
        "created",
        "The payment has not been sent to the provider yet.",
    ),
    ("open", "The payment was sent and is not finished."),
    (
        "unknown",
        "The payment was sent, and the call had no result.",
    ),
    ("succeeded", "The payment was charged."),
    ("refunded", "The payment was charged and then refunded."),
    ("failed", "The payment failed for good."),
    ("failure_reason", "The reason why the payment failed."),
    (
        "provider_account",
        "The account at the provider that holds the charge, such as a connected account \
         of Stripe Connect.",
    ),
    (
        "reference",
        "The value by which your application names the payment to the provider, if that \
         is not `id`.",
    ),
    ("customer_id", "The customer's id, for support searches."),
    (
        "card_last4",
        "The last four digits of the card, for support searches such as `card 4242`.",
    ),
    (
        "updated_at",
        "When the row last changed. Without it, rules notice a change to an old row \
         only when they check older rows again.",
    ),
];

const ORDER_COLUMN_ROLES: ColumnRoleDescriptions = &[
    (
        "id",
        "The order's id, as `order_id` of the payments holds it.",
    ),
    ("code", "The order number that customers quote."),
    ("other_id", "Another id of the order, for support searches."),
    (
        "cart_id",
        "The cart or checkout that the order came from, for support searches.",
    ),
    (
        "total",
        "What the order costs, however it is paid. Payments that add up to it are no double charge, \
         and a resume never pays the order for less.",
    ),
    (
        "amount_unit",
        "Whether `total` is in minor units (1250) or in major units (12.50).",
    ),
    (
        "waiting",
        "The order only waits for its payment, so a correction may pay it. Common names such as \
         `new`, `pending`, `unpaid` and `awaiting_payment` count without it.",
    ),
    (
        "cancelled",
        "The order is cancelled, so a resume never marks it as paid. Common names such as \
         `cancelled` and `void` count without it.",
    ),
    (
        "attempt",
        "A version counter, which a resume raises when it writes the order.",
    ),
    (
        "created_at",
        "When the order, or its cart, was created. The search for its charges starts an hour \
         before that, or before its first payment if this is not mapped.",
    ),
    (
        "paid",
        "The order is paid. A decision that waits for your service stays open until the \
         order has this state.",
    ),
];

const ATTEMPT_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("attempt", "The number of the attempt."),
    ("worker", "The name of the worker."),
    (
        "lease_until",
        "The end of the lease that this attempt took.",
    ),
    ("started_at", "When the attempt started."),
    ("outcome", "How the attempt ended."),
];

const STATUS_CHANGE_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("from_status", "The payment's status before the change."),
    ("to_status", "The payment's status after the change."),
    ("at", "When the status changed."),
    ("actor", "The worker or person that changed the status."),
    ("reason", "The reason for the change."),
];

const REFUND_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("amount", "The refunded amount."),
    ("status", "The status of the refund."),
    ("provider_ref", "The provider's id of the refund."),
    (
        "pending",
        "The refunds that are booked and not final yet. It counts only together with `succeeded`.",
    ),
    (
        "succeeded",
        "The refunds that were made. With it, only these and the pending ones count as booked.",
    ),
    (
        "failed",
        "The refunds that failed or were cancelled. Without any list, the usual words for that apply.",
    ),
];

const OUTBOX_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("type", "The type of the event."),
    (
        "succeeded",
        "The event announces a successful payment. Write it as a condition.",
    ),
    ("published_at", "When the event was published."),
    (
        "unsent",
        "The event has not been published yet. Write it as a condition.",
    ),
];

const API_REQUEST_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("id", "A number that grows with each row."),
    ("at", "When the response was sent."),
    ("status", "The HTTP status as a number."),
    (
        "replayed",
        "The response was a replay of a stored one. Write it as a condition.",
    ),
    ("scope", "The scope of the request's idempotency key."),
    ("route", "The path or route of the request."),
    ("key", "The request's idempotency key."),
    ("method", "The HTTP method."),
    ("order_id", "The order that the request named."),
    ("amount", "The amount that the request named."),
    (
        "answered_scope",
        "The scope of the record whose response was returned.",
    ),
    (
        "answered_payment",
        "The id of the payment that was returned.",
    ),
    (
        "pod",
        "The instance of your service that handled the request.",
    ),
    (
        "duration_ms",
        "The duration of the request in milliseconds.",
    ),
];

const PROVIDER_CALL_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("provider", "The name of the provider that was called."),
    ("at", "When the call was sent."),
    ("finished_at", "When the call ended."),
    ("timed_out", "The call timed out."),
    ("failed", "The call ended with an error."),
    ("succeeded", "The call succeeded."),
    ("declined", "The provider declined the charge."),
    (
        "purpose",
        "The purpose of the call, such as a charge or a lookup.",
    ),
    ("charge", "The call may charge the customer."),
    (
        "provider_key",
        "The idempotency key that was sent with the call.",
    ),
    ("timeout_ms", "The timeout of the call in milliseconds."),
    ("http_status", "The HTTP status of the provider's response."),
    ("pod", "The instance of your service that made the call."),
];

const WEBHOOK_EVENT_COLUMN_ROLES: ColumnRoleDescriptions = &[
    (
        "event_id",
        "The provider's id of the event, which is the same in each delivery.",
    ),
    (
        "provider",
        "The provider that sent the event. Map it if the table holds events of several \
         providers.",
    ),
    ("type", "The type of the event."),
    (
        "verified",
        "The event's signature was verified. Write `{ where = \"true\" }` if you store \
         no others.",
    ),
    ("received_at", "When the event was received."),
    (
        "applied_at",
        "When your service applied the event. NULL means that it has not.",
    ),
    (
        "captured_minor",
        "The amount that a capture event reports, as an integer in minor units.",
    ),
];

const SAGA_STEP_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("saga_id", "The id of the saga."),
    ("position", "The position of the step within its saga."),
    ("step", "The name of the step."),
    (
        "pivot",
        "The step is the saga's pivot, after which the saga must not be compensated.",
    ),
    ("done", "The step is done."),
    ("compensated", "The step was compensated."),
];

const SETTLEMENT_LINE_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("report", "The name of the report that has the line."),
    (
        "type",
        "The kind of line: `charge`, `refund`, `chargeback` or `fee`.",
    ),
    ("at", "When the money moved."),
    ("imported_at", "When the line was imported."),
];

const SERVICE_EVENT_COLUMN_ROLES: ColumnRoleDescriptions = &[
    ("at", "When the event happened."),
    (
        "kind",
        "The kind of event: `deploy`, `config`, `sweeper` or `recoverer`.",
    ),
    ("what", "A short description of the event."),
    ("who", "The person or job that caused the event."),
    ("next_at", "When the job runs next."),
];
