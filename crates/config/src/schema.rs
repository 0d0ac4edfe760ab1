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

use ::mapping::Kind;
use declared::Alias;
use payments::time::Seconds;
use serde_json::Value;

/// A kind of TOML file that users write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Document {
    Configuration,
    Adapter,
}

impl Document {
    /// Returns the keys at the top of the file.
    pub fn keys(self) -> Vec<Key> {
        match self {
            Self::Configuration => configuration::keys(),
            Self::Adapter => adapter::keys(),
        }
    }

    /// Returns the JSON Schema (draft 7) as indented text.
    pub fn json_schema(self) -> String {
        let title = match self {
            Self::Configuration => "unstuck.toml",
            Self::Adapter => "An adapter file of unstuck",
        };
        format!("{:#}\n", json::document(title, &self.keys()))
    }
}

/// One key of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Key {
    pub name: &'static str,
    pub alias: Option<&'static str>,
    pub shape: Shape,
    pub fallback: Fallback,
    /// Complete sentences, with names in backticks.
    pub description: &'static str,
}

/// The behaviour when a key is left out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fallback {
    /// The setting or feature is absent.
    None,
    /// Leaving the key out is a mistake.
    Required,
    Value(Value),
    /// A default that is not a fixed value, in a few words.
    Described(&'static str),
}

/// The type of a key's value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Shape {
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
    /// The source of a role in a mapping.
    Role(Kind),
    /// Column names with the values to write.
    Row,
    /// One row or a list of rows.
    Rows,
    /// A table with exactly these keys.
    Table(Vec<Key>),
    /// A list of tables, written as `[[name]]`.
    Tables(Vec<Key>),
    /// One table, or a list of them.
    OneOrMore(Vec<Key>),
    /// A table of roles. With `from = "@payments"`, no role is required.
    Relation(Vec<Key>),
    /// A step of `[finish]`. Besides these keys, it takes the name of a mapped table.
    Step(Vec<Key>),
    /// A table whose keys the user chooses. The text stands for such a key in the manual.
    Map(&'static str, Box<Shape>),
}

impl Shape {
    fn map(placeholder: &'static str, values: Self) -> Self {
        Self::Map(placeholder, Box::new(values))
    }

    fn choice(words: &[&'static str]) -> Self {
        Self::Choice(words.to_vec())
    }
}

/// Describes an optional key without a default.
fn key(name: &'static str, shape: Shape, description: &'static str) -> Key {
    Key {
        name,
        alias: None,
        shape,
        fallback: Fallback::None,
        description,
    }
}

/// Describes an optional key that has an alias.
fn aliased(names: Alias, shape: Shape, description: &'static str) -> Key {
    Key {
        alias: Some(names.alias),
        ..key(names.key, shape, description)
    }
}

impl Key {
    fn required(self) -> Self {
        self.with(Fallback::Required)
    }

    fn default(self, value: impl Into<Value>) -> Self {
        self.with(Fallback::Value(value.into()))
    }

    fn default_duration(self, Seconds(seconds): Seconds) -> Self {
        self.default(match seconds {
            1.. if seconds % 3_600 == 0 => format!("{}h", seconds / 3_600),
            1.. if seconds % 60 == 0 => format!("{}m", seconds / 60),
            _ => format!("{seconds}s"),
        })
    }

    fn default_is(self, words: &'static str) -> Self {
        self.with(Fallback::Described(words))
    }

    fn with(self, fallback: Fallback) -> Self {
        Self { fallback, ..self }
    }
}
