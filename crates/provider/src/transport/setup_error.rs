//! Why a provider cannot be opened.

use payments::ids::ProviderName;

/// The reason why a configured provider cannot be used. It never holds a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProviderSetupError {
    /// Neither the adapter nor the configuration has an address.
    #[error("provider {0} has no address: set `base_url` in [providers.{0}]")]
    NoAddress(ProviderName),
    #[error("provider {name}: `base_url` {why}")]
    BadAddress { name: ProviderName, why: String },
    #[error(
        "provider {name} needs a read-only key in the environment variable {variable}, which is not set"
    )]
    SecretMissing {
        name: ProviderName,
        variable: String,
    },
    /// The configured file or command did not give a key.
    #[error("provider {name}: {why}")]
    SecretUnreadable { name: ProviderName, why: String },
    #[error(
        "provider {name}: the key in {variable} begins with {prefix}, so it may do more than read; \
         use a restricted, read-only key"
    )]
    SecretTooStrong {
        name: ProviderName,
        variable: String,
        prefix: String,
    },
    /// The secret is not a valid header value.
    #[error(
        "provider {name}: the key in {variable} contains characters that cannot be sent, \
         such as a line break"
    )]
    SecretUnusable {
        name: ProviderName,
        variable: String,
    },
    /// The environment variable for the second credential, such as a client id, is not set or has the wrong format.
    #[error("provider {name}: the environment variable {variable} must hold {expected}")]
    UserUnusable {
        name: ProviderName,
        variable: String,
        expected: &'static str,
    },
    #[error("provider {0}: `auth.header` is not a valid HTTP header name")]
    BadHeader(ProviderName),
    /// TLS cannot be set up on this machine.
    #[error(
        "provider {0}: no trusted certificates were found on this machine; install ca-certificates"
    )]
    NoTls(ProviderName),
}
