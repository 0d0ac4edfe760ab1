//! The forms in which people write values in a configuration or an adapter. Stored data has other forms, so a field
//! names its form with `#[serde(with = "…")]`.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer, StrDeserializer};
use serde::{Deserialize, Deserializer, Serializer, de, ser};

use crate::environment::LiveOrTestMode;
use crate::time::Seconds;

/// Parses a duration such as "5m" or "1h 30m". A capital M is refused, because it was almost certainly meant as minutes.
pub fn parse_duration(text: &str) -> Result<Seconds, String> {
    let length = parse_duration_with_months(text)?;
    if text
        .split(|c: char| !c.is_alphabetic())
        .any(|unit| unit == "M")
    {
        let why = "must not use a capital M, which would mean months. Write \"m\" for minutes, or give the time in days";
        return Err(why.to_owned());
    }
    Ok(length)
}

/// Parses a duration that may be as long as months. "1M" is one month of 30.44 days.
pub fn parse_duration_with_months(text: &str) -> Result<Seconds, String> {
    let hint = "must be a duration such as \"90s\", \"5m\" or \"24h\"";
    let length = humantime::parse_duration(text).map_err(|_| hint)?;
    if length.subsec_nanos() != 0 {
        return Err(format!("{hint}, in whole seconds"));
    }
    Ok(Seconds(length.as_secs()))
}

/// The form of a field of `Seconds` or `Option<Seconds>`.
#[derive(JsonSchema)]
#[schemars(with = "String", title = "duration", extend("pattern" = "^ *[0-9][0-9A-Za-z. ]*$"))]
pub struct Duration;

impl Duration {
    pub fn deserialize<'de, D: Deserializer<'de>, T: From<Seconds>>(
        from: D,
    ) -> Result<T, D::Error> {
        parsed(from, parse_duration).map(T::from)
    }

    /// Writes a default into a JSON Schema. After an error, the schema has none.
    pub fn serialize<S: Serializer>(
        length: &(impl Copy + Into<Option<Seconds>>),
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.serialize_str(&match (*length).into() {
            None => return Err(ser::Error::custom("there is no default")),
            Some(Seconds(seconds)) if seconds == 0 || seconds % 60 != 0 => format!("{seconds}s"),
            Some(Seconds(seconds)) if seconds % 3_600 != 0 => format!("{}m", seconds / 60),
            Some(Seconds(seconds)) => format!("{}h", seconds / 3_600),
        })
    }
}

/// Reads a duration that may sensibly be a month or more.
pub fn long_duration<'de, D: Deserializer<'de>, T: From<Seconds>>(from: D) -> Result<T, D::Error> {
    parsed(from, parse_duration_with_months).map(T::from)
}

fn parsed<'de, D: Deserializer<'de>, T>(
    from: D,
    parse: fn(&str) -> Result<T, String>,
) -> Result<T, D::Error> {
    parse(&String::deserialize(from)?).map_err(de::Error::custom)
}

/// The form of a `LiveOrTestMode`, which is stored as a boolean.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    Live,
    Test,
}

pub fn mode<'de, D: Deserializer<'de>>(from: D) -> Result<Option<LiveOrTestMode>, D::Error> {
    Ok(Some(match Mode::deserialize(from)? {
        Mode::Live => LiveOrTestMode::Live,
        Mode::Test => LiveOrTestMode::Test,
    }))
}

/// A list, which may be written as its only item. An untagged enum would hide a mistake inside an item.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OneOrMore<T>(pub Vec<T>);

pub fn one_or_more<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    from.deserialize_any(OneOrMore::default())
}

impl<T> Default for OneOrMore<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for OneOrMore<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        one_or_more(from).map(Self)
    }
}

impl<'de, T: Deserialize<'de>> de::Visitor<'de> for OneOrMore<T> {
    type Value = Vec<T>;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("a string, a table or a list")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Vec<T>, E> {
        Ok(vec![T::deserialize(StrDeserializer::<E>::new(text))?])
    }

    fn visit_map<A: de::MapAccess<'de>>(self, table: A) -> Result<Vec<T>, A::Error> {
        Ok(vec![T::deserialize(MapAccessDeserializer::new(table))?])
    }

    fn visit_seq<A: de::SeqAccess<'de>>(self, list: A) -> Result<Vec<T>, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list))
    }
}

impl<T: JsonSchema> JsonSchema for OneOrMore<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("OneOrMore{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({ "anyOf": [generator.subschema_for::<T>(), generator.subschema_for::<Vec<T>>()] })
    }
}
