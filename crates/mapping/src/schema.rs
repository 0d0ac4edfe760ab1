//! A mapping combined with one database's catalogue. Queries and functions are generated from it.

use std::collections::BTreeMap;

use super::catalog::{self, Catalog, CatalogTable};
use super::finish::{self, Expression, Finish, Step};
use super::sql::quoted;
use super::vet::{tables_read_by, vetted, with_tables_replaced};
use super::{Kind, Mapping, Placed, Relation, Source, Table, WriteSupport, built_in};
use crate::database::Database;
use crate::statement::Checked;
use monitor::store_error::StoreError;

/// The roles of a record that belong to the payment where one row is both.
const SHARED_ROLES: &[&str] = &[
    "lease_until",
    "locked_at",
    "lease",
    "lease_holder",
    "attempt",
    "provider_key",
];

/// The role under which a payment row carries its own idempotency key.
pub(super) const OWN_KEY: &str = "idempotency_key";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Schema {
    /// Its SQL has passed the gate, and a record that is the payment's own row has been merged into the payment.
    pub(crate) mapping: Mapping,
    pub(super) catalog: Catalog,
    /// The types of what the catalogue cannot tell: expressions, and the columns of a SELECT. The key is the SQL.
    pub(super) described: BTreeMap<(Relation, String), String>,
    /// The type of each expression of `[finish]` by its table, or the reason why the server rejects it.
    pub(super) expression_types: BTreeMap<(String, Expression), Result<String, String>>,
    /// Why `[finish]` does not fit the tables. They can still be read.
    finish_mistake: Option<String>,
    /// Whether SQL is generated for the installed functions, whose search path has only `pg_catalog`.
    pub(super) is_for_functions: bool,
    pub(super) writes: WriteSupport,
    /// The script of the indexes that a built-in mapping was measured with.
    pub(super) shipped_indexes: Option<&'static str>,
}

/// Checks a mapping against the database. Without one, the database must have the tables of the built-in mapping.
///
/// # Errors
/// A table or column that is not there or does not fit, with the line of the configuration that names it. A mistake in `[finish]`
/// is no error here: see [`Schema::finish_mistake`].
pub async fn resolve(
    mapping: Option<&Mapping>,
    writes: WriteSupport,
    reading: &mut impl Database,
) -> Result<Schema, StoreError> {
    let mapping = match mapping {
        Some(mapping) => mapping,
        None => match built_in::recognise(writes, reading).await? {
            built_in::Recognised::Reference(schema) => return Ok(*schema),
            built_in::Recognised::Records => built_in::records(),
        },
    };
    let mut mapping = merged(vetted(mapping, reading).await?);
    let mut names: Vec<String> = mapping.tables.values().flat_map(tables_read_by).collect();
    names.extend(finish::other_tables(&mapping));
    let mut catalog = catalog::read(names, writes, reading).await?;
    qualify(&mut mapping, &mut catalog);
    finish::add_step_columns(&mut mapping);
    let mut schema = Schema::new(mapping, catalog, writes);
    for (relation, table) in schema.mapping.tables.clone() {
        schema.check_table(relation, &table, reading).await?;
    }
    finish::describe_expressions(&mut schema, reading).await?;
    schema.finish_mistake = finish::check(&schema).err();
    Ok(schema)
}

/// Names the schema of every table in the mapping's own SQL, because the installed functions have a search path of their own.
fn qualify(mapping: &mut Mapping, catalog: &mut Catalog) {
    let mut qualified = |sql: &mut String| {
        *sql = with_tables_replaced(sql, |name| {
            let found = catalog.get(name)?.clone();
            let whole = found.whole_name();
            catalog.insert(whole.clone(), found);
            Some(whole)
        });
    };
    for table in mapping.tables.values_mut() {
        if table.is_select() {
            qualified(&mut table.from);
        }
        for placed in table.roles.values_mut() {
            if let Source::Where(sql) | Source::Sql(sql) = &mut placed.source {
                qualified(sql);
            }
        }
    }
}

