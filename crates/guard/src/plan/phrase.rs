//! The confirmation phrase. It consists of facts that the operator must have read, and is never a
//! constant.

use payments::environment::Environment;
use payments::ids::{PlanHash, RecordId};
use payments::money::{Money, Totals};

/// The text that the operator must type to confirm a change. It consists of the environment, the idempotency scope, the
/// end of the idempotency key and the amount.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfirmationPhrase(String);

impl ConfirmationPhrase {
    /// Returns the phrase that names one payment.
    pub(crate) fn new(
        environment: &Environment,
        id: &RecordId,
        money: Option<&Money>,
        hash: &PlanHash,
    ) -> Self {
        let tail = id
            .key
            .confirmation_suffix()
            .unwrap_or_else(|| hash.short_plan_hash());
        let mut words = vec![
            to_typeable_ascii(&environment.name),
            to_typeable_ascii(id.scope.as_str()),
            tail,
        ];
        if let Some(money) = money {
            words.push(format!(
                "{} {}",
                to_typeable_ascii(money.currency.code()),
                money.format_amount()
            ));
        }
        words.retain(|word| !word.is_empty());
        Self(words.join(" "))
    }

    /// Returns the confirmation phrase for a batch of payments. It consists of the environment's name, the number of
    /// records and the total amount in each currency.
    pub(crate) fn for_batch(environment: &Environment, count: usize, totals: &Totals) -> Self {
        let mut words = vec![to_typeable_ascii(&environment.name), count.to_string()];
        words.extend(totals.iter().map(|sum| {
            format!(
                "{} {}",
                to_typeable_ascii(sum.currency.code()),
                sum.format_amount()
            )
        }));
        words.retain(|word| !word.is_empty());
        Self(words.join(" "))
    }

    /// Returns the phrase of a plan that charges customers.
    pub(crate) fn for_charging(self) -> Self {
        Self(format!("charge {}", self.0))
    }

    /// Returns the approver's phrase. Its prefix keeps it different from the requester's.
    pub(crate) fn for_approver(self) -> Self {
        Self(format!("approve {}", self.0))
    }

    pub fn display_text(&self) -> &str {
        &self.0
    }

    /// Whether `typed` matches exactly, apart from surrounding whitespace.
    pub fn matches_input(&self, typed: &str) -> bool {
        typed.trim() == self.0
    }

    /// Returns the number of characters still to type, or `None` if `typed` is not a prefix of the
    /// phrase.
    pub fn remaining_characters(&self, typed: &str) -> Option<usize> {
        self.0.strip_prefix(typed).map(|rest| rest.chars().count())
    }
}

/// Reduces a name to at most 24 characters that any keyboard can type. The plan still shows the
/// full name, escaped.
fn to_typeable_ascii(name: &str) -> String {
    name.chars()
        .filter(char::is_ascii_graphic)
        .take(24)
        .collect()
}
