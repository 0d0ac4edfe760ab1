//! Gaps in a `[finish]` that can be installed. Where one would leave a customer unserved, the step is refused before it writes.

use strum::VariantArray as _;

use super::fit::misfit;
use super::statement::{Statement, Target, statements};
use super::{Step, effects};
use crate::{Relation, Schema};
use payments::terms::{ColumnWrite, RecordWrite};

/// Returns one message for each gap, with its line and what to write.
pub(crate) fn warnings(schema: &Schema) -> Vec<String> {
    let mut warnings = Vec::new();
    for step in Step::VARIANTS {
        let all = statements(schema, *step);
        for statement in &all {
            let misfits = statement
                .row
                .values
                .keys()
                .filter_map(|name| misfit(schema, statement, name));
            warnings.extend(misfits.map(|why| schema.about_step(*step, statement.row.line, &why)));
        }
        let writes = schema.finish().and_then(|finish| finish.steps.get(step));
        if let Some(writes) = writes.filter(|_| step.ends_operation()) {
            let gaps = gaps(schema, *step, &all).into_iter();
            warnings.extend(gaps.map(|gap| schema.about_step(*step, writes.line, &gap)));
        }
    }
    warnings
}

fn gaps(schema: &Schema, step: Step, all: &[Statement]) -> Vec<String> {
    let Some(effects) = effects(schema, step) else {
        return Vec::new();
    };
    let has = |wanted: &str| schema.has(wanted).is_ok();
    let refused = |write: ColumnWrite| match write {
        ColumnWrite::LeftToTriggers => "Unless one of your triggers does that, the step is refused",
        ColumnWrite::None | ColumnWrite::Written => "The step is refused",
    };
    let is_adopt = step == Step::Adopt;
    let writes_record = effects.record != RecordWrite::None;
    let mut gaps = Vec::new();
    if is_adopt && has("orders.served") && effects.order != ColumnWrite::Written {
        gaps.push(format!(
            "it does not mark the order as paid. {} for an unpaid order. Add orders = {{ … }} with \
             the paid status",
            refused(effects.order)
        ));
    }
    if writes_record && has("idempotency_keys.expires_at") && effects.expiry != ColumnWrite::Written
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
        .find(|statement| statement.target == Target::Update(Relation::IdempotencyKeys));
    for role in ["response_code", "response_body"] {
        let source = schema.bound(Relation::IdempotencyKeys).source(role);
        if is_adopt
            && source.is_some()
            && record.is_some_and(|record| record.values_for(source).next().is_none())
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
            "it does not store the charge's id, so a later refund or dispute cannot be matched with \
             the payment. Set the column of provider_ref to \"{ref}\""
                .to_owned(),
        );
    }
    let outbox = schema
        .table(Relation::Outbox)
        .filter(|outbox| outbox.has("succeeded"));
    let is_announced = |from: &str| {
        all.iter().any(|statement| {
            statement.table == from
                || statement
                    .found(schema)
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
