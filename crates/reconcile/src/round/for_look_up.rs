//! The steps of a round that others run on an empty state: a lookup to list the periods that it lacks, and the
//! comparison of a mapping to judge its sample.

use super::ReconciliationRound;
use crate::charge_evidence::{ChargeQueryMethod, ProviderChargeCache};
use crate::state::ReconciliationFailure;
use crate::tracked::ChargeId;
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::Instant;

/// The number of charges that are fetched by id to test whether the provider's charge list is complete. They are taken
/// from paid payment rows whose charge was not in that list.
const UNMATCHED_ID_SAMPLE_SIZE: usize = 3;

impl ReconciliationRound<'_> {
    /// Returns the ids whose charges have to be read before the judgement is complete.
    pub fn ids_to_read(&self) -> Vec<ChargeId> {
        self.state
            .unread
            .difference(&self.unreadable)
            .cloned()
            .collect()
    }

    /// Whether the rows of a payment method belong to this round's provider.
    pub fn is_own_method(&self, method: &str) -> bool {
        self.state.is_payment_method_of_provider(self.scope, method)
    }

    /// Returns a few provider ids of paid rows for which the list of an account showed no charge. Those of other accounts
    /// say nothing about that list.
    pub fn sample_charge_ids_missing_from_list(
        &self,
        account: Option<&ProviderAccount>,
    ) -> Vec<ChargeId> {
        let unread = self.state.unread.iter();
        let unmatched = unread.filter(|charge| {
            charge.account.as_ref() == account && self.unmatched.contains(&charge.id)
        });
        unmatched.take(UNMATCHED_ID_SAMPLE_SIZE).cloned().collect()
    }

    /// Records that a charge which was found in another way must also appear in the provider's list of charges, to
    /// check that the list is complete.
    pub fn note_charge_that_list_must_show(&mut self, charge: &ObservedCharge) {
        self.listed_ours += usize::from(self.listed_ids.contains_charge(charge));
        if charge.class == ChargeStatusClass::Succeeded {
            self.state
                .list_check
                .add_expected_charge(charge, &self.listed_ids);
        }
    }

    /// Ends the listing of charges, and returns the charges that no paid payment row records, with the periods that
    /// were listed completely. Fails if the provider's list leaves out a charge that is known to exist.
    pub fn finish_listing(mut self) -> Result<ProviderChargeCache, ReconciliationFailure> {
        self.check_list_completeness(TimeWindow {
            from: Instant::MIN_UTC,
            to: self.now,
        });
        if let Some(problem) = self.failure.take().or_else(|| self.incomplete_list_error()) {
            return Err(problem);
        }
        let mut evidence = std::mem::take(&mut self.state.evidence);
        if self.listed_ours > 0 {
            evidence.record_passed_query_test(ChargeQueryMethod::List, self.now);
        }
        for (account, window) in &self.periods {
            evidence.record_listed_period(account.as_ref(), *window, self.now);
        }
        Ok(evidence)
    }
}
