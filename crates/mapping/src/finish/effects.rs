//! What a step does to an operation, as far as a plan shows it and its result is verified.

use super::statement::{Statement, Target, counting_relation, statements};
use super::{Placeholder, Step, Value};
use crate::profile::Effects;
use crate::{Relation, Schema};
use payments::terms::{ColumnWrite, RecordWrite};

/// Returns `None` when the step is left to the service.
pub(crate) fn effects(schema: &Schema, step: Step) -> Option<Effects> {
    let all = statements(schema, step);
    let with = |target: Target| all.iter().find(|statement| statement.target == target);
    let role = |relation: Relation, role: &str| schema.bound(relation).source(role);
    let keys = with(Target::Update(Relation::IdempotencyKeys));
    let record = keys.map(|statement| {
        let column = schema
            .table(Relation::IdempotencyKeys)
            .and_then(|keys| keys.column("response_code"));
        let code =
            column.and_then(|column| statement.row.values.get(column)?.constant()?.parse().ok());
        RecordWrite::Done { code }
    });
    let has_triggers = all.iter().any(|statement| {
        statement
            .found(schema)
            .is_some_and(|table| table.has_triggers)
    });
    let column_write = |is_written: bool| match (is_written, has_triggers) {
        (true, _) => ColumnWrite::Written,
        (false, true) => ColumnWrite::LeftToTriggers,
        (false, false) => ColumnWrite::None,
    };
    let stores_charge = |statement: &Statement| {
        let relation = match statement.target {
            Target::Update(relation) => relation,
            Target::InsertPayment => Relation::Payments,
            Target::Insert(_) => return false,
        };
        let mut placeholders = statement
            .values_for(role(relation, "provider_ref"))
            .flat_map(Value::placeholders);
        placeholders.any(|placeholder| *placeholder == Placeholder::Named("ref"))
    };
    let expires_at = role(Relation::IdempotencyKeys, "expires_at");
    let payments = [
        with(Target::Update(Relation::Payments)),
        with(Target::InsertPayment),
    ];
    (!all.is_empty()).then(|| Effects {
        record: record.unwrap_or(RecordWrite::None),
        updates_payment: with(Target::Update(Relation::Payments)).is_some(),
        inserts_payment: with(Target::InsertPayment).is_some(),
        attempt_on: counting_relation(schema),
        needs_order: with(Target::InsertPayment)
            .is_some_and(|payment| payment.uses(|used| *used == Placeholder::Named("order"))),
        order: column_write(with(Target::Update(Relation::Orders)).is_some()),
        expiry: column_write(keys.is_some_and(|keys| keys.values_for(expires_at).next().is_some())),
        charge_on: [
            payments
                .into_iter()
                .flatten()
                .any(stores_charge)
                .then_some(Relation::Payments),
            keys.is_some_and(stores_charge)
                .then_some(Relation::IdempotencyKeys),
        ],
    })
}
