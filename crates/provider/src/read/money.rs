//! Reads the amounts of a charge: what was asked for, captured and refunded.

use payments::evidence::{Class, ObservedMoney};
use payments::money::{Currency, Money};

use super::super::adapter::{Adapter, Fees};
use super::super::json::{Json, Pointer};
use super::super::object::{Fields, ObjectKind, ObjectRole};
use super::text;

/// The code of ISO 4217 for no currency.
const NO_CURRENCY: &str = "XXX";

/// Where a response does not state the fee, it is taken to be at most this fraction of the price.
const LARGEST_FEE_DIVISOR: i64 = 5;

/// The amounts in one response, in minor units of its currency.
struct Amounts<'a> {
    adapter: &'a Adapter,
    fields: &'a Fields,
    json: &'a Json,
    currency: Currency,
}

impl<'a> Amounts<'a> {
    fn of(adapter: &'a Adapter, fields: &'a Fields, json: &'a Json) -> Result<Self, String> {
        let code = text(json, fields.currency.as_ref(), "currency")?
            .or_else(|| adapter.currency.clone())
            .ok_or("the response has a charge without its currency")?;
        Ok(Self {
            adapter,
            fields,
            json,
            currency: Currency::new(code),
        })
    }

    /// The amount at the first of these pointers that has a value.
    fn first<'p>(&self, at: impl IntoIterator<Item = &'p Pointer>) -> Result<Option<i64>, String> {
        let value = at.into_iter().find_map(|at| self.json.at(at));
        let minor = |value| self.adapter.counting.minor(value, &self.currency);
        value.map(minor).transpose()
    }

    fn added(&self) -> Result<i64, String> {
        self.fields.added.iter().try_fold(0_i64, |sum, at| {
            Ok(sum.saturating_add(self.first([at])?.unwrap_or(0)))
        })
    }

    /// The amount of the charge, which may include a fee that the customer paid.
    fn total(&self) -> Result<i64, String> {
        // Without fees, a provider may leave out the amount that it was asked for.
        let paid = self.fields.paid.iter();
        let paid = paid.filter(|_| self.adapter.fees == Fees::InCaptured);
        let amount = self.first(self.fields.amount.iter().chain(paid))?;
        let amount = amount.ok_or("the response has a charge without its amount")?;
        Ok(amount.saturating_add(self.added()?))
    }

    /// The amount that the merchant asked for. A higher price belongs to an order that is paid in parts.
    fn asked_for(&self) -> Result<i64, String> {
        let total = self.total()?;
        Ok(self.first(&self.fields.price)?.unwrap_or(total).min(total))
    }

    /// Reads a captured or refunded part of `whole`.
    fn part(&self, at: Option<&Pointer>, whole: i64) -> Result<Option<i64>, String> {
        match at.and_then(|at| self.json.at(at)) {
            // Some providers only say whether all of it was captured.
            Some(Json::Truth(all)) => Ok(Some(if *all { whole } else { 0 })),
            Some(_) | None => self.first(at),
        }
    }

    /// Whether the customer's paying `taken` for `price` is explained by the provider's fee.
    fn is_fee(&self, taken: i64, price: i64) -> Result<bool, String> {
        if self.adapter.fees == Fees::Separate && self.fields.price.is_empty() {
            return Ok(false);
        }
        // A fee that is passed on may be rounded up by one unit.
        let stated = self.first(&self.fields.fee)?;
        let most = stated.map_or(price / LARGEST_FEE_DIVISOR, |fee| fee.saturating_add(1));
        Ok(taken > price && taken.saturating_sub(price) <= most)
    }
}

pub fn asked_for(adapter: &Adapter, fields: &Fields, json: &Json) -> Result<Money, String> {
    let amounts = Amounts::of(adapter, fields, json)?;
    Ok(Money::new(amounts.asked_for()?, amounts.currency.code()))
}

pub fn read(
    adapter: &Adapter,
    object: &ObjectKind,
    json: &Json,
    class: Class,
) -> Result<ObservedMoney, String> {
    let fields = &object.fields;
    let money = Amounts::of(adapter, fields, json).and_then(|amounts| read_all(&amounts, class));
    match money {
        // A checkout may have no amount until the customer pays.
        Err(_) if object.role == ObjectRole::Wrapper && !class.moved_money() => {
            let currency = text(json, fields.currency.as_ref(), "currency")?;
            Ok(ObservedMoney {
                amount: 0,
                captured: None,
                refunded: None,
                currency: currency.map_or(NO_CURRENCY.to_owned(), |code| code.to_uppercase()),
            })
        }
        money => money,
    }
}

fn read_all(amounts: &Amounts<'_>, class: Class) -> Result<ObservedMoney, String> {
    let fields = amounts.fields;
    let (total, amount) = (amounts.total()?, amounts.asked_for()?);
    let paid = fields.paid.as_ref().filter(|_| class.moved_money());
    let above_price = (total > amount && class.moved_money()).then_some(total);
    let captured = amounts.part(fields.captured.as_ref().or(paid), total)?;
    let mut captured = captured.or(above_price);
    let mut refunded = amounts.part(fields.refunded.as_ref(), total)?;
    if let Some(taken) = captured
        && amounts.is_fee(taken, amount)?
    {
        captured = Some(amount);
        refunded = refunded.map(|refunded| refunded.min(amount));
    }
    // The refunded amount may leave out the same parts as the charge's own.
    if class == Class::Reversed && refunded == Some(total.saturating_sub(amounts.added()?)) {
        refunded = Some(total);
    }
    Ok(ObservedMoney {
        amount,
        captured,
        refunded,
        currency: amounts.currency.code().to_owned(),
    })
}
