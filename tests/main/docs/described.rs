//! Reads the keys of the configuration and of adapters from the JSON Schemas in `docs`.
//!
//! CONTRIBUTING.md lists what those files express by convention, such as an alias.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::pages::page;

/// A kind of TOML file that users write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Document {
    Configuration,
    Adapter,
}

impl Document {
    pub fn schema_file(self) -> &'static str {
        match self {
            Self::Configuration => "docs/unstuck.schema.json",
            Self::Adapter => "docs/adapter.schema.json",
        }
    }

    pub fn keys(self) -> Vec<Key> {
        let file = self.schema_file();
        let root: Schema = serde_json::from_str(&page(file)).expect(file);
        root.keys(&root)
    }
}

#[derive(Debug, PartialEq, Eq)]
pub struct Key {
    pub name: String,
    pub alias: Option<String>,
    pub shape: Shape,
    pub fallback: Fallback,
    pub description: String,
}

/// What happens when a key is left out.
#[derive(Debug, PartialEq, Eq)]
pub enum Fallback {
    None,
    Required,
    Value(Value),
    Described(String),
}

/// The type of a key's value.
#[derive(Debug, PartialEq, Eq)]
pub enum Shape {
    /// A type that the manual calls by this name, such as "duration".
    Named(String),
    Choice(Vec<String>),
    Table(Vec<Key>),
    /// A table that also accepts other keys.
    OpenTable(Vec<Key>),
    Tables(Vec<Key>),
    /// A table, or a list of them.
    OneOrMore(Vec<Key>),
    /// A table whose keys the user chooses. The string stands for such a key in the manual.
    Map(String, Box<Shape>),
}

/// The keywords of JSON Schema that the manual needs.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Schema {
    title: Option<String>,
    description: String,
    default: Option<Value>,
    r#type: Value,
    r#enum: Vec<String>,
    #[serde(rename = "$ref")]
    reference: String,
    all_of: Vec<Schema>,
    any_of: Vec<Schema>,
    items: Option<Box<Schema>>,
    required: Vec<String>,
    r#else: Option<Box<Schema>>,
    properties: Properties,
    property_names: Option<Box<Schema>>,
    additional_properties: Option<OtherKeys>,
    definitions: BTreeMap<String, Schema>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum OtherKeys {
    Allowed(bool),
    Like(Box<Schema>),
}

impl Schema {
    /// Follows a reference. It stands in `allOf`, because draft 7 ignores the keywords beside `$ref`.
    fn resolve<'s>(&'s self, root: &'s Self) -> &'s Self {
        let Some(target) = self.all_of.first() else {
            return self;
        };
        let name = target.reference.strip_prefix("#/definitions/").unwrap();
        root.definitions.get(name).expect(name)
    }

    fn keys(&self, root: &Self) -> Vec<Key> {
        let table = self.resolve(root);
        // The condition of an `if` is the exception, so the manual shows what is required otherwise.
        let required = &table.r#else.as_deref().unwrap_or(table).required;
        let mut keys = Vec::<Key>::new();
        for (name, property) in &table.properties.0 {
            let shape = property.shape(root);
            if let Some((_, original)) = property.description.split_once(" An alias of ") {
                let key = keys.last_mut().unwrap();
                assert_eq!(
                    original,
                    format!("`{}`.", key.name),
                    "an alias follows its key"
                );
                assert_eq!(shape, key.shape, "{name}");
                key.alias = Some(name.clone());
                continue;
            }
            let mut description = property.description.as_str();
            let fallback = if required.contains(name) {
                Fallback::Required
            } else if let Some(value) = &property.default {
                Fallback::Value(value.clone())
            } else if let Some((meaning, words)) = description.split_once(" Default: ") {
                description = meaning;
                Fallback::Described(words.trim_end_matches('.').to_owned())
            } else {
                Fallback::None
            };
            keys.push(Key {
                name: name.clone(),
                alias: None,
                shape,
                fallback,
                description: description.to_owned(),
            });
        }
        keys
    }

    fn shape(&self, root: &Self) -> Shape {
        let schema = self.resolve(root);
        if let Some(title) = &schema.title {
            return Shape::Named(title.clone());
        }
        if !schema.r#enum.is_empty() {
            return Shape::Choice(schema.r#enum.clone());
        }
        if let Some(table) = schema.any_of.first() {
            return Shape::OneOrMore(table.keys(root));
        }
        if let Some(items) = &schema.items {
            return match items.resolve(root).type_name() {
                "object" => Shape::Tables(items.keys(root)),
                name => Shape::Named(format!("list of {name}s")),
            };
        }
        match (&schema.additional_properties, &schema.property_names) {
            (Some(OtherKeys::Like(values)), Some(names)) => {
                Shape::Map(names.title.clone().unwrap(), Box::new(values.shape(root)))
            }
            (Some(OtherKeys::Allowed(false)), _) => Shape::Table(schema.keys(root)),
            (Some(_), _) => Shape::OpenTable(schema.keys(root)),
            (None, _) => Shape::Named(schema.type_name().to_owned()),
        }
    }

    fn type_name(&self) -> &str {
        self.r#type
            .as_str()
            .expect("a single type, or a definition with a title")
    }
}

/// Properties in the order of the file, which is the order of the manual. A map of `serde_json` would sort them.
#[derive(Default)]
struct Properties(Vec<(String, Schema)>);

impl<'de> Deserialize<'de> for Properties {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Properties {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object of schemas")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(entry) = map.next_entry()? {
            self.0.push(entry);
        }
        Ok(self)
    }
}
