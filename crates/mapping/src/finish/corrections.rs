//! Which corrections a mapping can carry out completely. The plan and the installed function refuse the others in the same words.

use std::fmt::Write as _;

use strum::VariantArray as _;

use super::statement::{WriteStatement, WriteTarget, direct_write_statements};
use super::{DirectWriteAction, DuplicateRowCheck, FinishStepWrites, application_mark_paid_config};
use crate::sql::quote_literal;
use crate::template::QueryTemplates;
use crate::{Relation, Schema};
use payments::refusal::StepRefusal;
use payments::resume::Correction;
use payments::terms::{CorrectionTerms, Corrections};

impl Schema {
    pub(crate) fn allows_corrections(&self) -> bool {
        let finish = self.mapping.finish.as_ref();
        finish.is_some_and(|finish| finish.corrections)
    }

    /// Whether any correction is possible. Where `[finish]` writes failures, that of a wrong `none` always is.
    pub(crate) fn may_correct(&self) -> bool {
        let writes = |step| self.writes_step(step) || self.mapping.command(step).is_some();
        self.allows_corrections()
            || self.mapping.command(DirectWriteAction::Fail).is_some()
                && writes(DirectWriteAction::Adopt)
            || DirectWriteAction::OUTCOMES
                .iter()
                .all(|step| self.writes_step(*step))
    }

    pub(crate) fn corrections(&self) -> Corrections {
        if !self.may_correct() {
            return Corrections::Off;
        }
        let gaps = Correction::VARIANTS.iter();
        let terms = Box::new(CorrectionTerms {
            gaps: gaps
                .filter_map(|correction| Some((*correction, gap(self, *correction)?)))
                .collect(),
            failure_events: failure_events(self),
        });
        if self.allows_corrections() {
            return Corrections::On(terms);
        }
        Corrections::OnlyOfStatements(terms)
    }
}

/// Returns the body of `service_correction(target, correction)`, which says why the mapping or the rows forbid a correction.
/// The name of a correction that puts a wrong `none` right begins with `stated `.
pub(crate) fn correction_function_body(schema: &Schema, templates: &QueryTemplates<'_>) -> String {
    let (corrections, turned_off) = (schema.corrections(), quote_literal(Corrections::TURNED_OFF));
    let Some(terms) = corrections.terms() else {
        return format!("SELECT {turned_off}::text");
    };
    let mut body = "SELECT CASE".to_owned();
    if corrections.is_off() {
        write!(body, "\n  WHEN $2 NOT LIKE 'stated %' THEN {turned_off}").ok();
    }
    for correction in Correction::VARIANTS {
        let gap = terms.gaps.get(correction);
        let gap = gap.map_or_else(|| "NULL".to_owned(), |gap| quote_literal(&gap.to_string()));
        let name = correction.as_str();
        write!(
            body,
            "\n  WHEN $2 IN ('{name}', 'stated {name}') THEN {gap}"
        )
        .ok();
    }
    body.push_str("\nEND");
    match templates.render_file("install/service/service_correction.sql") {
        Ok(rows) => format!("SELECT coalesce(({body}), (\n{}\n))", rows.sql()),
        Err(_) => body,
    }
}

fn gap(schema: &Schema, correction: Correction) -> Option<StepRefusal> {
    if !schema.can_check_corrections() {
        return Some(StepRefusal::new(
            "On Citus, a correction needs a [finish] that writes the rows.",
            "Correct the payment in your application.",
        ));
    }
    let step = if correction.marks_paid() {
        DirectWriteAction::Adopt
    } else {
        DirectWriteAction::Fail
    };
    let writes = direct_write_statements(schema, step);
    // SQL and commands run whenever the payment's state changes, which that of a waiting order's payment does not.
    let has_own_code =
        (schema.mapping.step_writes(step)).is_some_and(FinishStepWrites::has_own_code);
    if has_own_code && correction != Correction::WaitingOrder {
        return None;
    }
    if !schema.writes_step(step) {
        return application_mark_paid_config(&schema.mapping)
            .is_none()
            .then(|| {
                StepRefusal::new(
                    "Nothing would carry out this correction, because a recoverer is never given one.",
                    format!(
                        "Add [finish.{}], or your application's `step` or `command`, and run unstuck install --apply.",
                        step.as_str()
                    ),
                )
            });
    }
    let (why, change) = match correction {
        Correction::FailedRow => failed_row_gap(schema, &writes)?,
        Correction::WaitingOrder => waiting_order_gap(schema, &writes)?,
        Correction::RefundedRow | Correction::RefundedDouble => return None,
    };
    Some(StepRefusal::new(
        format!("[finish.adopt] {why}."),
        format!(
            "{change}, and run unstuck install --apply. Or correct the payment in your application."
        ),
    ))
}

