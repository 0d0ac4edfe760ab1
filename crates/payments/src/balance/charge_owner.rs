//! Whose a charge is, as one operation sees it.

use crate::evidence::ObservedCharge;
use crate::record::RecordDetail;

/// The owner of a charge, according to the ids on it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ChargeOwner {
    /// The charge carries this payment's provider key, payment id or provider id, and no other id.
    /// Only such a charge can mark the payment as paid or failed.
    ThisPayment,
    /// The charge belongs to this payment's order, but has a different idempotency key or payment id. Such a charge
    /// counts when deciding whether the order was charged twice.
    ThisOrder,
    /// The charge carries the id of another payment or order, and no id of the payment that is looked up.
    Another {
        /// The payment or order that owns the charge, such as `payment pay_9` or `order B-9`.
        theirs: String,
    },
    /// The ids on the charge refer both to this payment and to another payment.
    Contested {
        /// Our id on the charge, such as `key pay:shop:k1`.
        ours: String,
        /// A label for the other owner that the charge names, such as `payment pay_9`.
        theirs: String,
    },
    /// The charge carries no id that identifies its owner, so it may belong to this payment.
    Unnamed,
}

impl ObservedCharge {
    /// Whether the order id is the only link between this charge and our database: the charge carries no payment
    /// reference or idempotency key, and no row stores its id.
    pub(crate) fn is_linked_only_by_order_id(&self, detail: &RecordDetail) -> bool {
        let stored = detail
            .siblings
            .iter()
            .filter_map(|sibling| sibling.provider_ref.as_ref());
        self.order.is_some()
            && self.order == detail.record.order
            && self.reference.is_none()
            && self.provider_key.is_none()
            && self.details.stored_by.is_empty()
            && !stored
                .chain(&detail.record.provider_ref)
                .any(|id| self.is_known_by_id(id))
    }
}
