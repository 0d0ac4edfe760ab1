//! Calibrates the list by time. A list that lacks a charge which was read by its id covers another
//! location or account, so it proves nothing.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use serde::{Deserialize, Serialize};

use super::coverage::Coverage;
use super::round::OVERLAP;
use crate::evidence::Observed;
use crate::ids::ProviderRef;
use crate::query::Window;

/// One missing charge is enough, so only a sample is kept.
const MOST_EXPECTED: usize = 100;

/// The ids that one round has listed. They are hashed, because there can be hundreds of thousands.
#[derive(Debug, Default)]
pub(super) struct ListedIds(BTreeSet<u64>);

impl ListedIds {
    pub fn add(&mut self, charge: &Observed) {
        self.0.extend(ids_of(charge).map(hash));
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn has(&self, charge: &Observed) -> bool {
        ids_of(charge).any(|id| self.contains(id))
    }

    fn contains(&self, id: &ProviderRef) -> bool {
        self.0.contains(&hash(id))
    }
}

fn hash(id: &ProviderRef) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(id.as_str())
}

pub(super) fn ids_of(charge: &Observed) -> impl Iterator<Item = &ProviderRef> {
    std::iter::once(&charge.provider_ref).chain(&charge.aliases)
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ExpectedCharge {
    ids: Vec<ProviderRef>,
    /// The period in which the list has to show it.
    period: Window,
    is_missing: bool,
}

/// The charges of paid rows that were read by id, and that the list has not shown yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ListCheck(Vec<ExpectedCharge>);

impl ListCheck {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add(&mut self, charge: &Observed, seen: &ListedIds) {
        let Some(created) = charge.created_at else {
            return;
        };
        if self.0.len() >= MOST_EXPECTED || seen.has(charge) {
            return;
        }
        let paid = charge.details.paid_at.unwrap_or(created);
        self.0.push(ExpectedCharge {
            ids: ids_of(charge).cloned().collect(),
            period: Window {
                from: created.min(paid),
                to: OVERLAP.after(created.max(paid)),
            },
            is_missing: false,
        });
    }

    /// Applies the periods that a round has listed, and the ids that it saw in them.
    pub fn update(&mut self, window: Window, listed: &Coverage, seen: &ListedIds) {
        self.0.retain_mut(|one| {
            one.is_missing |= listed.newest_gap(one.period).is_none();
            one.period.from >= window.from && !one.ids.iter().any(|id| seen.contains(id))
        });
    }

    /// Returns a charge whose period was listed without it.
    pub fn missing(&self) -> Option<&ProviderRef> {
        self.0.iter().find(|one| one.is_missing)?.ids.first()
    }
}
