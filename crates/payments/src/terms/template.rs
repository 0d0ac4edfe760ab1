//! Texts with placeholders for the ids of an operation and its charge.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Template(pub Vec<TemplatePart>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TemplatePart {
    Text(String),
    Value(Placeholder),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Placeholder {
    Ref,
    Event,
    Payment,
    Order,
    OrderCode,
    AmountMajor,
    AmountMinor,
    Currency,
    Scope,
    Key,
    /// `true` if the order waits for this payment alone, and otherwise `false`.
    EndsOrder,
    /// The placeholder stands for the value of this column in the payment's row.
    Column(String),
}

const PLACEHOLDERS_BY_NAME: &[(&str, Placeholder)] = &[
    ("ref", Placeholder::Ref),
    ("event", Placeholder::Event),
    ("payment", Placeholder::Payment),
    ("order", Placeholder::Order),
    ("order_code", Placeholder::OrderCode),
    ("amount_major", Placeholder::AmountMajor),
    ("amount_minor", Placeholder::AmountMinor),
    ("currency", Placeholder::Currency),
    ("scope", Placeholder::Scope),
    ("key", Placeholder::Key),
    ("ends_order", Placeholder::EndsOrder),
];

const COLUMN_PLACEHOLDER_PREFIX: &str = "payment.";

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{{{0}}} is not a valid placeholder here. Use one of {names} or payment.COLUMN", names = placeholder_names())]
pub struct UnknownPlaceholder(String);

fn placeholder_names() -> String {
    let names: Vec<&str> = PLACEHOLDERS_BY_NAME.iter().map(|(name, _)| *name).collect();
    names.join(", ")
}

impl Placeholder {
    pub fn column(&self) -> Option<&str> {
        let Self::Column(column) = self else {
            return None;
        };
        Some(column)
    }

    /// Whether it has a value only if the operation has a record or a payment.
    pub fn needs_row(&self) -> bool {
        matches!(
            self,
            Self::Payment | Self::Scope | Self::Key | Self::Column(_)
        )
    }
}

impl FromStr for Placeholder {
    type Err = UnknownPlaceholder;

    fn from_str(name: &str) -> Result<Self, UnknownPlaceholder> {
        if let Some(column) = name.strip_prefix(COLUMN_PLACEHOLDER_PREFIX)
            && !column.is_empty()
        {
            return Ok(Self::Column(column.to_owned()));
        }
        let known = PLACEHOLDERS_BY_NAME
            .iter()
            .find(|(known, _)| *known == name);
        known
            .map(|(_, placeholder)| placeholder.clone())
            .ok_or_else(|| UnknownPlaceholder(name.to_owned()))
    }
}

impl fmt::Display for Placeholder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Self::Column(column) = self {
            return write!(f, "{COLUMN_PLACEHOLDER_PREFIX}{column}");
        }
        let known = PLACEHOLDERS_BY_NAME.iter().find(|(_, known)| known == self);
        f.write_str(known.map_or("", |(name, _)| name))
    }
}

impl Template {
    /// Returns the template's text, if the template has no placeholder.
    pub fn as_literal_text(&self) -> Option<&str> {
        match self.0.as_slice() {
            [TemplatePart::Text(text)] => Some(text),
            _ => None,
        }
    }

    pub fn placeholders(&self) -> impl Iterator<Item = &Placeholder> {
        self.0.iter().filter_map(|part| match part {
            TemplatePart::Value(placeholder) => Some(placeholder),
            TemplatePart::Text(_) => None,
        })
    }
}
