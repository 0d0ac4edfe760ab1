//! Reads the amounts of a charge: what was asked for, captured and refunded.

use payments::evidence::{ChargeAmounts, ChargeStatusClass};
use payments::money::{Currency, Money};

use super::value::try_text_at;
use crate::adapter::object::{ObjectFieldPointers, ProviderObjectKind, ProviderObjectRole};
use crate::adapter::{Adapter, CustomerFeeHandling};
use crate::json::{Json, JsonPointer};

/// The code of ISO 4217 for no currency.
const NO_CURRENCY_CODE: &str = "XXX";

/// If a response does not state the provider's fee, the fee is assumed to be at most the price divided by this number.
const MIN_PRICE_TO_FEE_RATIO: i64 = 5;

/// Reads the amounts of a charge from one provider response, in minor units of the charge's currency.
struct ChargeAmountReader<'a> {
    adapter: &'a Adapter,
    fields: &'a ObjectFieldPointers,
    json: &'a Json,
    currency: Currency,
}

impl<'a> ChargeAmountReader<'a> {
    fn from_response(
        adapter: &'a Adapter,
        fields: &'a ObjectFieldPointers,
        json: &'a Json,
    ) -> Result<Self, String> {
        let code = try_text_at(json, fields.currency.as_ref(), "currency")?
            .or_else(|| adapter.currency.clone())
            .ok_or("the response has a charge without its currency")?;
        Ok(Self {
            adapter,
            fields,
            json,
            currency: Currency::new(code),
        })
    }

    /// Returns the amount, in minor units, at the first of these JSON pointers that has a value in the response.
    fn read_first_present_amount<'p>(
        &self,
        at: impl IntoIterator<Item = &'p JsonPointer>,
    ) -> Result<Option<i64>, String> {
        let value = at.into_iter().find_map(|at| self.json.value_at(at));
        let minor = |value| {
            self.adapter
                .counting
                .parse_minor_units(value, &self.currency)
        };
        value.map(minor).transpose()
    }

    fn sum_of_extra_price_components(&self) -> Result<i64, String> {
        self.fields.added.iter().try_fold(0_i64, |sum, at| {
            Ok(sum.saturating_add(self.read_first_present_amount([at])?.unwrap_or(0)))
        })
    }

    /// The amount of the charge, which may include a fee that the customer paid.
    fn total_amount(&self) -> Result<i64, String> {
        // A provider that can pass its fee on may state only what was paid, if it has passed none on.
        let paid = match self.adapter.fees {
            CustomerFeeHandling::InCaptured => self.fields.paid.as_ref(),
            CustomerFeeHandling::Separate => None,
        };
        let amount = self.read_first_present_amount(self.fields.amount.iter().chain(paid))?;
        let amount = amount.ok_or("the response has a charge without its amount")?;
        Ok(amount.saturating_add(self.sum_of_extra_price_components()?))
    }

    /// Returns the amount that the merchant requested with this charge. A price above the charge's total is ignored,
    /// because it is the price of an order that is paid in parts.
    fn requested_amount(&self) -> Result<i64, String> {
        let total = self.total_amount()?;
        Ok(self
            .read_first_present_amount(&self.fields.price)?
            .unwrap_or(total)
            .min(total))
    }

    /// Reads the captured or refunded amount of a charge whose full amount is `whole`.
    fn captured_or_refunded_amount(
        &self,
        at: Option<&JsonPointer>,
        whole: i64,
    ) -> Result<Option<i64>, String> {
        match at.and_then(|at| self.json.value_at(at)) {
            // Some providers only say whether all of it was captured.
            Some(Json::Truth(all)) => Ok(Some(if *all { whole } else { 0 })),
            Some(_) | None => self.read_first_present_amount(at),
        }
    }

    /// Returns what the customer paid, including any fee. It is `None` if the response says no more than the price.
    fn captured_with_fee(&self, class: ChargeStatusClass) -> Result<Option<i64>, String> {
        let (fields, total) = (self.fields, self.total_amount()?);
        // `paid` also has a value while nothing is captured, so it counts only for a charge that took money.
        if !class.has_ever_moved_money() {
            return self.captured_or_refunded_amount(fields.captured.as_ref(), total);
        }
        let at = fields.captured.as_ref().or(fields.paid.as_ref());
        if let Some(stated) = self.captured_or_refunded_amount(at, total)? {
            return Ok(Some(stated));
        }
        Ok((total > self.requested_amount()?).then_some(total))
    }

    /// Whether the provider's fee explains why the amount that the customer paid, `taken`, is more than `price`.
    fn is_overpayment_explained_by_fee(&self, taken: i64, price: i64) -> Result<bool, String> {
        if self.adapter.fees == CustomerFeeHandling::Separate && self.fields.price.is_empty() {
            return Ok(false);
        }
        // A fee that is passed on may be rounded up by one unit.
        let stated = self.read_first_present_amount(&self.fields.fee)?;
        let most = stated.map_or(price / MIN_PRICE_TO_FEE_RATIO, |fee| fee.saturating_add(1));
        Ok(taken > price && taken.saturating_sub(price) <= most)
    }
}