/// Moves the roles of a record that is the payment's own row to the payment. A linked payment gets its record's key
/// template, so that it can be looked up after the record has expired.
fn merged(mut mapping: Mapping) -> Mapping {
    let Some(keys) = mapping.tables.get(&Relation::IdempotencyKeys).cloned() else {
        return mapping;
    };
    let is_same_row = mapping.key_is_on_payment();
    if is_same_row {
        mapping.tables.remove(&Relation::IdempotencyKeys);
    }
    let Some(payments) = mapping.tables.get_mut(&Relation::Payments) else {
        return mapping;
    };
    for (role, placed) in keys.roles {
        let is_template = matches!(placed.source, Source::Template(_));
        if is_same_row && role == "key" {
            payments.roles.insert(OWN_KEY.to_owned(), placed);
        } else if (is_same_row && SHARED_ROLES.contains(&role.as_str()))
            || (is_template && payments.has("record"))
        {
            payments.roles.entry(role).or_insert(placed);
        }
    }
    mapping
}

impl Schema {
    pub(super) fn new(mapping: Mapping, catalog: Catalog, writes: WriteSupport) -> Self {
        Self {
            mapping,
            catalog,
            described: BTreeMap::new(),
            expression_types: BTreeMap::new(),
            finish_mistake: None,
            is_for_functions: false,
            writes,
            shipped_indexes: None,
        }
    }

    /// The mapping, whose SQL has passed the gate.
    pub fn mapping(&self) -> &Mapping {
        &self.mapping
    }

    pub(super) fn table(&self, relation: Relation) -> Option<&Table> {
        self.mapping.tables.get(&relation)
    }

    /// What the catalogue says about a relation that is a table or a view.
    pub(super) fn found(&self, relation: Relation) -> Option<&CatalogTable> {
        self.catalog.get(&self.table(relation)?.from)
    }

    /// The first mistake in `[finish]`, with its line and what to write. Nothing is installed or resumed while there is one.
    pub fn finish_mistake(&self) -> Option<&str> {
        self.finish_mistake.as_deref()
    }

    /// The quoted name of a relation's table with its schema; empty for a SELECT.
    pub fn whole_name(&self, relation: Relation) -> String {
        self.found(relation)
            .map(CatalogTable::whole_name)
            .unwrap_or_default()
    }

    /// The type of a column of a relation's table; empty if there is none.
    pub(super) fn column_type(&self, relation: Relation, column: &str) -> &str {
        let found = self.found(relation).and_then(|table| table.column(column));
        found.map_or("", |column| &column.type_name)
    }

    /// The mapped tables whose rows are on other servers.
    pub fn remote_tables(&self) -> Vec<&str> {
        let remote = self.catalog.iter().filter(|(_, table)| table.is_remote);
        remote.map(|(name, _)| name.as_str()).collect()
    }

    /// Whether the database is the coordinator of a Citus cluster.
    pub fn is_distributed(&self) -> bool {
        self.writes == WriteSupport::Distributed
    }

