//! A JSON tree that keeps numbers as text and rejects duplicate keys.
//!
//! Usual parsers turn `12.30` into a float and let the last of two equal keys win. Neither is safe
//! for amounts of money.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Error as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// The maximum nesting depth. Real responses stay below ten.
const MAX_NESTING_DEPTH: usize = 32;

const METADATA_FIELD: &str = "metadata";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Json {
    Null,
    Truth(bool),
    /// A number, digit by digit as it was sent.
    Number(String),
    Text(String),
    List(Vec<Json>),
    /// An object with unique keys.
    Object(BTreeMap<String, Json>),
}

impl Json {
    /// Parses a complete JSON document, such as the body of a provider's response.
    pub fn parse(text: &str) -> Result<Self, String> {
        let raw: &RawValue =
            serde_json::from_str(text).map_err(|error| describe_parse_error(&error))?;
        Self::from_raw_value(raw, 0)
    }

    fn from_raw_value(raw: &RawValue, depth: usize) -> Result<Self, String> {
        if depth > MAX_NESTING_DEPTH {
            return Err(format!("nested deeper than {MAX_NESTING_DEPTH} levels"));
        }
        let text = raw.get();
        let below = depth.saturating_add(1);
        match text.bytes().next() {
            Some(b'{') => {
                let JsonMembersWithUniqueKeys(members) =
                    serde_json::from_str(text).map_err(|e| describe_parse_error(&e))?;
                let object: Result<_, String> = members
                    .into_iter()
                    .map(|(key, value)| Ok((key, Self::from_raw_value(value, below)?)))
                    .collect();
                object.map(Self::Object)
            }
            Some(b'[') => {
                let items: Vec<&RawValue> =
                    serde_json::from_str(text).map_err(|e| describe_parse_error(&e))?;
                let list: Result<_, String> = items
                    .into_iter()
                    .map(|item| Self::from_raw_value(item, below))
                    .collect();
                list.map(Self::List)
            }
            Some(b'"') => serde_json::from_str(text)
                .map(Self::Text)
                .map_err(|error| describe_parse_error(&error)),
            Some(b't' | b'f') => Ok(Self::Truth(text == "true")),
            Some(b'n') => Ok(Self::Null),
            Some(_) => Ok(Self::Number(text.to_owned())),
            None => Err("empty".to_owned()),
        }
    }

    /// The value at a JSON pointer (RFC 6901). `null` counts as absent.
    pub(crate) fn value_at(&self, pointer: &JsonPointer) -> Option<&Self> {
        let mut here = self;
        for step in &pointer.0 {
            here = match here {
                Self::Object(members) => members.get(step)?,
                Self::List(items) => items.get(step.parse::<usize>().ok()?)?,
                Self::Null | Self::Truth(_) | Self::Number(_) | Self::Text(_) => return None,
            };
        }
        (here != &Self::Null).then_some(here)
    }

    /// Every value at a JSON pointer in which `*` stands for each item of a list.
    pub(crate) fn all_values_at(&self, pointer: &JsonPointer) -> Vec<&Self> {
        let mut here = vec![self];
        for step in &pointer.0 {
            here = here
                .into_iter()
                .flat_map(|value| match value {
                    Self::List(items) if step == "*" => items.iter().collect(),
                    Self::List(_)
                    | Self::Object(_)
                    | Self::Null
                    | Self::Truth(_)
                    | Self::Number(_)
                    | Self::Text(_) => value
                        .value_at(&JsonPointer(vec![step.clone()]))
                        .into_iter()
                        .collect::<Vec<_>>(),
                })
                .collect();
        }
        here.retain(|value| **value != Self::Null);
        here
    }

    /// The text of a string or a number.
    pub fn scalar_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) | Self::Number(text) => Some(text),
            Self::Null | Self::Truth(_) | Self::List(_) | Self::Object(_) => None,
        }
    }

    /// The text of an object's member that is a string or a number.
    pub(crate) fn member_text(&self, name: &str) -> Option<&str> {
        self.value_at(&JsonPointer(vec![name.to_owned()]))?
            .scalar_text()
    }

    /// Sets a member of an object. Any other value is returned unchanged.
    #[must_use]
    pub(crate) fn with_object_member(mut self, name: &str, value: Self) -> Self {
        if let Self::Object(members) = &mut self {
            members.insert(name.to_owned(), value);
        }
        self
    }

    /// Returns the value's type, for messages.
    pub(crate) fn type_description(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Truth(_) => "true or false",
            Self::Number(_) => "a number",
            Self::Text(_) => "a string",
            Self::List(_) => "a list",
            Self::Object(_) => "an object",
        }
    }
}

/// Describes a parse error without quoting the input.
fn describe_parse_error(error: &serde_json::Error) -> String {
    if error.is_data() {
        error.to_string()
    } else {
        format!("line {} column {}", error.line(), error.column())
    }
}

/// The members of an object, in order, every key once.
struct JsonMembersWithUniqueKeys<'a>(BTreeMap<String, &'a RawValue>);

