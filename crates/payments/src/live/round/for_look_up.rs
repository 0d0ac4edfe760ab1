//! The steps of a round that a look-up runs on an empty state, to list the periods that it lacks.

use super::ReconciliationRound;
use crate::evidence::{Class, Observed};
use crate::live::charge_evidence::{ChargeQueryMethod, ProviderChargeCache};
use crate::live::state::ReconciliationFailure;
use crate::live::tracked::ChargeId;
use crate::query::Window;
use crate::time::Instant;

/// The number of paid rows without a listed charge whose charges are fetched by id, to test the provider's list.
const UNMATCHED_ID_SAMPLE_SIZE: usize = 3;

impl ReconciliationRound<'_> {
    /// Returns a few provider ids of paid rows for which the provider's list showed no charge.
    pub fn sample_unlisted_charge_ids(&self) -> Vec<ChargeId> {
        let unread = self.state.unread.iter();
        let unmatched = unread.filter(|one| self.unmatched.contains(&one.id));
        unmatched.take(UNMATCHED_ID_SAMPLE_SIZE).cloned().collect()
    }

    /// Notes that the provider's list has to show a charge that was found in another way.
    pub fn expect_charge_in_list(&mut self, charge: &Observed) {
        self.listed_ours += usize::from(self.listed_ids.contains_charge(charge));
        if charge.class == Class::Succeeded {
            self.state
                .list_check
                .add_expected_charge(charge, &self.listed_ids);
        }
    }

    /// Returns the charges that no paid row records, and the periods that were listed completely. Fails if the
    /// provider's list leaves out a charge that exists.
    pub fn finish_listing(mut self) -> Result<ProviderChargeCache, ReconciliationFailure> {
        self.check_list_completeness(Window {
            from: Instant::MIN_UTC,
            to: self.now,
        });
        if let Some(problem) = self.incomplete_charge_list_error() {
            return Err(problem);
        }
        let mut evidence = std::mem::take(&mut self.state.evidence);
        if self.listed_ours > 0 {
            evidence.record_calibration(ChargeQueryMethod::List, self.now);
        }
        for account in self.state.accounts_to_list(self.scope) {
            for window in &self.periods {
                evidence.record_listed_period(account.as_ref(), *window, self.now);
            }
        }
        Ok(evidence)
    }
}
