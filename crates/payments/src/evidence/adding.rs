//! Adds charges to a look-up that its own requests did not return, or did not return reliably.

use super::{Absence, Evidence, LookupOutcome, LookupStep, Observed};

/// The name of the step that marks a look-up as an answer from saved evidence.
const SAVED: &str = "saved evidence";

impl Observed {
    /// Whether one of the two has the other's main id. Attempts that only share an alias, such as
    /// the provider's order, are different charges.
    pub fn is_reading_of(&self, other: &Self) -> bool {
        self.is(&other.provider_ref) || other.is(&self.provider_ref)
    }

    /// Adds the ids and links of an earlier reading of the charge that this one lacks.
    pub fn keep_ids_of(&mut self, earlier: &Self) {
        for id in earlier.aliases.iter().chain([&earlier.provider_ref]) {
            if !self.is(id) {
                self.aliases.push(id.clone());
            }
        }
        self.order = self.order.take().or_else(|| earlier.order.clone());
        self.reference = self.reference.take().or_else(|| earlier.reference.clone());
        self.provider_key = self
            .provider_key
            .take()
            .or_else(|| earlier.provider_key.clone());
    }
}

impl Evidence {
    /// Adds a charge, in place of an earlier reading of it.
    pub fn add_charge(&mut self, mut charge: Observed) {
        let (unanswered, others) = match &mut self.outcome {
            LookupOutcome::Found { observed, .. } => {
                if let Some(known) = observed.iter_mut().find(|one| one.is_reading_of(&charge)) {
                    charge.keep_ids_of(known);
                    if !known.is_unattributed() {
                        charge.details.found_by = known.details.found_by;
                    }
                    *known = charge;
                } else {
                    observed.push(charge);
                }
                return;
            }
            LookupOutcome::NotFound { absence, .. } => (None, *absence),
            LookupOutcome::Unreachable { why, .. } => (Some(why.clone()), Absence::MayHaveMissed),
        };
        self.outcome = LookupOutcome::Found {
            observed: vec![charge],
            unanswered,
            others,
        };
    }

    /// Keeps the charges that were found, and records that there may be others.
    pub fn mark_incomplete(&mut self, why: &str) {
        match &mut self.outcome {
            LookupOutcome::Found { unanswered, .. } => {
                unanswered.get_or_insert_with(|| why.to_owned());
            }
            LookupOutcome::NotFound { .. } => {
                self.outcome = LookupOutcome::Unreachable {
                    why: why.to_owned(),
                    retry_after_s: None,
                };
            }
            LookupOutcome::Unreachable { .. } => {}
        }
    }

    /// Records that a charge was taken from saved evidence, and was not read again.
    pub fn mark_as_saved(&mut self) {
        self.steps.push(LookupStep {
            asked: SAVED.to_owned(),
            answered: "no refund or dispute of the charge was listed since it was read".to_owned(),
            ..LookupStep::default()
        });
    }

    /// Whether it rests on saved evidence. Such a look-up can support a request for approval, and never a write.
    pub fn is_from_saved_evidence(&self) -> bool {
        self.steps.iter().any(|step| step.asked == SAVED)
    }
}
