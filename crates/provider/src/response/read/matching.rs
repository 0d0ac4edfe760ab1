//! Judges by a charge's ids and amount whether it may belong to the payment that is looked up.

use payments::ids::{OrderId, PaymentId};
use payments::query::ProviderLookUpQuery;

use super::ParsedCharge;
use crate::adapter::template::LookupIdKind;

impl ParsedCharge {
    /// Whether this charge has a different amount or currency from the payment that is looked up.
    pub fn differs_in_amount(&self, query: &ProviderLookUpQuery) -> bool {
        equal_if_both_present(query.money.as_ref(), self.money.as_ref()) == Some(false)
    }

    /// Whether this charge carries any id of the payment that is looked up.
    pub fn has_any_id_of_payment(&self, query: &ProviderLookUpQuery) -> bool {
        LookupIdKind::ALL
            .into_iter()
            .any(|id| self.matches_query_id(query, id) == Some(true))
    }

    /// Whether this charge may belong to the payment that is looked up, judged locally from the charge's fields.
    /// `matched` is the kind of id that was sent to the provider, or `None` if charges were listed by time.
    pub fn may_belong_to_payment(
        &self,
        query: &ProviderLookUpQuery,
        matched: Option<LookupIdKind>,
    ) -> bool {
        if self.has_any_id_of_payment(query) {
            return true;
        }
        match matched {
            Some(id) => self.matches_query_id(query, id).is_none(),
            None => !self.refers_to_other_payment_or_order(query) && !self.differs_in_amount(query),
        }
    }

    /// Whether the charge has the same `id` as the payment that is looked up. Returns `None` if either of them lacks
    /// that id.
    pub fn matches_query_id(&self, query: &ProviderLookUpQuery, id: LookupIdKind) -> Option<bool> {
        match id {
            LookupIdKind::ProviderRef => query
                .provider_ref
                .as_ref()
                .map(|wanted| self.refs.contains(wanted)),
            LookupIdKind::ProviderKey => {
                equal_if_both_present(query.provider_key.as_ref(), self.provider_key.as_ref())
            }
            LookupIdKind::Payment => {
                equal_if_both_present(query.payment.as_ref(), self.reference.as_ref())
            }
            LookupIdKind::Order => equal_if_both_present(query.order.as_ref(), self.order.as_ref()),
        }
    }

    /// Whether this charge names another payment or order. A different key alone does not count, because a retry may
    /// have used a new key.
    fn refers_to_other_payment_or_order(&self, query: &ProviderLookUpQuery) -> bool {
        let differs = |ours: Option<&str>, theirs: Option<&str>| {
            ours.zip(theirs).is_some_and(|(ours, theirs)| {
                !ours.eq_ignore_ascii_case(theirs) && id_format(ours) == id_format(theirs)
            })
        };
        differs(
            query.payment.as_ref().map(PaymentId::as_str),
            self.reference.as_ref().map(PaymentId::as_str),
        ) || differs(
            query.order.as_ref().map(OrderId::as_str),
            self.order.as_ref().map(OrderId::as_str),
        )
    }
}

/// Returns the format of an id: whether it is a number, and its punctuation with each run of letters and digits reduced
/// to one character. Ids of different formats cannot be compared, because `#1001` may be our 1001, and an order's
/// number never equals its UUID.
fn id_format(id: &str) -> (bool, String) {
    let mut signs = String::new();
    for c in id
        .chars()
        .map(|c| if c.is_alphanumeric() { 'x' } else { c })
    {
        if c != 'x' || !signs.ends_with('x') {
            signs.push(c);
        }
    }
    (id.bytes().all(|byte| byte.is_ascii_digit()), signs)
}

/// Whether two values are equal; `None` if either is missing.
fn equal_if_both_present<T: PartialEq>(asked: Option<&T>, reported: Option<&T>) -> Option<bool> {
    Some(asked? == reported?)
}
