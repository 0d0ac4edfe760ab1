//! Conditions on the fields of a response, as an adapter writes them in `when`.

use crate::clock;
use crate::json::{Json, JsonPointer};
use crate::time::parse_json_time;

/// A condition on a JSON response. It holds if the field at every pointer has one of the values listed for it.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(try_from = "crate::adapter::file::WrittenCondition")]
#[schemars(with = "crate::adapter::file::WrittenCondition", extend("propertyNames" = { "title": "POINTER" }))]
pub struct JsonFieldCondition(pub Vec<(JsonPointer, Vec<ExpectedValue>)>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExpectedValue {
    /// Matches any value but null.
    Any,
    /// Matches a number above zero, including one that is written as a JSON string.
    Positive,
    /// The field has to hold a time in the past.
    Past,
    /// A string that begins with this text.
    Prefix(String),
    /// The field has to equal this string, number or boolean.
    Value(Json),
}

impl JsonFieldCondition {
    pub fn holds(&self, json: &Json) -> bool {
        self.0.iter().all(|(at, listed)| {
            let mut values = json.all_values_at(at).into_iter();
            values.any(|found| listed.iter().any(|wanted| wanted.matches(found)))
        })
    }
}

impl ExpectedValue {
    fn matches(&self, found: &Json) -> bool {
        match self {
            Self::Any => true,
            Self::Positive => found.scalar_text().is_some_and(|text| {
                text.bytes().all(|b| b.is_ascii_digit() || b == b'.')
                    && text.bytes().any(|b| matches!(b, b'1'..=b'9'))
            }),
            Self::Past => parse_json_time(found, None).is_some_and(|at| at < clock::now()),
            Self::Prefix(prefix) => found
                .scalar_text()
                .is_some_and(|text| text.starts_with(prefix)),
            Self::Value(value) => value == found,
        }
    }
}
