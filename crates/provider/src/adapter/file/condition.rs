//! A condition as an adapter writes it: a table of pointers, and the values that they must have.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::adapter::condition::{ExpectedValue, JsonFieldCondition};
use crate::json::{Json, JsonPointer};

pub type WrittenCondition = BTreeMap<String, WrittenValue>;

#[derive(Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "must be a text, a whole number, true, false, or a list of them"
)]
#[schemars(title = "value or list")]
pub enum WrittenValue {
    Text(String),
    Number(i64),
    Truth(bool),
    Alternatives(Vec<WrittenValue>),
}

impl WrittenValue {
    fn alternatives(self) -> Vec<ExpectedValue> {
        vec![match self {
            Self::Alternatives(values) => {
                return values.into_iter().flat_map(Self::alternatives).collect();
            }
            Self::Number(number) => ExpectedValue::Value(Json::Number(number.to_string())),
            Self::Truth(truth) => ExpectedValue::Value(Json::Truth(truth)),
            Self::Text(text) => match (text.as_str(), text.strip_suffix('*')) {
                ("*", _) => ExpectedValue::Any,
                (">0", _) => ExpectedValue::Positive,
                ("<now", _) => ExpectedValue::Past,
                (_, Some(prefix)) => ExpectedValue::Prefix(prefix.to_owned()),
                (_, None) => ExpectedValue::Value(Json::Text(text)),
            },
        }]
    }
}

impl TryFrom<WrittenCondition> for JsonFieldCondition {
    type Error = String;

    fn try_from(written: WrittenCondition) -> Result<Self, String> {
        let mut fields = Vec::new();
        for (pointer, value) in written {
            fields.push((JsonPointer::parse(&pointer)?, value.alternatives()));
        }
        if fields.is_empty() || fields.iter().any(|(_, values)| values.is_empty()) {
            return Err(
                "a condition needs a field with a value, such as { \"/disputed\" = true }"
                    .to_owned(),
            );
        }
        Ok(Self(fields))
    }
}
