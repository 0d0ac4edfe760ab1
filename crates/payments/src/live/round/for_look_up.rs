//! The steps of a round that a look-up runs on an empty state, to list the periods that it lacks.

use super::Round;
use crate::evidence::{Class, Observed};
use crate::live::charge_evidence::{ChargeEvidence, Question};
use crate::live::state::Problem;
use crate::live::tracked::ChargeId;
use crate::query::Window;
use crate::time::Instant;

/// The number of paid rows without a listed charge whose ids are read, to test the list.
const UNMATCHED_SAMPLES: usize = 3;

impl Round<'_> {
    /// Returns a few ids of paid rows for which the list showed no charge.
    pub fn unmatched_samples(&self) -> Vec<ChargeId> {
        let unread = self.state.unread.iter();
        let unmatched = unread.filter(|one| self.unmatched.contains(&one.id));
        unmatched.take(UNMATCHED_SAMPLES).cloned().collect()
    }

    /// Notes that the list has to show a charge that was found in another way.
    pub fn expect_found(&mut self, charge: &Observed) {
        self.listed_ours += usize::from(self.listed_ids.has(charge));
        if charge.class == Class::Succeeded {
            self.state.list_check.add(charge, &self.listed_ids);
        }
    }

    /// Returns the open charges that were seen, and the periods that were listed completely. Fails
    /// if the list leaves out a charge that exists.
    pub fn finish_listing(mut self) -> Result<ChargeEvidence, Problem> {
        self.check_list(Window {
            from: Instant::MIN_UTC,
            to: self.now,
        });
        if let Some(problem) = self.list_problem() {
            return Err(problem);
        }
        let mut evidence = std::mem::take(&mut self.state.evidence);
        if self.listed_ours > 0 {
            evidence.note_calibrated(Question::List, self.now);
        }
        for account in self.state.accounts(self.scope) {
            for window in &self.periods {
                evidence.note_listed(account.as_ref(), *window, self.now);
            }
        }
        Ok(evidence)
    }
}
