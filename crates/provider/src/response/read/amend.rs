//! Changes a charge when another object, such as its checkout or its dispute, says more about it.

use payments::evidence::{ChargeStatusClass, DisputeState};
use payments::query::ProviderLookUpQuery;

use super::{ParsedCharge, add_missing_ids, has_pending, reclassify_if_fully_refunded};

impl ParsedCharge {
    /// Adds what another object of the same payment knows: its provider ids, those of our ids that this charge lacks,
    /// the subtotal, and that the payment was settled in another way. The last changes an unpaid charge's class.
    pub fn merge_related_object(mut self, other: &Self) -> Self {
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
        // The ids are kept twice: in `self`, which has them even if the rest could not be read, and in the whole charge.
        let Ok(whole) = &mut self.whole else {
            return self;
        };
        whole.aliases = self.refs.iter().skip(1).cloned().collect();
        whole.provider_key.clone_from(&self.provider_key);
        whole.reference.clone_from(&self.reference);
        whole.order.clone_from(&self.order);
        whole.details.checkouts.clone_from(&self.checkouts);
        let Ok(other) = &other.whole else { return self };
        // The checkout or invoice has ended as paid without a charge, so an unpaid attempt does not decide.
        if other.class == ChargeStatusClass::Settled && whole.is_unpaid() {
            (self.class, whole.class) = (other.class, other.class);
            whole.raw.clone_from(&other.raw);
            whole.details.declined_because = None;
        }
        // The subtotal belongs to the total, and not to a part that this charge may have paid.
        if other.money() == whole.money() {
            whole.details.subtotal = other.details.subtotal.or(whole.details.subtotal);
        }
        let (own, other) = (&mut whole.details, &other.details);
        own.refund_by = other.refund_by.clone().or(own.refund_by.take());
        own.subscription = own.subscription.take().or(other.subscription.clone());
        own.invoice = own.invoice.take().or(other.invoice.clone());
        own.dashboard = own.dashboard.take().or(other.dashboard.clone());
        self
    }

    /// Marks this charge as one of the payments of a hosted checkout, and copies the checkout's ids to it.
    pub fn attach_to_checkout(mut self, checkout: &Self) -> Self {
        add_missing_ids(&mut self.checkouts, checkout.own_id.clone());
        self.merge_related_object(checkout)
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

    /// Names a declined attempt by its own id only. It says nothing about its payment intent, which a later attempt
    /// may have paid.
    pub fn detach_from_intent_if_declined(mut self) -> Self {
        if self.class == ChargeStatusClass::Failed
            && self.referenced_object_id().is_some()
            && let Some(id) = &self.own_id
        {
            if let Ok(whole) = &mut self.whole {
                whole.provider_ref = id.clone();
                whole.aliases.clear();
            }
            self.refs = vec![id.clone()];
        }
        self
    }

    pub fn set_dispute_state(&mut self, state: DisputeState) {
        let Ok(whole) = &mut self.whole else { return };

        whole.class = match state {
            DisputeState::Open => ChargeStatusClass::Disputed,
            DisputeState::Lost => ChargeStatusClass::ChargedBack,
            DisputeState::Won if has_pending(&whole.details.refunds) => {
                ChargeStatusClass::Refunding
            }
            DisputeState::Won => {
                reclassify_if_fully_refunded(ChargeStatusClass::Succeeded, &whole.money)
            }
        };
        whole.details.dispute = Some(state);
        self.class = whole.class;
    }

    /// Notes that a charge without a linked order has the order that is looked up in another of its fields.
    pub fn note_mention_of_order(&mut self, query: &ProviderLookUpQuery) {
        if let Ok(whole) = &mut self.whole {
            whole.details.fields = Some(self.link_fields.clone());
        }
        if let (Ok(whole), None, Some(order)) = (&mut self.whole, &self.order, &query.order) {
            let mut values = self.link_fields.values();
            whole.details.mentions_order = values.any(|value| value == order.as_str());
        }
    }
}
