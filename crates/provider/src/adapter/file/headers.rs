//! Parses the headers that are sent with every request. None may carry the secret or change the
//! HTTP method.

use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

use crate::declared::TomlSection;

/// The HTTP headers that an adapter may not set, because they control the connection, the authentication or the
/// response format.
const RESERVED_HEADERS: &str = "accept authorization connection content-length cookie host proxy-authorization transfer-encoding \
    upgrade user-agent";

/// Parses `[headers]`. `secret` is the name of the header that carries the secret.
pub fn parse_headers(mut section: TomlSection<'_>, secret: Option<&str>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in section.read_remaining_values("a text in quotes", |value| {
        value.as_str().map(str::to_owned)
    }) {
        let place = name.span();
        match (
            validate_header_name(name.get_ref(), secret),
            HeaderValue::from_str(&value),
        ) {
            (Ok(name), Ok(value)) => {
                headers.insert(name, value);
            }
            (Err(why), _) => section.report_error(&place, why),
            (Ok(_), Err(_)) => section.report_error(
                &place,
                "the header's value contains characters that cannot be sent, such as a line \
                 break",
            ),
        }
    }
    headers
}

/// Checks that an adapter file or the configuration is allowed to set the HTTP header with this name.
pub fn validate_header_name(name: &str, secret: Option<&str>) -> Result<HeaderName, String> {
    let name = name.to_ascii_lowercase();
    // Some servers take the HTTP method from headers such as X-HTTP-Method-Override.
    if RESERVED_HEADERS.split(' ').any(|taken| taken == name)
        || name.contains("method")
        || secret.is_some_and(|secret| secret.eq_ignore_ascii_case(&name))
    {
        return Err("this header cannot be set here; a secret belongs in [auth]".to_owned());
    }
    HeaderName::from_bytes(name.as_bytes())
        .map_err(|_| "this is not a valid HTTP header name".to_owned())
}
