//! What a charge's status and amounts say together about its money.

use super::{ChargeAmounts, ChargeDetails, ChargeStatusClass, ObservedCharge};
use crate::ids::ProviderRef;
use crate::money::Money;
use crate::time::Instant;

impl ObservedCharge {
    /// Returns a charge of which only the id is known. It has no currency, so none of its amounts is known.
    pub fn with_id_only(id: ProviderRef, class: ChargeStatusClass) -> Self {
        Self {
            provider_ref: id,
            aliases: Vec::new(),
            reference: None,
            order: None,
            provider_key: None,
            class,
            raw: String::new(),
            money: ChargeAmounts {
                amount: 0,
                captured: None,
                refunded: None,
                currency: String::new(),
            },
            created_at: None,
            mode: None,
            details: ChargeDetails::default(),
        }
    }

    /// Returns what stands for a listed charge that could not be parsed. Its status is not known, so it rules out any
    /// conclusion about its purchase.
    pub fn unreadable(id: ProviderRef, why: String) -> Self {
        Self {
            raw: why,
            ..Self::with_id_only(id, ChargeStatusClass::Unrecognised)
        }
    }

    /// Returns the reason that was given to [`Self::unreadable`].
    pub fn why_unreadable(&self) -> Option<&str> {
        let is_unreadable = self.class == ChargeStatusClass::Unrecognised
            && self.money.currency.is_empty()
            && !self.raw.is_empty();
        is_unreadable.then_some(&self.raw)
    }

    /// Returns the status that the amounts support. Providers call a refunded charge succeeded, a partly refunded one
    /// reversed, and a partly captured one authorised.
    pub fn status(&self) -> ChargeStatusClass {
        use ChargeStatusClass::{Authorised, Reversed, Succeeded};
        let Some(captured) = self.captured_minor() else {
            return self.class;
        };
        let refunded = self.refunded_minor();
        let has_rest = captured > refunded;
        match self.class {
            Succeeded if captured == 0 && self.money.amount != 0 => Authorised,
            Succeeded if refunded > 0 && !has_rest => Reversed,
            Reversed if refunded > 0 && has_rest => Succeeded,
            Authorised if captured > 0 && has_rest => Succeeded,
            Authorised if captured > 0 => Reversed,
            class @ (Succeeded
            | Reversed
            | Authorised
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Open
            | ChargeStatusClass::Failed
            | ChargeStatusClass::Refunding
            | ChargeStatusClass::Disputed
            | ChargeStatusClass::ChargedBack
            | ChargeStatusClass::Settled
            | ChargeStatusClass::Unrecognised) => class,
        }
    }

    /// Returns the amount that was asked for, or `None` if it is not known.
    pub fn requested(&self) -> Option<Money> {
        self.in_own_currency(self.money.amount)
    }

    /// Whether this charge was made for `price`: it asks for that amount, or for what tax and discounts have made of it.
    pub fn is_for_price(&self, price: &Money) -> bool {
        let subtotal = self
            .details
            .subtotal
            .and_then(|minor| self.in_own_currency(minor));
        self.has_amount(price) || subtotal.as_ref() == Some(price)
    }

    /// Returns the amount that this charge should take if our payment is for `price`.
    pub fn due_for_price(&self, price: &Money) -> Money {
        if self.is_for_price(price) {
            self.money()
        } else {
            price.clone()
        }
    }

    /// Returns the amount that was captured, before refunds.
    pub fn captured(&self) -> Option<Money> {
        self.in_own_currency(self.captured_minor()?)
    }

    /// Returns the captured amount in minor units. A bundle may give an amount without its currency.
    pub fn captured_minor(&self) -> Option<i64> {
        let money = &self.money;
        let is_known = !money.currency.is_empty() || money.amount != 0;
        let assumed = if self.class.has_ever_moved_money() {
            money.amount
        } else {
            0
        };
        money.captured.or(is_known.then_some(assumed))
    }

