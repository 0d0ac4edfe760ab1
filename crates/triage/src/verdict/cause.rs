//! The causes of a double charge, each in its own file. If several apply, the earliest failure is
//! reported.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::forming::by_purchase::{EvidenceByPurchase, LinkedCharge, Purchase};
use payments::ids::RecordId;
use payments::time::{Instant, Seconds, format_duration, format_time_of_day};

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
pub enum DoubleChargeCause {
    /// The time between the payment attempts was at least the retention period of idempotency keys.
    KeyExpired,
    /// The idempotency record was deleted, so the retry charged the customer again.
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
    /// The evidence shows none of the known causes of a double charge.
    Unknown,
    /// An idempotency key that was not scoped to a tenant let one tenant receive another's response. This is reported
    /// even if nobody was charged twice.
    GlobalKey,
}

impl DoubleChargeCause {
    /// Returns every cause of a double charge that can be detected, and so searched for.
    pub fn detectable_causes() -> impl Iterator<Item = Self> {
        CAUSE_DETECTORS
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
    pub fn description(self) -> &'static str {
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
    pub fn similar_cases_query_name(self) -> &'static str {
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

/// A function that describes the evidence for one cause of a double charge in a sentence, if there is any.
type DoubleChargeCauseDetector = fn(&DoubleChargedPurchase<'_, '_>) -> Option<String>;

/// The detector for each cause of a double charge, in order of precedence.
const CAUSE_DETECTORS: &[(DoubleChargeCause, DoubleChargeCauseDetector)] = &[
    (
        DoubleChargeCause::KeyExpired,
        key_expired::detect_expired_idempotency_key,
    ),
    (
        DoubleChargeCause::RecordDeleted,
        record_deleted::detect_deleted_idempotency_record,
    ),
    (
        DoubleChargeCause::TimeoutMarkedFailed,
        timeout_marked_failed::detect_timeout_marked_failed,
    ),
    (
        DoubleChargeCause::LeaseTooShort,
        lease_too_short::detect_lease_too_short,
    ),
    (
        DoubleChargeCause::UnstableProviderKey,
        unstable_provider_key::explain_unstable_provider_key,
    ),
    (
        DoubleChargeCause::NoProviderKey,
        no_provider_key::detect_missing_provider_key,
    ),
    (
        DoubleChargeCause::NewKeyPerAttempt,
        new_key_per_attempt::detect_new_key_per_attempt,
    ),
    (
        DoubleChargeCause::ChargeWithoutPayment,
        charge_without_payment::detect_charge_without_payment,
    ),
];

/// The maximum difference that is assumed between the clocks of our own systems.
pub(super) const MAX_INTERNAL_CLOCK_SKEW: Seconds = Seconds(5);

/// A purchase with several charges that are not refunded.
pub(super) struct DoubleChargedPurchase<'a, 'b> {
    pub case_facts: &'b EvidenceByPurchase<'a>,
    pub purchase: &'b Purchase<'a>,
    /// The charges that are not refunded, earliest first.
    pub standing: Vec<&'b LinkedCharge<'a>>,
}

impl<'a> DoubleChargedPurchase<'a, '_> {
    /// Returns an idempotency key that made more than one of the charges, with its first two charges.
    pub(super) fn idempotency_key_charged_twice(
        &self,
    ) -> Option<(&RecordId, [&LinkedCharge<'a>; 2])> {
        let mut first: HashMap<&RecordId, &LinkedCharge<'a>> = HashMap::new();
        self.standing.iter().find_map(|charge| {
            let key = charge.idempotency_key()?;
            first
                .insert(key, charge)
                .map(|before| (key, [before, *charge]))
        })
    }
}

/// Returns the cause of a double charge, and a sentence that describes the sequence of events.
pub(super) fn find_double_charge_cause(
    twice: &DoubleChargedPurchase<'_, '_>,
) -> (DoubleChargeCause, Option<String>) {
    let shown = CAUSE_DETECTORS
        .iter()
        .find_map(|(cause, shows)| Some((*cause, Some(shows(twice)?))));
    shown.unwrap_or((DoubleChargeCause::Unknown, None))
}

/// Formats a time for a sentence, even if it is not known.
pub(super) fn format_optional_time(instant: Option<Instant>) -> String {
    instant.map_or_else(|| "an unknown time".to_owned(), format_time_of_day)
}

/// Formats the delay between two times, such as ` (31m later)`, if both are known.
pub(super) fn format_delay_suffix(first: Option<Instant>, second: Option<Instant>) -> String {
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
