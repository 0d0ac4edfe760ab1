//! Describes every key of `unstuck.toml` and of an adapter file: its type, its default and its meaning.
//!
//! The JSON Schemas and the reference pages are generated from these descriptions. The readers do
//! not use them, so `tests/docs/schema.rs` checks in both directions that the two agree.

mod adapter;
mod configuration;
mod json;
mod mapping;
mod policy;
mod responses;
mod roles;

use ::mapping::ColumnRoleKind;
use declared::KeyAlias;
use payments::time::Seconds;
use serde_json::Value;

/// A kind of TOML file that users write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TomlFileKind {
    Configuration,
    Adapter,
}

impl TomlFileKind {
    /// Returns the descriptions of the top-level keys of this kind of TOML file.
    pub fn top_level_key_specs(self) -> Vec<TomlKeySpec> {
        match self {
            Self::Configuration => configuration::top_level_keys(),
            Self::Adapter => adapter::adapter_file_keys(),
        }
    }

    /// Returns the JSON Schema (draft 7) as indented text.
    pub fn json_schema(self) -> String {
        let title = match self {
            Self::Configuration => "unstuck.toml",
            Self::Adapter => "An adapter file of unstuck",
        };
        format!(
            "{:#}\n",
            json::root_schema(title, &self.top_level_key_specs())
        )
    }
}

/// The description of one key of a TOML table: its name, type, default and meaning.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TomlKeySpec {
    pub name: &'static str,
    pub alias: Option<&'static str>,
    pub shape: ValueType,
    pub fallback: KeyDefault,
    /// The description of the key, in complete sentences, with names in backticks.
    pub description: &'static str,
}

/// The behaviour when a key is left out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeyDefault {
    /// The key has no default. If it is left out, its setting or feature is absent.
    None,
    /// The TOML key is required, so leaving it out is an error.
    Required,
    Value(Value),
    /// The default is not a fixed value, and this text describes it in a few words.
    Described(&'static str),
}

/// The type of a key's value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ValueType {
    Text,
    Texts,
    TextOrTexts,
    Duration,
    /// A whole number of 0 or more.
    Integer,
    Integers,
    Boolean,
    Choice(Vec<&'static str>),
    /// A JSON pointer into a provider's response.
    Pointer,
    Pointers,
    /// A string, a number, a boolean, or a list of them.
    Scalars,
    /// The value names the column or SQL expression that supplies one field of a table mapping (a column role), such as
    /// the amount.
    Role(ColumnRoleKind),
    /// The value is a TOML table that maps column names to the values to write to them.
    Row,
    /// The key's value is the column values of one row to write, or a list of several such rows.
    Rows,
    /// A table with exactly these keys.
    Table(Vec<TomlKeySpec>),
    /// A list of tables, written as `[[name]]`.
    Tables(Vec<TomlKeySpec>),
    /// The value is one TOML table with these keys, or a list of such tables.
    OneOrMore(Vec<TomlKeySpec>),
    /// The value is a TOML table that maps each column role of one database table, such as the amount, to a column.
    /// With `from = "@payments"`, no column role is required.
    Relation(Vec<TomlKeySpec>),
    /// The value is a TOML table with the writes of one recovery step in `[finish]`, such as `adopt` or `fail`. Besides
    /// the listed keys, it accepts the name of a mapped table as a key.
    Step(Vec<TomlKeySpec>),
    /// A table whose keys the user chooses. The string is the placeholder for such a key in the manual.
    Map(&'static str, Box<ValueType>),
}

impl ValueType {
    fn map_with_user_keys(placeholder: &'static str, values: Self) -> Self {
        Self::Map(placeholder, Box::new(values))
    }

    fn string_enum(words: &[&'static str]) -> Self {
        Self::Choice(words.to_vec())
    }
}

/// Builds the description of a configuration key that is optional and has no default.
fn describe_key(name: &'static str, shape: ValueType, description: &'static str) -> TomlKeySpec {
    TomlKeySpec {
        name,
        alias: None,
        shape,
        fallback: KeyDefault::None,
        description,
    }
}

/// Builds the description of an optional TOML key that can also be written under an alias.
fn describe_aliased_key(
    names: KeyAlias,
    shape: ValueType,
    description: &'static str,
) -> TomlKeySpec {
    TomlKeySpec {
        alias: Some(names.alias),
        ..describe_key(names.key, shape, description)
    }
}

impl TomlKeySpec {
    fn required(self) -> Self {
        self.with_default_kind(KeyDefault::Required)
    }

    fn with_default(self, value: impl Into<Value>) -> Self {
        self.with_default_kind(KeyDefault::Value(value.into()))
    }

    fn with_default_duration(self, Seconds(seconds): Seconds) -> Self {
        self.with_default(match seconds {
            1.. if seconds % 3_600 == 0 => format!("{}h", seconds / 3_600),
            1.. if seconds % 60 == 0 => format!("{}m", seconds / 60),
            _ => format!("{seconds}s"),
        })
    }

    fn with_default_description(self, words: &'static str) -> Self {
        self.with_default_kind(KeyDefault::Described(words))
    }

    fn with_default_kind(self, fallback: KeyDefault) -> Self {
        Self { fallback, ..self }
    }
}
