//! Validates a provider's address. It must use HTTPS, or plain HTTP on this machine.

use std::net::IpAddr;

use reqwest::Url;

/// Checks a base URL. The error says how to fix it. It never repeats the address, which may hold a
/// password.
pub fn validate_base_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).map_err(|_| "is not a URL such as \"https://api.example.com\"")?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err(
            "contains a user name or password; put secrets in an environment variable instead"
                .to_owned(),
        );
    }
    if url.query().is_some() || url.fragment().is_some() {
        return Err("must not contain ? or #".to_owned());
    }
    match url.scheme() {
        "https" if url.host_str().is_some() => Ok(url),
        "http" if is_loopback(&url) => Ok(url),
        _ => Err(
            "must use https; plain http is allowed only on this machine (127.0.0.1, ::1)"
                .to_owned(),
        ),
    }
}

/// Whether the host is this machine.
pub fn is_loopback(url: &Url) -> bool {
    url.host_str().is_some_and(|host| {
        let host = host.trim_start_matches('[').trim_end_matches(']');
        host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    })
}
