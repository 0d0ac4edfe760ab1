//! Reads the keys of the configuration and of adapters from their JSON Schemas.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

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
        let text = match self {
            Self::Configuration => config::json_schema(),
            Self::Adapter => provider::adapter_json_schema(),
        };
        let root: Schema = serde_json::from_str(&text).unwrap();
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
    properties: BTreeMap<String, Schema>,
    #[serde(rename = "x-order")]
    order: Vec<String>,
    property_names: Option<Box<Schema>>,
    additional_properties: Option<OtherKeys>,
    definitions: BTreeMap<String, Schema>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum OtherKeys {
    Like(Box<Schema>),
    Refused(serde::de::IgnoredAny),
}

impl Schema {
    /// Follows a reference. Beside other keywords it stands in `allOf`, because draft 7 would ignore them.
    fn resolve<'s>(&'s self, root: &'s Self) -> &'s Self {
        let target = self.all_of.first().unwrap_or(self);
        match target.reference.strip_prefix("#/definitions/") {
            Some(name) => root.definitions[name].resolve(root),
            None => self,
        }
    }

    fn keys(&self, root: &Self) -> Vec<Key> {
        // The condition of an `if` is the exception, so the manual shows what is required otherwise.
        let required = &self.r#else.as_deref().unwrap_or(self).required;
        let mut keys = Vec::new();
        for name in &self.order {
            let property = &self.properties[name];
            let (mut description, alias) = match property
                .description
                .split_once(" Its second name is ")
            {
                Some((description, alias)) => (description, Some(alias.trim_matches(['`', '.']))),
                None => (property.description.as_str(), None),
            };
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
                alias: alias.map(str::to_owned),
                shape: property.shape(root),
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
        if let Some(item) = schema.any_of.first() {
            return match item.shape(root) {
                Shape::Table(keys) => Shape::OneOrMore(keys),
                Shape::Named(name) => Shape::Named(format!("{name} or list")),
                other @ (Shape::Choice(_)
                | Shape::OpenTable(_)
                | Shape::Tables(_)
                | Shape::OneOrMore(_)
                | Shape::Map(..)) => panic!("{other:?} has no name"),
            };
        }
        if let Some(item) = &schema.items {
            return match item.shape(root) {
                Shape::Table(keys) => Shape::Tables(keys),
                Shape::Named(name) => Shape::Named(format!("list of {name}s")),
                Shape::Choice(_) => Shape::Named("list of strings".to_owned()),
                other @ (Shape::OpenTable(_)
                | Shape::Tables(_)
                | Shape::OneOrMore(_)
                | Shape::Map(..)) => panic!("{other:?} has no name"),
            };
        }
        match &schema.additional_properties {
            Some(OtherKeys::Like(values)) if schema.order.is_empty() => {
                let name = schema
                    .property_names
                    .as_ref()
                    .and_then(|names| names.title.as_deref());
                Shape::Map(
                    name.unwrap_or("NAME").to_owned(),
                    Box::new(values.shape(root)),
                )
            }
            Some(OtherKeys::Like(_)) => Shape::OpenTable(schema.keys(root)),
            Some(OtherKeys::Refused(_)) => Shape::Table(schema.keys(root)),
            None => Shape::Named(schema.r#type.as_str().expect("a single type").to_owned()),
        }
    }
}
