//! `[auth]` of an adapter: which credentials a provider takes, and how they are sent.

use payments::environment::LiveOrTestMode;

use super::secret_source::SecretSource;

/// How requests to a provider are authenticated. It holds the names of the environment variables with the credentials,
/// and never their values.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Auth {
    /// The environment variable that holds the secret.
    #[serde(rename = "env")]
    pub variable: String,
    /// `header` sends the secret in a header, and `basic` as HTTP Basic. The others select that provider's fixed login
    /// or signed status query.
    #[serde(default)]
    #[schemars(extend("default" = "header"))]
    pub scheme: ProviderAuthScheme,
    /// Where the secret is read if the variable is not set.
    #[serde(skip)]
    pub source: Option<SecretSource>,
    /// The environment variable that holds a second credential, such as a user name or a client id. If `scheme` is
    /// `basic` and `user_env` is not set, the secret is sent as the user name.
    #[serde(rename = "user_env")]
    pub user_variable: Option<String>,
    /// The header that carries the second credential.
    pub user_header: Option<String>,
    /// The header that carries the secret.
    #[serde(default = "default_header")]
    pub header: String,
    /// The text before the secret in that header, such as `"Bearer "`.
    #[serde(default)]
    pub prefix: String,
    /// The prefixes of keys that are refused because they can do more than read.
    #[serde(default, rename = "refuse")]
    pub refused: Vec<String>,
    /// The prefixes of keys for live mode.
    #[serde(default)]
    pub live: Vec<String>,
    /// The prefixes of keys for test mode.
    #[serde(default)]
    pub test: Vec<String>,
    /// A sentence for `unstuck doctor` on what else the key can do, if it is not read-only.
    pub warning: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(from = "SchemeName")]
#[schemars(with = "SchemeName")]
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

#[derive(serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
enum SchemeName {
    Header,
    Basic,
    PayPal,
    Airwallex,
    VnPay,
    MoMo,
    ZaloPay,
}

impl From<SchemeName> for ProviderAuthScheme {
    fn from(name: SchemeName) -> Self {
        match name {
            SchemeName::Header => Self::Header,
            SchemeName::Basic => Self::Basic,
            SchemeName::PayPal => Self::Login(TokenLoginKind::PayPal),
            SchemeName::Airwallex => Self::Login(TokenLoginKind::Airwallex),
            SchemeName::VnPay => Self::Signed(SignedStatusQuery::VnPay),
            SchemeName::MoMo => Self::Signed(SignedStatusQuery::MoMo),
            SchemeName::ZaloPay => Self::Signed(SignedStatusQuery::ZaloPay),
        }
    }
}

fn default_header() -> String {
    "Authorization".to_owned()
}

impl Auth {
    /// Whether the authentication scheme can send a second credential, such as a client id.
    pub(crate) fn accepts_second_credential(&self) -> bool {
        self.scheme != ProviderAuthScheme::Header || self.user_header.is_some()
    }

    /// The mode that a key's prefix shows. The longest prefix decides, as with `sk_` and `sk_sbox_`.
    pub(crate) fn mode_from_key_prefix(&self, key: &str) -> Option<LiveOrTestMode> {
        let live = self
            .live
            .iter()
            .map(|prefix| (LiveOrTestMode::Live, prefix));
        let test = self
            .test
            .iter()
            .map(|prefix| (LiveOrTestMode::Test, prefix));
        let fitting = live
            .chain(test)
            .filter(|(_, prefix)| key.starts_with(*prefix));
        let longest = fitting.max_by_key(|(_, prefix)| prefix.len());
        longest.map(|(mode, _)| mode)
    }
}
