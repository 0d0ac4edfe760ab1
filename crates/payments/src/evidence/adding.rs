//! Adds charges to a lookup that its own requests did not return, or did not return reliably.

use super::{
    AbsenceCertainty, Evidence, LookupOutcome, LookupSubject, LookupTraceEntry, ObservedCharge,
};
use crate::links::ChargeMetadataFields;
use crate::policy::ChargeFilter;

impl ObservedCharge {
    /// Whether the team's filter counts this charge, which has these fields, as ours.
    pub fn passes(&self, filter: &ChargeFilter, fields: &ChargeMetadataFields) -> bool {
        filter.accepts(|name| match name {
            "renewal" => self.details.is_renewal.then_some("true"),
            other => fields.get(other).map(String::as_str),
        })
    }

    /// Marks this charge if the team's filter gives it to another application.
    pub fn mark_if_foreign(&mut self, filter: &ChargeFilter) {
        let fields = self.details.fields.take();
        self.details.is_foreign = self.is_matched_only_by_amount_and_time()
            && fields.is_some_and(|fields| !self.passes(filter, &fields));
    }

    /// Returns true if either charge has the other's main id among its ids. Two charge attempts that share only a
    /// secondary id, such as that of the provider's order, are different charges.
    pub fn is_same_charge_as(&self, other: &Self) -> bool {
        self.is_known_by_id(&other.provider_ref) || other.is_known_by_id(&self.provider_ref)
    }

    /// Adds the ids and references that an earlier fetch of the same charge has and this one lacks.
    pub fn fill_ids_from_earlier_fetch(&mut self, earlier: &Self) {
        for id in earlier.aliases.iter().chain([&earlier.provider_ref]) {
            if !self.is_known_by_id(id) {
                self.aliases.push(id.clone());
            }
        }
        self.order = self.order.take().or_else(|| earlier.order.clone());
        self.reference = self.reference.take().or_else(|| earlier.reference.clone());
        self.provider_key = self
            .provider_key
            .take()
            .or_else(|| earlier.provider_key.clone());
        self.details.mentions_order |= earlier.details.mentions_order;
        (self.details.further_ids).extend(earlier.details.further_ids.clone());
    }
}

impl Evidence {
    /// Adds a charge to the provider lookup's result, replacing an earlier fetch of the same charge.
    pub fn add_charge(&mut self, mut charge: ObservedCharge) {
        let (unanswered, others) = match &mut self.outcome {
            LookupOutcome::Found { observed, .. } => {
                if let Some(known) = observed
                    .iter_mut()
                    .find(|one| one.is_same_charge_as(&charge))
                {
                    charge.fill_ids_from_earlier_fetch(known);
                    if !known.is_matched_only_by_amount_and_time() {
                        charge.details.found_by = known.details.found_by;
                    }
                    *known = charge;
                } else {
                    observed.push(charge);
                }
                return;
            }
            LookupOutcome::NotFound { absence, .. } => (None, *absence),
            LookupOutcome::Unreachable { why, .. } => {
                (Some(why.clone()), AbsenceCertainty::MayHaveMissed)
            }
        };
        self.outcome = LookupOutcome::Found {
            observed: vec![charge],
            unanswered,
            others,
        };
    }

    /// Marks the charges that the team's filter gives to other applications.
    pub fn mark_foreign_charges(&mut self, filter: &ChargeFilter) {
        let LookupOutcome::Found { observed, .. } = &mut self.outcome else {
            return;
        };
        for charge in observed {
            charge.mark_if_foreign(filter);
        }
    }

    /// Marks the provider lookup as incomplete. The charges that were found are kept, but there may be others.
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

    /// Records a step that is not a request of this lookup.
    pub fn note_step(&mut self, asked: &str, answered: String) {
        self.steps.push(LookupTraceEntry {
            asked: LookupSubject::described(asked),
            answered,
            ..LookupTraceEntry::default()
        });
    }

    /// Records that a charge was taken from saved evidence, and was not read again.
    pub fn mark_as_from_saved_evidence(&mut self) {
        self.steps.push(LookupTraceEntry {
            asked: LookupSubject::SavedEvidence,
            answered: "no refund or dispute of the charge was listed since it was read".to_owned(),
            ..LookupTraceEntry::default()
        });
    }

    /// Returns this lookup as a plan keeps it for its request for approval. It counts as saved evidence, and has neither
    /// the payer's address nor the card's digits.
    #[must_use]
    pub fn kept_for_request(&self) -> Self {
        let mut kept = Self {
            id: None,
            ..self.abridged().into_owned()
        };
        if let LookupOutcome::Found { observed, .. } = &mut kept.outcome {
            observed.iter_mut().for_each(ObservedCharge::forget_payer);
        }
        for step in &mut kept.steps {
            step.unowned = None;
        }
        kept.steps.push(LookupTraceEntry {
            asked: LookupSubject::SavedEvidence,
            answered: "this is the plan's lookup, which the approver and the run repeat".to_owned(),
            ..LookupTraceEntry::default()
        });
        kept
    }

    /// Returns true if the provider lookup relies on saved evidence. Such a lookup can support a request for
    /// approval, but never a write.
    pub fn is_from_saved_evidence(&self) -> bool {
        self.steps
            .iter()
            .any(|step| step.asked == LookupSubject::SavedEvidence)
    }

    /// Whether a stored lookup relies on the search index alone. Like saved evidence, that never supports a write.
    pub fn is_from_search_index(&self) -> bool {
        self.steps
            .iter()
            .any(|step| step.asked == LookupSubject::SearchIndex)
    }
}
