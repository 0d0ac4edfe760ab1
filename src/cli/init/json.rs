//! Formats the proposal as one JSON object. A role that was not found is `null`.

use serde_json::{Map, Value, json};

use discover::{Basis, ProposedDatabaseMapping, ProposedFieldMapping, ProposedTableMapping};
use mapping::ColumnRoleSource;

/// The fields of the JSON output of `init`, each paired with the column roles of the table mapping that it reports.
type MappingFieldsByJsonField = &'static [(&'static str, &'static [&'static str])];

const PAYMENT_JSON_FIELDS: MappingFieldsByJsonField = &[
    ("id", &["id"]),
    ("order", &["order_id"]),
    ("amount", &["amount"]),
    ("unit", &["amount_unit"]),
    ("currency", &["currency"]),
    ("status", &["status"]),
    ("unknown_or_pending", &["created", "open", "unknown"]),
    ("succeeded", &["succeeded", "refunded"]),
    ("failed", &["failed"]),
    ("provider", &["provider"]),
    ("provider_ref", &["provider_ref"]),
    ("created", &["created_at"]),
    ("record", &["record"]),
];

const IDEMPOTENCY_RECORD_JSON_FIELDS: MappingFieldsByJsonField = &[
    ("scope", &["scope"]),
    ("key", &["key"]),
    ("status", &["status"]),
    ("in_progress", &["in_progress"]),
    ("done", &["done"]),
    ("lease_until", &["lease_until"]),
    ("locked_at", &["locked_at"]),
    ("attempt", &["attempt"]),
    ("recovery_point", &["recovery_point"]),
    ("points", &["points"]),
    ("unknown", &["unknown"]),
    ("payment_id", &["payment_id"]),
    ("provider_ref", &["provider_ref"]),
    ("fingerprint", &["fingerprint"]),
    ("response_code", &["response_code"]),
    ("response_body", &["response_body"]),
    ("created", &["created_at"]),
    ("updated", &["updated_at"]),
];

/// Returns the proposed table mapping as one JSON document. `unsure` lists the fields that the user should confirm.
pub fn proposed_mapping_json(proposal: &ProposedDatabaseMapping) -> Value {
    let mut unsure = Vec::new();
    let mut part =
        |name: &str, relation: &Option<ProposedTableMapping>, names: MappingFieldsByJsonField| {
            relation.as_ref().map_or(Value::Null, |relation| {
                mapped_table_json(name, relation, names, &mut unsure)
            })
        };
    let payments = part("payments", &proposal.payments, PAYMENT_JSON_FIELDS);
    let records = part("records", &proposal.records, IDEMPOTENCY_RECORD_JSON_FIELDS);
    json!({ "payments": payments, "records": records, "unsure": unsure })
}

fn mapped_table_json(
    name: &str,
    relation: &ProposedTableMapping,
    names: MappingFieldsByJsonField,
    unsure: &mut Vec<String>,
) -> Value {
    let mut fields = Map::from_iter([("table".to_owned(), json!(relation.from))]);
    if relation.basis == Basis::Guess {
        unsure.push(format!("{name}.table"));
    }
    for (field, roles) in names {
        let found: Vec<&ProposedFieldMapping> = roles
            .iter()
            .filter_map(|role| relation.field_mapping_for_role(role))
            .collect();
        // A column is uncertain whenever its table is.
        if found
            .iter()
            .any(|entry| entry.basis.min(relation.basis) == Basis::Guess)
        {
            unsure.push(format!("{name}.{field}"));
        }
        fields.insert((*field).to_owned(), mapped_columns_json(&found));
    }
    Value::Object(fields)
}

fn mapped_columns_json(found: &[&ProposedFieldMapping]) -> Value {
    match found {
        [] => Value::Null,
        [only] => match &only.source {
            ColumnRoleSource::One(text)
            | ColumnRoleSource::Value(text)
            | ColumnRoleSource::Where(text)
            | ColumnRoleSource::Sql(text)
            | ColumnRoleSource::Template(text) => json!(text),
            ColumnRoleSource::Many(texts) => json!(texts),
            ColumnRoleSource::Parts(parts) => json!(parts),
        },
        several => several
            .iter()
            .flat_map(|entry| match mapped_columns_json(&[entry]) {
                Value::Array(words) => words,
                condition @ (Value::Null
                | Value::Bool(_)
                | Value::Number(_)
                | Value::String(_)
                | Value::Object(_)) => vec![condition],
            })
            .collect(),
    }
}
