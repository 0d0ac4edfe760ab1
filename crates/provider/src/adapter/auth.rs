//! `[auth]` of an adapter: which credentials a provider takes, and how they are sent.

use payments::environment::LiveOrTestMode;

use super::secret_source::SecretSource;

/// How requests to a provider are authenticated. It holds the names of the environment variables with the credentials,
/// and never their values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Auth {
    pub scheme: ProviderAuthScheme,
    pub variable: String,
    /// Where the secret is read if the variable is not set.
    pub source: Option<SecretSource>,
    /// The name of the environment variable that holds a second credential besides the secret, such as a client id or a
    /// merchant code.
    pub user_variable: Option<String>,
    pub header: String,
    /// The name of the HTTP header that carries the second credential, such as a client id or a merchant code.
    pub user_header: Option<String>,
    /// The text before the secret in the header, such as `Bearer `.
    pub prefix: String,
    /// Prefixes of keys that are refused because they can do more than read.
    pub refused: Vec<String>,
    /// The prefixes by which an API key is recognised as a live-mode or a test-mode key.
    pub modes: Vec<(LiveOrTestMode, String)>,
    /// A warning about what the API key can do besides reading, if the provider offers no read-only keys.
    pub warning: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ProviderAuthScheme {
    /// The secret is sent in an HTTP header, after the configured prefix.
    #[default]
    Header,
    /// HTTP Basic. Without a second credential, the secret is the user name and the password is empty.
    Basic,
    /// The credentials are exchanged for a bearer token.
    Login(TokenLoginKind),
    /// The secret signs a status query and is never sent.
    Signed(SignedStatusQuery),
}

/// A request that exchanges the credentials for a bearer token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenLoginKind {
    PayPal,
    Airwallex,
}

/// A signed request for the status of one payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignedStatusQuery {
    VnPay,
    MoMo,
    ZaloPay,
}

impl Auth {
    /// Whether the authentication scheme can send a second credential, such as a client id.
    pub(crate) fn accepts_second_credential(&self) -> bool {
        self.scheme != ProviderAuthScheme::Header || self.user_header.is_some()
    }

    /// The mode that a key's prefix shows. The longest prefix decides, as with `sk_` and `sk_sbox_`.
    pub(crate) fn mode_from_key_prefix(&self, key: &str) -> Option<LiveOrTestMode> {
        let modes = self.modes.iter();
        let fitting = modes.filter(|(_, prefix)| key.starts_with(prefix));
        let longest = fitting.max_by_key(|(_, prefix)| prefix.len());
        longest.map(|(mode, _)| *mode)
    }
}
