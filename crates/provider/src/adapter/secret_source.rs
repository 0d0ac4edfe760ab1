//! A place other than the environment from which a provider's key is read.

use std::fmt;
use std::sync::Arc;

use secrecy::SecretString;

type ReadSecret = dyn Fn() -> Result<SecretString, String> + Send + Sync;

/// A file or a command that gives a provider's key. It is read when the provider is opened, and not before.
#[derive(Clone)]
pub struct SecretSource {
    place: String,
    read: Arc<ReadSecret>,
}

impl SecretSource {
    /// Creates a source. `place` names it in messages, as in "the key in PLACE".
    pub fn new(
        place: String,
        read: impl Fn() -> Result<SecretString, String> + Send + Sync + 'static,
    ) -> Self {
        Self {
            place,
            read: Arc::new(read),
        }
    }

    pub(crate) fn place(&self) -> &str {
        &self.place
    }

    pub(crate) fn read(&self) -> Result<SecretString, String> {
        (self.read)()
    }
}

impl fmt::Debug for SecretSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.place)
    }
}

impl PartialEq for SecretSource {
    fn eq(&self, other: &Self) -> bool {
        self.place == other.place
    }
}

impl Eq for SecretSource {}
