//! Joins a lookup with one at a provider that the payment's row does not name.

use super::{
    AbsenceCertainty, Evidence, LookupOutcome, ObservedCharge,
    OrderChargeSearchCoverage as Coverage,
};
use crate::query::ProviderLookUpQuery;

impl ProviderLookUpQuery {
    /// Leaves out what only the row's own provider knows.
    #[must_use]
    pub fn for_other_provider(&self) -> Self {
        Self {
            provider_ref: None,
            account: None,
            ..self.clone()
        }
    }
}

impl Evidence {
    /// Adds the other provider's charges that no row stores. This lookup then proves no more than both together do.
    pub fn add_other_provider(&mut self, other: &Self, query: &ProviderLookUpQuery) {
        if other.had_nothing_to_ask() {
            return;
        }
        let name = &other.provider;
        let is_answered = !matches!(self.outcome, LookupOutcome::Unreachable { .. });
        let counts = |charge: &&ObservedCharge| {
            !charge.is_unpaid()
                && charge.details.stored_by.is_empty()
                && (is_answered || !charge.is_matched_only_by_amount_and_time())
        };
        for mut charge in other.charges().iter().filter(counts).cloned() {
            charge.details.other_provider = Some(name.clone());
            self.add_charge(charge);
        }
        let references = other.steps.iter().filter(|step| step.unowned.is_some());
        self.steps.extend(references.cloned());
        let coverage = other.coverage_beside_another_provider();
        self.note_step(name.as_str(), coverage.describe());
        let own = self.order_charge_search_coverage();
        match (own, coverage) {
            (Some(Coverage::Incomplete { .. }), _) => {}
            (_, Coverage::Incomplete { why }) => {
                let why = format!("{name} may have a charge too ({why})");
                self.record_order_search(Coverage::Incomplete { why });
            }
            (Some(Coverage::Complete(own)), Coverage::Complete(theirs)) => {
                let end = own.holds_until().into_iter().chain(theirs.holds_until());
                let joined = own.unlisted_after(end.min());
                self.record_order_search(Coverage::Complete(joined));
                let lags = (theirs.listed_until().zip(query.window))
                    .is_some_and(|(end, attempts)| end < attempts.to);
                if lags && let LookupOutcome::NotFound { absence, .. } = &mut self.outcome {
                    *absence = AbsenceCertainty::MayHaveMissed;
                }
            }
            (Some(Coverage::Complete(_)), limited) => self.record_order_search(limited),
            (Some(Coverage::KnownAttempts) | None, _) => {}
        }
    }

    fn coverage_beside_another_provider(&self) -> Coverage {
        if let Some(why) = self.failure() {
            return Coverage::Incomplete { why };
        }
        let coverage = self.order_charge_search_coverage().cloned();
        coverage.unwrap_or(Coverage::KnownAttempts)
    }
}
