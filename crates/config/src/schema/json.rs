//! Writes the descriptions of keys as a JSON Schema.

use mapping::{Kind, SAME_ROW};
use serde_json::{Map, Value, json};

use super::{Fallback, Key, Shape};

/// Schemas that many keys share, by name.
type Definitions = Map<String, Value>;

pub(super) fn document(title: &str, keys: &[Key]) -> Value {
    let mut definitions = Definitions::new();
    let mut schema = table(keys, &mut definitions);
    set(
        &mut schema,
        "$schema",
        "http://json-schema.org/draft-07/schema#",
    );
    set(&mut schema, "title", title);
    set(&mut schema, "definitions", definitions);
    schema
}

fn set(schema: &mut Value, keyword: &str, value: impl Into<Value>) {
    if let Some(keywords) = schema.as_object_mut() {
        keywords.insert(keyword.to_owned(), value.into());
    }
}

fn required(keys: &[Key]) -> Vec<&str> {
    let required = keys.iter().filter(|key| key.fallback == Fallback::Required);
    required.map(|key| key.name).collect()
}

fn table(keys: &[Key], definitions: &mut Definitions) -> Value {
    let mut properties = Map::new();
    let mut conflicts = Vec::new();
    for key in keys {
        let mut schema = property(key, definitions);
        properties.insert(key.name.to_owned(), schema.clone());
        if let Some(alias) = key.alias {
            let description = format!("{} An alias of `{}`.", key.description, key.name);
            set(&mut schema, "description", description);
            properties.insert(alias.to_owned(), schema);
            conflicts.push(json!({ "required": [key.name, alias] }));
        }
    }
    let mut schema =
        json!({ "type": "object", "properties": properties, "additionalProperties": false });
    if !required(keys).is_empty() {
        set(&mut schema, "required", required(keys));
    }
    if !conflicts.is_empty() {
        set(&mut schema, "not", json!({ "anyOf": conflicts }));
    }
    schema
}

fn property(key: &Key, definitions: &mut Definitions) -> Value {
    let mut schema = value(&key.shape, definitions);
    set(&mut schema, "description", key.description);
    match &key.fallback {
        Fallback::None | Fallback::Required => {}
        Fallback::Value(default) => set(&mut schema, "default", default.clone()),
        Fallback::Described(words) => {
            let description = format!("{} Default: {words}.", key.description);
            set(&mut schema, "description", description);
        }
    }
    schema
}

