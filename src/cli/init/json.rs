//! Formats the proposal as one JSON object. A role that was not found is `null`.

use serde_json::{Map, Value, json};

use discover::{Certainty, Entry, Proposal, Relation};
use mapping::Source;

/// Each JSON field, with the mapping roles that it covers.
type Names = &'static [(&'static str, &'static [&'static str])];

const PAYMENTS: Names = &[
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

const RECORDS: Names = &[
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

/// Returns the whole document. `unsure` lists the fields that the user should confirm.
pub fn document(proposal: &Proposal) -> Value {
    let mut unsure = Vec::new();
    let mut part = |name: &str, relation: &Option<Relation>, names: Names| {
        relation.as_ref().map_or(Value::Null, |relation| {
            one(name, relation, names, &mut unsure)
        })
    };
    let payments = part("payments", &proposal.payments, PAYMENTS);
    let records = part("records", &proposal.records, RECORDS);
    json!({ "payments": payments, "records": records, "unsure": unsure })
}

fn one(name: &str, relation: &Relation, names: Names, unsure: &mut Vec<String>) -> Value {
    let mut fields = Map::from_iter([("table".to_owned(), json!(relation.from))]);
    if relation.certainty == Certainty::Unsure {
        unsure.push(format!("{name}.table"));
    }
    for (field, roles) in names {
        let found: Vec<&Entry> = roles.iter().filter_map(|role| relation.get(role)).collect();
        // A column is uncertain whenever its table is.
        if found
            .iter()
            .any(|entry| entry.certainty.min(relation.certainty) == Certainty::Unsure)
        {
            unsure.push(format!("{name}.{field}"));
        }
        fields.insert((*field).to_owned(), value(&found));
    }
    Value::Object(fields)
}

fn value(found: &[&Entry]) -> Value {
    match found {
        [] => Value::Null,
        [only] => match &only.source {
            Source::One(text)
            | Source::Value(text)
            | Source::Where(text)
            | Source::Sql(text)
            | Source::Template(text) => json!(text),
            Source::Many(texts) => json!(texts),
            Source::Parts(parts) => json!(parts),
        },
        several => several
            .iter()
            .flat_map(|entry| match value(&[entry]) {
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
