//! Generates the JSON Schema of a TOML file from the type that it is read into. Each field's comment describes its key.

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};

/// The keyword that lists a table's keys in the order of their declaration, since `properties` is sorted by name.
const ORDER: &str = "x-order";

pub fn generate<T: JsonSchema>(title: &str) -> String {
    let mut settings = SchemaSettings::draft07();
    settings
        .transforms
        .insert(0, Box::new(RecursiveTransform(fit_to_toml)));
    let mut schema = settings
        .clone()
        .into_generator()
        .into_root_schema_for::<T>()
        .to_value();
    // A value that is written has all of its keys, so this schema lists them in `required`, as they were declared.
    let written = settings
        .for_serialize()
        .into_generator()
        .into_root_schema_for::<T>();
    let names = written
        .get("definitions")
        .and_then(Value::as_object)
        .into_iter()
        .flat_map(Map::keys);
    for pointer in names
        .map(|name| format!("/definitions/{name}"))
        .chain([String::new()])
    {
        let Some(Value::Object(table)) = schema.pointer_mut(&pointer) else {
            continue;
        };
        // The comment of a type is meant for programmers.
        table.remove("description");
        if let Some(keys) = written.pointer(&format!("{pointer}/required")) {
            table.entry(ORDER).or_insert(keys.clone());
        }
        if pointer.is_empty() {
            table.insert("title".to_owned(), title.into());
        }
    }
    format!("{schema:#}\n")
}

/// Removes null, which TOML lacks, and makes the schema easier to read for editors and people.
fn fit_to_toml(schema: &mut Schema) {
    let Some(schema) = schema.as_object_mut() else {
        return;
    };
    if let Some(Value::Array(choices)) = schema.get("anyOf").cloned()
        && let [Value::Object(choice), null] = choices.as_slice()
        && *null == json!({ "type": "null" })
    {
        schema.remove("anyOf");
        schema.extend(choice.clone());
    }
    if let Some(Value::Array(types)) = schema.get("type").cloned()
        && let [kind, null] = types.as_slice()
        && null == "null"
    {
        schema.insert("type".to_owned(), kind.clone());
    }
    if let Some(Value::Array(variants)) = schema.remove("oneOf") {
        let words = variants.iter().flat_map(|variant| {
            let listed = variant.get("enum").and_then(Value::as_array);
            listed.into_iter().flatten().chain(variant.get("const"))
        });
        schema.insert("enum".to_owned(), words.cloned().collect());
        schema.insert("type".to_owned(), "string".into());
    }
    schema.retain(|keyword, value| match keyword.as_str() {
        "default" => !(value.is_null() || value.is_object() || *value == json!([]) || value == ""),
        other => other != "format",
    });
    if let Some(Value::String(description)) = schema.get_mut("description") {
        *description = description.replace('\n', " ");
    }
    if let Some(Value::Object(properties)) = schema.get_mut("properties") {
        let aliases: Vec<_> = properties.values().filter_map(under_second_name).collect();
        properties.extend(aliases);
    }
}

/// Schemars does not see serde's aliases, so the last sentence of a key's comment names them.
fn under_second_name(property: &Value) -> Option<(String, Value)> {
    let description = property.get("description")?.as_str()?.replace('\n', " ");
    let (_, alias) = description.split_once(" Its second name is ")?;
    Some((alias.trim_matches(['`', '.']).to_owned(), property.clone()))
}

/// The schema of a map whose keys are the variants of `K`, described by their comments.
pub fn keyed_by<K: JsonSchema, V: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    let keys = variants::<K>(generator).into_iter();
    table(keys.map(|(name, description)| (name, description, generator.subschema_for::<V>())))
}

/// The name and the comment of each variant of an enum. Every variant needs a comment.
pub fn variants<K: JsonSchema>(generator: &mut SchemaGenerator) -> Vec<(String, String)> {
    let text = |variant: &Value, keyword| Some(variant.get(keyword)?.as_str()?.to_owned());
    let described = |variant| text(variant, "const").zip(text(variant, "description"));
    let schema = K::json_schema(generator);
    let variants = schema.get("oneOf").and_then(Value::as_array);
    variants
        .into_iter()
        .flatten()
        .filter_map(described)
        .collect()
}

/// The schema of a table with these keys, each with its description and the schema of its value.
pub fn table(keys: impl Iterator<Item = (String, String, Schema)>) -> Schema {
    let (mut order, mut properties) = (Vec::new(), Map::new());
    for (name, description, mut schema) in keys {
        schema.insert("description".to_owned(), description.into());
        properties.insert(name.clone(), schema.into());
        order.push(name);
    }
    json_schema!({ "type": "object", "properties": properties, "additionalProperties": false, ORDER: order })
}
