//! Reads what any response has, whatever was asked: its status, its JSON, and an error text that is safe to show.

use safetext::mask::SensitiveDataMasker;

use super::get_only::{ProviderHttpResponse, ReadOnlyHttpClient};
use crate::json::Json;

/// The most characters of a provider's error message that are shown.
const MAX_ERROR_MESSAGE_CHARS: usize = 200;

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

/// Returns a provider's text on one line, shortened, with personal data and secrets masked.
pub fn sanitize_provider_text(text: &str, client: &ReadOnlyHttpClient) -> Option<String> {
    let plain = |c: char| if c.is_control() { ' ' } else { c };
    let line = client
        .redact_secrets(text)
        .chars()
        .take(MAX_ERROR_MESSAGE_CHARS.saturating_mul(4))
        .map(plain)
        .collect::<String>();
    let line = line.split_whitespace().collect::<Vec<_>>().join(" ");
    let hidden = SensitiveDataMasker::default().mask_text(&line).into_owned();
    // Stripe names the missing permission last, so a long text loses its middle.
    let shown = match hidden.chars().count().checked_sub(MAX_ERROR_MESSAGE_CHARS) {
        None | Some(0) => hidden,
        Some(over) => {
            let half = MAX_ERROR_MESSAGE_CHARS / 2;
            let (start, end) = (hidden.chars().take(half), hidden.chars().skip(half + over));
            start.chain(['…']).chain(end).collect()
        }
    };
    // More text may follow the message, so its full stop is removed.
    let shown = shown.trim_end_matches('.');
    (!shown.is_empty()).then(|| shown.to_owned())
}
