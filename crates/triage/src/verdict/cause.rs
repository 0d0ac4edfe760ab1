//! Detects the causes of a double charge, each in its own file. If several apply, the earliest failure is
//! reported.

use std::collections::HashMap;

use super::forming::{CaseCharge, Purchase};
use crate::case::SupportCase;
use payments::balance::Role;
use payments::cause::DoubleChargeCause;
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
    pub case: &'a SupportCase,
    pub purchase: &'b Purchase<'a>,
    /// The charges that are not refunded, earliest first.
    pub standing: Vec<CaseCharge<'a>>,
}

impl<'a, 'b> DoubleChargedPurchase<'a, 'b> {
    pub(super) fn new(case: &'a SupportCase, purchase: &'b Purchase<'a>) -> Self {
        let entries = purchase.entries();
        let standing = entries.filter(|(_, entry)| matches!(entry.role, Role::Pays | Role::Extra));
        let mut standing: Vec<_> = standing.map(|(charge, _)| charge.clone()).collect();
        if let [only] = Vec::from_iter(&purchase.keys)[..] {
            for charge in &mut standing {
                if charge.key.is_none() && may_have_sent(case, purchase, only, charge) {
                    charge.key = Some(only.clone());
                }
            }
        }
        Self {
            case,
            purchase,
            standing,
        }
    }

    /// Returns the time of the earliest request or payment with this key. The provider has its own clock.
    pub(super) fn first_use_time_of_key(&self, id: &RecordId) -> Option<Instant> {
        let Purchase {
            requests, payments, ..
        } = self.purchase;
        let requests = requests.iter().filter(|row| row.belongs_to_record(id));
        let payments = payments.iter().filter(|row| row.belongs_to_record(id));
        let times = requests
            .map(|row| row.at)
            .chain(payments.map(|row| row.created_at()));
        times.flatten().min()
    }

    /// Returns an idempotency key that made more than one of the charges, with its first two charges.
    pub(super) fn idempotency_key_charged_twice(
        &self,
    ) -> Option<(&RecordId, [&CaseCharge<'a>; 2])> {
        let mut first: HashMap<&RecordId, &CaseCharge<'a>> = HashMap::new();
        self.standing.iter().find_map(|charge| {
            let key = charge.idempotency_key()?;
            first
                .insert(key, charge)
                .map(|before| (key, [before, charge]))
        })
    }
}

/// Whether a charge that no id ties to a key seems to come from the purchase's only one. This only names the cause.
fn may_have_sent(
    case: &SupportCase,
    purchase: &Purchase<'_>,
    only: &RecordId,
    charge: &CaseCharge<'_>,
) -> bool {
    let has_our_key = |sent: &str| sent.contains(only.key.as_str());
    let mut sent_keys = purchase.charges.iter().filter_map(CaseCharge::sent_key);
    let sent = charge.sent_key().unwrap_or_default();
    // If the provider receives our keys, another provider key belongs to a key that is not in this case.
    if !sent.is_empty() && sent_keys.any(has_our_key) {
        return has_our_key(sent);
    }
    // All keys are known only if the requests are. Otherwise the provider keys have to begin with the same word.
    let first_word = |sent: &str| {
        sent.split(|sign: char| !sign.is_alphanumeric())
            .next()
            .map(str::to_owned)
    };
    let own = purchase.charges.iter().filter(|other| other.key.is_some());
    let mut words = own.filter_map(CaseCharge::sent_key).map(first_word);
    case.requests.is_some() || (!sent.is_empty() && words.any(|word| word == first_word(sent)))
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
