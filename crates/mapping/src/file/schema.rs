//! The JSON Schema of `[schemas.NAME.tables]`, which is made from the tables in `roles.rs`.

use schemars::{Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};
use strum::VariantArray as _;
use tomlfile::schema::{table, variants};

use crate::link::NON_KEY_RECORD_LINK_FIELDS;
use crate::relation::RECOVERY_POINT_NAMES;
use crate::{ColumnRoleKind, KEYS_IN_PAYMENTS_TABLE_MARKER, Relation};

pub(super) fn tables(generator: &mut SchemaGenerator) -> Schema {
    let described = variants::<Relation>(generator)
        .into_iter()
        .zip(Relation::VARIANTS);
    table(
        described.map(|((name, description), relation)| {
            (name, description, roles(*relation, generator))
        }),
    )
}

fn roles(relation: Relation, generator: &mut SchemaGenerator) -> Schema {
    let mut required = vec!["from"];
    let mut keys = vec![(
        "from",
        "A table, a view or one SELECT.",
        json_schema!({ "type": "string" }),
    )];
    for &(name, kind, is_required, description) in relation.column_roles() {
        let mut schema = role(kind, generator);
        if name == "order_paid" {
            schema.insert("default".to_owned(), "once".into());
        }
        keys.push((name, description, schema));
        required.extend(is_required.then_some(name));
    }
    let mut schema = table(
        keys.into_iter()
            .map(|(name, text, value)| (name.to_owned(), text.to_owned(), value)),
    );
    let is_shared = json!({ "properties": { "from": { "const": KEYS_IN_PAYMENTS_TABLE_MARKER } }, "required": ["from"] });
    schema.insert("if".to_owned(), is_shared);
    schema.insert("else".to_owned(), json!({ "required": required }));
    schema
}

fn role(kind: ColumnRoleKind, generator: &mut SchemaGenerator) -> Schema {
    let name = json!({ "type": "string" });
    let names = json!({ "type": ["string", "array"], "items": name });
    let [sql, value, condition, template] =
        ["sql", "value", "where", "template"].map(|key| parts([key], &name));
    let (title, forms) = match kind {
        ColumnRoleKind::Setting(words) => return json_schema!({ "type": "string", "enum": words }),
        ColumnRoleKind::Zone => return json_schema!({ "type": "string", "default": "UTC" }),
        ColumnRoleKind::Duration => {
            return generator.subschema_for::<payments::setting::Duration>();
        }
        ColumnRoleKind::Id => ("id", json!([name, sql, value])),
        ColumnRoleKind::Text => ("text", json!([name, sql, value])),
        ColumnRoleKind::ProviderKey => ("text or template", json!([name, sql, value, template])),
        ColumnRoleKind::Scope => ("scope", json!([names, sql, value])),
        ColumnRoleKind::Serial | ColumnRoleKind::Amount | ColumnRoleKind::Number => {
            ("number", json!([name, sql]))
        }
        ColumnRoleKind::Time => ("time", json!([name, sql])),
        ColumnRoleKind::State => ("state", json!([names, condition])),
        ColumnRoleKind::Words => ("list of strings", json!([names])),
        ColumnRoleKind::Filter => ("condition", json!([condition])),
        ColumnRoleKind::Link => {
            let fields = ["scope", "key"]
                .iter()
                .chain(NON_KEY_RECORD_LINK_FIELDS)
                .copied();
            (
                "link",
                json!([parts(fields, &json!({ "anyOf": [names, sql] }))]),
            )
        }
        ColumnRoleKind::Points => {
            let points = RECOVERY_POINT_NAMES.iter().map(|(point, _)| *point);
            ("points", json!([parts(points, &names)]))
        }
    };
    let definition = title.replace(' ', "_");
    let reference = Schema::new_ref(format!("#/definitions/{definition}"));
    generator
        .definitions_mut()
        .insert(definition, json!({ "title": title, "anyOf": forms }));
    reference
}

fn parts(keys: impl IntoIterator<Item = &'static str>, value: &Value) -> Value {
    let properties: Map<_, _> = keys
        .into_iter()
        .map(|key| (key.to_owned(), value.clone()))
        .collect();
    json!({ "type": "object", "properties": properties, "additionalProperties": false })
}
