//! The statuses with which a service says that an idempotency key is in use.

/// The HTTP status under which responses that mean "idempotency key in use" are counted and shown.
const CONFLICT_STATUS: u16 = 409;

/// The status under which a 409 is counted if it does not mean that the idempotency key is in use. It then counts like
/// any other client error.
const GENERIC_CLIENT_ERROR_STATUS: u16 = 400;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyInUseStatuses(Vec<u16>);

impl Default for KeyInUseStatuses {
    fn default() -> Self {
        Self(vec![CONFLICT_STATUS])
    }
}

impl KeyInUseStatuses {
    /// Creates the list of statuses that mean "key in use". Returns `None` if the list is empty or has a status that is
    /// not an error.
    pub fn new(statuses: Vec<u16>) -> Option<Self> {
        let are_errors = statuses.iter().all(|status| (400..600).contains(status));
        (are_errors && !statuses.is_empty()).then_some(Self(statuses))
    }

    /// Returns the HTTP status code under which a response is counted.
    pub(crate) fn status_code_for_counting(&self, status: u16) -> u16 {
        match status {
            _ if self.0.contains(&status) => CONFLICT_STATUS,
            CONFLICT_STATUS => GENERIC_CLIENT_ERROR_STATUS,
            other => other,
        }
    }
}
