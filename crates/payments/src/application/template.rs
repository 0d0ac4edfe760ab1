//! Texts with placeholders for the ids of an operation and its charge.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::evidence::Observed;
use crate::record::RecordDetail;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Template(pub Vec<Part>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Part {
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
    /// A column of the payment's row.
    Column(String),
}

const NAMED: &[(&str, Placeholder)] = &[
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
];

const COLUMN_PREFIX: &str = "payment.";

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{{{0}}} is not a valid placeholder here. Use one of {names} or payment.COLUMN", names = names())]
pub struct UnknownPlaceholder(String);

fn names() -> String {
    let names: Vec<&str> = NAMED.iter().map(|(name, _)| *name).collect();
    names.join(", ")
}

impl FromStr for Placeholder {
    type Err = UnknownPlaceholder;

    fn from_str(name: &str) -> Result<Self, UnknownPlaceholder> {
        if let Some(column) = name.strip_prefix(COLUMN_PREFIX)
            && !column.is_empty()
        {
            return Ok(Self::Column(column.to_owned()));
        }
        let known = NAMED.iter().find(|(known, _)| *known == name);
        known
            .map(|(_, placeholder)| placeholder.clone())
            .ok_or_else(|| UnknownPlaceholder(name.to_owned()))
    }
}

impl fmt::Display for Placeholder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Self::Column(column) = self {
            return write!(f, "{COLUMN_PREFIX}{column}");
        }
        let known = NAMED.iter().find(|(_, known)| known == self);
        f.write_str(known.map_or("", |(name, _)| name))
    }
}

/// The source of the placeholders' values.
#[derive(Debug, Clone, Copy)]
pub(super) struct Values<'a> {
    pub detail: &'a RecordDetail,
    pub charge: &'a Observed,
}

impl Values<'_> {
    fn get(self, placeholder: &Placeholder) -> Option<String> {
        let record = &self.detail.record;
        let facts = &self.detail.terms.step_facts;
        let order = || record.order.as_ref().map(ToString::to_string);
        let money = self.charge.money();
        let value = match placeholder {
            Placeholder::Ref => self.charge.provider_ref.to_string(),
            Placeholder::Event => self.charge.details.event.as_ref()?.found_id()?.to_owned(),
            Placeholder::Payment => record.payment.as_ref()?.to_string(),
            Placeholder::Order => order()?,
            Placeholder::OrderCode => facts.order_code.clone()?,
            Placeholder::AmountMajor => money.currency.exponent().map(|_| money.amount())?,
            Placeholder::AmountMinor => money.minor.to_string(),
            Placeholder::Currency => money.currency.code().to_owned(),
            Placeholder::Scope => record.id.scope.to_string(),
            Placeholder::Key => record.id.key.to_string(),
            Placeholder::Column(column) => facts.columns.get(column)?.clone()?,
        };
        Some(value).filter(|value| !value.is_empty())
    }
}

impl Template {
    /// The text itself, if it has no placeholder.
    pub fn constant(&self) -> Option<&str> {
        match self.0.as_slice() {
            [Part::Text(text)] => Some(text),
            _ => None,
        }
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|part| match part {
            Part::Value(Placeholder::Column(column)) => Some(column.as_str()),
            Part::Value(_) | Part::Text(_) => None,
        })
    }

    /// Fills in the text for a reader. A missing value is shown as such.
    pub(super) fn show(&self, values: Values<'_>) -> String {
        let shown = |part: &Part| match part {
            Part::Text(text) => text.clone(),
            Part::Value(name) => values
                .get(name)
                .unwrap_or_else(|| format!("<{name} not known>")),
        };
        self.0.iter().map(shown).collect()
    }

    /// Fills in the text, or returns the first placeholder without a value.
    pub(super) fn fill(&self, values: Values<'_>) -> Result<String, Placeholder> {
        let filled = |part: &Part| match part {
            Part::Text(text) => Ok(text.clone()),
            Part::Value(name) => values.get(name).ok_or_else(|| name.clone()),
        };
        self.0.iter().map(filled).collect()
    }
}
