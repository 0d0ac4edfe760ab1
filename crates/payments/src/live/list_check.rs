//! Calibrates the list by time. A list that lacks a charge which was read by its id covers another
//! location or account, so it proves nothing.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use serde::{Deserialize, Serialize};

use super::coverage::CoveredTimeIntervals;
use super::round::CHARGE_LISTING_OVERLAP;
use crate::evidence::Observed;
use crate::ids::ProviderRef;
use crate::query::Window;

/// The maximum number of known charges that the provider's list is checked for. One missing charge is enough to
/// distrust the list, so only a sample is kept.
const MAX_CHARGES_EXPECTED_IN_LIST: usize = 100;

/// The charge ids that one reconciliation round has listed. They are hashed, because there can be hundreds of
/// thousands.
#[derive(Debug, Default)]
pub(super) struct ListedChargeIds(BTreeSet<u64>);

impl ListedChargeIds {
    pub fn add_charge_ids(&mut self, charge: &Observed) {
        self.0.extend(all_charge_ids(charge).map(hash_provider_ref));
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains_charge(&self, charge: &Observed) -> bool {
        all_charge_ids(charge).any(|id| self.contains(id))
    }

    fn contains(&self, id: &ProviderRef) -> bool {
        self.0.contains(&hash_provider_ref(id))
    }
}

fn hash_provider_ref(id: &ProviderRef) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(id.as_str())
}

pub(super) fn all_charge_ids(charge: &Observed) -> impl Iterator<Item = &ProviderRef> {
    std::iter::once(&charge.provider_ref).chain(&charge.aliases)
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ChargeExpectedInList {
    ids: Vec<ProviderRef>,
    /// The period in which the list has to show it.
    period: Window,
    is_missing: bool,
}

/// The charges of paid rows that were read by id, and that the list has not shown yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ListCompletenessCheck(Vec<ChargeExpectedInList>);

impl ListCompletenessCheck {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add_expected_charge(&mut self, charge: &Observed, seen: &ListedChargeIds) {
        let Some(created) = charge.created_at else {
            return;
        };
        if self.0.len() >= MAX_CHARGES_EXPECTED_IN_LIST || seen.contains_charge(charge) {
            return;
        }
        let paid = charge.details.paid_at.unwrap_or(created);
        self.0.push(ChargeExpectedInList {
            ids: all_charge_ids(charge).cloned().collect(),
            period: Window {
                from: created.min(paid),
                to: CHARGE_LISTING_OVERLAP.after(created.max(paid)),
            },
            is_missing: false,
        });
    }

    /// Checks the expected charges against the periods that a reconciliation round has listed, and the charge ids that
    /// it saw in them.
    pub fn check_against_listed_charges(
        &mut self,
        window: Window,
        listed: &CoveredTimeIntervals,
        seen: &ListedChargeIds,
    ) {
        self.0.retain_mut(|one| {
            one.is_missing |= listed.newest_gap(one.period).is_none();
            one.period.from >= window.from && !one.ids.iter().any(|id| seen.contains(id))
        });
    }

    /// Returns the id of a charge that did not appear in the list although its period was listed.
    pub fn first_missing_charge(&self) -> Option<&ProviderRef> {
        self.0.iter().find(|one| one.is_missing)?.ids.first()
    }
}
