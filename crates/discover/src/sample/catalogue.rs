//! A table's description in the catalogue, as `tables.sql` returns it.

use mapping::ColumnRoleSource;
use rehearsal::value::is_uuid;
use serde::Deserialize;

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
pub struct Table {
    pub name: String,
    /// The table's schema-qualified name, in the form in which it must be written in SQL.
    pub written: String,
    /// The query planner's estimate of the table's row count. It is zero or negative if the rows were never counted.
    pub rows: f64,
    pub columns: Vec<CatalogueColumn>,
    pub links: Vec<CatalogueForeignKey>,
    pub indexes: Vec<Index>,
    pub storage: Storage,
    /// The columns that hold ids of Stripe's form, as their whole value or inside it. The best comes first.
    #[serde(skip)]
    pub stripe_ids: Vec<StripeIdColumn>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Storage {
    #[default]
    Plain,
    Partitioned,
    /// Citus keeps the rows in shards.
    Sharded,
    /// A view or a foreign table, of which even a few rows may be costly.
    View,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StripeIdColumn {
    pub name: String,
    pub is_whole_value: bool,
    pub are_checkouts: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
pub struct CatalogueColumn {
    pub name: String,
    /// The column's name as it must be written in SQL, with quotes if it needs them.
    pub written: String,
    /// The column's type name as PostgreSQL's `format_type` prints it. For a domain, this is the name of the base type.
    #[serde(rename = "type")]
    pub type_name: String,
    /// The allowed values of the column, if its type is a PostgreSQL enum.
    pub labels: Option<Vec<String>>,
    pub required: bool,
    pub default: Option<String>,
    /// Whether this is an identity column or a generated column, whose value the server supplies.
    pub generated: bool,
    /// CHECK constraints on this column alone.
    pub checks: Vec<String>,
    /// The sampled values, most frequent first. Empty if the column was not sampled or has no rows.
    #[serde(skip)]
    pub seen: Vec<ObservedValue>,
}

/// A value that occurs in the sampled rows of a column, with what those rows show about it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObservedValue {
    pub word: String,
    pub rows: i64,
    pub responses: StoredResponsePresence,
}

/// Whether the idempotency records with a given status have a stored response.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum StoredResponsePresence {
    Always,
    Never,
    /// Only some of the idempotency records have a stored response, or the table does not show whether they do.
    #[default]
    Unclear,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
pub struct CatalogueForeignKey {
    pub columns: Vec<String>,
    pub table: String,
    /// The schema and name of the referenced table, quoted as needed for use in SQL.
    pub written: String,
    /// The columns of the referenced table, in the same order as the referencing `columns`.
    pub targets: Vec<String>,
}

impl CatalogueForeignKey {
    /// Returns the column that identifies the row, and its target. In a key such as `(tenant_id, order_id)` that is the
    /// one that is not called the same in both tables.
    pub(crate) fn main_pair(&self) -> Option<(&String, &String)> {
        let pairs = || self.columns.iter().zip(&self.targets);
        pairs()
            .rfind(|(own, target)| own != target)
            .or(pairs().next_back())
    }
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
pub struct Index {
    /// The names of the indexed columns. `None` stands for an indexed expression.
    pub columns: Vec<Option<String>>,
    pub unique: bool,
    pub primary: bool,
    /// The condition of a partial index.
    pub only: Option<String>,
}

/// The category of a column's SQL type, in as much detail as is needed to guess the column's purpose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnTypeKind {
    Text,
    /// An enum type, which allows only a few values.
    Enum,
    Whole,
    /// The column holds numbers that can have a fractional part.
    Decimal,
    Uuid,
    /// A timestamp with a time zone.
    Instant,
    /// A timestamp without a time zone.
    LocalTime,
    Date,
    Bool,
    Json,
    Bytes,
    Other,
}

impl Table {
    pub fn column(&self, name: &str) -> Option<&CatalogueColumn> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// The column that is the primary key, by itself or within a [scope](Self::key_scope).
    pub(crate) fn primary_key_column(&self) -> Option<&CatalogueColumn> {
        let primary = self.indexes.iter().find(|index| index.primary)?;
        match primary.columns.as_slice() {
            [Some(name)] => self.column(name),
            _ => self.column("id").filter(|_| primary.has_column("id")),
        }
    }

    /// The other columns of a primary key such as `(tenant_id, id)`.
    pub(crate) fn key_scope(&self) -> impl Iterator<Item = &CatalogueColumn> {
        let primary = self
            .indexes
            .iter()
            .filter(|index| index.primary && index.has_column("id"));
        let names = primary.flat_map(|index| index.columns.iter().flatten());
        names
            .filter(|name| *name != "id")
            .filter_map(|name| self.column(name))
    }

    /// The column beside the id in a primary key such as `(tenant_id, id)`. The time of a partition is no tenant.
    pub fn tenant_column(&self) -> Option<&CatalogueColumn> {
        let mut scope = self.key_scope().filter(|column| {
            !matches!(
                column.kind(),
                ColumnTypeKind::Instant | ColumnTypeKind::LocalTime
            )
        });
        let tenant = scope.next()?;
        scope.next().is_none().then_some(tenant)
    }

    /// Returns the name of the column of table `other` that `column` references through a foreign key, if there is one.
    pub(crate) fn referenced_column(&self, column: &CatalogueColumn, other: &Self) -> Option<&str> {
        self.links
            .iter()
            .filter(|link| link.written == other.written)
            .flat_map(|link| link.columns.iter().zip(&link.targets))
            .find(|(own, _)| **own == column.name)
            .map(|(_, target)| target.as_str())
    }

    /// Whether the column's values are provider ids.
    pub(crate) fn holds_provider_ids(&self, column: &CatalogueColumn) -> bool {
        self.stripe_ids
            .iter()
            .any(|ids| ids.is_whole_value && ids.name == column.name)
    }

    /// Whether a foreign key leads to the other table.
    pub(crate) fn refers_to(&self, other: &Self) -> bool {
        self.links.iter().any(|link| link.written == other.written)
    }

    pub(crate) fn unique_indexes_with(
        &self,
        column: &CatalogueColumn,
    ) -> impl Iterator<Item = &Index> {
        self.indexes
            .iter()
            .filter(|index| index.unique && index.has_column(&column.name))
    }

    /// Whether a constraint keeps two rows from having the same value in this column.
    pub(crate) fn is_unique(&self, column: &CatalogueColumn) -> bool {
        self.unique_indexes_with(column)
            .any(|index| index.columns.len() == 1 && index.only.is_none())
    }

    /// The numbers that are no keys, and so may be amounts.
    pub(crate) fn number_columns(&self) -> impl Iterator<Item = &CatalogueColumn> {
        self.columns.iter().filter(|column| {
            column.is_number()
                && !self.is_foreign_key_column(column)
                && self.primary_key_column() != Some(column)
        })
    }

    /// Whether an index over all rows begins with the column.
    pub(crate) fn is_indexed(&self, column: &CatalogueColumn) -> bool {
        let whole = self.indexes.iter().filter(|index| index.only.is_none());
        let mut firsts = whole.filter_map(|index| index.columns.first()?.as_ref());
        firsts.any(|first| *first == column.name)
    }

    /// The name of the column that identifies a row by itself.
    pub(crate) fn row_key(&self) -> Option<&str> {
        let key = self.primary_key_column()?;
        self.key_scope().next().is_none().then_some(&key.name)
    }

    /// The readable columns as a select list.
    pub(crate) fn column_list(&self) -> String {
        let names: Vec<&str> = self
            .columns
            .iter()
            .map(|column| column.written.as_str())
            .collect();
        names.join(", ")
    }

    pub(crate) fn is_foreign_key_column(&self, column: &CatalogueColumn) -> bool {
        self.links
            .iter()
            .any(|link| link.columns.contains(&column.name))
    }
}

impl CatalogueColumn {
    pub fn kind(&self) -> ColumnTypeKind {
        if self.labels.is_some() {
            return ColumnTypeKind::Enum;
        }
        let name = self.type_name.as_str();
        if name.ends_with("[]") {
            return ColumnTypeKind::Other;
        }
        let bare = name.split('(').next().unwrap_or(name).trim_end();
        match bare {
            "text" | "character varying" | "character" | "citext" | "name" | "bpchar" => {
                ColumnTypeKind::Text
            }
            "smallint" | "integer" | "bigint" => ColumnTypeKind::Whole,
            "numeric" if name.ends_with(",0)") => ColumnTypeKind::Whole,
            "numeric" | "real" | "double precision" | "money" => ColumnTypeKind::Decimal,
            "uuid" => ColumnTypeKind::Uuid,
            "date" => ColumnTypeKind::Date,
            "boolean" => ColumnTypeKind::Bool,
            "json" | "jsonb" => ColumnTypeKind::Json,
            "bytea" => ColumnTypeKind::Bytes,
            "timestamp" if name.ends_with("with time zone") => ColumnTypeKind::Instant,
            "timestamp with time zone" => ColumnTypeKind::Instant,
            "timestamp" | "timestamp without time zone" => ColumnTypeKind::LocalTime,
            _ => ColumnTypeKind::Other,
        }
    }

    pub(crate) fn source(&self) -> ColumnRoleSource {
        ColumnRoleSource::One(self.name.clone())
    }

    pub(crate) fn is_text(&self) -> bool {
        self.kind() == ColumnTypeKind::Text
    }

    pub(crate) fn is_word(&self) -> bool {
        matches!(self.kind(), ColumnTypeKind::Text | ColumnTypeKind::Enum)
    }

    pub(crate) fn is_whole(&self) -> bool {
        self.kind() == ColumnTypeKind::Whole
    }

    pub(crate) fn may_be_id(&self) -> bool {
        matches!(
            self.kind(),
            ColumnTypeKind::Text | ColumnTypeKind::Uuid | ColumnTypeKind::Whole
        )
    }

    pub(crate) fn may_be_status(&self) -> bool {
        self.is_word() || self.is_whole()
    }

    pub(crate) fn may_be_document(&self) -> bool {
        matches!(
            self.kind(),
            ColumnTypeKind::Json | ColumnTypeKind::Text | ColumnTypeKind::Bytes
        )
    }

    /// Whether it is a flag, or a time that a row may lack.
    pub(crate) fn may_be_mark(&self) -> bool {
        self.kind() == ColumnTypeKind::Bool || (self.is_time() && !self.required)
    }

    pub(crate) fn is_number(&self) -> bool {
        matches!(self.kind(), ColumnTypeKind::Whole | ColumnTypeKind::Decimal)
    }

    pub(crate) fn is_time(&self) -> bool {
        matches!(
            self.kind(),
            ColumnTypeKind::Instant | ColumnTypeKind::LocalTime
        )
    }

    /// Whether [`Self::is_any_of_sql`] can convert the text.
    pub(crate) fn can_hold(&self, text: &str) -> bool {
        if self.kind() == ColumnTypeKind::Whole {
            return text.parse::<i64>().is_ok();
        }
        self.kind() != ColumnTypeKind::Uuid || is_uuid(&text.into())
    }

    /// Returns the condition that the column has one of an array of texts, in a form that its indexes serve.
    pub(crate) fn is_any_of_sql(&self, texts: &str) -> String {
        let name = &self.written;
        if self.kind() == ColumnTypeKind::Whole {
            format!("{name} = ANY ({texts}::bigint[])")
        } else if self.kind() == ColumnTypeKind::Uuid {
            format!("{name} = ANY ({texts}::uuid[])")
        } else {
            format!("{name}::text = ANY ({texts})")
        }
    }

    /// Returns an SQL expression for the column's value as text, with a cast unless it is a text column.
    pub(crate) fn text_sql(&self) -> String {
        let cast = if self.kind() == ColumnTypeKind::Text {
            ""
        } else {
            "::text"
        };
        [&self.written, cast].concat()
    }

    /// Returns the values that the column's enum type or a CHECK constraint allows, and those that were seen in its
    /// rows.
    pub fn known_values(&self) -> Vec<String> {
        let declared = self
            .labels
            .clone()
            .unwrap_or_else(|| self.check_constraint_values());
        let seen = self.seen.iter().map(|seen| seen.word.clone());
        let mut words = Vec::new();
        for word in declared.into_iter().chain(seen) {
            if !words.contains(&word) {
                words.push(word);
            }
        }
        words
    }

    /// Returns the column's known values together with its default value. The default is added because a healthy
    /// service may have no row with that value at the moment.
    pub(crate) fn known_values_with_default(&self) -> Vec<String> {
        let mut words = self.known_values();
        words.extend(
            self.default_string_literal()
                .filter(|word| !words.contains(word)),
        );
        words
    }

    pub(crate) fn stored_response_presence_for_status(&self, word: &str) -> StoredResponsePresence {
        let seen = self.seen.iter().find(|seen| seen.word == word);
        seen.map_or_default(|seen| seen.responses)
    }

    /// Returns the SQL condition that this column has one of these values.
    pub(crate) fn in_list_sql(&self, words: &[String]) -> String {
        in_list_sql(&self.written, words)
    }

    /// Returns the values that a constraint such as `CHECK (status IN ('a', 'b'))` allows, however the server has
    /// rewritten it.
    fn check_constraint_values(&self) -> Vec<String> {
        let lists =
            |rule: &&String| (rule.contains("ANY") || rule.contains(" = '")) && !rule.contains('~');
        self.checks
            .iter()
            .filter(lists)
            .flat_map(|rule| extract_string_literals(rule))
            .flat_map(|literal| parse_sql_array_literal(&literal).unwrap_or_else(|| vec![literal]))
            .collect()
    }

    /// Returns the default as the column's values read as text, if it is a text or a number.
    pub fn default_value(&self) -> Option<String> {
        let number = self
            .default
            .clone()
            .filter(|sql| sql.parse::<i64>().is_ok());
        number.or_else(|| self.default_string_literal())
    }

    pub(crate) fn default_string_literal(&self) -> Option<String> {
        extract_string_literals(self.default.as_deref()?)
            .into_iter()
            .next()
    }
}

pub(crate) fn in_list_sql(expression: &str, words: &[String]) -> String {
    let literals: Vec<String> = words.iter().map(|word| quote_sql_literal(word)).collect();
    [expression, " IN (", &literals.join(", "), ")"].concat()
}

pub(crate) fn quote_sql_literal(text: &str) -> String {
    ["'", &text.replace('\'', "''"), "'"].concat()
}

/// The items of an array literal such as `{new,paid}`.
fn parse_sql_array_literal(literal: &str) -> Option<Vec<String>> {
    let items = literal.strip_prefix('{')?.strip_suffix('}')?.split(',');
    Some(
        items
            .map(|item| item.trim_matches('"').to_owned())
            .collect(),
    )
}

/// Returns the string literals of an SQL expression as PostgreSQL prints it.
pub fn extract_string_literals(expression: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut inside: Option<String> = None;
    let mut chars = expression.chars().peekable();
    while let Some(c) = chars.next() {
        match (&mut inside, c) {
            (None, '\'') => inside = Some(String::new()),
            (Some(word), '\'') if chars.peek() == Some(&'\'') => {
                chars.next();
                word.push('\'');
            }
            (Some(_), '\'') => found.extend(inside.take()),
            (Some(word), c) => word.push(c),
            (None, _) => {}
        }
    }
    found
}

impl Index {
    pub(crate) fn has_column(&self, column: &str) -> bool {
        self.columns.iter().flatten().any(|known| known == column)
    }
}

#[cfg(test)]
mod tests;
