//! Writes the values that need `{ sql = "…" }`: encoded documents, times with an offset, and counters.

use rehearsal::value::{DocumentEncoding, StoredTimestampFormat};
use serde_json::{Value, json};

use crate::sample::catalogue::quote_sql_literal;

/// The units in which a time offset is written as an SQL interval, each with its length in seconds.
const INTERVAL_UNITS: &[(&str, i64)] = &[("hours", 3_600), ("minutes", 60)];

/// The maximum number of seconds by which a time offset may change when it is rounded to whole hours or minutes for an
/// SQL interval.
const MAX_ROUNDING_SECONDS: i64 = 120;

pub(super) fn sql_expression_value(sql: &str) -> Value {
    json!({ "sql": sql })
}

/// Returns the SQL text of a configured value of the form `{ sql = "…" }`.
fn expression_sql_text(value: &Value) -> Option<&str> {
    let fields = value.as_object().filter(|fields| fields.len() == 1)?;
    fields.get("sql")?.as_str()
}

/// Converts a value that a resume writes into SQL that can be passed as an argument to `jsonb_build_object`.
pub(crate) fn jsonb_argument_sql(value: &Value) -> String {
    if let Some(sql) = expression_sql_text(value) {
        return format!("({sql})");
    }
    match value {
        Value::Object(fields) => {
            let pairs = fields.iter().map(|(key, field)| {
                format!("{}, {}", quote_sql_literal(key), jsonb_argument_sql(field))
            });
            format!(
                "jsonb_build_object({})",
                pairs.collect::<Vec<_>>().join(", ")
            )
        }
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(jsonb_argument_sql).collect();
            format!("jsonb_build_array({})", items.join(", "))
        }
        Value::String(text) => match text.split_once('{') {
            Some(("", _)) => text.clone(),
            Some((prefix, placeholder)) => {
                format!("{} || {{{placeholder}", quote_sql_literal(prefix))
            }
            None => quote_sql_literal(text),
        },
        Value::Null | Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

/// Returns the SQL expression that writes a JSON document in this encoding.
pub(super) fn sql_value_for_encoded_json(encoding: DocumentEncoding, value: &Value) -> Value {
    let text = format!("{}::text", jsonb_argument_sql(value));
    let bytes = format!("convert_to({text}, 'UTF8')");
    sql_expression_value(&match encoding {
        DocumentEncoding::Json => text,
        // PostgreSQL breaks base64 into lines, which most decoders refuse.
        DocumentEncoding::Base64 => format!("replace(encode({bytes}, 'base64'), chr(10), '')"),
        DocumentEncoding::Bytes => bytes,
    })
}

/// Returns the configuration value for the time `offset` seconds after `{now}`.
pub(super) fn now_plus_offset_value(form: StoredTimestampFormat, offset: i64) -> Value {
    let rounded = INTERVAL_UNITS.iter().find_map(|(unit, seconds)| {
        let count = (offset + seconds / 2).div_euclid(*seconds);
        ((offset - count * seconds).abs() <= MAX_ROUNDING_SECONDS).then_some((count, unit))
    });
    let instant = match rounded {
        Some((count, unit)) if count != 0 => format!("{{now}} + interval '{count} {unit}'"),
        Some(_) | None => "{now}".to_owned(),
    };
    match form {
        StoredTimestampFormat::Zoned | StoredTimestampFormat::Local if instant == "{now}" => {
            instant.into()
        }
        StoredTimestampFormat::Zoned | StoredTimestampFormat::Local => {
            sql_expression_value(&instant)
        }
        StoredTimestampFormat::EpochSeconds => {
            sql_expression_value(&format!("extract(epoch FROM {instant})::bigint"))
        }
        StoredTimestampFormat::EpochMillis => {
            sql_expression_value(&format!("(extract(epoch FROM {instant}) * 1000)::bigint"))
        }
    }
}

#[cfg(test)]
mod tests {
    use mapping::finish::Expression;

    use super::*;

    #[test]
    fn generated_sql_is_valid_in_finish_config() {
        let body = json!({"id": "{payment}", "it's": "a 'b'", "self": "/pay/{ref}", "tags": [true, 2], "at": now_plus_offset_value(StoredTimestampFormat::EpochMillis, 0)});
        let values = [
            DocumentEncoding::Json,
            DocumentEncoding::Base64,
            DocumentEncoding::Bytes,
        ]
        .map(|one| sql_value_for_encoded_json(one, &body));
        for value in values.iter().chain(&[now_plus_offset_value(
            StoredTimestampFormat::EpochSeconds,
            900,
        )]) {
            Expression::parse(expression_sql_text(value).unwrap())
                .unwrap_or_else(|why| panic!("{value}: {why}"));
        }
    }

    #[test]
    fn offset_from_now_is_rounded_to_whole_hours_or_minutes() {
        assert_eq!(
            now_plus_offset_value(StoredTimestampFormat::Zoned, 3),
            json!("{now}")
        );
        assert_eq!(
            now_plus_offset_value(StoredTimestampFormat::Zoned, 86_397),
            sql_expression_value("{now} + interval '24 hours'")
        );
        assert_eq!(
            now_plus_offset_value(StoredTimestampFormat::Local, 901),
            sql_expression_value("{now} + interval '15 minutes'")
        );
    }
}
