//! The confirmation phrase. It consists of facts that the operator must have read, and is never a
//! constant.

use payments::environment::Environment;
use payments::ids::PlanHash;
use payments::money::Totals;
use payments::record::Record;

/// The text to type before a change runs: the environment, the scope, the end of the key and the
/// amount.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Phrase(String);

impl Phrase {
    pub(super) fn new(environment: &Environment, record: &Record, hash: &PlanHash) -> Self {
        let tail = record.id.key.tail().unwrap_or_else(|| hash.short());
        let mut words = vec![
            typeable(&environment.name),
            typeable(record.id.scope.as_str()),
            tail,
        ];
        if let Some(money) = &record.money {
            words.push(format!(
                "{} {}",
                typeable(money.currency.code()),
                money.amount()
            ));
        }
        words.retain(|word| !word.is_empty());
        Self(words.join(" "))
    }

    /// Returns the phrase for a batch: the environment, the number of records and the total of each
    /// currency.
    pub(crate) fn of_bulk(environment: &Environment, count: usize, totals: &Totals) -> Self {
        let mut words = vec![typeable(&environment.name), count.to_string()];
        words.extend(
            totals
                .iter()
                .map(|sum| format!("{} {}", typeable(sum.currency.code()), sum.amount())),
        );
        words.retain(|word| !word.is_empty());
        Self(words.join(" "))
    }

    /// Returns the approver's phrase for a batch.
    pub(crate) fn of_bulk_approval(
        environment: &Environment,
        count: usize,
        totals: &Totals,
    ) -> Self {
        Self(format!(
            "approve {}",
            Self::of_bulk(environment, count, totals).0
        ))
    }

    /// Returns the approver's phrase. Its prefix keeps it different from the requester's.
    pub(crate) fn of_approval(environment: &Environment, record: &Record, hash: &PlanHash) -> Self {
        Self(format!(
            "approve {}",
            Self::new(environment, record, hash).0
        ))
    }

    pub fn shown(&self) -> &str {
        &self.0
    }

    /// Whether `typed` matches exactly, apart from surrounding whitespace.
    pub fn is(&self, typed: &str) -> bool {
        typed.trim() == self.0
    }

    /// Returns the number of characters still to type, or `None` if `typed` is not a prefix of the
    /// phrase.
    pub fn left(&self, typed: &str) -> Option<usize> {
        self.0.strip_prefix(typed).map(|rest| rest.chars().count())
    }
}

/// Reduces a name to at most 24 characters that any keyboard can type. The plan still shows the
/// full name, escaped.
fn typeable(name: &str) -> String {
    name.chars()
        .filter(char::is_ascii_graphic)
        .take(24)
        .collect()
}
