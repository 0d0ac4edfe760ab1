//! Converts providers' amounts to ISO 4217 minor units, without floating point.

use std::collections::BTreeMap;

use payments::money::{Currency, Money};

use crate::json::Json;

/// A provider's notation for amounts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AmountNotation {
    /// Whole minor units: `1934` for EUR 19.34.
    #[default]
    Minor,
    /// Major units with a decimal point: `19.34`.
    Decimal,
}

/// The way in which a provider writes amounts: its notation, and the currencies whose number of decimals differs from
/// ISO 4217.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProviderAmountFormat {
    pub notation: AmountNotation,
    /// Exponents that differ from ISO 4217, by currency code.
    pub exponents: BTreeMap<String, u32>,
}

impl ProviderAmountFormat {
    /// Converts an amount to the provider's own minor units. Returns `None` if it is no whole number of those.
    pub(crate) fn to_provider_units(&self, money: &Money) -> Option<i64> {
        let Some(theirs) = self.exponents.get(money.currency.code()) else {
            return Some(money.minor);
        };
        let scaled = money.minor.checked_mul(10_i64.checked_pow(*theirs)?)?;
        let per_major = 10_i64.checked_pow(money.currency.exponent()?)?;
        (scaled % per_major == 0).then_some(scaled / per_major)
    }

    /// Converts an amount to ISO minor units.
    pub(crate) fn parse_minor_units(
        &self,
        value: &Json,
        currency: &Currency,
    ) -> Result<i64, String> {
        let text = match value {
            Json::Number(text) | Json::Text(text) => text,
            Json::Null | Json::Truth(_) | Json::List(_) | Json::Object(_) => {
                return Err(format!("an amount is {}", value.type_description()));
            }
        };
        let theirs = self.exponents.get(currency.code()).copied();
        if self.notation == AmountNotation::Minor && text.contains('.') {
            return Err(
                "an amount has a decimal point, but the adapter declares minor units".to_owned(),
            );
        }
        let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
        if ![whole, fraction]
            .iter()
            .all(|part| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit()))
        {
            // Also signs and exponents such as 1e3: no real provider sends them for an amount.
            return Err("an amount is not a plain number".to_owned());
        }
        let money = match (self.notation, theirs) {
            (AmountNotation::Minor, None) => {
                return text
                    .parse()
                    .map_err(|_| format!("an amount {AMOUNT_TOO_LARGE_MESSAGE}"));
            }
            (AmountNotation::Minor | AmountNotation::Decimal, _)
                if currency.exponent().is_none() =>
            {
                return Err(
                    "an amount is in a currency whose number of decimals is not known".to_owned(),
                );
            }
            (AmountNotation::Minor, Some(theirs)) => text
                .parse()
                .ok()
                .and_then(|whole| Money::from_major_units(whole, theirs, currency.code())),
            (AmountNotation::Decimal, _) => Money::parse_major_units(text, currency.code()),
        };
        let wrong = || {
            format!("an amount has more decimals than its currency, or {AMOUNT_TOO_LARGE_MESSAGE}")
        };
        money.map(|money| money.minor).ok_or_else(wrong)
    }
}

const AMOUNT_TOO_LARGE_MESSAGE: &str = "is larger than any real amount of money";

#[cfg(test)]
mod tests {
    use super::*;

    fn read(notation: AmountNotation, text: &str, currency: &str) -> Result<i64, String> {
        let counting = ProviderAmountFormat {
            notation,
            exponents: BTreeMap::from([("CLP".to_owned(), 2), ("ISK".to_owned(), 2)]),
        };
        counting.parse_minor_units(&Json::Number(text.to_owned()), &Currency::new(currency))
    }

    #[test]
    fn a_refund_is_counted_in_the_providers_own_units() {
        let format = ProviderAmountFormat {
            notation: AmountNotation::Minor,
            exponents: BTreeMap::from([("ISK".to_owned(), 2), ("MGA".to_owned(), 0)]),
        };
        for (minor, currency, expected) in [
            (4_900, "EUR", Some(4_900)),
            (500, "ISK", Some(50_000)),
            (70_000, "MGA", Some(700)),
            (70_050, "MGA", None),
        ] {
            assert_eq!(
                format.to_provider_units(&Money::new(minor, currency)),
                expected
            );
        }
    }

