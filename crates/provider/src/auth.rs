//! `[auth]` of an adapter: which credentials a provider takes, and how they are sent.

use payments::evidence::Mode;

use super::fixed::{SignedStatusQuery, TokenLoginKind};

/// The way in which requests are authenticated. It holds the names of variables, never their values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Auth {
    pub scheme: ProviderAuthScheme,
    pub variable: String,
    /// The variable with the second credential, such as a client id or a merchant code.
    pub user_variable: Option<String>,
    pub header: String,
    /// The header that carries the second credential.
    pub user_header: Option<String>,
    /// The text before the secret in the header, such as `Bearer `.
    pub prefix: String,
    /// Prefixes of keys that are refused because they can do more than read.
    pub refused: Vec<String>,
    /// The key prefixes of each mode.
    pub modes: Vec<(Mode, String)>,
    /// A sentence on what else the key can do, if the provider has no key that only reads.
    pub warning: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ProviderAuthScheme {
    /// The secret goes into a header, after its prefix.
    #[default]
    Header,
    /// HTTP Basic. Without a second credential, the secret is the user name and the password is empty.
    Basic,
    /// The credentials are exchanged for a bearer token.
    Login(TokenLoginKind),
    /// The secret signs a status query and is never sent.
    Signed(SignedStatusQuery),
}

impl Auth {
    /// Whether the scheme has a place for a second credential.
    pub fn accepts_second_credential(&self) -> bool {
        self.scheme != ProviderAuthScheme::Header || self.user_header.is_some()
    }

    /// The mode that a key's prefix shows. The longest prefix decides, as with `sk_` and `sk_sbox_`.
    pub fn mode_from_key_prefix(&self, key: &str) -> Option<Mode> {
        let modes = self.modes.iter();
        let fitting = modes.filter(|(_, prefix)| key.starts_with(prefix));
        let longest = fitting.max_by_key(|(_, prefix)| prefix.len());
        longest.map(|(mode, _)| *mode)
    }
}
