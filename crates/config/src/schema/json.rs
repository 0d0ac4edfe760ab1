//! Writes the descriptions of keys as a JSON Schema.

use mapping::{ColumnRoleKind, KEYS_IN_PAYMENTS_TABLE_MARKER};
use serde_json::{Map, Value, json};

use super::{KeyDefault, TomlKeySpec, ValueType};

/// The JSON Schema definitions that many configuration keys share, keyed by the definition's name.
type SharedSchemaDefinitions = Map<String, Value>;

pub(super) fn root_schema(title: &str, keys: &[TomlKeySpec]) -> Value {
    let mut definitions = SharedSchemaDefinitions::new();
    let mut schema = table_schema(keys, &mut definitions);
    set_json_schema_keyword(
        &mut schema,
        "$schema",
        "http://json-schema.org/draft-07/schema#",
    );
    set_json_schema_keyword(&mut schema, "title", title);
    set_json_schema_keyword(&mut schema, "definitions", definitions);
    schema
}

fn set_json_schema_keyword(schema: &mut Value, keyword: &str, value: impl Into<Value>) {
    if let Some(keywords) = schema.as_object_mut() {
        keywords.insert(keyword.to_owned(), value.into());
    }
}

fn required_key_names(keys: &[TomlKeySpec]) -> Vec<&str> {
    let required = keys
        .iter()
        .filter(|key| key.fallback == KeyDefault::Required);
    required.map(|key| key.name).collect()
}

fn table_schema(keys: &[TomlKeySpec], definitions: &mut SharedSchemaDefinitions) -> Value {
    let mut properties = Map::new();
    let mut conflicts = Vec::new();
    for key in keys {
        let mut schema = property_schema(key, definitions);
        properties.insert(key.name.to_owned(), schema.clone());
        if let Some(alias) = key.alias {
            let description = format!("{} An alias of `{}`.", key.description, key.name);
            set_json_schema_keyword(&mut schema, "description", description);
            properties.insert(alias.to_owned(), schema);
            conflicts.push(json!({ "required": [key.name, alias] }));
        }
    }
    let mut schema =
        json!({ "type": "object", "properties": properties, "additionalProperties": false });
    if !required_key_names(keys).is_empty() {
        set_json_schema_keyword(&mut schema, "required", required_key_names(keys));
    }
    if !conflicts.is_empty() {
        set_json_schema_keyword(&mut schema, "not", json!({ "anyOf": conflicts }));
    }
    schema
}

fn property_schema(key: &TomlKeySpec, definitions: &mut SharedSchemaDefinitions) -> Value {
    let mut schema = value_schema(&key.shape, definitions);
    set_json_schema_keyword(&mut schema, "description", key.description);
    match &key.fallback {
        KeyDefault::None | KeyDefault::Required => {}
        KeyDefault::Value(default) => {
            set_json_schema_keyword(&mut schema, "default", default.clone());
        }
        KeyDefault::Described(words) => {
            let description = format!("{} Default: {words}.", key.description);
            set_json_schema_keyword(&mut schema, "description", description);
        }
    }
    schema
}

