//! A mapping combined with one database's catalogue. Queries and functions are generated from it.

use std::collections::BTreeMap;

use super::catalog::{self, Catalog, CatalogTable};
use super::citus::{CitusObstacle, Cluster};
use super::finish::{self, DirectWriteAction, Expression, ResumeWritesConfig};
use super::sql::quote_identifier;
use super::vet::{referenced_table_names, replace_table_names, validate_mapping_sql};
use super::{
    ColumnRoleKind, ColumnRoleSource, ColumnSourceWithConfigLine, DatabaseTopology, Mapping,
    Relation, RelationMapping, built_in,
};
use crate::database::Database;
use crate::statement::Checked;
use monitor::store_error::StoreError;

/// The column roles that are reassigned from the idempotency record to the payment when the same row serves as both.
const COLUMN_ROLES_MOVED_TO_PAYMENT: &[&str] = &[
    "lease_until",
    "locked_at",
    "lease",
    "lease_holder",
    "attempt",
    "provider_key",
];

/// The name of the column role for an idempotency key that is stored on the payment row itself.
pub(super) const PAYMENT_IDEMPOTENCY_KEY_ROLE: &str = "idempotency_key";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Schema {
    /// The table mapping, whose SQL has been validated. If the idempotency records are the payment rows themselves,
    /// their mapping has been merged into that of the payments.
    pub(crate) mapping: Mapping,
    pub(super) catalog: Catalog,
    /// The SQL types of mapped expressions and of the columns of a mapped SELECT, which are not in PostgreSQL's
    /// catalogue. They are keyed by relation and SQL text.
    pub(super) described: BTreeMap<(Relation, String), String>,
    /// The PostgreSQL type of each SQL expression in `[finish]`, or the reason why the server rejects it, keyed by
    /// table name and expression.
    pub(super) expression_types: BTreeMap<(String, Expression), Result<String, String>>,
    /// The error, if the `[finish]` section does not match the database's tables. Such an error does not prevent
    /// reading the tables.
    pub(super) finish_mistake: Option<String>,
    /// Whether the generated SQL is for the database functions that `unstuck install` creates, whose search path has
    /// only `pg_catalog`.
    pub(super) is_for_functions: bool,
    /// Whether the tables' rows are taken from the JSON document in `$1`, as in a rehearsal.
    pub(super) has_stand_in_rows: bool,
    /// `None` on a single server.
    pub(super) cluster: Option<Cluster>,
    /// The SQL script that creates the indexes for a built-in table mapping. The mapping's performance was measured
    /// with these indexes.
    pub(super) shipped_indexes: Option<&'static str>,
    /// The searches that read a whole large table.
    pub(super) unindexed: std::collections::BTreeSet<(Relation, crate::working_set::Search)>,
}

/// Why the installed function cannot write a team's tables. The text follows "because".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WriteObstacle {
    #[error(
        "your tables are on other servers, where a change and its audit log entry would not \
         commit together"
    )]
    ForeignTables,
    #[error("on Citus {0}")]
    Citus(CitusObstacle),
}

