//! References between tables, and the values of a row that may stand in its parent, such as the buyer's address.

use std::collections::{BTreeMap, BTreeSet};

use crate::sample::catalogue::{CatalogueColumn, CatalogueForeignKey, Table};
use crate::sample::row::{self, Row};
use crate::sample::{Missing, Sample, Sampled};
use mapping::ColumnRoleSource;

/// A column of a row, or of the row that one of its foreign keys refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OwnOrParentTableColumn {
    pub(crate) name: String,
    written: String,
    pub(crate) hop: Option<ForeignKeyJoin>,
}

/// A reference to a row of another table. Its table and column names are quoted as needed for use in SQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ForeignKeyJoin {
    pub(crate) column: String,
    pub(crate) table: String,
    pub(crate) target: String,
    /// The other columns of a composite key, such as the tenant, each with its target.
    pub(crate) scope: Vec<(String, String)>,
}

impl ForeignKeyJoin {
    /// Returns the condition that the row `outer` refers to the row `inner`.
    pub(crate) fn condition_sql(&self, inner: &str, outer: &str) -> String {
        let scope = self
            .scope
            .iter()
            .map(|(own, target)| format!("{inner}.{target} = {outer}.{own} AND "));
        format!(
            "{}{inner}.{} = {outer}.{}",
            scope.collect::<String>(),
            self.target,
            self.column
        )
    }

    /// Returns a subquery that reads an expression from the referenced row, whose alias is `inner`, for the row with
    /// the alias `outer`.
    pub(crate) fn subquery_sql(&self, expression: &str, inner: &str, outer: &str) -> String {
        format!(
            "(SELECT {expression} FROM {} {inner} WHERE {})",
            self.table,
            self.condition_sql(inner, outer)
        )
    }
}

impl OwnOrParentTableColumn {
    pub(crate) fn own(column: &CatalogueColumn) -> Self {
        Self {
            name: column.name.clone(),
            written: column.written.clone(),
            hop: None,
        }
    }

    pub(crate) fn value_sql_for_alias(&self, alias: &str) -> String {
        match &self.hop {
            Some(hop) => hop.subquery_sql(&format!("r.{}", self.written), "r", alias),
            None => format!("{alias}.{}", self.written),
        }
    }

    pub(crate) fn to_mapped_source(&self) -> ColumnRoleSource {
        match self.hop {
            Some(_) => ColumnRoleSource::Sql(self.value_sql_for_alias("t")),
            None => ColumnRoleSource::One(self.name.clone()),
        }
    }
}

/// A table that a foreign key refers to.
#[derive(Clone)]
pub(crate) struct ParentTable<'t> {
    pub(crate) column: &'t CatalogueColumn,
    pub(crate) table: &'t Table,
    pub(crate) target: &'t CatalogueColumn,
    pub(crate) scope: Vec<(&'t CatalogueColumn, &'t CatalogueColumn)>,
}