/// What `[finish.adopt]` would get wrong, and the change that it needs.
type Gap = (String, String);

fn failed_row_gap(schema: &Schema, writes: &[WriteStatement]) -> Option<Gap> {
    if update_of(writes, Relation::Payments).is_none() {
        return Some((
            "does not update an existing payment row".to_owned(),
            "Map the payments' unfinished states, add payments = { … } to it".to_owned(),
        ));
    }
    let records = schema.mapped_relation(Relation::IdempotencyKeys);
    let kept_response = ["response_code", "response_body"].into_iter().find(|role| {
        let source = records.column_role_source(role);
        let update = update_of(writes, Relation::IdempotencyKeys);
        source.is_some()
            && update.is_none_or(|update| update.values_for_mapped_column(source).next().is_none())
    });
    if let Some(role) = kept_response {
        return Some((
            "would leave the record replaying the failure".to_owned(),
            format!("Make it set the column of {role}"),
        ));
    }
    let table = tables_left_out(writes, |states| {
        states.iter().any(|state| state == "failed")
    })
    .next()?;
    Some((
        format!("inserts no row into {table} for a payment that had failed"),
        "Add such a row with \"@from\" = [\"failed\"]".to_owned(),
    ))
}

fn waiting_order_gap(schema: &Schema, writes: &[WriteStatement]) -> Option<Gap> {
    if update_of(writes, Relation::Orders).is_none() {
        return Some((
            "does not write the order".to_owned(),
            "Add orders = { … } with the paid status to it".to_owned(),
        ));
    }
    let is_unrecognisable = |write: &&WriteStatement| {
        matches!(
            write.how_to_detect_existing_row(schema, DirectWriteAction::Adopt),
            DuplicateRowCheck::Unrecognisable
        )
    };
    let unrecognisable = writes.iter().filter(is_unrecognisable);
    // The payment keeps its status, so its history needs no row.
    let table = tables_left_out(writes, |_| false)
        .filter(|table| !is_history(schema, table))
        .chain(unrecognisable.map(|write| write.table.as_str()))
        .next()?;
    Some((
        format!(
            "cannot tell whether the row of {table} is missing for a payment that is already paid"
        ),
        "Give that row a column with {payment} and no \"@from\"".to_owned(),
    ))
}

fn update_of(writes: &[WriteStatement], relation: Relation) -> Option<&WriteStatement> {
    let target = WriteTarget::Update(relation);
    writes.iter().find(|write| write.target == target)
}

/// Returns the tables whose inserts are all limited by `"@from"` to states for which `applies` is false.
fn tables_left_out(
    writes: &[WriteStatement],
    applies: fn(&[String]) -> bool,
) -> impl Iterator<Item = &str> {
    let is_skipped = move |write: &WriteStatement| matches!(&write.target, WriteTarget::Insert(states) if !states.is_empty() && !applies(states));
    let tables = writes.iter().map(|write| write.table.as_str());
    tables.filter(move |table| {
        let mut of_table = writes.iter().filter(|write| write.table == *table);
        of_table.all(is_skipped)
    })
}

fn is_history(schema: &Schema, table: &str) -> bool {
    [Relation::Transitions, Relation::Attempts]
        .into_iter()
        .filter_map(|relation| schema.table(relation))
        .any(|history| history.from == table)
}

fn failure_events(schema: &Schema) -> Vec<String> {
    let writes = direct_write_statements(schema, DirectWriteAction::Fail);
    let is_event = |write: &&WriteStatement| {
        matches!(write.target, WriteTarget::Insert(_)) && !is_history(schema, &write.table)
    };
    let mut events: Vec<String> = writes
        .iter()
        .filter(is_event)
        .map(WriteStatement::row_name)
        .collect();
    events.dedup();
    events
}