/// Checks a mapping against the database. Without one, the database must have the tables of the built-in mapping.
///
/// # Errors
/// A table or column that is not there or does not fit, with the line of the configuration that names it. A mistake in `[finish]`
/// is no error here: see [`Schema::direct_write_config_error`].
pub async fn resolve_schema(
    mapping: Option<&Mapping>,
    topology: DatabaseTopology,
    reading: &mut impl Database,
) -> Result<Schema, StoreError> {
    let mapping = match mapping {
        Some(mapping) => mapping,
        None => match built_in::detect_built_in_mapping(reading).await? {
            built_in::DetectedMapping::Reference(mut schema) => {
                schema.cluster = Cluster::read(topology, &schema.catalog, reading).await?;
                return Ok(*schema);
            }
            built_in::DetectedMapping::Records => built_in::idempotency_only_mapping(),
        },
    };
    let mut mapping =
        move_idempotency_roles_to_payment(validate_mapping_sql(mapping, reading).await?);
    let mut catalog = catalog::read_catalog(tables_to_read(&mapping), reading).await?;
    qualify_table_names(&mut mapping, &mut catalog);
    link_orders_that_are_payments(&mut mapping, &catalog);
    finish::map_columns_of_finish_instruction(&mut mapping);
    let mut schema = Schema::new(mapping, catalog);
    schema.cluster = Cluster::read(topology, &schema.catalog, reading).await?;
    for (relation, table) in schema.mapping.tables.clone() {
        schema
            .check_table_mapping(relation, &table, reading)
            .await?;
    }
    finish::fetch_expression_types(&mut schema, reading).await?;
    schema.finish_mistake = finish::validate_resume_writes_config(&schema).err();
    Ok(schema)
}

fn tables_to_read(mapping: &Mapping) -> Vec<String> {
    let mapped = mapping.tables.values().flat_map(referenced_table_names);
    let inserted = finish::tables_that_resume_inserts_into(mapping);
    mapped.chain(inserted).collect()
}

/// Returns the statement and the names with which [`resolve_schema`] will read the catalogue, so that they can be sent ahead.
pub fn catalog_query(mapping: &Mapping) -> (&'static str, Vec<String>) {
    let mapping = move_idempotency_roles_to_payment(mapping.clone());
    (catalog::CATALOG_TABLES_SQL, tables_to_read(&mapping))
}

/// Where one table is mapped as both orders and payments, each row is its own order.
fn link_orders_that_are_payments(mapping: &mut Mapping, catalog: &Catalog) {
    let Some(orders) = mapping.tables.get(&Relation::Orders).cloned() else {
        return;
    };
    if let Some((payments, id)) = mapping
        .tables
        .get_mut(&Relation::Payments)
        .zip(orders.roles.get("id"))
        && catalog
            .get(&orders.from)
            .is_some_and(|table| catalog.get(&payments.from) == Some(table))
    {
        payments
            .roles
            .entry("order_id".to_owned())
            .or_insert(id.clone());
    }
}

/// Names the schema of every table in the mapping's own SQL, because the installed functions have a search path of their own.
fn qualify_table_names(mapping: &mut Mapping, catalog: &mut Catalog) {
    let mut qualified = |sql: &mut String| {
        *sql = replace_table_names(sql, |name| {
            let found = catalog.get(name)?.clone();
            let whole = found.qualified_name();
            catalog.insert(whole.clone(), found);
            Some(whole)
        });
    };
    for table in mapping.tables.values_mut() {
        if table.is_select() {
            qualified(&mut table.from);
        }
        for placed in table.roles.values_mut() {
            if let ColumnRoleSource::Where(sql) | ColumnRoleSource::Sql(sql) = &mut placed.source {
                qualified(sql);
            }
        }
    }
}

/// If one row is both the idempotency record and the payment, moves the record's column roles to the payments mapping.
/// A payment that is linked to a separate record gets that record's provider key template, so that it can be looked up
/// after the record has expired.
fn move_idempotency_roles_to_payment(mut mapping: Mapping) -> Mapping {
    let Some(keys) = mapping.tables.get(&Relation::IdempotencyKeys).cloned() else {
        return mapping;
    };
    let is_same_row = mapping.is_idempotency_key_on_payment_row();
    if is_same_row {
        mapping.tables.remove(&Relation::IdempotencyKeys);
    }
    let Some(payments) = mapping.tables.get_mut(&Relation::Payments) else {
        return mapping;
    };
    for (role, placed) in keys.roles {
        let is_template = matches!(placed.source, ColumnRoleSource::Template(_));
        if is_same_row && role == "key" {
            payments
                .roles
                .insert(PAYMENT_IDEMPOTENCY_KEY_ROLE.to_owned(), placed);
        } else if (is_same_row && COLUMN_ROLES_MOVED_TO_PAYMENT.contains(&role.as_str()))
            || (is_template && payments.has_column_role("record"))
        {
            payments.roles.entry(role).or_insert(placed);
        }
    }
    mapping
}

