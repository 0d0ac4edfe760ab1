//! Uses our database to attribute the charges of a look-up, and drops those that belong to other
//! payments.

use super::{Absence, Class, Evidence, FoundBy, LookupOutcome, Observed};
use crate::ids::{OrderId, PaymentId};
use crate::query::Query;

/// The rows that the links of a charge name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Named {
    /// The payment that its reference names.
    pub payment: Option<PaymentId>,
    /// The order that its link names, or else the order of that payment.
    pub order: Option<OrderId>,
}

impl Observed {
    /// Whether it was listed only because of its amount and time.
    pub fn is_unattributed(&self) -> bool {
        self.details.found_by == FoundBy::AmountAndTime
    }

    /// Whether it has the stored id, the payment id or the provider key that was asked about.
    pub fn has_own_id_of(&self, query: &Query) -> bool {
        query.provider_ref.as_ref().is_some_and(|id| self.is(id))
            || (query.payment.is_some() && self.reference == query.payment)
            || (query.provider_key.is_some() && self.provider_key == query.provider_key)
    }
}

impl Evidence {
    /// Returns the charges that a decision is based on. If a charge with one of our ids has moved
    /// or reserved money, unattributed charges are left out.
    pub fn deciding_charges(&self) -> Vec<&Observed> {
        self.outcome.deciding_charges()
    }

    /// Drops the unattributed charges that the database shows to be somebody else's, and ties those of our order to it.
    ///
    /// `named` has an entry for each charge, in their order.
    pub fn attribute(&mut self, query: &Query, named: &[Named]) {
        let LookupOutcome::Found {
            observed,
            unanswered,
            others,
        } = &mut self.outcome
        else {
            return;
        };
        let listed = observed.len();
        let mut named = named.iter();
        observed.retain_mut(|hit| keep(hit, query, named.next().unwrap_or(&Named::default())));
        let is_irrelevant = |hit: &Observed| hit.class == Class::Failed && hit.is_unattributed();
        if observed.len() == listed || !observed.iter().all(is_irrelevant) {
            return;
        }
        self.outcome = match unanswered.take() {
            Some(why) => LookupOutcome::Unreachable {
                why,
                retry_after_s: None,
            },
            None => LookupOutcome::NotFound {
                absence: *others,
                why: "the charges with this amount and time were declined or belong to other \
                 payments"
                    .to_owned(),
            },
        };
    }

    /// Marks the look-up as incomplete if the provider does not know a stored id, because the
    /// account may be the wrong one.
    pub fn warn_if_stored_id_is_unknown(&mut self, query: &Query) {
        let Some(stored) = &query.provider_ref else {
            return;
        };
        match &mut self.outcome {
            LookupOutcome::Found {
                observed, others, ..
            } if !observed.iter().any(|hit| hit.is(stored)) => *others = Absence::MayHaveMissed,
            LookupOutcome::NotFound { absence, .. } => *absence = Absence::MayHaveMissed,
            LookupOutcome::Found { .. } | LookupOutcome::Unreachable { .. } => {}
        }
    }
}

impl LookupOutcome {
    pub(super) fn deciding_charges(&self) -> Vec<&Observed> {
        let Self::Found { observed, .. } = self else {
            return Vec::new();
        };
        let is_decided = observed
            .iter()
            .any(|hit| !hit.is_unattributed() && !matches!(hit.class, Class::Failed | Class::Open));
        let deciding = observed.iter();
        deciding
            .filter(|hit| !(is_decided && hit.is_unattributed()))
            .collect()
    }
}

/// Whether a charge stays in the look-up.
fn keep(hit: &mut Observed, query: &Query, named: &Named) -> bool {
    if !hit.is_unattributed() {
        return true;
    }
    let stored_by = &hit.details.stored_by;
    let mut orders = stored_by.iter().map(|row| &row.order).chain([&named.order]);
    if query.order.is_some() && orders.any(|order| *order == query.order) {
        hit.order.clone_from(&query.order);
        hit.details.found_by = FoundBy::Id;
        return true;
    }
    // A charge's order cannot rule it out if this payment's own order is not known.
    let names_another = (named.order.is_some() && query.order.is_some())
        || (named.payment.is_some() && query.payment.is_some());
    if names_another || !stored_by.is_empty() {
        return false;
    }
    // Ids that match none of our rows do not attribute the charge, so clear them.
    hit.order = None;
    hit.reference = None;
    true
}