    /// Returns the captured amount or, if nothing was captured, the amount that was asked for.
    pub fn captured_or_requested(&self) -> Option<Money> {
        let captured = self.captured().filter(|money| money.minor > 0);
        captured.or_else(|| self.requested())
    }

    /// Returns the refunded amount that the provider states, in minor units.
    pub fn refunded_minor(&self) -> i64 {
        let stated = self.money.refunded.unwrap_or(0).max(0);
        // Some providers count the uncaptured part of an authorisation as refunded.
        let is_released_hold = self.money.captured.is_some_and(|captured| {
            stated > captured && captured.saturating_add(stated) == self.money.amount
        });
        if is_released_hold { 0 } else { stated }
    }

    /// Returns what was refunded or is being refunded, in minor units. A refund without an amount is a whole one.
    pub fn refunded_or_refunding_minor(&self) -> i64 {
        let has_refund = matches!(
            self.class,
            ChargeStatusClass::Reversed | ChargeStatusClass::Refunding
        );
        match self.refunded_minor() {
            0 if has_refund => self.captured_or_requested().map_or(0, |all| all.minor),
            stated => stated,
        }
    }

    /// Whether the merchant still has any of the money. A refund that is on its way has not left yet.
    pub fn holds_money(&self) -> bool {
        matches!(
            self.status(),
            ChargeStatusClass::Succeeded
                | ChargeStatusClass::Refunding
                | ChargeStatusClass::Disputed
        )
    }

    /// Whether a refund of everything that was captured is on its way.
    pub fn is_being_refunded_in_full(&self) -> bool {
        self.class == ChargeStatusClass::Refunding
            && self
                .captured()
                .is_none_or(|captured| self.refunded_or_refunding_minor() >= captured.minor)
    }

    /// Whether the charge was refunded in full. A reversal without an amount counts, unless the adapter has added a
    /// caveat.
    pub fn is_fully_refunded(&self) -> bool {
        let captured = self.money.captured.unwrap_or(self.money.amount);
        self.status() == ChargeStatusClass::Reversed
            && (self.money.refunded).map_or(self.details.caveats.is_empty(), |refunded| {
                refunded >= captured
            })
    }

    /// Returns what was captured, less refunds and lost disputes.
    pub fn kept(&self) -> Option<Money> {
        let rest = self.captured()?.minor.saturating_sub(self.refunded_minor());
        self.in_own_currency(if self.holds_money() { rest } else { 0 })
    }

    /// Whether money may still be taken without any further step of the customer's.
    pub fn may_still_take_money(&self) -> bool {
        matches!(
            self.status(),
            ChargeStatusClass::Pending
                | ChargeStatusClass::Authorised
                | ChargeStatusClass::Unrecognised
        )
    }

    /// Whether the charge has taken no money, and will take none unless the customer acts.
    pub fn is_unpaid(&self) -> bool {
        matches!(
            self.class,
            ChargeStatusClass::Failed | ChargeStatusClass::Open
        )
    }

    /// Whether the last attempt to pay failed, even if the customer could try again.
    pub fn is_declined(&self) -> bool {
        self.class == ChargeStatusClass::Failed
            || (self.class == ChargeStatusClass::Open && self.details.declined_because.is_some())
    }

    /// Whether the attempt was declined at a provider whose banks may still overturn that.
    pub fn is_declined_for_now(&self) -> bool {
        self.class == ChargeStatusClass::Pending && self.details.declined_because.is_some()
    }

    /// Returns the time of payment, or else that of the charge's creation.
    pub fn made_at(&self) -> Option<Instant> {
        self.details.paid_at.or(self.created_at)
    }

    /// Returns the id that the provider's refund call takes.
    pub fn id_for_refund(&self) -> &ProviderRef {
        (self.details.refund_by.as_ref()).unwrap_or(&self.provider_ref)
    }

    fn in_own_currency(&self, minor: i64) -> Option<Money> {
        let currency = &self.money.currency;
        (!currency.is_empty()).then(|| Money::new(minor, currency))
    }
}