impl Schema {
    pub(super) fn new(mapping: Mapping, catalog: Catalog) -> Self {
        Self {
            mapping,
            catalog,
            described: BTreeMap::new(),
            expression_types: BTreeMap::new(),
            finish_mistake: None,
            is_for_functions: false,
            has_stand_in_rows: false,
            cluster: None,
            shipped_indexes: None,
            unindexed: std::collections::BTreeSet::new(),
        }
    }

    /// Returns the table mapping, whose SQL has been validated.
    pub fn mapping(&self) -> &Mapping {
        &self.mapping
    }

    pub(super) fn table(&self, relation: Relation) -> Option<&RelationMapping> {
        self.mapping.tables.get(&relation)
    }

    /// Returns PostgreSQL's catalogue entry for a relation that is mapped to a table or a view.
    pub(super) fn catalog_entry_for_relation(&self, relation: Relation) -> Option<&CatalogTable> {
        self.catalog.get(&self.table(relation)?.from)
    }

    /// Returns the first error in the `[finish]` section, with its line number and how to correct it. Nothing is
    /// installed or resumed while the section has an error.
    pub fn direct_write_config_error(&self) -> Option<&str> {
        self.finish_mistake.as_deref()
    }

    /// The quoted name of a relation's table with its schema; empty for a SELECT.
    pub fn qualified_table_name(&self, relation: Relation) -> String {
        self.catalog_entry_for_relation(relation)
            .map_or_default(CatalogTable::qualified_name)
    }

    /// The type of a column of a relation's table; empty if there is none.
    pub(super) fn column_type_name(&self, relation: Relation, column: &str) -> &str {
        let found = self
            .catalog_entry_for_relation(relation)
            .and_then(|table| table.column(column));
        found.map_or("", |column| &column.type_name)
    }

    /// Returns the names of the mapped tables whose rows are stored on other database servers.
    pub fn remote_tables(&self) -> Vec<&str> {
        let remote = self.catalog.iter().filter(|(_, table)| table.is_remote);
        remote.map(|(name, _)| name.as_str()).collect()
    }

    /// Returns the reason why `[finish]` writes nothing on this server, whatever the mapping says.
    pub(super) fn write_obstacle(&self) -> Option<WriteObstacle> {
        let is_remote = [Relation::Payments, Relation::IdempotencyKeys]
            .into_iter()
            .filter_map(|relation| self.catalog_entry_for_relation(relation))
            .any(|table| table.is_remote);
        if is_remote {
            return Some(WriteObstacle::ForeignTables);
        }
        self.citus_obstacle().map(WriteObstacle::Citus)
    }

