//! The causes of a double charge, each in its own file. If several apply, the earliest failure is
//! reported.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::case_facts::{CaseFacts, Placed, Purchase};
use payments::ids::RecordId;
use payments::time::{Instant, Seconds, clock, format_duration};

mod charge_without_payment;
mod key_expired;
mod lease_too_short;
mod new_key_per_attempt;
mod no_provider_key;
mod record_deleted;
mod timeout_marked_failed;
mod unstable_provider_key;

/// The cause of a double charge. If several apply, the first in this order is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The time between the attempts reached the retention of keys.
    KeyExpired,
    /// The record was removed and the retry charged again.
    RecordDeleted,
    /// A timeout was treated as a failure, and the customer tried again.
    TimeoutMarkedFailed,
    /// Two workers charged at once, because the lease was shorter than the provider call.
    LeaseTooShort,
    /// One idempotency key was sent as two provider keys.
    UnstableProviderKey,
    NoProviderKey,
    NewKeyPerAttempt,
    ChargeWithoutPayment,
    /// None of the above can be shown.
    Unknown,
    /// A key without a scope let one tenant receive another's response. This is reported whatever
    /// the verdict.
    GlobalKey,
}

impl Cause {
    /// Returns every cause that can be detected, and so searched for.
    pub fn shown() -> impl Iterator<Item = Self> {
        KNOWN
            .iter()
            .map(|(cause, _)| *cause)
            .chain([Self::GlobalKey])
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::KeyExpired => "the key had expired before the retry",
            Self::RecordDeleted => "the record was deleted and the retry charged again",
            Self::TimeoutMarkedFailed => "a timeout was treated as a failure",
            Self::LeaseTooShort => "the lease expired before the provider responded",
            Self::UnstableProviderKey => "one idempotency key was sent as two provider keys",
            Self::NoProviderKey => "the provider was called without a key",
            Self::NewKeyPerAttempt => "new key per attempt",
            Self::ChargeWithoutPayment => "a charge has no payment in our database",
            Self::Unknown => "not known",
            Self::GlobalKey => "keys are not scoped, so a response reached another tenant",
        }
    }

    /// Describes the cause in a sentence without ids.
    pub fn sentence(self) -> &'static str {
        match self {
            Self::KeyExpired => "the retry arrived after the key had expired",
            Self::RecordDeleted => "the record was deleted, and the retry charged again",
            Self::TimeoutMarkedFailed => {
                "a timeout was treated as a failure, and the payment was tried again"
            }
            Self::LeaseTooShort => "two workers charged the same payment at once",
            Self::UnstableProviderKey => "one payment was sent to the provider under two keys",
            Self::NoProviderKey => "the provider was called without a key",
            Self::NewKeyPerAttempt => "the client sent a new key with every attempt",
            Self::ChargeWithoutPayment => "a charge has no payment in our database",
            Self::Unknown => "the evidence does not show why",
            Self::GlobalKey => "a key without a scope let one client get another's response",
        }
    }

    /// Returns the query in `queries/questions` that finds other cases with this cause.
    pub fn query(self) -> &'static str {
        match self {
            Self::KeyExpired => "get_others_key_expired",
            Self::RecordDeleted => "get_others_record_deleted",
            Self::TimeoutMarkedFailed => "get_others_timeout_marked_failed",
            Self::LeaseTooShort => "get_others_lease_too_short",
            Self::UnstableProviderKey => "get_others_unstable_provider_key",
            Self::NoProviderKey => "get_others_no_provider_key",
            Self::NewKeyPerAttempt => "get_others_new_key_per_attempt",
            Self::ChargeWithoutPayment => "get_others_charge_without_payment",
            Self::GlobalKey => "get_others_global_key",
            // An unknown cause cannot be searched for.
            Self::Unknown => "get_others",
        }
    }
}

/// A function that describes the evidence for a cause in one sentence, if there is any.
type Shows = fn(&Twice<'_, '_>) -> Option<String>;

/// Every detectable cause, in order of precedence.
const KNOWN: &[(Cause, Shows)] = &[
    (Cause::KeyExpired, key_expired::shows),
    (Cause::RecordDeleted, record_deleted::shows),
    (Cause::TimeoutMarkedFailed, timeout_marked_failed::shows),
    (Cause::LeaseTooShort, lease_too_short::shows),
    (Cause::UnstableProviderKey, unstable_provider_key::shows),
    (Cause::NoProviderKey, no_provider_key::shows),
    (Cause::NewKeyPerAttempt, new_key_per_attempt::shows),
    (Cause::ChargeWithoutPayment, charge_without_payment::shows),
];

/// The maximum difference between our own clocks.
pub(super) const OWN_SKEW: Seconds = Seconds(5);

/// A purchase with several charges that are not refunded.
pub(super) struct Twice<'a, 'b> {
    pub case_facts: &'b CaseFacts<'a>,
    pub purchase: &'b Purchase<'a>,
    /// Those charges, earliest first.
    pub standing: Vec<&'b Placed<'a>>,
}

impl<'a> Twice<'a, '_> {
    /// Returns a key that made more than one of the charges, with its first two charges.
    pub(super) fn same_key(&self) -> Option<(&RecordId, [&Placed<'a>; 2])> {
        let mut first: HashMap<&RecordId, &Placed<'a>> = HashMap::new();
        self.standing.iter().find_map(|charge| {
            let key = charge.idempotency_key()?;
            first
                .insert(key, charge)
                .map(|before| (key, [before, *charge]))
        })
    }
}

/// Returns the cause of a double charge, and a sentence that describes the sequence of events.
pub(super) fn find(twice: &Twice<'_, '_>) -> (Cause, Option<String>) {
    let shown = KNOWN
        .iter()
        .find_map(|(cause, shows)| Some((*cause, Some(shows(twice)?))));
    shown.unwrap_or((Cause::Unknown, None))
}

/// Formats a time for a sentence, even if it is not known.
pub(super) fn at(instant: Option<Instant>) -> String {
    instant.map_or_else(|| "an unknown time".to_owned(), clock)
}

/// Formats the delay between two times, such as ` (31m later)`, if both are known.
pub(super) fn later(first: Option<Instant>, second: Option<Instant>) -> String {
    match (first, second) {
        (Some(first), Some(second)) if second > first => {
            format!(
                " ({} later)",
                format_duration(payments::time::age(first, second))
            )
        }
        _ => String::new(),
    }
}
