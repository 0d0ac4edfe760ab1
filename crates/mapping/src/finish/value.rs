//! The values of `[finish]`: constants, texts with placeholders, expressions, and JSON documents of them.

use std::collections::BTreeMap;
use std::str::FromStr;

use super::Expression;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    Text(Vec<Piece<Placeholder>>),
    /// A number or a boolean, as JSON writes it.
    Scalar(String),
    List(Vec<Value>),
    Object(BTreeMap<String, Value>),
    Sql(Expression),
    /// The column's old value plus one. Only a mapped version column has it.
    Increment,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Piece<P> {
    Literal(String),
    Placeholder(P),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Placeholder {
    /// One of `NAMES`.
    Named(&'static str),
    /// A column of the record, as it was before the step.
    Record(String),
    /// A column of the payment, as it was before the step or as it was inserted.
    Payment(String),
}

/// The placeholders that a team may write.
const NAMES: &[&str] = &[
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
    "actor",
    "attempt",
    "outcome",
    "uuid",
    "null",
];

/// Splits a text at its placeholders. `{{` and `}}` stand for braces.
///
/// # Errors
/// A brace that is not closed or not opened.
pub fn pieces(text: &str) -> Result<Vec<Piece<String>>, String> {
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
                    (!plain.is_empty()).then(|| Piece::Literal(std::mem::take(&mut plain))),
                );
                pieces.push(Piece::Placeholder(name));
            }
            '}' => {
                return Err("a } has no opening brace. Write }} for a literal brace".to_owned());
            }
            _ => plain.push(letter),
        }
    }
    pieces.extend((!plain.is_empty()).then_some(Piece::Literal(plain)));
    Ok(pieces)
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
        let known = NAMES.iter().find(|known| **known == name).ok_or_else(|| {
            format!(
                "unknown placeholder {{{name}}}. Use one of {}, record.COLUMN or payment.COLUMN. To \
                 compute a value, write SQL, such as {{ sql = \"{{now}} + interval '7 days'\" }}",
                NAMES.join(", ")
            )
        })?;
        Ok(Self::Named(known))
    }
}

impl Value {
    /// A text in which placeholders may stand.
    ///
    /// # Errors
    /// A placeholder that does not exist, or a stray brace.
    pub fn text(text: &str) -> Result<Self, String> {
        let parsed = pieces(text)?.into_iter().map(|piece| match piece {
            Piece::Literal(text) => Ok(Piece::Literal(text)),
            Piece::Placeholder(name) => name.parse().map(Piece::Placeholder),
        });
        parsed.collect::<Result<_, _>>().map(Self::Text)
    }

    pub(super) fn named(name: &'static str) -> Self {
        Self::Text(vec![Piece::Placeholder(Placeholder::Named(name))])
    }

    /// The value itself, when it is a text or a number without placeholders.
    pub(crate) fn constant(&self) -> Option<&str> {
        match self {
            Self::Scalar(text) => Some(text),
            Self::Text(pieces) => match pieces.as_slice() {
                [] => Some(""),
                [Piece::Literal(text)] => Some(text),
                _ => None,
            },
            Self::List(_) | Self::Object(_) | Self::Sql(_) | Self::Increment => None,
        }
    }

    /// Every placeholder in it, at any depth.
    pub(super) fn placeholders(&self) -> Vec<&Placeholder> {
        match self {
            Self::Text(pieces) => {
                let placeholders = pieces.iter().filter_map(|piece| match piece {
                    Piece::Placeholder(placeholder) => Some(placeholder),
                    Piece::Literal(_) => None,
                });
                placeholders.collect()
            }
            Self::Sql(expression) => expression.placeholders().collect(),
            Self::Scalar(_) | Self::Increment => Vec::new(),
            Self::List(items) => items.iter().flat_map(Self::placeholders).collect(),
            Self::Object(fields) => fields.values().flat_map(Self::placeholders).collect(),
        }
    }

    /// Every expression in it, at any depth.
    pub(super) fn expressions(&self) -> Vec<&Expression> {
        match self {
            Self::Sql(expression) => vec![expression],
            Self::Text(_) | Self::Scalar(_) | Self::Increment => Vec::new(),
            Self::List(items) => items.iter().flat_map(Self::expressions).collect(),
            Self::Object(fields) => fields.values().flat_map(Self::expressions).collect(),
        }
    }

    /// The keys that lead to a field of a document whose whole value is this placeholder.
    pub(super) fn path_to(&self, name: &'static str) -> Option<Vec<&str>> {
        let Self::Object(fields) = self else {
            return None;
        };
        fields.iter().find_map(|(key, field)| {
            let inner = (*field == Self::named(name)).then(Vec::new);
            let mut path = inner.or_else(|| field.path_to(name))?;
            path.insert(0, key);
            Some(path)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn doubled_braces_are_text_and_single_ones_are_placeholders() {
        let expected = [
            Piece::Literal("{a}:".to_owned()),
            Piece::Placeholder("key".to_owned()),
        ];
        assert_eq!(pieces("{{a}}:{key}").unwrap(), expected);
        for wrong in ["{key", "key}", "{a{b}"] {
            assert!(pieces(wrong).is_err(), "{wrong}");
        }
        assert!(
            Value::text("{charge}")
                .unwrap_err()
                .contains("Use one of ref, amount")
        );
    }
}
