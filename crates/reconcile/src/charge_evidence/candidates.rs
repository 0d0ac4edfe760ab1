//! Selects the open charges that may belong to a payment's order.

use super::ProviderChargeCache;
use crate::shared::Shared;
use crate::tracked::{ChargePresenceAtProvider, PurchaseKey, TrackedCharge};
use payments::evidence::{ChargeStatusClass, ObservedCharge, OrderTimeSpan};
use payments::ids::ProviderAccount;
use payments::links::{ChargeFieldLinks, LinkedIdKind};
use payments::query::ProviderLookUpQuery;
use payments::time::Instant;

/// The payment that a provider lookup is about.
#[derive(Debug, Clone, Copy)]
pub struct LookedUpPayment<'q> {
    /// The lookup's query, expressed in our own ids. The field `sent` holds the same query with the values that were
    /// sent to the provider.
    pub own: &'q ProviderLookUpQuery,
    pub sent: &'q ProviderLookUpQuery,
    pub life: OrderTimeSpan,
    /// The index of the payment's database among the databases that share the provider.
    pub database: usize,
    pub links: &'q ChargeFieldLinks,
    /// Whether the provider is also used by databases that this lookup did not query.
    pub has_unseen_databases: bool,
}

/// The reason why a charge that no paid row records may belong to the payment being looked up, weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CandidateMatchStrength {
    /// The charge has the payment's amount, but its ids or its time suggest that it belongs to another payment. It is a
    /// candidate only if the same customer or card made it.
    SamePayerOnly,
    /// The charge has the same amount as the payment, and none of its ids links it to any payment row.
    Unattributed,
    /// A payment row of the same order stores the charge's id, or the charge refers to such a row.
    OfOrder,
    /// The charge carries one of the ids by which the provider lookup searches for the payment.
    Named,
}

#[derive(Debug, Clone)]
pub struct CandidateCharge {
    /// The charge as the provider reported it, including any of our ids that it carries.
    pub charge: Shared<ObservedCharge>,
    pub read_at: Instant,
    pub claim: CandidateMatchStrength,
}

impl ProviderChargeCache {
    /// Returns the cached charges that may belong to a payment's order and that no paid payment row accounts for.
    pub fn candidate_charges<'c>(
        &'c self,
        inquiry: LookedUpPayment<'c>,
    ) -> impl Iterator<Item = CandidateCharge> + 'c {
        let open = self.open.values();
        open.filter_map(move |charge| inquiry.candidate_from_unrecorded_charge(charge))
    }

    /// Returns the account of each such charge, whichever account the payment is looked up on.
    pub fn candidates_on_all_accounts(
        &self,
        inquiry: &LookedUpPayment<'_>,
    ) -> Vec<(CandidateMatchStrength, Option<ProviderAccount>)> {
        let found = self.open.values();
        found
            .filter(|charge| charge.was_found() && !charge.is_filtered)
            .filter_map(|charge| Some((inquiry.match_strength(charge)?, charge.account.clone())))
            .collect()
    }
}

impl LookedUpPayment<'_> {
    fn candidate_from_unrecorded_charge(&self, open: &TrackedCharge) -> Option<CandidateCharge> {
        if open.presence != ChargePresenceAtProvider::Found || open.account != self.sent.account {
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
            _ if names_order || charge.has_any_id_from_query(self.sent) => {
                Some(CandidateMatchStrength::Named)
            }
            Some(PurchaseKey::Order(_, order, _)) => {
                (self.own.order.as_ref() == Some(order)).then_some(CandidateMatchStrength::OfOrder)
            }
            Some(PurchaseKey::Payment(_, payment, _)) => (self.own.payment.as_ref()
                == Some(payment))
            .then_some(CandidateMatchStrength::OfOrder),
            None => self.rate_match_by_amount_and_time(open),
        }
    }

    fn rate_match_by_amount_and_time(
        &self,
        open: &TrackedCharge,
    ) -> Option<CandidateMatchStrength> {
        let charge = &open.charge;
        let made_at = open.made_at();
        let earliest = self.life.earliest_possible_charge_time();
        let is_possible = !open.is_filtered
            && charge.class != ChargeStatusClass::Failed
            && made_at >= earliest
            && (self.own.money.as_ref()).is_some_and(|price| charge.has_amount(price));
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
