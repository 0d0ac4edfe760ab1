//! The error that a service has stored with an unfinished operation.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What services store to say that there was no error.
const PLACEHOLDERS: &[&str] = &[
    "none", "null", "nil", "na", "false", "ok", "success", "noerror",
];

/// The text of `last_error` or `failure_reason`. It is untrusted and may name the customer, so it is never saved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceError(String);

impl ServiceError {
    /// Returns the text on one line, unless it is empty or a placeholder such as `0`, `{}` or `none`.
    pub fn parse(stored: &str) -> Option<Self> {
        let mut letters = stored.to_lowercase();
        letters.retain(char::is_alphanumeric);
        if letters.chars().all(|letter| letter == '0') || PLACEHOLDERS.contains(&letters.as_str()) {
            return None;
        }
        Some(Self(
            stored.split_whitespace().collect::<Vec<_>>().join(" "),
        ))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for ServiceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::ServiceError;

    #[test]
    fn a_placeholder_is_no_error() {
        for stored in ["", " ", "0", "000", "-", "{}", "null", "N/A", "NO_ERROR"] {
            assert_eq!(ServiceError::parse(stored), None, "{stored}");
        }
        let error = ServiceError::parse(" 502\n  bad gateway").unwrap();
        assert_eq!(error.as_str(), "502 bad gateway");
    }
}
