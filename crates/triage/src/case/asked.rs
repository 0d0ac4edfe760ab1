//! Keeps what a ticket was found by. A pasted message may have a name or a street, which no pattern can mask.

use super::{Charge, SupportCase};
use crate::search_term::extract_possible_ids;
use payments::ids::{Key, OrderId, PaymentId, ProviderRef};

impl SupportCase {
    /// Notes a text that is one id or address as it is. Of any other text, it notes only the ids that the case has.
    pub fn set_asked(&mut self, text: &str) {
        let text = text.trim();
        let is_of_term = |sign: char| sign.is_ascii_alphanumeric() || "_-#.@+:/".contains(sign);
        if text.chars().all(is_of_term) || self.has_id(text) {
            self.asked = Some(text.to_owned());
            return;
        }
        let mut terms = extract_possible_ids(text);
        terms.retain(|term| self.has_id(term));
        self.asked = (!terms.is_empty()).then(|| terms.join(" "));
    }

    fn has_id(&self, term: &str) -> bool {
        let mut ids: Vec<&str> = Vec::new();
        for row in self.all_payments() {
            ids.extend(row.id().map(PaymentId::as_str));
            ids.extend(row.order_name());
            ids.extend(row.order_code.as_ref().map(OrderId::as_str));
            ids.extend(row.key.as_ref().map(Key::as_str));
            ids.extend(row.provider_ref().map(ProviderRef::as_str));
            ids.extend(row.customer.as_deref());
        }
        ids.extend(self.found.iter().map(|id| id.key.as_str()));
        let charges = self.charges.iter().flatten().chain(&self.unattributed);
        ids.extend(charges.flat_map(Charge::ids).map(ProviderRef::as_str));
        ids.iter().any(|id| id.eq_ignore_ascii_case(term))
    }
}
