//! The response that a client got, formatted for the table.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;

/// The result of a client's request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientResponse {
    /// The service responded.
    Answer {
        code: u16,
        /// The body; null when there was none, or nothing in it.
        body: Value,
    },
    /// The client timed out.
    GaveUp,
    Nothing,
}

impl ClientResponse {
    /// Returns the provider's charge id from the response.
    pub fn charge(&self) -> Option<&str> {
        self.field("charge_id")
            .or_else(|| self.field("id"))
            .and_then(Value::as_str)
    }

    /// Formats the response together with its amount.
    pub(super) fn with_amount(&self) -> String {
        match self.field("amount") {
            Some(amount) => format!("{self} with amount {amount}"),
            None => self.to_string(),
        }
    }

    fn field(&self, name: &str) -> Option<&Value> {
        match self {
            Self::Answer { body, .. } => body.get(name),
            Self::GaveUp | Self::Nothing => None,
        }
    }
}

impl fmt::Display for ClientResponse {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Answer {
                code,
                body: Value::Null,
            } => write!(formatter, "{code} with an empty body"),
            Self::Answer { code, .. } => write!(formatter, "{code}"),
            Self::GaveUp => write!(formatter, "timeout"),
            Self::Nothing => write!(formatter, "no response"),
        }
    }
}

/// Formats a client's responses in the order in which it received them.
pub(super) fn in_turn(responses: &[String]) -> String {
    responses.join(", then ")
}

/// Lists the distinct responses. Their counts are left out, because they depend on timing.
pub(super) fn among(responses: &[ClientResponse]) -> String {
    responses
        .iter()
        .map(ClientResponse::to_string)
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect::<Vec<_>>()
        .join(", ")
}

/// Formats a number of charges.
pub(super) fn charges(many: usize) -> String {
    if many == 1 {
        "1 charge".to_owned()
    } else {
        format!("{many} charges")
    }
}
