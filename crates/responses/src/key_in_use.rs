//! The statuses with which a service says that an idempotency key is in use.

/// The status under which such responses are counted and shown.
const CONFLICT: u16 = 409;

/// A 409 that does not mean "key in use" is counted like any other client error.
const OTHER_CLIENT_ERROR: u16 = 400;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyInUse(Vec<u16>);

impl Default for KeyInUse {
    fn default() -> Self {
        Self(vec![CONFLICT])
    }
}

impl KeyInUse {
    /// Returns `None` unless there is a status, and all of them are errors.
    pub fn new(statuses: Vec<u16>) -> Option<Self> {
        let are_errors = statuses.iter().all(|status| (400..600).contains(status));
        (are_errors && !statuses.is_empty()).then_some(Self(statuses))
    }

    /// Returns the status under which a response is counted.
    pub(crate) fn counted_as(&self, status: u16) -> u16 {
        match status {
            _ if self.0.contains(&status) => CONFLICT,
            CONFLICT => OTHER_CLIENT_ERROR,
            other => other,
        }
    }
}
