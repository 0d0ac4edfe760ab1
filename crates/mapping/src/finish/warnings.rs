//! Gaps in a `[finish]` that can be installed. Where one would leave a customer unserved, the step is refused before it writes.

use strum::VariantArray as _;

use super::fit::describe_type_mismatch;
use super::statement::{WriteStatement, WriteTarget, direct_write_statements};
use super::{DirectWriteAction, describe_direct_write_effects};
use crate::{Relation, Schema};
use payments::terms::{ColumnWriteOnResume, IdempotencyRecordWriteOnResume};

/// Returns one message for each value of `[finish]` that its column would reject, with its line.
pub(crate) fn unfit_values(schema: &Schema) -> Vec<String> {
    let mut messages = Vec::new();
    for step in DirectWriteAction::VARIANTS {
        for statement in direct_write_statements(schema, *step) {
            for name in statement.row.values.keys() {
                let why = describe_type_mismatch(schema, &statement, name);
                messages.extend(why.map(|why| {
                    schema.prefix_with_config_location(*step, statement.row.line, &why)
                }));
            }
        }
    }
    messages
}

/// Returns one message for each omission in `[finish]`, with its line and what to write.
pub(crate) fn finish_config_warnings(schema: &Schema) -> Vec<String> {
    let mut warnings = Vec::new();
    for step in DirectWriteAction::VARIANTS {
        let all = direct_write_statements(schema, *step);
        let writes = schema
            .finish_config_if_supported()
            .and_then(|finish| finish.steps.get(step));
        if let Some(writes) = writes.filter(|_| step.marks_paid_or_failed()) {
            let gaps = match &writes.sql {
                Some(sql) => sql.quoted_placeholders.iter().map(|quoted| format!(
                    "`sql` has {quoted}, which is plain text. Leave the quotes out to get its value"
                )).collect(),
                None if writes.command.is_some() => Vec::new(),
                None => describe_missing_writes(schema, *step, &all),
            };
            let gaps = gaps.into_iter();
            warnings.extend(
                gaps.map(|gap| schema.prefix_with_config_location(*step, writes.line, &gap)),
            );
        }
    }
    warnings
}

fn describe_missing_writes(
    schema: &Schema,
    step: DirectWriteAction,
    all: &[WriteStatement],
) -> Vec<String> {
    let Some(effects) = describe_direct_write_effects(schema, step) else {
        return Vec::new();
    };
    let has = |wanted: &str| schema.require_mapped(wanted).is_ok();
    let refused = |write: ColumnWriteOnResume| match write {
        ColumnWriteOnResume::LeftToTriggers => {
            "Unless one of your triggers does that, the step is refused"
        }
        ColumnWriteOnResume::None | ColumnWriteOnResume::Written => "The step is refused",
    };
    let is_adopt = step == DirectWriteAction::Adopt;
    let writes_record = effects.record != IdempotencyRecordWriteOnResume::None;
    let mut gaps = Vec::new();
    if is_adopt && has("orders.served") && effects.order != ColumnWriteOnResume::Written {
        gaps.push(format!(
            "it does not mark the order as paid. {} for an unpaid order. Add orders = {{ … }} with \
             the paid status",
            refused(effects.order)
        ));
    }
    if writes_record
        && has("idempotency_keys.expires_at")
        && effects.expiry != ColumnWriteOnResume::Written
    {
        gaps.push(format!(
            "it does not renew expires_at. {} for a record that has expired, because a retry would \
             run again. Set that column to {{ sql = \"{{now}} + interval '24 hours'\" }}, with your \
             service's replay time",
            refused(effects.expiry)
        ));
    }
    let record = all
        .iter()
        .find(|statement| statement.target == WriteTarget::Update(Relation::IdempotencyKeys));
    for role in ["response_code", "response_body"] {
        let source = schema
            .mapped_relation(Relation::IdempotencyKeys)
            .column_role_source(role);
        if is_adopt
            && source.is_some()
            && record.is_some_and(|record| record.values_for_mapped_column(source).next().is_none())
        {
            gaps.push(format!(
                "it does not set {role}. The step is refused for a record that would have no response \
                 to replay. Add that column to idempotency_keys = {{ … }}"
            ));
        }
    }
    if has("payments.unfinished") && !effects.updates_payment {
        gaps.push(
            "it does not write the payment, so the step is refused for a record that has a payment \
             row. Add payments = { … } if a decline can have one"
                .to_owned(),
        );
    }
    if is_adopt && has("payments.provider_ref") && effects.charge_on == [None, None] {
        gaps.push(
            "it does not store the charge's id. That is fine if your checkout has stored one. Otherwise \
             set the column of provider_ref to \"{ref}\", so that a later refund or dispute can be matched"
                .to_owned(),
        );
    }
    let outbox = schema
        .table(Relation::Outbox)
        .filter(|outbox| outbox.has_column_role("succeeded"));
    let is_announced = |from: &str| {
        all.iter().any(|statement| {
            statement.table == from
                || statement
                    .catalog_table(schema)
                    .is_some_and(|table| table.has_triggers)
        })
    };
    if let Some(outbox) = outbox.filter(|outbox| is_adopt && !is_announced(&outbox.from)) {
        gaps.push(format!(
            "it inserts no event into {0}. Add insert.{0} = {{ … }}",
            outbox.from
        ));
    }
    gaps
}