    /// Why `[finish]` is not carried out on this server, though the mapping may have it.
    pub(super) fn writes_off(&self) -> Option<&'static str> {
        let is_remote = |relation| self.found(relation).is_some_and(|table| table.is_remote);
        if self.is_distributed() {
            Some(
                "Direct writes are off on Citus, because a change to your tables on a worker \
                 node and its audit log entry would not commit together. Operators' decisions \
                 are stored for your service to carry out.",
            )
        } else if is_remote(Relation::Payments) || is_remote(Relation::IdempotencyKeys) {
            Some(
                "Direct writes are off, because your tables are on other servers, where a \
                 change and its audit log entry would not commit together. Operators' \
                 decisions are stored for your service to carry out.",
            )
        } else {
            None
        }
    }

    /// The steps that the installed function does not write, each with the reason or the section that turns it on.
    pub fn steps_off(&self) -> Vec<(String, String)> {
        // Nobody is advised to write the rows of an application that has a step of its own.
        let off = [Step::Adopt, Step::Fail, Step::Hold]
            .into_iter()
            .filter(|_| finish::application(&self.mapping).is_none())
            .filter(|step| finish::statements(self, *step).is_empty());
        let described = off.map(|step| {
            let section = format!("[schemas.{}.finish.{}]", self.mapping.name, step.as_str());
            let why = match self.writes_off() {
                Some(why) => why.to_owned(),
                None if step == Step::Hold => {
                    format!(
                        "a hold blocks only operators and recoverers, not your service's \
                     workers, until you add {section}"
                    )
                }
                None => format!(
                    "operators' decisions are stored for your service to carry out until you \
                     add {section}"
                ),
            };
            (format!("finish.{}", step.as_str()), why)
        });
        described.collect()
    }

    /// `[finish]`, where this server can carry it out.
    pub(super) fn finish(&self) -> Option<&Finish> {
        self.mapping
            .finish
            .as_ref()
            .filter(|_| self.writes_off().is_none())
    }

    /// An error about a line of the configuration.
    pub(super) fn wrong(&self, line: usize, what: &str) -> StoreError {
        StoreError::CannotAnswer {
            why: format!("{}:{line}: {what}", self.mapping.file),
        }
    }

    async fn check_table(
        &mut self,
        relation: Relation,
        table: &Table,
        reading: &mut impl Database,
    ) -> Result<(), StoreError> {
        let wrong = |schema: &Self, line, what: String| {
            schema.wrong(
                line,
                &format!("{what}. Correct the mapping, or run: unstuck init"),
            )
        };
        let from = &table.from;
        if !table.is_select() && self.found(relation).is_none() {
            return Err(wrong(
                self,
                table.line,
                format!("table {from} does not exist, or this database user may not see it"),
            ));
        }
        let section = self.mapping.section(relation);
        let mut unknown = Vec::new();
        for (role, placed, sql) in expressions(relation, table) {
            let columns = self.found(relation).map(|found| {
                (
                    found,
                    found
                        .columns
                        .iter()
                        .any(|column| column_sql(&column.name) == sql),
                )
            });
            match columns {
                Some((_, true)) => {}
                Some((found, false))
                    if !matches!(placed.source, Source::Where(_) | Source::Sql(_)) =>
                {
                    let what = format!(
                        "{role} in {section} is not valid for {from}: {sql}. Its columns are \
                         {}",
                        found.column_names()
                    );
                    return Err(wrong(self, placed.line, what));
                }
                Some(_) | None => unknown.push((role, placed.line, sql)),
            }
        }
        if !unknown.is_empty() {
            let all: Vec<&str> = unknown.iter().map(|(_, _, sql)| sql.as_str()).collect();
            match self.describe(table, table.line, &all, reading).await {
                Ok(types) => {
                    let typed = unknown
                        .into_iter()
                        .zip(types)
                        .map(|((_, _, sql), name)| ((relation, sql), name));
                    self.described.extend(typed);
                }
                Err(why @ StoreError::Database { .. }) => {
                    if let Err(why) = self.describe(table, table.line, &["true"], reading).await {
                        return Err(wrong(
                            self,
                            table.line,
                            format!("the server rejected the SELECT in {section}: {why}"),
                        ));
                    }
                    for (role, line, sql) in &unknown {
                        if let Err(refused) = self.describe(table, *line, &[sql], reading).await {
                            let has = self.found(relation).map(|found| {
                                format!(". The table's columns are {}", found.column_names())
                            });
                            let what = format!(
                                "{role} in {section} is not valid for {from}: {sql}; \
                                 {refused}{}",
                                has.unwrap_or_default()
                            );
                            return Err(wrong(self, *line, what));
                        }
                    }
                    return Err(why);
                }
                Err(why) => return Err(why),
            }
        }
        match self.wrong_type(relation, table) {
            Some((line, what)) => Err(wrong(self, line, what)),
            None => Ok(()),
        }
    }

    /// Asks the server for the types of expressions over a table. The statement is only prepared.
    async fn describe(
        &self,
        table: &Table,
        line: usize,
        expressions: &[&str],
        reading: &mut impl Database,
    ) -> Result<Vec<String>, StoreError> {
        let named = expressions
            .iter()
            .enumerate()
            .map(|(nth, sql)| format!("{sql} AS c{nth:03}"));
        let select = format!(
            "SELECT {} FROM {}",
            named.collect::<Vec<_>>().join(", "),
            self.named_t(table)
        );
        let probe = Checked::written(&format!("{}:{line}", self.mapping.file), select, "");
        Ok(reading.describe(&probe).await?.into_values().collect())
    }

    /// The first role whose type cannot be used: its line, and what to write.
    fn wrong_type(&self, relation: Relation, table: &Table) -> Option<(usize, String)> {
        relation.roles().iter().find_map(|(role, kind, _)| {
            let (needed, fitting, conversion): (_, &[&str], _) = if *kind == Kind::Time {
                (
                    "a time",
                    &["timestamptz", "timestamp", "date"],
                    "to_timestamp(…)",
                )
            } else if *kind == Kind::Serial {
                (
                    "a number",
                    &["int2", "int4", "int8", "numeric"],
                    "…::bigint",
                )
            } else {
                return None;
            };
            let placed = table.roles.get(*role)?;
            let found = self.type_of(relation, &placed.source);
            if fitting.contains(&found) {
                return None;
            }
            let name = table.column(role).unwrap_or("the expression");
            let what = format!(
                "{role} must be {needed}, but {name} of {} has type {found}",
                table.from
            );
            Some((
                placed.line,
                format!("{what}. Use another column, or write {{ sql = \"{conversion}\" }}"),
            ))
        })
    }

    /// The type of a column or an expression of a relation; empty for anything else.
    pub(super) fn type_of(&self, relation: Relation, source: &Source) -> &str {
        if let (Source::One(column), Some(found)) = (source, self.found(relation)) {
            return found.column(column).map_or("", |column| &column.type_name);
        }
        let described = source_sql(source).and_then(|sql| self.described.get(&(relation, sql)));
        described.map_or("", String::as_str)
    }

    /// What stands after FROM. The table is always called `t`.
    pub(super) fn named_t(&self, table: &Table) -> String {
        match self.catalog.get(&table.from) {
            Some(found) => format!("{} AS t", found.whole_name()),
            None => format!("({}) AS t", table.from.trim()),
        }
    }

    /// Whether the catalogue promises that a column is never NULL.
    pub(super) fn is_never_null(&self, relation: Relation, column: &str) -> bool {
        self.found(relation)
            .and_then(|found| found.column(column))
            .is_some_and(|column| !column.is_nullable)
    }
}

