//! The keys of `[schemas.NAME]`. Relations and roles come from the table that the reader uses.

use mapping::{Kind, Relation};

use super::Shape::{self, Duration, Row, Rows, Step, Table, Text, Texts};
use super::{Key, key, roles};

pub(super) fn keys() -> Vec<Key> {
    vec![
        key(
            "tables",
            Table(relations()),
            "One section for each relation that you map. Map `payments`, `idempotency_keys` \
             or both.",
        )
        .required(),
        key(
            "finish",
            Table(finish()),
            "The changes that a resume writes to your tables, or the step by which your \
             application records a payment.",
        )
        .default_is("decisions wait for your service"),
        key(
            "not_confirmed",
            Texts,
            "The roles that `unstuck init --yes` guessed. The first screen and `unstuck \
             check` show them until you remove them from this list.",
        ),
        key(
            "ignored_tables",
            Texts,
            "Tables that look like stores of idempotency keys and have nothing to do with your \
             payments. `init`, `doctor` and plans name any other such table until it is mapped.",
        ),
        key(
            "plans",
            Shape::choice(&["as_needed", "kept"]),
            "With `kept`, PostgreSQL plans each poll query once. Use it only after you have \
             measured that this is faster on your tables.",
        )
        .default("as_needed"),
    ]
}

fn relations() -> Vec<Key> {
    let relations = Relation::words().into_iter();
    relations
        .filter_map(|name| name.parse().ok())
        .map(relation)
        .collect()
}

fn relation(relation: Relation) -> Key {
    let from = key("from", Text, "A table, a view or one SELECT.").required();
    let roles = relation.roles().iter().map(|&(name, kind, is_required)| {
        let role = key(name, Shape::Role(kind), roles::describe(relation, name));
        if is_required {
            role.required()
        } else {
            with_default(role, kind)
        }
    });
    let keys = std::iter::once(from).chain(roles).collect();
    let shape = if relation == Relation::IdempotencyKeys {
        Shape::Relation(keys)
    } else {
        Table(keys)
    };
    key(relation.as_str(), shape, roles::describe_relation(relation))
}

fn with_default(role: Key, kind: Kind) -> Key {
    match role.name {
        "order_paid" => role.default("once"),
        "amount_unit" => role.default_is("`minor` for integer columns, otherwise `major`"),
        "charge" => role.default_is("every call"),
        _ if kind == Kind::Zone => role.default("UTC"),
        _ => role,
    }
}

fn finish() -> Vec<Key> {
    vec![
        key(
            "late_worker",
            Shape::choice(&["guarded"]),
            "Declares that a worker's last transaction fails once the record is finished. \
             Steps that write rows need either this or `worker_life`.",
        ),
        key(
            "worker_life",
            Duration,
            "How long a worker may still write after its lease expired. A resume waits this \
             long.",
        ),
        key("staging_charges", Shape::choice(&["test", "test_or_live"]), "The charges that can finish a payment outside production. Allow live ones only for a copy of the production database.").default("test"),
key(
            "event",
            Text,
            "The type of the provider's event that makes your application record a payment. \
             The operator is told to send that event again.",
        ),
        key(
            "step",
            Text,
            "Your own instruction for recording a payment in the application.",
        ),
        key(
            "step_without_ref",
            Text,
            "An instruction that replaces `event` and `step` when the payment stores no \
             provider id.",
        ),
        key(
            "command",
            Texts,
            "A program and its arguments that record the payment in your application. It \
             runs without a shell after the decision is stored.",
        ),
        key(
            "command_timeout",
            Duration,
            "The time limit of `command`, from `1s` to `15m`.",
        )
        .default("30s"),
        key(
            "adopt",
            Step(step()),
            "The writes that mark a payment as paid when the provider has the money. It \
             cannot be combined with `event`, `step` or `command`.",
        )
        .default_is("the decision waits for your service"),
        key(
            "fail",
            Step(step()),
            "The writes for a charge that was declined, was refunded as the order's second \
             charge, or is proven not to exist.",
        )
        .default_is("the decision waits for your service"),
        key(
            "hold",
            Step(step()),
            "The writes for an operator's hold. Even an empty section makes a hold take the \
             lease, which blocks your workers.",
        )
        .default_is("a hold is advisory"),
        key(
            "release",
            Step(step()),
            "The writes for the release of a hold.",
        )
        .default_is("only the lease is ended"),
    ]
}

fn step() -> Vec<Key> {
    vec![
        key("idempotency_keys", Row, "The columns to set on the record."),
        key(
            "payments",
            Row,
            "The columns to set on the payment. If no unfinished state of payments is \
             mapped, the row is inserted.",
        ),
        key("orders", Row, "The columns to set on the order."),
        key(
            "attempts",
            Row,
            "The columns to set on the row of the current attempt.",
        ),
        key(
            "insert",
            Shape::map("TABLE", Rows),
            "Rows to insert, by the name of their table. The key `\"@from\"` limits a row \
             to payments in some of the states `created`, `open` and `unknown`.",
        ),
    ]
}
