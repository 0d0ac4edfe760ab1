//! Writes the values that need `{ sql = "…" }`: encoded documents, times with an offset, and counters.

use rehearsal::value::{Encoding, TimeForm};
use serde_json::{Value, json};

use crate::catalogue::literal;

/// The units in which an offset is written, with their seconds.
const UNITS: &[(&str, i64)] = &[("hours", 3_600), ("minutes", 60)];

/// The seconds by which an offset is rounded at most.
const ROUNDING: i64 = 120;

pub(super) fn expression(sql: &str) -> Value {
    json!({ "sql": sql })
}

/// The SQL of a value that is an expression.
fn sql_of(value: &Value) -> Option<&str> {
    let fields = value.as_object().filter(|fields| fields.len() == 1)?;
    fields.get("sql")?.as_str()
}

/// A value of `[finish]` as an argument of `jsonb_build_object`.
pub(super) fn document(value: &Value) -> String {
    if let Some(sql) = sql_of(value) {
        return format!("({sql})");
    }
    match value {
        Value::Object(fields) => {
            let pairs = fields
                .iter()
                .map(|(key, field)| format!("{}, {}", literal(key), document(field)));
            format!(
                "jsonb_build_object({})",
                pairs.collect::<Vec<_>>().join(", ")
            )
        }
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(document).collect();
            format!("jsonb_build_array({})", items.join(", "))
        }
        Value::String(text) => match text.split_once('{') {
            Some(("", _)) => text.clone(),
            Some((prefix, placeholder)) => format!("{} || {{{placeholder}", literal(prefix)),
            None => literal(text),
        },
        Value::Null | Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

/// A document as a text in this encoding.
pub(super) fn encoded(encoding: Encoding, value: &Value) -> Value {
    let text = format!("{}::text", document(value));
    let bytes = format!("convert_to({text}, 'UTF8')");
    expression(&match encoding {
        Encoding::Json => text,
        // PostgreSQL breaks base64 into lines, which most decoders refuse.
        Encoding::Base64 => format!("replace(encode({bytes}, 'base64'), chr(10), '')"),
        Encoding::Bytes => bytes,
    })
}

/// The time this many seconds after `{now}`.
pub(super) fn time(form: TimeForm, offset: i64) -> Value {
    let rounded = UNITS.iter().find_map(|(unit, seconds)| {
        let count = (offset + seconds / 2).div_euclid(*seconds);
        ((offset - count * seconds).abs() <= ROUNDING).then_some((count, unit))
    });
    let instant = match rounded {
        Some((count, unit)) if count != 0 => format!("{{now}} + interval '{count} {unit}'"),
        Some(_) | None => "{now}".to_owned(),
    };
    match form {
        TimeForm::Zoned | TimeForm::Local if instant == "{now}" => instant.into(),
        TimeForm::Zoned | TimeForm::Local => expression(&instant),
        TimeForm::EpochSeconds => expression(&format!("extract(epoch FROM {instant})::bigint")),
        TimeForm::EpochMillis => {
            expression(&format!("(extract(epoch FROM {instant}) * 1000)::bigint"))
        }
    }
}

#[cfg(test)]
mod tests {
    use mapping::finish::Expression;

    use super::*;

    #[test]
    fn every_expression_is_one_that_finish_accepts() {
        let body = json!({"id": "{payment}", "it's": "a 'b'", "self": "/pay/{ref}", "tags": [true, 2], "at": time(TimeForm::EpochMillis, 0)});
        let values =
            [Encoding::Json, Encoding::Base64, Encoding::Bytes].map(|one| encoded(one, &body));
        for value in values.iter().chain(&[time(TimeForm::EpochSeconds, 900)]) {
            Expression::parse(sql_of(value).unwrap())
                .unwrap_or_else(|why| panic!("{value}: {why}"));
        }
    }

    #[test]
    fn an_offset_is_rounded_to_the_unit_that_a_person_would_write() {
        assert_eq!(time(TimeForm::Zoned, 3), json!("{now}"));
        assert_eq!(
            time(TimeForm::Zoned, 86_397),
            expression("{now} + interval '24 hours'")
        );
        assert_eq!(
            time(TimeForm::Local, 901),
            expression("{now} + interval '15 minutes'")
        );
    }
}
