//! Reads a provider's credentials from the environment, validates them, and keeps them out of messages.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};
use secrecy::{ExposeSecret as _, SecretString};

use payments::ids::ProviderName;

use crate::adapter::auth::{Auth, ProviderAuthScheme};
use crate::transport::setup_error::ProviderSetupError;

/// A run of this many hexadecimal digits is taken for a signature. HMAC-SHA256 has 64.
const MIN_SIGNATURE_HEX_DIGITS: usize = 64;

/// The minimum length at which a part of the second credential is redacted. A shorter part, such as an app id, would
/// match other text by chance.
const MIN_CREDENTIAL_LENGTH_TO_REDACT: usize = 8;

pub const REDACTION_PLACEHOLDER: &str = "<secret>";

/// A provider's credentials, as read from its environment variables. The default is for a provider that needs none.
#[derive(Default)]
pub struct Credentials {
    pub scheme: ProviderAuthScheme,
    secret: SecretString,
    user: SecretString,
    /// The HTTP headers that authenticate each request. They are empty if the provider uses a token login or signed
    /// status queries.
    headers: HeaderMap,
}

impl Credentials {
    /// Reads and validates the credentials. `variable` reads the environment.
    pub fn read_from_environment(
        name: &ProviderName,
        auth: &Auth,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, ProviderSetupError> {
        let secret = read_secret(name, auth, variable)?;
        let user = read_second_credential(name, auth, variable)?;
        let mut credentials = Self::new(auth.scheme, user, secret);
        let header = |text: &str| {
            HeaderName::from_bytes(text.as_bytes())
                .map_err(|_| ProviderSetupError::BadHeader(name.clone()))
        };
        let mut headers = Vec::new();
        match auth.scheme {
            ProviderAuthScheme::Header => {
                let value = format!("{}{}", auth.prefix, credentials.secret());
                headers.push((header(&auth.header)?, value));
                if let Some(user_header) = &auth.user_header {
                    headers.push((
                        header(user_header)?,
                        credentials.client_id_or_merchant_code().to_owned(),
                    ));
                }
            }
            ProviderAuthScheme::Basic => {
                headers.push((
                    AUTHORIZATION,
                    format!("Basic {}", credentials.encode_basic_auth()),
                ));
            }
            ProviderAuthScheme::Login(_) | ProviderAuthScheme::Signed(_) => {}
        }
        for (header, value) in headers {
            let value =
                sensitive_header_value(&value).ok_or_else(|| unusable_secret_error(name, auth))?;
            credentials.headers.insert(header, value);
        }
        Ok(credentials)
    }

    pub fn new(scheme: ProviderAuthScheme, user: String, secret: String) -> Self {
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

    /// Returns the second credential, such as a client id, or an empty string if there is none.
    pub fn client_id_or_merchant_code(&self) -> &str {
        self.user.expose_secret()
    }

    pub fn headers(&self) -> HeaderMap {
        self.headers.clone()
    }

    /// The credentials as HTTP Basic encodes them.
    pub fn encode_basic_auth(&self) -> String {
        STANDARD.encode(match self.client_id_or_merchant_code() {
            "" => format!("{}:", self.secret()),
            user => format!("{user}:{}", self.secret()),
        })
    }

    /// Removes the credentials, and anything that looks like a signature, from a provider's message.
    pub fn redact_secrets(&self, text: &str) -> String {
        if self.secret().is_empty() {
            return text.to_owned();
        }
        let basic = self.encode_basic_auth();
        let users = self.client_id_or_merchant_code().split(':');
        let users = users.filter(|part| part.len() >= MIN_CREDENTIAL_LENGTH_TO_REDACT);
        // A variable may hold the scheme's word too, as in "Bearer abc".
        let secret = self.secret().split_whitespace().last();
        let all = [basic.trim_end_matches('=')].into_iter();
        let text = (all.chain(secret).chain(users)).fold(text.to_owned(), |text, one| {
            text.replace(one, REDACTION_PLACEHOLDER)
        });
        let runs = text.split(|c: char| !c.is_ascii_hexdigit());
        runs.filter(|run| run.len() >= MIN_SIGNATURE_HEX_DIGITS)
            .fold(text.clone(), |text, run| {
                text.replace(run, REDACTION_PLACEHOLDER)
            })
    }
}

/// Returns a header value that is left out of debug output, or `None` if the text cannot be sent.
pub fn sensitive_header_value(text: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_bytes(text.as_bytes()).ok()?;
    value.set_sensitive(true);
    Some(value)
}

fn read_trimmed_variable(name: &str, variable: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let value = SecretString::from(variable(name)?);
    Some(value.expose_secret().trim().to_owned()).filter(|value| !value.is_empty())
}

fn unusable_secret_error(name: &ProviderName, auth: &Auth) -> ProviderSetupError {
    ProviderSetupError::SecretUnusable {
        name: name.clone(),
        variable: auth.variable.clone(),
    }
}

fn read_secret(
    name: &ProviderName,
    auth: &Auth,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<String, ProviderSetupError> {
    let name = name.clone();
    let (secret, place) = match (
        read_trimmed_variable(&auth.variable, variable),
        &auth.source,
    ) {
        (Some(secret), _) => (secret, auth.variable.clone()),
        (None, Some(source)) => match source.read() {
            Ok(secret) => (secret.expose_secret().to_owned(), source.place().to_owned()),
            Err(why) => return Err(ProviderSetupError::SecretUnreadable { name, why }),
        },
        (None, None) => {
            return Err(ProviderSetupError::SecretMissing {
                name,
                variable: auth.variable.clone(),
            });
        }
    };
    if let Some(prefix) = auth.refused.iter().find(|one| secret.starts_with(*one)) {
        return Err(ProviderSetupError::SecretTooStrong {
            name,
            variable: place,
            prefix: prefix.clone(),
        });
    }
    if sensitive_header_value(&secret).is_none() {
        return Err(ProviderSetupError::SecretUnusable {
            name,
            variable: place,
        });
    }
    Ok(secret)
}

fn read_second_credential(
    name: &ProviderName,
    auth: &Auth,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<String, ProviderSetupError> {
    let Some(user_variable) = &auth.user_variable else {
        return Ok(String::new());
    };
    let (expected, fits): (_, &dyn Fn(&str) -> bool) = match &auth.scheme {
        ProviderAuthScheme::Signed(query) => (query.describe_second_credential(), &|user| {
            query.is_valid_second_credential(user)
        }),
        ProviderAuthScheme::Header | ProviderAuthScheme::Basic | ProviderAuthScheme::Login(_) => {
            ("the client id or key id, without the secret", &|user| {
                !user.contains(':') && sensitive_header_value(user).is_some()
            })
        }
    };
    let user = read_trimmed_variable(user_variable, variable).filter(|user| fits(user));
    user.ok_or_else(|| ProviderSetupError::UserUnusable {
        name: name.clone(),
        variable: user_variable.clone(),
        expected,
    })
}
