//! Uses our database to attribute the charges of a lookup, and drops those that belong to other
//! payments.

use std::collections::BTreeSet;

use super::{
    AbsenceCertainty, ChargeMatchBasis, ChargeStatusClass, Evidence, LookupOutcome, NamedRow,
    ObservedCharge, OrderTimeSpan, RowStoringChargeId, SerialIds,
};
use crate::ids::{OrderId, PaymentId, Tenant};
use crate::query::{ProviderLookUpQuery, TimeWindow};
use crate::time::Instant;

/// The payment and the order in our database that the ids on a charge refer to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LinkedRowIds {
    /// The payment that the charge's reference refers to.
    pub payment: Option<PaymentId>,
    /// The order that an id on the charge refers to, or else the order of the referenced payment.
    pub order: Option<OrderId>,
    /// The tenants that have a purchase with the charge's ids. It is empty where ids do not depend on a tenant.
    pub tenants: BTreeSet<Tenant>,
    /// Whether no row stores the charge, and its ids fit the rows of several tenants.
    pub is_ambiguous: bool,
}

impl LinkedRowIds {
    fn excludes(&self, tenant: Option<&Tenant>) -> bool {
        !self.tenants.is_empty() && tenant.is_some_and(|tenant| !self.tenants.contains(tenant))
    }
}

/// Whose a charge without the payment's ids is, according to our rows.
#[derive(PartialEq)]
enum Holder {
    Order,
    Another,
    NotKnown,
}

impl ProviderLookUpQuery {
    /// Returns a copy of this query that fetches one charge by its id.
    #[must_use]
    pub fn for_single_charge(&self, charge: &ObservedCharge) -> Self {
        Self {
            provider_ref: Some(charge.provider_ref.clone()),
            provider_key: None,
            payment: None,
            order: None,
            money: Some(charge.money()),
            window: charge.created_at.map(|at| TimeWindow { from: at, to: at }),
            ..self.clone()
        }
    }
}

impl ObservedCharge {
    /// Returns true if the provider lookup returned this charge only because its amount and time match.
    pub fn is_matched_only_by_amount_and_time(&self) -> bool {
        self.details.found_by == ChargeMatchBasis::AmountAndTime
    }

    /// Returns true if the charge has the stored provider id, the payment id or the provider key that the lookup asked
    /// about.
    pub fn has_any_id_from_query(&self, query: &ProviderLookUpQuery) -> bool {
        query
            .provider_ref
            .as_ref()
            .is_some_and(|id| self.is_known_by_id(id))
            || (query.payment.is_some() && self.reference == query.payment)
            || (query.provider_key.is_some() && self.provider_key == query.provider_key)
    }

    /// Returns true if this charge may pay the order in `query`. It judges by our payment rows that store the charge's
    /// id, and by the rows that our ids on the charge refer to.
    pub fn may_belong_to_order(&self, query: &ProviderLookUpQuery, named: &LinkedRowIds) -> bool {
        !named.excludes(query.tenant.as_ref()) && self.holder(query, named) != Holder::Another
    }

    fn holder(&self, query: &ProviderLookUpQuery, named: &LinkedRowIds) -> Holder {
        let stored_by = &self.details.stored_by;
        let is_of_order =
            named.order == query.order || stored_by.iter().any(|row| row.order == query.order);
        if query.order.is_some() && is_of_order {
            return Holder::Order;
        }
        // A charge's order cannot rule it out if this payment's own order is not known.
        let names_another = (named.order.is_some() && query.order.is_some())
            || (named.payment.is_some() && query.payment.is_some());
        if names_another || !stored_by.is_empty() {
            return Holder::Another;
        }
        Holder::NotKnown
    }

    /// Whether the charge names the purchase of a lookup, which began at `began_at`, only by ids that were given out again.
    fn names_by_reused_ids(
        &self,
        query: &ProviderLookUpQuery,
        began_at: Instant,
        named: &LinkedRowIds,
        serial_ids: &SerialIds,
    ) -> bool {
        let reference = self.reference.as_ref().map(PaymentId::as_str);
        let own_order = query.order.as_ref().map(OrderId::as_str);
        // Some services send the order as the reference.
        let order = (self.order.as_ref().map(OrderId::as_str).or(reference))
            .filter(|id| Some(*id) == own_order)
            .map(|id| NamedRow { id, began_at });
        let names_sibling =
            named.payment.is_some() && own_order.is_some() && named.order == query.order;
        let payment = if self.reference == query.payment {
            let began_at = query.window.map_or(began_at, |window| window.from);
            reference.map(|id| NamedRow { id, began_at })
        } else if names_sibling && serial_ids.is_paid_once {
            reference.map(|id| NamedRow { id, began_at })
        } else {
            None
        };
        self.details.stored_by.is_empty() && serial_ids.are_reused(self, order, payment)
    }

    /// Returns true if the charge was created and paid before the earliest time at which the order can have been
    /// charged.
    fn predates_order(&self, life: OrderTimeSpan) -> bool {
        let made_at = self.created_at.max(self.details.paid_at);
        made_at.is_some_and(|at| at < life.earliest_possible_charge_time())
    }
}

