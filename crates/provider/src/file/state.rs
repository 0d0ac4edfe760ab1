//! Parses the meaning of a charge's statuses, and the states that several fields determine
//! together.

use std::collections::BTreeMap;

use toml::de::DeValue;

use payments::evidence::Class;

use super::super::adapter::CompoundState;
use super::super::condition::{Condition, ExpectedValue};
use super::super::declared::Section;
use super::super::json::{Json, Pointer};
use super::{one_of, optional_text};

const CLASSES: [(&str, Class); 9] = [
    ("succeeded", Class::Succeeded),
    ("authorised", Class::Authorised),
    ("pending", Class::Pending),
    ("open", Class::Open),
    ("failed", Class::Failed),
    ("reversed", Class::Reversed),
    ("refunding", Class::Refunding),
    ("disputed", Class::Disputed),
    ("charged_back", Class::ChargedBack),
];

/// Parses the class of each status. A status may be in only one class.
pub fn status_classes(mut section: Section<'_>) -> BTreeMap<String, Class> {
    let mut words = BTreeMap::new();
    for (key, class) in CLASSES {
        let Some(listed) = section.texts(key) else {
            continue;
        };
        let place = listed.span();
        for word in listed.into_inner() {
            if words.insert(word.clone(), class).is_some() {
                section.wrong(&place, format!("the status \"{word}\" is listed twice"));
            }
        }
    }
    section.close();
    words
}

/// Parses one `[[state]]`, which has a class and the conditions for it.
pub fn read(mut section: Section<'_>) -> Option<CompoundState> {
    section.require("class");
    let classes = [CLASSES.as_slice(), &[("unrecognised", Class::Unrecognised)]].concat();
    let class = section.parsed("class", |word| one_of(word, &classes));
    section.require("when");
    let when = section.section("when").map(condition);
    let label = optional_text(&mut section, "label");
    section.close();
    Some(CompoundState {
        class: class?.into_inner(),
        when: when?,
        label,
    })
}

/// Parses a table of pointers and the values that they must have.
pub fn condition(mut conditions: Section<'_>) -> Condition {
    let mut when = Vec::new();
    for (at, listed) in conditions.rest(
        "a text, a whole number, true, false, or a list of them",
        wanted,
    ) {
        match Pointer::parse(at.get_ref()) {
            Ok(pointer) => when.push((pointer, listed)),
            Err(why) => conditions.wrong(&at.span(), why),
        }
    }
    if when.is_empty() {
        conditions.wrong(
            &conditions.place(),
            "a condition needs a field, such as { \"/disputed\" = true }",
        );
    }
    Condition(when)
}

/// Parses one value, or a list of alternatives. `"*"` matches anything but null, `"T0*"` any text
/// that begins with `T0`, `">0"` any positive number, and `"<now"` any time in the past.
fn wanted(value: &DeValue<'_>) -> Option<Vec<ExpectedValue>> {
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
            let read: Option<Vec<Vec<ExpectedValue>>> =
                items.iter().map(|item| wanted(item.get_ref())).collect();
            Some(read?.concat())
        }
        DeValue::Array(_) | DeValue::Float(_) | DeValue::Datetime(_) | DeValue::Table(_) => None,
    }
}
