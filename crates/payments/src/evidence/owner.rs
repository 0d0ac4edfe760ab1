//! Decides which payment a charge belongs to. One matching id is not enough: a charge that also
//! names another payment is not ours.

use super::super::ids::{OrderId, PaymentId};
use super::super::record::{RecordDetail, SiblingPayment};
use super::super::spelling::{OrderIdSimilarity, compare_order_ids};
use super::super::terms::ProviderKeyOwner;
use super::{Observed, RowStoringChargeId};

/// The owner of a charge, according to the ids on it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ChargeOwner {
    /// The charge carries this payment's provider key, payment id or provider id, and no other id.
    /// Only such a charge can mark the payment as paid or failed.
    ThisPayment,
    /// The charge has this payment's order, but a different key or payment. Such a charge counts towards "charged
    /// twice".
    ThisOrder,
    /// The charge names another payment or order, and nothing of ours.
    Another {
        /// The payment or order that owns the charge, such as `payment pay_9` or `order B-9`.
        theirs: String,
    },
    /// The charge names this payment and another one.
    Contested {
        /// Our id on the charge, such as `key pay:shop:k1`.
        ours: String,
        /// The other owner, such as `payment pay_9`.
        theirs: String,
    },
    /// The charge carries no id at all, and may be ours.
    Unnamed,
}

impl Observed {
    /// Returns the owner of this charge. A key or provider id that merely differs from ours is
    /// ignored, because services and providers generate new ones. A key that belongs to another
    /// record is not ignored.
    pub fn owning_payment_or_order(&self, detail: &RecordDetail) -> ChargeOwner {
        let by_order = self.compare_order_id_with_ours(detail);
        let ours = self.describe_our_id_on_charge(detail);
        if let Some(theirs) = self.other_payment_storing_charge(detail) {
            let by_order = by_order.filter(|(spelling, _)| *spelling != OrderIdSimilarity::Other);
            return match ours.or(by_order.map(|(_, order)| order)) {
                Some(ours) => ChargeOwner::Contested { ours, theirs },
                None => ChargeOwner::Another { theirs },
            };
        }
        match (ours, self.other_referenced_payment(detail), &by_order) {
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

    /// Whether the charge names the order and nothing else: no payment, no key, and no row stores it.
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

    /// Describes the payment that stores the charge's id, if only payments of other orders store it.
    fn other_payment_storing_charge(&self, detail: &RecordDetail) -> Option<String> {
        let stored_by = &self.details.stored_by;
        let record = &detail.record;
        let is_of_order = |row: &RowStoringChargeId| {
            is_payment_of_record(&row.payment, detail)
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
    fn describe_our_id_on_charge(&self, detail: &RecordDetail) -> Option<String> {
        let key = detail
            .provider_key
            .as_ref()
            .filter(|key| self.provider_key.as_ref() == Some(key));
        let payment = self
            .reference
            .as_ref()
            .filter(|reference| is_payment_of_record(reference, detail));
        let stored = detail
            .record
            .provider_ref
            .as_ref()
            .filter(|stored| self.is_known_by_id(stored));
        key.map(|key| format!("key {key}"))
            .or_else(|| payment.map(|payment| format!("payment {payment}")))
            .or_else(|| stored.map(|stored| format!("stored provider id {stored}")))
    }

    /// Returns another payment that the charge refers to, if any, and whether that is a known payment of the same
    /// order.
    fn other_referenced_payment(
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
        let is_its_key = |owner: &&ProviderKeyOwner| {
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
            .filter(|owner| stored && !is_payment_of_record(owner, detail))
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
            .filter(|reference| !is_payment_of_record(reference, detail))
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

/// Whether another payment that a charge names is one of the same order.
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
fn is_payment_of_record(payment: &PaymentId, detail: &RecordDetail) -> bool {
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
