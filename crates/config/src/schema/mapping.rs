//! The keys of `[schemas.NAME]`. Relations and roles come from the table that the reader uses.

use mapping::{ColumnRoleKind, Relation};

use super::ValueType::{self, Duration, Row, Rows, Step, Table, Text, Texts};
use super::{TomlKeySpec, describe_key, roles};

pub(super) fn mapping_section_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "tables",
            Table(mapped_table_keys()),
            "One section for each relation that you map. Map `payments`, `idempotency_keys` \
             or both.",
        )
        .required(),
        describe_key(
            "finish",
            Table(resume_section_keys()),
            "The changes that a resume writes to your tables, or the step by which your \
             application records a payment.",
        )
        .with_default_description("decisions wait for your service"),
        describe_key(
            "not_confirmed",
            Texts,
            "The roles that `unstuck init --yes` guessed. The first screen and `unstuck \
             check` show them until you remove them from this list.",
        ),
        describe_key(
            "ignored_tables",
            Texts,
            "Tables that a resume need not write, although your service writes them when it finishes a payment, or although \
             they look like stores of idempotency keys. `SCHEMA.*` names all tables of a schema.",
        ),
        describe_key(
            "accepted_differences",
            Texts,
            "Columns, as `TABLE.COLUMN`, in which a resume may differ from your service. A rehearsal lists them, and counts \
             their payments as agreeing.",
        ),
        describe_key(
            "plans",
            ValueType::string_enum(&["as_needed", "kept"]),
            "With `kept`, PostgreSQL plans each poll query once. Use it only after you have \
             measured that this is faster on your tables.",
        )
        .with_default("as_needed"),
    ]
}

fn mapped_table_keys() -> Vec<TomlKeySpec> {
    let relations = Relation::all_names().into_iter();
    relations
        .filter_map(|name| name.parse().ok())
        .map(key_for_mapped_table)
        .collect()
}

fn key_for_mapped_table(relation: Relation) -> TomlKeySpec {
    let from = describe_key("from", Text, "A table, a view or one SELECT.").required();
    let roles = relation
        .column_roles()
        .iter()
        .map(|&(name, kind, is_required)| {
            let role = describe_key(
                name,
                ValueType::Role(kind),
                roles::describe_column_role(relation, name),
            );
            if is_required {
                role.required()
            } else {
                apply_column_role_default(role, kind)
            }
        });
    let keys = std::iter::once(from).chain(roles).collect();
    let shape = if relation == Relation::IdempotencyKeys {
        ValueType::Relation(keys)
    } else {
        Table(keys)
    };
    describe_key(
        relation.as_str(),
        shape,
        roles::describe_mapped_table(relation),
    )
}

fn apply_column_role_default(role: TomlKeySpec, kind: ColumnRoleKind) -> TomlKeySpec {
    match role.name {
        "order_paid" => role.with_default("once"),
        "amount_unit" => {
            role.with_default_description("`minor` for integer columns, otherwise `major`")
        }
        "charge" => role.with_default_description("every call"),
        _ if kind == ColumnRoleKind::Zone => role.with_default("UTC"),
        _ => role,
    }
}

fn resume_section_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "late_worker",
            ValueType::string_enum(&["guarded"]),
            "Declares that a worker's last transaction fails once the record is finished. \
             Steps that write rows need either this or `worker_life`.",
        ),
        describe_key(
            "worker_life",
            Duration,
            "How long a worker may still write after its lease expired. A resume waits this \
             long.",
        ),
        describe_key("staging_charges", ValueType::string_enum(&["test", "test_or_live"]), "The charges that can finish a payment outside production. Allow live ones only for a copy of the production database.").with_default("test"),
        describe_key(
            "corrections",
            ValueType::Boolean,
            "Turns on the steps that correct a failed or refunded payment, or pay the waiting \
             order of a paid one. Each needs an approver.",
        )
        .with_default_description("`false`"),
        describe_key(
            "event",
            Text,
            "The type of the provider's event that makes your application record a payment. \
             The operator is told to send that event again.",
        ),
        describe_key(
            "step",
            Text,
            "Your own instruction for recording a payment in the application.",
        ),
        describe_key(
            "step_without_ref",
            Text,
            "An instruction that replaces `event` and `step` when the payment stores no \
             provider id.",
        ),
describe_key("resend", Text, "The id of the Stripe webhook endpoint whose handler records payments. A resume has Stripe's CLI send the payment's events to it again."),
describe_key("resend_at_once", ValueType::Integer, "The number of payments that `resend` sends at the same time, from 1 to the default of 8. Set 1 if your handler changes stock or a balance without a lock."),
describe_key("idempotent_handler", ValueType::Boolean, "Declares that a second delivery of an event changes nothing. Without it, `resend` waits until Stripe's own retries are over."),
        describe_key(
            "command",
            Texts,
            "A program and its arguments that record the payment in your application. It \
             runs without a shell after the decision is stored.",
        ),
        describe_key(
            "command_timeout",
            Duration,
            "The time limit of `command`, from `1s` to `15m`.",
        )
        .with_default("30s"),
        describe_key(
            "adopt",
            Step(resume_step_toml_keys()),
            "The writes that mark a payment as paid when the provider has the money. It \
             cannot be combined with `event`, `step` or `command`.",
        )
        .with_default_description("the decision waits for your service"),
        describe_key(
            "fail",
            Step(resume_step_toml_keys()),
            "The writes for a charge that was declined, was refunded in full, or is proven not to exist.",
        )
        .with_default_description("the decision waits for your service"),
        describe_key(
            "hold",
            Step(resume_step_toml_keys()),
            "The writes for an operator's hold. Even an empty section makes a hold take the \
             lease, which blocks your workers.",
        )
        .with_default_description("a hold is advisory"),
        describe_key(
            "release",
            Step(resume_step_toml_keys()),
            "The writes for the release of a hold.",
        )
        .with_default_description("only the lease is ended"),
    ]
}

fn resume_step_toml_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key("idempotency_keys", Row, "The columns to set on the record."),
        describe_key(
            "payments",
            Row,
            "The columns to set on the payment. If no unfinished state of payments is \
             mapped, the row is inserted.",
        ),
        describe_key("orders", Row, "The columns to set on the order."),
        describe_key(
            "attempts",
            Row,
            "The columns to set on the row of the current attempt.",
        ),
        describe_key(
            "insert",
            ValueType::map_with_user_keys("TABLE", Rows),
            "Rows to insert, by the name of their table. The key `\"@from\"` limits a row \
             to payments in some of the states `created`, `open`, `unknown` and `failed`.",
        ),
    ]
}
