//! Decides which payment a charge belongs to. One matching id is not enough: a charge that also
//! names another payment is not ours.

use super::super::ids::{OrderId, PaymentId};
use super::super::record::{RecordDetail, SiblingPayment};
use super::super::spelling::{OrderIdSimilarity, compare_order_ids};
use super::super::terms::ProviderIdempotencyKeyOwner;
use super::{ObservedCharge, RowStoringChargeId};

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
    /// Returns the payment or order that this charge belongs to. An idempotency key or provider id on the charge that
    /// merely differs from ours is ignored, because services and providers generate new ones. A key that belongs to
    /// another idempotency record does count.
    pub fn determine_charge_owner(&self, detail: &RecordDetail) -> ChargeOwner {
        let by_order = self.compare_order_id_with_ours(detail);
        let ours = self.describe_id_matching_payment(detail);
        if let Some(theirs) = self.describe_other_payment_storing_id(detail) {
            let by_order = by_order.filter(|(spelling, _)| *spelling != OrderIdSimilarity::Other);
            return match ours.or(by_order.map(|(_, order)| order)) {
                Some(ours) => ChargeOwner::Contested { ours, theirs },
                None => ChargeOwner::Another { theirs },
            };
        }
        match (
            ours,
            self.find_reference_to_other_payment(detail),
            &by_order,
        ) {
            (Some(ours), Some((_, theirs)), _) => ChargeOwner::Contested { ours, theirs },
            (Some(ours), None, Some((OrderIdSimilarity::Other, theirs))) => {
                ChargeOwner::Contested {
                    ours,
                    theirs: theirs.clone(),
                }
            }
            (Some(_), None, _) => ChargeOwner::ThisPayment,
            (None, Some((OtherPaymentRelation::Sibling, _)), _)
            | (None, _, Some((OrderIdSimilarity::Same | OrderIdSimilarity::Similar, _))) => {
                ChargeOwner::ThisOrder
            }
            (None, _, Some((OrderIdSimilarity::Other, theirs))) => ChargeOwner::Another {
                theirs: theirs.clone(),
            },
            (None, Some((OtherPaymentRelation::Not, theirs)), None) => {
                ChargeOwner::Another { theirs }
            }
            (None, None, None) => ChargeOwner::Unnamed,
        }
    }

    /// Whether the order id is the only link between this charge and our database: the charge carries no payment
    /// reference or idempotency key, and no row stores its id.
    pub fn is_linked_only_by_order_id(&self, detail: &RecordDetail) -> bool {
        let stored = detail
            .siblings
            .iter()
            .filter_map(|one| one.provider_ref.as_ref());
        self.order.is_some()
            && self.order == detail.record.order
            && self.reference.is_none()
            && self.provider_key.is_none()
            && self.details.stored_by.is_empty()
            && !stored
                .chain(&detail.record.provider_ref)
                .any(|id| self.is_known_by_id(id))
    }

    /// Returns a label such as "payment 42" for a payment row that stores this charge's id, provided that only payments
    /// of other orders store that id.
    fn describe_other_payment_storing_id(&self, detail: &RecordDetail) -> Option<String> {
        let stored_by = &self.details.stored_by;
        let record = &detail.record;
        let is_of_order = |row: &RowStoringChargeId| {
            belongs_to_idempotency_record(&row.payment, detail)
                || (record.order.is_some() && row.order == record.order)
        };
        let is_stored_here = record
            .provider_ref
            .as_ref()
            .is_some_and(|id| self.is_known_by_id(id));
        let first = stored_by.first()?;
        (!is_stored_here && !stored_by.iter().any(is_of_order))
            .then(|| format!("payment {}", first.payment))
    }

    /// Returns the id of this payment that the charge carries, if any.
    fn describe_id_matching_payment(&self, detail: &RecordDetail) -> Option<String> {
        let key = detail
            .provider_key
            .as_ref()
            .filter(|key| self.provider_key.as_ref() == Some(key));
        let payment = self
            .reference
            .as_ref()
            .filter(|reference| belongs_to_idempotency_record(reference, detail));
        let stored = detail
            .record
            .provider_ref
            .as_ref()
            .filter(|stored| self.is_known_by_id(stored));
        key.map(|key| format!("key {key}"))
            .or_else(|| payment.map(|payment| format!("payment {payment}")))
            .or_else(|| stored.map(|stored| format!("stored provider id {stored}")))
    }

    /// If the charge refers to a payment other than this one, returns a description of that payment, and whether it is
    /// a known payment of the same order.
    fn find_reference_to_other_payment(
        &self,
        detail: &RecordDetail,
    ) -> Option<(OtherPaymentRelation, String)> {
        let named = |payment: &PaymentId| format!("payment {payment}");
        let by_ref = |one: &&SiblingPayment| {
            one.provider_ref
                .as_ref()
                .is_some_and(|theirs| self.is_known_by_id(theirs))
        };
        let reference = self
            .reference
            .as_ref()
            .filter(|reference| !reference.as_str().trim().is_empty());
        let by_id = |one: &&SiblingPayment| reference == Some(&one.payment);
        if let Some(sibling) = other_payments_of_order(detail).find(|one| by_id(one) || by_ref(one))
        {
            return Some((OtherPaymentRelation::Sibling, named(&sibling.payment)));
        }
        let is_its_key = |owner: &&ProviderIdempotencyKeyOwner| {
            self.provider_key.as_ref() == Some(&owner.provider_key) && owner.id != detail.record.id
        };
        if let Some(owner) = detail.terms.key_owners.iter().find(is_its_key) {
            let is_same_order = owner.order.is_some() && owner.order == detail.record.order;
            let known = if is_same_order {
                OtherPaymentRelation::Sibling
            } else {
                OtherPaymentRelation::Not
            };
            return Some((known, format!("record {} {}", owner.id.scope, owner.id.key)));
        }
        let stored = detail
            .record
            .provider_ref
            .as_ref()
            .is_some_and(|stored| self.is_known_by_id(stored));
        if let Some(owner) = detail
            .ref_owner
            .as_ref()
            .filter(|owner| stored && !belongs_to_idempotency_record(owner, detail))
        {
            return Some((OtherPaymentRelation::Not, named(owner)));
        }
        // Some services send the order as the reference: then it names no payment.
        let ours = detail.record.payment.as_ref()?;
        let names_order = |reference: &&PaymentId| {
            detail.record.order.as_ref().is_some_and(|order| {
                is_same_or_similar_order_id(reference.as_str(), order.as_str())
            })
        };
        reference
            .filter(|reference| !belongs_to_idempotency_record(reference, detail))
            .filter(|reference| {
                !is_same_or_similar_order_id(reference.as_str(), ours.as_str())
                    && !names_order(reference)
            })
            .map(|reference| (OtherPaymentRelation::Not, named(reference)))
    }

    /// Compares the order id on the charge with ours. Returns how closely they match, and a label for the charge's
    /// order.
    fn compare_order_id_with_ours(
        &self,
        detail: &RecordDetail,
    ) -> Option<(OrderIdSimilarity, String)> {
        let ours = detail.record.order.as_ref()?.as_str();
        let stored = self
            .order
            .as_ref()
            .map(OrderId::as_str)
            .filter(|order| !order.trim().is_empty());
        let sent = self
            .reference
            .as_ref()
            .map(PaymentId::as_str)
            .filter(|reference| is_same_or_similar_order_id(reference, ours));
        let order = stored.or(sent)?;
        Some((compare_order_ids(order, ours), format!("order {order}")))
    }
}

/// Whether the other payment that a charge refers to belongs to the same order as the payment being looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OtherPaymentRelation {
    Sibling,
    Not,
}

fn is_same_or_similar_order_id(one: &str, other: &str) -> bool {
    !one.trim().is_empty() && compare_order_ids(one, other) != OrderIdSimilarity::Other
}

/// Whether `payment` belongs to this idempotency record. Some services write a payment row for each attempt, so all
/// rows with the record's scope and key count.
fn belongs_to_idempotency_record(payment: &PaymentId, detail: &RecordDetail) -> bool {
    detail.record.payment.as_ref() == Some(payment)
        || detail
            .siblings
            .iter()
            .any(|one| one.has_same_idempotency_key(&detail.record.id) && one.payment == *payment)
}

/// Returns the order's payments that have a different scope or idempotency key.
fn other_payments_of_order(detail: &RecordDetail) -> impl Iterator<Item = &SiblingPayment> {
    detail
        .siblings
        .iter()
        .filter(|one| !one.has_same_idempotency_key(&detail.record.id))
}
