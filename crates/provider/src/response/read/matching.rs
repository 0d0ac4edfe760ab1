//! Judges by a charge's ids and amount whether it may belong to the payment that is looked up.

use payments::ids::{OrderId, PaymentId};
use payments::query::ProviderLookUpQuery;

use super::ParsedCharge;
use crate::adapter::template::LookupIdKind;

impl ParsedCharge {
    /// Whether the charge carries an id of the payment, but has another amount or currency.
    pub fn is_ours_with_other_amount(&self, query: &ProviderLookUpQuery) -> bool {
        self.has_any_id_of_payment(query) && self.differs_in_amount(query)
    }

    pub fn took_money_for(&self, query: &ProviderLookUpQuery) -> bool {
        self.class.has_ever_moved_money() && self.has_any_id_of_payment(query)
    }

    fn differs_in_amount(&self, query: &ProviderLookUpQuery) -> bool {
        equal(query.money.as_ref(), self.money.as_ref()) == Some(false)
    }

    pub fn has_any_id_of_payment(&self, query: &ProviderLookUpQuery) -> bool {
        LookupIdKind::ALL
            .into_iter()
            .any(|id| self.matches_query_id(query, id) == Some(true))
    }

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
            // The provider's filter is believed unless the charge contradicts it.
            Some(id) => self.matches_query_id(query, id).is_none(),
            // A charge without our ids is kept, because leaving it out could make a paid payment look unpaid.
            None => !self.names_other_purchase(query) && !self.differs_in_amount(query),
        }
    }

    /// Returns `None` if the charge or the payment lacks that kind of id.
    pub fn matches_query_id(&self, query: &ProviderLookUpQuery, id: LookupIdKind) -> Option<bool> {
        match id {
            LookupIdKind::ProviderRef => query
                .provider_ref
                .as_ref()
                .map(|wanted| self.refs.contains(wanted)),
            LookupIdKind::ProviderKey => {
                equal(query.provider_key.as_ref(), self.provider_key.as_ref())
            }
            LookupIdKind::Payment => equal(query.payment.as_ref(), self.reference.as_ref()),
            LookupIdKind::Order => equal(query.order.as_ref(), self.order.as_ref()),
        }
    }

    /// Whether this charge names another payment or order. A different key alone does not count, because a retry may
    /// have used a new key.
    fn names_other_purchase(&self, query: &ProviderLookUpQuery) -> bool {
        differs(
            query.payment.as_ref().map(PaymentId::as_str),
            self.reference.as_ref().map(PaymentId::as_str),
        ) || differs(
            query.order.as_ref().map(OrderId::as_str),
            self.order.as_ref().map(OrderId::as_str),
        )
    }
}

fn differs(ours: Option<&str>, theirs: Option<&str>) -> bool {
    let (Some(ours), Some(theirs)) = (ours, theirs) else {
        return false;
    };
    !ours.eq_ignore_ascii_case(theirs) && id_format(ours) == id_format(theirs)
}

/// Returns the format of an id: whether it is a number, and its punctuation with each run of letters and digits reduced
/// to one character. Ids of different formats cannot be compared, because `#1001` may be our 1001, and an order's
/// number never equals its UUID.
fn id_format(id: &str) -> (bool, String) {
    let mut signs = String::new();
    for c in id.chars() {
        let c = if c.is_alphanumeric() { 'x' } else { c };
        if c != 'x' || !signs.ends_with('x') {
            signs.push(c);
        }
    }
    (id.bytes().all(|byte| byte.is_ascii_digit()), signs)
}

/// Whether two values are equal; `None` if either is missing.
fn equal<T: PartialEq>(asked: Option<&T>, reported: Option<&T>) -> Option<bool> {
    Some(asked? == reported?)
}
