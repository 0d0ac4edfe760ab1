//! Calibrates the list by time. A list that lacks a charge which was read by its id covers another
//! location or account, so it proves nothing.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use serde::{Deserialize, Serialize};

use crate::capabilities::ListingCapabilities;
use crate::coverage::CoveredTimeIntervals;
use crate::round::CHARGE_LISTING_OVERLAP;
use crate::state::ReconciliationFailure;
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::{ProviderName, ProviderRef};
use payments::query::TimeWindow;
use payments::time::Instant;

/// The maximum number of known charges that the provider's list is checked for. One missing charge is enough to
/// distrust the list, so only a sample is kept.
const MAX_KNOWN_CHARGES_TO_VERIFY_LIST: usize = 100;

/// The charge ids that one reconciliation round has listed. They are hashed, because there can be hundreds of
/// thousands.
#[derive(Debug, Default)]
pub(super) struct ListedChargeIds(BTreeSet<u64>);

impl ListedChargeIds {
    pub fn add_charge_ids(&mut self, charge: &ObservedCharge) {
        self.0
            .extend(charge_id_and_aliases(charge).map(hash_provider_ref));
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains_charge(&self, charge: &ObservedCharge) -> bool {
        charge_id_and_aliases(charge).any(|id| self.contains(id))
    }

    pub fn contains(&self, id: &ProviderRef) -> bool {
        self.0.contains(&hash_provider_ref(id))
    }
}

fn hash_provider_ref(id: &ProviderRef) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(id.as_str())
}

pub(super) fn charge_id_and_aliases(charge: &ObservedCharge) -> impl Iterator<Item = &ProviderRef> {
    std::iter::once(&charge.provider_ref).chain(&charge.aliases)
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ChargeExpectedInProviderList {
    ids: Vec<ProviderRef>,
    /// The period whose list of charges at the provider must include this charge.
    period: TimeWindow,
    is_missing: bool,
}

/// Checks that the provider's list of charges is complete. It holds the charges of paid rows that were fetched by id
/// and have not appeared in that list yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ListCompletenessCheck(Vec<ChargeExpectedInProviderList>);

impl ListCompletenessCheck {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add_expected_charge(&mut self, charge: &ObservedCharge, seen: &ListedChargeIds) {
        let Some(created) = charge.created_at else {
            return;
        };
        if charge.class != ChargeStatusClass::Succeeded
            || self.0.len() >= MAX_KNOWN_CHARGES_TO_VERIFY_LIST
            || seen.contains_charge(charge)
        {
            return;
        }
        let paid = charge.details.paid_at.unwrap_or(created);
        self.0.push(ChargeExpectedInProviderList {
            ids: charge_id_and_aliases(charge).cloned().collect(),
            period: TimeWindow {
                from: created.min(paid),
                to: CHARGE_LISTING_OVERLAP.after(created.max(paid)),
            },
            is_missing: false,
        });
    }

    /// Checks the expected charges since `from` against the periods that were listed, and the ids that they showed.
    pub fn check(
        &mut self,
        capabilities: ListingCapabilities,
        from: Instant,
        listed: &CoveredTimeIntervals,
        seen: &ListedChargeIds,
    ) {
        // An update moves a charge out of its period, so only an empty list is suspect.
        if capabilities.lists_by_update_time() && !seen.is_empty() {
            self.0.clear();
        }
        self.0.retain_mut(|one| {
            one.is_missing |= listed.newest_gap(one.period).is_none();
            one.period.from >= from && !one.ids.iter().any(|id| seen.contains(id))
        });
    }

    /// Whether a missing charge should be in the list of this period.
    pub fn misses_charge_in(&self, period: TimeWindow) -> bool {
        let mut missing = self.0.iter().filter(|one| one.is_missing);
        missing.any(|one| one.period.from < period.to && period.from < one.period.to)
    }

    /// Returns the id of a charge that did not appear in the list although its period was listed.
    pub fn first_missing_charge(&self) -> Option<&ProviderRef> {
        self.0.iter().find(|one| one.is_missing)?.ids.first()
    }

    pub fn failure(&self, provider: &ProviderName) -> Option<ReconciliationFailure> {
        let why = format!(
            "the provider knows the charge {} but does not list it, so the list may cover another location or \
             account. Check `list_parameters` in [providers.{provider}]",
            self.first_missing_charge()?
        );
        Some(ReconciliationFailure::Calibration { why })
    }
}
