//! References between tables, and the values of a row that may stand in its parent, such as its currency.

use std::collections::{BTreeMap, BTreeSet};

use crate::infer::basis::Basis::{self, Guess, Proven};
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::roles;
use crate::infer::names::scoring::best_scoring_column;
use crate::infer::names::{name_meanings, split_name_into_words};
use crate::sample::catalogue::{
    CatalogueColumn, CatalogueForeignKey, ColumnTypeKind, Table, quote_sql_literal,
};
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
    /// The pattern that finds the id in a text such as `sale,28`, and the id's type.
    pub(crate) pattern: Option<(String, String)>,
}

impl ForeignKeyJoin {
    /// Returns the id that the row with the alias `outer` refers to.
    pub(crate) fn value_sql(&self, outer: &str) -> String {
        match &self.pattern {
            Some((pattern, kind)) => {
                format!("substring({outer}.{} from {pattern})::{kind}", self.column)
            }
            None => format!("{outer}.{}", self.column),
        }
    }

    /// Returns the condition that the row `outer` refers to the row `inner`.
    pub(crate) fn condition_sql(&self, inner: &str, outer: &str) -> String {
        let scope = self
            .scope
            .iter()
            .map(|(own, target)| format!("{inner}.{target} = {outer}.{own} AND "));
        format!(
            "{}{inner}.{} = {}",
            scope.collect::<String>(),
            self.target,
            self.value_sql(outer)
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
    pub(crate) fn from_column_without_join(column: &CatalogueColumn) -> Self {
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
    pub(crate) prefix: Option<String>,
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
            pattern: self.prefix.as_deref().map(|prefix| self.id_pattern(prefix)),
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
            prefix: self.prefix.clone(),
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
        let mut key: Vec<String> = texts.collect::<Option<_>>()?;
        let id = key.pop()?;
        let prefix = self.prefix.as_deref().unwrap_or_default();
        key.push(id.strip_prefix(prefix)?.to_owned());
        Some(key)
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
        let mut keys: Vec<Vec<String>> =
            parents.iter().filter_map(|row| self.key_of(row)).collect();
        for id in keys.iter_mut().filter_map(|key| key.last_mut()) {
            id.insert_str(0, self.prefix.as_deref().unwrap_or_default());
        }
        let columns = self.column_pairs().map(|(own, _)| own);
        sample.rows_with(table, &values_by_column(columns, keys.iter()))
    }

    /// A text that does not fit the pattern gives NULL, so the cast cannot fail.
    fn id_pattern(&self, prefix: &str) -> (String, String) {
        let (id, kind) = if self.target.kind() == ColumnTypeKind::Whole {
            ("[0-9]+", "bigint")
        } else if self.target.kind() == ColumnTypeKind::Uuid {
            ("[0-9a-fA-F]+-[0-9a-fA-F-]+", "uuid")
        } else {
            (".+", "text")
        };
        let pattern = format!("^{}({id})$", prefix.replace('.', "[.]"));
        (quote_sql_literal(&pattern), kind.to_owned())
    }

    pub(crate) fn joined_column(&self, column: &CatalogueColumn) -> OwnOrParentTableColumn {
        OwnOrParentTableColumn {
            hop: Some(self.foreign_key_join()),
            ..OwnOrParentTableColumn::from_column_without_join(column)
        }
    }

    fn table_or_foreign_key_name_means(&self, sense: S) -> bool {
        name_meanings(&self.table.name).last() == Some(&Some(sense))
            || name_meanings(&self.column.name).contains(&Some(sense))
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
                prefix: link.prefix.clone(),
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

fn is_text_or_enum(column: &CatalogueColumn) -> bool {
    matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Enum)
}

/// The first text column whose name has one of these words. Earlier words are preferred.
pub(crate) fn find_text_column_by_name<'t>(
    table: &'t Table,
    wanted: &[&str],
) -> Option<&'t CatalogueColumn> {
    wanted.iter().find_map(|wanted| {
        table
            .columns
            .iter()
            .filter(|column| is_text_or_enum(column))
            .filter(|column| {
                split_name_into_words(&column.name)
                    .iter()
                    .any(|word| word == wanted)
            })
            .min_by_key(|column| column.name.len())
    })
}

/// The currency code of a table's rows: in its own column, in a table of currencies, or on a parent such as an event or a shop.
pub(crate) fn find_currency_field(
    table: &Table,
    tables: &[Table],
) -> Option<(OwnOrParentTableColumn, Basis)> {
    if let Some((column, basis)) = best_scoring_column(&roles::CURRENCY_COLUMN_RULES, table, &[]) {
        return Some((resolve_currency_code_field(table, column, tables)?, basis));
    }
    let mut found = parent_tables(table, tables)
        .into_iter()
        .filter_map(|parent| {
            let (column, basis) =
                best_scoring_column(&roles::CURRENCY_COLUMN_RULES, parent.table, &[])?;
            // A customer's preferred currency need not be the one that was charged.
            let basis = if parent.table_or_foreign_key_name_means(S::Customer) {
                Guess
            } else {
                basis
            };
            is_text_or_enum(column).then(|| (parent.joined_column(column), basis))
        });
    let (field, basis) = found.next()?;
    let is_only_one = found.next().is_none();
    Some((field, if is_only_one { basis } else { Guess }))
}

/// Returns the column with the currency code, which is either `column` itself or a column of the table that `column`
/// refers to.
pub(crate) fn resolve_currency_code_field(
    table: &Table,
    column: &CatalogueColumn,
    tables: &[Table],
) -> Option<OwnOrParentTableColumn> {
    let in_parent = parent_table_of_column(table, &column.name, tables).and_then(|parent| {
        let code = find_text_column_by_name(parent.table, &["iso", "code", "currency", "name"])?;
        (code != parent.target).then(|| parent.joined_column(code))
    });
    in_parent.or_else(|| {
        is_text_or_enum(column).then(|| OwnOrParentTableColumn::from_column_without_join(column))
    })
}

/// The customer's e-mail address, on the row itself or on its customer.
pub(crate) fn find_email_field(table: &Table, tables: &[Table]) -> Option<OwnOrParentTableColumn> {
    let find = |table| find_text_column_by_name(table, &["email", "mail", "correo", "courriel"]);
    let on_customer = || {
        parent_tables(table, tables)
            .into_iter()
            .filter(|parent| parent.table_or_foreign_key_name_means(S::Customer))
            .find_map(|parent| Some(parent.joined_column(find(parent.table)?)))
    };
    find(table)
        .map(OwnOrParentTableColumn::from_column_without_join)
        .or_else(on_customer)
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
            if is_text_or_enum(column) && texts.any(|text| fits(&text)) {
                fields.push(match parent {
                    Some(parent) => parent.joined_column(column),
                    None => OwnOrParentTableColumn::from_column_without_join(column),
                });
            }
        }
    }
    Ok(fields)
}

