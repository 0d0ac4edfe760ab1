//! Compares the statuses that a mapping lists with the values of an enum column.

use super::{MappingProblem, MappingProblemSeverity};
use crate::catalog::CatalogColumn;
use crate::{
    ColumnRoleKind, ColumnRoleSource, ColumnSourceWithConfigLine, Relation, RelationMapping, Schema,
};

fn enum_status(schema: &Schema, relation: Relation) -> Option<&CatalogColumn> {
    let name = schema.table(relation)?.column_name_for_role("status")?;
    let column = schema.catalog_entry_for_relation(relation)?.column(name)?;
    (!column.labels.is_empty()).then_some(column)
}

fn roles_of_kind(
    relation: Relation,
    table: &RelationMapping,
    wanted: ColumnRoleKind,
) -> Vec<&ColumnSourceWithConfigLine> {
    let roles = relation.column_roles().iter();
    roles
        .filter(|(_, kind, ..)| *kind == wanted)
        .filter_map(|(role, ..)| table.roles.get(*role))
        .collect()
}

/// The mapped statuses that the enum lacks.
pub(super) fn missing_statuses(schema: &Schema) -> Vec<MappingProblem> {
    let mut problems = Vec::new();
    for (relation, table) in &schema.mapping.tables {
        let Some(column) = enum_status(schema, *relation) else {
            continue;
        };
        for state in roles_of_kind(*relation, table, ColumnRoleKind::State) {
            let statuses = state.source.column_names_or_status_values().iter();
            for status in statuses.filter(|status| !column.labels.contains(status)) {
                problems.push(MappingProblem {
                    severity: MappingProblemSeverity::Wrong,
                    what: format!(
                        "{}:{}: {}.{} cannot be \"{status}\", so the queries and functions that name this status fail. Its values are {}",
                        schema.mapping.file, state.line, table.from, column.name, column.labels.join(", ")
                    ),
                    fix: "correct or remove that status, and run unstuck install --apply".to_owned(),
                });
            }
        }
    }
    problems
}

/// The values of the enum with which a payment or a record would be in no state.
pub(super) fn unmapped_statuses(schema: &Schema) -> impl Iterator<Item = MappingProblem> {
    let relations = [Relation::Payments, Relation::IdempotencyKeys].into_iter();
    relations.filter_map(|relation| unmapped_statuses_of(schema, relation))
}

fn unmapped_statuses_of(schema: &Schema, relation: Relation) -> Option<MappingProblem> {
    let (table, column) = (schema.table(relation)?, enum_status(schema, relation)?);
    let mut unmapped = column.labels.clone();
    for kind in [
        ColumnRoleKind::State,
        ColumnRoleKind::Words,
        ColumnRoleKind::Filter,
    ] {
        for role in roles_of_kind(relation, table, kind) {
            // A condition may cover any status.
            if matches!(role.source, ColumnRoleSource::Where(_))
                && role.source.reads_column(&column.name)
            {
                return None;
            }
            unmapped.retain(|label| !role.source.column_names_or_status_values().contains(label));
        }
    }
    if unmapped.is_empty() {
        return None;
    }
    Some(MappingProblem {
        severity: MappingProblemSeverity::Warning,
        what: format!(
            "statuses: {}.{} can be {}, which the mapping does not list. Such a row could not be resumed",
            table.from,
            column.name,
            unmapped.join(" or ")
        ),
        fix: format!(
            "add each status to its state in {}, and run unstuck install --apply",
            schema.mapping.config_section_name(relation)
        ),
    })
}
