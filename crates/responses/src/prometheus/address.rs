//! The address of a Prometheus server: HTTPS, or plain HTTP on loopback or where it is allowed.

use std::fmt;
use std::net::IpAddr;

use reqwest::Url;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlainHttpPolicy {
    LoopbackOnly,
    Allowed,
}

/// The reason why an address is invalid. The message never repeats the address, which may hold a
/// password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    #[error("must be an address such as \"https://prometheus.example.com\"")]
    Malformed,
    #[error(
        "must not contain a user or a password. To send a token, name its variable in `token_env`"
    )]
    HasCredentials,
    #[error("must not contain ? or #. Put the query in `query`")]
    HasQuery,
    #[error("must begin with https://, except on loopback. To allow http, add allow_http = true")]
    NotEncrypted,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrometheusServerUrl(Url);

impl PrometheusServerUrl {
    pub fn parse(text: &str, plain_http: PlainHttpPolicy) -> Result<Self, AddressError> {
        let url = Url::parse(text).map_err(|_| AddressError::Malformed)?;
        if !["http", "https"].contains(&url.scheme()) {
            return Err(AddressError::Malformed);
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err(AddressError::HasCredentials);
        }
        if url.query().is_some() || url.fragment().is_some() {
            return Err(AddressError::HasQuery);
        }
        let address = Self(url);
        if address.is_plain_http()
            && !address.is_loopback()
            && plain_http != PlainHttpPolicy::Allowed
        {
            return Err(AddressError::NotEncrypted);
        }
        Ok(address)
    }

    pub fn is_plain_http(&self) -> bool {
        self.0.scheme() == "http"
    }

    pub fn is_loopback(&self) -> bool {
        let host = self.0.host_str().unwrap_or_default();
        let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
        host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback())
    }

    pub(super) fn range_query_url(&self) -> Url {
        let mut url = self.0.clone();
        let base = self.0.path().trim_end_matches('/');
        url.set_path(&format!("{base}/api/v1/query_range"));
        url
    }
}

impl fmt::Display for PrometheusServerUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.as_str().trim_end_matches('/'))
    }
}