/// Whether a column is the start of a lease. Taken for the creation time, it would never be released by a resume.
pub(crate) fn is_lock(table: &Table, column: &CatalogueColumn) -> bool {
    best_scoring_column(&roles::LOCKED_AT_COLUMN_RULES, table, &[])
        .is_some_and(|(lock, _)| lock == column)
}

/// Guesses which column holds a row's creation time when no column name makes that clear. It considers timestamp and
/// date columns, and integer columns that hold a Unix time.
pub(crate) fn fallback_creation_time(table: &Table) -> Option<(ColumnRoleSource, Basis)> {
    let is_expiry =
        |column: &CatalogueColumn| name_meanings(&column.name).contains(&Some(S::Until));
    let time = table
        .columns
        .iter()
        .filter(|column| {
            matches!(
                column.kind(),
                ColumnTypeKind::Instant | ColumnTypeKind::LocalTime | ColumnTypeKind::Date
            )
        })
        .filter(|column| !is_expiry(column) && !is_lock(table, column))
        .min_by_key(|column| !column.required);
    let seconds = table.columns.iter().find(|column| {
        let name = name_meanings(&column.name);
        column.kind() == ColumnTypeKind::Whole
            && matches!(
                name.as_slice(),
                [Some(S::Created)] | [Some(S::Created), Some(S::At)]
            )
    });
    match (seconds, time) {
        // Some applications count milliseconds. No time in seconds is that large.
        (Some(CatalogueColumn { written, .. }), _) => Some((
            ColumnRoleSource::Sql(format!(
                "to_timestamp(CASE WHEN {written} > 1e11 THEN {written} / 1000 ELSE {written} END)"
            )),
            Proven,
        )),
        (None, time) => Some((ColumnRoleSource::One(time?.name.clone()), Guess)),
    }
}