impl Evidence {
    /// Returns the charges that the recovery decision is based on. If a charge with one of our ids has moved or
    /// reserved money, charges that match only by amount and time are left out.
    pub fn charges_for_recovery_decision(&self) -> Vec<&ObservedCharge> {
        self.outcome.charges_relevant_to_recovery()
    }

    /// Drops the charges that the database shows to be somebody else's, and ties those of our order to it.
    ///
    /// `named` has an entry for each charge, in their order. `first_row_at` is the beginning of `life`, except for a
    /// charge without a row, which is a part of its own life.
    pub fn attribute_charges(
        &mut self,
        query: &ProviderLookUpQuery,
        life: OrderTimeSpan,
        first_row_at: Option<Instant>,
        serial_ids: &SerialIds,
        named: &[LinkedRowIds],
    ) {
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
            let is_only_linked = !query
                .provider_ref
                .as_ref()
                .is_some_and(|id| hit.is_known_by_id(id))
                && (query.provider_key.is_none() || hit.provider_key != query.provider_key);
            let is_strangers = named.excludes(query.tenant.as_ref())
                || is_charge_id_only_on_other_orders(hit, query);
            if is_only_linked && is_strangers {
                return false;
            }
            let is_rowless = query
                .id
                .as_charge()
                .is_some_and(|id| hit.is_known_by_id(&id));
            hit.details.has_reused_id = (is_only_linked || is_rowless)
                && first_row_at
                    .is_some_and(|at| hit.names_by_reused_ids(query, at, &named, serial_ids));
            if is_only_linked && (hit.details.has_reused_id || named.is_ambiguous) {
                mark_charge_unattributed(hit);
                // A clock may be wrong, so a charge of about that time stands in the way of "not charged".
                return (hit.details.has_reused_id && !hit.predates_order(life))
                    || query.money.as_ref().is_none_or(|ours| *ours == hit.money());
            }
            attribute_or_reject_charge(hit, query, &named)
        });
        let is_irrelevant = |hit: &ObservedCharge| {
            hit.class == ChargeStatusClass::Failed && hit.is_matched_only_by_amount_and_time()
        };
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

    /// Marks the provider lookup as incomplete if the provider does not know a stored id, because the account may be
    /// the wrong one.
    pub fn mark_incomplete_if_stored_id_not_found(&mut self, query: &ProviderLookUpQuery) {
        let Some(stored) = &query.provider_ref else {
            return;
        };
        match &mut self.outcome {
            LookupOutcome::Found {
                observed, others, ..
            } if !observed.iter().any(|hit| hit.is_known_by_id(stored)) => {
                *others = AbsenceCertainty::MayHaveMissed;
            }
            LookupOutcome::NotFound { absence, .. } => *absence = AbsenceCertainty::MayHaveMissed,
            LookupOutcome::Found { .. } | LookupOutcome::Unreachable { .. } => {}
        }
    }
}

impl LookupOutcome {
    pub fn charges_relevant_to_recovery(&self) -> Vec<&ObservedCharge> {
        let Self::Found { observed, .. } = self else {
            return Vec::new();
        };
        let is_decided = observed.iter().any(|hit| {
            !hit.is_matched_only_by_amount_and_time()
                && !matches!(
                    hit.class,
                    ChargeStatusClass::Failed | ChargeStatusClass::Open
                )
        });
        let deciding = observed.iter();
        deciding
            .filter(|hit| !(is_decided && hit.is_matched_only_by_amount_and_time()))
            .collect()
    }
}

/// Decides whether a charge stays in the result of a provider lookup, and returns true if it does. A charge whose
/// owner is not known is assigned to the queried order if our database connects the two, and is dropped if it belongs
/// to someone else.
fn attribute_or_reject_charge(
    hit: &mut ObservedCharge,
    query: &ProviderLookUpQuery,
    named: &LinkedRowIds,
) -> bool {
    if !hit.is_matched_only_by_amount_and_time() {
        return true;
    }
    match hit.holder(query, named) {
        Holder::Order => {
            hit.order.clone_from(&query.order);
            hit.details.found_by = ChargeMatchBasis::Id;
        }
        Holder::Another => return false,
        Holder::NotKnown => mark_charge_unattributed(hit),
    }
    true
}

/// Clears a charge's order id and reference, which name none of our rows, and marks it as matched only by amount and
/// time.
fn mark_charge_unattributed(hit: &mut ObservedCharge) {
    hit.order = None;
    hit.reference = None;
    hit.details.found_by = ChargeMatchBasis::AmountAndTime;
}

/// Whether payment rows store the charge's id, and all of those rows belong to other orders.
fn is_charge_id_only_on_other_orders(hit: &ObservedCharge, query: &ProviderLookUpQuery) -> bool {
    let rows = &hit.details.stored_by;
    let is_other = |row: &RowStoringChargeId| row.order.is_some() && row.order != query.order;
    query.order.is_some() && !rows.is_empty() && rows.iter().all(is_other)
}