    #[test]
    fn decimal_amounts_are_converted_by_the_currency_exponent() {
        use AmountNotation::Decimal;
        assert_eq!(read(Decimal, "19.34", "EUR"), Ok(1934));
        assert_eq!(read(Decimal, "19.3", "eur"), Ok(1930));
        assert_eq!(read(Decimal, "19", "EUR"), Ok(1900));
        assert_eq!(read(Decimal, "0.05", "EUR"), Ok(5));
        assert_eq!(read(Decimal, "500", "JPY"), Ok(500));
        assert_eq!(read(Decimal, "500.00", "JPY"), Ok(500));
        assert_eq!(read(Decimal, "1.250", "KWD"), Ok(1250));
        assert_eq!(read(Decimal, "0", "EUR"), Ok(0));
        assert_eq!(
            read(Decimal, "0.1", "EUR"),
            Ok(10),
            "a float would not be 10 after a sum"
        );
        for (bad, currency) in [
            ("19.345", "EUR"),
            ("1.5", "JPY"),
            ("-1", "EUR"),
            ("1e3", "EUR"),
            (".5", "EUR"),
            ("5.", "EUR"),
            ("1,000", "EUR"),
            ("", "EUR"),
            ("1", "ZZQ"),
            ("99999999999999999999", "EUR"),
            ("9223372036854775807", "EUR"),
            ("0.00000000000000000000000000000000000000001", "EUR"),
        ] {
            assert!(read(Decimal, bad, currency).is_err(), "{bad} {currency}");
        }
    }

    #[test]
    fn amount_in_minor_units_must_be_an_integer() {
        use AmountNotation::Minor;
        assert_eq!(read(Minor, "1934", "EUR"), Ok(1934));
        assert_eq!(read(Minor, "0007", "ZZQ"), Ok(7), "no exponent is needed");
        assert!(read(Minor, "19.34", "EUR").is_err());
        assert!(read(Minor, "19.00", "EUR").is_err());
        assert_eq!(read(Minor, "9223372036854775807", "EUR"), Ok(i64::MAX));
        assert!(read(Minor, "9223372036854775808", "EUR").is_err());
    }

    #[test]
    fn provider_amounts_are_converted_to_iso_minor_units() {
        use AmountNotation::Minor;
        assert_eq!(
            read(Minor, "50000", "CLP"),
            Ok(500),
            "two decimals there, none in ISO 4217"
        );
        assert!(read(Minor, "50050", "CLP").is_err());
    }

    #[test]
    fn non_numeric_json_is_rejected_as_an_amount() {
        let counting = ProviderAmountFormat {
            notation: AmountNotation::Minor,
            exponents: BTreeMap::new(),
        };
        let euro = Currency::new("EUR");
        assert_eq!(
            counting.parse_minor_units(&Json::Text("12".to_owned()), &euro),
            Ok(12)
        );
        for bad in [Json::Truth(true), Json::List(Vec::new())] {
            assert!(counting.parse_minor_units(&bad, &euro).is_err());
        }
    }

    proptest::proptest! {
        #[test]
        fn formatted_amount_parses_back_to_same_value(minor in 0..i64::MAX, code in proptest::sample::select(vec!["EUR", "JPY", "KWD"])) {
            let money = Money::new(minor, code);
            proptest::prop_assert_eq!(read(AmountNotation::Decimal, &money.format_amount(), code), Ok(minor));
            proptest::prop_assert_eq!(read(AmountNotation::Minor, &minor.to_string(), code), Ok(minor));
        }

        #[test]
        fn no_text_is_ever_half_read(text in "[-+0-9.eE_, ]{0,24}") {
            if let Ok(minor) = read(AmountNotation::Decimal, &text, "EUR") {
                proptest::prop_assert!(minor >= 0 && text.bytes().all(|b| b.is_ascii_digit() || b == b'.'));
            }
        }
    }
}
