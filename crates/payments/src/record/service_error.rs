//! The text that a service has stored about a failure, and the part of it that may be passed on.
//!
//! Such a text can quote a customer, and no pattern finds names. So only [`ServiceError::text_for_operator`] returns it.
//! Monitoring, reports, recordings, bundles and the audit log get its [`ErrorCodes`].

use std::fmt;

use serde::{Deserialize, Serialize, Serializer};

/// What services store to say that there was no error.
const PLACEHOLDERS: &[&str] = &[
    "none", "null", "nil", "na", "false", "ok", "success", "noerror",
];

const HTTP_STATUSES: &[&str] = &[
    "400", "401", "402", "403", "404", "408", "409", "422", "429", "500", "502", "503", "504",
];

/// A number is an HTTP status only at the start of a text or after one of these words. Elsewhere it may be a house number.
const WORDS_BEFORE_STATUS: &[&str] = &["http", "status", "code", "error", "returned", "responded"];

/// Codes that are recognised in any case, and with spaces in place of underscores.
const CODES: &[&str] = &[
    "ETIMEDOUT",
    "ECONNRESET",
    "ECONNREFUSED",
    "ENOTFOUND",
    "EPIPE",
    "connection reset",
    "connection refused",
    "deadlock",
    "out of memory",
    "rate limit",
    "card_declined",
    "expired_card",
    "insufficient_funds",
];

const TIMEOUT_SPELLINGS: &[&str] = &["timeout", "timed out", "time out"];

/// The text of `last_error` or `failure_reason`, the reason of a transition, or the last line of the team's command.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct ServiceError(String);

/// The codes that an error contains, such as `HTTP 504, timeout`. Every word comes from a list in this file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ErrorCodes(String);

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

    /// Only the console, `show` and `list` may call this, where an operator looks at the row.
    pub fn text_for_operator(&self) -> &str {
        &self.0
    }

    pub fn codes(&self) -> Option<ErrorCodes> {
        let text = lower_case_words(&self.0);
        let mut codes = Vec::from_iter(http_status(&text).map(|status| format!("HTTP {status}")));
        for code in CODES {
            if text.contains(&lower_case_words(code)) {
                codes.push((*code).to_owned());
            }
        }
        if TIMEOUT_SPELLINGS.iter().any(|word| text.contains(word)) {
            codes.push("timeout".to_owned());
        }
        (!codes.is_empty()).then(|| ErrorCodes(codes.join(", ")))
    }
}

fn lower_case_words(text: &str) -> String {
    let is_separator = |letter: char| !letter.is_alphanumeric();
    text.to_lowercase().replace(is_separator, " ")
}

fn http_status(text: &str) -> Option<&str> {
    let mut may_be_status = true;
    for word in text.split_whitespace() {
        if may_be_status && HTTP_STATUSES.contains(&word) {
            return Some(word);
        }
        may_be_status = WORDS_BEFORE_STATUS.contains(&word);
    }
    None
}

/// Writes the codes and an `x` for each letter, so that a record is safe wherever it is copied or saved.
impl Serialize for ServiceError {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let shape = self.0.replace(|letter: char| letter != ' ', "x");
        match self.codes() {
            Some(codes) => serializer.collect_str(&format_args!("{codes}: {shape}")),
            None => serializer.serialize_str(&shape),
        }
    }
}

impl fmt::Debug for ServiceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ServiceError").field(&self.codes()).finish()
    }
}

impl fmt::Display for ErrorCodes {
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
        assert_eq!(error.text_for_operator(), "502 bad gateway");
    }

    #[test]
    fn only_codes_of_the_fixed_list_leave_an_error() {
        for (stored, expected) in [
            ("502 bad gateway for Erika", Some("HTTP 502")),
            ("Erika: status=504, ReadTimeout", Some("HTTP 504, timeout")),
            ("connect ETIMEDOUT (Erika)", Some("ETIMEDOUT")),
            ("Erika's card declined", Some("card_declined")),
            ("Failing row contains (Erika, Lindenweg 502)", None),
            ("E1042 Erika", None),
        ] {
            let error = ServiceError::parse(stored).unwrap();
            let codes = error.codes().map(|codes| codes.to_string());
            assert_eq!(codes.as_deref(), expected, "{stored}");

            let saved = serde_json::to_string(&error).unwrap();
            assert!(!format!("{saved} {error:?}").contains("Erika"), "{saved}");
            let read: ServiceError = serde_json::from_str(&saved).unwrap();
            assert_eq!(read.codes(), error.codes(), "{saved}");
        }
    }
}
