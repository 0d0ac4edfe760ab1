//! Selects the open charges that may belong to a payment's order.

use std::cmp::Reverse;

use super::ProviderChargeCache;
use crate::evidence::{Class, Observed, OrderTimeSpan};
use crate::links::{LinkedIdKind, Links};
use crate::live::tracked::{PresenceAtProvider, Purchase, TrackedCharge};
use crate::query::Query;
use crate::time::Instant;

/// The payment that a provider look-up is about.
#[derive(Debug, Clone, Copy)]
pub struct LookupSubject<'q> {
    /// The query expressed in our own ids. `sent` holds the same query in the values that the provider was sent.
    pub own: &'q Query,
    pub sent: &'q Query,
    pub life: OrderTimeSpan,
    /// The index of the payment's database among the databases that share the provider.
    pub database: usize,
    pub links: &'q Links,
    /// Whether databases that were not asked use the provider too.
    pub has_unseen_databases: bool,
}

/// The reason why a charge that no paid row records may belong to the payment being looked up, weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CandidateMatchStrength {
    /// The charge has the payment's amount, but its ids or its time suggest another payment. It counts only if the same
    /// customer or card made it.
    SamePayerOnly,
    /// The charge has the payment's amount, and no id ties it to any row.
    Unattributed,
    /// A row of the payment's order stores the charge, or the charge refers to such a row.
    OfOrder,
    /// The charge carries one of the ids that the provider look-up asks for.
    Named,
}

#[derive(Debug, Clone)]
pub struct CandidateCharge {
    /// The charge, with our ids on it as the provider reported them.
    pub charge: Observed,
    pub read_at: Instant,
    pub claim: CandidateMatchStrength,
}

impl ProviderChargeCache {
    /// Returns the charges that no paid row records and that may belong to a payment's order, the most likely first.
    pub fn candidate_charges(&self, inquiry: &LookupSubject<'_>) -> Vec<CandidateCharge> {
        let open = self.open.values();
        let mut candidates: Vec<CandidateCharge> = open
            .filter_map(|one| inquiry.match_unrecorded_charge(one))
            .collect();
        candidates.sort_by_key(|one| (Reverse(one.claim), one.charge.created_at));
        candidates
    }
}

impl LookupSubject<'_> {
    fn match_unrecorded_charge(&self, open: &TrackedCharge) -> Option<CandidateCharge> {
        if open.presence != PresenceAtProvider::Found || open.account != self.sent.account {
            return None;
        }
        Some(CandidateCharge {
            claim: self.match_strength(open)?,
            charge: open.charge.clone(),
            read_at: open.read_at,
        })
    }

    fn match_strength(&self, open: &TrackedCharge) -> Option<CandidateMatchStrength> {
        let charge = &open.charge;
        let names_order = self.sent.order.is_some() && charge.order == self.sent.order;
        match &open.purchase {
            Some(purchase) if purchase.database_index() != self.database => None,
            _ if names_order || charge.matches_queried_ids(self.sent) => {
                Some(CandidateMatchStrength::Named)
            }
            Some(Purchase::Order(_, order)) => {
                (self.own.order.as_ref() == Some(order)).then_some(CandidateMatchStrength::OfOrder)
            }
            Some(Purchase::Payment(_, payment)) => (self.own.payment.as_ref() == Some(payment))
                .then_some(CandidateMatchStrength::OfOrder),
            None => self.match_strength_by_amount(open),
        }
    }

    fn match_strength_by_amount(&self, open: &TrackedCharge) -> Option<CandidateMatchStrength> {
        let charge = &open.charge;
        let made_at = open.made_at();
        let earliest = self.life.earliest_possible_charge_time();
        let is_possible = !open.is_filtered
            && charge.class != Class::Failed
            && made_at >= earliest
            && self.own.money.as_ref() == Some(&charge.money());
        if !is_possible {
            return None;
        }
        let is_around_attempt = self.own.window.is_none_or(|window| made_at <= window.to);
        let would_name_order = self.links.link_for_id_kind(LinkedIdKind::Order).is_some()
            || charge.provider_key.is_some();
        let names_a_stranger = (charge.order.is_some() && self.own.order.is_some())
            || (charge.reference.is_some() && self.has_unseen_databases);
        Some(
            if names_a_stranger || (would_name_order && !is_around_attempt) {
                CandidateMatchStrength::SamePayerOnly
            } else {
                CandidateMatchStrength::Unattributed
            },
        )
    }
}