impl<'de: 'a, 'a> Deserialize<'de> for JsonMembersWithUniqueKeys<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;
        impl<'de> Visitor<'de> for Reader {
            type Value = JsonMembersWithUniqueKeys<'de>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut members = BTreeMap::new();
                while let Some((key, value)) = map.next_entry::<String, &RawValue>()? {
                    if members.insert(key, value).is_some() {
                        return Err(A::Error::custom("an object has the same key twice"));
                    }
                }
                Ok(JsonMembersWithUniqueKeys(members))
            }
        }
        deserializer.deserialize_map(Reader)
    }
}

/// A parsed JSON pointer.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(try_from = "String")]
#[schemars(with = "String", title = "pointer")]
pub struct JsonPointer(Vec<String>);

impl TryFrom<String> for JsonPointer {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text)
    }
}

impl JsonPointer {
    /// Parses a JSON pointer such as `/data/0/id`.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.is_empty() {
            return Ok(Self(Vec::new()));
        }
        let Some(rest) = text.strip_prefix('/') else {
            return Err("a JSON pointer starts with /, such as \"/error/code\"".to_owned());
        };
        Ok(Self(
            rest.split('/')
                .map(|step| step.replace("~1", "/").replace("~0", "~"))
                .collect(),
        ))
    }

    /// Parses a dotted field name such as `metadata.code`. A metadata name may contain dots itself, so a name under
    /// `metadata` is split only at the first dot.
    pub(crate) fn from_dotted(field: &str) -> Self {
        match field.split_once('.') {
            Some((METADATA_FIELD, name)) => Self(vec![METADATA_FIELD.to_owned(), name.to_owned()]),
            Some(_) | None => Self(field.split('.').map(str::to_owned).collect()),
        }
    }

    /// Splits the pointer into the parts before and after its first `*`, if it has one.
    pub(crate) fn split_at_wildcard(&self) -> (Self, Option<Self>) {
        let mut parts = self.0.splitn(2, |step| step == "*");
        let outer = Self(parts.next().unwrap_or_default().to_vec());
        (outer, parts.next().map(|inner| Self(inner.to_vec())))
    }

    /// Whether the first segment of this JSON pointer is `name`.
    pub(crate) fn starts_with_member(&self, name: &str) -> bool {
        self.0.first().is_some_and(|first| first == name)
    }

    /// Returns the pointer to another member of the same object.
    pub fn sibling(&self, name: &str) -> Self {
        let parents = self.0.split_last().map_or_default(|(_, parents)| parents);
        Self([parents, &[name.to_owned()]].concat())
    }

    pub fn dotted_path(&self) -> String {
        self.0.join(".")
    }

    /// Returns the metadata key, if this pointer refers to one entry of a provider object's metadata.
    pub fn metadata_key(&self) -> Option<&str> {
        match self.0.as_slice() {
            [parent, name] if parent == METADATA_FIELD => Some(name),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_numbers_keep_their_original_text() {
        let json = Json::parse(r#" {"amount": 12.30, "list": [1, "x", null, true]} "#).unwrap();
        let at = |pointer: &str| {
            json.value_at(&JsonPointer::parse(pointer).unwrap())
                .cloned()
        };
        assert_eq!(at("/amount"), Some(Json::Number("12.30".to_owned())));
        assert_eq!(at("/list/1"), Some(Json::Text("x".to_owned())));
        assert_eq!(at("/list/2"), None, "null is absent");
        assert_eq!(at("/list/9"), None);
        assert_eq!(at("/amount/x"), None);
    }

    #[test]
    fn duplicate_json_key_is_rejected_at_any_depth() {
        assert!(Json::parse(r#"{"a":{"status":"failed","status":"succeeded"}}"#).is_err());
        assert!(
            Json::parse(r#"{"a":1,"\u0061":2}"#).is_err(),
            "also when spelled differently"
        );
    }

    #[test]
    fn deeply_nested_or_malformed_json_is_rejected() {
        let deep = format!("{}1{}", "[".repeat(60), "]".repeat(60));
        assert!(Json::parse(&deep).is_err());
        for bad in ["", "{", "{}x", "nul", "\"\\ud800\"", "01"] {
            assert!(Json::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn json_pointers_follow_rfc_6901() {
        let json = Json::parse(r#"{"a/b":{"~":1}}"#).unwrap();
        assert!(
            json.value_at(&JsonPointer::parse("/a~1b/~0").unwrap())
                .is_some()
        );
        assert!(JsonPointer::parse("a").is_err());
    }

    #[test]
    fn pointer_wildcard_matches_every_array_item() {
        let json = Json::parse(
            r#"{"refunds":{"data":[{"status":"succeeded"},{"status":null},{"status":"pending"}]}}"#,
        );
        let json = json.unwrap();
        let all = |pointer: &str| {
            json.all_values_at(&JsonPointer::parse(pointer).unwrap())
                .len()
        };
        assert_eq!(all("/refunds/data/*/status"), 2, "null is absent");
        assert_eq!(all("/refunds/data/2/status"), 1);
        assert_eq!(all("/refunds/*/status"), 0, "an object is no list");
    }

    proptest::proptest! {
        #[test]
        fn parser_accepts_only_what_serde_json_accepts(text in r#"[\[\]{}:,"a-c0-9.\-eE \\ntrufls]{0,40}"#) {
            let usual = serde_json::from_str::<serde_json::Value>(&text);
            if Json::parse(&text).is_ok() {
                proptest::prop_assert!(usual.is_ok(), "{}", text);
            }
        }
    }
}