    /// Returns the `[finish]` steps that the installed function does not write, each with the reason or the
    /// configuration section that turns it on.
    pub fn disabled_direct_write_actions(&self) -> Vec<(String, String)> {
        // Nobody is advised to write the rows of an application that has a step of its own. A resend or a command
        // only records charges, so it still needs `fail`.
        let application = finish::application_mark_paid_config(&self.mapping);
        let is_needed = |step: &DirectWriteAction| {
            application.is_none_or(|own| own.step.is_none() && *step == DirectWriteAction::Fail)
        };
        let off = [
            DirectWriteAction::Adopt,
            DirectWriteAction::Fail,
            DirectWriteAction::Hold,
        ]
        .into_iter()
        .filter(is_needed)
        .filter(|step| !self.writes_step(*step) && self.mapping.command(*step).is_none());
        let described = off.map(|step| {
            let section = format!("[schemas.{}.finish.{}]", self.mapping.name, step.as_str());
            let why = match self.write_obstacle() {
                Some(obstacle) => format!(
                    "Direct writes are off, because {obstacle}. Operators' decisions are stored \
                     for your service to carry out."
                ),
                None if step == DirectWriteAction::Hold => {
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

    /// Returns the `[finish]` configuration, if there is one and this server can carry it out.
    pub(super) fn finish_config_if_supported(&self) -> Option<&ResumeWritesConfig> {
        if self.write_obstacle().is_some() {
            return None;
        }
        self.mapping.finish.as_ref()
    }

    /// Creates an error whose message begins with the configuration file's name and the given line number.
    pub(super) fn config_line_error(&self, line: usize, what: &str) -> StoreError {
        StoreError::CannotAnswer {
            why: format!("{}:{line}: {what}", self.mapping.file),
        }
    }

    async fn check_table_mapping(
        &mut self,
        relation: Relation,
        table: &RelationMapping,
        reading: &mut impl Database,
    ) -> Result<(), StoreError> {
        let wrong = |schema: &Self, line, what: String| {
            schema.config_line_error(
                line,
                &format!("{what}. Correct the mapping, or run: unstuck init"),
            )
        };
        let from = &table.from;
        if !table.is_select() && self.catalog_entry_for_relation(relation).is_none() {
            return Err(wrong(
                self,
                table.line,
                format!("table {from} does not exist, or this database user may not see it"),
            ));
        }
        let section = self.mapping.config_section_name(relation);
        let mut unknown = Vec::new();
        for (role, placed, sql) in mapped_sql_expressions(relation, table) {
            let columns = self.catalog_entry_for_relation(relation).map(|found| {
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
                    if !matches!(
                        placed.source,
                        ColumnRoleSource::Where(_) | ColumnRoleSource::Sql(_)
                    ) =>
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
            match self
                .query_expression_types(table, table.line, &all, reading)
                .await
            {
                Ok(types) => {
                    let typed = unknown
                        .into_iter()
                        .zip(types)
                        .map(|((_, _, sql), name)| ((relation, sql), name));
                    self.described.extend(typed);
                }
                Err(why @ StoreError::Database { .. }) => {
                    if let Err(why) = self
                        .query_expression_types(table, table.line, &["true"], reading)
                        .await
                    {
                        return Err(wrong(
                            self,
                            table.line,
                            format!("the server rejected the SELECT in {section}: {why}"),
                        ));
                    }
                    for (role, line, sql) in &unknown {
                        if let Err(refused) = self
                            .query_expression_types(table, *line, &[sql], reading)
                            .await
                        {
                            let has = self.catalog_entry_for_relation(relation).map(|found| {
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
        match self.find_column_type_error(relation, table) {
            Some((line, what)) => Err(wrong(self, line, what)),
            None => Ok(()),
        }
    }

    /// Asks the server for the types of expressions over a table. The statement is only prepared.
    async fn query_expression_types(
        &self,
        table: &RelationMapping,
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
            self.aliased_table_sql(table)
        );
        let probe =
            Checked::from_generated_sql(&format!("{}:{line}", self.mapping.file), select, "");
        Ok(reading.describe(&probe).await?.into_values().collect())
    }

    /// Finds the first mapped column whose SQL type does not suit its role, such as a text column mapped as a time.
    /// Returns the column's line number in the configuration, and a message that says what to write instead.
    fn find_column_type_error(
        &self,
        relation: Relation,
        table: &RelationMapping,
    ) -> Option<(usize, String)> {
        relation.column_roles().iter().find_map(|(role, kind, ..)| {
            let (needed, fitting, conversion): (_, &[&str], _) = if *kind == ColumnRoleKind::Time {
                (
                    "a time",
                    &["timestamptz", "timestamp", "date"],
                    "to_timestamp(…)",
                )
            } else if *kind == ColumnRoleKind::Serial {
                (
                    "a number",
                    &["int2", "int4", "int8", "numeric"],
                    "…::bigint",
                )
            } else {
                return None;
            };
            let placed = table.roles.get(*role)?;
            let found = self.column_source_type(relation, &placed.source);
            if fitting.contains(&found) {
                return None;
            }
            let name = table.column_name_for_role(role).unwrap_or("the expression");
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

    /// Returns the SQL type of a mapped column or expression, or an empty string for any other source.
    pub(super) fn column_source_type(&self, relation: Relation, source: &ColumnRoleSource) -> &str {
        if let (ColumnRoleSource::One(column), Some(found)) =
            (source, self.catalog_entry_for_relation(relation))
        {
            return found.column(column).map_or("", |column| &column.type_name);
        }
        let described =
            column_or_expression_sql(source).and_then(|sql| self.described.get(&(relation, sql)));
        described.map_or("", String::as_str)
    }

    /// Returns the SQL that follows FROM for a mapped table. Its alias is always `t`.
    pub(super) fn aliased_table_sql(&self, table: &RelationMapping) -> String {
        match self.catalog.get(&table.from) {
            Some(found) if self.has_stand_in_rows => format!(
                "jsonb_populate_recordset(NULL::{}, $1::jsonb -> {}) AS t",
                found.qualified_name(),
                super::sql::quote_literal(&table.from)
            ),
            Some(found) => format!("{} AS t", found.qualified_name()),
            None => format!("({}) AS t", table.from.trim()),
        }
    }

    /// Whether the catalogue promises that a column is never NULL.
    pub(super) fn is_never_null(&self, relation: Relation, column: &str) -> bool {
        self.catalog_entry_for_relation(relation)
            .and_then(|found| found.column(column))
            .is_some_and(|column| !column.is_nullable)
    }
}

pub(super) fn column_sql(column: &str) -> String {
    format!("t.{}", quote_identifier(column))
}

/// Returns the SQL of a mapped column or expression, without a cast.
pub(super) fn column_or_expression_sql(source: &ColumnRoleSource) -> Option<String> {
    match source {
        ColumnRoleSource::One(column) => Some(column_sql(column)),
        ColumnRoleSource::Sql(sql) => Some(format!("({sql})")),
        ColumnRoleSource::Many(_)
        | ColumnRoleSource::Value(_)
        | ColumnRoleSource::Where(_)
        | ColumnRoleSource::Template(_)
        | ColumnRoleSource::Parts(_) => None,
    }
}

/// Returns every column, expression and condition that the mapping of a table refers to.
fn mapped_sql_expressions(
    relation: Relation,
    table: &RelationMapping,
) -> Vec<(&str, &ColumnSourceWithConfigLine, String)> {
    let mut all = Vec::new();
    for (role, placed) in &table.roles {
        let kind = relation
            .column_roles()
            .iter()
            .find(|(name, ..)| name == role)
            .map_or(ColumnRoleKind::Id, |(_, kind, ..)| *kind);
        let sql: Vec<String> = match (&placed.source, kind) {
            (ColumnRoleSource::Where(condition), _) => vec![format!("({condition}) IS TRUE")],
            (
                _,
                ColumnRoleKind::State
                | ColumnRoleKind::Words
                | ColumnRoleKind::Setting(_)
                | ColumnRoleKind::Zone
                | ColumnRoleKind::Duration
                | ColumnRoleKind::Points,
            ) => Vec::new(),
            (ColumnRoleSource::Many(columns), _) => {
                columns.iter().map(|column| column_sql(column)).collect()
            }
            (ColumnRoleSource::Parts(parts), _) => parts
                .values()
                .flatten()
                .map(|column| column_sql(column))
                .collect(),
            (other, _) => column_or_expression_sql(other).into_iter().collect(),
        };
        all.extend(sql.into_iter().map(|sql| (role.as_str(), placed, sql)));
    }
    all
}
