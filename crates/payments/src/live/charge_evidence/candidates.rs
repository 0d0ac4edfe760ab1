//! Selects the open charges that may belong to a payment's order.

use std::cmp::Reverse;

use super::ChargeEvidence;
use crate::evidence::{Class, Observed, OrderLife};
use crate::links::{LinkTarget, Links};
use crate::live::tracked::{Presence, Purchase, Tracked};
use crate::query::Query;
use crate::time::Instant;

/// The payment that a look-up is about.
#[derive(Debug, Clone, Copy)]
pub struct Inquiry<'q> {
    /// The query in our own ids, and in the values that the provider was sent.
    pub own: &'q Query,
    pub sent: &'q Query,
    pub life: OrderLife,
    /// The position of its database among those that share the provider.
    pub database: usize,
    pub links: &'q Links,
    /// Whether databases that were not asked use the provider too.
    pub has_unseen_databases: bool,
}

/// The reason why an open charge is shown to a look-up, weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Claim {
    /// It has the payment's amount, but its ids or its time speak against it. It counts only if the
    /// same customer or card made it.
    SamePayerOnly,
    /// It has the payment's amount, and no id ties it to any row.
    Unattributed,
    /// A row of the payment's order stores it, or is named by it.
    OfOrder,
    /// It carries one of the ids that the look-up asks for.
    Named,
}

#[derive(Debug, Clone)]
pub struct Candidate {
    /// The charge with its links as the provider reported them.
    pub charge: Observed,
    pub read_at: Instant,
    pub claim: Claim,
}

impl ChargeEvidence {
    /// Returns the open charges that may belong to a payment's order, the most likely first.
    pub fn candidates(&self, inquiry: &Inquiry<'_>) -> Vec<Candidate> {
        let open = self.open.values();
        let mut candidates: Vec<Candidate> =
            open.filter_map(|one| inquiry.candidate(one)).collect();
        candidates.sort_by_key(|one| (Reverse(one.claim), one.charge.created_at));
        candidates
    }
}

impl Inquiry<'_> {
    fn candidate(&self, open: &Tracked) -> Option<Candidate> {
        if open.presence != Presence::Found || open.account != self.sent.account {
            return None;
        }
        Some(Candidate {
            claim: self.claim_on(open)?,
            charge: open.charge.clone(),
            read_at: open.read_at,
        })
    }

    fn claim_on(&self, open: &Tracked) -> Option<Claim> {
        let charge = &open.charge;
        let names_order = self.sent.order.is_some() && charge.order == self.sent.order;
        match &open.purchase {
            Some(purchase) if purchase.database() != self.database => None,
            _ if names_order || charge.has_own_id_of(self.sent) => Some(Claim::Named),
            Some(Purchase::Order(_, order)) => {
                (self.own.order.as_ref() == Some(order)).then_some(Claim::OfOrder)
            }
            Some(Purchase::Payment(_, payment)) => {
                (self.own.payment.as_ref() == Some(payment)).then_some(Claim::OfOrder)
            }
            None => self.claim_by_amount(open),
        }
    }

    fn claim_by_amount(&self, open: &Tracked) -> Option<Claim> {
        let charge = &open.charge;
        let made_at = open.made_at();
        let earliest = self.life.first_possible_charge();
        let is_possible = !open.is_filtered
            && charge.class != Class::Failed
            && made_at >= earliest
            && self.own.money.as_ref() == Some(&charge.money());
        if !is_possible {
            return None;
        }
        let is_around_attempt = self.own.window.is_none_or(|window| made_at <= window.to);
        let would_name_order =
            self.links.to(LinkTarget::Order).is_some() || charge.provider_key.is_some();
        let names_a_stranger = (charge.order.is_some() && self.own.order.is_some())
            || (charge.reference.is_some() && self.has_unseen_databases);
        Some(
            if names_a_stranger || (would_name_order && !is_around_attempt) {
                Claim::SamePayerOnly
            } else {
                Claim::Unattributed
            },
        )
    }
}