pub fn parse_requested_charge_amount(
    adapter: &Adapter,
    fields: &ObjectFieldPointers,
    json: &Json,
) -> Result<Money, String> {
    let amounts = ChargeAmountReader::from_response(adapter, fields, json)?;
    Ok(Money::new(
        amounts.requested_amount()?,
        amounts.currency.code(),
    ))
}

pub fn read_observed_money(
    adapter: &Adapter,
    object: &ProviderObjectKind,
    json: &Json,
    class: ChargeStatusClass,
) -> Result<ChargeAmounts, String> {
    let fields = &object.fields;
    if object.shows_no_amount() {
        // The lookup puts our row's amount in its place.
        return Ok(ChargeAmounts {
            amount: 0,
            captured: None,
            refunded: None,
            currency: NO_CURRENCY_CODE.to_owned(),
        });
    }
    let money = ChargeAmountReader::from_response(adapter, fields, json)
        .and_then(|amounts| read_all_amounts(&amounts, class));
    match money {
        // A checkout may have no amount until the customer pays. It took no money, so a faulty amount does no harm.
        Err(_) if object.role == ProviderObjectRole::Wrapper && !class.has_ever_moved_money() => {
            let currency = try_text_at(json, fields.currency.as_ref(), "currency")?;
            Ok(ChargeAmounts {
                amount: 0,
                captured: None,
                refunded: None,
                currency: currency.map_or(NO_CURRENCY_CODE.to_owned(), |code| code.to_uppercase()),
            })
        }
        money => money,
    }
}

/// Reads the amounts so that they can be compared with a row's price. A fee that the customer paid on top is left out:
/// with a price of 100, a fee of 3 and a total of 103, 100 are captured. With a total of 120, all 120 are, so that the
/// charge differs from its row and a person looks at it.
fn read_all_amounts(
    amounts: &ChargeAmountReader<'_>,
    class: ChargeStatusClass,
) -> Result<ChargeAmounts, String> {
    let fields = amounts.fields;
    let (total, price) = (amounts.total_amount()?, amounts.requested_amount()?);
    let mut captured = amounts.captured_with_fee(class)?;
    let mut refunded = amounts.captured_or_refunded_amount(fields.refunded.as_ref(), total)?;
    if let Some(with_fee) = captured
        && amounts.is_overpayment_explained_by_fee(with_fee, price)?
    {
        captured = Some(price);
        refunded = refunded.map(|refunded| refunded.min(price));
    }
    // A provider whose amount leaves out shipping leaves it out of a full refund too, so it is added to both.
    if class == ChargeStatusClass::Reversed
        && refunded == Some(total.saturating_sub(amounts.sum_of_extra_price_components()?))
    {
        refunded = Some(total);
    }
    Ok(ChargeAmounts {
        amount: price,
        captured,
        refunded,
        currency: amounts.currency.code().to_owned(),
    })
}
