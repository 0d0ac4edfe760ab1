//! Whether a charge can be a payment's, and how close it lies to it.

use super::{OpenPayment, Pool, PoolCharge};
use crate::evidence::ObservedCharge;
use crate::query::TimeWindow;
use crate::time::{self, Instant, Seconds};

/// A report without a time zone, or with dates alone, may be off by this much either way. So may a late charge.
const ROUGH_TIME_MARGIN: Seconds = Seconds(86_400);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fit {
    /// The charge carries the payment's id, or its row stores the charge's.
    Named,
    /// The charge names only the payment's order, or has nothing but its amount and time.
    Possible,
    No(Misfit),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Misfit {
    /// A row or a resume records the charge, or it names another payment or order.
    Owner,
    Amount,
    Time,
}

impl PoolCharge {
    pub(super) fn made_at(&self) -> Option<Instant> {
        self.charge.created_at.or(self.charge.details.paid_at)
    }

    /// Returns the charge's time if it can be compared by the second.
    pub(super) fn exact_time(&self) -> Option<Instant> {
        if self.charge.details.has_rough_time {
            return None;
        }
        self.made_at()
    }
}

impl OpenPayment {
    /// An amount that is missing on either side fits.
    pub(super) fn has_price_of(&self, charge: &ObservedCharge) -> bool {
        let price = self.record.money.as_ref();
        charge.details.lacks_amount || price.is_none_or(|price| charge.is_for_price(price))
    }

    pub(super) fn period_for(&self, pooled: &PoolCharge) -> TimeWindow {
        if !pooled.charge.details.has_rough_time {
            return self.period;
        }
        self.days_around()
    }

    pub fn days_around(&self) -> TimeWindow {
        TimeWindow {
            from: ROUGH_TIME_MARGIN.before(self.period.from),
            to: ROUGH_TIME_MARGIN.after(self.period.to),
        }
    }

    /// Compares the e-mail addresses. Returns `None` if either side has none.
    pub(super) fn has_address_of(&self, charge: &ObservedCharge) -> Option<bool> {
        let (ours, theirs) = (self.names.email.as_ref()?, charge.details.email.as_ref()?);
        Some(ours.trim().eq_ignore_ascii_case(theirs.trim()))
    }

    pub(super) fn has_payer_of(&self, charge: &ObservedCharge) -> bool {
        let customer = &self.names.customer_id;
        (customer.is_some() && *customer == charge.details.customer)
            || self.has_address_of(charge) == Some(true)
    }
}

impl Pool {
    pub(super) fn fit(&self, pooled: &PoolCharge, payment: &OpenPayment) -> Fit {
        let (record, charge) = (&payment.record, &pooled.charge);
        let stored = record.provider_ref.as_ref();
        if stored.is_some_and(|id| charge.is_known_by_id(id))
            || is_same(pooled.payment.as_ref(), record.payment.as_ref()) == Some(true)
        {
            return Fit::Named;
        }
        let is_own_order = is_same(pooled.order.as_ref(), record.order.as_ref());
        if (pooled.payment.is_some() && record.payment.is_some())
            || is_own_order == Some(false)
            || !charge.details.stored_by.is_empty()
        {
            return Fit::No(Misfit::Owner);
        }
        if pooled.ids().any(|id| self.recorded.contains_key(id)) {
            return Fit::No(Misfit::Owner);
        }
        // The order's own charge is money of this purchase, whatever its amount and time.
        if is_own_order.is_none() {
            if !payment.has_price_of(charge) {
                return Fit::No(Misfit::Amount);
            }
            let period = payment.period_for(pooled);
            if pooled.made_at().is_some_and(|at| !period.includes(at)) {
                return Fit::No(Misfit::Time);
            }
        }
        Fit::Possible
    }

    pub(super) fn fits(&self, pooled: &PoolCharge, payment: &OpenPayment) -> bool {
        pooled.charge.may_hold_money() && !matches!(self.fit(pooled, payment), Fit::No(_))
    }

    /// Whether a charge may be the payment's after all, with a surcharge, in another currency, or made late.
    pub(super) fn raises_doubt(&self, pooled: &PoolCharge, payment: &OpenPayment) -> bool {
        let is_near = |at| payment.days_around().includes(at);
        pooled.charge.may_hold_money()
            && match self.fit(pooled, payment) {
                Fit::Named | Fit::Possible => true,
                Fit::No(Misfit::Amount | Misfit::Time) => pooled.made_at().is_none_or(is_near),
                Fit::No(Misfit::Owner) => false,
            }
    }

    /// Returns by how much a charge lies outside the time at which the payment's own is expected.
    pub(super) fn distance(&self, pooled: &PoolCharge, payment: &OpenPayment) -> Option<Seconds> {
        let (made_at, began) = (pooled.exact_time()?, payment.record.created_at);
        let early = time::time_until(began, made_at);
        let late = time::age(self.usual_delay.after(began), made_at);
        Some(early.max(late))
    }
}

/// Returns `None` if either id is not known.
fn is_same<Id: PartialEq>(theirs: Option<&Id>, ours: Option<&Id>) -> Option<bool> {
    Some(theirs? == ours?)
}
