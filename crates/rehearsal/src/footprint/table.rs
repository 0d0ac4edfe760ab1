//! A table as `crates/store/src/inspect/service_history/tables.sql` describes it, and the rows that were read from it.

use payments::time::Instant;
use serde::Deserialize;

use crate::changes::is_expiry_or_deadline_column_name;
use crate::history::{SampledRow, TableColumn};

#[derive(Debug, Clone, Deserialize)]
pub struct Table {
    /// The name with its schema, quoted as SQL needs it.
    pub name: String,
    pub storage: Storage,
    pub access: Access,
    /// The planner's estimate of the table's size in pages.
    pub pages: i64,
    /// Whether the server's statistics show that rows are deleted about as fast as they are inserted.
    pub is_drained: bool,
    pub columns: Vec<Column>,
    pub triggers: Vec<Trigger>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Storage {
    Plain,
    Partitioned,
    /// Citus keeps the rows in shards, whose size and last pages are not known here.
    Sharded,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Access {
    Readable,
    NoPrivilege,
    /// Row-level security may hide rows from this login.
    RowSecurity,
    /// Some partitions are foreign tables.
    Remote,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Column {
    #[serde(flatten)]
    pub definition: TableColumn,
    /// The name, quoted as SQL needs it.
    pub written: String,
    pub kind: Kind,
    /// Whether the column is part of the primary key.
    pub is_key: bool,
    /// Whether a B-tree index over all rows begins with this column.
    pub is_indexed: bool,
    /// The tables that foreign keys of any width refer to through this column.
    pub parents: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    Instant,
    LocalTime,
    Integer,
    Decimal,
    Uuid,
    Text,
    Json,
    Bool,
    Other,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Trigger {
    pub on_insert: bool,
    pub on_update: bool,
    /// The source of the trigger's function, and of the functions that it calls.
    pub source: String,
}

/// The rows of one table that may belong to the sampled payments.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct Rows {
    pub rows: Vec<Row>,
    /// The time of the oldest row that was looked at, if the table is too large to look at all of them.
    pub since: Option<Instant>,
    pub is_empty: bool,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Row {
    pub values: SampledRow,
    /// The transaction that last wrote the row.
    pub xmin: String,
}

impl Table {
    /// Whether a name of the configuration means this table. It may lack the schema and the quotes.
    pub fn is_named(&self, name: &str) -> bool {
        names_table(name, &self.name)
    }

    /// The name without schema and quotes.
    pub(crate) fn short_name(&self) -> String {
        let (_, name) = self.name.split_once('.').unwrap_or(("", &self.name));
        name.replace('"', "")
    }

    pub fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name() == name)
    }

    /// The last column of the primary key. Those before it usually name the tenant.
    pub fn last_key(&self) -> Option<&Column> {
        self.columns.iter().rfind(|column| column.is_key)
    }

    /// The column that says when any row was written. Without one, a row's time proves nothing by its absence.
    pub fn clock(&self) -> Option<&Column> {
        let clocks = self.columns.iter().filter(|column| {
            column.is_time()
                && column.is_always_set()
                && !is_expiry_or_deadline_column_name(column.name())
        });
        clocks.min_by_key(|column| !column.is_indexed)
    }

    /// Whether this table is the target of an INSERT or UPDATE in a trigger's source.
    pub(crate) fn is_written_by(&self, trigger: &Trigger) -> bool {
        let source = trigger.source.to_lowercase().replace('"', "");
        let words: Vec<&str> = source
            .split(|c: char| !c.is_alphanumeric() && !"_.$".contains(c))
            .filter(|word| !word.is_empty() && *word != "only")
            .collect();
        let own = self.name.to_lowercase();
        words
            .windows(2)
            .any(|pair| matches!(pair, ["into" | "update", name] if names_table(name, &own)))
    }
}

/// Whether `name`, which may lack the schema and the quotes, means the table with the full name `table`.
/// `SCHEMA.*` means every table of a schema.
pub fn names_table(name: &str, table: &str) -> bool {
    let (name, table) = (name.replace('"', ""), table.replace('"', ""));
    let schema = name
        .strip_suffix('*')
        .filter(|schema| schema.ends_with('.'));
    table == name
        || table.ends_with(&format!(".{name}"))
        || schema.is_some_and(|schema| table.starts_with(schema))
}

impl Column {
    pub fn name(&self) -> &str {
        &self.definition.name
    }

    pub fn is_time(&self) -> bool {
        matches!(self.kind, Kind::Instant | Kind::LocalTime)
    }

    /// Whether every row has a value from its INSERT on. Some frameworks declare no constraint for a creation time.
    pub fn is_always_set(&self) -> bool {
        let name = self.name().to_lowercase();
        !self.definition.is_nullable
            || self.definition.default.is_some()
            || ["creat", "insert"].iter().any(|word| name.contains(word))
    }

    /// Whether the column's constraints or its name say that it identifies a row.
    pub fn may_hold_ids(&self) -> bool {
        let name = self.name().to_lowercase();
        let is_named_so = ["id", "ref", "reference", "key", "source"]
            .iter()
            .any(|ending| name.ends_with(ending));
        matches!(self.kind, Kind::Integer | Kind::Uuid | Kind::Text)
            && (self.is_key || !self.parents.is_empty() || is_named_so)
    }
}