fn value(shape: &Shape, definitions: &mut Definitions) -> Value {
    match shape {
        Shape::Text | Shape::Pointer | Shape::Role(Kind::Zone) => text(),
        Shape::Texts | Shape::Pointers => list_of(&text()),
        Shape::TextOrTexts | Shape::Role(Kind::Words) => text_or_texts(),
        Shape::Duration | Shape::Role(Kind::Duration) => {
            let duration = json!({ "type": "string", "pattern": "^ *[0-9][0-9A-Za-z. ]*$" });
            shared("duration", duration, definitions)
        }
        Shape::Integer => json!({ "type": "integer", "minimum": 0 }),
        Shape::Integers => list_of(&json!({ "type": "integer", "minimum": 0 })),
        Shape::Boolean => json!({ "type": "boolean" }),
        Shape::Choice(words) => json!({ "type": "string", "enum": words }),
        Shape::Role(Kind::Setting(words)) => json!({ "type": "string", "enum": words }),
        Shape::Scalars => json!({ "type": ["string", "integer", "boolean", "array"] }),
        Shape::Role(Kind::Serial | Kind::Amount | Kind::Number | Kind::Time) => {
            shared("column", any_of(&[text(), sql()]), definitions)
        }
        Shape::Role(Kind::Id | Kind::Text) => {
            let forms = any_of(&[text(), sql(), constant()]);
            shared("column_or_constant", forms, definitions)
        }
        Shape::Role(Kind::Scope) => {
            let forms = any_of(&[text_or_texts(), sql(), constant()]);
            shared("scope", forms, definitions)
        }
        Shape::Role(Kind::ProviderKey) => {
            let template = form(
                "template",
                "A text with {scope}, {key}, {payment} or {order}.",
            );
            let forms = any_of(&[text(), sql(), constant(), template]);
            shared("provider_key", forms, definitions)
        }
        Shape::Role(Kind::State) => shared(
            "state",
            any_of(&[text_or_texts(), condition()]),
            definitions,
        ),
        Shape::Role(Kind::Filter) => shared("condition", condition(), definitions),
        Shape::Role(Kind::Link) => link(),
        Shape::Role(Kind::Points) => parts(&["not_sent", "maybe_sent", "charged"]),
        Shape::Row => row(),
        Shape::Rows => any_of(&[row(), list_of(&row())]),
        Shape::Table(keys) => table(keys, definitions),
        Shape::Tables(keys) => list_of(&table(keys, definitions)),
        Shape::OneOrMore(keys) => {
            let one = table(keys, definitions);
            any_of(&[one.clone(), list_of(&one)])
        }
        Shape::Relation(keys) => {
            let mut schema = table(keys, definitions);
            let is_same_row = json!({ "properties": { "from": { "const": SAME_ROW } } });
            set(&mut schema, "required", ["from"]);
            set(&mut schema, "if", is_same_row);
            set(&mut schema, "else", json!({ "required": required(keys) }));
            schema
        }
        Shape::Step(keys) => {
            let mut schema = table(keys, definitions);
            set(&mut schema, "additionalProperties", row());
            schema
        }
        Shape::Map(_, values) => {
            json!({ "type": "object", "additionalProperties": value(values, definitions) })
        }
    }
}

/// Refers to a definition. The `allOf` is needed because draft 7 ignores keywords beside `$ref`.
fn shared(name: &str, schema: Value, definitions: &mut Definitions) -> Value {
    definitions.insert(name.to_owned(), schema);
    json!({ "allOf": [{ "$ref": format!("#/definitions/{name}") }] })
}

fn any_of(forms: &[Value]) -> Value {
    json!({ "anyOf": forms })
}

fn list_of(items: &Value) -> Value {
    json!({ "type": "array", "items": items })
}

fn text() -> Value {
    json!({ "type": "string" })
}

fn text_or_texts() -> Value {
    json!({ "type": ["string", "array"], "items": text() })
}

fn row() -> Value {
    json!({ "type": "object", "minProperties": 1 })
}

fn sql() -> Value {
    form("sql", "An SQL expression over the table's columns.")
}

fn constant() -> Value {
    form("value", "The same value for every row.")
}

fn condition() -> Value {
    form("where", "An SQL condition over the table's columns.")
}

/// An inline table with exactly one key, such as `{ sql = "…" }`.
fn form(name: &str, description: &str) -> Value {
    json!({
        "type": "object",
        "properties": { name: { "type": "string", "description": description } },
        "required": [name],
        "additionalProperties": false,
    })
}

/// The link to a record, whose parts are columns or expressions.
fn link() -> Value {
    let sql = json!({ "type": "object", "properties": { "sql": { "type": "string" } }, "minProperties": 1, "additionalProperties": false });
    let names = ["scope", "key", "id", "payment_id", "provider_ref"];
    let part = any_of(&[text_or_texts(), sql]);
    let properties: Map<String, Value> = names
        .iter()
        .map(|name| ((*name).to_owned(), part.clone()))
        .collect();
    json!({ "type": "object", "properties": properties, "additionalProperties": false })
}

/// An inline table with some of these keys, each a string or a list of strings.
fn parts(names: &[&str]) -> Value {
    let properties: Map<String, Value> = names
        .iter()
        .map(|name| ((*name).to_owned(), text_or_texts()))
        .collect();
    json!({ "type": "object", "properties": properties, "additionalProperties": false })
}
