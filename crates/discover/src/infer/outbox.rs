//! Finds the table of events that are waiting to be sent.

use crate::infer::basis::Basis::{Guess, Proven};
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::name_meanings;
use crate::infer::names::roles;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use mapping::ColumnRoleSource;

/// Finds a table that is called outbox and has a column, such as a time, that is set once an event is sent.
pub fn find_outbox(tables: &[Table]) -> Option<ProposedTableMapping> {
    let called = |table: &&Table| name_meanings(&table.name).contains(&Some(S::Outbox));
    let mut found: Vec<ProposedTableMapping> = tables
        .iter()
        .filter(called)
        .filter_map(map_outbox_table)
        .collect();
    let several = found.len() > 1;
    let mut first = found.drain(..).next()?;
    first.basis = if several { Guess } else { Proven };
    Some(first)
}

fn map_outbox_table(table: &Table) -> Option<ProposedTableMapping> {
    let mut relation = ProposedTableMapping::new(table, Proven);
    let unsent = table.columns.iter().find_map(unsent_event_sql_condition)?;
    relation.guess_unmapped_fields(
        table,
        &[
            &roles::ID_COLUMN_RULES,
            &roles::CREATED_AT_COLUMN_RULES,
            &roles::PAYMENT_ID_COLUMN_RULES,
        ],
    );
    // Without a time nobody can say how long an event has waited.
    relation.field_mapping_for_role("created_at")?;
    relation.set_field_mapping("unsent", ColumnRoleSource::Where(unsent), Proven);
    Some(relation)
}

/// Returns the SQL condition under which an event is still unsent, if this column shows that.
fn unsent_event_sql_condition(column: &CatalogueColumn) -> Option<String> {
    let means = name_meanings(&column.name);
    let over = means.contains(&Some(S::Sent)) || means.contains(&Some(S::Processed));
    let kind = column.kind();
    if over
        && matches!(kind, ColumnTypeKind::Instant | ColumnTypeKind::LocalTime)
        && !column.required
    {
        return Some([&column.written, " IS NULL"].concat());
    }
    (over && kind == ColumnTypeKind::Bool).then(|| ["NOT ", &column.written].concat())
}
