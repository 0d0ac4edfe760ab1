//! The charges that a tracked purchase has at other providers.
//!
//! Each provider has a comparison of its own, but a purchase is judged as a whole. So a comparison reads the ids that
//! the purchase's rows store for other providers. It reports only its own charges, and the others report theirs.

use std::collections::{BTreeMap, BTreeSet};

use crate::purchases::{ChargeAttribution, match_to_purchases};
use crate::rows::DatabaseRowMatches;
use crate::state::{LiveReconciliationSettings, ReconciliationState};
use crate::tracked::{ChargeId, TrackedCharge};
use payments::evidence::ObservedCharge;
use payments::ids::{ProviderName, ProviderRef};
use payments::time::Instant;

/// The maximum number of such charges that are read before one judgement. Those without any reading come first.
const MAX_READS: usize = 200;

/// The last readings, by the id that the row stores.
pub(super) type ForeignCharges = BTreeMap<ProviderRef, TrackedCharge>;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ForeignChargeId {
    pub provider: ProviderName,
    pub charge: ChargeId,
}

impl LiveReconciliationSettings {
    /// Returns the other configured provider whose name occurs in a row's lower-case payment method. If several names
    /// occur, the longest wins, and if that is this comparison's own provider, the result is `None`.
    pub fn other_provider_of(&self, method: &str) -> Option<&ProviderName> {
        let named = self
            .others
            .iter()
            .chain([&self.provider])
            .filter(|name| method.contains(&name.as_str().to_lowercase()));
        named
            .max_by_key(|name| name.as_str().len())
            .filter(|name| **name != self.provider)
    }
}

impl ReconciliationState {
    /// Returns the charges to read before the tracked ones are judged, and forgets those that are no longer needed.
    /// If the tracked charge has a finding, its purchase's foreign charges are read once in each round. Otherwise they
    /// are read again only when the tracked charge has a newer reading than they have.
    pub fn foreign_charges_to_read(
        &mut self,
        scope: &LiveReconciliationSettings,
        databases: &[Option<DatabaseRowMatches>],
    ) -> Vec<ForeignChargeId> {
        if scope.others.is_empty() {
            return Vec::new();
        }
        let mut needed = BTreeSet::new();
        let mut due = BTreeSet::new();
        // `databases` must have been matched against the tracked charges in this order, as it names them by index.
        for (own, owner) in self
            .tracked
            .values()
            .zip(match_to_purchases(self.tracked.len(), databases))
        {
            let ChargeAttribution::Purchase(matched) = owner else {
                continue;
            };
            let fresh_from = if own.finding.is_some() {
                self.round_at
            } else {
                Some(own.read_at)
            };
            for hit in matched.rows {
                let (Some(provider), Some(id)) = (
                    scope.other_provider_of(&hit.row.method),
                    &hit.row.provider_ref,
                ) else {
                    continue;
                };
                needed.insert(id);
                // `None` is less than any time, so a charge that was never read comes first in `due`.
                let read_at = self.foreign.get(id).map(|known| known.read_at);
                if (read_at.is_none() || read_at < fresh_from) && !own.charge.is_known_by_id(id) {
                    let charge = ChargeId {
                        id: id.clone(),
                        account: hit.row.account.clone(),
                    };
                    due.insert((
                        read_at,
                        ForeignChargeId {
                            provider: provider.clone(),
                            charge,
                        },
                    ));
                }
            }
        }
        self.foreign.retain(|id, _| needed.contains(id));
        due.into_iter().take(MAX_READS).map(|(_, id)| id).collect()
    }

    /// Takes another provider's answer. `found` is `None` if it does not know the id.
    pub fn note_foreign_charge(
        &mut self,
        asked: ChargeId,
        found: Option<ObservedCharge>,
        now: Instant,
    ) {
        let id = asked.id.clone();
        let reading = match found {
            Some(charge) => TrackedCharge::new(charge, asked.account, now),
            None => TrackedCharge::for_unknown_id(asked, now),
        };
        self.foreign.insert(id, reading);
    }
}
