//! The values of `[finish]`: constants, texts with placeholders, expressions, and JSON documents of them.

use std::collections::BTreeMap;
use std::str::FromStr;

use super::Expression;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfiguredValue {
    Text(Vec<TemplatePiece<Placeholder>>),
    /// A number or a boolean, held as its JSON text.
    Scalar(String),
    List(Vec<ConfiguredValue>),
    Object(BTreeMap<String, ConfiguredValue>),
    Sql(Expression),
    /// The column is set to its old value plus one. This is used only for a mapped version column.
    Increment,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TemplatePiece<P> {
    Literal(String),
    Placeholder(P),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Placeholder {
    /// A placeholder with one of the predefined names, such as `ref` or `amount`.
    Named(&'static str),
    /// A column of the idempotency record, with its value from before the `[finish]` step.
    Record(String),
    /// The placeholder stands for a column of the payment row. Its value is the one from before the `[finish]` step, or
    /// the one with which the row was inserted.
    Payment(String),
}

/// The placeholder names that a team may use in `[finish]`.
const PLACEHOLDER_NAMES: &[&str] = &[
    "ref",
    "amount",
    "amount_minor",
    "currency",
    "currency_lower",
    "order",
    "scope",
    "key",
    "reason",
    "payment",
    "provider",
    "now",
    "until",
    "found_ref",
    "charge_id",
    "card_brand",
    "card_last4",
    "actor",
    "attempt",
    "outcome",
    "ends_order",
    "uuid",
    "null",
];

/// Splits a text at its placeholders. `{{` and `}}` stand for braces.
///
/// # Errors
/// A brace that is not closed or not opened.
pub(crate) fn split_template(text: &str) -> Result<Vec<TemplatePiece<String>>, String> {
    let mut pieces = Vec::new();
    let mut plain = String::new();
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '{' | '}' if letters.next_if_eq(&letter).is_some() => plain.push(letter),
            '{' => {
                let name: String =
                    std::iter::from_fn(|| letters.next_if(|next| !['{', '}'].contains(next)))
                        .collect();
                if letters.next() != Some('}') {
                    return Err("a { is not closed. Write {{ for a literal brace".to_owned());
                }
                pieces.extend(
                    (!plain.is_empty()).then(|| TemplatePiece::Literal(std::mem::take(&mut plain))),
                );
                pieces.push(TemplatePiece::Placeholder(name));
            }
            '}' => {
                return Err("a } has no opening brace. Write }} for a literal brace".to_owned());
            }
            _ => plain.push(letter),
        }
    }
    pieces.extend((!plain.is_empty()).then_some(TemplatePiece::Literal(plain)));
    Ok(pieces)
}

impl Placeholder {
    /// Whether it has a value only if the operation has a record or a payment.
    pub(super) fn needs_row(&self) -> bool {
        matches!(
            self,
            Self::Named("payment" | "scope" | "key") | Self::Record(_) | Self::Payment(_)
        )
    }
}

impl FromStr for Placeholder {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        if let Some(column) = name.strip_prefix("record.") {
            return Ok(Self::Record(column.to_owned()));
        }
        if let Some(column) = name.strip_prefix("payment.") {
            return Ok(Self::Payment(column.to_owned()));
        }
        let known = PLACEHOLDER_NAMES.iter().find(|known| **known == name).ok_or_else(|| {
            format!(
                "unknown placeholder {{{name}}}. Use one of {}, record.COLUMN or payment.COLUMN. To \
                 compute a value, write SQL, such as {{ sql = \"{{now}} + interval '7 days'\" }}",
                PLACEHOLDER_NAMES.join(", ")
            )
        })?;
        Ok(Self::Named(known))
    }
}

impl ConfiguredValue {
    /// A text in which placeholders may stand.
    ///
    /// # Errors
    /// A placeholder that does not exist, or a stray brace.
    pub fn parse_template(text: &str) -> Result<Self, String> {
        let parsed = split_template(text)?.into_iter().map(|piece| match piece {
            TemplatePiece::Literal(text) => Ok(TemplatePiece::Literal(text)),
            TemplatePiece::Placeholder(name) => name.parse().map(TemplatePiece::Placeholder),
        });
        parsed.collect::<Result<_, _>>().map(Self::Text)
    }

    pub(super) fn from_placeholder(name: &'static str) -> Self {
        Self::Text(vec![TemplatePiece::Placeholder(Placeholder::Named(name))])
    }

    /// Returns the value as text if it is a string or a number without placeholders.
    pub(crate) fn as_constant(&self) -> Option<&str> {
        match self {
            Self::Scalar(text) => Some(text),
            Self::Text(pieces) => match pieces.as_slice() {
                [] => Some(""),
                [TemplatePiece::Literal(text)] => Some(text),
                _ => None,
            },
            Self::List(_) | Self::Object(_) | Self::Sql(_) | Self::Increment => None,
        }
    }

    /// Returns every placeholder in the value, at any depth.
    pub(super) fn placeholders(&self) -> Vec<&Placeholder> {
        match self {
            Self::Text(pieces) => {
                let placeholders = pieces.iter().filter_map(|piece| match piece {
                    TemplatePiece::Placeholder(placeholder) => Some(placeholder),
                    TemplatePiece::Literal(_) => None,
                });
                placeholders.collect()
            }
            Self::Sql(expression) => expression.placeholders().collect(),
            Self::Scalar(_) | Self::Increment => Vec::new(),
            Self::List(items) => items.iter().flat_map(Self::placeholders).collect(),
            Self::Object(fields) => fields.values().flat_map(Self::placeholders).collect(),
        }
    }

    /// Returns every SQL expression in the value, at any depth.
    pub(super) fn expressions(&self) -> Vec<&Expression> {
        match self {
            Self::Sql(expression) => vec![expression],
            Self::Text(_) | Self::Scalar(_) | Self::Increment => Vec::new(),
            Self::List(items) => items.iter().flat_map(Self::expressions).collect(),
            Self::Object(fields) => fields.values().flat_map(Self::expressions).collect(),
        }
    }

    /// Returns the path of JSON keys to the field whose whole value is this placeholder.
    pub(super) fn json_path_to_placeholder(&self, name: &'static str) -> Option<Vec<&str>> {
        let Self::Object(fields) = self else {
            return None;
        };
        fields.iter().find_map(|(key, field)| {
            let inner = (*field == Self::from_placeholder(name)).then(Vec::new);
            let mut path = inner.or_else(|| field.json_path_to_placeholder(name))?;
            path.insert(0, key);
            Some(path)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn template_treats_double_braces_as_text_and_single_as_placeholder() {
        let expected = [
            TemplatePiece::Literal("{a}:".to_owned()),
            TemplatePiece::Placeholder("key".to_owned()),
        ];
        assert_eq!(split_template("{{a}}:{key}").unwrap(), expected);
        for wrong in ["{key", "key}", "{a{b}"] {
            assert!(split_template(wrong).is_err(), "{wrong}");
        }
        assert!(
            ConfiguredValue::parse_template("{charge}")
                .unwrap_err()
                .contains("Use one of ref, amount")
        );
    }
}
