//! The headers that a file adds to requests. None may carry the secret or change the HTTP method.

use std::collections::BTreeMap;

use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::Place;

use crate::adapter::auth::Auth;

/// The HTTP headers that an adapter may not set, because they control the connection, the authentication or the
/// response format.
const RESERVED_HEADERS: &str = "accept authorization connection content-length cookie host proxy-authorization transfer-encoding \
    upgrade user-agent";

#[derive(Default, Deserialize, JsonSchema)]
#[schemars(extend("propertyNames" = { "title": "HEADER" }))]
pub struct Headers(BTreeMap<String, String>);

impl Headers {
    pub fn parse(&self, auth: Option<&Auth>, at: &Place<'_>) -> HeaderMap {
        let header = |(name, value): (&String, &String)| {
            let value = HeaderValue::from_bytes(value.as_bytes())
                .map_err(|_| "the header's value contains characters that cannot be sent, such as a line break");
            at.key(name)
                .check(parse_name(name, auth))
                .zip(at.key(name).check(value))
        };
        self.0.iter().filter_map(header).collect()
    }
}

pub fn parse_name(name: &str, auth: Option<&Auth>) -> Result<HeaderName, &'static str> {
    let name = name.to_ascii_lowercase();
    // Some servers take the HTTP method from headers such as X-HTTP-Method-Override.
    if RESERVED_HEADERS.split(' ').any(|taken| taken == name)
        || name.contains("method")
        || auth.is_some_and(|auth| auth.header.eq_ignore_ascii_case(&name))
    {
        return Err("this header cannot be set here; a secret belongs in [auth]");
    }
    HeaderName::from_bytes(name.as_bytes()).map_err(|_| "this is not a valid HTTP header name")
}
