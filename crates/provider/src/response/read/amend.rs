//! Changes a charge when another object, such as its checkout or its dispute, says more about it.

use payments::evidence::{ChargeStatusClass, DisputeState, RefundState};
use payments::query::ProviderLookUpQuery;

use super::{ParsedCharge, add_missing_ids, reclassify_if_fully_refunded};

impl ParsedCharge {
    /// Adds what another object of the same payment knows: its provider ids, those of our own ids that this charge lacks,
    /// the subtotal, and that the payment was settled in another way.
    pub fn merge_ids_from_related_object(mut self, other: &Self) -> Self {
        add_missing_ids(&mut self.refs, other.refs.iter().cloned());
        add_missing_ids(&mut self.checkouts, other.checkouts.iter().cloned());
        self.provider_key = self.provider_key.or_else(|| other.provider_key.clone());
        self.reference = self.reference.or_else(|| other.reference.clone());
        self.order = self.order.or_else(|| other.order.clone());
        for (field, value) in &other.link_fields {
            if !self.link_fields.contains_key(field) {
                self.link_fields.insert(field.clone(), value.clone());
                let wrapper = other.wrapper_fields.get(field);
                self.wrapper_fields
                    .extend(wrapper.map(|name| (field.clone(), name.clone())));
            }
        }
        if let Ok(whole) = &mut self.whole {
            whole.aliases = self.refs.iter().skip(1).cloned().collect();
            whole.provider_key.clone_from(&self.provider_key);
            whole.reference.clone_from(&self.reference);
            whole.order.clone_from(&self.order);
            whole.details.checkouts.clone_from(&self.checkouts);
            if let Ok(known) = &other.whole {
                if known.class == ChargeStatusClass::Settled && whole.is_unpaid() {
                    (self.class, whole.class) = (known.class, known.class);
                    whole.raw.clone_from(&known.raw);
                    whole.details.declined_because = None;
                }
                // The subtotal belongs to the total, and not to a part that this charge may have paid.
                if known.money() == whole.money() {
                    whole.details.subtotal = known.details.subtotal.or(whole.details.subtotal);
                }
                let (own, known) = (&mut whole.details, &known.details);
                own.refund_by = known.refund_by.clone().or(own.refund_by.take());
                own.subscription = own
                    .subscription
                    .take()
                    .or_else(|| known.subscription.clone());
                own.dashboard = own.dashboard.take().or_else(|| known.dashboard.clone());
            }
        }
        self
    }

    /// Marks this charge as one of the payments of a hosted checkout, and copies the checkout's ids to it.
    pub fn attach_to_checkout(mut self, checkout: &Self) -> Self {
        add_missing_ids(&mut self.checkouts, checkout.own_id.clone());
        self.merge_ids_from_related_object(checkout)
    }

    /// Removes the checkout's ids from this charge, so that a row which stores one of them is not matched to the
    /// charge.
    pub fn remove_checkout_ids(&mut self) {
        let checkouts = std::mem::take(&mut self.checkouts);
        self.refs.retain(|id| !checkouts.contains(id));
        if let Ok(whole) = &mut self.whole {
            whole.aliases.retain(|id| !checkouts.contains(id));
            whole.details.checkouts.clear();
        }
    }

    /// If this charge is a declined attempt of a payment intent, identifies it by its own id only, so that it stays
    /// separate from that payment intent.
    pub fn detach_from_intent_if_declined(mut self) -> Self {
        if let (ChargeStatusClass::Failed, Some(_), Some(id)) =
            (self.class, self.referenced_object_id(), &self.own_id)
        {
            if let Ok(whole) = &mut self.whole {
                whole.provider_ref = id.clone();
                whole.aliases.clear();
            }
            self.refs = vec![id.clone()];
        }
        self
    }

    /// Records the state of the charge's dispute, and updates the charge's class to match.
    pub fn set_dispute_state(&mut self, result: DisputeState) {
        let Ok(whole) = &mut self.whole else { return };
        let mut refunds = whole.details.refunds.iter();
        whole.class = match result {
            DisputeState::Open => ChargeStatusClass::Disputed,
            DisputeState::Lost => ChargeStatusClass::ChargedBack,
            DisputeState::Won if refunds.any(|one| one.state == RefundState::Pending) => {
                ChargeStatusClass::Refunding
            }
            DisputeState::Won => {
                reclassify_if_fully_refunded(ChargeStatusClass::Succeeded, &whole.money)
            }
        };
        whole.details.dispute = Some(result);
        self.class = whole.class;
    }

    /// Notes that a charge without a linked order has the order that is looked up in another of its fields.
    pub fn note_mention_of_order(&mut self, query: &ProviderLookUpQuery) {
        if let (Ok(whole), None, Some(order)) = (&mut self.whole, &self.order, &query.order) {
            let mut values = self.link_fields.values();
            whole.details.mentions_order = values.any(|value| value == order.as_str());
        }
    }
}
