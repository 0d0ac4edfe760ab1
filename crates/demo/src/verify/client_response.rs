//! The response that a client got, formatted for the table.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;

/// The result of a client's request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientResponse {
    /// The payment service sent an HTTP response to the client's request.
    Answer {
        code: u16,
        /// The JSON body of the response. It is null if the body was missing or empty.
        body: Value,
    },
    /// The client timed out.
    GaveUp,
    Nothing,
}

impl ClientResponse {
    /// Returns the provider's charge id from the response.
    pub fn charge_id(&self) -> Option<&str> {
        self.body_field("charge_id")
            .or_else(|| self.body_field("id"))
            .and_then(Value::as_str)
    }

    /// Formats the response together with its amount.
    pub(super) fn describe_with_amount(&self) -> String {
        match self.body_field("amount") {
            Some(amount) => format!("{self} with amount {amount}"),
            None => self.to_string(),
        }
    }

    fn body_field(&self, name: &str) -> Option<&Value> {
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
pub(super) fn format_response_sequence(responses: &[String]) -> String {
    responses.join(", then ")
}

/// Lists the distinct responses. Their counts are left out, because they depend on timing.
pub(super) fn format_distinct_responses(responses: &[ClientResponse]) -> String {
    responses
        .iter()
        .map(ClientResponse::to_string)
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect::<Vec<_>>()
        .join(", ")
}

/// Formats a number of charges.
pub(super) fn format_charge_count(many: usize) -> String {
    if many == 1 {
        "1 charge".to_owned()
    } else {
        format!("{many} charges")
    }
}
