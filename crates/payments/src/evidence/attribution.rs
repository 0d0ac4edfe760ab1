//! Uses our database to attribute the charges of a look-up, and drops those that belong to other
//! payments.

use super::{Absence, Class, Evidence, FoundBy, LookupOutcome, Observed, OrderLife, StoredBy};
use crate::ids::{OrderId, PaymentId};
use crate::links::{LinkColumn, Links};
use crate::query::Query;

/// A number of at most this many digits may be the id of a row in any table.
const ROW_NUMBER_DIGITS: usize = 9;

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

    /// Whether the rows that store it, or that its links name, leave open that it pays this order.
    pub fn may_belong_to(&self, query: &Query, named: &Named) -> bool {
        let mut charge = self.clone();
        charge.details.found_by = FoundBy::AmountAndTime;
        keep(&mut charge, query, named)
    }

    /// Whether its links are all row numbers. An order's code or a reference is unique, whatever it
    /// looks like.
    pub fn has_only_row_numbers(&self, links: &Links) -> bool {
        let is_row_number = |id: &str, unique: LinkColumn| {
            !links.has(unique)
                && id.len() <= ROW_NUMBER_DIGITS
                && id.bytes().all(|byte| byte.is_ascii_digit())
        };
        let order = self.order.as_ref();
        let payment = self.reference.as_ref();
        order.is_none_or(|id| is_row_number(id.as_str(), LinkColumn::OrderCode))
            && payment.is_none_or(|id| is_row_number(id.as_str(), LinkColumn::Reference))
    }

    /// Whether it was made and paid before an order can have been charged.
    pub fn is_older_than(&self, life: OrderLife) -> bool {
        let made_at = self.created_at.max(self.details.paid_at);
        made_at.is_some_and(|at| at < life.first_possible_charge())
    }
}

impl Evidence {
    /// Returns the charges that a decision is based on. If a charge with one of our ids has moved
    /// or reserved money, unattributed charges are left out.
    pub fn deciding_charges(&self) -> Vec<&Observed> {
        self.outcome.deciding_charges()
    }

    /// Drops the charges that the database shows to be somebody else's, and ties those of our order to it.
    ///
    /// `named` has an entry for each charge, in their order.
    pub fn attribute(&mut self, query: &Query, life: OrderLife, links: &Links, named: &[Named]) {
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
        observed.retain_mut(|hit| {
            let named = named.next().cloned().unwrap_or_default();
            let is_only_linked = !query.provider_ref.as_ref().is_some_and(|id| hit.is(id))
                && (query.provider_key.is_none() || hit.provider_key != query.provider_key);
            if is_only_linked && is_stored_by_other_orders(hit, query) {
                return false;
            }
            if is_only_linked
                && hit.details.stored_by.is_empty()
                && (hit.order.is_some() || hit.reference.is_some())
                && hit.has_only_row_numbers(links)
                && hit.is_older_than(life)
            {
                untie(hit);
                return query.money.as_ref().is_none_or(|ours| *ours == hit.money());
            }
            keep(hit, query, &named)
        });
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
    let is_stored = !stored_by.is_empty();
    let is_of_order =
        named.order == query.order || stored_by.iter().any(|row| row.order == query.order);
    if query.order.is_some() && is_of_order {
        hit.order.clone_from(&query.order);
        hit.details.found_by = FoundBy::Id;
        return true;
    }
    // A charge's order cannot rule it out if this payment's own order is not known.
    let names_another = (named.order.is_some() && query.order.is_some())
        || (named.payment.is_some() && query.payment.is_some());
    if names_another || is_stored {
        return false;
    }
    untie(hit);
    true
}

/// Clears the ids of a charge that name none of our rows.
fn untie(hit: &mut Observed) {
    hit.order = None;
    hit.reference = None;
    hit.details.found_by = FoundBy::AmountAndTime;
}

/// Whether rows store the charge, and all of them belong to other orders.
fn is_stored_by_other_orders(hit: &Observed, query: &Query) -> bool {
    let rows = &hit.details.stored_by;
    let is_other = |row: &StoredBy| row.order.is_some() && row.order != query.order;
    query.order.is_some() && !rows.is_empty() && rows.iter().all(is_other)
}
