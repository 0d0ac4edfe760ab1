//! Parses the meaning of a charge's statuses, and the states that several fields determine
//! together.

use std::collections::BTreeMap;

use toml::de::DeValue;

use payments::evidence::ChargeStatusClass;

use super::{optional_text, parse_keyword};
use crate::adapter::MultiFieldStatusRule;
use crate::adapter::condition::{ExpectedValue, JsonFieldCondition};
use crate::declared::TomlSection;
use crate::json::{Json, JsonPointer};

const STATUS_CLASS_KEYWORDS: [(&str, ChargeStatusClass); 10] = [
    ("succeeded", ChargeStatusClass::Succeeded),
    ("authorised", ChargeStatusClass::Authorised),
    ("pending", ChargeStatusClass::Pending),
    ("open", ChargeStatusClass::Open),
    ("failed", ChargeStatusClass::Failed),
    ("reversed", ChargeStatusClass::Reversed),
    ("refunding", ChargeStatusClass::Refunding),
    ("disputed", ChargeStatusClass::Disputed),
    ("charged_back", ChargeStatusClass::ChargedBack),
    ("settled", ChargeStatusClass::Settled),
];

/// Parses which class, such as succeeded or pending, each provider status belongs to. A status may be in only one
/// class.
pub fn parse_status_classes(mut section: TomlSection<'_>) -> BTreeMap<String, ChargeStatusClass> {
    let mut words = BTreeMap::new();
    for (key, class) in STATUS_CLASS_KEYWORDS {
        let Some(listed) = section.read_string_list(key) else {
            continue;
        };
        let place = listed.span();
        for word in listed.into_inner() {
            if words.insert(word.clone(), class).is_some() {
                section.report_error(&place, format!("the status \"{word}\" is listed twice"));
            }
        }
    }
    section.report_unknown_keys();
    words
}

/// Parses one `[[state]]` of an adapter file: a status class, such as succeeded, and the conditions under which a
/// charge has it.
pub fn parse_multi_field_status_rule(mut section: TomlSection<'_>) -> Option<MultiFieldStatusRule> {
    section.require_key("class");
    let classes = [
        STATUS_CLASS_KEYWORDS.as_slice(),
        &[("unrecognised", ChargeStatusClass::Unrecognised)],
    ]
    .concat();
    let class = section.parse_string("class", |word| parse_keyword(word, &classes));
    section.require_key("when");
    let when = section.read_subtable("when").map(parse_condition);
    let label = optional_text(&mut section, "label");
    section.report_unknown_keys();
    Some(MultiFieldStatusRule {
        class: class?.into_inner(),
        when: when?,
        label,
    })
}

/// Parses a table of pointers and the values that they must have.
pub fn parse_condition(mut conditions: TomlSection<'_>) -> JsonFieldCondition {
    let mut when = Vec::new();
    for (at, listed) in conditions.read_remaining_values(
        "a text, a whole number, true, false, or a list of them",
        parse_expected_values,
    ) {
        match JsonPointer::parse(at.get_ref()) {
            Ok(pointer) => when.push((pointer, listed)),
            Err(why) => conditions.report_error(&at.span(), why),
        }
    }
    if when.is_empty() {
        conditions.report_error(
            &conditions.source_span(),
            "a condition needs a field, such as { \"/disputed\" = true }",
        );
    }
    JsonFieldCondition(when)
}

/// Parses one value, or a list of alternatives. `"*"` matches anything but null, `"T0*"` any text
/// that begins with `T0`, `">0"` any positive number, and `"<now"` any time in the past.
fn parse_expected_values(value: &DeValue<'_>) -> Option<Vec<ExpectedValue>> {
    match value {
        DeValue::String(text) if text == "*" => Some(vec![ExpectedValue::Any]),
        DeValue::String(text) if text == ">0" => Some(vec![ExpectedValue::Positive]),
        DeValue::String(text) if text == "<now" => Some(vec![ExpectedValue::Past]),
        DeValue::String(text) => Some(vec![match text.strip_suffix('*') {
            Some(prefix) => ExpectedValue::Prefix(prefix.to_owned()),
            None => ExpectedValue::Value(Json::Text(text.to_string())),
        }]),
        DeValue::Integer(number) => Some(vec![ExpectedValue::Value(Json::Number(
            number.as_str().to_owned(),
        ))]),
        DeValue::Boolean(truth) => Some(vec![ExpectedValue::Value(Json::Truth(*truth))]),
        DeValue::Array(items) if !items.is_empty() => {
            let read: Option<Vec<Vec<ExpectedValue>>> = items
                .iter()
                .map(|item| parse_expected_values(item.get_ref()))
                .collect();
            Some(read?.concat())
        }
        DeValue::Array(_) | DeValue::Float(_) | DeValue::Datetime(_) | DeValue::Table(_) => None,
    }
}
