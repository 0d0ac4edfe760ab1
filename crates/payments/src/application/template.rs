//! Texts with placeholders for the ids of an operation and its charge.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::evidence::ObservedCharge;
use crate::record::RecordDetail;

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
];

const COLUMN_PLACEHOLDER_PREFIX: &str = "payment.";

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{{{0}}} is not a valid placeholder here. Use one of {names} or payment.COLUMN", names = placeholder_names())]
pub struct UnknownPlaceholder(String);

fn placeholder_names() -> String {
    let names: Vec<&str> = PLACEHOLDERS_BY_NAME.iter().map(|(name, _)| *name).collect();
    names.join(", ")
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

/// The payment and the charge from which a template's placeholders get their values.
#[derive(Debug, Clone, Copy)]
pub(super) struct PlaceholderValues<'a> {
    pub detail: &'a RecordDetail,
    /// A retry has no charge.
    pub charge: Option<&'a ObservedCharge>,
}

impl PlaceholderValues<'_> {
    pub fn get(self, placeholder: &Placeholder) -> Option<String> {
        let record = &self.detail.record;
        let facts = &self.detail.terms.step_facts;
        let order = || record.order.as_ref().map(ToString::to_string);
        let money = self
            .charge
            .map(ObservedCharge::money)
            .or(record.money.clone());
        let value = match placeholder {
            Placeholder::Ref => self.charge?.provider_ref.to_string(),
            Placeholder::Event => self
                .charge?
                .details
                .event
                .as_ref()?
                .likeliest_id()?
                .to_owned(),
            Placeholder::Payment => record.payment.as_ref()?.to_string(),
            Placeholder::Order => order()?,
            Placeholder::OrderCode => facts.order_code.clone()?,
            Placeholder::AmountMajor => money
                .filter(|money| money.currency.exponent().is_some())?
                .format_amount(),
            Placeholder::AmountMinor => money?.minor.to_string(),
            Placeholder::Currency => money?.currency.code().to_owned(),
            Placeholder::Scope => record.id.scope.to_string(),
            Placeholder::Key => record.id.key.to_string(),
            Placeholder::Column(column) => facts.columns.get(column)?.clone()?,
        };
        Some(value).filter(|value| !value.is_empty())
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

    pub fn referenced_columns(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|part| match part {
            TemplatePart::Value(Placeholder::Column(column)) => Some(column.as_str()),
            TemplatePart::Value(_) | TemplatePart::Text(_) => None,
        })
    }

    /// Fills in the placeholders for display. A placeholder without a value is shown as not known.
    pub(super) fn fill_for_display(&self, values: PlaceholderValues<'_>) -> String {
        let shown = |part: &TemplatePart| match part {
            TemplatePart::Text(text) => text.clone(),
            TemplatePart::Value(name) => values
                .get(name)
                .unwrap_or_else(|| format!("<{name} not known>")),
        };
        self.0.iter().map(shown).collect()
    }

    /// Fills in the template's placeholders, or returns the first placeholder without a value.
    pub(super) fn fill_placeholders(
        &self,
        values: PlaceholderValues<'_>,
    ) -> Result<String, Placeholder> {
        let filled = |part: &TemplatePart| match part {
            TemplatePart::Text(text) => Ok(text.clone()),
            TemplatePart::Value(name) => values.get(name).ok_or_else(|| name.clone()),
        };
        self.0.iter().map(filled).collect()
    }
}