pub(super) fn column_sql(column: &str) -> String {
    format!("t.{}", quoted(column))
}

/// The SQL of a column or an expression, in its own type.
pub(super) fn source_sql(source: &Source) -> Option<String> {
    match source {
        Source::One(column) => Some(column_sql(column)),
        Source::Sql(sql) => Some(format!("({sql})")),
        Source::Many(_)
        | Source::Value(_)
        | Source::Where(_)
        | Source::Template(_)
        | Source::Parts(_) => None,
    }
}

/// Every column, expression and condition that the roles of a table name.
fn expressions(relation: Relation, table: &Table) -> Vec<(&str, &Placed, String)> {
    let mut all = Vec::new();
    for (role, placed) in &table.roles {
        let kind = relation
            .roles()
            .iter()
            .find(|(name, _, _)| name == role)
            .map_or(Kind::Id, |(_, kind, _)| *kind);
        let sql: Vec<String> = match (&placed.source, kind) {
            (Source::Where(condition), _) => vec![format!("({condition}) IS TRUE")],
            (
                _,
                Kind::State
                | Kind::Words
                | Kind::Setting(_)
                | Kind::Zone
                | Kind::Duration
                | Kind::Points,
            ) => Vec::new(),
            (Source::Many(columns), _) => columns.iter().map(|column| column_sql(column)).collect(),
            (Source::Parts(parts), _) => parts
                .values()
                .flatten()
                .map(|column| column_sql(column))
                .collect(),
            (other, _) => source_sql(other).into_iter().collect(),
        };
        all.extend(sql.into_iter().map(|sql| (role.as_str(), placed, sql)));
    }
    all
}
