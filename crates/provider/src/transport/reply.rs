//! Reads what any response has, whatever was asked: its status, its JSON, and its error.

use safetext::mask::SensitiveDataMasker;

use super::get_only::{ProviderHttpResponse, ReadOnlyHttpClient};
use crate::json::Json;

const MAX_ERROR_MESSAGE_CHARS: usize = 500;

const MAX_CODE_CHARS: usize = 60;

/// Explains a status that any other request would probably get too.
pub fn outage_meaning(status: u16) -> Option<&'static str> {
    match status {
        401 => Some("the provider rejected the credentials; check the secret"),
        408 => Some("the provider reported a timeout"),
        429 => Some("the provider's rate limit was reached"),
        500 | 502..=599 => Some("the provider had a server error"),
        _ => None,
    }
}

pub fn parse_json_body(reply: &ProviderHttpResponse) -> Result<Json, String> {
    if reply.html || reply.body.trim_ascii_start().first() == Some(&b'<') {
        return Err("the response is an HTML page, not JSON".to_owned());
    }
    let text = std::str::from_utf8(&reply.body).map_err(|_| "the response is not UTF-8")?;
    Json::parse(text).map_err(|why| format!("the response is not valid JSON ({why})"))
}

impl ReadOnlyHttpClient {
    /// Returns the end of a sentence that names an error's code. The message may quote a customer, so it is kept only
    /// for `doctor`.
    pub fn note_error(&self, code: Option<&str>, message: Option<&str>) -> String {
        if let Some(message) = message {
            let words = self.redact_secrets(message);
            let line = words.split_whitespace().collect::<Vec<_>>().join(" ");
            let line: String = line.chars().take(MAX_ERROR_MESSAGE_CHARS).collect();
            let masked = SensitiveDataMasker::default().mask_text(&line).into_owned();
            *self.last_message() = Some(masked);
        }
        let is_of_code = |sign: char| sign.is_ascii_alphanumeric() || "_-.".contains(sign);
        match code.map(|code| self.redact_secrets(code)) {
            Some(code)
                if (1..=MAX_CODE_CHARS).contains(&code.len()) && code.chars().all(is_of_code) =>
            {
                format!(" (code {code})")
            }
            Some(_) | None => String::new(),
        }
    }
}
