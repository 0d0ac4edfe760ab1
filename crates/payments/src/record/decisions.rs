//! What people have decided or were told about a purchase. A later answer must not go against it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::evidence::ObservedCharge;
use crate::finding::{FindingAcknowledgementKey, FindingKind, MoneyRule};
use crate::ids::ProviderRef;
use crate::undecided::{GuessedLink, UndecidedPart, UnmappedRows};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Decisions {
    pub acknowledged: Vec<FindingAcknowledgementKey>,
    /// The charges that an earlier answer said to keep, while it named another for a refund.
    pub keep: Vec<ProviderRef>,
    /// Whether some stored choices could not be read.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub are_incomplete: bool,
    /// The parts of the mapping about which a person has yet to decide.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub undecided: BTreeSet<UndecidedPart>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub guessed: BTreeSet<GuessedLink>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unmapped: BTreeSet<UnmappedRows>,
}

/// A charge to keep, as it is stored.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Choice {
    /// The id of the order, or of a payment that has none.
    pub purchase: String,
    pub keep: ProviderRef,
}

/// Who will see a choice.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChoiceReach {
    #[default]
    Everybody,
    ThisUser,
    Nobody,
}

/// What the key of an acknowledgement names.
enum Subject<'k> {
    Charge { kind: FindingKind, id: &'k str },
    Payment(&'k str),
}

impl<'k> Subject<'k> {
    /// Reads `PROVIDER:KIND:CHARGE:AMOUNT` and `RULE:PAYMENT`. Other keys are not about the money of one purchase.
    fn of(key: &'k FindingAcknowledgementKey) -> Option<Self> {
        let (source, rest) = key.as_str().split_once(':')?;
        if MoneyRule::with_id(source).is_some() {
            return Some(Self::Payment(rest));
        }
        let (kind, rest) = rest.split_once(':')?;
        let (id, _amount) = rest.rsplit_once(':')?;
        Some(Self::Charge {
            kind: kind.parse().ok()?,
            id,
        })
    }
}

pub(crate) fn has_id(charge: &ObservedCharge, id: &str) -> bool {
    charge.provider_ref.as_str() == id || charge.aliases.iter().any(|alias| alias.as_str() == id)
}

impl Decisions {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn merge(&mut self, other: Self) {
        self.acknowledged.extend(other.acknowledged);
        self.acknowledged.sort();
        self.acknowledged.dedup();
        self.keep.extend(other.keep);
        self.keep.sort();
        self.keep.dedup();
        self.are_incomplete |= other.are_incomplete;
        self.undecided.extend(other.undecided);
        self.guessed.extend(other.guessed);
        self.unmapped.extend(other.unmapped);
    }

    /// Returns the decisions that name one of some payments or charges.
    #[must_use]
    pub fn naming(
        &self,
        is_payment: impl Fn(&str) -> bool,
        is_charge: impl Fn(&str) -> bool,
    ) -> Self {
        let acknowledged = self
            .acknowledged
            .iter()
            .filter(|key| match Subject::of(key) {
                Some(Subject::Charge { id, .. }) => is_charge(id),
                Some(Subject::Payment(id)) => is_payment(id),
                None => false,
            });
        let keep = self.keep.iter().filter(|id| is_charge(id.as_str()));
        Self {
            acknowledged: acknowledged.cloned().collect(),
            keep: keep.cloned().collect(),
            are_incomplete: self.are_incomplete,
            undecided: self.undecided.clone(),
            guessed: self.guessed.clone(),
            unmapped: self.unmapped.clone(),
        }
    }

    pub fn keeps(&self, charge: &ObservedCharge) -> bool {
        self.keep.iter().any(|id| charge.is_known_by_id(id))
    }

    /// Returns the kinds of the findings about a charge that were acknowledged.
    pub(crate) fn acknowledged_kinds(&self, charge: &ObservedCharge) -> Vec<FindingKind> {
        let mut kinds = Vec::new();
        for subject in self.acknowledged.iter().filter_map(Subject::of) {
            if let Subject::Charge { kind, id } = subject
                && has_id(charge, id)
            {
                kinds.push(kind);
            }
        }
        kinds
    }

    /// Whether a violation of a rule about money was acknowledged.
    pub(crate) fn has_acknowledged_violation(&self) -> bool {
        self.acknowledged
            .iter()
            .any(|key| matches!(Subject::of(key), Some(Subject::Payment(_))))
    }
}
