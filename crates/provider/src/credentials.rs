//! Reads a provider's credentials from the environment, validates them, and keeps them out of messages.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};
use secrecy::{ExposeSecret as _, SecretString};

use payments::ids::ProviderName;

use super::auth::{Auth, Scheme};
use super::http::OpenError;

/// A run of this many hexadecimal digits is taken for a signature. HMAC-SHA256 has 64.
const SIGNATURE_DIGITS: usize = 64;

/// A shorter part of the second credential, such as an app id, is not hidden: it would match by chance.
const SHORTEST_HIDDEN: usize = 8;

pub const HIDDEN: &str = "<secret>";

/// The values of a provider's variables. The default is for a provider that needs none.
#[derive(Default)]
pub struct Credentials {
    pub scheme: Scheme,
    secret: SecretString,
    user: SecretString,
    /// The headers that authenticate each request. Logins and signed queries have none.
    headers: HeaderMap,
}

impl Credentials {
    /// Reads and validates the credentials. `variable` reads the environment.
    pub fn read(
        name: &ProviderName,
        auth: &Auth,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, OpenError> {
        let secret = read_secret(name, auth, variable)?;
        let user = read_user(name, auth, variable)?;
        let mut credentials = Self::new(auth.scheme, user, secret);
        let header = |text: &str| {
            HeaderName::from_bytes(text.as_bytes()).map_err(|_| OpenError::BadHeader(name.clone()))
        };
        let mut headers = Vec::new();
        match auth.scheme {
            Scheme::Header => {
                let value = format!("{}{}", auth.prefix, credentials.secret());
                headers.push((header(&auth.header)?, value));
                if let Some(user_header) = &auth.user_header {
                    headers.push((header(user_header)?, credentials.user().to_owned()));
                }
            }
            Scheme::Basic => {
                headers.push((AUTHORIZATION, format!("Basic {}", credentials.basic())));
            }
            Scheme::Login(_) | Scheme::Signed(_) => {}
        }
        for (header, value) in headers {
            let value = sensitive(&value).ok_or_else(|| unusable(name, auth))?;
            credentials.headers.insert(header, value);
        }
        Ok(credentials)
    }

    pub fn new(scheme: Scheme, user: String, secret: String) -> Self {
        Self {
            scheme,
            secret: secret.into(),
            user: user.into(),
            headers: HeaderMap::new(),
        }
    }

    pub fn secret(&self) -> &str {
        self.secret.expose_secret()
    }

    /// The second credential; empty if there is none.
    pub fn user(&self) -> &str {
        self.user.expose_secret()
    }

    pub fn headers(&self) -> HeaderMap {
        self.headers.clone()
    }

    /// The credentials as HTTP Basic encodes them.
    pub fn basic(&self) -> String {
        STANDARD.encode(match self.user() {
            "" => format!("{}:", self.secret()),
            user => format!("{user}:{}", self.secret()),
        })
    }

    /// Removes the credentials, and anything that looks like a signature, from a provider's message.
    pub fn hide(&self, text: &str) -> String {
        if self.secret().is_empty() {
            return text.to_owned();
        }
        let basic = self.basic();
        let users = self.user().split(':');
        let users = users.filter(|part| part.len() >= SHORTEST_HIDDEN);
        // A variable may hold the scheme's word too, as in "Bearer abc".
        let secret = self.secret().split_whitespace().last();
        let all = [basic.trim_end_matches('=')].into_iter();
        let text = (all.chain(secret).chain(users))
            .fold(text.to_owned(), |text, one| text.replace(one, HIDDEN));
        let runs = text.split(|c: char| !c.is_ascii_hexdigit());
        runs.filter(|run| run.len() >= SIGNATURE_DIGITS)
            .fold(text.clone(), |text, run| text.replace(run, HIDDEN))
    }
}

/// Returns a header value that is left out of debug output, or `None` if the text cannot be sent.
pub fn sensitive(text: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_str(text).ok()?;
    value.set_sensitive(true);
    Some(value)
}

fn trimmed(name: &str, variable: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let value = SecretString::from(variable(name)?);
    Some(value.expose_secret().trim().to_owned()).filter(|value| !value.is_empty())
}

fn unusable(name: &ProviderName, auth: &Auth) -> OpenError {
    OpenError::SecretUnusable {
        name: name.clone(),
        variable: auth.variable.clone(),
    }
}

fn read_secret(
    name: &ProviderName,
    auth: &Auth,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<String, OpenError> {
    let secret = trimmed(&auth.variable, variable).ok_or_else(|| OpenError::SecretMissing {
        name: name.clone(),
        variable: auth.variable.clone(),
    })?;
    if let Some(prefix) = auth.refused.iter().find(|one| secret.starts_with(*one)) {
        return Err(OpenError::SecretTooStrong {
            name: name.clone(),
            variable: auth.variable.clone(),
            prefix: prefix.clone(),
        });
    }
    sensitive(&secret).ok_or_else(|| unusable(name, auth))?;
    Ok(secret)
}

fn read_user(
    name: &ProviderName,
    auth: &Auth,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<String, OpenError> {
    let Some(user_variable) = &auth.user_variable else {
        return Ok(String::new());
    };
    let (expected, fits): (_, &dyn Fn(&str) -> bool) = match &auth.scheme {
        Scheme::Signed(query) => (query.user_form(), &|user| query.accepts_user(user)),
        Scheme::Header | Scheme::Basic | Scheme::Login(_) => {
            ("the client id or key id, without the secret", &|user| {
                !user.contains(':') && sensitive(user).is_some()
            })
        }
    };
    let user = trimmed(user_variable, variable).filter(|user| fits(user));
    user.ok_or_else(|| OpenError::UserUnusable {
        name: name.clone(),
        variable: user_variable.clone(),
        expected,
    })
}