fn value_schema(shape: &ValueType, definitions: &mut SharedSchemaDefinitions) -> Value {
    match shape {
        ValueType::Text | ValueType::Pointer | ValueType::Role(ColumnRoleKind::Zone) => {
            string_schema()
        }
        ValueType::Texts | ValueType::Pointers => array_schema(&string_schema()),
        ValueType::TextOrTexts | ValueType::Role(ColumnRoleKind::Words) => string_or_array_schema(),
        ValueType::Duration | ValueType::Role(ColumnRoleKind::Duration) => {
            let duration = json!({ "type": "string", "pattern": "^ *[0-9][0-9A-Za-z. ]*$" });
            shared_definition_ref("duration", duration, definitions)
        }
        ValueType::Integer => json!({ "type": "integer", "minimum": 0 }),
        ValueType::Integers => array_schema(&json!({ "type": "integer", "minimum": 0 })),
        ValueType::Boolean => json!({ "type": "boolean" }),
        ValueType::Choice(words) => json!({ "type": "string", "enum": words }),
        ValueType::Role(ColumnRoleKind::Setting(words)) => {
            json!({ "type": "string", "enum": words })
        }
        ValueType::Scalars => json!({ "type": ["string", "integer", "boolean", "array"] }),
        ValueType::Role(
            ColumnRoleKind::Serial
            | ColumnRoleKind::Amount
            | ColumnRoleKind::Number
            | ColumnRoleKind::Time,
        ) => shared_definition_ref(
            "column",
            any_of_schema(&[string_schema(), sql_expression_schema()]),
            definitions,
        ),
        ValueType::Role(ColumnRoleKind::Id | ColumnRoleKind::Text) => {
            let forms = any_of_schema(&[
                string_schema(),
                sql_expression_schema(),
                constant_value_schema(),
            ]);
            shared_definition_ref("column_or_constant", forms, definitions)
        }
        ValueType::Role(ColumnRoleKind::Scope) => {
            let forms = any_of_schema(&[
                string_or_array_schema(),
                sql_expression_schema(),
                constant_value_schema(),
            ]);
            shared_definition_ref("scope", forms, definitions)
        }
        ValueType::Role(ColumnRoleKind::ProviderKey) => {
            let template = single_key_table_schema(
                "template",
                "A text with {scope}, {key}, {payment} or {order}.",
            );
            let forms = any_of_schema(&[
                string_schema(),
                sql_expression_schema(),
                constant_value_schema(),
                template,
            ]);
            shared_definition_ref("provider_key", forms, definitions)
        }
        ValueType::Role(ColumnRoleKind::State) => shared_definition_ref(
            "state",
            any_of_schema(&[string_or_array_schema(), sql_condition_schema()]),
            definitions,
        ),
        ValueType::Role(ColumnRoleKind::Filter) => {
            shared_definition_ref("condition", sql_condition_schema(), definitions)
        }
        ValueType::Role(ColumnRoleKind::Link) => record_link_schema(),
        ValueType::Role(ColumnRoleKind::Points) => {
            string_table_schema(&["not_sent", "maybe_sent", "charged"])
        }
        ValueType::Row => column_values_schema(),
        ValueType::Rows => any_of_schema(&[
            column_values_schema(),
            array_schema(&column_values_schema()),
        ]),
        ValueType::Table(keys) => table_schema(keys, definitions),
        ValueType::Tables(keys) => array_schema(&table_schema(keys, definitions)),
        ValueType::OneOrMore(keys) => {
            let one = table_schema(keys, definitions);
            any_of_schema(&[one.clone(), array_schema(&one)])
        }
        ValueType::Relation(keys) => {
            let mut schema = table_schema(keys, definitions);
            let is_same_row =
                json!({ "properties": { "from": { "const": KEYS_IN_PAYMENTS_TABLE_MARKER } } });
            set_json_schema_keyword(&mut schema, "required", ["from"]);
            set_json_schema_keyword(&mut schema, "if", is_same_row);
            set_json_schema_keyword(
                &mut schema,
                "else",
                json!({ "required": required_key_names(keys) }),
            );
            schema
        }
        ValueType::Step(keys) => {
            let mut schema = table_schema(keys, definitions);
            set_json_schema_keyword(&mut schema, "additionalProperties", column_values_schema());
            schema
        }
        ValueType::Map(_, values) => {
            json!({ "type": "object", "additionalProperties": value_schema(values, definitions) })
        }
    }
}

/// Adds `schema` to the shared JSON Schema definitions under `name`, and returns a `$ref` to it. The `allOf` is needed
/// because draft 7 ignores keywords beside `$ref`.
fn shared_definition_ref(
    name: &str,
    schema: Value,
    definitions: &mut SharedSchemaDefinitions,
) -> Value {
    definitions.insert(name.to_owned(), schema);
    json!({ "allOf": [{ "$ref": format!("#/definitions/{name}") }] })
}

fn any_of_schema(forms: &[Value]) -> Value {
    json!({ "anyOf": forms })
}

fn array_schema(items: &Value) -> Value {
    json!({ "type": "array", "items": items })
}

fn string_schema() -> Value {
    json!({ "type": "string" })
}

fn string_or_array_schema() -> Value {
    json!({ "type": ["string", "array"], "items": string_schema() })
}

fn column_values_schema() -> Value {
    json!({ "type": "object", "minProperties": 1 })
}

fn sql_expression_schema() -> Value {
    single_key_table_schema("sql", "An SQL expression over the table's columns.")
}

fn constant_value_schema() -> Value {
    single_key_table_schema("value", "The same value for every row.")
}

fn sql_condition_schema() -> Value {
    single_key_table_schema("where", "An SQL condition over the table's columns.")
}

/// Returns the schema of an inline table with exactly one key, such as `{ sql = "…" }`.
fn single_key_table_schema(name: &str, description: &str) -> Value {
    json!({
        "type": "object",
        "properties": { name: { "type": "string", "description": description } },
        "required": [name],
        "additionalProperties": false,
    })
}

/// Returns the JSON Schema of a link to an idempotency record. The link's parts are columns or SQL expressions.
fn record_link_schema() -> Value {
    let sql = json!({ "type": "object", "properties": { "sql": { "type": "string" } }, "minProperties": 1, "additionalProperties": false });
    let names = ["scope", "key", "id", "payment_id", "provider_ref"];
    let part = any_of_schema(&[string_or_array_schema(), sql]);
    let properties: Map<String, Value> = names
        .iter()
        .map(|name| ((*name).to_owned(), part.clone()))
        .collect();
    json!({ "type": "object", "properties": properties, "additionalProperties": false })
}

/// Returns the schema of an inline table with some of the keys in `names`, each a string or a list of strings.
fn string_table_schema(names: &[&str]) -> Value {
    let properties: Map<String, Value> = names
        .iter()
        .map(|name| ((*name).to_owned(), string_or_array_schema()))
        .collect();
    json!({ "type": "object", "properties": properties, "additionalProperties": false })
}