impl ParentTable<'_> {
    pub(crate) fn foreign_key_join(&self) -> ForeignKeyJoin {
        ForeignKeyJoin {
            column: self.column.written.clone(),
            table: self.table.written.clone(),
            target: self.target.written.clone(),
            scope: self
                .scope
                .iter()
                .map(|(own, target)| (own.written.clone(), target.written.clone()))
                .collect(),
        }
    }

    pub(crate) fn as_foreign_key(&self) -> CatalogueForeignKey {
        let (columns, targets) = self
            .column_pairs()
            .map(|(own, theirs)| (own.name.clone(), theirs.name.clone()))
            .unzip();
        CatalogueForeignKey {
            columns,
            targets,
            table: self.table.name.clone(),
            written: self.table.written.clone(),
        }
    }

    fn column_pairs(&self) -> impl Iterator<Item = (&CatalogueColumn, &CatalogueColumn)> {
        let scope = self.scope.iter().copied();
        scope.chain([(self.column, self.target)])
    }

    /// Returns the key of the parent that a row refers to.
    pub(crate) fn key_in(&self, child: &Row) -> Option<Vec<String>> {
        let texts = self
            .column_pairs()
            .map(|(own, _)| row::text(child.get(&own.name)?));
        texts.collect()
    }

    pub(crate) fn key_of(&self, parent: &Row) -> Option<Vec<String>> {
        let texts = self.column_pairs();
        texts
            .map(|(_, target)| row::text(parent.get(&target.name)?))
            .collect()
    }

    /// Returns the parent of each row. If any row has two, this is no reference, and none has a parent.
    pub(crate) fn parents_of<'s>(
        &self,
        sample: &'s Sample,
        children: &[Row],
    ) -> Sampled<Vec<Option<&'s Row>>> {
        let keys: Vec<Option<Vec<String>>> = children.iter().map(|row| self.key_in(row)).collect();
        let targets = self.column_pairs().map(|(_, target)| target);
        let wanted = values_by_column(targets, keys.iter().flatten());
        let mut parents = BTreeMap::new();
        for parent in sample.rows_with(self.table, &wanted)? {
            if parents.insert(self.key_of(parent), parent).is_some() {
                return Ok(vec![None; keys.len()]);
            }
        }
        Ok(keys.iter().map(|key| parents.get(key).copied()).collect())
    }

    /// Returns the rows of `table` that refer to any of these parents.
    pub(crate) fn children_of<'s>(
        &self,
        sample: &'s Sample,
        table: &Table,
        parents: &[Row],
    ) -> Sampled<&'s [Row]> {
        let keys: Vec<Vec<String>> = parents.iter().filter_map(|row| self.key_of(row)).collect();
        let columns = self.column_pairs().map(|(own, _)| own);
        sample.rows_with(table, &values_by_column(columns, keys.iter()))
    }

    pub(crate) fn joined_column(&self, column: &CatalogueColumn) -> OwnOrParentTableColumn {
        OwnOrParentTableColumn {
            hop: Some(self.foreign_key_join()),
            ..OwnOrParentTableColumn::own(column)
        }
    }
}

fn values_by_column<'c, 'k>(
    columns: impl Iterator<Item = &'c CatalogueColumn>,
    keys: impl Iterator<Item = &'k Vec<String>>,
) -> Vec<(&'c CatalogueColumn, BTreeSet<String>)> {
    let keys: Vec<&Vec<String>> = keys.collect();
    let values = |position: usize| {
        keys.iter()
            .filter_map(move |key| key.get(position).cloned())
    };
    columns
        .enumerate()
        .map(|(position, column)| (column, values(position).collect()))
        .collect()
}

/// Returns the readable tables that a table's foreign keys refer to. Tables that are referenced by a NOT
/// NULL column come first.
pub(crate) fn parent_tables<'t>(table: &'t Table, tables: &'t [Table]) -> Vec<ParentTable<'t>> {
    let mut parents: Vec<ParentTable<'t>> = table
        .links
        .iter()
        .filter(|link| link.written != table.written)
        .filter_map(|link| {
            let (column, target) = link.main_pair()?;
            let other = tables.iter().find(|other| other.written == link.written)?;
            let pairs = link
                .columns
                .iter()
                .zip(&link.targets)
                .filter(|(own, _)| *own != column);
            let scope = pairs.map(|(own, target)| table.column(own).zip(other.column(target)));
            Some(ParentTable {
                scope: scope.collect::<Option<_>>()?,
                column: table.column(column)?,
                table: other,
                target: other.column(target)?,
            })
        })
        .collect();
    parents.sort_by_key(|parent| !parent.column.required);
    parents
}

pub(crate) fn parent_table_of_column<'t>(
    table: &'t Table,
    column: &str,
    tables: &'t [Table],
) -> Option<ParentTable<'t>> {
    parent_tables(table, tables)
        .into_iter()
        .find(|parent| parent.column.name == column)
}

/// Returns the text columns of a table and of its parents in which a glance at the rows finds a fitting value.
pub(crate) fn fields_holding(
    sample: &Sample,
    table: &Table,
    fits: impl Fn(&str) -> bool,
) -> Sampled<Vec<OwnOrParentTableColumn>> {
    let parents = parent_tables(table, &sample.tables);
    let tables = std::iter::once(table).chain(parents.iter().map(|parent| parent.table));
    let glances = Missing::gather(tables.map(|table| sample.glance(table)))?;
    let owners = std::iter::once(None).chain(parents.iter().map(Some));
    let mut fields = Vec::new();
    for (parent, rows) in owners.zip(glances) {
        for column in &parent.map_or(table, |parent| parent.table).columns {
            let mut texts = row::texts(rows, &column.name).flatten();
            if column.is_word() && texts.any(|text| fits(&text)) {
                fields.push(match parent {
                    Some(parent) => parent.joined_column(column),
                    None => OwnOrParentTableColumn::own(column),
                });
            }
        }
    }
    Ok(fields)
}
